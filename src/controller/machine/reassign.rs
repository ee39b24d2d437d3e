//! Replicas move to other brokers, and topics get more or fewer of them (KIP-455, KIP-860). Meanwhile a
//! partition has its old replicas and its new ones. It gives up the old ones once the new ones are in sync
//! (rule `reassignment`).

use std::collections::BTreeSet;

use crate::machine::balancing::memory;
use crate::machine::directories::DirectoryLoads;
use crate::machine::draft::{Draft, min_isr};
use crate::machine::settings::Settings;
use crate::machine::{
    ControllerRefusal, Decision, MAX_PARTITION_CHANGES, NewReplicas, ReassignedPartition, Reply,
    Situation, replicas,
};
use ottla_metadata::election::{self, Change, Search};
use ottla_metadata::{Cause, Partition, Topic};
use ottla_types::{DirectoryId, ErrorCode, NodeId, PartitionId, TopicIdPartition};

/// Decides each partition separately; the errors are per partition.
pub(super) fn reassign(
    situation: &Situation<'_>,
    partitions: Vec<NewReplicas>,
    may_change_factor: bool,
) -> Decision {
    let mut draft = Draft::default();
    let mut loads = DirectoryLoads::of(situation.image);
    let mut seen = BTreeSet::new();
    let results = partitions.into_iter().map(|wanted| {
        let topic_partition = wanted.topic_partition.clone();
        let result = match seen.insert(topic_partition.clone()) {
            true => begin(situation, &mut draft, &mut loads, wanted, may_change_factor),
            false => {
                let message = format!("{topic_partition} stands in the request twice");
                Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message))
            }
        };
        ReassignedPartition { topic_partition, result }
    });
    let results = results.collect();
    memory::remember(situation, &mut draft, true);
    draft.reply(Reply::ReassignedPartitions(results))
}

fn begin(
    situation: &Situation<'_>,
    draft: &mut Draft,
    loads: &mut DirectoryLoads<'_>,
    wanted: NewReplicas,
    may_change_factor: bool,
) -> Result<(), ControllerRefusal> {
    let unknown = |message| ControllerRefusal::new(ErrorCode::UnknownTopicOrPartition, message);
    let (name, index) = (&wanted.topic_partition.topic, wanted.topic_partition.partition);
    let topic = situation
        .image
        .topic(name)
        .ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let partition = topic
        .partition(index)
        .ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
    let replica_sets = match wanted.replicas {
        None => cancelled(situation, topic, partition)?,
        Some(target) => {
            replicas::check_assignments(
                situation.image,
                std::slice::from_ref(&target),
                target.len(),
                &partition.replicas,
            )?;
            let factor = partition.replicas.len() - partition.removing.len();
            if factor != target.len() && !may_change_factor {
                let message =
                    format!("The replication factor is changed from {factor} to {}", target.len());
                return Err(ControllerRefusal::new(ErrorCode::InvalidReplicationFactor, message));
            }
            let replica_sets = ReplicaSets::on_the_way(partition, &target);
            if loses_records(situation, topic, partition, &replica_sets.replicas) {
                let message = format!(
                    "Unable to change the reassignment of {name}:{index} because only replicas that it is \
                     adding are known to have all records: keep those in the new assignment, or wait until \
                     another is in sync"
                );
                return Err(ControllerRefusal::new(ErrorCode::InvalidReplicaAssignment, message));
            }
            replica_sets
        }
    };
    // The cluster's own cancellations are exempt: a move to a lost broker must end before healing can go on.
    let drops_in_sync = partition.isr.iter().any(|node| !replica_sets.replicas.contains(node));
    if drops_in_sync
        && !keeps_enough_copies(situation, topic, partition, &replica_sets.replicas)
        && !Settings::of(situation, topic).unclean_leader_election()
    {
        let message = format!(
            "Unable to change the reassignment of {name}:{index} because fewer than min.insync.replicas would \
             have all records: keep the replicas that are in sync, or wait until the others are"
        );
        return Err(ControllerRefusal::new(ErrorCode::InvalidReplicaAssignment, message));
    }
    let cause = Cause::reassigned(situation.image.metadata_level());
    enter(situation, draft, loads, (topic, index), replica_sets, cause);
    Ok(())
}

/// Gives a partition these replicas, and ends the reassignment at once if it may end.
pub(super) fn enter(
    situation: &Situation<'_>,
    draft: &mut Draft,
    loads: &mut DirectoryLoads<'_>,
    (topic, index): (&Topic, PartitionId),
    replica_sets: ReplicaSets,
    cause: Cause,
) {
    let Some(partition) = topic.partition(index) else { return };
    let next =
        with_replica_sets(situation, topic, partition, replica_sets, |node| loads.place_on(node));
    let next = completed(situation, topic, &next)
        .map(|done| Partition { partition_epoch: next.partition_epoch, ..done })
        .unwrap_or(next);
    let has_changed = (&next.replicas, &next.adding, &next.removing)
        != (&partition.replicas, &partition.adding, &partition.removing);
    if has_changed {
        draft.push_partition(topic, index, next, cause);
    }
}

/// The replicas of a partition, and what becomes of them.
pub(super) struct ReplicaSets {
    replicas: Vec<NodeId>,
    adding: Vec<NodeId>,
    removing: Vec<NodeId>,
}

impl ReplicaSets {
    /// The replicas between what is there and `target`.
    pub(super) fn on_the_way(partition: &Partition, target: &[NodeId]) -> ReplicaSets {
        let original = without(&partition.replicas, &partition.adding);
        let removing = without(&original, target);
        ReplicaSets {
            replicas: target.iter().chain(&removing).copied().collect(),
            adding: without(target, &original),
            removing,
        }
    }
}

fn without(nodes: &[NodeId], others: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().copied().filter(|node| !others.contains(node)).collect()
}

/// The replicas that a partition had before its reassignment.
pub(super) fn cancelled(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
) -> Result<ReplicaSets, ControllerRefusal> {
    if !partition.is_reassigned() {
        return Err(ErrorCode::NoReassignmentInProgress.into());
    }
    let replicas = without(&partition.replicas, &partition.adding);
    if loses_records(situation, topic, partition, &replicas) {
        ottla_types::reached!("controller: cancelling a reassignment would lose records");
        let message = format!(
            "Unable to revert partition assignment for {} because it would require an unclean leader \
             election: none of the former replicas is in sync",
            topic.name
        );
        return Err(ControllerRefusal::new(ErrorCode::InvalidReplicaAssignment, message));
    }
    Ok(ReplicaSets { replicas, adding: Vec::new(), removing: Vec::new() })
}

/// True if the partition may lose acknowledged records by keeping only these replicas, and its topic does not allow that.
fn loses_records(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
    kept: &[NodeId],
) -> bool {
    let is_kept = |node: &NodeId| kept.contains(node);
    let may_lose = match [&partition.isr, &partition.elr].into_iter().find(|it| !it.is_empty()) {
        Some(complete) => !complete.iter().any(is_kept),
        // Any of them may have the longest log, unless an administrator has given it up.
        None => (partition.last_known_elr.iter())
            .any(|node| !is_kept(node) && situation.image.broker(*node).is_some()),
    };
    may_lose && !Settings::of(situation, topic).unclean_leader_election()
}

/// True if as many of `kept` have all committed records as an acknowledgement promises, or as any have now. Those in the
/// ELR count: the ISR's last disk may be lost before another replica has caught up.
fn keeps_enough_copies(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
    kept: &[NodeId],
) -> bool {
    let complete = || partition.isr.iter().chain(&partition.elr);
    let configured = Settings::of(situation, topic).min_insync_replicas();
    let needed = election::effective_min_isr(configured, kept.len()).min(complete().count());
    complete().filter(|node| kept.contains(node)).count() >= needed
}

/// Gives a partition these replicas. `place` finds a directory for a new one.
fn with_replica_sets(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
    replica_sets: ReplicaSets,
    mut place: impl FnMut(NodeId) -> DirectoryId,
) -> Partition {
    let ReplicaSets { replicas, adding, removing } = replica_sets;
    let kept = |nodes: &[NodeId]| -> Vec<NodeId> {
        nodes.iter().copied().filter(|node| replicas.contains(node)).collect()
    };
    let directories = replicas
        .iter()
        .map(|node| partition.directory_of(*node).unwrap_or_else(|| place(*node)))
        .collect();
    let isr = kept(&partition.isr);
    let base = Partition {
        directories,
        isr: isr.clone(),
        elr: kept(&partition.elr),
        last_known_elr: kept(&partition.last_known_elr),
        adding,
        removing,
        replicas,
        ..partition.clone()
    };
    let change = Change {
        isr,
        unclean: &[],
        min_isr: min_isr(situation, topic, &base),
        search: Search::Any,
        may_lead: &|node| election::is_active_replica(situation.image, &base, node),
    };
    let changed = election::change(&base, &change).map(|outcome| outcome.partition);
    let mut next = changed.unwrap_or_else(|| base.clone());
    // Rule `epochs`.
    let loses_any = partition.replicas.iter().any(|node| !next.is_replica(*node));
    next.leader_epoch = match loses_any || next.leader != partition.leader {
        true => partition.leader_epoch.next(),
        false => partition.leader_epoch,
    };
    next.partition_epoch = partition.partition_epoch.next();
    next
}

/// Returns the partition without the replicas that it gives up, if it may (rule `reassignment`).
fn completed(situation: &Situation<'_>, topic: &Topic, partition: &Partition) -> Option<Partition> {
    if !partition.is_reassigned() {
        return None;
    }
    let target = without(&partition.replicas, &partition.removing);
    let is_ready = |node: &NodeId| {
        partition.in_isr(*node) && election::is_active_replica(situation.image, partition, *node)
    };
    let ready = target.iter().filter(|node| is_ready(node)).count();
    let configured = Settings::of(situation, topic).min_insync_replicas();
    let needed = election::effective_min_isr(configured, target.len()).min(partition.isr.len());
    // With fewer replicas each of them counts, as the ISR would shrink for nothing.
    let shrinks = partition.adding.len() < partition.removing.len();
    let may_go_on = ready >= needed.max(1)
        && keeps_enough_copies(situation, topic, partition, &target)
        && partition.adding.iter().all(is_ready)
        && (!shrinks || ready == target.len());
    let replica_sets = ReplicaSets { replicas: target, adding: Vec::new(), removing: Vec::new() };
    may_go_on.then(|| {
        with_replica_sets(situation, topic, partition, replica_sets, |_| DirectoryId::ZERO)
    })
}

/// Ends the reassignments that may end. Returns true if there were any.
pub(super) fn complete(situation: &Situation<'_>, draft: &mut Draft) -> bool {
    let reassigned = situation.image.partitions().filter(|(_, _, it)| it.is_reassigned());
    let done = reassigned.filter_map(|(topic, index, partition)| {
        let place = TopicIdPartition { topic_id: topic.id, partition: index };
        let next = match situation.image.moved_for(place) {
            // That broker's copy is given up. Counting it would stall the moves that make new ones.
            Some(Cause::Healed(lost)) => {
                let elr = without(&partition.elr, &[lost]);
                completed(situation, topic, &Partition { elr, ..Partition::clone(partition) })
            }
            Some(_) | None => completed(situation, topic, partition),
        };
        Some((topic, index, next?))
    });
    let done: Vec<_> = done.take(MAX_PARTITION_CHANGES).collect();
    let is_any = !done.is_empty();
    for (topic, index, next) in done {
        let place = TopicIdPartition { topic_id: topic.id, partition: index };
        let manual = || Cause::reassigned(situation.image.metadata_level());
        let cause = situation.image.moved_for(place).unwrap_or_else(manual);
        draft.push_partition(topic, index, next, cause);
    }
    is_any
}
