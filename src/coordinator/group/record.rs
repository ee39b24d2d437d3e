//! The records of `__consumer_offsets`: groups and committed offsets.

use crate::group::ids::{GroupId, MemberId};
use crate::group::stored::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue,
    ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionValue,
    ConsumerGroupTargetAssignmentMemberValue, ConsumerGroupTargetAssignmentMetadataValue,
    GroupMetadataValue, OffsetCommitValue, ShareGroupCurrentMemberAssignmentValue,
    ShareGroupMemberMetadataValue, ShareGroupMetadataValue, ShareGroupStatePartitionMetadataValue,
    ShareGroupTargetAssignmentMemberValue, ShareGroupTargetAssignmentMetadataValue,
};
use crate::group::stored_streams::{
    StreamsGroupCurrentMemberAssignmentValue, StreamsGroupMemberMetadataValue,
    StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMemberValue,
    StreamsGroupTargetAssignmentMetadataValue, StreamsGroupTopologyValue,
};
use ottla_record::TransactionEnd;
use ottla_types::{ProducerIdAndEpoch, TopicPartition};

/// A record of `__consumer_offsets`. Without a value it is a tombstone. The values hold slices of
/// the frame or log that they were read from, so copy what is to be kept.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupRecord {
    /// An offset that a group committed.
    Offset {
        group: GroupId,
        partition: TopicPartition,
        /// The offset and its metadata.
        value: Option<OffsetCommitValue>,
        /// The producer whose transaction it is part of: it counts once that is committed.
        producer: Option<ProducerIdAndEpoch>,
    },
    /// The end of a transaction that may have committed offsets. It is a marker in the log.
    TransactionEnded(TransactionEnd),
    /// A classic group.
    Classic {
        group: GroupId,
        /// Its generation and members.
        value: Option<GroupMetadataValue>,
    },
    /// A group of the consumer protocol.
    Consumer {
        group: GroupId,
        /// Its epoch, and the hash of its topics' metadata.
        value: Option<ConsumerGroupMetadataValue>,
    },
    /// A member of a consumer group.
    Member {
        group: GroupId,
        member: MemberId,
        /// The metadata that the member sent about itself.
        value: Option<ConsumerGroupMemberMetadataValue>,
    },
    /// The epoch of a consumer group's target assignment.
    TargetEpoch {
        group: GroupId,
        /// The group epoch of the target assignment.
        value: Option<ConsumerGroupTargetAssignmentMetadataValue>,
    },
    /// The target assignment of a member.
    Target {
        group: GroupId,
        member: MemberId,
        value: Option<ConsumerGroupTargetAssignmentMemberValue>,
    },
    /// The current assignment of a member.
    Current {
        group: GroupId,
        member: MemberId,
        value: Option<ConsumerGroupCurrentMemberAssignmentValue>,
    },
    /// The topics that match a regular expression of a consumer group.
    Regex {
        group: GroupId,
        regex: String,
        /// The matching topics.
        value: Option<ConsumerGroupRegularExpressionValue>,
    },
    /// A part of a share group.
    Share { group: GroupId, record: ShareRecord },
    /// A part of a streams group.
    Streams { group: GroupId, record: StreamsRecord },
    /// The partition metadata of a consumer group, which only Kafka 4.0 uses. Its value is not read,
    /// and only tombstones are written.
    Foreign { group: GroupId, exists: bool },
    /// The highest epoch of the share groups that this partition has deleted. Kafka has no such record.
    DeletedShareEpoch(i32),
}

/// A record of a share group. Without a value it is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum ShareRecord {
    /// The metadata that a member sent about itself.
    Member(MemberId, Option<ShareGroupMemberMetadataValue>),
    /// The group's epoch, and the hash of its topics' metadata. Its tombstone ends the group.
    Epoch(Option<ShareGroupMetadataValue>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<ShareGroupTargetAssignmentMetadataValue>),
    /// The target assignment of a member.
    Target(MemberId, Option<ShareGroupTargetAssignmentMemberValue>),
    /// The current assignment of a member.
    Current(MemberId, Option<ShareGroupCurrentMemberAssignmentValue>),
    /// The partitions with durable state.
    Partitions(Option<ShareGroupStatePartitionMetadataValue>),
}

impl ShareRecord {
    pub(super) fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Member(_, None)
                | Self::Epoch(None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
                | Self::Partitions(None)
        )
    }

    /// The approximate size of what a decision about many groups writes: tombstones of members, and
    /// the partitions.
    fn size_bytes(&self) -> usize {
        match self {
            Self::Member(id, _) | Self::Target(id, _) | Self::Current(id, _) => id.len(),
            Self::Epoch(_) | Self::TargetEpoch(_) | Self::Partitions(None) => 0,
            Self::Partitions(Some(value)) => {
                let topics = value.initializing_topics.iter().chain(&value.initialized_topics);
                topics.map(|it| FRAME_BYTES + it.topic_name.len() + 4 * it.partitions.len()).sum()
            }
        }
    }
}

/// A record of a streams group. Without a value it is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum StreamsRecord {
    /// The group's epoch, and the hash of its topics' metadata. Its tombstone ends the group.
    Epoch(Option<StreamsGroupMetadataValue>),
    /// The topology, and its description.
    Topology(Option<StreamsGroupTopologyValue>),
    /// The metadata that a member sent about itself.
    Member(MemberId, Option<StreamsGroupMemberMetadataValue>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<StreamsGroupTargetAssignmentMetadataValue>),
    /// The target assignment of a member.
    Target(MemberId, Option<StreamsGroupTargetAssignmentMemberValue>),
    /// The current assignment of a member.
    Current(MemberId, Option<StreamsGroupCurrentMemberAssignmentValue>),
}

impl StreamsRecord {
    pub(super) fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Epoch(None)
                | Self::Topology(None)
                | Self::Member(_, None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
        )
    }

    /// The approximate size of what a decision about many groups writes: tombstones and epochs.
    fn size_bytes(&self) -> usize {
        match self {
            Self::Member(id, _) | Self::Target(id, _) | Self::Current(id, _) => id.len(),
            Self::Epoch(_) | Self::Topology(_) | Self::TargetEpoch(_) => 0,
        }
    }
}

/// The size of a record without its names: its frame in a batch, and small values.
const FRAME_BYTES: usize = 64;

impl GroupRecord {
    /// The group that the record is a part of. Offsets are no part of a group.
    pub(super) fn part_of(&self) -> Option<&GroupId> {
        match self {
            Self::Offset { .. }
            | Self::TransactionEnded(_)
            | Self::Foreign { .. }
            | Self::DeletedShareEpoch(_) => None,
            Self::Classic { group, .. }
            | Self::Consumer { group, .. }
            | Self::Member { group, .. }
            | Self::TargetEpoch { group, .. }
            | Self::Target { group, .. }
            | Self::Current { group, .. }
            | Self::Regex { group, .. }
            | Self::Share { group, .. }
            | Self::Streams { group, .. } => Some(group),
        }
    }

    /// The approximate size in the log. Counts the values of classic groups only: removing members
    /// and groups of the consumer protocol writes tombstones.
    pub(super) fn size_bytes(&self) -> usize {
        FRAME_BYTES
            + match self {
                Self::Offset { group, partition, .. } => group.len() + partition.topic.len(),
                Self::TransactionEnded(_) | Self::DeletedShareEpoch(_) => 0,
                Self::Classic { group, value } => {
                    let members = value.iter().flat_map(|value| &value.members);
                    let member_bytes = members.map(|member| {
                        let opaque = member.subscription.len() + member.assignment.len();
                        FRAME_BYTES + member.member_id.len() + member.client_id.len() + opaque
                    });
                    group.len() + member_bytes.sum::<usize>()
                }
                Self::Consumer { group, .. }
                | Self::TargetEpoch { group, .. }
                | Self::Foreign { group, .. } => group.len(),
                Self::Member { group, member, .. }
                | Self::Target { group, member, .. }
                | Self::Current { group, member, .. } => group.len() + member.len(),
                Self::Regex { group, regex, .. } => group.len() + regex.len(),
                Self::Share { group, record } => group.len() + record.size_bytes(),
                Self::Streams { group, record } => group.len() + record.size_bytes(),
            }
    }
}
