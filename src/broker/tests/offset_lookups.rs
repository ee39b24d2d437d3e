//! Tests the lookups behind lag in seconds and the marks of aborted and uncommitted records.

use std::sync::Arc;

use super::world::log_directory;
use ottla_log::{AppendOrigin, Log};
use ottla_node::offset_lookups::Lookups;
use ottla_protocol::own::offset_lookups::{ABORTED, COMMITTED, LATER, NO_RECORD, OPEN, UNKNOWN};
use ottla_record::{BatchBuilder, EndTransactionMarker};
use ottla_storage::{MemoryCatalog, MemoryDisk};
use ottla_topic_config::TopicConfig;
use ottla_types::clock::ManualClock;
use ottla_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicId, TopicPartition,
};

fn log() -> Arc<Log> {
    let clock = Arc::new(ManualClock::at(TimestampMs(100_000)));
    let directory = log_directory(&MemoryDisk::new(), &MemoryCatalog::new(), &clock);
    let id = TopicId(uuid::Uuid::from_u128(1));
    directory.create(&TopicPartition::new("orders", 0), id, TopicConfig::default()).unwrap()
}

/// Appends a batch with these timestamps, in the transaction of `producer` if there is one.
fn append(log: &Log, producer: Option<i64>, timestamps: &[i64]) {
    let mut builder = BatchBuilder::new(Offset::ZERO);
    if let Some(id) = producer {
        builder = builder.producer(ProducerId(id), ProducerEpoch(0), 0).transactional();
    }
    for timestamp in timestamps {
        builder.push(TimestampMs(*timestamp), None, Some(b"tea"), &[]).unwrap();
    }
    log.append_as_leader(builder.build().unwrap(), LeaderEpoch(0), AppendOrigin::Coordinator)
        .unwrap();
    log.set_high_watermark(log.log_end_offset());
}

fn end(log: &Log, producer: i64, committed: bool) {
    let marker = EndTransactionMarker { committed, coordinator_epoch: LeaderEpoch(0) };
    let batch = marker.batch(TimestampMs(99_000), ProducerId(producer), ProducerEpoch(0)).unwrap();
    log.append_as_leader(batch, LeaderEpoch(0), AppendOrigin::Marker { raises_epoch: false })
        .unwrap();
    log.set_high_watermark(log.log_end_offset());
}

#[test]
fn outcome_is_that_of_the_records_own_transaction_also_behind_an_open_one() {
    let log = log();
    for producer in [None, Some(1), Some(2), Some(3), None] {
        append(&log, producer, &[1]);
    }
    end(&log, 2, false);
    end(&log, 3, true);
    append(&log, Some(2), &[1]);
    let outcomes = || Lookups::default().outcomes(&log, &[0, 1, 2, 3, 4, 7, 99]);
    assert_eq!(outcomes(), [COMMITTED, OPEN, ABORTED, COMMITTED, COMMITTED, OPEN, NO_RECORD]);
    end(&log, 1, false);
    end(&log, 2, true);
    assert_eq!(
        outcomes(),
        [COMMITTED, ABORTED, ABORTED, COMMITTED, COMMITTED, COMMITTED, NO_RECORD]
    );
}

#[tokio::test]
async fn deleted_record_does_not_get_the_outcome_of_the_next() {
    let log = log();
    append(&log, Some(1), &[1]);
    end(&log, 1, false);
    append(&log, None, &[1]);
    log.advance_log_start(Offset(2)).await.unwrap();
    assert_eq!(Lookups::default().outcomes(&log, &[0, 2]), [UNKNOWN, COMMITTED]);
}

#[test]
fn timestamp_is_that_of_the_next_record_and_markers_and_aborted_records_are_no_lag() {
    let log = log();
    append(&log, Some(1), &[10_000, 20_000, 30_000]);
    end(&log, 1, true);
    append(&log, Some(2), &[40_000]);
    end(&log, 2, true);
    append(&log, Some(3), &[50_000]);
    end(&log, 3, false);
    let timestamps = Lookups::default().timestamps(&log, &[-1, 1, 3, 5, 6]);
    assert_eq!(timestamps, [10_000, 20_000, 40_000, NO_RECORD, NO_RECORD]);
}

#[test]
fn one_request_reads_only_its_share() {
    let log = log();
    append(&log, None, &[7]);
    let timestamps = Lookups::default().timestamps(&log, &vec![0; 20_000]);
    assert_eq!((timestamps[0], timestamps[19_999]), (7, LATER));
}
