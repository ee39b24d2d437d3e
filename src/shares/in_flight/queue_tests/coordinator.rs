//! The durable state of one share partition. It is stricter than the real coordinator.

use std::collections::BTreeMap;

use crate::in_flight::{DeliveryRules, ShareQueue, ShareWindow};
use ottla_types::Offset;
use ottla_types::share::{ShareStateWrite, StateBatch};
use ottla_types::sleepers::{
    PageHeader, PageId, Sleeper, SleeperLosses, SleeperPage, SleeperWrite, StoredSleepers,
    WriteSequence,
};

#[derive(Debug, Default)]
pub struct Coordinator {
    start: Offset,
    /// One for each offset.
    states: BTreeMap<Offset, StateBatch>,
    sequence: WriteSequence,
    losses: SleeperLosses,
    pub loose: BTreeMap<Offset, Sleeper>,
    pub pages: BTreeMap<PageId, SleeperPage>,
    /// The number of times that any sleeper was written, loose or in a page.
    pub written: usize,
    pub most_loose: usize,
}

impl Coordinator {
    pub fn apply(&mut self, write: ShareStateWrite) {
        assert!(write.start_offset >= self.start, "the start offset goes back");
        self.start = write.start_offset;
        self.states = self.states.split_off(&self.start);
        for batch in write.batches {
            for offset in (batch.first_offset.0..=batch.last_offset.0).map(Offset) {
                let new = StateBatch { first_offset: offset, last_offset: offset, ..batch };
                let stored = self.states.entry(offset).or_insert(new);
                if (new.delivery_count, new.state) > (stored.delivery_count, stored.state) {
                    *stored = new;
                }
            }
        }
        if let Some(sleepers) = write.sleepers {
            self.apply_sleepers(*sleepers);
        }
    }

    fn apply_sleepers(&mut self, write: SleeperWrite) {
        assert_eq!(write.sequence.number, self.sequence.number + 1);
        (self.sequence, self.losses) = (write.sequence, write.losses);
        for offset in write.removed {
            assert!(self.loose.remove(&offset).is_some(), "{offset} was not stored");
        }
        for id in write.removed_pages {
            assert!(self.pages.remove(&id).is_some(), "{id:?} was not stored");
        }
        self.written += write.put.len();
        self.loose.extend(write.put.into_iter().map(|sleeper| (sleeper.offset, sleeper)));
        self.most_loose = self.most_loose.max(self.loose.len());
        for page in write.added_pages {
            assert!(page.sleepers.iter().all(|it| it.has_time() && !it.holds_key()));
            self.written += page.sleepers.len();
            assert!(self.pages.insert(page.header.id, page).is_none(), "a page replaces another");
        }
    }

    pub fn read_page(&self, header: &PageHeader) -> SleeperPage {
        let page = self.pages.get(&header.id).expect("the page is not stored");
        assert_eq!(page.header, *header);
        page.clone()
    }

    /// The queue of a new leader.
    pub fn load(&self, rules: DeliveryRules) -> ShareQueue {
        let batches: Vec<StateBatch> = self.states.values().copied().collect();
        let stored = StoredSleepers {
            sequence: self.sequence,
            loose: self.loose.values().copied().collect(),
            pages: self.pages.values().map(|page| page.header).collect(),
            losses: self.losses,
        };
        let window = ShareWindow::restored(self.start, &batches, rules);
        ShareQueue::new(window, &stored, self.sequence.writer + 1, rules)
    }
}
