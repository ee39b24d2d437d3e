//! Times in one word, so that scripts can split the columns at spaces.

use std::time::Duration;

use ottla_types::TimestampMs;

pub(super) fn span(time: Duration) -> String {
    match time.as_secs() {
        0 => format!("{}ms", time.as_millis()),
        seconds @ 1..120 => format!("{seconds}s"),
        seconds @ 120..7_200 => format!("{}min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// The time from `start` to `end`; 0 if `end` is not later.
pub(super) fn between(start: TimestampMs, end: TimestampMs) -> String {
    span(Duration::from_millis(u64::try_from(end.0.saturating_sub(start.0)).unwrap_or(0)))
}

/// The time until `due`, or `due` once that has come.
pub(super) fn until(now: TimestampMs, due: TimestampMs) -> String {
    if due <= now { "due".to_owned() } else { between(now, due) }
}

/// As `--to-datetime` takes it.
pub(super) fn moment(at: TimestampMs) -> String {
    format!("{}T{}Z", at.date(), at.time_of_day())
}
