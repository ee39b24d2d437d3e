//! A queue between its log and its coordinator. It does what the broker's shell does, step by step.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::coordinator::Coordinator;
use super::log::{Entry, Log};
use crate::in_flight::{
    AcknowledgeType, Acknowledgement, AcquireLimits, AcquireMode, Alteration, Census, DelayFaults,
    DeliveryRules, Listing, Offer, Paging, Reading, Scan, ShareQueue, SleeperAction,
};
use ottla_types::machine::Now;
use ottla_types::share::{ShareStateWrite, StateEpoch};
use ottla_types::sleepers::{Backoff, DuePosition, PageHeader};
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic, Offset, TimestampMs};

pub const BEGIN: TimestampMs = TimestampMs(1_700_000_000_000);
pub const LOCK_MS: i64 = 30_000;
pub const RULES: DeliveryRules = DeliveryRules {
    lock_duration: Duration::from_millis(LOCK_MS.unsigned_abs()),
    delivery_count_limit: 5,
    max_record_locks: 100,
    allows_renewal: true,
    has_dead_letters: true,
    backoff: Backoff::NONE,
    orders_keys: false,
};
pub const NOTHING: [i64; 0] = [];
/// The position before all sleepers.
pub const FIRST: DuePosition = DuePosition { due: TimestampMs::NONE, offset: Offset::UNKNOWN };

/// What came of one attempt to acquire records.
#[derive(Debug, Default)]
pub struct Fetched {
    /// With their delivery counts.
    pub records: Vec<(Offset, i16)>,
    pub lost: Vec<Offset>,
}

pub struct World {
    pub queue: ShareQueue,
    pub rules: DeliveryRules,
    pub now: Now,
    pub log: Log,
    pub coordinator: Coordinator,
    pub write_under_way: Option<ShareStateWrite>,
    pub faults: DelayFaults,
    pub pages_read: usize,
}

impl World {
    pub fn new(rules: DeliveryRules) -> World {
        let coordinator = Coordinator::default();
        World {
            queue: coordinator.load(rules),
            rules,
            now: Now { monotonic: Monotonic::default(), wall: BEGIN },
            log: Log::default(),
            coordinator,
            write_under_way: None,
            faults: DelayFaults::default(),
            pages_read: 0,
        }
    }

    /// A world with one batch, which is scanned.
    pub fn with(rules: DeliveryRules, entries: &[Entry]) -> World {
        let mut world = World::new(rules);
        world.produce(entries);
        world
    }

    pub fn produce(&mut self, entries: &[Entry]) {
        self.log.append(entries, self.now.wall);
        self.settle();
    }

    pub fn offer(&self) -> Option<Offer> {
        self.queue.offer(self.log.ends(), self.rules)
    }

    /// Every change comes through here. It checks that the shell would wake a waiting fetch.
    pub fn change<T>(&mut self, change: impl FnOnce(&mut ShareQueue) -> T) -> T {
        let supply = |world: &World| world.queue.supply(world.log.ends().delays, world.rules);
        let (had_offer, before) = (self.offer().is_some(), supply(self));
        let result = change(&mut self.queue);
        self.queue.advance(self.rules, self.now.wall);
        let after = supply(self);
        assert!(
            had_offer || self.offer().is_none() || after.exceeds(before),
            "no fetch is woken: {before:?} has become {after:?}, with {:?}",
            self.log.ends()
        );
        result
    }

    pub fn set_rules(&mut self, rules: DeliveryRules) {
        self.rules = rules;
        self.change(|_| ());
    }

    pub fn move_clocks(&mut self, ms: i64) {
        self.now.wall.0 += ms;
        self.now.monotonic = self.now.monotonic.plus(Duration::from_millis(ms.unsigned_abs()));
    }

    /// Only the shell's timers change the queue.
    pub fn wait(&mut self, ms: i64) {
        self.move_clocks(ms);
        let (rules, now) = (self.rules, self.now);
        if self.queue.next_expiry().is_some_and(|at| at <= now.monotonic) {
            self.change(|queue| queue.expire_locks(rules, now));
        }
        if self.queue.sleepers.next_wake(rules).is_some_and(|at| at <= now.wall) {
            self.change(|_| ());
        }
    }

    /// Reads up to `most` batches, if the queue wants a scan.
    pub fn read_scan(&mut self, most: usize) -> Option<Scan> {
        let (ends, start) = (self.log.ends(), self.log.start);
        let from = self.queue.scan_offset(ends.delays, self.rules)?;
        if from < start {
            self.change(|queue| queue.window.skip_to(start));
            return self.read_scan(most);
        }
        let mut scan = Scan::new(from, self.rules.orders_keys);
        self.log.scan(&mut scan, most, self.now.wall, &mut self.faults);
        (scan.end > from).then_some(scan)
    }

    pub fn scan(&mut self) {
        while let Some(scan) = self.read_scan(usize::MAX) {
            self.change(|queue| queue.add_scan(scan));
        }
    }

    /// Returns false if nothing has changed.
    pub fn begin_write(&mut self) -> bool {
        assert!(self.write_under_way.is_none());
        let has_unwritten = self.queue.has_unwritten();
        self.write_under_way = self.queue.take_write(StateEpoch(1), LeaderEpoch(1));
        assert_eq!(self.write_under_way.is_some(), has_unwritten);
        has_unwritten
    }

    pub fn finish_write(&mut self) {
        let Some(write) = self.write_under_way.take() else { return };
        let has_sleepers = write.sleepers.is_some();
        self.coordinator.apply(write);
        if has_sleepers {
            self.change(|queue| queue.sleepers.note_stored());
        }
    }

    pub fn store(&mut self) {
        self.finish_write();
        while self.begin_write() {
            self.finish_write();
        }
    }

    /// The pages must be stored.
    pub fn finish_paging(&mut self, (paging, headers): (Paging, Vec<PageHeader>)) {
        self.pages_read += headers.len();
        let pages = headers.iter().map(|header| self.coordinator.read_page(header)).collect();
        self.change(|queue| queue.sleepers.finish_paging(paging, pages));
    }

    /// Scans, stores and pages until there is no more to do.
    pub fn settle(&mut self) {
        for _ in 0..10_000 {
            self.scan();
            self.store();
            let Some(next) = self.queue.sleepers.next_paging() else { return };
            self.finish_paging(next);
        }
        panic!("pages are read for ever");
    }

    /// Whatever is not stored is lost.
    pub fn fail_over(&mut self) {
        (self.queue, self.write_under_way) = (self.coordinator.load(self.rules), None);
        self.queue.advance(self.rules, self.now.wall);
    }

    /// The offer may be an old one, as it is while a fetch reads the log.
    pub fn fetch_window(
        &mut self,
        member: &str,
        Range { start: from, end }: Range<Offset>,
        limits: AcquireLimits,
    ) -> Fetched {
        let (rules, now, start) = (self.rules, self.now.monotonic, self.log.start);
        if from < start {
            self.change(|queue| queue.window.skip_to(start));
            return Fetched::default();
        }
        let batches = self.log.offered(from, end);
        let acquired = self.change(|queue| {
            let limits = queue.window_limits(limits, rules);
            queue.window.acquire(&Arc::from(member), (from, &batches), limits, rules, now)
        });
        let records = acquired.iter().flat_map(|it| {
            (it.offsets.start.0..it.offsets.end.0).map(|at| (Offset(at), it.delivery_count))
        });
        Fetched { records: records.collect(), lost: Vec::new() }
    }

    /// The response has room for `fitting` of the `most` that are acquired.
    pub fn fetch_sleepers(&mut self, member: &str, most: i64, fitting: usize) -> Fetched {
        let (rules, now, Log { start, end, .. }) = (self.rules, self.now, &self.log);
        let (start, bounds, holder) = (*start, (most, *end), Arc::from(member));
        let acquired = self
            .change(|queue| queue.acquire_sleepers(&holder, bounds, true, rules, now.monotonic));
        assert!(!acquired.is_empty(), "sleepers were offered in vain");
        let mut fetched = Fetched::default();
        self.change(|queue| {
            for sleeper in acquired {
                let reading = if sleeper.offset < start {
                    fetched.lost.push(sleeper.offset);
                    Reading::Gone
                } else if fetched.records.len() < fitting {
                    Reading::Found
                } else {
                    Reading::Left
                };
                if queue.sleepers.note_reading(member, sleeper, reading, now.wall) {
                    fetched.records.push((sleeper.offset, sleeper.delivery_count));
                }
            }
        });
        fetched
    }

    /// One response of up to `most` records, with their delivery counts. It stores nothing.
    pub fn fetch_counted(&mut self, member: &str, most: i64) -> Vec<(i64, i16)> {
        let mode = AcquireMode::RecordLimit;
        let limits = AcquireLimits { mode, max_records: most, batch_size: 500 };
        for _ in 0..100 {
            self.scan();
            let fetched = match self.offer() {
                Some(Offer::Window(offsets)) => self.fetch_window(member, offsets, limits),
                Some(Offer::Sleepers) => self.fetch_sleepers(member, most, usize::MAX),
                None => return Vec::new(),
            };
            if !fetched.records.is_empty() {
                return fetched.records.iter().map(|(offset, count)| (offset.0, *count)).collect();
            }
        }
        panic!("a fetch reads for ever");
    }

    pub fn fetch(&mut self, member: &str) -> Vec<i64> {
        self.fetch_counted(member, 100_000).into_iter().map(|(offset, _)| offset).collect()
    }

    /// Neighbours are joined into ranges, as clients do it. It stores nothing.
    pub fn try_acknowledge(
        &mut self,
        member: &str,
        offsets: &[i64],
        kind: AcknowledgeType,
    ) -> Result<(), ErrorCode> {
        let range = |run: &[i64]| Offset(run[0])..Offset(run[run.len() - 1] + 1);
        let runs = offsets.chunk_by(|before, next| before + 1 == *next);
        let all: Vec<_> = runs.map(|run| Acknowledgement { offsets: range(run), kind }).collect();
        let (rules, now) = (self.rules, self.now);
        self.change(|queue| queue.acknowledge(member, &all, rules, now)).map_err(|it| it.code)
    }

    /// Returns once it is durable.
    pub fn acknowledge(&mut self, member: &str, offsets: &[i64], kind: AcknowledgeType) {
        self.try_acknowledge(member, offsets, kind).unwrap();
        self.settle();
    }

    pub fn end_session(&mut self, member: &str) {
        let (rules, now) = (self.rules, self.now.wall);
        self.change(|queue| queue.release_member(member, rules, now));
    }

    /// Returns the number of sleepers that were altered. All pages must be stored.
    pub fn alter(&mut self, action: SleeperAction, offsets: Option<&[i64]>) -> u64 {
        let alteration = Alteration { action, offsets: offsets.map(set_of), now: self.now.wall };
        let (mut altered, headers) = self.change(|queue| queue.sleepers.alter_loose(&alteration));
        self.pages_read += headers.len();
        for header in headers {
            let page = self.coordinator.read_page(&header);
            altered += self.change(|queue| queue.sleepers.alter_page(page, &alteration));
        }
        altered
    }

    /// All pages must be stored.
    pub fn census(&mut self, listing: Listing) -> Census {
        let (mut census, headers) = Census::begin(&self.queue.sleepers, listing, self.now.wall);
        for header in headers {
            if !census.add_header(&header) {
                self.pages_read += 1;
                self.coordinator.read_page(&header).sleepers.iter().for_each(|it| census.add(it));
            }
        }
        census
    }

    /// The offsets of the first sleepers, and the milliseconds until each is due.
    pub fn sleepers(&mut self) -> Vec<(i64, i64)> {
        let listed = self.census(Listing::Next { after: FIRST, most: 1_000 }).listed;
        listed.keys().map(|it| (it.offset.0, it.due.0 - self.now.wall.0)).collect()
    }

    pub fn start(&self) -> i64 {
        self.queue.window.start_offset().0
    }
}

pub fn set_of(offsets: &[i64]) -> BTreeSet<Offset> {
    offsets.iter().copied().map(Offset).collect()
}

pub fn with_backoff(rules: DeliveryRules, pauses: &str) -> DeliveryRules {
    DeliveryRules { backoff: Backoff::parse(pauses).unwrap(), ..rules }
}
