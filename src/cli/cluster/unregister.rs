//! Removes a broker for good, unless it still runs and has replicas.
//!
//! The refusal is this tool's, not the controller's: Kafka's API takes any broker, and programs that
//! use it count on that. So does Kafka's tool, and this one when it is called by that name.

use std::time::Duration;

use anyhow::bail;

use crate::kafka_name;
use ottla_client::options::Endpoints;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::NodeId;

/// A broker that was stopped a moment ago gets this long to be found gone.
const STOPPING: Duration = Duration::from_secs(3);
/// The pause between two looks during that time.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// A node that has answered the active controller within this time runs.
const HEARD_MS: i64 = 2_000;

/// Returns the line for stdout.
pub(super) async fn run(
    cluster: &Cluster,
    endpoints: Endpoints,
    broker: NodeId,
    force: bool,
) -> anyhow::Result<String> {
    // Controllers do not tell where replicas are.
    let replicas = match endpoints {
        Endpoints::Brokers => Some(replicas_on(cluster, broker).await?),
        Endpoints::Controllers => None,
    };
    let is_guarded = !force && !kafka_name::is_used() && replicas != Some(0);
    let patience = if is_guarded { STOPPING } else { Duration::ZERO };
    let is_running = match goes_on_running(cluster, endpoints, broker, patience).await {
        // It would only have made a warning.
        Err(_) if !is_guarded => false,
        found => found?,
    };
    if is_guarded && is_running {
        bail!(refusal(broker, replicas));
    }
    cluster.unregister_broker(broker).await?;
    if is_running {
        eprintln!("WARN broker {broker} still runs, and will register again: stop it first");
    } else if let Some(left @ 1..) = replicas {
        eprintln!(
            "WARN {left} partitions still count on a replica of broker {broker}; give them others \
             with 'ottla reassign-partitions'"
        );
    }
    Ok(format!("Broker {broker} is no longer registered.\n"))
}

fn refusal(broker: NodeId, replicas: Option<usize>) -> String {
    let has = match replicas {
        Some(1) => "has 1 replica".to_owned(),
        Some(count) => format!("has {count} replicas"),
        None => "may have replicas".to_owned(),
    };
    format!(
        "broker {broker} is running and {has}: it would lose its leaderships, leave every ISR, and \
         register again. Move its replicas away with 'ottla brokers --decommission {broker}', stop it, \
         and unregister it then. --force does it all the same"
    )
}

/// The number of partitions with a replica on that broker.
async fn replicas_on(cluster: &Cluster, broker: NodeId) -> Result<usize, ClientFailure> {
    let metadata = cluster.refresh(None, false).await?;
    Ok(metadata.partitions().filter(|(_, it)| it.replicas.contains(&broker)).count())
}

/// True if the broker runs now, and still does after `patience`.
async fn goes_on_running(
    cluster: &Cluster,
    endpoints: Endpoints,
    broker: NodeId,
    patience: Duration,
) -> Result<bool, ClientFailure> {
    let deadline = cluster.clock().monotonic().plus(patience);
    while is_running(cluster, endpoints, broker).await? {
        if cluster.clock().monotonic() >= deadline {
            return Ok(true);
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
    Ok(false)
}

async fn is_running(
    cluster: &Cluster,
    endpoints: Endpoints,
    broker: NodeId,
) -> Result<bool, ClientFailure> {
    if endpoints == Endpoints::Brokers {
        return Ok(cluster.live_brokers().await?.contains_key(&broker));
    }
    let quorum = cluster.describe_quorum().await?;
    let partitions = quorum.topics.iter().flat_map(|topic| &topic.partitions);
    let members = partitions.flat_map(|it| it.current_voters.iter().chain(&it.observers));
    // The active controller has always just heard itself.
    let now_ms = members.clone().map(|member| member.last_fetch_timestamp).max().unwrap_or(0);
    let mut heard = members.filter(|it| it.last_fetch_timestamp >= (now_ms - HEARD_MS).max(0));
    Ok(heard.any(|member| member.replica_id == broker.0))
}
