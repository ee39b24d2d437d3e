//! Logs whose folders are gone, and the logs that take their places.

use std::path::Path;
use std::sync::Arc;

use super::world::{EPOCH, START, TOPIC_ID, World, batch_at, orders, read_all, small_segments};
use crate::{CreateError, Log, LogDirectory, NewLog};
use ottla_storage::{Disk, Operation};
use ottla_types::Offset;

const FOLDER: &str = "/data/orders-0";
const ELSEWHERE: &str = "/data/elsewhere";

fn append(log: &Log, batches: usize) {
    for _ in 0..batches {
        log.append_as_follower(batch_at(log.log_end_offset(), EPOCH, 10), EPOCH).unwrap();
    }
}

/// A stopped machine whose log had the offsets from `start` to 100. Its folder is moved away.
fn without_folder(start: i64) -> World {
    let world = World::new();
    let directory = world.open();
    let log = directory.create(&orders(), TOPIC_ID, small_segments()).unwrap();
    append(&log, 10);
    log.set_high_watermark(Offset(100));
    log.advance_log_start_blocking(Offset(start)).unwrap();
    log.delete_old_segments_blocking(START).unwrap();
    directory.close_blocking().unwrap();
    let world = world.kill();
    world.disk.rename(Path::new(FOLDER), Path::new(ELSEWHERE)).unwrap();
    world.disk.sync_dir(Path::new("/data")).unwrap();
    world
}

fn stand_in(directory: &LogDirectory) -> Result<Arc<Log>, CreateError> {
    let new = NewLog {
        topic_partition: orders(),
        topic_id: TOPIC_ID,
        config: small_segments(),
        older_producers: None,
        owner: None,
        is_stand_in: true,
    };
    directory.create_all(vec![new]).remove(0)
}

#[test]
fn rule_eligible_missing_folder_is_known_after_a_crash_at_any_step() {
    for (nth, is_killed) in (1..100).flat_map(|nth| [(nth, true), (nth, false)]) {
        let world = without_folder(0);
        let directory = world.open();
        world.disk.fail(Operation::Any, nth);
        let is_made = stand_in(&directory).is_ok();
        let is_last = world.disk.fails_later(Operation::Any) && !is_killed;
        let after = if is_killed { world.kill() } else { world.crash(nth) };
        let reopened = after.open();
        let is_known = match reopened.log(&orders()) {
            Some(log) => log.is_stand_in() && !reopened.misses(&orders(), TOPIC_ID),
            None => !is_made && reopened.misses(&orders(), TOPIC_ID),
        };
        assert!(is_known, "operation {nth} failed, killed: {is_killed}");
        if is_last {
            return;
        }
    }
    panic!("a stand-in takes more than 100 operations");
}

#[test]
fn rule_eligible_stand_in_stays_one_while_it_is_refilled() {
    let world = without_folder(0);
    let directory = world.open();
    append(&stand_in(&directory).unwrap(), 2);
    directory.checkpoint_blocking().unwrap();
    let world = world.crash(1);
    let directory = world.open();
    let log = directory.log(&orders()).unwrap();
    assert_eq!((log.is_stand_in(), log.log_end_offset()), (true, Offset(20)));
    log.set_stand_in_blocking(false).unwrap();
    assert!(!world.crash(2).open().log(&orders()).unwrap().is_stand_in());
}

#[test]
fn folder_that_is_put_back_is_no_stand_in_and_has_its_records() {
    for start in [0, 50] {
        let world = without_folder(start);
        let directory = world.open();
        stand_in(&directory).unwrap();
        directory.close_blocking().unwrap();
        let world = world.kill();
        world.disk.remove_dir_all(Path::new(FOLDER)).unwrap();
        world.disk.rename(Path::new(ELSEWHERE), Path::new(FOLDER)).unwrap();
        let directory = world.open();
        let log = directory.log(&orders()).unwrap();
        assert_eq!((log.is_stand_in(), log.log_end_offset()), (false, Offset(100)), "from {start}");
        assert!(read_all(&log, 1_000).len() >= 50, "from {start}");
    }
}

#[test]
fn missing_log_is_compared_with_other_copies_until_it_is_forgotten() {
    let world = without_folder(0);
    let directory = world.open();
    let elsewhere = World::new().open();
    let copy = elsewhere.create(&orders(), TOPIC_ID, small_segments()).unwrap();
    append(&copy, 9);
    assert!(directory.misses_more_than(&copy));
    append(&copy, 1);
    assert!(!directory.misses_more_than(&copy));
    directory.forget_missing_blocking(&orders()).unwrap();
    assert!(world.crash(1).open().missing_logs().is_empty());
}
