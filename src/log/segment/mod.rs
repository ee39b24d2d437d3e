//! One segment: a file of record batches, byte for byte as Kafka writes them, named after the
//! offset of its first record. Readers see what is published and take no lock of the log.
//!
//! - `scan`: iterates over the headers of its batches
//! - `marks_file`: keeps most index marks of the active segment out of the catalog

pub(crate) mod marks_file;
pub(crate) mod scan;

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::error::{ReadError, StorageError};
use crate::known::index::{FiledMarks, SegmentIndex};
use crate::known::read_ends::ReadEnds;
use ottla_record::{Batch, BatchHeader};
use ottla_storage::{Disk, DiskFile, open_unshared};
use ottla_types::{Offset, TimestampMs};

/// Bytes that are read and written at once when a segment's end is rewritten.
const REWRITTEN_AT_A_TIME: u64 = 1 << 20;

/// The most that one read copies on an async worker. A fetch with Kafka's default limits is below it.
pub(crate) const MAX_CACHED_READ_BYTES: u64 = 2 << 20;

/// Where the system cannot tell what its page cache has, it is taken to have so much of the end of an active segment.
const TAIL_BYTES: u64 = 8 << 20;

/// Tells if a read may wait for the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadMode {
    /// For the async workers: the read fails with [`ReadError::WouldBlock`] instead.
    Cached,
    /// For the threads of an offload.
    Blocking,
}

/// The ending of a segment's file name.
pub const LOG_SUFFIX: &str = ".log";
/// The ending that is added to the name of a file that will be removed.
pub const DELETED_SUFFIX: &str = ".deleted";
/// The ending that is added to the name of a file that is being written to replace segments.
pub const CLEANED_SUFFIX: &str = ".cleaned";
/// The ending of a linked segment's copy while that is written. Recovery removes it, as it ends like that.
const COPY_SUFFIX: &str = ".copy.cleaned";
/// The ending that is added to the name of a file that is about to replace segments.
pub const SWAP_SUFFIX: &str = ".swap";

/// The ending that is added to the name of a file that does not belong to the log, or no longer
/// can. It stays until somebody removes it.
pub const DAMAGED_SUFFIX: &str = ".damaged";

/// Returns the name of the segment that begins at `base_offset`.
pub fn file_name(base_offset: Offset) -> String {
    format!("{:020}{LOG_SUFFIX}", base_offset.0)
}

/// Parses the base offset from a file name; `None` if it is not a segment's name.
pub fn base_offset_of(name: &str) -> Option<Offset> {
    let digits = name.strip_suffix(LOG_SUFFIX)?;
    let all_digits = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
    if all_digits { digits.parse().ok().map(Offset) } else { None }
}

/// A snapshot of a segment.
#[derive(Debug, Clone)]
pub struct SegmentPoint {
    pub segment: Arc<Segment>,
    /// The published bytes.
    pub size_bytes: u64,
    /// The offset after the last record.
    pub next_offset: Offset,
    /// The largest timestamp of the first batch; [`TimestampMs::NONE`] if the segment was empty.
    pub first_timestamp: TimestampMs,
    pub max_timestamp: TimestampMs,
    /// Position of the first batch with that timestamp.
    pub max_timestamp_position: u64,
}

/// One segment of a log.
#[derive(Debug)]
pub struct Segment {
    base_offset: Offset,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    /// Published bytes. Any bytes beyond them are not part of the log.
    size_bytes: AtomicU64,
    /// The offset after the last published record.
    next_offset: AtomicI64,
    /// Bytes that are known to be on the device.
    synced_bytes: AtomicU64,
    /// Bytes that a checkpoint has left for later. The kernel may have written them back and evicted them.
    waiting_bytes: AtomicU64,
    /// Number of times that the segment was cut. Held while a cut moves `synced_bytes`: a sync that
    /// was under way during a cut says nothing about bytes written behind the cut.
    cuts: Mutex<u64>,
    /// From this position on, this process wrote the bytes, or checked them when it opened the log.
    own_from: AtomicU64,
    /// True once a batch had a wrong checksum while it was being sent.
    is_suspect: AtomicBool,
    /// The largest timestamp of the first batch; it gives the segment's age.
    first_timestamp: AtomicI64,
    /// Time since which nothing was written, as far as is known; -1 while the segment is written
    /// to.
    idle_since: AtomicI64,
    /// See [`Segment::writes`].
    first_write: AtomicI64,
    last_write: AtomicI64,
    /// The time of its file when it was taken over from Kafka; -1 otherwise.
    modified: AtomicI64,
    /// True if room was reserved behind its end.
    is_allocated: AtomicBool,
    is_sealed: AtomicBool,
    /// True once a read has missed the page cache.
    has_missed: AtomicBool,
    /// Its size according to the catalog; `u64::MAX` if the catalog does not know the segment.
    stored_bytes: AtomicU64,
    /// Number of its index marks in the catalog, and the most that there may have been.
    stored_marks: AtomicUsize,
    most_marks: AtomicUsize,
    filed_marks: Mutex<FiledMarks>,
    /// True if the catalog's entry names the file of marks.
    is_filed: AtomicBool,
    has_stopped_filing: AtomicBool,
    index: RwLock<SegmentIndex>,
    read_ends: ReadEnds,
}

impl Segment {
    /// Opens the file, which may not exist yet, with nothing published. A file that has other names too, as
    /// Kafka's segments have after a takeover, is copied before it is changed.
    pub fn open(
        disk: &Arc<dyn Disk>,
        directory: &Path,
        base_offset: Offset,
    ) -> Result<Self, StorageError> {
        Self::open_at(disk, directory.join(file_name(base_offset)), base_offset)
    }

    /// The same, for a file of any name.
    pub(crate) fn open_at(
        disk: &Arc<dyn Disk>,
        path: PathBuf,
        base_offset: Offset,
    ) -> Result<Self, StorageError> {
        let file =
            open_unshared(disk, &path, COPY_SUFFIX).map_err(StorageError::io("open", &path))?;
        Ok(Self::over(file, path, base_offset))
    }

    /// A segment over a file that is open, with nothing published.
    pub fn over(file: Arc<dyn DiskFile>, path: PathBuf, base_offset: Offset) -> Self {
        Self {
            base_offset,
            path,
            file,
            size_bytes: AtomicU64::new(0),
            next_offset: AtomicI64::new(base_offset.0),
            synced_bytes: AtomicU64::new(0),
            waiting_bytes: AtomicU64::new(0),
            cuts: Mutex::new(0),
            own_from: AtomicU64::new(0),
            is_suspect: AtomicBool::new(false),
            first_timestamp: AtomicI64::new(TimestampMs::NONE.0),
            idle_since: AtomicI64::new(TimestampMs::NONE.0),
            first_write: AtomicI64::new(TimestampMs::NONE.0),
            last_write: AtomicI64::new(TimestampMs::NONE.0),
            modified: AtomicI64::new(TimestampMs::NONE.0),
            is_allocated: AtomicBool::new(false),
            is_sealed: AtomicBool::new(false),
            has_missed: AtomicBool::new(false),
            stored_bytes: AtomicU64::new(u64::MAX),
            stored_marks: AtomicUsize::new(0),
            most_marks: AtomicUsize::new(0),
            filed_marks: Mutex::default(),
            is_filed: AtomicBool::new(false),
            has_stopped_filing: AtomicBool::new(false),
            index: RwLock::new(SegmentIndex::default()),
            read_ends: ReadEnds::default(),
        }
    }

    pub fn base_offset(&self) -> Offset {
        self.base_offset
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The published bytes, which belong to the log.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes.load(Ordering::Acquire)
    }

    /// The offset after its last record.
    pub fn next_offset(&self) -> Offset {
        Offset(self.next_offset.load(Ordering::Acquire))
    }

    /// True if some bytes may not be on the device.
    pub fn is_dirty(&self) -> bool {
        self.synced_bytes.load(Ordering::Acquire) < self.size_bytes()
    }

    /// The largest timestamp of its first batch, if it has one.
    pub fn first_timestamp(&self) -> Option<TimestampMs> {
        let timestamp = self.first_timestamp.load(Ordering::Acquire);
        (timestamp >= 0).then_some(TimestampMs(timestamp))
    }

    /// The largest timestamp in it.
    pub fn max_timestamp(&self) -> TimestampMs {
        self.index.read().max_timestamp()
    }

    /// The time by which retention judges a sealed segment: its largest timestamp. If its records
    /// have no timestamps, it is when the segment was sealed or, if that is later, opened;
    /// for one of Kafka's, the time of its file.
    pub fn newest(&self) -> TimestampMs {
        match self.max_timestamp() {
            TimestampMs::NONE if self.modified() != TimestampMs::NONE => self.modified(),
            TimestampMs::NONE => TimestampMs(self.idle_since.load(Ordering::Acquire)),
            newest => newest,
        }
    }

    /// The time of its file, if it is sealed as Kafka left it; otherwise [`TimestampMs::NONE`].
    pub(crate) fn modified(&self) -> TimestampMs {
        TimestampMs(self.modified.load(Ordering::Acquire))
    }

    pub(crate) fn set_modified(&self, modified: TimestampMs) {
        self.modified.store(modified.0, Ordering::Release);
    }

    /// Readies a sealed segment for changes. That takes a copy if its file has other names.
    pub(crate) fn unshare(&self) -> Result<(), StorageError> {
        self.file.unshare().map_err(StorageError::io("copy", &self.path))?;
        self.set_modified(TimestampMs::NONE);
        Ok(())
    }

    /// Puts another index of the same batches in the place of its own. The catalog has none of its marks.
    pub(crate) fn replace_index(&self, index: SegmentIndex) {
        *self.index.write() = index;
        self.stored_marks.store(0, Ordering::Release);
    }

    /// Notes that nothing has been written to the segment since `now`.
    pub fn note_idle_since(&self, now: TimestampMs) {
        self.idle_since.store(now.0, Ordering::Release);
    }

    /// When it got its first and its last batch, by this broker's clock. Tiering goes by these: a producer chooses
    /// its timestamps. They are -1 if it was not written by appends.
    pub(crate) fn writes(&self) -> (TimestampMs, TimestampMs) {
        let load = |time: &AtomicI64| TimestampMs(time.load(Ordering::Relaxed));
        (load(&self.first_write), load(&self.last_write))
    }

    /// Called before batches are published.
    pub(crate) fn note_write(&self, now: TimestampMs) {
        if self.size_bytes() == 0 {
            self.first_write.store(now.0, Ordering::Relaxed);
        }
        self.last_write.store(now.0, Ordering::Relaxed);
    }

    /// Estimates [`Segment::writes`] for a segment that was just opened. Its records' timestamps stand for them,
    /// unless they cannot.
    pub(crate) fn recall_writes(&self, disk: &dyn Disk, now: TimestampMs) {
        let is_past = |time: &TimestampMs| (0..=now.0).contains(&time.0);
        let of_file = || disk.modified(&self.path).ok().flatten().filter(is_past);
        if self.size_bytes() > 0 {
            let last = Some(self.max_timestamp()).filter(is_past).or_else(of_file).unwrap_or(now);
            let first = self.first_timestamp().map_or(last, |first| first.min(last));
            self.first_write.store(first.0, Ordering::Relaxed);
            self.last_write.store(last.0, Ordering::Relaxed);
        }
    }

    /// Reserves room for `size_bytes` on the device. It is no error if the file system cannot do
    /// that, or has too little disk space: the writes will fail then.
    pub fn allocate(&self, size_bytes: u64) {
        self.is_allocated.store(true, Ordering::Release);
        if let Err(error) = self.file.allocate(size_bytes) {
            tracing::warn!(path = %self.path.display(), %error, "cannot preallocate disk space");
        }
    }

    /// Releases reserved room that is not needed, since nothing more will be written. With `always`
    /// it also releases what an earlier run may have reserved.
    pub fn give_back_room(&self, always: bool) {
        if (self.is_allocated.swap(false, Ordering::AcqRel) || always)
            && let Err(error) = self.file.set_len(self.size_bytes())
        {
            tracing::warn!(path = %self.path.display(), %error, "cannot release preallocated disk space");
        }
    }

    /// Calls `look` with the index while it is locked for reading.
    pub fn with_index<T>(&self, look: impl FnOnce(&SegmentIndex) -> T) -> T {
        look(&self.index.read())
    }

    /// The length of the file, including unpublished bytes.
    pub fn file_bytes(&self) -> Result<u64, StorageError> {
        self.file.size_bytes().map_err(StorageError::io("size of", &self.path))
    }

    /// Writes behind the published bytes, without publishing.
    pub fn write(&self, parts: &[IoSlice<'_>]) -> Result<(), StorageError> {
        self.file.write_at(parts, self.size_bytes()).map_err(StorageError::io("write", &self.path))
    }

    /// Replaces published bytes, durably.
    pub(crate) fn overwrite(&self, position: u64, bytes: &[u8]) -> Result<(), StorageError> {
        let written = self.file.write_at(&[IoSlice::new(bytes)], position);
        written.map_err(StorageError::io("write", &self.path))?;
        self.sync()
    }

    /// Publishes one batch that has been written behind the published bytes.
    pub fn publish(&self, header: &BatchHeader) {
        let position = self.size_bytes();
        self.index.write().note(header.base_offset, position, header.max_timestamp);
        if position == 0 {
            self.first_timestamp.store(header.max_timestamp.0, Ordering::Release);
        }
        self.next_offset.store(header.next_offset().0, Ordering::Release);
        self.size_bytes.store(position + header.size_bytes() as u64, Ordering::Release);
    }

    /// Takes a snapshot of the segment. The caller holds the writer's lock, so that it is
    /// consistent.
    pub fn point(self: &Arc<Self>) -> SegmentPoint {
        let index = self.index.read();
        SegmentPoint {
            segment: Arc::clone(self),
            size_bytes: self.size_bytes(),
            next_offset: self.next_offset(),
            first_timestamp: TimestampMs(self.first_timestamp.load(Ordering::Acquire)),
            max_timestamp: index.max_timestamp(),
            max_timestamp_position: index.max_timestamp_position(),
        }
    }

    /// True if the catalog does not know the segment's current size, or lacks marks that it is to have.
    pub fn is_unstored(&self) -> bool {
        self.stored_bytes.load(Ordering::Acquire) != self.size_bytes() || self.owes_marks()
    }

    /// True if the catalog lacks marks that it is to have.
    fn owes_marks(&self) -> bool {
        self.has_stopped_filing.load(Ordering::Acquire) && self.is_filed.load(Ordering::Acquire)
    }

    /// The bytes that recovery would read, as the catalog does not know them.
    pub(crate) fn unstored_bytes(&self) -> u64 {
        let size_bytes = self.size_bytes();
        size_bytes.checked_sub(self.stored_bytes.load(Ordering::Acquire)).unwrap_or(size_bytes)
    }

    /// Notes that a checkpoint leaves the present bytes unsynced.
    pub(crate) fn note_waiting(&self) {
        self.waiting_bytes.store(self.size_bytes(), Ordering::Release);
    }

    /// True if the bytes from `position` on were appended just now, and so are in the page cache.
    fn is_fresh(&self, position: u64) -> bool {
        [&self.synced_bytes, &self.waiting_bytes]
            .iter()
            .all(|it| position >= it.load(Ordering::Acquire))
    }

    /// False if the catalog may not know the segment at all.
    pub(crate) fn is_in_catalog(&self) -> bool {
        self.stored_bytes.load(Ordering::Acquire) != u64::MAX
    }

    /// True if a checkpoint should store the segment. The first segment of an empty log need not be
    /// stored, which matters where there are thousands of them.
    pub fn is_worth_storing(&self) -> bool {
        let stored_bytes = self.stored_bytes.load(Ordering::Acquire);
        let is_new = self.base_offset == Offset::ZERO && stored_bytes == u64::MAX;
        let size_bytes = self.size_bytes();
        (stored_bytes != size_bytes && !(is_new && size_bytes == 0)) || self.owes_marks()
    }

    /// Number of its index marks in the catalog.
    pub fn stored_marks(&self) -> usize {
        self.stored_marks.load(Ordering::Acquire)
    }

    /// The most of its index marks that the catalog may have.
    pub fn most_marks(&self) -> usize {
        self.most_marks.load(Ordering::Acquire)
    }

    /// Notes that the catalog knows the segment as it was at `point`.
    pub fn note_stored(&self, point: &SegmentPoint) {
        let marks = self.with_index(|index| index.marks_before(point.size_bytes).count());
        self.stored_bytes.store(point.size_bytes, Ordering::Release);
        self.stored_marks.store(marks, Ordering::Release);
        self.most_marks.fetch_max(marks, Ordering::AcqRel);
    }

    /// Publishes the segment's state from the catalog; all of it is on the device.
    pub fn restore(
        &self,
        size_bytes: u64,
        next_offset: Offset,
        first_timestamp: TimestampMs,
        index: SegmentIndex,
    ) {
        let marks = index.marks_before(size_bytes).count();
        self.stored_marks.store(marks, Ordering::Release);
        self.most_marks.store(marks, Ordering::Release);
        self.stored_bytes.store(size_bytes, Ordering::Release);
        *self.index.write() = index;
        self.first_timestamp.store(first_timestamp.0, Ordering::Release);
        self.next_offset.store(next_offset.0, Ordering::Release);
        self.own_from.store(size_bytes, Ordering::Release);
        self.size_bytes.store(size_bytes, Ordering::Release);
        self.synced_bytes.store(size_bytes, Ordering::Release);
    }

    /// True if the checksums from `from` on need no check: the bytes were just verified and appended, and are
    /// still in the page cache. All others may come from the device, which can change them at any time.
    pub fn is_verified(&self, from: u64, _to: u64) -> bool {
        self.is_fresh(from) && self.is_tail(from)
    }

    /// Does nothing.
    #[deprecated(note = "a check says nothing about the next read")]
    pub fn note_verified(&self, _from: u64, _to: u64) {}

    /// True once a batch had a wrong checksum while it was being sent. Its batches are then verified before, too.
    pub(crate) fn is_suspect(&self) -> bool {
        self.is_suspect.load(Ordering::Relaxed)
    }

    pub(crate) fn set_suspect(&self) {
        self.is_suspect.store(true, Ordering::Relaxed);
    }

    /// Rewrites in place the bytes that may not be on the device. If an earlier process wrote them
    /// and could not sync them, the page cache counts them as clean, and no sync would write them.
    pub fn rewrite_unsynced(&self) -> Result<(), StorageError> {
        let (mut position, end) = (self.synced_bytes.load(Ordering::Acquire), self.size_bytes());
        while position < end {
            let length = (end - position).min(REWRITTEN_AT_A_TIME);
            let wanted = usize::try_from(length).unwrap_or(usize::MAX);
            let bytes = self
                .file
                .read_vec_at(wanted, position)
                .map_err(StorageError::io("read", &self.path))?;
            self.file
                .write_at(&[IoSlice::new(&bytes)], position)
                .map_err(StorageError::io("write", &self.path))?;
            position += length;
        }
        Ok(())
    }

    /// Calls fdatasync on the file. Everything published before the call is then on the device.
    pub fn sync(&self) -> Result<(), StorageError> {
        let cuts = *self.cuts.lock();
        let size_bytes = self.size_bytes();
        self.file.sync_data().map_err(StorageError::io("sync", &self.path))?;
        let now = self.cuts.lock();
        if *now == cuts {
            self.synced_bytes.fetch_max(size_bytes, Ordering::AcqRel);
        }
        Ok(())
    }

    /// Notes that nothing more will be appended: the index keeps only its marks.
    pub fn seal(&self) {
        self.is_sealed.store(true, Ordering::Relaxed);
        self.stop_filing_marks();
        self.index.write().seal();
    }

    /// The number of times that the segment was cut.
    pub(crate) fn cuts(&self) -> u64 {
        *self.cuts.lock()
    }

    /// See [`DiskFile::is_open`].
    pub(crate) fn is_open(&self) -> bool {
        self.file.is_open()
    }

    /// See [`DiskFile::reopen`].
    pub(crate) fn reopen(&self) {
        self.file.reopen();
    }

    /// Unpublishes the bytes from `size_bytes` on, where a batch must begin, and rebuilds the end
    /// of the index.
    pub fn unpublish(&self, size_bytes: u64, next_offset: Offset) -> Result<(), ReadError> {
        {
            let mut cuts = self.cuts.lock();
            *cuts += 1;
            self.size_bytes.store(size_bytes, Ordering::Release);
            for bytes in [&self.synced_bytes, &self.waiting_bytes, &self.own_from] {
                bytes.fetch_min(size_bytes, Ordering::AcqRel);
            }
        }
        // A checkpoint may be storing the previous state just now.
        self.stored_bytes.store(u64::MAX, Ordering::Release);
        self.next_offset.store(next_offset.0, Ordering::Release);
        let index = self.index_up_to(size_bytes, next_offset)?;
        // There may be as many marks as before, and the last one at another batch.
        self.stored_marks.store(0, Ordering::Release);
        *self.filed_marks.lock() = FiledMarks::default();
        if size_bytes == 0 {
            self.first_timestamp.store(TimestampMs::NONE.0, Ordering::Release);
        }
        *self.index.write() = index;
        Ok(())
    }

    /// Returns the index of the batches in the first `size_bytes`, which end by the offset `end`.
    pub(crate) fn index_up_to(
        &self,
        size_bytes: u64,
        end: Offset,
    ) -> Result<SegmentIndex, ReadError> {
        let mut index = self.with_index(Clone::clone);
        let mut exact = SegmentIndex::default();
        // A loose index does not know the largest timestamp before the cut. Damage is no reason not to cut.
        if index.is_loose() && self.note_batches(&mut exact, 0, size_bytes, end).is_ok() {
            index = exact;
        } else {
            let last = index.entry_below(size_bytes).map_or(0, |entry| entry.position);
            let resume_at = index.truncate(self.checked_position(last) + 1);
            self.note_batches(&mut index, resume_at, size_bytes, end)?;
        }
        Ok(index)
    }

    /// Cuts the file to the published bytes and syncs it.
    pub fn cut_file(&self) -> Result<(), StorageError> {
        let size_bytes = self.size_bytes();
        self.file.set_len(size_bytes).map_err(StorageError::io("truncate", &self.path))?;
        self.sync()
    }

    /// Cuts the file to the published bytes; a crash may bring the rest back.
    pub fn cut_file_unsynced(&self) -> Result<(), StorageError> {
        let size_bytes = self.size_bytes();
        if self.file_bytes()? > size_bytes {
            self.file.set_len(size_bytes).map_err(StorageError::io("truncate", &self.path))?;
        }
        Ok(())
    }

    /// Reads `length` bytes at `position`; fewer are an error.
    pub fn bytes_at(&self, position: u64, length: u64) -> Result<Bytes, ReadError> {
        let wanted = usize::try_from(length).unwrap_or(usize::MAX);
        match self.file.read_vec_at(wanted, position) {
            Ok(bytes) => Ok(bytes.into()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(self.corrupt(position, format!("the file ends before {length} bytes")))
            }
            Err(source) => Err(ReadError::Io { path: self.path.clone(), source }),
        }
    }

    /// Does the same as [`Segment::bytes_at`], as far as `mode` allows.
    pub(crate) fn bytes_in(
        &self,
        mode: ReadMode,
        position: u64,
        length: u64,
    ) -> Result<Bytes, ReadError> {
        if mode == ReadMode::Blocking {
            return self.bytes_at(position, length);
        }
        if length > MAX_CACHED_READ_BYTES {
            return Err(ReadError::WouldBlock);
        }
        // A plain read is the cheaper one.
        if self.is_fresh(position) && self.file.is_open() {
            return self.bytes_at(position, length);
        }
        // Even a read that does not wait makes the kernel read ahead, at the caller's expense.
        if self.has_missed.load(Ordering::Relaxed) && !self.is_tail(position) {
            return Err(ReadError::WouldBlock);
        }
        match self.file.read_cached_at(usize::try_from(length).unwrap_or(usize::MAX), position) {
            Ok(bytes) => Ok(bytes.into()),
            Err(error) if error.kind() == io::ErrorKind::Unsupported && self.is_tail(position) => {
                self.bytes_at(position, length)
            }
            // A blocking read tells what is wrong, if anything is.
            Err(_) => {
                self.has_missed.fetch_or(self.file.is_open(), Ordering::Relaxed);
                Err(ReadError::WouldBlock)
            }
        }
    }

    /// True if the position lies among the last bytes that this process has appended to the log.
    fn is_tail(&self, position: u64) -> bool {
        !self.is_sealed.load(Ordering::Relaxed)
            && position >= self.own_from.load(Ordering::Acquire)
            && position + TAIL_BYTES >= self.size_bytes()
    }

    /// Fills `buffer` from `position` on.
    pub fn read_at(&self, buffer: &mut [u8], position: u64) -> Result<(), ReadError> {
        self.file
            .read_exact_at(buffer, position)
            .map_err(|source| ReadError::Io { path: self.path.clone(), source })
    }

    /// Reads the whole batch at `position` and verifies its checksum.
    pub fn batch_at(&self, position: u64, header: &BatchHeader) -> Result<Batch, ReadError> {
        let bytes = self.bytes_at(position, header.size_bytes() as u64)?;
        let batch = Batch { header: header.clone(), bytes };
        batch.verify_crc().map_err(|error| self.corrupt(position, error.to_string()))?;
        Ok(batch)
    }

    /// Returns the position of the batch of `offset`, if a read ended there and the log's count of
    /// cuts was `cuts` then as now.
    pub(crate) fn read_end_at(&self, offset: Offset, cuts: u64) -> Option<u64> {
        // The offset may come from the header of the damaged batch.
        self.read_ends.position_of(offset, cuts).filter(|_| !self.is_suspect())
    }

    /// Notes that a read from `from` on ended before the batch of `offset`, which is at `position`.
    pub(crate) fn note_read_end(&self, from: Offset, offset: Offset, position: u64, cuts: u64) {
        self.read_ends.note(from, offset, position, cuts);
    }

    /// Has the system drop the file from its page cache.
    pub fn forget_cached(&self) {
        self.file.forget_cached();
    }

    /// Returns the error for damage at `position`.
    pub fn corrupt(&self, position: u64, reason: String) -> ReadError {
        ReadError::Corrupt { path: self.path.clone(), position, reason }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::{OnceLock, Weak};

    use super::*;
    use crate::testing::world::batch_at;
    use ottla_record::batches;
    use ottla_storage::{MemoryDisk, OpenMode};
    use ottla_types::LeaderEpoch;

    /// A file whose segment is cut to nothing while it is being synced.
    #[derive(Debug)]
    struct CutMeanwhile {
        file: Arc<dyn DiskFile>,
        segment: OnceLock<Weak<Segment>>,
    }

    impl DiskFile for CutMeanwhile {
        fn size_bytes(&self) -> io::Result<u64> {
            self.file.size_bytes()
        }

        fn links(&self) -> io::Result<u64> {
            self.file.links()
        }

        fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
            self.file.read_at(buffer, position)
        }

        fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<()> {
            self.file.write_at(parts, position)
        }

        fn set_len(&self, size_bytes: u64) -> io::Result<()> {
            self.file.set_len(size_bytes)
        }

        fn sync_data(&self) -> io::Result<()> {
            self.file.sync_data()?;
            if let Some(segment) = self.segment.get().and_then(Weak::upgrade) {
                segment.unpublish(0, Offset::ZERO).unwrap();
            }
            Ok(())
        }
    }

    fn append(segment: &Segment, base_offset: i64) {
        let bytes = batch_at(Offset(base_offset), LeaderEpoch(1), 3);
        segment.write(&[IoSlice::new(&bytes)]).unwrap();
        segment.publish(&batches(&bytes).next().unwrap().unwrap().header);
    }

    #[test]
    fn segment_sync_does_not_cover_writes_after_a_truncation() {
        let path = Path::new("/segment");
        let file = MemoryDisk::new().open(path, OpenMode::Create).unwrap();
        let file = Arc::new(CutMeanwhile { file, segment: OnceLock::new() });
        let segment =
            Arc::new(Segment::over(Arc::clone(&file) as _, path.to_owned(), Offset::ZERO));
        append(&segment, 0);
        append(&segment, 3);
        file.segment.set(Arc::downgrade(&segment)).unwrap();
        segment.sync().unwrap();
        assert_eq!(segment.size_bytes(), 0);
        append(&segment, 0);
        assert!(segment.is_dirty(), "nobody has synced what lies there now");
    }

    #[test]
    fn truncated_segment_is_stored_in_the_catalog_again() {
        let path = Path::new("/segment");
        let file = MemoryDisk::new().open(path, OpenMode::Create).unwrap();
        let segment = Arc::new(Segment::over(file, path.to_owned(), Offset::ZERO));
        append(&segment, 0);
        let (stored, size_bytes) = (segment.point(), segment.size_bytes());
        segment.note_stored(&stored);
        assert!(!segment.is_unstored());
        append(&segment, 3);
        // A checkpoint has stored the segment like that, but has not noted it yet.
        segment.unpublish(size_bytes, Offset(3)).unwrap();
        assert!(segment.is_unstored(), "the catalog may know it to be longer");
    }
}
