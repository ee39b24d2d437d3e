//! Computes the ISR, the eligible leaders and the leader of a partition. One function computes all
//! three, so that no change of a partition can forget one of them (rules `eligible` and `epochs`,
//! KIP-966, KIP-704).

use crate::{Image, LeaderRecoveryState, Partition};
use ottla_types::{DirectoryId, LeaderEpoch, NodeId, PartitionEpoch};

/// The kind of leader to look for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Search {
    /// Keep the present leader if it can lead, otherwise find another.
    Any,
    /// Prefer the first replica if it can lead, otherwise do as `Any`.
    Preferred,
    /// Do as `Any`. If that finds no leader, take any active replica, even if acknowledged records
    /// are lost.
    Unclean,
}

/// A change to a partition.
pub struct Change<'a> {
    /// The new ISR.
    pub isr: Vec<NodeId>,
    /// Replicas that may have lost unsynced data, or left for good: they are no longer eligible.
    pub unclean: &'a [NodeId],
    /// The effective `min.insync.replicas` (see [`effective_min_isr`]).
    pub min_isr: usize,
    pub search: Search,
    /// Returns true if the replica on that broker may lead now.
    pub may_lead: &'a dyn Fn(NodeId) -> bool,
}

/// The result of a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The new registration.
    pub partition: Partition,
    /// The new leader may lack acknowledged records.
    pub unclean: bool,
}

/// The effective `min.insync.replicas`: a topic cannot require more replicas in sync than it has
/// (rule `minimum`).
pub fn effective_min_isr(configured: usize, replication_factor: usize) -> usize {
    configured.min(replication_factor).max(1)
}

/// True if the replica of `partition` on `node` may lead and be in the ISR: its broker is active,
/// and its data directory is online.
pub fn is_active_replica(image: &Image, partition: &Partition, node: NodeId) -> bool {
    partition.directory_of(node).is_some_and(|directory| {
        image
            .broker(node)
            .is_some_and(|broker| broker.is_active() && broker.has_directory(directory))
    })
}

/// Applies `change` to `partition`. Returns none if nothing changes.
pub fn change(partition: &Partition, change: &Change<'_>) -> Option<Outcome> {
    let mut next = partition.clone();
    next.isr.clone_from(&change.isr);
    update_eligible(partition, &mut next, change);
    let unclean = elect(&mut next, change);
    if next == *partition {
        return None;
    }
    if next.leader != partition.leader {
        next.leader_epoch = partition.leader_epoch.next();
    }
    next.partition_epoch = partition.partition_epoch.next();
    Some(Outcome { partition: next, unclean })
}

/// Makes `leader` the whole ISR of a lost partition. It has the longest log of all replicas that
/// may hold acknowledged records.
pub fn recover(partition: &Partition, leader: NodeId) -> Partition {
    Partition {
        isr: vec![leader],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(leader),
        leader_epoch: partition.leader_epoch.next(),
        partition_epoch: partition.partition_epoch.next(),
        recovery: LeaderRecoveryState::Recovering,
        ..partition.clone()
    }
}

/// Rule `eligible`. At the minimum the ISR has everything committed, and may go on without the
/// other replicas. Below the minimum nothing is committed, so replicas that were in sync still have
/// all that is.
fn update_eligible(before: &Partition, next: &mut Partition, change: &Change<'_>) {
    if next.isr.len() >= change.min_isr {
        next.elr.clear();
        next.last_known_elr.clear();
        return;
    }
    let held_all = |node: &NodeId| before.in_isr(*node) || before.elr.contains(node);
    let in_isr = |node: &NodeId| change.isr.contains(node);
    let lost = |node: &NodeId| change.unclean.contains(node);
    next.elr = before
        .replicas
        .iter()
        .copied()
        .filter(|node| held_all(node) && !in_isr(node) && !lost(node))
        .collect();
    next.last_known_elr = before
        .replicas
        .iter()
        .copied()
        .filter(|node| before.last_known_elr.contains(node) || (held_all(node) && lost(node)))
        .filter(|node| !in_isr(node) && !next.elr.contains(node))
        .collect();
}

/// Sets the leader. Returns true if the election was unclean.
fn elect(next: &mut Partition, change: &Change<'_>) -> bool {
    let may_lead = |node: &NodeId| (change.may_lead)(*node);
    let first = |set: &[NodeId]| {
        next.replicas.iter().copied().find(|node| set.contains(node) && may_lead(node))
    };
    if !next.isr.is_empty() {
        let preferred = next.preferred_leader().filter(|_| change.search == Search::Preferred);
        let wished = [preferred, next.leader].into_iter().flatten();
        let kept = wished.into_iter().find(|node| next.in_isr(*node) && may_lead(node));
        next.leader = kept.or_else(|| first(&next.isr));
        return false;
    }
    if let Some(leader) = first(&next.elr) {
        ottla_types::reached!("controller: an eligible leader replica is elected");
        next.leader = Some(leader);
        next.isr = vec![leader];
        next.elr.retain(|&node| node != leader);
        if change.min_isr <= 1 {
            next.elr.clear();
            next.last_known_elr.clear();
        }
        return false;
    }
    let any = || next.replicas.iter().copied().find(may_lead);
    match (change.search == Search::Unclean).then(any).flatten() {
        Some(leader) => {
            ottla_types::reached!("controller: an unclean election picks a leader");
            next.leader = Some(leader);
            next.isr = vec![leader];
            // Whatever the other replicas hold, this leader's log is the truth from now on.
            next.elr.clear();
            next.last_known_elr.clear();
            next.recovery = LeaderRecoveryState::Recovering;
            true
        }
        None => {
            next.leader = None;
            false
        }
    }
}

/// The first registration of a partition; none if no replica may lead.
pub fn first_registration(
    replicas: Vec<NodeId>,
    directories: Vec<DirectoryId>,
    may_lead: impl Fn(NodeId) -> bool,
) -> Option<Partition> {
    let isr: Vec<NodeId> = replicas.iter().copied().filter(|&node| may_lead(node)).collect();
    Some(Partition {
        leader: Some(*isr.first()?),
        replicas,
        directories,
        isr,
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        recovery: LeaderRecoveryState::Recovered,
        adding: Vec::new(),
        removing: Vec::new(),
    })
}
