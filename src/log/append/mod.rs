//! Appends batches: one write to the page cache, then they are published. A follower's batches keep
//! their offsets; a leader's get theirs in `leading`.
//!
//! - `leading`: appends as a leader; `leader_epochs`: makes the leader epoch durable before that
//! - `mirrored`: appends another cluster's batches as a leader, with their offsets; `empty_batches`: those without records
//! - `rolling`: decides when a segment is sealed and another begins; `extent`: the part of a segment that
//!   batches take
//! - `restamp`: gives the last batch a new leader epoch
//! - `delays`: notes where the records end that a header flags

mod delays;
mod empty_batches;
pub(crate) mod extent;
pub(crate) mod leader_epochs;
pub(crate) mod leading;
pub(crate) mod mirrored;
mod restamp;
pub(crate) mod rolling;

use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::Guard;
use bytes::Bytes;

use crate::append::extent::{Extent, Filled};
use crate::batches::validate::{AppendOrigin, Few};
use crate::error::{AppendError, InvalidBatch, StorageError};
use crate::known::applied::{marker_of, note_producer, producer_append};
use crate::known::epochs::EpochStart;
use crate::known::producers::{ProducerBatch, ProducerError, Sequence};
use crate::partition_log::{Log, Writer};
use crate::segment::Segment;
use ottla_record::{Batch, BatchHeader, HEADER_BYTES};
use ottla_storage::offload;
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TimestampMs};

/// The result of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendInfo {
    /// The offset of the first record.
    pub base_offset: Offset,
    /// The offset of the last record.
    pub last_offset: Offset,
    /// The offset after the last record, which the high watermark must reach.
    pub next_offset: Offset,
    /// The timestamp that the broker gave the records, if the topic uses the broker's time.
    pub log_append_time: Option<TimestampMs>,
    /// The largest timestamp of the records.
    pub max_timestamp: TimestampMs,
    /// True if the batch was already in the log, at these offsets: the producer sent it again.
    pub duplicate: bool,
}

impl Log {
    /// Appends batches from a leader of `epoch`, with the offsets and epochs in their headers. An
    /// incomplete batch at the end is left out: the leader sends it again.
    pub fn append_as_follower(
        &self,
        records: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<AppendInfo, AppendError> {
        self.check_appendable()?;
        let now = self.shared.clock.wall();
        let batches = whole_batches(&records, epoch)?;
        let first = &batches[0].header;

        let mut writer = self.writer.lock();
        self.check_appendable()?;
        let expected = self.log_end_offset();
        let base_offset = first.base_offset;
        if base_offset < expected {
            return Err(match self.is_empty() && first.last_offset() >= expected {
                true => AppendError::AroundStart { log_start: expected, got: base_offset },
                false => AppendError::OffsetGap { expected, got: base_offset },
            });
        }
        let info = self.take_batches(&mut writer, &records, &batches, epoch, now)?;
        drop(writer);
        self.flush_where_due(&self.config.load(), info.next_offset);
        Ok(info)
    }

    /// False if the active segment was closed for lack of files. An append opens it again, and may have to sync another
    /// file first: so it does not belong on an async worker then.
    pub fn is_open_for_append(&self) -> bool {
        Active(self.segments.load()).segment().is_open()
    }

    /// Makes [`Log::is_open_for_append`] true. The next append reports what is wrong, if anything is.
    pub async fn open_for_append(self: &Arc<Self>) {
        if !self.is_open_for_append() {
            let log = Arc::clone(self);
            let job = move || log.open_for_append_blocking();
            offload(&*self.shared.offload, job).await.unwrap_or_default();
        }
    }

    /// As [`Log::open_for_append`], on the caller's thread.
    pub fn open_for_append_blocking(&self) {
        if !self.is_open_for_append() {
            self.active().reopen();
        }
    }

    /// True if it holds no local record.
    pub(crate) fn is_empty(&self) -> bool {
        self.local_log_start_offset() == self.log_end_offset()
    }

    /// As [`Log::append_as_follower`], for an empty log whose start lies within the first batch:
    /// the leader has deleted the records before, but not the batch (KAFKA-6975). The log begins
    /// anew with that batch; its start stays where it is.
    pub async fn append_around_start(
        self: &Arc<Self>,
        records: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<AppendInfo, AppendError> {
        let log = Arc::clone(self);
        let job = move || log.append_around_start_blocking(records, epoch);
        offload(&*self.shared.offload, job).await.map_err(StorageError::from)?
    }

    /// As [`Log::append_around_start`], on the caller's thread.
    pub fn append_around_start_blocking(
        &self,
        records: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<AppendInfo, AppendError> {
        let now = self.shared.clock.wall();
        let batches = whole_batches(&records, epoch)?;
        let first = &batches[0].header;
        let trimming = self.trimming.lock();
        let mut writer = self.writer.lock();
        self.check_appendable()?;
        let log_start = self.local_log_start_offset();
        let is_around = first.base_offset < log_start && first.last_offset() >= log_start;
        if !self.is_empty() || !is_around {
            return Err(AppendError::OffsetGap { expected: log_start, got: first.base_offset });
        }
        let anew = |writer: &mut Writer, offset| {
            let begun = self.start_anew(&trimming, writer, self.beginning_at(offset, log_start));
            begun.map_err(|error| StorageError::Poisoned(error.to_string()))
        };
        anew(&mut writer, first.base_offset)?;
        let taken = self.take_batches(&mut writer, &records, &batches, epoch, now);
        if taken.is_err() && !self.is_poisoned() {
            // Restore the previous state: empty, from its start on.
            anew(&mut writer, log_start)?;
        }
        drop(writer);
        taken.inspect(|info| self.flush_where_due(&self.config.load(), info.next_offset))
    }

    /// Writes and publishes batches from the leader of `epoch` behind the log's end.
    pub(crate) fn take_batches(
        &self,
        writer: &mut Writer,
        records: &Bytes,
        batches: &[Batch],
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendInfo, AppendError> {
        let extent = Extent::of(batches.iter().map(|batch| &batch.header));
        let active = self.ready(writer, &self.config.load(), &extent)?;
        let length = usize::try_from(extent.size_bytes).unwrap_or(usize::MAX);
        self.write(active.segment(), &[IoSlice::new(&records[..length])])?;
        // Nobody has looked into these records here.
        self.raise_flagged_end(extent.next_offset());
        let published = batches.iter().map(|batch| (&batch.header, &batch.bytes));
        self.publish_all(writer, active.segment(), epoch, published, now);
        let next_offset = extent.next_offset();
        self.set_log_end(next_offset);
        if writer.producers.has_passed_mirrored(next_offset) {
            self.forget_mirrored(writer);
        }
        self.note_change();
        if extent.last_offset.since(active.segment().base_offset()) > i64::from(i32::MAX) {
            // A batch that bridges a mirror's gap. Sealed, its segment goes as soon as the log starts behind it. If this
            // fails, the next append seals it.
            self.roll(writer, next_offset).ok();
        }
        Ok(AppendInfo {
            base_offset: batches[0].header.base_offset,
            last_offset: extent.last_offset,
            next_offset,
            log_append_time: None,
            max_timestamp: extent.max_timestamp,
            duplicate: false,
        })
    }

    /// Returns the active segment for batches of this extent. If that is due, it first seals the
    /// old one and begins another.
    pub(crate) fn ready(
        &self,
        writer: &mut Writer,
        config: &TopicConfig,
        extent: &Extent,
    ) -> Result<Active, AppendError> {
        let active = Active(self.segments.load());
        if !self.must_roll(writer, &Filled::of(active.segment()), config, extent) {
            return Ok(active);
        }
        // The segment is named after the log's end, not after its first batch: a leader that
        // compacts sends gaps, and between two files a gap must mean that one is missing.
        self.roll(writer, self.log_end_offset())?;
        Ok(Active(self.segments.load()))
    }

    /// Writes behind the active segment's published bytes. Poisons the log if the failure may have
    /// left unknown bytes behind.
    pub(crate) fn write(
        &self,
        segment: &Segment,
        parts: &[IoSlice<'_>],
    ) -> Result<(), AppendError> {
        let Err(error) = segment.write(parts) else { return Ok(()) };
        if matches!(error, StorageError::DiskFull(_)) {
            // Remove the part that found room. Behind a shorter batch that finds room later, it
            // would look like damage, not like an interrupted write.
            segment.cut_file_unsynced().map_err(|error| self.poison_always(error))?;
            if self.shared.note_refusal() && self.config.load().uses_reserve {
                // The reserve was kept for this. The second time there is none.
                return self.write(segment, parts);
            }
        }
        Err(self.poison_unless_full(error).into())
    }

    /// Publishes written batches from the leader of `epoch` in the log's state. The caller moves the log's end.
    pub(crate) fn publish_all<'a>(
        &self,
        writer: &mut Writer,
        segment: &Segment,
        epoch: LeaderEpoch,
        batches: impl Iterator<Item = (&'a BatchHeader, &'a Bytes)>,
        now: TimestampMs,
    ) {
        let (mut latest, mut end) = (self.epochs.read().latest(), self.log_end_offset());
        // Not `now`, which may be the cluster's time or a record's.
        segment.note_write(self.shared.clock.wall());
        for (header, bytes) in batches {
            let continues = |it: EpochStart| {
                it.epoch == header.partition_leader_epoch && it.start_offset < header.base_offset
            };
            if !latest.is_some_and(continues) {
                // Only its own leader knows for certain where an epoch begins, and has cut this log there.
                let adjoins = header.partition_leader_epoch == epoch && header.base_offset == end;
                latest = self.note_leader_epoch(header, adjoins);
            }
            end = header.next_offset();
            segment.publish(header);
            if header.producer_id != ProducerId::NONE {
                self.note_producer(writer, header, bytes, now);
            }
        }
    }

    /// Notes the first batch of a leader epoch. Returns the latest epoch.
    fn note_leader_epoch(&self, header: &BatchHeader, adjoins: bool) -> Option<EpochStart> {
        let (epoch, mut epochs) = (header.partition_leader_epoch, self.epochs.write());
        if epochs.latest().is_some_and(|latest| latest.epoch > epoch) {
            // An epoch was assigned here that wrote nothing, and the leader's log has another one
            // there.
            epochs.witness(epoch, header.base_offset);
            self.ends.durable_epoch.store(-1, Ordering::Release);
        } else {
            epochs.assign(epoch, header.base_offset);
        }
        if epochs.take_fingerprint(header, adjoins) {
            self.ends.has_new_fingerprint.store(true, Ordering::Release);
        }
        epochs.latest()
    }

    /// Updates the state of a batch's producer and its transaction.
    pub(crate) fn note_producer(
        &self,
        writer: &mut Writer,
        header: &BatchHeader,
        bytes: &Bytes,
        now: TimestampMs,
    ) {
        let mut transactions = self.transactions.lock();
        note_producer(&mut writer.producers, &mut transactions, header, bytes, now);
        if header.is_transactional() && !header.is_control() {
            // The transaction is open here now.
            writer.verifications.end(header.producer_id);
        }
        self.publish_first_unstable(&transactions);
    }
}

/// The segments, of which the last is active. Borrowed, since the writer holds its lock.
pub(crate) struct Active(Guard<Arc<Vec<Arc<Segment>>>>);

impl Active {
    pub(crate) fn segment(&self) -> &Segment {
        // Every log has a segment from its creation on.
        &self.0[self.0.len() - 1]
    }
}

/// Checks whether a producer's batch, or the marker that ends its transaction, may be appended.
/// Returns the original if the batch is in the log already.
pub(crate) fn check_producer(
    writer: &Writer,
    header: &BatchHeader,
    bytes: &Bytes,
    origin: AppendOrigin,
) -> Result<Option<ProducerBatch>, AppendError> {
    let guard = match origin {
        AppendOrigin::Client => None,
        AppendOrigin::Transaction(guard) => guard,
        AppendOrigin::Marker { raises_epoch } => {
            let batch = Batch { header: header.clone(), bytes: bytes.clone() };
            if let Some(marker) = marker_of(&batch) {
                writer.producers.check_marker(&marker, raises_epoch)?;
            }
            return Ok(None);
        }
        AppendOrigin::Coordinator | AppendOrigin::RaftLeader => return Ok(None),
    };
    if header.producer_id == ProducerId::NONE {
        return Ok(None);
    }
    if let Sequence::Duplicate(original) = writer.producers.check(&producer_append(header))? {
        return Ok(Some(original));
    }
    let (producer, epoch) = (header.producer_id, header.producer_epoch);
    let is_open = writer.producers.is_in_transaction(producer, epoch);
    if header.is_transactional() {
        if !is_open && !writer.verifications.holds(producer, epoch, guard) {
            // Clients take INVALID_TXN_STATE as fatal, and this transaction may well be open.
            if guard.is_some_and(|it| !writer.verifications.has_issued(it)) {
                let message = "The replica has moved since the transaction was verified.";
                return Err(InvalidBatch::new(ErrorCode::NotLeaderOrFollower, message).into());
            }
            return Err(ProducerError::NotInTransaction(producer).into());
        }
    } else if is_open {
        return Err(ProducerError::BesideTransaction(producer).into());
    }
    Ok(None)
}

/// Returns the whole batches in `records`. Fails unless checksums are right, offsets rise, and no
/// epoch is above `epoch`.
fn whole_batches(records: &Bytes, epoch: LeaderEpoch) -> Result<Few<Batch>, InvalidBatch> {
    let corrupt = |message: String| InvalidBatch::new(ErrorCode::CorruptMessage, message);
    let mut batches: Few<Batch> = Few::new();
    let mut rest = records.clone();
    while rest.len() >= HEADER_BYTES {
        let header = BatchHeader::parse(&rest).map_err(|error| corrupt(error.to_string()))?;
        if header.size_bytes() > rest.len() {
            break;
        }
        if header.base_offset.0 < 0 || header.last_offset_delta < 0 {
            let (base, delta) = (header.base_offset, header.last_offset_delta);
            return Err(corrupt(format!("a batch at offset {base} spans {delta} more")));
        }
        let batch = Batch { bytes: rest.split_to(header.size_bytes()), header };
        batch.verify_crc().map_err(|error| corrupt(error.to_string()))?;
        let header = &batch.header;
        if header.partition_leader_epoch > epoch {
            return Err(corrupt(format!(
                "the batch at offset {} bears leader epoch {}, its leader is of epoch {epoch}",
                header.base_offset, header.partition_leader_epoch
            )));
        }
        if let Some(last) = batches.last()
            && (header.base_offset < last.header.next_offset()
                || header.partition_leader_epoch < last.header.partition_leader_epoch)
        {
            return Err(corrupt(format!(
                "the batch at offset {} follows one that ends at {}",
                header.base_offset,
                last.header.last_offset()
            )));
        }
        batches.push(batch);
    }
    if batches.is_empty() {
        return Err(corrupt(format!("{} bytes hold no whole batch", records.len())));
    }
    Ok(batches)
}
