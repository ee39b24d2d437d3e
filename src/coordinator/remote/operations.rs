//! Claims, the fencing of changes, and the cleanup after a topic's deletion.

use crate::remote::changes::{Draft, Facts};
use crate::remote::command::{MAX_SEGMENTS, Operation, Page, Response};
use crate::remote::record::{Claim, RemoteRecord};
use crate::remote::state::RemoteMachine;
use ottla_types::remote::{RemoteChange, RemoteSegmentId, RemoteSegmentState};
use ottla_types::{ErrorCode, LeaderEpoch, TimestampMs, TopicIdPartition};

type Decided = Result<(Response, Facts), ErrorCode>;

pub(super) fn decide(
    machine: &RemoteMachine,
    now: TimestampMs,
    partition: TopicIdPartition,
    operation: &Operation,
) -> Decided {
    match operation {
        &Operation::Claim { leader_epoch, after } => claim(machine, partition, leader_epoch, after),
        Operation::Change(leader_epoch, changes) => {
            let draft = change(machine, partition, *leader_epoch, changes)?;
            Ok((Response::Done, draft.finish(now)))
        }
        Operation::IsKnown => {
            Ok((Response::IsKnown(machine.partitions.contains_key(&partition)), Facts::default()))
        }
        Operation::StartCleanup { after } => start_cleanup(machine, now, partition, *after),
        Operation::FinishCleanup(ids) => finish_cleanup(machine, now, partition, ids),
    }
}

fn page(
    machine: &RemoteMachine,
    partition: TopicIdPartition,
    after: Option<RemoteSegmentId>,
) -> Page {
    machine.partitions.get(&partition).map(|state| state.page(after)).unwrap_or_default()
}

fn claim(
    machine: &RemoteMachine,
    partition: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    after: Option<RemoteSegmentId>,
) -> Decided {
    let known = machine.claim(partition);
    if leader_epoch.0 < 0 {
        return Err(ErrorCode::InvalidRequest);
    }
    if known.is_some_and(|known| leader_epoch < known.leader_epoch) {
        ottla_types::reached!("tiering: a former leader's claim is fenced");
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    let topic = machine.image.topic_by_id(partition.topic_id);
    let topic = topic.filter(|topic| topic.partition(partition.partition).is_some());
    let topic = topic.ok_or(ErrorCode::UnknownTopicId)?;
    let mut facts = Facts::default();
    if known.is_none_or(|known| known.leader_epoch < leader_epoch) {
        let claim = Claim {
            name: topic.name.clone(),
            leader_epoch,
            deleted_below: known.map(|known| known.deleted_below).unwrap_or_default(),
            metadata_offset: machine.image.offset(),
        };
        facts.0.push(RemoteRecord::Claim(partition, Some(claim)));
    }
    Ok((Response::Page(page(machine, partition, after)), facts))
}

fn change<'a>(
    machine: &'a RemoteMachine,
    partition: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    changes: &[RemoteChange],
) -> Result<Draft<'a>, ErrorCode> {
    if changes.len() > MAX_SEGMENTS {
        return Err(ErrorCode::InvalidRequest);
    }
    if machine.is_deleted(partition) {
        return Err(ErrorCode::UnknownTopicId);
    }
    // A newer epoch is refused too: without a claim its leader does not know the segments.
    let draft = Draft::new(machine, partition).filter(|it| it.claim().leader_epoch == leader_epoch);
    let mut draft = draft.ok_or(ErrorCode::FencedLeaderEpoch)?;
    changes.iter().try_for_each(|change| draft.change(change))?;
    Ok(draft)
}

/// Refuses unless the topic is deleted. The caller may have learnt that from an earlier coordinator.
fn cleanup(machine: &RemoteMachine, partition: TopicIdPartition) -> Result<Draft<'_>, ErrorCode> {
    let draft = Draft::new(machine, partition).filter(|_| machine.is_deleted(partition));
    draft.ok_or(ErrorCode::InvalidRequest)
}

fn start_cleanup(
    machine: &RemoteMachine,
    now: TimestampMs,
    partition: TopicIdPartition,
    after: Option<RemoteSegmentId>,
) -> Decided {
    let mut draft = cleanup(machine, partition)?;
    let mut page = page(machine, partition, after);
    for segment in &mut page.segments {
        draft.start_delete(segment.id);
        segment.state = RemoteSegmentState::DeleteStarted;
    }
    Ok((Response::Page(page), draft.finish(now)))
}

fn finish_cleanup(
    machine: &RemoteMachine,
    now: TimestampMs,
    partition: TopicIdPartition,
    ids: &[RemoteSegmentId],
) -> Decided {
    let mut draft = cleanup(machine, partition)?;
    ids.iter().try_for_each(|id| draft.finish_delete(*id))?;
    // No leader can change this partition any more, so its ids need not be remembered.
    let (mut records, _) = draft.finish(now);
    if machine.partitions.get(&partition).is_some_and(|it| it.segments.len() == records.len()) {
        records.push(RemoteRecord::Claim(partition, None));
    }
    Ok((Response::Done, (records, Vec::new())))
}
