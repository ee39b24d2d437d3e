//! The rate of the clients that share a quota.

use std::time::Duration;

use super::{ALL_SAMPLES, SAMPLE, SAMPLES, wait};

/// One more than counts, as a sample that began before the measured time may end in it.
const KEPT: usize = SAMPLES as usize + 1;

/// Measures a rate over the last ten to eleven seconds, as Kafka does. Its size is fixed.
///
/// Amounts are bytes, connections, or percents of a second of one thread's time.
#[derive(Debug, Clone, Default)]
pub struct Meter {
    samples: [Sample; KEPT],
    /// How many samples have ever been begun; the rest of them don't count.
    begun: usize,
    current: usize,
}

#[derive(Debug, Clone, Copy, Default)]
struct Sample {
    started: Duration,
    last_event: Duration,
    sum: f64,
}

impl Sample {
    fn starting(now: Duration) -> Self {
        Self { started: now, last_event: now, sum: 0.0 }
    }
}

impl Meter {
    /// The most that can be recorded at once without a wait.
    ///
    /// A fetch must not read more: one that has to wait gets no records, so it would never get any.
    #[must_use]
    pub fn most_at_once(limit: f64) -> f64 {
        limit * (ALL_SAMPLES - SAMPLE).as_secs_f64()
    }

    /// Counts an amount. A negative one takes back what was recorded but not done.
    pub fn record(&mut self, now: Duration, amount: f64) {
        if self.begun == 0 {
            self.begin(0, now);
        } else if now.saturating_sub(self.samples[self.current].started) >= SAMPLE {
            self.begin((self.current + 1) % KEPT, now);
        }
        let sample = &mut self.samples[self.current];
        sample.sum += amount;
        sample.last_event = now;
    }

    /// How long the clients must wait until their rate is back at the limit. Zero if it is there.
    ///
    /// For an amount `A` in a time `W` and a limit `L`, that is the `X` with `A / (W + X) = L`.
    pub fn throttle(&mut self, now: Duration, limit: f64) -> Duration {
        let window_seconds = self.window(now).as_secs_f64();
        let amount: f64 = self.samples[..self.begun].iter().map(|sample| sample.sum).sum();
        let rate = amount / window_seconds;
        if rate > limit { wait((rate - limit) / limit * window_seconds) } else { Duration::ZERO }
    }

    /// Like `throttle`, but never more than one sample's time: for request time and connections.
    pub fn bounded_throttle(&mut self, now: Duration, limit: f64) -> Duration {
        self.throttle(now, limit).min(SAMPLE)
    }

    fn begin(&mut self, index: usize, now: Duration) {
        self.samples[index] = Sample::starting(now);
        self.current = index;
        self.begun = self.begun.max(index + 1);
    }

    /// The time that the samples span, once the old ones are cleared.
    ///
    /// The time before the first sample counts as silence, so a new client may begin with a burst.
    fn window(&mut self, now: Duration) -> Duration {
        let samples = &mut self.samples[..self.begun];
        for sample in &mut *samples {
            if now.saturating_sub(sample.last_event) >= ALL_SAMPLES {
                *sample = Sample::starting(now);
            }
        }
        let oldest = samples.iter().map(|sample| sample.started).min().unwrap_or(now);
        let span = now.saturating_sub(oldest);
        let whole_samples = span.div_duration_f64(SAMPLE) as u32;
        let missing = (SAMPLES - 1).saturating_sub(whole_samples);
        span.saturating_add(SAMPLE.saturating_mul(missing))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const LIMIT: f64 = 1000.0;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// A client that sends `amount` each `pause` and waits as it is told. Gives the amount that it
    /// sent until each whole minute, and its longest wait.
    fn converse(amount: f64, pause: Duration, minutes: u64) -> (Vec<f64>, Duration) {
        let (mut meter, mut now) = (Meter::default(), ms(123_456));
        let (mut sent, mut longest) = (0.0, Duration::ZERO);
        let mut by_minute = Vec::new();
        for minute in 1..=minutes {
            while now < ms(123_456 + minute * 60_000) {
                meter.record(now, amount);
                sent += amount;
                let wait = meter.throttle(now, LIMIT);
                longest = longest.max(wait);
                now += pause + wait;
            }
            by_minute.push(sent);
        }
        (by_minute, longest)
    }

    #[test]
    fn steady_client_below_its_quota_is_never_throttled() {
        // One that sends once a second has eleven of its amounts in ten seconds, as in Kafka.
        for (amount, pause) in [(0.99, 1), (9.9, 10), (99.0, 100), (900.0, 1000), (3300.0, 5000)] {
            let (_, longest) = converse(amount, ms(pause), 5);
            assert_eq!(longest, Duration::ZERO, "{amount} each {pause} ms");
        }
    }

    #[test]
    fn client_that_honours_throttle_time_gets_its_quota() {
        for (amount, pause) in [(2.0, 1), (20.0, 10), (200.0, 100), (12.0, 10)] {
            let (by_minute, _) = converse(amount, ms(pause), 5);
            let mut before = 0.0;
            for sent in by_minute {
                let rate = (sent - before) / 60.0;
                assert!((rate / LIMIT - 1.0).abs() < 0.05, "{amount} each {pause} ms: {rate}");
                before = sent;
            }
        }
    }

    #[test]
    fn throttle_time_matches_kafka() {
        for (records, now_ms, limit, expected_ms) in [
            (&[][..], 0, 1.0, 0),
            (&[(0, 10_000.0)][..], 0, LIMIT, 0),
            (&[(0, 10_001.0)][..], 0, LIMIT, 1),
            (&[(0, 20_000.0)][..], 0, LIMIT, 10_000),
            (&[(0, 20_000.0)][..], 500, LIMIT, 9_500),
            (&[(0, 20_000.0)][..], 10_999, LIMIT, 9_001),
            (&[(0, 20_000.0)][..], 11_000, LIMIT, 0),
            (&[(0, 20_000.0), (0, -20_000.0)][..], 0, LIMIT, 0),
            (&[(0, 1.0)][..], 0, 0.0, i32::MAX as u64),
            (&[(0, 1e300)][..], 0, 1e-300, i32::MAX as u64),
        ] {
            let mut meter = Meter::default();
            for (at_ms, amount) in records {
                meter.record(ms(*at_ms), *amount);
            }
            let throttle = meter.throttle(ms(now_ms), limit);
            assert_eq!(throttle, ms(expected_ms), "{records:?} at {now_ms}");
            assert_eq!(meter.bounded_throttle(ms(now_ms), limit), throttle.min(SAMPLE));
        }
        assert_eq!(Meter::most_at_once(LIMIT), 10_000.0);
    }
}
