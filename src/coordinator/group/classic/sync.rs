//! SyncGroup: the leader sends the assignment, and every member gets its part.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::group::classic::group::{ClassicGroup, Phase};
use crate::group::classic::member::Member;
use crate::group::classic::rebalance::record;
use crate::group::classic::responses::refuse_sync;
use crate::group::command::{Effect, GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use ottla_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use ottla_types::ErrorCode;
use ottla_types::clock::Monotonic;

type Sync = GroupRequest<SyncGroupRequest>;

/// Handles a member's request for its part of the assignment.
pub(super) fn sync(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup, request: &Sync) {
    let member = match check(group, &request.body) {
        Ok(member) => member,
        Err(error) => return refuse_sync(draft, request.request_id, error),
    };
    match group.phase {
        Phase::Empty => refuse_sync(draft, request.request_id, ErrorCode::UnknownMemberId),
        Phase::Preparing { .. } => {
            refuse_sync(draft, request.request_id, ErrorCode::RebalanceInProgress);
        }
        Phase::Completing { until } => {
            park(draft, group, &member, request);
            if group.leader.as_ref() == Some(&member.id) {
                accept_assignment(draft, id, group, until, &request.body.assignments);
            }
        }
        Phase::Stable { .. } => {
            group.has_synced(&member.id);
            let response = group.synced_response(&member);
            draft.reply(request.request_id, GroupResponse::Sync(response));
        }
    }
}

/// Returns the member that asks, if the request is valid.
fn check(group: &ClassicGroup, body: &SyncGroupRequest) -> Result<Arc<Member>, ErrorCode> {
    group.check_member(&body.member_id, body.group_instance_id.as_deref())?;
    if body.generation_id != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    let differs = |requested: Option<&str>, ours: Option<&str>| {
        requested.is_some_and(|requested| ours.is_some_and(|ours| requested != ours))
    };
    if differs(body.protocol_type.as_deref(), group.protocol_type())
        || differs(body.protocol_name.as_deref(), group.protocol())
    {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    group.member(&body.member_id).cloned().ok_or(ErrorCode::UnknownMemberId)
}

/// Parks a SyncGroup until the leader sends the assignment. If one is parked already, its client
/// has lost it.
fn park(draft: &mut Draft<'_>, group: &mut ClassicGroup, member: &Member, request: &Sync) {
    if let Some(lost) = member.sync {
        refuse_sync(draft, lost, ErrorCode::RebalanceInProgress);
    }
    group.change(&member.id, |member| {
        member.sync = Some(request.request_id);
        member.session_ends = None;
    });
    group.has_synced(&member.id);
}

/// Stores the leader's assignment, then sends it out. Members that the leader left out get nothing.
fn accept_assignment(
    draft: &mut Draft<'_>,
    id: &GroupId,
    group: &mut ClassicGroup,
    sync_until: Monotonic,
    assignments: &[SyncGroupRequestAssignment],
) {
    let parts = assignments.iter().map(|part| (part.member_id.as_str(), &part.assignment));
    let parts: BTreeMap<&str, &Bytes> = parts.collect();
    let now = draft.now;
    for member in group.members().cloned().collect::<Vec<Arc<Member>>>() {
        let part = parts.get(&*member.id).map_or(&[][..], |part| part);
        group.change(&member.id, |member| {
            member.assignment = Bytes::copy_from_slice(part);
            if member.sync.take().is_some() {
                member.session_ends = Some(now.monotonic.plus(member.session_timeout()));
            }
        });
        if let (Some(sync), Some(assigned)) = (member.sync, group.member(&member.id)) {
            let response = group.synced_response(assigned);
            draft.reply(sync, GroupResponse::Sync(response));
        }
    }
    let until = (!group.unsynced.is_empty()).then_some(sync_until);
    group.enter(Phase::Stable { until }, now);
    record(draft, id, group);
    if let Some(rebalance) = group.finish_rebalance(id, now) {
        draft.effect(Effect::Rebalanced(rebalance));
    }
}
