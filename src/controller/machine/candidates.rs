//! The logs among which an offline partition's leader is chosen, if no eligible replica can lead.

use std::cmp::Reverse;

use crate::machine::directories::lacks_directory;
use crate::machine::partial_log::PartialLog;
use crate::machine::situation::{LogEnds, ReportedLogEnd};
use ottla_metadata::{Image, Partition, election};
use ottla_types::{LeaderEpoch, NodeId, Offset};

/// The log of a replica whose broker is in service.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub(super) node: NodeId,
    /// The last epoch and the log end. Greater is better.
    pub(super) end: (LeaderEpoch, Offset),
    /// See [`ReportedLogEnd::partial`].
    partial: Option<PartialLog>,
    /// True if this is the log that was last in the ISR or ELR, or what is left of it.
    pub(super) was_in_sync: bool,
    /// True if the log is where the replica's was, and stands in for no other.
    is_same_log: bool,
}

impl Candidate {
    /// True if the log was in sync, and knows of no loss.
    fn is_whole(&self) -> bool {
        self.was_in_sync && self.partial.is_none() && self.end.0 != LeaderEpoch::NONE
    }

    /// True if the log has lost synced records, and is no stand-in.
    pub(super) fn is_partial(&self) -> bool {
        self.is_same_log && self.partial.is_some()
    }

    fn behind_gap(&self) -> PartialLog {
        self.partial.unwrap_or_default()
    }
}

/// Returns the replicas whose logs are compared: those of brokers in service.
pub(super) fn reporters(image: &Image, partition: &Partition) -> impl Iterator<Item = NodeId> {
    partition.replicas.iter().copied().filter(move |&node| {
        partition.compares_log_of(node)
            && (election::is_active_replica(image, partition, node)
                || lacks_directory(image, partition, node))
    })
}

/// Returns what the broker's present process has reported.
pub(super) fn reported_end<'a>(
    image: &Image,
    ends: &'a LogEnds,
    node: NodeId,
) -> Option<&'a ReportedLogEnd> {
    let broker_epoch = image.broker(node)?.broker_epoch;
    ends.get(&node).filter(|end| end.broker_epoch == broker_epoch)
}

/// Returns the logs of the replicas in service, in the order of replicas. None until all have reported: one that
/// had just left the ISR may have what all others have lost.
pub(super) fn candidates(
    image: &Image,
    partition: &Partition,
    ends: &LogEnds,
) -> Option<Vec<Candidate>> {
    let mut candidates = Vec::new();
    for node in reporters(image, partition) {
        let end = reported_end(image, ends, node)?;
        let is_in_place = election::is_active_replica(image, partition, node);
        // A log in another directory was moved there by hand, or is a new or an old one: the broker runs on the
        // wrong disk. Even a lone replica would then assign acknowledged offsets again.
        let is_same_log = is_in_place && !end.is_stand_in;
        let was_in_sync = partition.last_known_elr.contains(&node) && is_same_log;
        let (end, partial) = ((end.last_epoch, end.log_end), end.partial);
        candidates.push(Candidate { node, end, partial, was_in_sync, is_same_log });
    }
    Some(candidates)
}

/// Returns the registered replicas that are not among `candidates`. They may come back with their logs.
pub(super) fn away<'a>(
    image: &'a Image,
    partition: &'a Partition,
    candidates: &'a [Candidate],
) -> impl Iterator<Item = NodeId> + 'a {
    let replicas = partition.replicas.iter().copied();
    replicas.filter(|node| {
        image.broker(*node).is_some() && !candidates.iter().any(|it| it.node == *node)
    })
}

/// True if no replica that is `away` or has lost its log can change the choice of the longest log.
///
/// Those that were last in sync are always awaited. If their logs are blank, all others are. So they are if another
/// log has a later epoch than theirs: that may be a dead branch, and only the last leader's epoch would show it.
pub(super) fn are_enough(image: &Image, partition: &Partition, candidates: &[Candidate]) -> bool {
    let members = candidates.iter().filter(|it| it.was_in_sync);
    let Some((members_epoch, members_end)) = members.map(|it| it.end).max() else { return false };
    if risks_salvageable(image, partition, candidates) {
        return false;
    }
    let mut away = away(image, partition, candidates);
    if members_epoch == LeaderEpoch::NONE {
        ottla_types::reached!("controller: the last in-sync logs are all blank");
        return away.next().is_none();
    }
    if candidates.iter().any(|it| it.end.0 > members_epoch) {
        ottla_types::reached!("controller: a log has a later epoch than the last isr");
        // A follower of an empty partition has no epoch either, and has lost nothing.
        let is_blank = |it: &Candidate| it.end.0 == LeaderEpoch::NONE && it.end.1 < members_end;
        return away.next().is_none()
            && candidates.iter().all(|it| it.is_same_log && !is_blank(it));
    }
    !away.any(|node| partition.last_known_elr.contains(&node))
}

/// True if the longest log may lack committed records that another replica has set aside, or has in its gap (rule `salvage`).
fn risks_salvageable(image: &Image, partition: &Partition, candidates: &[Candidate]) -> bool {
    let Some(leader) = best(candidates) else { return false };
    // Beside a whole log, the tail of a replica that had left the ISR was not committed.
    let has_whole = candidates.iter().any(Candidate::is_whole);
    let mut counted = candidates.iter().filter(|it| it.was_in_sync || !has_whole);
    let keeps_all = counted.all(|it| it.behind_gap().is_within(leader.end, leader.behind_gap()));
    let is_anyone_away = away(image, partition, candidates).next().is_some();
    !keeps_all || (leader.behind_gap().has_gap() && is_anyone_away)
}

/// Logs are compared up to their first gaps, so that no follower has records in its leader's gap. Then by what lies behind.
///
/// Among equals one that was last in sync: another may have missed a deletion (rule `deletion`). Stand-ins come last. One
/// that dies before it learns of its election stays a stand-in, and the partition would wait for an administrator.
fn best(candidates: &[Candidate]) -> Option<&Candidate> {
    candidates
        .iter()
        .min_by_key(|it| Reverse((it.end, it.behind_gap(), it.was_in_sync, it.is_same_log)))
}

pub(super) fn longest(candidates: &[Candidate]) -> Option<NodeId> {
    best(candidates).map(|it| it.node)
}
