//! Seeded runs, in which the steps of a share partition's shell come in any order.
//!
//! `OTTLA_SHARE_SEED` runs one seed, `OTTLA_SHARE_SEEDS` a number of seeds. A run that fails shows its steps.

use std::collections::BTreeSet;
use std::ops::Range;

use super::log::{Delay, Entry};
use super::model::{Fate, Model, Stage, check_census, is_in_window};
use super::world::{FIRST, Fetched, LOCK_MS, RULES, World, set_of, with_backoff};
use crate::in_flight::AcknowledgeType::{self, Accept, Gap, Reject, Release, Renew};
use crate::in_flight::{
    AcquireLimits, AcquireMode, DeliveryRules, Listing, Offer, Paging, Scan, SleeperAction,
};
use ottla_types::random::next_mixed;
use ottla_types::sleepers::{PageHeader, Sleeper};
use ottla_types::{Offset, TimestampMs};

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const DAY_MS: i64 = 86_400_000;

type Step = (u32, &'static str, fn(&mut Run));

/// Each with its weight.
const STEPS: [Step; 17] = [
    (6, "produce", Run::produce),
    (10, "scan", Run::scan),
    (14, "fetch", Run::fetch),
    (14, "acknowledge", Run::acknowledge),
    (3, "acknowledge another's", Run::acknowledge_anothers),
    (1, "end a session", Run::end_session),
    (6, "wait", Run::wait),
    (14, "write", Run::write),
    (2, "write letters", Run::write_letters),
    (3, "spill", Run::spill),
    (3, "page", Run::page),
    (2, "alter", Run::alter),
    (2, "count", Run::count),
    (2, "change the settings", Run::change_rules),
    (1, "delete records", Run::delete_records),
    (2, "fail over", Run::fail_over),
    (1, "drain", Run::drain),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    None,
    Key,
    Changing,
}

struct Run {
    seed: u64,
    dice: u64,
    order: Order,
    world: World,
    model: Model,
    /// As the write that is under way has it, and as the coordinator has it.
    written: Model,
    durable: Model,
    /// By any leader.
    delivered: BTreeSet<Offset>,
    /// These three are being read.
    scan: Option<Scan>,
    offer: Option<Range<Offset>>,
    paging: Option<(Paging, Vec<PageHeader>)>,
    story: Vec<String>,
}

impl Drop for Run {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}\nseed {}, {:?}", self.story.join("\n"), self.seed, self.world.rules);
        }
    }
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut run = Run {
            seed,
            dice: seed,
            order: [Order::None, Order::Key, Order::Changing][(seed % 3) as usize],
            world: World::new(RULES),
            model: Model::default(),
            written: Model::default(),
            durable: Model::default(),
            delivered: BTreeSet::new(),
            scan: None,
            offer: None,
            paging: None,
            story: Vec::new(),
        };
        run.change_rules();
        run
    }

    fn below(&mut self, bound: i64) -> i64 {
        (next_mixed(&mut self.dice) % bound.max(1).unsigned_abs()) as i64
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as i64) as usize]
    }

    fn some_offsets(&mut self) -> Vec<i64> {
        (0..8).map(|_| self.below(self.world.log.end.0 + 1)).collect()
    }

    fn step(&mut self) {
        let weighted = || STEPS.iter().flat_map(|it| std::iter::repeat_n(*it, it.0 as usize));
        let chosen = self.below(weighted().count() as i64);
        let (_, name, step) = weighted().nth(chosen as usize).unwrap();
        self.story.push(name.to_owned());
        step(self);
        self.model.note_taken_up(&self.world);
        self.model.check(&self.world);
    }

    fn note(&mut self, detail: impl std::fmt::Debug) {
        self.story.push(format!("    {detail:?}"));
    }

    fn produce(&mut self) {
        let now = self.world.now.wall;
        if self.below(8) == 0 {
            let gap = self.one_of(&[0, 0, 2, 40]);
            return self.world.log.append_marker(gap, now);
        }
        let has_delays = self.below(3) > 0;
        let mut entries = Vec::new();
        for offset in (self.world.log.end.0..).map(Offset).take(1 + self.below(7) as usize) {
            let delay_ms = self.one_of(&[-9, 1, 10, 10, 100, 900, 60_000, 3 * DAY_MS]);
            let (after, until) = (Delay::For(delay_ms), Delay::Until(delay_ms));
            let delay = self.one_of(&[after, after, until, until, Delay::None, Delay::Unreadable]);
            let delay = if has_delays { delay } else { Delay::None };
            let key = self.one_of(&[None, Some(1), Some(1), Some(2), Some(3)]);
            let is_gap = self.below(12) == 0;
            entries.push(Entry { key, delay, is_gap });
            if !is_gap {
                let has_due = delay_ms > 0 && [after, until].contains(&delay);
                let due = has_due.then_some(TimestampMs(now.0 + delay_ms));
                let (stage, has_left_window) = (Stage::Waiting, false);
                let fate = Fate { key, written_at: now, due, failures: 0, stage, has_left_window };
                for model in [&mut self.model, &mut self.written, &mut self.durable] {
                    model.fates.insert(offset, fate);
                }
            }
        }
        self.note((self.world.log.end, &entries));
        self.world.log.append(&entries, now);
    }

    fn scan(&mut self) {
        if self.scan.is_none() {
            let batches = self.one_of(&[1, 2, 99]);
            self.scan = self.world.read_scan(batches);
            if self.below(3) == 0 {
                return;
            }
        }
        self.finish_scan();
    }

    fn finish_scan(&mut self) {
        if let Some(scan) = self.scan.take() {
            self.note(scan.from..scan.end);
            self.world.change(|queue| queue.add_scan(scan));
        }
    }

    fn fetch(&mut self) {
        let offer = self.offer.take().map(Offer::Window).or_else(|| self.world.offer());
        match offer {
            Some(Offer::Window(offsets)) if self.below(4) == 0 => self.offer = Some(offsets),
            Some(offer) => self.acquire(offer),
            None => {}
        }
    }

    fn acquire(&mut self, offer: Offer) {
        let (member, max_records) = (self.one_of(&MEMBERS), self.one_of(&[1, 3, 50]));
        let mode = self.one_of(&[AcquireMode::RecordLimit, AcquireMode::BatchOptimized]);
        let (limits, fitting) = (AcquireLimits { mode, max_records, batch_size: 5 }, self.below(9));
        let Fetched { records, lost } = match offer {
            Offer::Window(offsets) => self.world.fetch_window(member, offsets, limits),
            Offer::Sleepers => self.world.fetch_sleepers(member, max_records, fitting as usize),
        };
        self.note((member, &records, &lost));
        lost.into_iter().for_each(|offset| self.model.lose(offset));
        assert!(records.is_sorted());
        let in_flight = self.world.queue.counts(self.world.now.wall).in_flight;
        // Alone, the window may finish a batch beyond the limit.
        let is_exempt = records.is_empty() || self.world.queue.sleepers.acquired.is_empty();
        assert!(is_exempt || in_flight <= self.world.rules.max_record_locks);
        for (offset, delivery_count) in records {
            match self.world.log.records.contains(&offset) || !is_in_window(&self.world, offset) {
                true => self.deliver(member, offset, delivery_count),
                false => self.world.try_acknowledge(member, &[offset.0], Gap).unwrap(),
            }
        }
    }

    fn deliver(&mut self, member: &'static str, offset: Offset, delivery_count: i16) {
        let (fate, now) = (*self.model.fate(offset), self.world.now);
        assert_eq!((fate.stage, fate.failures + 1), (Stage::Waiting, delivery_count), "{offset}");
        assert!(fate.due.is_none_or(|due| due <= now.wall), "{offset} is early: {fate:?}");
        if self.order == Order::Key && fate.key.is_some() {
            self.check_order(offset, fate);
        }
        self.delivered.insert(offset);
        let until = now.monotonic.plus(RULES.lock_duration);
        self.model.fate(offset).stage = Stage::Held { member, until };
    }

    fn check_order(&self, offset: Offset, fate: Fate) {
        let in_log = self.model.fates.range(self.world.log.start..);
        for (at, other) in in_log.filter(|it| *it.0 != offset && it.1.key == fate.key) {
            assert!(
                !self.delivered.contains(at) || self.durable.fates[at].has_ended(),
                "{at} may come again after {offset}: {other:?}"
            );
            let has_earlier_place = *at < offset
                && other.due.is_none_or(|due| due < fate.due.unwrap_or(fate.written_at));
            let is_first_time = !self.delivered.contains(&offset);
            assert!(
                !(has_earlier_place && is_first_time) || other.has_ended(),
                "{offset} has passed {at}: {fate:?}, {other:?}"
            );
        }
    }

    fn acknowledge(&mut self) {
        let member = self.one_of(&MEMBERS);
        let kind = self.one_of(&[Accept, Accept, Accept, Release, Release, Release, Reject, Renew]);
        let kind = if self.below(30) == 0 { Gap } else { kind };
        let mut held = self.model.held(|holder, _| holder == member);
        held.retain(|_| self.below(4) > 0);
        self.acknowledge_held(member, &held, kind);
    }

    fn acknowledge_held(&mut self, member: &'static str, held: &[Offset], kind: AcknowledgeType) {
        self.note((member, kind, held));
        let (model, world) = (&mut self.model, &mut self.world);
        for offset in held.iter().copied() {
            match kind {
                Gap if !is_in_window(world, offset) => model.lose(offset),
                Accept | Gap => model.fate(offset).stage = Stage::Done,
                Release => model.fail(offset, world),
                AcknowledgeType::Undelivered => panic!("no step chooses it"),
                Reject => model.give_up(offset, world),
                Renew => {
                    let until = world.now.monotonic.plus(RULES.lock_duration);
                    model.fate(offset).stage = Stage::Held { member, until };
                }
            }
        }
        let offsets: Vec<i64> = held.iter().map(|offset| offset.0).collect();
        world.try_acknowledge(member, &offsets, kind).unwrap();
    }

    /// An unfinished record that the member does not hold, among all that it holds.
    fn acknowledge_anothers(&mut self) {
        let (member, kind) = (self.one_of(&MEMBERS), self.one_of(&[Accept, Gap, Release, Renew]));
        let mut offsets = self.model.held(|holder, _| holder == member);
        let others = self.model.fates.range(self.world.log.start..);
        let others = others.filter(|(at, fate)| fate.stage != Stage::Done && !offsets.contains(at));
        let others: Vec<Offset> = others.map(|(offset, _)| *offset).collect();
        if !others.is_empty() {
            offsets.push(self.one_of(&others));
            let mut offsets: Vec<i64> = offsets.iter().map(|offset| offset.0).collect();
            offsets.sort_unstable();
            let result = self.world.try_acknowledge(member, &offsets, kind);
            assert!(result.is_err(), "{member} may {kind:?} {offsets:?}");
        }
    }

    fn end_session(&mut self) {
        let member = self.one_of(&MEMBERS);
        for offset in self.model.held(|holder, _| holder == member) {
            self.model.fail(offset, &self.world);
        }
        self.world.end_session(member);
    }

    fn wait(&mut self) {
        let ms = self.one_of(&[1, 9, 10, 11, 100, 1_000, LOCK_MS / 2, LOCK_MS]);
        self.wait_for(ms);
    }

    fn wait_for(&mut self, ms: i64) {
        self.note(ms);
        self.world.move_clocks(ms);
        let now = self.world.now.monotonic;
        for offset in self.model.held(|_, until| until <= now) {
            self.model.fail(offset, &self.world);
        }
        self.world.wait(0);
    }

    fn write(&mut self) {
        if self.world.write_under_way.is_some() {
            self.durable = self.written.clone();
            self.world.finish_write();
        } else if self.world.begin_write() {
            self.model.note_taken_up(&self.world);
            self.written = self.model.clone();
        }
    }

    fn store(&mut self) {
        while self.world.write_under_way.is_some() || self.world.queue.has_unwritten() {
            self.write();
        }
    }

    fn write_letters(&mut self) {
        for (offset, fate) in self.model.fates.iter_mut().filter(|it| it.1.stage == Stage::Dead) {
            fate.stage = Stage::Done;
            self.world.change(|queue| queue.archive_dead(*offset));
        }
    }

    /// The queue itself makes pages only of thousands of sleepers.
    fn spill(&mut self) {
        let mut chosen: Vec<_> = self.world.queue.sleepers.asleep.iter().copied().collect();
        chosen.retain(|_| self.below(2) == 0);
        self.note(&chosen);
        self.world.change(|queue| {
            let removed = chosen.iter().filter_map(|it| queue.sleepers.remove(it.offset));
            let removed: Vec<Sleeper> = removed.collect();
            queue.sleepers.pages.add(0, &removed);
        });
    }

    fn page(&mut self) {
        match self.paging.is_some() {
            true => self.finish_paging(),
            false => self.paging = self.world.queue.sleepers.next_paging(),
        }
    }

    fn finish_paging(&mut self) {
        if let Some(paging) = self.paging.take() {
            self.store();
            self.world.finish_paging(paging);
        }
    }

    fn alter(&mut self) {
        self.finish_paging();
        self.store();
        self.model.note_taken_up(&self.world);
        let action = self.one_of(&[SleeperAction::Wake, SleeperAction::Cancel]);
        let offsets = (self.below(5) > 0).then(|| self.some_offsets());
        self.note((action, &offsets));
        let (now, mut expected) = (self.world.now.wall, 0_u64);
        for sleeper in self.model.sleepers(&self.world).into_keys() {
            let fate = self.model.fate(sleeper.offset);
            match action {
                _ if offsets.as_ref().is_some_and(|it| !it.contains(&sleeper.offset.0)) => continue,
                SleeperAction::Wake if sleeper.due <= now => continue,
                SleeperAction::Wake => fate.due = Some(now),
                SleeperAction::Cancel => fate.stage = Stage::Done,
            }
            expected += 1;
        }
        assert_eq!(self.world.alter(action, offsets.as_deref()), expected);
    }

    fn count(&mut self) {
        self.store();
        let sleepers = self.model.sleepers(&self.world);
        let positions: Vec<_> = sleepers.keys().copied().chain([FIRST]).collect();
        let next = Listing::Next { after: self.one_of(&positions), most: self.one_of(&[0, 2, 99]) };
        for listing in [next, Listing::Offsets(set_of(&self.some_offsets()))] {
            let census = self.world.census(listing.clone());
            check_census(&census, &listing, &sleepers, self.world.now.wall);
        }
    }

    fn change_rules(&mut self) {
        let rules = DeliveryRules {
            delivery_count_limit: self.one_of(&[2, 4, 5]),
            max_record_locks: self.one_of(&[3, 8, 25]),
            has_dead_letters: self.one_of(&[false, true]),
            orders_keys: match self.order {
                Order::None => false,
                Order::Key => true,
                Order::Changing => !self.world.rules.orders_keys,
            },
            ..with_backoff(RULES, self.one_of(&["", "", "9,1000", "0,100", "90000"]))
        };
        self.note((rules.max_record_locks, rules.orders_keys, rules.backoff.after(2)));
        self.world.set_rules(rules);
    }

    fn delete_records(&mut self) {
        let (start, end) = (self.world.log.start, self.world.log.end);
        self.world.log.start = start.plus(self.below(end.since(start) / 2 + 2)).min(end);
        self.note(self.world.log.start);
    }

    fn fail_over(&mut self) {
        // The write may arrive although its leader never hears of that.
        if let Some(write) = self.world.write_under_way.take().filter(|_| self.below(2) == 0) {
            self.world.coordinator.apply(write);
            self.durable = self.written.clone();
        }
        if self.below(2) == 0 {
            self.world.log.open_again();
        }
        self.world.fail_over();
        (self.scan, self.offer, self.paging) = (None, None, None);
        self.model = self.durable.clone();
        for offset in self.model.held(|_, _| true) {
            self.model.fate(offset).stage = Stage::Waiting;
        }
    }

    /// Members accept all that they can get, while no time passes.
    fn drain(&mut self) {
        self.finish_scan();
        for _ in 0..2_000 {
            for member in MEMBERS {
                let held = self.model.held(|holder, _| holder == member);
                if !held.is_empty() {
                    self.acknowledge_held(member, &held, Accept);
                }
            }
            self.write_letters();
            self.finish_paging();
            self.store();
            self.world.scan();
            self.model.note_taken_up(&self.world);
            self.page();
            match self.world.offer() {
                Some(offer) => self.acquire(offer),
                None if self.paging.is_some() || self.world.queue.has_unwritten() => {}
                None => return self.model.check_standstill(&self.world),
            }
        }
        panic!("the queue never comes to rest");
    }

    /// Once all is due, all is finished, and that is durable.
    fn finish(&mut self) {
        // Pauses still begin: when a lock expires, and when a record that has failed is taken up.
        for _ in 0..6 {
            self.wait_for(4 * DAY_MS);
            self.drain();
        }
        self.fail_over();
        self.model.check(&self.world);
        let World { log, coordinator, .. } = &self.world;
        assert!(self.model.fates.range(log.start..).all(|(_, fate)| fate.stage == Stage::Done));
        assert_eq!(self.world.start(), log.end.0);
        assert!(coordinator.loose.is_empty() && coordinator.pages.is_empty());
    }
}

#[test]
fn no_record_is_early_lost_stuck_or_out_of_its_keys_order() {
    let wanted = |name: &str| std::env::var(name).ok().and_then(|it| it.parse::<u64>().ok());
    let seeds = match wanted("OTTLA_SHARE_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..wanted("OTTLA_SHARE_SEEDS").unwrap_or(60),
    };
    for seed in seeds {
        let mut run = Run::new(seed);
        (0..300).for_each(|_| run.step());
        run.finish();
    }
}
