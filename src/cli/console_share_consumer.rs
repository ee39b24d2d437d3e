//! `console-share-consumer`: `kafka-console-share-consumer.sh` by its flags and its output.
//!
//! A record is acknowledged only once it is written to stdout. With `--max-messages` no more records are
//! acquired than are printed, so no other one counts a delivery.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use tokio::signal::unix::{SignalKind, signal};

use crate::connection::{ConnectionArgs, connect};
use crate::console_consumer::group::named_group;
use crate::console_consumer::printer::{FormatterArgs, Printer};
use crate::missing_topic;
use ottla_client::ClusterOptions;
use ottla_client::options::{ConsumerOptions, unknown_keys};
use ottla_client::properties::Properties;
use ottla_client::shares::consumer::{
    Acknowledgement, AcquireMode, Delivery, ShareConsumer, ShareOptions,
};
use ottla_types::TopicName;
use ottla_types::random::SystemRandom;
use ottla_types::text::{printable, shell_option};

/// Kafka's name for the group and for the client, if the user gives none.
const DEFAULT_NAME: &str = "console-share-consumer";
/// After a poll of this length without records, the user is told of trouble.
const POLL_WAIT: Duration = Duration::from_secs(5);
/// The settings that only share consumers have. Kafka's tool, too, always acknowledges explicitly.
const OWN_SETTINGS: [&str; 3] =
    ["max.poll.records", "share.acknowledgement.mode", "share.acquire.mode"];
/// The settings that Kafka refuses in a share consumer, each with the group's config in its place.
const REFUSED_SETTINGS: [(&str, Option<&str>); 10] = [
    ("auto.offset.reset", Some("share.auto.offset.reset")),
    ("enable.auto.commit", None),
    ("group.instance.id", None),
    ("group.protocol", None),
    ("group.remote.assignor", None),
    ("heartbeat.interval.ms", Some("share.heartbeat.interval.ms")),
    ("interceptor.classes", None),
    ("isolation.level", Some("share.isolation.level")),
    ("partition.assignment.strategy", None),
    ("session.timeout.ms", Some("share.session.timeout.ms")),
];

/// Print the records of a topic as a member of a share group, and acknowledge each
#[derive(Debug, Clone, Args)]
#[command(after_help = "A new group begins with the next record that comes, unless its config \
                        share.auto.offset.reset says otherwise.")]
pub struct ConsoleShareConsumerArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// The topic to read
    #[arg(long)]
    topic: String,
    /// The share group (default: console-share-consumer)
    #[arg(long)]
    group: Option<String>,
    /// Stop after so many records
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// Stop when no record has come for so long
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    timeout_ms: Option<i64>,
    /// Reject the records instead of accepting them: they become dead letters, if the group keeps any
    #[arg(long, conflicts_with = "release")]
    reject: bool,
    /// Release the records instead of accepting them: they are delivered again
    #[arg(long)]
    release: bool,
    /// Reject a record that cannot be printed, and go on
    #[arg(long)]
    reject_message_on_error: bool,
    #[command(flatten)]
    formatting: FormatterArgs,
    /// A setting of the consumer, such as max.poll.records or share.acquire.mode
    #[arg(long, value_name = "KEY=VALUE", visible_alias = "consumer-property")]
    command_property: Vec<String>,
    /// A properties file with settings of the consumer
    #[arg(long, value_name = "FILE", visible_alias = "consumer-config")]
    command_config: Option<PathBuf>,
    /// Print 'shutdown_complete' at the end, as Kafka's system tests want it
    #[arg(long)]
    enable_systest_events: bool,
}

/// Prints records until a limit, a timeout, a signal or the end of the reader of stdout.
pub(super) async fn run(args: ConsoleShareConsumerArgs) -> anyhow::Result<ExitCode> {
    let printer = Printer::new(&args.formatting)?;
    let properties =
        Properties::from_file_and_pairs(args.command_config.as_deref(), &args.command_property)?;
    let (options, max_poll_records) = args.share_options(&properties)?;
    for line in unknown_keys(&properties) {
        if !OWN_SETTINGS.iter().any(|key| line.contains(&format!("'{key}'"))) {
            eprintln!("WARN {line}");
        }
    }
    let servers = args.connection.servers(&properties)?;
    let cluster =
        connect(ClusterOptions::from_properties(&servers, DEFAULT_NAME, &properties)?).await?;
    let printer = printer.with_schemas_of(&cluster)?;
    let may_create = properties.is_true("allow.auto.create.topics", true);
    let patience = args.patience().min(cluster.options().api_timeout);
    missing_topic::find(&cluster, &TopicName::new(&args.topic), may_create, patience).await?;

    let consumer = ShareConsumer::start(cluster, options, &SystemRandom);
    let mut count = 0;
    let outcome = args.print(&consumer, printer, max_poll_records, &mut count).await;
    consumer.close().await;
    eprintln!("Processed a total of {count} messages");
    if args.enable_systest_events {
        println!("shutdown_complete");
    }
    outcome.map(|()| ExitCode::SUCCESS)
}

impl ConsoleShareConsumerArgs {
    /// Also returns the most records of a poll.
    fn share_options(&self, properties: &Properties) -> anyhow::Result<(ShareOptions, usize)> {
        let file = self.command_config.as_deref();
        let group = named_group(self.group.as_deref(), &self.command_property, file)?;
        let group = group.as_deref().unwrap_or(DEFAULT_NAME);
        for (key, instead) in REFUSED_SETTINGS {
            let Some(value) = properties.get(key) else { continue };
            let mend = instead.map(|it| {
                format!(
                    "; use 'ottla configs --alter {} --add-config {it}={value}'",
                    shell_option("--group", group)
                )
            });
            bail!("[{key}] cannot be set when using a share group{}", mend.unwrap_or_default());
        }
        let max_poll_records = properties.parse("max.poll.records", 500_usize)?;
        if max_poll_records == 0 {
            bail!("Invalid value 0 for configuration max.poll.records: Value must be at least 1");
        }
        let acquire_mode =
            AcquireMode::from_properties(properties)?.unwrap_or(match self.limit() {
                usize::MAX => AcquireMode::BatchOptimized,
                _ => AcquireMode::RecordLimit,
            });
        let consumer = ConsumerOptions::from_properties(properties)?;
        let options = ShareOptions::new(group, [TopicName::new(&self.topic)], consumer);
        Ok((ShareOptions { acquire_mode, ..options }, max_poll_records))
    }

    fn limit(&self) -> usize {
        self.max_messages.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
    }

    /// The longest wait for a record.
    fn patience(&self) -> Duration {
        let timeout_ms = self.timeout_ms.and_then(|timeout| u64::try_from(timeout).ok());
        timeout_ms.map_or(Duration::MAX, Duration::from_millis)
    }

    async fn print(
        &self,
        consumer: &ShareConsumer,
        mut printer: Printer,
        max_poll_records: usize,
        count: &mut usize,
    ) -> anyhow::Result<()> {
        let mut interrupt = signal(SignalKind::interrupt()).context("cannot listen for SIGINT")?;
        let mut terminate = signal(SignalKind::terminate()).context("cannot listen for SIGTERM")?;
        while *count < self.limit() {
            let wanted = max_poll_records.min(self.limit() - *count);
            let deliveries = tokio::select! {
                biased;
                _ = interrupt.recv() => return Ok(()),
                _ = terminate.recv() => return Ok(()),
                deliveries = receive(consumer, wanted, self.patience()) => deliveries?,
            };
            if deliveries.is_empty() {
                eprintln!("WARN no record has come for {} ms", self.patience().as_millis());
                break;
            }
            self.process(consumer, &mut printer, deliveries, count).await?;
        }
        Ok(())
    }

    /// Prints records and acknowledges them, up to the first that fails.
    async fn process(
        &self,
        consumer: &ShareConsumer,
        printer: &mut Printer,
        deliveries: Vec<Delivery>,
        count: &mut usize,
    ) -> anyhow::Result<()> {
        let (mut acknowledgements, mut failure) = (Vec::new(), None);
        let mut deliveries = deliveries.into_iter();
        for delivery in deliveries.by_ref() {
            *count += 1;
            let (partition, offset) = (delivery.partition(), delivery.record.offset);
            let printed = printer.print(delivery.record, Some(delivery.delivery_count)).await?;
            let acknowledgement = match printed {
                Ok(()) if self.reject => Acknowledgement::Reject,
                Ok(()) if self.release => Acknowledgement::Release,
                Ok(()) => Acknowledgement::Accept,
                Err(what) if self.reject_message_on_error => {
                    eprintln!("Error: {what}; it is rejected");
                    Acknowledgement::Reject
                }
                Err(what) => {
                    failure =
                        Some(anyhow!("{what}; --reject-message-on-error rejects it and goes on"));
                    break;
                }
            };
            acknowledgements.push((partition, offset, acknowledgement));
        }
        let unprinted = deliveries.map(|it| (it.partition(), it.record.offset)).collect();
        consumer.release_undelivered(unprinted).await;
        printer.flush()?;
        for (partition, outcome) in consumer.commit(acknowledgements).await {
            if let Err(failure) = outcome {
                let reason = failure.to_string();
                eprintln!("WARN records of {partition} may come again: {}", printable(&reason));
            }
        }
        failure.map_or(Ok(()), Err)
    }
}

/// Waits for records, and says why if trouble keeps them away. Returns none after `patience`.
async fn receive(
    consumer: &ShareConsumer,
    wanted: usize,
    mut patience: Duration,
) -> anyhow::Result<Vec<Delivery>> {
    let mut reported = None;
    loop {
        let wait = patience.min(POLL_WAIT);
        let deliveries = consumer.poll(wanted, wait).await?;
        let trouble = consumer.trouble().filter(|_| deliveries.is_empty()).map(|it| it.to_string());
        if let Some(reason) = trouble.as_ref().filter(|_| trouble != reported) {
            eprintln!("WARN {}", printable(reason));
        }
        reported = trouble;
        patience -= wait;
        if !deliveries.is_empty() || patience.is_zero() {
            return Ok(deliveries);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        consumer: ConsoleShareConsumerArgs,
    }

    fn options(line: &str) -> anyhow::Result<String> {
        let words = ["share", "--topic", "t"].into_iter().chain(line.split_whitespace());
        let args = Only::try_parse_from(words)?.consumer;
        let (options, records) =
            args.share_options(&Properties::from_pairs(&args.command_property)?)?;
        Ok(format!("{} {:?} {records}", options.group_id, options.acquire_mode))
    }

    #[test]
    fn flags_and_settings_choose_the_group_and_the_acquire_mode() {
        for (line, expected) in [
            ("", "console-share-consumer BatchOptimized 500"),
            ("--group g --max-messages 3", "g RecordLimit 500"),
            ("--consumer-property group.id=g --max-messages -1 --reject", "g BatchOptimized 500"),
            ("--command-property share.acquire.mode=record_limit", "RecordLimit"),
            ("--command-property max.poll.records=7", "BatchOptimized 7"),
            ("--command-property max.poll.records=0", "at least 1"),
            ("--command-property share.acquire.mode=all", "batch_optimized or record_limit"),
            ("--group g --command-property group.id=h", "'g', 'h'"),
            ("--reject --release", "cannot be used with"),
            (
                "--group g --command-property auto.offset.reset=earliest",
                "--group g --add-config share.auto.offset.reset=earliest'",
            ),
        ] {
            let found = options(line).unwrap_or_else(|error| error.to_string());
            assert!(found.contains(expected), "{line}: {found}");
        }
    }
}
