//! Mends a segment while everything around fails: it is damaged as before, or mended, never worse.

use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::compacting::{append, compact, compacted, compacted_log, content, write};
use super::verifying::{overwrite, verify};
use super::world::*;
use crate::segment::file_name;
use crate::{AppendOrigin, Log, LogDirectory, MendError, MendStep, Mending, ReadMode};
use ottla_record::{Batch, BatchBuilder, EndTransactionMarker, HEADER_BYTES, batches};
use ottla_storage::{Disk, OpenMode, Operation};
use ottla_topic_config::TopicConfig;
use ottla_types::{Clock, LeaderEpoch, Offset, ProducerEpoch, ProducerId};

struct Damaged {
    directory: Arc<LogDirectory>,
    log: Arc<Log>,
    base: Offset,
    original: Vec<u8>,
    /// The batch that another replica would send.
    missing: Batch,
}

fn path(base: Offset) -> PathBuf {
    Path::new("/data/orders-0").join(file_name(base))
}

/// Creates a log whose second segment has lost its second batch.
fn damaged(world: &World) -> Damaged {
    let (directory, log) = one_log(world);
    log.set_config(TopicConfig { segment_bytes: 1_200, ..TopicConfig::default() });
    for _ in 0..15 {
        log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    let base = log.sealed_segments()[1].base_offset();
    let original = world.disk.read(&path(base)).unwrap();
    let all: Vec<Batch> = batches(&original.clone().into()).map(Result::unwrap).collect();
    let at = all[0].bytes.len() + HEADER_BYTES + 5;
    let file = world.disk.open(&path(base), OpenMode::Write).unwrap();
    file.write_at(&[IoSlice::new(&[!original[at]])], at as u64).unwrap();
    directory.checkpoint_blocking().unwrap();
    Damaged { directory, log, base, original, missing: all[1].clone() }
}

fn mend(damaged: &Damaged) -> Result<(), MendError> {
    let mut check = damaged.log.verify_segment(damaged.base).unwrap();
    while check.step(300) > 0 {}
    check.conclude().unwrap();
    let mut mending = Mending::begin(&check)?;
    loop {
        match mending.advance(300)? {
            MendStep::More => {}
            MendStep::Missing { .. } => mending.fill(&damaged.missing)?,
            MendStep::Complete => break,
        }
    }
    mending.finish().map(drop)
}

#[test]
fn damaged_segment_is_mended_if_nothing_fails() {
    let world = World::new();
    let damaged = damaged(&world);
    mend(&damaged).unwrap();
    assert_eq!(world.disk.read(&path(damaged.base)).unwrap(), damaged.original);
    assert!(damaged.log.damage().is_empty());
    assert_eq!(offsets(&read_all(&damaged.log, 500)), (0..45).collect::<Vec<_>>());
}

#[test]
fn failed_mending_leaves_segment_damaged_as_before_or_mended() {
    let mut mended = 0;
    for nth in 1.. {
        let world = World::new();
        let damaged = damaged(&world);
        let rotten = world.disk.read(&path(damaged.base)).unwrap();
        world.disk.fail(Operation::Any, nth);
        let outcome = mend(&damaged);
        drop(damaged.directory);
        let world = if nth % 2 == 0 { world.crash(nth) } else { world.kill() };
        let directory = world.open();
        let log = directory.log(&orders()).unwrap();
        assert_eq!(log.recovery().truncated, None, "operation {nth}");
        assert_eq!(log.log_end_offset(), Offset(45), "operation {nth}");
        let now = world.disk.read(&path(damaged.base)).unwrap();
        assert!(now == damaged.original || now == rotten, "operation {nth}");
        let files = world.disk.list(Path::new("/data/orders-0")).unwrap();
        let left: Vec<_> = files
            .iter()
            .filter(|file| file.name.ends_with(".cleaned") || file.name.ends_with(".swap"))
            .collect();
        assert!(left.is_empty(), "operation {nth}: {left:?}");
        match outcome {
            Ok(()) => assert!(now == damaged.original, "operation {nth}"),
            Err(_) => continue,
        }
        mended += 1;
        if mended == 5 {
            return;
        }
    }
}

#[test]
fn mending_waits_for_commit_and_checkpoint() {
    let world = World::new();
    let damaged = damaged(&world);
    damaged.log.set_high_watermark(damaged.base);
    let early = mend(&damaged).unwrap_err();
    assert!(matches!(early, MendError::NotYet(_)) && early.is_passing(), "{early}");
    damaged.log.set_high_watermark(damaged.log.log_end_offset());
    mend(&damaged).unwrap();

    damaged.log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    let active = *damaged.log.segments_to_verify().last().unwrap();
    damaged.log.set_high_watermark(damaged.log.log_end_offset());
    let mut check = damaged.log.verify_segment(active).unwrap();
    while check.step(300) > 0 {}
    let segments = damaged.log.segment_count();
    let early = Mending::begin(&check).unwrap_err();
    assert!(matches!(early, MendError::NotYet(_)), "{early}");
    assert_eq!(damaged.log.segment_count(), segments + 1, "it is closed");
    damaged.directory.checkpoint_blocking().unwrap();
    assert!(Mending::begin(&check).is_ok());
}

/// A replica of a compacted log with a deleted key and an aborted transaction, which is compacted so many times.
fn compacted_replica(passes: usize) -> (World, Arc<LogDirectory>, Arc<Log>) {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    let (id, epoch, now) = (ProducerId(7), ProducerEpoch(0), world.clock.wall());
    write(&world, &log, &[("deleted", Some("1")), ("deleted", None)]);
    for (sequence, (key, committed)) in (0..).zip([("aborted", false), ("committed", true)]) {
        let mut builder =
            BatchBuilder::new(Offset::ZERO).producer(id, epoch, sequence).transactional();
        builder.push(now, Some(key.as_bytes()), Some(b"1"), &[]).unwrap();
        append(&log, builder.build().unwrap(), in_transaction(&log, id.0));
        write(&world, &log, &[(&format!("within-{sequence}"), Some("1"))]);
        let marker = EndTransactionMarker { committed, coordinator_epoch: LeaderEpoch(0) };
        append(&log, marker.batch(now, id, epoch).unwrap(), AppendOrigin::Coordinator);
    }
    for pass in 0..4 {
        write(&world, &log, &[("busy", Some("1"))]);
        settle(&directory, &log);
        if pass < passes {
            compact(&world, &log);
            world.clock.advance(compacted().delete_retention);
        }
    }
    (world, directory, log)
}

/// Takes all sealed segments from `source`, as the repair of a compacted log does.
fn mend_from(log: &Arc<Log>, source: &Log) {
    let end = log.log_end_offset();
    let given = source.read(Offset::ZERO, end, 1 << 20, true).unwrap().records;
    for segment in log.sealed_segments() {
        let mut check = log.verify_segment(segment.base_offset()).unwrap();
        while check.step(300) > 0 {}
        let mut mending = Mending::begin(&check).unwrap();
        let (from, to) = (segment.base_offset(), segment.next_offset());
        let aborted = aborted_between(source, from, end);
        mending.note_aborted(aborted.iter().map(|it| (it.producer_id, it.first_offset)));
        let all = batches(&given).map(Result::unwrap);
        for batch in all.filter(|it| (from..to).contains(&it.header.base_offset)) {
            mending.fill(&batch).unwrap();
        }
        mending.finish().unwrap();
    }
}

/// Compacts such a replica, and returns what is left of its first three keys.
fn left_after_compaction(world: &World, directory: &LogDirectory, log: &Arc<Log>) -> Vec<String> {
    for _ in 0..2 {
        write(world, log, &[("busy", Some("1"))]);
        settle(directory, log);
        compact(world, log);
        world.clock.advance(compacted().delete_retention);
    }
    let mut left = content(log);
    left.retain(|it| ["deleted", "aborted", "committed"].iter().any(|key| it.contains(key)));
    left
}

#[test]
fn compacted_log_that_is_mended_from_any_replica_shows_only_committed_and_latest_records() {
    for (ours, theirs) in (0..=4).flat_map(|ours| (0..=4).map(move |theirs| (ours, theirs))) {
        let ((world, directory, log), source) =
            (compacted_replica(ours), compacted_replica(theirs));
        mend_from(&log, &source.2);
        let left = left_after_compaction(&world, &directory, &log);
        assert_eq!(left, ["5:committed=1"], "{ours} passes here, {theirs} there");
    }
}

#[test]
fn repair_of_a_compacted_log_keeps_nothing_corrupt_that_the_checksum_does_not_cover() {
    let source = compacted_replica(4);
    let first = Arc::clone(&compacted_replica(0).2.sealed_segments()[0]);
    for batch in first.headers_from(Offset::ZERO, ReadMode::Blocking) {
        let position = batch.unwrap().position;
        // The lowest bytes of base offset, length and leader epoch, and the magic byte.
        for (byte, bit) in [7, 11, 15, 16].into_iter().flat_map(|it| (0..3).map(move |n| (it, n))) {
            let case = format!("bit {bit} of byte {byte} of the batch at {position}");
            let (world, directory, log) = compacted_replica(0);
            let sound = first.bytes_at(position + byte, 1).unwrap()[0];
            overwrite(&world, Offset::ZERO, position + byte, &[sound ^ (1 << bit)]);
            mend_from(&log, &source.2);
            assert_eq!(verify(&log, Offset::ZERO, u64::MAX), [], "{case}");
            assert!(!content(&log).iter().any(|it| it.contains("aborted")), "{case}");
            let left = left_after_compaction(&world, &directory, &log);
            assert_eq!(left, ["5:committed=1"], "{case}");
        }
    }
}

#[test]
fn rule_ends_batches_that_a_repair_puts_into_the_first_gap_show_a_divergent_copy() {
    let ((_one, source), (directory, log)) = (one_log(&World::new()), compacted_log(&World::new()));
    for epoch in [1, 1, 1, 2, 2, 2, 2] {
        source.append_as_leader(batch(1), LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
    }
    log.truncate_fully_and_start_at_blocking(Offset(1)).unwrap();
    let last = source.read(Offset(6), Offset(7), 1 << 20, true).unwrap().records;
    log.append_as_follower(last, LeaderEpoch(2)).unwrap();
    log.roll_at_end(&mut log.writer.lock()).unwrap();
    settle(&directory, &log);
    mend_from(&log, &source);
    assert_eq!(offsets(&read_all(&log, 1_000)), [1, 2, 3, 4, 5, 6]);
    for (copy_end, kept_end) in [(2, 2), (3, 3), (4, 1), (6, 1), (9, 1)] {
        let shared = log.shared_end_for_epoch(ReadMode::Blocking, LeaderEpoch(1), Offset(copy_end));
        assert_eq!(shared.unwrap().end_offset.0.min(copy_end), kept_end, "{copy_end}");
    }
}

#[test]
fn active_segment_of_a_busy_compacted_log_is_sealed_for_its_repair() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    let begin = || {
        log.set_high_watermark(log.log_end_offset());
        write(&world, &log, &[("busy", Some("1"))]);
        directory.checkpoint_blocking().unwrap();
        let mut check = log.verify_segment(Offset::ZERO).unwrap();
        while check.step(300) > 0 {}
        Mending::begin(&check)
    };
    assert!(begin().unwrap_err().is_passing());
    begin().unwrap();
}

#[test]
fn copy_of_a_compacted_log_is_mended_by_a_replica_that_has_earlier_batches() {
    let worlds = [World::new(), World::new()];
    let [(_ours, log), (_theirs, source)] =
        [(&worlds[0], 1), (&worlds[1], 0)].map(|(world, first)| {
            let (directory, log) = compacted_log(world);
            for base in first..2 {
                log.append_as_follower(batch_at(Offset(base), EPOCH, 1), EPOCH).unwrap();
            }
            settle(&directory, &log);
            (directory, log)
        });
    mend_from(&log, &source);
    assert_eq!(content(&log), content(&source));
}
