//! StreamsGroupDescribe (key 89), versions 0-1: streams groups, their topologies and their members
//! (KIP-1071).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;
use crate::messages::streams_group_heartbeat::{
    StreamsEndpoint, StreamsKeyValue, StreamsTaskIds, StreamsTaskOffset, StreamsTopicInfo,
};
use crate::messages::streams_group_topology_description_update::TopologyDescription;

message! {
    /// Asks for groups.
    pub request StreamsGroupDescribeRequest: ApiKey::StreamsGroupDescribe, (0..=1, flexible 0) => StreamsGroupDescribeResponse {
        group_ids: Vec<Str> [0..];
        include_authorized_operations: bool [0..];
        include_topology_description: bool [1..];
    }

    /// The groups.
    pub message StreamsGroupDescribeResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        groups: Vec<DescribedStreamsGroup> [0..];
    }

    /// A group.
    pub struct DescribedStreamsGroup {
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        group_id: Str [0..];
        group_state: Str [0..];
        group_epoch: i32 [0..];
        assignment_epoch: i32 [0..];
        topology: Option<DescribedStreamsTopology> [0..];
        members: Vec<DescribedStreamsMember> [0..];
        /// A bit set; `i32::MIN` if it was not asked for.
        authorized_operations: i32 [0..] = i32::MIN;
        /// Set if and only if the status is `DESCRIPTION_AVAILABLE`.
        topology_description: Option<TopologyDescription> [1..; ignorable];
        /// One of the constants of this type.
        topology_description_status: i8 [1..; ignorable];
        assignor_name: Option<Str> [1..; ignorable];
        /// Ottla's own. What keeps the group from working well, in whole sentences for people.
        problems: Vec<Str> [0.., tag 10_000];
    }

    /// The topology of a group.
    pub struct DescribedStreamsTopology {
        epoch: i32 [0..];
        subtopologies: Option<Vec<DescribedSubtopology>> [0..];
    }

    /// A part of a topology, with the partition counts that were derived for its internal topics.
    pub struct DescribedSubtopology {
        subtopology_id: Str [0..];
        source_topics: Vec<Str> [0..];
        repartition_sink_topics: Vec<Str> [0..];
        state_changelog_topics: Vec<StreamsTopicInfo> [0..];
        repartition_source_topics: Vec<StreamsTopicInfo> [0..];
    }

    /// A member.
    pub struct DescribedStreamsMember {
        member_id: Str [0..];
        member_epoch: i32 [0..];
        instance_id: Option<Str> [0..];
        rack_id: Option<Str> [0..];
        client_id: Str [0..];
        client_host: Str [0..];
        topology_epoch: i32 [0..];
        process_id: Str [0..];
        user_endpoint: Option<StreamsEndpoint> [0..];
        client_tags: Vec<StreamsKeyValue> [0..];
        task_offsets: Vec<StreamsTaskOffset> [0..];
        task_end_offsets: Vec<StreamsTaskOffset> [0..];
        assignment: DescribedStreamsAssignment [0..];
        target_assignment: DescribedStreamsAssignment [0..];
        is_classic: bool [0..];
    }

    /// A member's tasks.
    pub struct DescribedStreamsAssignment {
        active_tasks: Vec<StreamsTaskIds> [0..];
        standby_tasks: Vec<StreamsTaskIds> [0..];
        warmup_tasks: Vec<StreamsTaskIds> [0..];
    }
}

impl DescribedStreamsGroup {
    /// The request did not include the topology's description.
    pub const DESCRIPTION_NOT_REQUESTED: i8 = 0;
    /// No member has sent a description.
    pub const DESCRIPTION_NOT_STORED: i8 = 1;
    /// The stored description cannot be read.
    pub const DESCRIPTION_ERROR: i8 = 2;
    /// The response has the description.
    pub const DESCRIPTION_AVAILABLE: i8 = 3;
}
