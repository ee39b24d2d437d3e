//! What all partitions of a node share: its options, its clock, the brokers and the throttles.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;

use super::confirmations::Confirmations;
use super::leader::{BrokerStanding, Standings};
use super::options::{ReplicaHost, ReplicaOptions, Session};
use super::suspects::Suspects;
use super::throttle::{Side, Throttle};
use super::unsynced::Unsynced;
use ottla_metadata::{BrokerRegistration, Image};
use ottla_meters::Traffic;
use ottla_types::{Clock, NodeId};

/// The brokers, as the partitions need them.
#[derive(Debug, Default)]
pub(super) struct Brokers {
    pub(super) standings: Standings,
    pub(super) racks: BTreeMap<NodeId, String>,
}

impl Brokers {
    pub(super) fn of(image: &Image) -> Self {
        let standing = |broker: &BrokerRegistration| BrokerStanding {
            broker_epoch: broker.broker_epoch,
            is_active: broker.is_active(),
        };
        Self {
            standings: image.brokers.iter().map(|(node, it)| (*node, standing(it))).collect(),
            racks: image
                .brokers
                .iter()
                .filter_map(|(node, broker)| Some((*node, broker.rack.clone()?)))
                .collect(),
        }
    }
}

/// The state that all partitions of a node share.
pub(super) struct NodeContext {
    pub(super) node: NodeId,
    pub(super) options: ReplicaOptions,
    pub(super) host: Arc<dyn ReplicaHost>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) brokers: ArcSwap<Brokers>,
    pub(super) confirmations: Confirmations,
    pub(super) suspects: Suspects,
    pub(super) traffic: Traffic,
    pub(super) throttle: Throttle,
    pub(super) unsynced: Unsynced,
}

impl NodeContext {
    /// True if this broker is in the minority of a network partition, as far as it can tell (rule `outage`).
    pub(super) fn is_outnumbered(&self) -> bool {
        let now = self.clock.monotonic();
        // Once its session has ended, it requests no confirmations.
        self.confirmations.is_outnumbered(now, self.host.session_timeout())
            || (self.confirmations.lacks_majority(now) && self.host.session() != Session::Ended)
    }

    /// Followers go on without a controller, or that time would count as their lag (rule `outage`). But their right to
    /// fetch can be revoked too.
    pub(super) fn serves_followers(&self) -> bool {
        match self.host.session() {
            Session::Live | Session::Overdue => true,
            Session::Expired => {
                !self.confirmations.has_missed()
                    && !self.confirmations.lacks_majority(self.clock.monotonic())
            }
            Session::Ended => false,
        }
    }

    /// The time until more throttled bytes may go that way.
    pub(super) fn throttle_time(&self, side: Side) -> Option<Duration> {
        self.throttle.of(side).wait(self.host.replication_rate(side), self.clock.monotonic())
    }

    /// Counts throttled bytes that have gone that way.
    pub(super) fn pace(&self, side: Side, bytes: usize) {
        let (rate, now) = (self.host.replication_rate(side), self.clock.monotonic());
        self.throttle.of(side).pass(bytes, rate, now);
    }
}
