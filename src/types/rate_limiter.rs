//! Keeps work within a rate. Client quotas are measured in `security::quota`, as Kafka measures them.

use std::time::Duration;

use crate::Monotonic;

/// A leaky bucket: what has passed is a debt, which is paid off at the rate. Idle time is not saved up.
///
/// Each call gives the rate, in units a second, so a new one counts at once.
#[derive(Debug, Clone, Default)]
pub struct RateLimiter {
    debt: f64,
    at: Monotonic,
}

impl RateLimiter {
    /// A limiter through which `debt` units have just passed.
    pub fn owing(debt: f64, now: Monotonic) -> Self {
        Self { debt, at: now }
    }

    /// Counts units that have passed.
    pub fn record(&mut self, amount: f64, rate: f64, now: Monotonic) {
        *self = Self::owing(self.debt_at(rate, now) + amount, self.at.max(now));
    }

    /// The time until no more than `burst` units are owed; [`Duration::MAX`] if that never comes.
    pub fn throttle_time(&self, rate: f64, burst: f64, now: Monotonic) -> Duration {
        let excess = self.debt_at(rate, now) - burst;
        if excess <= 0.0 {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64(excess / rate).unwrap_or(Duration::MAX)
    }

    fn debt_at(&self, rate: f64, now: Monotonic) -> f64 {
        (self.debt - now.since(self.at).as_secs_f64() * rate).max(0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn throttle_time_is_the_debt_beyond_the_burst_at_the_rate() {
        let limiter = RateLimiter::owing(100.0, Monotonic(ms(1_000)));
        for (rate, burst, now_ms, expected) in [
            (100.0, 0.0, 1_000, ms(1_000)),
            (100.0, 0.0, 1_250, ms(750)),
            (100.0, 0.0, 9_000, ms(0)),
            (100.0, 50.0, 1_000, ms(500)),
            (100.0, 100.0, 1_000, ms(0)),
            (200.0, 0.0, 1_250, ms(250)),
            (f64::MAX, 0.0, 1_000, ms(0)),
            (0.0, 0.0, 9_000, Duration::MAX),
            (0.0, 100.0, 9_000, ms(0)),
        ] {
            let time = limiter.throttle_time(rate, burst, Monotonic(ms(now_ms)));
            assert_eq!(time, expected, "rate {rate}, burst {burst}, at {now_ms} ms");
        }
    }

    #[test]
    fn debts_add_up_and_no_time_is_saved_up_or_counted_twice() {
        let mut limiter = RateLimiter::default();
        // Another thread may come with an older reading of the clock.
        for (now_ms, wait_ms) in
            [(0, 1_000), (500, 1_500), (0, 2_500), (500, 3_500), (9_000, 1_000)]
        {
            let now = Monotonic(ms(now_ms));
            limiter.record(10.0, 10.0, now);
            assert_eq!(limiter.throttle_time(10.0, 0.0, now), ms(wait_ms), "at {now_ms} ms");
        }
    }
}
