//! Members of the classic protocol in a group of the consumer protocol. The broker assigns their
//! partitions too. It tells them to join again when they have to give up partitions or can get
//! some: JoinGroup is then their step of reconciliation, and SyncGroup returns the resulting
//! assignment.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::consumer::edit::Edit;
use crate::group::consumer::embedded::{by_id, encoded, subscription_of};
use crate::group::consumer::heartbeat::advance;
use crate::group::consumer::leave::fence_and_finish;
use crate::group::consumer::member::{Member, MemberState, Metadata, topic_names};
use crate::group::consumer::members::{known_static, newcomer, refuse_if_full, take_over};
use crate::group::consumer::migrate;
use crate::group::consumer::reconcile::waits_for_others;
use crate::group::consumer::target;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::rebalance::RebalanceCause;
use crate::group::refusal::GroupRefusal;
use crate::group::state::Group;
use crate::group::stored::{ClassicMemberMetadata, ClassicProtocol};
use crate::group::{GroupConfig, MigrationPolicy, classic};
use ottla_protocol::Str;
use ottla_protocol::codec::DecodeError;
use ottla_protocol::consumer_protocol::{CONSUMER, ConsumerProtocolSubscription};
use ottla_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use ottla_protocol::messages::leave_group::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse,
};
use ottla_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use ottla_types::ErrorCode;

/// From this version on, a dynamic member first gets an id (KIP-394).
const MEMBER_ID_REQUIRED: i16 = 4;

/// JoinGroup to a group of the consumer protocol. An empty group is replaced by a classic one.
pub(in crate::group) fn classic_join(
    draft: &mut Draft<'_>,
    request: GroupRequest<JoinGroupRequest>,
) {
    let id = GroupId::from(request.body.group_id.as_str());
    let Some(Group::Consumer(group)) = draft.group(&id).map(|group| (**group).clone()) else {
        return classic::join(draft, request);
    };
    let session_timeout = check_session_timeout(request.body.session_timeout_ms, draft.config());
    if group.is_empty() && request.body.member_id.is_empty() && session_timeout.is_ok() {
        super::remove(draft, &id, &group);
        return classic::join(draft, request);
    }
    let edit = Edit::new(draft, id, group);
    let response = join(draft, edit, &request).unwrap_or_else(|refusal| JoinGroupResponse {
        error_code: refusal.code.code(),
        ..JoinGroupResponse::default()
    });
    draft.reply(request.request_id, GroupResponse::Join(response));
}

fn join(
    draft: &mut Draft<'_>,
    mut edit: Edit<'_>,
    request: &GroupRequest<JoinGroupRequest>,
) -> Result<JoinGroupResponse, GroupRefusal> {
    let body = &request.body;
    check_session_timeout(body.session_timeout_ms, edit.config)?;
    if edit.group.is_empty() {
        return Err(GroupRefusal::unknown_member(&body.member_id, &edit.id));
    }
    if edit.config.migration_policy == MigrationPolicy::Disabled {
        let message = format!(
            "Cannot join the consumer group {} with the classic protocol because the group migration is \
             disabled.",
            edit.id
        );
        return Err(GroupRefusal::new(ErrorCode::InconsistentGroupProtocol, message));
    }
    refuse_if_full(&edit, &body.member_id)?;
    check_protocols(&edit, body)?;
    let is_unknown = body.member_id.is_empty();
    let id = match body.member_id.as_str() {
        "" => fresh_id(request),
        id => MemberId::from(id),
    };
    if is_unknown && body.group_instance_id.is_none() && request.version >= MEMBER_ID_REQUIRED {
        return Ok(JoinGroupResponse {
            error_code: ErrorCode::MemberIdRequired.code(),
            member_id: Str::from(&*id),
            ..JoinGroupResponse::default()
        });
    }
    let malformed = |_: DecodeError| {
        GroupRefusal::new(ErrorCode::InconsistentGroupProtocol, "The subscription is malformed.")
    };
    let metadata = body.protocols.first().map(|first| first.metadata.clone()).unwrap_or_default();
    let subscription = subscription_of(metadata).map_err(malformed)?;
    let before = joining_member(&mut edit, &id, body.group_instance_id.as_deref(), is_unknown)?;
    let metadata = member_metadata(&before.metadata, request, &subscription);
    if !before.is_classic() && edit.member(&id).is_some() {
        edit.set_metadata(&id, &metadata);
        if migrate::may_downgrade(&edit, &[]) {
            // The last member of the consumer protocol came back as a classic one.
            let resubscribed =
                before.metadata.topics != metadata.topics || before.metadata.regex.is_some();
            target::raise_epoch(&mut edit, resubscribed);
            let response = joined(body, &id, edit.group.epoch);
            if migrate::is_settled(&edit, &id) {
                migrate::become_classic(draft, edit, &[]);
            } else {
                migrate::downgrade(draft, edit, &[], RebalanceCause::ProtocolChanged, "");
            }
            return Ok(response);
        }
    }
    let owned = by_id(&subscription.owned_partitions, edit.image);
    let current = advance(&mut edit, &id, &before, &metadata, Some(&owned))?;
    edit.heard(&id, duration_of(body.session_timeout_ms));
    let sync = Some(edit.now.monotonic.plus(metadata.rebalance_timeout()));
    edit.group.touch(&id, |member| (member.timers.join, member.timers.sync) = (None, sync));
    edit.finish(draft);
    Ok(joined(body, &id, current.epoch))
}

fn joined(body: &JoinGroupRequest, id: &MemberId, generation_id: i32) -> JoinGroupResponse {
    JoinGroupResponse {
        generation_id,
        protocol_type: Some(Str::from_static(CONSUMER)),
        protocol_name: body.protocols.first().map(|first| first.name.clone()),
        member_id: Str::from(&**id),
        ..JoinGroupResponse::default()
    }
}

fn duration_of(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or_default())
}

fn check_session_timeout(timeout_ms: i32, config: &GroupConfig) -> Result<(), GroupRefusal> {
    let allowed = config.min_session_timeout..=config.max_session_timeout;
    if timeout_ms < 0 || !allowed.contains(&duration_of(timeout_ms)) {
        return Err(GroupRefusal::new(ErrorCode::InvalidSessionTimeout, ""));
    }
    Ok(())
}

/// Checks that the member is a consumer and supports an assignor that all classic members support.
fn check_protocols(edit: &Edit<'_>, body: &JoinGroupRequest) -> Result<(), GroupRefusal> {
    let supports = |classic: &ClassicMemberMetadata, name: &Str| {
        classic.supported_protocols.iter().any(|protocol| protocol.name == *name)
    };
    let others = edit.group.members.iter().filter(|(id, _)| ***id != *body.member_id);
    let classic: Vec<&ClassicMemberMetadata> =
        others.filter_map(|(_, member)| member.metadata.classic.as_deref()).collect();
    let is_common = |name: &Str| classic.iter().all(|classic| supports(classic, name));
    let finds_one = body.protocols.iter().any(|protocol| is_common(&protocol.name));
    if body.protocol_type == CONSUMER && finds_one {
        return Ok(());
    }
    let message = format!("Member {}'s protocols are not supported.", body.member_id.as_str());
    Err(GroupRefusal::new(ErrorCode::InconsistentGroupProtocol, message))
}

/// Makes `client_id-uuid`, or `instance_id-uuid` for a static member, as in classic groups.
fn fresh_id(request: &GroupRequest<JoinGroupRequest>) -> MemberId {
    let name = request.body.group_instance_id.as_deref().unwrap_or(&request.client.id);
    MemberId::from(format!("{name}-{}", request.fresh).as_str())
}

fn joining_member(
    edit: &mut Edit<'_>,
    id: &MemberId,
    instance: Option<&str>,
    is_unknown: bool,
) -> Result<Member, GroupRefusal> {
    let dynamic = |edit: &Edit<'_>| edit.member(id).map_or_else(newcomer, |one| (**one).clone());
    let Some(instance) = instance else { return Ok(dynamic(edit)) };
    if !is_unknown {
        return known_static(edit, id, instance).map(|(_, member)| (*member).clone());
    }
    let known = edit.group.static_member(instance).map(|(id, member)| (id.clone(), member.clone()));
    Ok(match known {
        Some((owner, member)) => take_over(edit, &owner, id, &member),
        None => dynamic(edit),
    })
}

/// The metadata in a classic member's JoinGroup.
fn member_metadata(
    before: &Metadata,
    request: &GroupRequest<JoinGroupRequest>,
    subscription: &ConsumerProtocolSubscription,
) -> Metadata {
    let body = &request.body;
    let rack = subscription.rack_id.as_ref().map(|rack| Arc::from(rack.as_str()));
    let supported = body.protocols.iter().map(|protocol| ClassicProtocol {
        name: protocol.name.to_owned_copy(),
        metadata: Bytes::copy_from_slice(&protocol.metadata),
    });
    let instance = body.group_instance_id.as_deref().map(InstanceId::from);
    Metadata {
        instance_id: instance.or(before.instance_id.clone()),
        rack_id: rack.or(before.rack_id.clone()),
        client_id: request.client.id.clone(),
        client_host: request.client.host.clone(),
        topics: topic_names(&subscription.topics),
        regex: None,
        rebalance_timeout_ms: match body.rebalance_timeout_ms {
            -1 => body.session_timeout_ms,
            timeout_ms => timeout_ms,
        },
        server_assignor: before.server_assignor.clone(),
        classic: Some(Arc::new(ClassicMemberMetadata {
            session_timeout_ms: body.session_timeout_ms,
            supported_protocols: supported.collect(),
        })),
    }
}

/// SyncGroup to a group of the consumer protocol.
pub(in crate::group) fn classic_sync(
    draft: &mut Draft<'_>,
    request: GroupRequest<SyncGroupRequest>,
) {
    let body = &request.body;
    let instance = body.group_instance_id.as_deref();
    let found = find(draft, &body.group_id, &body.member_id, instance, body.generation_id);
    let result = found.and_then(|(edit, id, member)| sync(draft, edit, &id, &member, body));
    let response = result.unwrap_or_else(|error| SyncGroupResponse {
        error_code: error.code(),
        ..SyncGroupResponse::default()
    });
    draft.reply(request.request_id, GroupResponse::Sync(response));
}

fn sync(
    draft: &mut Draft<'_>,
    mut edit: Edit<'_>,
    id: &MemberId,
    member: &Member,
    body: &SyncGroupRequest,
) -> Result<SyncGroupResponse, ErrorCode> {
    let Some(classic) = member.metadata.classic.as_deref() else {
        return Err(ErrorCode::UnknownMemberId);
    };
    let protocol = classic.supported_protocols.first().cloned().unwrap_or_default();
    let is_other = |requested: &Option<Str>, known: &str| {
        requested.as_ref().is_some_and(|requested| *requested != known)
    };
    if is_other(&body.protocol_type, CONSUMER) || is_other(&body.protocol_name, &protocol.name) {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    if has_news(&edit, member) && member.current.state != MemberState::UnrevokedPartitions {
        call_to_join(&mut edit, id, member);
        edit.finish(draft);
        return Err(ErrorCode::RebalanceInProgress);
    }
    edit.heard(id, member.session_timeout(edit.times.session_timeout));
    edit.group.touch(id, |member| member.timers.sync = None);
    let assignment = encoded(&member.current.assigned, &protocol.metadata, edit.image);
    edit.finish(draft);
    Ok(SyncGroupResponse {
        protocol_type: Some(Str::from_static(CONSUMER)),
        protocol_name: Some(protocol.name),
        assignment,
        ..SyncGroupResponse::default()
    })
}

/// Gives the member its rebalance timeout to join again, counted from the first call.
fn call_to_join(edit: &mut Edit<'_>, id: &MemberId, member: &Member) {
    let until = edit.now.monotonic.plus(member.metadata.rebalance_timeout());
    edit.group.touch(id, |member| {
        member.timers.join.get_or_insert(until);
    });
}

/// Heartbeat to a group of the consumer protocol.
pub(in crate::group) fn classic_heartbeat(
    draft: &mut Draft<'_>,
    request: GroupRequest<HeartbeatRequest>,
) {
    let body = &request.body;
    let instance = body.group_instance_id.as_deref();
    let found = find(draft, &body.group_id, &body.member_id, instance, body.generation_id);
    let error = match found {
        Ok((mut edit, id, member)) => {
            edit.heard(&id, member.session_timeout(edit.times.session_timeout));
            let joins = must_join(&edit, &id, &member);
            if joins {
                call_to_join(&mut edit, &id, &member);
            }
            edit.finish(draft);
            if joins { ErrorCode::RebalanceInProgress } else { ErrorCode::None }
        }
        Err(error) => error,
    };
    let response = HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() };
    draft.reply(request.request_id, GroupResponse::Heartbeat(response));
}

/// True if there is a new target, or one as soon as the member joins again.
fn has_news(edit: &Edit<'_>, member: &Member) -> bool {
    member.current.epoch < edit.group.target_epoch || target::is_due(edit)
}

/// True if there is a new target, partitions to give up, or partitions that have become free.
fn must_join(edit: &Edit<'_>, id: &MemberId, member: &Member) -> bool {
    has_news(edit, member)
        || match member.current.state {
            MemberState::Stable => false,
            MemberState::UnrevokedPartitions | MemberState::Unknown => true,
            MemberState::UnreleasedPartitions => !waits_for_others(&edit.group, id, member),
        }
}

/// Finds a classic member and checks its generation.
fn find<'a>(
    draft: &Draft<'a>,
    group: &str,
    member: &str,
    instance: Option<&str>,
    generation: i32,
) -> Result<(Edit<'a>, MemberId, Arc<Member>), ErrorCode> {
    let id = GroupId::from(group);
    let Some(Group::Consumer(group)) = draft.group(&id).map(|group| (**group).clone()) else {
        return Err(ErrorCode::UnknownMemberId);
    };
    let edit = Edit::new(draft, id, group);
    let (id, member) = member_of(&edit, member, instance)?;
    if !member.is_classic() {
        return Err(ErrorCode::UnknownMemberId);
    }
    if member.current.epoch != generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    Ok((edit, id, member))
}

fn member_of(
    edit: &Edit<'_>,
    id: &str,
    instance: Option<&str>,
) -> Result<(MemberId, Arc<Member>), ErrorCode> {
    match instance {
        Some(instance) => known_static(edit, id, instance).map_err(|refusal| refusal.code),
        None => {
            let known = edit.group.members.get_key_value(id).ok_or(ErrorCode::UnknownMemberId)?;
            Ok((known.0.clone(), known.1.clone()))
        }
    }
}

/// LeaveGroup to a group of the consumer protocol.
pub(in crate::group) fn classic_leave(
    draft: &mut Draft<'_>,
    request: GroupRequest<LeaveGroupRequest>,
) {
    let id = GroupId::from(request.body.group_id.as_str());
    let Some(Group::Consumer(group)) = draft.group(&id).map(|group| (**group).clone()) else {
        return classic::leave(draft, request);
    };
    let edit = Edit::new(draft, id, group);
    let mut gone: Vec<MemberId> = Vec::new();
    let mut members = Vec::with_capacity(request.body.members.len());
    for identity in &request.body.members {
        let leaving = leaving_member(&edit, identity);
        let error = leaving.as_ref().map_or_else(|error| *error, |_| ErrorCode::None);
        gone.extend(leaving.ok().filter(|id| !gone.contains(id)));
        members.push(MemberResponse {
            member_id: identity.member_id.clone(),
            group_instance_id: identity.group_instance_id.clone(),
            error_code: error.code(),
        });
    }
    if !gone.is_empty() {
        let first = request.body.members.first();
        let reason = first.and_then(|first| first.reason.as_deref()).unwrap_or_default();
        let by_instance = first.is_some_and(|first| first.member_id.is_empty());
        let cause = match by_instance {
            true => RebalanceCause::MemberRemoved,
            false => RebalanceCause::MemberLeft,
        };
        fence_and_finish(draft, edit, &gone, cause, reason);
    }
    let response = LeaveGroupResponse { members, ..LeaveGroupResponse::default() };
    draft.reply(request.request_id, GroupResponse::Leave(response));
}

/// Returns the leaving member. Administrators name static members by instance id alone.
fn leaving_member(edit: &Edit<'_>, identity: &MemberIdentity) -> Result<MemberId, ErrorCode> {
    match identity.group_instance_id.as_deref() {
        Some(instance) if identity.member_id.is_empty() => {
            let known = edit.group.static_member(instance).ok_or(ErrorCode::UnknownMemberId)?;
            Ok(known.0.clone())
        }
        instance => member_of(edit, &identity.member_id, instance).map(|(id, _)| id),
    }
}
