//! Logs that another cluster or another program wrote are never removed, however they came here. Nor is
//! what people have changed by hand.

use super::world::*;
use crate::{AppendOrigin, LogOwner, NewLog, OpenError, STRAY_KEPT};
use ottla_storage::{Disk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::{BrokerEpoch, Offset, TopicId, TopicPartition};

/// Looks for what is due, twice: the first time only notes it.
fn look_much_later(world: &World, directory: &crate::LogDirectory) {
    for _ in 0..2 {
        world.clock.advance(STRAY_KEPT * 400);
        directory.checkpoint_blocking().unwrap();
    }
}

#[test]
fn only_stray_logs_of_this_cluster_are_removed() {
    let cluster = |cluster_id: &str, metadata_offset| {
        let metadata_offset = Offset(metadata_offset);
        Some(LogOwner { cluster_id: cluster_id.into(), metadata_offset })
    };
    for (owner, now, is_removed) in [
        (cluster("ours", 5), cluster("ours", 9), true),
        // The metadata was restored from a backup that is older than the log.
        (cluster("ours", 5), cluster("ours", 4), false),
        (cluster("other", 5), cluster("ours", 9), false),
        (None, cluster("ours", 9), false),
        (None, None, false),
    ] {
        for restart in [false, true] {
            let case = format!("{owner:?} in {now:?}, restarted: {restart}");
            let world = World::new();
            let new = NewLog {
                topic_partition: orders(),
                topic_id: TOPIC_ID,
                config: TopicConfig::default(),
                older_producers: None,
                owner: owner.clone(),
                is_stand_in: false,
            };
            let directory = world.open();
            directory.create_all(vec![new]).remove(0).unwrap();
            let world = if restart { world.kill() } else { world };
            let directory = if restart { world.open() } else { directory };
            assert!(directory.mark_stray_blocking(&orders(), now.as_ref()).unwrap(), "{case}");
            look_much_later(&world, &directory);
            assert_eq!(directory.strays().unwrap().is_empty(), is_removed, "{case}");
        }
    }
}

#[test]
fn log_assigned_in_this_cluster_is_owned_by_it_from_then_on() {
    let world = World::new();
    let directory = world.open();
    let log = directory.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    assert_eq!(log.owner(), None, "by an earlier release");
    let owner = LogOwner { cluster_id: "ours".into(), metadata_offset: Offset(3) };
    log.set_owner(owner.clone()).unwrap();
    log.set_owner(LogOwner { metadata_offset: Offset(9), ..owner.clone() }).unwrap();
    directory.checkpoint_blocking().unwrap();
    let log = world.kill().open().log(&orders()).unwrap();
    assert_eq!(log.owner(), Some(owner));
}

#[test]
fn logs_of_earlier_releases_belong_to_the_cluster_of_their_directory() {
    let now = LogOwner { cluster_id: "ours".into(), metadata_offset: Offset(9) };
    let other = TopicId(uuid::Uuid::from_u128(8));
    let index = "00000000000000000000.index";
    for (is_bound, knows_other, epoch, file, is_removed) in [
        (true, false, 4, None, true),
        (false, true, 4, None, true),
        // Nothing shows to whom the directory belonged.
        (false, false, 4, None, false),
        // The metadata was restored from a backup that is older than the log.
        (true, true, 3, None, false),
        // The earlier release took it from Kafka.
        (true, true, 4, Some(index), false),
    ] {
        for restart in [false, true] {
            let case = format!("{is_bound} {knows_other} {epoch} {file:?}, restarted: {restart}");
            let world = World::new();
            let (directory, log) = one_log(&world);
            directory
                .create(&TopicPartition::new("other", 0), other, TopicConfig::default())
                .unwrap();
            if let Some(file) = file {
                world.disk.open(&log.path().join(file), OpenMode::Create).unwrap();
            }
            directory.set_broker_epoch(BrokerEpoch(3)).unwrap();
            if is_bound {
                directory.set_cluster_id("ours").unwrap();
            }
            let mut world = world.kill();
            let mut directory = world.open();
            let is_known = |id| knows_other && id == other;
            directory.claim(&now, BrokerEpoch(epoch), is_known).unwrap();
            if restart {
                world = world.kill();
                directory = world.open();
                directory.claim(&now, BrokerEpoch(epoch + 1), is_known).unwrap();
            }
            assert_eq!(directory.cluster_id().as_deref(), Some("ours"), "{case}");
            assert!(directory.mark_stray_blocking(&orders(), Some(&now)).unwrap(), "{case}");
            look_much_later(&world, &directory);
            assert_eq!(directory.strays().unwrap().is_empty(), is_removed, "{case}");
        }
    }
}

#[test]
fn log_copied_into_a_directory_has_no_owner() {
    let now = LogOwner { cluster_id: "ours".into(), metadata_offset: Offset(9) };
    let world = World::new();
    let directory = world.open();
    directory.set_broker_epoch(BrokerEpoch(3)).unwrap();
    directory.set_cluster_id("ours").unwrap();
    let world = world.kill();
    let path = std::path::Path::new("/data/orders-0");
    world.disk.create_dir(path).unwrap();
    world.disk.open(&path.join("00000000000000000000.log"), OpenMode::Create).unwrap();
    // The process may die before the metadata is known.
    world.open().checkpoint_blocking().unwrap();
    let world = world.kill();
    let directory = world.open();
    directory.claim(&now, BrokerEpoch(4), |_| false).unwrap();
    assert!(directory.mark_stray_blocking(&orders(), Some(&now)).unwrap());
    look_much_later(&world, &directory);
    assert_eq!(directory.strays().unwrap().len(), 1);
}

#[test]
fn a_directory_of_another_cluster_is_refused_before_anything_changes() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    directory.set_cluster_id("other").unwrap();
    let now = LogOwner { cluster_id: "ours".into(), metadata_offset: Offset(9) };
    let refused = directory.claim(&now, BrokerEpoch(4), |_| true);
    assert!(matches!(refused, Err(OpenError::ForeignCluster { .. })), "{refused:?}");
    assert_eq!((log.owner(), directory.cluster_id()), (None, Some("other".to_owned())));
}

#[test]
fn directories_left_by_kafka_or_earlier_releases_are_untouched() {
    let world = World::new();
    drop(world.open());
    let world = world.kill();
    let unique = "018bcfe56800aaaabbbbccccddddeeee";
    let names = [
        "brought-0".to_owned(),
        format!("deleted-0.{unique}-delete"),
        format!("moving-0.{unique}-future"),
        format!("kafkas-0.{unique}-stray"),
    ];
    for name in &names {
        let path = std::path::Path::new("/data").join(name);
        world.disk.create_dir(&path).unwrap();
        for file in ["00000000000000000000.log", "00000000000000000000.index"] {
            world.disk.open(&path.join(file), OpenMode::Create).unwrap();
        }
    }
    let directory = world.open();
    assert_eq!(directory.logs().len(), 0);
    look_much_later(&world, &directory);
    directory.close_blocking().unwrap();
    for name in &names {
        let files = world.disk.list(&std::path::Path::new("/data").join(name)).unwrap();
        assert_eq!(files.len(), 2, "{name}");
    }
}

#[test]
fn kafka_log_in_place_of_a_known_log_is_set_aside_permanently() {
    let world = World::new();
    one_log(&world).0.checkpoint_blocking().unwrap();
    let world = world.kill();
    let folder = std::path::Path::new("/data/orders-0");
    let theirs = b"version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAACA\n";
    world.disk.write_atomic(&folder.join("partition.metadata"), theirs).unwrap();
    world.disk.write_atomic(&folder.join("leader-epoch-checkpoint"), b"0\n0\n").unwrap();
    world.disk.write_atomic(&folder.join("00000000000000000000.log"), &batch(3)).unwrap();
    let directory = world.open();
    assert!(directory.log(&orders()).is_none());
    let log = directory.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    assert_eq!(log.log_end_offset(), Offset::ZERO);
    look_much_later(&world, &directory);
    assert_eq!(directory.strays().unwrap().len(), 1);
}

#[test]
fn segments_behind_a_missing_one_are_never_removed() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.set_config(small_segments());
    for _ in 0..30 {
        log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    }
    directory.close_blocking().unwrap();
    let mut world = world.kill();
    world.disk.remove_file(&log.path().join("00000000000000000000.log")).unwrap();
    for _ in 0..2 {
        look_much_later(&world, &world.open());
        let files = world.disk.list(log.path()).unwrap();
        let kept = files.iter().filter(|file| file.name.ends_with(".damaged")).count();
        assert!(kept > 0 && kept == log.segment_count() - 1, "{files:?}");
        world = world.kill();
    }
}

#[test]
fn renamed_or_copied_log_folder_stays_and_does_not_pass_for_the_log() {
    for is_copy in [false, true] {
        let world = World::new();
        let (directory, log) = one_log(&world);
        log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
        directory.set_broker_epoch(BrokerEpoch(3)).unwrap();
        directory.close_blocking().unwrap();
        let world = world.kill();
        let other = std::path::Path::new("/data/old-orders-0");
        if is_copy {
            world.disk.create_dir(other).unwrap();
            for file in world.disk.list(log.path()).unwrap() {
                let content = world.disk.read(&log.path().join(&file.name)).unwrap();
                world.disk.write_atomic(&other.join(&file.name), &content).unwrap();
            }
        } else {
            world.disk.rename(log.path(), other).unwrap();
        }
        let directory = world.open();
        assert_eq!(directory.previous_run().intact_epoch().is_some(), is_copy);
        assert_eq!(directory.logs().len(), usize::from(is_copy));
        assert!(directory.logs().iter().all(|log| !log.recovery().rebuilt));
        look_much_later(&world, &directory);
        assert_eq!(directory.strays().unwrap().len(), 1);
    }
}
