//! `console-consumer`: `kafka-console-consumer.sh` by its flags and its output.
//!
//! With a group it joins as a member and shares the topics with the other members. Without one it
//! reads all partitions. (Kafka's tool then makes up a group of its own, which nobody sees.)
//!
//! - [`printer`]: prints records, by the flags that both console consumers have
//! - [`formatter`]: the form of a record; [`deserializer`]: converts their bytes to text
//! - [`group`]: the consumer group that the flags and properties name
//! - [`source`]: reads the records, from assigned partitions or as a member of a group

mod deserializer;
mod formatter;
pub(crate) mod group;
pub(crate) mod printer;
pub(crate) mod source;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{ArgGroup, Args};
use tokio::signal::unix::{SignalKind, signal};

use crate::connection::{ConnectionArgs, connect, warn_of_unknown};
use ottla_client::ClusterOptions;
use ottla_client::consumer::Start;
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;
use ottla_types::{Offset, PartitionId};
use printer::{FormatterArgs, Printer};
use source::{Source, Wanted};

/// Print the records of a topic
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("topics").required(true).args(["topic", "include"]))]
pub struct ConsoleConsumerArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// The topic to read
    #[arg(long)]
    topic: Option<String>,
    /// A regular expression for the topics to read
    #[arg(long, value_name = "REGEX", alias = "whitelist")]
    include: Option<String>,
    /// Read only this partition; from its end, unless --offset says otherwise
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
    /// Where to begin in --partition: a number, 'earliest' or 'latest'
    #[arg(long, requires = "partition", allow_hyphen_values = true, value_parser = parse_offset)]
    offset: Option<Start>,
    /// Begin with the first record there is, not with the next one that comes; a group goes on from
    /// its committed offsets
    #[arg(long, conflicts_with = "offset")]
    from_beginning: bool,
    /// Stop after so many records
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// Stop when no record has come for so long
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    timeout_ms: Option<i64>,
    #[command(flatten)]
    formatting: FormatterArgs,
    /// Print only what is committed, with read_committed
    #[arg(long, value_name = "LEVEL", default_value = "read_uncommitted")]
    isolation_level: String,
    /// A setting of the consumer
    #[arg(long, value_name = "KEY=VALUE", visible_alias = "consumer-property")]
    command_property: Vec<String>,
    /// A properties file with settings of the consumer
    #[arg(long, value_name = "FILE", visible_alias = "consumer.config")]
    command_config: Option<PathBuf>,
    /// Go on when a record cannot be printed
    #[arg(long)]
    skip_message_on_error: bool,
    /// Print 'shutdown_complete' at the end, as Kafka's system tests want it
    #[arg(long)]
    enable_systest_events: bool,
    /// Read as a member of this consumer group, and share the partitions with its other members
    #[arg(long, value_name = "GROUP", conflicts_with = "partition")]
    group: Option<String>,
}

fn parse_offset(text: &str) -> Result<Start, String> {
    match text.to_ascii_lowercase().as_str() {
        "earliest" => Ok(Start::Earliest),
        "latest" => Ok(Start::Latest),
        number => match number.parse() {
            Ok(offset) if offset >= 0 => Ok(Start::At(Offset(offset))),
            Ok(_) | Err(_) => Err(format!(
                "The provided offset value '{text}' is incorrect. Valid values are 'earliest', \
                 'latest', or a non-negative long."
            )),
        },
    }
}

/// Prints records until a limit, a timeout, a signal or the end of the reader of stdout.
pub(super) async fn run(args: ConsoleConsumerArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let printer = Printer::new(&args.formatting)?;
    let properties = args.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-console-consumer", &properties)?;
    let consumer_options = ConsumerOptions::from_properties(&properties)?;
    let group = args.group_options(&properties)?;
    let wanted = args.wanted(&properties, options.api_timeout);

    let cluster = connect(options).await?;
    let printer = printer.with_schemas_of(&cluster)?;
    let mut source = Source::open(cluster, consumer_options, group, &wanted).await?;
    let mut count = 0;
    let outcome = args.print(&mut source, printer, &mut count).await;
    source.close().await;
    eprintln!("Processed a total of {count} messages");
    if args.enable_systest_events {
        println!("shutdown_complete");
    }
    outcome.map(|()| ExitCode::SUCCESS)
}

impl ConsoleConsumerArgs {
    fn properties(&self) -> anyhow::Result<Properties> {
        let mut properties = Properties::from_file_and_pairs(
            self.command_config.as_deref(),
            &self.command_property,
        )?;
        properties.set_default("isolation.level", &self.isolation_level);
        if self.isolation_level != "read_uncommitted" {
            properties.set("isolation.level", &self.isolation_level);
        }
        let reset = if self.from_beginning { "earliest" } else { "latest" };
        if self.from_beginning && properties.get("auto.offset.reset").is_some_and(|to| to != reset)
        {
            bail!("--from-beginning contradicts the setting auto.offset.reset");
        }
        properties.set_default("auto.offset.reset", reset);
        Ok(properties)
    }

    fn wanted(&self, properties: &Properties, api_timeout: Duration) -> Wanted {
        // With --partition only the flags count, not `auto.offset.reset`.
        let is_reset_to_start = self.partition.is_none()
            && properties.get("auto.offset.reset").is_some_and(|to| to.trim() == "earliest");
        Wanted {
            topic: self.topic.clone(),
            include: self.include.clone(),
            partition: self.partition.map(PartitionId),
            start: match self.offset {
                Some(start) => start,
                None if self.from_beginning || is_reset_to_start => Start::Earliest,
                None => Start::Latest,
            },
            may_create: properties.is_true("allow.auto.create.topics", true),
            patience: self.patience().map_or(api_timeout, |patience| patience.min(api_timeout)),
        }
    }

    /// The longest wait for a record; none: no limit.
    fn patience(&self) -> Option<Duration> {
        self.timeout_ms.and_then(|timeout| u64::try_from(timeout).ok()).map(Duration::from_millis)
    }

    async fn print(
        &self,
        source: &mut Source,
        mut printer: Printer,
        count: &mut i64,
    ) -> anyhow::Result<()> {
        let limit = self.max_messages.filter(|limit| *limit >= 0).unwrap_or(i64::MAX);
        let mut interrupt = signal(SignalKind::interrupt()).context("cannot listen for SIGINT")?;
        let mut terminate = signal(SignalKind::terminate()).context("cannot listen for SIGTERM")?;
        while *count < limit {
            let patience = async {
                match self.patience() {
                    Some(patience) => tokio::time::sleep(patience).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                _ = interrupt.recv() => return Ok(()),
                _ = terminate.recv() => return Ok(()),
                filled = source.fill() => filled?,
                () = patience => {
                    eprintln!("WARN no record has come for {} ms", self.timeout_ms.unwrap_or(0));
                    return Ok(());
                }
            }
            while *count < limit
                && let Some(record) = source.take_ready()
            {
                *count += 1;
                if let Err(what) = printer.print(record, None).await? {
                    if !self.skip_message_on_error {
                        printer.flush()?;
                        bail!("{what}; --skip-message-on-error goes on with the next one");
                    }
                    eprintln!("Error: {what}");
                }
            }
            printer.flush()?;
            source.settle();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn offset_flag_accepts_numbers_earliest_and_latest() {
        for (text, start) in [
            ("earliest", Some(Start::Earliest)),
            ("Latest", Some(Start::Latest)),
            ("42", Some(Start::At(Offset(42)))),
            ("-1", None),
            ("first", None),
        ] {
            assert_eq!(parse_offset(text).ok(), start, "{text}");
        }
    }
}
