//! Picks the acquired records from one partition's part of a response. Its batches may hold others too.
//! An acquired offset without a record is a gap: compaction took the record, or it is a marker.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::consumed::ConsumedRecord;
use crate::consumer::decode::Decoder;
use crate::consumer::fetcher::Fetched;
use crate::error::ClientFailure;
use crate::options::ConsumerOptions;
use crate::shares::consumer::held::Acknowledgement;
use ottla_protocol::messages::share_acknowledge::AcknowledgementBatch;
use ottla_protocol::messages::share_fetch::AcquiredRecords;
use ottla_types::{Offset, TopicPartition};

/// Kafka's number for the acknowledgement of a gap.
const GAP: i8 = 0;

/// A record that the consumer holds until it is acknowledged, or its lock expires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    pub record: ConsumedRecord,
    /// 1 the first time.
    pub delivery_count: i16,
}

impl Delivery {
    pub fn partition(&self) -> TopicPartition {
        TopicPartition { topic: self.record.topic.clone(), partition: self.record.partition }
    }
}

#[derive(Debug)]
pub(super) struct Acquired {
    decoder: Decoder,
    /// What was not returned yet, in order.
    ranges: VecDeque<AcquiredRecords>,
    /// The acknowledgements that the caller knows nothing of.
    unsent: Vec<AcknowledgementBatch>,
    pub(super) size_bytes: usize,
}

impl Acquired {
    pub(super) fn new(
        topic_partition: TopicPartition,
        records: Bytes,
        mut ranges: Vec<AcquiredRecords>,
        options: &ConsumerOptions,
    ) -> Self {
        ranges.sort_by_key(|range| range.first_offset);
        let mut next = 0;
        ranges.retain_mut(|range| {
            range.first_offset = range.first_offset.max(next);
            next = next.max(range.last_offset.saturating_add(1));
            range.first_offset <= range.last_offset && range.last_offset < i64::MAX
        });
        let size_bytes = records.len();
        // The leader acquires no records of aborted transactions for a group that reads none.
        let fetched = Fetched { topic_partition, from: Offset::ZERO, records, aborted: Vec::new() };
        let decoder = Decoder::new(fetched, options);
        Self { decoder, ranges: ranges.into(), unsent: Vec::new(), size_bytes }
    }

    pub(super) fn partition(&self) -> &TopicPartition {
        &self.decoder.topic_partition
    }

    /// The number of offsets that were not returned yet.
    pub(super) fn left(&self) -> usize {
        let count = |it: &AcquiredRecords| usize::try_from(it.last_offset - it.first_offset + 1);
        self.ranges.iter().map(|it| count(it).unwrap_or(usize::MAX)).fold(0, usize::saturating_add)
    }

    pub(super) fn has_open_batch(&self) -> bool {
        self.decoder.has_open_batch()
    }

    /// Returns the next record; none at the end, or if its batch may not be unpacked now. After an
    /// error the rest is released: another member may be able to read it.
    pub(super) fn next(&mut self, may_unpack: bool) -> Result<Option<Delivery>, ClientFailure> {
        self.decode(may_unpack).inspect_err(|_| self.release())
    }

    /// Gives up what was not returned.
    pub(super) fn release(&mut self) {
        self.pass_before(i64::MAX, Acknowledgement::Release as i8);
    }

    pub(super) fn take_unsent(&mut self) -> Vec<AcknowledgementBatch> {
        std::mem::take(&mut self.unsent)
    }

    fn decode(&mut self, may_unpack: bool) -> Result<Option<Delivery>, ClientFailure> {
        while let Some(wanted) = self.ranges.front().map(|range| Offset(range.first_offset)) {
            self.decoder.next_offset = self.decoder.next_offset.max(wanted);
            let Some(record) = self.decoder.next_record()? else {
                if !may_unpack {
                    break;
                }
                if !self.decoder.open_batch()? {
                    self.pass_before(i64::MAX, GAP);
                }
                continue;
            };
            self.pass_before(record.offset.0, GAP);
            let front = self.ranges.front_mut();
            let Some(range) = front.filter(|it| it.first_offset == record.offset.0) else {
                continue;
            };
            let delivery_count = range.delivery_count;
            range.first_offset += 1;
            if range.first_offset > range.last_offset {
                self.ranges.pop_front();
            }
            return Ok(Some(Delivery { record, delivery_count }));
        }
        Ok(None)
    }

    /// Acknowledges the offsets before `end` that were not returned.
    fn pass_before(&mut self, end: i64, code: i8) {
        while let Some(range) = self.ranges.front_mut().filter(|it| it.first_offset < end) {
            self.unsent.push(AcknowledgementBatch {
                first_offset: range.first_offset,
                last_offset: range.last_offset.min(end - 1),
                acknowledge_types: vec![code],
            });
            range.first_offset = end;
            if range.last_offset < end {
                self.ranges.pop_front();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::properties::Properties;
    use ottla_record::BatchBuilder;
    use ottla_types::TimestampMs;

    /// Offsets 0 to 2, and 6 to 8.
    fn log() -> Vec<u8> {
        let batch = |base| {
            let mut builder = BatchBuilder::new(Offset(base));
            for _ in 0..3 {
                builder.push(TimestampMs(1), None, Some(b"job"), &[]).unwrap();
            }
            builder.build().unwrap()
        };
        [batch(0), batch(6)].concat()
    }

    fn acquired(log: Vec<u8>, ranges: &[(i64, i64, i16)]) -> Acquired {
        let ranges = ranges.iter().map(|&(first_offset, last_offset, delivery_count)| {
            AcquiredRecords { first_offset, last_offset, delivery_count }
        });
        let options = ConsumerOptions::from_properties(&Properties::default()).unwrap();
        Acquired::new(TopicPartition::new("jobs", 0), log.into(), ranges.collect(), &options)
    }

    fn unsent(acquired: &mut Acquired) -> Vec<(i64, i64, i8)> {
        let all = acquired.take_unsent().into_iter();
        all.map(|it| (it.first_offset, it.last_offset, it.acknowledge_types[0])).collect()
    }

    #[test]
    fn only_acquired_records_are_returned_and_offsets_without_one_are_gaps() {
        for (ranges, records, gaps) in [
            (vec![(1, 1, 2), (7, 8, 1)], vec![(1, 2), (7, 1), (8, 1)], vec![]),
            (vec![(2, 6, 1)], vec![(2, 1), (6, 1)], vec![(3, 5, GAP)]),
            (vec![(4, 4, 1), (8, 11, 3)], vec![(8, 3)], vec![(4, 4, GAP), (9, 11, GAP)]),
            // No leader sends these.
            (vec![(1, 2, 1), (-5, 1, 1), (8, 6, 1)], vec![(0, 1), (1, 1), (2, 1)], vec![]),
            (vec![(0, i64::MAX, 1)], vec![], vec![]),
        ] {
            let mut acquired = acquired(log(), &ranges);
            let returned = std::iter::from_fn(|| acquired.next(true).unwrap());
            let returned: Vec<_> =
                returned.map(|it| (it.record.offset.0, it.delivery_count)).collect();
            assert_eq!((returned, unsent(&mut acquired)), (records, gaps), "{ranges:?}");
            assert_eq!(acquired.left(), 0);
        }
    }

    #[test]
    fn records_of_a_damaged_batch_are_released_and_no_gaps() {
        let mut log = log();
        *log.last_mut().unwrap() ^= 1;
        let mut acquired = acquired(log, &[(2, 2, 1), (6, 8, 1)]);
        assert!(acquired.next(true).unwrap().is_some());
        assert!(acquired.next(true).is_err());
        assert_eq!(unsent(&mut acquired), [(6, 8, Acknowledgement::Release as i8)]);
    }
}
