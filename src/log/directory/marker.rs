//! Tells how the previous run of a directory ended (rule `unclean`), by two files: the running
//! marker, which exists from opening to closing, and Kafka's clean-shutdown marker.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use crate::error::StorageError;
use crate::stored::format::{RunningMarker, from_bytes, to_bytes};
use ottla_storage::{Disk, Origin};
use ottla_types::{BrokerEpoch, DirectoryId};

const RUNNING: &str = ".ottla_running";
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";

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
    /// Its process died, but since then the machine has been up and the file system mounted: the
    /// page cache has survived, so nothing is lost.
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
        [RUNNING, CLEAN_SHUTDOWN].contains(&name)
    }

    /// Reads both markers. Must be called before any log is loaded.
    pub(crate) fn previous_run(&self, is_new: bool) -> PreviousRun {
        if let Some(broker_epoch) = self.read_clean() {
            return PreviousRun::Clean { broker_epoch };
        }
        match self.read_running() {
            Some(marker) => {
                let broker_epoch = BrokerEpoch(marker.broker_epoch);
                let known = broker_epoch != BrokerEpoch::NONE;
                let same_boot = !self.boot_id.is_empty() && *marker.boot_id == *self.boot_id;
                let same_directory = marker.directory_id == self.directory_id.0;
                if known && same_boot && same_directory && self.is_where_it_was(&marker) {
                    PreviousRun::ProcessDied { broker_epoch }
                } else {
                    PreviousRun::Unclean { broker_epoch: known.then_some(broker_epoch) }
                }
            }
            None if is_new => PreviousRun::Fresh,
            None => PreviousRun::Unclean { broker_epoch: None },
        }
    }

    /// True if the marker may be where it was written. The page cache survives only while the file
    /// system stays mounted, and not for a copy. A volume may be detached, or rolled back to a
    /// snapshot, while the machine runs on.
    ///
    /// If the system does not tell, the boot id must suffice. This matters most for the files in a
    /// container's own layer: nobody detaches that, and they would count as unclean after each
    /// `kill -9`.
    fn is_where_it_was(&self, marker: &RunningMarker) -> bool {
        let known = |number: i64| (number != 0).then_some(number.cast_unsigned());
        let before = Origin { mounting: known(marker.mounting), born: known(marker.born) };
        let now = self.disk.origin(&self.directory.join(RUNNING));
        now.is_ok_and(|now| now.can_be(&before))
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
        let number = |known: Option<u64>| known.unwrap_or(0).cast_signed();
        let content = |written: &Path| {
            let origin = self.disk.origin(written)?;
            let marker = RunningMarker {
                broker_epoch: broker_epoch.0,
                directory_id: self.directory_id.0,
                boot_id: self.boot_id.as_str().into(),
                mounting: number(origin.mounting),
                born: number(origin.born),
            };
            let mut content = to_bytes(&marker);
            content.extend_from_slice(&crc32c::crc32c(&content).to_be_bytes());
            Ok(content)
        };
        let path = self.directory.join(RUNNING);
        let written = self.disk.write_atomic_with(&path, &content);
        written.map_err(StorageError::io("write", &path))
    }

    /// Notes that the directory was closed with everything on the device.
    pub(crate) fn end(&self, broker_epoch: BrokerEpoch) -> Result<(), StorageError> {
        let path = self.directory.join(CLEAN_SHUTDOWN);
        let written = self.disk.write_atomic(&path, clean_marker(broker_epoch).as_bytes());
        written.map_err(StorageError::io("write", &path))?;
        self.remove(RUNNING)
    }

    fn read_running(&self) -> Option<RunningMarker> {
        let content = self.disk.read(&self.directory.join(RUNNING)).ok()?;
        let (message, crc) = content.split_last_chunk::<4>()?;
        let whole = crc32c::crc32c(message) == u32::from_be_bytes(*crc);
        // An unreadable marker proves nothing, and no clean shutdown either.
        let damaged = RunningMarker { broker_epoch: -1, ..RunningMarker::default() };
        Some(if whole { from_bytes(message).unwrap_or(damaged) } else { damaged })
    }

    fn read_clean(&self) -> Option<BrokerEpoch> {
        let content = self.disk.read(&self.directory.join(CLEAN_SHUTDOWN)).ok()?;
        let json: serde_json::Value = serde_json::from_slice(&content).ok()?;
        let epoch = json.get("brokerEpoch")?.as_i64().map(BrokerEpoch)?;
        // It has no checksum: only exactly what was written there is trusted.
        (content == clean_marker(epoch).as_bytes()).then_some(epoch)
    }

    fn remove(&self, name: &str) -> Result<(), StorageError> {
        let path = self.directory.join(name);
        if self.disk.exists(&path) {
            self.disk.remove_file(&path).map_err(StorageError::io("remove", &path))?;
        }
        self.disk.sync_dir(&self.directory).map_err(StorageError::io("sync", &self.directory))
    }
}

/// Kafka's clean-shutdown marker, byte for byte.
pub(crate) fn clean_marker(broker_epoch: BrokerEpoch) -> String {
    format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}")
}

/// Returns the kernel's boot id, which tells a restarted machine from a restarted process; empty if
/// there is none.
pub fn kernel_boot_id() -> String {
    let id = if cfg!(target_os = "macos") {
        // No file has it.
        let sysctl = Command::new("/usr/sbin/sysctl").args(["-n", "kern.bootsessionuuid"]).output();
        sysctl.ok().and_then(|output| String::from_utf8(output.stdout).ok())
    } else {
        std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()
    };
    id.unwrap_or_default().trim().to_owned()
}
