//! VerifyRemoteLog (key 10014), version 0: has a partition's leader read one of its objects in remote
//! storage, and compare every checksum. DescribeRemoteLogs lists the objects.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Verifies one object.
    pub request VerifyRemoteLogRequest: ApiKey::VerifyRemoteLog, (0..=0, flexible 0) => VerifyRemoteLogResponse {
        topic: Str [0..];
        partition: i32 [0..];
        /// The `id` and the `start_offset` of a described segment.
        segment_id: Uuid [0..];
        start_offset: i64 [0..];
    }

    /// What was found.
    pub message VerifyRemoteLogResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        /// OFFSET_OUT_OF_RANGE: the log has deleted the segment. KAFKA_STORAGE_ERROR: the store fails, which says
        /// nothing about the object.
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// What is wrong with the object, which is missing or changed; null if it is sound.
        finding: Option<Str> [0..];
    }
}
