//! The shards that this broker is taking over, for the requests that wait for them.
//!
//! A takeover mostly lasts milliseconds, but a client that is refused comes back much later: a
//! consumer of librdkafka after three seconds. So requests wait. The limit counts from the start of
//! the takeover, not from the request: a long load holds a connection up once, and is then reported
//! at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;

use ottla_types::{Clock, LeaderEpoch, Monotonic, PartitionId, watch};

/// The longest wait for a takeover.
pub const TAKEOVER_WAIT: Duration = Duration::from_secs(1);

/// The interval at which a request looks again. The suspicion that a leader is dead ends without
/// notice.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// One shard: a partition in one leader epoch.
type ShardId = (PartitionId, LeaderEpoch);

#[derive(Default)]
struct Progress {
    /// The version of the metadata for which all shards have been made.
    version: u64,
    /// The shards that are loading, and since when.
    loading: BTreeMap<ShardId, Monotonic>,
}

/// The progress of one coordinator's takeovers.
pub(super) struct Takeovers {
    clock: Arc<dyn Clock>,
    progress: watch::Sender<Progress>,
    /// The last version of the metadata at which a request found no shard yet, and when that was first.
    missed: Mutex<Option<(u64, Monotonic)>>,
}

/// A shard counts as loading until this is dropped.
pub(super) struct Load {
    takeovers: Arc<Takeovers>,
    shard: ShardId,
}

impl Drop for Load {
    fn drop(&mut self) {
        self.takeovers.progress.send_modify(|progress| {
            progress.loading.remove(&self.shard);
        });
    }
}

impl Takeovers {
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        let progress = watch::Sender::new(Progress::default());
        Arc::new(Self { clock, progress, missed: Mutex::default() })
    }

    /// Notes that a shard begins to load.
    pub fn begin_load(self: &Arc<Self>, shard: ShardId) -> Load {
        let now = self.clock.monotonic();
        self.progress.send_modify(|progress| {
            progress.loading.insert(shard, now);
        });
        Load { takeovers: Arc::clone(self), shard }
    }

    /// Notes that all shards have been made for that version of the metadata.
    pub fn note_shards_made(&self, version: u64) {
        self.progress.send_modify(|progress| progress.version = version);
    }

    pub fn are_shards_made(&self, version: u64) -> bool {
        self.progress.borrow().version >= version
    }

    pub fn is_any_loading(&self) -> bool {
        !self.progress.borrow().loading.is_empty()
    }

    /// The time at which the shard began to load; none if it is not loading.
    pub fn loading_since(&self, shard: ShardId) -> Option<Monotonic> {
        self.progress.borrow().loading.get(&shard).copied()
    }

    /// Notes that a request misses its shard at that version of the metadata. Returns the time at
    /// which the first one did.
    pub fn missing_since(&self, version: u64) -> Monotonic {
        let mut missed = self.missed.lock();
        match *missed {
            Some((at_version, since)) if at_version >= version => since,
            Some(_) | None => missed.insert((version, self.clock.monotonic())).1,
        }
    }

    /// Waits while `since` returns the start of a takeover that is younger than [`TAKEOVER_WAIT`].
    pub async fn wait(&self, since: impl Fn() -> Option<Monotonic>) {
        let mut progress = self.progress.subscribe();
        loop {
            progress.borrow_and_update();
            let Some(since) = since() else { return };
            let left = since.plus(TAKEOVER_WAIT).since(self.clock.monotonic());
            if left.is_zero() {
                return;
            }
            let _ = timeout(left.min(LOOK_AGAIN), progress.changed()).await;
        }
    }
}
