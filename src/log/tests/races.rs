//! What other threads see and do while a change waits for the disk. The simulation runs each change in one piece, so only
//! these tests reach those moments.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::compacting::{LIMITS, compacted, compacted_log, content, pass, write};
use super::replacing::{many_segments, replace};
use super::world::*;
use crate::{AppendOrigin, CleanError, Cleaning, Finding, Log, ReadError, ReadMode};
use ottla_storage::{MemoryCatalog, Operation};
use ottla_topic_config::TopicConfig;
use ottla_types::{Clock, LeaderEpoch, Offset};

fn slow_catalog() -> World {
    let mut world = World::new();
    world.catalog = Arc::new(MemoryCatalog::new().on(&world.disk));
    world
}

/// All that a reader is told about the batch at `offset`: its bytes, the aborted transactions in it, and whether it is
/// stable. None if the reader is told that it is gone.
fn response_for(log: &Log, offset: Offset) -> Option<impl PartialEq + std::fmt::Debug + use<>> {
    let is_stable = offset < log.last_stable_offset();
    let read = log.read_in(ReadMode::Cached, offset, offset.plus(1), 1, true).ok()?;
    let aborted = aborted_between(log, offset, offset.plus(1));
    (!read.records.is_empty()).then_some((read.records, aborted, is_stable))
}

#[test]
fn records_keep_their_transactions_until_they_are_gone() {
    type Change = fn(&Log);
    let changes: [(&str, Change); 4] = [
        ("a later start", |log| log.advance_log_start_blocking(Offset(70)).unwrap()),
        ("a start at the end", |log| log.advance_log_start_blocking(Offset(100)).unwrap()),
        ("emptied", |log| log.truncate_fully_and_start_at_blocking(Offset(500)).unwrap()),
        ("emptied within", |log| log.truncate_fully_and_start_at_blocking(Offset(99)).unwrap()),
    ];
    for (case, change) in changes {
        let world = slow_catalog();
        let (_directory, log) = one_log(&world);
        log.set_config(small_segments());
        assert!(!write_transactions(&log, 100, 1).is_empty());
        assert!(log.last_stable_offset() < log.high_watermark());
        let before = Vec::from_iter((0..100).map(|it| response_for(&log, Offset(it)).unwrap()));
        let (reader, has_read) = (Arc::clone(&log), Arc::new(AtomicBool::new(false)));
        let noted = Arc::clone(&has_read);
        world.disk.on_device_wait(move |_, _| {
            for (offset, before) in (0..).zip(&before) {
                let Some(response) = response_for(&reader, Offset(offset)) else { continue };
                assert_eq!(&response, before, "{case}: offset {offset}");
                noted.store(true, Ordering::SeqCst);
            }
        });
        change(&log);
        assert!(has_read.load(Ordering::SeqCst), "{case}");
    }
}

/// Otherwise a follower with records of epoch 1 beyond offset 10 would be told that it has not diverged.
#[test]
fn rule_divergence_epochs_are_forgotten_only_when_readers_see_the_new_start() {
    let world = slow_catalog();
    let (_directory, log) = one_log(&world);
    for epoch in [1, 2, 2, 2] {
        log.append_as_leader(batch(10), LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
    }
    let leader = Arc::clone(&log);
    world.disk.on_device_wait(move |_, _| {
        let end = leader.end_offset_for_epoch(LeaderEpoch(1)).end_offset;
        assert_eq!(end, leader.log_start_offset().max(Offset(10)));
    });
    log.advance_log_start_blocking(Offset(30)).unwrap();
    assert_eq!(log.epoch_starts(), [(LeaderEpoch(2), Offset(30))]);
    assert_eq!(world.crash(1).open().log(&orders()).unwrap().epochs(), log.epochs());
}

#[test]
fn sync_after_a_failed_one_makes_nothing_durable() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    let (flusher, disk) = (Arc::clone(&log), Arc::clone(&world.disk));
    world.at_next_wait_for("log", move || {
        disk.fail(Operation::Sync, 1);
        flusher.flush_blocking().unwrap_err();
    });
    directory.checkpoint_blocking().unwrap_err();
    assert_eq!((log.flushed_offset(), log.recovery_point()), (Offset::ZERO, Offset::ZERO));
}

#[test]
fn truncation_changes_nothing_while_a_checkpoint_fills_its_batch() {
    let (_directory, log) = one_log(&World::new());
    for epoch in [1, 2] {
        log.append_as_leader(batch(10), LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
    }
    std::thread::scope(|scope| {
        let filled = log.shared.gate.lazily(|_| {
            scope.spawn(|| log.truncate_to_blocking(Offset(10)).unwrap());
            // Its chance to do wrong. A slow machine only makes the test weaker.
            std::thread::sleep(Duration::from_millis(100));
            assert_eq!(log.latest_epoch(), Some(LeaderEpoch(2)));
        });
        filled.unwrap();
    });
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(1)));
}

#[test]
fn compaction_that_is_switched_off_during_its_sync_removes_nothing() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    write(&world, &log, &[("a", Some("1")), ("a", Some("2"))]);
    settle(&directory, &log);
    let operator = Arc::clone(&log);
    world.at_next_wait_for("cleaned", move || {
        operator.set_config(TopicConfig { cleanup_compact: false, ..compacted() });
    });
    let passed = pass(&log, LIMITS, world.clock.wall(), u64::MAX);
    assert!(matches!(passed, Err(CleanError::Interrupted(_))), "{passed:?}");
    assert_eq!(content(&log), ["0:a=1", "1:a=2"]);
}

#[test]
fn pause_stops_compaction_until_it_is_dropped() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    write(&world, &log, &[("a", Some("1")), ("a", Some("2"))]);
    settle(&directory, &log);
    let now = world.clock.wall();
    let mut begun = Cleaning::begin(&log, LIMITS, now).unwrap();
    let pause = log.pause_compaction();
    assert!(matches!(begun.step(u64::MAX), Err(CleanError::Interrupted(_))));
    assert!(Cleaning::begin(&log, LIMITS, now).is_none() && !pause.was_rewritten());
    drop(pause);
    pass(&log, LIMITS, now, u64::MAX).unwrap();
    assert_eq!(content(&log), ["1:a=2"]);
}

/// A repair publishes its segment, and then clears the finding. A load would take an empty read for the log's end.
#[test]
fn gap_before_known_damage_does_not_read_as_the_end() {
    let (_directory, log) = many_segments(&World::new());
    let segment = replace(&log).unwrap().segment.base_offset();
    let (from, to, end) = (segment.plus(3), segment.plus(6), log.log_end_offset());
    let finding = Finding { segment, position: 0, end: 1, from, to, reason: "rot".to_owned() };
    log.note_damage(segment, &[finding]);
    let read = log.read(segment, end, 1_000, true);
    assert!(matches!(read, Err(ReadError::Damaged { .. })), "{read:?}");
}
