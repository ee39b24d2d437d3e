//! The pauses between attempts that keep failing.

use std::time::Duration;

/// A pause that doubles with each failure, up to a limit. It has no jitter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExponentialBackoff {
    first: Duration,
    longest: Duration,
    failures: u32,
}

impl ExponentialBackoff {
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, failures: 0 }
    }

    pub const fn from_millis(first_ms: u64, longest_ms: u64) -> Self {
        Self::new(Duration::from_millis(first_ms), Duration::from_millis(longest_ms))
    }

    pub fn longest(&self) -> Duration {
        self.longest
    }

    /// Counts a failure, and returns the pause after it.
    pub fn next_pause(&mut self) -> Duration {
        self.failures = self.failures.saturating_add(1);
        self.pause_after(self.failures)
    }

    /// Makes the next pause the first one again.
    pub fn reset(&mut self) {
        self.failures = 0;
    }

    /// The pause after so many failures in a row, for callers that count them. None counts as one.
    pub fn pause_after(&self, failures: u32) -> Duration {
        let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
        self.first.saturating_mul(factor).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_doubles_up_to_the_longest() {
        for (first_ms, longest_ms, failures, pause_ms) in [
            (5, 1_000, 0, 5),
            (5, 1_000, 1, 5),
            (5, 1_000, 2, 10),
            (5, 1_000, 8, 640),
            (5, 1_000, 9, 1_000),
            (5, 1_000, u32::MAX, 1_000),
            (0, 1_000, 40, 0),
            (50, 20, 1, 20),
            (u64::MAX, u64::MAX, 40, u64::MAX),
        ] {
            let pause = ExponentialBackoff::from_millis(first_ms, longest_ms).pause_after(failures);
            assert_eq!(pause, Duration::from_millis(pause_ms), "{first_ms} ms, {failures} times");
        }
    }

    #[test]
    fn failures_are_counted_until_a_reset() {
        let mut backoff = ExponentialBackoff::from_millis(10, 50);
        for _ in 0..2 {
            assert_eq!([(); 5].map(|()| backoff.next_pause().as_millis()), [10, 20, 40, 50, 50]);
            backoff.reset();
        }
    }
}
