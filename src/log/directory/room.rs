//! Watches the room on a data directory's disk. If it runs short, records are refused before the
//! disk is full, so that the catalog and the cluster's metadata can go on. Others may fill the disk
//! as well, so a reserve is held besides, which is released when the rest is gone.
//!
//! A log whose records free space elsewhere goes on for longer: until the room is critical.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::directory::LogDirectory;
use crate::directory::free_space::{
    RESERVE, RefusedWrite, Seen, is_critical, is_exhausted, kept_bytes,
};
use crate::error::StorageError;
use crate::partition_log::Log;
use crate::shared::DirectoryShared;
use ottla_storage::{Disk, OpenMode, Space};
use ottla_topic_config::TopicConfig;
use ottla_types::watch;

/// Time for which a refusal by the file system counts although it reports room: quotas and inodes
/// run out as well.
const REFUSAL_COUNTS: Duration = Duration::from_secs(10);

/// Releases the reserve before anything is written, if a start would find no room.
pub(crate) fn make_room_to_start(disk: &dyn Disk, directory: &Path) {
    let reserve = directory.join(RESERVE);
    if disk.exists(&reserve)
        && disk.space(directory).is_ok_and(is_exhausted)
        && disk.remove_file(&reserve).is_ok()
    {
        tracing::warn!(directory = %directory.display(), "the disk is full: the start takes the reserve");
    }
}

/// The reason why a directory takes no records, for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    path: PathBuf,
    available_bytes: u64,
    needed_bytes: u64,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shortage { path, available_bytes, needed_bytes } = self;
        let path = path.display();
        if available_bytes >= needed_bytes {
            return write!(
                f,
                "the disk of {path} takes no more, although it says that it has room: look at its quotas and \
                 inodes (df -i)"
            );
        }
        let mb = |bytes: u64| bytes as f64 / 1e6;
        write!(
            f,
            "the disk of {path} is full, with {:.1} MB left: delete records or topics, shorten retention or add \
             room; with {:.1} MB it takes records again",
            mb(*available_bytes),
            mb(*needed_bytes)
        )
    }
}

impl DirectoryShared {
    /// Notes how much room there is.
    pub(crate) fn note_space(&self, space: Space) {
        let mut seen = self.room.seen.lock();
        seen.space = space;
        let has_made_room = is_exhausted(space) && self.release_reserve(&mut seen);
        let is_short = seen.is_short(self.room.is_full(), self.clock.monotonic());
        self.publish_fullness(is_short);
        let critical = is_critical(space) && !has_made_room;
        if self.room.is_critical.swap(critical, Ordering::AcqRel) != critical {
            self.room.fullness.send_replace(is_short);
        }
    }

    /// Fails if a log with this configuration may not be created or appended to.
    pub(crate) fn check_room_for(&self, config: &TopicConfig) -> Result<(), StorageError> {
        let checked = self.check_writable();
        if !config.frees_space || !matches!(checked, Err(StorageError::DiskFull(_))) {
            return checked;
        }
        // A replica that catches up could take all the room before the next checkpoint looks.
        let Ok(space) = self.disk.space(&self.path) else { return checked };
        self.note_space(space);
        if self.room.is_critical() { checked } else { Ok(()) }
    }

    /// True if a new segment is allocated in full. On a full disk that would take the last room.
    pub(crate) fn preallocates(&self, config: &TopicConfig) -> bool {
        config.preallocate && !self.room.is_full()
    }

    /// Notes that the disk had no room for something, so that everybody knows at once and not only
    /// at the next checkpoint. Returns true if the reserve has made room meanwhile.
    pub(crate) fn note_refusal(&self) -> bool {
        let none = Space { total_bytes: 0, available_bytes: 0 };
        let space = self.disk.space(&self.path).unwrap_or(none);
        let mut seen = self.room.seen.lock();
        let has_made_room = is_exhausted(space) && self.release_reserve(&mut seen);
        if !self.room.is_full() {
            seen.space = space;
            let until = self.clock.monotonic().plus(REFUSAL_COUNTS);
            seen.refusal = Some(RefusedWrite { until, available_bytes: space.available_bytes });
            self.publish_fullness(true);
        }
        has_made_room
    }

    fn publish_fullness(&self, is_full: bool) {
        if self.room.is_full.swap(is_full, Ordering::AcqRel) == is_full {
            return;
        }
        if is_full {
            tracing::error!(directory = %self.path.display(), "the disk is full: records are refused");
        } else {
            tracing::info!(directory = %self.path.display(), "the disk has free space again");
        }
        self.room.fullness.send_replace(is_full);
    }

    /// Returns true if there was a reserve.
    fn release_reserve(&self, seen: &mut Seen) -> bool {
        if !std::mem::take(&mut seen.has_reserve) {
            return false;
        }
        let released = self.disk.remove_file(&self.path.join(RESERVE));
        tracing::warn!(directory = %self.path.display(), ?released, "only the reserved disk space is left");
        released.is_ok()
    }

    /// Sets up a reserve if there is none and plenty of room.
    pub(crate) fn keep_reserve(&self) {
        let mut seen = self.room.seen.lock();
        let kept = kept_bytes(seen.space.total_bytes);
        if seen.has_reserve || self.room.is_full() || seen.space.available_bytes < kept * 3 {
            return;
        }
        // If it cannot be created now, it is not tried again: the file system may not support it.
        seen.has_reserve = true;
        let reserve = self.path.join(RESERVE);
        let made = self.disk.open(&reserve, OpenMode::Create);
        if let Err(error) = made.and_then(|file| file.allocate(kept / 2)) {
            tracing::warn!(path = %reserve.display(), %error, "no reserve can be set aside");
        }
    }
}

impl LogDirectory {
    /// The room on the file system that the directory lies on.
    pub fn space(&self) -> Result<Space, StorageError> {
        let path = &self.shared.path;
        self.shared.disk.space(path).map_err(StorageError::io("read the free space of", path))
    }

    /// Checks how much room there is. Fails if the directory is gone, as when a disk was pulled.
    pub fn check_room(&self) -> Result<(), StorageError> {
        match self.space() {
            Ok(space) => self.shared.note_space(space),
            Err(gone) if gone.is_not_found() => return Err(gone),
            Err(error) => tracing::warn!(%error, "cannot tell how full the disk is"),
        }
        Ok(())
    }

    /// True if records are refused for lack of room.
    pub fn is_full(&self) -> bool {
        self.shared.room.is_full()
    }

    /// True if even the records that free space are refused ([`TopicConfig::frees_space`]).
    pub fn is_room_critical(&self) -> bool {
        self.shared.room.is_critical()
    }

    /// Tells whether records are refused for lack of room, and when that or [`Self::is_room_critical`] changes.
    pub fn watch_full(&self) -> watch::Receiver<bool> {
        self.shared.room.fullness.subscribe()
    }

    /// The reason why records are refused, if it is lack of room.
    pub fn shortage(&self) -> Option<Shortage> {
        let seen = self.shared.room.seen.lock();
        self.is_full().then(|| Shortage {
            path: self.shared.path.clone(),
            available_bytes: seen.space.available_bytes,
            needed_bytes: kept_bytes(seen.space.total_bytes) * 2,
        })
    }
}

impl Log {
    /// True if its directory has no room for more records.
    pub fn lacks_room(&self) -> bool {
        let room = &self.shared.room;
        room.is_full() && {
            let config = self.config.load();
            !config.uses_reserve && (!config.frees_space || room.is_critical())
        }
    }

    /// Fails if no record may be appended.
    pub(crate) fn check_appendable(&self) -> Result<(), StorageError> {
        match self.check_writable() {
            Err(StorageError::DiskFull(_)) => self.shared.check_room_for(&self.config()),
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;

    use super::*;
    use crate::directory::free_space::KEPT_BYTES;
    use crate::testing::world::{EPOCH, World, batch, one_log};
    use crate::{AppendOrigin, PreviousRun};
    use ottla_types::Monotonic;

    const MB: u64 = 1 << 20;

    /// Fills the rest of the disk with another file.
    fn fill(world: &World) {
        let other = world.disk.open(Path::new("/other"), OpenMode::Create).unwrap();
        other.set_len(100_000).unwrap();
        let used = u64::MAX - world.disk.space(Path::new("/")).unwrap().available_bytes;
        world.disk.set_capacity(Some(used));
    }

    #[test]
    fn disk_is_full_below_kept_bytes_and_has_room_above_twice_that() {
        for (total_mb, available_mb, was_short, refused_with_mb, expected) in [
            (100_000, 33, false, None, false),
            (100_000, 31, false, None, true),
            (100_000, 63, true, None, true),
            (100_000, 64, true, None, false),
            // On a small disk less is kept.
            (100, 3, false, None, false),
            (100, 1, false, None, true),
            // A refusal by the file system counts for more than the room it reports, unless that
            // has risen.
            (100_000, 500, true, Some(500), true),
            (100_000, 540, true, Some(500), false),
        ] {
            let space = Space { total_bytes: total_mb * MB, available_bytes: available_mb * MB };
            let until = Monotonic(REFUSAL_COUNTS);
            let refusal = refused_with_mb.map(|available_mb: u64| RefusedWrite {
                until,
                available_bytes: available_mb * MB,
            });
            let has_refusal = refusal.is_some();
            let seen = Seen { space, refusal, has_reserve: false };
            let context = format!("{available_mb} of {total_mb} MB, {was_short}");
            assert_eq!(seen.is_short(was_short, Monotonic::default()), expected, "{context}");
            assert!(!has_refusal || !seen.is_short(was_short, until), "it is tried again");
        }
    }

    #[test]
    fn disk_full_is_published_at_once_and_free_space_at_the_next_check() {
        let world = World::new();
        let (directory, log) = one_log(&world);
        let append = || log.append_as_leader(batch(10), EPOCH, AppendOrigin::Client);
        append().unwrap();
        let watching = directory.watch_full();
        assert_eq!((directory.shortage(), log.lacks_room()), (None, false));
        fill(&world);
        append().unwrap_err();
        assert!(*watching.borrow() && directory.is_full() && log.lacks_room());
        let message = directory.shortage().unwrap().to_string();
        assert!(message.starts_with("the disk of /data is full, with 0.0 MB left: "), "{message}");
        world.disk.set_capacity(None);
        directory.check_room().unwrap();
        assert!(!*watching.borrow() && !directory.is_full());
        append().unwrap();
    }

    /// KAFKA-13773: a start that failed has changed nothing.
    #[test]
    fn start_on_full_disk_keeps_the_shutdown_marker_of_the_last_run() {
        let world = World::new();
        let (directory, log) = one_log(&world);
        log.append_as_leader(batch(10), EPOCH, AppendOrigin::Client).unwrap();
        drop(directory);
        for is_clean in [false, true] {
            fill(&world);
            let refused = world.try_open().unwrap_err().to_string();
            assert!(refused.contains("is full: make room there"), "{refused}");
            world.disk.set_capacity(None);
            let directory = world.open();
            let found = matches!(directory.previous_run(), PreviousRun::Clean { .. });
            assert_eq!(found, is_clean);
            directory.close_blocking().unwrap();
        }
    }

    #[test]
    fn reserve_file_is_released_on_a_full_disk_and_before_a_start() {
        let world = World::new();
        let (directory, _) = one_log(&world);
        let reserve = Path::new("/data").join(RESERVE);
        let keep = |directory: &Arc<LogDirectory>| {
            directory.check_room().unwrap();
            directory.shared.keep_reserve();
        };
        keep(&directory);
        assert_eq!(world.disk.allocated_bytes(&reserve), KEPT_BYTES / 2);
        fill(&world);
        assert!(directory.shared.note_refusal(), "it makes room");
        assert!(!world.disk.exists(&reserve) && !directory.shared.note_refusal());
        keep(&directory);
        assert!(!world.disk.exists(&reserve), "there is no room for it");
        world.disk.set_capacity(None);
        keep(&directory);
        assert!(world.disk.exists(&reserve));
        drop(directory);

        make_room_to_start(&*world.disk, Path::new("/data"));
        assert!(world.disk.exists(&reserve), "there is room enough");
        fill(&world);
        make_room_to_start(&*world.disk, Path::new("/data"));
        assert!(!world.disk.exists(&reserve));
    }
}
