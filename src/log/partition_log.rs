//! One partition's log: the handle that every other module uses, its offsets, and its locks; and the state
//! that it shares with the other logs of its directory, since each refers to the other.
//!
//! Lock order: `trimming`, `writer`, then the catalog's gate, then the leaves `epochs`, `transactions` and `attached`.
//! Readers take only the leaves: they see the segment list and the published sizes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use parking_lot::{Mutex, RwLock};
use tokio::sync::Semaphore;

use crate::catalog_gate::CatalogGate;
use crate::directory::free_space::Room;
use crate::error::StorageError;
use crate::flush::budget::SyncBudget;
use crate::flush::flush_timers::FlushTimers;
use crate::flush::progress::{Flushes, NameSyncs};
use crate::integrity::finding::Rot;
use crate::known::basis::CompactionBasis;
use crate::known::epochs::EpochHistory;
use crate::known::incidents::{Incident, IncidentKind, Incidents};
use crate::known::owner::LogOwner;
use crate::known::producers::{ProducerState, Producers};
use crate::known::recovery_summary::RecoverySummary;
use crate::known::removed::RemovedTombstones;
use crate::known::salvageable::SalvageableFile;
use crate::known::transactions::Transactions;
use crate::known::verification::{VerificationGuard, Verifications};
use crate::log_ends::{EntryPosition, LogEnds};
use crate::read::leases::Leases;
use crate::segment::Segment;
use crate::tiered::reads::RemoteReads;
use crate::together::gathering::Gathering;
use ottla_meters::Histogram;
use ottla_storage::{Disk, Offload};
use ottla_topic_config::TopicConfig;
use ottla_types::{
    Clock, DirectoryId, LeaderEpoch, Monotonic, Offset, ProducerEpoch, ProducerId, Random,
    TimestampMs, TopicId, TopicPartition, watch,
};

/// Numbers the logs of the process, across its directories.
static OPENED_LOGS: AtomicU64 = AtomicU64::new(0);

/// The state behind the writer's lock, which appending and truncating take.
#[derive(Debug)]
pub(crate) struct Writer {
    pub(crate) producers: Producers,
    pub(crate) verifications: Verifications,
    /// Time at which the active segment was created or opened.
    pub(crate) active_since: TimestampMs,
    pub(crate) outdated: Vec<OutdatedFile>,
}

/// A segment from before the log was emptied to be copied again.
#[derive(Debug)]
pub(crate) struct OutdatedFile {
    /// The epoch of that log's last record.
    pub(crate) epoch: LeaderEpoch,
    /// That log's end.
    pub(crate) end: Offset,
    pub(crate) path: PathBuf,
}

/// The turn to remove or replace records of a log: retention, truncation and compaction take it. They hold it while the
/// disk syncs, so it is never taken on an async worker.
#[derive(Debug, Default)]
pub(crate) struct Trimming;

/// The two starts of a log. The records between them lie only in remote storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Starts {
    pub(crate) log: Offset,
    pub(crate) local: Offset,
}

impl Starts {
    /// The starts of a log that has all its records here.
    pub(crate) fn at(offset: Offset) -> Self {
        Self { log: offset, local: offset }
    }

    pub(crate) fn has_remote(self) -> bool {
        self.log < self.local
    }
}

/// What the broker has told a log about remote storage.
#[derive(Debug, Default)]
pub(crate) struct Attached {
    pub(crate) tiered_end: Option<Offset>,
    pub(crate) seen_end: Option<Offset>,
    pub(crate) reads: Option<Arc<dyn RemoteReads>>,
}

/// A log, and the leader epoch that begins at its end.
pub(crate) type NewEpoch = (Arc<Log>, LeaderEpoch);

/// The state that the logs of one directory share.
#[derive(Debug)]
pub struct DirectoryShared {
    pub(crate) id: DirectoryId,
    pub(crate) path: PathBuf,
    pub disk: Arc<dyn Disk>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) offload: Arc<dyn Offload>,
    pub(crate) gate: CatalogGate,
    pub(crate) flush_timers: FlushTimers<Log>,
    pub(crate) sync_budget: Mutex<SyncBudget>,
    /// The logs at which the next checkpoint has to look, each once.
    pub(crate) changed: Mutex<Vec<Weak<Log>>>,
    /// The logs that the catalog has, and whose folders were missing at the start.
    pub(crate) gone: Mutex<BTreeMap<TopicPartition, MissingLog>>,
    /// The turns to read a piece of a response on an async worker.
    pub(crate) streaming: Semaphore,
    /// The size of all such pieces so far.
    pub(crate) streamed_bytes: AtomicU64,
    /// The segments that unsent responses hold.
    pub(crate) leases: Leases<Log>,
    /// Durations of segment syncs.
    pub(crate) syncs: Histogram,
    pub(super) offline: watch::Sender<Option<String>>,
    pub(super) is_offline: AtomicBool,
    pub(crate) room: Room,
    pub(crate) log_ends: LogEnds,
    /// Held while logs are created.
    pub(crate) making: Mutex<()>,
    /// New leader epochs waiting to be made durable.
    pub(crate) new_epochs: Arc<Gathering<NewEpoch, Result<(), StorageError>>>,
    /// Time of the next search for stray logs.
    pub(super) next_look_for_strays: Mutex<Monotonic>,
    /// Counts the times that damage was found in the directory's logs.
    pub(super) damage: watch::Sender<u64>,
    /// Renamed files and directories, each with the time from which it may be removed.
    pub(super) trash: Mutex<Vec<(Monotonic, PathBuf)>>,
}

/// A log that only the catalog has, as of its last checkpoint.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MissingLog {
    pub(crate) topic_id: TopicId,
    /// The epoch of its last record.
    pub(crate) last_epoch: Option<LeaderEpoch>,
    pub(crate) end: Offset,
}

/// One partition's log in one data directory.
#[derive(Debug)]
pub struct Log {
    /// Lets jobs and timers that go on elsewhere refer to the log.
    pub(crate) me: Weak<Log>,
    pub(crate) topic_partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) path: PathBuf,
    pub shared: Arc<DirectoryShared>,
    pub(crate) config: ArcSwap<TopicConfig>,
    pub(crate) trimming: Mutex<Trimming>,
    /// Appends take this on the async workers. So it is held across a sync only while a follower truncates its log.
    pub(crate) writer: Mutex<Writer>,
    pub(crate) epochs: RwLock<EpochHistory>,
    pub(crate) transactions: Mutex<Transactions>,
    pub(crate) segments: ArcSwap<Vec<Arc<Segment>>>,
    pub(crate) ends: Ends,
    /// Incremented whenever published bytes are withdrawn: a reader that sees it change reads
    /// again.
    pub(crate) cuts: AtomicU64,
    pub(crate) poison: Mutex<Option<String>>,
    pub(crate) is_poisoned: AtomicBool,
    /// True while the directory is being closed: the last checkpoint is still to come.
    pub(crate) is_closing: AtomicBool,
    /// True once the log is deleted or its directory closed: nothing more is stored.
    pub(crate) is_closed: AtomicBool,
    /// The data directory to which the log is about to move, or was when the last run ended.
    pub(crate) moving_to: Mutex<Option<DirectoryId>>,
    pub(crate) owner: Mutex<Option<LogOwner>>,
    /// True while the log is among its directory's changed ones.
    pub(crate) is_changed: AtomicBool,
    pub(crate) flushes: Flushes,
    pub(crate) names: NameSyncs,
    /// True while a file that will replace segments is being written: one at a time.
    pub(crate) is_replacing: AtomicBool,
    /// True while a future log is being filled from this one: the cleaner waits until the future
    /// log has taken its place.
    pub(crate) is_copied: AtomicBool,
    /// See [`Log::pause_compaction`].
    pub(crate) compaction_pauses: AtomicU64,
    /// Held while segments that lack more tombstones are published.
    pub(crate) removed: Mutex<RemovedTombstones>,
    /// As it is stored. See [`Log::compaction_basis`].
    pub(crate) basis: Mutex<CompactionBasis>,
    /// See [`Log::demanded_repairs`].
    pub(crate) demanded_repairs: AtomicU64,
    /// See [`Log::is_stand_in`].
    pub(crate) is_stand_in: AtomicBool,
    /// Its entry in [`DirectoryShared::log_ends`].
    end_entry: EntryPosition,
    pub(crate) recovery: RecoverySummary,
    pub(crate) incidents: Mutex<Incidents>,
    pub(crate) salvageable: Mutex<BTreeSet<SalvageableFile>>,
    pub(crate) rot: Rot,
    pub(crate) header_warnings: HeaderWarnings,
    /// Shared with the log whose place this one took, so that nothing is lost that the old one is told meanwhile.
    pub(crate) attached: ArcSwap<Mutex<Attached>>,
}

/// The monotonic times before which a log does not warn of flagged records again.
#[derive(Debug, Default)]
pub(crate) struct HeaderWarnings {
    /// Of one that is needed for longer than the retention.
    pub(crate) retention_ms: AtomicU64,
    /// Of one that was refused.
    pub(crate) refusal_ms: AtomicU64,
}

/// The parts of which a log is made when it is opened.
pub(crate) struct LogParts {
    pub(crate) topic_partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) path: PathBuf,
    pub(crate) config: TopicConfig,
    pub(crate) starts: Starts,
    pub(crate) high_watermark: Offset,
    pub(crate) recovery_point: Offset,
    pub(crate) compacted: Offset,
    pub(crate) removed: RemovedTombstones,
    pub(crate) basis: CompactionBasis,
    /// Sorted by base offset; never empty.
    pub(crate) segments: Vec<Arc<Segment>>,
    pub(crate) epochs: EpochHistory,
    pub(crate) transactions: Transactions,
    pub(crate) producers: Producers,
    pub(crate) moving_to: Option<DirectoryId>,
    pub(crate) owner: Option<LogOwner>,
    pub(crate) summary: RecoverySummary,
    pub(crate) incidents: Incidents,
    pub(crate) is_stand_in: bool,
}

impl LogParts {
    /// A new log with one empty segment.
    pub(crate) fn empty(
        topic_partition: TopicPartition,
        topic_id: TopicId,
        path: PathBuf,
        config: TopicConfig,
        segment: Arc<Segment>,
    ) -> Self {
        Self {
            topic_partition,
            topic_id,
            path,
            config,
            starts: Starts::at(Offset::ZERO),
            high_watermark: Offset::ZERO,
            recovery_point: Offset::ZERO,
            compacted: Offset::ZERO,
            removed: RemovedTombstones::default(),
            basis: CompactionBasis::default(),
            segments: vec![segment],
            epochs: EpochHistory::default(),
            transactions: Transactions::default(),
            producers: Producers::default(),
            moving_to: None,
            owner: None,
            summary: RecoverySummary::default(),
            incidents: Incidents::default(),
            is_stand_in: false,
        }
    }
}

/// The offsets of a log. Invariant: log start ≤ last stable offset ≤ high watermark ≤ log end,
/// log start ≤ local start ≤ high watermark, and recovery point ≤ flushed ≤ log end.
#[derive(Debug, Default)]
pub(crate) struct Ends {
    pub(crate) log_start: AtomicI64,
    pub(crate) local_start: AtomicI64,
    /// The starts that the catalog should hold: ahead of the others while those are being moved.
    pub(crate) log_start_target: AtomicI64,
    pub(crate) local_start_target: AtomicI64,
    pub(crate) log_end: AtomicI64,
    pub(crate) high_watermark: AtomicI64,
    /// `i64::MAX` if no transaction is open.
    pub(crate) first_unstable: AtomicI64,
    pub(crate) flushed: AtomicI64,
    pub(crate) recovery_point: AtomicI64,
    /// The recovery point last given to the catalog; the producers stored there belong to it.
    pub(crate) stored_recovery_point: AtomicI64,
    /// The recovery point with which the log was opened. The catalog no longer knows the
    /// transactions that were committed below it. While the high watermark is lower, some of their
    /// markers may still be truncated, and the last stable offset does not show it.
    pub(crate) resumed_at: AtomicI64,
    /// Below this offset no key occurs twice.
    pub(crate) compacted: AtomicI64,
    /// See [`Log::delays_end`].
    pub(crate) flagged_end: AtomicI64,
    /// The high watermark that the catalog holds; -1 if it does not know the log.
    pub(crate) stored_high_watermark: AtomicI64,
    /// The latest epoch known to be durable in the catalog; -1 if none.
    pub(crate) durable_epoch: AtomicI32,
    /// True if an epoch has a fingerprint that the catalog may lack.
    pub(crate) has_new_fingerprint: AtomicBool,
}

impl Log {
    pub(crate) fn from_parts(shared: Arc<DirectoryShared>, parts: LogParts) -> Arc<Log> {
        let log_end = parts.segments.last().map_or(parts.starts.local, |last| last.next_offset());
        let at = |offset: Offset| AtomicI64::new(offset.0);
        let now = shared.clock.wall();
        for segment in &parts.segments {
            segment.note_idle_since(now);
            segment.recall_writes(&*shared.disk, now);
        }
        let first_unstable = parts.transactions.first_unstable().unwrap_or(Offset(i64::MAX));
        let log = Arc::new_cyclic(|me| Log {
            me: Weak::clone(me),
            topic_partition: parts.topic_partition,
            topic_id: parts.topic_id,
            path: parts.path,
            shared,
            config: ArcSwap::from_pointee(parts.config),
            trimming: Mutex::default(),
            writer: Mutex::new(Writer {
                producers: parts.producers,
                verifications: Verifications::new(OPENED_LOGS.fetch_add(1, Ordering::Relaxed)),
                active_since: now,
                outdated: Vec::new(),
            }),
            epochs: RwLock::new(parts.epochs),
            transactions: Mutex::new(parts.transactions),
            segments: ArcSwap::from_pointee(parts.segments),
            ends: Ends {
                log_start: at(parts.starts.log),
                local_start: at(parts.starts.local),
                log_start_target: at(parts.starts.log),
                local_start_target: at(parts.starts.local),
                log_end: at(log_end),
                high_watermark: at(parts.high_watermark),
                first_unstable: at(first_unstable),
                flushed: at(parts.recovery_point),
                recovery_point: at(parts.recovery_point),
                stored_recovery_point: at(parts.recovery_point),
                resumed_at: at(parts.recovery_point),
                compacted: at(parts.compacted),
                flagged_end: at(log_end),
                stored_high_watermark: AtomicI64::new(-1),
                durable_epoch: AtomicI32::new(-1),
                has_new_fingerprint: AtomicBool::new(false),
            },
            cuts: AtomicU64::new(0),
            poison: Mutex::new(None),
            is_poisoned: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            moving_to: Mutex::new(parts.moving_to),
            owner: Mutex::new(parts.owner),
            is_changed: AtomicBool::new(false),
            flushes: Flushes::default(),
            names: NameSyncs::default(),
            is_replacing: AtomicBool::new(false),
            is_copied: AtomicBool::new(false),
            compaction_pauses: AtomicU64::new(0),
            removed: Mutex::new(parts.removed),
            basis: Mutex::new(parts.basis),
            demanded_repairs: AtomicU64::new(0),
            is_stand_in: AtomicBool::new(parts.is_stand_in),
            end_entry: EntryPosition::default(),
            recovery: parts.summary,
            salvageable: Mutex::default(),
            incidents: Mutex::new(parts.incidents),
            rot: Rot::default(),
            header_warnings: HeaderWarnings::default(),
            attached: ArcSwap::default(),
        });
        // An earlier replica of the partition may have left a later end there.
        log.set_log_end(log_end);
        log.note_change();
        log
    }

    /// Moves the log's end. The caller holds the writer.
    pub(crate) fn set_log_end(&self, end: Offset) {
        self.shared.log_ends.note(&self.end_entry, self.topic_id_partition(), end);
        self.ends.log_end.store(end.0, Ordering::Release);
    }

    /// Has the next checkpoint look at this log. Whatever changes what a checkpoint stores calls this afterwards, so that
    /// idle logs cost nothing.
    pub(crate) fn note_change(&self) {
        if !self.is_changed.swap(true, Ordering::AcqRel) {
            self.shared.changed.lock().push(Weak::clone(&self.me));
        }
    }

    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    pub fn directory_id(&self) -> DirectoryId {
        self.shared.id
    }

    /// The cluster that the log belongs to; none if an earlier release left it.
    pub fn owner(&self) -> Option<LogOwner> {
        self.owner.lock().clone()
    }

    /// The directory that holds its segments.
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Replaces the configuration; the next append obeys it.
    pub fn set_config(&self, config: TopicConfig) {
        let is_tiered = config.remote.is_enabled;
        let config = Arc::new(config);
        if self.config.swap(Arc::clone(&config)).flush_interval != config.flush_interval {
            // The timer of the earlier `flush.ms` may be far off.
            self.flushes.is_timed.store(false, Ordering::Release);
        }
        if !is_tiered {
            self.set_tiered_end(None);
        }
    }

    /// The findings of recovery when the log was opened.
    pub fn recovery(&self) -> &RecoverySummary {
        &self.recovery
    }

    /// The last [`crate::KEPT_INCIDENTS`] incidents, oldest first: why the log was cut,
    /// rebuilt or found damaged.
    pub fn incidents(&self) -> Vec<Incident> {
        self.incidents.lock().kept()
    }

    /// Notes an incident in `from..to`; the next checkpoint stores it. Damage that is known already
    /// is not noted again. Returns true if the incident was noted.
    pub fn note_incident(
        &self,
        kind: IncidentKind,
        from: Offset,
        to: Offset,
        bytes: u64,
        reason: &str,
    ) -> bool {
        let at = self.shared.clock.wall();
        let reason = reason.to_owned();
        let is_new = self.incidents.lock().add(Incident { at, kind, from, to, bytes, reason });
        self.note_change();
        is_new
    }

    /// The first readable offset. It may lie in remote storage.
    pub fn log_start_offset(&self) -> Offset {
        Offset(self.ends.log_start.load(Ordering::Acquire))
    }

    /// The first offset that is readable from this log's own segments.
    pub fn local_log_start_offset(&self) -> Offset {
        Offset(self.ends.local_start.load(Ordering::Acquire))
    }

    pub(crate) fn starts(&self) -> Starts {
        // In this order, a log without remote records never seems to have any while its start rises.
        let local = self.local_log_start_offset();
        Starts { log: self.log_start_offset().min(local), local }
    }

    /// Moves both starts for readers. A log without remote records has none at any moment in between.
    pub(crate) fn publish_starts(&self, starts: Starts) {
        self.ends.log_start.fetch_max(starts.log.0, Ordering::AcqRel);
        self.ends.local_start.store(starts.local.0, Ordering::Release);
        self.ends.log_start.store(starts.log.0, Ordering::Release);
    }

    /// Sets the starts that the catalog should hold. The caller is behind the catalog's gate.
    pub(crate) fn aim_at(&self, starts: Starts) {
        self.ends.log_start_target.store(starts.log.0, Ordering::Release);
        self.ends.local_start_target.store(starts.local.0, Ordering::Release);
    }

    /// The offset after the last record.
    pub fn log_end_offset(&self) -> Offset {
        Offset(self.ends.log_end.load(Ordering::Acquire))
    }

    /// The high watermark that replication last set.
    pub fn high_watermark(&self) -> Offset {
        Offset(self.ends.high_watermark.load(Ordering::Acquire))
    }

    /// Sets the high watermark, bounded by local log start and log end. Only replication decides it.
    pub fn set_high_watermark(&self, high_watermark: Offset) {
        let bounded = high_watermark.min(self.log_end_offset()).max(self.local_log_start_offset());
        self.ends.high_watermark.store(bounded.0, Ordering::Release);
        self.note_change();
        if self.ends.first_unstable.load(Ordering::Acquire) != i64::MAX {
            let mut transactions = self.transactions.lock();
            transactions.replicated_to(bounded);
            self.publish_first_unstable(&transactions);
        }
    }

    /// Replaces the transactions, and the last stable offset with them.
    pub(crate) fn set_transactions(&self, transactions: Transactions) {
        let mut current = self.transactions.lock();
        *current = transactions;
        current.replicated_to(self.high_watermark());
        self.publish_first_unstable(&current);
    }

    pub(crate) fn publish_first_unstable(&self, transactions: &Transactions) {
        let first = transactions.first_unstable().map_or(i64::MAX, |offset| offset.0);
        self.ends.first_unstable.store(first, Ordering::Release);
    }

    /// The end of what readers of committed data may read.
    pub fn last_stable_offset(&self) -> Offset {
        // This comes first: a transaction is known as open before the high watermark passes its records.
        let high_watermark = self.high_watermark();
        let first_unstable = Offset(self.ends.first_unstable.load(Ordering::Acquire));
        // A transaction may have begun before the first record that is left of it.
        high_watermark.min(first_unstable.max(self.log_start_offset()))
    }

    /// Everything below this offset is on the device.
    pub fn flushed_offset(&self) -> Offset {
        Offset(self.ends.flushed.load(Ordering::Acquire))
    }

    /// Everything below this offset is on the device and known to the catalog: recovery begins
    /// here.
    pub fn recovery_point(&self) -> Offset {
        Offset(self.ends.recovery_point.load(Ordering::Acquire))
    }

    /// The size of all local segments together.
    pub fn size_bytes(&self) -> u64 {
        self.segments.load().iter().map(|segment| segment.size_bytes()).sum()
    }

    /// The number of segments, including the active one.
    pub fn segment_count(&self) -> usize {
        self.segments.load().len()
    }

    /// The state of each idempotent producer.
    pub fn producer_states(&self) -> Vec<(ProducerId, ProducerState)> {
        let writer = self.writer.lock();
        writer.producers.states().iter().map(|(&id, state)| (id, state.clone())).collect()
    }

    /// Returns what a transactional producer must have to write its first records here: its
    /// transaction's coordinator is to be asked before. Returns `None` if its transaction is open
    /// here already.
    pub fn begin_verification(
        &self,
        producer: ProducerId,
        epoch: ProducerEpoch,
    ) -> Option<VerificationGuard> {
        let now = self.shared.clock.monotonic();
        let mut writer = self.writer.lock();
        match writer.producers.is_in_transaction(producer, epoch) {
            true => None,
            false => Some(writer.verifications.begin(producer, epoch, now)),
        }
    }

    /// True if a producer may still write in its transaction: it is open here, or no marker came
    /// since the guard was given out.
    pub fn is_verified(
        &self,
        producer: ProducerId,
        epoch: ProducerEpoch,
        guard: Option<VerificationGuard>,
    ) -> bool {
        let writer = self.writer.lock();
        writer.producers.is_in_transaction(producer, epoch)
            || writer.verifications.holds(producer, epoch, guard)
    }

    /// Refuses further writes. A write that was under way has ended when this returns.
    pub(crate) fn refuse_writes(&self) {
        self.is_closing.store(true, Ordering::Release);
        drop(self.trimming.lock());
        drop(self.writer.lock());
    }

    /// Refuses further writes and stores nothing more.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.refuse_writes();
    }

    /// Marks producers as changed again, after a checkpoint took their changes but did not store
    /// them.
    pub(crate) fn producers_changed_again(&self, changed: BTreeSet<ProducerId>) {
        self.writer.lock().producers.put_back_changed(changed);
    }

    /// The segment that records are appended to.
    pub(crate) fn active(&self) -> Arc<Segment> {
        let segments = self.segments.load();
        // Every log has a segment from its creation on.
        Arc::clone(&segments[segments.len() - 1])
    }

    /// True if the log refuses writes because a write or a sync failed.
    pub fn is_poisoned(&self) -> bool {
        self.is_poisoned.load(Ordering::Acquire)
    }

    /// Refuses writes from now on, because after a failed write or sync it is unknown what reached
    /// the disk, and takes the directory offline so that the controller elects another leader. A
    /// closed log was deleted or has moved away: that its files are missing is not a failure.
    pub(crate) fn poison_because(&self, reason: &str) {
        self.poison.lock().get_or_insert_with(|| reason.to_owned());
        let was_poisoned = self.is_poisoned.swap(true, Ordering::AcqRel);
        if self.is_closed.load(Ordering::Acquire) {
            tracing::debug!(log = %self.topic_partition, reason, "the log was closed meanwhile");
            return;
        }
        if !was_poisoned {
            tracing::error!(log = %self.topic_partition, reason, "the log takes no more writes");
        }
        self.shared.go_offline(&format!("{}: {reason}", self.topic_partition));
    }

    /// Poisons the log for a failed write, unless only disk space or open files ran short.
    pub(crate) fn poison_unless_full(&self, error: StorageError) -> StorageError {
        match &error {
            StorageError::DiskFull(_) => _ = self.shared.note_refusal(),
            StorageError::TooManyOpenFiles(_) | StorageError::Poisoned(_) => {}
            StorageError::Io { .. } | StorageError::Catalog(_) | StorageError::Offload(_) => {
                self.poison_because(&error.to_string());
            }
        }
        error
    }

    /// Poisons the log for a failed sync or catalog write, even if the disk was only full.
    pub(crate) fn poison_always(&self, error: StorageError) -> StorageError {
        self.poison_because(&error.to_string());
        error
    }

    /// Poisons the log for a failed sync, unless too many open files kept the sync from starting.
    pub(crate) fn poison_unless_short(&self, error: StorageError) -> StorageError {
        match error {
            StorageError::TooManyOpenFiles(_) => error,
            error => self.poison_always(error),
        }
    }

    /// Fails if the log is closed or poisoned, or its disk is full.
    pub(crate) fn check_writable(&self) -> Result<(), StorageError> {
        self.check_open()?;
        match self.shared.check_writable() {
            Err(StorageError::DiskFull(_)) if self.config.load().uses_reserve => Ok(()),
            other => other,
        }
    }

    /// True once the log is being deleted or moved, or the node stops. Work that then fails is worth no warning.
    pub fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Acquire)
    }

    /// Fails if the log is closed or poisoned. A full disk does not matter: work that frees space,
    /// or needs next to none, goes on.
    pub(crate) fn check_open(&self) -> Result<(), StorageError> {
        if self.is_poisoned() {
            let reason = self.poison.lock().clone().unwrap_or_default();
            return Err(StorageError::Poisoned(reason));
        }
        if self.is_closing() {
            return Err(StorageError::Poisoned("the log was closed".to_owned()));
        }
        self.shared.check_online()
    }
}
