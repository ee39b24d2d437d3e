//! Runs a share coordinator's machine as its shell does. The log accepts everything, and the clocks only
//! move when told.
//!
//! - `combining`: overlapping batches; `dialogues`: operations and their refusals
//! - `upkeep`: snapshots, pruning, deleted topics; `random`: all of it against a plain model
//! - `sleepers`: their writes and pages; `random_sleepers`: those against a plain model
//! - `encoding`: bytes that Kafka wrote, and those of sleepers
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod combining;
mod dialogues;
mod encoding;
mod random;
mod random_sleepers;
mod sleepers;
mod upkeep;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use uuid::Uuid;

use crate::shard::{RequestId, ShardMachine};
use crate::share::command::{
    Command, Effect, PagesFound, Relocation, ShareStateSummary, StateOperation, StateResponse,
};
use crate::share::record::ShareStateRecord;
use crate::share::{ShareStateConfig, ShareStateMachine, decode_record, sleeper_codec};
use crate::testing::{numbered, page, sleeper};
use ottla_metadata::{Cause, Image, LeaderRecoveryState, MetadataRecord, Partition};
use ottla_types::machine::{Machine, Now};
use ottla_types::share::{
    DeliveryState, SharePartitionKey, ShareStateWrite, StateBatch, StateEpoch, StoredShareState,
};
use ottla_types::sleepers::{
    KeyHash, PageId, Sleeper, SleeperLosses, SleeperPage, SleeperSummary, SleeperWrite,
    StoredSleepers, Turn, WriteSequence,
};
use ottla_types::{
    DirectoryId, ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, PartitionEpoch, PartitionId,
    TimestampMs, TopicId,
};

/// Both of the default intervals.
const INTERVAL: Duration = Duration::from_secs(300);

fn topic_id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(number))
}

/// The only partition of topic 1, for that group.
fn key(group: &str) -> SharePartitionKey {
    SharePartitionKey { group: group.into(), topic_id: topic_id(1), partition: PartitionId(0) }
}

/// Has these topics, with one partition each.
fn image(topics: &[(&str, u128)]) -> Arc<Image> {
    let state = Arc::new(Partition {
        replicas: vec![NodeId(1)],
        directories: vec![DirectoryId::ZERO],
        isr: vec![NodeId(1)],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(NodeId(1)),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        recovery: LeaderRecoveryState::Recovered,
        adding: Vec::new(),
        removing: Vec::new(),
    });
    let mut image = Image::default();
    for (name, number) in topics {
        let (topic_id, partition, state) = (topic_id(*number), PartitionId(0), Arc::clone(&state));
        image.apply(&MetadataRecord::Topic { name: (*name).into(), topic_id }).unwrap();
        let cause = Cause::Created;
        image.apply(&MetadataRecord::Partition { topic_id, partition, state, cause }).unwrap();
    }
    Arc::new(image)
}

/// Reads batches such as `3-7 acknowledged 1, 9-9 available 2`: offsets, state, delivery count.
fn batches(text: &str) -> Vec<StateBatch> {
    let batch = |text: &str| {
        let words: Vec<&str> = text.split([' ', '-']).collect();
        let state = match words[2] {
            "available" => DeliveryState::Available,
            "acknowledged" => DeliveryState::Acknowledged,
            "archiving" => DeliveryState::Archiving,
            "archived" => DeliveryState::Archived,
            other => panic!("no state is called {other}"),
        };
        StateBatch {
            first_offset: Offset(words[0].parse().unwrap()),
            last_offset: Offset(words[1].parse().unwrap()),
            state,
            delivery_count: words[3].parse().unwrap(),
        }
    };
    text.split_terminator(", ").map(batch).collect()
}

fn initialize(state_epoch: i32, start_offset: Option<i64>) -> StateOperation {
    StateOperation::Initialize(StateEpoch(state_epoch), start_offset.map(Offset))
}

/// A write in state epoch 1 and leader epoch 0.
fn change(start_offset: i64, text: &str) -> ShareStateWrite {
    ShareStateWrite {
        state_epoch: StateEpoch(1),
        leader_epoch: LeaderEpoch(0),
        start_offset: Offset(start_offset),
        delivery_complete_count: 0,
        batches: batches(text),
        sleepers: None,
    }
}

/// A machine and its surroundings.
struct Bench {
    machine: ShareStateMachine,
    now: Now,
    /// All records so far, by their offsets.
    log: Vec<(Bytes, Option<Bytes>)>,
    log_start: usize,
    /// The size of the largest decision.
    most_bytes: usize,
    /// The step that the shell has read, and not returned yet.
    relocation: Option<(Relocation, PagesFound)>,
}

impl Bench {
    /// A machine that has loaded an empty log, and knows the topics 1 and 2.
    fn new(updates_per_snapshot: u32) -> Bench {
        let config = ShareStateConfig { updates_per_snapshot, ..ShareStateConfig::default() };
        let mut bench = Bench {
            machine: ShareStateMachine::new(config, (PartitionId(3), LeaderEpoch(0))),
            now: Now { monotonic: Monotonic::default(), wall: TimestampMs(1_700_000_000_000) },
            log: Vec::new(),
            log_start: 0,
            most_bytes: 0,
            relocation: None,
        };
        bench.run(Command::Loaded);
        bench.run(Command::MetadataChanged(image(&[("one", 1), ("two", 2)])));
        bench
    }

    /// Moves the coordinator. What is left of the log must give the same state.
    fn fail_over(&mut self) {
        self.fail_over_with(Arc::clone(&self.machine.image));
    }

    fn fail_over_with(&mut self, image: Arc<Image>) {
        self.machine = self.replay(self.log_start);
        self.run(Command::Loaded);
        self.run(Command::MetadataChanged(image));
    }

    /// Replays the log from `start` on, which must give the same state.
    fn replay(&self, start: usize) -> ShareStateMachine {
        let mut next = ShareStateMachine::new(self.machine.config.clone(), self.machine.leadership);
        for (offset, (key, value)) in (0..).zip(&self.log).skip(start) {
            next.next_record_is_at(Offset(offset));
            next.apply(&decode_record(key.clone(), value.clone()).unwrap().unwrap());
        }
        assert_eq!(next.states, self.machine.states);
        assert!(next.snapshots.keys().eq(self.machine.snapshots.keys()));
        assert_eq!(next.pages.by_key, self.machine.pages.by_key);
        assert!(next.pages.by_offset.keys().eq(self.machine.pages.by_offset.keys()));
        next
    }

    /// Reads pages as the shell does. They must not be pruned.
    fn find(&self, offsets: &[Offset]) -> PagesFound {
        let find = |offset: &Offset| {
            let index = usize::try_from(offset.0).unwrap();
            assert!(index >= self.log_start, "a live page is pruned");
            let (key, value) = self.log[index].clone();
            match decode_record(key, value) {
                Ok(Some(ShareStateRecord::Page(key, page))) => (*offset, (key, page)),
                other => panic!("{other:?}"),
            }
        };
        offsets.iter().map(find).collect()
    }

    /// Returns the step of a relocation that was read. False if there is none.
    fn relocate(&mut self) -> bool {
        let Some((step, found)) = self.relocation.take() else { return false };
        self.run(Command::Relocate(RequestId(1), step, found));
        true
    }

    /// Lets so many intervals pass, with all their relocations.
    fn settle(&mut self, intervals: usize) {
        for _ in 0..intervals {
            self.pass(INTERVAL);
            while self.relocate() {
                self.pass(Duration::ZERO);
            }
        }
    }

    fn read_pages(
        &mut self,
        key: &SharePartitionKey,
        (leader_epoch, state_epoch): (i32, i32),
        ids: &[i64],
    ) -> Result<Vec<SleeperPage>, ErrorCode> {
        let ids = ids.iter().copied().map(PageId).collect();
        let read =
            StateOperation::ReadPages(LeaderEpoch(leader_epoch), StateEpoch(state_epoch), ids);
        let StateResponse::PagesAt(at) = self.submit(key, read)? else { panic!("no offsets") };
        let found = self.find(&at.offsets);
        let decode = |offset: &Offset| sleeper_codec::decode_page(&found[offset].1.bytes).unwrap();
        Ok(at.offsets.iter().map(decode).collect())
    }

    fn run(&mut self, command: Command) -> Option<Result<StateResponse, ErrorCode>> {
        let mut decision = self.machine.decide(self.now, command);
        let mut size_bytes = 0;
        if !decision.records.is_empty() {
            self.machine.next_record_is_at(Offset(self.log.len().try_into().unwrap()));
        }
        for record in &decision.records {
            self.machine.apply(record);
            let (key, value) = ShareStateMachine::encode(record);
            size_bytes += key.len() + value.as_ref().map_or(0, Bytes::len);
            self.log.push((key, value));
        }
        self.most_bytes = self.most_bytes.max(size_bytes);
        for note in decision.notes {
            self.machine.note(note);
        }
        for effect in decision.effects {
            match effect {
                Effect::Prune(prune) => {
                    self.log_start = self.log_start.max(prune.log_start.0.try_into().unwrap());
                }
                Effect::Relocate(step) => {
                    let found = self.find(&step.pages.offsets);
                    self.relocation = Some((step, found));
                }
            }
        }
        decision.replies.pop().map(|(_, result)| result.map_err(|error| error.code))
    }

    fn submit(
        &mut self,
        key: &SharePartitionKey,
        operation: StateOperation,
    ) -> Result<StateResponse, ErrorCode> {
        self.run(Command::Request(RequestId(1), key.clone(), operation)).unwrap()
    }

    fn write(&mut self, key: &SharePartitionKey, write: ShareStateWrite) -> Result<(), ErrorCode> {
        self.submit(key, StateOperation::Write(write)).map(drop)
    }

    fn read(&mut self, key: &SharePartitionKey, leader_epoch: i32) -> StoredShareState {
        match self.submit(key, StateOperation::Read(LeaderEpoch(leader_epoch))) {
            Ok(StateResponse::State(state)) => state,
            other => panic!("{other:?}"),
        }
    }

    fn summary(&mut self, key: &SharePartitionKey) -> ShareStateSummary {
        match self.submit(key, StateOperation::Summarize) {
            Ok(StateResponse::Summary(summary)) => summary,
            other => panic!("{other:?}"),
        }
    }

    /// Lets time pass, and runs the ticks that are due then.
    fn pass(&mut self, time: Duration) {
        self.now.monotonic = self.now.monotonic.plus(time);
        self.now.wall.0 += i64::try_from(time.as_millis()).unwrap();
        for _ in 0..1000 {
            if self.machine.next_deadline().unwrap() > self.now.monotonic {
                return;
            }
            self.run(Command::Tick);
        }
        panic!("the ticks do not end");
    }

    /// The records that are left of the log: `S` is a snapshot, `u` an update, `x` a tombstone,
    /// `P` a page, `-` its tombstone.
    fn kinds(&self) -> String {
        let kind =
            |(key, value): &(Bytes, Option<Bytes>)| match decode_record(key.clone(), value.clone())
                .unwrap()
                .unwrap()
            {
                ShareStateRecord::Snapshot(..) => 'S',
                ShareStateRecord::Update(..) => 'u',
                ShareStateRecord::Tombstone(_) => 'x',
                ShareStateRecord::Page(..) => 'P',
                ShareStateRecord::PageTombstone(..) => '-',
            };
        self.log[self.log_start..].iter().map(kind).collect()
    }
}
