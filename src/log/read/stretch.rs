//! Batches whose headers were checked like those of a read, but that are not held. They are read when there is room for them.
//!
//! Their checksums are verified on the very bytes that are sent, so they are read only once. A wrong one fails the response
//! before it is whole, which closes the connection. The client asks again, and is then told of the damage.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::SemaphorePermit;

use crate::error::ReadError;
use crate::partition_log::{DirectoryShared, Log};
use crate::read::{FirstBatch, Walk};
use crate::segment::{MAX_CACHED_READ_BYTES, ReadMode, Segment};
use ottla_record::{BatchSpan, HEADER_BYTES, RunningCrc};
use ottla_storage::offload_bulk;
use ottla_types::{Offset, Source, Unread};

/// Bytes that are read at once where batches are small.
const WINDOW_BYTES: usize = 32 << 10;

/// The most that is read from the page cache for a directory's responses before other tasks run.
const YIELD_AFTER_BYTES: u64 = 4 << 20;

/// Batches that lie one after the other in a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stretch {
    pub records: Unread,
    /// The offset at which to continue reading.
    pub next_offset: Offset,
}

/// The place of a stretch. Its file stays readable for a while when retention or compaction remove the segment.
#[derive(Debug)]
struct InSegment {
    segment: Arc<Segment>,
    position: u64,
    length: usize,
    /// The checksums of what was read so far.
    crc: Mutex<RunningCrc>,
    /// How often the segment was cut before.
    cuts: u64,
    shared: Arc<DirectoryShared>,
}

impl Log {
    /// Finds what [`Log::read_in`] would return. Only a read reports damage, so a caller that gets an error reads.
    pub fn find(
        &self,
        mode: ReadMode,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<Option<Stretch>, ReadError> {
        loop {
            let cuts = self.cuts();
            let found = self.find_published(mode, from, limit, max_bytes, at_least_one, cuts);
            // What was withdrawn meanwhile may have been overwritten.
            if self.cuts() == cuts {
                return found;
            }
        }
    }

    fn find_published(
        &self,
        mode: ReadMode,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
        at_least_one: bool,
        cuts: u64,
    ) -> Result<Option<Stretch>, ReadError> {
        let log_end = self.log_end_offset();
        self.check_range(from, log_end)?;
        let limit = self.undamaged_limit(from, limit.min(log_end))?;
        if from >= limit || (max_bytes == 0 && !at_least_one) {
            return Ok(None);
        }
        let find = |first| self.find_at(mode, from, first, max_bytes, at_least_one, cuts);
        let found = self.at_first_batch(mode, from..limit, cuts, find)?;
        Ok(found.inspect(|found| self.note_read(from..found.next_offset)))
    }

    fn find_at(
        &self,
        mode: ReadMode,
        from: Offset,
        FirstBatch { segment, first, limit }: FirstBatch,
        max_bytes: usize,
        at_least_one: bool,
        cuts: u64,
    ) -> Result<Option<Stretch>, ReadError> {
        let (segment_cuts, position) = (segment.cuts(), first.position);
        let max_bytes = max_bytes.max(if at_least_one { first.header.size_bytes() } else { 0 });
        let available = segment.size_bytes().saturating_sub(position);
        if mode == ReadMode::Cached && available.min(max_bytes as u64) > MAX_CACHED_READ_BYTES {
            return Err(ReadError::WouldBlock);
        }
        let mut walk = Walk {
            log: self,
            segment: &segment,
            floor: first.header.base_offset,
            epoch_span: None,
            defers_checksums: !segment.is_suspect(),
        };
        let length = walk.pass_over(mode, position, limit, max_bytes)?;
        if length == 0 {
            return Ok(None);
        }
        let (next_offset, end) = (walk.floor, position + length as u64);
        segment.note_read_end(from, next_offset, end, cuts);
        let shared = Arc::clone(&self.shared);
        let crc = Mutex::default();
        let source = InSegment { segment, position, length, crc, cuts: segment_cuts, shared };
        Ok(Some(Stretch { records: Unread::new(self.lease(source), length), next_offset }))
    }

    fn lease(&self, source: InSegment) -> Arc<dyn Source> {
        // The cache of remote records takes its chunks back by itself.
        if !source.segment.path().starts_with(&self.path) {
            return Arc::new(source);
        }
        let (log, segment) = (self.me.clone(), Arc::downgrade(&source.segment));
        let delay = self.config.load().file_delete_delay;
        self.shared.leases.grant(Arc::new(source), log, segment, delay)
    }
}

impl Walk<'_> {
    /// Passes over the sound batches from `position` on, and returns their size. Reads little more than the headers of
    /// those whose checksums need no check.
    fn pass_over(
        &mut self,
        mode: ReadMode,
        position: u64,
        limit: Offset,
        max_bytes: usize,
    ) -> Result<usize, ReadError> {
        let (segment, size_bytes) = (self.segment, self.segment.size_bytes());
        let read = |at: u64, length: usize| {
            segment.bytes_in(mode, at, size_bytes.saturating_sub(at).min(length as u64))
        };
        let (mut length, mut window) = (0, read(position, HEADER_BYTES)?);
        let mut found = BatchSpan::parse(&window);
        let wrong = loop {
            let span = match found {
                Ok(span) => span,
                Err(error) => break Some(error.to_string()),
            };
            let at = position + length as u64;
            let end = at + span.size_bytes as u64;
            if length + span.size_bytes > max_bytes || span.last_offset() >= limit {
                break None;
            }
            if end > size_bytes {
                break Some(format!("the batch ends at {end}, the segment at {size_bytes}"));
            }
            let mut behind = window.slice(span.size_bytes.min(window.len())..);
            if behind.len() < HEADER_BYTES && end < size_bytes {
                let is_large = span.size_bytes > WINDOW_BYTES / 8;
                behind = read(end, if is_large { HEADER_BYTES } else { WINDOW_BYTES })?;
            }
            let next = (end < size_bytes).then(|| BatchSpan::parse(&behind));
            let bytes = match window.len() >= span.size_bytes {
                true => window.slice(..span.size_bytes),
                false if self.needs_checksum(at, &span, next.as_ref()) => {
                    read(at, span.size_bytes)?
                }
                false => Bytes::new(),
            };
            if let Some(wrong) = self.is_damaged(at, &span, &bytes, next.as_ref()) {
                break Some(wrong);
            }
            length += span.size_bytes;
            self.floor = span.next_offset();
            let Some(next) = next else { break None };
            (found, window) = (next, behind);
        };
        match wrong {
            Some(wrong) if length == 0 => Err(segment.corrupt(position, wrong)),
            Some(_) | None => Ok(length),
        }
    }
}

impl Source for InSegment {
    fn read(self: Arc<Self>, at: usize, length: usize) -> BoxFuture<'static, io::Result<Bytes>> {
        let reading = async move {
            let cached = {
                let _turn = self.take_turn(length).await;
                self.read_in(ReadMode::Cached, at, length)
            };
            let read = match cached {
                Err(ReadError::WouldBlock) => {
                    let source = Arc::clone(&self);
                    let job = move || source.read_in(ReadMode::Blocking, at, length);
                    offload_bulk(&*self.shared.offload, job).await.map_err(io::Error::other)?
                }
                read => read,
            };
            if self.segment.cuts() != self.cuts {
                let path = self.segment.path().display();
                return Err(io::Error::other(format!(
                    "{path} was truncated while it was being sent"
                )));
            }
            read.map_err(io::Error::other)
        };
        reading.boxed()
    }
}

impl InSegment {
    /// Lets other tasks run between pieces. They find only a few pieces ahead of them, however many consumers catch up. A
    /// yield wakes another worker, which costs more than a piece: so it is rare while nobody else waits for a turn.
    async fn take_turn(&self, length: usize) -> Option<SemaphorePermit<'_>> {
        let DirectoryShared { streaming, streamed_bytes, .. } = &*self.shared;
        let before = streamed_bytes.fetch_add(length as u64, Ordering::Relaxed);
        let is_due = before % YIELD_AFTER_BYTES + length as u64 >= YIELD_AFTER_BYTES;
        if !is_due && streaming.available_permits() > 0 {
            return None;
        }
        let turn = streaming.acquire().await.ok();
        tokio::task::yield_now().await;
        turn
    }

    fn read_in(&self, mode: ReadMode, at: usize, length: usize) -> Result<Bytes, ReadError> {
        let (segment, position) = (&self.segment, self.position + at as u64);
        let piece = segment.bytes_in(mode, position, length as u64)?;
        let mut crc = self.crc.lock();
        if at == 0 {
            *crc = RunningCrc::default();
        }
        let is_trusted = segment.is_verified(position, position + length as u64);
        let mut verified = crc.pass(&piece, is_trusted);
        if at + length == self.length {
            verified = verified.and_then(|()| crc.end());
        }
        verified.map(|()| piece).map_err(|error| {
            segment.set_suspect();
            segment.corrupt(position, error.to_string())
        })
    }
}
