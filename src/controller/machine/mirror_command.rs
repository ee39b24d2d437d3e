//! The changes of mirrors that brokers ask for.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use ottla_metadata::{AccessRecord, Mirror, StandbyKind, Truncation};
use ottla_types::{LeaderEpoch, Offset, PartitionId, TopicId, TopicIdPartition, TopicName};

/// A change of mirrors. It is accepted or refused as a whole.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlterMirrors {
    /// Stores the mirror, or updates one that exists (see [`Mirror::updated_by`]), and creates the
    /// topics that it does not have yet. The first one sets the feature.
    Start {
        mirror: Mirror,
        topics: Vec<NewMirroredTopic>,
        /// Changes nothing and only reports the result.
        validate_only: bool,
    },
    /// Creates topics that appeared at the source. The mirror's patterns must still include them.
    AddTopics { source_cluster_id: String, topics: Vec<NewMirroredTopic> },
    /// Topics at the source have other settings or more partitions. Only those that are `Mirroring`
    /// follow.
    Follow { topics: Vec<FollowedTopic> },
    /// Begins a promotion, or forces one that has begun. The topics of each source get a new seal.
    Seal {
        topics: Vec<TopicId>,
        is_forced: bool,
        /// True if the mirror takes no new topics once these are promoted.
        is_last: bool,
    },
    /// Gives up a promotion that is not forced.
    Resume { seal: u64, reason: String },
    /// Promotes all topics that have this seal. It needs the end of each of their partitions.
    Promote { seal: u64, ends: Vec<SealedEnd> },
    /// Forgets a source and its secrets, once all its topics are promoted or deleted.
    Stop { source_cluster_id: String },
    /// Stores that partitions have diverged from their source, or agree with it again.
    ReportDivergence { reports: Vec<DivergenceReport> },
    /// As `Start`, with what only a standby has.
    StartStandby(StartStandby),
    /// Changes ACLs, quotas and users as the source has, and whether `kinds` follow it. It is refused unless this
    /// cluster is its standby.
    FollowAccess {
        source_cluster_id: String,
        kinds: BTreeMap<StandbyKind, bool>,
        records: Vec<AccessRecord>,
    },
    /// Lets halted partitions of reversed topics go on, without the records that only they have. Each truncation counts
    /// only in its leader epoch: another leader may have records that are not saved.
    Truncate { partitions: Vec<(TopicIdPartition, Truncation)> },
}

/// The start of a mirror that copies access, or reverses topics.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartStandby {
    pub mirror: Mirror,
    pub topics: Vec<NewMirroredTopic>,
    pub reversed: Vec<ReversedTopic>,
    pub copies_access: bool,
    /// If so, the kinds that begin to follow: they lose nothing by that, or the operator agrees.
    pub kinds: BTreeSet<StandbyKind>,
    pub validate_only: bool,
}

/// A topic here that the source has mirrored and promoted. It becomes read-only, with all its partitions halted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReversedTopic {
    pub topic_id: TopicId,
    /// See [`ottla_metadata::Mirrors::turn`].
    pub turn: i32,
    pub source_topic_id: Option<TopicId>,
}

/// A topic of the source, to be created here under the same name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewMirroredTopic {
    pub name: TopicName,
    /// None if the source is too old to tell.
    pub source_topic_id: Option<TopicId>,
    pub partitions: i32,
    pub configs: BTreeMap<String, String>,
}

/// What a mirrored topic is to be like.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowedTopic {
    pub topic_id: TopicId,
    /// The total number. A lower one than the topic has changes nothing.
    pub partitions: i32,
    /// The keys to change; none removes the key.
    pub configs: BTreeMap<String, Option<String>>,
}

/// A leader's report of where a sealed partition ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedEnd {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// The report counts only while this is the partition's epoch: another leader may have another end.
    pub leader_epoch: LeaderEpoch,
    pub end: Offset,
}

/// A leader's report of whether a partition has diverged from its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DivergenceReport {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// The report counts only while this is the partition's epoch.
    pub leader_epoch: LeaderEpoch,
    pub has_diverged: bool,
}
