//! Timeouts of a classic group: silent members are removed, and rebalances go on without them.

use crate::group::classic::group::{ClassicGroup, Phase};
use crate::group::classic::rebalance::{
    give_up, prepare, prolong_or_settle, rebalance_or_settle, settle,
};
use crate::group::classic::trigger::Trigger;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::RebalanceCause;

/// Removes the members whose sessions have ended, then checks the deadline of the phase.
pub(super) fn expire(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    let now = draft.now.monotonic;
    while let Some(lost) = group.lost_member(now) {
        expire_session(draft, id, group, &lost);
    }
    match group.phase {
        Phase::Preparing { until, initial } if until <= now => match initial {
            Some(initial) => prolong_or_settle(draft, id, group, initial),
            None => settle(draft, id, group),
        },
        Phase::Completing { until } | Phase::Stable { until: Some(until) } if until <= now => {
            expire_sync(draft, id, group);
        }
        Phase::Empty
        | Phase::Preparing { .. }
        | Phase::Completing { .. }
        | Phase::Stable { .. } => {}
    }
}

/// Removes a member that was silent for too long, or a pending one that never joined.
fn expire_session(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup, lost: &MemberId) {
    let was_pending = group.remove_pending(lost);
    let member = give_up(draft, group, lost);
    match (group.phase, member) {
        (Phase::Preparing { .. }, _) if group.all_joined() => settle(draft, id, group),
        (Phase::Completing { .. } | Phase::Stable { .. }, Some(member)) if !was_pending => {
            let trigger = Trigger::by(&member, RebalanceCause::SessionTimedOut, "");
            rebalance_or_settle(draft, id, group, trigger);
        }
        (
            Phase::Empty
            | Phase::Preparing { .. }
            | Phase::Completing { .. }
            | Phase::Stable { .. },
            _,
        ) => {}
    }
}

/// Removes members that joined but did not sync within the rebalance timeout.
fn expire_sync(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    ottla_types::reached!("groups: a classic member does not sync in time");
    let late: Vec<MemberId> = group.unsynced.iter().cloned().collect();
    let given_up: Vec<_> = late.iter().filter_map(|member| give_up(draft, group, member)).collect();
    let cause = RebalanceCause::RebalanceTimedOut;
    let trigger = match given_up.first() {
        Some(member) => Trigger::by(member, cause, ""),
        None => Trigger::by_nobody(cause),
    };
    prepare(draft, id, group, trigger);
}

/// Gives every member a full session timeout after the group was read from the log. If the group is
/// larger than now allowed, a rebalance starts, in which the last members to join are turned away.
pub(super) fn loaded(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    let now = draft.now;
    for member in group.members().map(|member| member.id.clone()).collect::<Vec<MemberId>>() {
        group.keep_alive(&member, now);
    }
    if group.size() > draft.config().max_size {
        prepare(draft, id, group, Trigger::by_nobody(RebalanceCause::CoordinatorMoved));
    }
}
