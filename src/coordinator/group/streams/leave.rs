//! Members leave, or are removed because they were silent for too long.

use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::RebalanceCause;
use crate::group::record::{GroupRecord, StreamsRecord};
use crate::group::refusal::GroupRefusal;
use crate::group::streams::edit::Edit;
use crate::group::streams::member::{Current, MemberState, STATIC_LEAVE_EPOCH};
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::{admit, target};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};

/// StreamsGroupHeartbeat with epoch -1 or -2: a member leaves.
pub(super) fn leave(
    draft: &mut Draft<'_>,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<StreamsGroupHeartbeatResponse, GroupRefusal> {
    let mut edit = Edit::open(draft, &request.group_id)?;
    // Also a member that has been removed meanwhile can stop the application.
    if request.shutdown_application && !edit.group.are_all_away() {
        edit.group
            .soft
            .shutdown_requested_by
            .get_or_insert_with(|| request.member_id.as_str().into());
    }
    let id = match admit::known_member(&edit, request) {
        Ok(id) => id,
        Err(refusal) => {
            edit.finish(draft);
            return Err(refusal);
        }
    };
    if request.member_epoch == STATIC_LEAVE_EPOCH {
        // It keeps its tasks until it is back or its session ends.
        let current = edit.member(&id).current;
        let (assigned, state) = (current.assigned.clone(), current.state);
        let away = Current { epoch: STATIC_LEAVE_EPOCH, assigned, state, ..Current::default() };
        edit.set_current(&id, &away);
        edit.group.set_timers(&id, |timers| timers.rebalance = None);
    } else {
        target::fence(&mut edit, &[id], RebalanceCause::MemberLeft);
    }
    if edit.group.are_all_away() {
        edit.group.soft.shutdown_requested_by = None;
    }
    edit.finish(draft);
    Ok(StreamsGroupHeartbeatResponse {
        member_id: request.member_id.clone(),
        member_epoch: request.member_epoch,
        status: Some(Vec::new()),
        ..StreamsGroupHeartbeatResponse::default()
    })
}

/// Removes the members whose deadlines have passed, and ends the wait of the first members.
pub(in crate::group) fn expire(draft: &mut Draft<'_>, id: &GroupId, group: &StreamsGroup) {
    let mut edit = Edit::new(draft, id, group.clone());
    let (now, mut room) = (edit.now.monotonic, draft.room());
    // Members that do not fit in are still overdue, and are removed with the next tick.
    let overdue = group.deadlines().take_while(|(at, member)| {
        let fits = room > 0;
        let record = StreamsRecord::Member((*member).clone(), None);
        room = room
            .saturating_sub(3 * GroupRecord::Streams { group: id.clone(), record }.size_bytes());
        fits && *at <= now
    });
    let overdue: Vec<MemberId> = overdue.map(|(_, member)| member.clone()).collect();
    if let Some(first) = overdue.first() {
        let cause = match edit.member(first).timers.session.is_some_and(|at| at <= now) {
            true => RebalanceCause::SessionTimedOut,
            false => RebalanceCause::PollTimedOut,
        };
        target::fence(&mut edit, &overdue, cause);
    }
    // The next heartbeat computes the target. Here it could make the batch of a tick too large.
    edit.group.soft.delayed_until.take_if(|until| *until <= now);
    edit.finish(draft);
}

/// Gives every member a full session timeout after the group was read from the log. Members that
/// have to give up tasks get their full rebalance timeout for it.
pub(in crate::group) fn loaded(draft: &mut Draft<'_>, id: &GroupId, group: &StreamsGroup) {
    let mut edit = Edit::new(draft, id, group.clone());
    for (id, member) in &group.members {
        edit.heard(id);
        if member.current.state == MemberState::UnrevokedTasks
            && !member.current.revoking.is_empty()
        {
            let deadline = edit.now.monotonic.plus(member.metadata.rebalance_timeout());
            edit.group.set_timers(id, |timers| timers.rebalance = Some(deadline));
        }
    }
    if group.epoch > group.target_epoch && !group.is_empty() {
        edit.because(RebalanceCause::CoordinatorMoved, None, "");
    }
    edit.finish(draft);
}

/// Removes an empty group. Its offsets have tombstones of their own.
pub(in crate::group) fn remove(draft: &mut Draft<'_>, id: &GroupId) {
    use StreamsRecord::{Epoch, TargetEpoch, Topology};
    for record in [TargetEpoch(None), Topology(None), Epoch(None)] {
        draft.record(GroupRecord::Streams { group: id.clone(), record });
    }
    draft.put(id, None);
}
