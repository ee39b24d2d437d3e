//! The values of the catalog and of the state files, as bytes: a version, then the message in that
//! version. An unknown version is an error.

use bytes::Bytes;
use uuid::Uuid;

use crate::known::epochs::{EpochFingerprint, EpochStart};
use crate::known::index::IndexEntry;
use ottla_protocol::own::fingerprint::Fingerprint;
use ottla_protocol::{Message, Reader, Str, Writer};
use ottla_types::{LeaderEpoch, Offset, TimestampMs};

/// The version in which everything is written.
const VERSION: i16 = 0;

/// Bytes that cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a stored {what}: {reason}")]
pub struct FormatError {
    /// The name of the expected message.
    pub what: &'static str,
    pub reason: String,
}

/// Encodes a message for storage.
pub fn to_bytes<M: Message>(message: &M) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.put(&VERSION.to_be_bytes());
    if let Err(error) = message.encode(&mut writer, VERSION) {
        // No stored field comes near the limits of its type; reading the empty value back would
        // fail loudly.
        tracing::error!(%error, ?message, "cannot be stored");
        return Vec::new();
    }
    writer.into_bytes().to_vec()
}

/// Decodes a stored message. Left-over bytes are an error.
pub fn from_bytes<M: Message>(bytes: &[u8]) -> Result<M, FormatError> {
    let what = std::any::type_name::<M>().rsplit(':').next().unwrap_or_default();
    let error = |reason: String| FormatError { what, reason };
    let (version, body) =
        bytes.split_first_chunk::<2>().ok_or_else(|| error("it is cut off".to_owned()))?;
    let version = i16::from_be_bytes(*version);
    if version != VERSION {
        return Err(error(format!("version {version} is not known here")));
    }
    let mut reader = Reader::new(Bytes::copy_from_slice(body));
    let message = M::decode(&mut reader, version).map_err(|reason| error(reason.to_string()))?;
    if reader.remaining() > 0 {
        return Err(error(format!("{} bytes are left over", reader.remaining())));
    }
    Ok(message)
}

/// Encodes a message as the whole content of a file, with a CRC-32C behind it.
pub(crate) fn to_checked_bytes<M: Message>(message: &M) -> Vec<u8> {
    let mut content = to_bytes(message);
    content.extend_from_slice(&crc32c::crc32c(&content).to_be_bytes());
    content
}

/// Decodes what [`to_checked_bytes`] has made; `None` if it is damaged.
pub(crate) fn from_checked_bytes<M: Message>(content: &[u8]) -> Option<M> {
    let (message, crc) = content.split_last_chunk::<4>()?;
    let is_whole = crc32c::crc32c(message) == u32::from_be_bytes(*crc);
    is_whole.then(|| from_bytes(message).ok()).flatten()
}

ottla_protocol::message! {
    /// The partition that a log belongs to.
    pub message Identity (flexible 0) {
        topic: Str [0..];
        partition: i32 [0..];
        topic_id: Uuid [0..];
        /// The cluster that the log belongs to; empty if the log was brought along.
        cluster_id: Option<Str> [0.., tag 0];
        /// The offset that the cluster's metadata had when the log came to it.
        metadata_offset: i64 [0.., tag 1] = -1;
    }

    /// The progress of a log at a checkpoint.
    pub message Progress (flexible 0) {
        /// Everything below this offset was on the device.
        recovery_point: i64 [0..];
        high_watermark: i64 [0..];
        /// The first offset that is readable from the local segments.
        log_start: i64 [0..];
        /// The largest producer id whose state was dropped; -1 if none.
        highest_forgotten_producer: i64 [0..];
        /// True if there may be producers that have written before but are unknown now.
        producers_incomplete: bool [0..];
        /// The first readable offset, if it lies in remote storage.
        remote_start: i64 [0.., tag 0] = -1;
        /// The first offset of the transactions whose markers lie between the high watermark and the recovery point.
        first_unreplicated: i64 [0.., tag 1] = -1;
    }

    /// One segment, as far as it was on the device at a checkpoint.
    pub message SegmentEntry (flexible 0) {
        size_bytes: i64 [0..];
        /// The offset after its last record.
        next_offset: i64 [0..];
        /// The largest timestamp of its first batch; -1 if it is empty.
        first_timestamp: i64 [0..];
        /// The largest timestamp in it; -1 if it is empty.
        max_timestamp: i64 [0..];
        /// Position of the first batch with that timestamp.
        max_timestamp_position: i64 [0..];
        /// Number of the marks of its index that the catalog has.
        marks: i32 [0..];
        /// Their number if they are made from Kafka's indexes. `marks` is 0 then: release 0.2.0 would take
        /// them for exact ones.
        loose_marks: i32 [0.., tag 0] = -1;
        /// The time of its file, if Kafka wrote it and its records have no timestamps.
        modified: i64 [0.., tag 1] = -1;
        /// Number of the marks before those, which the log's file of marks has.
        filed_marks: i32 [0.., tag 2];
        /// The CRC-32C of their fields.
        filed_crc: i32 [0.., tag 3];
    }

    /// A mark of a segment's index.
    pub struct Mark {
        /// The base offset of the batch.
        offset: i64 [0..];
        /// Position of the batch in the segment.
        position: i64 [0..];
        /// The largest timestamp before it in the segment.
        timestamp_before: i64 [0..];
    }

    /// Some of the marks of a segment.
    pub message Marks (flexible 0) {
        /// By position.
        entries: Vec<Mark> [0..];
    }

    /// The start of one leader epoch.
    pub struct EpochEntry {
        epoch: i32 [0..];
        /// The log's end when the epoch began.
        start_offset: i64 [0..];
    }

    /// Some of the leader epochs of a log.
    pub message Epochs (flexible 0) {
        /// Oldest first.
        entries: Vec<EpochEntry> [0..];
        /// Those of the log's last epochs, in a value without entries.
        fingerprints: Vec<Fingerprint> [0.., tag 0];
    }

    /// The part of a log that lies only in remote storage.
    pub message RemotePart (flexible 0) {
        log_start: i64 [0..];
        local_log_start: i64 [0..];
        /// The leader epochs between the two, oldest first.
        epochs: Vec<EpochEntry> [0..];
    }

    /// A remembered batch of a producer.
    pub struct ProducerBatchEntry {
        /// The sequence number of its first record.
        base_sequence: i32 [0..];
        /// The sequence number of its last record.
        last_sequence: i32 [0..];
        /// The offset of its first record.
        base_offset: i64 [0..];
        /// The offset of its last record.
        last_offset: i64 [0..];
        /// Its largest timestamp.
        timestamp: i64 [0..];
    }

    /// The state of one producer.
    pub message ProducerEntry (flexible 0) {
        /// The epoch of the batches.
        epoch: i16 [0..];
        /// Time of its last write.
        last_seen: i64 [0..];
        /// The coordinator epoch of the last marker; -1 if none.
        coordinator_epoch: i32 [0..];
        /// First offset of the open transaction; -1 if none is open.
        transaction_start: i64 [0..];
        /// The first offset at which the producer was seen.
        first_offset: i64 [0..];
        /// Its last batches, oldest first.
        batches: Vec<ProducerBatchEntry> [0..];
    }

    /// An aborted transaction.
    pub message AbortedEntry (flexible 0) {
        producer_id: i64 [0..];
        /// The offset of its first record.
        first_offset: i64 [0..];
        /// The offset of its marker.
        last_offset: i64 [0..];
        /// The last stable offset when it was aborted.
        last_stable_offset: i64 [0..];
    }

    /// The extent to which a log was compacted.
    pub message Compacted (flexible 0) {
        /// Below this offset no key occurs twice.
        first_dirty: i64 [0..];
    }

    /// A replacement of segments by one file, decided but perhaps not finished: the file still has
    /// the ending `.swap`, or is in its place already.
    pub message PendingSwap (flexible 0) {
        /// The offset after the last that the new file covers; the first is in the key.
        next_offset: i64 [0..];
    }

    pub struct IncidentEntry {
        /// Time at which it was noticed.
        at: i64 [0..];
        /// The kind of incident, as a number.
        kind: i8 [0..];
        /// The first affected offset.
        from_offset: i64 [0..];
        /// The offset after the last affected one.
        to_offset: i64 [0..];
        /// Number of affected bytes.
        bytes: i64 [0..];
        /// The reason, for people.
        reason: Str [0..];
    }

    /// The last incidents of a log.
    pub message Incidents (flexible 0) {
        /// Oldest first.
        entries: Vec<IncidentEntry> [0..];
    }

    /// The owner of a catalog.
    pub message CatalogOwner (flexible 0) {
        /// The id of the directory in which the catalog was created.
        directory_id: Uuid [0..];
    }

    /// The log is about to move to another data directory of its broker.
    pub message MovingTo (flexible 0) {
        /// The id of that directory.
        directory_id: Uuid [0..];
    }

    /// A part of a segment that is known to be damaged.
    pub struct DamagedPart {
        /// Start position in the file.
        position: i64 [0..];
        /// End position in the file.
        end: i64 [0..];
        /// The first unreadable offset.
        from_offset: i64 [0..];
        /// The offset after the last unreadable one.
        to_offset: i64 [0..];
        /// A description of the damage.
        reason: Str [0..];
    }

    /// A segment that is known to be damaged.
    pub message DamagedSegment (flexible 0) {
        /// By offset.
        parts: Vec<DamagedPart> [0..];
    }

    /// The progress of a pass over the segments of a directory.
    pub message ScrubEntry (flexible 0) {
        /// Time at which the pass began.
        began: i64 [0..];
        /// The topic of the last verified segment; empty if none was.
        topic: Str [0..];
        /// Its partition.
        partition: i32 [0..];
        /// Its base offset.
        segment: i64 [0..];
        /// True if the pass is over.
        is_over: bool [0..];
    }

    /// The run, and the node, that had a directory open.
    pub message RunningMarker (flexible 0) {
        /// The broker epoch of the run; -1 if it never got one, or if its logs are not what the
        /// controller believes.
        broker_epoch: i64 [0..];
        /// The directory's id, so that a copied directory is recognised.
        directory_id: Uuid [0..];
        /// The kernel's boot id; empty if unknown.
        boot_id: Str [0..];
        /// The number of the mount in which the file was written, and the file's creation time;
        /// each is 0 if unknown ([`ottla_storage::Origin`]).
        mounting: i64 [0.., tag 0];
        born: i64 [0.., tag 1];
        /// Rises while the directory is open, so that an older marker is recognised; 0 if there is none.
        stamp: i64 [0.., tag 2];
    }

    /// A process that was about to register with a directory. It may have died before it learned its epoch.
    pub message RegistrationAttempt (flexible 0) {
        /// The broker epoch of the registration before it; -1 if there was none, -2 if it is unknown.
        after: i64 [0..];
        /// Its id, then those of the processes before it.
        incarnations: Vec<Uuid> [0..];
        /// True while the directory is an old copy that may lack the logs of later replicas.
        is_old_copy: bool [0..];
    }
}

impl Progress {
    /// The first readable offset, in either tier.
    pub(crate) fn first_offset(&self) -> Offset {
        Offset(if self.remote_start >= 0 { self.remote_start } else { self.log_start })
    }
}

impl EpochFingerprint {
    /// Reads a stored or sent field.
    pub fn from_field(field: &Fingerprint) -> Option<Self> {
        (field.epoch >= 0).then(|| Self {
            epoch: LeaderEpoch(field.epoch),
            offset: Offset(field.offset),
            checksum: u32::try_from(field.checksum).ok(),
            is_first: field.is_first,
        })
    }

    pub fn to_field(fingerprint: Option<Self>) -> Fingerprint {
        fingerprint.map_or_else(Fingerprint::default, |it| Fingerprint {
            epoch: it.epoch.0,
            offset: it.offset.0,
            checksum: it.checksum.map_or(-1, i64::from),
            is_first: it.is_first,
        })
    }
}

impl From<&EpochStart> for EpochEntry {
    fn from(start: &EpochStart) -> Self {
        Self { epoch: start.epoch.0, start_offset: start.start_offset.0 }
    }
}

impl From<IndexEntry> for Mark {
    fn from(mark: IndexEntry) -> Self {
        Self {
            offset: mark.offset.0,
            position: i64::try_from(mark.position).unwrap_or(i64::MAX),
            timestamp_before: mark.timestamp_before.0,
        }
    }
}

impl From<&Mark> for IndexEntry {
    fn from(mark: &Mark) -> Self {
        Self {
            offset: Offset(mark.offset),
            position: u64::try_from(mark.position).unwrap_or(0),
            timestamp_before: TimestampMs(mark.timestamp_before),
        }
    }
}

impl SegmentEntry {
    pub(crate) fn has_loose_marks(&self) -> bool {
        self.loose_marks >= 0
    }

    /// The number of its marks, of either kind.
    pub(crate) fn mark_count(&self) -> usize {
        usize::try_from(self.marks.max(self.loose_marks)).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    /// Values that a release has written must stay readable for ever.
    #[test]
    fn golden_pending_swap_and_compacted_offset_bytes() {
        let bytes = [0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0];
        let swap = PendingSwap { next_offset: 258 };
        assert_eq!((to_bytes(&swap), from_bytes(&bytes)), (bytes.to_vec(), Ok(swap)));
        let compacted = Compacted { first_dirty: 258 };
        assert_eq!((to_bytes(&compacted), from_bytes(&bytes)), (bytes.to_vec(), Ok(compacted)));
    }
}
