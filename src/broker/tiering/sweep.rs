//! Removes objects that the cluster has forgotten. A store can complete an upload after its deletion was
//! committed and carried out, and only a listing finds that object.
//!
//! An object is known to the cluster before it can be listed. Still nothing is removed just for being
//! unknown: then the loss of `__remote_log_metadata` would empty the bucket.

use std::sync::Arc;
use std::time::Duration;

use super::claim::Claim;
use super::context::TieringContext;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::remote_store::{Bucket, StoreError};
use crate::types::remote::ObjectKey;
use crate::types::{PartitionId, TopicId, TopicIdPartition, TopicPartition};

/// The time after a start or an election at which the first sweep is due, at the latest.
const FIRST_SWEEP: Duration = Duration::from_secs(15 * 60);

/// The pause before the first sweep, or before a later one.
pub(super) fn pause(context: &TieringContext, is_first: bool) -> Duration {
    let interval = context.parts.live.current().remote.sweep_interval;
    context.jittered(if is_first { interval.min(FIRST_SWEEP) } else { interval })
}

/// Removes a partition's unknown objects whose records are deleted, or lie in known objects. No upload of this claim
/// may be under way.
pub(super) async fn sweep_partition(claim: &Claim) -> Result<(), StoreError> {
    let known = claim.view.inventory.read().ids();
    let is_leftover = |key: &ObjectKey| {
        let log_start = claim.partition.log().log_start_offset();
        let needed_from = key.start_offset.max(log_start);
        // A later leader's objects are not ours to judge.
        key.leader_epoch <= claim.view.leader_epoch()
            && !known.contains(&key.id)
            && claim.view.inventory.read().covered_until(needed_from) >= key.next_offset
            && claim.check_leads().is_ok()
    };
    remove_where(&claim.context.parts.bucket, claim.view.partition(), is_leftover).await
}

/// Sweeps the folders of deleted topics until the node stops. One broker of the cluster does it.
pub(super) async fn sweep_deleted_topics(context: Arc<TieringContext>) {
    let first = TopicPartition::new(REMOTE_LOG_METADATA, 0);
    let mut is_done = false;
    loop {
        tokio::time::sleep(pause(&context, !is_done)).await;
        let partition = context.parts.replicas.partition(&first);
        is_done = partition.is_ok_and(|it| it.leadership_epoch().is_some())
            && (sweep_topics(&context).await)
                .inspect_err(|error| tracing::warn!(%error, "the bucket cannot be swept"))
                .is_ok();
    }
}

async fn sweep_topics(context: &TieringContext) -> Result<(), StoreError> {
    let parts = &context.parts;
    let is_gone = |topic_id| parts.replicas.image().topic_by_id(topic_id).is_none();
    for topic_id in folders::<TopicId>(&parts.bucket, "").await? {
        if !is_gone(topic_id) {
            continue;
        }
        for index in folders(&parts.bucket, &ObjectKey::topic_folder(topic_id)).await? {
            let partition = TopicIdPartition { topic_id, partition: PartitionId(index) };
            // This node's image may be too old to have a new topic. The coordinator knows it then.
            if parts.metadata.is_known(partition).await == Ok(false) {
                remove_where(&parts.bucket, partition, |_| is_gone(topic_id)).await?;
            }
        }
    }
    Ok(())
}

/// The folders in `folder` whose names are a `T`.
async fn folders<T: std::str::FromStr>(
    bucket: &Bucket,
    folder: &str,
) -> Result<Vec<T>, StoreError> {
    let (mut found, mut page) = (Vec::new(), None);
    loop {
        let listing = bucket.list(folder, page).await?;
        found.extend(listing.folders.iter().filter_map(|it| it.rsplit('/').next()?.parse().ok()));
        page = listing.next_page;
        if page.is_none() {
            return Ok(found);
        }
    }
}

async fn remove_where(
    bucket: &Bucket,
    partition: TopicIdPartition,
    is_leftover: impl Fn(&ObjectKey) -> bool,
) -> Result<(), StoreError> {
    let (folder, mut page) = (ObjectKey::partition_folder(partition), None);
    loop {
        let listing = bucket.list(&folder, page).await?;
        for object in &listing.objects {
            if let Some(key) = ObjectKey::parse(&object.key).filter(&is_leftover) {
                bucket.remove(&key, None).await?;
                tracing::info!(%key, "an object that was left behind is removed");
            }
        }
        page = listing.next_page;
        if page.is_none() {
            return Ok(());
        }
    }
}
