//! Ends the transactions whose markers the source may have compacted away (rule `mirrors`).
//!
//! A source removes a marker `delete.retention.ms` after the last record of its transaction. A mirror that
//! has stood for as long finds a gap there, and the producer's next marker would decide in its place. But
//! records that the source has removed were aborted, or newer ones have replaced them. So it is right to
//! abort them, with a marker in the gap.

use std::time::Duration;

use bytes::Bytes;

use crate::compare::whole_batches;
use crate::link::{Link, Route, Wanted, refusal};
use ottla_log::{Log, SourceRecords};
use ottla_record::{Batch, BatchHeader, EndTransactionMarker, assign};
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

/// The size of one response while a transaction's records are looked for. Mostly the first batch is one.
const SEARCHED_BYTES: usize = 64 << 10;

/// A transaction of the source that is open here.
#[derive(Debug, Clone, Copy)]
struct Open {
    producer_id: ProducerId,
    epoch: ProducerEpoch,
    first_offset: Offset,
    /// That of its last batch. A marker with today's time would mislead searches by time.
    timestamp: TimestampMs,
}

/// Returns the fetched records, with an abort marker for each transaction of which the source has nothing
/// left. The source is asked after it has sent them: if it has a record of a transaction now, it had
/// removed no marker then.
///
/// # Errors
/// A sentence: the source does not tell, or the gap is too small.
pub async fn restore(
    (link, route): (&Link, &Route),
    log: &Log,
    now: TimestampMs,
    mut fetched: SourceRecords,
) -> Result<SourceRecords, String> {
    let end = log.log_end_offset();
    if fetched.fetch_offset != end || log.open_transactions().is_empty() {
        return Ok(fetched);
    }
    let batches = whole_batches(&fetched.records).unwrap_or_default();
    if !gaps(&batches, end).any(|(gap, batch)| gap > 0 || is_emptied_marker(&batch.header)) {
        return Ok(fetched);
    }
    let mut vanished = Vec::new();
    for open in old_transactions(log, now) {
        let from = open.first_offset.max(fetched.log_start);
        if may_lack_marker(&batches, end, open.producer_id)
            && !has_batch_of(link, route, open.producer_id, from..end).await?
        {
            vanished.push(open);
        }
    }
    if !vanished.is_empty() {
        fetched.records = with_aborts(&batches, end, vanished)?;
    }
    Ok(fetched)
}

/// The open transactions that are old enough to have lost their markers.
fn old_transactions(log: &Log, now: TimestampMs) -> Vec<Open> {
    let retention = log.config().delete_retention;
    let old = log.producer_states().into_iter().filter_map(|(producer_id, state)| {
        let (first_offset, timestamp) = (state.transaction_start?, state.batches.back()?.timestamp);
        // A replica may have got the batch late, and a producer's clock may be ahead.
        let age_ms = now.0.saturating_sub(state.last_seen.min(timestamp).0);
        let is_old = Duration::from_millis(u64::try_from(age_ms).unwrap_or(0)) >= retention;
        is_old.then_some(Open { producer_id, epoch: state.epoch, first_offset, timestamp })
    });
    old.collect()
}

/// Each batch, with the number of free offsets before it. Those of a placeholder are free too, and only a last one is listed.
fn gaps(batches: &[Batch], mut end: Offset) -> impl Iterator<Item = (i64, &Batch)> {
    let listed = batches
        .iter()
        .enumerate()
        .filter(|(index, batch)| index + 1 == batches.len() || !is_placeholder(&batch.header));
    listed.map(move |(_, batch)| {
        let gap = gap_end(&batch.header).since(end);
        end = batch.header.next_offset();
        (gap, batch)
    })
}

fn gap_end(header: &BatchHeader) -> Offset {
    if is_placeholder(header) { header.next_offset() } else { header.base_offset }
}

/// Ottla's compaction leaves one for the first batch of a leader epoch, which may have been a marker.
fn is_placeholder(header: &BatchHeader) -> bool {
    header.record_count == 0 && header.producer_id == ProducerId::NONE
}

/// Compaction keeps the header of a producer's last marker.
fn is_emptied_marker(header: &BatchHeader) -> bool {
    header.is_control() && header.record_count == 0
}

/// True if something is missing before the producer's next batch.
fn may_lack_marker(batches: &[Batch], end: Offset, producer_id: ProducerId) -> bool {
    let mut all = gaps(batches, end);
    let first = all.find(|(gap, batch)| *gap > 0 || batch.header.producer_id == producer_id);
    first.is_some_and(|(gap, batch)| gap > 0 || is_emptied_marker(&batch.header))
}

/// True if the source has records of the producer among these offsets, or the header of a batch of them.
async fn has_batch_of(
    link: &Link,
    route: &Route,
    producer_id: ProducerId,
    mut offsets: std::ops::Range<Offset>,
) -> Result<bool, String> {
    while !offsets.is_empty() {
        let wanted = Wanted { route, offset: offsets.start, max_bytes: SEARCHED_BYTES };
        let response = link.fetch(&[wanted], SEARCHED_BYTES, Duration::ZERO).await?;
        let part = response.partitions.into_iter().flatten().next().transpose().map_err(refusal)?;
        let batches = part.and_then(|it| whole_batches(&it.records).ok()).unwrap_or_default();
        let mut headers = batches.iter().map(|batch| &batch.header);
        if headers.any(|it| it.producer_id == producer_id && it.base_offset < offsets.end) {
            return Ok(true);
        }
        let next = batches.last().map(|last| last.header.next_offset());
        let nothing = || format!("the source sends nothing from offset {}", offsets.start);
        offsets.start = next.filter(|next| *next > offsets.start).ok_or_else(nothing)?;
    }
    Ok(false)
}

/// Puts a marker for each transaction in the place of its emptied one, or into the first gap.
fn with_aborts(batches: &[Batch], end: Offset, mut vanished: Vec<Open>) -> Result<Bytes, String> {
    let mut records = Vec::new();
    for (gap, batch) in gaps(batches, end) {
        let base_offset = gap_end(&batch.header);
        if gap > 0 && !vanished.is_empty() {
            if usize::try_from(gap).is_ok_and(|gap| gap < vanished.len()) {
                return Err(format!(
                    "the source has compacted transactions that are open here, and they cannot all \
                     be ended before offset {base_offset}; to mirror the topic anew, delete it here"
                ));
            }
            // The next fetch must not begin within a placeholder.
            let back = if is_placeholder(&batch.header) {
                i64::try_from(vanished.len()).unwrap_or(gap)
            } else {
                gap
            };
            for (index, open) in (0..).zip(vanished.drain(..)) {
                records.extend(abort_marker(open, base_offset.plus(index - back))?);
            }
            if is_placeholder(&batch.header) {
                break;
            }
        }
        match vanished.iter().position(|open| open.producer_id == batch.header.producer_id) {
            Some(index) => records.extend(abort_marker(vanished.remove(index), base_offset)?),
            None => records.extend_from_slice(&batch.bytes),
        }
    }
    Ok(records.into())
}

fn abort_marker(open: Open, offset: Offset) -> Result<Vec<u8>, String> {
    let abort = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
    let built = abort.batch(open.timestamp, open.producer_id, open.epoch).and_then(|batch| {
        let mut bytes = batch.to_vec();
        assign(&mut bytes, offset, LeaderEpoch(0), None).map(|_| bytes)
    });
    built.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_record::BatchBuilder;

    #[test]
    fn rule_mirrors_abort_marker_takes_the_place_of_a_placeholder() {
        let mut placeholder = BatchBuilder::new(Offset(5));
        placeholder.reach_to(Offset(6)).unwrap();
        let mut next = BatchBuilder::new(Offset(7));
        next.push(TimestampMs(1), None, None, &[]).unwrap();
        let both = [placeholder.build().unwrap(), next.build().unwrap()].concat();
        let both = whole_batches(&both.into()).unwrap();
        let open = Open {
            producer_id: ProducerId(2),
            epoch: ProducerEpoch(0),
            first_offset: Offset(4),
            timestamp: TimestampMs(1),
        };
        for (batches, expected) in
            [(&both[..], &[(5, true), (7, false)][..]), (&both[..1], &[(6, true)])]
        {
            assert!(may_lack_marker(batches, Offset(5), open.producer_id));
            let restored =
                whole_batches(&with_aborts(batches, Offset(5), vec![open]).unwrap()).unwrap();
            let found: Vec<_> = restored
                .iter()
                .map(|it| (it.header.base_offset.0, it.header.is_control()))
                .collect();
            assert_eq!(found, expected);
        }
    }
}
