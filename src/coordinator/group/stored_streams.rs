//! The values of streams groups in `__consumer_offsets`, field by field as Kafka 4.4 writes them. They
//! use the protocol's structs where the bytes are equal. Their keys and encoding are in
//! `crate::group::encoding`.

use bytes::Bytes;

use crate::group::stored::ConsumerGroupTargetAssignmentMetadataValue;
use ottla_protocol::codec::Str;
use ottla_protocol::message;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpoint, StreamsKeyValue, StreamsSubtopology, StreamsTaskIds,
};

message! {
    /// Key 17: a streams group.
    pub message StreamsGroupMetadataValue (flexible 0) {
        epoch: i32 [0..];
        /// A hash of the metadata of the topology's topics.
        metadata_hash: i64 [0..];
        /// The epoch of the topology whose topics were all found to be right; -1 if none.
        validated_topology_epoch: i32 [0.., tag 0] = -1;
        /// The settings with which the group epoch began.
        last_assignment_configs: Option<Vec<StreamsKeyValue>> [0.., tag 1];
        /// The epoch of the topology whose description Kafka's plug-in holds; -1 if none.
        stored_description_topology_epoch: i32 [0.., tag 2] = -1;
        /// The epoch of the topology whose description was refused for good; -1 if none.
        failed_description_topology_epoch: i32 [0.., tag 3] = -1;
    }

    /// Key 19: the metadata that a member sent about itself.
    pub message StreamsGroupMemberMetadataValue (flexible 0) {
        instance_id: Option<Str> [0..];
        rack_id: Option<Str> [0..];
        client_id: Str [0..];
        client_host: Str [0..];
        rebalance_timeout_ms: i32 [0..] = -1;
        topology_epoch: i32 [0..];
        process_id: Str [0..];
        user_endpoint: Option<StreamsEndpoint> [0..];
        client_tags: Vec<StreamsKeyValue> [0..];
        /// Ottla's own. The member reports the offsets of its tasks, so it can warm up.
        reports_offsets: bool [0.., tag 10_000];
    }

    /// Key 21: a member's target assignment.
    pub message StreamsGroupTargetAssignmentMemberValue (flexible 0) {
        active_tasks: Vec<StreamsTaskIds> [0..];
        standby_tasks: Vec<StreamsTaskIds> [0..];
        warmup_tasks: Vec<StreamsTaskIds> [0..];
    }

    /// Key 22: a member's current assignment.
    pub message StreamsGroupCurrentMemberAssignmentValue (flexible 0) {
        member_epoch: i32 [0..];
        previous_member_epoch: i32 [0..];
        /// 1: stable; 2: has to revoke tasks; 3: waits for tasks that others own; 127: unknown.
        state: i8 [0..];
        active_tasks: Vec<StoredTaskIds> [0..];
        standby_tasks: Vec<StoredTaskIds> [0..];
        warmup_tasks: Vec<StoredTaskIds> [0..];
        active_tasks_pending_revocation: Vec<StoredTaskIds> [0..];
        standby_tasks_pending_revocation: Vec<StoredTaskIds> [0..];
        warmup_tasks_pending_revocation: Vec<StoredTaskIds> [0..];
    }

    /// Tasks of one subtopology.
    pub struct StoredTaskIds {
        subtopology_id: Str [0..];
        partitions: Vec<i32> [0..];
        /// For active tasks: the epoch since which the member has had each of `partitions`.
        assignment_epochs: Option<Vec<i32>> [0.., tag 0];
    }

    /// Key 23: the topology of a group.
    pub message StreamsGroupTopologyValue (flexible 0) {
        epoch: i32 [0..];
        subtopologies: Vec<StreamsSubtopology> [0..];
        /// Ottla's own. A `TopologyDescription` in version 0, once a member has sent one.
        description: Option<Bytes> [0.., tag 10_000];
    }
}

/// Key 20: the group epoch of the target assignment.
pub type StreamsGroupTargetAssignmentMetadataValue = ConsumerGroupTargetAssignmentMetadataValue;
