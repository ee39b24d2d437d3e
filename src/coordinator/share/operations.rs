//! Initialize, read, write, delete and summarize. The checks have Kafka's order and its messages.

use std::cmp::Ordering;

use crate::share::batches::{self, MAX_STATE_BATCHES};
use crate::share::command::{StateError, StateOperation, StateResponse, require};
use crate::share::record::{ShareSnapshot, ShareStateRecord, ShareUpdate};
use crate::share::sleeper_write::Before;
use crate::share::state::{ShareState, ShareStateMachine};
use ottla_types::share::{SharePartitionKey, ShareStateWrite, StateEpoch, StoredShareState};
use ottla_types::sleepers::{MAX_PAGES_READ, PageId};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

const BAD_GROUP: &str = "The group id must have 1 to 32767 bytes.";
const NEGATIVE_PARTITION: &str = "The partition id cannot be a negative number.";
const NEGATIVE_LEADER_EPOCH: &str = "The leader epoch cannot be a negative number.";
const NEGATIVE_STATE_EPOCH: &str = "The state epoch cannot be a negative number.";
const READ_UNINITIALIZED: &str = "Read operation on uninitialized share partition not allowed.";
const WRITE_UNINITIALIZED: &str = "Write operation on uninitialized share partition not allowed.";
const BAD_BATCH: &str = "A state batch has a negative offset or count, or ends before it begins.";
const TOO_MANY_BATCHES: &str = "The share partition would have too many state batches.";
const TOO_MANY_PAGES: &str = "The request reads too many pages of delayed records.";
const NO_SUCH_PAGE: &str =
    "The share partition has no such page of delayed records in that state epoch.";

/// A response, and the records that it needs.
type Decided = Result<(StateResponse, Vec<ShareStateRecord>), StateError>;

/// An operation on one share partition that is being decided.
struct Subject<'a> {
    machine: &'a ShareStateMachine,
    key: SharePartitionKey,
    /// None if it is not initialized.
    state: Option<&'a ShareState>,
    now: TimestampMs,
}

pub(super) fn decide(
    machine: &ShareStateMachine,
    now: TimestampMs,
    key: SharePartitionKey,
    operation: StateOperation,
) -> Decided {
    require((1..=i16::MAX as usize).contains(&key.group.len()), BAD_GROUP)?;
    require(key.partition.0 >= 0, NEGATIVE_PARTITION)?;
    let subject = Subject { machine, state: machine.states.get(&key), key, now };
    match operation {
        StateOperation::Initialize(epoch, start_offset) => subject.initialize(epoch, start_offset),
        StateOperation::Read(leader_epoch) => subject.read(leader_epoch),
        StateOperation::ReadPages(leader_epoch, state_epoch, ids) => {
            subject.read_pages(leader_epoch, state_epoch, &ids)
        }
        StateOperation::Write(write) => subject.write(write),
        StateOperation::DeleteBefore(epoch)
            if subject.state.is_some_and(|it| it.state_epoch >= epoch) =>
        {
            Err(ErrorCode::FencedStateEpoch.into())
        }
        StateOperation::Delete | StateOperation::DeleteBefore(_) => {
            subject.check_partition()?;
            let tombstone = subject.state.map(|_| ShareStateRecord::Tombstone(subject.key));
            Ok((StateResponse::Done, Vec::from_iter(tombstone)))
        }
        StateOperation::Summarize => {
            subject.check_partition()?;
            let summary = subject.state.map(|state| machine.summary(&subject.key, state, now));
            Ok((StateResponse::Summary(summary.unwrap_or_default()), Vec::new()))
        }
    }
}

impl<'a> Subject<'a> {
    fn initialize(self, state_epoch: StateEpoch, start_offset: Option<Offset>) -> Decided {
        require(state_epoch.0 >= 0, NEGATIVE_STATE_EPOCH)?;
        if self.state.is_some_and(|state| state.state_epoch > state_epoch) {
            return Err(ErrorCode::FencedStateEpoch.into());
        }
        self.check_partition()?;
        let start_offset = start_offset.filter(|it| *it >= Offset::ZERO);
        let continued = self.state.filter(|state| state.state_epoch == state_epoch);
        let batches = match continued {
            // A repetition. Kafka would begin anew, and deliver again what was accepted meanwhile.
            Some(state) if start_offset <= state.start_offset => {
                ottla_types::reached!("shares: an initialization is repeated");
                return Ok((StateResponse::Done, Vec::new()));
            }
            Some(state) => batches::normalized(start_offset, &state.batches.to_vec()),
            None => Vec::new(),
        };
        let complete = batches.iter().filter(|it| it.state.is_complete());
        let complete: i64 = complete.map(|it| it.last_offset.since(it.first_offset) + 1).sum();
        let complete = i32::try_from(complete).unwrap_or(i32::MAX);
        let content = ShareUpdate {
            snapshot_epoch: self.state.map_or(0, |it| it.snapshot_epoch.wrapping_add(1)),
            // Earlier leaders stay fenced.
            leader_epoch: self.state.map(|it| it.leader_epoch).unwrap_or_default(),
            start_offset,
            delivery_complete_count: if start_offset.is_some() { complete } else { -1 },
            batches,
            sleepers: continued.and_then(|state| state.loose.whole()),
        };
        let (created_at, written_at) = (self.now, self.now);
        let snapshot = ShareSnapshot { state_epoch, created_at, written_at, content };
        Ok((StateResponse::Done, vec![ShareStateRecord::Snapshot(self.key, snapshot)]))
    }

    /// The state, if the leader in that epoch may read it.
    fn readable(&self, leader_epoch: LeaderEpoch) -> Result<&'a ShareState, StateError> {
        require(leader_epoch.0 >= 0, NEGATIVE_LEADER_EPOCH)?;
        let state = self.state.ok_or(StateError::invalid(READ_UNINITIALIZED))?;
        if leader_epoch < state.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }
        self.check_partition()?;
        Ok(state)
    }

    fn read(self, leader_epoch: LeaderEpoch) -> Decided {
        let state = self.readable(leader_epoch)?;
        let fence = (leader_epoch > state.leader_epoch).then(|| ShareUpdate {
            snapshot_epoch: state.snapshot_epoch,
            leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
            batches: Vec::new(),
            sleepers: None,
        });
        let stored = StoredShareState {
            state_epoch: state.state_epoch,
            start_offset: state.start_offset,
            batches: state.batches.to_vec(),
            sleepers: state.loose.stored(self.machine.pages.headers(&self.key).copied().collect()),
        };
        let fence = fence.map(|update| self.record(state, update));
        Ok((StateResponse::State(stored), Vec::from_iter(fence)))
    }

    /// Fences nobody: the leader has the pages' ids from a read that did.
    fn read_pages(
        self,
        leader_epoch: LeaderEpoch,
        state_epoch: StateEpoch,
        ids: &[PageId],
    ) -> Decided {
        require(ids.len() <= MAX_PAGES_READ, TOO_MANY_PAGES)?;
        let state = self.readable(leader_epoch)?;
        let offsets: Option<Vec<Offset>> =
            ids.iter().map(|id| self.machine.pages.offset(&self.key, *id)).collect();
        let missing = StateError { code: ErrorCode::FencedStateEpoch, message: NO_SUCH_PAGE };
        let offsets = offsets.filter(|_| state_epoch == state.state_epoch).ok_or(missing)?;
        Ok((StateResponse::PagesAt(self.machine.page_offsets(offsets)), Vec::new()))
    }

    fn write(self, write: ShareStateWrite) -> Decided {
        require(write.leader_epoch.0 >= 0, NEGATIVE_LEADER_EPOCH)?;
        require(write.state_epoch.0 >= 0, NEGATIVE_STATE_EPOCH)?;
        let state = self.state.ok_or(StateError::invalid(WRITE_UNINITIALIZED))?;
        if write.leader_epoch < state.leader_epoch {
            ottla_types::reached!("shares: a write has a fenced leader epoch");
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }
        // Kafka takes a higher epoch. But a leader has its epoch from a read, so a higher one belongs
        // to a group of the same name that was deleted. Its start offset would skip records.
        if write.state_epoch != state.state_epoch {
            ottla_types::reached!("shares: a write has a fenced state epoch");
            return Err(ErrorCode::FencedStateEpoch.into());
        }
        self.check_partition()?;
        require(write.batches.len() <= MAX_STATE_BATCHES, TOO_MANY_BATCHES)?;
        require(write.batches.iter().all(batches::is_valid), BAD_BATCH)?;
        let (mut update, mut records) = (update_of(state, &write), Vec::new());
        if let Some(sleepers) = write.sleepers {
            let (state_epoch, pages) = (state.state_epoch, &self.machine.pages);
            let before = Before { key: &self.key, state_epoch, loose: &state.loose, pages };
            if before.has(&sleepers) {
                ottla_types::reached!("shares: a write of delayed records is repeated");
                return Ok((StateResponse::Done, records));
            }
            let (change, page_records) = before.records(*sleepers)?;
            (update.sleepers, records) = (Some(Box::new(change)), page_records);
        }
        require(fits(state, &update), TOO_MANY_BATCHES)?;
        records.insert(0, self.record(state, update));
        Ok((StateResponse::Done, records))
    }

    fn check_partition(&self) -> Result<(), StateError> {
        match self.machine.has_partition(&self.key) {
            true => Ok(()),
            false => Err(ErrorCode::UnknownTopicOrPartition.into()),
        }
    }

    /// Returns the record of `update`, or a snapshot with it if one is due.
    fn record(self, state: &ShareState, update: ShareUpdate) -> ShareStateRecord {
        if state.updates < self.machine.config.updates_per_snapshot {
            return ShareStateRecord::Update(self.key, update);
        }
        let mut next = state.clone();
        next.apply(&update);
        ShareStateRecord::Snapshot(self.key, next.snapshot(self.now, self.now))
    }
}

/// Returns what `write` adds to the window of `state`. It may have been overtaken by later writes.
fn update_of(state: &ShareState, write: &ShareStateWrite) -> ShareUpdate {
    let written = Some(write.start_offset).filter(|it| *it >= Offset::ZERO);
    let start_offset = written.max(state.start_offset);
    // The count belongs to its start offset, and only rises while that stands still.
    let delivery_complete_count = match written.cmp(&state.start_offset) {
        Ordering::Less => state.delivery_complete_count,
        Ordering::Equal => state.delivery_complete_count.max(write.delivery_complete_count),
        Ordering::Greater => write.delivery_complete_count,
    };
    ShareUpdate {
        snapshot_epoch: state.snapshot_epoch,
        leader_epoch: write.leader_epoch,
        start_offset,
        delivery_complete_count,
        batches: batches::normalized(start_offset, &write.batches),
        sleepers: None,
    }
}

/// True if the state stays within its bound. One that Kafka has left larger may stay so.
fn fits(state: &ShareState, update: &ShareUpdate) -> bool {
    // Each batch has two ends, and each combined batch begins at one of them.
    if 2 * (state.batches.count() + update.batches.len()) <= MAX_STATE_BATCHES {
        return true;
    }
    let mut next = state.batches.clone();
    next.update(update.start_offset, &update.batches);
    update.batches.len() <= MAX_STATE_BATCHES
        && next.count() <= MAX_STATE_BATCHES.max(state.batches.count())
}
