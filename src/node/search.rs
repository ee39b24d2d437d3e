//! Searches logs for records, in slices. The client asks for one slice after another, so a search
//! ends when nobody waits for it any more. A slice is done in short strokes with rests between
//! them, so that producers and consumers hardly wait for a core meanwhile.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Mutex;

use ottla_log::{Log, ReadError};
use ottla_record::{Batch, Batches, Record, RecordError, Search, TimestampType, batches};
use ottla_storage::{Offload, offload};
use ottla_types::{Clock, ErrorCode, Monotonic, Offset, TimestampMs};

/// The bytes read at a time. That takes well below a millisecond if they are cached.
const READ_BYTES: usize = 1 << 20;
/// The approximate duration of one slice, with its rests.
const SLICE: Duration = Duration::from_millis(40);
/// The approximate duration of a stroke, which is a search without a rest.
const STROKE: Duration = Duration::from_millis(1);
/// The rest after a stroke, as a multiple of the stroke's duration: searches use at most a fourth
/// of one core.
const REST: u32 = 3;
/// No rest is longer, even after a stroke that waited for a slow disk.
const REST_MAX: Duration = Duration::from_secs(1);
/// The most that may be found in one slice: matches wait in memory until they are sent.
const MAX_FOUND_BYTES: usize = 8 << 20;

/// The result of one slice.
#[derive(Debug, Default)]
pub struct Found {
    /// The matches, each with the type of its timestamp.
    pub records: Vec<(Record, TimestampType)>,
    /// The start of the next slice.
    pub next_offset: Offset,
    /// The bytes that were searched, as they are stored.
    pub scanned_bytes: usize,
    /// The number of records that were searched.
    pub scanned_records: usize,
    /// The least and the greatest timestamp in the headers of the batches that were searched.
    pub timestamps: Option<(TimestampMs, TimestampMs)>,
}

/// The reason why a slice failed.
#[derive(Debug, thiserror::Error)]
pub enum SearchFailure {
    /// The log cannot be read.
    #[error(transparent)]
    Unreadable(#[from] ReadError),
    /// A batch cannot be decoded.
    #[error("a batch cannot be read: {0}")]
    Batch(#[from] RecordError),
    /// The broker is stopping, or the search failed unexpectedly.
    #[error("{0}")]
    Ended(String),
}

impl SearchFailure {
    /// Returns the error code for the wire.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            SearchFailure::Unreadable(error) => error.error_code(),
            SearchFailure::Batch(_) => ErrorCode::CorruptMessage,
            SearchFailure::Ended(_) => ErrorCode::UnknownServerError,
        }
    }
}

/// The bounds of a slice.
#[derive(Debug, Clone, Copy)]
pub struct SliceSpec {
    /// The first offset to search.
    pub from: Offset,
    /// The offset to stop before, at the latest.
    pub to: Offset,
    /// One past the last committed record. The search goes no further.
    pub high_watermark: Offset,
    /// The most records to find.
    pub max_records: usize,
}

/// All searches of a broker. They take turns, one stroke each.
pub struct Searches {
    offload: Arc<dyn Offload>,
    clock: Arc<dyn Clock>,
    rested: Mutex<Monotonic>,
}

impl Searches {
    /// Starts without searches.
    pub fn new(offload: Arc<dyn Offload>, clock: Arc<dyn Clock>) -> Searches {
        let rested = Mutex::new(clock.monotonic());
        Searches { offload, clock, rested }
    }

    /// Where searches read logs.
    pub fn offload(&self) -> Arc<dyn Offload> {
        Arc::clone(&self.offload)
    }

    /// Searches a slice of `log`. It ends early at records that are on their way from remote storage, and fails with
    /// [`ReadError::Loading`] if it begins with them.
    ///
    /// # Errors
    /// See [`SearchFailure`].
    pub async fn slice(
        &self,
        log: Arc<Log>,
        search: Search,
        spec: SliceSpec,
    ) -> Result<Found, SearchFailure> {
        let end = self.clock.monotonic().plus(SLICE);
        let mut scan = Scan::new(log, search, spec);
        loop {
            scan = self.stroke(scan).await?;
            if scan.is_over() || self.clock.monotonic() >= end {
                return Ok(scan.into_found());
            }
        }
    }

    /// Continues `scan` for one stroke, once it is its turn.
    async fn stroke(&self, mut scan: Scan) -> Result<Scan, SearchFailure> {
        let mut rested = self.rested.lock().await;
        tokio::time::sleep(rested.since(self.clock.monotonic())).await;
        let clock = Arc::clone(&self.clock);
        let job = move || {
            // Starts here, so that waiting for a thread does not count.
            let begun = clock.monotonic();
            let went_on = scan.go_on(|| clock.monotonic().since(begun) >= STROKE);
            (clock.monotonic().since(begun), went_on.map(|()| scan))
        };
        let done = offload(&*self.offload, job).await;
        let (took, scan) = done.map_err(|error| SearchFailure::Ended(error.to_string()))?;
        *rested = self.clock.monotonic().plus((took * REST).min(REST_MAX));
        scan
    }
}

/// A slice that is being searched.
pub struct Scan {
    log: Arc<Log>,
    search: Search,
    spec: SliceSpec,
    found: Found,
    found_bytes: usize,
    /// The batches that were read and not searched yet.
    unread: Batches,
    /// The end of what was read.
    read_to: Offset,
    is_over: bool,
}

impl Scan {
    /// Prepares the search of a slice.
    pub fn new(log: Arc<Log>, search: Search, spec: SliceSpec) -> Scan {
        let found = Found { next_offset: spec.from, ..Found::default() };
        Scan {
            log,
            search,
            spec,
            found,
            found_bytes: 0,
            unread: batches(&Bytes::new()),
            read_to: spec.from,
            is_over: spec.from >= spec.to,
        }
    }

    /// Returns the matches so far.
    pub fn into_found(self) -> Found {
        self.found
    }

    /// True if the slice is searched as far as it can be now, or enough was found.
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// Searches on until `is_enough`, at least one batch.
    ///
    /// # Errors
    /// See [`SearchFailure`].
    pub fn go_on(&mut self, is_enough: impl Fn() -> bool) -> Result<(), SearchFailure> {
        while !self.is_over {
            let Some(batch) = self.unread.next() else {
                self.read()?;
                continue;
            };
            let has_room = self.look_through(&batch?)?;
            self.is_over = !has_room || self.found.next_offset >= self.spec.to;
            if is_enough() {
                break;
            }
        }
        Ok(())
    }

    /// Reads the next batches, once all that were read are searched.
    fn read(&mut self) -> Result<(), SearchFailure> {
        self.found.next_offset = self.read_to;
        self.is_over = self.read_to >= self.spec.to;
        if !self.is_over {
            let bound = self.spec.high_watermark;
            let slice = match self.log.read(self.read_to, bound, READ_BYTES, true) {
                Err(ReadError::Loading { .. }) if self.read_to > self.spec.from => {
                    self.is_over = true;
                    return Ok(());
                }
                slice => slice?,
            };
            self.is_over = slice.records.is_empty();
            self.unread = batches(&slice.records);
            self.read_to = slice.next_offset;
        }
        Ok(())
    }

    /// Searches a batch. Returns false if there was no room for all of its matches.
    fn look_through(&mut self, batch: &Batch) -> Result<bool, RecordError> {
        let stamps = batch.header.timestamp_type();
        if !batch.header.is_control() {
            let (max, base) = (batch.header.max_timestamp, batch.header.base_timestamp);
            let min = if stamps == TimestampType::CreateTime { base.min(max) } else { max };
            let (least, greatest) = self.found.timestamps.unwrap_or((min, max));
            self.found.timestamps = Some((least.min(min), greatest.max(max)));
        }
        for record in self.search.find(batch)? {
            // The first batch may begin before the slice, and the last one end after it.
            if record.offset < self.spec.from || record.offset >= self.spec.to {
                continue;
            }
            let is_full = self.found.records.len() >= self.spec.max_records;
            if is_full || self.found_bytes >= MAX_FOUND_BYTES {
                self.found.next_offset = record.offset;
                return Ok(false);
            }
            self.found_bytes += size_bytes(&record);
            self.found.records.push((record, stamps));
        }
        self.found.next_offset = batch.header.next_offset();
        self.found.scanned_bytes += batch.bytes.len();
        self.found.scanned_records += usize::try_from(batch.header.record_count).unwrap_or(0);
        Ok(true)
    }
}

fn size_bytes(record: &Record) -> usize {
    let length = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter().map(|header| header.key.len() + length(&header.value));
    length(&record.key) + length(&record.value) + headers.sum::<usize>()
}
