//! TxnOffsetCommit (key 28), versions 0-6: stores a group's offsets as part of a transaction; topics
//! by id from version 6 (KIP-98, KIP-447, KIP-1319).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Commits offsets with a transaction.
    pub request TxnOffsetCommitRequest: ApiKey::TxnOffsetCommit, (0..=6, flexible 3) => TxnOffsetCommitResponse {
        transactional_id: Str [0..];
        group_id: Str [0..];
        producer_id: i64 [0..];
        producer_epoch: i16 [0..];
        /// The generation of a classic group or the member epoch of a consumer group; -1 for none.
        generation_id_or_member_epoch: i32 [3..] = -1;
        member_id: Str [3..];
        group_instance_id: Option<Str> [3.., nullable 3..];
        topics: Vec<TxnOffsetCommitRequestTopic> [0..];
    }

    /// One topic.
    pub struct TxnOffsetCommitRequestTopic {
        name: Str [0..=5; ignorable];
        topic_id: Uuid [6..; ignorable];
        partitions: Vec<TxnOffsetCommitRequestPartition> [0..];
    }

    /// One partition's offset.
    pub struct TxnOffsetCommitRequestPartition {
        partition_index: i32 [0..];
        /// The next offset to be read.
        committed_offset: i64 [0..];
        /// The leader epoch of the last record read; -1: not known.
        committed_leader_epoch: i32 [2..; ignorable] = -1;
        committed_metadata: Option<Str> [0.., nullable 0..];
    }

    /// The result for each partition.
    pub message TxnOffsetCommitResponse (flexible 3) {
        throttle_time_ms: i32 [0..];
        topics: Vec<TxnOffsetCommitResponseTopic> [0..];
    }

    /// One topic's results.
    pub struct TxnOffsetCommitResponseTopic {
        name: Str [0..=5; ignorable];
        topic_id: Uuid [6..; ignorable];
        partitions: Vec<TxnOffsetCommitResponsePartition> [0..];
    }

    /// One partition's result.
    pub struct TxnOffsetCommitResponsePartition {
        partition_index: i32 [0..];
        error_code: i16 [0..];
    }
}
