//! How far the mirrors are. Each broker knows the partitions that it leads; the driver knows the groups.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::mirrors::changes::NEEDED;
use crate::mirrors::{VERSION, strings};
use ottla_net::client::ClientError;
use ottla_protocol::own::describe_mirrors::{
    DescribeMirrorsRequest, DescribeMirrorsResponse, DescribedMirroredGroup,
    DescribedMirroredPartition, DescribedMirroredTopic, DescribedSource,
};
use ottla_types::{LeaderEpoch, NodeId, Offset, PartitionId, TopicName};

/// The longest wait for one broker. It answers from memory.
const PATIENCE: Duration = Duration::from_secs(5);

/// All mirrors of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MirrorStatus {
    pub sources: Vec<SourceStatus>,
    /// The topics that are mirrored, or were. A promoted one outlives its source.
    pub topics: BTreeMap<TopicName, TopicStatus>,
    /// The broker that follows the sources' topics and groups.
    pub driver: Option<NodeId>,
    /// The brokers that did not answer.
    pub silent: BTreeSet<NodeId>,
}

/// One source cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceStatus {
    pub cluster_id: String,
    pub bootstrap_servers: String,
    /// Empty once the mirror takes no new topics.
    pub topic_patterns: Vec<String>,
    pub excluded_topics: Vec<String>,
    pub group_patterns: Vec<String>,
    pub excluded_groups: Vec<String>,
    /// The time since the driver last had the source's answers; none before its first round.
    pub contact_age: Option<Duration>,
    /// What keeps the driver from following the source, a sentence each.
    pub problems: Vec<String>,
    /// What the source has and this cluster does not get, a sentence each.
    pub not_taken_along: Vec<String>,
    /// The groups with offsets in mirrored topics, by id.
    pub groups: Vec<GroupStatus>,
    /// Why the driver gave up the last promotion, if it did.
    pub last_resumption: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStatus {
    pub group_id: String,
    pub state: GroupState,
    /// The number of mirrored partitions in which it has offsets.
    pub partitions: i32,
    /// True if it has members at the source.
    pub is_active_at_source: bool,
    /// The reason for [`GroupState::Failed`], or why it is behind for the moment.
    pub problem: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupState {
    /// It has the same offsets here.
    Copied = 0,
    /// Some of its offsets wait for records that are not here. It stands before them meanwhile.
    Behind = 1,
    /// It is in use here, and left alone.
    InUseHere = 2,
    Failed = 3,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Mirroring = 0,
    /// A promotion is under way.
    Sealing = 1,
    /// A forced promotion is under way.
    SealingByForce = 2,
    Promoted = 3,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicStatus {
    pub source_cluster_id: String,
    pub phase: Phase,
    pub partition_count: i32,
    /// Lacks the partitions for which no leader answered.
    pub partitions: BTreeMap<PartitionId, PartitionStatus>,
}

/// A partition on its leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionStatus {
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    pub log_start: Offset,
    pub last_stable: Offset,
    pub high_watermark: Offset,
    pub log_end: Offset,
    /// As of the source's last answer, like the next two. None before the first, and after promotion.
    pub source_start: Option<Offset>,
    pub source_stable: Option<Offset>,
    pub source_end: Option<Offset>,
    /// The age of that answer. Leaders of 0.3.0 do not tell it.
    pub source_age: Option<Duration>,
    /// The time by which the records here are behind the source's.
    pub behind: Option<Duration>,
    /// What keeps records from coming, or which ones never came.
    pub problem: Option<String>,
    /// True if no more records are fetched, because the two logs differ.
    pub is_halted: bool,
    /// True if the leader has found its last batch at the source since it last connected.
    pub is_compared: bool,
    /// The sealing for which the leader reports `mirrored_end`.
    pub seal: Option<u64>,
    /// Where the mirrored records end, once the partition is sealed or promoted.
    pub mirrored_end: Option<Offset>,
    /// True if the leader takes records from producers.
    pub is_writable: bool,
}

impl PartitionStatus {
    /// The number of offsets that the source has and that are not committed here.
    pub fn records_behind(&self) -> Option<i64> {
        let from = self.high_watermark.max(self.source_start.unwrap_or(self.high_watermark));
        Some((self.source_end?.0 - from.0).max(0))
    }

    /// Says which offsets are deleted here although the source has them, if any are.
    pub fn deleted_only_here(&self) -> Option<String> {
        let first = self.source_start.filter(|it| self.is_compared && *it < self.log_start)?;
        Some(format!("offsets {first} to {}", self.log_start.plus(-1)))
    }
}

impl TopicStatus {
    /// True if a leader has answered for every partition.
    pub fn is_complete(&self) -> bool {
        usize::try_from(self.partition_count) == Ok(self.partitions.len())
    }

    /// The sum over all partitions; none unless it is known of each.
    pub fn records_behind(&self) -> Option<i64> {
        let sum =
            self.partitions.values().map(PartitionStatus::records_behind).sum::<Option<i64>>();
        sum.filter(|_| self.is_complete())
    }

    /// The longest time by which a partition is behind; none unless it is known of each.
    pub fn behind(&self) -> Option<Duration> {
        let longest = |so_far: Duration, it: &PartitionStatus| Some(so_far.max(it.behind?));
        self.partitions.values().try_fold(Duration::ZERO, longest).filter(|_| self.is_complete())
    }

    /// True if every leader takes records from producers.
    pub fn is_writable(&self) -> bool {
        self.is_complete() && self.partitions.values().all(|partition| partition.is_writable)
    }
}

impl Cluster {
    /// Asks all brokers how far the mirrors are.
    ///
    /// # Errors
    /// No broker answers. If only some do not, they are listed as silent.
    pub async fn mirror_status(&self) -> Result<MirrorStatus, ClientFailure> {
        let brokers = self.retry("the brokers", || self.live_brokers()).await?;
        let outcomes = join_all(brokers.keys().map(|broker| self.mirrors_of(*broker))).await;
        let (mut responses, mut silent, mut failure) = (Vec::new(), BTreeSet::new(), None);
        for (broker, outcome) in brokers.into_keys().zip(outcomes) {
            match outcome {
                Ok(response) => responses.push((broker, response)),
                Err(reason) => {
                    silent.insert(broker);
                    failure = Some(reason);
                }
            }
        }
        match failure.filter(|_| responses.is_empty()) {
            Some(ClientFailure::Connection(ClientError::Closed { .. })) => {
                Err(ClientFailure::Unsupported(NEEDED))
            }
            Some(failure) => Err(failure),
            None => Ok(MirrorStatus { silent, ..merge(&responses) }),
        }
    }

    /// The cluster ids of the sources that this cluster mirrors. Only for an Ottla that knows mirrors.
    pub async fn mirror_sources(&self) -> Result<Vec<String>, ClientFailure> {
        let request = DescribeMirrorsRequest { sources_only: true };
        let response = self.any().await?.call_at(VERSION, &request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        Ok(response.sources.iter().map(|source| source.cluster_id.to_string()).collect())
    }

    /// The mirrored and promoted topics, as one broker describes them.
    pub async fn mirrored_topics(
        &self,
    ) -> Result<BTreeMap<TopicName, DescribedMirroredTopic>, ClientFailure> {
        let response =
            self.any().await?.call_at(VERSION, &DescribeMirrorsRequest::default()).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        Ok(response.topics.into_iter().map(|it| (TopicName::new(&it.name), it)).collect())
    }

    async fn mirrors_of(&self, broker: NodeId) -> Result<DescribeMirrorsResponse, ClientFailure> {
        let request = DescribeMirrorsRequest::default();
        let answer = async {
            let response = self.broker(broker).await?.call_at(VERSION, &request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        };
        tokio::time::timeout(PATIENCE, answer).await.unwrap_or_else(|_| {
            let what = format!("the mirrors of broker {broker}");
            Err(ClientFailure::TimedOut { what, after: PATIENCE, reason: None })
        })
    }
}

/// The newest metadata says what there is. Of two brokers that claim a partition, the later leader counts.
fn merge(responses: &[(NodeId, DescribeMirrorsResponse)]) -> MirrorStatus {
    let all = || responses.iter().map(|(_, response)| response);
    let Some(newest) = all().max_by_key(|response| response.metadata_version) else {
        return MirrorStatus::default();
    };
    let driver = (newest.driver_id >= 0).then_some(NodeId(newest.driver_id));
    let of_driver = responses.iter().find(|(broker, _)| Some(*broker) == driver);
    let sources = newest.sources.iter().map(|listed| {
        let mut driven = of_driver.iter().flat_map(|(_, response)| &response.sources);
        source(listed, driven.find(|it| it.cluster_id == listed.cluster_id).unwrap_or(listed))
    });
    let mut topics = BTreeMap::new();
    for topic in &newest.topics {
        let status = TopicStatus {
            source_cluster_id: topic.source_cluster_id.to_string(),
            phase: match topic.phase {
                0 => Phase::Mirroring,
                1 => Phase::Sealing,
                2 => Phase::SealingByForce,
                _ => Phase::Promoted,
            },
            partition_count: topic.partition_count,
            partitions: BTreeMap::new(),
        };
        topics.insert(TopicName::new(&topic.name), status);
    }
    for (broker, response) in responses {
        for topic in &response.topics {
            let Some(known) = topics.get_mut(&TopicName::new(&topic.name)) else { continue };
            for described in &topic.partitions {
                let (index, status) =
                    (PartitionId(described.partition), partition(*broker, described));
                let is_later = |it: &PartitionStatus| it.leader_epoch < status.leader_epoch;
                if index.0 < known.partition_count
                    && known.partitions.get(&index).is_none_or(is_later)
                {
                    known.partitions.insert(index, status);
                }
            }
        }
    }
    MirrorStatus { sources: sources.collect(), topics, driver, silent: BTreeSet::new() }
}

fn source(listed: &DescribedSource, driven: &DescribedSource) -> SourceStatus {
    SourceStatus {
        cluster_id: listed.cluster_id.to_string(),
        bootstrap_servers: listed.bootstrap_servers.to_string(),
        topic_patterns: strings(&listed.topic_patterns),
        excluded_topics: strings(&listed.excluded_topics),
        group_patterns: strings(&listed.group_patterns),
        excluded_groups: strings(&listed.excluded_groups),
        contact_age: duration(driven.contact_age_ms),
        problems: strings(&driven.problems),
        not_taken_along: strings(&driven.not_taken_along),
        groups: driven.groups.iter().map(group).collect(),
        last_resumption: driven.last_resumption.as_deref().map(str::to_owned),
    }
}

fn group(described: &DescribedMirroredGroup) -> GroupStatus {
    GroupStatus {
        group_id: described.group_id.to_string(),
        state: match described.state {
            0 => GroupState::Copied,
            1 => GroupState::Behind,
            2 => GroupState::InUseHere,
            _ => GroupState::Failed,
        },
        partitions: described.partitions,
        is_active_at_source: described.is_active_at_source,
        problem: described.problem.as_deref().map(str::to_owned),
    }
}

fn partition(leader: NodeId, described: &DescribedMirroredPartition) -> PartitionStatus {
    let known = |offset: i64| (offset >= 0).then_some(Offset(offset));
    let mut status = PartitionStatus {
        leader,
        leader_epoch: LeaderEpoch(described.leader_epoch),
        log_start: Offset(described.log_start_offset),
        last_stable: Offset(described.last_stable_offset),
        high_watermark: Offset(described.high_watermark),
        log_end: Offset(described.log_end_offset),
        source_start: known(described.source_start_offset),
        source_stable: known(described.source_stable_offset),
        source_end: known(described.source_end_offset),
        source_age: duration(described.source_age_ms),
        behind: duration(described.behind_ms),
        problem: described.problem.as_deref().map(str::to_owned),
        is_halted: described.is_halted,
        is_compared: described.is_compared,
        seal: u64::try_from(described.seal).ok(),
        mirrored_end: known(described.mirrored_end),
        is_writable: described.is_writable,
    };
    if let Some(offsets) = status.deleted_only_here() {
        status.problem.get_or_insert(format!(
            "the source has the {offsets}, which are deleted here; to mirror the topic anew, delete it here"
        ));
    }
    status
}

fn duration(ms: i64) -> Option<Duration> {
    u64::try_from(ms).ok().map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A broker's response with topic `t` of two partitions: (index, leader epoch, high watermark).
    fn response(version: i64, phase: i8, led: &[(i32, i32, i64)]) -> DescribeMirrorsResponse {
        let partition = |&(partition, leader_epoch, high_watermark): &(i32, i32, i64)| {
            DescribedMirroredPartition {
                partition,
                leader_epoch,
                high_watermark,
                source_end_offset: 10,
                ..Default::default()
            }
        };
        let topic = DescribedMirroredTopic {
            name: "t".into(),
            phase,
            partition_count: 2,
            partitions: led.iter().map(partition).collect(),
            ..Default::default()
        };
        DescribeMirrorsResponse {
            metadata_version: version,
            topics: vec![topic],
            ..Default::default()
        }
    }

    #[test]
    fn newest_metadata_and_latest_leader_count() {
        let status = merge(&[
            (NodeId(1), response(7, 0, &[(0, 1, 2), (1, 1, 9)])),
            (NodeId(2), response(8, 1, &[(0, 2, 6)])),
            (NodeId(3), response(6, 0, &[(0, 0, 1)])),
        ]);
        let topic = &status.topics[&TopicName::new("t")];
        assert_eq!((topic.phase, topic.records_behind()), (Phase::Sealing, Some(4 + 1)));
    }

    #[test]
    fn lag_is_unknown_while_a_leader_is_silent() {
        let status = merge(&[(NodeId(1), response(7, 0, &[(0, 1, 10)]))]);
        assert_eq!(status.topics[&TopicName::new("t")].records_behind(), None);
    }

    #[test]
    fn offsets_that_are_deleted_only_here_are_a_problem() {
        for (log_start_offset, is_problem) in [(2, false), (3, false), (4, true)] {
            let described = DescribedMirroredPartition {
                log_start_offset,
                source_start_offset: 3,
                is_compared: true,
                ..Default::default()
            };
            assert_eq!(partition(NodeId(1), &described).problem.is_some(), is_problem);
        }
    }
}
