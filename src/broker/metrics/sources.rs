//! The parts of a node that its metrics are read from.

use std::fmt;
use std::sync::Arc;

use super::families::{
    BUILD_INFO, CERTIFICATE_EXPIRES, CONNECTIONS, CONNECTIONS_ACCEPTED, NODE_READY,
    QUEUED_RESPONSE_BYTES, SLOW_READERS_CLOSED,
};
use super::page::{Page, Value};
use super::rebalances::Rebalances;
use super::{
    cluster, groups, logs, mirrors, process, replicas, requests, shares, tiering, transactions,
};
use crate::health::{HealthProbe, HealthState};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_mirror::MirrorDriver;
use ottla_net::server::Server as NetServer;
use ottla_node::audit::AuditLog;
use ottla_node::background::lag_times::LagTimes;
use ottla_node::directories::Directories;
use ottla_node::security::{Entrances, Limits};
use ottla_replication::Replicas;
use ottla_shares::ShareServices;
use ottla_tiering::Tiering;
use ottla_types::Clock;

/// The parts that every node has.
pub(crate) struct Sources {
    pub health: HealthProbe,
    pub net: Arc<NetServer>,
    pub directories: Directories,
    pub broker: Option<BrokerSources>,
    pub clock: Arc<dyn Clock>,
    pub entrances: Arc<Entrances>,
    pub limits: Option<Arc<Limits>>,
    pub audit: Option<Arc<AuditLog>>,
}

/// The parts that only a broker has.
pub(crate) struct BrokerSources {
    pub replicas: Arc<Replicas>,
    pub groups: Arc<GroupCoordinator>,
    pub lag_times: Arc<LagTimes>,
    pub shares: ShareServices,
    pub transactions: Arc<TransactionCoordinator>,
    pub rebalances: Arc<Rebalances>,
    pub mirror_driver: Arc<MirrorDriver>,
    pub tiering: Option<Arc<Tiering>>,
}

impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sources").field("node_id", &self.health.node_id).finish_non_exhaustive()
    }
}

impl Sources {
    /// Writes Ottla's own metrics.
    pub(super) fn write_metrics(&self, page: &mut Page<'_>) -> fmt::Result {
        let version = [Value::Text(env!("CARGO_PKG_VERSION"))];
        page.family(&BUILD_INFO)?.gauge(&version, 1_i64)?;
        let is_ready = self.health.health().state == HealthState::Ready;
        page.gauge(&NODE_READY, i64::from(is_ready))?;
        page.gauge(&CONNECTIONS, self.net.connections())?;
        page.counter(&CONNECTIONS_ACCEPTED, self.net.connections_so_far())?;
        page.gauge(&QUEUED_RESPONSE_BYTES, self.net.response_budget().used_bytes())?;
        page.counter(&SLOW_READERS_CLOSED, self.net.response_budget().closed_connections())?;
        let mut certificates = page.family(&CERTIFICATE_EXPIRES)?;
        for (listener, times) in self.entrances.certificates() {
            if let Some(expires_s) = times.expires_s() {
                certificates.gauge(&[Value::Text(&listener)], expires_s)?;
            }
        }
        process::write_metrics(page)?;
        cluster::write_metrics(page, self.health.node_id, &self.health.controller)?;
        let broker = self.broker.as_ref();
        replicas::write_metrics(page, broker.map(|it| &*it.replicas), self.clock.monotonic())?;
        let image = self.health.controller.metadata().image();
        let registration = image.broker(self.health.node_id);
        logs::write_metrics(page, &self.directories, registration.map(|broker| &**broker))?;
        requests::write_metrics(page, self.net.requests())?;
        requests::write_throttling(page, self.limits.as_deref())?;
        requests::write_audit(page, self.audit.as_deref())?;
        let of_groups = broker.map(|it| (&*it.groups, &*it.rebalances, &*it.lag_times));
        groups::write_metrics(page, of_groups, self.clock.wall())?;
        shares::write_metrics(page, broker.map(|it| (&it.shares, &*it.groups)), &image)?;
        transactions::write_metrics(page, broker.map(|it| &*it.transactions), self.clock.wall())?;
        mirrors::write_metrics(page, broker.map(|it| &*it.mirror_driver))?;
        tiering::write_metrics(page, self.tiering())
    }

    pub(super) fn tiering(&self) -> Option<&Tiering> {
        self.broker.as_ref()?.tiering.as_deref()
    }
}
