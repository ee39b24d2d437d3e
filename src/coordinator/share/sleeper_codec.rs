//! Encodes and decodes sleepers, for the log and for the requests between brokers alike.
//!
//! Numbers are zigzag varints, and a list begins with its count. Offsets and times are differences from
//! the one before, so a sleeper takes 2 to about 10 bytes, and 8 more with a key. `docs/formats.md` has
//! the layout. A count is checked before anything is allocated for it.

use bytes::Bytes;

use crate::share::record::{LooseChange, MAX_ADDED_PAGES, MAX_LOOSE_SLEEPERS, MAX_PAGES};
use ottla_protocol::DecodeError;
use ottla_record::varint;
use ottla_types::sleepers::{
    DuePosition, KeyHash, MAX_PAGE_SLEEPERS, MAX_PAGES_READ, PageHeader, PageId, Sleeper,
    SleeperLosses, SleeperPage, SleeperWrite, StoredSleepers, Turn, WriteSequence,
};
use ottla_types::{Offset, TimestampMs};

const HAS_KEY: i64 = 1;
const HAS_TURN: i64 = 2;
const IS_DEAD: i64 = 4;
const HAS_DUE: i64 = 8;
/// The delivery count stands above the flags, in the same number.
const FLAG_BITS: u32 = 4;

type Decoded<T> = Result<T, DecodeError>;

/// Encodes the field of a snapshot or an update.
pub(super) fn encode_change(change: &LooseChange) -> Bytes {
    encoded(|output| {
        output.progress(change.sequence, change.losses);
        output.ascending(change.removed.iter().map(|offset| offset.0));
        output.sleepers(&change.put);
    })
}

pub(super) fn decode_change(bytes: &[u8]) -> Decoded<LooseChange> {
    decoded(bytes, Input::change)
}

/// Encodes the field of WriteShareGroupState.
pub fn encode_write(write: &SleeperWrite) -> Bytes {
    encoded(|output| {
        output.progress(write.sequence, write.losses);
        output.ascending(write.removed.iter().map(|offset| offset.0));
        output.sleepers(&write.put);
        output.ascending(write.removed_pages.iter().map(|id| id.0));
        output.list(write.added_pages.iter(), Output::page);
    })
}

/// # Errors
/// The bytes are damaged, or hold more than a write may have.
pub fn decode_write(bytes: &[u8]) -> Decoded<SleeperWrite> {
    decoded(bytes, |input| {
        let LooseChange { sequence, removed, put, losses } = input.change()?;
        let removed_pages = input.ascending(MAX_PAGES, PageId)?;
        let added_pages = input.list(MAX_ADDED_PAGES, Input::page)?;
        Ok(SleeperWrite { sequence, removed, put, removed_pages, added_pages, losses })
    })
}

/// Encodes the field of ReadShareGroupState's response. It is empty if there never was a sleeper.
pub fn encode_stored(stored: &StoredSleepers) -> Bytes {
    if *stored == StoredSleepers::default() {
        return Bytes::new();
    }
    encoded(|output| {
        output.progress(stored.sequence, stored.losses);
        output.sleepers(&stored.loose);
        output.list(stored.pages.iter(), Output::header);
    })
}

/// # Errors
/// The bytes are damaged, or hold more than a share partition may have.
pub fn decode_stored(bytes: &[u8]) -> Decoded<StoredSleepers> {
    if bytes.is_empty() {
        return Ok(StoredSleepers::default());
    }
    decoded(bytes, |input| {
        let (sequence, losses) = input.progress()?;
        let loose = input.sleepers(MAX_LOOSE_SLEEPERS)?;
        Ok(StoredSleepers { sequence, loose, pages: input.list(MAX_PAGES, Input::header)?, losses })
    })
}

/// Encodes the response to a read of pages.
pub fn encode_pages(pages: &[SleeperPage]) -> Bytes {
    encoded(|output| output.list(pages.iter(), Output::page))
}

/// # Errors
/// The bytes are damaged, or hold more pages than a request may read.
pub fn decode_pages(bytes: &[u8]) -> Decoded<Vec<SleeperPage>> {
    decoded(bytes, |input| input.list(MAX_PAGES_READ, Input::page))
}

/// Encodes a page for its record.
pub(super) fn encode_page(page: &SleeperPage) -> Bytes {
    encoded(|output| output.page(page))
}

/// # Errors
/// The bytes are damaged, or the header is not that of the sleepers.
pub fn decode_page(bytes: &[u8]) -> Decoded<SleeperPage> {
    decoded(bytes, Input::page)
}

/// Decodes only the beginning of a page. A replay needs no more.
pub(super) fn decode_page_header(bytes: &[u8]) -> Decoded<PageHeader> {
    Input(bytes).header()
}

fn encoded(write: impl FnOnce(&mut Output)) -> Bytes {
    let mut output = Output(Vec::new());
    write(&mut output);
    output.0.into()
}

fn decoded<'a, T>(bytes: &'a [u8], read: impl FnOnce(&mut Input<'a>) -> Decoded<T>) -> Decoded<T> {
    let mut input = Input(bytes);
    let value = read(&mut input)?;
    match input.0.len() {
        0 => Ok(value),
        left => Err(DecodeError::Leftover(left)),
    }
}

struct Output(Vec<u8>);

impl Output {
    fn number(&mut self, value: i64) {
        varint::write(&mut self.0, value);
    }

    /// Differences wrap, so that any two numbers have one.
    fn after(&mut self, last: &mut i64, value: i64) {
        self.number(value.wrapping_sub(std::mem::replace(last, value)));
    }

    fn list<T>(
        &mut self,
        items: impl ExactSizeIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        self.number(i64::try_from(items.len()).unwrap_or(i64::MAX));
        items.for_each(|item| write(self, item));
    }

    /// Any order is kept, but this one takes the least room.
    fn ascending(&mut self, values: impl ExactSizeIterator<Item = i64>) {
        let mut last = 0;
        self.list(values, |output, value| output.after(&mut last, value));
    }

    fn progress(&mut self, sequence: WriteSequence, losses: SleeperLosses) {
        for value in [sequence.writer, sequence.number, losses.count, losses.offset.0, losses.at.0]
        {
            self.number(value);
        }
    }

    fn sleepers(&mut self, sleepers: &[Sleeper]) {
        let (mut last_offset, mut last_due, mut last_turn) = (0, 0, 0);
        self.list(sleepers.iter(), |output, sleeper| {
            let has_due = sleeper.due != Sleeper::AT_ONCE;
            let flags = i64::from(sleeper.key.is_some()) * HAS_KEY
                + i64::from(sleeper.turn.is_some()) * HAS_TURN
                + i64::from(sleeper.is_dead) * IS_DEAD
                + i64::from(has_due) * HAS_DUE;
            output.number((i64::from(sleeper.delivery_count) << FLAG_BITS) | flags);
            output.after(&mut last_offset, sleeper.offset.0);
            if has_due {
                output.after(&mut last_due, sleeper.due.0);
            }
            if let Some(key) = sleeper.key {
                output.0.extend_from_slice(&key.0.to_be_bytes());
            }
            if let Some(turn) = sleeper.turn {
                output.after(&mut last_turn, turn.0);
            }
        });
    }

    fn header(&mut self, header: &PageHeader) {
        for value in [header.id.0, header.level.into(), header.count.into()] {
            self.number(value);
        }
        let (mut last_due, mut last_offset) = (0, 0);
        for due in [header.first.due, header.last.due] {
            self.after(&mut last_due, due.0);
        }
        let (first, last) = (header.first.offset, header.last.offset);
        for offset in [first, last, header.lowest_offset, header.highest_offset] {
            self.after(&mut last_offset, offset.0);
        }
    }

    fn page(&mut self, page: &SleeperPage) {
        self.header(&page.header);
        self.sleepers(&page.sleepers);
    }
}

struct Input<'a>(&'a [u8]);

impl Input<'_> {
    fn number(&mut self) -> Decoded<i64> {
        varint::read_long(&mut self.0).map_err(|error| DecodeError::BadValue(error.to_string()))
    }

    fn after(&mut self, last: &mut i64) -> Decoded<i64> {
        *last = last.wrapping_add(self.number()?);
        Ok(*last)
    }

    fn list<T>(
        &mut self,
        most: usize,
        mut read: impl FnMut(&mut Self) -> Decoded<T>,
    ) -> Decoded<Vec<T>> {
        let (count, remaining) = (self.number()?, self.0.len());
        let length = usize::try_from(count).ok().filter(|length| *length <= remaining);
        let length = length.ok_or(DecodeError::BadCount { count, remaining })?;
        if length > most {
            return Err(DecodeError::BadValue(format!("a count of {count} is above {most}")));
        }
        // It grows with what is really there.
        let mut items = Vec::with_capacity(length.min(MAX_PAGE_SLEEPERS));
        for _ in 0..length {
            items.push(read(self)?);
        }
        Ok(items)
    }

    fn ascending<T>(&mut self, most: usize, make: fn(i64) -> T) -> Decoded<Vec<T>> {
        let mut last = 0;
        self.list(most, |input| input.after(&mut last).map(make))
    }

    fn progress(&mut self) -> Decoded<(WriteSequence, SleeperLosses)> {
        let sequence = WriteSequence { writer: self.number()?, number: self.number()? };
        let (count, offset) = (self.number()?, Offset(self.number()?));
        Ok((sequence, SleeperLosses { count, offset, at: TimestampMs(self.number()?) }))
    }

    fn change(&mut self) -> Decoded<LooseChange> {
        let (sequence, losses) = self.progress()?;
        let removed = self.ascending(MAX_LOOSE_SLEEPERS, Offset)?;
        Ok(LooseChange { sequence, removed, put: self.sleepers(MAX_LOOSE_SLEEPERS)?, losses })
    }

    fn sleepers(&mut self, most: usize) -> Decoded<Vec<Sleeper>> {
        let (mut last_offset, mut last_due, mut last_turn) = (0, 0, 0);
        self.list(most, |input| {
            let flags = input.number()?;
            let has = |flag: i64| flags & flag != 0;
            let offset = Offset(input.after(&mut last_offset)?);
            let due = match has(HAS_DUE) {
                true => TimestampMs(input.after(&mut last_due)?),
                false => Sleeper::AT_ONCE,
            };
            Ok(Sleeper {
                due,
                offset,
                delivery_count: narrowed(flags >> FLAG_BITS)?,
                key: if has(HAS_KEY) { Some(input.key()?) } else { None },
                turn: if has(HAS_TURN) { Some(Turn(input.after(&mut last_turn)?)) } else { None },
                is_dead: has(IS_DEAD),
            })
        })
    }

    fn key(&mut self) -> Decoded<KeyHash> {
        let Some((key, rest)) = self.0.split_first_chunk::<8>() else {
            return Err(DecodeError::Truncated { wanted: 8, remaining: self.0.len() });
        };
        self.0 = rest;
        Ok(KeyHash(u64::from_be_bytes(*key)))
    }

    fn header(&mut self) -> Decoded<PageHeader> {
        let id = PageId(self.number()?);
        let (level, count) = (narrowed(self.number()?)?, narrowed(self.number()?)?);
        let (mut due, mut offset) = (0, 0);
        let (first_due, last_due) = (self.after(&mut due)?, self.after(&mut due)?);
        let mut next_offset = || self.after(&mut offset).map(Offset);
        Ok(PageHeader {
            id,
            level,
            count,
            first: DuePosition { due: TimestampMs(first_due), offset: next_offset()? },
            last: DuePosition { due: TimestampMs(last_due), offset: next_offset()? },
            lowest_offset: next_offset()?,
            highest_offset: next_offset()?,
        })
    }

    fn page(&mut self) -> Decoded<SleeperPage> {
        let header = self.header()?;
        let page = SleeperPage::new(header.id, header.level, self.sleepers(MAX_PAGE_SLEEPERS)?);
        page.filter(|page| page.header == header).ok_or_else(|| {
            DecodeError::BadValue(format!("page {} is not as its header says", header.id.0))
        })
    }
}

fn narrowed<T: TryFrom<i64>>(value: i64) -> Decoded<T> {
    T::try_from(value).map_err(|_| DecodeError::BadValue(format!("{value} is out of range")))
}
