//! The index of a large active segment, most of which lies in a file beside it.

use std::path::PathBuf;
use std::sync::Arc;

use super::tiering::reopen;
use super::world::*;
use crate::known::index::IndexEntry;
use crate::segment::marks_file::MARKS_FILE;
use crate::{AppendOrigin, Log, LogDirectory, stored};
use ottla_record::BatchBuilder;
use ottla_storage::{Disk, Operation};
use ottla_types::Offset;

/// Appends batches of a mebibyte and `more` bytes. Each but the first of a segment gets a mark.
fn grow(log: &Log, batches: usize, more: usize) {
    let mut builder = BatchBuilder::new(Offset::ZERO);
    builder.push(START, None, Some(&vec![7; (1 << 20) - 72 + more]), &[]).unwrap();
    let batch = builder.build().unwrap();
    for _ in 0..batches {
        log.append_as_leader(batch.clone(), EPOCH, AppendOrigin::Client).unwrap();
    }
}

fn checkpointed(directory: &LogDirectory, log: &Log, batches: usize) {
    grow(log, batches, 0);
    directory.checkpoint_blocking().unwrap();
}

fn marks(log: &Log) -> Vec<Vec<IndexEntry>> {
    log.segments.load().iter().map(|it| it.with_index(|index| index.marks(u64::MAX))).collect()
}

/// What release 0.3.0 finds.
fn in_catalog(world: &World, log: &Log) -> Vec<Vec<IndexEntry>> {
    let stored = stored::load_log(&*world.catalog, log.topic_id_partition()).unwrap();
    stored.marks.into_values().collect()
}

/// What a kill would leave, while the process goes on.
fn copy(world: &World) -> World {
    World {
        disk: Arc::new(world.disk.copy()),
        catalog: Arc::new(world.catalog.copy()),
        clock: Arc::clone(&world.clock),
        boot_id: world.boot_id.clone(),
    }
}

fn file(log: &Log) -> PathBuf {
    log.path.join(MARKS_FILE)
}

/// Returns the marks after a start, and whether that has read the first batch of the first segment again.
fn recovered(world: &World, log: &Log) -> (Vec<Vec<IndexEntry>>, bool) {
    world.disk.trace_reads();
    let (_directory, found) = reopen(world, false);
    let reads = world.disk.reads(log.segments.load()[0].path());
    (marks(&found), reads.iter().any(|range| range.start == 0))
}

#[test]
fn catalog_has_few_marks_of_the_active_segment_and_a_crash_loses_none() {
    let mut world = World::new();
    let (mut directory, mut log) = one_log(&world);
    for (seed, (batches, left)) in (0..).zip([(17, 16), (1, 1), (15, 16), (2, 1)]) {
        checkpointed(&directory, &log, batches);
        let all = marks(&log);
        assert_eq!(in_catalog(&world, &log)[0], all[0][all[0].len() - left..]);
        assert_eq!(recovered(&world.crash(seed), &log), (all, false));
        world = world.crash(seed);
        (directory, log) = reopen(&world, false);
    }
}

#[test]
fn catalog_gets_all_marks_after_a_roll_or_a_clean_stop_also_without_new_records() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    // More than one value of the catalog holds.
    checkpointed(&directory, &log, 135);
    directory.close_blocking().unwrap();
    assert_eq!(in_catalog(&world, &log), marks(&log));

    let world = world.kill();
    let (directory, log) = reopen(&world, false);
    checkpointed(&directory, &log, 1);
    assert_eq!(in_catalog(&world, &log)[0].len(), 1);
    log.roll_at_end(&mut log.writer.lock()).unwrap();
    checkpointed(&directory, &log, 18);
    assert_eq!(in_catalog(&world, &log), marks(&log));
    checkpointed(&directory, &log, 1);
    assert_eq!(in_catalog(&world, &log)[1].len(), 1);
    assert_eq!(recovered(&world.crash(1), &log), (marks(&log), false));
}

#[test]
fn checkpoint_that_is_interrupted_anywhere_costs_no_scan() {
    let before = World::new();
    let (directory, log) = one_log(&before);
    checkpointed(&directory, &log, 18);
    grow(&log, 16, 0);
    let all = marks(&log);
    for step in 1.. {
        let world = copy(&before);
        let (directory, log) = reopen(&world, false);
        world.disk.fail_from(step);
        let is_done = directory.checkpoint_blocking().is_ok() && !world.disk.is_broken();
        assert!(!is_done || in_catalog(&world, &log)[0].len() == 1);
        for world in [copy(&world), world.crash(step)] {
            let (found, has_scanned) = recovered(&world, &log);
            assert!(!has_scanned && found[0].len() >= 17, "step {step}");
            assert_eq!(found[0], all[0][..found[0].len()], "step {step}");
        }
        if is_done {
            break;
        }
    }
}

#[test]
fn file_that_is_ahead_of_the_catalog_counts_as_far_as_that_names_it() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    checkpointed(&directory, &log, 18);
    let (earlier, all) = (copy(&world), marks(&log));
    checkpointed(&directory, &log, 16);
    earlier.disk.write_atomic(&file(&log), &world.disk.read(&file(&log)).unwrap()).unwrap();
    assert_eq!(recovered(&earlier, &log), (all, false));
}

#[test]
fn missing_corrupt_or_stale_file_is_replaced_by_a_scan() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    checkpointed(&directory, &log, 20);
    let stale = world.disk.read(&file(&log)).unwrap();
    log.truncate_to_blocking(Offset(3)).unwrap();
    assert_eq!(in_catalog(&world, &log), marks(&log));
    grow(&log, 17, 9);
    directory.checkpoint_blocking().unwrap();
    let current = world.disk.read(&file(&log)).unwrap();
    assert_eq!(recovered(&copy(&world), &log), (marks(&log), false));

    let mut flipped = current.clone();
    flipped[26] ^= 1;
    for content in [None, Some(&stale[..]), Some(&flipped), Some(&current[..99]), Some(&[])] {
        let world = copy(&world);
        world.disk.remove_file(&file(&log)).unwrap();
        content.into_iter().for_each(|it| world.disk.write_atomic(&file(&log), it).unwrap());
        assert_eq!(recovered(&copy(&world), &log), (marks(&log), true));
        reopen(&world, false).0.checkpoint_blocking().unwrap();
        assert_eq!(recovered(&copy(&world), &log), (marks(&log), false), "once is enough");
    }
}

#[test]
fn catalog_takes_the_marks_if_the_file_cannot_be_written() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    checkpointed(&directory, &log, 18);
    grow(&log, 16, 0);
    world.disk.fail(Operation::Write, 1);
    directory.checkpoint_blocking().unwrap();
    assert!(!world.disk.fails_later(Operation::Write) && !log.is_poisoned());
    assert_eq!(in_catalog(&world, &log), marks(&log));
}

#[test]
fn segment_that_is_sealed_at_the_log_start_needs_no_more_checkpoints() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    checkpointed(&directory, &log, 18);
    log.set_high_watermark(log.log_end_offset());
    log.advance_log_start_blocking(log.log_end_offset()).unwrap();
    log.roll_at_end(&mut log.writer.lock()).unwrap();
    checkpointed(&directory, &log, 18);
    checkpointed(&directory, &log, 1);
    assert!(!log.segments.load()[0].is_unstored());
    assert_eq!(in_catalog(&world, &log)[1].len(), 1);
    assert_eq!(marks(&reopen(&world.crash(1), false).1), marks(&log)[1..]);
}
