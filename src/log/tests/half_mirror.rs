//! Half a copy of a compacted mirror becomes leader (rule `cuts`).

use std::sync::Arc;

use super::compacting::compacted_log;
use super::replacing::LAST_OFFSET_DELTA;
use super::tiering::reopen;
use super::verifying::{overwrite, verify};
use super::world::*;
use crate::known::producers::Mirrored;
use crate::{CompactionBasis, Log, LogDirectory};
use ottla_record::HEADER_BYTES;
use ottla_storage::MemoryCatalog;
use ottla_types::{LeaderEpoch, Offset};

/// The start and the end of a log, and the offsets of its records. The last one ends in a gap.
const SHAPES: [(i64, i64, &[i64]); 5] = [
    (0, 9, &[0, 1, 2, 3, 4, 6, 7, 8]),
    (6, 9, &[6, 7, 8]),
    (7, 9, &[7, 8]),
    (0, 5, &[0, 1, 2, 3, 4]),
    (0, 6, &[0, 1, 2, 3, 4]),
];

fn half_mirror(world: &World, start: i64, end: i64) -> (Arc<LogDirectory>, Arc<Log>) {
    let (directory, log) = compacted_log(world);
    log.set_mirrored_blocking(Mirrored::All).unwrap();
    log.inherit_basis(CompactionBasis { end: Offset(10), epoch: EPOCH }).unwrap();
    for (base, count) in [(0, 5), (6, 3)] {
        log.append_as_follower(batch_at(Offset(base), EPOCH, count), EPOCH).unwrap();
    }
    log.set_high_watermark(Offset(9));
    log.advance_log_start_blocking(Offset(start)).unwrap();
    // While the first batch is corrupt, a truncation at 6 leaves the log's end in the gap, as one of 0.3.0 does.
    overwrite(world, Offset::ZERO, LAST_OFFSET_DELTA, &[if end == 6 { 0 } else { 4 }]);
    log.truncate_to_blocking(Offset(end)).unwrap();
    overwrite(world, Offset::ZERO, LAST_OFFSET_DELTA, &[4]);
    log.flush_blocking().unwrap();
    (directory, log)
}

fn offsets_from(log: &Log, start: i64) -> Vec<i64> {
    offsets(&read_all(log, 1_000)).into_iter().filter(|offset| *offset >= start).collect()
}

/// Returns the epoch in which the log ends. A follower without it has to copy the log again.
fn marking_epoch(log: &Arc<Log>, case: &str) -> LeaderEpoch {
    let (end, basis) = (log.log_end_offset(), log.compaction_basis());
    assert_eq!((basis.end, log.removed_tombstones().lost_end), (end, end), "{case}");
    assert!(log.end_offset_for_epoch(EPOCH).end_offset < end, "{case}");
    assert_eq!(verify(log, Offset::ZERO, u64::MAX), [], "{case}");
    basis.epoch
}

#[test]
fn rule_cuts_last_batch_gets_the_new_epoch_even_on_a_full_disk() {
    for (start, end, records) in SHAPES {
        let (world, case) = (World::new(), format!("{start}..{end}"));
        let (_directory, log) = half_mirror(&world, start, end);
        log.shared.note_refusal();
        assert!(log.lacks_room());
        log.assign_epoch_blocking(EPOCH.next()).unwrap();

        let (_directory, log) = reopen(&world.crash(1), false);
        assert_eq!(offsets_from(&log, start), records, "{case}");
        assert_eq!((log.log_start_offset().0, log.log_end_offset().0), (start, end));
        assert_eq!(marking_epoch(&log, &case), EPOCH.next(), "{case}");
    }
}

#[test]
fn rule_cuts_crash_during_the_election_costs_no_record() {
    // A torn write of these leaves an epoch that was never assigned.
    let (first, second) = (LeaderEpoch(0x1ff), LeaderEpoch(0x200));
    for (start, end, records) in SHAPES {
        for nth in 1.. {
            let mut world = World::new();
            world.catalog = Arc::new(MemoryCatalog::new().on(&world.disk));
            let (_directory, log) = half_mirror(&world, start, end);
            world.disk.fail_from(nth);
            let is_done = log.assign_epoch_blocking(first).is_ok();
            for (seed, has_lost_catalog) in (0..6).flat_map(|it| [(it, false), (it, true)]) {
                let case = format!("{start}..{end}, call {nth}, seed {seed}, {has_lost_catalog}");
                let after = if seed == 0 { world.kill() } else { world.crash(seed) };
                let (_directory, log) = reopen(&after, has_lost_catalog);
                // A gap at a segment's end is a finding by itself.
                if end != 6 {
                    assert_eq!(verify(&log, Offset::ZERO, u64::MAX), [], "{case}");
                }
                log.set_mirrored_blocking(Mirrored::All).unwrap();
                log.assign_epoch_blocking(second).unwrap();
                assert_eq!(offsets_from(&log, start), records, "{case}");
                assert!(marking_epoch(&log, &case) >= first, "{case}");
            }
            if is_done {
                assert!(nth > 3, "the machine died at {nth} calls only");
                break;
            }
        }
    }
}

#[test]
fn rule_cuts_corrupt_last_batch_keeps_its_epoch_and_is_reported() {
    // The checksum covers the records, and not the base offset.
    for position in [7, HEADER_BYTES as u64] {
        let world = World::new();
        let (_directory, log) = half_mirror(&world, 0, 5);
        overwrite(&world, Offset::ZERO, position, &[1]);
        log.assign_epoch_blocking(EPOCH.next()).unwrap();
        assert_eq!(log.epoch_at(Offset(4)), Some(EPOCH), "a repair needs that epoch");
        assert_eq!(log.segments_to_mend(), [Offset::ZERO], "byte {position}");
    }
}
