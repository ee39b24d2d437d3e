//! AlterSchemas (key 10005), version 0: has the leader of `_schemas` decide a change of the schema
//! registry. Without a change it only tells how far the topic is committed.

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for a change.
    pub request AlterSchemasRequest: ApiKey::AlterSchemas, (0..=0, flexible 0) => AlterSchemasResponse {
        /// The change, as JSON.
        change: Option<Bytes> [0..];
    }

    /// The outcome.
    pub message AlterSchemasResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The registry's answer or refusal, as JSON.
        outcome: Option<Bytes> [0..];
        /// The end of the topic that the outcome is based on, and that is committed.
        end_offset: i64 [0..];
    }
}
