//! The records beside the window that are in memory, when they wake, and their durable form.
//!
//! | phase    | its time comes | acquired | accepted | released, lock over | rejected, or at the limit |
//! |----------|----------------|----------|----------|---------------------|---------------------------|
//! | Asleep   | Awake          | -        | -        | -                   | -                         |
//! | Awake    | -              | Acquired | -        | -                   | -                         |
//! | Acquired | -              | -        | gone     | Asleep, or Awake    | Dead, until its letter    |

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use super::key_order::{KeyOrder, Queued};
use super::pages::Pages;
use super::window::{DeathCause, DeliveryRules, ShareTotals};
use ottla_types::sleepers::{
    DuePosition, KeyHash, Sleeper, SleeperLosses, SleeperWrite, StoredSleepers, Turn, WriteSequence,
};
use ottla_types::{Monotonic, Offset, TimestampMs};

/// The most records in back-off that hold their keys. They stay in memory, since their keys must.
pub const MAX_HOLDING_KEYS: usize = 10_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Phase {
    Asleep,
    /// It has no time of its own, and could not be read. With a time it could be cancelled as a delayed record.
    Paused {
        until: TimestampMs,
    },
    Awake,
    Acquired {
        member: Arc<str>,
        expires_at: Monotonic,
    },
    Dead(DeathCause),
}

/// A sleeper in memory.
#[derive(Debug, Clone)]
pub(super) struct Loose {
    pub sleeper: Sleeper,
    pub phase: Phase,
    /// True if a write has had it, so that its end must be written too.
    is_stored: bool,
}

impl Loose {
    fn held_key(&self) -> Option<KeyHash> {
        self.sleeper.key.filter(|_| self.sleeper.holds_key())
    }
}

/// The unfinished records of a share partition that have left its window.
#[derive(Debug, Clone, Default)]
pub struct Sleepers {
    pub(super) loose: BTreeMap<Offset, Loose>,
    /// Each loose sleeper is in one of the next five, by its phase. These may move into pages.
    pub(super) asleep: BTreeSet<DuePosition>,
    pub(super) holding_keys: BTreeSet<DuePosition>,
    pub(super) order: KeyOrder,
    pub(super) acquired: BTreeSet<Offset>,
    pub(super) dead: BTreeSet<Offset>,
    pub(super) pages: Pages,
    /// The record that has failed often, at which the last acquisition has stopped. The next begins there: in a backlog
    /// lower offsets keep coming, and it would wait for them all.
    pub(super) next_suspect: Option<Offset>,
    /// The next fetch begins here, if that finds a sleeper.
    pub(super) next_from: Option<Offset>,
    /// No lock expires earlier. It may be earlier than every lock.
    pub(super) next_expiry: Option<Monotonic>,
    /// No pause ends later.
    pub(super) last_pause_end: Option<TimestampMs>,
    /// True if pages may have to be read, since [`Self::take_paging_hint`] was called.
    pub(super) paging_hint: bool,
    pub(super) losses: SleeperLosses,
    pub(super) totals: ShareTotals,
    last_turn: Turn,
    /// True if the durable state may have a sleeper without a turn. One that is cancelled stays there for a while.
    has_had_delayed: bool,
    sequence: WriteSequence,
    /// What the next write has.
    changed: BTreeSet<Offset>,
    removed: Vec<Offset>,
    has_new_losses: bool,
    /// The keys that wait for the next write, and those that wait for the one under way.
    unwritten_keys: Vec<KeyHash>,
    written_keys: Vec<KeyHash>,
}

impl Sleepers {
    pub(super) fn restored(stored: &StoredSleepers, writer: i64, rules: DeliveryRules) -> Self {
        let mut sleepers = Sleepers {
            pages: Pages::restored(&stored.pages),
            losses: stored.losses,
            has_had_delayed: !stored.pages.is_empty(),
            last_turn: stored.loose.iter().filter_map(|it| it.turn).max().unwrap_or_default(),
            sequence: WriteSequence { writer, number: stored.sequence.number },
            ..Sleepers::default()
        };
        for sleeper in stored.loose.iter().copied() {
            let phase = match sleeper.is_dead {
                true => Phase::Dead(DeathCause::restored(sleeper.delivery_count, rules)),
                false if sleeper.has_time() => Phase::Asleep,
                false => Phase::Awake,
            };
            sleepers.attach(Loose { sleeper, phase, is_stored: true });
        }
        sleepers
    }

    pub(super) fn is_empty(&self) -> bool {
        self.loose.is_empty() && self.pages.first().is_none()
    }

    /// Adds a record that has left the window, or a page.
    pub(super) fn insert(&mut self, sleeper: Sleeper, phase: Phase) {
        self.changed.insert(sleeper.offset);
        self.attach(Loose { sleeper, phase, is_stored: false });
    }

    /// Lets `change` alter a sleeper. It is written if it is not the same afterwards.
    pub(super) fn change(&mut self, offset: Offset, change: impl FnOnce(&mut Sleeper, &mut Phase)) {
        let Some(mut loose) = self.detach(offset) else { return };
        let before = loose.sleeper;
        change(&mut loose.sleeper, &mut loose.phase);
        if loose.sleeper != before {
            self.changed.insert(offset);
        }
        if before.holds_key() && !loose.sleeper.holds_key() {
            self.stop_until_stored(before.key);
        }
        self.attach(loose);
    }

    /// Removes a sleeper that is finished, or moves into a page.
    pub(super) fn remove(&mut self, offset: Offset) -> Option<Sleeper> {
        let loose = self.detach(offset)?;
        self.changed.remove(&offset);
        if loose.is_stored {
            self.removed.push(offset);
        }
        self.stop_until_stored(loose.held_key());
        Some(loose.sleeper)
    }

    /// Ends a sleeper whose record is gone. One that only waited for its key is passed over without a word,
    /// as in the window.
    pub(super) fn lose(&mut self, offset: Offset, now: TimestampMs) {
        if self.remove(offset).is_some_and(|sleeper| sleeper.has_time()) {
            self.losses = SleeperLosses { count: self.losses.count + 1, offset, at: now };
            self.totals.lost += 1;
            self.has_new_losses = true;
        }
    }

    /// Wakes those whose time has come, in the order of their positions, as far as there is room.
    pub(super) fn wake(&mut self, now: TimestampMs, rules: DeliveryRules) {
        while let Some(next) = self.next_to_wake(rules).filter(|next| next.due <= now) {
            let sleeper = self.loose.get(&next.offset).map(|loose| loose.sleeper);
            let turn = sleeper.and_then(|it| it.turn.or_else(|| self.next_turn(it.key, rules)));
            self.change(next.offset, |sleeper, phase| {
                (sleeper.turn, *phase) = (turn, Phase::Awake)
            });
        }
    }

    /// The turn of a record that is due, and joins the queue of its key now; none if it keeps no order.
    pub(super) fn next_turn(&mut self, key: Option<KeyHash>, rules: DeliveryRules) -> Option<Turn> {
        let key = key.filter(|_| rules.orders_keys)?;
        // Unless its turn is durable when it is delivered, the next leader may wake another record of the key
        // first. One that follows others waits for a write in any case.
        if self.has_had_delayed && !self.order.has_records(key) {
            self.stop_until_stored(Some(key));
        }
        self.last_turn = Turn(self.last_turn.0.saturating_add(1));
        Some(self.last_turn)
    }

    /// The time when the next sleeper wakes, unless it waits for room or for a page.
    pub fn next_wake(&self, rules: DeliveryRules) -> Option<TimestampMs> {
        self.next_to_wake(rules).map(|next| next.due)
    }

    fn next_to_wake(&self, rules: DeliveryRules) -> Option<DuePosition> {
        let is_next = |first: &&DuePosition| {
            self.has_room(rules) && self.pages.first().is_none_or(|paged| **first < paged)
        };
        // One that holds its key needs no room: those that fill it may all wait for this one.
        self.asleep
            .first()
            .filter(is_next)
            .into_iter()
            .chain(self.holding_keys.first())
            .min()
            .copied()
    }

    /// True if one more record may be awake.
    pub(super) fn has_room(&self, rules: DeliveryRules) -> bool {
        let most = usize::try_from(rules.max_record_locks).unwrap_or(0);
        let awake = self.loose.len() - self.asleep.len() - self.holding_keys.len();
        awake < most && awake + self.holding_keys.len() < most + MAX_HOLDING_KEYS
    }

    /// True if a record that is due may come out of the window, without passing one that was due before.
    pub(super) fn admits_due(&self, now: TimestampMs, rules: DeliveryRules) -> bool {
        let first = self.asleep.first().copied().into_iter().chain(self.pages.first()).min();
        self.has_room(rules) && first.is_none_or(|first| first.due > now)
    }

    /// The number of sleepers that the next write has.
    pub fn unwritten(&self) -> usize {
        let paged: usize = self.pages.added.iter().map(|page| page.sleepers.len()).sum();
        self.changed.len() + self.removed.len() + paged
    }

    pub(super) fn has_unwritten(&self) -> bool {
        self.unwritten() + self.pages.removed.len() + self.unwritten_keys.len() > 0
            || self.has_new_losses
    }

    /// Takes what has changed. [`Self::note_stored`] must follow before the next call.
    pub(super) fn take_write(&mut self) -> Option<SleeperWrite> {
        if !self.has_unwritten() {
            return None;
        }
        let mut put = Vec::with_capacity(self.changed.len());
        for offset in take(&mut self.changed) {
            if let Some(loose) = self.loose.get_mut(&offset) {
                loose.is_stored = true;
                put.push(loose.sleeper);
            }
        }
        let mut removed = take(&mut self.removed);
        removed.sort_unstable();
        self.written_keys.append(&mut self.unwritten_keys);
        (self.sequence.number, self.has_new_losses) = (self.sequence.number + 1, false);
        Some(SleeperWrite {
            sequence: self.sequence,
            removed,
            put,
            removed_pages: take(&mut self.pages.removed),
            added_pages: take(&mut self.pages.added),
            losses: self.losses,
        })
    }

    /// Lets the keys go on that have waited for the last write.
    pub fn note_stored(&mut self) {
        for key in take(&mut self.written_keys) {
            self.order.change(key, |queue| queue.unstored -= 1);
        }
    }

    fn stop_until_stored(&mut self, key: Option<KeyHash>) {
        if let Some(key) = key {
            self.order.change(key, |queue| queue.unstored += 1);
            self.unwritten_keys.push(key);
        }
    }

    fn attach(&mut self, loose: Loose) {
        self.index(&loose, true);
        let before = self.loose.insert(loose.sleeper.offset, loose);
        debug_assert!(before.is_none(), "{before:?} sleeps twice");
    }

    fn detach(&mut self, offset: Offset) -> Option<Loose> {
        let loose = self.loose.remove(&offset)?;
        self.index(&loose, false);
        Some(loose)
    }

    /// Enters `loose` into the sets of its phase and its key, or takes it out of them.
    fn index(&mut self, loose: &Loose, enters: bool) {
        let (offset, position) = (loose.sleeper.offset, loose.sleeper.position());
        match (&loose.phase, loose.held_key()) {
            (Phase::Asleep, Some(_)) => set(&mut self.holding_keys, position, enters),
            (Phase::Asleep, None) => {
                set(&mut self.asleep, position, enters);
                (self.paging_hint, self.has_had_delayed) = (true, true);
            }
            // It stays in memory, as these do.
            (&Phase::Paused { until }, _) => {
                set(&mut self.holding_keys, DuePosition { due: until, offset }, enters)
            }
            (Phase::Awake, Some(_)) => {}
            (Phase::Awake, None) => set(&mut self.order.ready, offset, enters),
            (Phase::Acquired { .. }, _) => set(&mut self.acquired, offset, enters),
            (Phase::Dead(_), _) => set(&mut self.dead, offset, enters),
        }
        if let Some((key, turn)) = loose.sleeper.key.zip(loose.sleeper.turn) {
            let queued = Queued { offset, is_busy: loose.phase != Phase::Awake };
            self.order.change(key, |queue| match enters {
                true => _ = queue.records.insert(turn, queued),
                false => _ = queue.records.remove(&turn),
            });
        }
    }
}

fn set<T: Ord>(members: &mut BTreeSet<T>, member: T, is_in: bool) {
    let has_changed = if is_in { members.insert(member) } else { members.remove(&member) };
    debug_assert!(has_changed, "a sleeper and its index have parted");
}
