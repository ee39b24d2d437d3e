//! The `log.cleaner.*` keys.

use std::time::Duration;

use super::review::Review;

/// The settings of log compaction.
#[derive(Debug, Clone, PartialEq)]
pub struct CleanerConfig {
    /// `log.cleaner.enable`
    pub is_enabled: bool,
    /// `log.cleaner.threads`: how many logs are compacted at once.
    pub threads: usize,
    /// `log.cleaner.backoff.ms`
    pub backoff: Duration,
    /// `log.cleaner.dedupe.buffer.size`, of all threads together.
    pub dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`
    pub load_factor: f64,
    /// `log.cleaner.io.buffer.size`
    pub io_buffer_bytes: usize,
    /// `log.cleaner.io.max.bytes.per.second`, of all threads together, reading and writing.
    pub max_bytes_per_second: f64,
}

/// A thread needs more memory than this for the last offsets of keys.
const LEAST_BYTES_A_THREAD: usize = 1 << 20;

pub(super) fn read(review: &mut Review<'_>) -> CleanerConfig {
    let is_enabled = review.values.is_true("log.cleaner.enable");
    let threads = review.number("log.cleaner.threads");
    CleanerConfig {
        is_enabled,
        threads,
        backoff: review.millis("log.cleaner.backoff.ms"),
        dedupe_buffer_bytes: dedupe_buffer(review, threads, is_enabled),
        load_factor: review.number("log.cleaner.io.buffer.load.factor"),
        io_buffer_bytes: review.number("log.cleaner.io.buffer.size"),
        max_bytes_per_second: review.number("log.cleaner.io.max.bytes.per.second"),
    }
}

fn dedupe_buffer(review: &mut Review<'_>, threads: usize, is_enabled: bool) -> usize {
    let set: usize = review.number("log.cleaner.dedupe.buffer.size");
    if !is_enabled {
        return set;
    }
    if threads == 0 {
        let message = "log.cleaner.threads=0: nothing is compacted; set at least 1 to change that";
        review.out_of_bounds(&["log.cleaner.threads"], message);
        return set;
    }
    if set / threads > LEAST_BYTES_A_THREAD {
        return set;
    }
    let used = threads.saturating_mul(LEAST_BYTES_A_THREAD);
    let keys = ["log.cleaner.dedupe.buffer.size", "log.cleaner.threads"];
    let message = format!(
        "log.cleaner.dedupe.buffer.size={set}: it must be more than 1 MiB for each of {threads} cleaner \
         threads; in a file it counts as {used}"
    );
    review.out_of_bounds(&keys, message);
    used
}
