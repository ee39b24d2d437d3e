//! Which topics may be tiered, and the feature that keeps earlier releases out.

use std::sync::Arc;

use super::configs::{alter, set, topic};
use super::*;
use ottla_metadata::ConfigResource;
use ottla_metadata::features::{REMOTE_VERSION, first_unknown, of_kafka, of_remote_store};

const ON: (&str, &str) = ("remote.storage.enable", "true");

impl World {
    fn with_stores(mut self, brokers: &[i32]) -> Self {
        for node in nodes(brokers) {
            let broker = Arc::make_mut(self.image.brokers.get_mut(&node).unwrap());
            broker.features.push(of_remote_store());
        }
        self
    }

    /// Returns the refusal; empty if there is none.
    fn create_tiered(&mut self, name: &str, validate_only: bool) -> String {
        let topic = NewTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            assignments: Vec::new(),
            configs: vec![(ON.0.into(), Some(ON.1.into()))],
        };
        let reply = self.run(Command::CreateTopics { topics: vec![topic], validate_only });
        let Reply::CreatedTopics(mut created) = reply else { panic!("{reply:?}") };
        created.remove(0).result.err().map(|refusal| refusal.message).unwrap_or_default()
    }

    fn takes_earlier_releases(&self) -> bool {
        first_unknown(&of_kafka(), &self.image.features).is_none()
    }
}

#[test]
fn topic_is_tiered_only_if_every_broker_has_a_store_and_every_node_the_feature() {
    let mut world = World::of(3).with_stores(&[1, 3]).with_topic();
    let refusal = world.create_tiered("a", false);
    assert!(refusal.starts_with("Tiered Storage functionality is disabled in the broker."));
    assert!(refusal.contains("broker 2 has no store"), "{refusal}");
    let altered = alter(&mut world, topic("t"), set(&[ON]));
    assert_eq!(altered, Err((ErrorCode::InvalidConfig, refusal)));
    let mut world = world.with_stores(&[2]);
    world.liveness.members.insert(NodeId(7), Some(of_kafka()));
    assert!(world.create_tiered("a", false).contains("Controller 7 does not support"));
    world.liveness.members.clear();
    for internal in ["__transaction_state", "__remote_log_metadata", "_schemas"] {
        assert!(world.create_tiered(internal, false).contains("internal topic"), "{internal}");
    }
    assert_eq!(world.create_tiered("a", true), "");
    assert!(world.takes_earlier_releases());
    assert_eq!(world.create_tiered("a", false), "");
    assert!(!world.takes_earlier_releases());
}

#[test]
fn feature_comes_with_a_changed_topic_and_goes_only_after_the_last() {
    let mut world = World::of(3).with_stores(&[1, 2, 3]).with_topic();
    alter(&mut world, topic("t"), set(&[ON])).unwrap();
    assert!(!world.takes_earlier_releases());
    let disable = |world: &mut World| {
        world.set_levels(&[(REMOTE_VERSION, 0)], FeatureUpdateKind::UnsafeDowngrade)
    };
    assert!(disable(&mut world).contains("Topic t is tiered"));
    let off = (ON.0, "false");
    let (_, refusal) = alter(&mut world, topic("t"), set(&[off])).unwrap_err();
    assert!(refusal.contains("without deleting remote data"), "{refusal}");
    alter(&mut world, topic("t"), set(&[off, ("remote.log.delete.on.disable", "true")])).unwrap();
    assert_eq!(disable(&mut world), "done");
    assert!(world.takes_earlier_releases());
}

#[test]
fn tiered_topic_is_validated_with_the_defaults_of_the_file_and_of_the_cluster() {
    let mut world = World::of(3).with_stores(&[1, 2, 3]);
    world.options.broker_defaults.insert("log.cleanup.policy".into(), "compact".into());
    assert!(world.create_tiered("a", false).contains("cleanup.policy=delete"));
    let deleting = set(&[("log.cleanup.policy", "delete")]);
    alter(&mut world, ConfigResource::DefaultBroker, deleting).unwrap();
    assert_eq!(world.create_tiered("a", false), "");
}
