//! The classic protocol: the members of a group assign the partitions among themselves. It follows
//! Kafka's group coordinator; comments name the differences.
//!
//! - [`state`]: the states and their transitions; `group`, `member`: the data of a group
//! - `join`, `sync`, `leave`, `timeouts`: the events that change a group; `rebalance`: the steps
//!   from one generation to the next
//! - `responses`: responses to members; `describe`: descriptions for tools
//! - `stored`: the durable part; `trigger`: the reason for a rebalance; `history`: the record
//!   of past ones
//!
//! Only Stable and Empty groups are in the log: a rebalance that a failover interrupts starts
//! again. A new group is there as an Empty one until its first generation has begun.

mod describe;
pub(super) mod group;
mod history;
mod join;
mod leave;
mod member;
mod rebalance;
mod responses;
mod state;
mod stored;
mod sync;
mod timeouts;
mod trigger;

#[cfg(test)]
mod tests;

use crate::group::classic::responses::{refuse_join, refuse_sync};
use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::record::GroupRecord;
use crate::group::state::Group;
use crate::group::stored::GroupMetadataValue;
use ottla_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use ottla_protocol::messages::join_group::JoinGroupRequest;
use ottla_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};
use ottla_protocol::messages::sync_group::SyncGroupRequest;
use ottla_types::ErrorCode;
use ottla_types::machine::Now;

pub(super) use group::{ClassicGroup, Phase};
pub(super) use join::check_request as check_join;
pub(super) use member::Member;
pub(super) use rebalance::prepare;
pub(super) use state::State;
pub(super) use stored::apply;
pub(super) use trigger::Trigger;

/// JoinGroup.
pub(super) fn join(draft: &mut Draft<'_>, request: GroupRequest<JoinGroupRequest>) {
    let member = request.body.member_id.as_str();
    if let Err(error) = join::check_request(draft.config(), &request) {
        return refuse_join(draft, request.request_id, member, error);
    }
    let id = GroupId::from(request.body.group_id.as_str());
    let mut group = match draft.group(&id).map(|group| &**group) {
        Some(Group::Classic(group)) => group.clone(),
        Some(Group::Consumer(_) | Group::Share(_) | Group::Streams(_)) => {
            return refuse_join(
                draft,
                request.request_id,
                "",
                ErrorCode::InconsistentGroupProtocol,
            );
        }
        None if member.is_empty() => ClassicGroup::new(),
        None => return refuse_join(draft, request.request_id, member, ErrorCode::UnknownMemberId),
    };
    join::join(draft, &id, &mut group, &request);
    if !group.kept && !group.announced && group.size() > 0 {
        announce(draft, &id, &mut group);
    }
    put(draft, &id, group);
}

/// Writes that the group exists, as Kafka does with its first member.
fn announce(draft: &mut Draft<'_>, id: &GroupId, group: &mut ClassicGroup) {
    group.announced = true;
    let current_state_timestamp = draft.now.wall.0;
    let value = GroupMetadataValue { current_state_timestamp, ..ClassicGroup::new().to_stored() };
    draft.record(GroupRecord::Classic { group: id.clone(), value: Some(value) });
}

/// SyncGroup.
pub(super) fn sync(draft: &mut Draft<'_>, request: GroupRequest<SyncGroupRequest>) {
    match find(draft, &request.body.group_id) {
        Ok((id, mut group)) => {
            sync::sync(draft, &id, &mut group, &request);
            put(draft, &id, group);
        }
        Err(error) => refuse_sync(draft, request.request_id, error),
    }
}

/// Heartbeat.
pub(super) fn heartbeat(draft: &mut Draft<'_>, request: GroupRequest<HeartbeatRequest>) {
    let error = match find(draft, &request.body.group_id) {
        Ok((id, mut group)) => {
            let error = heard_of(&mut group, draft.now, &request.body);
            put(draft, &id, group);
            error
        }
        Err(error) => error,
    };
    let response = HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() };
    draft.reply(request.request_id, GroupResponse::Heartbeat(response));
}

/// Handles a heartbeat. While the group rebalances, the response tells the member to join again.
fn heard_of(group: &mut ClassicGroup, now: Now, body: &HeartbeatRequest) -> ErrorCode {
    let checked = group.check_member(&body.member_id, body.group_instance_id.as_deref());
    if let Err(error) = checked {
        return error;
    }
    if body.generation_id != group.generation() {
        return ErrorCode::IllegalGeneration;
    }
    keep_alive(group, &body.member_id, now);
    match group.phase {
        Phase::Empty => ErrorCode::UnknownMemberId,
        Phase::Preparing { .. } => ErrorCode::RebalanceInProgress,
        Phase::Completing { .. } | Phase::Stable { .. } => ErrorCode::None,
    }
}

/// A member with a parked request needs no session timeout: that starts with the response.
fn keep_alive(group: &mut ClassicGroup, member: &str, now: Now) {
    let waits = |member: &Member| member.join.is_some() || member.sync.is_some();
    if group.member(member).is_some_and(|member| !waits(member)) {
        group.keep_alive(member, now);
    }
}

/// LeaveGroup. An unknown group has no members: each leaving member gets UNKNOWN_MEMBER_ID.
pub(super) fn leave(draft: &mut Draft<'_>, request: GroupRequest<LeaveGroupRequest>) {
    let leaving = &request.body.members;
    let response = match find(draft, &request.body.group_id) {
        Ok((id, mut group)) => {
            let members = leave::leave(draft, &id, &mut group, leaving);
            put(draft, &id, group);
            LeaveGroupResponse { members, ..LeaveGroupResponse::default() }
        }
        Err(ErrorCode::UnknownMemberId) => {
            let unknown = leaving.iter().map(|one| leave::result(one, ErrorCode::UnknownMemberId));
            LeaveGroupResponse { members: unknown.collect(), ..LeaveGroupResponse::default() }
        }
        Err(error) => {
            LeaveGroupResponse { error_code: error.code(), ..LeaveGroupResponse::default() }
        }
    };
    draft.reply(request.request_id, GroupResponse::Leave(response));
}

/// Restarts the session timeout of a member that committed offsets.
pub(super) fn committed(draft: &mut Draft<'_>, id: &GroupId, member: &str) {
    if let Some(Group::Classic(group)) = draft.group(id).map(|group| &**group)
        && group.member(member).is_some()
    {
        let mut group = group.clone();
        keep_alive(&mut group, member, draft.now);
        put(draft, id, group);
    }
}

/// Handles the deadlines that have passed.
pub(super) fn expire(draft: &mut Draft<'_>, id: &GroupId, group: &ClassicGroup) {
    let mut group = group.clone();
    timeouts::expire(draft, id, &mut group);
    put(draft, id, group);
}

/// Gives every member a full session timeout after the group was read from the log.
pub(super) fn loaded(draft: &mut Draft<'_>, id: &GroupId, group: &ClassicGroup) {
    if group.size() > 0 {
        let mut group = group.clone();
        timeouts::loaded(draft, id, &mut group);
        put(draft, id, group);
    }
}

/// Removes an Empty group, with a tombstone for its metadata. Its offsets have their own.
pub(super) fn remove(draft: &mut Draft<'_>, id: &GroupId) {
    draft.record(GroupRecord::Classic { group: id.clone(), value: None });
    draft.put(id, None);
}

fn find(draft: &Draft<'_>, id: &str) -> Result<(GroupId, ClassicGroup), ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    match draft.group(id).map(|group| &**group) {
        Some(Group::Classic(group)) => Ok((GroupId::from(id), group.clone())),
        Some(_) | None => Err(ErrorCode::UnknownMemberId),
    }
}

/// Stores a changed group, or removes it if nothing of it is worth keeping.
fn put(draft: &mut Draft<'_>, id: &GroupId, group: ClassicGroup) {
    let forget = group.is_forgettable() && draft.machine.offsets.of(id).next().is_none();
    draft.put(id, (!forget).then_some(Group::Classic(group)));
}
