//! AcknowledgeReceipts (key 10017), version 0: acknowledges records that a ShareFetch has acquired under a lease.
//! It needs no share session, so any node can send it.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks the leader of the partitions.
    pub request AcknowledgeReceiptsRequest: ApiKey::AcknowledgeReceipts, (0..=0, flexible 0) => AcknowledgeReceiptsResponse {
        group_id: Str [0..];
        topic_id: Uuid [0..];
        /// As in ShareAcknowledge: 1 accept, 2 release, 3 reject, 4 renew.
        acknowledge_type: i8 [0..];
        receipts: Vec<RecordReceipt> [0..];
    }

    /// One delivery of a record.
    pub struct RecordReceipt {
        partition: i32 [0..];
        offset: i64 [0..];
        /// Only who knows the lease can compute it.
        proof: Uuid [0..];
    }

    /// It comes once the changes are durable.
    pub message AcknowledgeReceiptsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// In the order of the receipts.
        results: Vec<ReceiptResult> [0..];
    }

    /// INVALID_RECORD_STATE: the record is not locked under this receipt. GROUP_AUTHORIZATION_FAILED: it is, but for
    /// another user.
    pub struct ReceiptResult {
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
