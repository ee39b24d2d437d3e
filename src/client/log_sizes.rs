//! The sizes of logs, and the free space on their disks. Each broker knows only its own, and
//! reports them all in one response.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;

use crate::Cluster;
use ottla_protocol::messages::describe_log_dirs::DescribeLogDirsResult;
use ottla_types::{NodeId, PartitionId, TopicName, TopicPartition};

type OfTopic = BTreeMap<PartitionId, u64>;

/// The sizes of the logs on all brokers that answered.
#[derive(Debug, Default)]
pub struct LogSizes(BTreeMap<NodeId, OfBroker>);

#[derive(Debug, Default)]
struct OfBroker {
    logs: BTreeMap<TopicName, OfTopic>,
    disks: Vec<Disk>,
}

/// The disk of a data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disk {
    /// The data directory.
    pub path: String,
    pub total_bytes: u64,
    /// The space that can still be used.
    pub usable_bytes: u64,
}

impl LogSizes {
    /// Asks these brokers, and leaves out those that do not answer in time.
    pub async fn describe(
        cluster: &Cluster,
        brokers: impl IntoIterator<Item = NodeId>,
        patience: Duration,
    ) -> LogSizes {
        let requests = brokers.into_iter().map(|broker| async move {
            let log_dirs = tokio::time::timeout(patience, async {
                if !cluster.metadata().brokers.contains_key(&broker) {
                    cluster.live_brokers().await?;
                }
                cluster.log_dirs(broker).await
            });
            Some((broker, log_dirs.await.ok()?.ok()?))
        });
        let mut sizes = LogSizes::default();
        for (broker, log_dirs) in join_all(requests).await.into_iter().flatten() {
            sizes.add(broker, &log_dirs);
        }
        sizes
    }

    /// Adds the directories of a broker's DescribeLogDirs response.
    pub fn add(&mut self, broker: NodeId, log_dirs: &[DescribeLogDirsResult]) {
        let disks = log_dirs.iter().filter_map(disk).collect();
        self.0.insert(broker, OfBroker { logs: sizes(log_dirs), disks });
    }

    /// The known disks, with their brokers.
    pub fn disks(&self) -> impl Iterator<Item = (NodeId, &Disk)> {
        self.0.iter().flat_map(|(node, broker)| broker.disks.iter().map(|disk| (*node, disk)))
    }

    /// The space that can still be used on all disks of a broker.
    pub fn usable_bytes(&self, node: NodeId) -> Option<u64> {
        let disks = &self.0.get(&node)?.disks;
        // Directories on the same disk tell the same numbers.
        let disks: BTreeSet<(u64, u64)> =
            disks.iter().map(|disk| (disk.usable_bytes, disk.total_bytes)).collect();
        (!disks.is_empty()).then(|| disks.iter().map(|(usable, _)| usable).sum())
    }

    /// The size of all logs of a broker.
    pub fn of_broker(&self, node: NodeId) -> Option<u64> {
        Some(self.0.get(&node)?.logs.values().flat_map(BTreeMap::values).sum())
    }

    /// The size of a partition's log on one broker.
    pub fn log(&self, node: NodeId, topic: &TopicName, partition: PartitionId) -> Option<u64> {
        self.0.get(&node)?.logs.get(topic)?.get(&partition).copied()
    }

    /// The size of the largest replica of each partition.
    pub fn largest(&self) -> BTreeMap<TopicPartition, u64> {
        let mut largest = BTreeMap::new();
        for (topic, logs) in self.0.values().flat_map(|broker| &broker.logs) {
            for (partition, size) in logs {
                let name = TopicPartition { topic: topic.clone(), partition: *partition };
                let known: &mut u64 = largest.entry(name).or_default();
                *known = (*known).max(*size);
            }
        }
        largest
    }

    #[cfg(any(test, feature = "testing"))]
    pub fn of_disk(node: NodeId, disk: Disk) -> LogSizes {
        LogSizes([(node, OfBroker { disks: vec![disk], ..OfBroker::default() })].into())
    }
}

fn disk(directory: &DescribeLogDirsResult) -> Option<Disk> {
    let known = |bytes: i64| u64::try_from(bytes).ok();
    Some(Disk {
        path: directory.log_dir.to_string(),
        total_bytes: known(directory.total_bytes)?,
        usable_bytes: known(directory.usable_bytes)?,
    })
}

fn sizes(directories: &[DescribeLogDirsResult]) -> BTreeMap<TopicName, OfTopic> {
    let mut sizes: BTreeMap<TopicName, OfTopic> = BTreeMap::new();
    for topic in directories.iter().flat_map(|directory| &directory.topics) {
        let of_topic = sizes.entry(TopicName::new(&topic.name)).or_default();
        // A copy that is being moved to another directory does not count as the log yet.
        for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
            let size = u64::try_from(log.partition_size).unwrap_or_default();
            of_topic.insert(PartitionId(log.partition_index), size);
        }
    }
    sizes
}
