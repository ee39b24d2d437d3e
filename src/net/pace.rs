//! The rate at which connections are accepted (`max.connection.creation.rate`).

use std::time::Duration;

use crate::types::Monotonic;

/// Kafka measures the rate over its default quota window, so after a silence this many seconds'
/// worth of connections may come at once.
const BURST_SECONDS: f64 = 10.0;

/// The value that means no limit.
const UNLIMITED: usize = i32::MAX as usize;

/// Counts the recent connections. The count falls at the allowed rate.
#[derive(Debug, Default)]
pub struct Pace {
    accepted: f64,
    at: Monotonic,
}

impl Pace {
    /// Counts a new connection.
    pub fn note(&mut self, rate: usize, now: Monotonic) {
        self.work_off(rate, now);
        self.accepted += 1.0;
    }

    /// Returns how long the newest connection has to wait to keep the rate; none: for ever.
    pub fn wait(&mut self, rate: usize, now: Monotonic) -> Option<Duration> {
        self.work_off(rate, now);
        if rate >= UNLIMITED {
            return Some(Duration::ZERO);
        }
        let per_second = rate as f64;
        let excess = self.accepted - per_second * BURST_SECONDS;
        if excess <= 0.0 {
            return Some(Duration::ZERO);
        }
        (rate > 0).then(|| Duration::from_secs_f64(excess / per_second))
    }

    fn work_off(&mut self, rate: usize, now: Monotonic) {
        let passed = now.since(self.at).as_secs_f64();
        self.at = self.at.max(now);
        self.accepted = (self.accepted - passed * rate as f64).max(0.0);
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
