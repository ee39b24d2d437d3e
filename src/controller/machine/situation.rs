//! The whole input of a decision besides the command.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::machine::command::LogEnd;
use crate::machine::partial_log::PartialLog;
use ottla_metadata::{FeatureRange, Image};
use ottla_types::machine::Now;
use ottla_types::{
    BrokerEpoch, LeaderEpoch, Monotonic, NodeId, Offset, PartitionId, ProducerId, TopicId,
    TopicIdPartition,
};

/// Number of producer ids that a broker gets at once.
pub(super) const PRODUCER_ID_BLOCK: i32 = 1_000;

/// So many blocks of producer ids make a clash unlikely, and leave room for millions of failovers below 2^53.
const MAX_SKIPPED_BLOCKS: u64 = 1 << 22;

/// The features that each member of the quorum supports; none for a member that has not been heard
/// since the controller started.
pub type Members = BTreeMap<NodeId, Option<Vec<FeatureRange>>>;

#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The working copy of the metadata.
    pub image: &'a Image,
    /// The shell's knowledge of brokers that is in no record.
    pub liveness: &'a Liveness,
    pub options: &'a Options,
    pub now: Now,
    /// Fresh random bits for every decision. Topic ids and the start of placements are derived from
    /// them.
    pub seed: u128,
}

/// The controller's configuration, under Kafka's names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// `num.partitions`
    pub num_partitions: i32,
    /// `ottla.audit.retention.ms`
    pub audit_retention_ms: i64,
    /// `default.replication.factor`
    pub default_replication_factor: i16,
    /// The `node.id` of the deciding controller.
    pub node_id: NodeId,
    /// The settings in this node's file that topics and groups inherit or are bounded by, under
    /// their broker-level names, e.g. `min.insync.replicas`. Missing ones have Kafka's default.
    pub broker_defaults: BTreeMap<String, String>,
    /// For a cluster made from a copy of another: the other cluster's id, and its own.
    pub copied: Option<(String, String)>,
    /// Time for which a returned preferred leader must have been unfenced before it leads again.
    pub preferred_leader_delay: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            num_partitions: 1,
            audit_retention_ms: ottla_metadata::audit_topic::DEFAULT_RETENTION_MS,
            default_replication_factor: 1,
            node_id: NodeId::NONE,
            broker_defaults: BTreeMap::new(),
            copied: None,
            preferred_leader_delay: Duration::from_secs(30),
        }
    }
}

/// The active controller's knowledge of its brokers that is lost on a failover, by design. The
/// shell maintains it: it sets `live` from heartbeats, and applies the notes of decisions.
///
/// It cannot be cloned: after a power loss it has reports about all partitions, and a copy for each of
/// them takes time by the square of their number.
#[derive(Debug, Default)]
pub struct Liveness {
    /// The broker processes whose session has not ended and whose connection was not found dead,
    /// with their registrations.
    pub live: BTreeMap<NodeId, BrokerEpoch>,
    /// Live brokers that have missed heartbeats: they may be cut off, and would not hear of a
    /// decision.
    pub silent: BTreeSet<NodeId>,
    /// The features that the members of the quorum support. May be empty in tests.
    pub members: Members,
    /// Brokers of releases that report the logs of a partition only once it has no ELR either.
    pub(crate) reporting_only_lost: BTreeSet<NodeId>,
    unfenced_since: BTreeMap<NodeId, (BrokerEpoch, Monotonic)>,
    log_ends: BTreeMap<TopicIdPartition, LogEnds>,
    /// No lower producer id is given out.
    pub(super) producer_id_floor: i64,
}

/// The ends of one offline partition's logs, by broker.
pub type LogEnds = BTreeMap<NodeId, ReportedLogEnd>;

/// The end of a log as a broker reported it. Greater is better: the last epoch counts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReportedLogEnd {
    /// The epoch of the log's last batch.
    pub last_epoch: LeaderEpoch,
    /// One past the log's last record.
    pub log_end: Offset,
    /// The registration that reported it; reports of earlier registrations do not count.
    pub broker_epoch: BrokerEpoch,
    /// True if the log has taken the place of a missing one, and has not been in sync since.
    pub is_stand_in: bool,
    /// What is left behind the loss, if the log has lost synced records.
    pub partial: Option<PartialLog>,
}

impl ReportedLogEnd {
    pub(super) fn new(
        log: &LogEnd,
        broker_epoch: BrokerEpoch,
        partial: Option<PartialLog>,
    ) -> Self {
        let is_stand_in = log.log_end < Offset::ZERO;
        let log_end = if is_stand_in { LogEnd::of_stand_in(log.log_end) } else { log.log_end };
        Self { last_epoch: log.last_epoch, log_end, broker_epoch, is_stand_in, partial }
    }
}

/// A soft fact of a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// The broker of that registration is unfenced from `at` on.
    Unfenced {
        node_id: NodeId,
        broker_epoch: BrokerEpoch,
        /// The time at which the controller saw it.
        at: Monotonic,
    },
    /// The broker is fenced, or gone.
    Fenced {
        /// The broker.
        node_id: NodeId,
    },
    /// A broker reported where its log of an offline partition ends.
    LogEnd {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        log: LogEnd,
        /// See [`ReportedLogEnd::partial`].
        partial: Option<PartialLog>,
    },
    /// The partition has a leader again, has become lost, or is gone: the reports about it so far no longer count.
    Settled {
        topic_id: TopicId,
        /// The partition's index in its topic.
        partition: PartitionId,
    },
}

impl Liveness {
    /// Applies a soft fact.
    pub fn note(&mut self, note: Note) {
        match note {
            Note::Unfenced { node_id, broker_epoch, at } => {
                self.unfenced_since.insert(node_id, (broker_epoch, at));
            }
            Note::Fenced { node_id } => {
                self.unfenced_since.remove(&node_id);
            }
            Note::LogEnd { node_id, broker_epoch, log, partial } => {
                let key = TopicIdPartition { topic_id: log.topic_id, partition: log.partition };
                let end = ReportedLogEnd::new(&log, broker_epoch, partial);
                self.log_ends.entry(key).or_default().insert(node_id, end);
            }
            Note::Settled { topic_id, partition } => {
                self.log_ends.remove(&TopicIdPartition { topic_id, partition });
            }
        }
    }

    /// Skips a random number of the producer ids from `next` on. This controller's metadata may lack blocks that were given
    /// out, and a new producer with an old id would have its first batch dropped as a duplicate (rule `sequences`).
    pub(crate) fn skip_producer_ids(&mut self, next: ProducerId, random_bits: u64) {
        let blocks = (random_bits % MAX_SKIPPED_BLOCKS).cast_signed();
        // At the end of the ids there is nothing to skip.
        let floor = next.0.checked_add(blocks * i64::from(PRODUCER_ID_BLOCK));
        self.producer_id_floor = floor.unwrap_or_default();
    }

    /// True if a process of that registration is known to be alive.
    pub fn is_live(&self, node: NodeId, broker_epoch: BrokerEpoch) -> bool {
        self.live.get(&node) == Some(&broker_epoch)
    }

    /// Returns the time since which the broker of that registration has been unfenced without a
    /// break, as far as this controller has seen.
    pub fn unfenced_since(&self, node: NodeId, broker_epoch: BrokerEpoch) -> Option<Monotonic> {
        let &(epoch, since) = self.unfenced_since.get(&node)?;
        (epoch == broker_epoch).then_some(since)
    }

    /// Returns the brokers that were noted as unfenced.
    pub(super) fn noted_unfenced(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.unfenced_since.keys().copied()
    }

    /// Returns the reports about a lost partition.
    pub fn log_ends(&self, topic_id: TopicId, partition: PartitionId) -> Option<&LogEnds> {
        self.log_ends.get(&TopicIdPartition { topic_id, partition })
    }

    /// Returns the partitions for which reports are kept, with these.
    pub(super) fn reported(&self) -> impl Iterator<Item = (TopicIdPartition, &LogEnds)> {
        self.log_ends.iter().map(|(place, ends)| (*place, ends))
    }
}
