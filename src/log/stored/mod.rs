//! The catalog's keys, and the values that a log stores under them. Values stay under 4 KiB.
//! `format` has the values as bytes.
//!
//! ```text
//! L <topic id, 16 bytes> <partition, 4 bytes> i                          identity
//!                                             p                          progress
//!                                             e <chunk>                  leader epochs
//!                                             e ffffffff                 the last ones' fingerprints
//!                                             s <base offset>            one segment
//!                                             x <base offset> <chunk>    the segment's marks
//!                                             q <producer id>            one producer
//!                                             t <marker's offset>        one aborted transaction
//!                                             c                          compacted up to here
//!                                             w <base offset>            a replacement of segments
//!                                             m                          moving soon (see promote)
//!                                             r                          the last incidents
//! D                                                                      the catalog's owner
//! ```

pub(crate) mod format;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::Ordering;

use uuid::Uuid;

use crate::known::epochs::{EpochFingerprint, EpochStart};
use crate::known::incidents::{self, Incident};
use crate::known::index::{FiledMarks, IndexEntry};
use crate::known::owner::LogOwner;
use crate::known::producers::{Forgotten, ProducerBatch, ProducerState};
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::{Log, Writer};
use crate::segment::{Segment, SegmentPoint};
use crate::stored::format::{
    AbortedEntry, CatalogOwner, Compacted, EpochEntry, Epochs, FormatError, Identity, Mark, Marks,
    MovingTo, PendingSwap, ProducerBatchEntry, ProducerEntry, Progress, SegmentEntry, from_bytes,
    to_bytes,
};
use ottla_storage::{Catalog, CatalogBatch, CatalogError};
use ottla_types::{
    DirectoryId, LeaderEpoch, Offset, PartitionId, ProducerEpoch, ProducerId, TimestampMs, TopicId,
    TopicIdPartition, TopicName, TopicPartition,
};

/// Marks in one value, of 24 bytes each.
const MARKS_PER_VALUE: usize = 128;
/// Epochs in one value, of 12 bytes each.
const EPOCHS_PER_VALUE: usize = 256;

/// The catalog's knowledge of one log.
#[derive(Debug, Clone, Default)]
pub struct StoredLog {
    /// `None` only in a damaged catalog.
    pub topic_partition: Option<TopicPartition>,
    /// `None` before the first checkpoint.
    pub progress: Option<Progress>,
    /// Oldest first.
    pub epochs: Vec<EpochStart>,
    pub fingerprints: BTreeMap<LeaderEpoch, EpochFingerprint>,
    /// By base offset.
    pub segments: BTreeMap<Offset, SegmentEntry>,
    /// The marks of the segments' indexes, by base offset.
    pub marks: BTreeMap<Offset, Vec<IndexEntry>>,
    pub producers: BTreeMap<ProducerId, ProducerState>,
    pub aborted: Vec<AbortedTransaction>,
    /// Below this offset no key occurs twice.
    pub compacted: Option<Offset>,
    /// Replacements that may not be finished: the base offset of each new file, and the offset
    /// after its last.
    pub swaps: BTreeMap<Offset, Offset>,
    /// Oldest first.
    pub incidents: Vec<Incident>,
    /// The data directory to which the log was about to move.
    pub moving_to: Option<DirectoryId>,
    /// `None` if an earlier release stored it.
    pub owner: Option<LogOwner>,
}

fn log_prefix(topic_id: TopicId, partition: PartitionId) -> Vec<u8> {
    let mut key = Vec::with_capacity(40);
    key.push(b'L');
    key.extend_from_slice(topic_id.0.as_bytes());
    key.extend_from_slice(&partition.0.to_be_bytes());
    key
}

fn key(log: &Log, kind: u8, rest: &[&[u8]]) -> Vec<u8> {
    key_of(log.topic_id_partition(), kind, rest)
}

fn key_of(id: TopicIdPartition, kind: u8, rest: &[&[u8]]) -> Vec<u8> {
    let mut key = log_prefix(id.topic_id, id.partition);
    key.push(kind);
    for part in rest {
        key.extend_from_slice(part);
    }
    key
}

fn chunk_number(chunk: usize) -> [u8; 4] {
    u32::try_from(chunk).unwrap_or(u32::MAX).to_be_bytes()
}

/// Puts a log that the catalog does not know, and that is not open. It has no swaps and no incidents yet.
pub(crate) fn put_log(batch: &mut CatalogBatch, id: TopicIdPartition, log: &StoredLog) {
    if let Some(name) = &log.topic_partition {
        put_identity_of(batch, id, &name.topic, log.owner.as_ref());
    }
    if let Some(progress) = &log.progress {
        batch.put(key_of(id, b'p', &[]), to_bytes(progress));
    }
    put_epochs_of(batch, id, &log.epochs);
    for (base, entry) in &log.segments {
        batch.put(key_of(id, b's', &[&base.0.to_be_bytes()]), to_bytes(entry));
    }
    for (&base, marks) in &log.marks {
        put_marks(batch, id, base, marks, 0);
    }
    for (&producer, state) in &log.producers {
        put_producer_of(batch, id, producer, Some(state));
    }
    for aborted in &log.aborted {
        put_aborted_of(batch, id, aborted);
    }
    if let Some(compacted) = log.compacted {
        put_compacted(batch, id, compacted);
    }
}

pub(crate) fn put_identity(batch: &mut CatalogBatch, log: &Log) {
    let topic = &log.topic_partition.topic;
    put_identity_of(batch, log.topic_id_partition(), topic, log.owner().as_ref());
}

fn put_identity_of(
    batch: &mut CatalogBatch,
    id: TopicIdPartition,
    topic: &TopicName,
    owner: Option<&LogOwner>,
) {
    let identity = Identity {
        cluster_id: owner.map(|owner| (&*owner.cluster_id).into()),
        metadata_offset: owner.map_or(-1, |owner| owner.metadata_offset.0),
        topic: topic.as_str().into(),
        partition: id.partition.0,
        topic_id: id.topic_id.0,
    };
    batch.put(key_of(id, b'i', &[]), to_bytes(&identity));
}

/// Puts the progress, with the current high watermark and log start. `recovery_point` must be on
/// the device.
pub(crate) fn put_progress(
    batch: &mut CatalogBatch,
    log: &Log,
    forgotten: Forgotten,
    recovery_point: Offset,
) {
    let log_start = log.ends.local_start_target.load(Ordering::Acquire);
    let remote_start = log.ends.log_start_target.load(Ordering::Acquire);
    let recovery_point = recovery_point.0.max(log_start);
    log.ends.stored_recovery_point.store(recovery_point, Ordering::Release);
    // Before the high watermark is read: it covers the markers that have left this list.
    let first_unreplicated = log.transactions.lock().first_unreplicated(Offset(recovery_point));
    let progress = Progress {
        first_unreplicated: first_unreplicated.map_or(-1, |first| first.0),
        recovery_point,
        high_watermark: log.high_watermark().0.max(log_start),
        log_start,
        highest_forgotten_producer: forgotten.highest.map_or(-1, |id| id.0),
        producers_incomplete: forgotten.incomplete,
        remote_start: if remote_start < log_start { remote_start } else { -1 },
    };
    batch.put(key(log, b'p', &[]), to_bytes(&progress));
}

/// Puts the current leader epochs. A value that is not full is the last one.
pub(crate) fn put_epochs(batch: &mut CatalogBatch, log: &Log) {
    let mut epochs = log.epochs.read().clone();
    // Readers keep the earlier ones until a new start is published.
    epochs.truncate_start(Offset(log.ends.log_start_target.load(Ordering::Acquire)));
    put_epochs_of(batch, log.topic_id_partition(), epochs.entries());
    // Release 0.3.0 takes a key of another kind for damage.
    let fingerprints =
        epochs.fingerprints().values().map(|it| EpochFingerprint::to_field(Some(*it)));
    let value = Epochs { entries: Vec::new(), fingerprints: fingerprints.collect() };
    batch.put(key(log, b'e', &[&u32::MAX.to_be_bytes()]), to_bytes(&value));
}

fn put_epochs_of(batch: &mut CatalogBatch, id: TopicIdPartition, epochs: &[EpochStart]) {
    let mut chunks: Vec<&[EpochStart]> = epochs.chunks(EPOCHS_PER_VALUE).collect();
    if chunks.is_empty() {
        chunks.push(&[]);
    }
    for (number, chunk) in chunks.iter().enumerate() {
        let entries = chunk.iter().map(EpochEntry::from).collect();
        batch.put(
            key_of(id, b'e', &[&chunk_number(number)]),
            to_bytes(&Epochs { entries, fingerprints: Vec::new() }),
        );
    }
    batch.delete(key_of(id, b'e', &[&chunk_number(chunks.len())]));
}

/// Puts a segment as it was at `point`, and those of its marks that the catalog does not have.
pub(crate) fn put_segment(batch: &mut CatalogBatch, log: &Log, point: &SegmentPoint) {
    put_filed_segment(batch, log, point, FiledMarks::default());
}

/// The same, but without the marks that are `filed`.
pub(crate) fn put_filed_segment(
    batch: &mut CatalogBatch,
    log: &Log,
    point: &SegmentPoint,
    filed: FiledMarks,
) {
    let segment = &point.segment;
    let (marks, is_loose): (Vec<IndexEntry>, bool) = segment.with_index(|index| {
        (index.marks_before(point.size_bytes).skip(filed.count).collect(), index.is_loose())
    });
    let count = i32::try_from(marks.len()).unwrap_or(i32::MAX);
    let entry = SegmentEntry {
        size_bytes: i64::try_from(point.size_bytes).unwrap_or(i64::MAX),
        next_offset: point.next_offset.0,
        first_timestamp: point.first_timestamp.0,
        max_timestamp: point.max_timestamp.0,
        max_timestamp_position: i64::try_from(point.max_timestamp_position).unwrap_or(i64::MAX),
        marks: if is_loose { 0 } else { count },
        loose_marks: if is_loose { count } else { -1 },
        modified: segment.modified().0,
        filed_marks: i32::try_from(filed.count).unwrap_or(i32::MAX),
        filed_crc: filed.crc.cast_signed(),
    };
    let base = segment.base_offset().0.to_be_bytes();
    batch.put(key(log, b's', &[&base]), to_bytes(&entry));
    let stored = match (segment.note_filed(filed), filed.count) {
        (false, 0) => segment.stored_marks(),
        (false, _) => {
            for number in 1..segment.most_marks().div_ceil(MARKS_PER_VALUE) {
                batch.delete(key(log, b'x', &[&base, &chunk_number(number)]));
            }
            0
        }
        (true, _) => 0,
    };
    put_marks(batch, log.topic_id_partition(), segment.base_offset(), &marks, stored);
}

/// Puts the marks of a segment, of which the catalog has the first `stored`.
fn put_marks(
    batch: &mut CatalogBatch,
    id: TopicIdPartition,
    base: Offset,
    marks: &[IndexEntry],
    stored: usize,
) {
    if marks.len() <= stored {
        return;
    }
    let (base, complete) = (base.0.to_be_bytes(), stored / MARKS_PER_VALUE);
    for (number, chunk) in marks.chunks(MARKS_PER_VALUE).enumerate().skip(complete) {
        let entries = chunk.iter().copied().map(Mark::from).collect();
        let key = key_of(id, b'x', &[&base, &chunk_number(number)]);
        batch.put(key, to_bytes(&Marks { entries }));
    }
}

/// Deletes everything that the catalog has of a segment.
pub(crate) fn delete_segment(batch: &mut CatalogBatch, log: &Log, segment: &Segment) {
    delete_segment_at(batch, log, segment.base_offset(), segment.most_marks());
}

/// Deletes everything that the catalog has of the segment at `base`: at most `marks` marks.
pub(crate) fn delete_segment_at(batch: &mut CatalogBatch, log: &Log, base: Offset, marks: usize) {
    let base = base.0.to_be_bytes();
    batch.delete(key(log, b's', &[&base]));
    for number in 0..marks.div_ceil(MARKS_PER_VALUE) {
        batch.delete(key(log, b'x', &[&base, &chunk_number(number)]));
    }
}

/// Puts one producer, or deletes it if `state` is `None`.
pub(crate) fn put_producer(
    batch: &mut CatalogBatch,
    log: &Log,
    id: ProducerId,
    state: Option<&ProducerState>,
) {
    put_producer_of(batch, log.topic_id_partition(), id, state);
}

fn put_producer_of(
    batch: &mut CatalogBatch,
    id: TopicIdPartition,
    producer: ProducerId,
    state: Option<&ProducerState>,
) {
    let key = key_of(id, b'q', &[&producer.0.to_be_bytes()]);
    let Some(state) = state else {
        batch.delete(key);
        return;
    };
    batch.put(key, to_bytes(&producer_entry(state)));
}

pub(crate) fn producer_entry(state: &ProducerState) -> ProducerEntry {
    ProducerEntry {
        epoch: state.epoch.0,
        last_seen: state.last_seen.0,
        coordinator_epoch: state.coordinator_epoch,
        transaction_start: state.transaction_start.map_or(-1, |offset| offset.0),
        first_offset: state.first_offset.0,
        batches: state
            .batches
            .iter()
            .map(|batch| ProducerBatchEntry {
                base_sequence: batch.base_sequence,
                last_sequence: batch.last_sequence,
                base_offset: batch.base_offset.0,
                last_offset: batch.last_offset.0,
                timestamp: batch.timestamp.0,
            })
            .collect(),
    }
}

/// Puts all producers and deletes those that were forgotten.
pub(crate) fn put_all_producers(batch: &mut CatalogBatch, log: &Log, writer: &mut Writer) {
    for id in writer.producers.take_changed() {
        put_producer(batch, log, id, None);
    }
    for (&id, state) in writer.producers.states() {
        put_producer(batch, log, id, Some(state));
    }
}

pub(crate) fn put_aborted(batch: &mut CatalogBatch, log: &Log, aborted: &AbortedTransaction) {
    put_aborted_of(batch, log.topic_id_partition(), aborted);
}

fn put_aborted_of(batch: &mut CatalogBatch, id: TopicIdPartition, aborted: &AbortedTransaction) {
    let entry = aborted_entry(aborted);
    batch.put(key_of(id, b't', &[&aborted.last_offset.0.to_be_bytes()]), to_bytes(&entry));
}

pub(crate) fn aborted_entry(aborted: &AbortedTransaction) -> AbortedEntry {
    AbortedEntry {
        producer_id: aborted.producer_id.0,
        first_offset: aborted.first_offset.0,
        last_offset: aborted.last_offset.0,
        last_stable_offset: aborted.last_stable_offset.0,
    }
}

/// Deletes an aborted transaction that lies outside the log's range.
pub(crate) fn delete_aborted(batch: &mut CatalogBatch, log: &Log, aborted: &AbortedTransaction) {
    batch.delete(key(log, b't', &[&aborted.last_offset.0.to_be_bytes()]));
}

/// Puts the offset up to which a log was compacted.
pub(crate) fn put_compacted(batch: &mut CatalogBatch, id: TopicIdPartition, to: Offset) {
    let mut key = log_prefix(id.topic_id, id.partition);
    key.push(b'c');
    batch.put(key, to_bytes(&Compacted { first_dirty: to.0 }));
}

fn swap_key(id: TopicIdPartition, base_offset: Offset) -> Vec<u8> {
    let mut key = log_prefix(id.topic_id, id.partition);
    key.push(b'w');
    key.extend_from_slice(&base_offset.0.to_be_bytes());
    key
}

/// Puts a replacement, which is decided once this is stored.
pub(crate) fn put_swap(
    batch: &mut CatalogBatch,
    id: TopicIdPartition,
    base_offset: Offset,
    next_offset: Offset,
) {
    batch.put(swap_key(id, base_offset), to_bytes(&PendingSwap { next_offset: next_offset.0 }));
}

/// Deletes a finished replacement.
pub(crate) fn delete_swap(batch: &mut CatalogBatch, id: TopicIdPartition, base_offset: Offset) {
    batch.delete(swap_key(id, base_offset));
}

/// Puts the log's incidents. Returns the number to note once they are stored.
pub(crate) fn put_incidents(batch: &mut CatalogBatch, log: &Log) -> u64 {
    let (stored, number) = log.incidents.lock().to_store();
    batch.put(key(log, b'r', &[]), to_bytes(&stored));
    number
}

/// Returns the directory that owns the catalog; `None` in a new catalog.
pub(crate) fn owner(catalog: &dyn Catalog) -> Result<Option<DirectoryId>, LoadError> {
    let Some(value) = catalog.get(b"D")? else { return Ok(None) };
    Ok(Some(DirectoryId(from_bytes::<CatalogOwner>(&value)?.directory_id)))
}

pub(crate) fn put_owner(batch: &mut CatalogBatch, directory_id: DirectoryId) {
    batch.put(*b"D", to_bytes(&CatalogOwner { directory_id: directory_id.0 }));
}

/// Puts the data directory to which the log is about to move; `None` deletes it.
pub(crate) fn put_moving_to(batch: &mut CatalogBatch, log: &Log, to: Option<DirectoryId>) {
    let key = key(log, b'm', &[]);
    match to {
        Some(directory) => batch.put(key, to_bytes(&MovingTo { directory_id: directory.0 })),
        None => batch.delete(key),
    }
}

/// Deletes everything that the catalog has of a log.
pub(crate) fn delete_log(
    catalog: &dyn Catalog,
    batch: &mut CatalogBatch,
    id: TopicIdPartition,
) -> Result<(), CatalogError> {
    for (key, _) in catalog.scan_prefix(&log_prefix(id.topic_id, id.partition))? {
        batch.delete(key);
    }
    Ok(())
}

/// Reasons why the catalog could not be read: it is then set aside and rebuilt from the segments.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The catalog itself failed.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    /// A value cannot be decoded.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A key is unknown.
    #[error("key {0:02x?} is not known")]
    Key(Vec<u8>),
}

/// Loads everything in the catalog, by log.
pub fn load(catalog: &dyn Catalog) -> Result<BTreeMap<TopicIdPartition, StoredLog>, LoadError> {
    let (logs, unreadable) = load_readable(catalog)?;
    match unreadable.into_iter().next() {
        Some(error) => Err(error),
        None => Ok(logs),
    }
}

/// Loads the readable part of the catalog. Also returns an error for each entry that cannot be
/// read.
pub fn load_readable(
    catalog: &dyn Catalog,
) -> Result<(BTreeMap<TopicIdPartition, StoredLog>, Vec<LoadError>), CatalogError> {
    let mut logs: BTreeMap<TopicIdPartition, StoredLog> = BTreeMap::new();
    let unreadable = load_into(&mut logs, catalog, b"L")?;
    Ok((logs, unreadable))
}

/// Loads the catalog's knowledge of one log.
pub fn load_log(catalog: &dyn Catalog, id: TopicIdPartition) -> Result<StoredLog, LoadError> {
    let mut logs = BTreeMap::new();
    let unreadable = load_into(&mut logs, catalog, &log_prefix(id.topic_id, id.partition))?;
    match unreadable.into_iter().next() {
        Some(error) => Err(error),
        None => Ok(logs.remove(&id).unwrap_or_default()),
    }
}

/// Loads the first `most` aborted transactions of a log whose markers lie in `markers`.
pub(crate) fn load_aborted(
    log: &Log,
    markers: Range<Offset>,
    most: usize,
) -> Result<Vec<AbortedTransaction>, LoadError> {
    let [from, to] = [markers.start, markers.end]
        .map(|marker| key(log, b't', &[&marker.0.max(0).to_be_bytes()]));
    let entries = log.shared.gate.catalog().scan_range(&from[..]..&to[..], most)?;
    entries.iter().map(|(_, value)| Ok(aborted_transaction(value)?)).collect()
}

/// Loads the entries under `prefix`. Returns an error for each that cannot be read.
fn load_into(
    logs: &mut BTreeMap<TopicIdPartition, StoredLog>,
    catalog: &dyn Catalog,
    prefix: &[u8],
) -> Result<Vec<LoadError>, CatalogError> {
    let mut unreadable = Vec::new();
    for (key, value) in catalog.scan_prefix(prefix)? {
        let loaded = parse_key(&key)
            .map(|(id, kind, rest)| load_value(logs.entry(id).or_default(), kind, rest, &value));
        match loaded {
            Some(Ok(true)) => {}
            Some(Ok(false)) | None => unreadable.push(LoadError::Key(key)),
            Some(Err(error)) => unreadable.push(error.into()),
        }
    }
    for log in logs.values_mut() {
        let StoredLog { segments, marks, .. } = log;
        marks.retain(|base, _| segments.contains_key(base));
        for (base, segment) in segments.iter() {
            let known = marks.entry(*base).or_default();
            known.truncate(segment.mark_count());
        }
    }
    Ok(unreadable)
}

fn parse_key(key: &[u8]) -> Option<(TopicIdPartition, u8, &[u8])> {
    let (topic_id, rest) = key.get(1..)?.split_first_chunk::<16>()?;
    let (partition, rest) = rest.split_first_chunk::<4>()?;
    let (&kind, rest) = rest.split_first()?;
    let topic_id = TopicId(Uuid::from_bytes(*topic_id));
    let partition = PartitionId(i32::from_be_bytes(*partition));
    Some((TopicIdPartition { topic_id, partition }, kind, rest))
}

/// Loads one value; returns false if the key has an unknown kind or shape. The catalog returns keys
/// in order, so chunks arrive in order.
fn load_value(
    log: &mut StoredLog,
    kind: u8,
    rest: &[u8],
    value: &[u8],
) -> Result<bool, FormatError> {
    let leading = rest.first_chunk::<8>().map(|bytes| i64::from_be_bytes(*bytes));
    match (kind, leading) {
        (b'i', _) => {
            let identity = from_bytes::<Identity>(value)?;
            let topic = TopicName::new(&identity.topic);
            log.topic_partition = Some(TopicPartition::new(topic, identity.partition));
            log.owner = identity.cluster_id.map(|cluster_id| LogOwner {
                cluster_id: (&*cluster_id).into(),
                metadata_offset: Offset(identity.metadata_offset),
            });
        }
        (b'm', _) => {
            log.moving_to = Some(DirectoryId(from_bytes::<MovingTo>(value)?.directory_id));
        }
        (b'p', _) => log.progress = Some(from_bytes::<Progress>(value)?),
        (b'e', _) => {
            let Epochs { entries, fingerprints } = from_bytes(value)?;
            if log.epochs.len().is_multiple_of(EPOCHS_PER_VALUE) {
                log.epochs.extend(entries.iter().map(|entry| {
                    let start_offset = Offset(entry.start_offset);
                    EpochStart { epoch: LeaderEpoch(entry.epoch), start_offset }
                }));
            }
            let fingerprints = fingerprints.iter().filter_map(EpochFingerprint::from_field);
            log.fingerprints.extend(fingerprints.map(|it| (it.epoch, it)));
        }
        (b's', Some(base)) => {
            log.segments.insert(Offset(base), from_bytes::<SegmentEntry>(value)?);
        }
        (b'x', Some(base)) => {
            let marks = from_bytes::<Marks>(value)?.entries;
            log.marks.entry(Offset(base)).or_default().extend(marks.iter().map(IndexEntry::from));
        }
        (b'r', None) => log.incidents = incidents::from_entries(&from_bytes(value)?),
        (b'q', Some(id)) => {
            let state = producer_state(from_bytes::<ProducerEntry>(value)?);
            log.producers.insert(ProducerId(id), state);
        }
        (b't', Some(_)) => log.aborted.push(aborted_transaction(value)?),
        (b'c', _) => log.compacted = Some(Offset(from_bytes::<Compacted>(value)?.first_dirty)),
        (b'w', Some(base)) => {
            let swap = from_bytes::<PendingSwap>(value)?;
            log.swaps.insert(Offset(base), Offset(swap.next_offset));
        }
        (_, _) => return Ok(false),
    }
    Ok(true)
}

fn aborted_transaction(value: &[u8]) -> Result<AbortedTransaction, FormatError> {
    Ok(aborted_of(&from_bytes(value)?))
}

pub(crate) fn aborted_of(entry: &AbortedEntry) -> AbortedTransaction {
    AbortedTransaction {
        producer_id: ProducerId(entry.producer_id),
        first_offset: Offset(entry.first_offset),
        last_offset: Offset(entry.last_offset),
        last_stable_offset: Offset(entry.last_stable_offset),
    }
}

pub(crate) fn producer_state(entry: ProducerEntry) -> ProducerState {
    ProducerState {
        epoch: ProducerEpoch(entry.epoch),
        batches: entry
            .batches
            .iter()
            .map(|batch| ProducerBatch {
                base_sequence: batch.base_sequence,
                last_sequence: batch.last_sequence,
                base_offset: Offset(batch.base_offset),
                last_offset: Offset(batch.last_offset),
                timestamp: TimestampMs(batch.timestamp),
            })
            .collect(),
        last_seen: TimestampMs(entry.last_seen),
        coordinator_epoch: entry.coordinator_epoch,
        transaction_start: (entry.transaction_start >= 0)
            .then_some(Offset(entry.transaction_start)),
        first_offset: Offset(entry.first_offset),
    }
}
