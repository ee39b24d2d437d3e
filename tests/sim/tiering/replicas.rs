//! Checks the replicas of tiered partitions: where they begin, what they have deleted, and what a follower knows
//! that has begun behind the bucket's records.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use ottla_log::{Log, ProducerState};
use ottla_record::BatchHeader;
use ottla_replication::Partition;
use ottla_types::{Offset, ProducerId, TimestampMs};

use super::ledger::Ledger;
use super::plan::Retention;

/// A replica as it was seen last.
#[derive(Debug)]
pub struct Replica {
    partition: Weak<Partition>,
    pub local_start: Offset,
    pub log_end: Offset,
}

impl Replica {
    pub fn of(partition: &Arc<Partition>, log: &Log) -> Replica {
        Replica {
            partition: Arc::downgrade(partition),
            local_start: log.local_log_start_offset(),
            log_end: log.log_end_offset(),
        }
    }

    /// False after a restart, and if the replica has left and come back.
    pub fn is(&self, partition: &Arc<Partition>) -> bool {
        self.partition.ptr_eq(&Arc::downgrade(partition))
    }
}

/// Checks that a log may begin at `start`: a client has asked for it, or retention allows it. `latest` is the latest
/// time that any clock has shown.
pub fn check_start(
    ledger: &Ledger,
    start: Offset,
    requested: Offset,
    retention: Retention,
    latest: TimestampMs,
) -> Result<(), String> {
    let allowed = ledger.start.max(requested);
    let is_expired = match retention {
        _ if start <= allowed => true,
        Retention::Forever => false,
        Retention::Bytes(limit) => ledger.bytes_from(start) >= limit,
        Retention::Ms(limit) => {
            let deleted = ledger.of_leader(ledger.newest_reign(), allowed..start)?;
            deleted.iter().all(|batch| batch.max_timestamp.0 + limit <= latest.0)
        }
    };
    match is_expired {
        true => Ok(()),
        false => Err(format!(
            "begins at {start}, and neither a request nor {retention:?} allows more than {allowed}"
        )),
    }
}

/// Checks that a follower which has begun behind the bucket's records knows the leader's epochs and producers.
/// With `stores_differ`, a leader may have lacked the objects that show a producer.
pub fn check_restored(ledger: &Ledger, log: &Log, stores_differ: bool) -> Result<(), String> {
    let remote = ledger.select(&log.epoch_starts(), ledger.start..log.local_log_start_offset())?;
    ledger.check(ledger.newest_reign(), &remote).map_err(|what| format!("has {what}"))?;
    check_producers(ledger, log, stores_differ)
}

/// Checks the producers of a follower that has truncated among its remote records, unless it has to go further back.
pub fn check_truncated(ledger: &Ledger, log: &Log) -> Result<(), String> {
    let remote = ledger.select(&log.epoch_starts(), ledger.start..log.local_log_start_offset())?;
    if ledger.check(ledger.newest_reign(), &remote).is_err() {
        return Ok(());
    }
    check_producers(ledger, log, false)
}

fn check_producers(ledger: &Ledger, log: &Log, stores_differ: bool) -> Result<(), String> {
    let (start, epochs) = (ledger.start, log.epoch_starts());
    let states: BTreeMap<_, _> = log.producer_states().into_iter().collect();
    for (producer, last) in last_batches(&ledger.select(&epochs, start..log.log_end_offset())?) {
        let state = states.get(&producer);
        let is_open = last.is_transactional() && !last.is_control();
        let is_known = state.is_some_and(|state| {
            let remembered = state.batches.back().map(|batch| batch.base_offset);
            state.epoch == last.producer_epoch
                && state.transaction_start.is_some() == is_open
                && (last.is_control() || remembered == Some(last.base_offset))
        });
        // That leader may remember no more than the producer's later epoch, which refuses a retry too.
        let is_blank = |state: &ProducerState| {
            state.epoch > last.producer_epoch
                && state.batches.is_empty()
                && state.transaction_start.is_none()
        };
        let may_be_unknown =
            || stores_differ && state.is_none_or(is_blank) && ledger.is_past_retries(last);
        if !is_known && !may_be_unknown() {
            let at = last.base_offset;
            return Err(format!("has {state:?} for producer {producer}, which wrote last at {at}"));
        }
    }
    Ok(())
}

/// Returns each producer's last batch or marker.
fn last_batches(batches: &[BatchHeader]) -> BTreeMap<ProducerId, &BatchHeader> {
    let of_producers = batches.iter().filter(|batch| batch.producer_id != ProducerId::NONE);
    of_producers.map(|batch| (batch.producer_id, batch)).collect()
}
