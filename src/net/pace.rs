//! The rate at which connections are accepted (`max.connection.creation.rate`).

use std::time::Duration;

use ottla_types::{Monotonic, RateLimiter};

/// Kafka measures the rate over its default quota window, so after a silence this many seconds'
/// worth of connections may come at once.
const BURST_SECONDS: f64 = 10.0;

/// The value that means no limit.
const UNLIMITED: usize = i32::MAX as usize;

/// Counts the recent connections. The count falls at the allowed rate.
#[derive(Debug, Default)]
pub struct Pace(RateLimiter);

impl Pace {
    /// Counts a new connection.
    pub fn note(&mut self, rate: usize, now: Monotonic) {
        self.0.record(1.0, rate as f64, now);
    }

    /// Returns how long the newest connection has to wait to keep the rate; none: for ever.
    pub fn wait(&mut self, rate: usize, now: Monotonic) -> Option<Duration> {
        let per_second = rate as f64;
        // The time until now counts at this rate, even if the next call has another.
        self.0.record(0.0, per_second, now);
        if rate >= UNLIMITED {
            return Some(Duration::ZERO);
        }
        let wait = self.0.throttle_time(per_second, per_second * BURST_SECONDS, now);
        (wait != Duration::MAX).then_some(wait)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn second(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn connections_are_paced_at_the_creation_rate_after_a_burst() {
        let mut pace = Pace::default();
        for _ in 0..50 {
            pace.note(5, second(0));
            assert_eq!(pace.wait(5, second(0)), Some(Duration::ZERO));
        }
        pace.note(5, second(0));
        assert_eq!(pace.wait(5, second(0)), Some(Duration::from_millis(200)));
        assert_eq!(pace.wait(10, second(0)), Some(Duration::ZERO), "the limit was raised");
        assert_eq!(pace.wait(5, second(1)), Some(Duration::ZERO));
        for _ in 0..9 {
            pace.note(5, second(1));
        }
        assert_eq!(pace.wait(5, second(1)), Some(Duration::from_secs(1)));
    }

    #[test]
    fn unlimited_creation_rate_never_waits_and_zero_rate_waits_for_ever() {
        let mut pace = Pace::default();
        for _ in 0..1_000 {
            pace.note(UNLIMITED, second(0));
        }
        assert_eq!(pace.wait(UNLIMITED, second(0)), Some(Duration::ZERO));
        assert_eq!(pace.wait(0, second(0)), None);
    }
}
