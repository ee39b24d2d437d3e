//! Takes a broker out of service to which no other broker can connect. It would go on leading, as it gets its metadata over
//! connections of its own. Its followers could not fetch, and acks=all would stop.

use std::sync::Arc;
use std::time::Duration;

use crate::gate::Gate;
use ottla_controller::BrokerLifecycle;
use ottla_replication::Replicas;

const LOOK_AGAIN: Duration = Duration::from_millis(250);

pub const REASON: &str = "this broker reaches others, but none reaches its inter-broker listener: look for a firewall, \
                          an expired certificate, a stale name in DNS, or a wrong address in advertised.listeners";

/// Runs until the node stops.
pub async fn watch(gate: Gate, broker: Arc<BrokerLifecycle>, replicas: Arc<Replicas>) {
    gate.opened().await;
    let listening_since = broker.now();
    loop {
        tokio::time::sleep(LOOK_AGAIN).await;
        let is_unreachable = replicas.is_unreachable(listening_since);
        match (broker.is_unreachable(), is_unreachable) {
            (false, true) => tracing::warn!("{REASON}. Until then it lets itself be fenced"),
            (true, false) => tracing::info!("this broker sends heartbeats again"),
            (true, true) | (false, false) => {}
        }
        broker.set_unreachable(is_unreachable);
    }
}
