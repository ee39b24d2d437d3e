//! Members leave, or are removed because they were silent for too long.

use std::sync::Arc;

use crate::group::command::GroupRequest;
use crate::group::consumer::edit::{Edit, member_tombstones};
use crate::group::consumer::member::{Current, MemberState, STATIC_LEAVE_EPOCH, Timers};
use crate::group::consumer::members::{known_static, open};
use crate::group::consumer::state::ConsumerGroup;
use crate::group::consumer::target::{self, metadata_hash};
use crate::group::consumer::{migrate, regex};
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::RebalanceCause;
use crate::group::record::GroupRecord;
use crate::group::refusal::GroupRefusal;
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use ottla_types::clock::Monotonic;

/// ConsumerGroupHeartbeat with epoch -1 or -2: a member leaves.
pub(super) fn leave(
    draft: &mut Draft<'_>,
    request: &GroupRequest<ConsumerGroupHeartbeatRequest>,
) -> Result<ConsumerGroupHeartbeatResponse, GroupRefusal> {
    let body = &request.body;
    let mut edit = open(draft, &body.group_id, false)?;
    let (id, member) = match &body.instance_id {
        Some(instance) => known_static(&edit, &body.member_id, instance)?,
        None => match edit.group.members.get_key_value(&*body.member_id) {
            Some((id, member)) => (id.clone(), member.clone()),
            None => return Err(GroupRefusal::unknown_member(&body.member_id, &edit.id)),
        },
    };
    if body.member_epoch == STATIC_LEAVE_EPOCH {
        // It keeps its partitions until it is back or its session ends.
        let next = Current {
            epoch: STATIC_LEAVE_EPOCH,
            revoking: Arc::default(),
            ..member.current.clone()
        };
        edit.set_current(&id, &next);
        edit.group.touch(&id, |member| member.timers.rebalance = None);
        edit.finish(draft);
    } else {
        fence_and_finish(draft, edit, &[id], RebalanceCause::MemberLeft, "");
    }
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some((&*body.member_id).into()),
        member_epoch: body.member_epoch,
        ..ConsumerGroupHeartbeatResponse::default()
    })
}

/// Removes members from the group, which becomes a classic one if only classic members remain.
pub(super) fn fence_and_finish(
    draft: &mut Draft<'_>,
    mut edit: Edit<'_>,
    ids: &[MemberId],
    cause: RebalanceCause,
    reason: &str,
) {
    if migrate::may_downgrade(&edit, ids) {
        return migrate::downgrade(draft, edit, ids, cause, reason);
    }
    fence(&mut edit, ids, cause, reason);
    edit.finish(draft);
}

/// Removes members from the group. The others get their partitions with the next heartbeats.
fn fence(edit: &mut Edit<'_>, ids: &[MemberId], cause: RebalanceCause, reason: &str) {
    edit.because(cause, ids.first(), reason);
    let last = !edit.group.members.iter().any(|(id, it)| it.target.is_some() && !ids.contains(id));
    let before = if last { target::targets(&edit.group) } else { Vec::new() };
    let mut keeps_topics = edit.group.soft.compared == Some(edit.image.version());
    for id in ids {
        let Some(member) = edit.member(id).cloned() else { continue };
        if !last {
            edit.departs(id);
        }
        edit.remove(id);
        keeps_topics = keeps_topics && edit.group.has_subscriber_like(&member.metadata);
        if let Some(regex) = &member.metadata.regex {
            regex::drop_unused(edit, regex);
        }
    }
    let hash = if keeps_topics {
        edit.group.metadata_hash
    } else {
        metadata_hash(&edit.group, edit.image)
    };
    edit.set_epoch(edit.group.epoch + 1, hash);
    // Until a deadline is due, it may be too early.
    if edit.group.is_empty() || edit.group.next_deadline() <= Some(edit.now.monotonic) {
        edit.group.look_ahead();
    }
    if edit.group.is_empty() {
        // No member is left to ask for a new target, so the rebalance ends here.
        if let Some(pending) = edit.group.soft.pending.take() {
            target::report(edit, &pending, &before);
        }
    }
}

/// Removes the members whose deadlines have passed.
pub(in crate::group) fn expire(draft: &mut Draft<'_>, id: &GroupId, group: &ConsumerGroup) {
    let mut room = draft.room();
    let mut edit = Edit::new(draft, id.clone(), group.clone());
    let now = edit.now.monotonic;
    let is_due = |at: Option<Monotonic>| at.is_some_and(|at| at <= now);
    let overdue = |timers: &Timers| match timers {
        Timers { session, .. } if is_due(*session) => Some(RebalanceCause::SessionTimedOut),
        Timers { rebalance, .. } if is_due(*rebalance) => Some(RebalanceCause::PollTimedOut),
        Timers { join, sync, .. } if is_due(*join) || is_due(*sync) => {
            Some(RebalanceCause::RebalanceTimedOut)
        }
        _ => None,
    };
    let members = group.members.iter();
    let gone = members.filter_map(|(id, member)| Some((id.clone(), overdue(&member.timers)?)));
    // Members that do not fit in are still overdue, and are removed with the next tick.
    let gone: Vec<(MemberId, RebalanceCause)> = gone
        .take_while(|(member, _)| {
            let fits = room > 0;
            room = room.saturating_sub(passing_bytes(id, group, member));
            fits
        })
        .collect();
    if let Some((_, cause)) = gone.first() {
        ottla_types::reached!("groups: a consumer is fenced after a timeout");
        let ids: Vec<MemberId> = gone.iter().map(|(id, _)| id.clone()).collect();
        fence_and_finish(draft, edit, &ids, *cause, "");
    } else {
        edit.group.look_ahead();
        edit.finish(draft);
    }
}

/// The approximate size of the records that remove a member, including its regular expression.
fn passing_bytes(id: &GroupId, group: &ConsumerGroup, member: &MemberId) -> usize {
    let regex = group.members.get(member).and_then(|member| member.metadata.regex.as_deref());
    let tombstones = member_tombstones(id, member);
    tombstones.iter().map(GroupRecord::size_bytes).sum::<usize>() + regex.map_or(0, str::len)
}

/// Gives every member a full session timeout after the group was read from the log. Members that
/// have to give up partitions get their full rebalance timeout for it.
pub(in crate::group) fn loaded(draft: &mut Draft<'_>, id: &GroupId, group: &ConsumerGroup) {
    let mut edit = Edit::new(draft, id.clone(), group.clone());
    edit.group.soft = Default::default();
    let now = edit.now.monotonic;
    for id in group.members.keys() {
        let default = edit.times.session_timeout;
        edit.group.touch(id, |member| {
            let session = Some(now.plus(member.session_timeout(default)));
            let revokes = member.current.state == MemberState::UnrevokedPartitions;
            let deadline = now.plus(member.metadata.rebalance_timeout());
            let rebalance = (revokes && !member.is_classic()).then_some(deadline);
            member.timers = Timers { session, rebalance, ..Timers::default() };
        });
    }
    if edit.group.epoch > edit.group.target_epoch && !edit.group.is_empty() {
        ottla_types::reached!("groups: a rebalance resumes after a failover");
        edit.because(RebalanceCause::CoordinatorMoved, None, "");
    }
    edit.finish(draft);
}

/// Removes an Empty group, with tombstones for all of its records except offsets.
pub(in crate::group) fn remove(draft: &mut Draft<'_>, id: &GroupId, group: &ConsumerGroup) {
    for record in group.tombstones(id) {
        draft.record(record);
    }
    draft.put(id, None);
}
