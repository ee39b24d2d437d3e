//! Tells how the previous run of a directory ended (rule `unclean`), by two files: the running
//! marker, which exists from opening to closing, and Kafka's clean-shutdown marker.
//!
//! A directory that is rolled back in place gets an earlier running marker of the same run, on the same
//! mount. So the marker has a stamp that keeps rising, and a file in the machine's memory has the same.
//! Without that file, nothing shows that the marker is the run's last one.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::StorageError;
use crate::log_ends::{self, LogEnds, NotedEnd};
use crate::stored::format::{RunningMarker, from_checked_bytes, to_checked_bytes};
use ottla_storage::{Disk, OpenMode, Origin};
use ottla_types::{BrokerEpoch, DirectoryId, TopicIdPartition};

const RUNNING: &str = ".ottla_running";
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
/// Has the last attempt to register with the directory (`old_copy`).
pub(crate) const REGISTRATION: &str = ".ottla_registration";
/// Says that the directory is a restored snapshot (`restored`).
pub(crate) const RESTORED: &str = ".ottla_restored";
/// A directory in memory. It outlives the process, and no snapshot of a disk has it.
const SHARED_MEMORY: &str = "/dev/shm";

/// The stamps of a minute. The kernel writes a page back sooner, so a detached volume loses no more.
const UNSYNCED_STAMPS: i64 = 240;

/// The end of the previous run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PreviousRun {
    /// There was none: the directory is new.
    Fresh,
    /// It closed the directory.
    Clean {
        /// The broker epoch of that run.
        broker_epoch: BrokerEpoch,
    },
    /// Its process died, but since then the machine has been up, and the file system mounted and not
    /// rolled back: the page cache has survived, so nothing is lost.
    ProcessDied {
        /// The broker epoch of that run.
        broker_epoch: BrokerEpoch,
    },
    /// The machine stopped, or that is unknown: records that were not synced may be lost.
    Unclean {
        /// `None` if unknown.
        broker_epoch: Option<BrokerEpoch>,
    },
}

impl PreviousRun {
    /// The broker epoch under which this directory's logs are as the controller believes; `None`
    /// if they may have lost something.
    pub fn intact_epoch(self) -> Option<BrokerEpoch> {
        match self {
            PreviousRun::Clean { broker_epoch } | PreviousRun::ProcessDied { broker_epoch } => {
                Some(broker_epoch)
            }
            PreviousRun::Fresh | PreviousRun::Unclean { .. } => None,
        }
    }

    pub(crate) fn known_epoch(self) -> Option<BrokerEpoch> {
        match self {
            PreviousRun::Unclean { broker_epoch } => broker_epoch,
            PreviousRun::Fresh | PreviousRun::Clean { .. } | PreviousRun::ProcessDied { .. } => {
                self.intact_epoch()
            }
        }
    }

    /// The same run, after its logs have turned out to be damaged.
    pub(crate) fn damaged(self) -> PreviousRun {
        PreviousRun::Unclean { broker_epoch: self.known_epoch() }
    }
}

/// The markers of one directory.
#[derive(Debug, Clone)]
pub(crate) struct Markers {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) directory: PathBuf,
    pub(crate) directory_id: DirectoryId,
    pub(crate) boot_id: String,
}

impl Markers {
    /// True if the name is that of a marker.
    pub(crate) fn is_marker(name: &str) -> bool {
        [RUNNING, CLEAN_SHUTDOWN, REGISTRATION, RESTORED].contains(&name)
    }

    /// Reads both markers. Must be called before any log is loaded.
    pub(crate) fn previous_run(&self, is_new: bool) -> PreviousRun {
        let running = self.read_running();
        // Files that are copied back over a directory leave a later clean-shutdown marker in place.
        let is_latest = running.as_ref().is_none_or(|marker| self.is_latest(marker));
        if is_latest && let Some(broker_epoch) = self.read_clean() {
            return PreviousRun::Clean { broker_epoch };
        }
        match running {
            Some(marker) => {
                let broker_epoch = BrokerEpoch(marker.broker_epoch);
                let known = broker_epoch != BrokerEpoch::NONE;
                let same_boot = !self.boot_id.is_empty() && *marker.boot_id == *self.boot_id;
                let same_directory = marker.directory_id == self.directory_id.0;
                let same_files = is_latest && self.is_where_it_was(&marker);
                if known && same_boot && same_directory && same_files {
                    PreviousRun::ProcessDied { broker_epoch }
                } else {
                    PreviousRun::Unclean { broker_epoch: known.then_some(broker_epoch) }
                }
            }
            None if is_new => PreviousRun::Fresh,
            None => PreviousRun::Unclean { broker_epoch: None },
        }
    }

    pub(crate) fn warn_of_rollback(&self) {
        tracing::warn!(
            path = %self.directory.display(),
            "the directory is not as its last run left it, as after a restore from a snapshot: \
             its replicas leave the ISRs and catch up. Later records that no other replica has are lost"
        );
    }

    /// Returns the ends of the logs that the previous run has changed.
    pub(crate) fn noted_log_ends(&self) -> BTreeMap<TopicIdPartition, NotedEnd> {
        let Some(last) = self.last_stamp() else { return BTreeMap::new() };
        let content = self.disk.read(&log_ends::path_beside(&self.stamp_path()));
        log_ends::noted(&content.unwrap_or_default(), last)
    }

    /// True if the marker may be where it was written. The page cache survives only while the file
    /// system stays mounted, and not for a copy. A volume may be detached, or rolled back to a
    /// snapshot, while the machine runs on.
    ///
    /// If the system does not tell, the stamp must suffice.
    fn is_where_it_was(&self, marker: &RunningMarker) -> bool {
        let known = |number: i64| (number != 0).then_some(number.cast_unsigned());
        let before = Origin { mounting: known(marker.mounting), born: known(marker.born) };
        let now = self.disk.origin(&self.directory.join(RUNNING));
        now.is_ok_and(|now| now.can_be(&before))
    }

    /// True if the run is known to have ended with this marker. A process that dies in
    /// [`Self::stamp`] leaves the marker one ahead. Releases up to 0.3.0 write no stamp.
    fn is_latest(&self, marker: &RunningMarker) -> bool {
        match self.last_stamp() {
            Some(last) => marker.stamp != 0 && [last, last.wrapping_add(1)].contains(&marker.stamp),
            // A real machine without a place for stamps has no boot id either: see `kernel_boot_id`.
            None => !self.can_stamp() && !self.boot_id.is_empty(),
        }
    }

    /// True if the running marker is older than a lost page cache explains.
    fn is_rolled_back(&self) -> bool {
        self.outdated_marker().is_some_and(|(marker, age)| {
            let now = self.disk.origin(&self.directory).ok().and_then(|origin| origin.mounting);
            let is_remounted = now.is_some_and(|now| now.cast_signed() != marker.mounting);
            // A volume that has run on another machine has that one's stamp.
            *marker.boot_id == *self.boot_id && !(is_remounted && age <= UNSYNCED_STAMPS)
        })
    }

    /// Writes the restore marker after a rollback. Must come before the running marker or the stamp changes.
    fn note_rollback(&self) -> Result<(), StorageError> {
        if self.is_rolled_back() { self.note_restore() } else { Ok(()) }
    }

    pub(crate) fn note_restore(&self) -> Result<(), StorageError> {
        let path = self.directory.join(RESTORED);
        self.disk.write_atomic(&path, &[]).map_err(StorageError::io("write", &path))
    }

    /// True if the directory has the restore marker, or gets it in [`Self::begin`].
    pub(crate) fn is_restored(&self) -> Result<bool, StorageError> {
        let path = self.directory.join(RESTORED);
        let is_marked = self.disk.try_exists(&path).map_err(StorageError::io("look for", &path))?;
        Ok(is_marked || self.is_rolled_back())
    }

    /// True if the directory was set back while this process had it open.
    pub(crate) fn is_set_back(&self) -> bool {
        self.outdated_marker().is_some()
    }

    /// Returns the running marker if it is older than the last stamp, and by how many stamps.
    fn outdated_marker(&self) -> Option<(RunningMarker, i64)> {
        let (last, marker) = (self.last_stamp()?, self.read_running()?);
        let age = last.saturating_sub(marker.stamp);
        // A damaged marker has no stamp.
        (marker.stamp != 0 && age > 0).then_some((marker, age))
    }

    /// True if the machine has a place for stamps.
    pub(crate) fn can_stamp(&self) -> bool {
        self.disk.exists(Path::new(SHARED_MEMORY))
    }

    /// Outdates all copies of the running marker. Nothing is synced: the stamp matters only while
    /// the page cache survives. Must not run at the same time as [`Self::write_running`].
    ///
    /// A failure removes the last stamp, which would go on vouching for all later snapshots.
    pub(crate) fn stamp(&self, ends: &LogEnds) -> io::Result<()> {
        let raised = match ends.is_kept() {
            true => self.raise_stamp().map(|stamp| ends.note_stamp(stamp)),
            false => Err(io::Error::other("the ends of the logs cannot be kept")),
        };
        if raised.is_err() && self.disk.exists(&self.stamp_path()) {
            self.disk.remove_file(&self.stamp_path())?;
        }
        raised
    }

    /// Begins to keep this run's log ends. After a failure the first stamp fails too.
    pub(crate) fn keep_log_ends(&self, ends: &LogEnds) {
        if self.can_stamp()
            && let Err(error) =
                ends.begin(&self.disk, self.stamp_path(), self.last_stamp().unwrap_or(0))
        {
            tracing::warn!("{}: {error}", log_ends::path_beside(&self.stamp_path()).display());
        }
    }

    fn raise_stamp(&self) -> io::Result<i64> {
        let file = self.disk.open(&self.directory.join(RUNNING), OpenMode::Write)?;
        let size_bytes = usize::try_from(file.size_bytes()?).map_err(io::Error::other)?;
        let content = file.read_vec_at(size_bytes, 0)?;
        let marker: RunningMarker =
            from_checked_bytes(&content).ok_or(io::ErrorKind::InvalidData)?;
        if marker.stamp != self.last_stamp().unwrap_or(0) {
            return Err(io::Error::other("the stamp is gone, or the directory was rolled back"));
        }
        let stamp = marker.stamp.wrapping_add(1);
        // In place, so that the file keeps its origin. It never gets shorter.
        file.write_at(&[IoSlice::new(&to_checked_bytes(&RunningMarker { stamp, ..marker }))], 0)?;
        self.keep_stamp(stamp).map(|()| stamp)
    }

    fn last_stamp(&self) -> Option<i64> {
        let path = Some(self.stamp_path()).filter(|path| self.disk.exists(path))?;
        let content = self.disk.read(&path).ok()?;
        Some(i64::from_be_bytes(*content.first_chunk::<8>()?))
    }

    fn keep_stamp(&self, stamp: i64) -> io::Result<()> {
        let file = self.disk.open(&self.stamp_path(), OpenMode::Create)?;
        file.write_at(&[IoSlice::new(&stamp.to_be_bytes())], 0)
    }

    fn stamp_path(&self) -> PathBuf {
        stamp_path(&self.directory, self.directory_id)
    }

    /// True if the page cache may hold what an earlier process could not sync: no run has closed
    /// the directory since, and the machine is not known to have stopped.
    pub(crate) fn cache_survived(&self) -> bool {
        let other_boot = |marker: RunningMarker| {
            let boots = [&*marker.boot_id, &*self.boot_id];
            boots.iter().all(|boot| !boot.is_empty()) && boots[0] != boots[1]
        };
        self.read_clean().is_none() && !self.read_running().is_some_and(other_boot)
    }

    /// Notes that a run has begun whose logs are as `previous` left them. Only then removes the
    /// clean-shutdown marker: from here on, a crash must not look like a clean shutdown.
    pub(crate) fn begin(&self, previous: PreviousRun) -> Result<(), StorageError> {
        self.write_running(previous.intact_epoch().unwrap_or(BrokerEpoch::NONE))?;
        self.remove(CLEAN_SHUTDOWN)
    }

    /// Notes the running broker's epoch.
    pub(crate) fn write_running(&self, broker_epoch: BrokerEpoch) -> Result<(), StorageError> {
        self.note_rollback()?;
        let number = |known: Option<u64>| known.unwrap_or(0).cast_signed();
        let stamp = self.last_stamp().unwrap_or(0);
        let content = |written: &Path| {
            let origin = self.disk.origin(written)?;
            let marker = RunningMarker {
                broker_epoch: broker_epoch.0,
                directory_id: self.directory_id.0,
                boot_id: self.boot_id.as_str().into(),
                mounting: number(origin.mounting),
                born: number(origin.born),
                stamp,
            };
            Ok(to_checked_bytes(&marker))
        };
        let path = self.directory.join(RUNNING);
        let written = self.disk.write_atomic_with(&path, &content);
        written.map_err(StorageError::io("write", &path))
    }

    /// Notes that the directory was closed with everything on the device.
    pub(crate) fn end(&self, broker_epoch: BrokerEpoch) -> Result<(), StorageError> {
        self.note_rollback()?;
        let path = self.directory.join(CLEAN_SHUTDOWN);
        let written = self.disk.write_atomic(&path, clean_marker(broker_epoch).as_bytes());
        written.map_err(StorageError::io("write", &path))?;
        self.remove(RUNNING)?;
        // Outdates the run's last marker too, even if that is one ahead.
        if let Some(last) = self.last_stamp()
            && let Err(error) = self.keep_stamp(last.wrapping_add(2))
        {
            tracing::warn!("{}: {error}", self.stamp_path().display());
        }
        let ends = log_ends::path_beside(&self.stamp_path());
        if self.disk.exists(&ends)
            && let Err(error) = self.disk.remove_file(&ends)
        {
            tracing::warn!("{}: {error}", ends.display());
        }
        Ok(())
    }

    /// Tells this clean-shutdown marker from any other, and from its copies where the file system can.
    pub(crate) fn clean_shutdown_id(&self) -> Option<u64> {
        let path = self.directory.join(CLEAN_SHUTDOWN);
        let modified = || Some(self.disk.modified(&path).ok()??.0.cast_unsigned());
        self.disk.origin(&path).ok()?.born.or_else(modified)
    }

    fn read_running(&self) -> Option<RunningMarker> {
        let content = self.disk.read(&self.directory.join(RUNNING)).ok()?;
        // An unreadable marker proves nothing, and no clean shutdown either.
        let damaged = RunningMarker { broker_epoch: -1, ..RunningMarker::default() };
        (content.len() >= size_of::<u32>()).then(|| from_checked_bytes(&content).unwrap_or(damaged))
    }

    fn read_clean(&self) -> Option<BrokerEpoch> {
        let content = self.disk.read(&self.directory.join(CLEAN_SHUTDOWN)).ok()?;
        let json: serde_json::Value = serde_json::from_slice(&content).ok()?;
        let epoch = json.get("brokerEpoch")?.as_i64().map(BrokerEpoch)?;
        // It has no checksum: only exactly what was written there is trusted.
        (content == clean_marker(epoch).as_bytes()).then_some(epoch)
    }

    pub(crate) fn remove(&self, name: &str) -> Result<(), StorageError> {
        remove_durably(&*self.disk, &self.directory, name)
    }
}

fn remove_durably(disk: &dyn Disk, directory: &Path, name: &str) -> Result<(), StorageError> {
    remove_if_there(disk, &directory.join(name))?;
    disk.sync_dir(directory).map_err(StorageError::io("sync", directory))
}

fn remove_if_there(disk: &dyn Disk, path: &Path) -> Result<(), StorageError> {
    if disk.exists(path) {
        disk.remove_file(path).map_err(StorageError::io("remove", path))?;
    }
    Ok(())
}

/// A copy of the directory on the same machine has the same id, and another path.
fn stamp_path(directory: &Path, id: DirectoryId) -> PathBuf {
    let place = crc32c::crc32c(directory.as_os_str().as_encoded_bytes());
    Path::new(SHARED_MEMORY).join(format!("ottla-{id}-{place:08x}"))
}

/// Removes the evidence of a restore from a closed directory. Without the last stamp, a running marker counts as unclean.
pub(crate) fn accept_restore(
    disk: &dyn Disk,
    directory: &Path,
    id: DirectoryId,
) -> Result<(), StorageError> {
    remove_if_there(disk, &stamp_path(directory, id))?;
    remove_durably(disk, directory, RESTORED)
}

/// Kafka's clean-shutdown marker, byte for byte.
pub(crate) fn clean_marker(broker_epoch: BrokerEpoch) -> String {
    format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}")
}

/// Returns the kernel's boot id, which tells a restarted machine from a restarted process. It is
/// empty if there is none, or no `/dev/shm`, as on macOS: a rollback would then pass for a restart.
pub fn kernel_boot_id() -> String {
    if !Path::new(SHARED_MEMORY).is_dir() {
        return String::new();
    }
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id");
    id.unwrap_or_default().trim().to_owned()
}
