//! The syncs of one file or folder. Linux reports a failed write-back to only one of them, and then counts the pages as clean. So a
//! sync that runs beside or after a failed one succeeds, and proves nothing.

use std::io;
use std::sync::OnceLock;

use parking_lot::Mutex;

/// Runs one sync at a time, and keeps the first failure for good.
#[derive(Debug, Default)]
pub(crate) struct SerialSyncs {
    turn: Mutex<()>,
    failure: OnceLock<io::Error>,
}

impl SerialSyncs {
    /// Fails if a sync has failed. Does not wait for one.
    pub(crate) fn check(&self) -> io::Result<()> {
        let Some(error) = self.failure.get() else { return Ok(()) };
        Err(io::Error::new(error.kind(), format!("an earlier sync failed: {error}")))
    }

    pub(crate) fn run(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let _turn = self.turn.lock();
        self.check()?;
        sync().inspect_err(|error| {
            self.failure.get_or_init(|| io::Error::new(error.kind(), error.to_string()));
        })
    }
}
