//! The manifests of one cluster: `CLUSTER-ID/manifests/INCARNATION/NUMBER-RANDOM.manifest`. Numbers order them, as clocks
//! may be wrong. A cluster that is formed anew under a lost one's id has another incarnation, and overwrites nothing.

use bytes::Bytes;
use uuid::Uuid;

use super::format::Manifest;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_metadata::{Image, RestoreSource};
use ottla_remote_store::{Bucket, ListedObject, StoreError};
use ottla_types::TopicId;
use ottla_types::ids::{uuid_from_base64, uuid_to_base64};

const FOLDER: &str = "manifests";
const SUFFIX: &str = ".manifest";
/// The earlier ones stand in for one that is damaged.
const KEPT: usize = 3;
/// A larger object is not read into memory.
const MAX_BYTES: u64 = 1 << 30;

/// One cluster's manifests, as a listing has shown them.
pub struct Series {
    pub source: RestoreSource,
    pub bucket: Bucket,
    /// The newest first, with their numbers.
    objects: Vec<(u64, ListedObject)>,
}

/// The newest manifest that can be read.
#[derive(Default)]
pub struct Newest {
    pub manifest: Option<Manifest>,
    /// A sentence for each newer one.
    pub damaged: Vec<String>,
}

impl Series {
    pub async fn of(store: &Bucket, source: RestoreSource) -> Result<Series, StoreError> {
        let bucket = store.of_cluster(&source.cluster_id);
        let listed = bucket.list_all(&folder(&source)).await?.0.into_iter();
        let mut objects = Vec::from_iter(listed.filter_map(|it| Some((number_in(&it.key)?, it))));
        objects.sort_by(|one, other| (other.0, &other.1.key).cmp(&(one.0, &one.1.key)));
        Ok(Series { source, bucket, objects })
    }

    /// All that have a manifest, in the folders of these clusters.
    pub async fn all(store: &Bucket, cluster_ids: Vec<String>) -> Result<Vec<Series>, StoreError> {
        let mut all = Vec::new();
        for cluster_id in cluster_ids {
            for name in store.of_cluster(&cluster_id).list_all(FOLDER).await?.1 {
                let name = name.rsplit('/').next().unwrap_or_default();
                let Ok(incarnation) = uuid_from_base64(name).map(TopicId) else { continue };
                let source = RestoreSource { cluster_id: cluster_id.clone(), incarnation };
                all.push(Series::of(store, source).await?);
            }
        }
        all.retain(|it| !it.is_empty());
        Ok(all)
    }

    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    pub async fn newest(&self) -> Result<Newest, StoreError> {
        let mut newest = Newest::default();
        for (_, object) in &self.objects {
            let read = match object.size_bytes {
                ..=MAX_BYTES => match self.bucket.read_listed(object).await {
                    // Its cluster lives, and has written newer ones.
                    Err(StoreError::NotFound) => continue,
                    read => Manifest::from_bytes(&read?),
                },
                _ => Err("it is too large".to_owned()),
            };
            match read {
                Ok(manifest) => return Ok(Newest { manifest: Some(manifest), ..newest }),
                Err(reason) => newest.damaged.push(format!(
                    "the manifest {}/{} is damaged: {reason}",
                    self.source.cluster_id, object.key
                )),
            }
        }
        Ok(newest)
    }

    /// Writes the next manifest, and then removes the oldest.
    pub async fn append(&self, manifest: Bytes, random: Uuid) -> Result<(), StoreError> {
        let number = self.objects.first().map_or(0, |(last, _)| last.saturating_add(1));
        let key =
            format!("{}/{number:020}-{}{SUFFIX}", folder(&self.source), uuid_to_base64(random));
        self.bucket.write_marker(&key, manifest).await?;
        self.remove_all_but(KEPT - 1).await
    }

    /// The oldest go first, so that the newest that is left is never out of date.
    pub async fn remove_all_but(&self, kept: usize) -> Result<(), StoreError> {
        for (_, object) in self.objects.iter().skip(kept).rev() {
            self.bucket.remove_marker(&object.key).await?;
        }
        Ok(())
    }
}

/// Names this cluster's manifests.
pub(super) fn own_source(image: &Image) -> Option<RestoreSource> {
    let list = image.topic(REMOTE_LOG_METADATA).filter(|it| it.is_remote_metadata())?;
    let cluster_id = image.cluster_id.as_deref()?.to_owned();
    Some(RestoreSource { cluster_id, incarnation: list.id })
}

fn folder(source: &RestoreSource) -> String {
    format!("{FOLDER}/{}", source.incarnation)
}

fn number_in(key: &str) -> Option<u64> {
    key.strip_suffix(SUFFIX)?.rsplit('/').next()?.split_once('-')?.0.parse().ok()
}
