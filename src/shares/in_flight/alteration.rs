//! Wakes or cancels sleepers, as an operator says.

use std::collections::BTreeSet;

use super::sleepers::{Loose, Phase, Sleepers};
use ottla_types::sleepers::{PageHeader, Sleeper, SleeperPage};
use ottla_types::{Offset, TimestampMs};

/// The most pages that one cancellation drops unread: they go into one write.
const MAX_PAGES_DROPPED: usize = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SleeperAction {
    Wake,
    Cancel,
}

/// What is done to which sleepers.
#[derive(Debug, Clone)]
pub struct Alteration {
    pub action: SleeperAction,
    /// None stands for all.
    pub offsets: Option<BTreeSet<Offset>>,
    pub now: TimestampMs,
}

impl Alteration {
    fn applies_to(&self, sleeper: &Sleeper) -> bool {
        self.applies_at(sleeper.due)
            && self.offsets.as_ref().is_none_or(|offsets| offsets.contains(&sleeper.offset))
    }

    fn applies_at(&self, due: TimestampMs) -> bool {
        self.action == SleeperAction::Cancel || due > self.now
    }

    fn may_apply_to(&self, page: &PageHeader) -> bool {
        self.applies_at(page.last.due)
            && self.offsets.as_ref().is_none_or(|offsets| page.may_have_any(offsets))
    }
}

impl Loose {
    /// True if people see it as a sleeper: it has a delay or a back-off, and no member holds it.
    pub(super) fn sleeps(&self) -> bool {
        self.sleeper.has_time() && matches!(self.phase, Phase::Asleep | Phase::Awake)
    }
}

impl Sleepers {
    /// Alters the loose sleepers. Returns their number, and the pages for [`Self::alter_page`].
    pub fn alter_loose(&mut self, alteration: &Alteration) -> (u64, Vec<PageHeader>) {
        let chosen =
            self.loose.values().filter(|it| it.sleeps() && alteration.applies_to(&it.sleeper));
        let chosen: Vec<Offset> = chosen.map(|loose| loose.sleeper.offset).collect();
        chosen.iter().for_each(|offset| self.alter(*offset, alteration));
        let pages = self.pages.headers().filter(|page| alteration.may_apply_to(page));
        let (mut altered, mut pages): (u64, Vec<PageHeader>) =
            (chosen.len() as u64, pages.copied().collect());
        if alteration.action == SleeperAction::Cancel && alteration.offsets.is_none() {
            // Without reading them, so that this is also the way out if one is damaged.
            for page in pages.drain(..pages.len().min(MAX_PAGES_DROPPED)) {
                self.pages.remove(&page);
                self.totals.cancelled += u64::from(page.count);
                altered += u64::from(page.count);
            }
        }
        (altered, pages)
    }

    /// Alters the sleepers of a page that was read. Returns their number.
    pub fn alter_page(&mut self, page: SleeperPage, alteration: &Alteration) -> u64 {
        let (chosen, others): (Vec<Sleeper>, Vec<Sleeper>) =
            page.sleepers.into_iter().partition(|sleeper| alteration.applies_to(sleeper));
        if !chosen.is_empty() {
            self.pages.remove(&page.header);
            self.pages.add(page.header.level, &others);
        }
        for sleeper in &chosen {
            self.insert(*sleeper, Phase::Asleep);
            self.alter(sleeper.offset, alteration);
        }
        chosen.len() as u64
    }

    fn alter(&mut self, offset: Offset, alteration: &Alteration) {
        match alteration.action {
            SleeperAction::Wake => self.change(offset, |sleeper, _| sleeper.due = alteration.now),
            SleeperAction::Cancel => {
                self.totals.cancelled += 1;
                self.remove(offset);
            }
        }
    }
}
