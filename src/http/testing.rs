//! The status of a mirror, for the tests of the console and of the CLI.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::time::Duration;

use ottla_client::mirrors::{MirrorStatus, PartitionStatus, Phase, SourceStatus, TopicStatus};
use ottla_types::{LeaderEpoch, NodeId, Offset, PartitionId, TopicName};

/// A source `old`, and its topic `orders`, whose partitions end at these offsets here and there.
pub fn mirroring(ends: &[(i64, i64)]) -> MirrorStatus {
    let partition = |&(here, there): &(i64, i64)| PartitionStatus {
        leader: NodeId(1),
        leader_epoch: LeaderEpoch(0),
        log_start: Offset(0),
        last_stable: Offset(here),
        high_watermark: Offset(here),
        log_end: Offset(here),
        source_start: Some(Offset(0)),
        source_stable: Some(Offset(there)),
        source_end: Some(Offset(there)),
        source_age: Some(Duration::ZERO),
        behind: Some(Duration::from_millis(100 * there.abs_diff(here))),
        problem: None,
        is_halted: false,
        is_compared: true,
        seal: None,
        mirrored_end: None,
        is_writable: false,
    };
    let topic = TopicStatus {
        source_cluster_id: "old".to_owned(),
        phase: Phase::Mirroring,
        partition_count: i32::try_from(ends.len()).unwrap(),
        partitions: (0..).map(PartitionId).zip(ends.iter().map(partition)).collect(),
    };
    let source = SourceStatus {
        cluster_id: "old".to_owned(),
        bootstrap_servers: "kafka:9092".to_owned(),
        topic_patterns: vec!["*".to_owned()],
        group_patterns: vec!["*".to_owned()],
        contact_age: Some(Duration::from_secs(1)),
        ..SourceStatus::default()
    };
    let topics = [(TopicName::new("orders"), topic)].into();
    MirrorStatus { sources: vec![source], topics, ..MirrorStatus::default() }
}

/// The topic of [`mirroring`].
pub fn orders(status: &mut MirrorStatus) -> &mut TopicStatus {
    status.topics.values_mut().next().unwrap()
}
