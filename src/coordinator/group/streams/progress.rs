//! How far the members' copies of state are.
//!
//! A member reports the sum of its offsets in a task's changelogs, and the sum of their ends. But it
//! knows no end as long as one of the changelogs has not given it a record. So the brokers measure
//! the ends too. That also shows which tasks have too little state to be worth a warm-up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::group::command::{ChangelogEnds, GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::MemberId;
use crate::group::streams::edit::Edit;
use crate::group::streams::member::WarmupProgress;
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::task::{TaskCounts, TaskId, Tasks};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsTaskOffset,
};
use ottla_types::clock::Monotonic;
use ottla_types::{TopicName, TopicPartition};

/// The time between measurements of the changelogs of warm-up tasks.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// The same for the changelogs of all tasks, while there are warm-up tasks.
const MEASURE_ALL_INTERVAL: Duration = Duration::from_secs(10);
/// The most offsets that are kept of a member whose group does not know its tasks yet.
const MOST_UNCHECKED_OFFSETS: usize = 10_000;

/// Keeps the offsets in a heartbeat, and follows the member's warm-up tasks.
pub(super) fn note(
    edit: &mut Edit<'_>,
    id: &MemberId,
    request: &StreamsGroupHeartbeatRequest,
    tasks: &TaskCounts,
) {
    let member = edit.member(id);
    let mut reported = member.reported.clone();
    if let Some(offsets) = &request.task_offsets {
        reported.offsets = of_known_tasks(&edit.group, tasks, offsets);
    }
    if let Some(offsets) = &request.task_end_offsets {
        reported.end_offsets = of_known_tasks(&edit.group, tasks, offsets);
    }
    let (assigned, now) = (&member.current.assigned, edit.now.monotonic);
    // After a failover it may not say again what it has.
    let has = |task: &&TaskId| reported.owned.as_ref().is_none_or(|owned| owned.has_copy(task));
    // A thread pauses its copies while it restores an active task.
    let restores = || reported.end_offsets.keys().any(|task| assigned.active.contains(task));
    let warmups = assigned.warmup.iter().filter(has).map(|task| {
        let offset = reported.offsets.get(task).copied().unwrap_or(0);
        let progress = match reported.warmups.get(task) {
            Some(before) if before.offset == offset && !restores() => *before,
            Some(before) => WarmupProgress { offset, still_since: now, ..*before },
            None => WarmupProgress { began: now, offset, still_since: now },
        };
        (task.clone(), progress)
    });
    reported.warmups = Arc::new(warmups.collect());
    if let Some(member) = edit.group.members.get_mut(id) {
        member.reported = reported;
    }
}

fn of_known_tasks(
    group: &StreamsGroup,
    tasks: &TaskCounts,
    offsets: &[StreamsTaskOffset],
) -> Arc<BTreeMap<TaskId, i64>> {
    let known = offsets.iter().filter_map(|it| {
        let subtopology = group.topology.as_ref()?.has_subtopology(&it.subtopology_id)?;
        let count = tasks.get(subtopology).map_or(i32::MAX, |tasks| tasks.count);
        let task = TaskId { subtopology: Arc::clone(subtopology), partition: it.partition };
        (0..count).contains(&it.partition).then_some((task, it.offset))
    });
    let most = if tasks.is_empty() { MOST_UNCHECKED_OFFSETS } else { usize::MAX };
    Arc::new(known.take(most).collect())
}

/// The changelog partitions whose ends are due to be measured. There are none without warm-up tasks.
pub(super) fn changelogs_to_measure(
    edit: &mut Edit<'_>,
    tasks: &TaskCounts,
) -> Vec<TopicPartition> {
    let (group, now) = (&mut edit.group, edit.now.monotonic);
    let is_due = |at: Option<Monotonic>, interval| at.is_none_or(|at| now.since(at) >= interval);
    if group.warmups().len() == 0 || !is_due(group.soft.changelogs.requested_at, MEASURE_INTERVAL) {
        return Vec::new();
    }
    group.soft.changelogs.requested_at = Some(now);
    let mut measured: Tasks = group.warmups().cloned().collect();
    if is_due(group.soft.changelogs.all_requested_at, MEASURE_ALL_INTERVAL) {
        group.soft.changelogs.all_requested_at = Some(now);
        measured.extend(stateful(tasks));
    }
    measured.iter().flat_map(|task| changelogs(group, task)).collect()
}

fn stateful(tasks: &TaskCounts) -> impl Iterator<Item = TaskId> {
    tasks.iter().filter(|(_, tasks)| tasks.is_stateful).flat_map(|(id, tasks)| {
        (0..tasks.count).map(|partition| TaskId { subtopology: Arc::clone(id), partition })
    })
}

fn changelogs(group: &StreamsGroup, task: &TaskId) -> Vec<TopicPartition> {
    let topics = group.topology.iter().flat_map(|it| it.changelog_topics(&task.subtopology));
    topics.map(|topic| TopicPartition::new(TopicName::new(topic), task.partition)).collect()
}

/// Keeps the ends of the tasks of which all changelogs were measured.
pub(super) fn measured(draft: &mut Draft<'_>, request: &GroupRequest<ChangelogEnds>) {
    draft.reply(request.request_id, GroupResponse::JobNoted);
    let Ok(mut edit) = Edit::open(draft, &request.body.group_id) else { return };
    let Some(configured) = edit.group.soft.configured.clone() else { return };
    for task in stateful(&configured.topology.tasks) {
        let sum = changelogs(&edit.group, &task).iter().try_fold(0_i64, |sum, partition| {
            Some(sum.saturating_add(request.body.ends.get(partition)?.0))
        });
        if let Some(sum) = sum {
            edit.group.soft.changelogs.ends.insert(task, (sum, edit.now.monotonic));
        }
    }
    edit.finish(draft);
}
