//! The segments that lay behind a loss, and what a log would have with them. Pure.

use std::ops::Range;
use std::path::PathBuf;

use ottla_types::{LeaderEpoch, Offset};

/// What the name of such a file has behind the segment's.
pub const SALVAGEABLE: &str = ".salvageable-";

/// A segment that is set aside, and is taken back if its replica leads before it has been in sync.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SalvageableFile {
    pub(crate) base_offset: Offset,
    /// The offset after its last record.
    pub(crate) end: Offset,
    /// The epoch of that record.
    pub(crate) last_epoch: LeaderEpoch,
    pub(crate) path: PathBuf,
}

impl SalvageableFile {
    /// False if the log has these offsets again, or has gone another way in a later epoch.
    pub(crate) fn continues(&self, last_epoch: Option<LeaderEpoch>, log_end: Offset) -> bool {
        self.end > log_end && last_epoch.is_none_or(|epoch| epoch <= self.last_epoch)
    }
}

/// What is left of a log that has lost synced records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remains {
    /// The last epoch before the first gap. `None` if no record is left there.
    pub last_epoch: Option<LeaderEpoch>,
    /// Where that gap begins.
    pub gapless_end: Offset,
    /// The offsets behind it that are left, in order. A gap precedes each range.
    pub later: Vec<Range<Offset>>,
    /// The last epoch in the files that are set aside.
    pub later_epoch: LeaderEpoch,
}

impl Remains {
    /// Adds a file. They come in the order of their base offsets.
    pub(crate) fn add(&mut self, file: &SalvageableFile) {
        self.later_epoch = self.later_epoch.max(file.last_epoch);
        match self.later.last_mut() {
            Some(last) if file.base_offset <= last.end => last.end = last.end.max(file.end),
            // Somebody has put the missing segment back, or it was fetched again.
            None if file.base_offset <= self.gapless_end => {
                self.last_epoch = self.last_epoch.max(Some(file.last_epoch));
                self.gapless_end = self.gapless_end.max(file.end);
            }
            Some(_) | None => self.later.push(file.base_offset..file.end),
        }
    }

    /// The offsets that are missing before the last record.
    pub fn gaps(&self) -> impl Iterator<Item = Range<Offset>> {
        let ends = std::iter::once(self.gapless_end).chain(self.later.iter().map(|it| it.end));
        ends.zip(&self.later).map(|(end, next)| end..next.start)
    }

    /// The offset after the last record that is left.
    pub fn end(&self) -> Offset {
        self.later.last().map_or(self.gapless_end, |last| last.end)
    }
}
