//! Replicas whose directories a reassignment names.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, bail};

use crate::reassign_partitions::{joined, plural, print_line};
use ottla_client::Cluster;
use ottla_protocol::messages::describe_log_dirs::DescribeLogDirsResult;
use ottla_types::{ErrorCode, NodeId, TopicPartition};

/// The directories that replicas get.
pub(super) type Directories = BTreeMap<(NodeId, TopicPartition), String>;

/// The interval between attempts to move a replica that its broker does not have yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Where a replica lies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ReplicaLocation {
    now: Option<String>,
    /// The directory that it is being moved to.
    next: Option<String>,
}

impl ReplicaLocation {
    /// The directory that it lies in, if it is being moved from there.
    pub(super) fn moves_from(&self) -> Option<&str> {
        self.next.as_ref().and(self.now.as_deref())
    }

    fn of(partition: &TopicPartition, dirs: &[DescribeLogDirsResult]) -> Self {
        let mut location = Self::default();
        for dir in dirs {
            let topics = dir.topics.iter().filter(|topic| *topic.name == *partition.topic.as_str());
            let logs = topics.flat_map(|topic| &topic.partitions);
            for log in logs.filter(|log| log.partition_index == partition.partition.0) {
                let path = Some(dir.log_dir.as_str().to_owned());
                *(if log.is_future_key { &mut location.next } else { &mut location.now }) = path;
            }
        }
        location
    }

    /// Says in Kafka's words how far a move to `wanted` is.
    fn report(&self, broker: NodeId, partition: &TopicPartition, wanted: &str) -> String {
        match (&self.now, &self.next) {
            (None, None) => format!(
                "Partition {partition} cannot be found in any live log directory on broker {broker}."
            ),
            (_, Some(next)) if next == wanted => {
                format!("Reassignment of replica {partition}-{broker} is still in progress.")
            }
            (_, Some(next)) => format!(
                "Partition {partition} on broker {broker} is being moved to log dir {next} instead \
                 of {wanted}."
            ),
            (Some(now), None) if now == wanted => {
                format!("Reassignment of replica {partition}-{broker} completed successfully.")
            }
            (Some(now), None) => format!(
                "Partition {partition} on broker {broker} is not being moved from log dir {now} to \
                 {wanted}."
            ),
        }
    }
}

/// Finds the replicas whose directories are named.
pub(super) async fn locations(
    cluster: &Cluster,
    wanted: &Directories,
) -> anyhow::Result<BTreeMap<(NodeId, TopicPartition), ReplicaLocation>> {
    if wanted.is_empty() {
        return Ok(BTreeMap::new());
    }
    let live = cluster.live_brokers().await?;
    let brokers: BTreeSet<NodeId> = wanted.keys().map(|(broker, _)| *broker).collect();
    let mut dirs = BTreeMap::new();
    for broker in brokers.into_iter().filter(|broker| live.contains_key(broker)) {
        dirs.insert(broker, cluster.log_dirs(broker).await?);
    }
    let location = |(broker, partition): &(NodeId, TopicPartition)| {
        let dirs = dirs.get(broker).map(Vec::as_slice).unwrap_or_default();
        ((*broker, partition.clone()), ReplicaLocation::of(partition, dirs))
    };
    Ok(wanted.keys().map(location).collect())
}

/// Says how far the moves are. Also returns whether any is unfinished.
pub(super) fn report(
    wanted: &Directories,
    locations: &BTreeMap<(NodeId, TopicPartition), ReplicaLocation>,
) -> (Vec<String>, bool) {
    let lines = locations.iter().zip(wanted.values());
    let lines = lines
        .map(|(((broker, partition), location), dir)| location.report(*broker, partition, dir));
    (lines.collect(), locations.values().any(|location| location.next.is_some()))
}

/// Has brokers move replicas to their directories. New replicas first have to be there.
pub(super) async fn begin(
    cluster: &Cluster,
    wanted: &Directories,
    within: Duration,
) -> anyhow::Result<()> {
    let start = cluster.clock().monotonic();
    let mut left = wanted.clone();
    loop {
        let mut by_broker: BTreeMap<NodeId, BTreeMap<TopicPartition, String>> = BTreeMap::new();
        for ((broker, partition), path) in &left {
            by_broker.entry(*broker).or_default().insert(partition.clone(), path.clone());
        }
        for (broker, to) in by_broker {
            for (partition, begun) in cluster.move_replicas(broker, &to).await? {
                match begun {
                    Err(failure) if failure.code() == Some(ErrorCode::ReplicaNotAvailable) => {
                        continue;
                    }
                    begun => begun.with_context(|| {
                        format!("Failed to alter dir for {partition} on broker {broker}")
                    })?,
                }
                let path = left.remove(&(broker, partition.clone())).unwrap_or_default();
                print_line(&format!(
                    "Successfully started moving log directory to {path} for replica {partition} with \
                     broker {broker}"
                ))?;
            }
        }
        if left.is_empty() {
            return Ok(());
        }
        if cluster.clock().monotonic().since(start) >= within {
            let replicas =
                joined(left.keys().map(|(broker, partition)| format!("{partition}-{broker}")));
            let ending = plural(left.len());
            bail!("Timed out before log directory move{ending} could be started for: {replicas}");
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_dir_move_status_follows_current_and_future_directory() {
        let location = |now: Option<&str>, next: Option<&str>| ReplicaLocation {
            now: now.map(str::to_owned),
            next: next.map(str::to_owned),
        };
        for (location, says) in [
            (
                location(None, None),
                "Partition a-0 cannot be found in any live log directory on broker 1.",
            ),
            (
                location(Some("/a"), Some("/b")),
                "Reassignment of replica a-0-1 is still in progress.",
            ),
            (
                location(Some("/a"), Some("/c")),
                "Partition a-0 on broker 1 is being moved to log dir /c instead of /b.",
            ),
            (location(Some("/b"), None), "Reassignment of replica a-0-1 completed successfully."),
            (
                location(Some("/a"), None),
                "Partition a-0 on broker 1 is not being moved from log dir /a to /b.",
            ),
        ] {
            assert_eq!(location.report(NodeId(1), &TopicPartition::new("a", 0), "/b"), says);
        }
    }
}
