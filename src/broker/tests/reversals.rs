//! Two nodes, each a cluster. One has promoted the other's topic, and the other is to follow it (rule `reversal`).

use super::mirrors::{Side, mirror, pair};
use super::transactions::{end, take, topic_id, write};
use ottla_client::mirrors::Promotion;
use ottla_controller::machine::{AlterMirrors, ReversedTopic, StartStandby};
use ottla_metadata::{Mirror, NamePatterns, SourceConnection};
use ottla_types::testing::until;
use ottla_types::{ErrorCode, TopicId};

const EAST: &str = "1:9092";
const WEST: &str = "2:9092";

fn forced() -> Promotion {
    Promotion { is_forced: true, ..Promotion::default() }
}

async fn take_over(side: &Side, promotion: &Promotion) {
    side.promote(promotion).await;
    side.client.stop_mirror(None).await.unwrap();
}

/// East has written one record to `orders`. West has mirrored it, and taken over.
async fn after_failover() -> (Side, Side) {
    let (east, west) = pair().await;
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
    let (east, west) = after_failover().await;
    let connection = &east.node.connect().await;
    let orders = topic_id(connection, "orders").await;
    let producer = take(connection, "billing", 600_000).await;
    write(connection, "billing", producer, orders).await;
    reverse_without_aborting(&east, &west, TopicId(orders)).await;
    assert_eq!(end(connection, 5, "billing", producer, true).await.0, ErrorCode::None);

    let refusal = east.client.promote_mirrored(&forced()).await.unwrap_err().to_string();
    assert!(refusal.contains("the promotion would abort: orders-0"), "{refusal}");

    let (_, tails) = east.client.reverse_mirror(&mirror(WEST, &["orders"]), false).await.unwrap();
    let saved = east.client.save_tail(&tails[0], &mut Vec::new()).await.unwrap();
    assert_eq!((saved.committed, saved.withheld), (1, 0));
    east.client.truncate_tails(tails).await.unwrap();
    east.caught_up("orders", 1).await;
    east.promote(&forced()).await;
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_that_was_promoted_last_stays_the_primary_although_it_has_mirrored_less() {
    let (east, west) = after_failover().await;
    let (from_east, from_west) = (mirror(EAST, &["orders"]), mirror(WEST, &["orders"]));
    east.produce("orders").await.unwrap();
    let (_, mut tails) = east.client.reverse_mirror(&from_west, false).await.unwrap();
    // As if the log had to be copied whole, and the source were lost before that.
    east.switch.cut(1, 2);
    tails[0].common_offset = 0;
    east.client.truncate_tails(tails).await.unwrap();
    take_over(&east, &forced()).await;
    east.switch.heal();
    assert_eq!(east.produce("orders").await.unwrap(), 0);

    let refusal = east.client.reverse_mirror(&from_west, false).await.unwrap_err().to_string();
    assert!(refusal.contains("reverse it there"), "{refusal}");
    let (_, tails) = west.client.reverse_mirror(&from_east, false).await.unwrap();
    assert_eq!(
        Vec::from_iter(tails.iter().map(|it| it.start_offset..it.end_offset)).pop(),
        Some(0..1)
    );
    tokio::join!(biased; east.node.stop(), west.node.stop());
}
