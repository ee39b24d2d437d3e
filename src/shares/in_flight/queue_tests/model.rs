//! What is known of each record, and what follows from that for a queue.

use std::collections::{BTreeMap, BTreeSet};

use super::world::World;
use crate::in_flight::{Census, Listing};
use ottla_protocol::own::describe_sleepers::SPAN_ENDS_MS;
use ottla_types::sleepers::{DuePosition, SleeperPage};
use ottla_types::{Monotonic, Offset, TimestampMs};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Waiting,
    Held {
        member: &'static str,
        until: Monotonic,
    },
    /// Its letter has yet to be written.
    Dead,
    Done,
}

#[derive(Debug, Clone, Copy)]
pub struct Fate {
    pub key: Option<u16>,
    pub written_at: TimestampMs,
    /// The end of its delay or back-off.
    pub due: Option<TimestampMs>,
    pub failures: i16,
    pub stage: Stage,
    pub has_left_window: bool,
}

impl Fate {
    pub fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Dead | Stage::Done)
    }
}

/// All records of the log. A write stores a copy of it.
#[derive(Debug, Clone, Default)]
pub struct Model {
    pub fates: BTreeMap<Offset, Fate>,
    pub lost: i64,
}

impl Model {
    pub fn fate(&mut self, offset: Offset) -> &mut Fate {
        self.fates.get_mut(&offset).unwrap_or_else(|| panic!("{offset} has no record"))
    }

    pub fn held(&self, is_chosen: impl Fn(&str, Monotonic) -> bool) -> Vec<Offset> {
        let held = self.fates.iter().filter(|(_, fate)| match fate.stage {
            Stage::Held { member, until } => is_chosen(member, until),
            Stage::Waiting | Stage::Dead | Stage::Done => false,
        });
        held.map(|(offset, _)| *offset).collect()
    }

    pub fn give_up(&mut self, offset: Offset, world: &World) {
        let fate = self.fate(offset);
        fate.failures += 1;
        fate.stage = if world.rules.has_dead_letters { Stage::Dead } else { Stage::Done };
    }

    pub fn lose(&mut self, offset: Offset) {
        self.fate(offset).stage = Stage::Done;
        self.lost += i64::from(self.fates[&offset].due.is_some());
    }

    /// Notes the records that the queue has taken up. In a group that keeps the order of keys, one that has
    /// failed in the window begins its pause only now.
    pub fn note_taken_up(&mut self, world: &World) {
        for (offset, fate) in self.fates.iter_mut().filter(|(_, fate)| !fate.has_left_window) {
            fate.has_left_window = !is_in_window(world, *offset);
            if fate.has_left_window && world.rules.orders_keys {
                fate.due = end_of_pause(fate.failures, world).or(fate.due);
            }
        }
    }

    /// Notes a failed delivery, before the queue hears of it.
    pub fn fail(&mut self, offset: Offset, world: &World) {
        let (rules, fate) = (world.rules, self.fate(offset));
        if fate.failures + 1 >= rules.delivery_count_limit {
            return self.give_up(offset, world);
        }
        (fate.failures, fate.stage) = (fate.failures + 1, Stage::Waiting);
        let due = end_of_pause(fate.failures, world);
        if !is_in_window(world, offset) {
            fate.due = due;
        } else if !rules.orders_keys {
            fate.due = due.or(fate.due);
        }
    }

    /// Those that people see as sleepers, with their failures.
    pub fn sleepers(&self, world: &World) -> BTreeMap<DuePosition, i16> {
        let outside = outside(world);
        let sleepers = self.fates.iter().filter_map(|(offset, fate)| {
            let due = fate.due.filter(|_| fate.stage == Stage::Waiting && outside.contains(offset));
            Some((DuePosition { due: due?, offset: *offset }, fate.failures))
        });
        sleepers.collect()
    }

    /// Holds after every step.
    pub fn check(&self, world: &World) {
        let (queue, now, outside) = (&world.queue, world.now, outside(world));
        assert!(outside.iter().all(|offset| self.fates.contains_key(offset)));
        for (offset, fate) in &self.fates {
            let places =
                u8::from(is_in_window(world, *offset)) + u8::from(outside.contains(offset));
            // The window gives up such records without a word.
            let may_be_skipped = *offset < world.log.start && fate.stage == Stage::Waiting;
            assert!(
                places == u8::from(fate.stage != Stage::Done) || (places == 0 && may_be_skipped),
                "{offset} is in {places} places: {fate:?}"
            );
        }
        assert_eq!(queue.counts(now.wall).in_flight, self.held(|_, _| true).len() as i64);
        let unnoticed = self.held(|_, until| queue.next_expiry().is_none_or(|next| next > until));
        assert!(unnoticed.is_empty(), "the locks of {unnoticed:?} would expire late");
        assert!(queue.sleepers.next_wake(world.rules).is_none_or(|next| next > now.wall));
        assert_eq!(queue.losses().count, self.lost);
        let dead = queue.dead_records().flat_map(|it| {
            (it.offsets.start.0..it.offsets.end.0).map(move |at| (Offset(at), it.delivery_count))
        });
        let expected = self.fates.iter().filter(|(_, fate)| fate.stage == Stage::Dead);
        let expected: BTreeSet<_> = expected.map(|(at, fate)| (*at, fate.failures)).collect();
        assert_eq!(dead.collect::<BTreeSet<_>>(), expected);
    }

    /// Holds when no member can get anything, and none holds anything.
    pub fn check_standstill(&self, world: &World) {
        let unfinished = || self.fates.iter().filter(|(_, fate)| !fate.has_ended());
        let sleeps = |fate: &Fate| fate.due.is_some_and(|due| due > world.now.wall);
        let in_backoff = unfinished().filter(|(_, fate)| sleeps(fate) && fate.failures > 0);
        let held_keys: BTreeSet<u16> = in_backoff.filter_map(|(_, fate)| fate.key).collect();
        if !held_keys.is_empty() && world.queue.crowding(world.rules).is_some() {
            return;
        }
        for (offset, fate) in unfinished().filter(|(offset, _)| **offset >= world.log.start) {
            let waits_for_key = fate.key.is_some_and(|key| held_keys.contains(&key))
                && !is_in_window(world, *offset);
            assert!(sleeps(fate) || waits_for_key, "{offset} is not delivered: {fate:?}");
        }
    }
}

/// `sleepers` are all that there are, with their failures.
pub fn check_census(
    census: &Census,
    listing: &Listing,
    sleepers: &BTreeMap<DuePosition, i16>,
    now: TimestampMs,
) {
    let mut counts = [0_i64; SPAN_ENDS_MS.len() + 1];
    for DuePosition { due, .. } in sleepers.keys() {
        counts[SPAN_ENDS_MS.iter().filter(|end| due.0 - now.0 > **end).count()] += 1;
    }
    let dues = || sleepers.keys().map(|position| position.due);
    assert_eq!((census.counts, census.dues), (counts, dues().next().zip(dues().next_back())));
    let all = sleepers.iter().map(|(position, failures)| (*position, *failures));
    let expected: Vec<_> = match listing {
        Listing::Offsets(offsets) => all.filter(|it| offsets.contains(&it.0.offset)).collect(),
        Listing::Next { after, most } => all.filter(|it| it.0 > *after).take(*most).collect(),
    };
    let listed = census.listed.values().map(|it| (it.position(), it.delivery_count));
    assert_eq!(listed.collect::<Vec<_>>(), expected, "{listing:?}");
}

fn end_of_pause(failures: i16, world: &World) -> Option<TimestampMs> {
    let pause = world.rules.backoff.after(failures)?;
    Some(TimestampMs(world.now.wall.0 + pause.as_millis() as i64 + 1))
}

pub fn is_in_window(world: &World, offset: Offset) -> bool {
    let window = &world.queue.window;
    offset >= window.end
        || window.runs_in(offset..offset.plus(1)).any(|(_, run)| !run.state.is_complete())
}

/// The offsets that are loose or in a page.
fn outside(world: &World) -> BTreeSet<Offset> {
    let sleepers = &world.queue.sleepers;
    let mut offsets: BTreeSet<Offset> = sleepers.loose.keys().copied().collect();
    let under_way = world.write_under_way.as_ref().and_then(|write| write.sleepers.as_ref());
    for header in sleepers.pages.headers() {
        let unstored = under_way.iter().flat_map(|it| &it.added_pages).chain(&sleepers.pages.added);
        let mut pages = unstored.chain(world.coordinator.pages.get(&header.id));
        let page: &SleeperPage = pages.find(|it| it.header == *header).expect("a page is missing");
        for sleeper in &page.sleepers {
            assert!(offsets.insert(sleeper.offset), "{} sleeps twice", sleeper.offset);
        }
    }
    offsets
}
