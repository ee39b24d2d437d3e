//! The expiry of offsets (KIP-211), and the search through all groups for expired ones.
//!
//! The search starts every `offsets.retention.check.interval.ms`. Each decision handles a limited
//! part, and the next one follows at once. Empty groups without offsets are removed too.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::offsets::store::Committed;
use crate::group::offsets::sweep::{Budget, RetentionFrom, Sweep};
use crate::group::offsets::tombstone;
use crate::group::offsets::topics;
use crate::group::state::Group;
use crate::group::{classic, consumer, streams};
use ottla_types::TimestampMs;

/// The most groups that one decision checks.
const GROUPS_PER_DECISION: usize = 500;
/// Schedules the first search one interval after the log was read, and not within the initial delay.
pub(in crate::group) fn loaded(draft: &mut Draft<'_>) {
    let check_due = draft.now.monotonic.plus(draft.config().offsets_retention_check_interval);
    let check_due = check_due.max(draft.config().expires_from);
    draft.put_sweep(Sweep { check_due, ..Sweep::default() });
}

/// Continues the work that is due: removes offsets of deleted topics, then searches for expired
/// ones.
pub(in crate::group) fn expire(draft: &mut Draft<'_>) {
    let mut sweep = draft.machine.sweep.clone();
    let mut budget = Budget::default();
    topics::forget(draft, &mut sweep.deleted, &mut budget);
    if sweep.deleted.is_empty() && sweep.check_due <= draft.now.monotonic {
        walk(draft, &mut sweep, &mut budget);
    }
    draft.put_sweep(sweep);
}

fn walk(draft: &mut Draft<'_>, sweep: &mut Sweep, budget: &mut Budget) {
    let from = match &sweep.after {
        Some(after) => Bound::Excluded(after.clone()),
        None => Bound::Unbounded,
    };
    let machine = draft.machine;
    let mut groups = machine.groups.range::<GroupId, _>((from, Bound::Unbounded));
    for (id, _) in groups.by_ref().take(GROUPS_PER_DECISION) {
        if draft.room() == 0 || !look_at(draft, id, budget) {
            return;
        }
        sweep.after = Some(id.clone());
    }
    if groups.next().is_none() {
        sweep.after = None;
        let interval = draft.config().offsets_retention_check_interval;
        sweep.check_due = draft.now.monotonic.plus(interval);
    }
}

/// Removes the expired offsets of a group. Returns false if some are left for the next decision.
fn look_at(draft: &mut Draft<'_>, id: &GroupId, budget: &mut Budget) -> bool {
    let Some(group) = draft.group(id).cloned() else { return true };
    let now = draft.machine.expiry_time.unwrap_or(draft.now.wall);
    let retention = draft.config().offsets_retention;
    let from = group.retention_from();
    let machine = draft.machine;
    let mut topic = None;
    let mut is_left = machine.pending.of(id).next().is_some();
    for (partition, committed) in machine.offsets.of(id) {
        let subscribed = match topic {
            Some((name, subscribed)) if name == &partition.topic => subscribed,
            _ => group.is_subscribed_to(&partition.topic),
        };
        topic = Some((&partition.topic, subscribed));
        let is_pending = machine.pending.contains(id, partition);
        if subscribed || is_pending || !is_expired(committed, from, now, retention) {
            is_left = true;
        } else if budget.take(id, partition) {
            draft.record(tombstone(id, partition));
        } else {
            return false;
        }
    }
    if !is_left && group.is_empty() {
        remove(draft, id, &group);
    }
    true
}

/// An expiry time from an old request overrides the broker's retention, but not
/// [`RetentionFrom::Never`].
pub(super) fn is_expired(
    committed: &Committed,
    from: RetentionFrom,
    now: TimestampMs,
    retention: Duration,
) -> bool {
    let from = match from {
        RetentionFrom::Never => return false,
        _ if committed.expires_at != TimestampMs::NONE => return now >= committed.expires_at,
        RetentionFrom::Commit => committed.committed_at,
        // A mirror's group may have been empty here for long, and have had members at the source.
        RetentionFrom::Time(time) if committed.mirror_version >= 0 => {
            time.max(committed.committed_at)
        }
        RetentionFrom::Time(time) => time,
    };
    let age_ms = i128::from(now.0) - i128::from(from.0);
    age_ms >= i128::try_from(retention.as_millis()).unwrap_or(i128::MAX)
}

fn remove(draft: &mut Draft<'_>, id: &GroupId, group: &Arc<Group>) {
    match &**group {
        Group::Classic(_) => classic::remove(draft, id),
        Group::Consumer(group) => consumer::remove(draft, id, group),
        Group::Streams(_) => streams::remove(draft, id),
        // As in Kafka, it stays until it is deleted: it has no commits whose age could be told.
        Group::Share(_) => {}
    }
}

impl Group {
    /// The start of the retention of its offsets. Consumer groups do not store the time when they
    /// became Empty: as in Kafka, the commit counts in every state. Streams groups do, since they have
    /// to be empty for a new topology, and that must not cost the offsets of a quiet topic.
    fn retention_from(&self) -> RetentionFrom {
        match self {
            Group::Classic(group) => group.retention_from(),
            Group::Streams(group) => {
                group.empty_since().map_or(RetentionFrom::Commit, RetentionFrom::Time)
            }
            Group::Consumer(_) | Group::Share(_) => RetentionFrom::Commit,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        match self {
            Group::Classic(group) => group.is_empty(),
            Group::Consumer(group) => group.is_empty(),
            Group::Share(group) => group.is_empty(),
            Group::Streams(group) => group.is_empty(),
        }
    }

    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match self {
            Group::Classic(group) => group.is_subscribed_to(topic),
            Group::Consumer(group) => group.is_subscribed_to(topic),
            Group::Streams(group) => group.is_subscribed_to(topic),
            Group::Share(_) => false,
        }
    }
}
