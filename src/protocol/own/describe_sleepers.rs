//! DescribeSleepers (key 10010), version 0: which records of a partition wait for a time, in a share group.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

/// The most offsets that a request about sleepers may name.
pub const MAX_OFFSETS: usize = 10_000;
/// The most sleepers in a response to a request that names no offsets.
pub const MAX_SLEEPERS: i32 = 1_000;
/// The ends of the spans in which sleepers are counted, from now: due, a minute, an hour, a day, a week.
/// One more span follows, without an end.
pub const SPAN_ENDS_MS: [i64; 5] = [0, 60_000, 3_600_000, 86_400_000, 604_800_000];

message! {
    /// Asks the leader of a partition.
    pub request DescribeSleepersRequest: ApiKey::DescribeSleepers, (0..=0, flexible 0) => DescribeSleepersResponse {
        group_id: Str [0..];
        topic: Str [0..];
        partition: i32 [0..];
        /// The records to describe; null: the first `max_sleepers` that are due after the position below.
        offsets: Option<Vec<i64>> [0..];
        max_sleepers: i32 [0..];
        /// The last sleeper of the previous response; -1: none.
        after_due_ms: i64 [0..] = -1;
        after_offset: i64 [0..] = -1;
    }

    /// All sleepers in sum, and those that were asked for.
    pub message DescribeSleepersResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The leader's time, by which they wake.
        now_ms: i64 [0..];
        /// The number of sleepers in each of the six spans. Those that a member holds are not counted.
        counts: Vec<i64> [0..];
        /// The earliest and the latest due time; -1 if nothing sleeps.
        first_due_ms: i64 [0..] = -1;
        last_due_ms: i64 [0..] = -1;
        /// The group has not come to the records from here on, so their delays are not counted yet; -1 if it
        /// has come to all that may have one.
        unread_offset: i64 [0..] = -1;
        /// The sleepers whose records retention or compaction had removed when they woke.
        lost: i64 [0..];
        /// Sentences about losses, and about delays that are unreadable or longer than the retention.
        notices: Vec<Str> [0..];
        /// By their due times, then offsets. A record that does not sleep is left out.
        sleepers: Vec<DescribedSleeper> [0..];
    }

    /// A record that waits for a time, or is due and waits for a member.
    pub struct DescribedSleeper {
        offset: i64 [0..];
        due_ms: i64 [0..];
        /// The deliveries that have failed: 0 for a delay, more for a back-off.
        delivery_count: i16 [0..];
        /// True if the later records of its key wait for it.
        holds_key: bool [0..];
    }
}
