//! AlterSleepers (key 10011), version 0: wakes or cancels records that wait for a time, in a share group.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

/// Those that are not due yet become due now.
pub const WAKE: i8 = 0;
/// They are never delivered, and get no dead letters. Those that a member holds are left alone.
pub const CANCEL: i8 = 1;

message! {
    /// Asks the leader of a partition. It may be repeated without harm.
    pub request AlterSleepersRequest: ApiKey::AlterSleepers, (0..=0, flexible 0) => AlterSleepersResponse {
        group_id: Str [0..];
        topic: Str [0..];
        partition: i32 [0..];
        /// [`WAKE`] or [`CANCEL`].
        action: i8 [0..];
        /// The records; null: all that sleep.
        offsets: Option<Vec<i64>> [0..];
    }

    /// It comes once the change is durable. After an error, a part of it may have been made.
    pub message AlterSleepersResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The number of sleepers that were woken or cancelled.
        altered: i64 [0..];
        /// True if the leader has stopped before the end. The same request goes on with the rest.
        has_more: bool [0..];
        /// As in DescribeSleepers: the records from here on were not looked at; -1: none.
        unread_offset: i64 [0..] = -1;
    }
}
