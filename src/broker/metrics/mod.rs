//! A node's metrics, in Prometheus' text format.
//!
//! - `families`: every metric there is; `page`: writes them; `sources`: the parts of the node that they come from
//! - `cluster`, `replicas`, `logs`, `requests`, `groups`, `shares`, `transactions`, `mirrors`,
//!   `tiering`, `process`: the values, by their source
//! - `jmx`: the same under the names that the JMX exporter gives to Kafka's metrics
//! - `rebalances`: counts the rebalances of groups by cause
//!
//! # Where the values come from
//!
//! - Events are counted where they happen ([`ottla_meters`]). `net::stopwatch` follows each request through its phases,
//!   a `Partition` counts its traffic, and the decision loop counts its elections (`controller::tally`). The time comes
//!   from the node's `Clock`.
//! - States are not counted. They are read from the image, the replicas, the groups and the directories when Prometheus
//!   asks, on a thread for blocking work. No other node is asked then.
//! - For a group's lag, its coordinator needs the ends of partitions of which it has no replica.
//!   `node::background::group_lag` asks their leaders every 5 seconds.
//! - `node::activity` keeps the rates of the last half hour, for the console. `client::activity` adds up those of all
//!   brokers.

mod cluster;
mod families;
mod groups;
mod jmx;
mod logs;
mod mirrors;
mod page;
mod process;
mod rebalances;
mod replicas;
mod requests;
mod shares;
mod sources;
#[cfg(test)]
mod tests;
mod tiering;
mod transactions;

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::prometheus_text;
use prometheus_client::registry::Registry;

use ottla_node::security::Rights;
use ottla_storage::{Offload, OffloadError, offload};

use families::LEFT_OUT;
use page::Page;
pub(crate) use rebalances::Rebalances;
pub(super) use sources::{BrokerSources, Sources};

/// The content type of [`MetricsProbe::render`].
pub const CONTENT_TYPE: &str = prometheus_text::CONTENT_TYPE;

/// The metrics that a page has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Names {
    Own,
    /// Ottla's own, and those that dashboards for Kafka read.
    WithJmx,
}

/// One of a node's pages.
#[derive(Debug)]
struct PageCollector {
    sources: Arc<Sources>,
    jmx: Option<Arc<jmx::Jmx>>,
    reader: Option<Rights>,
}

impl Collector for PageCollector {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let page = &mut Page::new(encoder, self.reader.as_ref());
        self.sources.write_metrics(page)?;
        if let Some(jmx) = &self.jmx {
            jmx.write_metrics(page, &self.sources)?;
        }
        let left_out = page.left_out();
        page.gauge(&LEFT_OUT, left_out)
    }
}

/// Returns a node's metrics, as often as it is asked.
#[derive(Clone)]
pub struct MetricsProbe {
    sources: Arc<Sources>,
    jmx: Arc<jmx::Jmx>,
    offload: Arc<dyn Offload>,
    reader: Option<Rights>,
}

impl MetricsProbe {
    /// The node's requests must be handled on the runtime that calls this.
    pub(super) fn new(sources: Sources, offload: Arc<dyn Offload>) -> MetricsProbe {
        let jmx = Arc::new(jmx::Jmx::new(sources.clock.monotonic()));
        MetricsProbe { sources: Arc::new(sources), jmx, offload, reader: None }
    }

    /// The same without the topics and groups on which an ACL denies `reader` Describe.
    #[must_use]
    pub fn read_by(&self, reader: Option<Rights>) -> MetricsProbe {
        MetricsProbe { reader, ..self.clone() }
    }

    /// Returns all metrics. With ten thousand partitions this takes a while, and it reads the file
    /// system: async callers use [`MetricsProbe::scrape`].
    pub fn render(&self, names: Names) -> String {
        let jmx = (names == Names::WithJmx).then(|| Arc::clone(&self.jmx));
        let mut registry = Registry::default();
        registry.register_collector(Box::new(PageCollector {
            sources: Arc::clone(&self.sources),
            jmx,
            reader: self.reader.clone(),
        }));
        let mut text = String::new();
        if let Err(error) = prometheus_text::encode(&mut text, &registry) {
            tracing::error!(%error, "the metrics could not be written");
        }
        text
    }

    /// As [`MetricsProbe::render`], on a thread for blocking work.
    ///
    /// # Errors
    /// The node is stopping.
    pub async fn scrape(&self, names: Names) -> Result<String, OffloadError> {
        let probe = self.clone();
        offload(&*self.offload, move || probe.render(names)).await
    }
}
