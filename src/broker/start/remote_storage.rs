//! The start of tiered storage: opens the store, starts the work on it, and decides whether a broker may
//! come into service with the store that it has.

use std::path::PathBuf;
use std::sync::Arc;

use tokio::task::JoinSet;

use crate::start::start_error::StartError;
use ottla_config::{BrokerConfig, LiveConfig};
use ottla_controller::Controller;
use ottla_coordinator::remote_coordinator::RemoteCoordinator;
use ottla_coordinator::shard::{ShardOptions, ShardSeams};
use ottla_metadata::Image;
use ottla_node::auto_create::AutoCreate;
use ottla_node::connections::BrokerConnections;
use ottla_node::directories::Directories;
use ottla_node::own_client::OwnClient;
use ottla_node::seams::Seams;
use ottla_remote_store::{Bucket, StoreError};
use ottla_replication::Replicas;
use ottla_tiering::cache::ChunkCache;
use ottla_tiering::metadata_client::RemoteMetadataClient;
use ottla_tiering::{RemoteServices, Tiering, TieringParts, follower};

/// The cache's folder in a data directory. Kafka knows this name, so it starts on such a directory too,
/// and `ottla storage to-kafka` removes the folder.
const CACHE: &str = "remote-log-index-cache";

/// Opens the store, if the configuration names one. No request is sent yet.
pub(super) fn open_bucket(
    config: &BrokerConfig,
    seams: &Seams,
) -> Result<Option<Arc<Bucket>>, StartError> {
    let Some(settings) = &config.remote.store else { return Ok(None) };
    let url = settings.url.clone();
    let store = (seams.store_opener)(settings)
        .map_err(|why| StartError::Store(format!("the store {url} cannot be used: {why}")))?;
    Ok(Some(Arc::new(Bucket::new(store, url, Arc::clone(&seams.random)))))
}

/// The parts of a broker that its tiered storage is built on.
pub(super) struct RemoteParts<'a> {
    pub live: &'a LiveConfig,
    pub seams: &'a Seams,
    pub directories: &'a Directories,
    pub controller: &'a Arc<Controller>,
    pub replicas: &'a Arc<Replicas>,
    pub auto_create: AutoCreate,
    pub own_client: OwnClient,
}

impl RemoteParts<'_> {
    /// Starts the coordinators and, with a bucket, all work on it. That work waits for replicas, so it
    /// begins only after [`StoreCheck::run`].
    pub fn start(
        self,
        bucket: Option<&Arc<Bucket>>,
        connections: impl Fn(&str) -> BrokerConnections,
        tasks: &mut JoinSet<()>,
    ) -> RemoteServices {
        let Self { live, seams, directories, controller, replicas, auto_create, own_client } = self;
        let shards =
            ShardSeams { clock: Arc::clone(&seams.clock), offload: Arc::clone(&seams.offload) };
        let coordinator =
            RemoteCoordinator::new(Arc::clone(replicas), shards, ShardOptions::default());
        coordinator.start();
        let Some(bucket) = bucket else { return RemoteServices { coordinator, tiering: None } };
        let config = live.started_with();
        let folder = cache_folder(config, directories);
        let cache = ChunkCache::new(Arc::clone(bucket), folder, seams, live.clone());
        let client = RemoteMetadataClient::new(
            config.node_id,
            controller.metadata(),
            Arc::clone(&coordinator),
            connections("remote-metadata"),
            auto_create,
        );
        let tiering = Tiering::new(TieringParts {
            replicas: Arc::clone(replicas),
            bucket: Arc::clone(bucket),
            cache: Arc::clone(&cache),
            metadata: client,
            controller: Arc::clone(controller),
            client: own_client,
            live: live.clone(),
            clock: Arc::clone(&seams.clock),
            random: Arc::clone(&seams.random),
            offload: Arc::clone(&seams.offload),
            disk: Arc::clone(&seams.disk),
            directory: directories.metadata.path().to_owned(),
            directory_id: directories.metadata.directory_id(),
        });
        tasks.spawn(cache.run());
        tasks.spawn(Arc::clone(&tiering).run(Arc::clone(&coordinator)));
        let leaders = connections("remote-follower");
        tasks.spawn(follower::run(
            Arc::clone(replicas),
            Arc::clone(bucket),
            leaders,
            live.clone(),
            Arc::clone(&seams.offload),
        ));
        RemoteServices { coordinator, tiering: Some(tiering) }
    }
}

/// Nodes on one machine may name the same directory, so each has a folder in it.
fn cache_folder(config: &BrokerConfig, directories: &Directories) -> PathBuf {
    match &config.remote.cache_dir {
        Some(directory) => directory.join(format!("ottla-remote-cache.{}", config.node_id)),
        None => directories.data.first().unwrap_or(&directories.metadata).path().join(CACHE),
    }
}

/// Decides whether a broker may come into service with its store, or without one.
pub(crate) struct StoreCheck {
    pub bucket: Option<Arc<Bucket>>,
    /// True if nobody has named the store. Release 0.2.0 started with such a file, so this one does too.
    pub is_default: bool,
}

impl StoreCheck {
    /// `image` has the broker's registration. So it has every topic that was tiered without regard to
    /// this broker: the controller refuses later ones if the broker has no store.
    ///
    /// # Errors
    /// The reason why the node must stop, and what to do.
    pub async fn run(&self, image: &Image, cluster_id: &str) -> Result<(), String> {
        let tiered = image.tiered_topics().next();
        let Some(bucket) = &self.bucket else {
            return tiered.map_or(Ok(()), |topic| {
                Err(format!(
                    "topic {} is tiered, and this broker has no store: set ottla.remote.storage.url as \
                     on the other brokers. You have to delete all topics with the property \
                     remote.storage.enable=true before disabling tiered storage cluster-wide",
                    topic.name
                ))
            });
        };
        bucket.set_cluster_id(cluster_id);
        if tiered.is_some() {
            // Clients need the local records, whatever has become of the store.
            return Ok(());
        }
        // Only now: once topics are tiered a missing folder is a loss, which a new one would hide.
        let checked = async {
            bucket.prepare().await?;
            bucket.check().await
        };
        match judge(bucket, checked.await) {
            Err(sentence) if self.is_default => {
                tracing::error!("{sentence}. Nothing can be tiered");
                Ok(())
            }
            judged => judged,
        }
    }

    /// Logs a wrong store that [`StoreCheck::run`] has not waited for.
    pub async fn report(&self, image: Arc<Image>) {
        let is_in_use = image.tiered_topics().next().is_some();
        drop(image);
        if let Some(bucket) = self.bucket.as_ref().filter(|_| is_in_use)
            && let Err(sentence) = judge(bucket, bucket.check().await)
        {
            tracing::error!("{sentence}. Local records are served, and stay until they are copied");
        }
    }
}

/// Fails if the store is wrong. One that does not answer may be right.
fn judge(bucket: &Bucket, outcome: Result<(), StoreError>) -> Result<(), String> {
    let url = bucket.url();
    match outcome {
        Ok(()) => Ok(()),
        Err(error @ (StoreError::Unavailable(_) | StoreError::Conflict(_))) => {
            tracing::warn!("{url}: {error}; it is tried again when it is needed");
            Ok(())
        }
        Err(error @ (StoreError::NotFound | StoreError::NoBucket(_) | StoreError::Refused(_))) => {
            Err(format!("{url}: {error}; check ottla.remote.storage.url and the store's keys"))
        }
    }
}
