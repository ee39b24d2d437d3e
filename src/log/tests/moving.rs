//! Moves a log to another data directory, and stops the machine at each step of that.

use std::sync::Arc;

use super::compacting::{LIMITS, append, compacted, content, keyed, pass, write};
use super::world::*;
use crate::{
    AppendOrigin, CleanError, Cleaning, CompactionBasis, CreateError, Log, LogDirectory,
    LogEnvironment, PromoteError, ReplaceError, ReplacementFile, Step, settle_moves,
};
use ottla_record::{BatchBuilder, EndTransactionMarker, batches};
use ottla_storage::{Disk, Operation};
use ottla_topic_config::TopicConfig;
use ottla_types::random::SeededRandom;
use ottla_types::{
    Clock, ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicId,
    TopicPartition,
};

/// Two disks of one machine, each with a data directory.
struct Machine {
    from: World,
    to: World,
}

/// Both directories, open.
struct Open {
    from: Arc<LogDirectory>,
    to: Arc<LogDirectory>,
}

impl Machine {
    fn new() -> Self {
        Self { from: World::new(), to: World::new() }
    }

    fn open_one(world: &World, seed: u64) -> Arc<LogDirectory> {
        let random = Arc::new(SeededRandom::new(seed));
        let environment = LogEnvironment { random, ..world.environment() };
        LogDirectory::open(World::options(), environment).unwrap()
    }

    fn open(&self) -> Open {
        let open = Open { from: Self::open_one(&self.from, 1), to: Self::open_one(&self.to, 2) };
        settle_moves(&[Arc::clone(&open.from), Arc::clone(&open.to)]).unwrap();
        open
    }

    fn stop(&self, power_fails: Option<u64>) -> Self {
        let stop = |world: &World| match power_fails {
            Some(seed) => world.crash(seed),
            None => world.kill(),
        };
        Self { from: stop(&self.from), to: stop(&self.to) }
    }
}

impl Open {
    /// Creates a log with three leader epochs and an idempotent producer, and makes all of it
    /// durable.
    fn with_log(self) -> (Self, Arc<Log>) {
        let log = self.from.create(&orders(), TOPIC_ID, small_segments()).unwrap();
        let append = |records, epoch| {
            log.append_as_leader(records, LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
        };
        for round in 0..10 {
            append(batch(5), 1);
            append(idempotent(7, 0, round * 2, 2), 1);
        }
        (20..30).for_each(|_| append(batch(5), 3));
        log.assign_epoch_blocking(LeaderEpoch(4)).unwrap();
        log.set_high_watermark(log.log_end_offset());
        log.flush_blocking().unwrap();
        (self, log)
    }

    fn future(&self, log: &Log) -> Arc<Log> {
        let config = TopicConfig::clone(&log.config());
        let start = log.log_start_offset();
        self.to.create_future_blocking(&orders(), TOPIC_ID, config, start).unwrap()
    }

    /// Does what a partition does while it holds its role.
    fn promote(&self, log: &Log, future: &Arc<Log>) -> Result<Arc<Log>, PromoteError> {
        let before = |error| PromoteError::Before(error);
        future.flush_blocking().map_err(|error| before(error.into()))?;
        log.set_moving_to(Some(self.to.directory_id())).map_err(|error| before(error.into()))?;
        let turn = self.to.checkpoint_turn();
        self.to.promote_future(&turn, future, log)
    }

    /// Returns the only log that there is.
    fn only_log(&self) -> Arc<Log> {
        let mut logs = self.from.logs();
        logs.extend(self.to.logs());
        assert_eq!(logs.len(), 1, "one log, and never both");
        logs.remove(0)
    }
}

/// Everything by which two logs are compared.
fn all_of(log: &Log) -> impl PartialEq + std::fmt::Debug + use<> {
    let ends = (log.log_start_offset(), log.high_watermark(), log.log_end_offset());
    let aborted = aborted_between(log, Offset::ZERO, Offset(i64::MAX));
    (ends, log.epochs(), log.producer_states(), aborted, offsets(&read_all(log, 1_000)))
}

#[test]
fn log_moves_to_another_directory_with_all_its_state() {
    let machine = Machine::new();
    let (open, log) = machine.open().with_log();
    let future = open.future(&log);
    assert_eq!(future.path().extension().unwrap().len(), 32 + "-future".len());
    while future.copy_from(&log, 1_000).unwrap() > 0 {}
    let moved = open.promote(&log, &future).unwrap();
    assert_eq!(all_of(&moved), all_of(&log));
    assert_eq!(moved.delays_end(), moved.log_end_offset(), "its records were not validated there");
    assert_eq!(moved.path().file_name(), log.path().file_name());
    assert!(log.append_as_leader(batch(1), LeaderEpoch(4), AppendOrigin::Client).is_err());
    assert_eq!((open.to.futures().len(), open.to.logs().len()), (0, 1));
    open.from.delete_blocking(&orders()).unwrap();
    moved.append_as_leader(batch(1), LeaderEpoch(4), AppendOrigin::Client).unwrap();
    moved.flush_blocking().unwrap();
    moved.set_high_watermark(moved.log_end_offset());
    open.to.checkpoint_blocking().unwrap();
    let expected = all_of(&moved);
    let again = machine.stop(Some(3)).open();
    assert_eq!(all_of(&again.only_log()), expected);
}

#[test]
fn future_log_follows_truncation_of_its_source() {
    let (open, log) = Machine::new().open().with_log();
    let future = open.future(&log);
    let copy = || while future.copy_from(&log, 1_000).unwrap() > 0 {};
    copy();
    for (cut, epoch) in [(100, 6), (65, 8), (3, 9)] {
        log.truncate_to_blocking(Offset(cut)).unwrap();
        let append = |count| {
            log.append_as_leader(batch(count), LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
        };
        (0..4).for_each(|_| append(3));
        copy();
        assert_eq!(offsets(&read_all(&future, 1)), offsets(&read_all(&log, 1)), "cut at {cut}");
        let with_records = |log: &Log| {
            log.epochs().into_iter().filter(|it| it.start_offset < log.log_end_offset()).collect()
        };
        let (ours, theirs): (Vec<_>, Vec<_>) = (with_records(&future), with_records(&log));
        assert_eq!(ours, theirs, "cut at {cut}");
    }
    log.truncate_fully_and_start_at_blocking(Offset(500)).unwrap();
    log.append_as_leader(batch(2), LeaderEpoch(12), AppendOrigin::Client).unwrap();
    copy();
    assert_eq!(future.log_start_offset(), Offset(500));
    assert_eq!(offsets(&read_all(&future, 1)), [500, 501]);
}

#[test]
fn future_log_notices_a_truncation_during_its_read() {
    let machine = Machine::new();
    let open = machine.open();
    let log = open.from.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    let append = |log: &Log, epoch| {
        for _ in 0..3 {
            log.append_as_leader(batch(5), LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
        }
    };
    append(&log, 1);
    let future = open.future(&log);
    (0..2).for_each(|_| _ = future.copy_from(&log, 1).unwrap());
    log.flush_blocking().unwrap();
    machine.from.disk.forget_cached();
    let follower = Arc::clone(&log);
    machine.from.at_next_wait_for("log", move || {
        follower.truncate_to_blocking(Offset(5)).unwrap();
        append(&follower, 2);
    });
    while future.copy_from(&log, 1).unwrap() > 0 {}
    assert_eq!(future.epoch_starts(), [(LeaderEpoch(1), Offset(0)), (LeaderEpoch(2), Offset(5))]);
}

#[test]
fn move_of_an_unchanged_compacted_log_goes_on_after_a_restart() {
    let machine = Machine::new();
    let (open, log) = machine.open().with_log();
    let future = open.future(&log);
    (0..15).for_each(|_| _ = future.copy_from(&log, 1).unwrap());
    log.advance_log_start_blocking(Offset(30)).unwrap();
    let open = machine.stop(None).open();
    let log = open.only_log();
    log.set_config(compacted());
    let resumed = open.future(&log);
    resumed.copy_from(&log, 1).unwrap();
    assert!(resumed.log_end_offset() > future.log_end_offset());
}

/// The cleaner runs while the target directory is offline. A repair has the same effect.
#[test]
fn key_whose_tombstone_goes_during_a_move_stays_deleted() {
    for restarts in [false, true] {
        let machine = Machine::new();
        let mut open = machine.open();
        let log = open.from.create(&orders(), TOPIC_ID, compacted()).unwrap();
        write(&machine.from, &log, &[("a", Some("1")), ("a", None)]);
        open.future(&log).copy_from(&log, 1).unwrap();
        open.to.checkpoint_blocking().unwrap();
        log.is_copied_no_more();
        for hours in 0..2 {
            write(&machine.from, &log, &[("b", Some("2"))]);
            settle(&open.from, &log);
            pass(&log, LIMITS, TimestampMs(START.0 + hours * 3_600_000), 1_000).unwrap();
        }
        if restarts {
            open = machine.stop(None).open();
        }
        let log = open.only_log();
        let future = open.future(&log);
        let early = open.promote(&log, &future);
        assert!(matches!(early, Err(PromoteError::Before(_))), "restarts: {restarts}");
        future.copy_from(&log, 1).unwrap();
        assert_eq!(content(&open.promote(&log, &future).unwrap()), ["3:b=2"]);
    }
}

/// The source copies its leader again between two steps of the move (rule `cuts`).
#[test]
fn value_that_its_source_gets_back_during_a_move_is_moved_too() {
    let machine = Machine::new();
    let open = machine.open();
    let log = open.from.create(&orders(), TOPIC_ID, compacted()).unwrap();
    let surviving = [("b", Some("1")), ("a", Some("1")), ("c", Some("1"))];
    write(&machine.from, &log, &surviving);
    write(&machine.from, &log, &[("a", Some("lost"))]);
    settle(&open.from, &log);
    pass(&log, LIMITS, START, 1_000).unwrap();
    let future = open.future(&log);
    (0..2).for_each(|_| _ = future.copy_from(&log, 1).unwrap());
    assert_eq!(content(&future), ["0:b=1", "2:c=1"]);

    log.truncate_fully_and_start_at_blocking(Offset::ZERO).unwrap();
    log.inherit_basis(CompactionBasis::default()).unwrap();
    write(&machine.from, &log, &surviving);
    assert!(matches!(open.promote(&log, &future), Err(PromoteError::Before(_))));
    future.copy_from(&log, 1).unwrap();
    assert_eq!(content(&open.promote(&log, &future).unwrap()), ["0:b=1", "1:a=1", "2:c=1"]);
}

/// Records that are deleted while the copy is being made, or is made in part, stay deleted after
/// the move, whether a request or retention deleted them.
#[test]
fn records_deleted_during_a_move_do_not_come_back() {
    for copied_bytes in [0, 2_000, 100_000] {
        for start in [Some(1), Some(43), Some(120), None] {
            let about = format!("{copied_bytes} bytes copied, then deleted before {start:?}");
            let machine = Machine::new();
            let (open, log) = machine.open().with_log();
            let future = open.future(&log);
            while future.log_end_offset() < log.log_end_offset()
                && future.size_bytes() < copied_bytes
            {
                future.copy_from(&log, 500).unwrap();
            }
            match start {
                Some(start) => log.advance_log_start_blocking(Offset(start)).unwrap(),
                None => {
                    let bytes = log.size_bytes() / 2;
                    log.set_config(TopicConfig {
                        retention_bytes: Some(bytes),
                        ..small_segments()
                    });
                    let now = machine.from.clock.wall();
                    assert!(log.delete_old_segments_blocking(now).unwrap() > 0, "{about}");
                }
            }
            let (start, end) = (log.log_start_offset(), log.log_end_offset());
            while future.copy_from(&log, 1_000).unwrap() > 0 {}
            let moved = open.promote(&log, &future).unwrap();
            assert_eq!(moved.log_start_offset(), start, "{about}");
            assert_eq!(all_of(&moved), all_of(&log), "{about}");
            open.from.delete_blocking(&orders()).unwrap();
            let moved = machine.stop(Some(3)).open().only_log();
            assert_eq!((moved.log_start_offset(), moved.log_end_offset()), (start, end), "{about}");
        }
    }
}

/// Appends a record in a transaction of the producer `id`.
fn transactional(log: &Log, id: i64, sequence: i32) {
    let builder = BatchBuilder::new(Offset::ZERO);
    let mut builder = builder.producer(ProducerId(id), ProducerEpoch(0), sequence).transactional();
    builder.push(START, Some(b"a"), Some(b"aborted"), &[]).unwrap();
    append(log, builder.build().unwrap(), in_transaction(log, id));
}

#[test]
fn first_write_of_a_transaction_that_was_verified_before_a_move_may_be_retried() {
    let machine = Machine::new();
    let (open, log) = machine.open().with_log();
    let verified_before = in_transaction(&log, 8);
    let moved = open.promote(&log, &open.future(&log)).unwrap();
    let verified_after = in_transaction(&moved, 8);
    let builder = BatchBuilder::new(Offset::ZERO).producer(ProducerId(8), ProducerEpoch(0), 0);
    let records = fill(builder.transactional(), 1);
    let write = |origin| moved.append_as_leader(records.clone(), LeaderEpoch(4), origin);
    assert_eq!(write(verified_before).unwrap_err().error_code(), ErrorCode::NotLeaderOrFollower);
    write(verified_after).unwrap();
}

/// The cleaner removes the records of an aborted transaction after they were copied, and forgets
/// the transaction; the copy does not. No pass of the cleaner begins while the copy is made, or it
/// would remove tombstones that are still to be copied.
#[test]
fn moved_log_still_hides_aborted_records_that_its_source_compacted_away() {
    let machine = Machine::new();
    let open = machine.open();
    let log = open.from.create(&orders(), TOPIC_ID, compacted()).unwrap();
    transactional(&log, 2, 0);
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
    let marker = marker.batch(START, ProducerId(2), ProducerEpoch(0)).unwrap();
    append(&log, marker, AppendOrigin::Coordinator);
    for _ in 0..20 {
        append(&log, keyed("b", Some("v"), START), AppendOrigin::Client);
    }
    settle(&open.from, &log);
    let now = machine.from.clock.wall();
    let mut begun = Cleaning::begin(&log, LIMITS, now).unwrap();

    let future = open.future(&log);
    while future.copy_from(&log, 1_000).unwrap() > 0 {}
    assert!(matches!(begun.step(1_000), Err(CleanError::Interrupted(_))));
    append(&log, keyed("b", Some("w"), START), AppendOrigin::Client);
    settle(&open.from, &log);
    assert!(pass(&log, LIMITS, now, 1_000).unwrap().is_none(), "the cleaner waits");
    log.is_copied_no_more();
    pass(&log, LIMITS, now, 1_000).unwrap().expect("until the copy is given up");
    // A later pass does the same once no batch of the transaction is left.
    let gone = aborted_between(&log, Offset::ZERO, Offset(100));
    log.page_in_aborted(&log.trimming.lock()).unwrap();
    log.transactions.lock().forget_aborted(&gone);

    while future.copy_from(&log, 1_000).unwrap() > 0 {}
    let moved = open.promote(&log, &future).unwrap();
    assert_eq!(offsets(&read_all(&moved, 1))[0], 0, "here they are still");
    let hidden = |log: &Log| {
        let aborted = aborted_between(log, Offset::ZERO, Offset(100));
        aborted.iter().map(|it| (it.producer_id.0, it.first_offset.0)).collect::<Vec<_>>()
    };
    assert_eq!(hidden(&moved), [(2, 0)]);
    open.from.delete_blocking(&orders()).unwrap();
    assert_eq!(hidden(&machine.stop(Some(1)).open().only_log()), [(2, 0)]);
}

/// The cleaner, retention, mending and flushes may still hold a log that has moved away: they are
/// refused, do not take its old directory offline, and store nothing in its catalog.
#[test]
fn stale_handle_of_a_moved_log_does_no_harm() {
    let machine = Machine::new();
    let open = machine.open();
    let log = open.from.create(&orders(), TOPIC_ID, compacted()).unwrap();
    for round in 0..60 {
        append(&log, keyed(&format!("{}", round % 7), Some("v"), START), AppendOrigin::Client);
    }
    settle(&open.from, &log);
    let now = machine.from.clock.wall();
    let mut mapping = Cleaning::begin(&log, LIMITS, now).unwrap();
    let mut writing = Cleaning::begin(&log, LIMITS, now).unwrap();
    while open.from.log(&orders()).is_some_and(|log| !names_cleaned(&machine, &log)) {
        assert!(matches!(writing.step(1).unwrap(), Step::More(_)));
    }
    let base = log.sealed_segments()[1].base_offset();
    let mut check = log.verify_segment(base).unwrap();
    while check.step(1_000) > 0 {}
    // Segments were created since the directory was synced.
    append(&log, keyed("x", Some(&"v".repeat(900)), START), AppendOrigin::Client);
    append(&log, keyed("x", Some(&"v".repeat(900)), START), AppendOrigin::Client);
    log.set_high_watermark(log.log_end_offset());
    let future = open.future(&log);
    while future.copy_from(&log, 1_000).unwrap() > 0 {}
    open.promote(&log, &future).unwrap();
    open.from.delete_blocking(&orders()).unwrap();

    let known = || open.from.shared.gate.catalog().scan_prefix(b"").unwrap();
    let before = known();
    let interrupted = |result| matches!(result, Err(CleanError::Interrupted(_)));
    assert!(interrupted(writing.step(1 << 20).map(drop)));
    assert!(interrupted(mapping.step(1 << 20).map(drop)));
    drop((mapping, writing));
    assert!(matches!(ReplacementFile::begin(&log, base), Err(ReplaceError::Stale(_))));
    let records = check.segment().bytes_at(0, check.segment().size_bytes()).unwrap();
    let batch = batches(&records).next().unwrap().unwrap();
    assert!(batch.verify_crc().is_ok(), "who reads, reads on");
    log.note_damage(base, &[finding(base)]);
    assert!(log.flush_blocking().is_err());
    assert!(log.assign_epoch_blocking(LeaderEpoch(9)).is_err());
    assert!(log.advance_log_start_blocking(Offset(5)).is_err());
    assert!(log.delete_old_segments_blocking(now).is_err());
    assert!(log.truncate_to_blocking(Offset(5)).is_err());
    assert!(log.truncate_fully_and_start_at_blocking(Offset(500)).is_err());
    assert!(log.set_moving_to(Some(open.to.directory_id())).is_err());
    assert!(!open.from.is_offline());
    assert_eq!(known(), before, "nothing is known of a log that is gone");
    open.from.checkpoint_blocking().unwrap();
    assert_eq!(machine.stop(Some(2)).open().only_log().log_end_offset(), log.log_end_offset());
}

fn finding(segment: Offset) -> crate::Finding {
    let (position, end, from, to) = (0, 10, segment, segment.plus(1));
    crate::Finding { segment, position, end, from, to, reason: "rot".to_owned() }
}

/// True if a file is being written to replace segments.
fn names_cleaned(machine: &Machine, log: &Log) -> bool {
    let entries = machine.from.disk.list(log.path()).unwrap();
    entries.iter().any(|entry| entry.name.ends_with(".cleaned"))
}

#[test]
fn future_log_is_resumed_or_discarded() {
    let machine = Machine::new();
    let (open, log) = machine.open().with_log();
    open.future(&log).copy_from(&log, 1_000).unwrap();
    open.to.checkpoint_blocking().unwrap();
    let machine = machine.stop(None);
    let open = machine.open();
    let log = open.only_log();
    let future = open.to.future(&orders()).unwrap();
    assert!(future.log_end_offset() > Offset::ZERO, "it goes on where it was");
    while future.copy_from(&log, 1_000).unwrap() > 0 {}
    assert_eq!(offsets(&read_all(&future, 1)), offsets(&read_all(&log, 1)));
    assert!(open.to.discard_future_blocking(&orders()).unwrap());
    assert!(!open.to.discard_future_blocking(&orders()).unwrap());
    let open = machine.stop(Some(1)).open();
    assert_eq!(open.to.futures().len(), 0);
    assert_eq!(open.only_log().log_end_offset(), log.log_end_offset());
    open.future(&open.only_log());
    open.to.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    assert_eq!(open.to.futures().len(), 0, "the log itself was wanted here");
}

#[test]
fn future_log_is_refused_in_the_logs_own_directory_or_with_too_long_a_name() {
    let (open, _log) = Machine::new().open().with_log();
    let make = |directory: &LogDirectory, name: &TopicPartition| {
        directory.create_future_blocking(name, TOPIC_ID, TopicConfig::default(), Offset::ZERO)
    };
    assert!(matches!(make(&open.from, &orders()), Err(CreateError::LiesHere(_))));
    let long = TopicPartition::new("x".repeat(240).as_str(), 0);
    assert!(matches!(make(&open.to, &long), Err(CreateError::NameTooLong(_))));
}

/// The part that fails.
#[derive(Debug, Clone, Copy)]
enum Fails {
    Disk,
    Applied,
    Flushed,
}

/// Every operation of the second disk and its catalog fails in turn while the log takes its place
/// there; then the process dies or the power fails. Afterwards there is one log, with everything
/// that was acknowledged before the failure or after the move.
#[test]
fn a_move_that_fails_anywhere_leaves_one_whole_log() {
    for fails in [Fails::Disk, Fails::Applied, Fails::Flushed] {
        for power_fails in (0..12).map(Some).chain([None]) {
            let mut outcomes = [0; 3];
            for nth in 1.. {
                let about = format!("{fails:?} {nth}, power fails: {power_fails:?}");
                let machine = Machine::new();
                let (open, log) = machine.open().with_log();
                let future = open.future(&log);
                while future.copy_from(&log, 1_000).unwrap() > 0 {}
                log.append_as_leader(batch(3), LeaderEpoch(4), AppendOrigin::Client).unwrap();
                log.flush_blocking().unwrap();
                let mut acknowledged = log.log_end_offset();
                match fails {
                    Fails::Disk => machine.to.disk.fail(Operation::Any, nth),
                    Fails::Applied => machine.to.catalog.fail_apply(nth),
                    Fails::Flushed => machine.to.catalog.fail_flush(nth),
                }
                let served = match open.promote(&log, &future) {
                    Ok(moved) => {
                        outcomes[0] += 1;
                        Some(moved)
                    }
                    Err(PromoteError::Before(_)) => {
                        outcomes[1] += 1;
                        log.set_moving_to(None).unwrap();
                        Some(log)
                    }
                    Err(PromoteError::Halfway(_)) => {
                        outcomes[2] += 1;
                        None
                    }
                };
                let is_moved = outcomes[0] > 0;
                if let Some(log) = served {
                    let appended =
                        log.append_as_leader(batch(2), LeaderEpoch(4), AppendOrigin::Client);
                    if appended.is_ok() && log.flush_blocking().is_ok() {
                        acknowledged = log.log_end_offset();
                    }
                }
                let open = machine.stop(power_fails).open();
                let log = open.only_log();
                assert!(log.log_end_offset() >= acknowledged, "{about}: {log:?}");
                let expected: Vec<i64> = (0..log.log_end_offset().0).collect();
                assert_eq!(offsets(&read_all(&log, 1)), expected, "{about}");
                assert_eq!(log.moving_to(), None, "{about}");
                if is_moved {
                    break;
                }
            }
            assert!(outcomes[1] > 0, "{fails:?}: {outcomes:?}");
        }
    }
}

#[test]
fn log_about_to_move_is_not_trusted_while_the_outcome_is_unknown() {
    let machine = Machine::new();
    let (open, log) = machine.open().with_log();
    log.set_moving_to(Some(open.to.directory_id())).unwrap();
    let machine = machine.stop(None);
    let from = Machine::open_one(&machine.from, 1);
    settle_moves(&[Arc::clone(&from)]).unwrap();
    assert_eq!(from.log(&orders()).unwrap().moving_to(), Some(open.to.directory_id()));
    assert_eq!(from.previous_run().intact_epoch(), None);
    let open = machine.stop(None).open();
    assert_eq!(open.only_log().moving_to(), None, "it had not moved");
    assert_eq!(open.only_log().topic_id(), TopicId(TOPIC_ID.0));
}

#[tokio::test]
async fn source_whose_removal_fails_anywhere_does_not_pass_for_the_log() {
    for (nth, power_fails) in (1..6).flat_map(|nth| [(nth, None), (nth, Some(nth))]) {
        let machine = Machine::new();
        let (open, log) = machine.open().with_log();
        let moved = open.promote(&log, &open.future(&log)).unwrap();
        moved.append_as_leader(batch(1), LeaderEpoch(4), AppendOrigin::Client).unwrap();
        let end = moved.flush_blocking().unwrap();
        machine.from.disk.fail(Operation::Any, nth);
        let removed = open.from.remove_moved(&orders()).await;
        match nth {
            // It may have `.damaged` files.
            1 => assert_eq!(open.from.strays().unwrap().len(), 1),
            2 => assert!(removed.is_err()),
            _ => {}
        }
        let open = machine.stop(power_fails).open();
        assert_eq!(open.only_log().log_end_offset(), end, "operation {nth}, {power_fails:?}");
        assert!(open.from.misses(&orders(), TOPIC_ID), "operation {nth}, {power_fails:?}");
    }
}
