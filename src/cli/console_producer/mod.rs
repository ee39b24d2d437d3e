//! `console-producer`: `kafka-console-producer.sh` by its flags. Each line of stdin becomes a
//! record. On a terminal it prompts; for piped input it prints a summary on stderr.
//!
//! - [`line_reader`]: turns lines into records
//! - [`progress`]: the progress bar and the summary

mod line_reader;
mod progress;

use std::io::{IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context;
use bytes::{Bytes, BytesMut};
use clap::Args;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::signal::unix::{SignalKind, signal};

use crate::connection::{ConnectionArgs, connect, warn_of_unknown};
use crate::missing_topic;
use crate::output;
use crate::schemas::codec::{Encoder, JsonEncoding};
use line_reader::{Line, LineReader};
use ottla_client::options::{ConsumerOptions, ProducerOptions};
use ottla_client::producer::{Producer, ProducerRecord};
use ottla_client::properties::Properties;
use ottla_client::{ClientFailure, ClusterOptions, TopicMetadata};
use ottla_schema::Notation;
use ottla_types::TopicName;
use progress::Progress;

/// The size of the buffer for stdin.
const READ_AHEAD_BYTES: usize = 256 * 1024;
/// The space that a line may take for separators and markers, beyond the longest record.
const SEPARATORS_BYTES: usize = 4096;

/// Send lines to a topic
#[derive(Debug, Clone, Args)]
pub struct ConsoleProducerArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// The topic to send to
    #[arg(long)]
    topic: String,
    /// How to read a line: parse.key, parse.headers, ignore.error (true or false), key.separator,
    /// headers.delimiter, headers.separator, headers.key.separator, null.marker
    #[arg(long, value_name = "KEY=VALUE", visible_alias = "property")]
    reader_property: Vec<String>,
    /// A properties file with the same keys
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// Encode values, which are JSON, by this schema: a file, which is registered for the topic, or a
    /// subject of the schema registry
    #[arg(long, value_name = "FILE|SUBJECT")]
    value_schema: Option<String>,
    /// The same for keys
    #[arg(long, value_name = "FILE|SUBJECT")]
    key_schema: Option<String>,
    /// How that JSON is written (default: in either way; a value that may mean two things is refused)
    #[arg(long, value_name = "ENCODING")]
    json_encoding: Option<JsonEncoding>,
    /// How stdin is read; there is only LineMessageReader, as described at --reader-property
    #[arg(long, value_name = "CLASS", value_parser = line_reader_class, hide = true)]
    line_reader: Option<String>,
    /// A setting of the producer
    #[arg(long, value_name = "KEY=VALUE", visible_alias = "producer-property")]
    command_property: Vec<String>,
    /// A properties file with settings of the producer
    #[arg(long, value_name = "FILE", visible_alias = "producer.config")]
    command_config: Option<PathBuf>,
    /// Wait for each record's acknowledgement before the next is read
    #[arg(long)]
    sync: bool,
    /// Compress batches: none, gzip, snappy, lz4 or zstd (gzip without a value)
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// When a batch is full, in bytes
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<usize>,
    /// The same, under Kafka's other name
    #[arg(long, value_name = "BYTES", hide = true)]
    max_partition_memory_bytes: Option<usize>,
    /// How often a batch is sent again (default: until delivery.timeout.ms)
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<u32>,
    /// How long to wait before that
    #[arg(long, value_name = "MS")]
    retry_backoff_ms: Option<u64>,
    /// How long a batch may wait for more records, in milliseconds (default: 1000)
    #[arg(long, value_name = "MS")]
    timeout: Option<u64>,
    /// When a record counts as sent: 0, 1 or all (default: all)
    #[arg(long, value_name = "ACKS", allow_hyphen_values = true)]
    request_required_acks: Option<String>,
    /// How long a request may take (default: 1500)
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<u64>,
    /// After how long metadata is asked for again
    #[arg(long, value_name = "MS")]
    metadata_expiry_ms: Option<u64>,
    /// How long sending may wait for metadata and memory
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<u64>,
    /// How many bytes may wait for their acknowledgement
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<u64>,
    /// Accepted as in Kafka; sockets size themselves
    #[arg(long, value_name = "BYTES", hide = true)]
    socket_buffer_size: Option<u64>,
}

/// Accepts only `LineMessageReader`. Kafka loads other readers from the user's jars.
fn line_reader_class(class: &str) -> Result<String, String> {
    match class.rsplit('.').next() {
        Some("LineMessageReader" | "ConsoleProducer$LineMessageReader") => Ok(class.to_owned()),
        _ => Err("a class for the JVM cannot be loaded here; there is only \
                  org.apache.kafka.tools.LineMessageReader"
            .to_owned()),
    }
}

/// Warns if the input begins like a file in another encoding. It is sent unchanged all the same,
/// because it may not be meant as text.
fn doubt_about(first_line: &[u8]) -> Option<&'static str> {
    match first_line {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some(
            "the input begins as UTF-16 and is sent byte for byte, also its zeros: for text, pipe it \
             through 'iconv -f UTF-16 -t UTF-8' first",
        ),
        [0xef, 0xbb, 0xbf, ..] => Some(
            "the input begins with a byte-order mark, which is now part of the first record: to leave it \
             out, pipe the file through 'tail -c +4' first",
        ),
        _ => None,
    }
}

impl ConsoleProducerArgs {
    /// The producer's settings. Flags override `--command-property`, which overrides the file,
    /// which overrides this tool's defaults.
    fn properties(&self) -> anyhow::Result<Properties> {
        let mut properties = Properties::from_file_and_pairs(
            self.command_config.as_deref(),
            &self.command_property,
        )?;
        let batch_size = self.max_partition_memory_bytes.or(self.batch_size);
        let text = |value: Option<u64>| value.map(|value| value.to_string());
        let flags = [
            ("compression.type", self.compression_codec.clone()),
            ("batch.size", batch_size.map(|size| size.to_string())),
            ("retries", self.message_send_max_retries.map(|count| count.to_string())),
            ("retry.backoff.ms", text(self.retry_backoff_ms)),
            ("linger.ms", text(self.timeout)),
            ("acks", self.request_required_acks.clone()),
            ("request.timeout.ms", text(self.request_timeout_ms)),
            ("metadata.max.age.ms", text(self.metadata_expiry_ms)),
            ("max.block.ms", text(self.max_block_ms)),
            ("buffer.memory", text(self.max_memory_bytes)),
        ];
        for (key, value) in flags {
            if let Some(value) = value {
                properties.set(key, &value);
            }
        }
        properties.set_default("linger.ms", "1000");
        properties.set_default("request.timeout.ms", "1500");
        Ok(properties)
    }
}

pub(super) async fn run(args: ConsoleProducerArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let reading =
        Properties::from_file_and_pairs(args.reader_config.as_deref(), &args.reader_property)?;
    let (reader, unknown) = LineReader::new(&reading)?;
    for key in unknown {
        eprintln!("WARN The reader has no property '{key}'.");
    }
    let properties = args.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "console-producer", &properties)?;
    let producer_options = ProducerOptions::from_properties(&properties)?;
    let (max_block, most_bytes) =
        (producer_options.max_block, producer_options.max_request_size_bytes);
    let cluster = connect(options).await?;

    let reading = ConsumerOptions::from_properties(&Properties::default())?;
    let notation = args.json_encoding.map_or(Notation::Either, Notation::from);
    let encoder = async |part, schema: Option<String>| match schema {
        Some(schema) => Encoder::find(&cluster, &reading, (&args.topic, part), &schema, notation)
            .await
            .map(Some),
        None => Ok(None),
    };
    let key_encoder = encoder("key", args.key_schema).await?;
    let value_encoder = encoder("value", args.value_schema).await?;
    let progress = Arc::new(Progress::new(cluster.clock().clone()));
    let sink_progress = progress.clone();
    let producer = Producer::new(
        cluster.clone(),
        producer_options,
        Box::new(move |delivery| sink_progress.delivered(&delivery)),
    );
    let topic = TopicName::new(&args.topic);
    let sending = Sending { reader, key_encoder, value_encoder, is_sync: args.sync, most_bytes };
    let known = missing_topic::find(&cluster, &topic, true, max_block);
    let outcome = sending.send_lines(producer, &topic, known, &progress).await;
    progress.finish(&topic);
    outcome?;
    Ok(if progress.has_failures() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Sends the lines of stdin.
struct Sending {
    reader: LineReader,
    key_encoder: Option<Encoder>,
    value_encoder: Option<Encoder>,
    /// True if each record's acknowledgement is awaited before the next line is read.
    is_sync: bool,
    /// The longest record that may be sent.
    most_bytes: usize,
}

impl Sending {
    /// Encodes key and value, if they have schemas. Null stays null.
    fn encode(&self, line: Line, number: u64) -> anyhow::Result<Line> {
        let encode = |encoder: &Option<Encoder>, field: Option<Bytes>| match (encoder, field) {
            (Some(encoder), Some(field)) => encoder.encode(&field, number).map(Some),
            (_, field) => Ok(field),
        };
        let key = encode(&self.key_encoder, line.key)?;
        Ok(Line { key, value: encode(&self.value_encoder, line.value)?, ..line })
    }

    /// Reads and sends lines, then waits for the acknowledgements. Lines before a malformed one are
    /// still sent. The first line waits for `known`, the check that the topic exists.
    async fn send_lines(
        &self,
        mut producer: Producer,
        topic: &TopicName,
        known: impl Future<Output = Result<TopicMetadata, ClientFailure>>,
        progress: &Progress,
    ) -> anyhow::Result<()> {
        let mut interrupt = signal(SignalKind::interrupt()).context("cannot listen for SIGINT")?;
        let is_terminal = std::io::stdin().is_terminal();
        let mut input = BufReader::with_capacity(READ_AHEAD_BYTES, tokio::io::stdin());
        let mut known = Some(known);
        let mut number = 0;
        let outcome = loop {
            number += 1;
            if is_terminal {
                print!(">");
                output::stdout().flush()?;
            }
            let line = tokio::select! {
                line = next_line(&mut input, self.most_bytes + SEPARATORS_BYTES) => line,
                _ = interrupt.recv() => break Ok(()),
            };
            let line = match line {
                Ok(Some(line)) => line,
                Ok(None) => break Ok(()),
                Err(error) => break Err(anyhow::Error::new(error).context("cannot read stdin")),
            };
            let Input::Line(mut line) = line else {
                let most = self.most_bytes;
                progress
                    .failed(number, &format!("it is longer than max.request.size ({most} bytes)"));
                continue;
            };
            progress.read(&line);
            // Without a schema these bytes are sent, as by Kafka's tool.
            if self.value_encoder.is_some() {
                if let Some(rest) = line.strip_prefix("\u{feff}".as_bytes()).filter(|_| number == 1)
                {
                    line = line.slice_ref(rest);
                }
                if line.trim_ascii().is_empty() {
                    continue;
                }
            }
            if let Some(doubt) = doubt_about(&line).filter(|_| number == 1) {
                eprintln!("WARN {doubt}");
            }
            let read = self.reader.read(&line, number);
            let Line { key, value, headers } = match read.and_then(|it| self.encode(it, number)) {
                Ok(record) => record,
                Err(error) => break Err(error),
            };
            if let Some(known) = known.take() {
                let known = tokio::select! {
                    known = known => known,
                    _ = interrupt.recv() => break Ok(()),
                };
                if let Err(failure) = known {
                    progress.failed(number, &failure);
                    break Ok(());
                }
            }
            let record =
                ProducerRecord { key, value, headers, token: number, ..ProducerRecord::default() };
            if let Err(failure) = producer.send(topic, record).await {
                progress.failed(number, &failure);
                // A failure without an error code means that the topic is missing or memory is
                // full: further lines would fail too.
                if failure.code().is_none() {
                    break Ok(());
                }
            }
            if self.is_sync {
                producer.flush().await;
            }
        };
        producer.close().await;
        outcome
    }
}

/// One line of stdin.
#[derive(Debug, PartialEq, Eq)]
enum Input {
    /// Without its end, which may be `\n` or `\r\n`.
    Line(Bytes),
    /// A line that is too long to send. It is discarded while reading, because input without line
    /// breaks may be endless.
    TooLong,
}

/// Reads the next line, of at most `most_bytes`.
async fn next_line(
    input: &mut (impl AsyncBufRead + Unpin),
    most_bytes: usize,
) -> std::io::Result<Option<Input>> {
    let mut line = Vec::new();
    let limit = u64::try_from(most_bytes).unwrap_or(u64::MAX);
    if (&mut *input).take(limit).read_until(b'\n', &mut line).await? == 0 {
        return Ok(None);
    }
    if line.last() == Some(&b'\n') {
        line.pop();
        if line.last() == Some(&b'\r') {
            line.pop();
        }
    } else if line.len() >= most_bytes {
        while !line.ends_with(b"\n") {
            line.clear();
            if (&mut *input).take(limit).read_until(b'\n', &mut line).await? == 0 {
                break;
            }
        }
        return Ok(Some(Input::TooLong));
    }
    Ok(Some(Input::Line(BytesMut::from(line.as_slice()).freeze())))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        args: ConsoleProducerArgs,
    }

    fn properties(line: &str) -> Properties {
        let words = ["x", "--topic", "t"].into_iter().chain(line.split_whitespace());
        Only::try_parse_from(words).unwrap().args.properties().unwrap()
    }

    #[test]
    fn flags_override_producer_properties_which_override_defaults() {
        for (line, key, value) in [
            ("", "linger.ms", "1000"),
            ("--producer-property linger.ms=5", "linger.ms", "5"),
            ("--producer-property linger.ms=5 --timeout 7", "linger.ms", "7"),
            ("--compression-codec --sync", "compression.type", "gzip"),
            ("--compression-codec zstd", "compression.type", "zstd"),
            ("--request-required-acks -1", "acks", "-1"),
            ("--batch-size 1 --max-partition-memory-bytes 2", "batch.size", "2"),
        ] {
            assert_eq!(properties(line).get(key), Some(value), "{line}");
        }
    }

    #[tokio::test]
    async fn lines_end_at_lf_or_crlf_and_overlong_ones_are_reported() {
        for (mut input, lines) in [
            (&b"a\nb\r\n\nlast"[..], vec![Some("a"), Some("b"), Some(""), Some("last")]),
            (b"123456789\n12345678\nc\n", vec![None, None, Some("c")]),
            (b"1234567\n12345678", vec![Some("1234567"), None]),
            (b"a\n12345678901234567890", vec![Some("a"), None]),
            (b"", vec![]),
        ] {
            let mut read = Vec::new();
            while let Some(line) = next_line(&mut input, 8).await.unwrap() {
                read.push(line);
            }
            let line = |line: Option<&'static str>| {
                line.map_or(Input::TooLong, |it| Input::Line(it.into()))
            };
            assert_eq!(read, lines.into_iter().map(line).collect::<Vec<_>>());
        }
    }

    #[test]
    fn byte_order_mark_or_utf16_input_gives_a_warning() {
        for (first, says) in [
            (&b"plain"[..], None),
            (b"", None),
            (b"K\xf6ln", None),
            (b"\xef\xbb\xbfa", Some("byte-order mark")),
            (b"\xff\xfea\0", Some("UTF-16")),
            (b"\xfe\xff\0a", Some("UTF-16")),
        ] {
            let doubt = doubt_about(first);
            assert_eq!(doubt.is_some(), says.is_some(), "{first:?}");
            assert!(doubt.unwrap_or_default().contains(says.unwrap_or_default()), "{first:?}");
        }
    }

    #[test]
    fn only_line_message_reader_class_is_accepted() {
        for (class, is_there) in [
            ("org.apache.kafka.tools.LineMessageReader", true),
            ("kafka.tools.ConsoleProducer$LineMessageReader", true),
            ("com.example.MyReader", false),
        ] {
            assert_eq!(line_reader_class(class).is_ok(), is_there, "{class}");
        }
    }
}
