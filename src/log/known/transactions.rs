//! The transactions of one log: the open ones, which hold the last stable offset back, and the
//! aborted ones, which readers of committed data must skip. Pure.

use std::collections::BTreeMap;

use ottla_types::{Offset, ProducerId};

/// A transaction whose records readers of committed data skip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The offset of the marker that aborted it.
    pub last_offset: Offset,
    /// The last stable offset when it was aborted: no transaction that is aborted later has records before it.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    /// True if no transaction that was aborted later has records below `offset`.
    pub(crate) fn is_last_below(&self, offset: Offset) -> bool {
        self.last_stable_offset >= offset
    }
}

/// The transactions of one log that still matter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transactions {
    ongoing: BTreeMap<Offset, ProducerId>,
    /// Ended transactions whose marker is at or above the high watermark: first offset to marker.
    unreplicated: BTreeMap<Offset, Offset>,
    /// By the offset of the marker.
    aborted: BTreeMap<Offset, AbortedTransaction>,
    /// Aborted transactions whose markers lie below this offset may be missing here: the catalog has them.
    paged_out_below: Offset,
}

impl Transactions {
    /// Restores the stored transactions.
    pub fn from_parts(
        ongoing: impl IntoIterator<Item = (Offset, ProducerId)>,
        aborted: impl IntoIterator<Item = AbortedTransaction>,
    ) -> Self {
        Self {
            ongoing: ongoing.into_iter().collect(),
            unreplicated: BTreeMap::new(),
            aborted: aborted.into_iter().map(|entry| (entry.last_offset, entry)).collect(),
            paged_out_below: Offset::ZERO,
        }
    }

    /// Notes that a transaction of `producer_id` has its first record at `first_offset`.
    pub fn begin(&mut self, producer_id: ProducerId, first_offset: Offset) {
        self.ongoing.insert(first_offset, producer_id);
    }

    /// Replaces the open transactions, after producers were forgotten.
    pub fn set_ongoing(&mut self, ongoing: impl IntoIterator<Item = (Offset, ProducerId)>) {
        self.ongoing = ongoing.into_iter().collect();
    }

    /// Notes that the marker at `marker` ended the transaction that began at `first_offset`.
    pub fn end(
        &mut self,
        producer_id: ProducerId,
        first_offset: Offset,
        marker: Offset,
        abort: bool,
    ) {
        self.ongoing.remove(&first_offset);
        self.unreplicated.insert(first_offset, marker);
        if abort {
            let last_stable_offset =
                self.ongoing.keys().next().map_or(marker.plus(1), |&first| first);
            let entry = AbortedTransaction {
                producer_id,
                first_offset,
                last_offset: marker,
                last_stable_offset,
            };
            self.aborted.insert(marker, entry);
        }
    }

    /// Lets aborted transactions whose markers are not committed at `high_watermark` hold readers
    /// back again, since their markers may still be cut off.
    pub fn hold_uncommitted(&mut self, high_watermark: Offset) {
        for (&marker, aborted) in self.aborted.range(high_watermark..) {
            self.unreplicated.insert(aborted.first_offset, marker);
        }
    }

    /// The first offset of the ended transactions whose markers lie below `end`, and are not committed.
    pub(crate) fn first_unreplicated(&self, end: Offset) -> Option<Offset> {
        self.unreplicated.iter().find(|(_, marker)| **marker < end).map(|(first, _)| *first)
    }

    /// Restores what [`Self::first_unreplicated`] has returned. The markers' offsets are unknown, so readers wait for `end`.
    pub(crate) fn hold_until(&mut self, first_offset: Offset, end: Offset) {
        if first_offset < end {
            // A truncation may have opened it again, and its new marker lies later.
            let marker = self.unreplicated.entry(first_offset).or_default();
            *marker = end.plus(-1).max(*marker);
        }
    }

    /// Releases the transactions whose markers are committed, which means below `high_watermark`.
    pub fn replicated_to(&mut self, high_watermark: Offset) {
        self.unreplicated.retain(|_, marker| *marker >= high_watermark);
    }

    /// The first offset that readers of committed data may not read yet.
    pub fn first_unstable(&self) -> Option<Offset> {
        let ongoing = self.ongoing.keys().next();
        let unreplicated = self.unreplicated.keys().next();
        ongoing.into_iter().chain(unreplicated).min().copied()
    }

    /// The aborted transactions in memory that have records in `from..to`.
    pub fn aborted_between(&self, from: Offset, to: Offset) -> Vec<AbortedTransaction> {
        let mut found = Vec::new();
        for aborted in self.aborted_from(from) {
            if aborted.first_offset < to {
                found.push(*aborted);
            }
            if aborted.is_last_below(to) {
                break;
            }
        }
        found
    }

    /// The aborted transactions in memory whose markers lie at `from` or later.
    pub fn aborted_from(&self, from: Offset) -> impl Iterator<Item = &AbortedTransaction> {
        self.aborted.range(from..).map(|(_, aborted)| aborted)
    }

    pub fn paged_out_below(&self) -> Offset {
        self.paged_out_below
    }

    /// Drops the aborted transactions whose markers lie below `offset` from memory. The catalog must have them.
    pub fn page_out(&mut self, offset: Offset) {
        if let Some((marker, _)) = self.aborted.range(..offset).next_back() {
            self.paged_out_below = self.paged_out_below.max(marker.plus(1));
            self.aborted = self.aborted.split_off(&offset);
        }
    }

    /// Takes back all that were paged out.
    pub fn page_in(&mut self, all: Vec<AbortedTransaction>) {
        self.remember_aborted(all);
        self.paged_out_below = Offset::ZERO;
    }

    /// Adds aborted transactions that also have records in the log.
    pub fn remember_aborted(&mut self, more: impl IntoIterator<Item = AbortedTransaction>) {
        for aborted in more {
            self.aborted.entry(aborted.last_offset).or_insert(aborted);
        }
    }

    /// True if the marker at this offset aborted a transaction.
    pub fn is_aborted_at(&self, marker: Offset) -> bool {
        self.aborted.contains_key(&marker)
    }

    /// All aborted transactions in memory, by their markers.
    pub fn aborted(&self) -> impl Iterator<Item = &AbortedTransaction> {
        self.aborted.values()
    }

    /// The first offsets of the transactions that were open when the log ended at `log_end`, but for those that have
    /// committed since.
    pub(crate) fn open_at(&self, log_end: Offset) -> BTreeMap<ProducerId, Offset> {
        let ongoing = self.ongoing.iter().map(|(first, id)| (*id, *first));
        let aborted = self.aborted_from(log_end).map(|it| (it.producer_id, it.first_offset));
        ongoing.chain(aborted).filter(|(_, first)| *first < log_end).collect()
    }

    /// Removes what lies beyond the log's new end `log_end`. A transaction whose marker goes is not opened again.
    pub fn truncate_end(&mut self, log_end: Offset) {
        self.ongoing.retain(|&first, _| first < log_end);
        // An entry of `hold_until` also stands for markers that stay.
        self.unreplicated.retain(|&first, marker| {
            *marker = log_end.plus(-1).min(*marker);
            first < log_end
        });
        self.aborted.retain(|&marker, _| marker < log_end);
    }

    /// Forgets aborted transactions of which only the markers are left in the log.
    pub fn forget_aborted(&mut self, gone: &[AbortedTransaction]) {
        for aborted in gone {
            self.aborted.remove(&aborted.last_offset);
        }
    }

    /// Forgets the aborted transactions that ended before the log's new start `log_start`.
    pub fn truncate_start(&mut self, log_start: Offset) {
        self.aborted.retain(|&marker, _| marker >= log_start);
    }
}
