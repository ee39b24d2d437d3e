//! The task that compacts logs. It picks the due log with the largest dirty ratio, and compacts up
//! to `log.cleaner.threads` logs at once. The work runs in slices, on the bulk threads, which let producers
//! have the processors first. It can stop between two slices.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;

use ottla_config::{CleanerConfig, LiveConfig};
use ottla_log::{CleanError, Cleaned, Cleaning, Log, PassLimits, StorageError};
use ottla_metadata::topic_name::SCHEMAS;
use ottla_replication::Replicas;
use ottla_storage::{Offload, OffloadError, offload, offload_bulk};
use ottla_types::{Clock, Monotonic, Random, RateLimiter, TopicPartition};

/// At most this many slices run at once, however many threads are configured: half of the bulk
/// threads stay free for reads of old records.
const MOST_AT_ONCE: usize = 4;
/// The most that is read and written in one slice.
const SLICE_BYTES: u64 = 8 << 20;
/// The approximate length of a slice of a throttled cleaner.
const SLICE_SECONDS: f64 = 0.1;
/// The pause before a log that could not be compacted is tried again.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(600);
/// The same in multiples of `log.cleaner.backoff.ms`, if the cause passes.
const BACKOFFS_AFTER_TROUBLE: u32 = 4;

/// Compacts the logs of this node.
#[derive(Debug)]
pub struct Cleaner {
    pub replicas: Arc<Replicas>,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
    pub offload: Arc<dyn Offload>,
    pub live: LiveConfig,
    /// The end of `log.initial.task.delay.ms`. In an old backup, tombstones and compaction lags have run out.
    pub compacts_from: Monotonic,
}

/// A pass that is under way.
type Pass = Pin<Box<dyn Future<Output = Ended> + Send>>;

/// The end of a pass. `Ok(None)`: there was nothing to do after all.
struct Ended {
    log: Arc<Log>,
    began: Monotonic,
    result: Result<Option<Cleaned>, PassError>,
}

#[derive(Debug, thiserror::Error)]
enum PassError {
    #[error(transparent)]
    Clean(#[from] CleanError),
    #[error(transparent)]
    Job(#[from] OffloadError),
    #[error("the cleaner was switched off")]
    SwitchedOff,
}

impl Cleaner {
    /// Runs until the node stops. If it is dropped, the slices under way still finish.
    pub async fn run(self) {
        let this = Arc::new(self);
        let throttle = Arc::new(Throttle::default());
        let mut passes: FuturesUnordered<Pass> = FuturesUnordered::new();
        let mut busy: Vec<TopicPartition> = Vec::new();
        let mut paused: BTreeMap<TopicPartition, Monotonic> = BTreeMap::new();
        loop {
            let config = this.live.current().cleaner.clone();
            let now = this.clock.monotonic();
            paused.retain(|_, until| *until > now);
            let may_compact = this.is_on() && now >= this.compacts_from;
            let threads = if may_compact { config.threads.min(MOST_AT_ONCE) } else { 0 };
            let logs = if threads > 0 { this.compacted_logs().await } else { Vec::new() };
            this.roll_what_is_overdue(&logs).await;
            while passes.len() < threads {
                let Some(log) = this.filthiest(&logs, &busy, &paused) else { break };
                busy.push(log.topic_partition().clone());
                passes.push(Box::pin(Arc::clone(&this).clean(log, Arc::clone(&throttle))));
            }
            tokio::select! {
                biased;
                Some(ended) = passes.next() => {
                    let name = ended.log.topic_partition().clone();
                    busy.retain(|busy| *busy != name);
                    if let Some(pause) = this.report(&ended, &config) {
                        paused.insert(name, this.clock.monotonic().plus(pause));
                    }
                }
                () = tokio::time::sleep(config.backoff.max(Duration::from_millis(1))) => {}
            }
        }
    }

    /// Finds the logs of compacted topics, off the async workers: there may be many thousands of others.
    async fn compacted_logs(&self) -> Vec<Arc<Log>> {
        let replicas = Arc::clone(&self.replicas);
        let find = move || {
            let logs = replicas.online().into_iter().map(|partition| partition.log());
            logs.filter(|log| log.config().cleanup_compact).collect()
        };
        offload(&*self.offload, find).await.unwrap_or_default()
    }

    /// Returns the due log with the largest dirty ratio.
    fn filthiest(
        &self,
        logs: &[Arc<Log>],
        busy: &[TopicPartition],
        paused: &BTreeMap<TopicPartition, Monotonic>,
    ) -> Option<Arc<Log>> {
        let now = self.clock.expiry_time()?;
        let mut filthiest: Option<(f64, Arc<Log>)> = None;
        for log in logs {
            let name = log.topic_partition();
            if busy.contains(name) || paused.contains_key(name) {
                continue;
            }
            let Some(part) = log.cleanable(now) else { continue };
            let ratio = part.dirty_ratio();
            if part.is_due(log.config().min_cleanable_dirty_ratio)
                && filthiest.as_ref().is_none_or(|(largest, _)| ratio > *largest)
            {
                filthiest = Some((ratio, Arc::clone(log)));
            }
        }
        filthiest.map(|(_, log)| log)
    }

    /// Seals active segments whose records are overdue by `max.compaction.lag.ms`: only sealed
    /// segments are compacted.
    async fn roll_what_is_overdue(&self, logs: &[Arc<Log>]) {
        let Some(now) = self.clock.expiry_time() else { return };
        for log in logs.iter().filter(|log| log.must_roll_for_compaction(now)) {
            let (name, rolling) = (log.topic_partition(), Arc::clone(log));
            let roll = move || rolling.roll_for_compaction_blocking(now);
            match offload(&*self.offload, roll).await.map_err(StorageError::from) {
                Ok(Ok(_)) => {}
                _ if log.is_closing() => {}
                Ok(Err(error)) | Err(error) => {
                    tracing::warn!(log = %name, %error, "cannot close the active segment, so it is not compacted yet");
                }
            }
        }
    }

    async fn clean(self: Arc<Self>, log: Arc<Log>, throttle: Arc<Throttle>) -> Ended {
        let began = self.clock.monotonic();
        let result = self.pass(Arc::clone(&log), &throttle).await;
        Ended { log, began, result }
    }

    async fn pass(&self, log: Arc<Log>, throttle: &Throttle) -> Result<Option<Cleaned>, PassError> {
        let config = self.live.current().cleaner.clone();
        let limits = PassLimits {
            map_bytes: config.dedupe_buffer_bytes / config.threads.clamp(1, MOST_AT_ONCE),
            load_factor: config.load_factor,
            read_bytes: config.io_buffer_bytes.max(4 << 10),
            hash_key: [self.random.bits(), self.random.bits()],
        };
        let Some(now) = self.clock.expiry_time() else { return Ok(None) };
        let stamp = self.clock.stamp_time();
        let begin = move || Some(Cleaning::begin(&log, limits, now)?.with_horizons_from(stamp));
        let Some(mut cleaning) = offload(&*self.offload, begin).await? else { return Ok(None) };
        loop {
            let rate = self.rate()?;
            if self.are_tombstones_needed(cleaning.log().topic_partition()) {
                cleaning.keep_tombstones();
            }
            let slice_bytes = slice_bytes(rate);
            let job = move || {
                let step = cleaning.step(slice_bytes);
                (cleaning, step)
            };
            let (returned, step) = offload_bulk(&*self.offload, job).await?;
            cleaning = returned;
            match step? {
                ottla_log::Step::Done(_) => return Ok(Some(cleaning.cleaned())),
                ottla_log::Step::More(bytes) => {
                    let wait = throttle.note(bytes, rate, self.clock.monotonic());
                    if !wait.is_zero() {
                        tokio::time::sleep(wait).await;
                    }
                }
            }
        }
    }

    /// A replica that would miss one has to copy the whole log again (rule `tombstones`). Every node follows the schemas
    /// as a consumer, and would not even notice.
    fn are_tombstones_needed(&self, name: &TopicPartition) -> bool {
        name.topic.as_str() == SCHEMAS
            || !self.are_all_replicas_in_sync(name)
            || self.replicas.partition(name).is_ok_and(|it| it.is_source_of_repair())
    }

    fn are_all_replicas_in_sync(&self, name: &TopicPartition) -> bool {
        let image = self.replicas.image();
        image.partition(name).is_some_and(|it| it.replicas.iter().all(|node| it.in_isr(*node)))
    }

    /// Returns the bytes per second that are allowed now.
    fn rate(&self) -> Result<f64, PassError> {
        match self.is_on() {
            true => Ok(self.live.current().cleaner.max_bytes_per_second),
            false => Err(PassError::SwitchedOff),
        }
    }

    /// A broker without a session may have missed that a topic is not to be compacted any more.
    fn is_on(&self) -> bool {
        self.live.current().cleaner.is_enabled && self.replicas.is_live()
    }

    /// Logs how a pass ended. Returns how long the log is to be left alone.
    fn report(&self, ended: &Ended, config: &CleanerConfig) -> Option<Duration> {
        let log = ended.log.topic_partition();
        match &ended.result {
            Ok(None) => Some(config.backoff),
            Ok(Some(cleaned)) => {
                let took = self.clock.monotonic().since(ended.began);
                tracing::info!(
                    %log,
                    through = %ended.log.compacted_to(),
                    read_bytes = cleaned.mapped_bytes + cleaned.old_bytes,
                    kept_bytes = cleaned.new_bytes,
                    removed_bytes = cleaned.old_bytes.saturating_sub(cleaned.new_bytes),
                    records = cleaned.records.read,
                    kept_records = cleaned.records.kept,
                    removed_records = cleaned.records.read - cleaned.records.kept,
                    keys = cleaned.keys,
                    segments = cleaned.old_segments,
                    segments_now = cleaned.new_segments,
                    buffer_was_full = cleaned.map_was_full,
                    took_ms = took.as_millis(),
                    "compacted"
                );
                None
            }
            Err(PassError::Clean(CleanError::Interrupted(reason))) => {
                tracing::info!(%log, reason, "the compaction has stopped; segments that it replaced stay compacted");
                Some(config.backoff)
            }
            Err(PassError::SwitchedOff | PassError::Job(OffloadError::Stopped)) => {
                Some(config.backoff)
            }
            Err(error @ (PassError::Clean(_) | PassError::Job(OffloadError::Panicked(_)))) => {
                tracing::error!(%log, %error, "the log could not be compacted");
                Some(pause_after(error, config.backoff))
            }
        }
    }
}

/// A disk may soon work again, and damage is soon repaired. Other failures are faults that would come again.
fn pause_after(error: &PassError, backoff: Duration) -> Duration {
    match error {
        PassError::Clean(CleanError::Storage(_) | CleanError::Read(_)) => {
            backoff.saturating_mul(BACKOFFS_AFTER_TROUBLE).min(PAUSE_AFTER_FAILURE)
        }
        PassError::Clean(_) | PassError::Job(_) | PassError::SwitchedOff => PAUSE_AFTER_FAILURE,
    }
}

/// Returns the size of a slice at this rate.
fn slice_bytes(bytes_per_second: f64) -> u64 {
    let slice = (bytes_per_second * SLICE_SECONDS).clamp(1.0, SLICE_BYTES as f64);
    slice as u64
}

/// Limits the rate of all passes together. It counts seconds, so a slice is charged at the rate that it was cut for.
#[derive(Debug, Default)]
struct Throttle(Mutex<RateLimiter>);

impl Throttle {
    /// Records work, and returns how long to wait before the next slice.
    fn note(&self, bytes: u64, bytes_per_second: f64, now: Monotonic) -> Duration {
        let mut limiter = self.0.lock();
        limiter.record(bytes as f64 / bytes_per_second.max(1.0), 1.0, now);
        limiter.throttle_time(1.0, 0.0, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compaction_is_tried_again_sooner_after_a_disk_error_than_after_other_failures() {
        let pause =
            |error| pause_after(&PassError::Clean(error), Duration::from_secs(15)).as_secs();
        assert_eq!(pause(StorageError::DiskFull("/data".into()).into()), 60);
        let (action, path, source) = ("sync", "/data".into(), std::io::Error::other("once"));
        assert_eq!(pause(StorageError::Io { action, path, source }.into()), 60);
        let (path, reason) = ("/data".into(), String::new());
        assert_eq!(pause(ottla_log::ReadError::Corrupt { path, position: 0, reason }.into()), 60);
        assert_eq!(pause(CleanError::Unfit(String::new())), 600);
    }

    #[test]
    fn cleaner_throttle_is_shared_by_all_passes() {
        let throttle = Throttle::default();
        let start = Monotonic::default();
        let mut now = start;
        for _ in 0..50 {
            now = now.plus(throttle.note(1_000, 10_000.0, now));
        }
        assert_eq!(now.since(start), Duration::from_secs(5));
        // Two passes at the same moment wait one after the other.
        let first = throttle.note(10_000, 10_000.0, now);
        let second = throttle.note(10_000, 10_000.0, now);
        assert_eq!((first.as_secs(), second.as_secs()), (1, 2));
        // Idle time is not saved up.
        let later = now.plus(Duration::from_secs(100));
        assert_eq!(throttle.note(10_000, 10_000.0, later).as_secs(), 1);
    }

    #[test]
    fn cleaner_throttle_without_a_limit_never_waits() {
        let throttle = Throttle::default();
        let now = Monotonic::default();
        assert!(throttle.note(SLICE_BYTES, f64::MAX, now).is_zero());
        assert_eq!(slice_bytes(f64::MAX), SLICE_BYTES);
        assert_eq!(slice_bytes(1_000_000.0), 100_000);
        assert_eq!(slice_bytes(0.0), 1);
    }
}
