//! Feature levels are raised and lowered.

use std::sync::Arc;

use super::*;
use ottla_metadata::features::{
    KRAFT_VERSION, METADATA_VERSION, NEWEST_METADATA_LEVEL, SHARE_VERSION, STREAMS_VERSION,
    first_unknown, of_first_release, of_kafka, supported,
};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_metadata::{BrokerRegistration, Cause};

fn update(world: &mut World, level: i16, kind: FeatureUpdateKind) -> Result<(), String> {
    set_level(world, METADATA_VERSION, level, kind)
}

fn set_level(
    world: &mut World,
    name: &str,
    level: i16,
    kind: FeatureUpdateKind,
) -> Result<(), String> {
    let updates = vec![FeatureUpdate { name: name.to_owned(), level, kind }];
    match world.run(Command::UpdateFeatures { updates, validate_only: false }) {
        Reply::Done => Ok(()),
        Reply::Refused(refusal) if refusal.code == ErrorCode::InvalidUpdateVersion => {
            Err(refusal.message)
        }
        other => panic!("{other:?}"),
    }
}

/// Three brokers whose cluster was formed with a node of the previous release.
fn mixed() -> World {
    let mut world = World::default();
    let old = (NodeId(3), Some(of_first_release()));
    world.liveness.members =
        [(NodeId(1), Some(supported())), (NodeId(2), Some(supported())), old].into();
    world.run(Command::FormCluster { cluster_id: "test".into() });
    (1..=3).for_each(|node| world.start(node, PreviousRun::Fresh));
    world
}

#[test]
fn feature_level_is_raised_only_if_every_node_supports_it() {
    use FeatureUpdateKind::Upgrade;
    let mut world = mixed();
    assert_eq!(world.image.metadata_level(), 30);
    let refused = update(&mut world, 33, Upgrade).unwrap_err();
    assert!(refused.contains("Controller 3 only supports versions 30-30"), "{refused}");
    world.liveness.members.insert(NodeId(3), None);
    let refused = update(&mut world, 33, Upgrade).unwrap_err();
    assert!(refused.contains("Controller 3 has not answered"), "{refused}");
    world.liveness.members.insert(NodeId(3), Some(supported()));
    let mut known = BrokerRegistration::clone(world.image.broker(NodeId(2)).unwrap());
    known.features = of_first_release();
    let registration = Arc::new(known);
    let record = MetadataRecord::Broker { registration, cause: Cause::Snapshot };
    world.image.apply(&record).unwrap();
    let refused = update(&mut world, 33, Upgrade).unwrap_err();
    assert!(refused.contains("Broker 2 only supports versions 30-30"), "{refused}");
    world.start(2, PreviousRun::Unclean);
    assert_eq!(update(&mut world, 33, Upgrade), Ok(()));
    assert_eq!(world.image.metadata_level(), 33);
    assert_eq!(update(&mut world, 33, Upgrade), Ok(()), "once more");
    let beyond = update(&mut world, NEWEST_METADATA_LEVEL + 1, Upgrade).unwrap_err();
    assert!(beyond.contains("Local controller"), "{beyond}");
}

#[test]
fn lossy_downgrade_names_the_loss_and_needs_unsafe_downgrade() {
    use FeatureUpdateKind::{SafeDowngrade, UnsafeDowngrade, Upgrade};
    let mut world = World::of(3);
    assert_eq!(world.image.metadata_level(), NEWEST_METADATA_LEVEL);
    assert!(update(&mut world, 30, Upgrade).unwrap_err().contains("Can't downgrade"));
    assert_eq!(update(&mut world, 30, SafeDowngrade), Ok(()), "nothing was written yet");
    assert_eq!(update(&mut world, 33, Upgrade), Ok(()));
    let events = |world: &World| {
        let sentences = world.image.timeline.newest_first().map(|event| event.to_string());
        sentences.filter(|it| it.contains("metadata.version")).collect::<Vec<_>>()
    };
    assert_eq!(events(&world), ["cluster: metadata.version 4.3-IV0 → 4.4-IV2"]);
    let refused = update(&mut world, 30, SafeDowngrade).unwrap_err();
    assert!(
        refused.contains("from 4.4-IV2 to 4.3-IV0") && refused.contains("1 event"),
        "{refused}"
    );
    assert_eq!(update(&mut world, 31, SafeDowngrade), Ok(()), "that level knows such events");
    assert_eq!(update(&mut world, 30, UnsafeDowngrade), Ok(()));
    assert_eq!(events(&world), [""; 0]);
    let records = world.image.to_records();
    assert!(records.iter().all(|record| record.since_level() <= 30));
}

#[test]
fn full_disk_is_reported_as_far_as_the_metadata_version_allows() {
    use FeatureUpdateKind::{SafeDowngrade, UnsafeDowngrade};
    let mut world = World::of(3).with_topic();
    let leave = |world: &mut World, node| {
        let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
        let directories = vec![directory(node)];
        world.run(Command::LeaveIsrs { node_id, broker_epoch, directories });
        world.image.timeline.newest_first().next().unwrap().to_string()
    };
    let event = leave(&mut world, 3);
    assert!(event.contains("because the disk of broker 3 is full"), "{event}");
    let refused = update(&mut world, 30, SafeDowngrade).unwrap_err();
    assert!(refused.contains("would lose 1 event of the timeline"), "{refused}");
    assert_eq!(update(&mut world, 30, UnsafeDowngrade), Ok(()));
    world.set_isr(&[1, 2, 3]);
    let event = leave(&mut world, 3);
    assert!(event.contains("because a data directory of broker 3 is offline"), "{event}");
    assert_eq!(world.image.check_features(), Ok(()));
}

#[test]
fn update_features_applies_all_updates_or_none() {
    let mut world = World::of(1);
    let update = |name: &str, level, kind| FeatureUpdate { name: name.to_owned(), level, kind };
    let down = FeatureUpdateKind::SafeDowngrade;
    let updates = vec![update(METADATA_VERSION, 30, down), update("nosuch", 1, down)];
    let reply = world.run(Command::UpdateFeatures { updates, validate_only: false });
    assert!(
        matches!(&reply, Reply::Refused(refusal)
        if refusal.message.contains("feature nosuch. Local controller")),
        "{reply:?}"
    );
    let updates = vec![update(METADATA_VERSION, 30, down)];
    assert_eq!(world.run(Command::UpdateFeatures { updates, validate_only: true }), Reply::Done);
    assert_eq!(world.image.metadata_level(), NEWEST_METADATA_LEVEL);
}

#[test]
fn directories_are_cordoned_only_at_levels_that_know_it() {
    use FeatureUpdateKind::{SafeDowngrade, UnsafeDowngrade, Upgrade};
    let mut world = World::of(2);
    let set = |world: &mut World, operation| {
        let change = ConfigChange::Incremental(vec![("cordoned.log.dirs".to_owned(), operation)]);
        let resources = vec![(ottla_metadata::ConfigResource::Broker(NodeId(1)), change)];
        match world.run(Command::AlterConfigs(AlterConfigs { resources, validate_only: false })) {
            Reply::AlteredConfigs(altered) => altered[0].result.clone(),
            other => panic!("{other:?}"),
        }
    };
    let cordon = |world: &mut World| {
        let (node_id, broker_epoch) = (NodeId(1), world.epoch(1));
        let directories = vec![directory(1)];
        world.run(Command::CordonDirectories { node_id, broker_epoch, directories })
    };
    let all = || ConfigOperation::Set("*".to_owned());
    assert_eq!(set(&mut world, all()), Ok(()));
    assert_eq!(cordon(&mut world), Reply::Done);
    let refused = update(&mut world, 32, SafeDowngrade).unwrap_err();
    assert!(refused.contains("would lose which log directories are cordoned"), "{refused}");
    assert_eq!(update(&mut world, 32, UnsafeDowngrade), Ok(()));
    assert!(!world.image.broker(NodeId(1)).unwrap().is_cordoned());
    assert!(world.image.to_records().iter().all(|record| record.since_level() <= 32));
    assert!(matches!(cordon(&mut world), Reply::Refused(_)));
    assert_eq!(set(&mut world, ConfigOperation::Delete), Ok(()));
    let refused = set(&mut world, all()).unwrap_err();
    assert_eq!(refused.code, ErrorCode::InvalidConfig);
    assert!(refused.message.ends_with("requires metadata.version >= 4.4-IV2"), "{refused}");
    assert_eq!(update(&mut world, 33, Upgrade), Ok(()));
    assert_eq!(set(&mut world, all()), Ok(()));
}

/// Registers broker 9, of release 0.2.0. Returns false if it is refused.
fn register_old(world: &mut World) -> bool {
    let reply = world.run(Command::RegisterBroker(RegisterBroker {
        node_id: NodeId(9),
        cluster_id: Some("test".into()),
        incarnation: IncarnationId(Uuid::from_u128(9)),
        endpoints: world.image.broker(NodeId(1)).unwrap().endpoints.clone(),
        rack: None,
        directories: vec![RegisteredDirectory {
            id: directory(9),
            previous_run: PreviousRun::Fresh,
        }],
        has_offline_directories: false,
        features: of_kafka(),
    }));
    match reply {
        Reply::Registered { .. } => true,
        Reply::Refused(refusal) if is_about_groups(&refusal.message) => false,
        other => panic!("{other:?}"),
    }
}

fn is_about_groups(refusal: &str) -> bool {
    refusal.contains("2 of share.version") || refusal.contains("1 of streams.version")
}

fn use_share_groups(world: &mut World) {
    let topic = NewTopic {
        name: SHARE_GROUP_STATE.into(),
        num_partitions: 1,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    world.run(Command::CreateTopics { topics: vec![topic], validate_only: false });
    assert!(world.image.topic(SHARE_GROUP_STATE).is_some());
}

/// The level in effect, and the stored one.
fn share_levels(world: &World) -> (i16, Option<i16>) {
    (world.image.share_version(), world.image.features.get(SHARE_VERSION).copied())
}

#[test]
fn share_version_follows_the_brokers_until_the_first_use_stores_it() {
    let mut world = World::of(1);
    world.pass(Duration::from_secs(1));
    assert!(register_old(&mut world));
    assert_eq!(share_levels(&world), (0, None));
    world.run(Command::UnregisterBroker { node_id: NodeId(9) });
    assert_eq!(share_levels(&world), (2, None));
    use_share_groups(&mut world);
    assert_eq!(share_levels(&world), (2, Some(2)));
    assert!(!register_old(&mut world));
}

#[test]
fn share_groups_do_not_wait_for_a_controller_that_is_old_or_away() {
    let mut world = World::of(1);
    world.liveness.members = [(NodeId(7), Some(of_kafka())), (NodeId(8), None)].into();
    use_share_groups(&mut world);
    for controller in [7, 8] {
        world.pass(Duration::from_secs(1));
        assert_eq!(share_levels(&world), (2, None));
        assert!(!register_old(&mut world));
        world.liveness.members.insert(NodeId(controller), Some(supported()));
    }
    world.pass(Duration::from_secs(1));
    assert_eq!(share_levels(&world), (2, Some(2)));
}

#[test]
fn share_version_that_somebody_chose_is_kept() {
    use FeatureUpdateKind::{SafeDowngrade, Upgrade};
    for (level, kind) in [(0, SafeDowngrade), (1, SafeDowngrade), (2, Upgrade)] {
        let mut world = World::of(1);
        assert!(register_old(&mut world));
        let refused = set_level(&mut world, SHARE_VERSION, level, kind).unwrap_err();
        assert!(refused.contains("Broker 9 does not support this feature"), "{refused}");
        world.run(Command::UnregisterBroker { node_id: NodeId(9) });
        assert_eq!(set_level(&mut world, SHARE_VERSION, level, kind), Ok(()));
        use_share_groups(&mut world);
        world.pass(Duration::from_secs(1));
        world.image = Image::from_records(&world.image.to_records()).unwrap();
        assert_eq!(share_levels(&world), (level, Some(level)));
        assert_eq!(first_unknown(&of_kafka(), &world.image.features).is_none(), level == 0);
    }
}

#[test]
fn streams_version_follows_the_brokers_until_it_is_stored() {
    use FeatureUpdateKind::{SafeDowngrade, Upgrade};
    for (level, kind) in [(0, SafeDowngrade), (1, Upgrade)] {
        let mut world = World::of(1);
        assert!(register_old(&mut world));
        assert_eq!(world.image.streams_version(), 0);
        let refused = set_level(&mut world, STREAMS_VERSION, level, kind).unwrap_err();
        assert!(refused.contains("Broker 9 does not support this feature"), "{refused}");
        world.run(Command::UnregisterBroker { node_id: NodeId(9) });
        assert_eq!(world.image.streams_version(), 1);
        assert_eq!(set_level(&mut world, STREAMS_VERSION, level, kind), Ok(()));
        world.image = Image::from_records(&world.image.to_records()).unwrap();
        assert_eq!(world.image.streams_version(), level);
        assert_eq!(register_old(&mut world), level == 0);
    }
}

#[test]
fn kraft_version_is_always_one_and_keeps_no_node_out() {
    use FeatureUpdateKind::{UnsafeDowngrade, Upgrade};
    let mut world = mixed();
    let before = world.image.features.clone();
    assert_eq!(set_level(&mut world, KRAFT_VERSION, 1, Upgrade), Ok(()));
    for (level, kind, says) in
        [(0, UnsafeDowngrade, "Can't downgrade"), (2, Upgrade, "only supports versions 0-1")]
    {
        let refused = set_level(&mut world, KRAFT_VERSION, level, kind).unwrap_err();
        assert!(refused.contains(says), "{refused}");
    }
    assert_eq!((world.image.feature_level(KRAFT_VERSION), &world.image.features), (1, &before));
}
