//! Data directories of brokers: failed, full and cordoned ones, and the replicas that lie in each (KIP-858,
//! KIP-1066).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::machine::draft::{Draft, cause_of, leave_isr, leave_isrs};
use crate::machine::fencing::current;
use crate::machine::{AssignedDirectory, Decision, Reply, Situation};
use ottla_metadata::features::CORDONS_ARE_STORED;
use ottla_metadata::{BrokerRegistration, Cause, Image, MetadataRecord, Partition, Topic};
use ottla_types::{BrokerEpoch, DirectoryId, ErrorCode, NodeId};

/// Number of replicas in each data directory, counted at the first use.
#[derive(Debug)]
pub(super) struct DirectoryLoads<'a> {
    image: &'a Image,
    counts: Option<BTreeMap<DirectoryId, usize>>,
}

impl<'a> DirectoryLoads<'a> {
    pub(super) fn of(image: &'a Image) -> Self {
        Self { image, counts: None }
    }

    /// Returns the directory for a new replica: the first of those with the fewest replicas. None
    /// if there is no directory.
    pub(super) fn place(&mut self, online: &[DirectoryId]) -> Option<DirectoryId> {
        let (first, others) = online.split_first()?;
        if others.is_empty() {
            return Some(*first);
        }
        let counts = self.counts.get_or_insert_with(|| count(self.image));
        let load = |directory: &DirectoryId| counts.get(directory).copied().unwrap_or(0);
        let chosen = online.iter().copied().min_by_key(load)?;
        *counts.entry(chosen).or_default() += 1;
        Some(chosen)
    }

    /// Returns the directory for a new replica on `node`.
    pub(super) fn place_on(&mut self, node: NodeId) -> DirectoryId {
        let broker = self.image.broker(node);
        let usable = broker.map(|broker| usable(&broker.directories, &broker.cordoned));
        self.place(&usable.unwrap_or_default()).unwrap_or_default()
    }
}

/// Returns the directories to choose from for a replica that has to be on the broker: those that are not
/// cordoned, if there are any.
pub(super) fn usable(online: &[DirectoryId], cordoned: &[DirectoryId]) -> Vec<DirectoryId> {
    let open = online.iter().copied().filter(|directory| !cordoned.contains(directory));
    let open: Vec<DirectoryId> = open.collect();
    if open.is_empty() { online.to_vec() } else { open }
}

/// True if the broker is in service, and has neither the replica's directory nor a failed one that may be it: the
/// disk was replaced, is not mounted, or is missing from `log.dirs`.
pub(super) fn lacks_directory(image: &Image, partition: &Partition, node: NodeId) -> bool {
    let recorded = partition.directory_of(node).filter(|it| *it != DirectoryId::ZERO);
    recorded.zip(image.broker(node)).is_some_and(|(directory, broker)| {
        broker.is_active() && !broker.has_offline_directories && !broker.has_directory(directory)
    })
}

fn count(image: &Image) -> BTreeMap<DirectoryId, usize> {
    let mut counts = BTreeMap::new();
    for (_, _, partition) in image.partitions() {
        for directory in &partition.directories {
            *counts.entry(*directory).or_default() += 1;
        }
    }
    counts
}

/// Handles failed directories: their replicas leave the ISRs and lead no more. They are not
/// eligible either, as nobody knows how much of them is on the disk. The registration comes last,
/// so that no entry in between shows a leader in an offline directory.
pub(super) fn offline(
    situation: &Situation<'_>,
    node: NodeId,
    epoch: BrokerEpoch,
    directories: &[DirectoryId],
) -> Decision {
    let mut draft = Draft::default();
    let known = match current(situation, node, epoch) {
        Ok(known) => known,
        Err(refusal) => return draft.reply(refusal),
    };
    let mut left = BrokerRegistration { has_offline_directories: true, ..(**known).clone() };
    left.directories.retain(|directory| !directories.contains(directory));
    if left.directories == known.directories {
        return draft.reply(Reply::Done);
    }
    let cause = Cause::DirectoryOffline(node);
    let lies_there = |partition: &Partition| {
        partition.directory_of(node).is_some_and(|directory| directories.contains(&directory))
    };
    leave_isrs(situation, &mut draft, node, cause, &lies_there, &lies_there);
    draft.push(MetadataRecord::Broker { registration: Arc::new(left), cause });
    draft.reply(Reply::Done)
}

/// Takes down which directories of a broker are cordoned. The replicas there stay as they are.
pub(super) fn cordon(
    situation: &Situation<'_>,
    node: NodeId,
    epoch: BrokerEpoch,
    directories: Vec<DirectoryId>,
) -> Decision {
    let mut draft = Draft::default();
    let known = match current(situation, node, epoch) {
        Ok(known) => known,
        Err(refusal) => return draft.reply(refusal),
    };
    if situation.image.metadata_level() < CORDONS_ARE_STORED {
        let message = "The cluster's metadata.version does not know cordoned log directories";
        return draft.reply(Reply::refused(ErrorCode::UnsupportedVersion, message));
    }
    if known.cordoned != directories {
        let registration = BrokerRegistration { cordoned: directories, ..(**known).clone() };
        let (registration, cause) = (Arc::new(registration), Cause::ConfigChanged);
        draft.push(MetadataRecord::Broker { registration, cause });
    }
    draft.reply(Reply::Done)
}

/// True if the replica of `node` lies in one of these directories and its ISR has other members.
pub fn is_dispensable(partition: &Partition, node: NodeId, directories: &[DirectoryId]) -> bool {
    partition.in_isr(node)
        && partition.isr.len() > 1
        && partition.directory_of(node).is_some_and(|directory| directories.contains(&directory))
}

/// Handles full directories: their replicas leave the ISRs, and others go on without them. A
/// replica that leaves has all committed records, so it stays eligible if the ISR falls below its
/// minimum. If it is alone in its ISR it stays there: its records can still be read and replicated.
pub(super) fn leave(
    situation: &Situation<'_>,
    node: NodeId,
    epoch: BrokerEpoch,
    directories: &[DirectoryId],
) -> Decision {
    let mut draft = Draft::default();
    if let Err(refusal) = current(situation, node, epoch) {
        return draft.reply(refusal);
    }
    let cause = Cause::disk_full(node, situation.image.metadata_level());
    for (topic, index, partition) in situation.image.partitions() {
        if !is_dispensable(partition, node, directories) {
            continue;
        }
        let left = leave_isr(situation, topic, partition, node, false);
        if let Some(outcome) = left.filter(|outcome| outcome.partition.leader.is_some()) {
            draft.push_partition(topic, index, outcome.partition, cause);
        }
    }
    draft.reply(Reply::Done)
}

/// Records in which directories replicas really lie. A replica in a directory that is not online
/// also leaves the ISR.
pub(super) fn assign(
    situation: &Situation<'_>,
    node: NodeId,
    epoch: BrokerEpoch,
    replicas: &[AssignedDirectory],
) -> Decision {
    let mut draft = Draft::default();
    let known = match current(situation, node, epoch) {
        Ok(known) => known,
        Err(refusal) => return draft.reply(refusal),
    };
    let latest: BTreeMap<_, _> =
        replicas.iter().map(|it| ((it.topic_id, it.partition), it.directory)).collect();
    for ((topic_id, index), directory) in latest {
        let Some(topic) = situation.image.topic_by_id(topic_id) else { continue };
        let Some(partition) = topic.partition(index) else { continue };
        if let Some((next, cause)) = moved(situation, known, topic, partition, directory) {
            draft.push_partition(topic, index, next, cause);
        }
    }
    draft.reply(Reply::Done)
}

fn moved(
    situation: &Situation<'_>,
    broker: &BrokerRegistration,
    topic: &Topic,
    partition: &Partition,
    directory: DirectoryId,
) -> Option<(Partition, Cause)> {
    let node = broker.node_id;
    let position = partition.replicas.iter().position(|replica| *replica == node)?;
    let recorded = *partition.directories.get(position)?;
    let is_gone = recorded != DirectoryId::ZERO && !broker.has_directory(recorded);
    let is_awaited = is_gone && partition.last_known_elr.contains(&node);
    // The recovery has to know that this may not be the log that was in sync.
    if recorded == directory || (is_awaited && partition.is_lost()) {
        return None;
    }
    let cause = Cause::DirectoryAssigned(node);
    let left = if broker.has_directory(directory) {
        None
    } else {
        leave_isr(situation, topic, partition, node, true)
    };
    let cause = left.as_ref().map_or(cause, |outcome| cause_of(outcome, cause));
    let mut next = left.map_or_else(|| partition.clone(), |outcome| outcome.partition);
    *next.directories.get_mut(position)? = directory;
    next.last_known_elr.retain(|member| !is_awaited || *member != node);
    next.partition_epoch = partition.partition_epoch.next();
    Some((next, cause))
}
