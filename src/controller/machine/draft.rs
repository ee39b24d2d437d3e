//! A decision under construction. Partition changes are computed against the image and collected in
//! groups, each of which is valid by itself.

use std::sync::Arc;

use crate::machine::decision::{Decision, MAX_PARTITION_CHANGES};
use crate::machine::reply::Reply;
use crate::machine::settings::Settings;
use crate::machine::situation::{Note, Situation};
use ottla_metadata::election::{self, Change, Outcome, Search};
use ottla_metadata::features::ELIGIBLE_LEADER_REPLICAS;
use ottla_metadata::{AccessRecord, Cause, MetadataRecord, Partition, Topic};
use ottla_types::{NodeId, PartitionId, TopicIdPartition};

/// The most changes of access in one entry, so that it stays far below its largest size.
const ACCESS_CHANGES_IN_ENTRY: usize = 1_000;

/// Records and notes collected so far.
#[derive(Debug, Default)]
pub(super) struct Draft {
    groups: Vec<Vec<MetadataRecord>>,
    changes_in_last: usize,
    pub(super) notes: Vec<Note>,
}

impl Draft {
    /// Adds a record to the last group, or to a new one if the last one has no room for another
    /// partition change.
    pub(super) fn push(&mut self, record: MetadataRecord) {
        let change = usize::from(record.is_partition_change());
        if self.groups.is_empty() || self.changes_in_last + change > MAX_PARTITION_CHANGES {
            self.groups.push(Vec::new());
            self.changes_in_last = 0;
        }
        self.changes_in_last += change;
        if let Some(last) = self.groups.last_mut() {
            last.push(record);
        }
    }

    /// Starts a new group if the last one has no room for `changes` more partition changes.
    pub(super) fn reserve(&mut self, changes: usize) {
        if self.changes_in_last + changes > MAX_PARTITION_CHANGES {
            self.groups.push(Vec::new());
            self.changes_in_last = 0;
        }
    }

    /// Starts a new group: what follows need not share an entry with what came before.
    pub(super) fn begin_group(&mut self) {
        if self.groups.last().is_some_and(|last| !last.is_empty()) {
            self.groups.push(Vec::new());
            self.changes_in_last = 0;
        }
    }

    pub(super) fn push_partition(
        &mut self,
        topic: &Topic,
        index: PartitionId,
        partition: Partition,
        cause: Cause,
    ) {
        // A partition that becomes lost is recovered at once, so only by brokers that still report.
        let ends_reports = |before: &Arc<Partition>| {
            before.isr.is_empty()
                && (!partition.isr.is_empty() || before.is_lost() != partition.is_lost())
        };
        if topic.partition(index).is_some_and(ends_reports) {
            self.notes.push(Note::Settled { topic_id: topic.id, partition: index });
        }
        let state = Arc::new(partition);
        self.push(MetadataRecord::Partition { topic_id: topic.id, partition: index, state, cause });
    }

    /// The partitions that were changed so far, as they are to be.
    pub(super) fn partitions(&self) -> impl Iterator<Item = (TopicIdPartition, Arc<Partition>)> {
        self.groups.iter().flatten().filter_map(|record| match record {
            MetadataRecord::Partition { topic_id, partition, state, .. } => {
                let place = TopicIdPartition { topic_id: *topic_id, partition: *partition };
                Some((place, Arc::clone(state)))
            }
            _ => None,
        })
    }

    /// Adds changes of ACLs, users or quotas, each valid by itself.
    pub(super) fn push_access(&mut self, records: impl Iterator<Item = AccessRecord>) {
        for (index, record) in records.enumerate() {
            if index > 0 && index % ACCESS_CHANGES_IN_ENTRY == 0 {
                self.begin_group();
            }
            self.push(MetadataRecord::Access(record));
        }
    }

    /// Completes the decision with `reply`.
    pub(super) fn reply(self, reply: Reply) -> Decision {
        Decision { groups: self.groups, notes: self.notes, reply }
    }
}

/// Removes `node` from the ISR of each partition for which `leaves` is true, and elects new
/// leaders. `unclean` is true for a partition whose replica on `node` may have lost data.
pub(super) fn leave_isrs(
    situation: &Situation<'_>,
    draft: &mut Draft,
    node: NodeId,
    cause: Cause,
    leaves: &dyn Fn(&Partition) -> bool,
    unclean: &dyn Fn(&Partition) -> bool,
) {
    for (topic, index, partition) in situation.image.partitions() {
        if !partition.is_replica(node) || !leaves(partition) {
            continue;
        }
        if let Some(outcome) = leave_isr(situation, topic, partition, node, unclean(partition)) {
            let cause = cause_of(&outcome, cause);
            draft.push_partition(topic, index, outcome.partition, cause);
        }
    }
}

/// Returns the partition without `node` in its ISR; none if nothing changes. `unclean` is true if
/// the replica may have lost data.
pub(super) fn leave_isr(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
    node: NodeId,
    unclean: bool,
) -> Option<Outcome> {
    let change = Change {
        isr: partition.isr.iter().copied().filter(|&member| member != node).collect(),
        unclean: if unclean { &[node] } else { &[] },
        min_isr: min_isr(situation, topic, partition),
        search: search(situation, topic, partition),
        may_lead: &|other| {
            other != node
                && !is_still_copying(partition, other)
                && election::is_active_replica(situation.image, partition, other)
        },
    };
    election::change(partition, &change)
}

/// An unclean election is always recorded as such, whatever led to it.
pub(super) fn cause_of(outcome: &Outcome, cause: Cause) -> Cause {
    match outcome.partition.leader {
        Some(leader) if outcome.unclean => Cause::UncleanElection(leader),
        _ => cause,
    }
}

/// Elects a leader for each partition without one, if `may_lead` now allows a replica.
pub(super) fn elect_leaderless(
    situation: &Situation<'_>,
    draft: &mut Draft,
    cause: impl Fn(NodeId) -> Cause,
    may_lead: &dyn Fn(&Partition, NodeId) -> bool,
) {
    for (topic, index, partition) in situation.image.partitions() {
        if partition.leader.is_some() {
            continue;
        }
        let change = Change {
            isr: partition.isr.clone(),
            unclean: &[],
            min_isr: min_isr(situation, topic, partition),
            search: search(situation, topic, partition),
            may_lead: &|node| !is_still_copying(partition, node) && may_lead(partition, node),
        };
        let Some(outcome) = election::change(partition, &change) else { continue };
        let Some(leader) = outcome.partition.leader else { continue };
        let cause = cause_of(&outcome, cause(leader));
        draft.push_partition(topic, index, outcome.partition, cause);
    }
}

/// Returns the effective `min.insync.replicas`: with that many replicas in sync, none outside the
/// ISR is eligible to lead. It is 1 if the feature of eligible leaders is off.
pub(super) fn min_isr(situation: &Situation<'_>, topic: &Topic, partition: &Partition) -> usize {
    if situation.image.feature_level(ELIGIBLE_LEADER_REPLICAS) == 0 {
        return 1;
    }
    let configured = Settings::of(situation, topic).min_insync_replicas();
    election::effective_min_isr(configured, partition.factor())
}

/// True for a replica that a reassignment adds, until it is in sync. It may be empty, and unknown to a leader that is
/// cut off. So no unclean election picks it blindly (rule `outage`).
pub(super) fn is_still_copying(partition: &Partition, node: NodeId) -> bool {
    partition.adding.contains(&node) && partition.last_in_sync().all(|it| it != node)
}

fn search(situation: &Situation<'_>, topic: &Topic, partition: &Partition) -> Search {
    // Rule `takeover`: the first broker that happens to start must not cut the logs of all others.
    let is_starting = partition.is_lost() && situation.image.awaits_first_leaders(topic.id);
    if !is_starting && Settings::of(situation, topic).unclean_leader_election() {
        Search::Unclean
    } else {
        Search::Any
    }
}
