//! Moves everything off a broker, and waits until it has no replica. What was begun goes on if this process
//! is interrupted; the same command then continues. From the beginning on the broker gets no new replicas,
//! unless everything is refused.

use anyhow::{Context, anyhow};

use crate::brokers::cordon::Cordon;
use crate::brokers::progress::Progress;
use crate::known_cluster::KnownCluster;
use crate::reassign_partitions::{execute, plural, throttles};
use ottla_client::Cluster;
use ottla_metadata::plan::{PlanError, without};
use ottla_types::{NodeId, TopicPartition};

pub(super) async fn run(
    cluster: &Cluster,
    leaving: NodeId,
    successor: Option<NodeId>,
    throttle: Option<i64>,
) -> anyhow::Result<()> {
    let KnownCluster { layout, .. } = KnownCluster::describe(cluster).await?;
    // Nothing is changed if this cannot be done.
    without(&layout, leaving, successor).map_err(with_command)?;
    let cordon = if layout.live().any(|live| live == leaving) {
        cordon(cluster, leaving).await
    } else {
        None
    };
    if let Err(error) = move_all(cluster, leaving, successor, throttle).await {
        if let Some(cordon) = &cordon {
            give_up(cluster, leaving, cordon).await;
        }
        return Err(error);
    }
    println!(
        "Broker {leaving} has no partitions any more, and may be switched off. Then say that it will not \
         come back: ottla cluster unregister --id {leaving}"
    );
    eprintln!(
        "Before you discard its disks, look for *.damaged files and *-stray folders in its log \
         directories. They have not moved, and may have the last copy of records."
    );
    Ok(())
}

/// Keeps new replicas off the broker. Without that, too, it can be emptied.
async fn cordon(cluster: &Cluster, leaving: NodeId) -> Option<Cordon> {
    match Cordon::put(cluster, leaving).await {
        Ok(Some(cordon)) => {
            let undo = cordon.undo();
            eprintln!(
                "Broker {leaving} gets no new replicas from now on. If it is to stay after all: {undo}"
            );
            Some(cordon)
        }
        Ok(None) => None,
        Err(error) => {
            eprintln!("Broker {leaving} may get replicas of new topics meanwhile: {error}");
            None
        }
    }
}

/// Takes the cordon back, unless replicas are leaving the broker.
async fn give_up(cluster: &Cluster, leaving: NodeId, cordon: &Cordon) {
    let reassignments = cluster.reassignments(None).await;
    let is_emptied =
        |it: &ottla_client::reassignments::Reassignment| it.removing.contains(&leaving);
    if !reassignments.is_ok_and(|all| !all.values().any(is_emptied)) {
        return;
    }
    match cordon.take_back(cluster).await {
        Ok(()) => eprintln!("Broker {leaving} may get new replicas again"),
        Err(error) => {
            eprintln!("Broker {leaving} still gets no new replicas ({error}): {}", cordon.undo());
        }
    }
}

async fn move_all(
    cluster: &Cluster,
    leaving: NodeId,
    successor: Option<NodeId>,
    throttle: Option<i64>,
) -> anyhow::Result<()> {
    let progress = Progress::of(format!("leave broker {leaving}"));
    let mut throttled: Vec<TopicPartition> = Vec::new();
    loop {
        let KnownCluster { layout, .. } = KnownCluster::describe(cluster).await?;
        // Topics that were created meanwhile may have a replica there too.
        let new = without(&layout, leaving, successor).map_err(with_command)?;
        if !new.is_empty() {
            let count = new.len();
            execute::start(cluster, &layout, &new, throttle, true).await.with_context(|| {
                format!("broker {leaving} keeps {count} partition{}", plural(count))
            })?;
            throttled.extend(new.into_keys().filter(|_| throttle.is_some()));
        }
        let left = layout.partitions.values().filter(|it| it.replicas.contains(&leaving)).count();
        if left == 0 {
            break;
        }
        progress.show(left).await;
    }
    progress.end();
    throttles::clear_if_done(cluster, &throttled).await
}

/// Adds the command that helps.
fn with_command(error: PlanError) -> anyhow::Error {
    match &error {
        PlanError::UnknownBroker(_) => {
            anyhow!("{error}; 'ottla brokers --list' shows those that are")
        }
        PlanError::SuccessorHasReplica { leaving, .. } => {
            anyhow!("{error}; use --decommission {leaving}")
        }
        PlanError::NoRoom { partition, replicas: replicas @ 2.., .. } => anyhow!(
            "{error}: ottla topics --alter --topic {} --replication-factor {}",
            partition.topic,
            replicas - 1
        ),
        PlanError::OwnSuccessor(_)
        | PlanError::SuccessorAway(_)
        | PlanError::SuccessorCordoned(_)
        | PlanError::OnlyCopy { .. }
        | PlanError::NoRoom { .. }
        | PlanError::TooFewBrokers { .. }
        | PlanError::TooManyCordoned { .. }
        | PlanError::NoReplicas
        | PlanError::TooLittleDisk { .. } => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decommission_plan_error_suggests_a_command() {
        let (leaving, successor) = (NodeId(1), NodeId(2));
        let partition = TopicPartition::new("a", 0);
        for (error, says) in [
            (PlanError::UnknownBroker(leaving), "ottla brokers --list"),
            (
                PlanError::SuccessorHasReplica { leaving, successor, partition: partition.clone() },
                "a-0; use --decommission 1",
            ),
            (
                PlanError::NoRoom {
                    leaving,
                    partition,
                    replicas: 2,
                    others: 1,
                    is_any_cordoned: false,
                },
                "fewer replicas: ottla topics --alter --topic a --replication-factor 1",
            ),
        ] {
            let message = with_command(error).to_string();
            assert!(message.contains(says), "{message}");
        }
    }
}
