//! ConsumerGroupHeartbeat: a member joins, reports changes, gets its assignment, or leaves.

use std::sync::Arc;

use crate::group::assignor::Partitions;
use crate::group::command::{Client, GroupRequest, GroupResponse};
use crate::group::consumer::edit::Edit;
use crate::group::consumer::member::{
    Current, JOIN_EPOCH, LEAVE_EPOCH, Member, Metadata, STATIC_LEAVE_EPOCH, topic_names,
};
use crate::group::consumer::members::{dynamic_member, open, refuse_if_full, static_member};
use crate::group::consumer::validate::validate;
use crate::group::consumer::{leave, reconcile, regex, target};
use crate::group::draft::Draft;
use crate::group::ids::{InstanceId, MemberId};
use crate::group::rebalance::RebalanceCause;
use crate::group::refusal::GroupRefusal;
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, HeartbeatResponseAssignment,
    HeartbeatResponseTopicPartitions,
};
use ottla_types::TopicId;
use ottla_types::ids::uuid_to_base64;

/// ConsumerGroupHeartbeat.
pub(in crate::group) fn heartbeat(
    draft: &mut Draft<'_>,
    request: GroupRequest<ConsumerGroupHeartbeatRequest>,
) {
    let decided = validate(&request.body, request.version, draft.config()).and_then(|()| {
        match request.body.member_epoch {
            LEAVE_EPOCH | STATIC_LEAVE_EPOCH => leave::leave(draft, &request),
            _ => beat(draft, &request),
        }
    });
    let response = decided.unwrap_or_else(|refusal| ConsumerGroupHeartbeatResponse {
        error_code: refusal.code.code(),
        error_message: Some(refusal.message.into()),
        ..ConsumerGroupHeartbeatResponse::default()
    });
    draft.reply(request.request_id, GroupResponse::ConsumerHeartbeat(response));
}

fn beat(
    draft: &mut Draft<'_>,
    request: &GroupRequest<ConsumerGroupHeartbeatRequest>,
) -> Result<ConsumerGroupHeartbeatResponse, GroupRefusal> {
    let body = &request.body;
    let joins = body.member_epoch == JOIN_EPOCH;
    let mut edit = open(draft, &body.group_id, joins)?;
    edit.describable = request.describable.clone();
    refuse_if_full(&edit, &body.member_id)?;
    let id = match body.member_id.as_str() {
        "" => MemberId::from(uuid_to_base64(request.fresh).as_str()),
        id => MemberId::from(id),
    };
    let owned = body.topic_partitions.as_ref().map(|owned| {
        Partitions::of(owned.iter().map(|one| (TopicId(one.topic_id), one.partitions.clone())))
    });
    let before = match &body.instance_id {
        None => dynamic_member(&edit, &id, body.member_epoch, owned.as_ref())?,
        Some(instance) => {
            static_member(&mut edit, &id, instance, body.member_epoch, owned.as_ref())?
        }
    };
    let metadata = updated(&before.metadata, body, &request.client);
    let current = advance(&mut edit, &id, &before, &metadata, owned.as_ref())?;
    edit.heard(&id, edit.times.session_timeout);
    let is_full = body.rebalance_timeout_ms != -1
        && (body.subscribed_topic_names.is_some() || body.subscribed_topic_regex.is_some())
        && owned.is_some();
    let shows = joins || is_full || before.current.assigned != current.assigned;
    let response = ConsumerGroupHeartbeatResponse {
        member_id: Some((&*id).into()),
        member_epoch: current.epoch,
        heartbeat_interval_ms: edit.times.heartbeat_interval.as_millis() as i32,
        assignment: shows.then(|| shown(&current.assigned)),
        ..ConsumerGroupHeartbeatResponse::default()
    };
    edit.finish(draft);
    Ok(response)
}

/// Applies a member's request: its metadata, the group's epoch, the target, and the member's
/// current assignment.
pub(super) fn advance(
    edit: &mut Edit<'_>,
    id: &MemberId,
    before: &Member,
    metadata: &Metadata,
    owned: Option<&Partitions>,
) -> Result<Current, GroupRefusal> {
    let is_new = edit.member(id).is_none();
    // Only a vote can change the assignor, and counting them takes a look at every member.
    let vote = edit.member(id).and_then(|it| it.metadata.server_assignor.as_ref());
    let assignor = (vote != metadata.server_assignor.as_ref())
        .then(|| target::assignor_name(&edit.group, edit.config));
    if is_new || *before.metadata != *metadata {
        edit.set_metadata(id, metadata);
    }
    let changed = regex::update(edit, before.metadata.regex.as_deref(), metadata.regex.as_deref())?
        | (before.metadata.topics != metadata.topics)
        | assignor.is_some_and(|it| it != target::assignor_name(&edit.group, edit.config));
    let refreshed = metadata.regex.as_ref().is_some_and(|it| regex::refresh(edit, it));
    if changed || edit.group.epoch == 0 {
        let joined =
            if is_new { RebalanceCause::MemberJoined } else { RebalanceCause::SubscriptionChanged };
        edit.because(joined, Some(id), "");
    }
    target::raise_epoch(edit, changed || refreshed);
    target::update(edit);
    let next = reconcile::next(edit, id, owned, changed)?;
    edit.reconciled(id, &next);
    Ok(next)
}

/// Updates the metadata from a request. Null means unchanged.
fn updated(
    before: &Metadata,
    request: &ConsumerGroupHeartbeatRequest,
    client: &Client,
) -> Metadata {
    let mut metadata = Metadata {
        client_id: client.id.clone(),
        client_host: client.host.clone(),
        classic: None,
        ..before.clone()
    };
    if let Some(instance) = &request.instance_id {
        metadata.instance_id = Some(InstanceId::from(instance.as_str()));
    }
    if let Some(rack) = &request.rack_id {
        metadata.rack_id = Some(Arc::from(rack.as_str()));
    }
    if request.rebalance_timeout_ms != -1 {
        metadata.rebalance_timeout_ms = request.rebalance_timeout_ms;
    }
    if let Some(assignor) = &request.server_assignor {
        metadata.server_assignor = Some(Arc::from(assignor.as_str()));
    }
    if let Some(topics) = &request.subscribed_topic_names {
        metadata.topics = topic_names(topics);
    }
    if let Some(regex) = &request.subscribed_topic_regex {
        metadata.regex =
            Some(Arc::from(regex.as_str())).filter(|regex: &Arc<str>| !regex.is_empty());
    }
    metadata
}

fn shown(assigned: &Partitions) -> HeartbeatResponseAssignment {
    let topics = assigned.topics();
    let topic_partitions = topics.map(|(topic, partitions)| HeartbeatResponseTopicPartitions {
        topic_id: topic.0,
        partitions: partitions.to_vec(),
    });
    HeartbeatResponseAssignment { topic_partitions: topic_partitions.collect() }
}
