//! A failback truncates logs, and their objects stay. Only a manifest's leader epochs tell a restore which records have
//! gone. So a reversal is finished only once the store has a manifest that is newer than its truncations.

use std::collections::BTreeMap;
use std::time::Duration;

use super::format::Manifest;
use super::series::{Series, own_source};
use crate::context::TieringContext;
use ottla_metadata::Image;
use ottla_remote_store::StoreError;
use ottla_types::TopicPartition;
use ottla_types::text::first_of;

const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(500);
/// The most names in a sentence.
const NAMED: usize = 5;

/// The tiered partitions that were truncated after `manifest` has described them. A leader truncates before it leads.
pub(super) fn truncated_since(manifest: &Manifest, image: &Image) -> Vec<TopicPartition> {
    if !image.mirrors.has_reversed() {
        return Vec::new();
    }
    let known = BTreeMap::from_iter(manifest.topics.iter().map(|it| (it.id, &it.partitions)));
    let mut names = Vec::new();
    for topic in image.tiered_topics() {
        for (index, truncation) in image.mirrors.truncations(topic.id).into_iter().flatten() {
            let at = usize::try_from(index.0).ok();
            let described = known.get(&topic.id.0).zip(at).and_then(|(all, at)| all.get(at));
            if described.is_none_or(|it| it.leader_epoch <= truncation.leader_epoch.0) {
                names.push(TopicPartition::new(topic.name.clone(), index.0));
            }
        }
    }
    names
}

/// Waits until a restore would leave out all that is truncated so far.
pub async fn await_truncations(context: &TieringContext) -> Result<(), String> {
    let (parts, image) = (&context.parts, context.parts.replicas.image());
    let mut names = truncated_since(&Manifest::default(), &image);
    // Without the list of objects nothing was ever uploaded.
    let Some(source) = own_source(&image).filter(|_| !names.is_empty()) else { return Ok(()) };
    let written = async {
        loop {
            let newest = Series::of(&parts.bucket, source.clone()).await?.newest().await?;
            names = truncated_since(&newest.manifest.unwrap_or_default(), &image);
            if names.is_empty() {
                return Ok::<_, StoreError>(());
            }
            tokio::time::sleep(PAUSE).await;
        }
    };
    let cause = match tokio::time::timeout(PATIENCE, written).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "they may have no leader, or the store takes no writes".to_owned(),
    };
    Err(format!(
        "the logs of {} are truncated, but no manifest in {} is known to say so ({cause}). A restore would bring \
         the records back: run the command again",
        first_of(names, NAMED),
        parts.bucket.url()
    ))
}
