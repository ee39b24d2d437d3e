//! The loose sleepers of one share partition, with the sequence of its writes and its losses.

use std::collections::{BTreeMap, BTreeSet};

use crate::share::record::{LooseChange, MAX_LOOSE_SLEEPERS};
use ottla_types::sleepers::{
    PageHeader, Sleeper, SleeperLosses, SleeperSummary, SleeperWrite, StoredSleepers, WriteSequence,
};
use ottla_types::{Offset, TimestampMs};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Loose {
    pub sequence: WriteSequence,
    sleepers: BTreeMap<Offset, Sleeper>,
    losses: SleeperLosses,
}

impl Loose {
    /// This takes time only for the sleepers that change.
    pub fn apply(&mut self, change: &LooseChange) {
        (self.sequence, self.losses) = (change.sequence, change.losses);
        for offset in &change.removed {
            self.sleepers.remove(offset);
        }
        self.sleepers.extend(change.put.iter().map(|sleeper| (sleeper.offset, *sleeper)));
    }

    /// Returns all of it as a change of nothing; none if there never was a sleeper.
    pub fn whole(&self) -> Option<Box<LooseChange>> {
        (*self != Loose::default()).then(|| {
            let (sequence, losses, put) = (self.sequence, self.losses, self.to_vec());
            Box::new(LooseChange { sequence, removed: Vec::new(), put, losses })
        })
    }

    pub fn stored(&self, pages: Vec<PageHeader>) -> StoredSleepers {
        StoredSleepers { sequence: self.sequence, loose: self.to_vec(), pages, losses: self.losses }
    }

    fn to_vec(&self) -> Vec<Sleeper> {
        self.sleepers.values().copied().collect()
    }

    /// Counts these sleepers and those in `pages`.
    pub fn summary<'a>(
        &self,
        pages: impl Iterator<Item = &'a PageHeader>,
        now: TimestampMs,
    ) -> SleeperSummary {
        let loose = self.sleepers.values().map(|it| (it.has_time() && it.due > now, 1, it.offset));
        let paged = pages.map(|it| (it.last.due > now, i64::from(it.count), it.lowest_offset));
        let mut summary = SleeperSummary { lost: self.losses.count, ..SleeperSummary::default() };
        for (is_sleeping, count, offset) in loose.chain(paged) {
            if summary.sleeping + summary.due == 0 || offset < summary.lowest_offset {
                summary.lowest_offset = offset;
            }
            match is_sleeping {
                true => summary.sleeping += count,
                false => summary.due += count,
            }
        }
        summary
    }

    /// True if there are at most [`MAX_LOOSE_SLEEPERS`] after `write`.
    pub fn fits(&self, write: &SleeperWrite) -> bool {
        if self.sleepers.len() + write.put.len() <= MAX_LOOSE_SLEEPERS {
            return true;
        }
        let put: BTreeSet<Offset> = write.put.iter().map(|sleeper| sleeper.offset).collect();
        let touched: BTreeSet<&Offset> = put.iter().chain(&write.removed).collect();
        let replaced = touched.into_iter().filter(|it| self.sleepers.contains_key(*it)).count();
        self.sleepers.len() - replaced + put.len() <= MAX_LOOSE_SLEEPERS
    }
}
