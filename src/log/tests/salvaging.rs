//! A log that has to lead keeps every record that is left behind a loss, at its offset.

use std::collections::BTreeSet;
use std::ops::{Deref, Range};
use std::path::Path;
use std::sync::Arc;

use super::tiering::reopen;
use super::world::*;
use crate::segment::file_name;
use crate::to_kafka::{StageError, Staging};
use crate::{AppendOrigin, IncidentKind, KEPT_INCIDENTS, Log, SalvageError, Segment};
use ottla_record::{Batch, BatchBuilder, HEADER_BYTES, batches};
use ottla_storage::{Disk, MemoryCatalog, Operation};
use ottla_types::{BrokerEpoch, LeaderEpoch, Offset};

/// The batches with data, each with its epoch, its checksum, and whether it is aborted or undecided.
type Content = Vec<(Offset, LeaderEpoch, u32, bool)>;

/// A log, and what it had while its process ran.
struct Whole {
    log: Arc<Log>,
    content: Content,
}

impl Whole {
    fn of(log: Arc<Log>) -> Self {
        Self { content: content(&log), log }
    }
}

impl Deref for Whole {
    type Target = Log;

    fn deref(&self) -> &Log {
        &self.log
    }
}

/// Returns a machine whose broker was killed, and its log of overlapping transactions and then of many epochs.
fn written(seed: u64) -> (World, Whole) {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.set_config(small_segments());
    write_transactions(&log, 60, seed);
    for epoch in (2..18).map(|it| LeaderEpoch(it / 2)) {
        log.append_as_leader(batch(3), epoch, AppendOrigin::Client).unwrap();
    }
    directory.checkpoint_blocking().unwrap();
    assert!(log.segment_count() > 5);
    let whole = Whole::of(log);
    (world.kill(), whole)
}

fn segment(log: &Log, index: usize) -> Arc<Segment> {
    Arc::clone(&log.segments.load()[index])
}

/// Removes segments, and returns their offsets.
fn remove(world: &World, log: &Log, indexes: &[usize]) -> Vec<Range<Offset>> {
    let segments = indexes.iter().map(|index| segment(log, *index));
    let removed = segments.inspect(|it| world.disk.remove_file(it.path()).unwrap());
    let offsets = removed.map(|it| it.base_offset()..it.next_offset()).collect();
    world.disk.sync_dir(log.path()).unwrap();
    offsets
}

fn all_batches(log: &Log) -> Vec<Batch> {
    let (mut all, mut next) = (Vec::new(), log.log_start_offset());
    while next < log.log_end_offset() {
        let slice = log.read(next, log.log_end_offset(), 1 << 20, true).unwrap();
        all.extend(batches(&slice.records).map(Result::unwrap));
        next = slice.next_offset;
    }
    all
}

fn content(log: &Log) -> Content {
    let aborted = aborted_between(log, log.log_start_offset(), log.log_end_offset());
    let producers = log.writer.lock().producers.states().clone();
    let headers = all_batches(log).into_iter().map(|batch| batch.header);
    let data = headers.filter(|it| !it.is_control() && it.record_count > 0);
    data.map(|header| {
        let (id, offset) = (header.producer_id, header.base_offset);
        let open = producers.get(&id).and_then(|it| it.transaction_start);
        let mut own = aborted.iter().filter(|it| it.producer_id == id);
        let is_hidden = open.is_some_and(|first| first <= offset)
            || own.any(|it| (it.first_offset..it.last_offset).contains(&offset));
        (offset, header.partition_leader_epoch, header.crc, is_hidden)
    })
    .collect()
}

/// Without the catalog, committed transactions may be aborted at a gap. No other may be committed.
fn assert_keeps(found: &Log, whole: &Whole, lost: &[Range<Offset>], is_exact: bool, case: &str) {
    let (got, mut expected) = (content(found), whole.content.clone());
    expected.retain(|it| !lost.iter().any(|lost| lost.contains(&it.0)));
    if !is_exact {
        expected.iter_mut().zip(&got).for_each(|(expected, got)| expected.3 |= got.3);
    }
    assert_eq!(got, expected, "{case}");
    assert_eq!(found.log_end_offset(), whole.log_end_offset(), "{case}");
    assert_eq!(found.remains(), None, "{case}");
}

/// Salvages the log. Returns true if that was refused until it was allowed to be unclean.
fn assert_is_exact_or_refused(
    log: &Log,
    whole: &Whole,
    lost: &[Range<Offset>],
    case: &str,
) -> bool {
    let refusal = log.salvage_blocking(false).err();
    if let Some(refusal) = &refusal {
        let SalvageError::TransactionInDoubt { gap, consent, .. } = refusal else {
            panic!("{refusal}")
        };
        assert_eq!(log.salvage_blocking(false).unwrap_err().to_string(), refusal.to_string());
        assert_eq!(log.log_end_offset(), gap.start, "{case}");
        log.shared.disk.write_atomic(consent, &[]).unwrap();
        log.salvage_blocking(false).unwrap();
        assert!(!log.shared.disk.exists(consent), "{case}");
    }
    assert_keeps(log, whole, lost, refusal.is_none(), case);
    refusal.is_some()
}

fn salvaged(world: &World, has_lost_catalog: bool) -> Arc<Log> {
    let (_directory, log) = reopen(world, has_lost_catalog);
    log.salvage_blocking(false).unwrap();
    log
}

#[test]
fn rule_salvage_keeps_all_that_any_two_missing_segments_leave() {
    let sealed = written(0).1.segment_count() - 2;
    let pairs = (0..sealed).flat_map(|one| (one..sealed).map(move |other| [one, other]));
    for (seed, pair) in (0..).zip(pairs) {
        for has_catalog in [true, false] {
            let (case, (world, whole)) = (format!("{pair:?}, {has_catalog}"), written(seed));
            let lost = remove(&world, &whole, &Vec::from_iter(BTreeSet::from(pair)));
            let (_directory, found) = reopen(&world, !has_catalog);
            let offered = found.remains().unwrap();
            for offset in (0..whole.log_end_offset().0).map(Offset) {
                let is_in = |ranges: &[Range<Offset>]| ranges.iter().any(|it| it.contains(&offset));
                let is_offered = offset < offered.gapless_end || is_in(&offered.later);
                assert_ne!(is_offered, is_in(&lost), "{case}: {offset}");
            }
            let was_refused = assert_is_exact_or_refused(&found, &whole, &lost, &case);
            assert!(!(was_refused && has_catalog), "{case}");
            if has_catalog && pair[0] > 0 {
                assert_eq!(found.epochs(), whole.epochs(), "{case}");
            }
            // Followers, too, have only the batches to go by.
            let found = Whole::of(found);
            let rebuilt = reopen(&world.crash(seed), true).1;
            assert_keeps(&rebuilt, &found, &[], true, &case);
            assert_eq!(rebuilt.epochs(), found.epochs(), "{case}");
        }
    }
}

#[test]
fn rule_salvage_goes_on_after_a_crash_at_any_step() {
    for (seed, removed) in (0..).zip([[0, 2], [0, 2], [1, 3], [1, 3]]) {
        for nth in 1.. {
            let (mut world, whole) = written(seed);
            world.catalog =
                Arc::new(Arc::<MemoryCatalog>::into_inner(world.catalog).unwrap().on(&world.disk));
            let mut lost = remove(&world, &whole, &removed);
            lost.push(corrupt(&world, &segment(&whole, 4), 1));
            world.disk.fail_from(nth);
            let log = world.try_open().ok().and_then(|directory| directory.log(&orders()));
            let is_done = log.is_some_and(|log| log.salvage_blocking(false).is_ok());
            let after = if seed % 2 == 0 { world.kill() } else { world.crash(nth) };
            let case = format!("seed {seed}, call {nth}");
            assert_keeps(&salvaged(&after, false), &whole, &lost, true, &case);
            if is_done {
                break;
            }
        }
    }
}

/// Changes the last byte of a segment's `nth` batch, or of its last one. Returns the batch's offsets.
fn corrupt(world: &World, segment: &Segment, nth: usize) -> Range<Offset> {
    let mut bytes = world.disk.read(segment.path()).unwrap();
    let all: Vec<_> = batches(&bytes.clone().into()).map(Result::unwrap).take(nth + 1).collect();
    bytes[all.iter().map(|it| it.bytes.len()).sum::<usize>() - 1] ^= 1;
    world.disk.write_atomic(segment.path(), &bytes).unwrap();
    let header = &all.last().unwrap().header;
    header.base_offset..header.next_offset()
}

#[test]
fn rule_salvage_keeps_the_batches_behind_a_corrupt_one() {
    for (nth, has_catalog) in [0, 1, 99].into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let (world, whole) = written(2);
        let count = whole.segment_count();
        let mut lost = vec![corrupt(&world, &segment(&whole, count - 2), nth)];
        // With a catalog, recovery does not read sealed segments.
        if has_catalog {
            lost.extend(remove(&world, &whole, &[1]));
            lost.push(corrupt(&world, &segment(&whole, count - 1), nth));
        }
        let case = format!("batch {nth}, {has_catalog}");
        assert_keeps(&salvaged(&world, !has_catalog), &whole, &lost, has_catalog, &case);
    }
}

#[test]
fn rule_salvage_makes_the_log_whole_if_the_missing_records_are_put_back() {
    // Another replica's segment may begin and end elsewhere.
    for (index, earlier, later) in [(0, 0, 0), (2, 0, 0), (2, 0, 2), (2, 2, 2)] {
        let (world, whole) = written(3);
        let missing = segment(&whole, index);
        let copied = missing.base_offset().plus(-earlier)..missing.next_offset().plus(later);
        let all: Vec<u8> =
            (0..4).flat_map(|it| world.disk.read(segment(&whole, it).path()).unwrap()).collect();
        let all: Vec<_> = batches(&all.into()).map(Result::unwrap).collect();
        let copy = all.into_iter().filter(|it| copied.contains(&it.header.base_offset));
        let bytes: Vec<u8> = copy.flat_map(|it| it.bytes).collect();
        remove(&world, &whole, &[index]);
        world.open().close_blocking().unwrap();
        let world = world.kill();
        world.disk.write_atomic(&whole.path().join(file_name(copied.start)), &bytes).unwrap();
        let (_directory, found) = reopen(&world, false);
        let left = found.remains().unwrap();
        assert_eq!(
            (left.last_epoch, left.gapless_end),
            (whole.latest_epoch(), whole.log_end_offset())
        );
        found.salvage_blocking(false).unwrap();
        assert_keeps(&found, &whole, &[], true, &format!("{index}, {earlier}, {later}"));
    }
}

#[test]
fn rule_salvage_takes_segments_that_are_put_back_after_a_refusal_or_over_a_bridge() {
    let mut refusals = 0;
    for seed in 0..12 {
        let ((world, whole), removed) = (written(seed), if seed < 6 { [1, 3] } else { [1, 2] });
        let paths = removed.map(|index| segment(&whole, index).path().to_owned());
        let saved = paths.map(|path| (world.disk.read(&path).unwrap(), path));
        remove(&world, &whole, &removed);
        let (directory, log) = reopen(&world, seed % 2 == 0);
        refusals += usize::from(log.salvage_blocking(false).is_err());
        directory.close_blocking().unwrap();
        let world = world.kill();
        saved.iter().for_each(|(bytes, path)| world.disk.write_atomic(path, bytes).unwrap());
        assert_keeps(&salvaged(&world, seed % 2 == 0), &whole, &[], true, &seed.to_string());
    }
    assert!(refusals > 0);
}

#[test]
fn rule_salvage_takes_a_segment_that_is_put_back_over_a_bridge_whose_incident_is_forgotten() {
    for seed in 0..6 {
        let (world, whole) = written(seed);
        let path = segment(&whole, 1).path().to_owned();
        let saved = world.disk.read(&path).unwrap();
        remove(&world, &whole, &[1]);
        let (directory, log) = reopen(&world, false);
        log.salvage_blocking(false).unwrap();
        for _ in 0..KEPT_INCIDENTS {
            log.note_incident(IncidentKind::Truncated, Offset::ZERO, Offset::ZERO, 0, "failover");
        }
        directory.close_blocking().unwrap();
        let world = world.kill();
        world.disk.write_atomic(&path, &saved).unwrap();
        assert_keeps(&salvaged(&world, false), &whole, &[], true, &seed.to_string());
    }
}

#[test]
fn rule_salvage_takes_a_segment_that_is_put_back_over_the_active_one_of_a_follower() {
    for seed in 0..6 {
        let (world, whole) = written(seed);
        let original = segment(&whole, 0);
        let saved = world.disk.read(original.path()).unwrap();
        remove(&world, &whole, &[0]);
        let bridge = all_batches(&salvaged(&world, false)).remove(0);

        let world = World::new();
        let (directory, follower) = one_log(&world);
        follower.append_as_follower(bridge.bytes, LeaderEpoch(9)).unwrap();
        directory.close_blocking().unwrap();
        let world = world.kill();
        world.disk.write_atomic(original.path(), &saved).unwrap();
        let (_directory, follower) = reopen(&world, false);
        assert_eq!(follower.log_end_offset(), Offset::ZERO, "{seed}");
        let kept = follower.salvageable.lock().first().map(|it| world.disk.read(&it.path).unwrap());
        assert_eq!(kept, Some(saved), "{seed}");
    }
}

#[test]
fn rule_salvage_keeps_a_segment_with_a_corrupt_header_that_is_put_back_over_the_active_one() {
    let epoch = LeaderEpoch(1);
    let cases = [(1, false), (3, false), (3, true)];
    for (at, (batch_count, is_empty)) in (0..HEADER_BYTES).flat_map(|at| cases.map(|it| (at, it))) {
        let world = World::new();
        let (directory, log) = one_log(&world);
        directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
        if is_empty {
            directory.close_blocking().unwrap();
        } else {
            log.append_as_follower(batch_at(Offset(29), epoch, 1), epoch).unwrap();
            directory.checkpoint_blocking().unwrap();
        }
        let (path, stored_bytes) = (log.active().path().to_owned(), log.active().size_bytes());
        let world = world.crash(0);
        let mut saved: Vec<u8> =
            (0..batch_count).flat_map(|it| batch_at(Offset(it * 10), epoch, 10)).collect();
        saved[at] ^= 2;
        world.disk.write_atomic(&path, &saved).unwrap();

        let (_directory, log) = reopen(&world, false);
        let files = world.disk.list(log.path()).unwrap();
        let mut kept = files.iter().map(|it| world.disk.read(&log.path().join(&it.name)).unwrap());
        let behind =
            &saved[usize::try_from(stored_bytes.max(log.active().size_bytes())).unwrap()..];
        assert!(kept.any(|it| it.ends_with(behind)), "{at}, {batch_count}");
        assert!(batch_count == 1 || is_empty || log.has_salvageable(), "{at}");
    }
}

#[test]
fn rule_salvage_keeps_every_byte_of_a_corrupt_segment_that_is_put_back_after_a_power_loss() {
    let epoch = LeaderEpoch(1);
    let batches = [0, 2, 4].map(|base| batch_at(Offset(base), epoch, 2));
    for stored in [&batches[..0], &batches[..1]] {
        for at in 0..batches.concat().len() {
            let world = World::new();
            let (directory, log) = one_log(&world);
            for batch in stored {
                log.append_as_follower(batch.clone(), epoch).unwrap();
            }
            directory.checkpoint_blocking().unwrap();
            let (path, world) = (log.active().path().to_owned(), world.crash(0));
            let mut saved = batches.concat();
            saved[at] ^= 2;
            world.disk.write_atomic(&path, &saved).unwrap();

            let (_directory, log) = reopen(&world, false);
            assert_eq!(with_its_copies(&world, &log, &path), saved, "{at}, {}", stored.len());
        }
    }
}

#[test]
fn rule_salvage_keeps_the_end_of_a_longer_segment_that_is_put_back_over_a_sealed_one() {
    let (world, whole) = written(0);
    let [first, second] = [0, 1].map(|it| segment(&whole, it).path().to_owned());
    // Another replica has rolled later.
    let saved = [&first, &second].map(|it| world.disk.read(it).unwrap()).concat();
    world.disk.write_atomic(&first, &saved).unwrap();
    let (_directory, log) = reopen(&world, false);
    assert_eq!(with_its_copies(&world, &log, &first), saved);
}

#[test]
fn bad_tail_on_a_full_disk_is_cut_only_if_it_is_zeroed() {
    for byte in [0, 7] {
        let world = World::new();
        let (directory, log) = one_log(&world);
        directory.checkpoint_blocking().unwrap();
        let (path, world) = (log.active().path().to_owned(), world.crash(0));
        let (tail, trash) = (vec![byte; 100_000], log.path().join("old.deleted"));
        world.disk.write_atomic(&path, &tail).unwrap();
        world.disk.write_atomic(&trash, b"takes room").unwrap();
        let space = world.disk.space(log.path()).unwrap();
        world.disk.set_capacity(Some(space.total_bytes - space.available_bytes + 50_000));

        assert_eq!(world.try_open().is_ok(), byte == 0);
        assert!(byte == 0 || !world.disk.exists(&trash));
        world.disk.set_capacity(None);
        let world = world.kill();
        let (_directory, log) = reopen(&world, false);
        assert_eq!(with_its_copies(&world, &log, &path) == tail, byte != 0);
    }
}

/// Returns the bytes of a segment, followed by those that are set aside.
fn with_its_copies(world: &World, log: &Log, segment: &Path) -> Vec<u8> {
    let files = world.disk.list(log.path()).unwrap();
    let copies = files.iter().filter(|it| it.name.ends_with(".damaged"));
    let paths = [segment.to_owned()].into_iter().chain(copies.map(|it| log.path().join(&it.name)));
    paths.flat_map(|it| world.disk.read(&it).unwrap()).collect()
}

#[test]
fn segment_that_was_truncated_in_a_gap_and_has_grown_is_not_taken_for_one_that_was_put_back() {
    let (world, epoch) = (World::new(), LeaderEpoch(1));
    let (_directory, log) = one_log(&world);
    let append = |base| log.append_as_follower(batch_at(Offset(base), epoch, 3), epoch).unwrap();
    append(0);
    append(10);
    log.set_high_watermark(Offset(5));
    log.advance_log_start_blocking(Offset(5)).unwrap();
    log.truncate_to_blocking(Offset(7)).unwrap();
    assert_eq!(log.log_end_offset(), Offset(5));
    append(20);
    let (_directory, log) = reopen(&world.kill(), false);
    assert_eq!((log.log_end_offset(), log.remains()), (Offset(23), None));
}

#[test]
fn interrupted_truncation_at_the_log_start_is_not_taken_for_a_segment_that_was_put_back() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    for _ in 0..3 {
        log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
    }
    let path = log.active().path().to_owned();
    let uncut = world.disk.read(&path).unwrap();
    log.set_high_watermark(Offset(4));
    log.advance_log_start_blocking(Offset(4)).unwrap();
    log.truncate_to_blocking(Offset(4)).unwrap();
    let world = world.crash(0);
    world.disk.write_atomic(&path, &uncut).unwrap();
    assert_eq!(reopen(&world, false).1.remains(), None);
}

#[test]
fn corrupt_header_before_a_torn_tail_is_not_taken_for_a_segment_that_was_put_back() {
    for at in 0..HEADER_BYTES {
        let world = World::new();
        let (directory, log) = one_log(&world);
        log.append_as_leader(batch(3), LeaderEpoch(1), AppendOrigin::Client).unwrap();
        directory.checkpoint_blocking().unwrap();
        let (path, world) = (log.active().path().to_owned(), world.kill());
        let mut bytes = [&world.disk.read(&path).unwrap()[..], b"torn"].concat();
        bytes[at] ^= 2;
        world.disk.write_atomic(&path, &bytes).unwrap();
        assert_eq!(reopen(&world, false).1.log_end_offset(), Offset(3), "{at}");
    }
}

#[test]
fn rule_salvage_commits_no_aborted_transaction_if_half_of_a_bridged_gap_is_put_back() {
    for seed in 0..12 {
        let (world, whole) = written(seed);
        let first = segment(&whole, 1);
        let saved = world.disk.read(first.path()).unwrap();
        let lost = remove(&world, &whole, &[1, 2]);
        let (directory, log) = reopen(&world, false);
        log.salvage_blocking(false).unwrap();
        directory.close_blocking().unwrap();
        let world = world.kill();
        world.disk.write_atomic(first.path(), &saved).unwrap();
        let (_directory, log) = reopen(&world, false);
        assert_is_exact_or_refused(&log, &whole, &lost[1..], &seed.to_string());
    }
}

#[tokio::test]
async fn rule_salvage_takes_nothing_back_after_the_log_has_gone_another_way() {
    for was_in_sync in [true, false] {
        let (world, whole) = written(4);
        let end = remove(&world, &whole, &[1])[0].start;
        let (_directory, log) = reopen(&world, false);
        match was_in_sync {
            true => log.forgo_salvage().await.unwrap(),
            false => {
                _ = log
                    .append_as_follower(batch_at(end, LeaderEpoch(20), 1), LeaderEpoch(20))
                    .unwrap()
            }
        }
        let after = world.kill();
        assert_eq!(salvaged(&after, false).log_end_offset(), log.log_end_offset());
        let files = after.disk.list(log.path()).unwrap();
        let kept = files.iter().filter(|it| it.name.ends_with(".damaged")).count();
        assert_eq!(kept, whole.segment_count() - 2);
    }
}

#[test]
fn rule_salvage_leaves_no_hole_where_a_power_loss_has_taken_unsynced_records() {
    let mut cuts = 0;
    for seed in 0..50 {
        let found = reopen(&unsynced().0.crash(seed), false).1;
        cuts += usize::from(found.recovery().truncated.is_some());
        assert_eq!(found.remains(), None, "seed {seed}");
    }
    assert!(cuts > 0);
}

fn unsynced() -> (World, Whole) {
    let world = World::new();
    let (directory, log) = one_log(&world);
    directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
    log.set_config(small_segments());
    write_transactions(&log, 60, 5);
    (world, Whole::of(log))
}

#[test]
fn rule_salvage_keeps_unsynced_records_if_only_the_process_has_died() {
    let (world, whole) = unsynced();
    let killed = world.kill();
    let lost = remove(&killed, &whole, &[1]);
    assert_is_exact_or_refused(&reopen(&killed, false).1, &whole, &lost, "missing");
    for nth in 0..12 {
        let killed = unsynced().0.kill();
        let lost = corrupt(&killed, &segment(&whole, 1), nth);
        // A batch with data has ended no transaction.
        let is_data = whole.content.iter().any(|it| it.0 == lost.start);
        let (case, (_directory, log)) = (format!("batch {nth}"), reopen(&killed, false));
        assert_ne!(assert_is_exact_or_refused(&log, &whole, &[lost], &case), is_data, "{case}");
    }
}

#[test]
fn rule_salvage_keeps_the_history_through_a_second_loss() {
    for seed in 0..10 {
        let (world, whole) = written(seed);
        let mut lost = remove(&world, &whole, &[3, whole.segment_count() - 1]);
        world.open().close_blocking().unwrap();
        let world = world.kill();
        lost.extend(remove(&world, &whole, &[1]));
        let found = salvaged(&world, false);
        assert_keeps(&found, &whole, &lost, true, &format!("seed {seed}"));
        assert_eq!(found.epochs(), whole.epochs());
    }
}

#[test]
fn rule_salvage_guesses_no_outcome_if_its_history_is_corrupt_or_gone() {
    let mut refusals = 0;
    for seed in 0..12 {
        let (world, whole) = written(seed);
        let lost = remove(&world, &whole, &[2]);
        world.open().close_blocking().unwrap();
        let (world, path) = (world.kill(), whole.path().join("salvage.history"));
        let bytes = world.disk.read(&path).unwrap();
        match seed % 3 {
            0 => world.disk.remove_file(&path).unwrap(),
            1 => world.disk.write_atomic(&path, &bytes[1..]).unwrap(),
            _ => world.disk.write_atomic(&path, &[]).unwrap(),
        }
        let (_directory, log) = reopen(&world, false);
        refusals += usize::from(assert_is_exact_or_refused(&log, &whole, &lost, &seed.to_string()));
    }
    assert!(refusals > 0);
}

#[test]
fn rule_salvage_does_not_guess_whose_marker_is_corrupt() {
    let mut refusals = 0;
    for seed in 0..30 {
        let (world, whole) = written(seed);
        remove(&world, &whole, &[0]);
        let rotten = segment(&whole, 3);
        let mut bytes = world.disk.read(rotten.path()).unwrap();
        let all: Vec<_> = batches(&bytes.clone().into()).map(Result::unwrap).collect();
        let Some(nth) = all.iter().position(|it| it.header.is_control()) else { continue };
        let marker = &mut bytes[all[..nth].iter().map(|it| it.bytes.len()).sum()..];
        match seed % 3 {
            0 => marker[..HEADER_BYTES].fill(0),
            // The control bit, and the producer id.
            1 => marker[22] ^= 0x20,
            _ => marker[49] ^= 1,
        }
        // An earlier cut has kept a record that had the marker's offset.
        let offset = all[nth].header.base_offset;
        for label in ["0", "0-9", "tail.0"] {
            let copy = whole.path().join(format!("{}.{label}.damaged", file_name(offset)));
            world.disk.write_atomic(&copy, &batch_at(offset, LeaderEpoch(0), 1)).unwrap();
        }
        world.disk.write_atomic(rotten.path(), &bytes).unwrap();
        let (_directory, log) = reopen(&world, false);
        match log.salvage_blocking(false) {
            Ok(()) => {
                let lost = Offset::ZERO..segment(&whole, 1).base_offset();
                assert_keeps(&log, &whole, &[lost], true, &seed.to_string());
            }
            Err(SalvageError::TransactionInDoubt { gap, .. }) => {
                assert_eq!(gap, all[nth].header.base_offset..all[nth].header.next_offset());
                refusals += 1;
            }
            Err(other) => panic!("{other}"),
        }
    }
    assert!(refusals > 0);
}

#[test]
fn rule_salvage_keeps_the_catalogs_history_while_the_disk_has_no_room_for_it() {
    for nth in 1.. {
        let (world, whole) = written(1);
        let lost = remove(&world, &whole, &[2]);
        world.disk.fail(Operation::Grow, nth);
        drop(world.try_open());
        if world.disk.fails_later(Operation::Grow) {
            break;
        }
        assert_keeps(&salvaged(&world.kill(), false), &whole, &lost, true, &format!("write {nth}"));
    }
}

#[test]
fn rule_salvage_is_not_misled_by_a_corrupt_offset_or_epoch() {
    // The last byte but one of each of those fields.
    for field in [6, 14] {
        let (world, whole) = written(6);
        let (mut lost, rotten) = (remove(&world, &whole, &[1]), segment(&whole, 4));
        let mut bytes = world.disk.read(rotten.path()).unwrap();
        let last = batches(&bytes.clone().into()).last().unwrap().unwrap();
        let position = bytes.len() - last.bytes.len();
        bytes[position + field] ^= 1;
        world.disk.write_atomic(rotten.path(), &bytes).unwrap();
        lost.push(last.header.base_offset..last.header.next_offset());
        assert_keeps(&salvaged(&world, false), &whole, &lost, true, &format!("byte {field}"));
    }
}

#[test]
fn rule_salvage_finds_the_batches_behind_a_zeroed_header_but_none_within_a_record() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    let mut wrapping = BatchBuilder::new(Offset::ZERO);
    let inner = [batch_at(Offset(50), EPOCH, 1), batch_at(Offset(51), EPOCH, 1)].concat();
    wrapping.push(START, None, Some(&inner), &[]).unwrap();
    for records in [batch(3), wrapping.build().unwrap(), batch(2), batch(2)] {
        log.append_as_leader(records, EPOCH, AppendOrigin::Client).unwrap();
    }
    let (whole, killed) = (Whole::of(log), world.kill());
    let mut bytes = killed.disk.read(whole.active().path()).unwrap();
    bytes[batch(3).len()..][..HEADER_BYTES].fill(0);
    killed.disk.write_atomic(whole.active().path(), &bytes).unwrap();
    assert_keeps(&salvaged(&killed, true), &whole, &[Offset(3)..Offset(4)], true, "zeroed");
}

#[test]
fn log_with_segments_set_aside_does_not_go_back_to_kafka() {
    let (world, whole) = written(7);
    remove(&world, &whole, &[1]);
    let directory = world.open();
    let staged = Staging::build(&directory, directory.path());
    assert!(matches!(staged, Err(StageError::Partial(_))), "{staged:?}");
}
