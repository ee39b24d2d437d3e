//! `--execute` and `--cancel`: begins the reassignment of a file, or takes it back.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{bail, ensure};

use crate::kafka_name;
use crate::known_cluster::KnownCluster;
use crate::reassign_partitions::file::{Plan, json};
use crate::reassign_partitions::{joined, moves, plural, print_line, throttles};
use ottla_client::log_sizes::LogSizes;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::layout::Layout;
use ottla_metadata::plan::{NewReplicas, cost, crowded};
use ottla_types::{NodeId, TopicPartition};

/// The longest wait for the sizes of a broker's logs.
const PATIENCE: Duration = Duration::from_secs(10);

/// How the reassignment is to be done.
#[derive(Debug, Clone)]
pub(super) struct Wanted {
    /// Others may be unfinished.
    pub is_additional: bool,
    /// Partitions may get more replicas, or fewer.
    pub may_change_factor: bool,
    /// The rates in bytes a second, if they are to change.
    pub throttle: Option<i64>,
    pub moving_throttle: Option<i64>,
    pub moves_begin_within: Duration,
}

pub(super) async fn run(cluster: &Cluster, plan: &Plan, wanted: &Wanted) -> anyhow::Result<()> {
    let KnownCluster { layout, .. } = KnownCluster::describe(cluster).await?;
    ensure!(
        wanted.is_additional || layout.reassigned().next().is_none(),
        "Cannot execute because there is an existing partition assignment. Use --additional to \
         override this and create a new partition assignment in addition to the existing one. The \
         --additional flag can also be used to change the throttle by resubmitting the current \
         reassignment."
    );
    let live: BTreeSet<NodeId> = layout.live().collect();
    if let Some(id) = plan.replicas.values().flatten().find(|id| !live.contains(id)) {
        bail!("Unknown broker id {id}; in service are {}", joined(&live));
    }
    let known = plan.replicas.keys().filter_map(|partition| {
        Some((partition.clone(), layout.partitions.get(partition)?.replicas.clone()))
    });
    let now: NewReplicas = known.collect();
    if let Some(missing) = plan.replicas.keys().find(|partition| !now.contains_key(partition)) {
        bail!("Unable to find partition: {missing}");
    }
    print_line(&format!(
        "Current partition replica assignment\n\n{}\n\nSave this to use as the \
         --reassignment-json-file option during rollback",
        json(&now)?
    ))?;
    if wanted.throttle.or(wanted.moving_throttle).is_some() {
        print_line(
            "Warning: You must run --verify periodically, until the reassignment completes, to ensure \
             the throttle is removed.",
        )?;
    }
    if let Some(rate) = wanted.moving_throttle {
        let brokers = plan.directories.keys().map(|(broker, _)| *broker).collect();
        throttles::limit_moves(cluster, brokers, rate).await?;
    }
    start(cluster, &layout, &plan.replicas, wanted.throttle, wanted.may_change_factor).await?;
    let ending = plural(plan.replicas.len());
    let partitions = joined(plan.replicas.keys());
    print_line(&format!("Successfully started partition reassignment{ending} for {partitions}"))?;
    moves::begin(cluster, &plan.directories, wanted.moves_begin_within).await
}

/// Gives partitions new replicas, which are copied at that rate, in bytes a second. Nothing begins if a broker has no
/// room for its part.
pub(crate) async fn start(
    cluster: &Cluster,
    layout: &Layout,
    replicas: &NewReplicas,
    throttle: Option<i64>,
    may_change_factor: bool,
) -> anyhow::Result<()> {
    let sizes = LogSizes::describe(cluster, layout.live(), PATIENCE).await;
    cost(layout, &sizes.largest(), replicas).check_disks(|node| sizes.usable_bytes(node))?;
    if let [first, others @ ..] = &crowded(layout, replicas)[..] {
        let others = match others.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        eprintln!(
            "WARN of {first}{others}, several replicas get into the same rack: they would fail together"
        );
    }
    if let Some(rate) = throttle {
        throttles::limit(cluster, replicas, rate).await?;
    }
    let new = replicas.iter().map(|(name, new)| (name.clone(), Some(new.clone()))).collect();
    let refused = cluster.reassign(&new, may_change_factor).await?;
    ensure!(refused.is_empty(), "Error reassigning partition(s): {}", reasons(&refused));
    Ok(())
}

/// Returns to the replicas and directories before.
pub(super) async fn cancel(
    cluster: &Cluster,
    plan: &Plan,
    preserves_throttles: bool,
) -> anyhow::Result<()> {
    let partitions: BTreeSet<TopicPartition> = plan.replicas.keys().cloned().collect();
    let unfinished = cluster.reassignments(Some(&partitions)).await?;
    if unfinished.is_empty() {
        print_line("None of the specified partition reassignments are active.")?;
    } else {
        let ending = plural(unfinished.len());
        let back = unfinished.keys().map(|partition| (partition.clone(), None)).collect();
        let refused = cluster.reassign(&back, true).await?;
        let reasons = reasons(&refused);
        ensure!(
            refused.is_empty(),
            "Error cancelling partition reassignment{ending} for: {reasons}"
        );
        let partitions = joined(unfinished.keys());
        print_line(&format!(
            "Successfully cancelled partition reassignment{ending} for: {partitions}"
        ))?;
    }
    let locations = moves::locations(cluster, &plan.directories).await?;
    let back: moves::Directories = locations
        .into_iter()
        .filter_map(|(replica, location)| Some((replica, location.moves_from()?.to_owned())))
        .collect();
    match back.is_empty() {
        true => print_line("None of the specified partition moves are active.")?,
        false => moves::begin(cluster, &back, Duration::ZERO).await?,
    }
    if !preserves_throttles {
        throttles::clear(cluster, plan.replicas.keys()).await?;
    }
    Ok(())
}

fn reasons(refused: &BTreeMap<TopicPartition, ClientFailure>) -> String {
    let reason = |(partition, failure)| format!("{partition}: {}", kafka_name::words_of(failure));
    refused.iter().map(reason).collect::<Vec<_>>().join("; ")
}
