//! A member's way to its target. It first gives up what it has to; then it gets the target's epoch,
//! and each new task as soon as that is free.
//!
//! A copy that is to become active stays with its member until then, and changes its role in one
//! step. A client that had to close it in between would lose the stores that it keeps in memory.

use crate::group::ids::MemberId;
use crate::group::streams::edit::Edit;
use crate::group::streams::member::{Current, JOIN_EPOCH, Member, MemberState};
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::task::{Assignment, TaskId, Tasks};

/// Moves a member towards its target. `owned` has its tasks, if its heartbeat lists them.
pub(super) fn reconcile(
    edit: &mut Edit<'_>,
    id: &MemberId,
    owned: Option<&Assignment>,
    request_epoch: i32,
) {
    let member = edit.member(id);
    let may_revoke = request_epoch == JOIN_EPOCH || !is_unacknowledged(&member);
    let Some(mut next) = next(&edit.group, id, &member, owned, may_revoke) else { return };
    let before = &member.current;
    if next.epoch != before.epoch {
        // It may lose several responses in a row, and then still has the epoch of this request.
        next.previous_epoch = request_epoch;
    }
    let active = next.assigned.active.iter().chain(&next.revoking.active);
    let since = |task: &TaskId| before.active_since.get(task).copied().unwrap_or(next.epoch);
    next.active_since = active.map(|task| (task.clone(), since(task))).collect();
    if next == **before {
        return;
    }
    edit.set_current(id, &next);
    let deadline = edit.now.monotonic.plus(member.metadata.rebalance_timeout());
    let deadline = (next.state == MemberState::UnrevokedTasks).then_some(deadline);
    edit.group.set_timers(id, |timers| timers.rebalance = deadline);
}

/// The member's next step; none if it stays where it is.
fn next(
    group: &StreamsGroup,
    id: &MemberId,
    member: &Member,
    owned: Option<&Assignment>,
    may_revoke: bool,
) -> Option<Current> {
    let current = &*member.current;
    let may_have = |tasks: &Assignment| owned.is_none_or(|owned| owned.overlaps(tasks));
    let epoch = match current.state {
        MemberState::Stable if current.epoch == group.target_epoch => return None,
        MemberState::UnrevokedTasks if may_have(&current.revoking) => return None,
        MemberState::UnrevokedTasks => current.epoch.saturating_add(1),
        MemberState::Stable | MemberState::UnreleasedTasks => current.epoch,
    };
    let nothing = Assignment::default();
    let target = member.target.as_deref().unwrap_or(&nothing);
    let (mut assigned, revoking) = split(&current.assigned, target);
    let step = |epoch, state, assigned, revoking| {
        let previous_epoch = current.previous_epoch;
        Some(Current { epoch, previous_epoch, state, assigned, revoking, ..Current::default() })
    };
    if !revoking.is_empty() && !may_revoke {
        return None;
    }
    if !revoking.is_empty() && may_have(&revoking) {
        return step(epoch, MemberState::UnrevokedTasks, assigned, revoking);
    }
    grant(group, id, member, target, &mut assigned);
    let state =
        if assigned == *target { MemberState::Stable } else { MemberState::UnreleasedTasks };
    step(group.target_epoch, state, assigned, nothing.clone())
}

/// True if the member may still be taking up its last assignment. Nothing is revoked meanwhile: that a
/// task is not in its list would not show that the task is free. And if its list stayed the same, it
/// would never send it again. Clients before 4.4 are treated as Kafka treats them.
fn is_unacknowledged(member: &Member) -> bool {
    let last = member.reported.owned.as_deref();
    member.metadata.reports_offsets && last.is_some_and(|last| *last != member.current.assigned)
}

/// Divides the tasks of a member into those that it keeps, in their new roles, and those that it has
/// to give up. An active task that becomes a copy is in both.
fn split(held: &Assignment, target: &Assignment) -> (Assignment, Assignment) {
    let kept = |wanted: &Tasks, same_role: &Tasks| -> Tasks {
        let promoted = same_role.intersection(&target.active);
        wanted.iter().filter(|task| held.has(task)).chain(promoted).cloned().collect()
    };
    let dropped = |copies: &Tasks| copies.iter().filter(|it| !target.has(it)).cloned().collect();
    (
        Assignment {
            active: &held.active & &target.active,
            standby: kept(&target.standby, &held.standby),
            warmup: kept(&target.warmup, &held.warmup),
        },
        Assignment {
            active: &held.active - &target.active,
            standby: dropped(&held.standby),
            warmup: dropped(&held.warmup),
        },
    )
}

/// Adds the tasks of the target that are free. The threads of an instance share one folder for each
/// task, so only one of them can have it, in whatever role.
fn grant(
    group: &StreamsGroup,
    id: &MemberId,
    member: &Member,
    target: &Assignment,
    assigned: &mut Assignment,
) {
    let process = &member.metadata.process_id;
    let is_with_sibling = |task: &TaskId| {
        group.holders(task).any(|(other, it)| other != id && it.metadata.process_id == *process)
    };
    for task in &target.active - &assigned.active {
        let is_released = group.owner(&task).is_none_or(|owner| owner == id);
        if is_released && !is_with_sibling(&task) {
            assigned.standby.remove(&task);
            assigned.warmup.remove(&task);
            assigned.active.insert(task);
        }
    }
    let is_free = |task: &TaskId| !is_with_sibling(task);
    assigned.standby.extend((&target.standby - &assigned.standby).into_iter().filter(is_free));
    assigned.warmup.extend((&target.warmup - &assigned.warmup).into_iter().filter(is_free));
}
