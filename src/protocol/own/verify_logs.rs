//! VerifyLogs (key 10001), version 0: has a broker verify the segments of its logs against their
//! checksums, and returns the progress.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Starts a verification, or asks for the progress of one.
    pub request VerifyLogsRequest: ApiKey::VerifyLogs, (0..=0, flexible 0) => VerifyLogsResponse {
        /// The verification whose progress is wanted; -1: start a new one.
        verification_id: i64 [0..] = -1;
        /// The logs that a new one verifies; null: all logs of the broker.
        topics: Option<Vec<VerifyLogsTopic>> [0..];
        /// The maximum read rate of a new one; -1: as fast as the disks allow.
        bytes_per_second: i64 [0..] = -1;
    }

    /// Some logs of one topic.
    pub struct VerifyLogsTopic {
        name: Str [0..];
        /// Empty: all partitions that the broker has.
        partitions: Vec<i32> [0..];
    }

    /// The progress of a verification.
    pub message VerifyLogsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The id to send in later requests.
        verification_id: i64 [0..] = -1;
        /// True once everything is verified, and repaired where possible.
        is_done: bool [0..];
        /// The number of bytes at the start of the verification.
        total_bytes: i64 [0..];
        /// The number of those bytes verified so far.
        verified_bytes: i64 [0..];
        /// The number of segments verified so far.
        verified_segments: i32 [0..];
        /// The damage found so far.
        findings: Vec<VerifyLogsFinding> [0..];
    }

    /// A damaged range of a segment.
    pub struct VerifyLogsFinding {
        log_dir: Str [0..];
        topic: Str [0..];
        partition: i32 [0..];
        /// The base offset of the segment.
        segment: i64 [0..];
        /// The position in the segment's file where the damage begins.
        position: i64 [0..];
        /// The first offset that is damaged.
        from_offset: i64 [0..];
        /// The offset after the last damaged one.
        to_offset: i64 [0..];
        /// The kind of damage.
        reason: Str [0..];
        /// 0: being repaired; 1: repaired; 2: could not be repaired.
        state: i8 [0..];
        /// The reason why it could not be repaired.
        obstacle: Option<Str> [0..];
    }
}
