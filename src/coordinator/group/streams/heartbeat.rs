//! StreamsGroupHeartbeat: a member joins, reports changes, gets its tasks, or leaves.

use std::sync::Arc;
use std::time::Duration;

use crate::group::command::{GroupRequest, GroupResponse, StreamsHeartbeatOutcome};
use crate::group::draft::Draft;
use crate::group::ids::{InstanceId, MemberId};
use crate::group::rebalance::RebalanceCause;
use crate::group::record::StreamsRecord;
use crate::group::refusal::GroupRefusal;
use crate::group::streams::edit::Edit;
use crate::group::streams::member::{
    Current, Endpoint, JOIN_EPOCH, LEAVE_EPOCH, Member, Metadata, STATIC_LEAVE_EPOCH, listed,
};
use crate::group::streams::reconcile::reconcile;
use crate::group::streams::target::Delay;
use crate::group::streams::task::{Assignment, TaskCounts, TaskId, Tasks};
use crate::group::streams::topology::Configured;
use crate::group::streams::validate::validate;
use crate::group::streams::{admit, description, endpoints, leave, progress, response, target};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use ottla_types::ErrorCode;

/// From this version on, a response can ask for the description of the topology.
const DESCRIPTION_VERSION: i16 = 1;

type Heartbeat = GroupRequest<StreamsGroupHeartbeatRequest>;

pub(super) fn heartbeat(draft: &mut Draft<'_>, request: &Heartbeat) {
    let decided = validate(&request.body).and_then(|()| match request.body.member_epoch {
        LEAVE_EPOCH | STATIC_LEAVE_EPOCH => leave::leave(draft, &request.body).map(Into::into),
        _ => beat(draft, request),
    });
    let outcome = decided.unwrap_or_else(|refusal| {
        StreamsHeartbeatOutcome::from(StreamsGroupHeartbeatResponse {
            error_code: refusal.code.code(),
            error_message: Some(refusal.message.into()),
            ..StreamsGroupHeartbeatResponse::default()
        })
    });
    draft.reply(request.request_id, GroupResponse::StreamsHeartbeat(Box::new(outcome)));
}

fn beat(
    draft: &mut Draft<'_>,
    request: &Heartbeat,
) -> Result<StreamsHeartbeatOutcome, GroupRefusal> {
    let body = &request.body;
    let id = MemberId::from(body.member_id.as_str());
    let mut edit = open(draft, request)?;
    let owned = owned_tasks(body);
    admit::member(&mut edit, body, owned.as_ref())?;
    // Joining again brings it, should a log lack the topology.
    let topology = edit.group.topology.clone();
    let topology = topology.ok_or_else(|| GroupRefusal::unknown_member(&id, &edit.id))?;
    let configured = target::configure(&mut edit, &topology).topology;
    let before = edit.member(&id);
    let has_changed = update_metadata(&mut edit, &id, request);
    if let Some(owned) = &owned {
        check_tasks(owned, &before.current, &configured.tasks)?;
        acknowledge(&mut edit, &id, owned);
    }
    progress::note(&mut edit, &id, body, &configured.tasks);
    let has_warmed_up = target::has_warmed_up(&mut edit, &id);
    target::review(&mut edit, &topology, has_changed || has_warmed_up);
    let delay = target::update(&mut edit, &configured.tasks);
    reconcile(&mut edit, &id, owned.as_ref(), body.member_epoch);
    edit.heard(&id);
    edit.group.soft.refused_topology.take_if(|(_, until)| *until <= edit.now.monotonic);
    if body.shutdown_application {
        edit.group.soft.shutdown_requested_by.get_or_insert_with(|| id.clone());
    }
    let member = edit.member(&id);
    let assigned = &member.current.assigned;
    let mut response = respond(&mut edit, request, &member, &configured, delay);
    let is_new = *assigned != before.current.assigned;
    if is_new && let Some(it) = edit.group.members.get_mut(&id) {
        it.reported.has_epochs_assignment = member.current.epoch != before.current.epoch;
    }
    // Kafka sends an assignment only once. Clients before 4.4 get it again only if they may have missed it.
    let repeats = member.metadata.reports_offsets || !before.reported.has_epochs_assignment;
    // A member that names another epoch or other tasks than its own joins, or has missed a response.
    let shows = is_new
        || body.member_epoch == JOIN_EPOCH
        || body.member_epoch != before.current.epoch
        || (repeats && owned.is_some_and(|owned| owned != *assigned));
    if shows {
        response.active_tasks = Some(listed(&assigned.active));
        response.standby_tasks = Some(listed(&assigned.standby));
        response.warmup_tasks = Some(listed(&assigned.warmup));
    }
    let changelogs_to_measure = progress::changelogs_to_measure(&mut edit, &configured.tasks);
    edit.finish(draft);
    let topics_to_create = configured.topics_to_create.clone();
    Ok(StreamsHeartbeatOutcome { response, topics_to_create, changelogs_to_measure })
}

/// Begins to change the group of a request. The first member brings the topology, and waits for more.
fn open<'a>(draft: &mut Draft<'a>, request: &Heartbeat) -> Result<Edit<'a>, GroupRefusal> {
    let Some(topology) = &request.body.topology else {
        return Edit::open(draft, &request.body.group_id);
    };
    let mut edit = Edit::open_or_create(draft, &request.body.group_id)?;
    if let Err(difference) = admit::topology(&mut edit, topology) {
        let refusal = admit::refuse_topology(&mut edit, &request.client.host, &difference);
        edit.finish(draft);
        return Err(refusal);
    }
    edit.group.soft.description.is_outdated |= edit.group.is_empty();
    let delay = edit.settings.initial_rebalance_delay;
    if edit.group.is_empty() && !delay.is_zero() {
        edit.group.soft.delayed_until = Some(edit.now.monotonic.plus(delay));
    }
    Ok(edit)
}

/// The tasks that the member has; none if they have not changed.
fn owned_tasks(request: &StreamsGroupHeartbeatRequest) -> Option<Assignment> {
    let (standby, warmup) = (request.standby_tasks.as_deref()?, request.warmup_tasks.as_deref()?);
    Some(Assignment::from_lists([request.active_tasks.as_deref()?, standby, warmup]))
}

/// Refuses tasks that do not exist, unless the member was given them before its topics changed.
fn check_tasks(
    owned: &Assignment,
    current: &Current,
    tasks: &TaskCounts,
) -> Result<(), GroupRefusal> {
    for task in owned.all().filter(|task| !tasks.is_empty() && !current.holds(task)) {
        let TaskId { subtopology, partition } = task;
        let message = match tasks.get(subtopology).map(|tasks| tasks.count) {
            Some(count) if (0..count).contains(partition) => continue,
            Some(count) => format!(
                "Task {partition} for subtopology {subtopology} is invalid. Number of tasks for this \
                 subtopology: {count}"
            ),
            None => format!("Subtopology {subtopology} does not exist in the topology."),
        };
        return Err(GroupRefusal::new(ErrorCode::InvalidRequest, message));
    }
    Ok(())
}

/// Remembers which of its tasks the member has taken up.
fn acknowledge(edit: &mut Edit<'_>, id: &MemberId, owned: &Assignment) {
    let Some(member) = edit.group.members.get_mut(id) else { return };
    let current = &*member.current;
    let given = |tasks: &Tasks| tasks.iter().filter(|task| current.holds(task)).cloned().collect();
    member.reported.owned = Some(Arc::new(Assignment {
        active: given(&owned.active),
        standby: given(&owned.standby),
        warmup: given(&owned.warmup),
    }));
}

/// Records the metadata in a request, where null means unchanged. Returns true if the tasks have to
/// be assigned again.
fn update_metadata(edit: &mut Edit<'_>, id: &MemberId, request: &Heartbeat) -> bool {
    let GroupRequest { client, body, .. } = request;
    let before = edit.group.members.get(id).map(|member| Arc::clone(&member.metadata));
    let mut metadata = before.as_deref().cloned().unwrap_or_default();
    (metadata.client_id, metadata.client_host) = (client.id.clone(), client.host.clone());
    if let Some(topology) = &body.topology {
        metadata.topology_epoch = topology.epoch;
        metadata.endpoint = None;
        metadata.reports_offsets = body.task_offsets.is_some();
    }
    metadata.instance_id =
        body.instance_id.as_deref().map(InstanceId::from).or(metadata.instance_id);
    metadata.rack_id = body.rack_id.as_deref().map(Arc::from).or(metadata.rack_id);
    metadata.process_id = body.process_id.as_deref().map_or(metadata.process_id, Arc::from);
    metadata.endpoint =
        body.user_endpoint.as_ref().map(Endpoint::from_message).or(metadata.endpoint);
    metadata.tags = body.client_tags.as_deref().map_or(metadata.tags, Metadata::tags_of);
    if body.rebalance_timeout_ms != -1 {
        metadata.rebalance_timeout_ms = body.rebalance_timeout_ms;
    }
    if before.as_deref() == Some(&metadata) {
        return false;
    }
    edit.record(StreamsRecord::Member(id.clone(), Some(metadata.to_stored())));
    let cause = match before {
        None => RebalanceCause::MemberJoined,
        Some(before) if before.differs_for_assignor(&metadata) => RebalanceCause::MemberRejoined,
        Some(_) => return false,
    };
    edit.because(cause, Some(id), "");
    true
}

/// The response without the member's tasks.
fn respond(
    edit: &mut Edit<'_>,
    request: &Heartbeat,
    member: &Member,
    configured: &Configured,
    delay: Option<Delay>,
) -> StreamsGroupHeartbeatResponse {
    let (body, version) = (&request.body, request.version);
    let millis = |time: Duration| i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
    let endpoints_epoch = edit.group.endpoints_epoch();
    let knows_endpoints = body.endpoint_information_epoch == endpoints_epoch;
    StreamsGroupHeartbeatResponse {
        member_id: body.member_id.clone(),
        member_epoch: member.current.epoch,
        heartbeat_interval_ms: millis(response::heartbeat_interval(edit, member, configured)),
        task_offset_interval_ms: millis(response::task_offset_interval(edit, member)),
        acceptable_recovery_lag: edit.settings.acceptable_recovery_lag,
        status: Some(response::statuses(edit, member, configured, delay, version)),
        endpoint_information_epoch: endpoints_epoch,
        partitions_by_user_endpoint: (!knows_endpoints)
            .then(|| endpoints::partitions_by_endpoint(&edit.group, edit.image)),
        topology_description_required: version >= DESCRIPTION_VERSION
            && description::is_required(edit, &MemberId::from(body.member_id.as_str())),
        ..StreamsGroupHeartbeatResponse::default()
    }
}
