//! A primary is cut off from its standby, goes on for a while, and dies. The standby takes over, and hands back.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_client::mirrors::{MirrorStart, Promotion, PromotionProgress, ReverseOptions};
use ottla_client::{ClientFailure, Cluster};
use serde_json::Value;

use super::TIERED;
use super::site::{Site, committed_in, end_of, expect_same, not_yet};

/// Begins the values of a producer that writes to the former primary while it is reversed.
const STRAY: &str = "stray";
const STANDBY: ReverseOptions = ReverseOptions { is_standby: true, allows_removal: false };
/// The refusal for a transaction that an object has as committed, and that the failover has aborted.
const UPLOADED_COMMIT: &str = "has a committed transaction at offset";

pub async fn run(
    [mut primary, mut standby]: [Site; 2],
    is_tiered: bool,
    step: Option<u64>,
) -> Result<(), String> {
    primary.create(if is_tiered { &TIERED } else { &[("internal.segment.bytes", "1200")] }).await?;
    primary.set_crashing(true);
    standby.set_crashing(true);
    let start = mirror_of(&primary);
    standby.until("start", async |cluster| cluster.start_standby(&start).await).await?;
    primary.work(15).await?;
    let before = end_of(&primary.log().await?);
    primary.commit(before).await?;
    standby.await_offset(|it| it == before).await?;
    // The standby may get the records of this transaction, and never its marker.
    let open = primary.begin().await;
    primary.work(usize::try_from(primary.random.below(4)).unwrap()).await?;
    primary.cut_off_from(&standby);
    if let Some(open) = open {
        primary.end(open, true).await;
    }
    primary.work(usize::try_from(primary.random.below(10)).unwrap()).await?;
    let lost = primary.log().await?;
    primary.commit(end_of(&lost)).await?;
    primary.set_down(true);

    promote(&standby, true).await?;
    standby.await_offset(|it| it == before).await?;
    standby.work(usize::try_from(standby.random.below(20).saturating_sub(4)).unwrap()).await?;
    let log = standby.log().await?;
    standby.commit(end_of(&log)).await?;
    stop(&standby).await?;

    primary.mend();
    primary.set_down(false);
    primary.forget_acknowledged();
    let (start, mut saved) = (mirror_of(&standby), Vec::new());
    primary.log().await?;
    let (mut stray, mut promised) = (primary.with_prefix(STRAY), BTreeSet::new());
    let reversal = async |cluster: &Cluster| match reverse(cluster, &start, &mut saved).await {
        Err(refusal) if is_tiered && refusal.to_string().contains(UPLOADED_COMMIT) => Ok(false),
        outcome => outcome.map(|()| true),
    };
    let is_reversed = tokio::select! {
        biased;
        reversed = primary.until_despite_crash(("reverse", step), reversal) => reversed?,
        () = keep_committing(&mut stray, &mut promised) => unreachable!("it never ends"),
    };
    if !is_reversed {
        primary.recorder.count("refused reversals");
        let mut after = committed_in(&primary.log().await?);
        after.retain(|offset, _| *offset < end_of(&lost));
        return expect_same("the log after a refusal", &after, &committed_in(&lost));
    }
    if is_tiered {
        primary.recorder.count("tiered reversals");
    }
    let mut kept = BTreeSet::from_iter(committed_in(&log).into_values());
    for line in String::from_utf8_lossy(&saved).lines() {
        let record: Value = serde_json::from_str(line).map_err(|it| it.to_string())?;
        if record["transaction"].is_null() {
            primary.recorder.count("saved records");
            kept.insert(record["value"]["text"].as_str().unwrap_or_default().to_owned());
        }
    }
    kept.retain(|it| !it.starts_with(STRAY) || promised.contains(it));
    let written = committed_in(&lost).into_values().chain(committed_in(&log).into_values());
    expect_same("what is kept or saved", &kept, &written.chain(promised).collect())?;

    primary.await_offset(|it| it == end_of(&log)).await?;
    promote(&primary, false).await?;
    expect_same("the former primary", &committed_in(&primary.log().await?), &committed_in(&log))?;
    stop(&primary).await?;
    primary.work(10).await?;
    let repeated = async |cluster: &Cluster| match cluster.reverse_mirror(&start, STANDBY).await {
        Err(refusal) if refusal.to_string().contains("reverse it there") => Ok("refused"),
        outcome => outcome.map(|_| "accepted"),
    };
    expect_same(
        "a reversal of the new primary",
        &primary.until("repeat", repeated).await?,
        &"refused",
    )?;
    standby.set_down(true);
    let mut later = committed_in(&primary.check_replicas().await?);
    later.retain(|offset, _| *offset < end_of(&log));
    expect_same("the former primary, later", &later, &committed_in(&log))
}

/// A producer that nobody has stopped. Notes the values that it is told are committed.
async fn keep_committing(site: &mut Site, promised: &mut BTreeSet<String>) {
    loop {
        let open = site.begin().await;
        tokio::time::sleep(Duration::from_millis(1 + site.random.below(60))).await;
        if let Some(open) = open {
            let value = open.value.clone();
            promised.extend(site.end(open, true).await.then_some(value));
        }
    }
}

async fn stop(site: &Site) -> Result<(), String> {
    site.until("stop", async |cluster| match cluster.mirror_sources().await?.first() {
        Some(source) => cluster.stop_mirror(Some(source)).await.map(drop),
        None => Ok(()),
    })
    .await
}

fn mirror_of(source: &Site) -> MirrorStart {
    // A run is too short for the usual timeouts.
    let timeouts = [
        ("request.timeout.ms", "2000"),
        ("socket.connection.setup.timeout.ms", "500"),
        ("default.api.timeout.ms", "3000"),
    ];
    MirrorStart {
        bootstrap_servers: source.addresses(),
        properties: timeouts.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        topics: vec!["*".to_owned()],
        groups: vec!["*".to_owned()],
        ..MirrorStart::default()
    }
}

async fn promote(site: &Site, is_forced: bool) -> Result<(), String> {
    let promotion = Promotion { is_forced, ..Promotion::default() };
    site.until("promote", async |cluster| match cluster.promote_mirrored(&promotion).await? {
        report if report.progress == PromotionProgress::Promoted => Ok(()),
        report => not_yet(format!("{report:?}")),
    })
    .await
}

/// One round of `mirror reverse`. It is done once nothing is left to truncate.
async fn reverse(
    cluster: &Cluster,
    start: &MirrorStart,
    saved: &mut Vec<u8>,
) -> Result<(), ClientFailure> {
    let (_, tails) = cluster.reverse_mirror(start, STANDBY).await?;
    if tails.is_empty() {
        return Ok(());
    }
    let mut file = Vec::new();
    for tail in tails.iter().filter(|it| it.start_offset < it.end_offset) {
        cluster.save_tail(tail, &mut file).await?;
    }
    saved.extend(file);
    cluster.truncate_tails(tails).await?;
    not_yet("tails were truncated")
}
