//! CreatePartitions (key 37), versions 0-3.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Adds partitions to topics.
    pub request CreatePartitionsRequest: ApiKey::CreatePartitions, (0..=3, flexible 2) => CreatePartitionsResponse {
        topics: Vec<CreatePartitionsTopic> [0..];
        timeout_ms: i32 [0..];
        /// True to only validate the request, without changing anything.
        validate_only: bool [0..];
    }

    /// One topic.
    pub struct CreatePartitionsTopic {
        name: Str [0..];
        /// The new total number of partitions.
        count: i32 [0..];
        assignments: Option<Vec<CreatePartitionsAssignment>> [0..];
    }

    /// The replicas of one new partition.
    pub struct CreatePartitionsAssignment {
        broker_ids: Vec<i32> [0..];
    }

    /// The result for each topic.
    pub message CreatePartitionsResponse (flexible 2) {
        throttle_time_ms: i32 [0..];
        results: Vec<CreatePartitionsTopicResult> [0..];
    }

    /// One topic's result.
    pub struct CreatePartitionsTopicResult {
        name: Str [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
