//! `consumer-perf-test`: `kafka-consumer-perf-test.sh` by its flags and its output. Without a group
//! it reads all partitions itself; the rebalance time in Kafka's output is then the time until all
//! positions are known.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgGroup, Args};

use crate::connection::{ConnectionArgs, connect, warn_of_unknown};
use crate::console_consumer::source::{Source, Wanted};
use crate::date_format::DateFormat;
use crate::perf::{
    Consumed, consumer_header, consumer_line, consumer_progress_line, metrics_table,
};
use ottla_client::ClusterOptions;
use ottla_client::consumer::Start;
use ottla_client::consumer::group::GroupOptions;
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;
use ottla_types::Clock;

/// Measure how fast records can be read
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("topics").required(true).args(["topic", "include"]))]
pub struct ConsumerPerfArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// The topic to read
    #[arg(long)]
    topic: Option<String>,
    /// A regular expression for the topics to read
    #[arg(long, value_name = "REGEX")]
    include: Option<String>,
    /// How many records to read
    #[arg(long, value_name = "COUNT", visible_alias = "messages")]
    num_records: u64,
    /// Read as a member of this consumer group, from its committed offsets (default: all partitions)
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// How many bytes of a partition to ask for at a time
    #[arg(long, value_name = "BYTES")]
    fetch_size: Option<u64>,
    /// Begin with the next record that comes, not with the first there is
    #[arg(long)]
    from_latest: bool,
    /// Give up when no record has come for so long
    #[arg(long, value_name = "MS", num_args = 0..=1, default_value_t = 10_000, default_missing_value = "10000")]
    timeout: u64,
    /// How often --show-detailed-stats prints
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// Print what was read in each interval
    #[arg(long)]
    show_detailed_stats: bool,
    /// Do not print the names of the columns
    #[arg(long)]
    hide_header: bool,
    /// Print metrics at the end
    #[arg(long)]
    print_metrics: bool,
    /// How times are printed, in UTC: y, M, d, H, h, m, s and S as in Java's SimpleDateFormat
    #[arg(long, value_name = "PATTERN", default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: DateFormat,
    /// A setting of the consumer
    #[arg(long, value_name = "KEY=VALUE")]
    command_property: Vec<String>,
    /// A properties file with settings of the consumer
    #[arg(long, value_name = "FILE", visible_alias = "consumer.config")]
    command_config: Option<PathBuf>,
    /// Accepted as in Kafka; sockets size themselves
    #[arg(long, value_name = "BYTES", hide = true)]
    socket_buffer_size: Option<u64>,
    /// Accepted as in old commands; it has no effect in Kafka either
    #[arg(long, value_name = "COUNT", hide = true)]
    threads: Option<u64>,
}

/// Reads the records and prints the statistics.
pub(super) async fn run(args: ConsumerPerfArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let properties = args.properties()?;
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "perf-consumer-client", &properties)?;
    let client_id = options.client_id.clone();
    let consumer_options = ConsumerOptions::from_properties(&properties)?;
    let group = args.group.as_deref().or_else(|| properties.get("group.id"));
    let group = group.map(|group| GroupOptions::from_properties(group, &properties)).transpose()?;
    if !args.hide_header {
        println!("{}", consumer_header(args.show_detailed_stats));
    }
    let wanted = args.wanted(options.api_timeout);
    let cluster = connect(options).await?;
    let clock = cluster.clock().clone();

    let (started, start) = (clock.monotonic(), clock.wall());
    let mut source = Source::open(cluster, consumer_options, group, &wanted).await?;
    let patience = Duration::from_millis(args.timeout);
    if let Ok(joined) = tokio::time::timeout(patience, source.joined()).await {
        joined?;
    }
    let joined_after = clock.monotonic().since(started);
    let total = args.consume(&mut source, clock.as_ref(), joined_after).await?;
    let end = clock.wall();
    source.close().await;
    if total.records < args.num_records {
        println!(
            "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) \
             exceeded. You can use the --timeout option to increase the timeout.",
            args.timeout
        );
    }
    if !args.show_detailed_stats {
        println!("{}", consumer_line(start, end, joined_after, total, &args.date_format));
    }
    if args.print_metrics {
        let metrics = total.metrics(clock.monotonic().since(started));
        println!("{}", metrics_table("consumer-fetch-manager-metrics", &client_id, &metrics));
    }
    Ok(ExitCode::SUCCESS)
}

impl ConsumerPerfArgs {
    fn properties(&self) -> anyhow::Result<Properties> {
        let mut properties = Properties::from_file_and_pairs(
            self.command_config.as_deref(),
            &self.command_property,
        )?;
        warn_of_unknown(&properties);
        if let Some(size) = self.fetch_size {
            properties.set("max.partition.fetch.bytes", &size.to_string());
        }
        properties.set("auto.offset.reset", if self.from_latest { "latest" } else { "earliest" });
        properties.set_default("check.crcs", "false");
        Ok(properties)
    }

    fn wanted(&self, patience: Duration) -> Wanted {
        Wanted {
            topic: self.topic.clone(),
            include: self.include.clone(),
            partition: None,
            start: if self.from_latest { Start::Latest } else { Start::Earliest },
            may_create: false,
            patience,
        }
    }

    /// Reads until there are enough records, or none have come for the timeout.
    async fn consume(
        &self,
        source: &mut Source,
        clock: &dyn Clock,
        mut joined_after: Duration,
    ) -> anyhow::Result<Consumed> {
        let patience = Duration::from_millis(self.timeout);
        let interval = Duration::from_millis(self.reporting_interval);
        let mut total = Consumed::default();
        let (mut reported, mut before) = (clock.monotonic(), total);
        while total.records < self.num_records {
            match tokio::time::timeout(patience, source.fill()).await {
                Ok(filled) => filled?,
                Err(_) => break,
            }
            while let Some(record) = source.take_ready() {
                let length = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len) as u64;
                total.records += 1;
                total.bytes += length(record.key.as_deref()) + length(record.value.as_deref());
            }
            source.settle();
            let now = clock.monotonic();
            let elapsed = now.since(reported);
            if elapsed >= interval {
                if self.show_detailed_stats {
                    let wall = clock.wall();
                    let format = &self.date_format;
                    println!(
                        "{}",
                        consumer_progress_line(wall, elapsed, joined_after, total, before, format)
                    );
                }
                joined_after = Duration::ZERO;
                (reported, before) = (now, total);
            }
        }
        Ok(total)
    }
}
