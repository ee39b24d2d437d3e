//! Keeps chunks of objects in files, for all partitions of a broker. Readers only look, from any thread; what they miss is loaded
//! by the cache's task, once for all who wait for it.
//!
//! - `slots`: the bookkeeping, and all limits

mod slots;
#[cfg(test)]
pub(super) mod tests;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::download::{Download, Footer, ObjectError};
use ottla_config::LiveConfig;
use ottla_log::{CheckedChunk, ChunkIndex, Segment};
use ottla_node::seams::Seams;
use ottla_remote_store::Bucket;
use ottla_storage::{Disk, Offload, offload_bulk};
use ottla_types::remote::RemoteSegmentId;
use ottla_types::{Clock, Monotonic, Offset};
pub(super) use slots::{Hit, LoadError, Miss, ObjectSource, Requester};
use slots::{Job, Key, Limits, Outcome, Slots, Urgency};

/// The ending of a chunk's file name. The cache touches no other file in its folder.
const CHUNK_SUFFIX: &str = ".chunk";

/// The chunks that were read back lately.
pub struct ChunkCache {
    bucket: Arc<Bucket>,
    folder: PathBuf,
    disk: Arc<dyn Disk>,
    offload: Arc<dyn Offload>,
    clock: Arc<dyn Clock>,
    live: LiveConfig,
    /// A leaf among the locks.
    slots: Mutex<Slots>,
    news: Notify,
}

impl ChunkCache {
    /// Nothing is loaded before [`ChunkCache::run`]. The folder is created for the first chunk.
    pub fn new(bucket: Arc<Bucket>, folder: PathBuf, seams: &Seams, live: LiveConfig) -> Arc<Self> {
        Arc::new(Self {
            bucket,
            folder,
            disk: Arc::clone(&seams.disk),
            offload: Arc::clone(&seams.offload),
            clock: Arc::clone(&seams.clock),
            live,
            slots: Mutex::default(),
            news: Notify::new(),
        })
    }

    /// The size of the chunks on the disk.
    pub fn used_bytes(&self) -> u64 {
        self.slots.lock().used_bytes()
    }

    /// Removes the files of the last run, then loads what readers miss. The loads end when this future is dropped.
    pub async fn run(self: Arc<Self>) {
        self.tidy(|cache| cache.remove_all()).await;
        let mut loads = JoinSet::new();
        loop {
            let plan = self.slots.lock().plan(self.limits(), self.clock.monotonic());
            plan.woken.iter().for_each(|requester| requester.wake());
            if !plan.evicted.is_empty() {
                self.tidy(move |cache| cache.remove(&plan.evicted)).await;
            }
            for job in plan.jobs {
                loads.spawn(Arc::clone(&self).load(job));
            }
            tokio::select! {
                biased;
                Some(ended) = loads.join_next() => match ended {
                    Ok((key, outcome)) => self.finish(key, outcome),
                    Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                    Err(_) => return,
                },
                () = self.news.notified() => {}
                () = tokio::time::sleep(plan.pause.unwrap_or_default()), if plan.pause.is_some() => {}
            }
        }
    }

    /// The chunk with `offset`. If it is missing, its load begins, and the source's requester is woken at the end.
    pub(super) fn chunk(&self, source: &ObjectSource, offset: Offset) -> Result<Hit, Miss> {
        self.with_slots(|slots, now| slots.chunk(source, offset, Urgency::Now, now))
    }

    /// The same for a search by time, which does not wait for slow consumers.
    pub(super) fn chunk_to_search(
        &self,
        source: &ObjectSource,
        offset: Offset,
    ) -> Result<Hit, Miss> {
        self.with_slots(|slots, now| slots.chunk(source, offset, Urgency::Search, now))
    }

    /// The same for the object's footer.
    pub(super) fn footer(&self, source: &ObjectSource) -> Result<Arc<Footer>, Miss> {
        self.with_slots(|slots, now| slots.footer(source, Urgency::Search, now))
    }

    /// Has the chunk with `offset` loaded if there is plenty of room. Returns the offset at which to go on.
    pub(super) fn read_ahead(&self, source: &ObjectSource, offset: Offset) -> Offset {
        self.with_slots(|slots, now| slots.read_ahead(source, offset, now))
    }

    /// Notes that a reader is done with the chunk that ends at `end`. Returns true if the cache has such a chunk.
    pub(super) fn pass(&self, id: RemoteSegmentId, end: Offset) -> bool {
        self.with_slots(|slots, _| slots.pass(id, end))
    }

    /// Notes that a reader has been given the last records of the chunk that ends at `end`, if there is one.
    pub(super) fn note_finished(&self, id: RemoteSegmentId, end: Offset) {
        self.with_slots(|slots, _| slots.note_finished(id, end));
    }

    /// Drops the chunk with `offset`, whose file cannot be read.
    pub(super) fn discard(&self, source: &ObjectSource, offset: Offset) {
        let reason = format!("a file of the cache in {} cannot be read", self.folder.display());
        self.with_slots(|slots, now| slots.discard(source, offset, LoadError::Local(reason), now));
    }

    pub fn offload(&self) -> &dyn Offload {
        &*self.offload
    }

    pub(super) fn now(&self) -> Monotonic {
        self.clock.monotonic()
    }

    fn with_slots<T>(&self, act: impl FnOnce(&mut Slots, Monotonic) -> T) -> T {
        let mut slots = self.slots.lock();
        let result = act(&mut slots, self.now());
        if slots.take_news() {
            self.news.notify_one();
        }
        result
    }

    fn limits(&self) -> Limits {
        let remote = &self.live.current().remote;
        Limits {
            cache_bytes: remote.cache_bytes,
            reads_at_once: remote.reads_at_once,
            bytes_per_second: remote.fetch_bytes_per_second,
        }
    }

    fn finish(&self, key: Key, outcome: Outcome) {
        let requester = self.slots.lock().finish(key, outcome, self.now());
        requester.inspect(|requester| requester.wake());
    }

    async fn load(self: Arc<Self>, job: Job) -> (Key, Outcome) {
        let ObjectSource { partition, segment, requester } = &job.source;
        if !requester.is_leading() {
            return (job.key, Outcome::Unwanted);
        }
        let download = Download { bucket: &self.bucket, partition: *partition, segment };
        let outcome = match job.chunk {
            Some(chunk) => self.load_chunk(download, chunk, job.aborted).await.map(Outcome::Chunk),
            None => match download.footer().await {
                Ok(footer) => Ok(Outcome::Footer(footer.for_readers())),
                Err(error) => Err(error.into()),
            },
        };
        (job.key, outcome.unwrap_or_else(Outcome::Failed))
    }

    async fn load_chunk(
        self: &Arc<Self>,
        download: Download<'_>,
        chunk: ChunkIndex,
        aborted: Option<bytes::Bytes>,
    ) -> Result<Hit, LoadError> {
        let aborted = download.section(chunk.aborted, aborted).await?;
        let batches = download.section(chunk.batches, None).await?;
        let (cache, id) = (Arc::clone(self), download.segment.id);
        let keep = move || {
            let aborted = chunk.decode_aborted(&aborted).map_err(ObjectError::from)?.into();
            let checked = CheckedChunk::new(&chunk, batches).map_err(ObjectError::from)?;
            let name = format!("{}-{:020}{CHUNK_SUFFIX}", id.0.simple(), chunk.offsets.start.0);
            let segment = Arc::new(cache.store(checked, &cache.folder.join(name))?);
            Ok(Hit { segment, aborted, offsets: chunk.offsets, loaded_at: cache.now() })
        };
        let kept = offload_bulk(&*self.offload, keep).await;
        kept.map_err(|error| LoadError::Local(error.to_string()))?
    }

    fn store(&self, chunk: CheckedChunk, path: &Path) -> Result<Segment, LoadError> {
        let has_folder = match self.disk.exists(&self.folder) {
            true => Ok(()),
            false => self.disk.create_dir_all(&self.folder),
        };
        has_folder.and_then(|()| chunk.store(&*self.disk, path)).map_err(|error| {
            // There may be no file, or a part of one.
            let _ = self.disk.remove_file(path);
            LoadError::Local(format!("the cache in {} fails: {error}", self.folder.display()))
        })
    }

    /// Removes files off the async workers.
    async fn tidy(self: &Arc<Self>, job: impl FnOnce(&Self) -> io::Result<()> + Send + 'static) {
        let cache = Arc::clone(self);
        let done = offload_bulk(&*self.offload, move || job(&cache)).await;
        match done.unwrap_or_else(|error| Err(io::Error::other(error))) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let folder = self.folder.display();
                tracing::warn!(%folder, %error, "cannot remove cached chunks of remote storage");
            }
            Ok(()) | Err(_) => {}
        }
    }

    fn remove(&self, chunks: &[Arc<Segment>]) -> io::Result<()> {
        let mut result = Ok(());
        for chunk in chunks {
            // An open file keeps its room without its name.
            if Arc::strong_count(chunk) > 1 {
                result = result.and(chunk.withdraw_chunk(&*self.disk));
            }
            result = result.and(self.disk.remove_file(chunk.path()));
        }
        result
    }

    fn remove_all(&self) -> io::Result<()> {
        let entries = self.disk.list(&self.folder)?;
        let mut chunks = entries.iter().filter(|entry| entry.name.ends_with(CHUNK_SUFFIX));
        chunks.try_for_each(|entry| self.disk.remove_file(&self.folder.join(&entry.name)))
    }
}
