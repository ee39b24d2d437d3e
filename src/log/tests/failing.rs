//! Failing disks and full disks.

use std::io::IoSlice;
use std::path::Path;

use uuid::Uuid;

use super::world::*;
use crate::{AppendOrigin, Log, RemovedTombstones, StorageError, TruncateError};
use ottla_storage::{Disk, OpenMode, Operation};
use ottla_topic_config::TopicConfig;
use ottla_types::{Clock, ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};

#[test]
fn a_failed_write_poisons_the_log_and_takes_the_directory_offline() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    let append = || log.append_as_leader(batch(2), EPOCH, AppendOrigin::Client);
    append().unwrap();
    let offline = directory.watch_offline();
    world.disk.fail(Operation::Write, 1);
    assert_eq!(append().unwrap_err().error_code(), ErrorCode::KafkaStorageError);
    assert!(log.is_poisoned() && directory.is_offline());
    assert!(offline.borrow().is_some(), "whoever watches is told");
    assert_eq!(append().unwrap_err().error_code(), ErrorCode::KafkaStorageError);
    assert!(matches!(log.flush_blocking(), Err(StorageError::Poisoned(_))));
    assert_eq!(offsets(&read_all(&log, 1)), [0, 1], "what was there can still be read");

    let directory = world.kill().open();
    let log = directory.log(&orders()).unwrap();
    assert_eq!(log.log_end_offset(), Offset(2));
    assert!(log.recovery().truncated.is_some(), "half a batch was written");
}

#[test]
fn a_failed_sync_is_never_taken_for_a_success() {
    for fail in 0..3 {
        let world = World::new();
        let (directory, log) = one_log(&world);
        directory.checkpoint_blocking().unwrap();
        log.append_as_leader(batch(2), EPOCH, AppendOrigin::Client).unwrap();
        match fail {
            0 => world.disk.fail(Operation::Sync, 1),
            1 => world.catalog.fail_apply(1),
            _ => world.catalog.fail_flush(1),
        }
        directory.checkpoint_blocking().unwrap_err();
        assert!(directory.is_offline(), "case {fail}");
        assert_eq!(log.recovery_point(), Offset(0), "case {fail}");
        assert!(directory.checkpoint_blocking().is_err(), "case {fail}: not tried again");
    }
}

/// A follower repeats these until they succeed. After a failed sync they never would, or would prove nothing.
#[test]
fn any_failed_sync_of_a_segment_or_its_folder_takes_directory_offline() {
    type Work = fn(&Log) -> Result<(), TruncateError>;
    const THEIRS: RemovedTombstones =
        RemovedTombstones { end: Offset(1_000), id: 7, lost_end: Offset::ZERO, is_mixed: false };
    let works: [(&str, Work); 7] = [
        ("set aside", |log| Ok(log.set_aside_from_blocking(Offset(40))?)),
        ("copy again", |log| log.prepare_to_copy_blocking(THEIRS, Offset::ZERO)),
        ("truncate", |log| log.truncate_to_blocking(Offset(40)).map(drop)),
        ("begin anew", |log| log.truncate_fully_and_start_at_blocking(Offset(200))),
        ("become a stand-in", |log| Ok(log.set_stand_in_blocking(true)?)),
        ("be no stand-in", |log| Ok(log.set_stand_in_blocking(false)?)),
        ("forgo salvage", |log| Ok(log.retire_all()?)),
    ];
    let mut unnoticed = Vec::new();
    for (name, work) in works {
        for nth in 1.. {
            let world = World::new();
            let (directory, log) = one_log(&world);
            log.set_config(small_segments());
            for _ in 0..30 {
                log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
            }
            world.disk.fail(Operation::Sync, nth);
            let done = work(&log);
            if world.disk.fails_later(Operation::Sync) {
                assert!(nth > 1 && done.is_ok(), "{name}, sync {nth}: {done:?}");
                break;
            }
            let error = done.expect_err(name).to_string();
            if error.contains(".damaged") {
                // Only the copy is in doubt, and it is made again.
                work(&log).unwrap();
            } else if !directory.is_offline() {
                unnoticed.push(format!("{name}: {error}"));
            }
        }
    }
    assert_eq!(unnoticed, [""; 0]);
}

/// Otherwise the replica that was to be created there would never be, and nobody would know.
#[test]
fn disk_failure_in_creating_or_setting_aside_logs_takes_directory_offline() {
    for nth in 1.. {
        let world = World::new();
        let (directory, _) = one_log(&world);
        let operations = world.disk.operations();
        world.disk.fail(Operation::Any, nth);
        let aside = directory.mark_stray_blocking(&orders(), None);
        let made = directory.create(&orders(), TopicId(Uuid::from_u128(8)), TopicConfig::default());
        if world.disk.operations() - operations < nth {
            assert!(nth > 3 && aside.is_ok() && made.is_ok(), "operation {nth} did not fail");
            break;
        }
        let is_refused = aside.is_err() || made.is_err();
        assert_eq!(directory.is_offline(), is_refused, "operation {nth}: {aside:?}, {made:?}");
    }
}

#[test]
fn a_full_disk_refuses_writes_serves_reads_and_recovers() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    let append = || log.append_as_leader(batch(10), EPOCH, AppendOrigin::Client);
    append().unwrap();
    directory.checkpoint_blocking().unwrap();
    world.disk.set_capacity(Some(8_000));
    let mut appended = 1;
    let refused = loop {
        match append() {
            Ok(_) => appended += 1,
            Err(error) => break error,
        }
        assert!(appended < 100, "the disk never fills");
    };
    assert_eq!(refused.error_code(), ErrorCode::KafkaStorageError);
    assert!(!log.is_poisoned() && !directory.is_offline());
    assert_eq!(read_all(&log, 1).len(), appended * 10);
    directory.checkpoint_blocking().unwrap();
    assert!(append().is_err(), "what is left is the catalog's");

    world.disk.set_capacity(None);
    directory.checkpoint_blocking().unwrap();
    append().unwrap();
    assert_eq!(read_all(&log, 1).len(), appended * 10 + 10);
}

/// Work that makes room, or needs next to none, is not refused.
#[test]
fn full_disk_allows_deletion_new_leader_epochs_and_metadata_appends() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    let append = |log: &Log| log.append_as_leader(batch(10), EPOCH, AppendOrigin::Client);
    (0..20).for_each(|_| _ = append(&log).unwrap());
    let other = world.disk.open(Path::new("/data/other"), OpenMode::Create).unwrap();
    other.set_len(1_000_000).unwrap();
    let metadata = TopicPartition::new("metadata", 0);
    let config = TopicConfig { uses_reserve: true, ..TopicConfig::default() };
    let metadata = directory.create(&metadata, TopicId(Uuid::from_u128(9)), config).unwrap();
    directory.checkpoint_blocking().unwrap();
    // So much of the disk is reserved that nothing is left for records.
    let used = u64::MAX - world.disk.space(Path::new("/")).unwrap().available_bytes;
    world.disk.set_capacity(Some(used + used / 60));
    directory.checkpoint_blocking().unwrap();
    assert_eq!(append(&log).unwrap_err().error_code(), ErrorCode::KafkaStorageError);

    append(&metadata).unwrap();
    log.assign_epoch_blocking(LeaderEpoch(EPOCH.0 + 1)).unwrap();
    log.truncate_to_blocking(Offset(190)).unwrap();
    log.set_high_watermark(Offset(190));
    log.advance_log_start_blocking(Offset(15)).unwrap();
    log.delete_old_segments_blocking(world.clock.wall()).unwrap();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(15), Offset(190)));
}

#[test]
fn full_disk_gets_the_space_of_an_active_segment_whose_records_are_deleted() {
    for is_deleted_before in [false, true] {
        let world = World::new();
        let (directory, log) = one_log(&world);
        log.append_as_leader(batch(10), EPOCH, AppendOrigin::Client).unwrap();
        log.set_high_watermark(Offset(10));
        if is_deleted_before {
            log.advance_log_start_blocking(Offset(10)).unwrap();
        }
        let used = u64::MAX - world.disk.space(Path::new("/")).unwrap().available_bytes;
        world.disk.set_capacity(Some(used));
        directory.check_room().unwrap();
        if is_deleted_before {
            log.delete_old_segments_blocking(world.clock.wall()).unwrap();
        } else {
            log.advance_log_start_blocking(Offset(10)).unwrap();
        }
        assert_eq!((log.size_bytes(), log.log_end_offset()), (0, Offset(10)));
    }
}

#[test]
fn retention_deletes_sealed_segments_although_no_new_one_can_be_created() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.set_config(TopicConfig { retention_bytes: Some(0), ..small_segments() });
    for _ in 0..20 {
        log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    }
    log.set_high_watermark(Offset(60));
    directory.checkpoint_blocking().unwrap();
    world.disk.fail(Operation::Grow, 1);
    assert!(log.delete_old_segments_blocking(world.clock.wall()).unwrap() > 0);
    assert_eq!(log.segment_count(), 1);
}

#[test]
fn log_that_frees_space_is_created_and_written_on_a_full_disk_but_leaves_the_last_room() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    let other = world.disk.open(Path::new("/data/other"), OpenMode::Create).unwrap();
    other.set_len(1_000_000).unwrap();
    let available = || world.disk.space(Path::new("/")).unwrap().available_bytes;
    let used = u64::MAX - available();
    world.disk.set_capacity(Some(used + used / 60));
    directory.check_room().unwrap();

    let config = TopicConfig {
        frees_space: true,
        preallocate: true,
        segment_bytes: 5_000,
        ..TopicConfig::default()
    };
    let name = TopicPartition::new("objects", 0);
    let objects = directory.create(&name, TopicId(Uuid::from_u128(9)), config).unwrap();
    assert_eq!(world.disk.allocated_bytes(objects.active().path()), 0);
    assert!(log.lacks_room() && !objects.lacks_room());
    assert!(objects.check_writable().is_err(), "compaction would take all the room");
    let append = |_: &i32| objects.append_as_leader(batch(1), EPOCH, AppendOrigin::Client).is_ok();
    assert!((0..1_000).take_while(append).count() > 50);
    assert!(objects.lacks_room() && directory.is_room_critical());
    assert!(available() > 2_000, "{} bytes are left for the metadata", available());
}

#[test]
fn rule_reigns_an_epoch_without_records_survives_a_crash() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
    log.flush_blocking().unwrap();
    log.assign_epoch_blocking(LeaderEpoch(4)).unwrap();
    let directory = world.crash(9).open();
    let log = directory.log(&orders()).unwrap();
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(4)));
    assert_eq!(log.end_offset_for_epoch(LeaderEpoch(2)).end_offset, Offset(3));
}

#[test]
fn hundreds_of_epochs_and_the_last_ones_fingerprints_survive_a_crash() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    for epoch in (0..512).map(LeaderEpoch) {
        log.assign_epoch_blocking(epoch).unwrap();
        log.append_as_leader(batch(1), epoch, AppendOrigin::Client).unwrap();
    }
    directory.checkpoint_blocking().unwrap();
    let fingerprints = |log: &crate::Log| -> Vec<_> {
        (0..512).filter_map(|epoch| log.fingerprint_of(LeaderEpoch(epoch))).collect()
    };
    let (epochs, before) = (log.epochs(), fingerprints(&log));
    assert_eq!((before.len(), before[0].epoch), (128, LeaderEpoch(384)));
    assert!(before.iter().all(|it| it.is_first && it.checksum.is_some()));
    let directory = world.crash(9).open();
    let log = directory.log(&orders()).unwrap();
    assert_eq!((log.epochs(), fingerprints(&log)), (epochs, before));
}

#[test]
fn a_log_that_was_deleted_stays_deleted() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    directory.checkpoint_blocking().unwrap();
    assert!(directory.delete_blocking(&orders()).unwrap());
    assert!(!directory.delete_blocking(&orders()).unwrap());
    assert!(log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).is_err());
    let fresh =
        directory.create(&orders(), TOPIC_ID, ottla_topic_config::TopicConfig::default()).unwrap();
    assert_eq!(fresh.log_end_offset(), Offset(0));
    let directory = world.crash(3).open();
    let log = directory.log(&orders()).unwrap();
    assert_eq!((log.log_end_offset(), log.recovery_point()), (Offset(0), Offset(0)));
    assert!(directory.mark_stray_blocking(&orders(), None).unwrap());
    assert_eq!(directory.strays().unwrap().len(), 1);
    assert!(directory.logs().is_empty());
}

/// After a failed sync the pages count as clean: the next process reads them, but its syncs do not
/// write them.
#[test]
fn records_of_a_failed_sync_are_durable_once_the_next_process_has_synced() {
    for (case, half_a_batch) in [("whole batches", false), ("the last one is cut off", true)] {
        for seed in 0..4 {
            let world = World::new();
            let (directory, log) = one_log(&world);
            log.set_config(small_segments());
            let append = || log.append_as_leader(batch(5), EPOCH, AppendOrigin::Client);
            append().unwrap();
            directory.checkpoint_blocking().unwrap();
            for _ in 0..12 {
                append().unwrap();
            }
            if half_a_batch {
                let half = &batch_at(log.log_end_offset(), EPOCH, 5)[..100];
                log.active().write(&[IoSlice::new(half)]).unwrap();
            }
            for segment in log.segments.load().iter() {
                world.disk.fail(Operation::Sync, 1);
                segment.sync().unwrap_err();
            }

            let world = world.kill();
            let log = world.open().log(&orders()).unwrap();
            assert_eq!(log.log_end_offset(), Offset(65), "{case}");
            assert_eq!(log.recovery().truncated.is_some(), half_a_batch);
            log.flush_blocking().unwrap();
            let log = world.crash(seed).open().log(&orders()).unwrap();
            assert_eq!(read_all(&log, 1000).len(), 65, "{case}, seed {seed}");
        }
    }
}

/// Only data that the catalog does not know is rewritten, and only where that may be needed.
#[test]
fn recovery_rewrites_only_bytes_that_may_be_in_the_page_cache_alone() {
    type Next = fn(&World) -> World;
    let nexts: [(&str, bool, Next, u64); 4] = [
        ("killed", false, World::kill, 1),
        (
            "killed, boot unknown",
            false,
            |world| World { boot_id: String::new(), ..world.kill() },
            1,
        ),
        ("another boot", false, |world| World { boot_id: "boot-2".to_owned(), ..world.kill() }, 0),
        ("closed", true, World::kill, 0),
    ];
    for (case, closes, next, expected) in nexts {
        let world = World::new();
        let (directory, log) = one_log(&world);
        let append = || log.append_as_leader(batch(5), EPOCH, AppendOrigin::Client).unwrap();
        append();
        directory.checkpoint_blocking().unwrap();
        (0..3).for_each(|_| _ = append());
        if closes {
            directory.close_blocking().unwrap();
        }
        let world = next(&world);
        let before = world.disk.count(Operation::Write);
        let log = world.open().log(&orders()).unwrap();
        assert_eq!(log.log_end_offset(), Offset(20), "{case}");
        // The marker of the run takes one write.
        let writes = world.disk.count(Operation::Write) - before - 1;
        assert_eq!(writes, expected, "{case}");
    }
}
