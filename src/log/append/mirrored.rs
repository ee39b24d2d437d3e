//! Appends, as a leader, the batches of another cluster's partition (rule `mirrors`). They keep their offsets and their
//! bytes, except the leader epoch. The source has judged them, so only their checksums and their order are checked.

use bytes::Bytes;

use crate::append::AppendInfo;
use crate::error::{AppendError, InvalidBatch};
use crate::known::producers::Mirrored;
use crate::partition_log::{Log, Writer};
use ottla_record::{Batch, EndTransactionMarker, RecordError, assign};
use ottla_types::{ErrorCode, LeaderEpoch, Offset};

/// The most offsets that a segment or a batch spans beyond its first.
pub(super) const REACH: i64 = i32::MAX as i64;

/// No source has come this far. Below it, sums of offsets cannot overflow.
const MAX_OFFSET: Offset = Offset(1 << 62);

/// One partition's part of the source's answer to a fetch.
#[derive(Debug, Clone)]
pub struct SourceRecords {
    /// The offset that was asked for.
    pub fetch_offset: Offset,
    /// Batches as the source sent them. The last one may be cut off.
    pub records: Bytes,
    /// The start of the source's log, or [`Offset::UNKNOWN`].
    pub log_start: Offset,
    /// The source's high watermark.
    pub high_watermark: Offset,
}

/// The amount that an append took from the source.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Taken {
    pub size_bytes: usize,
    pub records: u64,
}

/// A batch of the source that cannot be part of this log.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnfitBatch {
    #[error(
        "the source has messages of an old format (magic {magic}) at offset {offset}, which Ottla does not store: \
         delete them there (kafka-delete-records), or copy this topic with a consumer and a producer"
    )]
    OldFormat { offset: Offset, magic: i8 },
    #[error("the source sent a corrupt batch at offset {offset}: {reason}")]
    Corrupt { offset: Offset, reason: String },
    #[error(
        "the source has one batch from offset {base_offset} to {last_offset}, and the records here end at {log_end}, \
         within it: the two logs differ"
    )]
    Overlaps { base_offset: Offset, last_offset: Offset, log_end: Offset },
}

/// Reasons why the source's batches were not taken, or not all of them.
#[derive(Debug, thiserror::Error)]
pub enum MirrorAppendError {
    /// They do not follow the log's end, or not yet.
    #[error("the records do not follow the log's end")]
    Early,
    #[error(transparent)]
    Unfit(#[from] UnfitBatch),
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl Log {
    /// Appends those of the source's batches that lie behind the log's end, up to the first unfit one. Fails if that is
    /// the next. If the source is empty and begins beyond the end, an empty batch leads up to there.
    ///
    /// If the source has deleted records that this log never got, this log must be empty first. The gap may hide the
    /// marker of a transaction that is open here, and its producer's next marker would decide in its place.
    pub fn append_mirrored(
        &self,
        fetched: &SourceRecords,
        epoch: LeaderEpoch,
    ) -> Result<Taken, MirrorAppendError> {
        let (batches, unfit) = fit_batches(fetched);
        let mut writer = self.writer.lock();
        let log_end = self.log_end_offset();
        let has_missed = fetched.log_start > log_end;
        if fetched.fetch_offset > log_end.max(fetched.log_start)
            || (has_missed && self.log_start_offset() < log_end)
        {
            return Err(MirrorAppendError::Early);
        }
        let known = batches.partition_point(|batch| batch.header.next_offset() <= log_end);
        let batches = &batches[known..];
        check_overlap(batches, log_end)?;
        match (batches.first(), unfit) {
            (Some(_), _) => self.write_mirrored(&mut writer, batches, epoch)?,
            (None, Some(unfit)) => return Err(unfit.into()),
            // Otherwise the source's start may lie within a batch that is still to come.
            (None, None) if has_missed && fetched.log_start == fetched.high_watermark => {
                self.fill_gap(&mut writer, fetched.log_start, epoch)?;
            }
            (None, None) => return Ok(Taken::default()),
        }
        drop(writer);
        self.flush_where_due(&self.config.load(), self.log_end_offset());
        let records = |batch: &Batch| u64::try_from(batch.header.record_count).unwrap_or(0);
        Ok(Taken {
            size_bytes: batches.iter().map(|batch| batch.bytes.len()).sum(),
            records: batches.iter().map(records).sum(),
        })
    }

    /// Looks for the difference between the two logs that [`Log::append_mirrored`] would find, and changes nothing.
    ///
    /// # Errors
    /// This log ends within one of the source's batches.
    pub fn check_mirrored(&self, fetched: &SourceRecords) -> Result<(), UnfitBatch> {
        check_overlap(&fit_batches(fetched).0, self.log_end_offset())
    }

    /// Appends a marker that aborts each open transaction.
    pub fn abort_open_transactions(&self, epoch: LeaderEpoch) -> Result<(), AppendError> {
        self.write_aborts(&mut self.writer.lock(), usize::MAX, epoch)?;
        self.flush_where_due(&self.config.load(), self.log_end_offset());
        Ok(())
    }

    /// Brings the log's end up to the end of the mirrored records, if an unclean election has lost the last of them.
    /// Otherwise this cluster's producers would write among those of the source.
    pub fn reach_mirrored_end(&self, epoch: LeaderEpoch) -> Result<(), AppendError> {
        self.fill_to_mirrored_end(&mut self.writer.lock(), epoch)?;
        self.flush_where_due(&self.config.load(), self.log_end_offset());
        Ok(())
    }

    pub(super) fn fill_to_mirrored_end(
        &self,
        writer: &mut Writer,
        epoch: LeaderEpoch,
    ) -> Result<(), AppendError> {
        let Some(Mirrored::Below(end)) = writer.producers.mirrored() else { return Ok(()) };
        let Ok(lost @ 1..) = usize::try_from(end.since(self.log_end_offset())) else {
            return Ok(());
        };
        tracing::warn!(
            log = %self.topic_partition,
            "the mirrored records from {} up to {end} are lost: new records begin behind them",
            self.log_end_offset()
        );
        // The markers of the transactions that are open here were among the lost records, so there is room.
        self.write_aborts(writer, lost, epoch)?;
        if self.log_end_offset() < end {
            self.fill_gap(writer, end, epoch)?;
        }
        Ok(())
    }

    /// Writes the batches in runs, each of which fits into a segment.
    fn write_mirrored(
        &self,
        writer: &mut Writer,
        mut batches: &[Batch],
        epoch: LeaderEpoch,
    ) -> Result<(), AppendError> {
        let segment_bytes = self.config.load().segment_bytes;
        while let Some(first) = batches.first() {
            if first.header.last_offset().since(self.log_end_offset()) > REACH {
                self.fill_gap(writer, first.header.base_offset, epoch)?;
            }
            let (log_end, mut size_bytes) = (self.log_end_offset(), 0);
            let fits = |batch: &&Batch| {
                size_bytes += batch.bytes.len() as u64;
                size_bytes <= segment_bytes && batch.header.last_offset().since(log_end) <= REACH
            };
            let (run, rest) = batches.split_at(batches.iter().take_while(fits).count().max(1));
            self.write_run(writer, run.to_vec(), epoch)?;
            batches = rest;
        }
        Ok(())
    }

    fn write_aborts(
        &self,
        writer: &mut Writer,
        most: usize,
        epoch: LeaderEpoch,
    ) -> Result<(), AppendError> {
        let (log_end, now) = (self.log_end_offset(), self.shared.clock.wall());
        let states = writer.producers.states().iter();
        let open = states.filter(|(_, state)| state.transaction_start.is_some()).take(most);
        let mut markers = Vec::new();
        for (index, (&producer, state)) in (0..).zip(open) {
            let coordinator_epoch = LeaderEpoch(state.coordinator_epoch.max(0));
            let abort = EndTransactionMarker { committed: false, coordinator_epoch };
            let mut bytes = abort.batch(now, producer, state.epoch).map_err(invalid)?;
            let mut marker = Batch::split_from(&mut bytes).map_err(invalid)?;
            marker.header.base_offset = log_end.plus(index);
            markers.push(marker);
        }
        if !markers.is_empty() {
            self.write_run(writer, markers, epoch)?;
        }
        Ok(())
    }

    /// Appends batches with one write, at the offsets in their parsed headers. `run` is not empty.
    pub(super) fn write_run(
        &self,
        writer: &mut Writer,
        run: Vec<Batch>,
        epoch: LeaderEpoch,
    ) -> Result<AppendInfo, AppendError> {
        self.check_writable()?;
        self.stamp_and_take(writer, run, epoch)
    }

    pub(super) fn stamp_and_take(
        &self,
        writer: &mut Writer,
        mut run: Vec<Batch>,
        epoch: LeaderEpoch,
    ) -> Result<AppendInfo, AppendError> {
        if let Some(current) = self.latest_epoch().filter(|&current| current > epoch) {
            return Err(AppendError::StaleEpoch { got: epoch, current });
        }
        let (first, log_end) = (run[0].header.base_offset, self.log_end_offset());
        // Followers take an epoch's first batch for its start. Behind a gap it would hide a divergent tail (rule `ends`).
        if first > log_end
            && self.log_start_offset() < log_end
            && self.epoch_at(log_end.plus(-1)) != Some(epoch)
        {
            ottla_types::reached!("log: an empty batch begins a mirror's leader epoch");
            self.fill_gap(writer, first.min(log_end.plus(REACH)), epoch)?;
        }
        let mut stamped = Vec::with_capacity(run.iter().map(|batch| batch.bytes.len()).sum());
        for batch in &mut run {
            let at = stamped.len();
            stamped.extend_from_slice(&batch.bytes);
            assign(&mut stamped[at..], batch.header.base_offset, epoch, None).map_err(invalid)?;
            batch.header.partition_leader_epoch = epoch;
        }
        self.take_batches(writer, &Bytes::from(stamped), &run, epoch, self.shared.clock.wall())
    }
}

pub(crate) fn invalid(error: RecordError) -> AppendError {
    InvalidBatch::new(ErrorCode::CorruptMessage, error.to_string()).into()
}

/// Returns the whole batches up to the first unfit one, and what is wrong with that.
fn fit_batches(fetched: &SourceRecords) -> (Vec<Batch>, Option<UnfitBatch>) {
    let mut batches: Vec<Batch> = Vec::new();
    if fetched.log_start > MAX_OFFSET {
        let reason = "no log begins that late".to_owned();
        return (batches, Some(UnfitBatch::Corrupt { offset: fetched.log_start, reason }));
    }
    let mut rest = fetched.records.clone();
    loop {
        let end = batches.last().map(|last| last.header.next_offset());
        match next_batch(&mut rest, end.unwrap_or(Offset::ZERO)) {
            Ok(batch) => batches.push(batch),
            Err(RecordError::Incomplete { .. }) => return (batches, None),
            Err(error) => {
                let offset = end.unwrap_or(fetched.fetch_offset);
                let unfit = match error {
                    RecordError::OldFormat(magic) => UnfitBatch::OldFormat { offset, magic },
                    other => UnfitBatch::Corrupt { offset, reason: other.to_string() },
                };
                return (batches, Some(unfit));
            }
        }
    }
}

fn check_overlap(batches: &[Batch], log_end: Offset) -> Result<(), UnfitBatch> {
    match batches.iter().map(|it| &it.header).find(|it| it.next_offset() > log_end) {
        Some(next) if next.base_offset < log_end => {
            let (base_offset, last_offset) = (next.base_offset, next.last_offset());
            Err(UnfitBatch::Overlaps { base_offset, last_offset, log_end })
        }
        Some(_) | None => Ok(()),
    }
}

/// Splits off a sound batch that begins at `floor` or later.
fn next_batch(rest: &mut Bytes, floor: Offset) -> Result<Batch, RecordError> {
    let batch = Batch::split_from(rest)?;
    batch.verify_crc()?;
    let header = &batch.header;
    if !(floor..=MAX_OFFSET).contains(&header.base_offset) || header.last_offset_delta < 0 {
        return Err(RecordError::Invalid("its offsets do not follow those before it"));
    }
    Ok(batch)
}
