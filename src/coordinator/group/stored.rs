//! The values of `__consumer_offsets`, field by field as Kafka 4.3 writes them. Their keys and
//! encoding are in `crate::group::encoding`.

use bytes::Bytes;
use uuid::Uuid;

use ottla_protocol::codec::Str;
use ottla_protocol::message;

message! {
    /// Keys 0 and 1: an offset committed for a partition. Versions 0-4. We write 4, or 1 if the
    /// request set an expiry time.
    pub message OffsetCommitValue (flexible 4) {
        offset: i64 [0..];
        leader_epoch: i32 [3..; ignorable] = -1;
        metadata: Str [0..];
        commit_timestamp: i64 [0..];
        /// A fixed expiry time, which overrides the broker's retention; -1 if not set.
        expire_timestamp: i64 [1..=1; ignorable] = -1;
        /// Nil if unknown, as in all versions before 4.
        topic_id: Uuid [4.., tag 0; ignorable];
        /// Ottla's own. The version of the metadata on which a mirror copied the offset from another
        /// cluster; -1: a client committed it.
        mirror_version: i64 [4.., tag 10_000; ignorable] = -1;
        /// With that, the generation or epoch of the group, if it had had members.
        mirror_generation: i32 [4.., tag 10_001; ignorable] = -1;
    }

    /// Key 2: a classic group. Versions 0-4. We write 3, or 4 if a text is too long for it.
    pub message GroupMetadataValue (flexible 4) {
        protocol_type: Str [0..];
        generation: i32 [0..];
        protocol: Option<Str> [0..];
        leader: Option<Str> [0..];
        current_state_timestamp: i64 [2..; ignorable] = -1;
        members: Vec<StoredMember> [0..];
    }

    /// A member of a classic group.
    pub struct StoredMember {
        member_id: Str [0..];
        group_instance_id: Option<Str> [3..; ignorable];
        client_id: Str [0..];
        client_host: Str [0..];
        rebalance_timeout: i32 [1..; ignorable];
        session_timeout: i32 [0..];
        subscription: Bytes [0..];
        assignment: Bytes [0..];
    }

    /// Key 3: a group of the consumer protocol.
    pub message ConsumerGroupMetadataValue (flexible 0) {
        epoch: i32 [0..];
        /// A hash of the subscribed topics' metadata.
        metadata_hash: i64 [0.., tag 0];
    }

    /// Key 5: the metadata that a member sent about itself.
    pub message ConsumerGroupMemberMetadataValue (flexible 0) {
        instance_id: Option<Str> [0..];
        rack_id: Option<Str> [0..];
        client_id: Str [0..];
        client_host: Str [0..];
        subscribed_topic_names: Vec<Str> [0..];
        subscribed_topic_regex: Option<Str> [0..];
        rebalance_timeout_ms: i32 [0..] = -1;
        server_assignor: Option<Str> [0..];
        /// Set for members of the classic protocol.
        classic_member_metadata: Option<ClassicMemberMetadata> [0.., tag 0];
    }

    /// The data of a classic member in a group of the consumer protocol.
    pub struct ClassicMemberMetadata {
        session_timeout_ms: i32 [0..];
        supported_protocols: Vec<ClassicProtocol> [0..];
    }

    /// An assignor of a classic member, with its opaque metadata.
    pub struct ClassicProtocol {
        name: Str [0..];
        metadata: Bytes [0..];
    }

    /// Key 6: the group epoch of the target assignment.
    pub message ConsumerGroupTargetAssignmentMetadataValue (flexible 0) {
        assignment_epoch: i32 [0..];
        /// The time when it was computed (KIP-1263); 0 if unknown.
        assignment_timestamp: i64 [0.., tag 0; ignorable];
    }

    /// Key 7: a member's target assignment.
    pub message ConsumerGroupTargetAssignmentMemberValue (flexible 0) {
        topic_partitions: Vec<StoredTopicPartitions> [0..];
    }

    /// Partitions of one topic.
    pub struct StoredTopicPartitions {
        topic_id: Uuid [0..];
        partitions: Vec<i32> [0..];
        /// In current assignments: the epoch since which the member has had each of `partitions`
        /// (KIP-1251).
        assignment_epochs: Option<Vec<i32>> [0.., tag 0];
    }

    /// Key 8: a member's current assignment.
    pub message ConsumerGroupCurrentMemberAssignmentValue (flexible 0) {
        member_epoch: i32 [0..];
        previous_member_epoch: i32 [0..];
        /// 0: stable; 1: has to revoke partitions; 2: waits for partitions that others own; 127:
        /// unknown.
        state: i8 [0..];
        assigned_partitions: Vec<StoredTopicPartitions> [0..];
        partitions_pending_revocation: Vec<StoredTopicPartitions> [0..];
    }

    /// Key 16: the topics that match a regular expression.
    pub message ConsumerGroupRegularExpressionValue (flexible 0) {
        topics: Vec<Str> [0..];
        /// The metadata version that the expression was matched on.
        version: i64 [0..];
        timestamp: i64 [0..];
    }

    /// Key 10: the metadata that a member of a share group sent about itself.
    pub message ShareGroupMemberMetadataValue (flexible 0) {
        rack_id: Option<Str> [0..];
        client_id: Str [0..];
        client_host: Str [0..];
        subscribed_topic_names: Vec<Str> [0..];
        /// Ottla's own: as in ShareGroupHeartbeat.
        is_gateway: bool [0.., tag 10_000];
    }

    /// Key 11: a share group.
    pub message ShareGroupMetadataValue (flexible 0) {
        epoch: i32 [0..];
        /// A hash of the subscribed topics' metadata.
        metadata_hash: i64 [0..];
        /// Ottla's own: the epoch up to which states count as deleted, or 0.
        deleted_epoch: i32 [0.., tag 10_000; ignorable];
    }

    /// Key 14: the current assignment of a member of a share group.
    pub message ShareGroupCurrentMemberAssignmentValue (flexible 0) {
        member_epoch: i32 [0..];
        previous_member_epoch: i32 [0..];
        /// Always 0, stable: no member waits for another.
        state: i8 [0..];
        assigned_partitions: Vec<StoredTopicPartitions> [0..];
    }

    /// Key 15: the partitions for which a share group has state in `__share_group_state`.
    pub message ShareGroupStatePartitionMetadataValue (flexible 0) {
        initializing_topics: Vec<StoredNamedPartitions> [0..];
        initialized_topics: Vec<StoredNamedPartitions> [0..];
        deleting_topics: Vec<StoredTopicName> [0..];
    }

    /// Partitions of one topic, with its name.
    pub struct StoredNamedPartitions {
        topic_id: Uuid [0..];
        topic_name: Str [0..];
        partitions: Vec<i32> [0..];
    }

    /// A topic's id and name.
    pub struct StoredTopicName {
        topic_id: Uuid [0..];
        topic_name: Str [0..];
    }
}

/// Key 12: the group epoch of a share group's target assignment.
pub type ShareGroupTargetAssignmentMetadataValue = ConsumerGroupTargetAssignmentMetadataValue;

/// Key 13: the target assignment of a member of a share group.
pub type ShareGroupTargetAssignmentMemberValue = ConsumerGroupTargetAssignmentMemberValue;
