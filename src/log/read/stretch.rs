//! Batches that were checked like those of a read, but are not held. They are read again when there is room for them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::log::partition_log::Log;
use crate::log::read::{Place, Walk};
use crate::log::segment::Segment;
use crate::record::{BatchSpan, HEADER_BYTES};
use crate::storage::offload;
use crate::types::{Offset, Source, Unread};

/// The most that is held at once while batches are checked.
const CHECKED_AT_ONCE: usize = 256 << 10;

/// Bytes that are read at once where batches are small.
const WINDOW_BYTES: usize = 32 << 10;

/// Batches that lie one after the other in a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stretch {
    pub records: Unread,
    /// The offset at which to continue reading.
    pub next_offset: Offset,
}

/// The place of a stretch.
#[derive(Debug)]
struct InLog {
    log: Arc<Log>,
    place: Place,
    /// How often the log was cut before.
    cuts: u64,
}

impl Log {
    /// Finds what a read with these limits would return, from `from` on, without the first batch if that is too large.
    /// Batches without records at the beginning are skipped if others follow. Returns none if there is nothing, and where
    /// a read would fail.
    pub fn find(&self, from: Offset, limit: Offset, max_bytes: usize) -> Option<Stretch> {
        let cuts = self.cuts.load(Ordering::Acquire);
        // The checksums of what this process wrote are not looked at again, so known damage has to be left out.
        let limit = self.undamaged_limit(from, limit.min(self.log_end_offset())).ok()?;
        let (mut begin, mut length, mut next_offset) = (None::<Place>, 0, from);
        while next_offset < limit && length < max_bytes {
            let room_bytes = max_bytes - length;
            if let Some(Place { segment, position }) = &begin {
                let at = position + length as u64;
                let (passed, next) = self.pass_over(segment, at, next_offset, limit, room_bytes);
                if passed > 0 {
                    length += passed;
                    next_offset = next;
                    continue;
                }
            }
            let most = if begin.is_none() { 1 } else { CHECKED_AT_ONCE.min(room_bytes) };
            let Ok((slice, Some(place))) =
                self.read_published(next_offset, limit, most, true, cuts)
            else {
                break;
            };
            let follows = begin.as_ref().is_none_or(|begin| {
                Arc::ptr_eq(&begin.segment, &place.segment)
                    && begin.position_at(length) == place.position
            });
            if slice.records.is_empty() || slice.records.len() > room_bytes || !follows {
                break;
            }
            if begin.is_some() || !slice.has_no_record() {
                length += slice.records.len();
                begin.get_or_insert(place);
            }
            next_offset = slice.next_offset;
        }
        let place = begin?;
        place.segment.note_read_end(from, next_offset, place.position_at(length), cuts);
        let source = InLog { log: self.me.upgrade()?, place, cuts };
        // What was withdrawn meanwhile may have been overwritten.
        let is_cut = self.cuts.load(Ordering::Acquire) != cuts;
        let records = Unread::new(Arc::new(source), length);
        (!is_cut).then_some(Stretch { records, next_offset })
    }

    /// Passes over the batches from `position` on whose checksums need no check, and reads little more than their
    /// headers. Returns their size, and the offset after them.
    fn pass_over(
        &self,
        segment: &Segment,
        position: u64,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
    ) -> (usize, Offset) {
        let mut walk = Walk { log: self, segment, floor: from, reign: None };
        let (mut length, mut window) = (0, Bytes::new());
        let mut is_large = true;
        loop {
            let at = position + length as u64;
            if window.len() < HEADER_BYTES {
                let wanted = if is_large { HEADER_BYTES } else { WINDOW_BYTES };
                let left = segment.size_bytes().saturating_sub(at);
                let Ok(bytes) = segment.bytes_at(at, left.min(wanted as u64)) else { break };
                window = bytes;
            }
            let Ok(span) = BatchSpan::parse(&window) else { break };
            let end = at + span.size_bytes as u64;
            if length + span.size_bytes > max_bytes
                || span.last_offset() >= limit
                || end > segment.size_bytes()
                || !segment.is_verified(at, end)
                || walk.is_damaged(at, &span, &[], None).is_some()
            {
                break;
            }
            length += span.size_bytes;
            walk.floor = span.next_offset();
            window = window.slice(span.size_bytes.min(window.len())..);
            is_large = span.size_bytes > WINDOW_BYTES / 8;
        }
        (length, walk.floor)
    }
}

impl Source for InLog {
    fn read(self: Arc<Self>, at: usize, length: usize) -> BoxFuture<'static, io::Result<Bytes>> {
        let shared = Arc::clone(&self.log.shared);
        let reading = async move {
            offload(&*shared.offload, move || self.read_now(at, length))
                .await
                .unwrap_or_else(|error| Err(io::Error::other(error)))
        };
        reading.boxed()
    }
}

impl InLog {
    fn read_now(&self, at: usize, length: usize) -> io::Result<Bytes> {
        let position = self.place.position_at(at);
        let bytes = self.place.segment.bytes_at(position, length as u64);
        let bytes = bytes.map_err(io::Error::other)?;
        if self.log.cuts.load(Ordering::Acquire) != self.cuts {
            let log = &self.log.topic_partition;
            return Err(io::Error::other(format!("{log} was truncated while it was being sent")));
        }
        Ok(bytes)
    }
}
