//! InitializeShareGroupState (key 83), version 0: a group coordinator makes or resets the state of share
//! partitions at their share coordinator (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Gives share partitions a new state without any record in flight.
    pub request InitializeShareGroupStateRequest: ApiKey::InitializeShareGroupState, (0..=0, flexible 0) => InitializeShareGroupStateResponse {
        group_id: Str [0..];
        topics: Vec<InitializeStateTopic> [0..];
    }

    /// One topic.
    pub struct InitializeStateTopic {
        topic_id: Uuid [0..];
        partitions: Vec<InitializeStatePartition> [0..];
    }

    /// One partition.
    pub struct InitializeStatePartition {
        partition: i32 [0..];
        /// Fences the writes that belong to an earlier state.
        state_epoch: i32 [0..];
        /// -1: the partition's leader chooses it.
        start_offset: i64 [0..];
    }

    /// The result for each partition.
    pub message InitializeShareGroupStateResponse (flexible 0) {
        results: Vec<InitializeStateTopicResult> [0..];
    }

    /// One topic's results.
    pub struct InitializeStateTopicResult {
        topic_id: Uuid [0..];
        partitions: Vec<InitializeStatePartitionResult> [0..];
    }

    /// One partition's result.
    pub struct InitializeStatePartitionResult {
        partition: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
