//! Many sleepers: few are in memory, all wake in order, and each is written only a few times.
//!
//! `OTTLA_SHARE_SLEEPERS` sets their number. `--nocapture` shows the figures.

use std::collections::BTreeMap;

use super::model::check_census;
use super::world::{BEGIN, FIRST, RULES, World, set_of};
use crate::in_flight::AcknowledgeType::Accept;
use crate::in_flight::SleeperAction::{Cancel, Wake};
use crate::in_flight::{DeliveryRules, Found, Listing, Offer, Scan};
use ottla_types::random::mix;
use ottla_types::sleepers::{DuePosition, MAX_PAGE_SLEEPERS};
use ottla_types::{ErrorCode, Offset, TimestampMs};

const HOUR_MS: i64 = 3_600_000;
const LOCKS: i64 = 2_000;
/// The sleepers that one scan finds.
const SCANNED: i64 = 1_000;

/// A queue whose records all have delays. They are found without batches, which would take most of the time.
struct Sleeping {
    world: World,
    /// By offset; none once it is finished.
    dues: Vec<Option<TimestampMs>>,
    last_woken: DuePosition,
}

impl Sleeping {
    fn new() -> Sleeping {
        let world = World::new(DeliveryRules { max_record_locks: LOCKS, ..RULES });
        Sleeping { world, dues: Vec::new(), last_woken: FIRST }
    }

    fn with(count: i64, delay_ms: fn(i64) -> i64) -> Sleeping {
        let mut sleeping = Sleeping::new();
        (0..count / SCANNED).for_each(|_| sleeping.add(delay_ms));
        sleeping
    }

    fn add(&mut self, delay_ms: fn(i64) -> i64) {
        let (from, now) = (self.world.log.end, self.world.now.wall);
        let mut scan = Scan::new(from, false);
        scan.skip_to(from.plus(SCANNED));
        for offset in from.0..scan.end.0 {
            let due = Some(TimestampMs(now.0 + delay_ms(offset)));
            scan.found.push_back(Found { offset: Offset(offset), due, key: None });
            self.dues.push(due);
        }
        self.world.log.end = scan.end;
        self.world.change(|queue| queue.add_scan(scan));
        self.page();
    }

    /// As the shell, it looks for pages to read only when it gets a hint.
    fn page(&mut self) {
        match self.world.queue.sleepers.take_paging_hint() {
            true => self.world.settle(),
            false => self.world.store(),
        }
    }

    /// Lets time pass, and accepts all that is due. Each response has the next sleepers by their times.
    fn work_for(&mut self, ms: i64) {
        self.world.wait(ms);
        self.page();
        while self.world.offer() == Some(Offer::Sleepers) {
            let held = self.world.fetch("a");
            let positions = held.iter().map(|at| DuePosition {
                due: self.dues[*at as usize].take().expect("it was finished before"),
                offset: Offset(*at),
            });
            let positions: Vec<DuePosition> = positions.collect();
            assert!(positions.iter().all(|it| *it > self.last_woken), "one was passed");
            self.last_woken = positions.into_iter().max().unwrap();
            assert!(self.last_woken.due <= self.world.now.wall, "one is early");
            self.world.try_acknowledge("a", &held, Accept).unwrap();
            self.page();
        }
    }

    fn positions(&self) -> BTreeMap<DuePosition, i16> {
        let position = |(at, due): (i64, &Option<TimestampMs>)| {
            Some((DuePosition { due: (*due)?, offset: Offset(at) }, 0))
        };
        (0..).zip(&self.dues).filter_map(position).collect()
    }

    /// Works until all are due. Returns how often a sleeper was written, and the most that were loose.
    fn finish(mut self, name: &str) -> (f64, usize) {
        let last = self.dues.iter().flatten().max().copied().unwrap_or(BEGIN);
        let step_ms = (last.0 - self.world.now.wall.0).max(0) / 40 + 1;
        for step in 0..40 {
            self.work_for(step_ms);
            if step % 10 == 5 {
                let now = self.world.now.wall;
                assert!(self.dues.iter().flatten().all(|due| *due > now), "one is late");
                self.world.fail_over();
                self.world.settle();
            }
        }
        let World { coordinator, pages_read, .. } = &self.world;
        assert!(self.dues.iter().all(Option::is_none), "one is lost");
        assert!(coordinator.loose.is_empty() && coordinator.pages.is_empty());
        let (count, loose) = (self.dues.len(), coordinator.most_loose);
        let writes = coordinator.written as f64 / count as f64;
        println!(
            "{name}: {count} sleepers, {writes:.2} writes each, {loose} loose, {pages_read} pages read"
        );
        (writes, loose)
    }
}

fn count_or(default: i64) -> i64 {
    std::env::var("OTTLA_SHARE_SLEEPERS").ok().and_then(|it| it.parse().ok()).unwrap_or(default)
}

fn within_ten_days(offset: i64) -> i64 {
    1 + (mix(offset.unsigned_abs()) % (240 * HOUR_MS).unsigned_abs()) as i64
}

/// Those that are awake, and less than four pages of others.
const MOST_LOOSE: usize = LOCKS as usize + 4 * MAX_PAGE_SLEEPERS;

#[test]
fn sleepers_with_random_delays_wake_in_order_and_are_written_a_few_times() {
    let (writes, loose) = Sleeping::with(count_or(100_000), within_ten_days).finish("random");
    assert!(writes < 7.0 && loose <= MOST_LOOSE, "{writes} writes, {loose} loose");
}

#[test]
fn sleepers_with_one_delay_that_come_and_go_are_written_a_few_times() {
    let mut sleeping = Sleeping::new();
    let scans = count_or(20_000) / SCANNED;
    for _ in 0..scans {
        // In the second half as many wake as come.
        sleeping.work_for(2 * HOUR_MS / scans);
        sleeping.add(|_| HOUR_MS);
    }
    let (writes, loose) = sleeping.finish("constant");
    assert!(writes < 4.0 && loose <= MOST_LOOSE, "{writes} writes, {loose} loose");
}

#[test]
fn census_reads_only_the_pages_that_it_needs() {
    let mut sleeping = Sleeping::with(12_000, |offset| 1 + offset * 10);
    let (all, world) = (sleeping.positions(), &mut sleeping.world);
    assert_eq!(world.coordinator.pages.len(), 8);
    let middle = *all.keys().nth(9_000).unwrap();
    // One page has the end of the first minute.
    for (listing, pages) in [
        (Listing::Next { after: FIRST, most: 1_000 }, 1),
        (Listing::Next { after: middle, most: 0 }, 1),
        (Listing::Offsets(set_of(&[3, 9_000, 99_000])), 2),
    ] {
        world.pages_read = 0;
        check_census(&world.census(listing.clone()), &listing, &all, BEGIN);
        assert_eq!(world.pages_read, pages, "{listing:?}");
    }
    let listing = Listing::Next { after: middle, most: 1_000 };
    check_census(&world.census(listing.clone()), &listing, &all, BEGIN);
}

#[test]
fn sleepers_in_pages_are_woken_and_cancelled_but_not_acknowledged() {
    let mut sleeping = Sleeping::with(8_000, within_ten_days);
    let paged = sleeping.world.coordinator.pages.values().map(|page| page.sleepers[7].offset.0);
    let paged: Vec<i64> = paged.collect();
    let world = &mut sleeping.world;
    assert_eq!(world.try_acknowledge("a", &paged[..1], Accept), Err(ErrorCode::InvalidRecordState));
    assert_eq!(world.alter(Cancel, Some(&paged)), paged.len() as u64);
    world.store();
    assert_eq!(world.alter(Wake, None), 8_000 - paged.len() as u64);
    world.store();
    world.fail_over();
    world.settle();
    let mut delivered = paged;
    while world.offer().is_some() {
        let held = world.fetch("a");
        world.acknowledge("a", &held, Accept);
        delivered.extend(held);
    }
    delivered.sort_unstable();
    assert_eq!(delivered, (0..8_000).collect::<Vec<i64>>());
    assert!(world.coordinator.most_loose <= MOST_LOOSE);
}
