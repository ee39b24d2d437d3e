//! DeleteShareGroupState (key 86), version 0: a group coordinator removes the state of share partitions
//! at their share coordinator (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Removes the state of share partitions.
    pub request DeleteShareGroupStateRequest: ApiKey::DeleteShareGroupState, (0..=0, flexible 0) => DeleteShareGroupStateResponse {
        group_id: Str [0..];
        topics: Vec<DeleteStateTopic> [0..];
    }

    /// One topic.
    pub struct DeleteStateTopic {
        topic_id: Uuid [0..];
        partitions: Vec<DeleteStatePartition> [0..];
    }

    /// One partition.
    pub struct DeleteStatePartition {
        partition: i32 [0..];
        /// Ottla's own: if it is above 0, a state of this epoch or a later one stays.
        state_epoch: i32 [0.., tag 10_000];
    }

    /// The result for each partition.
    pub message DeleteShareGroupStateResponse (flexible 0) {
        results: Vec<DeleteStateTopicResult> [0..];
    }

    /// One topic's results.
    pub struct DeleteStateTopicResult {
        topic_id: Uuid [0..];
        partitions: Vec<DeleteStatePartitionResult> [0..];
    }

    /// One partition's result.
    pub struct DeleteStatePartitionResult {
        partition: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
