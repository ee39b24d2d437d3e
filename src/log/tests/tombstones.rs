//! What a log remembers of removed tombstones and markers, and what a copy of it does (rule `tombstones`).

use std::sync::Arc;

use super::compacting::{LIMITS, append, compacted_log, content, pass, write};
use super::tiering::reopen;
use super::world::*;
use crate::compact::removed::REMOVED_FILE;
use crate::{AppendOrigin, CompactionBasis, Log, LogDirectory, Mending, RemovedTombstones};
use ottla_record::EndTransactionMarker;
use ottla_storage::Disk;
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

const THEIRS: RemovedTombstones =
    RemovedTombstones { end: Offset(10), id: 7, lost_end: Offset::ZERO, is_mixed: false };

fn compact_after(hours: i64, world: &World, directory: &LogDirectory, log: &Arc<Log>) {
    write(world, log, &[("other", Some("1"))]);
    settle(directory, log);
    pass(log, LIMITS, TimestampMs(START.0 + hours * 3_600_000), 1_000).unwrap();
}

fn files_set_aside(world: &World, log: &Log) -> usize {
    world.disk.list(log.path()).unwrap().iter().filter(|it| it.name.ends_with(".damaged")).count()
}

fn removed_after_a_crash(world: &World) -> RemovedTombstones {
    world.crash(1).open().log(&orders()).unwrap().removed_tombstones()
}

/// Appends five records of a leader, and makes them durable.
fn follow(directory: &LogDirectory, log: &Log) {
    log.append_as_follower(batch_at(log.log_end_offset(), EPOCH, 5), EPOCH).unwrap();
    directory.checkpoint_blocking().unwrap();
}

#[test]
fn rule_tombstones_log_remembers_expired_tombstones_and_markers() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    write(&world, &log, &[("a", None), ("b", None), ("b", Some("1"))]);
    compact_after(0, &world, &directory, &log);
    assert_eq!(log.removed_tombstones().end, Offset(0), "nobody needs a superseded tombstone");
    compact_after(1, &world, &directory, &log);
    assert_eq!(log.removed_tombstones().end, Offset(1));

    let marker = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
    let marker = marker.batch(START, ProducerId(2), ProducerEpoch(0)).unwrap();
    let at = append(&log, marker, AppendOrigin::Coordinator);
    (2..4).for_each(|hours| compact_after(hours, &world, &directory, &log));
    assert_eq!(log.removed_tombstones().end, at.plus(1));
    assert_eq!(removed_after_a_crash(&world), log.removed_tombstones());
}

#[test]
fn rule_tombstones_log_of_an_earlier_release_may_lack_any_in_its_compacted_part() {
    for (has_file, end) in [(true, 0), (false, 1)] {
        let world = World::new();
        let (directory, log) = compacted_log(&world);
        compact_after(0, &world, &directory, &log);
        directory.close_blocking().unwrap();
        if !has_file {
            world.disk.remove_file(&log.path().join(REMOVED_FILE)).unwrap();
            world.disk.sync_dir(log.path()).unwrap();
        }
        assert_eq!(removed_after_a_crash(&world).end, Offset(end));
    }
}

#[test]
fn rule_cuts_basis_outlives_a_crash_and_is_assumed_without_its_file() {
    for (has_file, end) in [(true, 4), (false, 3)] {
        let world = World::new();
        let (directory, log) = compacted_log(&world);
        write(&world, &log, &[("a", Some("1")), ("a", Some("2")), ("b", Some("1"))]);
        settle(&directory, &log);
        write(&world, &log, &[("not compacted", Some("1"))]);
        log.set_high_watermark(log.log_end_offset());
        assert!(log.is_compacted_beyond(Offset(2)), "0.3.0 may have compacted a sealed segment");
        assert!(!log.is_compacted_beyond(Offset(3)));
        pass(&log, LIMITS, START, 1_000).unwrap();
        directory.close_blocking().unwrap();
        if !has_file {
            world.disk.remove_file(&log.path().join(REMOVED_FILE)).unwrap();
            world.disk.sync_dir(log.path()).unwrap();
        }
        let log = world.crash(1).open().log(&orders()).unwrap();
        assert_eq!(log.compaction_basis(), CompactionBasis { end: Offset(end), epoch: EPOCH });
        assert!(log.is_compacted_beyond(Offset(end - 1)) && !log.is_compacted_beyond(Offset(end)));
    }
}

#[test]
fn rule_cuts_half_a_copy_without_records_takes_any_basis() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    let (lost, none) =
        (CompactionBasis { end: Offset(9), epoch: EPOCH }, CompactionBasis::default());
    log.inherit_basis(lost).unwrap();
    follow(&directory, &log);
    log.inherit_basis(none).unwrap();
    assert_eq!(log.unreached_basis(), Some(lost));
    log.set_high_watermark(Offset(5));
    log.advance_log_start_blocking(Offset(5)).unwrap();
    assert_eq!(log.unreached_basis(), None);
    log.inherit_basis(none).unwrap();
    assert_eq!(log.compaction_basis(), none);
}

#[test]
fn rule_cuts_half_a_copy_that_leads_gets_an_empty_batch_even_on_a_full_disk() {
    for (has_records, is_mixed, end) in [(true, false, 6), (true, true, 5), (false, false, 0)] {
        let world = World::new();
        let (directory, log) = compacted_log(&world);
        log.prepare_to_copy_blocking(RemovedTombstones { is_mixed, ..THEIRS }, Offset::ZERO)
            .unwrap();
        log.inherit_basis(CompactionBasis { end: THEIRS.end, epoch: EPOCH }).unwrap();
        if has_records {
            follow(&directory, &log);
        }
        log.shared.note_refusal();
        assert!(log.lacks_room());
        log.assign_epoch_blocking(EPOCH.next()).unwrap();
        let ends = [log.log_end_offset(), log.compaction_basis().end, log.removed_tombstones().end];
        assert_eq!(ends, [Offset(end); 3], "records: {has_records}, mixed: {is_mixed}");
        assert_eq!(removed_after_a_crash(&world), log.removed_tombstones());
    }
}

#[tokio::test]
async fn rule_cuts_log_that_awaits_its_repair_reuses_no_offset_of_a_gap() {
    for offset in [8, 10] {
        let world = World::new();
        let (directory, log) = compacted_log(&world);
        follow(&directory, &log);
        log.append_as_follower(batch_at(Offset(10), EPOCH, 3), EPOCH).unwrap();
        log.truncate_and_repair(Offset(offset)).await.unwrap();

        let log = world.crash(1).open().log(&orders()).unwrap();
        log.assign_epoch_blocking(EPOCH.next()).unwrap();
        let appended = log.append_as_leader(batch(1), EPOCH.next(), AppendOrigin::Client);
        assert_eq!(appended.unwrap().base_offset, Offset(offset));
    }
}

#[tokio::test]
async fn rule_salvage_takes_back_the_segment_behind_a_gap_that_only_the_catalog_knew() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    follow(&directory, &log);
    log.append_as_follower(batch_at(Offset(10), EPOCH, 3), EPOCH).unwrap();
    log.truncate_and_repair(Offset(10)).await.unwrap();
    settle(&directory, &log);
    follow(&directory, &log);

    let (_directory, log) = reopen(&world.crash(1), true);
    assert_eq!(log.log_end_offset(), Offset(5));
    log.salvage_blocking(false).unwrap();
    log.end_repair_blocking(log.demanded_repairs()).unwrap();
    assert_eq!(offsets(&read_all(&log, 1_000)), [0, 1, 2, 3, 4, 10, 11, 12, 13, 14]);
}

#[test]
fn rule_cuts_repair_inherits_the_basis_of_its_source_unless_that_has_diverged() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    write(&world, &log, &[("a", Some("1")), ("a", Some("2"))]);
    settle(&directory, &log);
    let theirs = CompactionBasis { end: Offset(2), epoch: EPOCH };
    let mut mending = Mending::begin(&log.verify_segment(Offset::ZERO).unwrap()).unwrap();
    mending.note_basis(CompactionBasis { epoch: EPOCH.next(), ..theirs }, true).unwrap_err();
    let ahead = CompactionBasis { end: Offset(3), ..theirs };
    mending.note_basis(ahead, false).unwrap_err();
    mending.note_basis(ahead, true).unwrap();
    mending.note_basis(theirs, false).unwrap();
    mending.finish().unwrap();
    assert_eq!(log.compaction_basis(), theirs);
}

#[test]
fn rule_tombstones_old_records_stay_aside_until_the_new_copy_is_durable() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    write(&world, &log, &[("a", Some("1"))]);
    // The second leader has removed others, so the copy begins once more.
    for theirs in [THEIRS, RemovedTombstones { id: 8, ..THEIRS }] {
        assert!(!log.may_copy(theirs, CompactionBasis::default()));
        log.prepare_to_copy_blocking(theirs, Offset::ZERO).unwrap();
        assert_eq!(content(&log), [""; 0]);
        follow(&directory, &log);
        assert!(log.may_copy(theirs, CompactionBasis::default()));
        assert_eq!(files_set_aside(&world, &log), 1);
    }
    let world = world.kill();
    let directory = world.open();
    let log = directory.log(&orders()).unwrap();
    follow(&directory, &log);
    assert_eq!(files_set_aside(&world, &log), 0);
    assert!(log.may_copy(THEIRS, CompactionBasis::default()), "it is past all that they lack");
    assert_eq!(removed_after_a_crash(&world), log.removed_tombstones());
}

#[test]
fn rule_tombstones_unfinished_copy_that_leads_or_changes_its_source_lacks_none_beyond_its_end() {
    for leads in [true, false] {
        let world = World::new();
        let (directory, log) = compacted_log(&world);
        write(&world, &log, &[("a", Some("1"))]);
        log.prepare_to_copy_blocking(THEIRS, Offset::ZERO).unwrap();
        follow(&directory, &log);
        let uncompacted = RemovedTombstones::default();
        assert!(!log.may_copy(uncompacted, CompactionBasis::default()));
        match leads {
            true => log.assign_epoch_blocking(EPOCH).unwrap(),
            false => log.prepare_to_copy_blocking(uncompacted, Offset::ZERO).unwrap(),
        }
        assert_eq!((log.removed_tombstones().end, log.log_end_offset()), (Offset(5), Offset(5)));
        assert!(
            log.may_copy(uncompacted, CompactionBasis::default())
                && !log.may_copy(THEIRS, CompactionBasis::default())
        );
    }
}

#[test]
fn rule_tombstones_old_records_stay_aside_if_an_unclean_leader_gives_their_offsets_to_others() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    write(&world, &log, &[("a", Some("1"))]);
    log.prepare_to_copy_blocking(THEIRS, Offset::ZERO).unwrap();
    log.append_as_follower(batch_at(Offset::ZERO, LeaderEpoch(1), 20), LeaderEpoch(1)).unwrap();
    directory.checkpoint_blocking().unwrap();
    assert_eq!(files_set_aside(&world, &log), 1);
}
