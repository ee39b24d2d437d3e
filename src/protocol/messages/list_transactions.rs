//! ListTransactions (key 66), versions 0-2: the transactional ids that a broker coordinates (KIP-664).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for transactional ids. An empty filter matches all.
    pub request ListTransactionsRequest: ApiKey::ListTransactions, (0..=2, flexible 0) => ListTransactionsResponse {
        state_filters: Vec<Str> [0..];
        producer_id_filters: Vec<i64> [0..];
        /// Only transactions that have been open for longer than this many milliseconds; -1: all.
        duration_filter: i64 [1..] = -1;
        /// Only ids that match this regular expression.
        transactional_id_pattern: Option<Str> [2.., nullable 2..];
        /// Ottla's own: true for only those ids that keep interruptions, and for these.
        interrupted: bool [0.., tag 10_000];
    }

    /// The ids.
    pub message ListTransactionsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        unknown_state_filters: Vec<Str> [0..];
        transaction_states: Vec<ListedTransaction> [0..];
    }

    /// One transactional id.
    pub struct ListedTransaction {
        transactional_id: Str [0..];
        producer_id: i64 [0..];
        transaction_state: Str [0..];
        /// Ottla's own: the last aborts and fenced producers, if the request asks for them.
        interruptions: Vec<ListedInterruption> [0.., tag 10_000];
    }

    /// An abort or a fenced producer, or several alike in a row.
    pub struct ListedInterruption {
        /// The time of the last one.
        at_ms: i64 [0..];
        sentence: Str [0..];
    }
}
