//! Removes objects that the cluster has forgotten. A store can complete an upload after its deletion was
//! committed and carried out, and only a listing finds that object.
//!
//! An object is known to the cluster before it can be listed. Still nothing is removed just for being
//! unknown: then the loss of `__remote_log_metadata` would empty the bucket. The folder of an unknown topic is
//! never looked into: it may be another cluster's.

use std::time::Duration;

use super::claim::Claim;
use super::context::TieringContext;
use super::owner::Evidence;
use ottla_types::TopicIdPartition;
use ottla_types::remote::ObjectKey;

/// The time after a start or an election at which the first sweep is due, at the latest.
const FIRST_SWEEP: Duration = Duration::from_secs(15 * 60);

/// The pause before the first sweep, or before a later one.
pub(super) fn pause(context: &TieringContext, is_first: bool) -> Duration {
    let interval = context.parts.live.current().remote.sweep_interval;
    context.jittered(if is_first { interval.min(FIRST_SWEEP) } else { interval })
}

/// Removes a partition's unknown objects whose records are deleted, or lie in known objects. No upload of this claim
/// may be under way.
pub(super) async fn sweep_partition(claim: &Claim) -> Result<(), String> {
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
    remove_where(&claim.context, claim.view.partition(), is_leftover).await
}

/// Empties the folder of a partition whose deletion this cluster has committed.
pub(super) async fn sweep_deleted(
    context: &TieringContext,
    partition: TopicIdPartition,
) -> Result<(), String> {
    remove_where(context, partition, |_| true).await
}

async fn remove_where(
    context: &TieringContext,
    partition: TopicIdPartition,
    is_leftover: impl Fn(&ObjectKey) -> bool,
) -> Result<(), String> {
    let bucket = &context.parts.bucket;
    let (folder, mut page) = (ObjectKey::partition_folder(partition), None);
    loop {
        let listing = bucket.list(&folder, page).await.map_err(|error| error.to_string())?;
        for object in &listing.objects {
            if let Some(key) = ObjectKey::parse(&object.key).filter(&is_leftover) {
                ottla_types::reached!("tiering: the sweep finds an orphaned object");
                // The uploads of a copy of this cluster look like leftovers.
                Evidence::default().renew(context).await?;
                bucket.remove(&key, None).await.map_err(|error| error.to_string())?;
                tracing::info!(%key, "an object that was left behind is removed");
            }
        }
        page = listing.next_page;
        if page.is_none() {
            return Ok(());
        }
    }
}
