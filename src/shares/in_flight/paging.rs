//! Moves sleepers between memory and pages, so that memory has the next few thousand and no more.
//!
//! The shell reads the pages that [`Sleepers::next_paging`] names, once they are durable. Until it has
//! brought them, it lets nothing else remove a page.

use super::sleepers::{Phase, Sleepers};
use ottla_types::sleepers::{MAX_PAGE_SLEEPERS, MAX_PAGES_READ, PageHeader, Sleeper, SleeperPage};

/// A page is loaded when fewer loose sleepers than these come before it.
const LOAD_BELOW: usize = 2 * MAX_PAGE_SLEEPERS;
/// So many stay loose when others move into a page. So a new page is not loaded at once.
const KEPT: usize = 3 * MAX_PAGE_SLEEPERS;

/// Why pages are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Paging {
    /// Their sleepers are among the next.
    Load,
    /// They overlap.
    Merge,
}

impl Sleepers {
    /// True if [`Self::next_paging`] may have something that it had not at the last call of this.
    pub fn take_paging_hint(&mut self) -> bool {
        std::mem::take(&mut self.paging_hint) && self.pages.first().is_some()
    }

    /// The pages that are to be read next.
    pub fn next_paging(&mut self) -> Option<(Paging, Vec<PageHeader>)> {
        let mut needed: Vec<PageHeader> = Vec::new();
        for header in self.pages.headers().take(MAX_PAGES_READ) {
            let earlier = needed.iter().filter(|it| it.last < header.first);
            let paged: usize = earlier.map(|it| usize::from(it.count)).sum();
            if paged + self.asleep.range(..header.first).take(LOAD_BELOW).count() >= LOAD_BELOW {
                break;
            }
            needed.push(*header);
        }
        match needed.is_empty() {
            true => Some((Paging::Merge, self.pages.overlapping()?)),
            false => Some((Paging::Load, needed)),
        }
    }

    /// Takes the pages that [`Self::next_paging`] has named.
    pub fn finish_paging(&mut self, paging: Paging, pages: Vec<SleeperPage>) {
        if paging == Paging::Merge {
            return self.pages.merge(pages);
        }
        for SleeperPage { header, sleepers } in pages {
            self.pages.remove(&header);
            sleepers.into_iter().for_each(|sleeper| self.insert(sleeper, Phase::Asleep));
        }
    }

    /// Moves the latest loose sleepers into whole pages, if there are too many.
    pub(super) fn spill(&mut self) {
        let count = self.asleep.len().saturating_sub(KEPT) / MAX_PAGE_SLEEPERS * MAX_PAGE_SLEEPERS;
        let mut latest: Vec<Sleeper> = Vec::with_capacity(count);
        while let Some(last) = self.asleep.last().copied().filter(|_| latest.len() < count) {
            latest.extend(self.remove(last.offset));
        }
        latest.reverse();
        self.pages.add(0, &latest);
    }
}
