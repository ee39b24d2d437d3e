//! Tells the controller where this broker's logs of lost partitions end. A partition is lost when
//! it has neither ISR nor ELR. Its next leader is the replica with the most complete log, once
//! every member of the last ISR and ELR has reported. A broker without the log reports an empty
//! one, unless it was in sync: then there should be a log. After a takeover from Kafka
//! this is how all partitions get their first leaders.
//!
//! While an offline partition still has an ELR, the other replicas report too: an unclean election takes the longest.
//!
//! It also reports a log with a later epoch than the metadata's, which would refuse all writes (rule `reigns`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_controller::machine::{
    Command, LogEnd, PartialLog, Reply, awaited_brokers, awaits_log_end,
};
use ottla_controller::{Controller, Submitter};
use ottla_log::{LogDirectory, Remains};
use ottla_metadata::{Image, MetadataSource, broker_delta};
use ottla_types::text::first_of;
use ottla_types::{
    BrokerEpoch, Clock, LeaderEpoch, NodeId, Offset, PartitionId, TopicId, TopicPartition,
};

/// The controller's time to answer, and the pause before the next try.
const PATIENCE: Duration = Duration::from_secs(2);

/// Spaces the reports that no recovery waits for. While a cluster starts, the metadata changes all the time.
const LEAST_PAUSE: Duration = Duration::from_millis(200);

/// The most logs in one report, so that it stays far below the size of a frame.
const LOGS_IN_REPORT: usize = 10_000;

/// How long lost partitions wait before a broker says what for, and the interval at which it repeats that.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
const EXPLAIN_EVERY: Duration = Duration::from_secs(15);

/// The most partitions that a warning names.
const MOST_NAMED: usize = 10;
/// More of those with gaps: an operator needs the offsets of each.
const MOST_WITH_GAPS: usize = 100;

/// A log's end, and what is left of the log if it has lost synced records.
type Report = (LogEnd, Option<Remains>);

/// Reports the log ends of lost partitions.
pub struct LogEndReports {
    pub node_id: NodeId,
    pub directories: Vec<Arc<LogDirectory>>,
    pub metadata: Arc<dyn MetadataSource>,
    pub controller: Arc<Controller>,
    /// Has the broker epoch that the reports carry.
    pub lifecycle: Arc<BrokerLifecycle>,
    pub clock: Arc<dyn Clock>,
}

impl LogEndReports {
    /// Reports this broker's offline partitions until they have leaders.
    pub async fn run(self) {
        let mut versions = self.metadata.subscribe();
        let (mut explain_at, mut calm) = (None, None);
        // Only a log of an earlier run can be ahead of the metadata.
        let at_start = self.directories.iter().flat_map(|directory| directory.logs());
        let mut unchecked: BTreeSet<_> =
            at_start.map(|log| log.topic_partition().clone()).collect();
        loop {
            versions.borrow_and_update();
            let image = self.metadata.image();
            let is_awaited = self.is_awaited(&image, calm.take());
            calm = (!is_awaited).then(|| Arc::clone(&image));
            let mut logs = match is_awaited {
                true => awaited(&image, self.node_id, &self.directories),
                false => Vec::new(),
            };
            let lost: Vec<_> =
                logs.iter().filter(|(log, _)| is_lost(&image, log)).cloned().collect();
            logs.extend(self.ahead(&image, &mut unchecked).into_iter().map(|log| (log, None)));
            drop(image);
            if lost.is_empty() {
                explain_at = None;
            }
            if logs.is_empty() {
                if versions.changed().await.is_err() {
                    return;
                }
                continue;
            }
            if let Some(broker_epoch) = self.lifecycle.broker_epoch() {
                for logs in logs.chunks(LOGS_IN_REPORT) {
                    self.report(broker_epoch, logs).await;
                }
            }
            let now = self.clock.monotonic();
            if !lost.is_empty() && now >= *explain_at.get_or_insert(now.plus(EXPLAIN_AFTER)) {
                explain_at = Some(now.plus(EXPLAIN_EVERY));
                self.explain(&lost);
            }
            if lost.is_empty() {
                tokio::time::sleep(LEAST_PAUSE).await;
            }
            // The controller keeps reports only in memory, so they are repeated while a partition
            // stays offline.
            let _ = tokio::time::timeout(PATIENCE, versions.changed()).await;
        }
    }

    /// True if a partition waits for this broker's log end. None did in `calm`, so only the changes since count.
    fn is_awaited(&self, image: &Image, calm: Option<Arc<Image>>) -> bool {
        let Some(calm) = calm else { return awaits_log_end(image, self.node_id).next().is_some() };
        let changed = broker_delta(&calm, image, self.node_id);
        let mut changed = changed.leaders.iter().chain(&changed.followers);
        changed.any(|replica| replica.partition.compares_log_of(self.node_id))
    }

    /// Returns the logs that are ahead of the metadata and were last in sync. Drops those that are not ahead from `unchecked`.
    fn ahead(&self, image: &Image, unchecked: &mut BTreeSet<TopicPartition>) -> Vec<LogEnd> {
        let mut ahead = Vec::new();
        unchecked.retain(|name| {
            let (topic, partition) = (image.topic(&name.topic), name.partition);
            // The metadata may still be catching up.
            let Some((topic, known)) = topic.and_then(|it| Some((it, it.partition(partition)?)))
            else {
                return true;
            };
            let mut logs = self
                .directories
                .iter()
                .filter_map(|directory| {
                    let log = directory.log(name).filter(|log| log.topic_id() == topic.id)?;
                    let last_epoch = log.latest_epoch().filter(|it| *it > known.leader_epoch)?;
                    let (directory, log_end) = (directory.directory_id(), log.log_end_offset());
                    Some(LogEnd { topic_id: topic.id, partition, directory, last_epoch, log_end })
                })
                .peekable();
            let is_ahead = logs.peek().is_some();
            if !known.compares_log_of(self.node_id)
                && known.last_in_sync().any(|it| it == self.node_id)
            {
                ahead
                    .extend(logs.find(|it| known.directory_of(self.node_id) == Some(it.directory)));
            }
            is_ahead
        });
        ahead
    }

    fn explain(&self, lost: &[Report]) {
        let image = self.metadata.image();
        let partial = logs_with_gaps(&image, lost);
        if !partial.is_empty() {
            tracing::warn!(
                "there is no leader for {}: this broker has lost segments, and has set the later ones aside. Start \
                 all replicas. If each lacks records that another has, stop one, copy the missing segments to it, and \
                 start it. `ottla leader-election --election-type unclean --topic TOPIC --partition N` goes on with the running \
                 replica that reaches furthest without a gap, and gives up all that it lacks",
                first_of(&partial, MOST_WITH_GAPS)
            );
        }
        let lost: Vec<_> = lost.iter().filter(|it| !has_gap(it)).map(|(log, _)| log).collect();
        let lacking = lacking_logs(&image, self.node_id, &self.directories);
        if !lacking.is_empty() {
            tracing::warn!(
                "this broker was last in sync for {}, and the logs are not where they were, or may be \
                 old copies, so there is no leader: is log.dirs right, and the latest disk mounted? Otherwise \
                 start the other replicas. `ottla leader-election --election-type unclean \
                 --all-topic-partitions` then goes on with the longest logs that are there, and gives up \
                 what these lack",
                first_of(&lacking, MOST_NAMED)
            );
        }
        let awaited = awaited_brokers(&image);
        if !lost.is_empty() && lacking.is_empty() && awaited.is_empty() {
            let names: Vec<_> = lost.iter().filter_map(|log| name_of(&image, log)).collect();
            tracing::warn!(
                "there is no leader for {}, because no replica that runs is known to have all records: start \
                 the other replicas on their disks. If these are lost, `ottla leader-election \
                 --election-type unclean --all-topic-partitions` goes on with the longest logs that are there",
                first_of(&names, MOST_NAMED)
            );
            let outsiders = lost
                .iter()
                .filter(|log| is_outsider(&image, self.node_id, log.topic_id, log.partition));
            let names: Vec<_> = outsiders.filter_map(|log| name_of(&image, log)).collect();
            if !names.is_empty() {
                tracing::warn!(
                    "this broker was not in sync in Kafka for {}. If its log has a later epoch than the others, an \
                     unclean election chooses it, and committed records may be lost. To keep these, stop this \
                     broker until there is a leader",
                    first_of(&names, MOST_NAMED)
                );
            }
        }
        for (node, partitions) in awaited.iter().filter(|(node, _)| **node != self.node_id) {
            tracing::warn!(
                "{partitions} partitions from Kafka have no leader until broker {node} runs: its logs may \
                 be the longest. If it is lost, `ottla cluster unregister --id {node}` goes on without \
                 it; partitions that only it had in sync then need `ottla leader-election \
                 --election-type unclean`"
            );
        }
    }

    async fn report(&self, broker_epoch: BrokerEpoch, logs: &[Report]) {
        let logs = logs.iter().map(|(log, remains)| {
            (log.clone(), remains.as_ref().map(|it| PartialLog::of(&it.later, it.later_epoch)))
        });
        let command = Command::ReportPartialLogs {
            node_id: self.node_id,
            broker_epoch,
            logs: logs.collect(),
        };
        let deadline = self.clock.monotonic().plus(PATIENCE);
        match self.controller.submit(command, Submitter::internal(deadline)).await {
            Ok(Reply::Done) => {}
            other => {
                tracing::debug!(?other, "the log ends of lost partitions are not reported yet")
            }
        }
    }
}

/// Names the partitions that have no leader because `node` was last in sync, and lacks the logs that it had.
pub fn lacking_logs(image: &Image, node: NodeId, directories: &[Arc<LogDirectory>]) -> Vec<String> {
    let reports = awaited(image, node, directories).into_iter();
    let lacking = reports.filter(|it| !has_gap(it)).filter_map(|(log, _)| {
        let partition = image.topic_by_id(log.topic_id)?.partition(log.partition)?;
        let is_missing = log.last_epoch == LeaderEpoch::NONE
            || log.log_end < Offset::ZERO
            || partition.directory_of(node) != Some(log.directory);
        let is_awaited = partition.is_lost() && partition.last_known_elr.contains(&node);
        (is_missing && is_awaited).then(|| name_of(image, &log))?
    });
    lacking.collect()
}

fn has_gap((_, remains): &Report) -> bool {
    remains.as_ref().is_some_and(|it| !it.later.is_empty())
}

/// Names the logs that have gaps, each with the offsets that it lacks.
fn logs_with_gaps(image: &Image, reports: &[Report]) -> Vec<String> {
    let named = reports.iter().filter(|it| has_gap(it)).filter_map(|(log, remains)| {
        let gaps: Vec<_> = remains
            .as_ref()?
            .gaps()
            .map(|it| format!("{} to {}", it.start, it.end.plus(-1)))
            .collect();
        let (name, gaps) = (name_of(image, log)?, first_of(&gaps, MOST_NAMED));
        Some(format!("{name} (offsets {gaps} are missing here)"))
    });
    named.collect()
}

/// True if the partition awaits its first leader after a takeover, and `node` was not in sync in Kafka.
fn is_outsider(image: &Image, node: NodeId, topic: TopicId, index: PartitionId) -> bool {
    let partition = image.topic_by_id(topic).and_then(|it| it.partition(index));
    image.awaits_first_leader(topic, index)
        && partition.is_some_and(|it| !it.last_known_elr.contains(&node))
}

fn is_lost(image: &Image, log: &LogEnd) -> bool {
    let partition = image.topic_by_id(log.topic_id).and_then(|it| it.partition(log.partition));
    partition.is_some_and(|it| it.is_lost())
}

fn name_of(image: &Image, log: &LogEnd) -> Option<String> {
    Some(format!("{}-{}", image.topic_by_id(log.topic_id)?.name, log.partition))
}

fn awaited(image: &Image, node: NodeId, directories: &[Arc<LogDirectory>]) -> Vec<Report> {
    let ends = awaits_log_end(image, node).filter_map(|(topic, index, partition)| {
        let topic_partition = TopicPartition { topic: topic.name.clone(), partition: index };
        let mut online = directories.iter().filter(|directory| !directory.is_offline());
        let hosting = online.find_map(|directory| {
            let log = directory.log(&topic_partition).filter(|log| log.topic_id() == topic.id)?;
            Some((directory.directory_id(), log))
        });
        let remains = hosting.as_ref().and_then(|(_, log)| log.remains());
        let (directory, last_epoch, log_end) = match hosting {
            Some((directory, log)) => {
                let (last_epoch, end) = match &remains {
                    // Without an epoch it loses to every whole log, whose older records it would delete.
                    Some(left) if left.last_epoch.is_none() => (None, left.end()),
                    Some(left) if left.gapless_end > log.log_end_offset() => {
                        (left.last_epoch, left.gapless_end)
                    }
                    // After a takeover, an epoch without records must not make an outsider's log look like a branch.
                    _ if is_outsider(image, node, topic.id, index) => {
                        let end = log.log_end_offset();
                        (log.epoch_at(end.plus(-1)), end)
                    }
                    _ => (log.latest_epoch(), log.log_end_offset()),
                };
                // Its copy in a directory that is offline may have gone on without it.
                let is_in_doubt = log.is_stand_in() || log.moving_to().is_some();
                let end = if is_in_doubt { LogEnd::of_stand_in(end) } else { end };
                (directory, last_epoch, end)
            }
            None if partition.last_known_elr.contains(&node) => return None,
            None => (partition.directory_of(node)?, None, Offset::ZERO),
        };
        let last_epoch = last_epoch.unwrap_or(LeaderEpoch::NONE);
        let (topic_id, partition) = (topic.id, index);
        Some((LogEnd { topic_id, partition, directory, last_epoch, log_end }, remains))
    });
    ends.collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::testing::{image, log_directory, topic_id};
    use ottla_log::AppendOrigin;
    use ottla_metadata::{Cause, MetadataRecord, Partition};
    use ottla_record::BatchBuilder;
    use ottla_storage::{MemoryCatalog, MemoryDisk};
    use ottla_types::TimestampMs;

    /// The log has one record of epoch 3, and the empty epoch 4.
    #[test]
    fn rule_takeover_replica_outside_the_isr_reports_no_epoch_without_records() {
        let (name, topic_id) = (TopicPartition::new("t", 0), topic_id(0));
        let directory = log_directory(&MemoryDisk::new(), &MemoryCatalog::new(), &Arc::default());
        let log = directory.create(&name, topic_id, Default::default()).unwrap();
        let mut batch = BatchBuilder::new(Offset::ZERO);
        batch.push(TimestampMs(0), None, Some(b"value"), &[]).unwrap();
        log.append_as_leader(batch.build().unwrap(), LeaderEpoch(3), AppendOrigin::Client).unwrap();
        log.assign_epoch_blocking(LeaderEpoch(4)).unwrap();
        // A partition that is created without an ISR was taken over.
        for (cause, was_in_sync, epoch) in
            [(Cause::Created, 2, 3), (Cause::Created, 1, 4), (Cause::Snapshot, 2, 4)]
        {
            let mut image = Image::clone(&image(&[("t", &[1])]));
            let before = image.partition(&name).unwrap();
            let state = Arc::new(Partition {
                replicas: vec![NodeId(1), NodeId(2)],
                directories: vec![directory.directory_id(); 2],
                isr: Vec::new(),
                last_known_elr: vec![NodeId(was_in_sync)],
                leader: None,
                leader_epoch: before.leader_epoch.next(),
                partition_epoch: before.partition_epoch.next(),
                ..Partition::clone(before)
            });
            let partition = name.partition;
            image.apply(&MetadataRecord::Partition { topic_id, partition, state, cause }).unwrap();
            let reports = awaited(&image, NodeId(1), std::slice::from_ref(&directory));
            let ends: Vec<_> = reports.iter().map(|(it, _)| (it.last_epoch, it.log_end)).collect();
            assert_eq!(ends, [(LeaderEpoch(epoch), Offset(1))], "{cause:?}, {was_in_sync}");
        }
    }
}
