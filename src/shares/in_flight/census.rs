//! Counts sleepers by when they are due, and finds those that were asked for. It reads few pages: most lie
//! within one span of time, and their headers have their numbers.

use std::collections::{BTreeMap, BTreeSet};

use super::sleepers::Sleepers;
use ottla_protocol::own::describe_sleepers::SPAN_ENDS_MS;
use ottla_types::sleepers::{DuePosition, PageHeader, Sleeper};
use ottla_types::{Offset, TimestampMs};

/// The sleepers that a census names.
#[derive(Debug, Clone)]
pub enum Listing {
    Offsets(BTreeSet<Offset>),
    /// The first `most` after a position.
    Next {
        after: DuePosition,
        most: usize,
    },
}

/// A count of sleepers that is under way.
#[derive(Debug, Clone)]
pub struct Census {
    now: TimestampMs,
    listing: Listing,
    /// For each span of [`SPAN_ENDS_MS`].
    pub counts: [i64; SPAN_ENDS_MS.len() + 1],
    /// The earliest and the latest due time.
    pub dues: Option<(TimestampMs, TimestampMs)>,
    pub listed: BTreeMap<DuePosition, Sleeper>,
}

impl Census {
    /// Counts the loose sleepers. Also returns the pages, each of which goes to [`Self::add_header`].
    pub fn begin(
        sleepers: &Sleepers,
        listing: Listing,
        now: TimestampMs,
    ) -> (Census, Vec<PageHeader>) {
        let (counts, listed) = Default::default();
        let mut census = Census { now, listing, counts, dues: None, listed };
        sleepers.loose.values().filter(|it| it.sleeps()).for_each(|it| census.add(&it.sleeper));
        (census, sleepers.pages.headers().copied().collect())
    }

    /// Counts a page by its header. Returns false if that is not enough: then its sleepers go to
    /// [`Self::add`].
    pub fn add_header(&mut self, page: &PageHeader) -> bool {
        let may_be_listed = match &self.listing {
            Listing::Offsets(offsets) => {
                self.listed.len() < offsets.len() && page.may_have_any(offsets)
            }
            Listing::Next { after, most } => {
                let is_among_them =
                    self.listed.keys().next_back().is_some_and(|it| page.first < *it);
                page.last > *after && (self.listed.len() < *most || is_among_them)
            }
        };
        let is_enough = !may_be_listed && self.span(page.first.due) == self.span(page.last.due);
        if is_enough {
            self.count((page.first.due, page.last.due), page.count.into());
        }
        is_enough
    }

    pub fn add(&mut self, sleeper: &Sleeper) {
        self.count((sleeper.due, sleeper.due), 1);
        let (is_wanted, most) = match &self.listing {
            Listing::Offsets(offsets) => (offsets.contains(&sleeper.offset), offsets.len()),
            Listing::Next { after, most } => (sleeper.position() > *after, *most),
        };
        if is_wanted {
            self.listed.insert(sleeper.position(), *sleeper);
        }
        if self.listed.len() > most {
            self.listed.pop_last();
        }
    }

    fn count(&mut self, (first, last): (TimestampMs, TimestampMs), count: i64) {
        self.counts[self.span(first)] += count;
        let (earliest, latest) = self.dues.unwrap_or((first, last));
        self.dues = Some((earliest.min(first), latest.max(last)));
    }

    fn span(&self, due: TimestampMs) -> usize {
        SPAN_ENDS_MS.partition_point(|end| *end < due.0.saturating_sub(self.now.0))
    }
}
