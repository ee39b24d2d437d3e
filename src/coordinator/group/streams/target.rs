//! The group's epoch and its target assignment.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::group::command::{Effect, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::MemberId;
use crate::group::rebalance::{Moved, Rebalance, RebalanceCause};
use crate::group::record::StreamsRecord;
use crate::group::stored_streams::StreamsGroupTargetAssignmentMetadataValue;
use crate::group::streams::assigning::{Assigned, AssignmentJob, Identity};
use crate::group::streams::edit::Edit;
use crate::group::streams::lag::{self, Moment};
use crate::group::streams::state::{
    Changelogs, ConfiguredAt, Inputs, NOT_VALIDATED, Soft, StreamsGroup,
};
use crate::group::streams::task::{Assignment, TaskCounts, TaskId};
use crate::group::streams::topology::Topology;
use crate::shard::RequestId;
use ottla_types::{TopicName, TopicPartition};

/// From so many tasks and members on, the assignor may take over 10 ms, and runs as a job.
const LARGE_GROUP: usize = 1_000;
/// The time after which a job is asked for again. The first result counts.
const JOB_PATIENCE: Duration = Duration::from_secs(30);

/// Why the target assignment is older than the group's epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delay {
    /// The first members wait for more: `streams.initial.rebalance.delay.ms`.
    Initial,
    /// Changes are gathered: `streams.assignment.interval.ms`, or the time of a job.
    Interval,
}

/// The tasks and topics of the group. Its topics are compared once per version of the cluster's
/// metadata.
pub(super) fn configure(edit: &mut Edit<'_>, topology: &Topology) -> ConfiguredAt {
    let image_version = edit.image.version();
    let soft = &mut edit.group.soft;
    if let Some(known) = soft.configured.as_ref().filter(|it| it.image_version == image_version) {
        return known.clone();
    }
    let metadata_hash = topology.metadata_hash(edit.image);
    let (topology, since) = match soft.configured.take() {
        Some(known) if known.metadata_hash == metadata_hash => (known.topology, known.since),
        _ => {
            soft.changelogs = Changelogs::default();
            (Arc::new(topology.configure(edit.image)), edit.now.monotonic)
        }
    };
    soft.configured.insert(ConfiguredAt { image_version, metadata_hash, topology, since }).clone()
}

/// Raises the group's epoch if `has_changed`, or if its topics or its settings have changed.
pub(super) fn review(edit: &mut Edit<'_>, topology: &Topology, has_changed: bool) {
    let configured = configure(edit, topology);
    let settings = &edit.settings;
    let mut configs = BTreeMap::from([(
        "num.standby.replicas".to_owned(),
        settings.standby_replicas.to_string(),
    )]);
    if !settings.rack_tags.is_empty() {
        configs.insert("rack.aware.assignment.tags".to_owned(), settings.rack_tags.join(","));
    }
    let is_ready = configured.topology.problem.is_none();
    let inputs = Inputs {
        metadata_hash: configured.metadata_hash,
        validated_topology_epoch: if is_ready { topology.epoch() } else { NOT_VALIDATED },
        configs: Arc::new(configs),
    };
    let has_too_many_warmups = edit.group.epoch == edit.group.target_epoch
        && edit.group.warmups().len() > settings.warmup_replicas;
    if inputs.configs != edit.group.inputs.configs || has_too_many_warmups {
        edit.because(RebalanceCause::ConfigChanged, None, "");
    } else if inputs != edit.group.inputs {
        edit.because(RebalanceCause::PartitionsChanged, None, "");
    } else if !has_changed {
        return;
    }
    edit.raise_epoch(&inputs);
}

/// True if a warm-up task of the member is ready, and no new assignment is on its way yet.
pub(super) fn has_warmed_up(edit: &mut Edit<'_>, id: &MemberId) -> bool {
    let member = edit.member(id);
    let warmups = member.target.iter().flat_map(|target| &target.warmup);
    let moment = Moment { group: &edit.group, settings: &edit.settings, now: edit.now.monotonic };
    let ready: Vec<String> = warmups
        .filter(|task| lag::is_caught_up(&moment, &member, task))
        .map(TaskId::to_string)
        .collect();
    if ready.is_empty() || edit.group.epoch > edit.group.target_epoch {
        return false;
    }
    edit.because(RebalanceCause::WarmedUp, Some(id), &ready.join(", "));
    true
}

/// Computes a new target assignment if the group's epoch has risen above it, and it need not wait.
pub(super) fn update(edit: &mut Edit<'_>, tasks: &TaskCounts) -> Option<Delay> {
    let (group, now) = (&mut edit.group, edit.now.monotonic);
    if group.soft.delayed_until.is_some_and(|until| now < until) {
        return Some(Delay::Initial);
    }
    group.soft.delayed_until = None;
    if group.epoch <= group.target_epoch {
        return None;
    }
    if group.soft.assigning.is_some_and(|(_, last)| now.since(last) < JOB_PATIENCE) {
        return Some(Delay::Interval);
    }
    // Tasks without an owner never wait.
    let has_orphans = group.soft.pending.as_ref().is_some_and(|it| !it.departed.is_empty())
        || group.members.values().all(|it| it.target.as_ref().is_none_or(|it| it.is_empty()));
    let is_recent = |at| now.since(at) < edit.settings.assignment_interval;
    if group.soft.assigned_at.is_some_and(is_recent) && !has_orphans {
        return Some(Delay::Interval);
    }
    let (id, settings) = (edit.id.clone(), edit.settings.clone());
    let job = AssignmentJob { id, group: group.clone(), tasks: tasks.clone(), settings, now };
    group.soft.pending = None;
    let task_count: usize = tasks.values().map(|it| usize::try_from(it.count).unwrap_or(0)).sum();
    if task_count + group.members.len() < LARGE_GROUP {
        adopt(edit, job.run());
        return None;
    }
    group.soft.assigning = Some((group.soft.assigning.map_or(now, |(first, _)| first), now));
    edit.effects.push(Effect::AssignTasks(Arc::new(job)));
    Some(Delay::Interval)
}

/// Takes the result of a job, if the group still waits for it.
pub(super) fn assigned(draft: &mut Draft<'_>, request_id: RequestId, assigned: Assigned) {
    if let Ok(mut edit) = Edit::open(draft, &assigned.group_id)
        && edit.group.soft.assigning.is_some_and(|(first, _)| first <= assigned.began)
        && assigned.epoch > edit.group.target_epoch
    {
        adopt(&mut edit, assigned);
        edit.finish(draft);
    }
    draft.reply(request_id, GroupResponse::JobNoted);
}

/// Makes it the target. If members have come or gone since its epoch, another follows.
fn adopt(edit: &mut Edit<'_>, Assigned { epoch, pending, mut targets, .. }: Assigned) {
    let before = edit.group.clone();
    for (id, member) in &before.members {
        // One that has joined since must not keep tasks that others get.
        let target = targets.remove(&Identity::of(id, member));
        if member.target.as_deref() != target.as_ref() {
            edit.record(StreamsRecord::Target(
                id.clone(),
                Some(target.unwrap_or_default().to_stored()),
            ));
        }
    }
    let soft = &mut edit.group.soft;
    (soft.assigned_at, soft.assigning) = (Some(edit.now.monotonic), None);
    let later = std::mem::replace(&mut soft.pending, pending);
    complete(edit, &before, epoch);
    edit.group.soft.pending = later;
}

/// Removes members from the group. The others get their tasks with the next heartbeats.
pub(super) fn fence(edit: &mut Edit<'_>, ids: &[MemberId], cause: RebalanceCause) {
    edit.because(cause, ids.first(), "");
    for id in ids {
        if let (Some(target), Some(pending)) =
            (edit.member(id).target, &mut edit.group.soft.pending)
        {
            Arc::make_mut(pending).departed.push((id.clone(), target));
        }
        edit.remove_member(id);
    }
    edit.raise_epoch(&edit.group.inputs.clone());
    if edit.group.is_empty() {
        // No member is left to ask for a new target, so the rebalance ends here.
        complete(edit, &StreamsGroup::default(), edit.group.epoch);
        edit.group.soft = Soft::default();
    }
}

/// Records that the target is that of `epoch`, and reports the rebalance that led to it.
fn complete(edit: &mut Edit<'_>, before: &StreamsGroup, epoch: i32) {
    edit.record(StreamsRecord::TargetEpoch(Some(StreamsGroupTargetAssignmentMetadataValue {
        assignment_epoch: epoch,
        assignment_timestamp: edit.now.wall.0,
    })));
    edit.because(RebalanceCause::CoordinatorMoved, None, "");
    let Some(pending) = edit.group.soft.pending.take() else { return };
    let departed = pending.departed.iter().map(|(id, target)| (id, &**target));
    edit.effects.push(Effect::Rebalanced(Rebalance {
        took_ms: edit.now.wall.0.saturating_sub(pending.rebalance.at.0).max(0),
        generation: epoch,
        members: edit.group.members.len(),
        moved: moved(targets(before).chain(departed), &edit.group),
        ..pending.rebalance.clone()
    }));
}

fn targets(group: &StreamsGroup) -> impl Iterator<Item = (&MemberId, &Assignment)> {
    group.members.iter().filter_map(|(id, member)| Some((id, member.target.as_deref()?)))
}

/// The source partitions of the active tasks that have another owner than before.
fn moved<'a>(
    before: impl Iterator<Item = (&'a MemberId, &'a Assignment)>,
    group: &'a StreamsGroup,
) -> Vec<Moved> {
    let mut owners = BTreeMap::<&TaskId, [Option<&MemberId>; 2]>::new();
    let before = before.map(|one| (0, one));
    for (side, (id, target)) in before.chain(targets(group).map(|one| (1, one))) {
        for task in &target.active {
            owners.entry(task).or_default()[side] = Some(id);
        }
    }
    let changed = owners.into_iter().filter(|(_, [from, to])| from != to);
    let moved = changed.flat_map(|(task, [from, to])| {
        let topics = group.topology.iter().flat_map(|it| it.source_topics(&task.subtopology));
        topics.map(move |topic| Moved {
            partition: TopicPartition::new(TopicName::new(topic), task.partition),
            from: from.cloned(),
            to: to.cloned(),
        })
    });
    moved.collect()
}
