//! Damage that was found in a log.

use std::collections::BTreeSet;

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use ottla_types::Offset;

/// A part of a segment that no longer holds what was written there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The base offset of the segment.
    pub segment: Offset,
    /// Position in the file at which the damage begins.
    pub position: u64,
    /// Position in the file of the next sound batch, or the end that the file should have.
    pub end: u64,
    /// The first unreadable offset.
    pub from: Offset,
    /// The offset after the last unreadable one.
    pub to: Offset,
    /// A description of the damage.
    pub reason: String,
}

/// The damage of one log that was met since the log was opened.
#[derive(Debug, Default)]
pub(crate) struct Rot {
    /// Sorted by offset; almost always empty.
    pub(super) found: ArcSwap<Vec<Finding>>,
    /// Segments that a reader could not read and that were not verified since, by base offset.
    pub(super) suspects: Mutex<BTreeSet<Offset>>,
}
