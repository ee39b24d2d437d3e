//! `get-offsets`: `kafka-get-offsets.sh` by its flags and its output: the first or last offset of
//! partitions, or the offset for a time.

use std::collections::BTreeSet;
use std::io::{BufWriter, Write};
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::Args;
use serde_json::json;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, print_json};
use crate::topics::TopicFilter;
use ottla_client::log_offsets::LogPoint;
use ottla_client::{ClusterOptions, Metadata};
use ottla_metadata::topic_name::is_internal;
use ottla_types::{PartitionId, TimestampMs, TopicPartition};

/// Show the last offset of partitions, their first one, or that of a time
#[derive(Debug, Clone, Args)]
pub struct GetOffsetsArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Only the topics of this name; a regular expression (default: all)
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// Only these partitions: NUMBER,NUMBER
    #[arg(long, value_name = "NUMBERS")]
    partitions: Option<String>,
    /// Only these: TOPIC:NUMBER, TOPIC:FROM-BELOW, TOPIC:FROM-, TOPIC:-BELOW, with commas between them
    #[arg(long, value_name = "PATTERNS", conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Option<String>,
    /// Which offset: latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5),
    /// earliest-pending-upload (-6), or that of the first record since a time in milliseconds since 1970
    #[arg(long, value_name = "TIME", default_value = "latest", allow_hyphen_values = true, value_parser = parse_time)]
    time: LogPoint,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Leave internal topics out
    #[arg(long)]
    exclude_internal_topics: bool,
}

/// Prints `TOPIC:PARTITION:OFFSET` for each partition that has such an offset.
pub(super) async fn run(args: GetOffsetsArgs) -> anyhow::Result<ExitCode> {
    let rules = args.rules()?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-get-offsets", &properties)?;
    let cluster = connect(options).await?;
    let metadata = cluster.retry("the topics", || cluster.refresh(None, false)).await?;
    let wanted = matching(&metadata, &rules, args.exclude_internal_topics);
    if wanted.is_empty() {
        bail!(
            "Could not match any topic-partitions with the specified filters; \
             'ottla topics --describe' shows the partitions"
        );
    }
    let offsets = cluster.log_offsets(&wanted, args.time, false).await?;
    if args.json {
        let values = offsets.iter().map(
            |(it, offset)| json!({"topic": it.topic, "partition": it.partition, "offset": offset}),
        );
        print_json(&values.collect())?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut out = BufWriter::new(output::stdout());
    for (TopicPartition { topic, partition }, offset) in offsets {
        writeln!(out, "{topic}:{partition}:{offset}")?;
    }
    out.flush()?;
    Ok(ExitCode::SUCCESS)
}

fn matching(metadata: &Metadata, rules: &[Rule], no_internal: bool) -> BTreeSet<TopicPartition> {
    let topics = metadata.topics.iter().filter(|(name, _)| !(no_internal && is_internal(name)));
    let all = topics.flat_map(|(name, topic)| {
        topic.partitions.keys().map(|index| TopicPartition::new(name.as_str(), index.0))
    });
    all.filter(|one| rules.iter().any(|rule| rule.matches(one))).collect()
}

/// A selection of partitions, by topic and number.
#[derive(Debug, Clone)]
struct Rule {
    topics: TopicFilter,
    partitions: Partitions,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Partitions {
    /// From the first number up to, but not including, the second.
    Range(i32, i32),
    These(Vec<i32>),
}

impl Rule {
    fn matches(
        &self,
        TopicPartition { topic, partition: PartitionId(index) }: &TopicPartition,
    ) -> bool {
        let is_wanted = match &self.partitions {
            Partitions::Range(from, below) => (from..below).contains(&index),
            Partitions::These(these) => these.contains(index),
        };
        is_wanted && self.topics.matches(topic)
    }
}

impl GetOffsetsArgs {
    fn rules(&self) -> anyhow::Result<Vec<Rule>> {
        if let Some(patterns) = &self.topic_partitions {
            return patterns.split(',').map(rule).collect();
        }
        let partitions = match self.partitions.as_deref().filter(|text| !text.is_empty()) {
            None => Partitions::Range(0, i32::MAX),
            Some(text) => {
                let these: Result<_, _> =
                    text.split(',').map(|index| index.trim().parse()).collect();
                Partitions::These(these.with_context(|| {
                    format!(
                        "--partitions expects a comma separated list of numeric partition ids, but \
                         received: {text}"
                    )
                })?)
            }
        };
        let topics = TopicFilter::new(self.topic.as_deref().unwrap_or(".*"))?;
        Ok(vec![Rule { topics, partitions }])
    }
}

/// Parses `orders:0-3`. Both parts are optional.
fn rule(text: &str) -> anyhow::Result<Rule> {
    let (topics, partitions) = text.trim().split_once(':').unwrap_or((text.trim(), ""));
    let range = range(partitions).with_context(|| {
        format!(
            "Invalid rule specification: {text}; write TOPIC:0, TOPIC:0-3, TOPIC:5- or TOPIC:-3"
        )
    })?;
    let topics = TopicFilter::new(if topics.is_empty() { ".*" } else { topics })?;
    Ok(Rule { topics, partitions: range })
}

fn range(text: &str) -> Option<Partitions> {
    let bound = |text: &str, missing| match text {
        "" => Some(missing),
        text => text.parse::<u16>().ok().map(i32::from),
    };
    let (from, below) = match text.split_once('-') {
        Some((from, below)) => (bound(from, 0)?, bound(below, i32::MAX)?),
        None if text.is_empty() => (0, i32::MAX),
        None => {
            let index = bound(text, 0)?;
            (index, index + 1)
        }
    };
    Some(Partitions::Range(from, below))
}

fn parse_time(text: &str) -> Result<LogPoint, String> {
    match text {
        "latest" | "-1" => Ok(LogPoint::End),
        "earliest" | "-2" => Ok(LogPoint::Start),
        "max-timestamp" | "-3" => Ok(LogPoint::Youngest),
        "earliest-local" | "-4" => Ok(LogPoint::LocalStart),
        "latest-tiered" | "-5" => Ok(LogPoint::LastTiered),
        "earliest-pending-upload" | "-6" => Ok(LogPoint::PendingUpload),
        text => match text.parse() {
            Ok(time) if time >= 0 => Ok(LogPoint::At(TimestampMs(time))),
            _ => Err("write latest, earliest, max-timestamp, earliest-local, latest-tiered, \
                 earliest-pending-upload, or milliseconds since 1970"
                .to_owned()),
        },
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn topic_partitions_patterns_select_partitions() {
        let all: Vec<TopicPartition> = ["a", "ab", "b"]
            .iter()
            .flat_map(|topic| (0..4).map(|index| TopicPartition::new(*topic, index)))
            .collect();
        for (pattern, expected) in [
            ("a", "a-0 a-1 a-2 a-3"),
            ("a:2", "a-2"),
            ("a.*:1-3", "a-1 a-2 ab-1 ab-2"),
            ("b:2-", "b-2 b-3"),
            ("b:-1", "b-0"),
            (":3", "a-3 ab-3 b-3"),
            ("c", ""),
        ] {
            let rule = rule(pattern).unwrap();
            let found = all.iter().filter(|one| rule.matches(one)).map(ToString::to_string);
            assert_eq!(found.collect::<Vec<_>>().join(" "), expected, "{pattern}");
        }
        for wrong in ["a:x", "a:1-x", "a:1:2", "a:99999"] {
            let said = rule(wrong).unwrap_err().to_string();
            assert!(said.contains("Invalid rule specification"), "{said}");
        }
    }

    #[test]
    fn time_flag_accepts_names_and_timestamps() {
        for (text, expected) in [
            ("latest", Some(LogPoint::End)),
            ("-1", Some(LogPoint::End)),
            ("earliest", Some(LogPoint::Start)),
            ("-3", Some(LogPoint::Youngest)),
            ("1700000000000", Some(LogPoint::At(TimestampMs(1_700_000_000_000)))),
            ("earliest-local", Some(LogPoint::LocalStart)),
            ("-5", Some(LogPoint::LastTiered)),
            ("earliest-pending-upload", Some(LogPoint::PendingUpload)),
            ("-7", None),
            ("yesterday", None),
        ] {
            assert_eq!(parse_time(text).ok(), expected, "{text}");
        }
    }
}
