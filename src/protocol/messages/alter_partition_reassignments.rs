//! AlterPartitionReassignments (key 45), versions 0 and 1: gives partitions other replicas (KIP-455, KIP-860).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The partitions with their new replicas.
    pub request AlterPartitionReassignmentsRequest: ApiKey::AlterPartitionReassignments, (0..=1, flexible 0) => AlterPartitionReassignmentsResponse {
        timeout_ms: i32 [0..] = 60_000;
        /// False if partitions must keep their number of replicas.
        allow_replication_factor_change: bool [1..] = true;
        topics: Vec<ReassignableTopic> [0..];
    }

    /// Partitions of one topic.
    pub struct ReassignableTopic {
        name: Str [0..];
        partitions: Vec<ReassignablePartition> [0..];
    }

    /// One partition.
    pub struct ReassignablePartition {
        partition_index: i32 [0..];
        /// Null: back to the replicas before an unfinished reassignment.
        replicas: Option<Vec<i32>> [0..];
    }

    /// The result for each partition.
    pub message AlterPartitionReassignmentsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        allow_replication_factor_change: bool [1..; ignorable] = true;
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        responses: Vec<ReassignableTopicResponse> [0..];
    }

    /// The results of one topic.
    pub struct ReassignableTopicResponse {
        name: Str [0..];
        partitions: Vec<ReassignablePartitionResponse> [0..];
    }

    /// One partition's result.
    pub struct ReassignablePartitionResponse {
        partition_index: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
