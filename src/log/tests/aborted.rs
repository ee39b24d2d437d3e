//! Old aborted transactions leave the memory, and readers are told of them all the same.

use std::path::Path;

use super::world::*;
use crate::{AppendOrigin, Log, LogDirectory, ReadError, ReadMode};
use ottla_record::{BatchBuilder, EndTransactionMarker, HEADER_BYTES};
use ottla_storage::{Catalog, Disk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

/// Makes two checkpoints: the second one pages out what the first one has stored.
pub fn page_out(directory: &LogDirectory, log: &Log) {
    for _ in 0..2 {
        log.append_as_leader(batch(1), EPOCH, AppendOrigin::Client).unwrap();
        log.set_high_watermark(log.log_end_offset());
        directory.checkpoint_blocking().unwrap();
    }
    assert_eq!(log.transactions.lock().aborted().count(), 0, "some are still in memory");
}

fn assert_lists(log: &Log, all: &[Aborted], case: &str) {
    for from in (log.log_start_offset().0..log.log_end_offset().0).step_by(37) {
        for to in [from + 1, from + 50, i64::MAX] {
            let listed = aborted_between(log, Offset(from), Offset(to)).into_iter();
            let listed: Vec<Aborted> =
                listed.map(|it| (it.producer_id.0, it.first_offset.0, it.last_offset.0)).collect();
            let among = |(_, first, marker): &&Aborted| *marker >= from && *first < to;
            assert_eq!(
                listed,
                Vec::from_iter(all.iter().filter(among).copied()),
                "{case}: {from}..{to}"
            );
        }
    }
}

fn stored_count(world: &World) -> usize {
    let entries = world.catalog.scan_prefix(b"L").unwrap();
    entries.iter().filter(|(key, _)| key[21] == b't').count()
}

#[test]
fn reads_list_aborted_transactions_from_memory_and_from_the_catalog() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    let mut all = write_transactions(&log, 1_200, 1);
    assert!(all.len() > 300, "more than two pages");
    assert_lists(&log, &all, "in memory");
    page_out(&directory, &log);
    assert_lists(&log, &all, "in the catalog");
    let cached = log.aborted_transactions(ReadMode::Cached, Offset(0), Offset(10));
    assert!(matches!(cached, Err(ReadError::WouldBlock)), "{cached:?}");

    log.truncate_to_blocking(Offset(900)).unwrap();
    all.retain(|(_, _, marker)| *marker < 900);
    assert_lists(&log, &all, "truncated");
    page_out(&directory, &log);
    log.advance_log_start_blocking(Offset(500)).unwrap();
    all.retain(|(_, _, marker)| *marker >= 500);
    assert_lists(&log, &all, "from a later start");
    assert_eq!(stored_count(&world), all.len());

    let directory = world.crash(1).open();
    let log = directory.log(&orders()).unwrap();
    page_out(&directory, &log);
    assert_lists(&log, &all, "opened again");
    directory.delete_blocking(&orders()).unwrap();
    let closed = log.aborted_transactions(ReadMode::Blocking, Offset(500), Offset(900));
    assert!(closed.is_err(), "the catalog has forgotten a deleted log's");
}

#[test]
fn aborted_transactions_that_a_disk_has_lost_leave_the_catalog_too() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    let mut all = write_transactions(&log, 200, 2);
    page_out(&directory, &log);
    let world = world.kill();
    let segment = Path::new("/data/orders-0/00000000000000000000.log");
    let file = world.disk.open(segment, OpenMode::Write).unwrap();
    file.set_len(file.size_bytes().unwrap() / 2).unwrap();
    let log = world.open().log(&orders()).unwrap();
    all.retain(|(_, _, marker)| *marker < log.log_end_offset().0);
    assert_eq!(stored_count(&world), all.len());
}

/// Changes each byte of each header in the first segment in turn.
#[test]
fn damage_changes_no_transaction_when_a_log_is_truncated_or_loses_its_end() {
    let written = || {
        let world = World::new();
        let directory = world.open();
        let config = TopicConfig { segment_bytes: 1_500, ..TopicConfig::default() };
        let log = directory.create(&orders(), TOPIC_ID, config).unwrap();
        let aborted = write_transactions(&log, 40, 3);
        directory.checkpoint_blocking().unwrap();
        (world, directory, log, aborted)
    };
    let (_world, _directory, log, aborted) = written();
    let open_in = |log: &Log| Vec::from_iter(log.writer.lock().producers.open_transactions());
    let (mut cut, ongoing) = (log.log_end_offset(), open_in(&log));
    // The cut takes a commit marker, whose transaction may stay committed, and an abort marker.
    let (open, needed) = loop {
        cut = cut.plus(-1);
        log.truncate_to_blocking(cut).unwrap();
        let is_aborted = |first: Offset| aborted.iter().any(|it| it.1 == first.0);
        let (open, mut needed) = (open_in(&log), open_in(&log));
        needed.retain(|it| is_aborted(it.0) || ongoing.contains(it));
        if needed.len() < open.len() && needed.iter().any(|it| is_aborted(it.0)) {
            break (open, needed);
        }
    };
    let ended: Vec<Aborted> = aborted.into_iter().filter(|it| it.2 < cut.0).collect();
    assert!(!ended.is_empty());

    let (first, last) = (log.segments.load()[0].clone(), log.active());
    assert!(first.next_offset() < cut, "recovery reads the segment that has lost its end");

    let headers = first.headers_from(Offset::ZERO, ReadMode::Blocking);
    let positions = headers.map(|it| it.unwrap().position);
    for at in positions.flat_map(|position| position..position + HEADER_BYTES as u64) {
        for is_lost in [false, true] {
            let (world, _directory, log, _) = written();
            let open_file = |path| world.disk.open(path, OpenMode::Write).unwrap();
            let changed = world.disk.read(first.path()).unwrap()[at as usize] ^ 0x21;
            open_file(first.path()).write_at(&[std::io::IoSlice::new(&[changed])], at).unwrap();
            let opened_again = is_lost.then(|| {
                open_file(last.path()).set_len(last.size_bytes()).unwrap();
                world.kill().open()
            });
            if !is_lost {
                log.truncate_to_blocking(cut).unwrap();
            }
            let log = opened_again.as_ref().map_or(log, |it| it.log(&orders()).unwrap());
            let (case, found) = (format!("byte {at}, lost: {is_lost}"), open_in(&log));
            assert_eq!(log.log_end_offset(), cut, "{case}");
            assert_lists(&log, &ended, &case);
            assert!(needed.iter().all(|it| found.contains(it)), "{case}: {found:?}");
            assert!(found.iter().all(|it| open.contains(it)), "{case}: {found:?}");
        }
    }
}

/// Two records of a transaction of producer 7 from `base` on, and the marker that aborts it.
fn aborted_at(base: i64) -> [bytes::Bytes; 2] {
    let (world, id) = (World::new(), ProducerId(7));
    let (_directory, log) = one_log(&world);
    log.truncate_fully_and_start_at_blocking(Offset(base)).unwrap();
    let builder = BatchBuilder::new(Offset::ZERO).producer(id, ProducerEpoch(0), 0);
    log.append_as_leader(fill(builder.transactional(), 2), EPOCH, in_transaction(&log, 7)).unwrap();
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: EPOCH };
    let marker = marker.batch(START, id, ProducerEpoch(0)).unwrap();
    log.append_as_leader(marker, EPOCH, AppendOrigin::Coordinator).unwrap();
    [base, base + 2].map(|at| log.read(Offset(at), Offset(base + 3), 1, true).unwrap().records)
}

#[test]
fn transaction_whose_batch_spans_the_log_start_is_still_aborted_after_a_kill() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    let [records, marker] = aborted_at(10);
    log.truncate_fully_and_start_at_blocking(Offset(11)).unwrap();
    log.append_around_start_blocking(records, EPOCH).unwrap();
    log.append_as_follower(marker, EPOCH).unwrap();
    let recovered = world.kill().open().log(&orders()).unwrap();
    assert_eq!(aborted_between(&recovered, Offset(11), Offset(13)).len(), 1);
}

#[test]
fn transaction_of_a_forgotten_producer_is_aborted_again_if_its_marker_comes_again() {
    let (_directory, log) = one_log(&World::new());
    let [records, marker] = aborted_at(0);
    for batch in [records, marker.clone()] {
        log.append_as_follower(batch, EPOCH).unwrap();
    }
    log.delete_old_segments_blocking(TimestampMs(START.0 + 2 * 86_400_000)).unwrap();
    assert!(log.producer_states().is_empty());
    log.truncate_to_blocking(Offset(2)).unwrap();
    log.append_as_follower(marker, EPOCH).unwrap();
    assert_eq!(aborted_between(&log, Offset(0), Offset(3)).len(), 1);
}

#[test]
fn batch_below_the_log_start_whose_marker_is_gone_opens_no_transaction() {
    let (_directory, log) = one_log(&World::new());
    let ([below, _], [records, marker]) = (aborted_at(0), aborted_at(4));
    // As a repair leaves it.
    for batch in [below, batch_at(Offset(2), EPOCH, 2)] {
        log.append_as_follower(batch, EPOCH).unwrap();
    }
    log.set_high_watermark(Offset(4));
    log.advance_log_start_blocking(Offset(3)).unwrap();
    for batch in [records, marker] {
        log.append_as_follower(batch, EPOCH).unwrap();
    }
    // Without the entry, only the segments show what was open.
    let entries = aborted_between(&log, Offset(3), Offset(7));
    log.transactions.lock().forget_aborted(&entries);
    log.truncate_to_blocking(Offset(4)).unwrap();
    assert_eq!(log.open_transactions(), []);
}

/// A forced promotion aborts a mirrored transaction whose commit marker is lost. Nobody must have read its records.
#[test]
fn restart_keeps_transactions_unstable_whose_markers_are_not_committed() {
    for (high_watermark, cut) in (1..60).flat_map(|it| [(it, 60), (it, (it + 61) / 2)]) {
        let (_leaders, leader) = one_log(&World::new());
        write_transactions(&leader, 60, high_watermark as u64);
        let world = World::new();
        let (directory, log) = one_log(&world);
        let all = leader.read(Offset::ZERO, Offset(60), usize::MAX, true).unwrap();
        log.append_as_follower(all.records, EPOCH).unwrap();
        log.set_high_watermark(Offset(high_watermark));
        directory.checkpoint_blocking().unwrap();

        let (stable, case) = (log.last_stable_offset(), format!("{high_watermark}, cut at {cut}"));
        let directory = world.crash(1).open();
        let log = directory.log(&orders()).unwrap();
        log.truncate_to_blocking(Offset(cut)).unwrap();
        assert_eq!(log.last_stable_offset(), stable, "{case}");
        log.set_high_watermark(Offset(cut));
        leader.truncate_to_blocking(Offset(cut)).unwrap();
        assert_eq!(log.last_stable_offset(), leader.last_stable_offset(), "{case}");
    }
}

#[test]
fn restart_keeps_a_transaction_unstable_whose_marker_was_truncated_and_came_again() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    let [records, marker] = aborted_at(0);
    for batch in [records, marker.clone()] {
        log.append_as_follower(batch, EPOCH).unwrap();
    }
    log.truncate_to_blocking(Offset(2)).unwrap();
    log.append_as_follower(marker, EPOCH).unwrap();
    let log = world.kill().open().log(&orders()).unwrap();
    log.set_high_watermark(Offset(2));
    assert_eq!(log.last_stable_offset(), Offset::ZERO);
}
