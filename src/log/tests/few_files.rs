//! The process may open only few files, or none at the moment: that is not a failure of the disk.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::world::*;
use crate::{AppendOrigin, CreateError, LogDirectory, LogEnvironment, StorageError};
use ottla_storage::{BoundedDisk, MemoryCatalog};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, TopicPartition};

pub(super) fn open(world: &World) -> Arc<LogDirectory> {
    let disk = Arc::new(BoundedDisk::new(Arc::clone(&world.disk) as _, 3));
    let environment = LogEnvironment { disk, ..world.environment() };
    LogDirectory::open(World::options(), environment).unwrap()
}

#[test]
fn too_many_open_files_is_not_a_disk_failure() {
    for seed in 0..10 {
        let world = World::new();
        let directory = open(&world);
        let log = directory.create(&orders(), TOPIC_ID, small_segments()).unwrap();
        let append = || log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client);
        // The names of new segments are still to be synced, which needs a descriptor.
        for _ in 0..30 {
            append().unwrap();
        }
        world.disk.set_most_open_files(Some(0));
        let error = log.flush_blocking().unwrap_err();
        assert!(matches!(error, StorageError::TooManyOpenFiles(_)), "{error}");
        assert!(error.to_string().contains("ulimit -n"), "{error}");
        // The checkpoint may do what it can.
        let _ = directory.checkpoint_blocking();
        let other = TopicPartition::new("others", 0);
        let other_id = ottla_types::TopicId(uuid::Uuid::from_u128(8));
        let refused = directory.create(&other, other_id, TopicConfig::default()).unwrap_err();
        let is_short = matches!(refused, CreateError::Storage(StorageError::TooManyOpenFiles(_)));
        assert!(is_short, "{refused}");
        assert!(!directory.is_offline() && !log.is_poisoned(), "that passes");
        assert!(log.recovery_point() < log.log_end_offset(), "nothing is called durable");

        world.disk.set_most_open_files(None);
        append().unwrap();
        directory.create(&other, other_id, TopicConfig::default()).unwrap();
        directory.checkpoint_blocking().unwrap();
        let end = log.log_end_offset();
        assert_eq!(log.recovery_point(), end);
        let after = open(&world.crash(seed));
        assert_eq!(after.log(&orders()).unwrap().log_end_offset(), end, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn flush_waits_for_a_file_descriptor_without_spinning() {
    let world = World::new();
    let directory = open(&world);
    let log = directory.create(&orders(), TOPIC_ID, small_segments()).unwrap();
    for _ in 0..30 {
        log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
    }
    world.disk.set_most_open_files(Some(0));
    let mut flush = pin!(log.flush());
    // A paused clock advances only while nothing runs.
    assert!(tokio::time::timeout(Duration::from_secs(1), &mut flush).await.is_err());
    world.disk.set_most_open_files(None);
    assert_eq!(flush.await.unwrap(), log.log_end_offset());
}

#[test]
fn flush_does_not_rely_on_the_sync_of_an_unfinished_checkpoint() {
    for seed in 0..50 {
        let world = World::new();
        let (_directory, log) = one_log(&world);
        log.set_config(small_segments());
        for _ in 0..30 {
            log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
        }
        // A checkpoint has begun, but has not yet synced the names of the segments.
        let _begun = log.plan_sync();
        let flushed = log.flush_blocking().unwrap();
        let after = world.crash(seed).open();
        let end = after.log(&orders()).unwrap().log_end_offset();
        assert!(end >= flushed, "seed {seed}: {flushed} was on the device, the log ends at {end}");
    }
}

#[test]
fn shutdown_is_not_clean_if_a_log_got_no_file_descriptor_for_its_sync() {
    let mut world = World::new();
    world.catalog = Arc::new(MemoryCatalog::new().on(&world.disk));
    let (directory, log) = one_log(&world);
    // The first one also lists the directory, and would fail for that.
    directory.checkpoint_blocking().unwrap();
    log.set_config(small_segments());
    for _ in 0..30 {
        log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
    }
    world.disk.set_most_open_files(Some(0));
    let disk = Arc::clone(&world.disk);
    // The marker of a clean shutdown would get one.
    world.disk.on_device_wait(move |_, path| {
        if path.ends_with("catalog") {
            disk.set_most_open_files(None);
        }
    });
    let closed = directory.close_blocking();
    assert!(matches!(closed, Err(StorageError::TooManyOpenFiles(_))), "{closed:?}");
}
