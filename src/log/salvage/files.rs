//! Sets salvageable segments aside. Their names say all that is needed to take them back, so that neither a crash nor a
//! lost catalog forgets one.

use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::error::{ReadError, StorageError};
use crate::known::index::IndexEntry;
use crate::known::salvageable::{SALVAGEABLE, SalvageableFile};
use crate::partition_log::{DirectoryShared, Log};
use crate::segment::scan::Located;
use crate::segment::{DAMAGED_SUFFIX, Segment, base_offset_of, file_name};
use crate::shared::{damaged_ending, warn_of_damaged};
use crate::stored::format::SegmentEntry;
use crate::trim::set_aside::copy_aside;
use ottla_record::{BatchHeader, HEADER_BYTES};
use ottla_types::{LeaderEpoch, Offset};

const SEARCHED_AT_A_TIME: usize = 1 << 20;

impl SalvageableFile {
    /// Reads a name such as `00000000000000000900.log.salvageable-3-1200.1700000000000.damaged`.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?.strip_suffix(DAMAGED_SUFFIX)?;
        let (segment, label) = name.split_once(SALVAGEABLE)?;
        let (epoch, end) = label.split_once('.')?.0.rsplit_once('-')?;
        Some(Self {
            base_offset: base_offset_of(segment)?,
            end: Offset(end.parse().ok()?),
            last_epoch: LeaderEpoch(epoch.parse().ok()?),
            path: path.to_owned(),
        })
    }

    /// The name under which it stays, once it is not to be taken back.
    pub(super) fn retired_path(&self) -> PathBuf {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        self.path.with_file_name(name.replace(SALVAGEABLE, "."))
    }
}

impl DirectoryShared {
    /// Sets aside a segment behind a loss. `known` is its last epoch and its end, if the catalog has them. Returns `None`
    /// if no batch in it is whole.
    pub(crate) fn set_aside_salvageable(
        &self,
        segment: &Segment,
        known: Option<(LeaderEpoch, Offset)>,
    ) -> Result<Option<SalvageableFile>, StorageError> {
        let path = segment.path();
        let end = match known {
            None => whole_batches(segment, |_| true)?.map(|whole| whole.end),
            known => known,
        };
        let Some(end) = end else { return self.set_aside_file(path).map(|_| None) };
        let file = self.salvageable_beside(segment, segment.base_offset(), end);
        self.disk.rename(path, &file.path).map_err(StorageError::io("rename", path))?;
        warn_of_damaged(&file.path);
        Ok(Some(file))
    }

    /// Copies the bytes behind the published ones, which begin with a corrupt batch, before the file is cut there.
    /// Returns the copy of the whole batches among them.
    pub(crate) fn keep_unpublished(
        &self,
        segment: &Segment,
        last_epoch: Option<LeaderEpoch>,
    ) -> Result<Option<SalvageableFile>, StorageError> {
        let (position, offset) = (segment.size_bytes(), segment.next_offset());
        let later = self.split_off(segment, |it| {
            let is_stale = Some(it.header.partition_leader_epoch) < last_epoch;
            it.position > position && it.header.base_offset > offset && !is_stale
        })?;
        let end = later.as_ref().map_or(segment.file_bytes(), |(position, _)| Ok(*position))?;
        self.keep_up_to(segment, end, "")?;
        Ok(later.map(|(_, file)| file))
    }

    /// Copies the bytes behind the published ones, for the administrator alone: their offsets may be assigned again.
    pub(crate) fn keep_tail(&self, segment: &Segment) -> Result<(), StorageError> {
        let end = segment.file_bytes()?;
        if is_zeroed(segment, segment.size_bytes()..end)? {
            return Ok(());
        }
        let copy = || self.keep_up_to(segment, end, ".tail");
        match copy() {
            Err(StorageError::DiskFull(_)) => {
                // Nothing else does that before the directory is open.
                self.empty_trash();
                copy()
            }
            copied => copied,
        }
    }

    fn keep_up_to(&self, segment: &Segment, end: u64, label: &str) -> Result<(), StorageError> {
        let name = file_name(segment.next_offset()) + label + &damaged_ending(self.clock.wall());
        self.copy_durably(segment, segment.size_bytes()..end, &segment.path().with_file_name(name))
    }

    /// Copies the file from the first unpublished batch on that is whole and `is_wanted`. Returns its position, and the copy.
    pub(super) fn split_off(
        &self,
        segment: &Segment,
        is_wanted: impl Fn(&Located) -> bool,
    ) -> Result<Option<(u64, SalvageableFile)>, StorageError> {
        let Some(WholeBatches { first, end }) = whole_batches(segment, is_wanted)? else {
            return Ok(None);
        };
        let file = self.salvageable_beside(segment, first.header.base_offset, end);
        self.copy_durably(segment, first.position..segment.file_bytes()?, &file.path)?;
        Ok(Some((first.position, file)))
    }

    fn salvageable_beside(
        &self,
        segment: &Segment,
        base_offset: Offset,
        (last_epoch, end): (LeaderEpoch, Offset),
    ) -> SalvageableFile {
        let (name, ending) = (file_name(base_offset), damaged_ending(self.clock.wall()));
        let name = format!("{name}{SALVAGEABLE}{last_epoch}-{end}{ending}");
        SalvageableFile { base_offset, end, last_epoch, path: segment.path().with_file_name(name) }
    }

    fn copy_durably(
        &self,
        segment: &Segment,
        bytes: Range<u64>,
        to: &Path,
    ) -> Result<(), StorageError> {
        self.with_reserve(|| {
            copy_aside(&*self.disk, segment, bytes.clone(), to)
                .and_then(|()| self.disk.sync_dir(to.parent().unwrap_or(to)))
                .map_err(StorageError::io("write", to))
        })?;
        warn_of_damaged(to);
        Ok(())
    }
}

impl Log {
    /// Returns the header of the corrupt batch that `gap` consists of, if it is one batch and its copy is there.
    pub(super) fn corrupt_header_of(
        &self,
        gap: &Range<Offset>,
    ) -> Result<Option<BatchHeader>, StorageError> {
        let (disk, name) = (&self.shared.disk, file_name(gap.start));
        let files = disk.list(&self.path).map_err(StorageError::io("list", &self.path))?;
        // Earlier copies, and those with a label, have batches whose offsets were assigned again.
        let copies = files.iter().filter_map(|file| {
            let time = file.name.strip_prefix(&name)?.strip_suffix(DAMAGED_SUFFIX)?;
            Some((time.strip_prefix('.')?.parse::<i64>().ok()?, &file.name))
        });
        let Some((_, latest)) = copies.max() else { return Ok(None) };
        let copy = Segment::open_at(disk, self.path.join(latest), gap.start)?;
        Ok(header_at(&copy, 0)?.filter(|it| (it.base_offset..it.next_offset()) == *gap))
    }
}

/// Why a segment's file is longer than the catalog says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Growth {
    Appended,
    /// It does not have the batches that the catalog describes.
    Replaced,
    /// A corrupt header hides which of the two it is.
    Unknown,
}

impl Segment {
    /// Compares the file with `entry`, which has a smaller size. The last `mark` bounds what is read.
    pub(crate) fn growth(
        &self,
        entry: &SegmentEntry,
        mark: Option<&IndexEntry>,
        is_sealed: bool,
    ) -> Result<Growth, StorageError> {
        let (stored_bytes, end) =
            (u64::try_from(entry.size_bytes).unwrap_or(0), Offset(entry.next_offset));
        let following = header_at(self, stored_bytes)?;
        if stored_bytes == 0 || following.as_ref().is_some_and(|it| it.base_offset == end) {
            return Ok(Growth::Appended);
        }
        let (mut position, mut next) = (0, self.base_offset());
        // A mark may be loose or stale, so one that does not fit proves nothing.
        if let Some(mark) = mark.filter(|it| it.position < stored_bytes)
            && header_at(self, mark.position)?.is_some_and(|it| it.base_offset == mark.offset)
        {
            position = mark.position;
        }
        let mut last = position;
        while position < stored_bytes
            && let Some(header) = header_at(self, position)?
        {
            last = position;
            (position, next) = (position + header.size_bytes() as u64, header.next_offset());
        }
        if (position, next) == (stored_bytes, end) {
            return Ok(Growth::Appended);
        }
        if is_sealed {
            return Ok(Growth::Replaced);
        }
        // The active segment grows by itself, so it takes evidence. A corrupt header is none. Nor are batches that end
        // early, as after a truncation in a gap or in the batch with the log start.
        if let Some(following) = following.filter(|_| position == stored_bytes) {
            let is_before_end = next <= following.base_offset && following.next_offset() <= end;
            return Ok(if is_before_end { Growth::Replaced } else { Growth::Appended });
        }
        let is_misplaced =
            |it: &Located| it.position >= stored_bytes && it.header.next_offset() <= end;
        let is_replaced = (position > stored_bytes
            && whole_at(self, last, self.file_bytes()?)?.is_some())
            || whole_batches(self, is_misplaced)?.is_some();
        Ok(match is_replaced {
            true => Growth::Replaced,
            false if position == stored_bytes => Growth::Appended,
            false => Growth::Unknown,
        })
    }
}

struct WholeBatches {
    first: Located,
    /// Their last epoch, and the offset after them.
    end: (LeaderEpoch, Offset),
}

/// Finds the unpublished batches that have the right checksums.
fn whole_batches(
    segment: &Segment,
    is_wanted: impl Fn(&Located) -> bool,
) -> Result<Option<WholeBatches>, StorageError> {
    let (mut position, file_bytes, mut found) = (segment.size_bytes(), segment.file_bytes()?, None);
    while position < file_bytes {
        let Some(header) = whole_at(segment, position, file_bytes)? else {
            position = behind_corrupt(segment, position, file_bytes)?;
            continue;
        };
        let batch = Located { position, header };
        position += batch.header.size_bytes() as u64;
        if is_wanted(&batch) {
            let end = (batch.header.partition_leader_epoch, batch.header.next_offset());
            let found = found.get_or_insert(WholeBatches { first: batch, end });
            // No checksum covers either of the two, so each counts by itself.
            found.end = (found.end.0.max(end.0), found.end.1.max(end.1));
        }
    }
    Ok(found)
}

/// Returns the position of the next whole batch, or the file's end. If the corrupt one's length does not lead there, only
/// batches count that follow each other up to the file's last byte: a record may hold bytes that look like batches.
fn behind_corrupt(segment: &Segment, corrupt: u64, file_bytes: u64) -> Result<u64, StorageError> {
    let claimed = corrupt + header_at(segment, corrupt)?.map_or(0, |it| it.size_bytes() as u64);
    if claimed == file_bytes || whole_at(segment, claimed, file_bytes)?.is_some() {
        return Ok(claimed);
    }
    let mut tried = corrupt;
    for from in (corrupt..file_bytes).step_by(SEARCHED_AT_A_TIME) {
        let length = (file_bytes - from).min((SEARCHED_AT_A_TIME + HEADER_BYTES) as u64);
        let bytes = unless_corrupt(segment.bytes_at(from, length))?.unwrap_or_default();
        for (start, head) in (from..).zip(bytes.windows(HEADER_BYTES)) {
            if start <= tried || BatchHeader::parse(head).is_err() {
                continue;
            }
            tried = start;
            while let Some(header) = whole_at(segment, tried, file_bytes)? {
                tried += header.size_bytes() as u64;
            }
            if tried == file_bytes {
                return Ok(start);
            }
        }
    }
    Ok(file_bytes)
}

fn whole_at(
    segment: &Segment,
    position: u64,
    file_bytes: u64,
) -> Result<Option<BatchHeader>, StorageError> {
    let reach = segment.base_offset()..=segment.base_offset().plus(i32::MAX.into());
    let fits = |it: &BatchHeader| {
        position + it.size_bytes() as u64 <= file_bytes && reach.contains(&it.base_offset)
    };
    let Some(header) = header_at(segment, position)?.filter(fits) else { return Ok(None) };
    Ok(unless_corrupt(segment.batch_at(position, &header))?.map(|_| header))
}

/// Some file systems leave zeros for what a power loss has kept from the device.
fn is_zeroed(segment: &Segment, bytes: Range<u64>) -> Result<bool, StorageError> {
    for from in bytes.clone().step_by(SEARCHED_AT_A_TIME) {
        let length = (bytes.end - from).min(SEARCHED_AT_A_TIME as u64);
        let read = unless_corrupt(segment.bytes_at(from, length))?;
        if read.is_none_or(|read| read.iter().any(|byte| *byte != 0)) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn header_at(segment: &Segment, position: u64) -> Result<Option<BatchHeader>, StorageError> {
    let head = unless_corrupt(segment.bytes_at(position, HEADER_BYTES as u64))?;
    Ok(head.and_then(|head| BatchHeader::parse(&head).ok()))
}

/// A file that cannot be read says nothing about its content.
fn unless_corrupt<T>(read: Result<T, ReadError>) -> Result<Option<T>, StorageError> {
    match read {
        Err(ReadError::Io { path, source }) => Err(StorageError::io("read", &path)(source)),
        read => Ok(read.ok()),
    }
}
