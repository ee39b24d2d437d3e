//! Crashes, recovery, markers.

use std::path::Path;
use std::sync::Arc;

use super::tiering::reopen;
use super::world::*;
use crate::known::index::{IndexEntry, SegmentIndex};
use crate::{
    AppendOrigin, LastRegistration, LogDirectory, LogEnvironment, MetaProperties, OpenError,
    PreviousRun,
};
use ottla_storage::{CatalogError, Disk, Operation};
use ottla_types::{BrokerEpoch, IncarnationId, LeaderEpoch, Offset, TimestampMs};

#[test]
fn checkpointed_state_survives_a_crash() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.set_config(small_segments());
    for _ in 0..40 {
        log.append_as_leader(batch(3), LeaderEpoch(4), AppendOrigin::Client).unwrap();
    }
    log.append_as_leader(idempotent(5, 0, 0, 3), LeaderEpoch(4), AppendOrigin::Client).unwrap();
    log.set_high_watermark(Offset(60));
    directory.checkpoint_blocking().unwrap();
    assert_eq!(log.recovery_point(), Offset(123));
    log.append_as_leader(batch(1), LeaderEpoch(4), AppendOrigin::Client).unwrap();

    for seed in 0..20 {
        let after = world.crash(seed);
        let directory = after.open();
        let log = directory.log(&orders()).unwrap();
        assert_eq!(log.topic_id(), TOPIC_ID);
        assert!([Offset(123), Offset(124)].contains(&log.log_end_offset()), "seed {seed}");
        assert_eq!(log.high_watermark(), Offset(60));
        assert_eq!(log.latest_epoch(), Some(LeaderEpoch(4)));
        assert_eq!(log.producer_states().len(), 1);
        assert!(!log.recovery().lost_below_recovery_point && !log.recovery().rebuilt);
        let end = log.log_end_offset().0;
        assert_eq!(offsets(&read_all(&log, 1000)), (0..end).collect::<Vec<_>>(), "seed {seed}");
    }
}

#[test]
fn a_lost_catalog_is_rebuilt_from_the_segments() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.set_config(small_segments());
    for epoch in 0..30 {
        let append = |batch| {
            log.append_as_leader(batch, LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
        };
        append(batch(3));
        append(idempotent(5, 0, epoch, 1));
    }
    log.set_high_watermark(Offset(100));
    let (epochs, producers) = (log.epochs(), log.producer_states());
    directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
    directory.close_blocking().unwrap();
    drop((directory, log));

    let after = world.kill();
    let environment = after.environment_with_damaged_catalog();
    let directory = LogDirectory::open(World::options(), environment).unwrap();
    let unclean = PreviousRun::Unclean { broker_epoch: Some(BrokerEpoch(8)) };
    assert_eq!(directory.previous_run(), unclean);
    let log = directory.log(&orders()).unwrap();
    assert!(log.recovery().rebuilt);
    assert_eq!(log.log_end_offset(), Offset(120));
    assert_eq!((log.log_start_offset(), log.high_watermark()), (Offset(0), Offset(0)));
    assert_eq!(log.epochs(), epochs);
    assert_eq!(log.producer_states(), producers);
    assert_eq!(log.topic_id(), TOPIC_ID);
}

#[test]
fn rule_unclean_the_markers_tell_how_the_last_run_ended() {
    let world = World::new();
    let epoch = BrokerEpoch(8);
    let directory = world.open();
    assert_eq!(directory.previous_run(), PreviousRun::Fresh);
    directory.set_broker_epoch(epoch).unwrap();

    let killed = world.kill();
    let died = PreviousRun::ProcessDied { broker_epoch: epoch };
    assert_eq!(killed.open().previous_run(), died);
    assert_eq!(killed.kill().open().previous_run(), died, "killed before it registered");

    let unclean = PreviousRun::Unclean { broker_epoch: Some(epoch) };
    let crashed = world.crash(1);
    assert_eq!(crashed.open().previous_run(), unclean);
    let again = crashed.kill().open().previous_run();
    assert_eq!(again, PreviousRun::Unclean { broker_epoch: None }, "still not intact");

    let reopened = world.kill();
    let directory = reopened.open();
    directory.set_broker_epoch(epoch).unwrap();
    directory.close_blocking().unwrap();
    let clean = PreviousRun::Clean { broker_epoch: epoch };
    let closed = reopened.crash(2);
    assert_eq!(closed.open().previous_run(), clean);
    assert_eq!(closed.kill().open().previous_run(), died, "the clean marker counts once");
}

/// The machine runs on, and its boot id stays, but data that was not synced is gone all the same.
#[test]
fn rule_unclean_a_volume_that_was_detached_is_not_as_the_process_left_it() {
    let world = World::new();
    let epoch = BrokerEpoch(8);
    world.open().set_broker_epoch(epoch).unwrap();
    let detached = World { boot_id: world.boot_id.clone(), ..world.crash(1) };
    let unclean = PreviousRun::Unclean { broker_epoch: Some(epoch) };
    assert_eq!(detached.open().previous_run(), unclean);

    detached.kill().open().set_broker_epoch(epoch).unwrap();
    let copied = detached.kill();
    let marker = Path::new("/data/.ottla_running");
    let content = copied.disk.read(marker).unwrap();
    copied.disk.write_atomic(marker, &content).unwrap();
    assert_eq!(copied.open().previous_run(), unclean, "a copy of a backup");
}

/// The boot, the mount, the marker's file and the broker epoch all stay the same.
#[test]
fn rule_unclean_a_directory_that_is_rolled_back_in_place_is_not_as_the_process_left_it() {
    let epoch = BrokerEpoch(8);
    let died = PreviousRun::ProcessDied { broker_epoch: epoch };
    let unclean = PreviousRun::Unclean { broker_epoch: Some(epoch) };
    for (stamps_later, closes, is_rolled_back, expected) in [
        (1, false, false, died),
        (1, true, false, PreviousRun::Clean { broker_epoch: epoch }),
        (1, false, true, unclean),
        (0, true, true, unclean),
    ] {
        let world = World::new();
        world.disk.create_dir_all(Path::new("/dev/shm")).unwrap();
        let directory = world.open();
        directory.stamp_blocking().unwrap();
        directory.set_broker_epoch(epoch).unwrap();
        let marker = Path::new("/data/.ottla_running");
        let snapshot = world.disk.read(marker).unwrap();
        for _ in 0..stamps_later {
            directory.stamp_blocking().unwrap();
        }
        if closes {
            directory.close_blocking().unwrap();
        }
        let after = world.kill();
        if is_rolled_back {
            let file = after.disk.open(marker, ottla_storage::OpenMode::Create).unwrap();
            file.write_at(&[std::io::IoSlice::new(&snapshot)], 0).unwrap();
        }
        assert_eq!(after.open().previous_run(), expected, "{stamps_later} later, closes: {closes}");
    }
}

/// The volume loses its page cache. The machine runs on, and keeps its memory.
fn remounted(world: &World) -> World {
    let memory = Path::new("/dev/shm");
    let paths = world.disk.list(memory).unwrap().into_iter().map(|it| memory.join(it.name));
    let files: Vec<_> = paths.map(|path| (world.disk.read(&path).unwrap(), path)).collect();
    let after = World { boot_id: world.boot_id.clone(), ..world.crash(1) };
    after.disk.create_dir_all(memory).unwrap();
    for (content, path) in files {
        after.disk.write_atomic(&path, &content).unwrap();
    }
    after
}

#[test]
fn rule_unclean_the_logs_of_a_restored_snapshot_are_stand_ins() {
    let (running, restored) =
        (Path::new("/data/.ottla_running"), Path::new("/data/.ottla_restored"));
    for (case, is_distrusted) in [
        ("a kill", false),
        ("a rollback", true),
        ("a rollback under the running process", true),
        ("a rollback just before a clean stop", true),
        ("a rollback of an hour, and a new mount", true),
        ("a lost page cache, and a new mount", false),
        ("a rollback for a new cluster", false),
        ("a volume from another machine", false),
        ("the operator's marker", true),
        ("the operator's marker for a new cluster", false),
    ] {
        let world = World::new();
        world.disk.create_dir_all(Path::new("/dev/shm")).unwrap();
        let (directory, _log) = one_log(&world);
        directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
        directory.stamp_blocking().unwrap();
        let snapshot = world.disk.read(running).unwrap();
        for _ in 0..if case.contains("an hour") { 4 * 3_600 } else { 1 } {
            directory.stamp_blocking().unwrap();
        }
        match case {
            "a kill" => {}
            _ if case.contains("marker") => world.disk.write_atomic(restored, &[]).unwrap(),
            _ => world.disk.write_atomic(running, &snapshot).unwrap(),
        }
        if case.contains("running") {
            directory.stamp_blocking().unwrap_err();
        }
        if case.contains("clean stop") {
            directory.close_blocking().unwrap();
        }
        let mut world = if case.contains("new mount") { remounted(&world) } else { world.kill() };
        if case.contains("another machine") {
            world.boot_id.push('2');
        }
        if case.contains("new cluster") {
            let meta = MetaProperties::read(&*world.disk, Path::new("/data")).unwrap().unwrap();
            let other = MetaProperties { cluster_id: Some("other".to_owned()), ..meta.clone() };
            other.write(&*world.disk, Path::new("/data")).unwrap();
            crate::found_new_cluster(&*world.disk, &["/data".into()], meta.cluster_id.as_deref())
                .unwrap();
        }
        // The first start dies before it registers.
        let is_intact = world.open().previous_run().intact_epoch().is_some();
        assert_eq!(is_intact, case == "a kill", "{case}");
        assert!(!world.disk.exists(restored), "{case}");
        let directory = world.crash(1).open();
        directory.prepare_registration_blocking(IncarnationId(uuid::Uuid::max()), None).unwrap();
        assert_eq!(directory.logs()[0].is_stand_in(), is_distrusted, "{case}");
        assert_eq!(directory.is_old_copy(), is_distrusted, "{case}");
    }
}

#[test]
fn rule_unclean_a_replica_that_has_come_back_empty_has_lost_nothing() {
    let (world, broker_epoch) = (World::new(), BrokerEpoch(8));
    world.disk.create_dir_all(Path::new("/dev/shm")).unwrap();
    let (directory, log) = one_log(&world);
    directory.set_broker_epoch(broker_epoch).unwrap();
    log.append_as_leader(batch(3), LeaderEpoch(4), AppendOrigin::Client).unwrap();
    directory.delete_blocking(&orders()).unwrap();
    directory.create(&orders(), TOPIC_ID, small_segments()).unwrap();
    directory.stamp_blocking().unwrap();
    assert_eq!(world.kill().open().previous_run(), PreviousRun::ProcessDied { broker_epoch });
}

/// The process is killed before the stamp has risen after the snapshot, or long after an append that is not synced yet.
#[test]
fn rule_unclean_a_rollback_of_the_last_append_is_noticed() {
    let epoch = BrokerEpoch(8);
    let cases = [(false, false), (false, true), (true, false)];
    for ((is_rolled_back, is_truncated), stamps) in
        cases.into_iter().flat_map(|it| [(it, 0), (it, 9)])
    {
        let world = World::new();
        world.disk.create_dir_all(Path::new("/dev/shm")).unwrap();
        let (directory, log) = one_log(&world);
        directory.set_broker_epoch(epoch).unwrap();
        directory.stamp_blocking().unwrap();
        let append = || log.append_as_leader(batch(3), LeaderEpoch(4), AppendOrigin::Client);
        append().unwrap();
        let snapshot_bytes = log.size_bytes();
        append().unwrap();
        if is_truncated {
            log.truncate_to_blocking(Offset(3)).unwrap();
        }
        (0..stamps).for_each(|_| directory.stamp_blocking().unwrap());
        let after = world.kill();
        if is_rolled_back {
            let segment = Path::new("/data/orders-0/00000000000000000000.log");
            let file = after.disk.open(segment, ottla_storage::OpenMode::Write).unwrap();
            file.set_len(snapshot_bytes).unwrap();
        }
        let reopened = after.open();
        assert_eq!(reopened.log(&orders()).unwrap().remains().is_some(), is_rolled_back);
        let expected = match is_rolled_back {
            true => PreviousRun::Unclean { broker_epoch: Some(epoch) },
            false => PreviousRun::ProcessDied { broker_epoch: epoch },
        };
        assert_eq!(reopened.previous_run(), expected, "truncated: {is_truncated}");
    }
}

#[test]
fn rule_unclean_the_logs_of_an_old_copy_are_stand_ins() {
    let process = |number| IncarnationId(uuid::Uuid::from_u128(number));
    // Process 2 has asked to register after epoch 5, unless it ran 0.3.0, and may have learned of epoch 8.
    for (what, has_attempt, has_learned, registered, is_old) in [
        ("its own registration", true, true, (8, 2, true), false),
        ("one that it did not learn of", true, false, (8, 2, true), false),
        ("the one before it", true, false, (5, 1, true), false),
        ("a later run", true, true, (9, 3, true), true),
        ("a later run after an unknown epoch", true, false, (9, 3, true), true),
        ("a later run without this disk", true, true, (9, 3, false), false),
        ("a run of 0.3.0 on this disk", true, true, (8, 3, true), false),
        ("0.3.0's own registration", false, true, (8, 2, true), false),
        ("a run after that of 0.3.0", false, true, (9, 3, true), true),
    ] {
        let world = World::new();
        let (directory, _log) = one_log(&world);
        let directory_id = directory.directory_id();
        let last = |(epoch, number, has_directory): (i64, u128, bool)| LastRegistration {
            broker_epoch: BrokerEpoch(epoch),
            incarnation: process(number),
            directories: has_directory.then_some(directory_id).into_iter().collect(),
        };
        if has_attempt {
            directory.prepare_registration_blocking(process(2), Some(&last((5, 1, true)))).unwrap();
        }
        if has_learned {
            directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
        }
        directory.close_blocking().unwrap();
        // The first start dies before it is registered.
        let mut world = world.kill();
        for number in [10, 11] {
            let directory = world.open();
            directory
                .prepare_registration_blocking(process(number), Some(&last(registered)))
                .unwrap();
            assert_eq!(directory.logs()[0].is_stand_in(), is_old, "{what}");
            assert_eq!(directory.is_old_copy(), is_old, "{what}");
            world = world.kill();
        }
    }
}

#[test]
fn rule_unclean_a_registration_of_an_earlier_process_here_makes_no_old_copy() {
    let process = |number| IncarnationId(uuid::Uuid::from_u128(number));
    // Each process dies before it learns an epoch. What it is told: the last registration's epoch and process.
    let late_request = [Some((5, 100)), Some((5, 100)), Some((6, 0))];
    let controller_of_0_3_0 = [None, None, Some((5, 100))];
    for answers in [late_request, controller_of_0_3_0] {
        let mut world = World::new();
        drop(one_log(&world));
        for (number, answer) in (0..).zip(answers) {
            world = world.kill();
            let directory = world.open();
            let last = answer.map(|(epoch, number)| LastRegistration {
                broker_epoch: BrokerEpoch(epoch),
                incarnation: process(number),
                directories: vec![directory.directory_id()],
            });
            let last = last.unwrap_or_else(LastRegistration::unknown);
            directory.prepare_registration_blocking(process(number), Some(&last)).unwrap();
            assert!(!directory.is_old_copy(), "{answers:?}, process {number}");
        }
    }
}

#[test]
fn rule_unclean_a_copy_from_the_first_run_is_old_without_its_markers_too() {
    let process = |number| IncarnationId(uuid::Uuid::from_u128(number));
    let world = World::new();
    let (directory, _log) = one_log(&world);
    directory.prepare_registration_blocking(process(1), None).unwrap();
    let directory = world.kill().open();
    let directories = vec![directory.directory_id()];
    let last =
        LastRegistration { broker_epoch: BrokerEpoch(2), incarnation: process(2), directories };
    directory.prepare_registration_blocking(process(3), Some(&last)).unwrap();
    assert!(directory.is_old_copy());
}

/// Without a stamp in the machine's memory, nothing tells a restart from a rollback.
#[test]
fn rule_unclean_a_kill_counts_as_unclean_unless_a_stamp_vouches_for_the_marker() {
    fn empty_memory(world: &World) {
        world.disk.remove_dir_all(Path::new("/dev/shm")).unwrap();
        world.disk.create_dir_all(Path::new("/dev/shm")).unwrap();
    }
    type Change = fn(&World, &LogDirectory);
    let cases: [(&str, Change); 4] = [
        ("a new container", |world, _| empty_memory(world)),
        ("a new container, and files copied over those of a clean stop", |world, directory| {
            let marker = Path::new("/data/.ottla_running");
            let snapshot = world.disk.read(marker).unwrap();
            directory.close_blocking().unwrap();
            world.disk.write_atomic(marker, &snapshot).unwrap();
            empty_memory(world);
        }),
        ("a stamp that has stopped rising", |world, directory| {
            world.disk.fail(Operation::Write, 1);
            directory.stamp_blocking().unwrap_err();
        }),
        ("a rollback under the running process", |world, directory| {
            let marker = Path::new("/data/.ottla_running");
            let snapshot = world.disk.read(marker).unwrap();
            directory.stamp_blocking().unwrap();
            let file = world.disk.open(marker, ottla_storage::OpenMode::Write).unwrap();
            file.write_at(&[std::io::IoSlice::new(&snapshot)], 0).unwrap();
            directory.stamp_blocking().unwrap_err();
            assert!(directory.is_offline());
        }),
    ];
    for (what, change) in cases {
        let world = World::new();
        world.disk.create_dir_all(Path::new("/dev/shm")).unwrap();
        let directory = world.open();
        directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
        directory.stamp_blocking().unwrap();
        change(&world, &directory);
        let unclean = PreviousRun::Unclean { broker_epoch: Some(BrokerEpoch(8)) };
        assert_eq!(world.kill().open().previous_run(), unclean, "{what}");
    }
}

#[test]
fn rule_unclean_damage_is_noted_before_it_is_mended() {
    let world = World::new();
    let (directory, _log) = one_log(&world);
    directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
    directory.checkpoint_blocking().unwrap();
    directory.close_blocking().unwrap();
    // The catalog is damaged, and the start fails while a new one is created.
    let full = CatalogError::Failed("no space left".to_owned());
    let opener = move |_: &std::path::Path| Err(full.clone());
    let failing =
        |world: &World| LogEnvironment { catalog_opener: Arc::new(opener), ..world.environment() };
    let after = world.kill();
    assert!(LogDirectory::open(World::options(), failing(&after)).is_err());
    let unclean = PreviousRun::Unclean { broker_epoch: None };
    assert_eq!(after.kill().open().previous_run(), unclean, "the damage is forgotten");

    // A log's directory is gone, and the start fails while the log is deleted from the catalog.
    let after = world.kill();
    after.disk.remove_dir_all(std::path::Path::new("/data/orders-0")).unwrap();
    after.catalog.fail_flush(0);
    assert!(after.try_open().is_err());
    assert_eq!(after.kill().open().previous_run(), unclean, "the loss is forgotten");
}

#[test]
fn a_directory_belongs_to_one_process_one_node_and_one_cluster() {
    let world = World::new();
    let directory = world.open();
    assert!(matches!(world.try_open(), Err(OpenError::Locked(_))));
    directory.set_cluster_id("one").unwrap();
    let id = directory.directory_id();
    drop(directory);
    let open = |node_id: i32, cluster_id: &str| {
        let mut options = World::options();
        options.node_id = ottla_types::NodeId(node_id);
        options.cluster_id = Some(cluster_id.to_owned());
        LogDirectory::open(options, world.environment())
    };
    assert!(matches!(open(2, "one"), Err(OpenError::ForeignNode { found: 1, expected: 2, .. })));
    assert!(matches!(open(1, "two"), Err(OpenError::ForeignCluster { .. })));
    assert_eq!(open(1, "one").unwrap().directory_id(), id);
}

/// Creates a log with four sealed segments and an active one, checkpointed; then appends `more`
/// batches.
fn checkpointed_log(world: &World, more: usize) -> (Arc<LogDirectory>, Arc<crate::Log>) {
    let (directory, log) = one_log(world);
    log.set_config(small_segments());
    while log.segment_count() < 5 || log.active().size_bytes() < 800 {
        log.append_as_leader(batch(2), EPOCH, AppendOrigin::Client).unwrap();
    }
    directory.set_broker_epoch(BrokerEpoch(8)).unwrap();
    directory.checkpoint_blocking().unwrap();
    log.set_config(ottla_topic_config::TopicConfig::default());
    for _ in 0..more {
        log.append_as_leader(batch(2), EPOCH, AppendOrigin::Client).unwrap();
    }
    (directory, log)
}

#[test]
fn recovery_reads_what_lies_beyond_the_recovery_point_and_nothing_else() {
    for (more, close) in [(0, false), (1, false), (5, false), (5, true)] {
        let world = World::new();
        let (directory, log) = checkpointed_log(&world, 0);
        let durable_bytes = log.active().size_bytes();
        for _ in 0..more {
            log.append_as_leader(batch(2), EPOCH, AppendOrigin::Client).unwrap();
        }
        let (active, end_bytes) = (log.active().path().to_owned(), log.active().size_bytes());
        let segments = log.segments.load_full();
        if close {
            directory.close_blocking().unwrap();
        }
        let after = world.kill();
        after.disk.trace_reads();
        let directory = after.open();
        let reads = |segment: &crate::segment::Segment| after.disk.reads(segment.path());
        for sealed in segments.iter().filter(|segment| segment.path() != active) {
            assert_eq!(reads(sealed), [], "a sealed segment was read");
        }
        let read = after.disk.reads(&active);
        let scanned = directory.log(&orders()).unwrap().recovery().scanned_bytes;
        if close {
            assert_eq!((read, scanned), (Vec::new(), 0), "a clean stop leaves nothing to read");
        } else {
            assert!(read.iter().all(|range| range.start >= durable_bytes), "{read:?}");
            assert_eq!(scanned, end_bytes - durable_bytes);
            let bytes: u64 = read.iter().map(|range| range.end - range.start).sum();
            // The first header also shows that nobody has replaced the file.
            let headers = (more + more.min(1)) as u64 * ottla_record::HEADER_BYTES as u64;
            // Each batch is read with its header before it, and once more to be rewritten.
            assert_eq!(bytes, 2 * scanned + headers);
        }
    }
}

fn marks(log: &crate::Log) -> Vec<IndexEntry> {
    log.active().with_index(|index| index.marks(u64::MAX))
}

fn grow_to(log: &crate::Log, size_bytes: u64) {
    while log.size_bytes() < size_bytes {
        log.append_as_leader(batch(15), EPOCH, AppendOrigin::Client).unwrap();
    }
}

#[test]
fn mark_that_a_truncation_has_moved_is_stored() {
    let mut moved = 0;
    // A restart shifts the later entries of the index. A truncation rebuilds them without the shift.
    for restart_at in [20_000, 25_000, 30_000] {
        let mut world = World::new();
        let (mut directory, mut log) = one_log(&world);
        for size_bytes in [restart_at, 1_100_000] {
            grow_to(&log, size_bytes);
            directory.close_blocking().unwrap();
            world = world.kill();
            (directory, log) = reopen(&world, false);
        }
        log.truncate_to_blocking(marks(&log)[0].offset).unwrap();
        moved += marks(&log).len();
        assert_eq!(marks(&reopen(&world.kill(), false).1), marks(&log), "{restart_at}");
    }
    assert!(moved > 0);
}

#[test]
fn stale_mark_of_an_earlier_release_misleads_no_read_recovery_or_truncation() {
    for shift in [0, 7, batch(15).len() as u64, 200_000] {
        let world = World::new();
        let (directory, log) = one_log(&world);
        grow_to(&log, 1_100_000);
        directory.checkpoint_blocking().unwrap();
        let (mark, active) = (marks(&log)[0], log.active());
        let (position, timestamp_before) = (mark.position + shift, TimestampMs(1));
        let stale = vec![IndexEntry { position, timestamp_before, ..mark }];
        active.replace_index(SegmentIndex::from_marks(stale, START, 0));
        let first = |log: &crate::Log| {
            let slice = log.read(mark.offset, log.log_end_offset(), 1, true).unwrap();
            ottla_record::BatchHeader::parse(&slice.records).unwrap().base_offset
        };
        assert_eq!(first(&log), mark.offset, "{shift}");
        assert_eq!(log.offset_for_timestamp(START).unwrap(), Some((START, Offset::ZERO, EPOCH)));

        grow_to(&log, log.size_bytes() + 1);
        directory.checkpoint_blocking().unwrap();
        active.write(&[std::io::IoSlice::new(b"torn")]).unwrap();
        let (_directory, found) = reopen(&world.kill(), false);
        assert_eq!((found.log_end_offset(), first(&found)), (log.log_end_offset(), mark.offset));
        found.truncate_to_blocking(log.log_end_offset().plus(-1)).unwrap();
        assert_eq!(marks(&found)[0].position, mark.position, "{shift}");
    }
}

#[test]
fn rule_unclean_every_state_of_the_markers_counts_as_it_should() {
    let running = std::path::Path::new("/data/.ottla_running");
    let clean = std::path::Path::new("/data/.kafka_cleanshutdown");
    let put = |world: &World, path, content: &[u8]| {
        ottla_storage::Disk::write_atomic(&*world.disk, path, content).unwrap();
    };
    // The change to the two files, whether the machine went on, and how the previous run then
    // counts.
    type Change<'a> = Box<dyn Fn(&World) + 'a>;
    let died = PreviousRun::ProcessDied { broker_epoch: BrokerEpoch(8) };
    let unclean = PreviousRun::Unclean { broker_epoch: None };
    let unclean_of_8 = PreviousRun::Unclean { broker_epoch: Some(BrokerEpoch(8)) };
    let clean_of = |epoch| PreviousRun::Clean { broker_epoch: BrokerEpoch(epoch) };
    let json = |epoch: i64| format!("{{\"version\":0,\"brokerEpoch\":{epoch}}}");
    let cases: Vec<(&str, Change<'_>, &str, PreviousRun)> = vec![
        ("killed", Box::new(|_| {}), "boot-1", died),
        ("power lost", Box::new(|_| {}), "boot-2", unclean_of_8),
        ("boot id not known", Box::new(|_| {}), "", unclean_of_8),
        (
            "no marker",
            Box::new(|world| world.disk.remove_file(running).unwrap()),
            "boot-1",
            unclean,
        ),
        ("empty marker", Box::new(|world| put(world, running, b"")), "boot-1", unclean),
        ("torn marker", Box::new(|world| put(world, running, b"\0\0\0\0\0\0")), "boot-1", unclean),
        (
            "both markers",
            Box::new(|world| put(world, clean, json(8).as_bytes())),
            "boot-2",
            clean_of(8),
        ),
        (
            "another's epoch",
            Box::new(|world| put(world, clean, json(7).as_bytes())),
            "boot-1",
            clean_of(7),
        ),
        ("no epoch", Box::new(|world| put(world, clean, b"{\"version\":0}")), "boot-1", died),
        ("no json", Box::new(|world| put(world, clean, b"{")), "boot-1", died),
        ("blanks", Box::new(|world| put(world, clean, b" {\"brokerEpoch\":8}")), "boot-1", died),
    ];
    for (what, change, boot_id, expected) in cases {
        let world = World::new();
        checkpointed_log(&world, 1);
        let mut after = world.kill();
        after.boot_id = boot_id.to_owned();
        change(&after);
        assert_eq!(after.open().previous_run(), expected, "{what}");
        assert!(!after.disk.exists(clean), "{what}: the clean marker counts once");
        assert!(after.disk.exists(running), "{what}: from here on it runs");
    }
}

#[test]
fn rule_unclean_directory_with_catalog_of_another_id_is_refused() {
    let world = World::new();
    checkpointed_log(&world, 1);
    // The files of one directory get the identity of another, as in a copy with a new
    // `meta.properties`.
    let path = std::path::Path::new("/data/meta.properties");
    let content = String::from_utf8(world.disk.read(path).unwrap()).unwrap();
    let line = content.lines().find(|line| line.starts_with("directory.id")).unwrap();
    let changed = content.replace(line, "directory.id=AAAAAAAAAAAAAAAAAAAAAQ");
    world.disk.write_atomic(path, changed.as_bytes()).unwrap();
    let error = world.kill().try_open().expect_err("another's directory");
    assert!(error.to_string().contains("but the catalog is of"), "{error}");
}

#[test]
fn kafka_refuses_a_new_directory_and_one_of_an_earlier_release() {
    let (world, data) = (World::new(), Path::new("/data"));
    let version_in_java = |world: &World| {
        let content = world.disk.read(&data.join("meta.properties")).unwrap();
        let text = String::from_utf8(content).unwrap();
        let lines = ottla_types::properties::read(&text).filter(|line| line.key == "version");
        lines.last().unwrap().value.ok().unwrap()
    };
    drop(world.open());
    assert!(version_in_java(&world).contains("ottla storage to-kafka"));

    let world = world.kill();
    let meta = MetaProperties::read(&*world.disk, data).unwrap().unwrap();
    meta.write_for_kafka(&*world.disk, data).unwrap();
    assert_eq!(version_in_java(&world), "1");
    drop(world.open());
    assert!(version_in_java(&world).contains("ottla storage to-kafka"));
    assert_eq!(MetaProperties::read(&*world.disk, data).unwrap(), Some(meta));
}

#[test]
fn log_flushed_before_first_checkpoint_keeps_its_topic_id_and_records() {
    for seed in 0..20 {
        let world = World::new();
        let (_directory, log) = one_log(&world);
        log.append_as_follower(batch_at(Offset(0), EPOCH, 3), EPOCH).unwrap();
        log.flush_blocking().unwrap();
        let log = world.crash(seed).open().log(&orders()).expect("the log");
        assert_eq!((log.topic_id(), log.log_end_offset()), (TOPIC_ID, Offset(3)), "seed {seed}");
    }
}
