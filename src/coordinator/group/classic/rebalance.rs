//! The steps from one generation to the next: members are asked to join, then those that did are
//! settled.

use std::sync::Arc;

use bytes::Bytes;

use crate::group::classic::group::{ClassicGroup, InitialDelay, Phase};
use crate::group::classic::member::Member;
use crate::group::classic::responses::{refuse_parked, refuse_sync};
use crate::group::classic::state::State;
use crate::group::classic::trigger::{Begun, Trigger};
use crate::group::command::{Effect, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::record::GroupRecord;
use ottla_types::ErrorCode;

/// Starts a rebalance if none is in progress; otherwise settles the members if all have joined.
pub(super) fn rebalance_or_settle(
    draft: &mut Draft<'_>,
    id: &GroupId,
    group: &mut ClassicGroup,
    trigger: Trigger,
) {
    if group.state().may_become(State::PreparingRebalance) {
        prepare(draft, id, group, trigger);
    } else {
        settle_if_all_joined(draft, id, group);
    }
}

/// Starts a rebalance, in which the members have to join. A group that was Empty waits for further
/// members (KIP-134); any other is settled at once if all have joined already.
pub(in crate::group) fn prepare(
    draft: &mut Draft<'_>,
    id: &GroupId,
    group: &mut ClassicGroup,
    trigger: Trigger,
) {
    if matches!(group.phase, Phase::Completing { .. }) {
        interrupt_sync(draft, group);
    }
    group.unsynced.clear();
    let now = draft.now;
    group.begun.get_or_insert_with(|| Arc::new(Begun { at: now, trigger }));
    let timeout = group.rebalance_timeout();
    let initial = group.is_empty().then(|| {
        let delay = draft.config().initial_rebalance_delay;
        InitialDelay { delay, remaining: timeout.saturating_sub(delay), more_came: false }
    });
    let wait = initial.map_or(timeout, |initial| initial.delay);
    group.enter(Phase::Preparing { until: now.monotonic.plus(wait), initial }, now);
    settle_if_all_joined(draft, id, group);
}

/// Tells members that wait for their assignment to join again instead.
fn interrupt_sync(draft: &mut Draft<'_>, group: &mut ClassicGroup) {
    let now = draft.now;
    for member in group.members().cloned().collect::<Vec<Arc<Member>>>() {
        if let Some(sync) = member.sync {
            refuse_sync(draft, sync, ErrorCode::RebalanceInProgress);
        }
        group.change(&member.id, |member| {
            member.assignment = Bytes::new();
            let waited = member.sync.take().is_some();
            if waited && member.join.is_none() {
                member.session_ends = Some(now.monotonic.plus(member.session_timeout()));
            }
        });
    }
}

/// Settles the members if all have joined, unless the group still waits for its first ones.
pub(super) fn settle_if_all_joined(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    if matches!(group.phase, Phase::Preparing { initial: None, .. }) && group.all_joined() {
        settle(draft, id, group);
    }
}

/// Ends the wait for the first members, or waits once more if others came meanwhile.
pub(super) fn prolong_or_settle(
    draft: &mut Draft<'_>,
    id: &GroupId,
    group: &mut ClassicGroup,
    initial: InitialDelay,
) {
    let delay = draft.config().initial_rebalance_delay.min(initial.remaining);
    if !initial.more_came || delay.is_zero() {
        return settle(draft, id, group);
    }
    let remaining = initial.remaining.saturating_sub(initial.delay);
    let until = draft.now.monotonic.plus(delay);
    let initial = Some(InitialDelay { delay, remaining, more_came: false });
    group.phase = Phase::Preparing { until, initial };
}

/// Settles the members of the next generation: those that joined, and static ones. If only static
/// members are left and none of them joined, the group waits on until their sessions end.
pub(super) fn settle(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    let late = group.members().filter(|member| member.join.is_none() && member.instance.is_none());
    for member in late.map(|member| member.id.clone()).collect::<Vec<MemberId>>() {
        group.remove(&member);
    }
    if group.size() == 0 {
        become_empty(draft, id, group);
    } else if group.elect_joined_leader() {
        begin_generation(draft, group);
    } else {
        let until = draft.now.monotonic.plus(group.rebalance_timeout());
        group.phase = Phase::Preparing { until, initial: None };
    }
}

fn become_empty(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    let now = draft.now;
    let had_members = group.generation() > 0;
    group.next_generation();
    group.protocol = None;
    group.leader = None;
    group.remember_subscriptions();
    group.enter(Phase::Empty, now);
    let rebalance = group.finish_rebalance(id, now);
    if !group.kept && !had_members {
        // No member was ever told a generation, so there is nothing to keep.
        if std::mem::take(&mut group.announced) {
            draft.record(GroupRecord::Classic { group: id.clone(), value: None });
        }
        return;
    }
    record(draft, id, group);
    if let Some(rebalance) = rebalance {
        draft.effect(Effect::Rebalanced(rebalance));
    }
}

/// Answers all that joined, and waits for their SyncGroups.
fn begin_generation(draft: &mut Draft<'_>, group: &mut ClassicGroup) {
    let now = draft.now;
    group.next_generation();
    group.protocol = group.vote();
    group.remember_subscriptions();
    let until = now.monotonic.plus(group.rebalance_timeout());
    group.enter(Phase::Completing { until }, now);
    for member in group.members().cloned().collect::<Vec<Arc<Member>>>() {
        if let Some(join) = member.join {
            let response = group.joined_response(&member.id);
            draft.reply(join, GroupResponse::Join(response));
        }
        group.change(&member.id, |member| {
            member.join = None;
            member.is_new = false;
            member.session_ends = Some(now.monotonic.plus(member.session_timeout()));
        });
        group.unsynced.insert(member.id.clone());
    }
}

/// Writes the group's current state to the log.
pub(super) fn record(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    group.kept = true;
    draft.record(GroupRecord::Classic { group: id.clone(), value: Some(group.to_stored()) });
}

/// Removes a member. If it has parked requests, they are answered with UNKNOWN_MEMBER_ID.
pub(super) fn give_up(
    draft: &mut Draft<'_>,
    group: &mut ClassicGroup,
    id: &str,
) -> Option<Arc<Member>> {
    let member = group.remove(id)?;
    refuse_parked(draft, &member, "", ErrorCode::UnknownMemberId);
    Some(member)
}

impl ClassicGroup {
    /// Generation ids are never negative: on the wire that means "none".
    fn next_generation(&mut self) {
        self.generation = self.generation.checked_add(1).unwrap_or(1);
    }
}
