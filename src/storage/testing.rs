//! Opens a catalog again, and holds up jobs, for tests.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::path::Path;
use std::time::Duration;

use crate::{CatalogError, SledCatalog};
use ottla_types::Clock;
use ottla_types::clock::SystemClock;

pub use crate::held_offload::{Held, HeldOffload};

/// Opens a catalog that may just have been dropped: sled closes its file on a separate thread, a moment
/// after that.
pub fn open_again(directory: &Path) -> Result<SledCatalog, CatalogError> {
    let patience = SystemClock::new();
    loop {
        match SledCatalog::open(directory) {
            Err(CatalogError::Locked) if patience.monotonic().0 < Duration::from_secs(60) => {
                std::thread::yield_now();
            }
            opened => return opened,
        }
    }
}
