//! Two nodes, each a cluster. One has promoted the other's topic, and the other is to follow it (rule `reversal`).

use std::sync::Arc;

use super::mirrors::{Side, mirror, pair};
use super::tiering::{self, Volume};
use super::transactions::{end, take, topic_id, write};
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::mirrors::{MirrorStart, Promotion, ReverseOptions};
use ottla_controller::machine::{AlterMirrors, ReversedTopic, StartStandby};
use ottla_metadata::{Mirror, NamePatterns, SourceConnection};
use ottla_protocol::own::restore_cluster::RestoreClusterRequest;
use ottla_remote_store::{MemoryStore, StoreCondition};
use ottla_types::remote::ObjectKey;
use ottla_types::testing::until;
use ottla_types::{ErrorCode, Offset, TopicId, TopicPartition};

const EAST: &str = "1:9092";
const WEST: &str = "2:9092";
const OFFSET_RESET: &str = "share.auto.offset.reset";
const PLAIN: ReverseOptions = ReverseOptions { is_standby: false, allows_removal: false };

fn forced() -> Promotion {
    Promotion { is_forced: true, ..Promotion::default() }
}

async fn take_over(side: &Side, promotion: &Promotion) {
    side.promote(promotion).await;
    side.client.stop_mirror(None).await.unwrap();
}

fn orders() -> Resource {
    Resource { resource_type: ResourceType::Topic, name: "orders".to_owned() }
}

fn workers() -> Resource {
    Resource { resource_type: ResourceType::Group, name: "workers".to_owned() }
}

async fn set(side: &Side, resource: Resource, key: &str, value: &str) {
    let configs = [(key.to_owned(), value.to_owned())].into();
    side.client.alter_config(&resource, &configs, &[]).await.unwrap();
}

async fn offset_reset(side: &Side) -> String {
    let configs = side.client.describe_config(&workers()).await.unwrap();
    configs.into_iter().find(|it| it.name == OFFSET_RESET).unwrap().value.unwrap()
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

/// Makes east follow west, without the driver's checks.
async fn start_unchecked(east: &Side, west: &Side, reversed: Vec<ReversedTopic>) {
    let cluster_id = west.node.server().controller().metadata().image().cluster_id.clone().unwrap();
    let mirror = Mirror {
        cluster_id: cluster_id.to_string(),
        connection: SourceConnection {
            bootstrap_servers: WEST.to_owned(),
            properties: [].into(),
            files: [].into(),
        },
        topics: NamePatterns { included: ["orders".to_owned()].into(), excluded: [].into() },
        groups: NamePatterns { included: ["*".to_owned()].into(), excluded: [].into() },
        replication_factor: None,
    };
    let (topics, copies_access, kinds) = (Vec::new(), reversed.is_empty(), [].into());
    let start =
        StartStandby { mirror, topics, reversed, copies_access, kinds, validate_only: false };
    east.submit(AlterMirrors::StartStandby(start)).await;
}

/// Makes east's topic read-only, as if the driver had looked for open transactions just before one began.
async fn reverse_without_aborting(east: &Side, west: &Side, topic_id: TopicId) {
    start_unchecked(east, west, vec![ReversedTopic { topic_id, turn: 1, source_topic_id: None }])
        .await;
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

    let (_, tails) = east.client.reverse_mirror(&mirror(WEST, &["orders"]), PLAIN).await.unwrap();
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
    let (_, mut tails) = east.client.reverse_mirror(&from_west, PLAIN).await.unwrap();
    // As if the log had to be copied whole, and the source were lost before that.
    east.switch.cut(1, 2);
    tails[0].common_offset = 0;
    east.client.truncate_tails(tails).await.unwrap();
    take_over(&east, &forced()).await;
    east.switch.heal();
    assert_eq!(east.produce("orders").await.unwrap(), 0);

    let refusal = east.client.reverse_mirror(&from_west, PLAIN).await.unwrap_err().to_string();
    assert!(refusal.contains("reverse it there"), "{refusal}");
    let (_, tails) = west.client.reverse_mirror(&from_east, PLAIN).await.unwrap();
    assert_eq!(
        Vec::from_iter(tails.iter().map(|it| it.start_offset..it.end_offset)).pop(),
        Some(0..1)
    );
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failback_removes_settings_of_groups_only_if_that_is_allowed() {
    let (east, west) = after_failover(pair().await).await;
    set(&east, workers(), OFFSET_RESET, "earliest").await;
    let (from_west, refused, allowed) = (
        mirror(WEST, &["orders"]),
        ReverseOptions { is_standby: true, allows_removal: false },
        ReverseOptions { is_standby: true, allows_removal: true },
    );
    let refusal = east.client.reverse_mirror(&from_west, refused).await.unwrap_err().to_string();
    assert!(refusal.contains("lacks: share.auto.offset.reset of group workers"), "{refusal}");
    assert_eq!(east.produce("orders").await.unwrap(), 1);

    // The group is left out at first, and added to the standby later.
    let others = MirrorStart { groups: vec!["billing".to_owned()], ..from_west.clone() };
    east.client.reverse_mirror(&others, refused).await.unwrap();
    let refusal = east.client.start_mirror(&from_west).await.unwrap_err().to_string();
    assert!(refusal.contains("of group workers"), "{refusal}");

    let (started, _) = east.client.reverse_mirror(&from_west, allowed).await.unwrap();
    assert!(
        started.warnings.iter().any(|it| it.starts_with("removing group configs")),
        "{started:?}"
    );
    until("the removal", async || (offset_reset(&east).await == "latest").then_some(())).await;
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_after_a_failback_leaves_out_what_that_has_truncated() {
    let (switch, store) = (Arc::default(), MemoryStore::default());
    let start = async |host: &str, volume: &Volume, more: &str| {
        let seams = volume.mounted(tiering::seams_of(host, &switch, &store));
        let rarely = "ottla.remote.manifest.interval.ms=3600000";
        Side::start_on(seams, &switch, host, &format!("{}{rarely}\n{more}", tiering::SETTINGS))
            .await
    };
    let volume = Volume::default();
    let sides = (start("1", &volume, "").await, start("2", &Volume::default(), "").await);
    let (east, west) = after_failover(sides).await;
    assert_eq!(east.produce("orders").await.unwrap(), 1);
    set(&east, orders(), "remote.storage.enable", "true").await;
    set(&east, orders(), "local.retention.bytes", "0").await;
    until("both records and a manifest in the store", async || {
        let keys = Vec::from_iter(store.objects().into_keys());
        let mut objects = keys.iter().filter_map(|key| ObjectKey::parse(key.split_once('/')?.1));
        let has_manifest = keys.iter().any(|key| key.ends_with(".manifest"));
        (has_manifest && objects.any(|it| it.next_offset == Offset(2))).then_some(())
    })
    .await;
    // It comes back after a crash. Only the truncation can wake the manifests' writer in time.
    let crashed = volume.copy();
    east.node.stop().await;
    let east = start("1", &crashed, "remote.log.manager.task.interval.ms=3600000\n").await;

    let from_west = mirror(WEST, &["orders"]);
    let reverse = || east.client.reverse_mirror(&from_west, PLAIN);
    let (_, tails) = until("a leader", async || reverse().await.ok()).await;
    store.set_condition(StoreCondition::Gone);
    east.client.truncate_tails(tails).await.unwrap();
    let refusal = reverse().await.unwrap_err().to_string();
    assert!(refusal.contains("the logs of orders-0 are truncated, but no manifest"), "{refusal}");
    store.set_condition(StoreCondition::Working);
    assert_eq!(reverse().await.unwrap().1, []);
    east.node.stop().await;

    let new = start("3", &Volume::default(), "").await;
    let request = RestoreClusterRequest { url: "s3://bucket/tests".into(), ..Default::default() };
    let restored = new.client.restore(&request).await.unwrap();
    assert_eq!(restored.error_message, None);
    let offsets = restored.partitions.iter().map(|it| (it.start_offset, it.end_offset));
    assert_eq!(Vec::from_iter(offsets), [(0, 1)]);
    tokio::join!(biased; new.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failback_gives_up_old_records_only_if_they_have_expired_or_that_is_allowed() {
    let (east, west) = pair().await;
    east.create("orders").await;
    for _ in 0..3 {
        east.produce("orders").await.unwrap();
    }
    west.client.start_mirror(&mirror(EAST, &["orders"])).await.unwrap();
    west.caught_up("orders", 3).await;
    take_over(&west, &Promotion::default()).await;
    let start = [(TopicPartition::new("orders", 0), Offset(2))].into();
    west.client.delete_records(&start).await.unwrap();

    let from_west = MirrorStart { is_dry_run: true, ..mirror(WEST, &["orders"]) };
    let for_real = MirrorStart { is_dry_run: false, ..from_west.clone() };
    let refusal = east.client.reverse_mirror(&for_real, PLAIN).await.unwrap_err().to_string();
    assert!(refusal.contains("has deleted: orders-0 (offsets 0 to 1)"), "{refusal}");
    assert_eq!(east.produce("orders").await.unwrap(), 3);
    let allowed = ReverseOptions { allows_removal: true, ..PLAIN };
    let (started, _) = east.client.reverse_mirror(&from_west, allowed).await.unwrap();
    assert!(
        started.warnings.iter().any(|it| it.starts_with("would remove old records")),
        "{started:?}"
    );

    // Retention has its first turn only after `log.initial.task.delay.ms`.
    set(&east, orders(), "retention.ms", "1").await;
    let (_, tails) =
        until("the expiry", async || east.client.reverse_mirror(&from_west, PLAIN).await.ok())
            .await;
    assert_eq!(Vec::from_iter(tails.iter().map(|it| it.common_offset)), [3]);
    tokio::join!(biased; east.node.stop(), west.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn standby_keeps_what_it_had_before_its_source_reported_that_kind() {
    let (east, west) = pair().await;
    west.create("orders").await;
    set(&east, workers(), OFFSET_RESET, "earliest").await;
    // As if the source had been too old to tell at the start.
    start_unchecked(&east, &west, Vec::new()).await;
    until("the problem", async || {
        let status = east.client.mirror_status().await.unwrap();
        let mut problems = status.sources.iter().flat_map(|it| &it.problems);
        problems.any(|it| it.contains("lacks: share.auto.offset.reset of group")).then_some(())
    })
    .await;
    assert_eq!(offset_reset(&east).await, "earliest");
    east.caught_up("orders", 0).await;
    let report = east.client.promote_mirrored(&Promotion::default()).await.unwrap();
    let is_named = report.missing.iter().any(|it| it.is_lasting && it.sentence.contains("workers"));
    assert!(is_named, "{report:?}");
    let report =
        east.client.promote_mirrored(&Promotion { is_dry_run: true, ..forced() }).await.unwrap();
    let warning = "may differ from the source's: ACLs, group configs;";
    assert!(report.warnings.iter().any(|it| it.contains(warning)), "{report:?}");

    let value = "by_duration:PT1H";
    set(&west, workers(), OFFSET_RESET, value).await;
    until("the copy", async || (offset_reset(&east).await == value).then_some(())).await;
    tokio::join!(biased; east.node.stop(), west.node.stop());
}
