//! EndTxn (key 26), versions 0-5: commits or aborts a transaction; from version 5 on the next
//! transaction has another epoch (KIP-890).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Ends a transaction.
    pub request EndTxnRequest: ApiKey::EndTxn, (0..=5, flexible 3) => EndTxnResponse {
        transactional_id: Str [0..];
        producer_id: i64 [0..];
        producer_epoch: i16 [0..];
        /// True to commit, false to abort.
        committed: bool [0..];
    }

    /// The result, with the producer's id and epoch for its next transaction.
    pub message EndTxnResponse (flexible 3) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        producer_id: i64 [5..; ignorable] = -1;
        producer_epoch: i16 [5..; ignorable] = -1;
    }
}
