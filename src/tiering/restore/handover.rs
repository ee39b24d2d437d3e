//! Lets a restored cluster delete the objects that it was restored from. The operator says that their cluster is gone; the
//! store is only asked for signs of the opposite.

use super::plan::seems_alive;
use super::{Restore, in_store};
use crate::manifest::series::{Newest, Series};
use ottla_controller::machine::{Command, RestoreStep};
use ottla_metadata::RestorePhase;
use ottla_types::TopicId;

impl Restore<'_> {
    pub(super) async fn hand_over(&mut self) -> Result<(), String> {
        let (parts, image) = (&self.context.parts, self.context.parts.replicas.image());
        let state = image.restored.state.as_ref().ok_or("this cluster was not restored")?;
        self.response.cluster_id = (&state.source.cluster_id).into();
        self.response.was_done = image.restored.is_handed_over_to(image.cluster_id.as_deref());
        if self.response.was_done {
            return Ok(());
        }
        let topics: std::collections::BTreeSet<TopicId> =
            image.restored.partitions.keys().map(|it| it.topic_id).collect();
        let mut others = parts.bucket.clusters().await.map_err(in_store)?;
        others.retain(|id| image.cluster_id.as_deref() != Some(id));
        for series in Series::all(&parts.bucket, others).await.map_err(in_store)? {
            let Newest { manifest, damaged } = series.newest().await.map_err(in_store)?;
            let Some(manifest) = manifest else {
                let reason =
                    damaged.first().map_or("its manifests have just changed", String::as_str);
                return Err(format!(
                    "cluster {} may use the same objects: {reason}. Try again; if it is gone for good, remove its manifests",
                    series.source.cluster_id
                ));
            };
            let now_ms = parts.clock.wall().0;
            if seems_alive(&manifest, now_ms)
                && manifest.topics.iter().any(|it| topics.contains(&TopicId(it.id)))
            {
                return Err(format!(
                    "cluster {} uses the same objects, and has written a manifest {} s ago. Stop it for good, and \
                     try again after three times its ottla.remote.manifest.interval.ms ({} ms)",
                    series.source.cluster_id,
                    (now_ms - manifest.written_ms).max(0) / 1000,
                    manifest.interval_ms
                ));
            }
        }
        if self.request.validate_only {
            return Ok(());
        }
        self.submit(Command::Restore(RestoreStep::Reach(RestorePhase::HandedOver))).await
    }
}
