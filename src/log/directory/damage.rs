//! Notes damage that opening a directory finds, durably and before anything is mended: a start that
//! fails halfway must find it again, or the directory would look as if nothing had happened.

use parking_lot::Mutex;

use crate::directory::marker::{Markers, PreviousRun};
use crate::error::StorageError;

/// Notes damage in one directory.
#[derive(Debug)]
pub(crate) struct DamageNotes {
    markers: Markers,
    previous_run: PreviousRun,
    is_noted: Mutex<bool>,
}

impl DamageNotes {
    /// Begins without damage, in a directory whose last run ended as `previous_run` says.
    pub(crate) fn new(markers: Markers, previous_run: PreviousRun) -> Self {
        Self { markers, previous_run, is_noted: Mutex::new(false) }
    }

    /// Notes that data is gone that was known to be on the device.
    pub(crate) fn lost(&self) -> Result<(), StorageError> {
        let mut is_noted = self.is_noted.lock();
        if !*is_noted {
            self.markers.begin(self.previous_run.damaged())?;
            *is_noted = true;
        }
        Ok(())
    }

    /// Notes that data is gone that was written, but not known to be on the device. That is
    /// expected if the machine stopped. If only the process died, it is damage: the page cache
    /// should have had the data.
    pub(crate) fn lost_unsynced(&self) -> Result<(), StorageError> {
        match self.previous_run {
            PreviousRun::ProcessDied { .. } => self.lost(),
            // Nothing is appended after the last checkpoint of a run that closes its directory.
            PreviousRun::Clean { .. } | PreviousRun::Fresh | PreviousRun::Unclean { .. } => Ok(()),
        }
    }

    /// True if only the previous run's process has died: all that it wrote should be there, synced or not.
    pub(crate) fn was_killed(&self) -> bool {
        matches!(self.previous_run, PreviousRun::ProcessDied { .. })
    }

    /// True if the previous run has closed the directory, and so has left no incomplete batch.
    pub(crate) fn was_closed(&self) -> bool {
        matches!(self.previous_run, PreviousRun::Clean { .. })
    }

    /// Returns how the previous run ended, or that it counts as unclean if damage was found.
    pub(crate) fn previous_run(&self) -> PreviousRun {
        if *self.is_noted.lock() { self.previous_run.damaged() } else { self.previous_run }
    }
}
