//! AddOffsetsToTxn (key 25), versions 0-4: announces that a transaction will commit offsets of a
//! group (KIP-98).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Adds the partition with a group's offsets to a transaction.
    pub request AddOffsetsToTxnRequest: ApiKey::AddOffsetsToTxn, (0..=4, flexible 3) => AddOffsetsToTxnResponse {
        transactional_id: Str [0..];
        producer_id: i64 [0..];
        producer_epoch: i16 [0..];
        group_id: Str [0..];
    }

    /// The result.
    pub message AddOffsetsToTxnResponse (flexible 3) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
    }
}
