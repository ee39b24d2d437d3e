//! Decides which replicas Kafka may elect. Kafka does not compare logs: it takes any member of the ISR or the
//! ELR that is up. So only the replicas with the greatest log stay there. The others are cut by epoch, and
//! join again, as after any failover.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::to_kafka::error::ToKafkaError;
use crate::to_kafka::report::Report;
use ottla_log::to_kafka::LogEnd;
use ottla_metadata::features::ELIGIBLE_LEADER_REPLICAS;
use ottla_metadata::{Cause, Image, LeaderRecoveryState, MetadataRecord, Partition};
use ottla_types::text::some_of;
use ottla_types::{DirectoryId, LeaderEpoch, NodeId, Offset, PartitionId, TopicId, TopicPartition};

/// A replica on a node that has reported.
#[derive(Debug, Clone, Copy)]
struct Replica<'a> {
    node: NodeId,
    directory: DirectoryId,
    /// None if its broker has not made the log yet.
    log: Option<&'a LogEnd>,
    /// True if it has lost nothing since the controller last judged it.
    is_intact: bool,
}

impl Replica<'_> {
    fn position(&self) -> (LeaderEpoch, Offset) {
        self.log.map_or((LeaderEpoch::NONE, Offset::ZERO), |log| (log.last_epoch, log.end))
    }

    /// True if its last records were never committed: `other` has led later, and had none of their epoch.
    fn is_overruled_by(&self, other: &Replica<'_>) -> bool {
        let epoch = self.position().0;
        other.log.is_some_and(|it| it.last_epoch < epoch && epoch < it.latest_epoch)
    }
}

/// The directories and logs of all reports.
#[derive(Default)]
struct Disks<'a> {
    is_intact: BTreeMap<(NodeId, DirectoryId), bool>,
    logs: BTreeMap<(NodeId, TopicId, PartitionId), (DirectoryId, &'a LogEnd)>,
}

impl<'a> Disks<'a> {
    fn of(image: &Image, reports: &[&'a Report]) -> Disks<'a> {
        let mut disks = Disks::default();
        for report in reports {
            let node = report.node_id;
            let registered = image.broker(node).map(|broker| broker.broker_epoch);
            for directory in report.directories.iter().filter(|it| it.is_for_logs) {
                let is_intact = registered.is_some() && directory.intact_epoch == registered;
                disks.is_intact.insert((node, directory.id), is_intact);
                for log in &directory.logs {
                    disks.logs.insert((node, log.topic_id, log.partition), (directory.id, log));
                }
            }
        }
        disks
    }

    /// Returns the replica on `node`; none if its disk is not here.
    fn replica(
        &self,
        (topic_id, index): (TopicId, PartitionId),
        partition: &Partition,
        node: NodeId,
    ) -> Option<Replica<'a>> {
        let found = self.logs.get(&(node, topic_id, index));
        let directory = found.map(|(id, _)| *id).or(partition.directory_of(node))?;
        let is_intact = match self.is_intact.get(&(node, directory)) {
            Some(is_intact) => *is_intact,
            None if directory == DirectoryId::ZERO && self.has(node) => false,
            None => return None,
        };
        Some(Replica { node, directory, log: found.map(|(_, log)| *log), is_intact })
    }

    fn has(&self, node: NodeId) -> bool {
        self.is_intact.keys().any(|(known, _)| *known == node)
    }
}

/// Returns the new state of every partition: without a leader, and under a new epoch.
pub(super) fn choose_leaders(
    image: &Image,
    reports: &[&Report],
    notes: &mut Vec<String>,
) -> Result<Vec<MetadataRecord>, ToKafkaError> {
    let disks = Disks::of(image, reports);
    let has_elr = image.feature_level(ELIGIBLE_LEADER_REPLICAS) > 0;
    let (mut records, mut offline, mut short) = (Vec::new(), Vec::new(), Vec::new());
    for (topic, index, partition) in image.partitions() {
        let name = || TopicPartition { topic: topic.name.clone(), partition: index };
        let replica = |node: &NodeId| disks.replica((topic.id, index), partition, *node);
        let replicas: Vec<Replica<'_>> = partition.replicas.iter().filter_map(replica).collect();
        let trusted = trusted(partition);
        let best = best(&trusted, &replicas);
        let logs = || replicas.iter().filter_map(|replica| replica.log);
        let eligible = match best.first() {
            Some(first) => {
                if logs().any(|log| log.high_watermark > first.position().1) {
                    short.push(name());
                }
                best.iter().map(|replica| replica.node).collect()
            }
            None => {
                if let Some(&node) = trusted.iter().find(|node| disks.has(**node)) {
                    let directory = partition.directory_of(node).unwrap_or(DirectoryId::ZERO);
                    return Err(ToKafkaError::DirectoryMissing { log: name(), node, directory });
                }
                offline.push(name());
                trusted
            }
        };
        let state = Arc::new(without_leader(partition, &replicas, eligible, has_elr));
        let (topic_id, cause) = (topic.id, Cause::Snapshot);
        records.push(MetadataRecord::Partition { topic_id, partition: index, state, cause });
    }
    notes.extend(sentence(
        "Only nodes that are left out have all records of",
        &offline,
        "Kafka keeps those partitions offline until an unclean election.",
    ));
    notes.extend(sentence(
        "Records that were committed are on none of the disks that may lead, in",
        &short,
        "A high watermark lies above the end of the greatest log.",
    ));
    Ok(records)
}

/// Returns the replicas that have all committed records or, if none is known to, that had them last.
pub(super) fn trusted(partition: &Partition) -> Vec<NodeId> {
    let in_sync = [partition.isr.as_slice(), partition.elr.as_slice()].concat();
    let sets = [&in_sync, &partition.last_known_elr, &partition.replicas];
    sets.into_iter().find(|nodes| !nodes.is_empty()).cloned().unwrap_or_default()
}

/// Returns the replicas that may lead; none if no trusted one is here.
fn best<'a>(trusted: &[NodeId], replicas: &[Replica<'a>]) -> Vec<Replica<'a>> {
    let mut best = replicas.to_vec();
    best.retain(|replica| trusted.contains(&replica.node));
    // If all of them may have lost records, one that had fallen behind may have more than they.
    if !best.is_empty() && best.iter().all(|replica| !replica.is_intact) {
        best = replicas.to_vec();
    }
    let all = best.clone();
    best.retain(|replica| !all.iter().any(|other| replica.is_overruled_by(other)));
    let rank = |replica: &Replica<'_>| (replica.position(), replica.is_intact);
    let greatest = best.iter().map(rank).max();
    best.retain(|replica| Some(rank(replica)) == greatest);
    best
}

/// With the ELR, whichever of `eligible` is up first leads. Without it, Kafka waits for the last one in the
/// ISR, as it does after it was killed everywhere.
fn without_leader(
    partition: &Partition,
    replicas: &[Replica<'_>],
    eligible: Vec<NodeId>,
    has_elr: bool,
) -> Partition {
    let directory = |node: &NodeId| {
        let here = replicas.iter().find(|replica| replica.node == *node);
        here.map(|it| it.directory).or(partition.directory_of(*node)).unwrap_or(DirectoryId::ZERO)
    };
    let epochs = replicas.iter().filter_map(|replica| Some(replica.log?.latest_epoch));
    let (isr, elr) = if has_elr { (Vec::new(), eligible) } else { (eligible, Vec::new()) };
    Partition {
        directories: partition.replicas.iter().map(directory).collect(),
        isr,
        elr,
        last_known_elr: Vec::new(),
        leader: None,
        leader_epoch: epochs.fold(partition.leader_epoch, LeaderEpoch::max).next(),
        partition_epoch: partition.partition_epoch.next(),
        recovery: LeaderRecoveryState::Recovered,
        ..partition.clone()
    }
}

fn sentence(before: &str, partitions: &[TopicPartition], after: &str) -> Option<String> {
    let names: Vec<String> = partitions.iter().map(ToString::to_string).collect();
    (!names.is_empty()).then(|| format!("{before} {}. {after}", some_of(&names)))
}
