//! What the reader, the operator and the checks share.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_net::HostPort;
use ottla_types::{LeaderEpoch, Offset, TimestampMs, TopicIdPartition, TopicName};

use crate::checker::history::FinalRead;

/// What a run has to come to, by the words for its count.
pub const UPLOADS: &str = "uploads";
pub const REMOTE_READS: &str = "remote reads";
pub const RESTORES: &str = "restores";

#[derive(Debug, Default)]
pub struct Scene {
    /// The newest leader of each tiered partition, as it was seen last.
    pub leaders: BTreeMap<TopicIdPartition, Leader>,
    /// True once the faults are over.
    pub is_ending: bool,
    /// The leaders' answers since the last look.
    pub answers: Vec<(TopicIdPartition, LeaderEpoch, Observed)>,
    /// What a consumer got of each partition after the faults, and the offset up to which it read.
    pub final_reads: BTreeMap<TopicIdPartition, (FinalRead, Offset)>,
}

#[derive(Debug, Clone)]
pub struct Leader {
    pub topic: TopicName,
    pub node: i32,
    pub epoch: LeaderEpoch,
    pub replicas: Vec<i32>,
    pub log_start: Offset,
    pub local_start: Offset,
    pub log_end: Offset,
}

impl Leader {
    pub fn address(&self) -> HostPort {
        HostPort::new(format!("n{}", self.node), 9092)
    }
}

#[derive(Debug)]
pub enum Observed {
    /// Batches that the leader had in the bucket only, from that offset on.
    Records(Offset, Bytes),
    /// The first offset with at least that timestamp.
    Found(TimestampMs, Offset),
}
