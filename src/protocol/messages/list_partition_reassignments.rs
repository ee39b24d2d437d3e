//! ListPartitionReassignments (key 46), version 0 (KIP-455).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for the partitions whose replicas are being reassigned.
    pub request ListPartitionReassignmentsRequest: ApiKey::ListPartitionReassignments, (0..=0, flexible 0) => ListPartitionReassignmentsResponse {
        timeout_ms: i32 [0..] = 60_000;
        /// The partitions to check; null: all.
        topics: Option<Vec<ListPartitionReassignmentsTopics>> [0..];
    }

    /// Partitions of one topic.
    pub struct ListPartitionReassignmentsTopics {
        name: Str [0..];
        partition_indexes: Vec<i32> [0..];
    }

    /// The ongoing reassignments.
    pub message ListPartitionReassignmentsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        topics: Vec<OngoingTopicReassignment> [0..];
    }

    /// One topic's reassignments.
    pub struct OngoingTopicReassignment {
        name: Str [0..];
        partitions: Vec<OngoingPartitionReassignment> [0..];
    }

    /// One partition's reassignment.
    pub struct OngoingPartitionReassignment {
        partition_index: i32 [0..];
        replicas: Vec<i32> [0..];
        adding_replicas: Vec<i32> [0..];
        removing_replicas: Vec<i32> [0..];
    }
}
