//! Initialize, read, write, delete and summarize. The checks have Kafka's order and its messages.

use std::cmp::Ordering;

use crate::coordinator::share::batches::{self, MAX_STATE_BATCHES};
use crate::coordinator::share::command::{StateError, StateOperation, StateResponse};
use crate::coordinator::share::record::{ShareSnapshot, ShareStateRecord, ShareUpdate};
use crate::coordinator::share::state::{ShareState, ShareStateMachine};
use crate::types::share::{SharePartitionKey, ShareStateWrite, StateEpoch, StoredShareState};
use crate::types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

const BAD_GROUP: &str = "The group id must have 1 to 32767 bytes.";
const NEGATIVE_PARTITION: &str = "The partition id cannot be a negative number.";
const NEGATIVE_LEADER_EPOCH: &str = "The leader epoch cannot be a negative number.";
const NEGATIVE_STATE_EPOCH: &str = "The state epoch cannot be a negative number.";
const READ_UNINITIALIZED: &str = "Read operation on uninitialized share partition not allowed.";
const WRITE_UNINITIALIZED: &str = "Write operation on uninitialized share partition not allowed.";
const BAD_BATCH: &str = "A state batch has a negative offset or count, or ends before it begins.";
const TOO_MANY_BATCHES: &str = "The share partition would have too many state batches.";

/// A response, and the record that it needs.
type Decided = Result<(StateResponse, Option<ShareStateRecord>), StateError>;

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
        StateOperation::Write(write) => subject.write(&write),
        StateOperation::Delete => {
            subject.check_partition()?;
            let tombstone = subject.state.map(|_| ShareStateRecord::Tombstone(subject.key));
            Ok((StateResponse::Done, tombstone))
        }
        StateOperation::Summarize => {
            subject.check_partition()?;
            let summary = subject.state.map(ShareState::summary).unwrap_or_default();
            Ok((StateResponse::Summary(summary), None))
        }
    }
}

impl Subject<'_> {
    fn initialize(self, state_epoch: StateEpoch, start_offset: Option<Offset>) -> Decided {
        require(state_epoch.0 >= 0, NEGATIVE_STATE_EPOCH)?;
        if self.state.is_some_and(|state| state.state_epoch > state_epoch) {
            return Err(ErrorCode::FencedStateEpoch.into());
        }
        self.check_partition()?;
        let start_offset = start_offset.filter(|it| *it >= Offset::ZERO);
        let batches = match self.state.filter(|state| state.state_epoch == state_epoch) {
            // A repetition. Kafka would begin anew, and deliver again what was accepted meanwhile.
            Some(state) if start_offset <= state.start_offset => {
                return Ok((StateResponse::Done, None));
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
        };
        let (created_at, written_at) = (self.now, self.now);
        let snapshot = ShareSnapshot { state_epoch, created_at, written_at, content };
        Ok((StateResponse::Done, Some(ShareStateRecord::Snapshot(self.key, snapshot))))
    }

    fn read(self, leader_epoch: LeaderEpoch) -> Decided {
        require(leader_epoch.0 >= 0, NEGATIVE_LEADER_EPOCH)?;
        let state = self.state.ok_or(StateError::invalid(READ_UNINITIALIZED))?;
        if leader_epoch < state.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }
        self.check_partition()?;
        let fence = (leader_epoch > state.leader_epoch).then(|| ShareUpdate {
            snapshot_epoch: state.snapshot_epoch,
            leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
            batches: Vec::new(),
        });
        let stored = StoredShareState {
            state_epoch: state.state_epoch,
            start_offset: state.start_offset,
            batches: state.batches.to_vec(),
        };
        Ok((StateResponse::State(stored), fence.map(|update| self.record(state, update))))
    }

    fn write(self, write: &ShareStateWrite) -> Decided {
        require(write.leader_epoch.0 >= 0, NEGATIVE_LEADER_EPOCH)?;
        require(write.state_epoch.0 >= 0, NEGATIVE_STATE_EPOCH)?;
        let state = self.state.ok_or(StateError::invalid(WRITE_UNINITIALIZED))?;
        if write.leader_epoch < state.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }
        // Kafka takes a higher epoch. But a leader has its epoch from a read, so a higher one belongs
        // to a group of the same name that was deleted. Its start offset would skip records.
        if write.state_epoch != state.state_epoch {
            return Err(ErrorCode::FencedStateEpoch.into());
        }
        self.check_partition()?;
        require(write.batches.len() <= MAX_STATE_BATCHES, TOO_MANY_BATCHES)?;
        require(write.batches.iter().all(batches::is_valid), BAD_BATCH)?;
        let update = update_of(state, write);
        require(fits(state, &update), TOO_MANY_BATCHES)?;
        Ok((StateResponse::Done, Some(self.record(state, update))))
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

/// Returns what `write` adds to `state`. It may have been overtaken by later writes.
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

fn require(holds: bool, otherwise: &'static str) -> Result<(), StateError> {
    if holds { Ok(()) } else { Err(StateError::invalid(otherwise)) }
}
