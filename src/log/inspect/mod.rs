//! Reads the files of a log without opening its directory, for `dump-log`. Nothing is locked or
//! changed, so that a file can be read while it is being written.
//!
//! - `reader`: reads the batches of one segment file, and finds damage between them
//! - `known`: reads the catalog's view of the logs; `marks`: checks its index
//! - `derived`: derives a log's state from its batches, if the catalog cannot be asked

mod derived;
mod known;
mod marks;
mod reader;

use std::path::{Path, PathBuf};

use crate::error::StorageError;
use crate::segment::base_offset_of;
use ottla_storage::Disk;
use ottla_types::Offset;

pub use crate::known::index::IndexEntry;
pub use derived::{Derived, derive};
pub use known::{KnownLog, KnownProgress, KnownSegment, known_logs};
pub use marks::{Mismatch, mismatches};
pub use reader::{DamagedBytes, InspectedBatch, Piece, SegmentReader};

/// The segment files in a log's directory, oldest first.
///
/// # Errors
/// The directory cannot be listed.
pub fn segment_files(disk: &dyn Disk, directory: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let entries = disk.list(directory).map_err(StorageError::io("list", directory))?;
    let mut bases: Vec<(Offset, String)> = entries
        .into_iter()
        .filter_map(|entry| base_offset_of(&entry.name).map(|base| (base, entry.name)))
        .collect();
    bases.sort_unstable();
    Ok(bases.into_iter().map(|(_, name)| directory.join(name)).collect())
}
