//! The records on which compaction has relied (rule `cuts`).

use crate::known::epochs::EpochHistory;
use ottla_protocol::own::compaction_basis::Basis;
use ottla_types::{LeaderEpoch, Offset};

/// The end of what was committed when a log, or the one that it copies, was last compacted. The default: it never was.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CompactionBasis {
    /// The records that have superseded others lie below this offset, and so do their transaction markers.
    pub end: Offset,
    /// That of the record before `end`.
    pub(crate) epoch: LeaderEpoch,
}

impl CompactionBasis {
    /// The records below `end`, of a log that has them.
    pub(crate) fn at(end: Offset, epochs: &EpochHistory) -> Self {
        epochs.epoch_at(end.plus(-1)).map(|epoch| Self { end, epoch }).unwrap_or_default()
    }

    pub fn from_field(field: &Basis) -> Self {
        Self { end: Offset(field.end_offset), epoch: LeaderEpoch(field.leader_epoch) }
    }

    pub fn to_field(self) -> Basis {
        Basis { end_offset: self.end.0, leader_epoch: self.epoch.0 }
    }
}
