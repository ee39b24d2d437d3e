//! Writes a manifest in each interval, soon after other topics are tiered, and at once after a failback. The broker with
//! the lowest id that is in service does it. One that was replaced meanwhile stores nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;

use super::content;
use super::failback::truncated_since;
use super::format::Manifest;
use super::series::{Series, own_source};
use crate::context::TieringContext;
use crate::owner::Evidence;
use ottla_metadata::{Image, RestorePhase, RestoreSource};
use ottla_types::{Monotonic, NodeId, TopicId};

/// Leaders and coordinators that move are back after so many attempts. Then a manifest is written without their news.
const ATTEMPTS: u32 = 3;

#[derive(Default)]
pub struct ManifestWriter {
    /// When the last one was written, or else when it became this broker's duty. None while it is not.
    since: Mutex<Option<Monotonic>>,
}

/// What a broker remembers for as long as it writes the manifests.
#[derive(Default)]
struct Duty {
    last: Option<Manifest>,
    /// The tiered topics in the last one that it has written. Empty if it has removed all manifests.
    tiered: Option<BTreeSet<TopicId>>,
    written_at: Monotonic,
    failures: u32,
    /// The rounds in a row after which the last one still lacked a truncation.
    rounds_behind: u32,
}

impl ManifestWriter {
    pub fn age(&self, now: Monotonic) -> Option<Duration> {
        self.since.lock().map(|since| now.since(since))
    }

    /// Runs until the node stops.
    pub async fn run(&self, context: &TieringContext) {
        let parts = &context.parts;
        let (mut applied, mut duty) = (parts.replicas.applied(), Duty::default());
        loop {
            drop(applied.borrow_and_update());
            let image = parts.replicas.image();
            let source = source_if_writer(&image, parts.replicas.node_id());
            let tiered = BTreeSet::from_iter(image.tiered_topics().map(|it| it.id));
            drop(image);
            let (now, is_known) = (parts.clock.monotonic(), duty.tiered.as_ref() == Some(&tiered));
            match source.is_some() && !tiered.is_empty() {
                true => _ = self.since.lock().get_or_insert(now),
                false => *self.since.lock() = None,
            }
            let Some(source) = source.filter(|_| !(is_known && tiered.is_empty())) else {
                duty = Duty { tiered: duty.tiered.filter(BTreeSet::is_empty), ..Duty::default() };
                if applied.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let is_due =
                now.since(duty.written_at) >= parts.live.current().remote.manifest_interval;
            // Without a session its metadata may be old.
            if parts.replicas.is_live() && (!is_known || is_due || duty.is_behind(context)) {
                match duty.write(context, source, tiered.is_empty()).await {
                    Ok(()) => {
                        *self.since.lock() = Some(now);
                        duty.written_at = now;
                        (duty.tiered, duty.failures) = (Some(tiered), 0);
                    }
                    Err(reason) => {
                        duty.failures = duty.failures.saturating_add(1);
                        if duty.failures == 2 * ATTEMPTS && !tiered.is_empty() {
                            tracing::warn!(store = %parts.bucket.url(), "the manifest for a restore cannot be written: {reason}");
                        }
                    }
                }
            }
            let remote = parts.live.current().remote.clone();
            let pause = remote.task_interval.min(remote.manifest_interval);
            if duty.is_behind(context) {
                duty.rounds_behind = duty.rounds_behind.saturating_add(1);
                tokio::time::sleep(context.backoff(duty.rounds_behind).min(pause)).await;
            } else {
                duty.rounds_behind = 0;
                let truncated = applied.wait_for(|_| duty.is_behind(context));
                if let Ok(Err(_)) = tokio::time::timeout(pause, truncated).await {
                    return;
                }
            }
        }
    }
}

impl Duty {
    fn is_behind(&self, context: &TieringContext) -> bool {
        let (image, none) = (context.parts.replicas.image(), Manifest::default());
        !truncated_since(self.last.as_ref().unwrap_or(&none), &image).is_empty()
    }

    async fn write(
        &mut self,
        context: &TieringContext,
        source: RestoreSource,
        is_unneeded: bool,
    ) -> Result<(), String> {
        let parts = &context.parts;
        let series = Series::of(&parts.bucket, source).await.map_err(|it| it.to_string())?;
        if is_unneeded {
            // A copy of this cluster may need them.
            if !series.is_empty() {
                Evidence::default().renew(context).await?;
            }
            return series.remove_all_but(0).await.map_err(|it| it.to_string());
        }
        let last = match self.last.take() {
            Some(last) => last,
            None => {
                series.newest().await.map_err(|it| it.to_string())?.manifest.unwrap_or_default()
            }
        };
        let last = self.last.insert(last);
        let manifest = content::gather(parts, last).await?;
        if let Some(reason) = manifest.stale.first()
            && self.failures < ATTEMPTS
            && last.stale.is_empty()
        {
            return Err(reason.to_string());
        }
        // Its manifest could hide a newer one of its successor.
        let (image, node) = (parts.replicas.image(), parts.replicas.node_id());
        if !parts.replicas.is_live() || source_if_writer(&image, node).is_none() {
            return Err("another broker may write them now".to_owned());
        }
        let bytes = manifest.to_bytes().map_err(|it| it.to_string())?;
        series.append(bytes, parts.random.unique_uuid()).await.map_err(|it| it.to_string())?;
        *last = manifest;
        Ok(())
    }
}

/// Names this cluster's manifests, if `node` is to write them. A restore that is not finished has nothing to add.
fn source_if_writer(image: &Image, node: NodeId) -> Option<RestoreSource> {
    let first = image.brokers.values().find(|it| it.is_active())?;
    let is_writer = first.node_id == node && image.restored.phase() != Some(RestorePhase::Begun);
    own_source(image).filter(|_| is_writer)
}
