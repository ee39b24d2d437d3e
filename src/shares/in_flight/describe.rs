//! What a share partition holds, for metrics and tools.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::queue::ShareQueue;
use super::sleepers::{MAX_HOLDING_KEYS, Phase};
use super::window::{DeliveryRules, Run, State};
use ottla_types::sleepers::{DuePosition, SleeperLosses};
use ottla_types::{Monotonic, Offset, TimestampMs};

/// The numbers of records in a window and beside it now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WindowCounts {
    pub in_flight: i64,
    /// Those that wait or are held, and whose first delivery has failed. Sleepers count once they are awake.
    pub retrying: i64,
    /// Those whose delay or back-off is not over. A page counts until all its sleepers are due.
    pub sleeping: i64,
}

/// A member that holds records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub member: Arc<str>,
    pub records: i64,
    pub first_offset: Offset,
    /// The highest among its records.
    pub delivery_count: i16,
    /// The time when its first lock expires.
    pub expires_at: Monotonic,
}

/// A key whose records wait for each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BusyKey {
    /// The record for which the others wait, and the end of its back-off.
    pub first_offset: Offset,
    pub due: Option<TimestampMs>,
    pub records: i64,
}

/// Why a group that keeps the order of keys takes up no more records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crowding {
    /// Records wait for others of their keys.
    WaitingForKeys,
    TooManyInBackoff,
}

fn number(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

impl ShareQueue {
    pub fn counts(&self, now: TimestampMs) -> WindowCounts {
        let is_retrying = |run: &Run| match run.state {
            State::Available => run.delivery_count > 0,
            State::Acquired { .. } => run.delivery_count > 1,
            State::Acknowledged | State::Archiving(_) | State::Archived => false,
        };
        let mut counts = WindowCounts {
            in_flight: self.window.in_flight() + number(self.sleepers.acquired.len()),
            retrying: self.window.count(is_retrying),
            sleeping: 0,
        };
        for loose in self.sleepers.loose.values() {
            match loose.phase {
                Phase::Asleep if loose.sleeper.due > now => counts.sleeping += 1,
                Phase::Asleep | Phase::Paused { .. } | Phase::Dead(_) => {}
                Phase::Awake | Phase::Acquired { .. } => {
                    counts.retrying += i64::from(loose.sleeper.delivery_count > 0);
                }
            }
        }
        let later = self.sleepers.pages.headers().filter(|page| page.last.due > now);
        counts.sleeping += later.map(|page| i64::from(page.count)).sum::<i64>();
        counts
    }

    /// The number of offsets below `high_watermark` that wait for a member.
    pub fn waiting(&self, high_watermark: Offset, now: TimestampMs) -> i64 {
        let (window, sleepers) = (&self.window, &self.sleepers);
        let paged: i64 = sleepers.pages.headers().map(|page| i64::from(page.count)).sum();
        let loose = sleepers.loose.len() - sleepers.acquired.len() - sleepers.dead.len();
        window.count(|run| run.state == State::Available)
            + high_watermark.since(window.end).max(0)
            + (paged + number(loose) - self.counts(now).sleeping)
    }

    /// The first record that waits for a member, or that one holds.
    pub fn first_unfinished(&self) -> Offset {
        let awake = self.sleepers.loose.values().find(|loose| loose.phase != Phase::Asleep);
        awake.map_or(self.window.start, |loose| loose.sleeper.offset.min(self.window.start))
    }

    /// The members that hold records, by their first offsets.
    pub fn holders(&self) -> Vec<Holder> {
        self.holders_by(|member| member)
    }

    /// The same, with all that have the same `name` added up under it.
    pub fn holders_by(&self, name: fn(&str) -> &str) -> Vec<Holder> {
        let of_window = self.window.runs.iter().filter_map(|(first, run)| {
            let State::Acquired { member, expires_at } = &run.state else { return None };
            Some((member, *first, run.end.since(*first), run.delivery_count, *expires_at))
        });
        let of_sleepers = self.sleepers.locks().map(|(sleeper, member, expires_at)| {
            (member, sleeper.offset, 1, sleeper.delivery_count.saturating_add(1), expires_at)
        });
        let mut holders: BTreeMap<&str, Holder> = BTreeMap::new();
        for (member, first_offset, records, delivery_count, expires_at) in
            of_window.chain(of_sleepers)
        {
            let member = name(member);
            let holder = holders.entry(member).or_insert_with(|| Holder {
                member: member.into(),
                records: 0,
                first_offset,
                delivery_count,
                expires_at,
            });
            holder.records += records;
            holder.first_offset = holder.first_offset.min(first_offset);
            holder.delivery_count = holder.delivery_count.max(delivery_count);
            holder.expires_at = holder.expires_at.min(expires_at);
        }
        let mut holders: Vec<Holder> = holders.into_values().collect();
        holders.sort_by_key(|holder| holder.first_offset);
        holders
    }

    /// The member that holds a record.
    pub fn holder_at(&self, offset: Offset) -> Option<&Arc<str>> {
        if let Some(loose) = self.sleepers.loose.get(&offset) {
            let Phase::Acquired { member, .. } = &loose.phase else { return None };
            return Some(member);
        }
        let (_, run) = self.window.runs_in(offset..Offset(offset.0.checked_add(1)?)).next()?;
        let State::Acquired { member, .. } = &run.state else { return None };
        Some(member)
    }

    /// The records that a member holds, in the order of their offsets.
    pub fn held_by(&self, member: &str) -> Vec<Range<Offset>> {
        let of_sleepers = self.sleepers.locks();
        let of_sleepers =
            of_sleepers.map(|(it, holder, _)| (it.offset..it.offset.plus(1), &**holder));
        let all =
            self.window.locks().map(|(offsets, holder, _)| (offsets, holder)).chain(of_sleepers);
        let mut held: Vec<_> = all.filter(|it| it.1 == member).map(|it| it.0).collect();
        held.sort_by_key(|offsets| offsets.start);
        held
    }

    /// The time when the last lock expires by which `member` holds a key.
    pub fn last_key_expiry(&self, member: &str) -> Option<Monotonic> {
        let held =
            self.sleepers.locks().filter(|(it, holder, _)| it.holds_key() && ***holder == *member);
        held.map(|(_, _, expires_at)| expires_at).max()
    }

    /// The keys with most records that wait for each other.
    pub fn busy_keys(&self, most: usize) -> Vec<BusyKey> {
        let keys = self.sleepers.order.longest(most).into_iter().map(|(first_offset, records)| {
            let first = self.sleepers.loose.get(&first_offset);
            let due = first.filter(|it| it.phase == Phase::Asleep).map(|it| it.sleeper.due);
            BusyKey { first_offset, due, records: number(records) }
        });
        keys.collect()
    }

    /// Why no member gets a record although others wait behind those that are awake; none if that is not so.
    pub fn crowding(&self, rules: DeliveryRules) -> Option<Crowding> {
        let sleepers = &self.sleepers;
        if sleepers.has_room(rules) || !sleepers.order.ready.is_empty() {
            return None;
        }
        match sleepers.holding_keys.len() >= MAX_HOLDING_KEYS {
            true => Some(Crowding::TooManyInBackoff),
            false => self.busy_keys(1).first().map(|_| Crowding::WaitingForKeys),
        }
    }

    /// The sleeper that is due last.
    pub fn last_sleeper(&self) -> Option<DuePosition> {
        let loose =
            [&self.sleepers.asleep, &self.sleepers.holding_keys].map(|it| it.last().copied());
        self.sleepers.pages.headers().map(|page| page.last).chain(loose.into_iter().flatten()).max()
    }

    pub fn losses(&self) -> SleeperLosses {
        self.sleepers.losses
    }
}
