//! Two nodes, each a cluster. One has promoted the other's topic, and the other is to follow it (rule `reversal`).

use std::sync::Arc;

use super::configs::set;
use super::mirrors::{Side, mirror, pair};
use super::tiering;
use super::transactions::{end, take, topic_id, write};
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::mirrors::{MirrorStart, Promotion, ReverseAs};
use ottla_controller::machine::{AlterMirrors, ReversedTopic, StartStandby};
use ottla_metadata::{Mirror, NamePatterns, SourceConnection};
use ottla_protocol::own::restore_cluster::RestoreClusterRequest;
use ottla_remote_store::{MemoryStore, StoreCondition};
use ottla_types::remote::ObjectKey;
use ottla_types::testing::until;
use ottla_types::{ErrorCode, Offset, TopicId};

const EAST: &str = "1:9092";
const WEST: &str = "2:9092";
/// Kafka's numbers for the types of resources with configs.
const TOPIC: i8 = 2;
const GROUP: i8 = 32;

fn forced() -> Promotion {
    Promotion { is_forced: true, ..Promotion::default() }
}

async fn take_over(side: &Side, promotion: &Promotion) {
    side.promote(promotion).await;
    side.client.stop_mirror(None).await.unwrap();
}

/// East has written one record to `orders`. West has mirrored it, and taken over.
async fn after_failover((east, west): (Side, Side)) -> (Side, Side) {
    east.create("orders").await;
    east.produce("orders").await.unwrap();
    west.client.start_mirror(&mirror(EAST, &["orders"])).await.unwrap();
    west.caught_up("orders", 1).await;
    take_over(&west, &Promotion::default()).await;
    (east, west)
}

/// Makes east's topic read-only, as if the driver had looked for open transactions just before one began.
async fn reverse_without_aborting(east: &Side, west: &Side, topic_id: TopicId) {
    let cluster_id = west.node.server().controller().metadata().image().cluster_id.clone().unwrap();
    let mirror = Mirror {
        cluster_id: cluster_id.to_string(),
        connection: SourceConnection {
            bootstrap_servers: WEST.to_owned(),
            properties: [].into(),
            files: [].into(),
        },
        topics: NamePatterns { included: ["orders".to_owned()].into(), excluded: [].into() },
        groups: NamePatterns::default(),
        replication_factor: None,
    };
    let start = StartStandby {
        mirror,
        topics: Vec::new(),
        reversed: vec![ReversedTopic { topic_id, turn: 1, source_topic_id: None }],
        copies_access: false,
        validate_only: false,
    };
    east.submit(AlterMirrors::StartStandby(start)).await;
    until("a halted partition", async || {
        let status = east.client.mirror_status().await.unwrap();
        status.topics.get("orders")?.partitions.values().next()?.is_halted.then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forced_promotion_is_refused_until_a_commit_beside_the_reversal_is_saved() {
    let (east, west) = after_failover(pair().await).await;
    let connection = &east.node.connect().await;
    let orders = topic_id(connection, "orders").await;
    let producer = take(connection, "billing", 600_000).await;
    write(connection, "billing", producer, orders).await;
    reverse_without_aborting(&east, &west, TopicId(orders)).await;
    assert_eq!(end(connection, 5, "billing", producer, true).await.0, ErrorCode::None);

    let refusal = east.client.promote_mirrored(&forced()).await.unwrap_err().to_string();
    assert!(refusal.contains("the promotion would abort: orders-0"), "{refusal}");

    let (_, tails) =
        east.client.reverse_mirror(&mirror(WEST, &["orders"]), ReverseAs::Mirror).await.unwrap();
    let saved = east.client.save_tail(&tails[0], &mut Vec::new()).await.unwrap();
    assert_eq!((saved.committed, saved.withheld), (1, 0));
    east.client.truncate_tails(tails).await.unwrap();
    east.caught_up("orders", 1).await;
    east.promote(&forced()).await;
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_that_was_promoted_last_stays_the_primary_although_it_has_mirrored_less() {
    let (east, west) = after_failover(pair().await).await;
    let (from_east, from_west) = (mirror(EAST, &["orders"]), mirror(WEST, &["orders"]));
    east.produce("orders").await.unwrap();
    let (_, mut tails) = east.client.reverse_mirror(&from_west, ReverseAs::Mirror).await.unwrap();
    // As if the log had to be copied whole, and the source were lost before that.
    east.switch.cut(1, 2);
    tails[0].common_offset = 0;
    east.client.truncate_tails(tails).await.unwrap();
    take_over(&east, &forced()).await;
    east.switch.heal();
    assert_eq!(east.produce("orders").await.unwrap(), 0);

    let refusal =
        east.client.reverse_mirror(&from_west, ReverseAs::Mirror).await.unwrap_err().to_string();
    assert!(refusal.contains("reverse it there"), "{refusal}");
    let (_, tails) = west.client.reverse_mirror(&from_east, ReverseAs::Mirror).await.unwrap();
    assert_eq!(
        Vec::from_iter(tails.iter().map(|it| it.start_offset..it.end_offset)).pop(),
        Some(0..1)
    );
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failback_removes_settings_of_groups_only_if_that_is_allowed() {
    let (east, west) = after_failover(pair().await).await;
    let key = "share.auto.offset.reset";
    set(&east.node.connect().await, GROUP, "workers", key, "earliest").await;
    let (from_west, refused, allowed) = (
        mirror(WEST, &["orders"]),
        ReverseAs::Standby { allows_removal: false },
        ReverseAs::Standby { allows_removal: true },
    );
    let refusal = east.client.reverse_mirror(&from_west, refused).await.unwrap_err().to_string();
    assert!(refusal.contains("share.auto.offset.reset of group workers;"), "{refusal}");
    assert_eq!(east.produce("orders").await.unwrap(), 1);

    // The group is left out at first, and added to the standby later.
    let others = MirrorStart { groups: vec!["billing".to_owned()], ..from_west.clone() };
    east.client.reverse_mirror(&others, refused).await.unwrap();
    let refusal = east.client.start_mirror(&from_west).await.unwrap_err().to_string();
    assert!(refusal.contains("of group workers;"), "{refusal}");

    let (started, _) = east.client.reverse_mirror(&from_west, allowed).await.unwrap();
    assert!(started.warnings.iter().any(|it| it.ends_with("of group workers")), "{started:?}");
    let group = Resource { resource_type: ResourceType::Group, name: "workers".to_owned() };
    until("the removal", async || {
        let configs = east.client.describe_config(&group).await.unwrap();
        let value = configs.into_iter().find(|it| it.name == key)?.value?;
        (value == "latest").then_some(())
    })
    .await;
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_after_a_failback_leaves_out_what_that_has_truncated() {
    let (switch, store) = (Arc::default(), MemoryStore::default());
    let settings = format!("{}ottla.remote.manifest.interval.ms=3600000\n", tiering::SETTINGS);
    let start = async |host: &str| {
        Side::start_on(tiering::seams_of(host, &switch, &store), &switch, host, &settings).await
    };
    let (east, west) = after_failover((start("1").await, start("2").await)).await;
    assert_eq!(east.produce("orders").await.unwrap(), 1);
    let connection = east.node.connect().await;
    set(&connection, TOPIC, "orders", "remote.storage.enable", "true").await;
    set(&connection, TOPIC, "orders", "local.retention.bytes", "0").await;
    until("both records and a manifest in the store", async || {
        let keys = Vec::from_iter(store.objects().into_keys());
        let mut objects = keys.iter().filter_map(|key| ObjectKey::parse(key.split_once('/')?.1));
        let has_manifest = keys.iter().any(|key| key.ends_with(".manifest"));
        (has_manifest && objects.any(|it| it.next_offset == Offset(2))).then_some(())
    })
    .await;

    let from_west = mirror(WEST, &["orders"]);
    let reverse = || east.client.reverse_mirror(&from_west, ReverseAs::Mirror);
    let (_, tails) = reverse().await.unwrap();
    store.set_condition(StoreCondition::Gone);
    east.client.truncate_tails(tails).await.unwrap();
    let refusal = reverse().await.unwrap_err().to_string();
    assert!(refusal.contains("the logs of orders-0 are truncated, but no manifest"), "{refusal}");
    store.set_condition(StoreCondition::Working);
    assert_eq!(reverse().await.unwrap().1, []);
    east.node.stop().await;

    let new = start("3").await;
    let request = RestoreClusterRequest { url: "s3://bucket/tests".into(), ..Default::default() };
    let restored = new.client.restore(&request).await.unwrap();
    assert_eq!(restored.error_message, None);
    let offsets = restored.partitions.iter().map(|it| (it.start_offset, it.end_offset));
    assert_eq!(Vec::from_iter(offsets), [(0, 1)]);
    tokio::join!(biased; new.node.stop(), west.node.stop());
}
