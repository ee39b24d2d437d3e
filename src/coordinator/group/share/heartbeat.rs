//! ShareGroupHeartbeat: a member joins, reports changes, gets its assignment, or leaves.

use std::sync::Arc;

use crate::group::assignor::Partitions;
use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::MemberId;
use crate::group::record::ShareRecord;
use crate::group::share::edit::Edit;
use crate::group::share::refusal::ShareGroupRefusal;
use crate::group::share::state::{Member, Metadata};
use crate::group::share::{jobs, leave, target};
use crate::group::stored::ShareGroupCurrentMemberAssignmentValue;
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, ShareHeartbeatAssignment,
    ShareHeartbeatTopicPartitions,
};
use ottla_types::ErrorCode;

/// The epoch in the request of a joining member.
const JOIN_EPOCH: i32 = 0;
/// The epoch in the request of a leaving member.
const LEAVE_EPOCH: i32 = -1;
/// Kafka's limit: the length of a UUID with dashes.
const MAX_MEMBER_ID_LENGTH: usize = 36;

pub(super) fn heartbeat(draft: &mut Draft<'_>, request: &GroupRequest<ShareGroupHeartbeatRequest>) {
    let decided = validate(&request.body).and_then(|()| match request.body.member_epoch {
        LEAVE_EPOCH => leave::leave(draft, &request.body),
        _ => beat(draft, request),
    });
    let response = decided.unwrap_or_else(|refusal| ShareGroupHeartbeatResponse {
        error_code: refusal.code.code(),
        error_message: Some(refusal.message),
        ..ShareGroupHeartbeatResponse::default()
    });
    draft.reply(request.request_id, GroupResponse::ShareHeartbeat(response));
}

/// Checks the fields that do not depend on the group, in Kafka's order and with its messages.
fn validate(request: &ShareGroupHeartbeatRequest) -> Result<(), ShareGroupRefusal> {
    let id_length = request.member_id.encode_utf16().count();
    let has_topics = request.subscribed_topic_names.as_ref().is_some_and(|it| !it.is_empty());
    let fault = if !(1..=MAX_MEMBER_ID_LENGTH).contains(&id_length) {
        "Invalid member id in the request."
    } else if request.member_id.trim().is_empty() {
        "MemberId can't be empty."
    } else if request.group_id.trim().is_empty() {
        "GroupId can't be empty."
    } else if request.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
        "RackId can't be empty."
    } else if request.member_epoch == JOIN_EPOCH && !has_topics {
        "SubscribedTopicNames must be set in first request."
    } else if request.member_epoch < LEAVE_EPOCH {
        "MemberEpoch is invalid."
    } else {
        return Ok(());
    };
    Err(ShareGroupRefusal::new(ErrorCode::InvalidRequest, fault))
}

fn beat(
    draft: &mut Draft<'_>,
    request: &GroupRequest<ShareGroupHeartbeatRequest>,
) -> Result<ShareGroupHeartbeatResponse, ShareGroupRefusal> {
    let body = &request.body;
    let (mut edit, before) = admit(draft, body)?;
    let id = MemberId::from(body.member_id.as_str());
    let metadata = updated(&before.metadata, request);
    if metadata != before.metadata {
        edit.record(ShareRecord::Member(id.clone(), Some(metadata.to_stored())));
    }
    let resubscribed = metadata.topics != before.metadata.topics
        || metadata.is_gateway != before.metadata.is_gateway;
    target::review(&mut edit, resubscribed);
    jobs::begin_if_due(&mut edit);
    let wait = target::update(&mut edit);
    let member = reconcile(&mut edit, &id);
    edit.heard(&id);
    // A member that names another epoch than its own joins, or has missed a response.
    let shows = body.member_epoch != before.epoch
        || body.subscribed_topic_names.is_some()
        || member.assigned != before.assigned;
    // A member that waits for partitions comes back as soon as it can have them.
    let usual = edit.settings.heartbeat_interval;
    let interval = wait.map_or(usual, |wait| wait.min(usual));
    edit.finish(draft);
    Ok(ShareGroupHeartbeatResponse {
        member_id: Some((&*id).into()),
        member_epoch: member.epoch,
        heartbeat_interval_ms: i32::try_from(interval.as_millis()).unwrap_or(i32::MAX),
        assignment: shows.then(|| shown(&member.assigned)),
        ..ShareGroupHeartbeatResponse::default()
    })
}

/// Returns the group and the member of a request. A member that joins gets new ones.
fn admit<'a>(
    draft: &Draft<'a>,
    request: &ShareGroupHeartbeatRequest,
) -> Result<(Edit<'a>, Member), ShareGroupRefusal> {
    let (id, joins) = (request.group_id.as_str(), request.member_epoch == JOIN_EPOCH);
    let edit = match Edit::open(draft, id)? {
        Some(edit) => edit,
        None if joins => Edit::create(draft, id),
        None => {
            let message = format!("Share group {id} not found.");
            return Err(ShareGroupRefusal::new(ErrorCode::GroupIdNotFound, message));
        }
    };
    if let Some(member) = edit.group.members.get(request.member_id.as_str()).cloned() {
        check_epoch(&member, request.member_epoch)?;
        return Ok((edit, member));
    }
    let max = draft.config().share.max_size;
    if edit.group.members.len() >= max {
        let message = format!("The share group has reached its maximum capacity of {max} members.");
        return Err(ShareGroupRefusal::new(ErrorCode::GroupMaxSizeReached, message));
    }
    if !joins {
        return Err(ShareGroupRefusal::unknown_member(&request.member_id, id));
    }
    // An operator changes the offsets because the group is empty. It stays so until that is done.
    if edit.group.soft.waiter.is_some() {
        return Err(ShareGroupRefusal::busy(id));
    }
    Ok((edit, Member::default()))
}

fn check_epoch(member: &Member, epoch: i32) -> Result<(), ShareGroupRefusal> {
    let Member { epoch: known, previous_epoch: previous, .. } = *member;
    if [JOIN_EPOCH, known, previous].contains(&epoch) {
        return Ok(());
    }
    let (how, besides) = match epoch > known {
        true => ("greater", String::new()),
        false => {
            ("smaller", format!(", and it does not match the previous member epoch ({previous})"))
        }
    };
    let message = format!(
        "The share group member has a {how} member epoch ({epoch}) than the one known by the group \
         coordinator ({known}){besides}. The member must abandon all its partitions and rejoin."
    );
    Err(ShareGroupRefusal::new(ErrorCode::FencedMemberEpoch, message))
}

/// Updates the metadata from a request. Null means unchanged.
fn updated(before: &Metadata, request: &GroupRequest<ShareGroupHeartbeatRequest>) -> Metadata {
    let GroupRequest { client, body, .. } = request;
    let topics = body.subscribed_topic_names.as_deref().map(Metadata::topic_names);
    Metadata {
        rack_id: body.rack_id.as_deref().map(Arc::from).or_else(|| before.rack_id.clone()),
        client_id: Arc::clone(&client.id),
        client_host: Arc::clone(&client.host),
        topics: topics.unwrap_or_else(|| Arc::clone(&before.topics)),
        is_gateway: body.is_gateway,
    }
}

/// Gives a member its target, and returns it. The target may be older than the group's epoch: topics
/// that are deleted, or that the member has left, go at once all the same.
fn reconcile(edit: &mut Edit<'_>, id: &MemberId) -> Member {
    let member = edit.group.members.get(id).cloned().unwrap_or_default();
    let epoch = edit.group.target_epoch;
    if member.epoch == epoch && edit.group.epoch == epoch {
        return member;
    }
    let assigned = member.target.clone().unwrap_or_default().filter(|topic, _| {
        edit.image.topic_name(topic).is_some_and(|it| member.metadata.topics.contains(it.as_str()))
    });
    if member.epoch == epoch && assigned == *member.assigned {
        return member;
    }
    let previous_epoch = if member.epoch == epoch { member.previous_epoch } else { member.epoch };
    let value = ShareGroupCurrentMemberAssignmentValue {
        member_epoch: epoch,
        previous_member_epoch: previous_epoch,
        assigned_partitions: assigned.to_stored(),
        ..ShareGroupCurrentMemberAssignmentValue::default()
    };
    edit.record(ShareRecord::Current(id.clone(), Some(value)));
    Member { assigned: Arc::new(assigned), epoch, previous_epoch, ..member }
}

fn shown(assigned: &Partitions) -> ShareHeartbeatAssignment {
    let topics = assigned.topics().map(|(topic, partitions)| ShareHeartbeatTopicPartitions {
        topic_id: topic.0,
        partitions: partitions.to_vec(),
    });
    ShareHeartbeatAssignment { topic_partitions: topics.collect() }
}
