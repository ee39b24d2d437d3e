//! DescribeTransactions (key 65), version 0: the state of transactional ids (KIP-664).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for the state of transactional ids.
    pub request DescribeTransactionsRequest: ApiKey::DescribeTransactions, (0..=0, flexible 0) => DescribeTransactionsResponse {
        transactional_ids: Vec<Str> [0..];
    }

    /// The state of each.
    pub message DescribeTransactionsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        transaction_states: Vec<DescribedTransaction> [0..];
    }

    /// One transactional id.
    pub struct DescribedTransaction {
        error_code: i16 [0..];
        transactional_id: Str [0..];
        transaction_state: Str [0..];
        transaction_timeout_ms: i32 [0..];
        transaction_start_time_ms: i64 [0..];
        producer_id: i64 [0..];
        producer_epoch: i16 [0..];
        /// The partitions of the transaction, without those that have their marker.
        topics: Vec<DescribedTransactionTopic> [0..];
        /// Ottla's own: the producer's client, as `app-1 at 10.0.0.5`.
        client: Option<Str> [0.., tag 10_000];
    }

    /// One topic's partitions.
    pub struct DescribedTransactionTopic {
        topic: Str [0..];
        partitions: Vec<i32> [0..];
    }
}
