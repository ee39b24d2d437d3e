//! Has a registry skip ids once it carries on for another, whose last schemas it may lack.

use std::convert::Infallible;
use std::time::Duration;

use super::Schemas;
use ottla_metadata::topic_name::SCHEMAS;
use ottla_metadata::{Image, RestorePhase};
use ottla_schema::registry::{Change, Decided, Registry, RegistryError};
use ottla_types::{ExponentialBackoff, PartitionId};

/// A leader of 0.3.0 refuses each attempt.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff::new(Duration::from_millis(200), Duration::from_secs(600));

/// Names the restore or the forced promotion since which this registry carries on for another.
pub(super) fn succession(image: &Image) -> Option<String> {
    let topic = image.topic(SCHEMAS).filter(|it| !image.mirrors.is_read_only(it.id))?.id;
    let cluster_id = image.cluster_id.as_deref()?;
    match image.mirrors.mirrored_end(topic, PartitionId(0)) {
        Some(offset) if image.mirrors.is_promoted_by_force(topic) => {
            Some(format!("promotion in {cluster_id} at offset {offset}"))
        }
        _ => (image.restored.phase() >= Some(RestorePhase::Finished))
            .then(|| format!("restore into {cluster_id}")),
    }
}

/// Decides a change. The first one after a succession leaves the gap.
pub(super) fn decide(
    registry: &Registry,
    change: Change,
    succession: Option<&str>,
) -> Result<Decided, RegistryError> {
    let mut registry = registry.clone();
    let gap = succession.and_then(|it| registry.skip_ids(it));
    let mut decided = registry.decide(change)?;
    decided.records.splice(..0, gap);
    Ok(decided)
}

impl Schemas {
    /// Does not wait for a client's change: only a gap that is in the topic reaches its mirrors.
    pub(super) async fn ask_for_gaps(&self) -> Infallible {
        let (mut versions, mut attempts) = (self.metadata.subscribe(), 0);
        while self.client.is_of_broker() {
            _ = self.applied.subscribe().wait_for(Option::is_some).await;
            versions.borrow_and_update();
            let succession = succession(&self.metadata.image());
            if succession.is_some_and(|it| !self.view().has_skipped_ids(&it)) {
                _ = self.change(Change::SkipIds).await;
                tokio::time::sleep(BACKOFF.pause_after(attempts)).await;
                attempts = attempts.saturating_add(1);
            } else if versions.changed().await.is_ok() {
                attempts = 0;
            } else {
                break;
            }
        }
        std::future::pending().await
    }
}
