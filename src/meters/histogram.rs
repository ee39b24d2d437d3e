//! Durations in buckets.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The upper bounds of all buckets but the last, in microseconds.
pub const BOUNDS_MICROS: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 5_000_000, 10_000_000,
];

/// A distribution of durations.
#[derive(Debug, Default)]
pub struct Histogram {
    /// The last bucket, beyond the bounds, counts durations longer than all of them.
    buckets: [AtomicU64; BOUNDS_MICROS.len() + 1],
    sum_nanos: AtomicU64,
}

impl Histogram {
    pub fn record(&self, duration: Duration) {
        let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        // Most durations fall into the first buckets.
        let bucket = BOUNDS_MICROS.iter().take_while(|bound| nanos > **bound * 1_000).count();
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.sum_nanos.fetch_add(nanos, Ordering::Relaxed);
    }

    /// Adds the durations recorded so far to `sum`.
    pub fn add_to(&self, sum: &mut Recorded) {
        for (bucket, sum) in self.buckets.iter().zip(&mut sum.buckets) {
            *sum += bucket.load(Ordering::Relaxed);
        }
        sum.total += Duration::from_nanos(self.sum_nanos.load(Ordering::Relaxed));
    }

    /// The durations recorded so far.
    pub fn recorded(&self) -> Recorded {
        let mut recorded = Recorded::default();
        self.add_to(&mut recorded);
        recorded
    }
}

/// The contents of one histogram, or the sum of several, at some moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recorded {
    /// The durations above the previous bound and up to this one. The last bucket has no upper
    /// bound.
    pub buckets: [u64; BOUNDS_MICROS.len() + 1],
    /// The sum of all durations.
    pub total: Duration,
}

impl Recorded {
    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// Adds the durations of `others`.
    pub fn add(&mut self, others: &Recorded) {
        self.buckets.iter_mut().zip(others.buckets).for_each(|(sum, more)| *sum += more);
        self.total += others.total;
    }

    /// The durations that were recorded after `earlier`.
    pub fn since(&self, earlier: &Recorded) -> Recorded {
        let new = |bucket: usize| self.buckets[bucket].saturating_sub(earlier.buckets[bucket]);
        let total = self.total.saturating_sub(earlier.total);
        Recorded { buckets: std::array::from_fn(new), total }
    }

    /// Estimates the duration that this share of all does not exceed, as if each bucket were filled evenly.
    pub fn quantile(&self, share: f64) -> Duration {
        let mut rank = share * self.count() as f64;
        let mut lower = 0;
        for (count, upper) in self.buckets.iter().map(|count| *count as f64).zip(BOUNDS_MICROS) {
            if rank <= count {
                let within = if rank > 0.0 { rank / count } else { 0.0 };
                return Duration::from_micros(lower + (within * (upper - lower) as f64) as u64);
            }
            (rank, lower) = (rank - count, upper);
        }
        Duration::from_micros(lower)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_interpolated_within_their_bucket() {
        let histogram = Histogram::default();
        let quantile = |recorded: &Recorded, share| recorded.quantile(share).as_micros();
        assert_eq!(quantile(&histogram.recorded(), 0.5), 0);
        (0..3).for_each(|_| histogram.record(Duration::from_micros(700)));
        let earlier = histogram.recorded();
        histogram.record(Duration::from_secs(60));
        let all = histogram.recorded();
        assert_eq!([0.375, 0.75, 0.99].map(|it| quantile(&all, it)), [750, 1_000, 10_000_000]);
        assert_eq!(quantile(&all.since(&earlier), 0.375), 10_000_000);
    }

    #[test]
    fn each_duration_falls_into_the_first_bucket_that_has_room() {
        for (micros, bucket) in
            [(0, 0), (99, 0), (100, 0), (101, 1), (1_000, 3), (10_000_000, 15), (10_000_001, 16)]
        {
            let histogram = Histogram::default();
            histogram.record(Duration::from_micros(micros));
            let recorded = histogram.recorded();
            assert_eq!((recorded.buckets[bucket], recorded.count()), (1, 1), "{micros} µs");
            assert_eq!(recorded.total, Duration::from_micros(micros));
        }
        let histogram = Histogram::default();
        histogram.record(Duration::from_nanos(100_001));
        assert_eq!(histogram.recorded().buckets[1], 1, "a bound is no rounding");
    }
}
