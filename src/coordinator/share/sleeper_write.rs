//! Checks the sleepers of a write, and makes their records.

use std::collections::BTreeSet;

use crate::share::command::{StateError, require};
use crate::share::loose::Loose;
use crate::share::pages::Pages;
use crate::share::record::{
    LooseChange, MAX_ADDED_PAGES, MAX_LOOSE_SLEEPERS, MAX_PAGES, ShareStateRecord, StoredPage,
};
use crate::share::{encoding, sleeper_codec};
use ottla_types::share::{SharePartitionKey, StateEpoch};
use ottla_types::sleepers::{PageId, Sleeper, SleeperPage, SleeperWrite};
use ottla_types::{ErrorCode, Offset};

const OUT_OF_SEQUENCE: &str =
    "The write of delayed records does not follow the last one that is stored.";
const TOO_LARGE: &str = "The write changes too many delayed records or pages.";
const BAD_SLEEPER: &str = "A delayed record or a loss has a negative offset or count.";
const BAD_PAGE: &str =
    "A page of delayed records is empty, too long, unsorted, or not as its header says.";
const PAGE_EXISTS: &str = "The share partition has a page with that id already.";
const TOO_MANY: &str = "The share partition would have too many loose delayed records or pages.";

/// The most bytes in the keys of one write's pages and tombstones. Each repeats the group's id.
const MAX_KEY_BYTES: usize = 32 << 20;

/// The sleepers of one share partition, as they are before a write.
pub(super) struct Before<'a> {
    pub key: &'a SharePartitionKey,
    pub state_epoch: StateEpoch,
    pub loose: &'a Loose,
    pub pages: &'a Pages,
}

impl Before<'_> {
    /// True if `write` is the last one that was stored.
    pub fn has(&self, write: &SleeperWrite) -> bool {
        write.sequence.number > 0 && write.sequence == self.loose.sequence
    }

    /// Returns what `write` adds to the update, and the records that follow the update in its batch.
    pub fn records(
        &self,
        write: SleeperWrite,
    ) -> Result<(LooseChange, Vec<ShareStateRecord>), StateError> {
        if self.loose.sequence.number.checked_add(1) != Some(write.sequence.number) {
            return Err(StateError { code: ErrorCode::FencedStateEpoch, message: OUT_OF_SEQUENCE });
        }
        self.check_alone(&write)?;
        let is_stored = |id: &PageId| self.pages.offset(self.key, *id).is_some();
        let gone: BTreeSet<PageId> =
            write.removed_pages.iter().copied().filter(is_stored).collect();
        let mut added = BTreeSet::new();
        // A page that took the place of another would lose its sleepers.
        let mut ids = write.added_pages.iter().map(|page| page.header.id);
        let are_new = ids.all(|id| added.insert(id) && (gone.contains(&id) || !is_stored(&id)));
        require(are_new, PAGE_EXISTS)?;
        let page_count = self.pages.count(self.key) - gone.len() + added.len();
        require(page_count <= MAX_PAGES && self.loose.fits(&write), TOO_MANY)?;

        let tombstones =
            gone.into_iter().map(|id| ShareStateRecord::PageTombstone(self.key.clone(), id));
        let pages = write.added_pages.iter().map(|page| {
            let bytes = sleeper_codec::encode_page(page);
            let page = StoredPage { state_epoch: self.state_epoch, header: page.header, bytes };
            ShareStateRecord::Page(self.key.clone(), page)
        });
        let records = tombstones.chain(pages).collect();
        let SleeperWrite { sequence, removed, put, losses, .. } = write;
        Ok((LooseChange { sequence, removed, put, losses }, records))
    }

    /// What passes here can be decoded again.
    fn check_alone(&self, write: &SleeperWrite) -> Result<(), StateError> {
        let page_records = write.removed_pages.len() + write.added_pages.len();
        let is_small = write.removed.len().max(write.put.len()) <= MAX_LOOSE_SLEEPERS
            && write.added_pages.len() <= MAX_ADDED_PAGES
            && page_records <= MAX_KEY_BYTES / encoding::least_bytes(self.key);
        require(is_small, TOO_LARGE)?;
        let paged = write.added_pages.iter().flat_map(|page| &page.sleepers);
        let are_valid = write.put.iter().chain(paged).all(is_valid) && write.losses.count >= 0;
        require(are_valid, BAD_SLEEPER)?;
        require(write.added_pages.iter().all(is_as_its_header_says), BAD_PAGE)
    }
}

fn is_valid(sleeper: &Sleeper) -> bool {
    (Offset::ZERO..Offset(i64::MAX)).contains(&sleeper.offset) && sleeper.delivery_count >= 0
}

fn is_as_its_header_says(page: &SleeperPage) -> bool {
    let made = SleeperPage::new(page.header.id, page.header.level, page.sleepers.clone());
    made.is_some_and(|made| made.header == page.header)
}
