//! Finds the keys that a consumer of a compacted topic would keep here, and not at the source. Pure.
//!
//! A record that only this cluster has is harmless if a later one replaces it. If none does, the source has
//! deleted the key, and compacted the tombstone before it was mirrored. The later record may lie in any
//! stretch, so each stretch only says how it leaves each key.

use std::collections::BTreeMap;
use std::ops::Range;

use ottla_log::AbortedTransaction;
use ottla_record::{Batch, BatchHeader, Record, RecordError};
use ottla_types::{Offset, ProducerId};

/// By the hash of each key: true if it is *stale*, that is, if its last record has a value and is only here.
pub type KeyStates = BTreeMap<i64, bool>;

/// How the transactions here have ended.
pub struct Transactions {
    /// The first offset of each aborted one, by its producer and its marker.
    aborted: BTreeMap<(ProducerId, Offset), Offset>,
    last_stable: Offset,
}

impl Transactions {
    pub fn new(aborted: &[AbortedTransaction], last_stable: Offset) -> Transactions {
        let aborted = aborted.iter().map(|it| ((it.producer_id, it.last_offset), it.first_offset));
        Transactions { aborted: aborted.collect(), last_stable }
    }

    fn has_aborted(&self, header: &BatchHeader) -> bool {
        let (producer, offset) = (header.producer_id, header.base_offset);
        let next = self.aborted.range((producer, offset)..).next();
        header.is_transactional()
            && next.is_some_and(|((id, _), first)| *id == producer && *first <= offset)
    }

    fn may_abort(&self, header: &BatchHeader) -> bool {
        header.is_transactional() && header.base_offset >= self.last_stable
    }
}

/// Returns how `offsets` leave their keys. Both sides' batches are complete for them.
pub fn key_states(
    here: &[Batch],
    source: &[Batch],
    offsets: &Range<Offset>,
    transactions: &Transactions,
) -> Result<KeyStates, RecordError> {
    let mut by_offset = BTreeMap::new();
    // The source's come second, and so clear the records that both have.
    for (batches, is_here) in [(here, true), (source, false)] {
        for batch in batches {
            let header = &batch.header;
            let is_within =
                header.base_offset < offsets.end && header.next_offset() > offsets.start;
            let has_data = header.record_count > 0 && !header.is_control();
            if !is_within || !has_data || transactions.has_aborted(header) {
                continue;
            }
            for record in batch.records()?.iter().filter(|it| offsets.contains(&it.offset)) {
                let is_stale = is_here && record.value.is_some() && !transactions.may_abort(header);
                by_offset.insert(record.offset, (hash(record), is_stale));
            }
        }
    }
    let mut states = KeyStates::new();
    states.extend(by_offset.into_values());
    Ok(states)
}

/// FNV-1a, which is the same in every build: leaders change during a comparison. Nothing replaces a record
/// without a key, so its offset stands for one.
fn hash(record: &Record) -> i64 {
    let offset = record.offset.0.to_be_bytes();
    let (kind, bytes) = record.key.as_deref().map_or((0_u8, &offset[..]), |key| (1, key));
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = std::iter::once(&kind).chain(bytes).fold(0xcbf2_9ce4_8422_2325, step);
    i64::from_be_bytes(hash.to_be_bytes())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_record::BatchBuilder;
    use ottla_types::{ProducerEpoch, TimestampMs};

    /// One record in a transaction of producer 7.
    fn batch(offset: i64, key: &str, value: Option<&str>) -> Batch {
        let builder = BatchBuilder::new(Offset(offset)).transactional();
        let mut builder = builder.producer(ProducerId(7), ProducerEpoch(0), 0);
        builder.push(TimestampMs(1), Some(key.as_bytes()), value.map(str::as_bytes), &[]).unwrap();
        Batch::split_from(&mut builder.build().unwrap()).unwrap()
    }

    #[test]
    fn key_is_stale_if_its_last_committed_value_is_only_here() {
        let aborted = [AbortedTransaction {
            producer_id: ProducerId(7),
            first_offset: Offset(5),
            last_offset: Offset(6),
            last_stable_offset: Offset(7),
        }];
        let transactions = Transactions::new(&aborted, Offset(8));
        let a = |offset: i64| batch(offset, "a", Some("value"));
        let b = || batch(1, "b", Some("value"));
        for (case, here, source, stale) in [
            ("deleted", vec![a(0), b()], vec![b()], 1),
            ("replaced", vec![a(0), a(1)], vec![a(1)], 0),
            ("tombstone here", vec![a(0), batch(1, "a", None)], vec![], 0),
            ("compacted here", vec![a(1)], vec![a(0), a(1)], 0),
            ("aborted", vec![a(5)], vec![], 0),
            ("replaced by an aborted one", vec![a(0), a(5)], vec![a(5)], 1),
            ("open", vec![a(8)], vec![], 0),
        ] {
            let states = key_states(&here, &source, &(Offset(0)..Offset(9)), &transactions);
            assert_eq!(states.unwrap().values().filter(|it| **it).count(), stale, "{case}");
        }
    }
}
