//! Takeovers by controllers on a network in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::machine::{Command, Reply};
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::raft::founding::found;
use crate::raft::types::address;
use crate::takeover::first_image;
use crate::test_support::{Cluster, Node, member};
use crate::{Build, KafkaMetadata, KafkaPosition, KafkaVoter, has_metadata};
use ottla_metadata::features::{GROUP_VERSION, STREAMS_VERSION, TRANSACTION_VERSION};
use ottla_metadata::{ConfigResource, Image, MetadataRecord};
use ottla_storage::InlineOffload;
use ottla_types::testing::eventually;
use ottla_types::{BrokerEpoch, LeaderEpoch, NodeId, Offset, ProducerId, TopicId, TopicName};

const CLUSTER: &str = "of-kafka";

/// Kafka's metadata in a fixed quorum of nodes 1 to 3. Its one topic is named after its position.
fn kafka(last_epoch: i32, end: i64) -> KafkaMetadata {
    let name = TopicName::new(&format!("at-{last_epoch}-{end}"));
    let records = [
        MetadataRecord::Feature { name: TRANSACTION_VERSION.to_owned(), level: 1 },
        MetadataRecord::Feature { name: GROUP_VERSION.to_owned(), level: 0 },
        MetadataRecord::Feature { name: STREAMS_VERSION.to_owned(), level: 1 },
        MetadataRecord::Topic { name, topic_id: TopicId(Uuid::from_u128(77)) },
        MetadataRecord::ProducerIds {
            node_id: NodeId(1),
            broker_epoch: BrokerEpoch(1),
            next_producer_id: ProducerId(end * 1_000),
        },
    ];
    let voter = |id| KafkaVoter { node_id: NodeId(id), directory_id: None, address: None };
    KafkaMetadata {
        position: KafkaPosition { last_epoch: LeaderEpoch(last_epoch), end: Offset(end) },
        voters: (1..=3).map(voter).collect(),
        image: Image::from_records(&records).unwrap(),
    }
}

fn bring(cluster: &mut Cluster, id: i32, metadata: KafkaMetadata) {
    let node = cluster.nodes.entry(id).or_insert_with(Node::fresh);
    node.directory.set_cluster_id(CLUSTER).unwrap();
    cluster.kafka.insert(id, Arc::new(metadata));
}

/// Three controllers. Node 1 has the longest log, which was replaced; node 3 has the greatest.
fn three() -> Cluster {
    let mut cluster = Cluster::new(3);
    for (id, last_epoch, end) in [(1, 3, 90), (2, 4, 50), (3, 4, 60)] {
        bring(&mut cluster, id, kafka(last_epoch, end));
    }
    cluster
}

/// Waits until all nodes that run have the metadata with that topic, and a leader's entry.
async fn all_have(cluster: &Cluster, topic: &str) {
    cluster.all_images("a controller's first entry", |it| it.timeline.controller().is_some()).await;
    let image = cluster.controller(cluster.active().await).metadata().image();
    assert_eq!(image.topics.keys().map(TopicName::as_str).collect::<Vec<_>>(), [topic]);
    assert_eq!((image.cluster_id.as_deref(), image.is_taken_over), (Some(CLUSTER), true));
    cluster.all_images("the same topics", |it| it.topics == image.topics).await;
}

/// Lets the paused clock run on, and checks that none of these nodes has any metadata.
async fn none_forms(cluster: &Cluster, ids: &[i32]) {
    tokio::time::sleep(Duration::from_secs(5)).await;
    for id in ids {
        assert!(!cluster.controller(*id).raft.is_initialized().await.unwrap(), "node {id}");
    }
}

async fn failure(cluster: &Cluster, id: i32) -> String {
    let failure = cluster.controller(id).failure();
    eventually("the node to fail", || failure.borrow().is_some()).await;
    failure.borrow().clone().unwrap()
}

fn voters(cluster: &Cluster, id: i32) -> usize {
    cluster.controller(id).quorum().voters.len()
}

#[tokio::test]
async fn rule_takeover_greatest_log_becomes_the_metadata_once() {
    let mut cluster = three();
    let has =
        |cluster: &Cluster| has_metadata(&cluster.nodes[&2].disk, Path::new("/data")).unwrap();
    assert!(!has(&cluster));
    let active = cluster.start_all().await;
    all_have(&cluster, "at-4-60").await;
    assert!(has(&cluster));
    let image = cluster.controller(active).metadata().image();
    assert_eq!(image.features.get(STREAMS_VERSION), Some(&1));
    let levels = [TRANSACTION_VERSION, GROUP_VERSION].map(|name| image.feature_level(name));
    assert_eq!((levels, image.metadata_level()), ([1, 1], 33));
    let broker_epoch = cluster.register(2).await;
    let command = Command::AllocateProducerIds { node_id: NodeId(2), broker_epoch };
    let block = cluster.submit(2, command).await;
    assert!(matches!(block, Reply::ProducerIds { first: ProducerId(60_000), .. }), "{block:?}");

    for id in 1..=3 {
        cluster.kill(id).await;
    }
    cluster.kafka.insert(1, Arc::new(kafka(9, 900)));
    cluster.start_all().await;
    cluster.all_images("the block", |it| it.next_producer_id == ProducerId(61_000)).await;
    all_have(&cluster, "at-4-60").await;
    cluster.stop().await;
}

/// The clock is paused: on a busy machine the work alone would take longer than any wait.
#[tokio::test(start_paused = true)]
async fn empty_lowest_controller_fetches_metadata_that_is_larger_than_a_frame() {
    let mut cluster = Cluster::new(3);
    let mut large = kafka(4, 60);
    for key in 0..600 {
        let (resource, value) = (ConfigResource::DefaultBroker, Some("v".repeat(30_000)));
        large
            .image
            .apply(&MetadataRecord::Config { resource, key: key.to_string(), value })
            .unwrap();
    }
    let configs = large.image.config(&ConfigResource::DefaultBroker).cloned();
    bring(&mut cluster, 2, large);
    bring(&mut cluster, 3, kafka(4, 50));
    cluster.start_all().await;
    all_have(&cluster, "at-4-60").await;
    let has_all = |it: &Image| it.config(&ConfigResource::DefaultBroker) == configs.as_ref();
    cluster.all_images("every value", has_all).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn rule_takeover_nothing_is_formed_with_a_minority_of_kafkas_voters() {
    for listed in [1, 3] {
        let mut cluster = Cluster::new(listed);
        bring(&mut cluster, listed, kafka(4, 60));
        let ids: Vec<i32> = (1..=listed).collect();
        for id in &ids {
            cluster.start(*id).await;
        }
        none_forms(&cluster, &ids).await;
        cluster.stop().await;
    }
}

#[tokio::test]
async fn dead_voter_can_be_struck_from_the_list() {
    let mut cluster = three();
    cluster.voters.pop();
    cluster.nodes.remove(&3);
    cluster.start_all().await;
    all_have(&cluster, "at-4-50").await;
    cluster.stop().await;
}

#[tokio::test]
async fn dynamic_quorum_keeps_voters_that_are_not_listed_and_one_that_comes_late() {
    let mut cluster = Cluster::new(3);
    cluster.voters.clear();
    cluster.bootstrap.servers = vec![address(&member(1))];
    cluster.bootstrap.is_controller = true;
    let voter = |id: i32| KafkaVoter {
        node_id: NodeId(id),
        directory_id: Some(cluster.nodes[&id].directory.directory_id()),
        address: Some(address(&member(id))),
    };
    let all: Vec<KafkaVoter> = (1..=3).map(voter).collect();
    for (id, end) in [(1, 50), (2, 60), (3, 55)] {
        bring(&mut cluster, id, KafkaMetadata { voters: all.clone(), ..kafka(4, end) });
    }
    cluster.start(1).await;
    cluster.start(2).await;
    all_have(&cluster, "at-4-60").await;
    assert_eq!(voters(&cluster, 1), 2);
    cluster.start(3).await;
    eventually("the third vote", || voters(&cluster, 1) == 3).await;
    all_have(&cluster, "at-4-60").await;
    cluster.stop().await;
}

#[tokio::test]
async fn broker_joins_only_a_cluster_that_has_taken_over_kafkas_metadata() {
    for is_taken_over in [true, false] {
        let mut cluster = Cluster::new(1);
        cluster.bootstrap.cluster_id = Some(CLUSTER.to_owned());
        if is_taken_over {
            bring(&mut cluster, 1, KafkaMetadata { voters: Vec::new(), ..kafka(4, 60) });
        }
        bring(&mut cluster, 4, kafka(4, 70));
        cluster.start(4).await;
        cluster.start(1).await;
        if is_taken_over {
            all_have(&cluster, "at-4-60").await;
        } else {
            let reason = failure(&cluster, 4).await;
            assert!(reason.contains("without Kafka's metadata"), "{reason}");
            assert!(!cluster.controller(4).raft.is_initialized().await.unwrap());
        }
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn controller_of_an_earlier_release_forms_no_empty_cluster_over_kafkas_data() {
    let mut cluster = three();
    cluster.kafka.remove(&1);
    cluster.builds.insert(1, Build { newest: 6, ..Build::this() });
    for id in 1..=3 {
        cluster.start(id).await;
    }
    none_forms(&cluster, &[1, 2, 3]).await;
    cluster.stop().await;
}

#[tokio::test]
async fn founder_that_the_others_went_on_without_is_refused() {
    let mut cluster = three();
    cluster.start(1).await;
    let all = (1..=3).map(|id| (cluster.nodes[&id].directory.directory_id(), member(id)));
    let all: BTreeMap<_, _> = all.collect();
    let image = first_image(&kafka(4, 70).image, CLUSTER, Offset(70)).unwrap();
    found(&cluster.controller(1).raft, &InlineOffload, all, image).await.unwrap();
    cluster.kill(1).await;
    cluster.voters.remove(0);
    cluster.start(2).await;
    cluster.start(3).await;
    all_have(&cluster, "at-4-60").await;
    cluster.voters.insert(0, member(1));
    cluster.start(1).await;
    let reason = failure(&cluster, 1).await;
    assert!(reason.contains("ottla takeover --discard"), "{reason}");
    cluster.stop().await;
}

#[tokio::test]
async fn piece_beyond_the_end_is_empty_and_a_node_without_kafkas_metadata_says_so() {
    let mut cluster = Cluster::new(3);
    bring(&mut cluster, 2, kafka(4, 60));
    for (id, expected) in [(2, Some((0, true))), (3, None)] {
        cluster.start(id).await;
        let request = PeerRequest::FetchKafkaMetadata { from: u64::MAX };
        let response = cluster.controller(id).respond(request).await;
        let PeerResponse::KafkaMetadata(piece) = response else { panic!("{response:?}") };
        assert_eq!(piece.ok().map(|piece| (piece.bytes.len(), piece.is_last)), expected);
    }
    cluster.stop().await;
}

/// The victim's disk stops at one operation after the other. Then all machines lose power.
#[tokio::test(start_paused = true)]
async fn rule_takeover_power_loss_at_any_step_leaves_all_of_the_metadata_or_none() {
    for victim in [1, 2] {
        for step in 1_u64.. {
            let mut cluster = three();
            for id in [3, 3 - victim, victim] {
                cluster.start(id).await;
            }
            let disk = cluster.nodes[&victim].disk.clone();
            disk.fail_from(step);
            let metadata = cluster.controller(victim).metadata();
            let is_done = || metadata.image().timeline.controller().is_some();
            eventually("the failure or the end", || disk.is_broken() || is_done()).await;
            let has_failed = disk.is_broken();
            for id in 1..=3 {
                cluster.lose_power(id, step).await;
            }
            for id in 1..=3 {
                cluster.start(id).await;
                let image = cluster.controller(id).metadata().image();
                let is_whole = image.topic("at-4-60").is_some() && image.is_taken_over;
                assert!(is_whole || *image == Image::default(), "{victim} at {step}: {image:?}");
            }
            all_have(&cluster, "at-4-60").await;
            cluster.stop().await;
            if !has_failed {
                assert!(step > 5, "only {step} steps");
                break;
            }
        }
    }
}
