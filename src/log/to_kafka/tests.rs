//! A directory becomes Kafka's, also through power failures.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::*;
use crate::segment::base_offset_of;
use crate::takeover::formats::{
    file_beside, read_aborted, read_epochs, read_offsets, read_producers,
};
use crate::testing::world::*;
use crate::{AppendOrigin, Log, LogDirectory, MetaProperties};
use ottla_record::{BatchBuilder, BatchHeader, EndTransactionMarker};
use ottla_storage::{Disk, MemoryDisk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

const DATA: &str = "/data";

fn data(name: &str) -> PathBuf {
    Path::new(DATA).join(name)
}

/// Returns a log of several segments, in which the transaction of producer 1 is aborted at offset 42, and that
/// of producer 2 is open. It begins at offset 5.
fn history(world: &World) -> (Arc<LogDirectory>, Arc<Log>) {
    let directory = world.open();
    let config = TopicConfig { segment_bytes: 10_000, ..TopicConfig::default() };
    let log = directory.create(&orders(), TOPIC_ID, config).unwrap();
    for id in [1, 2] {
        let builder = BatchBuilder::new(Offset::ZERO).producer(ProducerId(id), ProducerEpoch(0), 0);
        let records = fill(builder.transactional(), 1);
        log.append_as_leader(records, EPOCH, in_transaction(&log, id)).unwrap();
    }
    log.append_as_leader(batch(40), EPOCH, AppendOrigin::Client).unwrap();
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
    let marker = marker.batch(START, ProducerId(1), ProducerEpoch(0)).unwrap();
    log.append_as_leader(marker, EPOCH, AppendOrigin::Coordinator).unwrap();
    for _ in 0..20 {
        log.append_as_leader(batch(10), LeaderEpoch(3), AppendOrigin::Client).unwrap();
    }
    log.set_high_watermark(Offset(200));
    log.publish_starts(crate::partition_log::Starts::at(Offset(5)));
    (directory, log)
}

/// Stages the directory, and passes the point of no return.
fn commit(world: &World, directory: &LogDirectory) -> Vec<LogEnd> {
    let ends = Staging::build(directory, Path::new(DATA)).unwrap();
    directory.close_blocking().unwrap();
    let meta = MetaProperties::read(&*world.disk, Path::new(DATA)).unwrap().unwrap();
    let staging = Staging::of(&world.environment().disk, Path::new(DATA));
    staging.complete(&meta, None).unwrap();
    staging.put_snapshot("0.checkpoint", b"metadata").unwrap();
    staging.commit(Path::new(DATA)).unwrap();
    ends
}

fn switch_data(disk: &MemoryDisk) -> bool {
    switch(disk, Path::new(DATA), &data("nested")).is_ok()
}

fn files(disk: &MemoryDisk, folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in disk.list(folder).unwrap().into_iter().filter(|entry| entry.name != ".lock") {
        let path = folder.join(&entry.name);
        if entry.is_dir {
            all.extend(files(disk, &path));
        } else {
            all.insert(path.clone(), disk.read(&path).unwrap());
        }
    }
    all
}

#[test]
fn kafka_finds_what_the_catalog_knew_of_a_log() {
    let world = World::new();
    let (directory, log) = history(&world);
    let (end, segments) = (log.log_end_offset(), log.segment_count());
    let ends = commit(&world, &directory);
    assert_eq!((ends[0].last_epoch, ends[0].end), (LeaderEpoch(3), end));
    assert!(switch_data(&world.disk));

    let read = |name: &str| world.disk.read(&data(name)).unwrap();
    let beside = |base, suffix| read(&format!("orders-0/{}", file_beside(base, suffix)));
    let offset = |name| read_offsets(&read(name)).unwrap()[&orders()];
    assert_eq!(offset("log-start-offset-checkpoint"), Offset(5));
    assert_eq!(offset("replication-offset-checkpoint"), Offset(200));
    assert_eq!(offset("recovery-point-offset-checkpoint"), end);
    let epochs = read_epochs(&read("orders-0/leader-epoch-checkpoint")).unwrap();
    assert_eq!(epochs, log.epochs());
    let producers = read_producers(&beside(end, ".snapshot")).unwrap();
    assert_eq!(producers[&ProducerId(2)].transaction_start, Some(Offset(1)));
    let aborted = read_aborted(&beside(Offset::ZERO, ".txnindex")).unwrap();
    assert_eq!(aborted.iter().map(|it| it.last_offset).collect::<Vec<_>>(), [Offset(42)]);
    assert!(beside(end, ".log").is_empty());

    let listed = world.disk.list(&data("orders-0")).unwrap();
    let bases: Vec<Offset> = listed.iter().filter_map(|it| base_offset_of(&it.name)).collect();
    assert!(segments > 1 && bases.len() == segments + 1, "{bases:?}");
    let (records, index) = (beside(Offset::ZERO, ".log"), beside(Offset::ZERO, ".index"));
    assert!(!index.is_empty());
    for entry in index.chunks(8) {
        let [offset, position] =
            [0, 4].map(|at| u32::from_be_bytes(entry[at..at + 4].try_into().unwrap()));
        let header = BatchHeader::parse(&records[position as usize..]).unwrap();
        assert_eq!(header.last_offset(), Offset(offset.into()));
    }
    for base in &bases[..segments] {
        assert!(beside(*base, ".timeindex").starts_with(&START.0.to_be_bytes()));
    }
}

#[test]
fn switch_that_loses_power_at_any_step_ends_with_the_same_files() {
    let world = World::new();
    let (directory, _log) = history(&world);
    for folder in ["catalog", "gone-0.0123456789abcdef0123456789abcdef-delete", "photos"] {
        world.disk.create_dir_all(&data(folder)).unwrap();
    }
    commit(&world, &directory);
    let whole = world.disk.copy();
    assert!(switch_data(&whole));
    assert!(
        !whole.exists(&data("catalog"))
            && !whole.exists(&data("gone-0.0123456789abcdef0123456789abcdef-delete"))
    );
    assert_eq!(foreign_folders(&whole, Path::new(DATA)).unwrap(), ["photos"]);
    let expected = files(&whole, Path::new(DATA));
    for step in 1.. {
        let disk = world.disk.copy();
        disk.fail_from(step);
        let is_done = switch_data(&disk);
        let disk = disk.crash(step);
        assert_eq!(Barrier::read(&disk, Path::new(DATA)).unwrap(), Some(Barrier::Switching));
        assert!(switch_data(&disk), "step {step}");
        assert!(files(&disk, Path::new(DATA)) == expected, "step {step}");
        if is_done {
            break;
        }
    }
}

#[test]
fn folder_of_a_log_that_ottla_did_not_open_becomes_a_stray_log() {
    let world = World::new();
    let (directory, _log) = history(&world);
    world.disk.create_dir_all(&data("brought-0")).unwrap();
    world.disk.write_atomic(&data("brought-0/00000000000000000000.log"), b"precious").unwrap();
    commit(&world, &directory);
    assert!(switch_data(&world.disk));
    let all = files(&world.disk, Path::new(DATA));
    let (path, _) = all.iter().find(|(_, content)| *content == b"precious").unwrap();
    assert!(path.parent().unwrap().to_str().unwrap().ends_with("-stray"), "{path:?}");
}

#[test]
fn damaged_files_become_a_stray_log() {
    let world = World::new();
    let (directory, _log) = history(&world);
    let file = data("orders-0/00000000000000000000.log.1.damaged");
    world.disk.write_atomic(&file, b"precious").unwrap();
    commit(&world, &directory);
    assert!(switch_data(&world.disk));
    let all = files(&world.disk.crash(0), Path::new(DATA));
    let (path, _) = all.iter().find(|(_, content)| *content == b"precious").unwrap();
    assert!(path.parent().unwrap().to_str().unwrap().ends_with("-stray"), "{path:?}");
}

#[test]
fn damaged_segment_is_refused_by_name() {
    let world = World::new();
    let (directory, _log) = history(&world);
    let file = world.disk.open(&data("orders-0/00000000000000000000.log"), OpenMode::Write);
    file.unwrap().write_at(&[std::io::IoSlice::new(&[0xff; 30])], 0).unwrap();
    let error = Staging::build(&directory, Path::new(DATA)).unwrap_err().to_string();
    assert!(error.starts_with("orders-0 cannot be read"), "{error}");
}

#[test]
fn kafkas_indexes_are_kept_only_for_segments_that_are_still_its_files() {
    let world = World::new();
    let (directory, log) = history(&world);
    let (disk, old) = (&world.disk, Path::new("/old/orders-0"));
    disk.create_dir_all(old).unwrap();
    let bases: Vec<Offset> = log.segments.load().iter().map(|it| it.base_offset()).collect();
    let time_index = [&START.0.to_be_bytes()[..], &[0; 4]].concat();
    for (number, base) in bases.iter().chain(&[log.log_end_offset()]).enumerate() {
        let name = file_beside(*base, ".log");
        let (ours, theirs) = (log.path().join(&name), old.join(&name));
        match number {
            0 => disk.hard_link(&ours, &theirs).unwrap(),
            _ => disk.write_atomic(&theirs, &disk.read(&ours).unwrap_or_default()).unwrap(),
        }
        disk.write_atomic(&old.join(file_beside(*base, ".index")), b"kafka's!").unwrap();
        disk.write_atomic(&old.join(file_beside(*base, ".timeindex")), &time_index).unwrap();
    }
    let checkpoint = Path::new("/old/recovery-point-offset-checkpoint");
    for (recovery_point, kept) in [(9_999, 1), (7, 0)] {
        disk.write_atomic(checkpoint, format!("0\n1\norders 0 {recovery_point}\n").as_bytes())
            .unwrap();
        Staging::build(&directory, Path::new("/old")).unwrap();
        let staged = files(disk, &data("to-kafka"));
        assert_eq!(staged.values().filter(|content| *content == b"kafka's!").count(), kept);
    }
}

#[test]
fn barrier_stops_a_start_and_leaves_the_file_as_it_was() {
    let world = World::new();
    world.open().close_blocking().unwrap();
    let before = world.disk.read(&data("meta.properties")).unwrap();
    Barrier::Prepared.set(&*world.disk, Path::new(DATA)).unwrap();
    let error = world.try_open().unwrap_err().to_string();
    assert!(error.contains("ottla storage to-kafka"), "{error}");
    Barrier::remove(&*world.disk, Path::new(DATA)).unwrap();
    assert_eq!(world.disk.read(&data("meta.properties")).unwrap(), before);
}

#[test]
fn somebodys_folder_with_the_name_of_the_staging_folder_stays() {
    let world = World::new();
    let (directory, _log) = history(&world);
    let staging = Staging::of(&world.environment().disk, Path::new(DATA));
    Staging::build(&directory, Path::new(DATA)).unwrap();
    assert!(staging.remove_if_ours().unwrap() && !staging.exists());
    world.disk.create_dir_all(&data("to-kafka")).unwrap();
    world.disk.write_atomic(&data("to-kafka/notes"), b"precious").unwrap();
    assert!(!staging.remove_if_ours().unwrap());
    assert!(Staging::build(&directory, Path::new(DATA)).is_err());
    assert!(world.disk.exists(&data("to-kafka/notes")));
}
