//! The tombstones and transaction markers that compaction has removed from a log (rule `tombstones`).

use ottla_protocol::own::removed_tombstones::Removed;
use ottla_types::Offset;

/// What a log may lack. A copy inherits this from its source.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RemovedTombstones {
    /// They all lie below this offset, which was committed.
    pub end: Offset,
    /// Random, and drawn again whenever more are removed.
    pub(crate) id: i64,
    /// A leader was elected that lacked values below this offset (rule `cuts`). They count as deleted.
    pub(crate) lost_end: Offset,
    /// True while a repair has replaced only some segments by those of another replica. A record below `end` may be back
    /// without its tombstone then. Also true while a repair is demanded (rule `cuts`). This is not sent.
    pub is_mixed: bool,
}

impl RemovedTombstones {
    pub fn from_field(field: &Removed) -> Self {
        let (end, lost_end) = (Offset(field.end_offset), Offset(field.lost_end_offset));
        Self { end, id: field.id, lost_end, is_mixed: false }
    }

    pub fn to_field(self) -> Removed {
        Removed { end_offset: self.end.0, id: self.id, lost_end_offset: self.lost_end.0 }
    }
}
