//! The room on a data directory's disk, as its logs see it.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use ottla_storage::Space;
use ottla_types::{Monotonic, watch};

/// Below this much room, or a fiftieth of a smaller disk, records are refused.
pub(super) const KEPT_BYTES: u64 = 32 << 20;
/// The file that holds the reserve.
pub const RESERVE: &str = ".ottla_reserve";

/// Returns the room below which a disk of that size takes no records.
pub fn kept_bytes(total_bytes: u64) -> u64 {
    KEPT_BYTES.min(total_bytes / 50)
}

/// True if there is so little room that the reserve is needed.
pub(super) fn is_exhausted(space: Space) -> bool {
    space.available_bytes < kept_bytes(space.total_bytes) / 4
}

/// True if the room that is left is for the catalog and the cluster's metadata alone.
pub(crate) fn is_critical(space: Space) -> bool {
    space.available_bytes < kept_bytes(space.total_bytes) / 8
}

/// The room in a directory, as its logs see it.
#[derive(Debug)]
pub(crate) struct Room {
    /// Read by every append.
    pub(super) is_full: AtomicBool,
    pub(super) is_critical: AtomicBool,
    /// Also wakes its receivers when `is_critical` changes.
    pub(super) fullness: watch::Sender<bool>,
    pub(super) seen: Mutex<Seen>,
}

#[derive(Debug)]
pub(super) struct Seen {
    pub(super) space: Space,
    pub(super) refusal: Option<RefusedWrite>,
    pub(super) has_reserve: bool,
}

/// A refusal by the file system for lack of room.
#[derive(Debug)]
pub(super) struct RefusedWrite {
    /// Time until which it counts.
    pub(super) until: Monotonic,
    /// The room that the file system reported then.
    pub(super) available_bytes: u64,
}

impl Room {
    pub(crate) fn new(has_reserve: bool) -> Room {
        let space = Space { total_bytes: 0, available_bytes: 0 };
        Room {
            is_full: AtomicBool::new(false),
            is_critical: AtomicBool::new(false),
            fullness: watch::Sender::new(false),
            seen: Mutex::new(Seen { space, refusal: None, has_reserve }),
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Acquire)
    }

    pub(crate) fn is_critical(&self) -> bool {
        self.is_critical.load(Ordering::Acquire)
    }
}

impl Seen {
    /// True if there is too little room. Records are taken again only with twice as much, since
    /// every change costs their clients a change of leaders.
    pub(super) fn is_short(&self, was_short: bool, now: Monotonic) -> bool {
        let Space { total_bytes, available_bytes } = self.space;
        let kept = kept_bytes(total_bytes);
        let is_refused = self.refusal.as_ref().is_some_and(|refusal| {
            now < refusal.until && available_bytes <= refusal.available_bytes.saturating_add(kept)
        });
        is_refused || available_bytes < if was_short { kept * 2 } else { kept }
    }
}
