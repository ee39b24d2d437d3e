//! openraft's log store. It uses the same `log` module as the partitions: one batch per entry,
//! synced before it is acknowledged. The vote and the committed and purged ids are in
//! `quorum-state` beside it.

use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{AnyError, LogState, OptionalSend, RaftLogId, RaftLogReader};
use parking_lot::Mutex;

use crate::raft::entry::{self, EntryError};
use crate::raft::quorum_state::{QuorumState, QuorumStateError, QuorumStateFile};
use crate::raft::state_machine::Covered;
use crate::raft::types::{
    Entry, LogId, StorageError, StorageIoError, TypeConfig, Vote, founding_vote,
};
use ottla_log::{AppendError, IncidentKind, Log, ReadError, TruncateError};
use ottla_record::batches;
use ottla_storage::{Disk, Offload, OffloadError, offload};
use ottla_types::{Clock, Offset, watch};

/// Bytes that one read of the log asks for.
const READ_BYTES: usize = 1 << 20;

/// Bytes of entries that replication sends at a time: one of the largest entries, or many small
/// ones.
const REPLICATE_BYTES: usize = 2 << 20;

#[derive(Debug, thiserror::Error)]
pub enum LogStoreError {
    #[error(transparent)]
    QuorumState(#[from] QuorumStateError),
    #[error(
        "the metadata log ends at {log_end}, but had been synced up to {synced_end}: it is corrupt, \
         and this node must not vote again under its directory id: move the metadata directory \
         away and let the node join anew"
    )]
    LostEntries {
        log_end: u64,
        /// The end of the log at its last sync.
        synced_end: u64,
    },
    #[error(
        "the metadata log is corrupt: {0}: this node must not vote again under its directory id: \
         move the metadata directory away and let the node join anew"
    )]
    Damaged(String),
    /// An attempt to remove committed entries.
    #[error("entries from {from} on were to be removed, but {committed} is committed")]
    BelowCommit {
        /// The first entry to be removed.
        from: u64,
        /// The last committed entry.
        committed: LogId,
    },
    #[error(
        "the metadata log has entries, but its quorum-state is missing: this node must not vote \
         again under its directory id: move the metadata directory away and let the node join anew"
    )]
    LostVote,
    /// The log begins after the end of the newest snapshot.
    #[error(
        "the metadata log begins at {log_start}, and no snapshot covers what came before: move the \
         metadata directory away and let the node join anew"
    )]
    LostSnapshot {
        /// The first entry in the log.
        log_start: u64,
    },
    /// An attempt to append behind a gap.
    #[error("entry {first} was to be appended to a log that ends at {log_end}")]
    Gap {
        /// The first entry to be appended.
        first: u64,
        log_end: u64,
    },
    /// The snapshot that replaces the purged entries was not stored.
    #[error("entries up to {upto} are not forgotten: the snapshot of them was not stored")]
    Uncovered {
        /// The last entry to be purged.
        upto: u64,
    },
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Truncate(#[from] TruncateError),
    #[error(transparent)]
    Flush(#[from] ottla_log::StorageError),
    #[error(transparent)]
    Entry(#[from] EntryError),
    #[error(transparent)]
    Offload(#[from] OffloadError),
}

/// The log store. Its blocking work runs on the controller's own offload, so that it never waits
/// behind the partitions' work. Clones share the same log.
#[derive(Debug, Clone)]
pub struct LogStore {
    log: Arc<Log>,
    offload: Arc<dyn Offload>,
    clock: Arc<dyn Clock>,
    quorum_state: Arc<Mutex<QuorumStateFile>>,
    last: Arc<Mutex<Option<LogId>>>,
    /// The entries that snapshots cover.
    covered: watch::Receiver<Covered>,
}

impl LogStore {
    /// Opens the store on a recovered log. Fails if the log has lost anything that was synced.
    /// `covered` tells which entries the snapshots cover.
    pub async fn open(
        log: Arc<Log>,
        disk: Arc<dyn Disk>,
        offload_to: Arc<dyn Offload>,
        clock: Arc<dyn Clock>,
        covered: watch::Receiver<Covered>,
    ) -> Result<LogStore, LogStoreError> {
        let snapshot_end = covered.borrow().end;
        let has_entries = log.log_end_offset() > Offset::ZERO || snapshot_end.is_some();
        let directory = log.path().to_owned();
        let file = offload(&*offload_to, move || {
            if has_entries && !disk.exists(&directory.join(super::quorum_state::FILE_NAME)) {
                return Err(LogStoreError::LostVote);
            }
            Ok(QuorumStateFile::open(&*disk, &directory)?)
        })
        .await??;
        let state = file.state().clone();
        let purged_end = state.purged.map_or(0, |id| id.index + 1);
        let log_end = index(log.log_end_offset());
        refuse_lost(&log, purged_end)?;
        if log_end < state.synced_end && state.synced_end > purged_end {
            return Err(LogStoreError::LostEntries { log_end, synced_end: state.synced_end });
        }
        if state.purged > snapshot_end {
            return Err(LogStoreError::LostSnapshot { log_start: purged_end });
        }
        let store = LogStore {
            log,
            offload: offload_to,
            clock,
            quorum_state: Arc::new(Mutex::new(file)),
            last: Arc::default(),
            covered,
        };
        // A process that was killed or stopped by a failed sync may have left entries that were not
        // on the device. Opening the log has written them again. They are synced here because from
        // now on they count as this voter's (rule `quorum`).
        let log = Arc::clone(&store.log);
        offload(&*store.offload, move || log.flush_blocking()).await??;
        // A purge may have been recorded but not carried out.
        store.forget_below(purged_end).await?;
        store.verify()?;
        let last = store.last_in_log(state.purged)?;
        *store.last.lock() = last;
        Ok(store)
    }

    /// Returns a store that purges whatever it is told to, even if no snapshot covers it.
    #[cfg(test)]
    pub(super) fn forgetting_at_will(mut self) -> LogStore {
        let end = Some(super::types::log_id(u64::MAX, u64::MAX));
        self.covered = watch::Sender::new(Covered { end, failed: false }).subscribe();
        self
    }

    /// Returns the last entry known to be committed.
    pub fn committed(&self) -> Option<LogId> {
        self.quorum_state.lock().state().committed
    }

    /// Returns the id of the last entry, which may be purged.
    pub fn last(&self) -> Option<LogId> {
        *self.last.lock()
    }

    /// Returns the entry with that index, if the log has it.
    pub fn entry(&self, index: u64) -> Result<Option<Entry>, LogStoreError> {
        Ok(self.read(index, index.saturating_add(1), 1)?.pop())
    }

    async fn forget_below(&self, end: u64) -> Result<(), LogStoreError> {
        let end = offset(end);
        if self.log.log_end_offset() < end {
            ottla_types::reached!("controller: the raft log begins anew behind a snapshot");
            self.start_at(end).await?;
        } else if self.log.log_start_offset() < end {
            let log = Arc::clone(&self.log);
            offload(&*self.offload, move || log.advance_log_start_blocking(end)).await??;
        }
        Ok(())
    }

    /// Removes all entries; the next one gets `offset`.
    async fn start_at(&self, offset: Offset) -> Result<(), LogStoreError> {
        let log = Arc::clone(&self.log);
        offload(&*self.offload, move || log.truncate_fully_and_start_at_blocking(offset)).await??;
        Ok(())
    }

    /// Reads the whole log once, so that this node neither votes nor applies anything on damaged
    /// entries.
    fn verify(&self) -> Result<(), LogStoreError> {
        let mut next = index(self.log.log_start_offset());
        let end = index(self.log.log_end_offset());
        let mut term = 0;
        while next < end {
            let entries = self.read(next, end, 1).map_err(|error| match error {
                LogStoreError::Read(ReadError::Corrupt { .. }) | LogStoreError::Entry(_) => {
                    LogStoreError::Damaged(error.to_string())
                }
                other => other,
            })?;
            if entries.is_empty() {
                return Err(LogStoreError::Damaged(format!("entry {next} is missing")));
            }
            for entry in entries {
                let LogId { index, leader_id } = entry.log_id;
                if index != next || leader_id.term < term {
                    let reason = format!("entry {index} of term {} is at {next}", leader_id.term);
                    return Err(LogStoreError::Damaged(reason));
                }
                (next, term) = (index + 1, leader_id.term);
            }
        }
        Ok(())
    }

    fn last_in_log(&self, purged: Option<LogId>) -> Result<Option<LogId>, LogStoreError> {
        let end = index(self.log.log_end_offset());
        if end <= index(self.log.log_start_offset()) {
            return Ok(purged);
        }
        let entries = self.read(end - 1, end, 1)?;
        Ok(entries.last().map(|entry| *entry.get_log_id()).or(purged))
    }

    /// Reads entries in `from..to`: at least one if there is any, and not much more than
    /// `max_bytes`.
    fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Entry>, LogStoreError> {
        let from = from.max(index(self.log.log_start_offset()));
        let to = to.min(index(self.log.log_end_offset()));
        let (mut entries, mut next, mut read_bytes) = (Vec::new(), from, 0);
        while next < to && (entries.is_empty() || read_bytes < max_bytes) {
            let slice = self.log.read(offset(next), offset(to), READ_BYTES, true)?;
            if slice.records.is_empty() {
                break;
            }
            read_bytes += slice.records.len();
            for batch in batches(&slice.records) {
                let batch = batch.map_err(|error| EntryError::Batch {
                    index: next as i64,
                    reason: error.to_string(),
                })?;
                batch.verify_crc().map_err(|error| EntryError::Batch {
                    index: batch.header.base_offset.0,
                    reason: error.to_string(),
                })?;
                let entry = entry::decode(&batch)?;
                if (from..to).contains(&entry.log_id.index) {
                    entries.push(entry);
                }
            }
            next = index(slice.next_offset);
        }
        Ok(entries)
    }

    async fn append_synced(&self, entries: Vec<Entry>) -> Result<(), LogStoreError> {
        let now = self.clock.wall();
        let Some((first, last)) = entries.first().zip(entries.last()) else { return Ok(()) };
        let (begin, last_id) = (first.log_id.index, last.log_id);
        let log_end = index(self.log.log_end_offset());
        // A log with a gap would never open again.
        if begin > log_end && log_end > 0 {
            return Err(LogStoreError::Gap { first: begin, log_end });
        }
        // Only openraft's tests have an empty log go on elsewhere.
        if begin != log_end && self.log.log_start_offset() == self.log.log_end_offset() {
            self.start_at(offset(begin)).await?;
        }
        let mut rest = &entries[..];
        while let Some(first) = rest.first() {
            let epoch = entry::epoch(first);
            let same = rest.iter().take_while(|entry| entry::epoch(entry) == epoch).count();
            let mut bytes = BytesMut::new();
            for entry in &rest[..same] {
                bytes.extend_from_slice(&entry::encode(entry, now)?);
            }
            self.log.append_as_follower(Bytes::from(bytes), epoch)?;
            rest = &rest[same..];
        }
        // From here on the entries can be read.
        *self.last.lock() = Some(last_id);
        let log = Arc::clone(&self.log);
        offload(&*self.offload, move || log.flush_blocking()).await??;
        let mut file = self.quorum_state.lock();
        let state = QuorumState { synced_end: last_id.index + 1, ..file.state().clone() };
        // Only a hint for the check at the next start: not synced, and so quick.
        file.write_unsynced(state)?;
        Ok(())
    }

    /// Writes a vote and an entry that no majority has agreed on, and marks the entry as committed.
    /// Only for a stopped node that becomes the only voter with this entry.
    pub async fn force(&self, vote: Vote, entry: Entry) -> Result<(), LogStoreError> {
        let committed = Some(entry.log_id);
        // The vote goes first: its term is used up, whatever happens to the entry.
        self.change(move |state| state.vote = Some(vote)).await?;
        self.append_synced(vec![entry]).await?;
        self.change(move |state| state.committed = committed).await
    }

    async fn cut(&self, end: u64) -> Result<(), LogStoreError> {
        ottla_types::reached!("controller: the tail of the raft log is truncated");
        self.change(move |state| state.synced_end = state.synced_end.min(end)).await?;
        let log = Arc::clone(&self.log);
        offload(&*self.offload, move || log.truncate_to_blocking(offset(end))).await??;
        let purged = self.quorum_state.lock().state().purged;
        let last = self.last_in_log(purged)?;
        *self.last.lock() = last;
        Ok(())
    }

    /// Purges entries that a snapshot covers. openraft installs a snapshot from the leader
    /// concurrently and does not wait for it, so this waits until the snapshot is on the disk.
    async fn forget(&self, upto: LogId) -> Result<(), LogStoreError> {
        let end = upto.index + 1;
        let mut covered = self.covered.clone();
        let is_there = |covered: &Covered| covered.end >= Some(upto) || covered.failed;
        let is_covered = covered.wait_for(is_there).await.is_ok_and(|it| it.end >= Some(upto));
        if !is_covered {
            return Err(LogStoreError::Uncovered { upto: upto.index });
        }
        let log_end = index(self.log.log_end_offset());
        self.change(move |state| {
            state.purged = state.purged.max(Some(upto));
            if log_end <= end {
                // The log will be empty, so the synced end is here and no further.
                state.synced_end = end;
            }
        })
        .await?;
        self.forget_below(end).await?;
        let mut last = self.last.lock();
        *last = (*last).max(Some(upto));
        Ok(())
    }

    /// Changes `quorum-state` and syncs it.
    async fn change(
        &self,
        change: impl FnOnce(&mut QuorumState) + Send + 'static,
    ) -> Result<(), LogStoreError> {
        let file = Arc::clone(&self.quorum_state);
        offload(&*self.offload, move || {
            let mut file = file.lock();
            let mut state = file.state().clone();
            change(&mut state);
            file.write_synced(state)
        })
        .await??;
        Ok(())
    }
}

/// Refuses a log that has lost data that was on the device, and one that begins later than its
/// purges account for. The loss is recorded with the log, so that it is refused at every later
/// attempt too.
fn refuse_lost(log: &Log, purged_end: u64) -> Result<(), LogStoreError> {
    if let Some(lost) = log.incidents().into_iter().find(|it| it.kind == IncidentKind::Lost) {
        return Err(LogStoreError::Damaged(lost.reason));
    }
    let (log_start, log_end) = (index(log.log_start_offset()), index(log.log_end_offset()));
    if log_start > purged_end && log_start < log_end {
        let reason = format!("it begins at {log_start}, and only {purged_end} entries were purged");
        return Err(LogStoreError::Damaged(reason));
    }
    Ok(())
}

fn index(offset: Offset) -> u64 {
    u64::try_from(offset.0).unwrap_or(0)
}

fn offset(index: u64) -> Offset {
    Offset(i64::try_from(index).unwrap_or(i64::MAX))
}

fn any(error: &LogStoreError) -> AnyError {
    tracing::error!("the metadata log: {error}");
    AnyError::new(error)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let from = match range.start_bound() {
            Bound::Included(from) => *from,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(to) => *to,
            Bound::Unbounded => u64::MAX,
        };
        self.read(from, to, usize::MAX)
            .map_err(|error| StorageIoError::read_logs(any(&error)).into())
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        self.read(start, end, REPLICATE_BYTES)
            .map_err(|error| StorageIoError::read_logs(any(&error)).into())
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        let last_purged_log_id = self.quorum_state.lock().state().purged;
        let last_log_id = *self.last.lock();
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let vote = *vote;
        // After a crash before the first snapshot is stored, this would pass for a group that is formed.
        if vote == founding_vote() {
            return Ok(());
        }
        self.change(move |state| state.vote = Some(vote))
            .await
            .map_err(|error| StorageIoError::write_vote(any(&error)).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        // openraft would go on leading in the old term. With a disk that was restored it would then give
        // other entries the ids of those that its followers have. So a leader is elected anew (rule `quorum`).
        let is_own = |vote: &Vote| vote.leader_id.voted_for == Some(self.log.directory_id());
        let vote = self.quorum_state.lock().state().vote;
        Ok(vote.map(|vote| Vote { committed: vote.committed && !is_own(&vote), ..vote }))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let mut file = self.quorum_state.lock();
        let state = QuorumState { committed, ..file.state().clone() };
        // Not synced: a node that loses this in a restart learns it again from the leader.
        file.write_unsynced(state).map_err(|error| StorageIoError::write(any(&error.into())).into())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        // Entries beyond the log's end cannot be applied again: after a power loss the unsynced
        // hint may survive although a later write did not.
        let last = *self.last.lock();
        Ok(self.committed().min(last))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().collect();
        match self.append_synced(entries).await {
            Ok(()) => {
                callback.log_io_completed(Ok(()));
                Ok(())
            }
            Err(error) => {
                let failure = any(&error);
                callback.log_io_completed(Err(std::io::Error::other(error)));
                Err(StorageIoError::write_logs(failure).into())
            }
        }
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        // Rule `quorum`: committed entries are never truncated.
        if let Some(committed) = self.read_committed().await?
            && log_id.index <= committed.index
        {
            let error = LogStoreError::BelowCommit { from: log_id.index, committed };
            return Err(StorageIoError::write_logs(any(&error)).into());
        }
        self.cut(log_id.index).await.map_err(|error| StorageIoError::write_logs(any(&error)).into())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.forget(log_id).await.map_err(|error| StorageIoError::write_logs(any(&error)).into())
    }
}
