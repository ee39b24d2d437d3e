//! A log whose oldest records lie only in remote storage. A twin with the same records plays that storage: its segments
//! are the chunks.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};

use super::world::*;
use crate::to_kafka::Staging;
use crate::trim::start_file::{START_FILE, StartFile};
use crate::{
    AppendOrigin, Backlog, FoundByTime, Log, LogDirectory, ProducerSnapshot, ReadError, ReadMode,
    RemoteChunk, RemoteReads, RemoteStart, TruncateError,
};
use ottla_record::{BatchBuilder, BatchHeader, EndTransactionMarker};
use ottla_storage::{Disk, MemoryCatalog};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

const HOUR: Duration = Duration::from_secs(3600);
/// A time at which all records are past local retention, and none is past retention.
const LATER: TimestampMs = TimestampMs(START.0 + 2 * 3_600_000);
const END: i64 = 120;

fn tiered() -> TopicConfig {
    let mut config = small_segments();
    config.remote.is_enabled = true;
    config.remote.local_retention_ms = Some(HOUR);
    config
}

/// Appends 12 rounds of 10 offsets. The leader epoch rises at 30, 60 and 90. Producer 7 is idempotent. Each transaction
/// of producer 1 begins at the end of a round, and is aborted at the end of the next: the last one stays open.
fn write(log: &Log) {
    for round in 0..12 {
        let append = |records, origin| {
            log.append_as_leader(records, LeaderEpoch(round / 3), origin).unwrap();
        };
        append(idempotent(7, 0, round * 4, 4), AppendOrigin::Client);
        append(batch(4), AppendOrigin::Client);
        let marker = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
        let marker = marker.batch(START, ProducerId(1), ProducerEpoch(0)).unwrap();
        append(marker, AppendOrigin::Coordinator);
        let builder = BatchBuilder::new(Offset::ZERO);
        let builder = builder.producer(ProducerId(1), ProducerEpoch(0), round).transactional();
        append(fill(builder, 1), in_transaction(log, 1));
    }
    log.set_high_watermark(Offset(END));
    log.flush_blocking().unwrap();
}

fn written(world: &World, config: TopicConfig) -> (Arc<LogDirectory>, Arc<Log>) {
    let directory = world.open();
    let log = directory.create(&orders(), TOPIC_ID, config).unwrap();
    write(&log);
    (directory, log)
}

/// Applies local retention with everything below `tiered_end` uploaded.
fn offload(log: &Log, tiered_end: i64) -> usize {
    log.set_tiered_end(Some(Offset(tiered_end)));
    log.delete_old_segments_blocking(LATER).unwrap()
}

/// The local start of [`half_remote`].
const LOCAL: i64 = 60;

/// A log that starts at 4, and has the records from [`LOCAL`] on.
fn half_remote(world: &World) -> (Arc<LogDirectory>, Arc<Log>) {
    let (directory, log) = written(world, tiered());
    log.advance_log_start_blocking(Offset(4)).unwrap();
    offload(&log, 65);
    assert_eq!(ends(&log), (4, LOCAL, END));
    (directory, log)
}

fn ends(log: &Log) -> (i64, i64, i64) {
    (log.log_start_offset().0, log.local_log_start_offset().0, log.log_end_offset().0)
}

fn epochs(log: &Log) -> Vec<(i32, i64)> {
    log.epoch_starts().into_iter().map(|(epoch, start)| (epoch.0, start.0)).collect()
}

pub(super) fn reopen(world: &World, has_lost_catalog: bool) -> (Arc<LogDirectory>, Arc<Log>) {
    let environment = match has_lost_catalog {
        true => world.environment_with_damaged_catalog(),
        false => world.environment(),
    };
    let directory = LogDirectory::open(World::options(), environment).unwrap();
    let log = directory.log(&orders()).unwrap();
    (directory, log)
}

#[derive(Debug)]
struct Twin {
    log: Arc<Log>,
    _directory: Arc<LogDirectory>,
    is_loading: AtomicBool,
    discarded: AtomicUsize,
    /// The records from here on belong to another leader's log.
    until: Offset,
}

impl Twin {
    fn attach(world: &World, to: &Log, until: i64) -> Arc<Twin> {
        let (_directory, log) = written(world, TopicConfig { segment_bytes: 1_200, ..tiered() });
        let (is_loading, discarded) = Default::default();
        let twin = Arc::new(Twin { log, _directory, is_loading, discarded, until: Offset(until) });
        to.set_remote_reads(Some(Arc::clone(&twin) as _));
        twin
    }
}

impl RemoteReads for Twin {
    fn chunk(&self, offset: Offset) -> Result<RemoteChunk, ReadError> {
        if self.is_loading.load(Ordering::Relaxed) {
            return Err(ReadError::Loading { offset });
        }
        let segments = self.log.segments.load();
        let segment = Arc::clone(segments.iter().rfind(|it| it.base_offset() <= offset).unwrap());
        let next_offset = segment.next_offset().min(self.until);
        let aborted = aborted_between(&self.log, segment.base_offset(), next_offset).into();
        Ok(RemoteChunk { segment, next_offset, aborted })
    }

    fn loaded(&self, _: Offset) -> BoxFuture<'static, ()> {
        ready(()).boxed()
    }

    fn discard(&self, _: Offset) {
        self.discarded.fetch_add(1, Ordering::Relaxed);
    }

    fn offset_for_timestamp(
        &self,
        _: TimestampMs,
        _: Range<Offset>,
    ) -> BoxFuture<'static, Result<Option<FoundByTime>, ReadError>> {
        panic!("the log looks up times only in its own segments")
    }

    fn max_timestamp_offset(
        &self,
        offsets: Range<Offset>,
    ) -> BoxFuture<'static, Result<Option<FoundByTime>, ReadError>> {
        self.offset_for_timestamp(START, offsets)
    }
}

#[test]
fn local_retention_removes_only_what_is_uploaded_and_committed() {
    let by_bytes = |limit| {
        let mut config = tiered();
        config.remote.local_retention_ms = None;
        config.remote.local_retention_bytes = Some(limit);
        config
    };
    let expired = TopicConfig { retention_ms: Some(HOUR), ..tiered() };
    for (what, config, tiered_end, high_watermark, expected) in [
        ("nothing is known", tiered(), None, END, (0, 0)),
        ("within a segment", tiered(), Some(59), END, (0, 40)),
        ("not committed", tiered(), Some(END), 45, (0, 40)),
        ("the active segment too", tiered(), Some(END), END, (0, END)),
        ("by bytes", by_bytes(3_000), Some(END), END, (0, 80)),
        ("by bytes, not uploaded", by_bytes(0), Some(20), END, (0, 20)),
        ("without tiering", small_segments(), Some(END), END, (0, 0)),
        ("retention needs no upload", expired, None, 45, (40, 40)),
    ] {
        let (_directory, log) = written(&World::new(), config);
        log.set_high_watermark(Offset(high_watermark));
        log.set_tiered_end(tiered_end.map(Offset));
        log.delete_old_segments_blocking(LATER).unwrap();
        assert_eq!(ends(&log), (expected.0, expected.1, END), "{what}");
        assert_eq!(epochs(&log)[0].1, expected.0, "{what}: the epochs reach to the log start");
    }
}

#[test]
fn retention_leaves_the_log_start_to_the_leader_until_tiering_is_switched_off() {
    let world = World::new();
    half_remote(&world);
    let world = world.crash(1);
    let (_directory, log) = reopen(&world, false);
    assert_eq!(ends(&log), (4, LOCAL, END), "although it has no configuration yet");
    log.set_config(TopicConfig { retention_ms: Some(HOUR), retention_bytes: Some(0), ..tiered() });
    assert_eq!(log.delete_old_segments_blocking(LATER).unwrap(), 0);
    assert_eq!(ends(&log), (4, LOCAL, END));
    log.set_tiered_end(Some(Offset(65)));

    log.set_config(small_segments());
    assert_eq!(log.tiered_end(), None);
    assert_eq!(log.delete_old_segments_blocking(LATER).unwrap(), 0);
    assert_eq!((ends(&log), epochs(&log)), ((LOCAL, LOCAL, END), vec![(2, 60), (3, 90)]));
    let file = StartFile::read(&*world.disk, log.path()).unwrap();
    assert_eq!(file, Some(StartFile::at(log.first_base_offset())));
}

#[test]
fn tiered_end_is_forgotten_where_other_records_may_be_written() {
    let (_directory, log) = written(&World::new(), tiered());
    log.set_tiered_end(Some(Offset(500)));
    assert_eq!(log.tiered_end(), Some(Offset(END)));
    log.set_tiered_end(Some(Offset(80)));
    log.truncate_to_blocking(Offset(80)).unwrap();
    assert_eq!(log.tiered_end(), Some(Offset(80)));
    log.truncate_to_blocking(Offset(74)).unwrap();
    assert_eq!(log.tiered_end(), None);
    log.set_tiered_end(Some(Offset(20)));
    log.truncate_fully_and_start_at_blocking(Offset(10)).unwrap();
    assert_eq!(log.tiered_end(), None);
}

#[test]
fn every_kind_of_read_is_the_same_in_both_tiers() {
    let (_directory, log) = half_remote(&World::new());
    let twin = Twin::attach(&World::new(), &log, END);
    assert_eq!(read_all(&log, 700), read_all(&twin.log, 700)[4..]);
    let (mode, end) = (ReadMode::Blocking, Offset(END));
    for from in (4..END).map(Offset) {
        let reads = |log: &Log| {
            let found = log.find(mode, from, end, 1, true).unwrap().map(|it| it.next_offset);
            let headers = log.batch_headers(mode, from..end, 1, 1).unwrap();
            let aborted = [1, 15, END].map(|count| aborted_between(log, from, from.plus(count)));
            (log.read(from, end, 1, true).unwrap(), found, headers, aborted)
        };
        assert_eq!(reads(&log), reads(&twin.log), "from {from}");
    }
    assert!(matches!(log.read(Offset(3), end, 1, true), Err(ReadError::OutOfRange { .. })));
    assert_eq!(log.offset_for_timestamp(START).unwrap().unwrap().1, Offset(LOCAL));
}

#[test]
fn remote_read_ends_where_the_object_leaves_this_log() {
    let (_directory, log) = half_remote(&World::new());
    Twin::attach(&World::new(), &log, 14);
    let (mode, from, end) = (ReadMode::Blocking, Offset(10), Offset(END));
    assert_eq!(log.read(from, end, usize::MAX, true).unwrap().next_offset, Offset(14));
    assert_eq!(log.find(mode, from, end, 9_999, true).unwrap().unwrap().next_offset, Offset(14));
    assert_eq!(log.batch_headers(mode, from..end, 99, 9_999).unwrap().len(), 1);
    assert!(matches!(log.read(Offset(14), end, 1, true), Err(ReadError::Remote(_))));
}

#[test]
fn reader_waits_for_remote_records_and_for_their_aborted_transactions() {
    let (_directory, log) = half_remote(&World::new());
    let (mode, from, end) = (ReadMode::Cached, Offset(10), Offset(END));
    let is_loading = |error| matches!(error, ReadError::Loading { .. });
    assert!(log.read_in(mode, from, end, 1, true).is_err_and(is_loading), "not claimed yet");
    Twin::attach(&World::new(), &log, END).is_loading.store(true, Ordering::Relaxed);
    assert!(log.read_in(mode, from, end, 1, true).is_err_and(is_loading));
    assert!(log.find(mode, from, end, 1, true).is_err_and(is_loading));
    assert!(log.batch_headers(mode, from..end, 1, 1).is_err_and(is_loading));
    assert!(log.read_in(mode, from, end, 0, false).unwrap().records.is_empty(), "none is wanted");

    let slice = log.read(Offset(LOCAL), end, usize::MAX, true).unwrap();
    offload(&log, 100);
    let aborted = log.aborted_transactions(mode, Offset(LOCAL), slice.next_offset);
    assert!(aborted.is_err_and(is_loading), "the log has forgotten them since the read");
}

#[test]
fn unreadable_chunk_is_discarded_and_is_no_local_damage() {
    let (remote, (_directory, log)) = (World::new(), half_remote(&World::new()));
    let twin = Twin::attach(&remote, &log, END);
    remote.disk.set_broken(true);
    let error = log.read(Offset(10), Offset(END), 1, true).unwrap_err();
    assert!(matches!(&error, ReadError::Remote(text) if text.contains("orders-0")), "{error}");
    assert_eq!(twin.discarded.load(Ordering::Relaxed), 1);
    assert_eq!((log.segments_to_mend(), log.incidents()), (vec![], vec![]));
}

/// A change of a [`half_remote`] log, the ends that it leaves, and the epochs below the local start then.
type Change = (&'static str, fn(&Log) -> bool, (i64, i64, i64), &'static [(i32, i64)]);

fn retain(log: &Log, tiered_end: i64) -> bool {
    log.set_tiered_end(Some(Offset(tiered_end)));
    log.delete_old_segments_blocking(LATER).is_ok()
}

fn advance(log: &Log, offset: i64) -> bool {
    log.advance_log_start_blocking(Offset(offset)).is_ok()
}

fn cut(log: &Log, offset: i64) -> bool {
    log.truncate_to_blocking(Offset(offset)).is_ok()
}

fn begin_at(log: &Log, offset: i64) -> bool {
    log.truncate_fully_and_start_at_blocking(Offset(offset)).is_ok()
}

fn restore(log: &Log, log_start: i64, next_offset: i64) -> bool {
    let epochs = [(0, 0), (1, 30), (2, 60), (3, 90), (8, 150), (9, 200)];
    let start = RemoteStart {
        log_start: Offset(log_start),
        next_offset: Offset(next_offset),
        epochs: epochs.map(|(epoch, start)| (LeaderEpoch(epoch), Offset(start))).to_vec(),
        producers: None,
    };
    log.start_behind_remote_blocking(start).is_ok()
}

const CHANGES: &[Change] = &[
    (
        "local retention",
        |log| retain(log, 100),
        (4, 100, END),
        &[(0, 4), (1, 30), (2, 60), (3, 90)],
    ),
    ("of everything", |log| retain(log, END), (4, END, END), &[(0, 4), (1, 30), (2, 60), (3, 90)]),
    ("deletion of some remote", |log| advance(log, 35), (35, LOCAL, END), &[(1, 35)]),
    ("deletion of all remote", |log| advance(log, LOCAL), (LOCAL, LOCAL, END), &[]),
    ("deletion in both tiers", |log| advance(log, 85), (85, 85, END), &[]),
    ("cut at the local start", |log| cut(log, LOCAL), (4, LOCAL, LOCAL), &[(0, 4), (1, 30)]),
    ("cut among the remote", |log| cut(log, 30), (4, 30, 30), &[(0, 4)]),
    ("cut at the log start", |log| cut(log, 4), (4, 4, 4), &[]),
    ("anew among the remote", |log| begin_at(log, 40), (4, 40, 40), &[(0, 4), (1, 30)]),
    ("anew before the start", |log| begin_at(log, 2), (2, 2, 2), &[]),
    ("anew behind the end", |log| begin_at(log, 300), (300, 300, 300), &[]),
    ("restored ahead", |log| restore(log, 95, 200), (95, 200, 200), &[(3, 95), (8, 150)]),
    ("restored further back", |log| restore(log, 0, 40), (0, 40, 40), &[(0, 0), (1, 30)]),
];

/// The first local retention, of a log that has no start file and no checkpoint yet.
const FIRST: Change = ("the first", |log| retain(log, 65), (0, LOCAL, END), &[(0, 0), (1, 30)]);

fn remote_epochs(log: &Log) -> Vec<(i32, i64)> {
    epochs(log).into_iter().filter(|(_, start)| *start < log.local_log_start_offset().0).collect()
}

/// Checks a log that has come back from a change that was interrupted, unless `is_done`.
fn check_recovered(log: &Log, before: (i64, i64, i64), change: &Change, is_done: bool, case: &str) {
    let (&(_, _, after, after_epochs), (start, local, end)) = (change, ends(log));
    if is_done && !(log.recovery().rebuilt && after.0 == after.1) {
        assert_eq!((ends(log), &remote_epochs(log)[..]), (after, after_epochs), "{case}");
    }
    assert!(start <= before.0.max(after.0), "{case}: starts at {start}");
    assert!(start <= local && local <= before.1.max(after.1), "{case}: local from {local}");
    if after.2 == END {
        assert_eq!(end, END, "{case}");
    }
    if !log.recovery().rebuilt {
        let is_cut = (start, local) == (after.0, after.1);
        assert!(ends(log) == before || is_cut, "{case}: {:?}", ends(log));
    }
    for offset in start..local.min(END) {
        let epoch = LeaderEpoch(i32::try_from(offset / 30).unwrap());
        assert_eq!(log.epoch_at(Offset(offset)), Some(epoch), "{case}: at {offset}");
    }
    let mut next = Offset(local);
    while next.0 < end {
        let slice = log.read(next, Offset(end), usize::MAX, true).unwrap();
        let first = BatchHeader::parse(&slice.records).unwrap();
        assert!(first.base_offset <= next, "{case}: {next} is missing");
        next = slice.next_offset;
    }
}

/// Makes a change whose `nth` call to the disk is its last, and stops the machine. Returns true if the change was done.
fn interrupt(change: &Change, nth: u64, seed: u64, is_lost: bool) -> bool {
    let case = format!("{}, call {nth}, seed {seed}, catalog lost: {is_lost}", change.0);
    let mut world = World::new();
    world.catalog = Arc::new(MemoryCatalog::new().on(&world.disk));
    let (_directory, log) =
        if change.0 == FIRST.0 { written(&world, tiered()) } else { half_remote(&world) };
    let before = ends(&log);
    world.disk.fail_from(nth);
    let is_done = change.1(&log);
    let after = if seed == 0 { world.kill() } else { world.crash(seed) };
    if is_done {
        assert_eq!((ends(&log), &remote_epochs(&log)[..]), (change.2, change.3), "{case}");
        let file = StartFile::read(&*after.disk, log.path()).unwrap();
        assert_eq!(file, Some(log.start_file()), "{case}");
        assert_eq!(file.unwrap().starts.has_remote(), !change.3.is_empty(), "{case}");
    }
    let (_directory, log) = reopen(&after, is_lost);
    check_recovered(&log, before, change, is_done, &case);
    if !is_lost && log.starts().has_remote() {
        let (_directory, again) = reopen(&after.kill(), true);
        let state = |log: &Log| (log.starts(), remote_epochs(log));
        assert_eq!(state(&again), state(&log), "{case}: the file was corrected");
    }
    is_done
}

#[test]
fn crash_at_any_step_loses_no_remote_record_even_with_the_catalog_lost() {
    for change in CHANGES.iter().chain([&FIRST]) {
        for nth in 1.. {
            let stops = [0, nth, nth + 100].into_iter().flat_map(|it| [(it, false), (it, true)]);
            if stops.filter(|&(seed, is_lost)| interrupt(change, nth, seed, is_lost)).count() > 0 {
                break;
            }
        }
    }
}

#[test]
fn start_file_and_catalog_stand_in_for_each_other() {
    let known = vec![(0, 4), (1, 30)];
    for (content, has_lost_catalog, expected) in [
        (None, false, ((4, LOCAL, END), known.clone())),
        (Some(b"rot"), false, ((4, LOCAL, END), known.clone())),
        // Nothing shows that the first segment is the first, so all are set aside.
        (Some(b"rot"), true, ((0, 0, 0), vec![])),
    ] {
        let world = World::new();
        let path = half_remote(&world).1.path().join(START_FILE);
        match content {
            Some(content) => world.disk.write_atomic(&path, content).unwrap(),
            None => world.disk.remove_file(&path).unwrap(),
        }
        let after = world.kill();
        let logs = [reopen(&after, has_lost_catalog), reopen(&after.crash(1), true)];
        for (_, log) in logs {
            assert_eq!((ends(&log), remote_epochs(&log)), expected);
        }
    }
}

#[test]
fn restored_follower_knows_the_producers_and_the_open_transaction() {
    let (_leaders, leader) = written(&World::new(), tiered());
    let rest = leader.read(Offset(LOCAL), Offset(70), usize::MAX, true).unwrap().records;
    let expected = aborted_between(&leader, Offset(LOCAL), Offset(69));
    leader.truncate_to_blocking(Offset(LOCAL)).unwrap();
    let states = leader.producer_states().into_iter().collect();
    let producers = Some(ProducerSnapshot { states, ..ProducerSnapshot::default() });
    let epochs = leader.epoch_starts();
    let start = RemoteStart { log_start: Offset(4), next_offset: Offset(LOCAL), epochs, producers };

    for crashes in [false, true] {
        let world = World::new();
        let (directory, log) = written(&world, tiered());
        let beyond = RemoteStart { log_start: Offset(61), ..start.clone() };
        let refused = log.start_behind_remote_blocking(beyond);
        assert!(matches!(refused, Err(TruncateError::OutOfRange { .. })));
        log.start_behind_remote_blocking(start.clone()).unwrap();
        let (_directory, log) =
            if crashes { reopen(&world.crash(1), false) } else { (directory, log) };
        assert_eq!(log.producer_states(), leader.producer_states());
        assert_eq!((log.last_stable_offset(), log.high_watermark()), (Offset(59), Offset(LOCAL)));
        assert_eq!(log.latest_epoch(), Some(LeaderEpoch(1)));
        log.append_as_follower(rest.clone(), LeaderEpoch(2)).unwrap();
        assert_eq!(aborted_between(&log, Offset(LOCAL), Offset(69)), expected);
        let lead = |records| log.append_as_leader(records, LeaderEpoch(5), AppendOrigin::Client);
        assert_eq!(lead(idempotent(7, 0, 20, 4)).unwrap().base_offset, Offset(50), "a duplicate");
        assert!(lead(idempotent(8, 0, 3, 1)).is_err(), "all producers are known");
        log.truncate_to_blocking(Offset(LOCAL)).unwrap();
        assert_is_duplicate(&log, idempotent(7, 0, 20, 4), 50, "after a truncation");
    }
}

fn assert_is_duplicate(log: &Log, records: bytes::Bytes, base_offset: i64, case: &str) {
    let info = log.append_as_leader(records, LeaderEpoch(5), AppendOrigin::Client).unwrap();
    assert_eq!((info.duplicate, info.base_offset), (true, Offset(base_offset)), "{case}");
}

#[test]
fn rule_sequences_a_truncation_keeps_the_producers_of_removed_segments() {
    for (case, is_tiered, writes_first, has_lost_catalog) in [
        ("tiered", true, false, None),
        ("tiered, after a restart", true, false, Some(false)),
        ("tiered, with the catalog lost", true, false, Some(true)),
        ("tiered while the last batch is not committed", true, true, Some(false)),
        ("deleted", false, false, None),
        ("deleted while the last batch is not committed", false, true, Some(true)),
    ] {
        let world = World::new();
        let directory = world.open();
        let log = directory.create(&orders(), TOPIC_ID, tiered()).unwrap();
        let append = |records| {
            log.append_as_leader(records, EPOCH, AppendOrigin::Client).unwrap();
        };
        append(idempotent(7, 0, 0, 2));
        append(idempotent(8, 0, 0, 2));
        (0..20).for_each(|_| append(batch(4)));
        log.set_high_watermark(Offset(84));
        // With its next epoch, the log no longer remembers the producer's earlier batch.
        let next_epoch = idempotent(8, 1, 0, 1);
        if writes_first {
            append(next_epoch.clone());
        }
        // In two steps: the second has only what the first has kept.
        for start in [35, 65] {
            match is_tiered {
                true => assert!(offload(&log, start) > 0, "{case}"),
                false => log.advance_log_start_blocking(Offset(start)).unwrap(),
            }
        }
        if !writes_first {
            append(next_epoch);
        }
        let (_directory, log) = match has_lost_catalog {
            Some(is_lost) => reopen(&world.kill(), is_lost),
            None => (directory, log),
        };
        log.truncate_to_blocking(Offset(84)).unwrap();
        assert_is_duplicate(&log, idempotent(7, 0, 0, 2), 0, case);
        assert_is_duplicate(&log, idempotent(8, 0, 0, 2), 2, case);
    }
}

#[test]
fn rule_sequences_a_full_disk_that_keeps_its_segments_keeps_the_earlier_producers() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.set_config(tiered());
    for records in [idempotent(7, 0, 0, 2)].into_iter().chain((0..20).map(|_| batch(4))) {
        log.append_as_leader(records, EPOCH, AppendOrigin::Client).unwrap();
    }
    log.set_high_watermark(Offset(82));
    assert!(offload(&log, 35) > 0);
    let before = ends(&log);
    world.disk.set_capacity(Some(0));
    log.set_tiered_end(Some(Offset(65)));
    log.delete_old_segments_blocking(LATER).expect_err("the new start cannot be written");
    world.disk.set_capacity(None);

    let (_directory, log) = reopen(&world.kill(), true);
    assert_eq!(ends(&log), before);
    assert_is_duplicate(&log, idempotent(7, 0, 0, 2), 0, "after the loss of the catalog");
}

#[test]
fn rule_sequences_a_lost_abort_marker_brings_back_the_epoch_and_the_remote_batch() {
    for loses_file in [false, true] {
        let world = World::new();
        let (directory, log) = one_log(&world);
        log.set_config(tiered());
        let append = |records, origin| log.append_as_leader(records, EPOCH, origin).unwrap();
        let (id, epoch) = (ProducerId(1), ProducerEpoch(3));
        let builder = BatchBuilder::new(Offset::ZERO).producer(id, epoch, 0).transactional();
        append(fill(builder, 2), AppendOrigin::Transaction(log.begin_verification(id, epoch)));
        for _ in 0..20 {
            append(batch(4), AppendOrigin::Client);
        }
        let marker = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
        let marker = marker.batch(START, id, ProducerEpoch(4)).unwrap();
        append(marker, AppendOrigin::Coordinator);
        log.set_high_watermark(Offset(83));
        // In two steps: the second has only what the first has kept.
        assert!(offload(&log, 35) > 0 && offload(&log, 65) > 0);
        let local_start = log.local_log_start_offset();
        assert_eq!(
            log.producers_below(local_start)[&id].epoch,
            epoch,
            "for a move, without the store"
        );

        let (_directory, log) = if loses_file {
            settle(&directory, &log);
            let path = log.segments.load()[0].path().to_owned();
            let world = world.kill();
            world.disk.remove_file(&path).unwrap();
            reopen(&world, false)
        } else {
            log.truncate_to_blocking(local_start).unwrap();
            (directory, log)
        };
        assert_eq!(log.log_end_offset(), local_start);
        let [(_, state)] = &log.producer_states()[..] else { panic!("one producer wrote") };
        let last = state.batches.back().map(|batch| batch.base_offset);
        let open = state.transaction_start;
        assert_eq!((state.epoch, last, open), (epoch, Some(Offset(0)), Some(Offset(0))));
    }
}

#[test]
fn rule_sequences_a_truncation_among_the_remote_records_keeps_the_producers_that_it_knows() {
    let (_directory, log) = one_log(&World::new());
    log.set_config(tiered());
    for records in [idempotent(7, 0, 0, 2)].into_iter().chain((0..20).map(|_| batch(4))) {
        log.append_as_leader(records, EPOCH, AppendOrigin::Client).unwrap();
    }
    log.set_high_watermark(Offset(82));
    offload(&log, 65);
    assert!(log.local_log_start_offset() > Offset(10));
    log.truncate_to_blocking(Offset(10)).unwrap();
    assert_is_duplicate(&log, idempotent(7, 0, 0, 2), 0, "it has written nothing since");
}

#[test]
fn producers_within_an_object_follow_from_its_batches_up_to_there() {
    let (_directory, log) = written(&World::new(), tiered());
    let chunk = log.read(Offset(0), Offset(20), usize::MAX, true).unwrap().records;
    let found = log.producers_after(ProducerSnapshot::default(), &chunk, &(Offset(0)..Offset(10)));
    log.truncate_to_blocking(Offset(10)).unwrap();
    assert_eq!(Vec::from_iter(found.states), log.producer_states());
}

#[test]
fn records_behind_a_cut_among_the_remote_ones_are_not_taken_for_committed() {
    let world = World::new();
    let (_directory, log) = half_remote(&world);
    log.truncate_to_blocking(Offset(30)).unwrap();
    log.append_as_follower(batch_at(Offset(30), LeaderEpoch(7), 5), LeaderEpoch(7)).unwrap();
    let (_directory, log) = reopen(&world.kill(), false);
    assert_eq!((log.high_watermark(), ends(&log)), (Offset(30), (4, 30, 35)));
    assert_eq!(epochs(&log), [(0, 4), (7, 30)]);
}

#[test]
fn moved_log_keeps_its_remote_part() {
    let (_source, log) = half_remote(&World::new());
    let twin = Twin::attach(&World::new(), &log, END);
    let to = World::new();
    let directory = to.open();
    // Its segments are larger, so its local start will lie within one.
    let config = TopicConfig { segment_bytes: 100_000, ..tiered() };
    let future = directory.create_future_blocking(&orders(), TOPIC_ID, config, Offset(4)).unwrap();
    while future.copy_from(&log, 1_000).unwrap() > 0 {}
    offload(&log, 85);
    let moved = directory.promote_future(&directory.checkpoint_turn(), &future, &log).unwrap();
    assert_eq!(read_all(&moved, 700), read_all(&twin.log, 700)[4..]);
    log.set_tiered_end(Some(Offset(81)));
    assert_eq!(moved.tiered_end(), Some(Offset(81)), "what the old log is told counts too");
    for has_lost_catalog in [false, true] {
        let (_directory, again) = reopen(&to.crash(1), has_lost_catalog);
        assert_eq!((ends(&again), epochs(&again)), ((4, 80, END), epochs(&log)));
    }

    // The catalog is new, and hears of the log start before any checkpoint.
    let mut after = to.crash(1);
    after.catalog = Arc::new(MemoryCatalog::new());
    let (_directory, rebuilt) = reopen(&after, false);
    rebuilt.advance_log_start_blocking(Offset(10)).unwrap();
    assert_eq!(ends(&reopen(&after.crash(2), false).1), (10, 80, END));
}

#[test]
fn future_log_goes_back_with_its_source() {
    let (_source, log) = half_remote(&World::new());
    let directory = World::new().open();
    let future = directory.create_future_blocking(&orders(), TOPIC_ID, tiered(), Offset(LOCAL));
    let future = future.unwrap();
    log.truncate_to_blocking(Offset(30)).unwrap();
    for _ in 0..8 {
        log.append_as_leader(batch(5), LeaderEpoch(7), AppendOrigin::Client).unwrap();
    }
    let moved = directory.promote_future(&directory.checkpoint_turn(), &future, &log).unwrap();
    assert_eq!((ends(&moved), epochs(&moved)), ((4, 30, 70), vec![(0, 4), (7, 30)]));
}

#[test]
fn idle_segment_is_sealed_once_it_is_due_for_remote_storage() {
    let with = |change: fn(&mut TopicConfig)| {
        let mut config = tiered();
        config.remote.local_retention_ms = None;
        change(&mut config);
        config
    };
    let mut read_only = tiered();
    read_only.remote.copy_disabled = true;
    for (what, config, now, rolls) in [
        ("young", tiered(), START, false),
        ("past local retention", tiered(), LATER, true),
        ("kept for ever", with(|_| {}), LATER, false),
        ("past segment.ms", with(|it| it.segment_ms = HOUR), LATER, true),
        ("nothing is kept", with(|it| it.remote.local_retention_bytes = Some(0)), START, true),
        ("too small", with(|it| it.remote.local_retention_bytes = Some(100)), START, false),
        ("nothing is uploaded", read_only, LATER, false),
        ("not tiered", TopicConfig { segment_ms: HOUR, ..small_segments() }, LATER, false),
    ] {
        let (_directory, log) = written(&World::new(), config);
        assert_eq!(log.roll_if_idle_blocking(now).unwrap(), rolls, "{what}");
        assert_eq!(log.active().size_bytes() == 0, rolls, "{what}");
        assert!(!log.roll_if_idle_blocking(now).unwrap(), "{what}: an empty segment stays");
    }
}

/// Appends one record with this timestamp.
fn append_dated(log: &Log, timestamp: i64) {
    let mut builder = BatchBuilder::new(Offset::ZERO);
    builder.push(TimestampMs(timestamp), None, Some(b"v"), &[]).unwrap();
    log.append_as_leader(builder.build().unwrap(), LeaderEpoch(0), AppendOrigin::Client).unwrap();
    log.set_high_watermark(log.log_end_offset());
}

#[test]
fn old_timestamps_seal_no_tiered_segment() {
    let (world, config) = (World::new(), TopicConfig { segment_ms: 2 * HOUR, ..tiered() });
    let directory = world.open();
    let log = directory.create(&orders(), TOPIC_ID, config).unwrap();
    for day in 0..3 {
        append_dated(&log, day * 86_400_000);
        assert!(!log.roll_if_idle_blocking(START).unwrap(), "day {day}");
    }
    assert_eq!(log.active().base_offset(), Offset::ZERO);
    world.clock.advance(3 * HOUR);
    append_dated(&log, 0);
    assert_eq!(log.active().base_offset(), Offset(3), "segment.ms goes by the clock");
}

#[test]
fn future_timestamps_keep_no_tiered_segment_on_the_disk() {
    let config = TopicConfig { timestamp_after_max: None, ..tiered() };
    let directory = World::new().open();
    let log = directory.create(&orders(), TOPIC_ID, config).unwrap();
    append_dated(&log, START.0 + 365 * 86_400_000);
    assert!(log.roll_if_idle_blocking(LATER).unwrap());
    assert_eq!(offload(&log, 1), 1);
}

#[test]
fn backlog_counts_the_local_bytes_from_an_offset_on() {
    let (_directory, log) = half_remote(&World::new());
    let (active_bytes, sealed_bytes) = (log.active().size_bytes(), log.size_bytes());
    let sealed_bytes = sealed_bytes - active_bytes;
    let all = Backlog { sealed_segments: 2, sealed_bytes, active_bytes };
    assert_eq!([log.backlog_from(Offset(4)), log.backlog_from(Offset(LOCAL))], [all, all]);
    assert_eq!(log.backlog_from(Offset(100)), Backlog { active_bytes, ..Backlog::default() });
    assert_eq!(log.backlog_from(Offset(END)), Backlog::default());
}

#[test]
fn segments_stay_while_the_disk_has_no_room_for_the_start_file() {
    let world = World::new();
    let (directory, log) = written(&world, tiered());
    directory.checkpoint_blocking().unwrap();
    world.disk.set_capacity(Some(0));
    assert!(!retain(&log, 65));
    assert_eq!((ends(&log), log.is_poisoned()), ((0, 0, END), false));
    world.disk.set_capacity(None);
    assert_eq!(offload(&log, 65), 3);
}

#[test]
fn log_with_remote_records_does_not_go_to_kafka() {
    let (directory, _log) = half_remote(&World::new());
    let refusal = Staging::build(&directory, directory.path()).unwrap_err().to_string();
    assert!(refusal.contains("orders-0 has its records from offset 4 to 59 only in"), "{refusal}");
}
