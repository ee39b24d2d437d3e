//! Leaders for lost partitions: no replica is known to have all committed records, so the logs are compared
//! (rule `eligible`). So they are if an administrator gives up the eligible replicas of an offline partition.

use crate::machine::candidates::{are_enough, candidates, longest, reported_end, reporters};
use crate::machine::directories::{DirectoryLoads, lacks_directory, usable};
use crate::machine::draft::{Draft, is_still_copying};
use crate::machine::fencing::current;
use crate::machine::partial_log::PartialLog;
use crate::machine::settings::Settings;
use crate::machine::{
    ControllerRefusal, Decision, LogEnd, LogEnds, Note, Reply, ReportedLogEnd, Situation,
    first_leaders, replicas,
};
use ottla_metadata::{Cause, Image, Partition, Topic, election};
use ottla_types::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, PartitionId};

/// The step by which a leader epoch passes that of a log. Other logs may have still later ones.
const EPOCH_ROOM: i32 = 1_000;

/// Takes in reports about offline partitions. The last one that a lost partition waits for brings its
/// recovery. A log with a later epoch than the metadata's makes its partition lost (rule `reigns`).
pub(super) fn report(
    situation: &Situation<'_>,
    node: NodeId,
    epoch: BrokerEpoch,
    logs: Vec<(LogEnd, Option<PartialLog>)>,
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
    for (log, partial) in logs {
        let found = situation.image.topic_by_id(log.topic_id);
        let Some((topic, partition)) =
            found.and_then(|topic| Some((topic, topic.partition(log.partition)?)))
        else {
            continue;
        };
        let is_its_log = partition.directory_of(node) == Some(log.directory)
            || lacks_directory(situation.image, partition, node);
        let index = log.partition;
        let is_ahead = log.last_epoch > partition.leader_epoch
            && partition.last_in_sync().any(|it| it == node);
        if is_ahead && is_its_log && !partition.is_lost() {
            let next = to_be_compared(partition, log.last_epoch);
            draft.push_partition(topic, index, next, Cause::Registered(node));
        }
        if !partition.compares_log_of(node) || !is_its_log {
            continue;
        }
        let known = situation.liveness.log_ends(topic.id, index);
        let mut ends = known.cloned().unwrap_or_default();
        ends.insert(node, ReportedLogEnd::new(&log, epoch, partial));
        draft.notes.push(Note::LogEnd { node_id: node, broker_epoch: epoch, log, partial });
        recover(situation, &mut draft, &mut loads, (topic, index, partition), &ends);
    }
    draft.reply(Reply::Done)
}

/// Returns the partition as lost: the metadata lacks changes up to `log_epoch`, so its ISR proves nothing.
fn to_be_compared(partition: &Partition, log_epoch: LeaderEpoch) -> Partition {
    Partition {
        leader: None,
        isr: Vec::new(),
        elr: Vec::new(),
        last_known_elr: partition.last_in_sync().collect(),
        leader_epoch: LeaderEpoch(log_epoch.0.saturating_add(EPOCH_ROOM)),
        partition_epoch: partition.partition_epoch.next(),
        ..partition.clone()
    }
}

/// Recovers partitions that only waited for a member that has since been given up or wiped, and
/// forgets reports that are no longer needed.
pub(super) fn settle_reported(situation: &Situation<'_>, draft: &mut Draft) {
    let mut loads = DirectoryLoads::of(situation.image);
    for (key, ends) in situation.liveness.reported() {
        let topic = situation.image.topic_by_id(key.topic_id);
        let found = topic.and_then(|topic| Some((topic, topic.partition(key.partition)?)));
        match found {
            Some((topic, partition)) if partition.isr.is_empty() => {
                recover(situation, draft, &mut loads, (topic, key.partition, partition), ends);
            }
            _ => {
                draft.notes.push(Note::Settled { topic_id: key.topic_id, partition: key.partition })
            }
        }
    }
}

/// Elects the longest log, once enough replicas are back. An unregistered one was given up by an administrator.
/// A member of the last ISR or ELR must have its log: otherwise the records may be on a disk that is only not
/// mounted, and an administrator decides.
fn recover(
    situation: &Situation<'_>,
    draft: &mut Draft,
    loads: &mut DirectoryLoads<'_>,
    (topic, index, partition): (&Topic, PartitionId, &Partition),
    ends: &LogEnds,
) {
    if !partition.is_lost() {
        return;
    }
    let image = situation.image;
    let Some(mut candidates) = candidates(image, partition, ends) else { return };
    // Partial logs that end alike are not in sync with each other.
    let is_first = image.awaits_first_leader(topic.id, index);
    let elected = if is_first && !candidates.iter().any(|it| it.is_partial()) {
        first_leaders::elect(situation, topic, partition, &candidates)
    } else {
        let is_due = are_enough(image, partition, &candidates);
        // Where such an election finds an active replica, it is held without reports.
        let is_allowed = Settings::of(situation, topic).unclean_leader_election()
            && !candidates.iter().any(|it| {
                !is_still_copying(partition, it.node)
                    && election::is_active_replica(image, partition, it.node)
            });
        // A log with an epoch has been fetched from a leader, which therefore knows the replica.
        candidates.retain(|it| {
            is_due || !is_still_copying(partition, it.node) || it.end.0 != LeaderEpoch::NONE
        });
        let cause = if is_due { Cause::UncleanRecovery } else { Cause::UncleanElection };
        let leader = longest(&candidates).filter(|_| is_due || is_allowed);
        leader.map(|leader| (election::recover(partition, leader), cause(leader)))
    };
    if let Some((next, cause)) = elected {
        ottla_types::reached!("controller: unclean recovery elects the longest log");
        draft.push_partition(topic, index, with_directories(image, next, loads), cause);
    }
}

/// The unclean election that an administrator asks for: the longest log leads, whoever is missing. None if there is
/// nothing to compare, or an earlier release will not report its log.
pub(super) fn force(
    situation: &Situation<'_>,
    loads: &mut DirectoryLoads<'_>,
    (topic, index, partition): (&Topic, PartitionId, &Partition),
) -> Result<Option<(Partition, Cause)>, ControllerRefusal> {
    let (image, liveness) = (situation.image, situation.liveness);
    if partition.elr.iter().any(|node| election::is_active_replica(image, partition, *node)) {
        return Ok(None);
    }
    let is_starting = |node: &&NodeId| {
        image.broker(**node).is_some_and(|broker| {
            let is_live = liveness.is_live(**node, broker.broker_epoch);
            is_live && broker.fenced && !broker.in_controlled_shutdown
        })
    };
    if let Some(node) = partition.replicas.iter().find(is_starting) {
        return Err(awaiting(*node, "is not in service yet"));
    }
    let no_ends = LogEnds::new();
    let ends = liveness.log_ends(topic.id, index).unwrap_or(&no_ends);
    if let Some(leader) = candidates(image, partition, ends).and_then(|it| longest(&it)) {
        let next = with_directories(image, election::recover(partition, leader), loads);
        return Ok(Some((next, Cause::UncleanElection(leader))));
    }
    let will_report =
        |node: &NodeId| partition.is_lost() || !liveness.reporting_only_lost.contains(node);
    let reporters: Vec<NodeId> = reporters(image, partition).collect();
    let can_compare = reporters.len() > 1 && reporters.iter().all(will_report);
    let awaited = reporters.into_iter().find(|it| reported_end(image, ends, *it).is_none());
    match awaited.filter(|_| can_compare) {
        Some(node) => Err(awaiting(node, "has not yet reported where its log ends")),
        None => Ok(None),
    }
}

fn awaiting(node: NodeId, reason: &str) -> ControllerRefusal {
    let message = format!(
        "Broker {node} {reason}, and may have the longest log. Try again in a few seconds, or stop that \
         broker to elect without it"
    );
    ControllerRefusal::new(ErrorCode::EligibleLeadersNotAvailable, message)
}

/// Gives other directories to the replicas whose own are gone, now that nothing waits for these.
fn with_directories(
    image: &Image,
    mut next: Partition,
    loads: &mut DirectoryLoads<'_>,
) -> Partition {
    for node in next.replicas.clone() {
        let Some(broker) = image.broker(node) else { continue };
        let is_gone = |directory| !broker.has_directory(directory);
        if next.directory_of(node).is_some_and(is_gone) && !broker.has_offline_directories {
            ottla_types::reached!("controller: unclean recovery gives up a lost directory");
            let usable = usable(&broker.directories, &broker.cordoned);
            replicas::relocate(&mut next, node, &usable, loads);
        }
    }
    next
}
