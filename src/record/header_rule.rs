//! All that a log knows of record headers: which ones flag a record, whether their values are valid, and how
//! long such a record is needed. What they mean is hidden here. So far only [`crate::delay`] has any.
//!
//! These are functions and no trait, because [`flags`] runs for every header that is produced.

use std::time::Duration;

use crate::RawRecord;
use crate::delay::{DelayError, due_of, is_delay_header};
use ottla_types::{TimestampMs, TopicName};

/// True if a record with a header of this name must pass [`needed_for`].
#[inline(always)]
pub fn flags(name: &[u8]) -> bool {
    is_delay_header(name)
}

/// Returns how long retention has to keep the record, which is stored with `timestamp`. Zero if its headers
/// ask for nothing, or no more.
///
/// # Errors
/// A header has an invalid value. The text is for the producer.
pub fn needed_for(
    record: &RawRecord<'_>,
    timestamp: TimestampMs,
    now: TimestampMs,
) -> Result<Duration, DelayError> {
    let due = due_of(record.headers(), timestamp, now)?.filter(|due| *due > now);
    // Retention too counts from the timestamp.
    let since = if timestamp.0 < 0 { now } else { timestamp };
    let needed_ms = due.map_or(0, |due| due.0.saturating_sub(since.0).max(0));
    Ok(Duration::from_millis(needed_ms.unsigned_abs()))
}

/// The warning for a topic whose `retention` is shorter than a record is needed.
pub fn retention_warning(topic: &TopicName, needed_for: Duration, retention: Duration) -> String {
    format!(
        "a record is delayed by {} ms, but retention.ms is {}: it may be deleted before it is due, \
         and is then lost to share groups. Keep records longer than their delays: ottla configs \
         --alter --topic {topic} --add-config retention.ms={}",
        needed_for.as_millis(),
        retention.as_millis(),
        needed_for.saturating_add(retention).as_millis()
    )
}
