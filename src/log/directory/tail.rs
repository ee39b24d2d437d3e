//! Derives a log's state while its tail is read, batch by batch.

use crate::error::{ReadError, StorageError};
use crate::known::applied::note_producer;
use crate::known::applied::seen_at;
use crate::known::epochs::EpochHistory;
use crate::known::producers::Producers;
use crate::known::transactions::Transactions;
use crate::segment::Segment;
use ottla_record::{Batch, BatchHeader, HEADER_BYTES, verify_crc};
use ottla_types::{LeaderEpoch, Offset, ProducerId, TimestampMs};

/// The distance behind a cut-off batch within which another one is looked for.
pub(super) const MAX_SEARCHED_BYTES: u64 = 32 << 20;
/// Position of the format's number in a batch.
const MAGIC_AT: usize = 16;

/// The state derived from the batches of a log.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    pub(crate) epochs: EpochHistory,
    pub(crate) producers: Producers,
    pub(crate) transactions: Transactions,
    /// The epoch of the last batch that was read.
    pub(crate) last_epoch: Option<LeaderEpoch>,
}

impl Tail {
    /// Adds one batch. `with_producer` is false if the stored state has its producer already.
    pub(crate) fn fold(&mut self, batch: &Batch, with_producer: bool, now: TimestampMs) {
        let header = &batch.header;
        self.last_epoch = Some(header.partition_leader_epoch);
        self.epochs.witness(header.partition_leader_epoch, header.base_offset);
        self.epochs.take_fingerprint(header, false);
        if with_producer && header.producer_id != ProducerId::NONE {
            let seen = seen_at(header.max_timestamp, now);
            let Tail { producers, transactions, .. } = self;
            note_producer(producers, transactions, header, &batch.bytes, seen);
        }
    }
}

/// The segments behind the one that is read.
pub(crate) struct LaterFiles<'a> {
    pub(super) next: Segment,
    /// The base offsets of those behind `next`.
    pub(super) bases: &'a [Offset],
}

impl LaterFiles<'_> {
    /// True if the log goes on at `end` in another file, and `next` does not lead to the one behind it.
    fn is_next_a_stranger(&self, end: Offset) -> Result<bool, NoBatch> {
        if !self.bases.contains(&end) {
            return Ok(false);
        }
        let file_bytes = self.next.file_bytes().map_err(NoBatch::Unreadable)?;
        let (mut position, mut reached) = (0, None);
        while let Some(header) = sound_header(&self.next, position, file_bytes)? {
            position += header.size_bytes() as u64;
            reached = Some(header.next_offset());
        }
        Ok(reached != self.bases.first().copied())
    }
}

/// Reasons why there is no batch behind the published bytes.
#[derive(Debug)]
pub(crate) enum NoBatch {
    /// The file cannot be read, which says nothing about its content.
    Unreadable(StorageError),
    /// The beginning of one batch, as an interrupted write leaves it.
    Torn(String),
    /// Anything else that is not a whole, fitting batch.
    Damaged(String),
}

/// Returns the batch behind the published bytes of `segment`. It must be whole, follow in offset,
/// and not have an older leader epoch than the one before: bytes of a log that was cut may lie
/// behind what was written since.
pub(crate) fn check_batch(
    segment: &Segment,
    file_bytes: u64,
    last_epoch: Option<LeaderEpoch>,
    later: Option<&LaterFiles>,
) -> Result<Batch, NoBatch> {
    let position = segment.size_bytes();
    let left = file_bytes - position;
    if left < HEADER_BYTES as u64 {
        return Err(NoBatch::Torn(format!("{left} bytes are no whole batch header")));
    }
    let head = segment.bytes_at(position, HEADER_BYTES as u64).map_err(unreadable)?;
    let damaged = |reason: String| Err(NoBatch::Damaged(reason));
    let header = match BatchHeader::parse(&head) {
        Ok(header) => header,
        Err(error) => return damaged(error.to_string()),
    };
    if header.base_offset < segment.next_offset() || header.last_offset_delta < 0 {
        let (base, end) = (header.base_offset, segment.next_offset());
        return damaged(format!("offset {base} follows {end}"));
    }
    if header.size_bytes() as u64 > left {
        let reason = format!("a batch of {} bytes is cut off after {left}", header.size_bytes());
        let torn = !has_corrupt_length(segment, position, left, &header)?;
        return Err(if torn { NoBatch::Torn(reason) } else { NoBatch::Damaged(reason) });
    }
    let epoch = header.partition_leader_epoch;
    if last_epoch.is_some_and(|last| epoch < last) {
        return damaged(format!("a batch of leader epoch {epoch} follows one of a later epoch"));
    }
    // Only the empty batch that bridges a mirror's gap lies so far from its segment's name.
    let may_bridge =
        position == 0 && header.record_count == 0 && header.producer_id == ProducerId::NONE;
    if header.base_offset.since(segment.base_offset()) > i64::from(i32::MAX) && !may_bridge {
        return damaged(format!("a batch at offset {} is out of place", header.base_offset));
    }
    let batch = match segment.batch_at(position, &header) {
        Ok(batch) => batch,
        Err(ReadError::Corrupt { reason, .. }) => return damaged(reason),
        Err(error) => return Err(unreadable(error)),
    };
    match contradicted(segment, file_bytes, &header, last_epoch, later)? {
        Some(reason) => damaged(reason),
        None => Ok(batch),
    }
}

/// Returns what is wrong with a batch's offset or leader epoch, which the checksum does not cover.
/// If either leaps, the next batch decides: if that one follows the batch before this one, the leap
/// is damage.
fn contradicted(
    segment: &Segment,
    file_bytes: u64,
    header: &BatchHeader,
    last_epoch: Option<LeaderEpoch>,
    later: Option<&LaterFiles>,
) -> Result<Option<String>, NoBatch> {
    let end = segment.next_offset();
    let (base, epoch) = (header.base_offset, header.partition_leader_epoch);
    if base <= end && last_epoch.is_none_or(|last| epoch <= last) {
        return Ok(None);
    }
    let behind = segment.size_bytes() + header.size_bytes() as u64;
    let count = i64::from(header.last_offset_delta) + 1;
    let next_file = match later.filter(|_| behind == file_bytes) {
        Some(later) if !later.is_next_a_stranger(header.next_offset())? => Some(&later.next),
        Some(_) | None => None,
    };
    let next = match next_file {
        // Its name is enough: it may be empty.
        Some(file) if base > end && file.base_offset().since(end) == count => {
            return Ok(Some(format!("the batch at offset {base} reaches into the next segment")));
        }
        Some(file) => sound_header(file, 0, file.file_bytes().map_err(NoBatch::Unreadable)?)?
            .filter(|first| first.base_offset >= file.base_offset()),
        None => sound_header(segment, behind, file_bytes)?,
    };
    let Some(next) = next else { return Ok(None) };
    let (next_base, next_epoch) = (next.base_offset, next.partition_leader_epoch);
    if base > end && next_base < header.next_offset() && next_base.since(end) >= count {
        return Ok(Some(format!("the batch at offset {base} reaches into the one at {next_base}")));
    }
    let is_of_before = next_epoch < epoch && last_epoch.is_some_and(|last| next_epoch >= last);
    Ok((is_of_before && next_base == header.next_offset())
        .then(|| format!("a batch of leader epoch {next_epoch} follows one of {epoch}")))
}

/// Returns the header at `position`, if its batch is whole and has the right checksum.
fn sound_header(
    segment: &Segment,
    position: u64,
    file_bytes: u64,
) -> Result<Option<BatchHeader>, NoBatch> {
    if position + HEADER_BYTES as u64 > file_bytes {
        return Ok(None);
    }
    let head = segment.bytes_at(position, HEADER_BYTES as u64).map_err(unreadable)?;
    let is_sound = |it: &BatchHeader| {
        position + it.size_bytes() as u64 <= file_bytes && segment.batch_at(position, it).is_ok()
    };
    Ok(BatchHeader::parse(&head).ok().filter(is_sound))
}

fn unreadable(error: ReadError) -> NoBatch {
    match error {
        ReadError::Io { path, source } => {
            NoBatch::Unreadable(StorageError::Io { action: "read", path, source })
        }
        ReadError::Corrupt { .. }
        | ReadError::Damaged { .. }
        | ReadError::OutOfRange { .. }
        | ReadError::Loading { .. }
        | ReadError::Remote(_)
        | ReadError::WouldBlock => NoBatch::Damaged(error.to_string()),
    }
}

/// True if the `left` bytes from a header that claims more have its checksum, or hold another whole
/// batch. Then this is not the end of an interrupted write.
fn has_corrupt_length(
    segment: &Segment,
    position: u64,
    left: u64,
    claimed: &BatchHeader,
) -> Result<bool, NoBatch> {
    let bytes = segment.bytes_at(position, left.min(MAX_SEARCHED_BYTES)).map_err(unreadable)?;
    if verify_crc(claimed, &bytes).is_ok() {
        return Ok(true);
    }
    let is_whole = |at: usize| {
        let mut rest = bytes.slice(at..);
        let follows = |batch: &Batch| {
            let distance = batch.header.base_offset.since(claimed.base_offset);
            (1..=i64::from(i32::MAX)).contains(&distance) && batch.verify_crc().is_ok()
        };
        Batch::split_from(&mut rest).is_ok_and(|batch| follows(&batch))
    };
    let last = bytes.len().saturating_sub(HEADER_BYTES);
    Ok((HEADER_BYTES..=last).any(|at| bytes[at + MAGIC_AT] == 2 && is_whole(at)))
}
