//! `--describe`: Kafka's three lines, the last of which is JSON, or a table.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use anyhow::bail;
use serde::Serialize;

use crate::output::{self, print_json};
use ottla_client::Cluster;
use ottla_protocol::messages::describe_log_dirs::DescribeLogDirsResult;
use ottla_types::{ErrorCode, NodeId};

/// Prints the contents of log directories. Without `brokers` it asks all brokers, without `topics`
/// it shows all topics.
pub(super) async fn run(
    cluster: &Cluster,
    brokers: Option<Vec<NodeId>>,
    topics: &[String],
    human_readable: bool,
    only_json: bool,
) -> anyhow::Result<ExitCode> {
    let live: BTreeSet<NodeId> = cluster.live_brokers().await?.into_keys().collect();
    let wanted = brokers.filter(|wanted| !wanted.is_empty());
    let wanted = wanted.map_or_else(|| live.clone(), |wanted| wanted.into_iter().collect());
    let missing: BTreeSet<NodeId> = wanted.difference(&live).copied().collect();
    if !missing.is_empty() {
        bail!(
            "The given brokers do not exist from --broker-list: {}. Current existent brokers: {}",
            ids(&missing),
            ids(&live)
        );
    }
    let mut out = output::stdout();
    if !human_readable && !only_json {
        writeln!(out, "Querying brokers for log directories information")?;
    }
    let mut described = BTreeMap::new();
    for &broker in &wanted {
        described.insert(broker, cluster.log_dirs(broker).await?);
    }
    if human_readable {
        write!(out, "{}", table(&described, topics))?;
    } else if only_json {
        print_json(&serde_json::to_value(document(&described, topics))?)?;
    } else {
        writeln!(out, "Received log directory information from brokers {}", ids(&wanted))?;
        writeln!(out, "{}", serde_json::to_string(&document(&described, topics))?)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn ids(brokers: &BTreeSet<NodeId>) -> String {
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Each broker's answer.
type LogDirsByBroker = BTreeMap<NodeId, Vec<DescribeLogDirsResult>>;

/// Kafka's JSON document.
#[derive(Debug, Serialize)]
struct Document {
    version: i32,
    brokers: Vec<Broker>,
}

#[derive(Debug, Serialize)]
struct Broker {
    broker: i32,
    #[serde(rename = "logDirs")]
    log_dirs: Vec<LogDir>,
}

#[derive(Debug, Serialize)]
struct LogDir {
    #[serde(rename = "logDir")]
    log_dir: String,
    error: Option<String>,
    /// Kafka's tool does not print it, so it is there only if it is true.
    #[serde(rename = "isCordoned", skip_serializing_if = "Option::is_none")]
    is_cordoned: Option<bool>,
    partitions: Vec<Replica>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Replica {
    partition: String,
    size: i64,
    offset_lag: i64,
    is_future: bool,
}

fn document(described: &LogDirsByBroker, topics: &[String]) -> Document {
    let log_dir = |result: &DescribeLogDirsResult| LogDir {
        log_dir: result.log_dir.to_string(),
        error: error(result.error_code),
        is_cordoned: result.is_cordoned.then_some(true),
        partitions: replicas(result, topics),
    };
    let brokers = described.iter().map(|(broker, results)| Broker {
        broker: broker.0,
        log_dirs: results.iter().map(log_dir).collect(),
    });
    Document { version: 1, brokers: brokers.collect() }
}

/// Storage errors are printed by the name of Kafka's exception.
fn error(code: i16) -> Option<String> {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => None,
        Some(ErrorCode::KafkaStorageError) => {
            Some("org.apache.kafka.common.errors.KafkaStorageException".to_owned())
        }
        Some(other) => Some(other.name().to_owned()),
        None => Some(format!("UNKNOWN_ERROR {code}")),
    }
}

fn replicas(result: &DescribeLogDirsResult, topics: &[String]) -> Vec<Replica> {
    let is_wanted = |name: &str| topics.is_empty() || topics.iter().any(|topic| topic == name);
    let topics = result.topics.iter().filter(|topic| is_wanted(&topic.name));
    let replicas = topics.flat_map(|topic| {
        topic.partitions.iter().map(|partition| Replica {
            partition: format!("{}-{}", topic.name, partition.partition_index),
            size: partition.partition_size,
            offset_lag: partition.offset_lag,
            is_future: partition.is_future_key,
        })
    });
    replicas.collect()
}

/// Formats a line for each directory with its free space, followed by a line for each replica.
fn table(described: &LogDirsByBroker, topics: &[String]) -> String {
    let mut text = String::new();
    for (broker, results) in described {
        for result in results {
            // Writing to a string cannot fail.
            let _ = write!(text, "Broker: {broker}\tLogDir: {}", result.log_dir);
            let _ = match error(result.error_code) {
                Some(_) => writeln!(text, "\tOFFLINE"),
                None => writeln!(
                    text,
                    "\tPartitions: {}\tUsable: {} of {}{}",
                    replicas(result, &[]).iter().filter(|replica| !replica.is_future).count(),
                    bytes(result.usable_bytes),
                    bytes(result.total_bytes),
                    if result.is_cordoned { "\tcordoned" } else { "" }
                ),
            };
            for replica in replicas(result, topics) {
                let _ = writeln!(
                    text,
                    "\tPartition: {}\tSize: {}\tOffsetLag: {}{}",
                    replica.partition,
                    bytes(replica.size),
                    replica.offset_lag,
                    if replica.is_future { "\tfuture" } else { "" }
                );
            }
        }
    }
    text
}

/// Formats a number of bytes in the largest unit that leaves it at 1 or above.
fn bytes(count: i64) -> String {
    const UNITS: [&str; 5] = ["KiB", "MiB", "GiB", "TiB", "PiB"];
    if count < 0 {
        return "unknown".to_owned();
    }
    if count < 1024 {
        return format!("{count} B");
    }
    // The loss of the last bits does not show: only one decimal is printed.
    let mut scaled = count as f64 / 1024.0;
    let mut units = UNITS.iter();
    let mut unit = units.next().unwrap_or(&"KiB");
    for next in units {
        if scaled < 1024.0 {
            break;
        }
        scaled /= 1024.0;
        unit = next;
    }
    format!("{scaled:.1} {unit}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_protocol::messages::describe_log_dirs::{
        DescribeLogDirsPartition, DescribeLogDirsTopic,
    };

    fn described() -> LogDirsByBroker {
        let log = |index, size, lag, future| DescribeLogDirsPartition {
            partition_index: index,
            partition_size: size,
            offset_lag: lag,
            is_future_key: future,
        };
        let one = DescribeLogDirsResult {
            log_dir: "/one".into(),
            topics: vec![
                DescribeLogDirsTopic { name: "t".into(), partitions: vec![log(0, 2048, 0, false)] },
                DescribeLogDirsTopic { name: "u".into(), partitions: vec![log(3, 5, 7, true)] },
            ],
            total_bytes: 10 << 30,
            usable_bytes: 3 << 29,
            ..Default::default()
        };
        let two =
            DescribeLogDirsResult { error_code: 56, log_dir: "/two".into(), ..Default::default() };
        BTreeMap::from([(NodeId(4), vec![one, two])])
    }

    #[test]
    fn log_dirs_json_matches_kafka() {
        let all = serde_json::to_string(&document(&described(), &[])).unwrap();
        assert_eq!(
            all,
            "{\"version\":1,\"brokers\":[{\"broker\":4,\"logDirs\":[\
             {\"logDir\":\"/one\",\"error\":null,\"partitions\":[\
             {\"partition\":\"t-0\",\"size\":2048,\"offsetLag\":0,\"isFuture\":false},\
             {\"partition\":\"u-3\",\"size\":5,\"offsetLag\":7,\"isFuture\":true}]},\
             {\"logDir\":\"/two\",\
             \"error\":\"org.apache.kafka.common.errors.KafkaStorageException\",\
             \"partitions\":[]}]}]}"
        );
        let some = serde_json::to_string(&document(&described(), &["u".to_owned()])).unwrap();
        assert!(!some.contains("t-0") && some.contains("u-3") && some.contains("/two"), "{some}");
    }

    #[test]
    fn a_cordoned_directory_is_marked() {
        let one = DescribeLogDirsResult {
            log_dir: "/one".into(),
            total_bytes: 1024,
            usable_bytes: 1024,
            is_cordoned: true,
            ..Default::default()
        };
        let described = BTreeMap::from([(NodeId(4), vec![one])]);
        let all = serde_json::to_string(&document(&described, &[])).unwrap();
        assert!(all.contains("\"logDir\":\"/one\",\"error\":null,\"isCordoned\":true,"), "{all}");
        let expected =
            "Broker: 4\tLogDir: /one\tPartitions: 0\tUsable: 1.0 KiB of 1.0 KiB\tcordoned\n";
        assert_eq!(table(&described, &[]), expected);
    }

    #[test]
    fn table_shows_usable_space_future_replicas_and_offline_dirs() {
        assert_eq!(
            table(&described(), &[]),
            "Broker: 4\tLogDir: /one\tPartitions: 1\tUsable: 1.5 GiB of 10.0 GiB\n\
             \tPartition: t-0\tSize: 2.0 KiB\tOffsetLag: 0\n\
             \tPartition: u-3\tSize: 5 B\tOffsetLag: 7\tfuture\n\
             Broker: 4\tLogDir: /two\tOFFLINE\n"
        );
        for (count, text) in [(-1, "unknown"), (1023, "1023 B"), (1 << 62, "4096.0 PiB")] {
            assert_eq!(bytes(count), text);
        }
    }
}
