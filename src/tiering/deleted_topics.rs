//! Removes the objects of deleted topics. They have no leader any more, so their coordinator's broker does it.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;

use super::context::TieringContext;
use super::owner::{self, Evidence};
use super::sweep;
use ottla_coordinator::remote::command::{Operation, Response};
use ottla_coordinator::remote_coordinator::RemoteCoordinator;
use ottla_remote_store::StoreError;
use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{ErrorCode, Monotonic, TopicIdPartition};

/// The objects that are removed at the same time.
const REMOVALS_AT_ONCE: usize = 8;

/// The reason why a partition is not cleaned up in this round.
enum Failure {
    Coordinator(ErrorCode),
    /// The store keeps the object with this key.
    Store(String, StoreError),
    /// A copy of the cluster may need the objects.
    HeldBack(String),
}

/// Looks for deleted topics once in every `remote.log.manager.task.interval.ms`, until it is dropped.
pub(super) async fn run(context: &TieringContext, coordinator: &RemoteCoordinator) {
    let parts = &context.parts;
    // The deleted partitions whose folders are still to be swept, and when. The coordinator forgets them, and
    // nothing else proves their deletion.
    let mut unswept: BTreeMap<TopicIdPartition, Monotonic> = BTreeMap::new();
    // Each reason is reported, since an operator may have to remove one marker after the other.
    let mut reported = None;
    let mut reported_lost = BTreeSet::new();
    loop {
        tokio::time::sleep(parts.live.current().remote.task_interval).await;
        for (topic_id, topic) in coordinator.lost_topics() {
            if reported_lost.insert(topic_id) {
                tracing::warn!(
                    %topic,
                    %topic_id,
                    "the metadata has neither this tiered topic nor its deletion, so its objects stay in \
                     the store. If nobody needs them, remove the folder with the topic's id"
                );
            }
        }
        if context.is_in_initial_delay() || owner::has_watched(context) == Ok(false) {
            continue;
        }
        let (deleted, now) = (coordinator.deleted_partitions(), parts.clock.monotonic());
        for partition in &deleted {
            unswept.insert(*partition, now.plus(sweep::pause(context, true)));
        }
        let due: Vec<TopicIdPartition> =
            unswept.iter().filter(|(_, at)| **at <= now).map(|(it, _)| *it).collect();
        let failure = clean_up(context, coordinator, deleted).await;
        if let Some(reason) = &failure
            && failure != reported
        {
            tracing::warn!(
                "objects of a deleted topic cannot be removed; it is tried again: {reason}"
            );
        }
        reported = failure;
        for partition in due {
            if let Err(error) = sweep::sweep_deleted(context, partition).await {
                tracing::debug!(topic_id = %partition.topic_id, %error, "a deleted topic cannot be swept");
                break;
            }
            unswept.remove(&partition);
        }
    }
}

/// One round over all deleted partitions. Returns the reason if objects stay in the store.
async fn clean_up(
    context: &TieringContext,
    coordinator: &RemoteCoordinator,
    deleted: Vec<TopicIdPartition>,
) -> Option<String> {
    let (mut evidence, mut kept) = (Evidence::default(), None);
    for partition in deleted {
        let (topic_id, index) = (partition.topic_id, partition.partition);
        match clean_up_partition(context, coordinator, &mut evidence, partition).await {
            Ok(0) => {}
            Ok(objects) => {
                tracing::info!(%topic_id, partition = %index, objects, "removed the objects of a deleted topic");
            }
            Err(Failure::Coordinator(error)) => {
                tracing::debug!(%topic_id, partition = %index, error = error.name(), "the cleanup of a deleted topic is put off");
            }
            Err(Failure::HeldBack(reason)) => return Some(reason),
            Err(Failure::Store(key, error)) => {
                kept = Some(format!("{key}: {error}"));
                if concerns_all(&error) {
                    break;
                }
            }
        }
    }
    kept
}

/// True if the next object would fare no better.
fn concerns_all(error: &StoreError) -> bool {
    matches!(error, StoreError::Unavailable(_) | StoreError::NoBucket(_))
}

/// Returns the number of objects that were removed.
async fn clean_up_partition(
    context: &TieringContext,
    coordinator: &RemoteCoordinator,
    evidence: &mut Evidence,
    partition: TopicIdPartition,
) -> Result<usize, Failure> {
    let submit = |operation| coordinator.submit(partition, operation);
    let (mut after, mut count, mut kept) = (None, 0, None);
    loop {
        let started = submit(Operation::StartCleanup { after }).await;
        let Response::Page(page) = started.map_err(Failure::Coordinator)? else {
            return Err(Failure::Coordinator(ErrorCode::UnknownServerError));
        };
        after = page.next_after();
        let (removed, failure) = remove(context, evidence, partition, &page.segments).await?;
        // A store that refuses a whole page would refuse the others too, and each request costs money.
        let goes_on =
            !removed.is_empty() && !failure.as_ref().is_some_and(|it| concerns_all(&it.1));
        count += removed.len();
        submit(Operation::FinishCleanup(removed)).await.map_err(Failure::Coordinator)?;
        kept = failure.or(kept);
        if after.is_none() || !goes_on {
            return kept.map_or(Ok(count), |(key, error)| Err(Failure::Store(key, error)));
        }
    }
}

/// Returns the segments whose objects are gone, and one that the store has kept.
async fn remove(
    context: &TieringContext,
    evidence: &mut Evidence,
    partition: TopicIdPartition,
    segments: &[RemoteSegment],
) -> Result<(Vec<RemoteSegmentId>, Option<(String, StoreError)>), Failure> {
    let (bucket, mut removed, mut kept) = (&context.parts.bucket, Vec::new(), None);
    for some in segments.chunks(REMOVALS_AT_ONCE) {
        evidence.renew(context).await.map_err(Failure::HeldBack)?;
        let keys: Vec<_> = some.iter().map(|it| it.key(partition)).collect();
        let removals =
            some.iter().zip(&keys).map(|(it, key)| bucket.remove(key, it.upload_id.as_deref()));
        for (key, result) in keys.iter().zip(join_all(removals).await) {
            match result {
                Ok(()) => removed.push(key.id),
                Err(error) if concerns_all(&error) => {
                    return Ok((removed, Some((key.to_string(), error))));
                }
                Err(error) => kept = Some((key.to_string(), error)),
            }
        }
    }
    Ok((removed, kept))
}
