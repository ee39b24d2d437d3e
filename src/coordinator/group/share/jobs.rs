//! The beginning and the end of the jobs that change a group's durable state.
//!
//! The group records what it is about to do, then the shell does it, then the group records that it
//! is done. So the next coordinator finishes what a failover interrupts. A reset is the exception: its
//! offsets are in no record, and its client asks again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::group::assignor::Partitions;
use crate::group::command::GroupResponse;
use crate::group::draft::Draft;
use crate::group::offsets;
use crate::group::record::GroupRecord;
use crate::group::share::edit::Edit;
use crate::group::share::job::{JobOutcome, StateJob};
use crate::group::share::partitions::StatePartitions;
use crate::group::share::state::{ShareGroup, Waiter};
use crate::shard::RequestId;
use ottla_protocol::Str;
use ottla_protocol::messages::alter_share_group_offsets::AlterShareGroupOffsetsResponse;
use ottla_protocol::messages::delete_groups::DeletableGroupResult;
use ottla_protocol::messages::delete_share_group_offsets::DeleteShareGroupOffsetsResponse;
use ottla_types::share::StateEpoch;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicId, TopicIdPartition};

/// The pause after a job that has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// True if the group has state to delete, or members that wait for state.
pub(super) fn has_work(group: &ShareGroup) -> bool {
    !group.partitions.deleting.is_empty() || awaits_state(group)
}

fn awaits_state(group: &ShareGroup) -> bool {
    !group.is_empty() && !group.partitions.initializing.is_empty()
}

/// Begins a job if there is work, unless one is under way or has just failed.
pub(super) fn begin_if_due(edit: &mut Edit<'_>) {
    let (now, soft) = (edit.now.monotonic, &mut edit.group.soft);
    soft.retry_at = soft.retry_at.filter(|at| *at > now);
    if soft.job.is_none() && soft.retry_at.is_none() && has_work(&edit.group) {
        // Deleted topics go first, and may have been all the work.
        let partitions = Arc::clone(&edit.group.partitions);
        edit.set_partitions(&partitions);
        if has_work(&edit.group) {
            let initialize = start_offsets(&edit.group);
            begin(edit, initialize, false);
        }
    }
    let since = edit.group.soft.initializing_since.unwrap_or(now);
    edit.group.soft.initializing_since = awaits_state(&edit.group).then_some(since);
}

/// The partitions that members wait for. Those that were added to a topic start at their beginning,
/// as in Kafka: with `latest` the group would miss what was produced before it noticed them.
fn start_offsets(group: &ShareGroup) -> Vec<(TopicIdPartition, Option<Offset>)> {
    let StatePartitions { initializing, initialized, .. } = &*group.partitions;
    let is_added = |one: &TopicIdPartition| !initialized.of_topic(one.topic_id).is_empty();
    let waited_for = initializing.iter().filter(|_| !group.is_empty());
    waited_for.map(|one| (one, is_added(&one).then_some(Offset::ZERO))).collect()
}

/// Begins a job that deletes what the group has given up, and then initialises these partitions.
pub(super) fn begin(
    edit: &mut Edit<'_>,
    initialize: Vec<(TopicIdPartition, Option<Offset>)>,
    resets: bool,
) {
    let job = StateJob {
        group: edit.id.clone(),
        delete: edit.group.partitions.to_delete(edit.image),
        initialize,
        state_epoch: StateEpoch(edit.group.epoch),
        resets,
        deleted_epoch: StateEpoch(edit.group.deleted_epoch),
    };
    edit.begin(job);
}

/// Records what a job has achieved, and answers the request that waits for it. The job of an earlier
/// coordinator is ignored.
pub(super) fn ended(draft: &mut Draft<'_>, request_id: RequestId, outcome: &JobOutcome) {
    draft.reply(request_id, GroupResponse::JobNoted);
    let JobOutcome { job, failed, found_epoch } = outcome;
    let Ok(Some(mut edit)) = Edit::open(draft, &job.group) else { return };
    if !edit.group.awaits(job) {
        return;
    }
    edit.group.soft.job = None;
    edit.group.soft.compared = None;
    // Only a higher epoch than a state's own can reset or delete it, now or later.
    let is_fenced = |error: &ErrorCode| *error == ErrorCode::FencedStateEpoch;
    let was_fenced =
        (job.resets || failed.values().any(is_fenced)) && *found_epoch >= job.state_epoch;
    if was_fenced || found_epoch.0 > edit.group.epoch {
        edit.raise_epoch_above(found_epoch.0, edit.group.metadata_hash);
    }
    // One error for each topic that has any.
    let errors: BTreeMap<TopicId, ErrorCode> =
        failed.iter().map(|(one, error)| (one.topic_id, *error)).collect();
    let partitions = achieved(&edit.group.partitions, outcome, &errors);
    edit.set_partitions(&partitions);
    if was_fenced && edit.group.epoch > found_epoch.0 {
        begin(&mut edit, job.initialize.clone(), job.resets);
        return edit.finish(draft);
    }
    if !failed.is_empty() {
        edit.group.soft.retry_at = Some(edit.now.monotonic.plus(RETRY_PAUSE));
    }
    let waiter = edit.group.soft.waiter.take();
    if let Some((request_id, waiter)) = &waiter {
        draft.reply(*request_id, response(waiter, outcome, &errors));
    }
    if failed.is_empty() && waiter.is_some_and(|(_, waiter)| *waiter == Waiter::DeleteGroup) {
        return remove_group(draft, edit);
    }
    begin_if_due(&mut edit);
    edit.finish(draft);
}

/// Removes a group without members and without durable state. It has committed offsets only if a
/// release without share groups took them for its id.
pub(super) fn remove_group(draft: &mut Draft<'_>, mut edit: Edit<'_>) {
    let mut highest = draft.machine.deleted_share_epoch;
    highest.raise_to(edit.group.epoch);
    draft.record(GroupRecord::DeletedShareEpoch(highest.get()));
    offsets::tombstones(draft, &edit.id);
    edit.remove_group();
    edit.finish(draft);
}

/// The group's partitions after a job. Unless they are reset, those of a topic become ready together:
/// the rest would count as added later, and start at their beginning.
fn achieved(
    before: &StatePartitions,
    outcome: &JobOutcome,
    errors: &BTreeMap<TopicId, ErrorCode>,
) -> StatePartitions {
    let JobOutcome { job, failed, .. } = outcome;
    let is_ready = |one: &TopicIdPartition| match job.resets {
        true => !failed.contains_key(one),
        false => !errors.contains_key(&one.topic_id),
    };
    let ready: Partitions = job.initialize.iter().map(|(one, _)| *one).filter(is_ready).collect();
    let is_left = |topic: &TopicId| errors.contains_key(topic) && ready.of_topic(*topic).is_empty();
    StatePartitions {
        initializing: before.initializing.difference(&ready),
        initialized: before.initialized.union(&ready),
        deleting: before.deleting.iter().copied().filter(is_left).collect(),
    }
}

fn response(
    waiter: &Waiter,
    outcome: &JobOutcome,
    errors: &BTreeMap<TopicId, ErrorCode>,
) -> GroupResponse {
    let coded = |error: &ErrorCode| (error.code(), Some(Str::from(error.message())));
    match waiter {
        Waiter::AlterOffsets(topics) => {
            let mut responses = topics.clone();
            for topic in &mut responses {
                let topic_id = TopicId(topic.topic_id);
                for one in topic.partitions.iter_mut().filter(|one| one.error_code == 0) {
                    let partition = PartitionId(one.partition_index);
                    if let Some(error) =
                        outcome.failed.get(&TopicIdPartition { topic_id, partition })
                    {
                        (one.error_code, one.error_message) = coded(error);
                    }
                }
            }
            let response = AlterShareGroupOffsetsResponse { responses, ..Default::default() };
            GroupResponse::ShareOffsetsAltered(response)
        }
        Waiter::DeleteOffsets(topics) => {
            let mut responses = topics.clone();
            for topic in &mut responses {
                if let Some(error) = errors.get(&TopicId(topic.topic_id)) {
                    (topic.error_code, topic.error_message) = coded(error);
                }
            }
            let response = DeleteShareGroupOffsetsResponse { responses, ..Default::default() };
            GroupResponse::ShareOffsetsDeleted(response)
        }
        Waiter::DeleteGroup => {
            let (error_code, error_message) = errors.values().next().map(coded).unwrap_or_default();
            let group_id = Str::from(&*outcome.job.group);
            let result = DeletableGroupResult { group_id, error_code, error_message };
            GroupResponse::Deleted(vec![result])
        }
    }
}
