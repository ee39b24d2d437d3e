//! Groups of all kinds, for `--json`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use ottla_client::groups::Coordinator;
use ottla_client::groups::describe::GroupDescription;
use ottla_client::groups::listing::ListedGroup;
use ottla_client::groups::offsets::Offsets;
use ottla_client::log_offsets::LogPoint;
use ottla_client::shares::admin::ShareGroupDescription;
use ottla_client::streams::group::{StreamsGroupDescription, Task, TaskRoles};
use ottla_client::{ClientFailure, Cluster};
use ottla_types::{LeaderEpoch, TopicPartition};

/// Those of `groups` that are in one of `states`, or all if there are none.
pub(crate) fn listed(groups: &[ListedGroup], states: &[String]) -> Value {
    let wanted = groups.iter().filter(|group| states.is_empty() || states.contains(&group.state));
    wanted.map(|it| json!({"group": it.group_id, "type": it.group_type.to_lowercase(), "state": it.state})).collect()
}

fn coordinator(Coordinator { node, address }: &Coordinator) -> Value {
    json!({"id": node, "address": address.to_string()})
}

pub(crate) fn consumer_group(group: &GroupDescription) -> Value {
    let members = group.members.iter().map(|it| {
        json!({
            "member_id": it.member_id, "instance_id": it.instance_id, "client_id": it.client_id, "host": it.host,
            "epoch": it.epoch, "assignment": it.assignment, "target_assignment": it.target,
        })
    });
    json!({
        "group": group.group_id, "state": group.state, "assignor": group.assignor, "coordinator": coordinator(&group.coordinator),
        "group_epoch": group.group_epoch, "assignment_epoch": group.assignment_epoch, "members": Value::from_iter(members),
    })
}

pub(crate) fn share_group(group: &ShareGroupDescription) -> Value {
    let members = group.members.iter().map(|it| {
        json!({
            "member_id": it.member_id, "client_id": it.client_id, "host": it.host, "epoch": it.epoch, "assignment": it.assignment,
        })
    });
    json!({
        "group": group.group_id, "state": group.state, "assignor": group.assignor, "coordinator": coordinator(&group.coordinator),
        "group_epoch": group.group_epoch, "assignment_epoch": group.assignment_epoch, "members": Value::from_iter(members),
    })
}

pub(crate) fn streams_group(group: &StreamsGroupDescription) -> Value {
    let tasks = |tasks: &[Task]| {
        Value::from_iter(
            tasks
                .iter()
                .map(|it| json!({"subtopology": it.subtopology, "partition": it.partition})),
        )
    };
    let roles = |it: &TaskRoles| json!({"active": tasks(&it.active), "standby": tasks(&it.standby), "warmup": tasks(&it.warmup)});
    let members = group.members.iter().map(|it| {
        json!({
            "member_id": it.member_id, "instance_id": it.instance_id, "client_id": it.client_id, "host": it.host, "epoch": it.epoch,
            "process_id": it.process_id, "tasks": roles(&it.assigned), "target_tasks": roles(&it.target),
        })
    });
    json!({
        "group": group.group_id, "state": group.state, "assignor": group.assignor, "coordinator": coordinator(&group.coordinator),
        "group_epoch": group.group_epoch, "assignment_epoch": group.assignment_epoch, "topology_epoch": group.topology.epoch,
        "members": Value::from_iter(members), "problems": group.problems,
    })
}

/// The partitions that a group has committed in, or that its members are assigned.
pub(crate) async fn offsets(
    cluster: &Cluster,
    group: &GroupDescription,
) -> Result<Value, ClientFailure> {
    let committed: Offsets = cluster.committed_offsets(&group.group_id).await?;
    let assigned = group.members.iter().flat_map(|member| &member.assignment);
    let partitions: BTreeSet<TopicPartition> = committed.keys().chain(assigned).cloned().collect();
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let lags_ms = cluster.time_lags(&committed).await;
    let rows = partitions.iter().map(|name| {
        let (current, end) = (committed.get(name), ends.get(name));
        json!({
            "topic": name.topic, "partition": name.partition, "current_offset": current.map(|it| it.offset),
            "leader_epoch": current.map(|it| it.leader_epoch).filter(|it| *it != LeaderEpoch::NONE), "log_end_offset": end,
            "lag": end.zip(current).map(|(end, it)| end.since(it.offset)), "lag_seconds": lags_ms.get(name).map(|ms| *ms as f64 / 1e3),
            "member_id": group.members.iter().find(|it| it.assignment.contains(name)).map(|it| &it.member_id),
        })
    });
    Ok(rows.collect())
}
