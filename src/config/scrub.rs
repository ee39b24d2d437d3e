//! The keys of the scrubber.

use std::time::Duration;

use super::review::Review;

/// The settings of the scrubber.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrubConfig {
    /// `ottla.scrub.enable`
    pub is_enabled: bool,
    /// `ottla.scrub.bytes.per.second`; 0: paused.
    pub bytes_per_second: u64,
    /// `ottla.scrub.interval.ms`: from the beginning of one pass to that of the next.
    pub interval: Duration,
}

impl ScrubConfig {
    /// Returns the bytes that may be read per second; `None` if nothing may be read now.
    pub fn rate(&self) -> Option<u64> {
        (self.is_enabled && self.bytes_per_second > 0).then_some(self.bytes_per_second)
    }
}

pub(super) fn read(review: &mut Review<'_>) -> ScrubConfig {
    ScrubConfig {
        is_enabled: review.values.is_true("ottla.scrub.enable"),
        bytes_per_second: review.number("ottla.scrub.bytes.per.second"),
        interval: review.millis("ottla.scrub.interval.ms"),
    }
}
