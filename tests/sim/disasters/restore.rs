//! All disks of a cluster are lost while it uploads. An empty one is restored from its objects.

use std::time::Duration;

use ottla_client::ClientFailure;
use ottla_protocol::own::restore_cluster::RestoreClusterRequest;
use ottla_remote_store::MemoryStore;
use ottla_types::Offset;
use ottla_types::remote::ObjectKey;

use super::TIERED;
use super::site::{Site, committed_in, end_of, expect_same, not_yet};

pub async fn run(
    [mut lost, mut new]: [Site; 2],
    store: &MemoryStore,
    step: Option<u64>,
) -> Result<(), String> {
    new.set_down(true);
    lost.create(&TIERED).await?;
    lost.set_crashing(true);
    lost.work(40).await?;
    lost.set_crashing(false);
    let committed = end_of(&lost.log().await?).plus(-i64::try_from(lost.random.below(12)).unwrap());
    lost.commit(committed).await?;
    // The first may have been gathered before the commit.
    for _ in 0..2 {
        let before = manifests(store);
        lost.until("await a manifest", async |_| match manifests(store) {
            now if now.iter().any(|it| !before.contains(it)) => Ok(()),
            _ => not_yet("there is no new one"),
        })
        .await?;
    }
    lost.work(usize::try_from(lost.random.below(12)).unwrap()).await?;
    let mut log = lost.log().await?;
    lost.set_down(true);
    tokio::time::sleep(Duration::from_millis(100)).await;
    let objects = store.objects();
    let keys = objects.keys().filter_map(|key| ObjectKey::parse(key.split_once('/')?.1));
    let uploaded = keys.map(|key| key.next_offset).max().unwrap_or(Offset::ZERO);
    log.retain(|it| it.header.base_offset < uploaded);

    new.set_down(false);
    new.until("start", async |cluster| cluster.live_brokers().await).await?;
    let request =
        RestoreClusterRequest { url: "s3://simulated/tiers".into(), ..Default::default() };
    new.until_despite_crash(("restore", step), async |cluster| {
        let response = cluster.restore(&request).await?;
        if response.partitions.iter().any(|it| it.aborted > 0) {
            new.recorder.count("aborts by a restore");
        }
        ClientFailure::check(response.error_code, response.error_message.as_deref())
    })
    .await?;
    let restored = new.log().await?;
    expect_same("the restored log", &committed_in(&restored), &committed_in(&log))?;
    let end = end_of(&restored);
    new.await_offset(|it| (committed.min(uploaded)..=committed.min(end)).contains(&it)).await?;

    new.work(30).await?;
    let mut later = committed_in(&new.check_replicas().await?);
    later.retain(|offset, _| *offset < end);
    expect_same("the restored log, later", &later, &committed_in(&log))?;
    let now = store.objects();
    match objects.iter().find(|(key, bytes)| now.get(*key) != Some(bytes)) {
        Some((key, _)) => Err(format!("{key} was changed without a handover")),
        None => Ok(()),
    }
}

fn manifests(store: &MemoryStore) -> Vec<String> {
    store.objects().into_keys().filter(|key| key.ends_with(".manifest")).collect()
}
