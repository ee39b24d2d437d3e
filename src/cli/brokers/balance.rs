//! `--balance`: spreads partitions evenly over the brokers, or only says what that would cost.

use std::fmt::Write as _;
use std::io::Write;

use anyhow::ensure;
use indicatif::HumanBytes;
use serde_json::{Value, json};

use crate::brokers::progress::Progress;
use crate::known_cluster::KnownCluster;
use crate::output::{self, print_json};
use crate::reassign_partitions::{execute, throttles};
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::log_sizes::LogSizes;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::balance::Weights;
use ottla_metadata::heirs::lopsided;
use ottla_metadata::layout::Layout;
use ottla_metadata::plan::{Cost, NewReplicas, Share, Sizes, balanced, cost};

pub(super) async fn run(
    cluster: &Cluster,
    is_executed: bool,
    throttle: Option<i64>,
    as_json: bool,
) -> anyhow::Result<()> {
    let KnownCluster { layout, .. } = KnownCluster::describe(cluster).await?;
    if is_executed {
        refuse_if_off(cluster, &layout).await?;
    }
    let bytes = sizes(cluster, &layout).await?;
    let weights = Weights { bytes, bandwidth: cluster.bandwidth().await? };
    let new = balanced(&layout, &weights);
    if as_json {
        let partitions = new.iter().map(|(it, replicas)| json!({"topic": it.topic, "partition": it.partition, "replicas": replicas}));
        let copied_bytes = cost(&layout, &weights.bytes, &new).copied_bytes;
        return Ok(print_json(
            &json!({"version": 1, "partitions": Value::from_iter(partitions), "copied_bytes": copied_bytes}),
        )?);
    }
    let mut out = output::stdout();
    out.write_all(report(&layout, &weights.bytes, &new).as_bytes())?;
    if new.is_empty() {
        return Ok(());
    }
    if !is_executed {
        writeln!(out, "Nothing has been changed. To begin: ottla brokers --balance --execute")?;
        return Ok(());
    }
    execute::start(cluster, &layout, &new, throttle, false).await?;
    let progress = Progress::of("get other replicas".to_owned());
    let names = new.keys().cloned().collect();
    loop {
        let left = cluster.reassignments(Some(&names)).await?.len();
        if left == 0 {
            break;
        }
        progress.show(left).await;
    }
    progress.end();
    let throttled: Vec<_> = new.into_keys().filter(|_| throttle.is_some()).collect();
    throttles::clear_if_done(cluster, &throttled).await?;
    writeln!(out, "Done")?;
    Ok(())
}

/// Fails if `ottla.balance` is off: somebody wants replicas to stay where they are.
async fn refuse_if_off(cluster: &Cluster, layout: &Layout) -> anyhow::Result<()> {
    let Some(any) = layout.live().next() else { return Ok(()) };
    let broker = Resource { resource_type: ResourceType::Broker, name: any.to_string() };
    let configs = cluster.describe_config(&broker).await?;
    let is_off = configs
        .iter()
        .any(|config| config.name == "ottla.balance" && config.value.as_deref() == Some("off"));
    ensure!(
        !is_off,
        "ottla.balance is off, so that replicas stay where they are; to allow this: \
         ottla configs --alter --broker-defaults --add-config ottla.balance=on-request"
    );
    Ok(())
}

async fn sizes(cluster: &Cluster, layout: &Layout) -> Result<Sizes, ClientFailure> {
    let mut sizes = LogSizes::default();
    for broker in layout.live() {
        sizes.add(broker, &cluster.log_dirs(broker).await?);
    }
    Ok(sizes.largest())
}

/// What each broker in service has and gets, and how much is copied.
fn report(layout: &Layout, sizes: &Sizes, new: &NewReplicas) -> String {
    let Cost { shares, copied_bytes, .. } = cost(layout, sizes, new);
    let mut text = String::new();
    let mut line = |[id, replicas, leads, bytes]: [&str; 4]| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{id:<6} {replicas:>18} {leads:>18} {bytes:>28}");
    };
    line(["ID", "REPLICAS", "PREFERRED LEADER", "BYTES"]);
    for node in layout.candidates().iter().map(|broker| broker.node_id) {
        let shares = shares.get(&node).copied().unwrap_or_default();
        let change = |of: &dyn Fn(Share) -> String| {
            let [before, after] = shares.map(of);
            if before == after { before } else { format!("{before} -> {after}") }
        };
        line([
            &node.to_string(),
            &change(&|share| share.replicas.to_string()),
            &change(&|share| share.leads.to_string()),
            &change(&|share| HumanBytes(share.bytes).to_string()),
        ]);
    }
    let _ = match new.len() {
        0 => writeln!(text, "The partitions are spread evenly already."),
        count => {
            writeln!(text, "{count} partitions change; {} are copied.", HumanBytes(copied_bytes))
        }
    };
    let (candidates, old) = (layout.candidates(), layout.targets());
    let after = old.iter().map(|(name, old)| (*name, &new.get(*name).unwrap_or(old)[..]));
    if lopsided(&candidates, after)
        < lopsided(&candidates, old.iter().map(|(name, old)| (*name, &old[..])))
    {
        text += "Some get another second replica, so that the partitions of a failed broker go to more brokers.\n";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::{NodeId, TopicPartition};

    #[test]
    fn balance_report_shows_replicas_leaders_and_bytes_to_copy() {
        let layout = Layout::with(&[1, 2], &[], &[("a", &[1], &[1]), ("b", &[1], &[1])]);
        let sizes = ["a", "b"].map(|topic| (TopicPartition::new(topic, 0), 1024)).into();
        let new = [(TopicPartition::new("b", 0), vec![NodeId(2)])].into();
        assert_eq!(
            report(&layout, &sizes, &new),
            "ID               REPLICAS   PREFERRED LEADER                        BYTES\n\
             1                  2 -> 1             2 -> 1         2.00 KiB -> 1.00 KiB\n\
             2                  0 -> 1             0 -> 1              0 B -> 1.00 KiB\n\
             1 partitions change; 1.00 KiB are copied.\n"
        );
        let even = report(&layout, &sizes, &NewReplicas::new());
        assert!(even.ends_with("The partitions are spread evenly already.\n"), "{even}");

        let names: Vec<_> = (0..20).map(|index| TopicPartition::new("a", index)).collect();
        let layout = Layout::with(&[1, 2, 3], &[], &[("a", &[1, 2, 3], &[1, 2, 3])]);
        let partition = layout.partitions[&names[0]].clone();
        let layout = Layout {
            partitions: names.iter().map(|it| (it.clone(), partition.clone())).collect(),
            ..layout
        };
        let new =
            names[..10].iter().map(|it| (it.clone(), [1, 3, 2].map(NodeId).to_vec())).collect();
        assert!(report(&layout, &sizes, &new).ends_with("go to more brokers.\n"));
    }
}
