//! Another cluster's batches in a log: they keep their offsets, and their producers are not this cluster's.

use std::sync::Arc;

use bytes::Bytes;

use super::compacting::{LIMITS, compacted_log, pass};
use super::world::*;
use crate::known::producers::ProducerError;
use crate::{
    AppendError, AppendOrigin, Log, LogDirectory, MirrorAppendError, Mirrored, SourceRecords,
    UnfitBatch,
};
use ottla_record::{Batch, BatchBuilder, Compression, EndTransactionMarker, assign, batches};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

const SOURCE_EPOCH: LeaderEpoch = LeaderEpoch(41);
const FAR: i64 = 5 << 40;

/// A batch as the source stores it.
fn at(offset: i64, batch: Bytes) -> Bytes {
    let mut bytes = batch.to_vec();
    assign(&mut bytes, Offset(offset), SOURCE_EPOCH, None).unwrap();
    bytes.into()
}

fn transactional(id: i64, sequence: i32, key: &str) -> Bytes {
    let builder = BatchBuilder::new(Offset::ZERO).transactional();
    let mut builder = builder.producer(ProducerId(id), ProducerEpoch(0), sequence);
    builder.push(START, Some(key.as_bytes()), Some(b"value"), &[]).unwrap();
    builder.build().unwrap()
}

fn marker(id: i64, committed: bool, coordinator_epoch: i32) -> Bytes {
    let marker =
        EndTransactionMarker { committed, coordinator_epoch: LeaderEpoch(coordinator_epoch) };
    marker.batch(START, ProducerId(id), ProducerEpoch(0)).unwrap()
}

fn answer(fetch_offset: i64, log_start: i64, sent: &[Bytes]) -> SourceRecords {
    SourceRecords {
        fetch_offset: Offset(fetch_offset),
        records: sent.concat().into(),
        log_start: Offset(log_start),
        high_watermark: Offset(if sent.is_empty() { log_start } else { i64::MAX }),
    }
}

/// Mirrors batches that a fetch from the log's end has brought, and commits them.
fn mirror(log: &Log, sent: &[Bytes]) {
    log.append_mirrored(&answer(log.log_end_offset().0, 0, sent), EPOCH).unwrap();
    log.set_high_watermark(log.log_end_offset());
}

fn mirrored_log(world: &World) -> (Arc<LogDirectory>, Arc<Log>) {
    let (directory, log) = one_log(world);
    log.set_mirrored_blocking(Mirrored::All).unwrap();
    (directory, log)
}

fn stored_batches(log: &Log) -> Vec<Batch> {
    let (mut found, mut next) = (Vec::new(), log.log_start_offset());
    while next < log.log_end_offset() {
        let slice = log.read(next, log.log_end_offset(), 1 << 20, true).unwrap();
        found.extend(batches(&slice.records).map(Result::unwrap));
        next = slice.next_offset;
    }
    found
}

fn copy(from: &Log, to: &Log) {
    while to.copy_from(from, 1 << 20).unwrap() > 0 {}
}

fn reopened(world: &World, loses_catalog: bool) -> (Arc<LogDirectory>, Arc<Log>) {
    let after = world.kill();
    let environment = match loses_catalog {
        true => after.environment_with_damaged_catalog(),
        false => after.environment(),
    };
    let directory = LogDirectory::open(World::options(), environment).unwrap();
    let log = directory.log(&orders()).unwrap();
    (directory, log)
}

fn aborted(log: &Log) -> Vec<(i64, i64, i64)> {
    let all = aborted_between(log, log.log_start_offset(), log.log_end_offset()).into_iter();
    all.map(|it| (it.producer_id.0, it.first_offset.0, it.last_offset.0)).collect()
}

#[test]
fn rule_mirrors_batches_keep_their_offsets_and_bytes_whatever_the_topic_asks_of_producers() {
    let (_directory, log) = mirrored_log(&World::new());
    log.set_config(TopicConfig { compression: Some(Compression::Zstd), ..small_segments() });
    let packed = BatchBuilder::new(Offset::ZERO).compression(Compression::Lz4);
    let sent = [
        at(3, idempotent(7, 2, 900, 2)),
        at(10, fill(packed.append_time(TimestampMs(5)), 3)),
        at(13, batch(40)),
        at(60, transactional(8, 5, "a")),
        at(70, marker(8, false, 9)),
    ];
    let taken = log.append_mirrored(&answer(0, 0, &sent), LeaderEpoch(2)).unwrap();
    assert_eq!((taken.records, taken.size_bytes), (47, sent.concat().len()));
    let stored = stored_batches(&log);
    assert_eq!(stored.len(), sent.len());
    for (ours, theirs) in stored.iter().zip(&sent) {
        assert_eq!(ours.header.partition_leader_epoch, LeaderEpoch(2));
        assert_eq!((&ours.bytes[..12], &ours.bytes[16..]), (&theirs[..12], &theirs[16..]));
    }
    assert_eq!(log.segment_count(), 3, "the large batch has a segment of its own");
    assert_eq!(aborted(&log), [(8, 60, 70)]);
    let deposed = log.append_mirrored(&answer(71, 0, &[at(71, batch(1))]), LeaderEpoch(1));
    assert!(matches!(deposed, Err(MirrorAppendError::Append(AppendError::StaleEpoch { .. }))));
}

#[test]
fn rule_mirrors_no_batch_is_taken_twice_and_none_is_left_out() {
    let (_directory, log) = mirrored_log(&World::new());
    let sent = [0, 2, 4, 6].map(|offset| at(offset, batch(2)));
    mirror(&log, &sent[..2]);
    let ahead = log.append_mirrored(&answer(6, 0, &sent[3..]), EPOCH);
    assert!(matches!(ahead, Err(MirrorAppendError::Early)), "{ahead:?}");
    let cut_off = [sent[0].clone(), sent[1].clone(), sent[2].clone(), sent[3].slice(..70)];
    for records in [2, 0] {
        assert_eq!(log.append_mirrored(&answer(0, 0, &cut_off), EPOCH).unwrap().records, records);
    }
    assert_eq!(offsets(&read_all(&log, 1_000)), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn rule_mirrors_an_unfit_batch_is_refused_by_name_after_those_before_it() {
    let changed = |at_byte: usize, byte: u8| {
        let mut bytes = at(2, batch(2)).to_vec();
        bytes[at_byte] = byte;
        Bytes::from(bytes)
    };
    for (unfit, expected) in [
        (changed(16, 0).slice(..30), "old format (magic 0) at offset 2"),
        (changed(16, 1), "old format (magic 1) at offset 2"),
        (changed(16, 3), "unknown record format 3"),
        (changed(80, 0xff), "corrupt batch at offset 2: the checksum"),
        (changed(8, 0xff), "bytes long"),
        (changed(0, 0x80), "offsets do not follow"),
        (changed(0, 0x7f), "offsets do not follow"),
        (at(1, batch(2)), "from offset 1 to 2, and the records here end at 2"),
    ] {
        let (_directory, log) = mirrored_log(&World::new());
        mirror(&log, &[at(0, batch(2)), unfit.clone(), at(4, batch(1))]);
        let refused = log.append_mirrored(&answer(2, 0, &[unfit]), EPOCH).unwrap_err();
        assert!(matches!(refused, MirrorAppendError::Unfit(_)), "{refused:?}");
        assert!(refused.to_string().contains(expected), "{refused}");
        assert_eq!(log.log_end_offset(), Offset(2), "{expected}");
    }
    let (_directory, log) = mirrored_log(&World::new());
    let absurd = log.append_mirrored(&answer(i64::MAX, i64::MAX, &[]), EPOCH);
    assert!(matches!(absurd, Err(MirrorAppendError::Unfit(UnfitBatch::Corrupt { .. }))));
}

#[test]
fn rule_mirrors_offsets_beyond_a_segments_reach_survive_copies_and_recovery() {
    let edge = i64::from(i32::MAX);
    for bases in [vec![FAR], vec![0, edge - 1, edge + 1], vec![5, FAR, FAR + 2, 2 * FAR]] {
        let (leader, follower) = (World::new(), World::new());
        let ((_directory, log), (_other, copied)) = (mirrored_log(&leader), one_log(&follower));
        mirror(&log, &Vec::from_iter(bases.iter().map(|&base| at(base, batch(2)))));
        copy(&log, &copied);
        let expected: Vec<i64> = bases.iter().flat_map(|&base| [base, base + 1]).collect();
        for (world, loses_catalog) in [(&leader, false), (&follower, false), (&follower, true)] {
            let (_directory, log) = reopened(world, loses_catalog);
            assert_eq!(log.recovery().truncated, None, "{bases:?}");
            assert_eq!(offsets(&read_all(&log, 1_000)), expected, "{bases:?}");
        }
    }
}

#[test]
fn rule_mirrors_an_emptied_source_is_followed_and_leaves_no_transaction_open() {
    for start in [4, 100, FAR] {
        let world = World::new();
        let (_directory, log) = mirrored_log(&world);
        mirror(&log, &[at(0, batch(1)), at(1, transactional(7, 0, "a")), at(2, batch(1))]);
        let emptied = answer(start, start, &[]);
        assert!(matches!(log.append_mirrored(&emptied, EPOCH), Err(MirrorAppendError::Early)));
        log.advance_log_start_blocking(Offset(1)).unwrap();
        assert_eq!(log.open_transactions(), [(ProducerId(7), Offset(1))], "a record is left");
        log.advance_log_start_blocking(Offset(3)).unwrap();
        log.append_mirrored(&emptied, EPOCH).unwrap();
        log.advance_log_start_blocking(Offset(start)).unwrap();
        mirror(&log, &[at(start, batch(1))]);
        let assert_is_stable = |log: &Log| {
            assert_eq!(offsets(&read_all(log, 1_000)), [start]);
            assert_eq!(log.last_stable_offset(), Offset(start + 1));
            assert_eq!(log.segment_count(), 1);
        };
        assert_is_stable(&log);
        let (_again, recovered) = reopened(&world, false);
        recovered.set_mirrored_blocking(Mirrored::All).unwrap();
        recovered.set_high_watermark(Offset(start + 1));
        assert_is_stable(&recovered);
    }
}

#[test]
fn rule_mirrors_a_source_may_begin_within_a_batch() {
    let (_directory, log) = mirrored_log(&World::new());
    let nothing_yet = SourceRecords { high_watermark: Offset(110), ..answer(105, 105, &[]) };
    log.append_mirrored(&nothing_yet, EPOCH).unwrap();
    assert_eq!(log.log_end_offset(), Offset::ZERO);
    log.append_mirrored(&answer(105, 105, &[at(100, batch(10))]), EPOCH).unwrap();
    assert_eq!(log.log_end_offset(), Offset(110));
}

/// The end of the mirrored records in [`moved_in`].
const END: Offset = Offset(8);

/// The leader of a promoted partition. Producers 1 to 3 have written at the source, and others with these ids here.
fn moved_in(log: &Log) {
    log.set_mirrored_blocking(Mirrored::All).unwrap();
    let sent = [
        at(0, idempotent(1, 0, 0, 1)),
        at(1, idempotent(1, 0, 1, 1)),
        at(2, transactional(2, 0, "committed there")),
        at(3, marker(2, true, 70)),
        at(4, transactional(2, 1, "aborted there")),
        at(5, marker(2, false, 70)),
        at(6, idempotent(3, 9, 0, 1)),
        at(7, batch(1)),
    ];
    mirror(log, &sent);
    log.set_mirrored_blocking(Mirrored::Below(END)).unwrap();
    let append = |records, origin| {
        assert!(!log.append_as_leader(records, EPOCH, origin).unwrap().duplicate);
    };
    let by_coordinator = AppendOrigin::Marker { raises_epoch: false };
    append(idempotent(1, 0, 0, 1), AppendOrigin::Client);
    append(transactional(2, 0, "aborted here"), in_transaction(log, 2));
    append(marker(2, false, 1), by_coordinator);
    append(transactional(2, 1, "committed here"), in_transaction(log, 2));
    append(marker(2, true, 1), by_coordinator);
    log.set_high_watermark(log.log_end_offset());
}

/// Checks a replica of [`moved_in`] by making it the leader.
fn assert_knows_only_own_producers(log: &Log, case: &str) {
    let states = log.producer_states().into_iter();
    let known: Vec<_> = states
        .map(|(id, it)| (id.0, it.first_offset.0, it.batches.len(), it.coordinator_epoch))
        .collect();
    assert_eq!(known, [(1, 8, 1, -1), (2, 9, 2, 1)], "{case}");
    assert_eq!(aborted(log), [(2, 4, 5), (2, 9, 10)], "{case}");
    log.set_high_watermark(log.log_end_offset());
    assert_eq!(log.last_stable_offset(), Offset(13), "{case}");
    let append = |records| {
        let appended = log.append_as_leader(records, EPOCH, AppendOrigin::Client);
        appended.map(|info| (info.base_offset.0, info.duplicate)).ok()
    };
    assert_eq!(append(idempotent(1, 0, 0, 1)), Some((8, true)), "{case}");
    assert_eq!(append(idempotent(1, 0, 1, 1)), Some((13, false)), "{case}");
    assert_eq!(append(idempotent(3, 0, 1, 1)), None, "{case}: its first batch is missing");
    assert_eq!(append(idempotent(3, 0, 0, 1)), Some((14, false)), "{case}");
}

#[test]
fn rule_promotion_a_follower_knows_only_own_producers_whenever_it_learns_the_end() {
    let (_directory, leader) = one_log(&World::new());
    moved_in(&leader);
    let sent = stored_batches(&leader);
    for learns_after in 0..=sent.len() {
        let (_directory, log) = mirrored_log(&World::new());
        let follow = |sent: &[Batch]| {
            for batch in sent {
                log.append_as_follower(batch.bytes.clone(), EPOCH).unwrap();
            }
        };
        follow(&sent[..learns_after]);
        log.set_mirrored_blocking(Mirrored::Below(END)).unwrap();
        follow(&sent[learns_after..]);
        assert_knows_only_own_producers(&log, &format!("after {learns_after} batches"));
    }
    assert_knows_only_own_producers(&leader, "the leader");
}

#[test]
fn rule_promotion_a_recovered_log_knows_only_own_producers() {
    let (_directory, leader) = one_log(&World::new());
    moved_in(&leader);
    let sent = stored_batches(&leader);
    for (checkpoint_after, loses_catalog) in [(1, false), (8, false), (10, false), (13, true)] {
        let world = World::new();
        let (directory, log) = mirrored_log(&world);
        for (index, batch) in sent.iter().enumerate() {
            log.append_as_follower(batch.bytes.clone(), EPOCH).unwrap();
            if index + 1 == checkpoint_after {
                directory.checkpoint_blocking().unwrap();
            }
        }
        let (_directory, log) = reopened(&world, loses_catalog);
        log.set_mirrored_blocking(Mirrored::Below(END)).unwrap();
        assert_knows_only_own_producers(&log, &format!("checkpoint at {checkpoint_after}"));
    }
}

#[test]
fn rule_promotion_a_truncated_log_knows_only_own_producers() {
    let (_directory, leader) = one_log(&World::new());
    moved_in(&leader);
    for cut in 0..13 {
        let (_directory, log) = one_log(&World::new());
        moved_in(&log);
        log.truncate_to_blocking(Offset(cut)).unwrap();
        let is_open = [3, 5, 10, 12].contains(&cut);
        assert_eq!(log.open_transactions().len(), usize::from(is_open), "cut at {cut}");
        copy(&leader, &log);
        assert_knows_only_own_producers(&log, &format!("cut at {cut}"));
    }
}

#[test]
fn rule_promotion_a_leader_that_lost_mirrored_records_goes_on_behind_their_end() {
    let (_directory, log) = one_log(&World::new());
    moved_in(&log);
    log.truncate_to_blocking(Offset(3)).unwrap();
    let info = log.append_as_leader(idempotent(1, 0, 0, 1), EPOCH, AppendOrigin::Client).unwrap();
    assert_eq!((info.base_offset, info.duplicate), (END, false));
    log.set_high_watermark(log.log_end_offset());
    assert_eq!((aborted(&log), log.last_stable_offset()), (vec![(2, 2, 3)], Offset(9)));
}

#[test]
fn rule_promotion_what_the_log_forgot_of_the_source_excuses_no_missing_first_batch() {
    let world = World::new();
    let (_directory, log) = mirrored_log(&world);
    log.set_config(TopicConfig { retention_ms: None, ..TopicConfig::default() });
    log.truncate_fully_and_start_at_blocking(Offset(50)).unwrap();
    mirror(&log, &[at(50, idempotent(900, 0, 4, 1))]);
    let week_ms = 7 * 86_400_000;
    log.delete_old_segments_blocking(TimestampMs(START.0 + week_ms)).unwrap();
    assert!(log.producer_states().is_empty());
    log.set_mirrored_blocking(Mirrored::Below(Offset(51))).unwrap();
    let second = log.append_as_leader(idempotent(5, 0, 1, 1), EPOCH, AppendOrigin::Client);
    assert!(matches!(second, Err(AppendError::Producer(ProducerError::OutOfOrder { .. }))));
}

#[test]
fn rule_mirrors_retention_waits_for_the_promotion() {
    let (_directory, log) = mirrored_log(&World::new());
    log.set_config(TopicConfig { retention_bytes: Some(0), ..TopicConfig::default() });
    mirror(&log, &[at(0, batch(2))]);
    let much_later = TimestampMs(START.0 + 365 * 86_400_000);
    assert_eq!(log.delete_old_segments_blocking(much_later).unwrap(), 0);
    log.set_mirrored_blocking(Mirrored::Below(Offset(2))).unwrap();
    assert_eq!(log.delete_old_segments_blocking(much_later).unwrap(), 1);
}

#[test]
fn rule_promotion_compaction_tells_apart_the_transactions_of_one_id_on_both_sides() {
    let (directory, log) = compacted_log(&World::new());
    moved_in(&log);
    settle(&directory, &log);
    pass(&log, LIMITS, START, 1 << 20).unwrap().unwrap();
    let data = stored_batches(&log).into_iter().filter(|batch| !batch.header.is_control());
    let records: Vec<_> = data.flat_map(|batch| batch.records().unwrap()).collect();
    assert_eq!(offsets(&records), [2, 8, 11]);
}

#[test]
fn rule_ends_copy_drops_a_tail_that_ends_in_the_gap_with_which_its_source_begins() {
    let ((_one, source), (_other, log)) =
        (mirrored_log(&World::new()), mirrored_log(&World::new()));
    source.append_mirrored(&answer(0, 0, &[at(0, batch(3)), at(3, batch(3))]), EPOCH).unwrap();
    copy(&source, &log);
    source.truncate_fully_and_start_at_blocking(Offset(3)).unwrap();
    source.append_mirrored(&answer(3, 0, &[at(9, batch(1))]), EPOCH.next()).unwrap();
    copy(&source, &log);
    assert_eq!(offsets(&read_all(&log, 1_000)), [0, 1, 2, 9], "its start follows later");
}

/// A mirrored log of 30 batches of three records, in several segments.
fn ninety_records(world: &World) -> (Arc<LogDirectory>, Arc<Log>) {
    let (directory, log) = mirrored_log(world);
    log.set_config(small_segments());
    (0..90).step_by(3).for_each(|offset| mirror(&log, &[at(offset, batch(3))]));
    assert!(log.segment_count() > 2);
    (directory, log)
}

#[test]
fn rule_mirrors_uncompared_records_outlast_appends_their_deletion_and_a_power_failure() {
    for (log_start, offset) in [(0, 0), (6, 0), (0, 42), (0, 87)] {
        let world = World::new();
        let (_directory, log) = ninety_records(&world);
        log.advance_log_start_blocking(Offset(log_start)).unwrap();
        let first = offset.max(log_start);
        let kept = log.set_aside_uncompared_blocking(Offset(offset), Offset(91)).unwrap();
        assert_eq!(kept, Some(Offset(first)..Offset(90)));
        mirror(&log, &[at(90, batch(1))]);
        log.advance_log_start_blocking(Offset(91)).unwrap();

        let world = world.crash(offset.cast_unsigned());
        let _directory = world.open();
        assert_eq!(batches_set_aside(&world, &log), Vec::from_iter((first..90).step_by(3)));
    }
}

#[test]
fn uncompared_records_past_their_retention_and_mere_markers_are_not_set_aside() {
    let world = World::new();
    let (_directory, log) = ninety_records(&world);
    mirror(&log, &[at(90, marker(1, true, 0))]);
    assert_eq!(log.set_aside_uncompared_blocking(Offset(90), Offset(91)).unwrap(), None);
    world.clock.advance(log.config().deleted_after().unwrap() * 2);
    assert_eq!(log.set_aside_uncompared_blocking(Offset::ZERO, Offset(91)).unwrap(), None);
    assert_eq!(batches_set_aside(&world, &log), [0; 0]);
}
