//! Decisions that are due as time passes, without a request.

use crate::machine::balancing::memory;
use crate::machine::directories::{DirectoryLoads, usable};
use crate::machine::draft::{Draft, elect_leaderless};
use crate::machine::fencing::current;
use crate::machine::{
    Decision, LogEnd, LogEnds, MAX_PARTITION_CHANGES, Note, Reply, ReportedLogEnd, Situation,
    alter_configs, elect_leaders, features, first_leaders, reassign, replicas, tokens,
};
use ottla_metadata::{Cause, MetadataRecord, Partition, Topic, election};
use ottla_types::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, PartitionId};

/// Notes which brokers are unfenced, makes up for elections that were left undone, removes eligible
/// leaders that the minimum no longer asks for, gives leadership back to preferred leaders, recovers
/// lost partitions, ends reassignments, removes delegation tokens that have expired, and stores the level
/// of share groups that are in use.
pub(super) fn tick(situation: &Situation<'_>) -> Decision {
    let mut draft = Draft::default();
    if let Some((former, cluster_id)) = &situation.options.copied
        && situation.image.cluster_id.as_deref() == Some(former)
    {
        draft.push(MetadataRecord::ClusterFormed { cluster_id: cluster_id.clone() });
    }
    note_unfenced(situation, &mut draft);
    elect_leaderless(situation, &mut draft, Cause::Unfenced, &|partition, node| {
        election::is_active_replica(situation.image, partition, node)
    });
    // These are about partitions with leaders, and a decision may change each of them only once.
    if !reassign::complete(situation, &mut draft)
        && !alter_configs::settle_by_minimum(situation, &mut draft)
    {
        elect_leaders::balance(situation, &mut draft, MAX_PARTITION_CHANGES);
    }
    memory::remember(situation, &mut draft, false);
    settle_reported(situation, &mut draft);
    tokens::remove_expired(situation, &mut draft);
    if features::share_level_in_use(situation.image).is_some() {
        features::store_share_level(situation, &mut draft);
    }
    draft.reply(Reply::Done)
}

fn note_unfenced(situation: &Situation<'_>, draft: &mut Draft) {
    let (image, liveness) = (situation.image, situation.liveness);
    for broker in image.brokers.values().filter(|broker| broker.is_active()) {
        let (node_id, broker_epoch) = (broker.node_id, broker.broker_epoch);
        if liveness.unfenced_since(node_id, broker_epoch).is_none() {
            let at = situation.now.monotonic;
            draft.notes.push(Note::Unfenced { node_id, broker_epoch, at });
        }
    }
    for node_id in liveness.noted_unfenced() {
        if !image.broker(node_id).is_some_and(|broker| broker.is_active()) {
            draft.notes.push(Note::Fenced { node_id });
        }
    }
}

/// Takes in reports about lost partitions. The last one that a partition waits for brings its
/// recovery.
pub(super) fn report(
    situation: &Situation<'_>,
    node: NodeId,
    epoch: BrokerEpoch,
    logs: Vec<LogEnd>,
) -> Decision {
    let mut draft = Draft::default();
    let known = match current(situation, node, epoch) {
        Ok(known) => known,
        Err(refusal) => return draft.reply(refusal),
    };
    if known.fenced {
        let message = format!("Broker {node} is fenced: its logs may not be loaded");
        return draft.reply(Reply::refused(ErrorCode::InvalidRequest, message));
    }
    let mut loads = DirectoryLoads::of(situation.image);
    for log in logs {
        let found = situation.image.topic_by_id(log.topic_id);
        let Some((topic, partition)) =
            found.and_then(|topic| Some((topic, topic.partition(log.partition)?)))
        else {
            continue;
        };
        if !partition.is_lost() || partition.directory_of(node) != Some(log.directory) {
            continue;
        }
        let index = log.partition;
        let known = situation.liveness.log_ends(topic.id, index);
        let mut ends = known.cloned().unwrap_or_default();
        ends.insert(node, ReportedLogEnd::new(&log, epoch));
        draft.notes.push(Note::LogEnd { node_id: node, broker_epoch: epoch, log });
        recover(situation, &mut draft, &mut loads, (topic, index, partition), &ends);
    }
    draft.reply(Reply::Done)
}

/// Recovers partitions that only waited for a member that has since been given up or wiped, and
/// forgets reports that are no longer needed.
fn settle_reported(situation: &Situation<'_>, draft: &mut Draft) {
    let mut loads = DirectoryLoads::of(situation.image);
    for (key, ends) in situation.liveness.reported() {
        let topic = situation.image.topic_by_id(key.topic_id);
        let found = topic.and_then(|topic| Some((topic, topic.partition(key.partition)?)));
        match found {
            Some((topic, partition)) if partition.is_lost() => {
                recover(situation, draft, &mut loads, (topic, key.partition, partition), ends);
            }
            _ => {
                draft.notes.push(Note::Settled { topic_id: key.topic_id, partition: key.partition })
            }
        }
    }
}

/// Elects the replica with the greatest (last epoch, log end), once every member of the last ISR
/// and ELR was heard and every other active replica has reported: one that had just left the ISR
/// may have what all others have lost. A member that came back without the directory that held the
/// log counts as heard, unless that directory is only offline and may come back. An unregistered
/// member was given up by an administrator. If all members come without an epoch, their disks are new or the wrong
/// ones, or their first segments are gone: then the replicas that are away have the records, and are awaited too.
/// Among equals the first in the order of replicas leads.
fn recover(
    situation: &Situation<'_>,
    draft: &mut Draft,
    loads: &mut DirectoryLoads<'_>,
    (topic, index, partition): (&Topic, PartitionId, &Partition),
    ends: &LogEnds,
) {
    if situation.image.awaits_first_leader(topic.id, index) {
        if let Some((next, cause)) = first_leaders::elect(situation, topic, partition, ends) {
            draft.push_partition(topic, index, next, cause);
        }
        return;
    }
    let (mut best, mut is_heard) = (None, false);
    let (mut is_any_away, mut has_members_log) = (false, false);
    for &node in &partition.replicas {
        let Some(broker) = situation.image.broker(node) else { continue };
        let was_in_sync = partition.last_known_elr.contains(&node);
        if !election::is_active_replica(situation.image, partition, node) {
            let is_away = !broker.is_active() || broker.has_offline_directories;
            if was_in_sync && is_away {
                return;
            }
            is_any_away |= is_away;
            continue;
        }
        is_heard |= was_in_sync;
        let end = ends.get(&node);
        let Some(end) = end.filter(|end| end.broker_epoch == broker.broker_epoch) else { return };
        has_members_log |= was_in_sync && end.last_epoch != LeaderEpoch::NONE;
        let end = (end.last_epoch, end.log_end);
        if best.is_none_or(|(_, greatest)| end > greatest) {
            best = Some((node, end));
        }
    }
    if let Some((leader, _)) = best.filter(|_| is_heard && (has_members_log || !is_any_away)) {
        let mut next = election::recover(partition, leader);
        for &node in &partition.replicas {
            let Some(broker) = situation.image.broker(node) else { continue };
            let is_gone = |directory| !broker.has_directory(directory);
            if next.directory_of(node).is_some_and(is_gone) && !broker.has_offline_directories {
                let usable = usable(&broker.directories, &broker.cordoned);
                replicas::relocate(&mut next, node, &usable, loads);
            }
        }
        draft.push_partition(topic, index, next, Cause::UncleanRecovery(leader));
    }
}
