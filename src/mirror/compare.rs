//! Compares the batches of a mirrored partition with those of its source. Pure.
//!
//! Either side may have compacted its log. That removes records and whole batches, and changes the bytes
//! of those that stay, but never a batch's offsets or its producer. Leader epochs are not compared: each
//! cluster has its own.

use std::cmp::Ordering;
use std::ops::{AddAssign, Range};

use bytes::Bytes;

use ottla_record::{
    Batch, BatchHeader, CRC_FROM, MAX_DECOMPRESSED_BYTES, Record, RecordError, Records,
};
use ottla_types::Offset;

/// Numbers of records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    pub equal: i64,
    pub only_here: i64,
    pub only_at_source: i64,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Tally) {
        self.equal += other.equal;
        self.only_here += other.only_here;
        self.only_at_source += other.only_at_source;
    }
}

/// Something that no compaction explains.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("at offset {offset} {what}")]
pub struct Difference {
    pub offset: Offset,
    pub what: String,
}

/// What is compared.
#[derive(Debug, Clone)]
pub struct Scope {
    /// Both sides' batches are complete for these offsets.
    pub offsets: Range<Offset>,
    /// False if this side must have every record of the source.
    pub is_compacted_here: bool,
}

/// Returns the whole batches at the start of `records`. A response may end within a batch.
///
/// # Errors
/// The first batch cannot be read. Later ones that cannot are first in the next response.
pub fn whole_batches(records: &Bytes) -> Result<Vec<Batch>, RecordError> {
    let mut whole = Vec::new();
    for batch in ottla_record::batches(records) {
        match batch {
            Ok(batch) => whole.push(batch),
            Err(RecordError::Incomplete { .. }) => break,
            Err(error) if whole.is_empty() => return Err(error),
            Err(_) => break,
        }
    }
    Ok(whole)
}

/// Compares two sequences of batches, record by record.
///
/// # Errors
/// The first difference.
pub fn compare(here: &[Batch], source: &[Batch], scope: &Scope) -> Result<Tally, Difference> {
    let matters = |batch: &&Batch| {
        let header = &batch.header;
        header.record_count > 0
            && header.base_offset < scope.offsets.end
            && header.next_offset() > scope.offsets.start
    };
    let mut here = here.iter().filter(matters).peekable();
    let mut source = source.iter().filter(matters).peekable();
    let mut tally = Tally::default();
    loop {
        let order = match (here.peek(), source.peek()) {
            (None, None) => return Ok(tally),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(ours), Some(theirs)) => order_of(&ours.header, &theirs.header)?,
        };
        let (ours, theirs) = (here.next_if(|_| order.is_le()), source.next_if(|_| order.is_ge()));
        tally += compare_batches(ours, theirs, scope)?;
    }
}

/// Tells which batch comes first. Batches that share an offset have to be the same batch.
fn order_of(ours: &BatchHeader, theirs: &BatchHeader) -> Result<Ordering, Difference> {
    if ours.next_offset() <= theirs.base_offset {
        return Ok(Ordering::Less);
    }
    if theirs.next_offset() <= ours.base_offset {
        return Ok(Ordering::Greater);
    }
    let offsets = |it: &BatchHeader| format!("{} to {}", it.base_offset, it.last_offset());
    // Not the transactional bit: Redpanda's compaction clears it in committed batches.
    let origin =
        |it: &BatchHeader| (it.producer_id, it.producer_epoch, it.base_sequence, it.is_control());
    let what =
        if (ours.base_offset, ours.last_offset()) != (theirs.base_offset, theirs.last_offset()) {
            format!(
                "the batch has the offsets {} here and {} at the source",
                offsets(ours),
                offsets(theirs)
            )
        } else if origin(ours) != origin(theirs) {
            "the batches differ in their producer, sequence number or kind".to_owned()
        } else {
            return Ok(Ordering::Equal);
        };
    Err(Difference { offset: ours.base_offset.max(theirs.base_offset), what })
}

/// Compares what each side has of one batch.
fn compare_batches(
    ours: Option<&Batch>,
    theirs: Option<&Batch>,
    scope: &Scope,
) -> Result<Tally, Difference> {
    if let (Some(ours), Some(theirs)) = (ours, theirs)
        && ours.bytes.get(CRC_FROM..) == theirs.bytes.get(CRC_FROM..)
        && scope.offsets.start <= ours.header.base_offset
        && ours.header.next_offset() <= scope.offsets.end
    {
        return Ok(Tally { equal: ours.header.record_count.into(), ..Tally::default() });
    }
    let mut here = Side::of(ours, "here", scope)?;
    let mut source = Side::of(theirs, "at the source", scope)?;
    let mut tally = Tally::default();
    loop {
        match (&here.record, &source.record) {
            (None, None) => return Ok(tally),
            (Some(ours), Some(theirs)) if ours.offset == theirs.offset => {
                compare_records(ours, theirs)?;
                tally.equal += 1;
                here.advance()?;
                source.advance()?;
            }
            (ours, Some(theirs)) if ours.as_ref().is_none_or(|it| theirs.offset < it.offset) => {
                if !scope.is_compacted_here {
                    let what = "only the source has a record, and the topic is not compacted here";
                    return Err(Difference { offset: theirs.offset, what: what.to_owned() });
                }
                tally.only_at_source += 1;
                source.advance()?;
            }
            _ => {
                tally.only_here += 1;
                here.advance()?;
            }
        }
    }
}

/// Names what differs, but shows none of it: who reads the sentence may have no right to read the topic.
fn compare_records(ours: &Record, theirs: &Record) -> Result<(), Difference> {
    let parts = [
        ("keys", ours.key == theirs.key),
        ("values", ours.value == theirs.value),
        ("headers", ours.headers == theirs.headers),
        ("timestamps", ours.timestamp == theirs.timestamp),
    ];
    match parts.iter().find(|(_, is_same)| !is_same) {
        Some((part, _)) => {
            Err(Difference { offset: ours.offset, what: format!("the records' {part} differ") })
        }
        None => Ok(()),
    }
}

/// The records that one side has of a batch, decoded one at a time.
struct Side {
    record: Option<Record>,
    rest: Option<Records>,
    offsets: Range<Offset>,
    base_offset: Offset,
    location: &'static str,
}

impl Side {
    fn of(
        batch: Option<&Batch>,
        location: &'static str,
        scope: &Scope,
    ) -> Result<Side, Difference> {
        let base_offset = batch.map_or(Offset::UNKNOWN, |batch| batch.header.base_offset);
        let offsets = scope.offsets.clone();
        let mut side = Side { record: None, rest: None, offsets, base_offset, location };
        let unpacked = batch.map(|batch| {
            batch.verify_crc()?;
            Records::new(batch.header.clone(), batch.content(MAX_DECOMPRESSED_BYTES)?)
        });
        side.rest = unpacked.transpose().map_err(|error| side.unreadable(&error))?;
        side.advance()?;
        Ok(side)
    }

    fn advance(&mut self) -> Result<(), Difference> {
        let offsets = &self.offsets;
        let matters = |record: &Result<Record, RecordError>| match record {
            Ok(record) => offsets.contains(&record.offset),
            Err(_) => true,
        };
        let next = self.rest.as_mut().and_then(|rest| rest.find(matters));
        self.record = next.transpose().map_err(|error| self.unreadable(&error))?;
        Ok(())
    }

    fn unreadable(&self, error: &RecordError) -> Difference {
        let what = format!("the batch {} cannot be read: {error}", self.location);
        Difference { offset: self.base_offset, what }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_record::{BatchBuilder, Compression, Header};
    use ottla_types::{LeaderEpoch, ProducerEpoch, ProducerId, TimestampMs};

    fn record(offset: i64) -> Record {
        let text = |text: &'static str| Some(Bytes::from_static(text.as_bytes()));
        let (offset, timestamp) = (Offset(offset), TimestampMs(offset));
        Record { offset, timestamp, key: text("k"), value: text("v"), headers: Vec::new() }
    }

    fn built(mut builder: BatchBuilder, last: i64, records: &[Record]) -> Batch {
        records.iter().for_each(|record| builder.push_record(record).unwrap());
        builder.reach_to(Offset(last)).unwrap();
        Batch::split_from(&mut builder.build().unwrap()).unwrap()
    }

    /// A batch from `base` to `last`, of which the records at `kept` are left.
    fn batch(base: i64, last: i64, kept: &[i64]) -> Batch {
        let records: Vec<Record> = kept.iter().copied().map(record).collect();
        built(BatchBuilder::new(Offset(base)), last, &records)
    }

    fn scope(from: i64, to: i64, is_compacted_here: bool) -> Scope {
        Scope { offsets: Offset(from)..Offset(to), is_compacted_here }
    }

    #[test]
    fn what_either_side_compacted_or_deleted_is_accepted() {
        let whole = || vec![batch(0, 2, &[0, 1, 2]), batch(3, 4, &[3, 4])];
        let packed = BatchBuilder::new(Offset(3)).compression(Compression::Gzip);
        let packed = built(packed.leader_epoch(LeaderEpoch(9)), 4, &[record(3), record(4)]);
        for (here, source, from, expected) in [
            (whole(), whole(), 0, (5, 0, 0)),
            (whole(), whole(), 1, (4, 0, 0)),
            (whole(), vec![packed], 3, (2, 0, 0)),
            (whole(), vec![batch(0, 2, &[1]), batch(3, 4, &[3, 4])], 0, (3, 2, 0)),
            (whole(), vec![batch(3, 4, &[4]), batch(5, 5, &[5])], 0, (1, 4, 0)),
            (vec![batch(3, 4, &[3])], whole(), 0, (1, 0, 4)),
            (vec![batch(0, 2, &[0, 2])], vec![batch(0, 2, &[1, 2])], 0, (1, 1, 1)),
        ] {
            let tally = compare(&here, &source, &scope(from, 5, true)).unwrap();
            assert_eq!((tally.equal, tally.only_here, tally.only_at_source), expected);
        }
    }

    #[test]
    fn batch_whose_transactional_bit_was_cleared_is_the_same() {
        let builder = || BatchBuilder::new(Offset(0)).producer(ProducerId(7), ProducerEpoch(0), 0);
        let [here, source] =
            [builder().transactional(), builder()].map(|it| built(it, 0, &[record(0)]));
        assert_eq!(compare(&[here], &[source], &scope(0, 1, false)).unwrap().equal, 1);
    }

    #[test]
    fn differences_are_named_with_their_offset() {
        let changed = |change: fn(&mut Record)| {
            let mut second = record(1);
            change(&mut second);
            built(BatchBuilder::new(Offset(0)), 1, &[record(0), second])
        };
        let other = BatchBuilder::new(Offset(0)).producer(ProducerId(7), ProducerEpoch(0), 0);
        let mut damaged = batch(0, 1, &[0, 1]);
        damaged.bytes = damaged.bytes.slice(..damaged.bytes.len() - 1);
        for (source, said) in [
            (changed(|it| it.key = None), "at offset 1 the records' keys differ"),
            (changed(|it| it.value = None), "at offset 1 the records' values differ"),
            (changed(|it| it.timestamp.0 = 9), "at offset 1 the records' timestamps differ"),
            (
                changed(|it| it.headers.push(Header { key: Bytes::new(), value: None })),
                "at offset 1 the records' headers differ",
            ),
            (
                batch(0, 2, &[0, 1, 2]),
                "at offset 0 the batch has the offsets 0 to 1 here and 0 to 2",
            ),
            (batch(1, 1, &[1]), "at offset 1 the batch has the offsets 0 to 1 here and 1 to 1"),
            (built(other, 1, &[record(0), record(1)]), "at offset 0 the batches differ in their"),
            (damaged, "at offset 0 the batch at the source cannot be read: the checksum"),
            (batch(2, 2, &[2]), "at offset 2 only the source has a record"),
        ] {
            let found = compare(&[batch(0, 1, &[0, 1])], &[source], &scope(0, 3, false));
            let found = found.unwrap_err().to_string();
            assert!(found.starts_with(said), "{found}");
        }
    }

    #[test]
    fn whole_batches_end_before_a_partial_or_old_one() {
        let one = batch(0, 0, &[0]).bytes;
        let old = [&[0; 16][..], &[1], &[0; 20]].concat();
        let count = |parts: &[&[u8]]| whole_batches(&parts.concat().into()).map(|it| it.len());
        assert_eq!(count(&[&one, &one[..30]]), Ok(1));
        assert_eq!(count(&[&one[..65]]), Ok(0));
        assert_eq!(count(&[&one, &old]), Ok(1));
        assert_eq!(count(&[&old, &one]), Err(RecordError::OldFormat(1)));
    }
}
