//! The checks of a StreamsGroupHeartbeat that do not depend on the group, in Kafka's order and with
//! its messages.

use crate::group::refusal::GroupRefusal;
use crate::group::streams::member::{JOIN_EPOCH, STATIC_LEAVE_EPOCH};
use crate::group::streams::topology::Topology;
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsTaskIds,
};
use ottla_types::ErrorCode;

/// The longest id, rack or host. They go into the responses to other clients, and Java's cannot read a
/// string of more than 32,767 bytes.
const MAX_NAME_BYTES: usize = 1_024;
const MAX_TAGS: usize = 64;
/// The most tasks in the lists of a heartbeat: more than any group has, in two roles.
const MAX_LISTED_TASKS: usize = 250_000;

pub(super) fn validate(request: &StreamsGroupHeartbeatRequest) -> Result<(), GroupRefusal> {
    if let Some(fault) = excess(request).or_else(|| fault(request)) {
        return Err(GroupRefusal::new(ErrorCode::InvalidRequest, fault));
    }
    let checked = request.topology.as_ref().map_or(Ok(()), Topology::check);
    checked.map_err(|(code, message)| GroupRefusal::new(code, message))
}

/// Ottla's own limits.
fn excess(request: &StreamsGroupHeartbeatRequest) -> Option<String> {
    let tags = request.client_tags.as_deref().unwrap_or_default();
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let lists = lists.into_iter().flatten().flatten();
    let names = [
        ("GroupId", Some(&request.group_id)),
        ("MemberId", Some(&request.member_id)),
        ("InstanceId", request.instance_id.as_ref()),
        ("RackId", request.rack_id.as_ref()),
        ("ProcessId", request.process_id.as_ref()),
        ("UserEndpoint", request.user_endpoint.as_ref().map(|endpoint| &endpoint.host)),
    ];
    let mut names = (names.into_iter())
        .chain(tags.iter().flat_map(|tag| [&tag.key, &tag.value]).map(|it| ("A tag", Some(it))))
        .chain(lists.clone().map(|list| ("SubtopologyId", Some(&list.subtopology_id))));
    if let Some((field, _)) = names.find(|(_, it)| it.is_some_and(|it| it.len() > MAX_NAME_BYTES)) {
        return Some(format!("{field} is longer than {MAX_NAME_BYTES} bytes."));
    }
    if tags.len() > MAX_TAGS {
        return Some(format!("ClientTags has more than {MAX_TAGS} tags."));
    }
    let offsets = [&request.task_offsets, &request.task_end_offsets].into_iter().flatten();
    let owned = lists.map(|list| list.partitions.len().max(1)).sum();
    let most = offsets.map(Vec::len).fold(owned, usize::max);
    (most > MAX_LISTED_TASKS)
        .then(|| format!("The request lists more than {MAX_LISTED_TASKS} tasks."))
}

fn fault(request: &StreamsGroupHeartbeatRequest) -> Option<String> {
    let names: [(&str, Option<&Str>); 4] = [
        ("MemberId", Some(&request.member_id)),
        ("GroupId", Some(&request.group_id)),
        ("InstanceId", request.instance_id.as_ref()),
        ("RackId", request.rack_id.as_ref()),
    ];
    for (field, name) in names {
        if name.is_some_and(|name| name.trim().is_empty()) {
            return Some(format!("{field} can't be empty."));
        }
    }
    let tasks: [(&str, Option<&[StreamsTaskIds]>); 3] = [
        ("ActiveTasks", request.active_tasks.as_deref()),
        ("StandbyTasks", request.standby_tasks.as_deref()),
        ("WarmupTasks", request.warmup_tasks.as_deref()),
    ];
    let nulls = tasks.iter().filter(|(_, tasks)| tasks.is_none()).count();
    let not_empty = tasks.iter().find(|(_, tasks)| tasks.is_none_or(|tasks| !tasks.is_empty()));
    let fault = match (request.member_epoch, not_empty) {
        (JOIN_EPOCH, _) if request.rebalance_timeout_ms == -1 => {
            "RebalanceTimeoutMs must be provided in first request."
        }
        (JOIN_EPOCH, Some((field, _))) => {
            return Some(format!("{field} must be empty when (re-)joining."));
        }
        (JOIN_EPOCH, None) if request.topology.is_none() => {
            "Topology must be non-null when (re-)joining."
        }
        (JOIN_EPOCH, None) => return None,
        (STATIC_LEAVE_EPOCH, _) if request.instance_id.is_none() => "InstanceId can't be null.",
        (epoch, _) if epoch < STATIC_LEAVE_EPOCH => {
            return Some(format!(
                "MemberEpoch is {epoch}, but must be greater than or equal to -2."
            ));
        }
        _ if (1..tasks.len()).contains(&nulls) => {
            "If one task-type is non-null, all must be non-null."
        }
        _ if request.topology.is_some() => "Topology can only be provided when (re-)joining.",
        _ => return None,
    };
    Some(fault.to_owned())
}
