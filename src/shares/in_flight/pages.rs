//! The headers of a share partition's pages of sleepers, and which pages are to be merged.
//!
//! Pages may overlap in time. When that time comes, all of them have to be read. So eight pages of one level
//! that overlap in one point become eight pages of the next level that do not overlap. A sleeper is written
//! again once for each level, and the levels grow with the logarithm of the sleepers' number. Pages of
//! records that all have the same delay seldom overlap.

use std::collections::BTreeMap;

use ottla_types::sleepers::{
    DuePosition, MAX_PAGE_SLEEPERS, MAX_PAGES_READ, PageHeader, PageId, Sleeper, SleeperPage,
};

#[derive(Debug, Clone, Default)]
pub(super) struct Pages {
    /// By their first sleepers.
    headers: BTreeMap<DuePosition, PageHeader>,
    next_id: i64,
    /// False if no pages were to be merged at the last look, and none was added since.
    may_overlap: bool,
    /// These two are not written yet.
    pub added: Vec<SleeperPage>,
    pub removed: Vec<PageId>,
}

impl Pages {
    pub fn restored(headers: &[PageHeader]) -> Pages {
        Pages {
            headers: headers.iter().map(|header| (header.first, *header)).collect(),
            next_id: headers.iter().map(|it| it.id.0.saturating_add(1)).max().unwrap_or(0),
            may_overlap: true,
            ..Pages::default()
        }
    }

    /// In the order of their first sleepers.
    pub fn headers(&self) -> impl Iterator<Item = &PageHeader> {
        self.headers.values()
    }

    /// The position of the first sleeper in any page.
    pub fn first(&self) -> Option<DuePosition> {
        self.headers.keys().next().copied()
    }

    /// Puts `sleepers`, which are in the order of their positions, into new pages.
    pub fn add(&mut self, level: u8, sleepers: &[Sleeper]) {
        for part in sleepers.chunks(MAX_PAGE_SLEEPERS) {
            let page = SleeperPage::new(PageId(self.next_id), level, part.to_vec());
            assert!(page.is_some(), "delayed records are out of order");
            self.headers.extend(page.iter().map(|page| (page.header.first, page.header)));
            self.added.extend(page);
            (self.next_id, self.may_overlap) = (self.next_id + 1, true);
        }
    }

    /// Removes a page that was read.
    pub fn remove(&mut self, header: &PageHeader) {
        let removed = self.headers.remove(&header.first);
        assert_eq!(removed.as_ref(), Some(header), "a page has changed while it was read");
        self.removed.push(header.id);
    }

    /// The pages that are to be merged next.
    pub fn overlapping(&mut self) -> Option<Vec<PageHeader>> {
        if !self.may_overlap {
            return None;
        }
        let mut open_by_level: BTreeMap<u8, Vec<PageHeader>> = BTreeMap::new();
        for header in self.headers.values() {
            let open = open_by_level.entry(header.level).or_default();
            open.retain(|earlier| earlier.last > header.first);
            open.push(*header);
            if open.len() == MAX_PAGES_READ {
                return Some(std::mem::take(open));
            }
        }
        self.may_overlap = false;
        None
    }

    /// Replaces `pages` by pages that do not overlap.
    pub fn merge(&mut self, pages: Vec<SleeperPage>) {
        pages.iter().for_each(|page| self.remove(&page.header));
        let level = pages.iter().map(|page| page.header.level).max().unwrap_or(0);
        let mut sleepers: Vec<Sleeper> = pages.into_iter().flat_map(|it| it.sleepers).collect();
        sleepers.sort_by_key(Sleeper::position);
        self.add(level.saturating_add(1), &sleepers);
    }
}
