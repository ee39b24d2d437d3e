//! Chooses the lost cluster among those in the store, and reads its manifest.

use super::{Restore, in_store};
use crate::manifest::format::Manifest;
use crate::manifest::series::Series;
use ottla_metadata::RestorePhase;
use ottla_remote_store::StoreUrl;
use ottla_types::TimestampMs;

impl Restore<'_> {
    /// Returns none if this cluster is restored from it already.
    pub(super) async fn choose_source(&mut self) -> Result<Option<(Series, Manifest)>, String> {
        let (store, image) = (&self.context.parts.bucket, self.context.parts.replicas.image());
        let in_url = folder_in(&self.request.url, store.url())?;
        let wanted = self.request.cluster.as_deref().or(in_url.as_deref());
        let is_wanted = |it: &ottla_metadata::RestoreSource| {
            wanted.is_none_or(|id| it.cluster_id == id || it.incarnation.to_string() == id)
        };
        let series = match &image.restored.state {
            Some(state) if !is_wanted(&state.source) => {
                return Err(format!(
                    "this cluster is restored from cluster {} already: start another with empty disks",
                    state.source.cluster_id
                ));
            }
            Some(state) if state.phase > RestorePhase::Begun => {
                (self.response.cluster_id, self.response.was_done) =
                    ((&state.source.cluster_id).into(), true);
                return Ok(None);
            }
            Some(state) => Series::of(store, state.source.clone()).await.map_err(in_store)?,
            None => {
                let mut ids = store.clusters().await.map_err(in_store)?;
                if wanted.is_some_and(|id| ids.iter().any(|it| it == id)) {
                    ids.retain(|it| Some(it.as_str()) == wanted);
                }
                let mut all = Series::all(store, ids).await.map_err(in_store)?;
                all.retain(|it| is_wanted(&it.source));
                self.only_one(all, wanted).await?
            }
        };
        self.response.cluster_id = (&series.source.cluster_id).into();
        if image.cluster_id.as_deref() == Some(&series.source.cluster_id) {
            return Err(format!(
                "this cluster has the id of the one in the store, {}, and so its folder. Restore into a new \
                 cluster with another id: `ottla storage random-uuid` prints one",
                series.source.cluster_id
            ));
        }
        let manifest = self.manifest_of(&series).await?;
        Ok(Some((series, manifest)))
    }

    async fn only_one(&self, mut all: Vec<Series>, wanted: Option<&str>) -> Result<Series, String> {
        let url = self.context.parts.bucket.url();
        let (mut lines, mut succeeded) = (Vec::new(), Vec::new());
        for series in all.iter().filter(|_| all.len() > 1) {
            let manifest = series.newest().await.map_err(in_store)?.manifest;
            let state = manifest.as_ref().and_then(|it| it.metadata().ok()?.restored.state);
            let what = manifest.as_ref().map_or("its manifests are damaged".to_owned(), |it| {
                let at = TimestampMs(it.written_ms);
                format!(
                    "{}, written {} {} UTC",
                    ottla_types::text::count(it.topics.len(), "topic"),
                    at.date(),
                    at.time_of_day()
                )
            });
            let from = state.as_ref().map(|it| format!(", restored from {}", it.source.cluster_id));
            let (source, from) = (&series.source, from.unwrap_or_default());
            let is_twin =
                all.iter().filter(|it| it.source.cluster_id == source.cluster_id).count() > 1;
            lines.push((
                source.clone(),
                match is_twin {
                    true => format!(
                        "--cluster {} (with the id {}): {what}{from}",
                        source.incarnation, source.cluster_id
                    ),
                    false => format!("--cluster {}: {what}{from}", source.cluster_id),
                },
            ));
            succeeded.extend(
                state.filter(|it| it.phase == RestorePhase::HandedOver).map(|it| it.source),
            );
        }
        all.retain(|it| !succeeded.contains(&it.source));
        match (all.pop(), all.is_empty()) {
            (Some(only), true) => Ok(only),
            (Some(_), false) => {
                let lines = lines.into_iter().filter(|(it, _)| !succeeded.contains(it));
                let lines = Vec::from_iter(lines.map(|(_, line)| line)).join("\n");
                Err(format!("{url} has several clusters; name the lost one:\n{lines}"))
            }
            (None, _) => Err(format!(
                "{url} has no manifest{}. A cluster writes one while it has a tiered topic, from release 0.4 on",
                wanted.map(|id| format!(" of cluster {id}")).unwrap_or_default()
            )),
        }
    }

    async fn manifest_of(&mut self, series: &Series) -> Result<Manifest, String> {
        let folder = series.bucket.marker_folder("conflicts").map_err(in_store)?;
        if !series.bucket.list_all(&folder).await.map_err(in_store)?.0.is_empty() {
            return Err(format!(
                "two copies of cluster {0} have used its folder, so its objects may be of either. If only a broker \
                 was moved, remove {0}/{folder} from the store",
                series.source.cluster_id
            ));
        }
        let newest = series.newest().await.map_err(in_store)?;
        match newest.manifest {
            Some(manifest) if newest.damaged.is_empty() || self.request.allows_missing => {
                newest.damaged.into_iter().for_each(|sentence| self.warn(sentence));
                self.response.manifest_ms = manifest.written_ms;
                Ok(manifest)
            }
            Some(_) => {
                Err(newest.damaged.join("\n") + "\n--allow-missing takes the manifest before")
            }
            None => Err(newest
                .damaged
                .into_iter()
                .chain(["no manifest can be read".into()])
                .collect::<Vec<_>>()
                .join("\n")),
        }
    }
}

/// Returns the cluster's folder if the URL has one behind the store. Brokers open no other store for a request.
fn folder_in(url: &str, store: &StoreUrl) -> Result<Option<String>, String> {
    let url = StoreUrl::parse(url).map_err(|why| format!("--from: {why}"))?.to_string();
    match url.strip_prefix(&store.to_string()).map(|rest| (rest, rest.strip_prefix('/'))) {
        Some(("", _)) => Ok(None),
        Some((_, Some(folder))) if !folder.contains('/') => Ok(Some(folder.to_owned())),
        _ => Err(format!(
            "the brokers' store is {store}, not {url}: start them with the lost cluster's ottla.remote.storage.url"
        )),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn url_is_the_brokers_store_or_a_folder_in_it() {
        let store = StoreUrl::parse("s3://b/p").unwrap();
        assert_eq!(folder_in("s3://b/p/", &store), Ok(None));
        assert_eq!(folder_in("s3://b/p/id", &store), Ok(Some("id".to_owned())));
        for other in ["s3://b", "s3://b/pq", "s3://b/p/id/more", "/b/p", "https://b/p"] {
            assert!(folder_in(other, &store).is_err(), "{other}");
        }
    }
}
