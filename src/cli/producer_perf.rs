//! `producer-perf-test`: `kafka-producer-perf-test.sh` by its flags and its output.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use clap::{Args, ValueEnum};
use parking_lot::Mutex;

use crate::connection::{ConnectionArgs, connect, warn_of_unknown};
use crate::missing_topic;
use crate::perf::{ProducerStats, metrics_table};
use ottla_client::ClusterOptions;
use ottla_client::options::ProducerOptions;
use ottla_client::producer::{Delivery, Producer, ProducerRecord};
use ottla_client::properties::Properties;
use ottla_storage::read_text;
use ottla_types::random::{mix, next_mixed};
use ottla_types::{Monotonic, TopicName};

/// A record's token holds its send time and its size. This is the number of bits for the size.
const SIZE_BITS: u32 = 24;
/// The bit of the token that marks a record sent after the warm-up.
const STEADY_BIT: u64 = 1 << 63;

/// Measure how fast records can be sent
#[derive(Debug, Clone, Args)]
pub struct ProducerPerfArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// The topic to send to
    #[arg(long)]
    topic: String,
    /// How many records to send
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    num_records: u64,
    /// How large each record's value is
    #[arg(long, value_name = "BYTES", group = "payload", value_parser = clap::value_parser!(u32).range(1..1 << SIZE_BITS))]
    record_size: Option<u32>,
    /// A file whose lines are the values, drawn at random
    #[arg(long, value_name = "FILE", group = "payload")]
    payload_file: Option<PathBuf>,
    /// The values are the numbers from 0 on
    #[arg(long, group = "payload")]
    payload_monotonic: bool,
    /// What separates the values in --payload-file; \n is the end of a line, \t a tab
    #[arg(long, value_name = "TEXT", default_value = "\\n")]
    payload_delimiter: String,
    /// Which keys records have: none, in turn the numbers below --record-key-range, or random ones of them
    #[arg(long, value_name = "KEYS", value_enum, default_value = "none")]
    key_distribution: KeyDistribution,
    /// How many keys there are
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    record_key_range: Option<u32>,
    /// Other random values and keys for another number
    #[arg(long, value_name = "NUMBER", default_value_t = 0, allow_negative_numbers = true)]
    random_seed: i64,
    /// At most so many records per second; -1 for as many as possible
    #[arg(long, value_name = "RECORDS", allow_negative_numbers = true)]
    throughput: f64,
    /// Settings of the producer; they go before those of the file
    #[arg(long, value_name = "KEY=VALUE", num_args = 1.., visible_alias = "command-property")]
    producer_props: Vec<String>,
    /// A properties file with settings of the producer
    #[arg(long, value_name = "FILE", visible_alias = "producer.config")]
    command_config: Option<PathBuf>,
    /// Print metrics at the end
    #[arg(long)]
    print_metrics: bool,
    /// So many records are sent before the steady state is measured
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    warmup_records: u64,
    /// How often to print what was sent since the last time
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// Only to say that it is not available
    #[arg(long, value_name = "ID", hide = true)]
    transactional_id: Option<String>,
    /// Only to say that it is not available
    #[arg(long, value_name = "MS", hide = true)]
    transaction_duration_ms: Option<u64>,
}

/// Which keys records have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum KeyDistribution {
    None,
    Range,
    Random,
}

/// The measurements of all records and of those after the warm-up.
#[derive(Debug)]
struct Measured {
    total: ProducerStats,
    steady: Option<ProducerStats>,
    failures: u64,
    batches: u64,
    /// True once the end of the warm-up has been printed.
    is_steady_announced: bool,
}

/// Sends the records and prints the statistics.
pub(super) async fn run(args: ProducerPerfArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    if args.warmup_records >= args.num_records {
        bail!(
            "The value for --warmup-records must be strictly fewer than the number of records in \
             the test, --num-records."
        );
    }
    if args.transactional_id.is_some() || args.transaction_duration_ms.is_some() {
        bail!(
            "transactions are not available yet: leave out --transactional-id and \
             --transaction-duration-ms"
        );
    }
    let mut keys = args.keys()?;
    let mut payloads = args.payloads()?;
    let properties =
        Properties::from_file_and_pairs(args.command_config.as_deref(), &args.producer_props)?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "perf-producer-client", &properties)?;
    let client_id = options.client_id.clone();
    let producer_options = ProducerOptions::from_properties(&properties)?;
    let cluster = connect(options).await?;
    let clock = cluster.clock().clone();
    let topic = TopicName::new(&args.topic);
    missing_topic::find(&cluster, &topic, true, producer_options.max_block).await?;

    if args.warmup_records > 0 {
        println!(
            "Warmup first {} records. Steady state results will print after the complete test \
             summary.",
            args.warmup_records
        );
    }
    let start = clock.monotonic();
    let interval = Duration::from_millis(args.reporting_interval);
    let measured = Arc::new(Mutex::new(Measured {
        total: ProducerStats::new(start, interval, false)?,
        steady: None,
        failures: 0,
        batches: 0,
        is_steady_announced: false,
    }));
    let (sink_measured, sink_clock) = (measured.clone(), clock.clone());
    let sink = move |delivery: Delivery| {
        record_delivery(&sink_measured, &delivery, sink_clock.monotonic())
    };
    let mut producer = Producer::new(cluster, producer_options, Box::new(sink));

    for sent in 0..args.num_records {
        if args.warmup_records > 0 && sent == args.warmup_records {
            measured.lock().steady = Some(ProducerStats::new(clock.monotonic(), interval, true)?);
        }
        let (key, value) = (keys.next(sent), payloads.next(sent));
        let now = clock.monotonic();
        let is_steady = args.warmup_records > 0 && sent >= args.warmup_records;
        let token = token(now, value.len()) | if is_steady { STEADY_BIT } else { 0 };
        let record = ProducerRecord { key, value: Some(value), token, ..ProducerRecord::default() };
        producer.send(&topic, record).await?;
        if let Some(wait) = ahead_by(sent + 1, args.throughput, now.since(start)) {
            tokio::time::sleep(wait).await;
        }
    }
    producer.close().await;
    let end = clock.monotonic();
    let measured = measured.lock();
    println!("{}", measured.total.total_line(end));
    if let Some(steady) = &measured.steady {
        println!("{}", steady.total_line(end));
    }
    if args.print_metrics {
        let metrics = measured.total.metrics(end, measured.batches, measured.failures);
        println!("{}", metrics_table("producer-metrics", &client_id, &metrics));
    }
    Ok(if measured.failures > 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Counts the records of a batch, and prints a line when one is due.
fn record_delivery(measured: &Mutex<Measured>, delivery: &Delivery, now: Monotonic) {
    let mut measured = measured.lock();
    measured.batches += 1;
    if let Err(failure) = &delivery.outcome {
        measured.failures += delivery.tokens.len() as u64;
        eprintln!(
            "Error: {} records for {} were not sent: {failure}",
            delivery.tokens.len(),
            delivery.topic_partition
        );
        return;
    }
    for &token in &delivery.tokens {
        let (sent, size_bytes) = read_token(token);
        let latency = now.since(sent);
        measured.total.record(size_bytes, latency);
        if let Some(steady) = measured.steady.as_mut().filter(|_| token & STEADY_BIT != 0) {
            steady.record(size_bytes, latency);
        }
    }
    let Measured { total, steady, is_steady_announced, .. } = &mut *measured;
    let line = match steady {
        None => total.window_line(now),
        Some(steady) => {
            if !std::mem::replace(is_steady_announced, true) {
                println!("In steady state.");
            }
            steady.window_line(now)
        }
    };
    if let Some(line) = line {
        println!("{line}");
    }
}

fn token(now: Monotonic, size_bytes: usize) -> u64 {
    let millis = u64::try_from(now.0.as_millis()).unwrap_or(u64::MAX);
    let size = u64::try_from(size_bytes).unwrap_or(u64::MAX).min((1 << SIZE_BITS) - 1);
    (millis << SIZE_BITS) | size
}

fn read_token(token: u64) -> (Monotonic, u64) {
    let sent = Monotonic(Duration::from_millis((token & !STEADY_BIT) >> SIZE_BITS));
    (sent, token & ((1 << SIZE_BITS) - 1))
}

/// The time to wait so that `count` records in `elapsed` do not exceed `throughput` per second.
fn ahead_by(count: u64, throughput: f64, elapsed: Duration) -> Option<Duration> {
    if throughput <= 0.0 {
        return None;
    }
    let due = Duration::try_from_secs_f64(count as f64 / throughput).ok()?;
    due.checked_sub(elapsed).filter(|wait| *wait >= Duration::from_millis(1))
}

/// Generates the records' keys.
#[derive(Debug)]
enum Keys {
    None,
    InTurn { count: u32 },
    Random { count: u32, state: u64 },
}

impl Keys {
    /// The key of the record with this number.
    fn next(&mut self, number: u64) -> Option<Bytes> {
        let key = match self {
            Keys::None => return None,
            Keys::InTurn { count } => number % u64::from(*count),
            Keys::Random { count, state } => next_mixed(state) % u64::from(*count),
        };
        Some(Bytes::from(key.to_string()))
    }
}

/// Generates the records' values.
#[derive(Debug)]
enum Payloads {
    /// Random capital letters.
    Random { size_bytes: usize, state: u64 },
    /// Random lines of a file.
    Lines { lines: Vec<Bytes>, state: u64 },
    /// The record's number.
    Monotonic,
}

impl ProducerPerfArgs {
    fn keys(&self) -> anyhow::Result<Keys> {
        match (self.key_distribution, self.record_key_range) {
            (KeyDistribution::None, None) => Ok(Keys::None),
            (KeyDistribution::None, Some(_)) => bail!(
                "--key-distribution must be 'range' or 'random' when --record-key-range is specified."
            ),
            (_, None) => bail!(
                "--record-key-range is required when --key-distribution is 'range' or 'random'."
            ),
            (KeyDistribution::Range, Some(count)) => Ok(Keys::InTurn { count }),
            // Seeded differently from the values, so that keys and values are independent.
            (KeyDistribution::Random, Some(count)) => {
                Ok(Keys::Random { count, state: mix(self.random_state()) })
            }
        }
    }

    /// The seed of the random numbers.
    fn random_state(&self) -> u64 {
        self.random_seed.cast_unsigned()
    }

    fn payloads(&self) -> anyhow::Result<Payloads> {
        let state = self.random_state();
        match (self.record_size, &self.payload_file) {
            (Some(size), _) => Ok(Payloads::Random { size_bytes: usize::try_from(size)?, state }),
            (None, Some(file)) => {
                let lines = read_payloads(file, &self.payload_delimiter)?;
                Ok(Payloads::Lines { lines, state })
            }
            (None, None) if self.payload_monotonic => Ok(Payloads::Monotonic),
            (None, None) => {
                bail!("one of --record-size, --payload-file and --payload-monotonic is missing")
            }
        }
    }
}

fn read_payloads(file: &Path, delimiter: &str) -> anyhow::Result<Vec<Bytes>> {
    println!("Reading payloads from: {}", std::path::absolute(file)?.display());
    let text = read_text(file).with_context(|| format!("cannot read {}", file.display()))?;
    // A file saved on Windows yields the same lines.
    let text = if delimiter == "\\n" { text.replace("\r\n", "\n") } else { text };
    let delimiter = delimiter.replace("\\n", "\n").replace("\\r", "\r").replace("\\t", "\t");
    if delimiter.is_empty() {
        bail!("--payload-delimiter is empty");
    }
    let text = text.strip_suffix(&delimiter).unwrap_or(&text);
    if text.is_empty() {
        bail!("File does not exist or empty file provided.");
    }
    let lines: Vec<Bytes> =
        text.split(&delimiter).map(|line| Bytes::copy_from_slice(line.as_bytes())).collect();
    println!("Number of messages read: {}", lines.len());
    Ok(lines)
}

impl Payloads {
    /// The value of the record with this number. Each run with the same seed produces the same
    /// values, so that runs can be compared.
    fn next(&mut self, number: u64) -> Bytes {
        match self {
            Payloads::Random { size_bytes, state } => {
                let mut value = Vec::with_capacity(*size_bytes + 8);
                while value.len() < *size_bytes {
                    let letters = next_mixed(state).to_le_bytes();
                    value.extend(letters.map(|byte| b'A' + ((u16::from(byte) * 26) >> 8) as u8));
                }
                value.truncate(*size_bytes);
                Bytes::from(value)
            }
            Payloads::Lines { lines, state } => {
                let drawn = next_mixed(state) % lines.len().max(1) as u64;
                lines.get(drawn as usize).cloned().unwrap_or_default()
            }
            Payloads::Monotonic => Bytes::from(number.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn delivery_token_round_trips_send_time_and_size() {
        let sent = Monotonic(Duration::from_millis(123_456_789));
        assert_eq!(read_token(token(sent, 1024)), (sent, 1024));
        assert_eq!(read_token(token(sent, 1024) | STEADY_BIT), (sent, 1024));
        assert_eq!(read_token(token(sent, usize::MAX)).0, sent);
    }

    #[test]
    fn throughput_limit_delays_a_producer_that_is_ahead() {
        let second = Duration::from_secs(1);
        assert_eq!(ahead_by(2000, 1000.0, second), Some(second));
        assert_eq!(ahead_by(1000, 1000.0, second), None);
        assert_eq!(ahead_by(u64::MAX, -1.0, second), None);
    }

    #[test]
    fn payloads_are_random_letters_file_lines_or_monotonic() {
        let mut random = Payloads::Random { size_bytes: 1001, state: 0 };
        let first = random.next(0);
        assert_eq!(first.len(), 1001);
        assert!(first.iter().all(u8::is_ascii_uppercase));
        assert_ne!(first, random.next(1));
        assert_eq!(Payloads::Monotonic.next(42), "42");
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("payloads");
        for (content, delimiter) in [
            (&b"\xc3\xa4;b;c"[..], ";"),
            (b"\xc3\xa4\nb\nc\n", "\\n"),
            (b"\xef\xbb\xbf\xc3\xa4\r\nb\r\nc\r\n", "\\n"),
            (b"\xe4\tb\tc", "\\t"),
            (b"\xff\xfe\xe4\0\n\0b\0\n\0c\0", "\\n"),
        ] {
            std::fs::write(&file, content).unwrap();
            assert_eq!(read_payloads(&file, delimiter).unwrap(), ["ä", "b", "c"], "{content:?}");
        }
        let lines = read_payloads(&file, "\\n").unwrap();
        let mut payloads = Payloads::Lines { lines: lines.clone(), state: 0 };
        assert!((0..100).all(|number| lines.contains(&payloads.next(number))));
    }

    #[test]
    fn key_distribution_is_none_range_or_random() {
        let keys = |mut keys: Keys| (0..5).map(|number| keys.next(number)).collect::<Vec<_>>();
        assert_eq!(keys(Keys::None), vec![None; 5]);
        let in_turn = ["0", "1", "2", "0", "1"].map(|key| Some(Bytes::from(key)));
        assert_eq!(keys(Keys::InTurn { count: 3 }), in_turn);
        let mut random = Keys::Random { count: 3, state: 7 };
        let drawn: std::collections::BTreeSet<_> = (0..200).map(|it| random.next(it)).collect();
        assert_eq!(drawn.len(), 3, "{drawn:?}");
    }

    #[test]
    fn conflicting_key_distribution_flags_are_refused() {
        #[derive(Debug, clap::Parser)]
        struct Only {
            #[command(flatten)]
            args: ProducerPerfArgs,
        }
        for (line, is_good) in [
            ("", true),
            ("--key-distribution range --record-key-range 5", true),
            ("--key-distribution random --record-key-range 5 --random-seed -3", true),
            ("--key-distribution random", false),
            ("--record-key-range 5", false),
        ] {
            let words = "x --topic t --num-records 9 --record-size 9 --throughput -1".split(' ');
            let words = words.chain(line.split_whitespace());
            let args = <Only as clap::Parser>::try_parse_from(words).unwrap().args;
            assert_eq!(args.keys().is_ok(), is_good, "{line}");
        }
    }
}
