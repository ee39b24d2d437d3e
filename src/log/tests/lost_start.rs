//! Where a log starts after the loss of its catalog.

use std::sync::Arc;

use super::tiering::reopen;
use super::world::*;
use crate::trim::start_file::START_FILE;
use crate::{AppendOrigin, Log, LogDirectory};
use ottla_storage::{Disk, MemoryCatalog, Operation};
use ottla_types::{LeaderEpoch, Offset};

/// A log of five segments, after retention has removed one.
fn retained(world: &World) -> (Arc<LogDirectory>, Arc<Log>) {
    let (directory, log) = one_log(world);
    log.set_config(small_segments());
    while log.segment_count() < 6 {
        log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
    }
    directory.checkpoint_blocking().unwrap();
    assert!(delete_first_segment(&log));
    (directory, log)
}

fn delete_first_segment(log: &Log) -> bool {
    log.advance_log_start_blocking(log.sealed_segments()[0].next_offset()).is_ok()
}

fn rebuilt(world: &World) -> Arc<Log> {
    reopen(world, true).1
}

#[test]
fn missing_first_segment_is_noticed_also_in_a_log_that_an_older_release_wrote() {
    for is_upgraded in [false, true] {
        let world = World::new();
        let (_directory, log) = retained(&world);
        let after = world.kill();
        if is_upgraded {
            after.disk.remove_file(&log.path().join(START_FILE)).unwrap();
            after.open().close_blocking().unwrap();
        }
        after.disk.remove_file(log.sealed_segments()[0].path()).unwrap();
        let (found, start) = (rebuilt(&after.kill()), log.log_start_offset());
        assert_eq!((found.log_start_offset(), found.log_end_offset()), (start, start));
        assert_eq!(found.remains().map(|it| it.end()), Some(log.log_end_offset()));
    }
}

#[test]
fn log_with_only_a_damaged_first_segment_offers_nothing() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
    directory.checkpoint_blocking().unwrap();
    let after = world.kill();
    after.disk.write_atomic(log.active().path(), b"rot").unwrap();
    assert_eq!(reopen(&after, false).1.remains().map(|it| it.end()), Some(Offset::ZERO));
}

#[test]
fn corrupt_start_file_is_no_evidence_of_retention() {
    let world = World::new();
    let (_directory, log) = retained(&world);
    world.disk.write_atomic(&log.path().join(START_FILE), b"rot").unwrap();
    let found = rebuilt(&world.kill());
    assert_eq!(found.local_log_start_offset(), Offset::ZERO);
    assert_eq!(found.remains().map(|it| it.end()), Some(log.log_end_offset()));
}

#[test]
fn retention_check_writes_a_missing_start_file() {
    let world = World::new();
    let (_directory, log) = retained(&world);
    let path = log.path().join(START_FILE);
    let content = world.disk.read(&path).unwrap();
    world.disk.remove_file(&path).unwrap();
    assert_eq!(log.delete_old_segments_blocking(START).unwrap(), 0);
    assert_eq!(world.disk.read(&path).unwrap(), content);
}

#[test]
fn start_file_that_cannot_be_restored_leaves_the_directory_online() {
    let world = World::new();
    let (directory, log) = retained(&world);
    world.disk.remove_dir_all(log.path()).unwrap();
    assert_eq!(log.delete_old_segments_blocking(START).unwrap(), 0);
    assert!(!directory.is_offline());
}

/// Nobody waits for that file, but the sync of its folder was also for the names of new segments.
#[test]
fn failed_sync_of_the_folder_for_a_restored_start_file_is_not_forgotten() {
    for is_flushed in [true, false] {
        let before = World::new();
        retained(&before).0.close_blocking().unwrap();
        let world = before.kill();
        let directory = super::few_files::open(&world);
        let log = directory.log(&orders()).unwrap();
        log.set_config(small_segments());
        world.disk.remove_file(&log.path().join(START_FILE)).unwrap();
        directory.checkpoint_blocking().unwrap();
        // The first sync is the file's.
        world.disk.fail(Operation::Sync, 2);
        assert_eq!(log.delete_old_segments_blocking(START).unwrap(), 0);
        assert!(!world.disk.fails_later(Operation::Sync));

        if is_flushed {
            for _ in 0..30 {
                log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
            }
            log.flush_blocking().expect_err("a power loss could take the new segments");
        } else {
            directory.checkpoint_blocking().unwrap_err();
        }
        assert!(directory.is_offline());
    }
}

#[test]
fn segment_that_was_put_back_stays() {
    let world = World::new();
    let (_directory, log) = retained(&world);
    let (start, path) = (log.log_start_offset(), log.sealed_segments()[0].path().to_owned());
    let saved = world.disk.read(&path).unwrap();
    assert!(delete_first_segment(&log));
    let after = world.kill();
    after.disk.write_atomic(&path, &saved).unwrap();
    let found = rebuilt(&after);
    assert_eq!((found.log_start_offset(), found.log_end_offset()), (start, log.log_end_offset()));
}

#[test]
fn interrupted_move_of_the_start_does_not_pass_for_a_loss() {
    let changes: [fn(&Log) -> bool; 3] = [
        delete_first_segment,
        |log| log.truncate_fully_and_start_at_blocking(Offset(1)).is_ok(),
        |log| log.truncate_fully_and_start_at_blocking(Offset(9_000)).is_ok(),
    ];
    for (index, change) in changes.into_iter().enumerate() {
        for nth in 1.. {
            let mut world = World::new();
            world.catalog = Arc::new(MemoryCatalog::new().on(&world.disk));
            let (_directory, log) = retained(&world);
            world.disk.fail_from(nth);
            let is_done = change(&log);
            let found = rebuilt(&world.kill());
            assert_eq!(found.recovery().truncated, None, "change {index}, call {nth}");
            if is_done {
                assert_eq!(found.log_start_offset(), log.log_start_offset());
                break;
            }
        }
    }
}
