//! What a log that has lost synced records has left behind the loss (rule `salvage`).

use std::ops::Range;

use serde::{Deserialize, Serialize};

use ottla_types::random::mix;
use ottla_types::{LeaderEpoch, Offset};

/// A summary of the offsets behind a log's first gap. Greater is better. The default stands for none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartialLog {
    last_epoch: i32,
    end: i64,
    count: i64,
    first: i64,
    last_gap_end: i64,
    /// Tells logs apart that differ only between their first and their last gap.
    digest: u64,
}

impl PartialLog {
    /// Sums up ranges that are in order, and each follow a gap.
    pub fn of(ranges: &[Range<Offset>], last_epoch: LeaderEpoch) -> Self {
        let Some((first, last)) = ranges.first().zip(ranges.last()) else { return Self::default() };
        let bounds = ranges.iter().flat_map(|it| [it.start, it.end]);
        Self {
            last_epoch: last_epoch.0,
            end: last.end.0,
            count: ranges.iter().map(|it| it.end.since(it.start)).sum(),
            first: first.start.0,
            last_gap_end: last.start.0,
            digest: bounds.fold(0, |digest, bound| mix(digest ^ bound.0.unsigned_abs())),
        }
    }

    /// True if records are left behind a gap.
    pub(super) fn has_gap(self) -> bool {
        self.count > 0
    }

    /// True if the leader's log is known to have all these records, before its first gap or behind its last. With an earlier
    /// epoch it has others at these offsets.
    pub(super) fn is_within(self, (epoch, log_end): (LeaderEpoch, Offset), leader: Self) -> bool {
        let is_before = self.last_epoch <= epoch.0 && self.end <= log_end.0;
        let is_behind = self.last_epoch <= leader.last_epoch
            && leader.last_gap_end <= self.first
            && self.end <= leader.end;
        !self.has_gap() || self == leader || is_before || is_behind
    }
}
