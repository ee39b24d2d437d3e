//! Topics for the cluster's metadata in tests.

use std::sync::Arc;

use uuid::Uuid;

use ottla_metadata::{Cause, Image, LeaderRecoveryState, MetadataRecord, Partition};
use ottla_types::{
    DirectoryId, LeaderEpoch, NodeId, PartitionEpoch, PartitionId, TopicId, TopicName,
};

/// The records that make a topic with `count` partitions, or extend an existing one.
pub fn topic_records(image: &Image, name: &str, count: i32) -> Vec<MetadataRecord> {
    let known = image.topic(name).map(|topic| (topic.id, topic.partitions.len() as i32));
    let mut records = Vec::new();
    let (topic_id, from) = known.unwrap_or_else(|| {
        let topic_id = TopicId(Uuid::from_u128(100 + u128::from(image.version())));
        records.push(MetadataRecord::Topic { name: TopicName::new(name), topic_id });
        (topic_id, 0)
    });
    records.extend((from..count).map(|partition| MetadataRecord::Partition {
        topic_id,
        partition: PartitionId(partition),
        state: Arc::new(on_one_broker()),
        cause: Cause::Created,
    }));
    records
}

fn on_one_broker() -> Partition {
    Partition {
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
    }
}
