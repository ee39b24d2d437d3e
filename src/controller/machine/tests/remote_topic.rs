//! `__remote_log_metadata`: the brokers' own is protected, and another of that name is left alone.

use super::*;
use ottla_metadata::features::{REMOTE_VERSION, of_remote_store};
use ottla_metadata::remote_topic::SETTINGS;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_metadata::{BrokerRegistration, Cause, ConfigResource};

const TIERED: (&str, &str) = ("remote.storage.enable", "true");

type Outcome = Result<(), ErrorCode>;

fn with_store() -> World {
    let mut world = World::of(1);
    let mut registration = BrokerRegistration::clone(world.image.broker(NodeId(1)).unwrap());
    registration.features.push(of_remote_store());
    let (registration, cause) = (registration.into(), Cause::Snapshot);
    world.image.apply(&MetadataRecord::Broker { registration, cause }).unwrap();
    world
}

fn outcome(world: &mut World, command: Command) -> Outcome {
    let result = match world.run(command) {
        Reply::CreatedTopics(mut all) => all.remove(0).result.map(drop),
        Reply::DeletedTopics(mut all) => all.remove(0).result,
        Reply::AlteredConfigs(mut all) => all.remove(0).result,
        Reply::CreatedPartitions(mut all) => all.remove(0).result,
        other => panic!("{other:?}"),
    };
    result.map_err(|refusal| {
        assert!(refusal.message.contains(REMOTE_LOG_METADATA), "{refusal:?}");
        refusal.code
    })
}

fn create(world: &mut World, name: &str, configs: &[(&str, &str)]) -> Outcome {
    let configs = configs.iter().map(|(key, it)| ((*key).into(), Some((*it).into()))).collect();
    let (name, assignments) = (name.into(), Vec::new());
    let topics =
        vec![NewTopic { name, num_partitions: 1, replication_factor: 1, assignments, configs }];
    outcome(world, Command::CreateTopics { topics, validate_only: false })
}

fn set(world: &mut World, name: &str, (key, value): (&str, &str)) -> Outcome {
    let change = ConfigChange::Incremental(vec![(key.into(), ConfigOperation::Set(value.into()))]);
    let resources = vec![(ConfigResource::Topic(name.into()), change)];
    outcome(world, Command::AlterConfigs(AlterConfigs { resources, validate_only: false }))
}

fn delete(world: &mut World, name: &str) -> Outcome {
    outcome(world, Command::DeleteTopics { topics: vec![TopicRef::Name(name.into())] })
}

fn grow(world: &mut World) -> Outcome {
    let topics =
        vec![NewPartitions { topic: REMOTE_LOG_METADATA.into(), count: 2, assignments: None }];
    outcome(world, Command::CreatePartitions { topics, validate_only: false })
}

#[test]
fn kafkas_remote_log_metadata_stays_ordinary_and_must_go_before_the_first_tiered_topic() {
    let mut world = with_store();
    let kafkas = [("cleanup.policy", "delete"), ("retention.ms", "-1")];
    assert_eq!(create(&mut world, REMOTE_LOG_METADATA, &kafkas), Ok(()));
    assert_eq!(create(&mut world, "plain", &[]), Ok(()));
    assert_eq!(create(&mut world, "tiered", &[TIERED]), Err(ErrorCode::InvalidConfig));
    assert_eq!(set(&mut world, "plain", TIERED), Err(ErrorCode::InvalidConfig));
    assert_eq!(world.image.feature_level(REMOTE_VERSION), 0);
    assert_eq!(set(&mut world, REMOTE_LOG_METADATA, ("retention.ms", "5")), Ok(()));
    assert_eq!((grow(&mut world), delete(&mut world, REMOTE_LOG_METADATA)), (Ok(()), Ok(())));
    assert_eq!(create(&mut world, REMOTE_LOG_METADATA, &[TIERED]), Err(ErrorCode::InvalidConfig));
    assert_eq!(create(&mut world, "tiered", &[TIERED]), Ok(()));
    assert_eq!(create(&mut world, REMOTE_LOG_METADATA, &kafkas), Err(ErrorCode::InvalidConfig));
}

#[test]
fn own_remote_log_metadata_keeps_its_records_until_the_feature_is_disabled() {
    let mut world = with_store();
    assert_eq!(create(&mut world, "tiered", &[TIERED]), Ok(()));
    assert_eq!(create(&mut world, REMOTE_LOG_METADATA, &SETTINGS), Ok(()));
    for harmful in [
        ("cleanup.policy", "compact,delete"),
        ("flush.messages", "2"),
        ("unclean.leader.election.enable", "true"),
    ] {
        assert_eq!(set(&mut world, REMOTE_LOG_METADATA, harmful), Err(ErrorCode::InvalidConfig));
    }
    assert_eq!(set(&mut world, REMOTE_LOG_METADATA, ("min.insync.replicas", "1")), Ok(()));
    assert_eq!(grow(&mut world), Err(ErrorCode::PolicyViolation));
    assert_eq!(delete(&mut world, "tiered"), Ok(()));
    assert_eq!(delete(&mut world, REMOTE_LOG_METADATA), Err(ErrorCode::PolicyViolation));
    world.image.apply(&MetadataRecord::Feature { name: REMOTE_VERSION.into(), level: 0 }).unwrap();
    assert_eq!(delete(&mut world, REMOTE_LOG_METADATA), Ok(()));
}
