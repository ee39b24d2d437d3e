//! WriteShareGroupState (key 85), versions 0-1: a partition's leader stores changes of share partitions
//! at their share coordinator (KIP-932).

use bytes::Bytes;
use uuid::Uuid;

use super::read_share_group_state::ShareStateBatch;
use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Stores the ranges of offsets whose state has changed.
    pub request WriteShareGroupStateRequest: ApiKey::WriteShareGroupState, (0..=1, flexible 0) => WriteShareGroupStateResponse {
        group_id: Str [0..];
        topics: Vec<WriteStateTopic> [0..];
    }

    /// One topic.
    pub struct WriteStateTopic {
        topic_id: Uuid [0..];
        partitions: Vec<WriteStatePartition> [0..];
    }

    /// One partition.
    pub struct WriteStatePartition {
        partition: i32 [0..];
        state_epoch: i32 [0..];
        leader_epoch: i32 [0..];
        /// -1: not changed.
        start_offset: i64 [0..];
        /// The complete records from the start offset on; -1: not known (KIP-1226).
        delivery_complete_count: i32 [1..; ignorable] = -1;
        state_batches: Vec<ShareStateBatch> [0..];
        /// Ottla's own: the change of the sleepers, encoded. Empty: none.
        sleepers: Bytes [0.., tag 10_000];
    }

    /// The result for each partition.
    pub message WriteShareGroupStateResponse (flexible 0) {
        results: Vec<WriteStateTopicResult> [0..];
    }

    /// One topic's results.
    pub struct WriteStateTopicResult {
        topic_id: Uuid [0..];
        partitions: Vec<WriteStatePartitionResult> [0..];
    }

    /// One partition's result.
    pub struct WriteStatePartitionResult {
        partition: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
