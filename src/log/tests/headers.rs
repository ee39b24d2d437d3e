//! A bit flips in a batch's base offset, length, leader epoch or magic byte. No checksum covers those.

use std::sync::Arc;

use super::compacting::{LIMITS, compacted_log, content, pass, write};
use super::tiering::reopen;
use super::verifying::{overwrite, verify};
use super::world::*;
use crate::segment::scan::{Headers, Located};
use crate::segment::{Segment, file_name};
use crate::{CleanError, Cleaning, Log, LogDirectory, ReadError, Step, TruncateError};
use ottla_record::BatchBuilder;
use ottla_storage::Disk;
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, TimestampMs};

// The lowest byte of each field.
const BASE_OFFSET: u64 = 7;
const LENGTH: u64 = 11;
const LEADER_EPOCH: u64 = 15;
const MAGIC: u64 = 16;

fn all_batches(log: &Log) -> Vec<(Arc<Segment>, Located)> {
    let segments = log.segments.load_full();
    let batches = segments.iter().flat_map(|segment| {
        Headers::new(segment, 0, segment.size_bytes()).map(|it| (Arc::clone(segment), it.unwrap()))
    });
    batches.collect()
}

/// Flips a bit in the log's batch with that index.
fn flip(world: &World, log: &Log, index: usize, byte: u64, bit: u8) {
    let (segment, batch) = &all_batches(log)[index];
    let sound = segment.bytes_at(batch.position + byte, 1).unwrap()[0];
    overwrite(world, segment.base_offset(), batch.position + byte, &[sound ^ (1 << bit)]);
}

/// Returns a log of eight batches of `count` records, each with its base offset as its time.
fn written(world: &World, count: usize, segment_bytes: u64) -> (Arc<LogDirectory>, Arc<Log>) {
    let (directory, log) = one_log(world);
    log.set_config(TopicConfig { segment_bytes, ..TopicConfig::default() });
    for _ in 0..8 {
        let base = log.log_end_offset();
        let builder = BatchBuilder::new(base).leader_epoch(EPOCH).append_time(TimestampMs(base.0));
        log.append_as_follower(fill(builder, count), EPOCH).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    directory.checkpoint_blocking().unwrap();
    (directory, log)
}

#[test]
fn truncation_is_exact_or_changes_nothing() {
    let mut refusals = 0;
    // Each of the large batches is in the index.
    for (count, bits) in [(1, 0..4), (256, 0..2)] {
        let fields = [BASE_OFFSET - u64::from(count > 1), LENGTH, LEADER_EPOCH, MAGIC];
        let flips = fields.into_iter().flat_map(|byte| bits.clone().map(move |bit| (byte, bit)));
        for (index, (byte, bit)) in flips.flat_map(|flip| (0..8).map(move |index| (index, flip))) {
            let case = format!("{count} records, batch {index}, byte {byte}, bit {bit}");
            let world = World::new();
            let (directory, log) = written(&world, count, 1 << 20);
            let (first_cut, whole) = (all_batches(&log).swap_remove(5).1, log.size_bytes());
            flip(&world, &log, index, byte, bit);
            let expected = match log.truncate_to_blocking(first_cut.header.base_offset) {
                Ok(()) => (first_cut.position, first_cut.header.base_offset),
                Err(TruncateError::Read(ReadError::Corrupt { .. })) => {
                    refusals += 1;
                    assert_eq!(log.segments_to_mend(), [Offset::ZERO], "{case}");
                    (whole, Offset(8 * count as i64))
                }
                Err(error) => panic!("{case}: {error}"),
            };
            assert!(!directory.is_offline(), "{case}");
            assert_eq!((log.size_bytes(), log.log_end_offset()), expected, "{case}");
        }
    }
    assert!(refusals > 0);
}

#[test]
fn recovery_without_the_catalog_checks_a_segments_last_batch_against_the_next_segment() {
    for (index, is_next_empty) in [(1, false), (7, true)] {
        let fields = if is_next_empty { &[BASE_OFFSET][..] } else { &[BASE_OFFSET, LEADER_EPOCH] };
        for (&byte, bit) in fields.iter().flat_map(|byte| (0..6).map(move |bit| (byte, bit))) {
            let case = format!("batch {index}, byte {byte}, bit {bit}");
            let world = World::new();
            let (directory, log) = written(&world, 2, 500);
            settle(&directory, &log);
            let (segment, last) = all_batches(&log).swap_remove(index);
            assert_eq!(last.end(), segment.size_bytes());
            flip(&world, &log, index, byte, bit);

            let (_directory, log) = reopen(&world.kill(), true);
            assert_eq!(log.log_end_offset(), last.header.base_offset, "{case}");
            log.salvage_blocking(false).unwrap();
            let mut sound: Vec<i64> = (0..16).collect();
            sound.drain(2 * index..2 * index + 2);
            assert_eq!(offsets(&read_all(&log, 1_000)), sound, "{case}");
        }
    }
}

#[test]
fn recovery_does_not_take_a_sound_batch_behind_a_gap_for_corrupt_because_of_a_stranger() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    for base in [0, 9] {
        log.append_as_follower(batch_at(Offset(base), EPOCH, 1), EPOCH).unwrap();
    }
    settle(&directory, &log);
    let stranger = log.path().join(file_name(Offset(2)));
    world.disk.write_atomic(&stranger, &batch_at(Offset(2), EPOCH, 1)).unwrap();
    let (_directory, log) = reopen(&world.kill(), true);
    assert_eq!(offsets(&read_all(&log, 1_000)), [0, 9]);
}

#[test]
fn verification_finds_a_wrong_epoch_in_the_batch_around_the_log_start() {
    let world = World::new();
    let (_directory, log) = written(&world, 2, 1 << 20);
    log.advance_log_start_blocking(Offset(3)).unwrap();
    assert_eq!(verify(&log, Offset::ZERO, u64::MAX), []);
    flip(&world, &log, 1, LEADER_EPOCH, 0);
    let findings = verify(&log, Offset::ZERO, u64::MAX);
    assert_eq!(findings.iter().map(|it| (it.from.0, it.to.0)).collect::<Vec<_>>(), [(2, 4)]);
}

#[test]
fn search_by_time_returns_no_corrupt_offset_or_epoch() {
    for byte in [BASE_OFFSET, LEADER_EPOCH] {
        let world = World::new();
        let (_directory, log) = written(&world, 2, 1 << 20);
        let found = log.offset_for_timestamp(TimestampMs(2)).unwrap();
        assert_eq!(found, Some((TimestampMs(2), Offset(2), EPOCH)));
        flip(&world, &log, 1, byte, 2);
        let found = log.offset_for_timestamp(TimestampMs(2));
        assert!(matches!(found, Err(ReadError::Corrupt { .. })), "byte {byte}: {found:?}");
    }
}

#[test]
fn compaction_does_not_remove_the_first_batch_of_an_epoch_that_bears_the_one_before() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    for (base, epoch) in [(0, 0), (1, 1), (2, 1)] {
        let batch = batch_at(Offset(base), LeaderEpoch(epoch), 1);
        log.append_as_follower(batch, LeaderEpoch(1)).unwrap();
    }
    settle(&directory, &log);
    flip(&world, &log, 1, LEADER_EPOCH, 0);
    let error = pass(&log, LIMITS, START, 1_000).unwrap_err();
    assert!(matches!(error, CleanError::Read(ReadError::Corrupt { .. })), "{error}");
    assert_eq!(verify(&log, Offset::ZERO, u64::MAX).len(), 1);
}

#[test]
fn compaction_keeps_a_value_whose_batch_moves_within_a_gap_during_the_pass() {
    let world = World::new();
    let (directory, log) = compacted_log(&world);
    log.append_as_follower(batch_at(Offset(3), EPOCH, 1), EPOCH).unwrap();
    write(&world, &log, &[("other", Some("1"))]);
    settle(&directory, &log);
    let mut cleaning = Cleaning::begin(&log, LIMITS, START).unwrap();
    cleaning.step(1).unwrap();
    flip(&world, &log, 0, BASE_OFFSET, 0);
    while let Ok(Step::More(_)) = cleaning.step(1_000) {}
    assert_eq!(content(&log).len(), 2);
}
