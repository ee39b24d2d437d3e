//! JoinGroup: a member joins, joins again, or takes the place of its former self.

use std::sync::Arc;
use std::time::Duration;

use crate::group::classic::group::{ClassicGroup, Phase};
use crate::group::classic::member::{Member, duration_of};
use crate::group::classic::rebalance::{
    give_up, prepare, rebalance_or_settle, record, settle_if_all_joined,
};
use crate::group::classic::responses::{refuse_join, refuse_parked};
use crate::group::classic::stored::subscribed_topics;
use crate::group::classic::trigger::Trigger;
use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::config::GroupConfig;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::RebalanceCause;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use ottla_types::ErrorCode;

type Join = GroupRequest<JoinGroupRequest>;

/// The longest wait of a new member's JoinGroup. The member has no id yet to send heartbeats with,
/// so a client that reconnects would otherwise leave a dead member behind each time.
const NEW_MEMBER_JOIN_TIMEOUT: Duration = Duration::from_secs(300);

/// From this version on, a dynamic member first gets an id (KIP-394).
const MEMBER_ID_REQUIRED: i16 = 4;

/// From this version on, a leader can be told to skip the assignment (KIP-814).
const SKIP_ASSIGNMENT: i16 = 9;

/// Checks the fields that do not depend on the group.
pub(in crate::group) fn check_request(
    config: &GroupConfig,
    request: &Join,
) -> Result<(), ErrorCode> {
    if request.body.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let allowed = config.min_session_timeout..=config.max_session_timeout;
    let timeout_ms = request.body.session_timeout_ms;
    if timeout_ms < 0 || !allowed.contains(&duration_of(timeout_ms)) {
        return Err(ErrorCode::InvalidSessionTimeout);
    }
    Ok(())
}

/// Handles a JoinGroup to an existing or a new group.
pub(super) fn join(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup, request: &Join) {
    let member = request.body.member_id.as_str();
    if !has_room(group, member, draft.config().max_size) {
        give_up(draft, group, member);
        group.remove_pending(member);
        refuse_join(draft, request.request_id, "", ErrorCode::GroupMaxSizeReached);
        return settle_if_all_joined(draft, id, group);
    }
    let protocols = &request.body.protocols;
    let names: Vec<&str> = protocols.iter().map(|protocol| protocol.name.as_str()).collect();
    if !group.supports(&request.body.protocol_type, &names) {
        return refuse_join(
            draft,
            request.request_id,
            member,
            ErrorCode::InconsistentGroupProtocol,
        );
    }
    match &request.body.group_instance_id {
        None if member.is_empty() => join_unknown(draft, id, group, request),
        Some(instance) if member.is_empty() => match group.static_member(instance).cloned() {
            Some(former) => take_over(draft, id, group, &former, request),
            None => add(draft, id, group, fresh_id(request), request),
        },
        None if group.remove_pending(member) => {
            add(draft, id, group, MemberId::from(member), request);
        }
        _ => join_known(draft, id, group, request),
    }
}

/// During a rebalance only the members that have joined count. If there are too many, the last ones
/// are turned away.
fn has_room(group: &ClassicGroup, member: &str, max_size: usize) -> bool {
    let known = group.member(member);
    match group.phase {
        Phase::Empty => true,
        Phase::Preparing { .. } => {
            known.is_some_and(|member| member.join.is_some()) || group.joined() < max_size
        }
        Phase::Completing { .. } | Phase::Stable { .. } => {
            known.is_some() || group.size() < max_size
        }
    }
}

/// Makes `client_id-uuid`, or `instance_id-uuid` for a static member.
fn fresh_id(request: &Join) -> MemberId {
    let name = request.body.group_instance_id.as_deref().unwrap_or(&request.client.id);
    MemberId::from(format!("{name}-{}", request.fresh).as_str())
}

/// Gives an id to a dynamic member that has none. The member has its session timeout to join with
/// it.
fn join_unknown(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup, request: &Join) {
    let member = fresh_id(request);
    if request.version < MEMBER_ID_REQUIRED {
        return add(draft, id, group, member, request);
    }
    refuse_join(draft, request.request_id, &member, ErrorCode::MemberIdRequired);
    let ends = draft.now.monotonic.plus(duration_of(request.body.session_timeout_ms));
    group.insert_pending(member, ends);
}

/// Adds a member, parks its JoinGroup and starts a rebalance.
fn add(
    draft: &mut Draft<'_>,
    id: &GroupId,
    group: &mut ClassicGroup,
    member: MemberId,
    request: &Join,
) {
    if let Phase::Preparing { initial: Some(initial), .. } = &mut group.phase {
        initial.more_came = true;
    }
    if group.size() == 0 {
        group.protocol_type = Some(Arc::from(request.body.protocol_type.as_str()));
    }
    let member = Member {
        session_ends: Some(draft.now.monotonic.plus(NEW_MEMBER_JOIN_TIMEOUT)),
        join: Some(request.request_id),
        ..Member::joining(member, request)
    };
    let trigger = Trigger::by(&member, RebalanceCause::MemberJoined, reason(request));
    group.insert(member);
    rebalance_or_settle(draft, id, group, trigger);
}

/// Handles the JoinGroup of a member that has had its id for longer.
fn join_known(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup, request: &Join) {
    let name = request.body.member_id.as_str();
    let checked = group.check_member(name, request.body.group_instance_id.as_deref());
    let member = match (checked, group.member(name)) {
        (Ok(()), Some(member)) => member.clone(),
        (Err(error), _) => return refuse_join(draft, request.request_id, name, error),
        (Ok(()), None) => {
            return refuse_join(draft, request.request_id, name, ErrorCode::UnknownMemberId);
        }
    };
    let unchanged = member.supports_just(&request.body.protocols);
    let is_leader = group.leader.as_ref() == Some(&member.id);
    match group.phase {
        // The generation is settled, so the member missed the response to its last JoinGroup.
        Phase::Completing { .. } if unchanged => {
            let response = group.joined_response(&member.id);
            draft.reply(request.request_id, GroupResponse::Join(response));
        }
        // A leader that joins again wants a new assignment; any other member can just sync.
        Phase::Stable { .. } if unchanged && !is_leader => {
            let response = group.generation_response(&member.id);
            draft.reply(request.request_id, GroupResponse::Join(response));
        }
        Phase::Empty => {
            refuse_join(draft, request.request_id, name, ErrorCode::UnknownMemberId);
        }
        Phase::Preparing { .. } | Phase::Completing { .. } | Phase::Stable { .. } => {
            park(draft, group, &member, request);
            let cause = cause_of_rejoin(group, &member, is_leader);
            let trigger = Trigger::by(&member, cause, reason(request));
            rebalance_or_settle(draft, id, group, trigger);
        }
    }
}

/// Parks another JoinGroup of a member. If one is parked already, its client has lost it.
fn park(draft: &mut Draft<'_>, group: &mut ClassicGroup, member: &Member, request: &Join) {
    if let Some(lost) = member.join {
        refuse_join(draft, lost, &member.id, ErrorCode::RebalanceInProgress);
    }
    group.change(&member.id, |member| {
        member.join_again(request);
        if !member.is_new {
            member.session_ends = None;
        }
    });
}

/// The cause of a rebalance by a member that joins again. `before` is the member until now. Members
/// of cooperative assignors list their partitions in each subscription, so only other topics or
/// assignors count as a changed subscription.
fn cause_of_rejoin(group: &ClassicGroup, before: &Member, is_leader: bool) -> RebalanceCause {
    let says = |member: &Member| -> Vec<_> {
        let said = member.protocols.iter().map(|protocol| {
            let topics = match group.is_of_consumers() {
                true => subscribed_topics(&protocol.metadata).ok(),
                false => None,
            };
            let opaque = if topics.is_none() { Some(protocol.metadata.clone()) } else { None };
            (protocol.name.clone(), topics, opaque)
        });
        said.collect()
    };
    let same = group.member(&before.id).is_some_and(|after| says(after) == says(before));
    match (same, is_leader) {
        (true, true) => RebalanceCause::LeaderRejoined,
        (true, false) => RebalanceCause::MemberRejoined,
        (false, _) => RebalanceCause::SubscriptionChanged,
    }
}

/// Replaces the static member `former`, which comes back under a new id (KIP-345).
fn take_over(
    draft: &mut Draft<'_>,
    id: &GroupId,
    group: &mut ClassicGroup,
    former: &MemberId,
    request: &Join,
) {
    let leader_before = group.leader.clone();
    let unsynced = group.unsynced.contains(former);
    let Some(old) = group.remove(former) else { return };
    refuse_parked(draft, &old, former, ErrorCode::FencedInstanceId);
    let new = Member {
        assignment: old.assignment.clone(),
        is_new: false,
        session_ends: Some(draft.now.monotonic.plus(duration_of(request.body.session_timeout_ms))),
        ..Member::joining(fresh_id(request), request)
    };
    if leader_before.as_ref() == Some(former) {
        group.leader = Some(new.id.clone());
    }
    if unsynced {
        group.unsynced.insert(new.id.clone());
    }
    group.rename_in_assignment(former, &new.id);
    group.insert(new.clone());
    if matches!(group.phase, Phase::Stable { .. }) && group.vote() == group.protocol {
        let response =
            taken_over_response(group, leader_before.as_deref(), &new.id, request.version);
        draft.reply(request.request_id, GroupResponse::Join(response));
        return record(draft, id, group);
    }
    park(draft, group, &new, request);
    match group.phase {
        Phase::Stable { .. } => {
            let trigger = Trigger::by(&new, RebalanceCause::SubscriptionChanged, reason(request));
            prepare(draft, id, group, trigger);
        }
        // The leader may already know the former id, and would assign to that.
        Phase::Completing { .. } => {
            let trigger = Trigger::by(&new, RebalanceCause::MemberJoined, reason(request));
            prepare(draft, id, group, trigger);
        }
        Phase::Empty | Phase::Preparing { .. } => settle_if_all_joined(draft, id, group),
    }
}

/// The response when the group stays as it is. A returning leader learns that it leads only in
/// versions that can also tell it to skip the assignment.
fn taken_over_response(
    group: &ClassicGroup,
    leader_before: Option<&str>,
    member: &MemberId,
    version: i16,
) -> JoinGroupResponse {
    if version >= SKIP_ASSIGNMENT {
        let skip_assignment = group.leader.as_ref() == Some(member);
        return JoinGroupResponse { skip_assignment, ..group.joined_response(member) };
    }
    let leader = leader_before.unwrap_or_default().into();
    JoinGroupResponse { leader, ..group.generation_response(member) }
}

/// The reason that the member gave for joining.
fn reason(request: &Join) -> &str {
    request.body.reason.as_deref().unwrap_or_default()
}
