//! The measurements of the two performance tools, and their output. It has Kafka's format, so that
//! scripts that parse it keep working.

use std::time::Duration;

use hdrhistogram::Histogram;

use crate::date_format::DateFormat;
use ottla_types::{Monotonic, TimestampMs};

const MIB: f64 = 1024.0 * 1024.0;

#[derive(Debug)]
pub(super) struct ProducerStats {
    is_steady_state: bool,
    latencies_ms: Histogram<u64>,
    started: Monotonic,
    total: Totals,
    /// The length of a reporting window.
    interval: Duration,
    window_started: Monotonic,
    window: Totals,
}

#[derive(Debug, Default, Clone, Copy)]
struct Totals {
    count: u64,
    bytes: u64,
    latency_ms: u64,
    max_latency_ms: u64,
    max_bytes: u64,
}

impl Totals {
    fn add(&mut self, bytes: u64, latency_ms: u64) {
        self.count += 1;
        self.bytes += bytes;
        self.latency_ms += latency_ms;
        self.max_latency_ms = self.max_latency_ms.max(latency_ms);
        self.max_bytes = self.max_bytes.max(bytes);
    }

    fn average_latency_ms(self) -> f64 {
        self.latency_ms as f64 / self.count as f64
    }
}

fn per_second(amount: f64, elapsed: Duration) -> f64 {
    1000.0 * amount / elapsed.as_millis() as f64
}

impl ProducerStats {
    /// Starts measuring at `now`. `is_steady_state` is for measurements after the warm-up.
    pub(super) fn new(
        now: Monotonic,
        interval: Duration,
        is_steady_state: bool,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            is_steady_state,
            latencies_ms: Histogram::new(3)?,
            started: now,
            total: Totals::default(),
            interval,
            window_started: now,
            window: Totals::default(),
        })
    }

    pub(super) fn record(&mut self, bytes: u64, latency: Duration) {
        let latency_ms = u64::try_from(latency.as_millis()).unwrap_or(u64::MAX);
        self.total.add(bytes, latency_ms);
        self.window.add(bytes, latency_ms);
        self.latencies_ms.saturating_record(latency_ms);
    }

    /// Returns the line for the last window when it is due.
    pub(super) fn window_line(&mut self, now: Monotonic) -> Option<String> {
        let elapsed = now.since(self.window_started);
        if elapsed < self.interval || self.window.count == 0 {
            return None;
        }
        let window = std::mem::take(&mut self.window);
        self.window_started = now;
        Some(format!(
            "{} records sent, {:.1} records/sec ({:.2} MB/sec), {:.1} ms avg latency, \
             {:.1} ms max latency.",
            window.count,
            per_second(window.count as f64, elapsed),
            per_second(window.bytes as f64 / MIB, elapsed),
            window.average_latency_ms(),
            window.max_latency_ms as f64,
        ))
    }

    /// Returns the summary line.
    pub(super) fn total_line(&self, now: Monotonic) -> String {
        let elapsed = now.since(self.started);
        let percentile = |quantile| self.latencies_ms.value_at_quantile(quantile);
        format!(
            "{}{} records sent, {:.6} records/sec ({:.2} MB/sec), {:.2} ms avg latency, \
             {:.2} ms max latency, {} ms 50th, {} ms 95th, {} ms 99th, {} ms 99.9th.",
            self.total.count,
            if self.is_steady_state { " steady state" } else { "" },
            per_second(self.total.count as f64, elapsed),
            per_second(self.total.bytes as f64 / MIB, elapsed),
            self.total.average_latency_ms(),
            self.total.max_latency_ms as f64,
            percentile(0.5),
            percentile(0.95),
            percentile(0.99),
            percentile(0.999),
        )
    }
}

impl ProducerStats {
    /// The values for `--print-metrics`, by the names of Kafka's producer metrics.
    pub(super) fn metrics(
        &self,
        now: Monotonic,
        batches: u64,
        failures: u64,
    ) -> Vec<(&'static str, f64)> {
        let seconds = now.since(self.started).as_secs_f64();
        let Totals { count, bytes, latency_ms, max_latency_ms, max_bytes } = self.total;
        let (sent, failed) = (count as f64, failures as f64);
        vec![
            ("batch-total", batches as f64),
            ("record-error-rate", failed / seconds),
            ("record-error-total", failed),
            ("record-latency-avg", latency_ms as f64 / sent),
            ("record-latency-max", max_latency_ms as f64),
            ("record-send-rate", sent / seconds),
            ("record-send-total", sent),
            ("record-size-avg", bytes as f64 / sent),
            ("record-size-max", max_bytes as f64),
            ("records-per-batch-avg", (sent + failed) / batches as f64),
            ("test-time-seconds", seconds),
        ]
    }
}

/// The output of `--print-metrics`, in the format of Kafka's clients. Metrics with the same names
/// mean the same as theirs.
pub(super) fn metrics_table(group: &str, client_id: &str, metrics: &[(&str, f64)]) -> String {
    let name = |metric: &str| format!("{group}:{metric}:{{client-id={client_id}}}");
    let width = metrics.iter().map(|(metric, _)| name(metric).len()).max().unwrap_or(0);
    let lines = metrics.iter().map(|(metric, value)| {
        let value = if value.is_finite() { format!("{value:.3}") } else { "NaN".to_owned() };
        format!("\n{:<width$} : {value}", name(metric))
    });
    format!("\n{:<width$}   Value{}", "Metric Name", lines.collect::<String>())
}

/// The amount that a consumer has read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Consumed {
    pub(super) records: u64,
    pub(super) bytes: u64,
}

impl Consumed {
    /// The values for `--print-metrics`, by the names of Kafka's consumer metrics.
    pub(super) fn metrics(self, elapsed: Duration) -> Vec<(&'static str, f64)> {
        let (records, bytes) = (self.records as f64, self.bytes as f64);
        let seconds = elapsed.as_secs_f64();
        vec![
            ("bytes-consumed-rate", bytes / seconds),
            ("bytes-consumed-total", bytes),
            ("records-consumed-rate", records / seconds),
            ("records-consumed-total", records),
        ]
    }
}

pub(super) fn consumer_header(is_detailed: bool) -> &'static str {
    if is_detailed {
        "time, threadId, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, \
         rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
    } else {
        "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, \
         rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
    }
}

/// The last line of `consumer-perf-test`. `joined_after` stands for the time of the group's
/// rebalance in Kafka's tool. Here it is the time until all positions are known.
pub(super) fn consumer_line(
    start: TimestampMs,
    end: TimestampMs,
    joined_after: Duration,
    total: Consumed,
    format: &DateFormat,
) -> String {
    let elapsed = Duration::from_millis(u64::try_from(end.0 - start.0).unwrap_or(0));
    let fetching = elapsed.saturating_sub(joined_after);
    let mib = total.bytes as f64 / MIB;
    format!(
        "{}, {}, {mib:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        format.text(start),
        format.text(end),
        per_second(mib, elapsed),
        total.records,
        per_second(total.records as f64, elapsed),
        joined_after.as_millis(),
        fetching.as_millis(),
        per_second(mib, fetching),
        per_second(total.records as f64, fetching),
    )
}

pub(super) fn consumer_progress_line(
    now: TimestampMs,
    interval: Duration,
    joined_after: Duration,
    total: Consumed,
    before: Consumed,
    format: &DateFormat,
) -> String {
    let fetching = interval.saturating_sub(joined_after);
    let mib = (total.bytes - before.bytes) as f64 / MIB;
    let records = (total.records - before.records) as f64;
    let fetch_rate = |amount| if fetching.is_zero() { 0.0 } else { per_second(amount, fetching) };
    format!(
        "{}, 0, {:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        format.text(now),
        total.bytes as f64 / MIB,
        per_second(mib, interval),
        total.records,
        per_second(records, interval),
        joined_after.as_millis(),
        fetching.as_millis(),
        fetch_rate(mib),
        fetch_rate(records),
    )
}

/// Formats a time as `2026-01-31 12:00:00:123`, in UTC.
pub(super) fn format_time(time: TimestampMs) -> String {
    format!("{} {}", time.date(), time.time_of_day().replace('.', ":"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn at(ms: u64) -> Monotonic {
        Monotonic(Duration::from_millis(ms))
    }

    #[test]
    fn producer_perf_output_matches_kafka() {
        let mut stats = ProducerStats::new(at(0), Duration::from_secs(5), false).unwrap();
        for index in 0..1000_u64 {
            stats.record(1024, Duration::from_millis(index / 10));
        }
        assert_eq!(stats.window_line(at(4_999)), None);
        assert_eq!(
            stats.window_line(at(5_000)).unwrap(),
            "1000 records sent, 200.0 records/sec (0.20 MB/sec), 49.5 ms avg latency, 99.0 ms max latency."
        );
        assert_eq!(stats.window_line(at(20_000)), None, "nothing happened since");
        assert_eq!(
            stats.total_line(at(10_000)),
            "1000 records sent, 100.000000 records/sec (0.10 MB/sec), 49.50 ms avg latency, \
             99.00 ms max latency, 49 ms 50th, 94 ms 95th, 98 ms 99th, 99 ms 99.9th."
        );
    }

    #[test]
    fn total_after_warmup_is_marked_steady_state() {
        let mut stats = ProducerStats::new(at(0), Duration::from_secs(5), true).unwrap();
        stats.record(1, Duration::ZERO);
        assert!(stats.total_line(at(1)).starts_with("1 steady state records sent, "));
    }

    #[test]
    fn consumer_perf_output_matches_kafka() {
        let total = Consumed { records: 1000, bytes: 1_048_576 };
        let format: DateFormat = "yyyy-MM-dd HH:mm:ss:SSS".parse().unwrap();
        assert_eq!(
            consumer_line(
                TimestampMs(1_700_000_000_000),
                TimestampMs(1_700_000_002_500),
                Duration::from_millis(500),
                total,
                &format,
            ),
            "2023-11-14 22:13:20:000, 2023-11-14 22:13:22:500, 1.0000, 0.4000, 1000, 400.0000, \
             500, 2000, 0.5000, 500.0000"
        );
        assert_eq!(
            consumer_progress_line(
                TimestampMs(1_700_000_002_500),
                Duration::from_secs(1),
                Duration::ZERO,
                total,
                Consumed { records: 500, bytes: 524_288 },
                &format,
            ),
            "2023-11-14 22:13:22:500, 0, 1.0000, 0.5000, 1000, 500.0000, 0, 1000, 0.5000, 500.0000"
        );
        assert_eq!(
            consumer_header(false).split(", ").count(),
            consumer_line(TimestampMs(0), TimestampMs(1), Duration::ZERO, total, &format)
                .split(", ")
                .count()
        );
    }

    #[test]
    fn metrics_table_matches_kafka() {
        let metrics = [("record-send-total", 20.0), ("record-size-avg", f64::NAN)];
        assert_eq!(
            metrics_table("producer-metrics", "a", &metrics),
            [
                "",
                "Metric Name                                        Value",
                "producer-metrics:record-send-total:{client-id=a} : 20.000",
                "producer-metrics:record-size-avg:{client-id=a}   : NaN"
            ]
            .join("\n")
        );
        assert_eq!(format_time(TimestampMs(1_767_225_600_001)), "2026-01-01 00:00:00:001");
    }
}
