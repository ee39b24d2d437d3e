//! What all tiered partitions of a broker use: the bucket, the coordinators, and the limits of uploads.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::cache::ChunkCache;
use super::metadata_client::RemoteMetadataClient;
use ottla_config::LiveConfig;
use ottla_controller::Controller;
use ottla_node::own_client::OwnClient;
use ottla_remote_store::Bucket;
use ottla_replication::{Pace, Replicas};
use ottla_storage::{Disk, Offload};
use ottla_types::{Clock, DirectoryId, ExponentialBackoff, Monotonic, Random};

pub(super) const FOOTERS_AT_ONCE: usize = 32;

/// The state of this run's watch for a copy of its disk (`owner`).
#[derive(Default)]
pub(super) enum Watch {
    #[default]
    Running,
    /// The marker cannot be written, or those of others cannot be read.
    Stalled(String),
    Over,
}

/// The parts of a broker that tiering needs.
pub struct TieringParts {
    pub replicas: Arc<Replicas>,
    pub bucket: Arc<Bucket>,
    pub cache: Arc<ChunkCache>,
    pub metadata: Arc<RemoteMetadataClient>,
    pub controller: Arc<Controller>,
    pub client: OwnClient,
    pub live: LiveConfig,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
    pub offload: Arc<dyn Offload>,
    pub disk: Arc<dyn Disk>,
    /// The directory with the cluster's metadata, and its id.
    pub directory: PathBuf,
    pub directory_id: DirectoryId,
}

pub(super) struct TieringContext {
    pub parts: TieringParts,
    /// Each upload holds a permit, and a part in memory.
    pub copies: Semaphore,
    /// Each read of a footer for a restore holds a permit.
    pub footers: Semaphore,
    copy_quota: Pace,
    /// The end of `log.initial.task.delay.ms`.
    deletes_from: Monotonic,
    pub watch: Mutex<Watch>,
}

impl TieringContext {
    pub fn new(parts: TieringParts) -> Self {
        let copies = parts.live.current().remote.copies_at_once.clamp(1, Semaphore::MAX_PERMITS);
        let deletes_from = parts.clock.monotonic().plus(parts.live.current().initial_task_delay);
        let (copies, copy_quota) = (Semaphore::new(copies), Pace::default());
        let footers = Semaphore::new(FOOTERS_AT_ONCE);
        Self { parts, copies, footers, copy_quota, deletes_from, watch: Mutex::default() }
    }

    /// True during `log.initial.task.delay.ms`, in which no record expires and no object is deleted. It gives the
    /// operator of a restored cluster the time to raise its retention.
    pub fn is_in_initial_delay(&self) -> bool {
        self.parts.clock.monotonic() < self.deletes_from
    }

    /// Waits until `remote.log.manager.copy.max.bytes.per.second` allows more, and counts `bytes` against it.
    pub async fn await_copy_quota(&self, bytes: usize) {
        loop {
            let rate = self.parts.live.current().remote.copy_bytes_per_second;
            let now = self.parts.clock.monotonic();
            match self.copy_quota.wait(rate, now) {
                Some(pause) => tokio::time::sleep(pause).await,
                None => return self.copy_quota.pass(bytes, rate, now),
            }
        }
    }

    /// The pause after the `failures`-th failure in a row.
    pub fn backoff(&self, failures: u32) -> Duration {
        let config = self.parts.live.current();
        let backoff =
            ExponentialBackoff::new(config.remote.retry_backoff, config.remote.retry_backoff_max);
        self.jittered(backoff.pause_after(failures.min(16)))
    }

    /// Shortens a pause by up to a fifth, so that partitions that began together do not stay together.
    pub fn jittered(&self, pause: Duration) -> Duration {
        let share = 1.0 - self.parts.random.below(200) as f64 / 1_000.0;
        (pause.min(Duration::from_secs(u64::from(u32::MAX)))).mul_f64(share)
    }
}
