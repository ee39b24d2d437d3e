//! The records that have left a share partition's window unfinished, as its leader and its coordinator
//! both know them.
//!
//! Most wait for a time: a delay, or a back-off. In a group that keeps the order of keys, every record
//! leaves the window. The next few thousand are *loose*: leader and coordinator have them in memory. The
//! others lie in *pages* in the coordinator's log, of which both keep only the headers.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::clock::TimestampMs;
use crate::ids::Offset;

/// The most sleepers in one page.
pub const MAX_PAGE_SLEEPERS: usize = 1024;
/// The most pages that one request reads.
pub const MAX_PAGES_READ: usize = 8;

/// Stands for a record's key. Two keys that share one wait for each other, which does no harm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyHash(pub u64);

impl KeyHash {
    /// FNV-1a. It is stored, so it must never change.
    pub fn of(key: &[u8]) -> KeyHash {
        let mix = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        KeyHash(key.iter().fold(0xcbf2_9ce4_8422_2325, mix))
    }
}

/// The records of a key are delivered in the order of their turns. A record gets the next turn of its share
/// partition when it leaves the window, or when its delay is over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Turn(pub i64);

/// A record outside the window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sleeper {
    /// It is not delivered earlier. [`Sleeper::AT_ONCE`] if it waits for no time.
    pub due: TimestampMs,
    pub offset: Offset,
    /// The deliveries that have failed.
    pub delivery_count: i16,
    /// None if it has no key, or its key was never read.
    pub key: Option<KeyHash>,
    /// Its place in the order of its key. With one it is never in a page.
    pub turn: Option<Turn>,
    /// True if it is not delivered again, and its dead letter has yet to be written.
    pub is_dead: bool,
}

impl Sleeper {
    /// The due time of a record that only waits for its turn. People do not see it as a sleeper.
    pub const AT_ONCE: TimestampMs = TimestampMs(0);

    pub fn position(&self) -> DuePosition {
        DuePosition { due: self.due, offset: self.offset }
    }

    /// True if the later records of its key wait for it.
    pub fn holds_key(&self) -> bool {
        self.turn.is_some()
    }

    /// True if it has a delay or a back-off, which may be over.
    pub fn has_time(&self) -> bool {
        self.due > Self::AT_ONCE && !self.is_dead
    }
}

/// The order in which sleepers wake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DuePosition {
    pub due: TimestampMs,
    pub offset: Offset,
}

/// Names a page within its share partition. The leader chooses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PageId(pub i64);

/// What stays in memory of a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageHeader {
    pub id: PageId,
    /// How often its sleepers were merged with those of other pages.
    pub level: u8,
    pub count: u16,
    pub first: DuePosition,
    pub last: DuePosition,
    pub lowest_offset: Offset,
    pub highest_offset: Offset,
}

impl PageHeader {
    /// False if it has none of `offsets`.
    pub fn may_have_any(&self, offsets: &BTreeSet<Offset>) -> bool {
        offsets.range(self.lowest_offset..).next().is_some_and(|it| *it <= self.highest_offset)
    }
}

/// A sorted run of sleepers. It never changes: it is added, and later removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SleeperPage {
    pub header: PageHeader,
    /// By their positions.
    pub sleepers: Vec<Sleeper>,
}

impl SleeperPage {
    /// Returns none unless `sleepers` are 1 to [`MAX_PAGE_SLEEPERS`], in the order of their positions.
    pub fn new(id: PageId, level: u8, sleepers: Vec<Sleeper>) -> Option<SleeperPage> {
        let offsets = || sleepers.iter().map(|sleeper| sleeper.offset);
        let header = PageHeader {
            id,
            level,
            count: u16::try_from(sleepers.len()).ok()?,
            first: sleepers.first()?.position(),
            last: sleepers.last()?.position(),
            lowest_offset: offsets().min()?,
            highest_offset: offsets().max()?,
        };
        let is_valid =
            sleepers.len() <= MAX_PAGE_SLEEPERS && sleepers.is_sorted_by_key(Sleeper::position);
        is_valid.then_some(SleeperPage { header, sleepers })
    }
}

/// The sleepers whose records were gone when they woke, since the group's offsets were last set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SleeperLosses {
    pub count: i64,
    /// These two are those of the last loss. They mean nothing while `count` is 0.
    pub offset: Offset,
    pub at: TimestampMs,
}

/// Numbers a write of sleepers. Unlike the window's, such a write must take effect only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WriteSequence {
    /// Differs whenever a leader loads the share partition anew within one leader epoch.
    pub writer: i64,
    /// One more than that of the write before. It is 0 before the first write of a state epoch.
    pub number: i64,
}

/// The durable sleepers of a share partition, without the content of its pages.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoredSleepers {
    /// That of the last write.
    pub sequence: WriteSequence,
    /// By their offsets.
    pub loose: Vec<Sleeper>,
    pub pages: Vec<PageHeader>,
    pub losses: SleeperLosses,
}

/// A change of the sleepers. It is stored in one batch with the change of the window. Removals come first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SleeperWrite {
    pub sequence: WriteSequence,
    /// The offsets of loose sleepers that are finished, or have moved into a page.
    pub removed: Vec<Offset>,
    /// Loose sleepers that are new or have changed.
    pub put: Vec<Sleeper>,
    pub removed_pages: Vec<PageId>,
    pub added_pages: Vec<SleeperPage>,
    /// As they are now.
    pub losses: SleeperLosses,
}

/// The sleepers of a share partition in sum, as its coordinator sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SleeperSummary {
    /// Those whose time has not come. A page counts here until all its sleepers are due.
    pub sleeping: i64,
    /// All others. They are part of the lag.
    pub due: i64,
    pub lost: i64,
    /// None has a lower offset. It is 0 if there are none, or if that is not known.
    pub lowest_offset: Offset,
}

/// `ottla.share.backoff.ms`: the pauses before the second, third and further deliveries of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Backoff {
    pauses_ms: [u32; Backoff::MAX_PAUSES],
    count: usize,
}

impl Backoff {
    /// No record is delivered more than 25 times.
    pub const MAX_PAUSES: usize = 24;
    /// 30 days.
    pub const MAX_PAUSE_MS: u32 = 2_592_000_000;

    /// Records come again at once.
    pub const NONE: Backoff = Backoff { pauses_ms: [0; Backoff::MAX_PAUSES], count: 0 };

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The time when a record comes again whose delivery fails `now`; none if that is at once.
    pub fn due(&self, deliveries: i16, now: TimestampMs) -> Option<TimestampMs> {
        // `now` was rounded down.
        let pause_ms = i64::try_from(self.after(deliveries)?.as_millis()).ok()?;
        Some(TimestampMs(now.0.saturating_add(pause_ms + 1)))
    }

    /// Reads pauses in milliseconds, with commas between them. An empty text has none.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn parse(text: &str) -> Result<Backoff, String> {
        let mut backoff = Backoff::default();
        for part in text.split(',').filter(|_| !text.trim().is_empty()).map(str::trim) {
            let Some(pause) = part.parse().ok().filter(|ms| *ms <= Self::MAX_PAUSE_MS) else {
                return Err(format!(
                    "'{part}' is not a number of milliseconds from 0 to {} (30 days). Write the pauses \
                     with commas between them, as in 1000,10000,60000",
                    Self::MAX_PAUSE_MS
                ));
            };
            let Some(place) = backoff.pauses_ms.get_mut(backoff.count) else {
                return Err(format!("There may be at most {} pauses", Self::MAX_PAUSES));
            };
            (*place, backoff.count) = (pause, backoff.count + 1);
        }
        Ok(backoff)
    }

    /// The pause after so many failed deliveries; none if the record comes again at once. The last pause
    /// stands for all later ones.
    pub fn after(&self, deliveries: i16) -> Option<Duration> {
        let index = usize::try_from(deliveries).ok()?.min(self.count).checked_sub(1)?;
        let pause_ms = *self.pauses_ms.get(index).filter(|ms| **ms > 0)?;
        Some(Duration::from_millis(pause_ms.into()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn key_hash_keeps_its_stored_values() {
        assert_eq!(KeyHash::of(b""), KeyHash(0xcbf2_9ce4_8422_2325));
        assert_eq!(KeyHash::of(b"foobar"), KeyHash(0x8594_4171_f739_67e8));
    }

    #[test]
    fn last_backoff_pause_stands_for_all_later_ones() {
        let pauses = |text: &str| -> Vec<u128> {
            let backoff = Backoff::parse(text).unwrap();
            (0..5).map(|failed| backoff.after(failed).unwrap_or_default().as_millis()).collect()
        };
        assert_eq!(pauses("1000, 10000,60000"), [0, 1000, 10_000, 60_000, 60_000]);
        assert_eq!(pauses("0,5"), [0, 0, 5, 5, 5]);
        assert_eq!(pauses(" "), [0; 5]);
        for wrong in ["1s", "1,,2", "-1", "1,", "2592000001", &["1"; 25].join(",")] {
            assert!(Backoff::parse(wrong).is_err(), "{wrong}");
        }
    }
}
