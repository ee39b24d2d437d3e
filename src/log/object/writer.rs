//! Makes an object from an [`UploadCandidate`], part by part. Each batch is verified on the way: the local copies are deleted
//! afterwards, so damage that went up could never be mended.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::ReadError;
use crate::known::applied::note_stored;
use crate::known::producers::Producers;
use crate::object::candidate::UploadCandidate;
use crate::object::footer::{
    ObjectChunkEntry, ObjectIndexEntry, encode_aborted, encode_index, encode_producers,
};
use crate::object::snapshot::ProducerSnapshot;
use crate::partition_log::Log;
use crate::segment::ReadMode;
use crate::segment::scan::misplaced;
use crate::stored::format::EpochEntry;
use ottla_record::{Batch, BatchSpan, batches};
use ottla_types::remote::RemoteSegmentId;
use ottla_types::{Offset, TimestampMs};

/// The most bytes in a chunk, unless one batch has more. Each costs a request when it is read back.
const CHUNK_BYTES: usize = 4 << 20;
/// Bytes that are read from the segment at once.
const WINDOW_BYTES: u64 = 1 << 20;

/// What the cluster, and the next object, need to know of a finished one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrittenObject {
    pub footer_bytes: u32,
    pub footer_crc: u32,
    /// The producers at its end.
    pub producers: ProducerSnapshot,
}

/// The section of the object that comes next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Batches,
    Producers,
    /// The aborted transactions of the chunk with this index.
    Aborted(usize),
    Index,
    Done,
}

/// An object that is being made. It holds one part, the index, and the producers.
#[derive(Debug)]
pub struct ObjectWriter {
    log: Arc<Log>,
    candidate: UploadCandidate,
    chunk_bytes: usize,
    /// True if the page cache did not have the segment. It then does not keep it either.
    is_cold: bool,
    stage: Stage,
    /// The size of the batches so far, and the offset behind them.
    data_bytes: u64,
    next_offset: Offset,
    /// Bytes of the object that no part has had yet.
    pending: Vec<u8>,
    producers: Producers,
    index: ObjectIndexEntry,
    written: WrittenObject,
}

impl ObjectWriter {
    /// `before` has the producers at the candidate's first offset, from the previous object. Without it they are derived from
    /// the local log. Blocks.
    pub fn new(
        log: Arc<Log>,
        candidate: UploadCandidate,
        id: RemoteSegmentId,
        before: Option<ProducerSnapshot>,
    ) -> Result<Self, ReadError> {
        candidate.check_unchanged(&log)?;
        log.check_undamaged(candidate.from..candidate.offsets.end)?;
        let middle = candidate.position + candidate.data_bytes / 2;
        let is_cold = candidate.segment.bytes_in(ReadMode::Cached, middle, 1).is_err();
        let mut producers = match before {
            Some(before) => Producers::from_parts(before.states, before.forgotten),
            None => producers_before(&log, candidate.offsets.start)?,
        };
        if let Some(mirrored) = log.mirrored() {
            producers.set_mirrored(mirrored);
        }
        let epochs = candidate.epochs.iter();
        let epochs = epochs.map(|(epoch, at)| EpochEntry { epoch: epoch.0, start_offset: at.0 });
        let index = ObjectIndexEntry {
            topic_id: log.topic_id.0,
            partition: log.topic_partition.partition.0,
            segment_id: id.0,
            start_offset: candidate.offsets.start.0,
            epochs: epochs.collect(),
            ..ObjectIndexEntry::default()
        };
        let no_producers = ProducerSnapshot::default();
        Ok(Self {
            next_offset: candidate.offsets.start,
            log,
            candidate,
            chunk_bytes: CHUNK_BYTES,
            is_cold,
            stage: Stage::Batches,
            data_bytes: 0,
            pending: Vec::new(),
            producers,
            index,
            written: WrittenObject { footer_bytes: 0, footer_crc: 0, producers: no_producers },
        })
    }

    #[cfg(any(test, feature = "testing"))]
    pub(crate) fn with_chunk_bytes(self, chunk_bytes: usize) -> Self {
        Self { chunk_bytes, ..self }
    }

    /// Returns the next `part_bytes` of the object; fewer only in the last part, and none after it. Damage is reported for
    /// mending. After an error the object must be given up. Blocks.
    pub fn next_part(&mut self, part_bytes: usize) -> Result<Option<Bytes>, ReadError> {
        let filled = self.fill(part_bytes);
        if self.is_cold {
            self.candidate.segment.forget_cached();
        }
        if filled.is_err() {
            // A cut in progress looks like damage. It has ended once this lock is free.
            drop(self.log.trimming.lock());
        }
        self.candidate.check_unchanged(&self.log)?;
        filled.inspect_err(|error| self.log.note_corrupt(self.next_offset, error))?;
        let rest = self.pending.split_off(part_bytes.min(self.pending.len()));
        let part = std::mem::replace(&mut self.pending, rest);
        Ok((!part.is_empty()).then(|| part.into()))
    }

    /// Ends the work, once [`ObjectWriter::next_part`] has returned none.
    pub fn finish(self) -> WrittenObject {
        debug_assert_eq!(self.stage, Stage::Done);
        self.written
    }

    fn fill(&mut self, part_bytes: usize) -> Result<(), ReadError> {
        let left = self.candidate.data_bytes - self.data_bytes;
        self.pending.reserve_exact((left.min(part_bytes as u64) + left.min(WINDOW_BYTES)) as usize);
        while self.pending.len() < part_bytes {
            self.stage = match self.stage {
                Stage::Batches if self.data_bytes == self.candidate.data_bytes => Stage::Producers,
                Stage::Batches => self.copy_batches().map(|()| Stage::Batches)?,
                Stage::Producers => self.write_producers().map(|()| Stage::Aborted(0))?,
                Stage::Aborted(chunk) if chunk == self.index.chunks.len() => Stage::Index,
                Stage::Aborted(at) => self.write_aborted(at).map(|()| Stage::Aborted(at + 1))?,
                Stage::Index => self.write_index().map(|()| Stage::Done)?,
                Stage::Done => break,
            };
        }
        Ok(())
    }

    /// Copies the whole batches of the next window; at least one.
    fn copy_batches(&mut self) -> Result<(), ReadError> {
        let segment = Arc::clone(&self.candidate.segment);
        let position = self.candidate.position + self.data_bytes;
        let left = self.candidate.data_bytes - self.data_bytes;
        let mut window = segment.bytes_at(position, left.min(WINDOW_BYTES))?;
        let first_bytes = BatchSpan::parse(&window).map_or(0, |first| first.size_bytes as u64);
        if first_bytes > window.len() as u64 && first_bytes <= left {
            window = segment.bytes_at(position, first_bytes)?;
        }
        let now = self.log.shared.clock.wall();
        for (index, batch) in batches(&window).enumerate() {
            let at = self.candidate.position + self.data_bytes;
            let batch = match batch {
                Ok(batch) => batch,
                Err(error) if index == 0 => return Err(segment.corrupt(at, error.to_string())),
                // The next window begins with it.
                Err(_) => break,
            };
            if let Some(reason) = self.damage_of(&batch) {
                return Err(segment.corrupt(at, reason));
            }
            self.take(&batch, now);
        }
        Ok(())
    }

    fn damage_of(&self, batch: &Batch) -> Option<String> {
        let (span, epochs) = (batch.header.span(), &self.candidate.epochs);
        if let Some(reason) = misplaced(&self.candidate.segment, &span, self.next_offset) {
            return Some(reason);
        }
        let after = epochs.partition_point(|(_, start)| *start <= span.base_offset);
        let epoch = span.partition_leader_epoch;
        if let Some((expected, _)) = epochs[..after].last().filter(|it| it.0 != epoch) {
            return Some(format!("it bears leader epoch {epoch}, written in {expected}"));
        }
        batch.verify_crc().err().map(|error| error.to_string())
    }

    fn take(&mut self, batch: &Batch, now: TimestampMs) {
        let Batch { header, bytes } = batch;
        let fits = |last: &mut ObjectChunkEntry| {
            last.size_bytes as usize + bytes.len() <= self.chunk_bytes
        };
        let mut chunk = self.index.chunks.pop_if(fits).unwrap_or_else(|| ObjectChunkEntry {
            max_timestamp: header.max_timestamp.0,
            ..ObjectChunkEntry::default()
        });
        chunk.next_offset = header.next_offset().0;
        chunk.max_timestamp = chunk.max_timestamp.max(header.max_timestamp.0);
        chunk.size_bytes += bytes.len() as u32;
        chunk.crc = crc32c::crc32c_append(chunk.crc, bytes);
        self.index.chunks.push(chunk);
        note_stored(&mut self.producers, header, bytes, now);
        self.pending.extend_from_slice(bytes);
        self.data_bytes += bytes.len() as u64;
        self.next_offset = header.next_offset();
    }

    fn write_producers(&mut self) -> Result<(), ReadError> {
        let end = self.candidate.offsets.end;
        if let Some(last) = self.index.chunks.last_mut() {
            last.next_offset = end.0;
        }
        self.producers.pass_mirrored(end);
        let (mut states, forgotten) = (self.producers.states().clone(), self.producers.forgotten());
        // Records may bear old timestamps. The log knows when it really saw their producers.
        let writer = self.log.writer.lock();
        for (id, state) in &mut states {
            let last_seen = writer.producers.get(*id).map(|known| known.last_seen);
            state.last_seen = last_seen.unwrap_or(state.last_seen);
        }
        drop(writer);
        let mut kept = Producers::from_parts(states, forgotten);
        if let Some(mirrored) = self.producers.mirrored() {
            kept.set_mirrored(mirrored);
        }
        self.producers = Producers::default();
        if let Some(now) = self.log.shared.clock.expiry_time() {
            kept.expire(now, self.log.config().producer_id_expiration);
        }
        self.written.producers =
            ProducerSnapshot { states: kept.states().clone(), forgotten: kept.forgotten() };
        (self.index.producers_bytes, self.index.producers_crc) =
            self.write_section(&encode_producers(&self.written.producers))?;
        Ok(())
    }

    fn write_aborted(&mut self, chunk: usize) -> Result<(), ReadError> {
        let chunks = &self.index.chunks;
        let from = chunks[..chunk].last().map_or(self.candidate.from, |it| Offset(it.next_offset));
        let to = Offset(chunks[chunk].next_offset);
        let aborted = self.log.aborted_transactions(ReadMode::Blocking, from, to)?;
        let section = self.write_section(&encode_aborted(&aborted))?;
        let chunk = &mut self.index.chunks[chunk];
        (chunk.aborted_bytes, chunk.aborted_crc) = section;
        Ok(())
    }

    fn write_index(&mut self) -> Result<(), ReadError> {
        let (bytes, crc) = encode_index(&self.index);
        self.written.footer_crc = crc;
        self.write_section(&bytes).map(drop)
    }

    /// Adds a section to the footer. Returns its size and its checksum.
    fn write_section(&mut self, bytes: &[u8]) -> Result<(u32, u32), ReadError> {
        let footer_bytes = u64::from(self.written.footer_bytes) + bytes.len() as u64;
        self.written.footer_bytes = u32::try_from(footer_bytes).map_err(|_| {
            let (name, first) = (&self.log.topic_partition, self.candidate.from);
            ReadError::Remote(format!(
                "The segment of {name} with offset {first} has more than 4 GiB of producers and aborted transactions."
            ))
        })?;
        self.pending.extend_from_slice(bytes);
        Ok((bytes.len() as u32, crc32c::crc32c(bytes)))
    }
}

impl Log {
    /// Returns `before` with the batches applied that `chunk`, which has been checked, has in `offsets`.
    pub fn producers_after(
        &self,
        before: ProducerSnapshot,
        chunk: &Bytes,
        offsets: &Range<Offset>,
    ) -> ProducerSnapshot {
        before.after(chunk, offsets, self.mirrored(), self.shared.clock.wall())
    }

    /// The producers at `offset`, below the local start, as far as this log remembers them. None has an open
    /// transaction. Blocks.
    pub fn remembered_producers(&self, offset: Offset) -> ProducerSnapshot {
        let producers = self.producers_at_remote(&self.writer.lock().producers, offset);
        ProducerSnapshot { states: producers.states().clone(), forgotten: producers.forgotten() }
    }
}

/// Derives the producers at `start` from the local batches before it. The log's own state stands in for producers that have
/// written nothing since.
fn producers_before(log: &Log, start: Offset) -> Result<Producers, ReadError> {
    let (files, mut read) = (log.files(), Producers::default());
    if let Some(mirrored) = log.mirrored() {
        read.set_mirrored(mirrored);
    }
    if log.first_base_offset() > Offset::ZERO {
        read.set_incomplete();
    }
    // These records are in the store already, or deleted. Their damage holds no others back.
    if !files.read_producers(Offset::ZERO..start, &mut read)? {
        // A hidden marker must not leave its transaction open. All that began here are decided.
        read.set_open_transactions(&BTreeMap::new(), files.now);
    }
    files.add_earlier_producers(&mut read);
    let (mut states, mut forgotten) = (read.states().clone(), read.forgotten());
    let writer = log.writer.lock();
    for (id, state) in writer.producers.states() {
        if state.batches.back().is_some_and(|last| last.last_offset < start) {
            states.entry(*id).or_insert_with(|| state.clone());
        }
    }
    forgotten.highest = writer.producers.forgotten().highest;
    forgotten.incomplete |= writer.producers.forgotten().incomplete;
    Ok(Producers::from_parts(states, forgotten))
}
