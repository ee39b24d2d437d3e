//! AddPartitionsToTxn (key 24), versions 0-5: adds partitions to transactions, or asks whether they
//! are part of them (KIP-98, KIP-890). Clients send versions up to 3, brokers the later ones.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Adds partitions to transactions.
    pub request AddPartitionsToTxnRequest: ApiKey::AddPartitionsToTxn, (0..=5, flexible 3) => AddPartitionsToTxnResponse {
        transactions: Vec<AddPartitionsToTxnTransaction> [4..];
        v3_and_below_transactional_id: Str [0..=3];
        v3_and_below_producer_id: i64 [0..=3];
        v3_and_below_producer_epoch: i16 [0..=3];
        v3_and_below_topics: Vec<AddPartitionsToTxnTopic> [0..=3];
    }

    /// One transaction.
    pub struct AddPartitionsToTxnTransaction {
        transactional_id: Str [4..];
        producer_id: i64 [4..];
        producer_epoch: i16 [4..];
        /// True to ask only whether the partitions are part of the transaction.
        verify_only: bool [4..];
        topics: Vec<AddPartitionsToTxnTopic> [4..];
    }

    /// One topic's partitions.
    pub struct AddPartitionsToTxnTopic {
        name: Str [0..];
        partitions: Vec<i32> [0..];
    }

    /// The result for each partition.
    pub message AddPartitionsToTxnResponse (flexible 3) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [4..; ignorable];
        results_by_transaction: Vec<AddPartitionsToTxnResult> [4..];
        results_by_topic_v3_and_below: Vec<AddPartitionsToTxnTopicResult> [0..=3];
    }

    /// One transaction's results.
    pub struct AddPartitionsToTxnResult {
        transactional_id: Str [4..];
        topic_results: Vec<AddPartitionsToTxnTopicResult> [4..];
    }

    /// One topic's results.
    pub struct AddPartitionsToTxnTopicResult {
        name: Str [0..];
        results_by_partition: Vec<AddPartitionsToTxnPartitionResult> [0..];
    }

    /// One partition's result.
    pub struct AddPartitionsToTxnPartitionResult {
        partition_index: i32 [0..];
        partition_error_code: i16 [0..];
    }
}
