//! The number and the time of syncs, counted on the disk instead of timed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::world::*;
use crate::directory::Scope;
use crate::flush::timed::start_due;
use crate::{AppendOrigin, Log, LogDirectory, StorageError};
use ottla_storage::{DeviceWait, InlineOffload, ThreadOffload};
use ottla_topic_config::TopicConfig;
use ottla_types::testing::Polling;
use ottla_types::{Offset, TopicPartition};

/// Counts the syncs of segments, and can hold them up.
#[derive(Debug, Default)]
struct Syncs {
    begun: AtomicUsize,
    is_held: Mutex<bool>,
    released: Condvar,
}

impl Syncs {
    fn begun(&self) -> usize {
        self.begun.load(Ordering::SeqCst)
    }

    fn begin(&self) {
        self.begun.fetch_add(1, Ordering::SeqCst);
        let mut is_held = self.is_held.lock();
        while *is_held {
            self.released.wait(&mut is_held);
        }
    }

    fn hold(&self, is_held: bool) {
        *self.is_held.lock() = is_held;
        self.released.notify_all();
    }
}

#[test]
fn a_checkpoint_looks_only_at_logs_that_have_changed() {
    let world = World::new();
    let directory = world.open();
    let create = |index| {
        directory.create(&TopicPartition::new("t", index), TOPIC_ID, TopicConfig::default())
    };
    let logs: Vec<_> = (0..20).map(|index| create(index).unwrap()).collect();
    let waiting = || logs[0].shared.changed.lock().len();
    (0..2).for_each(|_| directory.checkpoint_blocking().unwrap());
    assert_eq!(waiting(), 0);
    (0..3).for_each(|_| append(&logs[7], 1));
    assert_eq!(waiting(), 1);
    (0..2).for_each(|_| directory.checkpoint_blocking().unwrap());
    assert_eq!((waiting(), logs[7].recovery_point()), (0, Offset(3)));
}

#[test]
fn regular_checkpoint_keeps_to_its_budget_and_a_close_syncs_the_rest() {
    let world = World::new();
    let (directory, _, syncs) = watched(&world, 0);
    directory.set_sync_budget(1);
    let create = |index| {
        directory.create(&TopicPartition::new("t", index), TOPIC_ID, TopicConfig::default())
    };
    let logs: Vec<_> = (0..20).map(|index| create(index).unwrap()).collect();
    logs.iter().for_each(|log| append(log, 1));
    let (last, before) = (&logs[19], syncs.begun());
    assert!(last.active().is_verified(0, 1));
    (0..3).for_each(|_| directory.checkpoint_within(Scope::Due).unwrap());
    assert_eq!((syncs.begun() - before, last.recovery_point()), (5, Offset::ZERO));
    assert!(!last.active().is_verified(0, 1), "it may come from the device by now");

    let interval = Duration::from_secs(2);
    for interval in [interval * 1_000, interval] {
        last.set_config(TopicConfig { flush_interval: Some(interval), ..TopicConfig::default() });
        append(last, 1);
    }
    world.clock.advance(interval);
    start_due(&last.shared, world.environment().clock.monotonic());
    assert_eq!(last.flushed_offset(), Offset(3), "flush.ms does not wait for the budget");
    directory.checkpoint_within(Scope::Due).unwrap();
    assert_eq!(last.recovery_point(), Offset(3));

    directory.close_blocking().unwrap();
    assert!(logs.iter().all(|log| log.recovery_point() == log.log_end_offset()));
}

/// Returns a world whose log has nine committed records, five of them synced, and its open directory.
fn with_unsynced_commits() -> (World, Arc<LogDirectory>) {
    let world = World::new();
    let (directory, log, _) = watched(&world, 0);
    directory.set_sync_budget(1);
    for end in 1..=9 {
        append(&log, 1);
        log.set_high_watermark(Offset(end));
        directory.checkpoint_within(Scope::Due).unwrap();
    }
    (world, directory)
}

#[test]
fn high_watermark_of_an_unsynced_log_outlasts_a_kill() {
    let (world, _directory) = with_unsynced_commits();
    let log = world.kill().open().log(&orders()).unwrap();
    assert_eq!((log.recovery_point(), log.high_watermark()), (Offset(5), Offset(9)));
}

#[test]
fn records_that_replace_those_of_a_power_loss_are_not_committed_after_a_kill() {
    let committed_after = |seed| {
        let (world, _directory) = with_unsynced_commits();
        let world = world.crash(seed);
        let directory = world.open();
        let log = directory.log(&orders()).unwrap();
        let committed = log.log_end_offset();
        append(&log, 4);
        let log = world.kill().open().log(&orders()).unwrap();
        assert_eq!(log.high_watermark(), committed, "seed {seed}");
        committed
    };
    assert!((0..20).map(committed_after).min() < Some(Offset(9)), "no power loss took a record");
}

/// Creates a log on a watched disk. With `threads`, blocking work runs beside the test.
fn watched(world: &World, threads: usize) -> (Arc<LogDirectory>, Arc<Log>, Arc<Syncs>) {
    let syncs = Arc::<Syncs>::default();
    let mut environment = world.environment();
    let watching = Arc::clone(&syncs);
    world.disk.on_device_wait(move |wait, path| {
        if wait == DeviceWait::Sync && path.extension().is_some_and(|ending| ending == "log") {
            watching.begin();
        }
    });
    environment.offload = match threads {
        0 => Arc::new(InlineOffload),
        threads => Arc::new(ThreadOffload::start("test", threads).unwrap()),
    };
    let directory = LogDirectory::open(World::options(), environment).unwrap();
    let log = directory.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    (directory, log, syncs)
}

fn append(log: &Log, count: usize) {
    log.append_as_leader(batch(count), EPOCH, AppendOrigin::Client).unwrap();
}

async fn until(what: &str, done: impl Fn() -> bool) {
    Polling::every_ms(1).within(Duration::from_secs(20)).eventually(what, done).await;
}

#[tokio::test]
async fn flushes_that_wait_during_a_sync_share_the_next_one() {
    const PRODUCERS: usize = 64;
    let world = World::new();
    let (_directory, log, syncs) = watched(&world, 2);
    syncs.hold(true);
    append(&log, 1);
    let first = tokio::spawn({
        let log = Arc::clone(&log);
        async move { log.flush().await.unwrap() }
    });
    until("the first sync", || syncs.begun() == 1).await;
    let mut waiting = Vec::new();
    for _ in 0..PRODUCERS {
        append(&log, 1);
        let log = Arc::clone(&log);
        waiting.push(tokio::spawn(async move { log.flush().await.unwrap() }));
    }
    tokio::task::yield_now().await;
    assert_eq!((syncs.begun(), log.flushed_offset()), (1, Offset(0)));
    syncs.hold(false);
    assert!(first.await.unwrap() >= Offset(1));
    for (index, flushed) in waiting.into_iter().enumerate() {
        assert!(flushed.await.unwrap() >= Offset(index as i64 + 2), "producer {index}");
    }
    // Callers that did not wait yet when the first sync ended may have had to share a third.
    assert!((2..=3).contains(&syncs.begun()), "{} syncs", syncs.begun());
}

#[test]
fn a_sync_begins_once_flush_messages_are_unsynced() {
    for (messages, appends, expected) in [(1, 5, 5), (3, 7, 2), (6, 5, 0), (6, 12, 2)] {
        let world = World::new();
        let (_directory, log, syncs) = watched(&world, 0);
        log.set_config(TopicConfig { flush_messages: Some(messages), ..TopicConfig::default() });
        for _ in 0..appends {
            append(&log, 1);
        }
        assert_eq!(syncs.begun(), expected, "{appends} appends, flush.messages={messages}");
        let synced = (appends / messages * messages) as i64;
        assert_eq!(log.flushed_offset(), Offset(synced), "flush.messages={messages}");
    }
    let world = World::new();
    let (_directory, log, syncs) = watched(&world, 0);
    log.set_config(TopicConfig { flush_messages: Some(4), ..TopicConfig::default() });
    append(&log, 9);
    assert_eq!(syncs.begun(), 1, "it is records that count, not batches");
    let followed = batch_at(Offset(9), EPOCH, 4);
    log.append_as_follower(followed, EPOCH).unwrap();
    assert_eq!((syncs.begun(), log.flushed_offset()), (2, Offset(13)), "on followers too");
}

#[tokio::test]
async fn an_append_does_not_wait_for_the_sync_that_it_begins() {
    let world = World::new();
    let (_directory, log, syncs) = watched(&world, 1);
    log.set_config(TopicConfig { flush_messages: Some(1), ..TopicConfig::default() });
    syncs.hold(true);
    for _ in 0..5 {
        append(&log, 1);
    }
    assert_eq!((log.log_end_offset(), log.flushed_offset()), (Offset(5), Offset(0)));
    syncs.hold(false);
    until("everything to be synced", || log.flushed_offset() == Offset(5)).await;
}

#[test]
fn flush_ms_bounds_how_long_a_record_stays_unsynced() {
    let world = World::new();
    let (_directory, log, syncs) = watched(&world, 0);
    let now = || world.environment().clock.monotonic();
    append(&log, 1);
    assert_eq!(start_due(&log.shared, now()), None, "the checkpoint's pace is enough");
    let interval = Duration::from_millis(100);
    log.set_config(TopicConfig { flush_interval: Some(interval), ..TopicConfig::default() });
    append(&log, 1);
    let due = start_due(&log.shared, now()).expect("a time to sync at");
    assert_eq!(due, now().plus(interval));
    world.clock.advance(Duration::from_millis(50));
    append(&log, 1);
    assert_eq!(start_due(&log.shared, now()), Some(due), "counted from the oldest record");
    assert_eq!(syncs.begun(), 0);
    world.clock.advance(Duration::from_millis(50));
    assert_eq!(start_due(&log.shared, now()), None);
    assert_eq!((syncs.begun(), log.flushed_offset()), (1, Offset(3)));
    append(&log, 1);
    assert_eq!(start_due(&log.shared, now()), Some(now().plus(interval)), "and anew");
}

#[tokio::test]
async fn flush_ms_is_kept_by_the_directorys_task() {
    let world = World::new();
    let (directory, log, _) = watched(&world, 1);
    let zero = Some(Duration::ZERO);
    log.set_config(TopicConfig { flush_interval: zero, ..TopicConfig::default() });
    directory.start_checkpoints();
    append(&log, 1);
    until("the sync", || log.flushed_offset() == Offset(1)).await;
    directory.close().await.unwrap();
}

/// Runs nothing, like an offload that is shutting down.
#[derive(Debug)]
struct Stopped;

impl ottla_storage::Offload for Stopped {
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        drop(job);
    }
}

#[tokio::test]
async fn flush_fails_if_its_job_cannot_be_run() {
    let world = World::new();
    let environment = crate::LogEnvironment { offload: Arc::new(Stopped), ..world.environment() };
    let directory = LogDirectory::open(World::options(), environment).unwrap();
    let log = directory.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    append(&log, 1);
    let flushed = tokio::time::timeout(Duration::from_secs(20), log.flush()).await;
    let refused = flushed.expect("waited 20 s for a refusal").unwrap_err();
    assert!(matches!(refused, StorageError::Offload(_)), "{refused}");
}

#[tokio::test]
async fn failed_sync_fails_all_waiting_flushes() {
    let world = World::new();
    let (directory, log, syncs) = watched(&world, 1);
    syncs.hold(true);
    append(&log, 1);
    let wait = || {
        let log = Arc::clone(&log);
        tokio::spawn(async move { log.flush().await })
    };
    let waiting = [wait(), wait(), wait()];
    until("the sync", || syncs.begun() == 1).await;
    world.disk.fail(ottla_storage::Operation::Sync, 1);
    syncs.hold(false);
    for flushed in waiting {
        assert!(matches!(flushed.await.unwrap(), Err(StorageError::Poisoned(_))));
    }
    assert!(directory.is_offline());
}
