//! A node's metrics, in Prometheus' text format.
//!
//! - `families`: every metric there is; `page`: writes them
//! - `cluster`, `replicas`, `logs`, `requests`, `groups`, `transactions`, `mirrors`, `process`: the
//!   values, by their source
//! - `rebalances`: counts the rebalances of groups by cause
//!
//! States are read when somebody asks; events were counted where they happened ([`crate::meters`]).
//! No other node is asked.

mod cluster;
mod families;
mod groups;
mod logs;
mod mirrors;
mod page;
mod process;
mod rebalances;
mod replicas;
mod requests;
#[cfg(test)]
mod tests;
mod transactions;

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::prometheus_text;
use prometheus_client::registry::Registry;

use crate::broker::health::{HealthProbe, HealthState};
use crate::broker::mirror::MirrorFetcher;
use crate::broker::security::{Entrances, Limits};
use crate::broker::start::directories::Directories;
use crate::coordinator::group_coordinator::GroupCoordinator;
use crate::coordinator::transaction_coordinator::TransactionCoordinator;
use crate::net::server::Server as NetServer;
use crate::replication::Replicas;
use crate::storage::{Offload, OffloadError, offload};
use crate::types::Clock;

use families::{
    BUILD_INFO, CERTIFICATE_EXPIRES, CONNECTIONS, CONNECTIONS_ACCEPTED, LEFT_OUT, NODE_READY,
    QUEUED_RESPONSE_BYTES, SLOW_READERS_CLOSED,
};
use page::{Page, Value};
pub(crate) use rebalances::Rebalances;

/// The content type of [`MetricsProbe::render`].
pub const CONTENT_TYPE: &str = prometheus_text::CONTENT_TYPE;

/// The parts of a node that its metrics are read from.
pub(super) struct Sources {
    pub health: HealthProbe,
    pub net: Arc<NetServer>,
    pub directories: Directories,
    pub broker: Option<BrokerSources>,
    pub clock: Arc<dyn Clock>,
    pub entrances: Arc<Entrances>,
    pub limits: Option<Arc<Limits>>,
}

/// The same for a broker.
pub(super) struct BrokerSources {
    pub replicas: Arc<Replicas>,
    pub groups: Arc<GroupCoordinator>,
    pub transactions: Arc<TransactionCoordinator>,
    pub rebalances: Arc<Rebalances>,
    pub mirror_fetcher: Arc<MirrorFetcher>,
}

impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sources").field("node_id", &self.health.node_id).finish_non_exhaustive()
    }
}

impl Collector for Sources {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let page = &mut Page::new(encoder);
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
        groups::write_metrics(page, broker.map(|it| (&*it.groups, &*it.rebalances)))?;
        transactions::write_metrics(page, broker.map(|it| &*it.transactions), self.clock.wall())?;
        mirrors::write_metrics(page, broker.map(|it| &*it.mirror_fetcher))?;
        let left_out = page.left_out();
        page.gauge(&LEFT_OUT, left_out)
    }
}

/// Returns a node's metrics, as often as it is asked.
#[derive(Clone)]
pub struct MetricsProbe {
    registry: Arc<Registry>,
    offload: Arc<dyn Offload>,
}

impl MetricsProbe {
    pub(super) fn new(sources: Sources, offload: Arc<dyn Offload>) -> MetricsProbe {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(sources));
        MetricsProbe { registry: Arc::new(registry), offload }
    }

    /// Returns all metrics. With ten thousand partitions this takes a while, and it reads the file
    /// system: async callers use [`MetricsProbe::scrape`].
    pub fn render(&self) -> String {
        let mut text = String::new();
        if let Err(error) = prometheus_text::encode(&mut text, &self.registry) {
            tracing::error!(%error, "the metrics could not be written");
        }
        text
    }

    /// As [`MetricsProbe::render`], on a thread for blocking work.
    ///
    /// # Errors
    /// The node is stopping.
    pub async fn scrape(&self) -> Result<String, OffloadError> {
        let probe = self.clone();
        offload(&*self.offload, move || probe.render()).await
    }
}
