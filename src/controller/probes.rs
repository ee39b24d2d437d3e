//! The addresses at which a bare TCP connection shows something about a broker's process.
//!
//! What is advertised for clients never does: it may be a load balancer, or `localhost`. A voter's listener does, for a
//! process that this node has met. A pure broker's inter-broker listener does once it has accepted for the present process: a
//! firewall may reject controllers.

use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::handle::Controller;
use crate::raft::types::address;
use ottla_metadata::BrokerRegistration;
use ottla_net::HostPort;
use ottla_types::ExponentialBackoff;

const PATIENCE: Duration = Duration::from_secs(1);

/// Behind a firewall no probe ever succeeds.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(1_000, 3_600_000);

impl Controller {
    pub(super) fn probed_addresses(&self, broker: &BrokerRegistration) -> Vec<HostPort> {
        let accepted = self.suspects.lock().probed.get(&broker.node_id).cloned();
        match accepted {
            Some((process, Some(address))) if process == broker.incarnation => vec![address],
            _ if !self.peers.presence.has_met(broker.node_id, broker.incarnation) => Vec::new(),
            _ => {
                let voters = self.peers.members.voters().into_values();
                voters.filter(|it| it.node_id == broker.node_id).map(|it| address(&it)).collect()
            }
        }
    }

    /// True if a connection with the broker's own process is open.
    pub(super) fn is_connected(&self, broker: &BrokerRegistration) -> bool {
        self.peers.presence.is_connected(broker.node_id, broker.incarnation)
    }

    /// Every controller finds the addresses out beforehand, since it may be the next active one.
    pub(super) fn probe_new_brokers(self: &Arc<Self>) {
        let image = self.metadata.image();
        let others = image.brokers.values().filter(|it| it.node_id != self.itself.node_id);
        for broker in others.filter(|it| self.peers.is_controller && self.is_connected(it)) {
            if self.suspects.lock().begin_probing(broker.node_id, broker.incarnation) {
                self.spawn(Self::probe_until_accepted(Arc::downgrade(self), Arc::clone(broker)));
            }
        }
    }

    async fn probe_until_accepted(this: Weak<Self>, broker: Arc<BrokerRegistration>) {
        let (node, process, mut backoff) = (broker.node_id, broker.incarnation, BACKOFF);
        let is_registered = |it: &Arc<Self>| {
            it.metadata.image().broker(node).is_some_and(|it| it.incarnation == process)
        };
        while let Some(controller) = this.upgrade().filter(is_registered) {
            if let Some(address) = controller.accepting_address(&broker).await {
                controller.suspects.lock().probed.insert(node, (process, Some(address)));
                return;
            }
            drop(controller);
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    async fn accepting_address(&self, broker: &BrokerRegistration) -> Option<HostPort> {
        let peers = &self.peers;
        let mut members = peers.members.all();
        let (_, member) =
            members.find(|(id, it)| it.node_id == broker.node_id && peers.presence.is_held(*id))?;
        let address = address(&member);
        peers.await_lookups(std::slice::from_ref(&address)).await;
        tokio::time::timeout(PATIENCE, self.network.probe(&address)).await.ok()?.ok()?;
        self.is_connected(broker).then_some(address)
    }
}
