//! The live pages of sleepers in one partition of `__share_group_state`: their headers, and where they lie.
//!
//! They are kept beside the share partitions' states, since a replay may meet a page before any snapshot.
//! Whatever ends a page lies behind it in the log: its own tombstone, that of its share partition, or a
//! snapshot of another state epoch. So a replay finds the same pages wherever it begins.

use std::collections::BTreeMap;

use crate::share::record::StoredPage;
use ottla_types::Offset;
use ottla_types::share::{SharePartitionKey, StateEpoch};
use ottla_types::sleepers::{PageHeader, PageId};

/// The most that one step of a relocation moves, unless its first page is larger. A step is one batch,
/// and a page is read with its whole batch.
const BYTES_PER_STEP: usize = 256 << 10;
const PAGES_PER_STEP: usize = 64;

/// A record's part of the log. The sizes are estimates, and count from where the replay has begun.
#[derive(Debug, Clone, Copy)]
pub(super) struct Extent {
    pub offset: Offset,
    pub bytes_before: u64,
    pub size_bytes: usize,
}

/// The pages of one share partition. There is at least one.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PageSet {
    state_epoch: StateEpoch,
    pages: BTreeMap<PageId, (PageHeader, Offset)>,
}

#[derive(Debug, Default)]
pub(super) struct Pages {
    pub by_key: BTreeMap<SharePartitionKey, PageSet>,
    pub by_offset: BTreeMap<Offset, Extent>,
}

impl Pages {
    /// The headers of a share partition's pages, by their ids.
    pub fn headers(&self, key: &SharePartitionKey) -> impl Iterator<Item = &PageHeader> + use<'_> {
        let set = self.by_key.get(key);
        set.into_iter().flat_map(|set| set.pages.values().map(|(header, _)| header))
    }

    pub fn count(&self, key: &SharePartitionKey) -> usize {
        self.by_key.get(key).map_or(0, |set| set.pages.len())
    }

    /// The offset of a page's record.
    pub fn offset(&self, key: &SharePartitionKey, id: PageId) -> Option<Offset> {
        Some(self.by_key.get(key)?.pages.get(&id)?.1)
    }

    /// Adds a page, or notes its new place.
    pub fn insert(&mut self, key: &SharePartitionKey, page: &StoredPage, extent: Extent) {
        let new_set = || PageSet { state_epoch: page.state_epoch, pages: BTreeMap::new() };
        let set = self.by_key.entry(key.clone()).or_insert_with(new_set);
        if let Some((_, old)) = set.pages.insert(page.header.id, (page.header, extent.offset)) {
            self.by_offset.remove(&old);
        }
        self.by_offset.insert(extent.offset, extent);
    }

    pub fn remove(&mut self, key: &SharePartitionKey, id: PageId) {
        let Some(set) = self.by_key.get_mut(key) else { return };
        if let Some((_, offset)) = set.pages.remove(&id) {
            self.by_offset.remove(&offset);
        }
        if set.pages.is_empty() {
            self.by_key.remove(key);
        }
    }

    /// Drops the pages of a share partition, unless they are of `state_epoch`.
    pub fn keep_only(&mut self, key: &SharePartitionKey, state_epoch: Option<StateEpoch>) {
        if self.by_key.get(key).is_some_and(|set| Some(set.state_epoch) != state_epoch)
            && let Some(set) = self.by_key.remove(key)
        {
            for (_, offset) in set.pages.values() {
                self.by_offset.remove(offset);
            }
        }
    }

    /// Returns the offset to which the log's start should be moved, by writing the pages before it again.
    /// That is the one with the greatest gain: the dead bytes that go, less the bytes that are written.
    /// Without a gain there is none. `limit` is the first record that is needed for another reason.
    ///
    /// So each byte that is written again is paid for by a dead one, and before `limit` the log keeps at
    /// most as many dead bytes as live ones.
    pub fn worth_moving(&self, limit: Extent) -> Option<Offset> {
        let mut extents = self.by_offset.range(..limit.offset).map(|(_, it)| *it).chain([limit]);
        let first = extents.next()?;
        let (mut written_bytes, mut best) = (first.size_bytes as u64, (0, None));
        for next in extents {
            let dead_bytes = next.bytes_before - first.bytes_before - written_bytes;
            let gain_bytes = dead_bytes.saturating_sub(written_bytes);
            if gain_bytes > best.0 {
                best = (gain_bytes, Some(next.offset));
            }
            written_bytes += next.size_bytes as u64;
        }
        best.1
    }

    /// The offsets of the first pages in `from..until`, as many as one step moves.
    pub fn step(&self, from: Offset, until: Offset) -> Vec<Offset> {
        let (mut offsets, mut total_bytes) = (Vec::new(), 0);
        for (offset, extent) in self.by_offset.range(from.min(until)..until).take(PAGES_PER_STEP) {
            total_bytes += extent.size_bytes;
            if total_bytes > BYTES_PER_STEP && !offsets.is_empty() {
                break;
            }
            offsets.push(*offset);
        }
        offsets
    }
}
