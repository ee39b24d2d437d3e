//! A node's start with a store that is wrong, busy or not configured, and what its health and its metrics
//! say about the store.

use super::configs::set;
use super::deleting::{create, fill};
use super::world::{CONFIG, Node, seams};
use crate::health::HealthState;
use crate::metrics::Names;
use crate::testing::start_server;
use ottla_node::seams::Seams;
use ottla_remote_store::{MemoryStore, StoreCondition};
use ottla_types::testing::until;

const TOPIC: i8 = 2;
const STORE: &str = "ottla.remote.storage.url=s3://bucket/prefix\n\
    remote.log.manager.task.interval.ms=10\nremote.log.manager.task.retry.backoff.ms=10\n\
    remote.log.manager.task.retry.backoff.max.ms=10\n\
    rlmm.config.remote.log.metadata.topic.num.partitions=1\n";

fn with_store(condition: StoreCondition) -> (MemoryStore, Seams) {
    let store = MemoryStore::new(1);
    store.set_condition(condition);
    let seams = Seams { store_opener: store.opener(), ..seams() };
    (store, seams)
}

/// Returns why a node stops before it serves.
async fn refusal(seams: &Seams, settings: &str) -> String {
    let server = start_server(seams, &format!("{CONFIG}{settings}")).await;
    let reason = tokio::select! {
        biased;
        reason = server.failed() => reason,
        () = server.ready() => "it serves".to_owned(),
    };
    server.stop().await;
    reason
}

async fn await_samples(node: &Node, samples: &[&str]) {
    until(&samples.join(", "), async || {
        let page = node.metrics().render(Names::WithJmx);
        samples.iter().all(|sample| page.lines().any(|line| line == *sample)).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_store_stops_a_start_and_a_busy_one_does_not() {
    let (store, seams) = with_store(StoreCondition::Gone);
    let reason = refusal(&seams, STORE).await;
    assert!(reason.starts_with("s3://bucket/prefix: the store is not there"), "{reason}");
    let without_url = refusal(&seams, "remote.log.storage.system.enable=true\n").await;
    assert_eq!(without_url, "it serves", "release 0.2.0 ignored that key");
    store.set_condition(StoreCondition::Busy);
    assert_eq!(refusal(&seams, STORE).await, "it serves");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_with_tiered_topics_needs_a_store_but_serves_and_warns_while_it_is_gone() {
    let (store, seams) = with_store(StoreCondition::Working);
    let node = Node::start_with(seams.clone(), STORE).await;
    let connection = node.connect().await;
    create(&connection, "t", "delete").await;
    set(&connection, TOPIC, "t", "segment.ms", "1").await;
    set(&connection, TOPIC, "t", "remote.storage.enable", "true").await;
    node.stop().await;
    let reason = refusal(&seams, "").await;
    assert!(reason.starts_with("topic t is tiered, and this broker has no store"), "{reason}");

    store.set_condition(StoreCondition::Gone);
    let node = Node::start_with(seams, STORE).await;
    fill(&node.connect().await, "t").await;
    let lagging =
        ["ottla_remote_troubled_partitions 1", "ottla_remote_copy_lag_segments{topic=\"t\"} 1"];
    await_samples(&node, &lagging).await;
    let health = node.server().health_probe().health();
    assert_eq!(health.state, HealthState::Ready);
    assert!(health.reason.contains("trouble with 1 of the partitions"), "{}", health.reason);

    store.set_condition(StoreCondition::Working);
    let copied = [
        "ottla_remote_troubled_partitions 0",
        "ottla_remote_copy_lag_segments{topic=\"t\"} 0",
        "ottla_remote_objects{topic=\"t\"} 1",
    ];
    await_samples(&node, &copied).await;
    let segments = store.objects().into_iter().filter(|(key, _)| key.ends_with(".segment"));
    let size: usize = segments.map(|(_, bytes)| bytes.len()).sum();
    let sizes = [
        format!("ottla_remote_size_bytes{{topic=\"t\"}} {size}"),
        format!("ottla_remote_transferred_bytes_total{{direction=\"up\"}} {size}"),
        format!("kafka_server_brokertopicmetrics_remotelogsizebytes{{topic=\"\"}} {size}"),
    ];
    await_samples(&node, &sizes.each_ref().map(String::as_str)).await;
    assert_eq!(node.server().health_probe().health().reason, "in service and caught up");
    node.stop().await;
}
