//! - `rules`: claims, the life of a segment, and deleted topics
//! - `encoding`: the bytes of the records
//! - `random`: histories with failovers and compaction
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod encoding;
mod random;
mod rules;

use std::sync::Arc;

use bytes::Bytes;

use super::RemoteMachine;
use super::command::{Command, Operation, Page, RemoteResult, Response};
use crate::shard::{RequestId, ShardMachine};
use ottla_metadata::{Cause, Image, LeaderRecoveryState, MetadataRecord, Partition};
use ottla_types::machine::{Machine, Now};
use ottla_types::remote::{RemoteChange, RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use ottla_types::testing::segment;
use ottla_types::{
    DirectoryId, ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, PartitionEpoch, PartitionId,
    TimestampMs, TopicId, TopicIdPartition, TopicName,
};

const TOPIC: TopicId = TopicId(uuid::Uuid::from_u128(0x11));
const ORDERS: TopicIdPartition = TopicIdPartition { topic_id: TOPIC, partition: PartitionId(1) };

/// The positions in the metadata log at which the topic, with two partitions, is created and deleted.
const CREATED: i64 = 10;
const DELETED: i64 = 20;

fn image_at(offset: i64) -> Arc<Image> {
    let state = Arc::new(Partition {
        replicas: vec![NodeId(1)],
        directories: vec![DirectoryId(uuid::Uuid::nil())],
        isr: vec![NodeId(1)],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: None,
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        recovery: LeaderRecoveryState::Recovered,
        adding: Vec::new(),
        removing: Vec::new(),
    });
    let mut records = vec![MetadataRecord::Topic { name: "orders".into(), topic_id: TOPIC }];
    records.extend([0, 1].map(PartitionId).map(|partition| {
        let (state, cause) = (Arc::clone(&state), Cause::Created);
        MetadataRecord::Partition { topic_id: TOPIC, partition, state, cause }
    }));
    let mut image = Image::default();
    records.extend((offset >= DELETED).then_some(MetadataRecord::TopicRemoved { topic_id: TOPIC }));
    image.apply_entry(records.iter().filter(|_| offset >= CREATED), Offset(offset)).unwrap();
    Arc::new(image)
}

/// A segment of ten offsets whose copy has begun.
fn started(start: i64) -> RemoteSegment {
    RemoteSegment {
        state: RemoteSegmentState::CopyStarted,
        footer_bytes: 0,
        footer_crc: 0,
        upload_id: Some("up".into()),
        ..segment(start..start + 10, &[(1, start)])
    }
}

fn id(start: i64) -> RemoteSegmentId {
    started(start).id
}

fn start_copy(start: i64) -> RemoteChange {
    RemoteChange::StartCopy(started(start))
}

fn finish_copy(start: i64) -> RemoteChange {
    RemoteChange::FinishCopy { id: id(start), footer_bytes: 10, footer_crc: 7 }
}

/// A machine with its log.
struct World {
    machine: RemoteMachine,
    log: Vec<(Bytes, Option<Bytes>)>,
}

impl World {
    /// The topic exists, and nothing is claimed.
    fn new() -> World {
        let mut world = World { machine: RemoteMachine::default(), log: Vec::new() };
        world.learn(CREATED);
        world
    }

    fn decide(&mut self, command: Command) -> Option<RemoteResult> {
        let now = Now { monotonic: Monotonic::default(), wall: TimestampMs(5) };
        let mut decision = self.machine.decide(now, command);
        for record in &decision.records {
            self.log.push(RemoteMachine::encode(record));
            self.machine.apply(record);
        }
        decision.notes.into_iter().for_each(|note| self.machine.note(note));
        decision.replies.pop().map(|(_, result)| result)
    }

    fn learn(&mut self, offset: i64) {
        self.decide(RemoteMachine::metadata_changed(image_at(offset)));
    }

    fn replayed(&self) -> RemoteMachine {
        let mut machine = RemoteMachine::default();
        for (key, value) in self.log.clone() {
            machine.apply(&RemoteMachine::decode(key, value).unwrap().unwrap());
        }
        machine
    }

    /// Another broker takes over, whose metadata is at `offset`.
    fn fail_over(&mut self, offset: i64) {
        self.machine = self.replayed();
        self.learn(offset);
    }

    fn request(&mut self, partition: TopicIdPartition, operation: Operation) -> RemoteResult {
        self.decide(Command::Request(RequestId(1), partition, operation)).unwrap()
    }

    fn page(&mut self, operation: Operation) -> Result<Page, ErrorCode> {
        self.request(ORDERS, operation).map(|response| match response {
            Response::Page(page) => page,
            other => panic!("{other:?}"),
        })
    }

    fn claim(&mut self, epoch: i32) -> Result<Page, ErrorCode> {
        self.page(Operation::Claim { leader_epoch: LeaderEpoch(epoch), after: None })
    }

    fn change(&mut self, epoch: i32, changes: &[RemoteChange]) -> Result<(), ErrorCode> {
        self.request(ORDERS, Operation::Change(LeaderEpoch(epoch), changes.to_vec())).map(drop)
    }

    fn is_known(&mut self) -> bool {
        self.request(ORDERS, Operation::IsKnown) == Ok(Response::IsKnown(true))
    }
}
