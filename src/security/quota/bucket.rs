//! The token bucket for changes of topics (KIP-599).

use std::time::Duration;

use super::{ALL_SAMPLES, wait};

/// Gains `limit` tokens a second, and holds those of eleven seconds. A new one is full.
///
/// One large request may overdraw it. The next ones then wait only until the debt is paid, where a
/// [`Meter`](super::Meter) would hold them until the large one is forgotten.
#[derive(Debug, Clone, Default)]
pub struct Bucket {
    /// The tokens, and the time at which there were so many. None while it is new.
    tokens: Option<(f64, Duration)>,
}

impl Bucket {
    /// Takes tokens unless the bucket is overdrawn; then says how long it will be, and takes none.
    ///
    /// This is for clients that understand `THROTTLING_QUOTA_EXCEEDED`.
    pub fn try_record(&mut self, now: Duration, amount: f64, limit: f64) -> Result<(), Duration> {
        if *self.refill(now, limit) < 0.0 {
            return Err(self.throttle(now, limit));
        }
        self.record(now, amount, limit);
        Ok(())
    }

    /// Takes tokens, be there enough or not. Older clients then wait as `throttle` says.
    pub fn record(&mut self, now: Duration, amount: f64, limit: f64) {
        *self.refill(now, limit) -= amount;
    }

    /// How long it takes until the bucket is no longer overdrawn.
    pub fn throttle(&mut self, now: Duration, limit: f64) -> Duration {
        let tokens = *self.refill(now, limit);
        if tokens < 0.0 { wait(-tokens / limit) } else { Duration::ZERO }
    }

    fn refill(&mut self, now: Duration, limit: f64) -> &mut f64 {
        let full = limit * ALL_SAMPLES.as_secs_f64();
        let (tokens, then) = self.tokens.get_or_insert((full, now));
        *tokens = full.min(*tokens + limit * now.saturating_sub(*then).as_secs_f64());
        *then = now.max(*then);
        tokens
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const LIMIT: f64 = 5.0;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn token_bucket_throttles_until_a_burst_is_paid_back() {
        let mut bucket = Bucket::default();
        assert_eq!(bucket.try_record(ms(70), 55.0, LIMIT), Ok(()), "a new bucket is full");
        assert_eq!(bucket.try_record(ms(70), 60.0, LIMIT), Ok(()), "an empty one may be overdrawn");
        assert_eq!(bucket.try_record(ms(70), 1.0, LIMIT), Err(ms(12_000)));
        assert_eq!(bucket.try_record(ms(12_069), 1.0, LIMIT), Err(ms(1)));
        assert_eq!(bucket.try_record(ms(12_070), 1.0, LIMIT), Ok(()));
        assert_eq!(bucket.throttle(ms(12_070), LIMIT), ms(200));
        bucket.record(ms(12_070), 1.0, LIMIT);
        assert_eq!(bucket.throttle(ms(12_070), LIMIT), ms(400));
    }

    #[test]
    fn token_bucket_holds_no_more_than_its_burst() {
        let mut bucket = Bucket::default();
        bucket.record(ms(0), 1.0, LIMIT);
        bucket.record(ms(3_600_000), 56.0, LIMIT);
        assert_eq!(bucket.throttle(ms(3_600_000), LIMIT), ms(200));
        assert_eq!(bucket.throttle(ms(3_600_000), LIMIT * 2.0), ms(100), "the limit may change");
    }
}
