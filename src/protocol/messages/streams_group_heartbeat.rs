//! StreamsGroupHeartbeat (key 88), versions 0-1: the request by which the threads of a Kafka Streams
//! application join, stay, leave and get their tasks (KIP-1071).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Says that a member is alive. A null field has not changed since the last heartbeat.
    pub request StreamsGroupHeartbeatRequest: ApiKey::StreamsGroupHeartbeat, (0..=1, flexible 0) => StreamsGroupHeartbeatResponse {
        group_id: Str [0..];
        /// Made by the member, and the same for as long as its process lives.
        member_id: Str [0..];
        /// 0 joins, -1 leaves, -2 leaves for a while as a static member.
        member_epoch: i32 [0..];
        /// The epoch of the partitions by endpoint that the member has.
        endpoint_information_epoch: i32 [0..];
        instance_id: Option<Str> [0..];
        rack_id: Option<Str> [0..];
        /// -1: not changed.
        rebalance_timeout_ms: i32 [0..] = -1;
        /// Only sent to join.
        topology: Option<StreamsTopology> [0..];
        active_tasks: Option<Vec<StreamsTaskIds>> [0..];
        standby_tasks: Option<Vec<StreamsTaskIds>> [0..];
        warmup_tasks: Option<Vec<StreamsTaskIds>> [0..];
        /// The same for all threads of an instance, which share a state directory.
        process_id: Option<Str> [0..];
        /// Where the instance serves interactive queries.
        user_endpoint: Option<StreamsEndpoint> [0..];
        client_tags: Option<Vec<StreamsKeyValue>> [0..];
        /// For each task, the sum of the changelog offsets that its state has reached.
        task_offsets: Option<Vec<StreamsTaskOffset>> [0..];
        /// For each task, the sum of the end offsets of its changelogs.
        task_end_offsets: Option<Vec<StreamsTaskOffset>> [0..];
        /// Requests that all members shut down.
        shutdown_application: bool [0..];
    }

    /// The topics that an application reads and writes.
    pub struct StreamsTopology {
        epoch: i32 [0..];
        subtopologies: Vec<StreamsSubtopology> [0..];
    }

    /// A part of a topology. It has one task for each partition of its largest source topic.
    pub struct StreamsSubtopology {
        subtopology_id: Str [0..];
        source_topics: Vec<Str> [0..];
        source_topic_regex: Vec<Str> [0..];
        state_changelog_topics: Vec<StreamsTopicInfo> [0..];
        repartition_sink_topics: Vec<Str> [0..];
        repartition_source_topics: Vec<StreamsTopicInfo> [0..];
        copartition_groups: Vec<StreamsCopartitionGroup> [0..];
    }

    /// Topics that need the same number of partitions, as indices into the subtopology's lists.
    pub struct StreamsCopartitionGroup {
        source_topics: Vec<i16> [0..];
        source_topic_regex: Vec<i16> [0..];
        repartition_source_topics: Vec<i16> [0..];
    }

    /// An internal topic, which the broker creates.
    pub struct StreamsTopicInfo {
        name: Str [0..];
        /// 0: derived from the source topics.
        partitions: i32 [0..];
        /// 0: the broker's default.
        replication_factor: i16 [0..];
        topic_configs: Vec<StreamsKeyValue> [0..];
    }

    /// A configuration or a client tag.
    pub struct StreamsKeyValue {
        key: Str [0..];
        value: Str [0..];
    }

    /// An address that the application chose.
    pub struct StreamsEndpoint {
        host: Str [0..];
        port: u16 [0..];
    }

    /// A sum of changelog offsets of one task.
    pub struct StreamsTaskOffset {
        subtopology_id: Str [0..];
        partition: i32 [0..];
        offset: i64 [0..];
    }

    /// Tasks of one subtopology.
    pub struct StreamsTaskIds {
        subtopology_id: Str [0..];
        partitions: Vec<i32> [0..];
    }

    /// The member's epoch and, if changed, its tasks.
    pub message StreamsGroupHeartbeatResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        member_id: Str [0..];
        member_epoch: i32 [0..];
        heartbeat_interval_ms: i32 [0..];
        acceptable_recovery_lag_legacy: i32 [0..=0; ignorable];
        /// How often the member is to report the offsets of its tasks.
        task_offset_interval_ms: i32 [0..];
        /// The lag at which a warm-up task counts as caught up.
        acceptable_recovery_lag: i64 [1..; ignorable] = -1;
        /// What keeps the group from working. Empty: nothing.
        status: Option<Vec<StreamsStatus>> [0..] = Some(Vec::new());
        /// Null, like the next two: not changed.
        active_tasks: Option<Vec<StreamsTaskIds>> [0..];
        standby_tasks: Option<Vec<StreamsTaskIds>> [0..];
        warmup_tasks: Option<Vec<StreamsTaskIds>> [0..];
        /// The member is to send the description of its topology (KIP-1331).
        topology_description_required: bool [1..; ignorable];
        endpoint_information_epoch: i32 [0..];
        /// For interactive queries. Null: not changed.
        partitions_by_user_endpoint: Option<Vec<StreamsEndpointPartitions>> [0..];
    }

    /// A condition of the group or the member.
    pub struct StreamsStatus {
        /// One of the constants of this type.
        status_code: i8 [0..];
        status_detail: Str [0..];
    }

    /// The source partitions of the tasks behind an endpoint.
    pub struct StreamsEndpointPartitions {
        user_endpoint: StreamsEndpoint [0..];
        active_partitions: Vec<StreamsTopicPartitions> [0..];
        standby_partitions: Vec<StreamsTopicPartitions> [0..];
    }

    /// Partitions of one topic.
    pub struct StreamsTopicPartitions {
        topic: Str [0..];
        partitions: Vec<i32> [0..];
    }
}

impl StreamsStatus {
    /// The member's topology is older than the group's.
    pub const STALE_TOPOLOGY: i8 = 0;
    /// A source topic does not exist.
    pub const MISSING_SOURCE_TOPICS: i8 = 1;
    /// A topic has the wrong number of partitions.
    pub const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
    /// An internal topic has not been created yet.
    pub const MISSING_INTERNAL_TOPICS: i8 = 3;
    /// A member requested that all shut down.
    pub const SHUTDOWN_APPLICATION: i8 = 4;
    /// The next assignment waits for a delay to pass.
    pub const ASSIGNMENT_DELAYED: i8 = 5;
    /// The member lacks a tag by which standby tasks are spread. Only from version 1 on.
    pub const MISSING_CLIENT_TAGS: i8 = 6;
}
