//! Kafka's metrics, under the names that the usual rules of the JMX exporter give them.
//!
//! - `families`: every metric there is
//! - `cluster`, `replicas`, `requests`, `tiering`: the values, by their source
//! - `recent`: quantiles and idle time of the last minutes
//!
//! As in Kafka, a broker's metrics have no samples on a node that is only a controller, and the other
//! way round: dashboards count them.

mod cluster;
mod families;
mod recent;
mod replicas;
mod requests;
mod tiering;

use std::fmt;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::metrics::page::Page;
use crate::metrics::sources::Sources;
use ottla_types::Monotonic;

#[cfg(test)]
pub(super) use families::ALL;
use recent::{Reading, Window};

/// Writes these metrics, and remembers what they need of earlier scrapes.
#[derive(Debug)]
pub(super) struct Jmx {
    /// The runtime that handles requests.
    runtime: Option<Handle>,
    window: Mutex<Window>,
}

impl Jmx {
    pub fn new(now: Monotonic) -> Jmx {
        let runtime = Handle::try_current().ok();
        let first = Reading { at: now, busy: busy_time(runtime.as_ref()), requests: Vec::new() };
        Jmx { runtime, window: Mutex::new(Window::new(first)) }
    }

    pub fn write_metrics(&self, page: &mut Page<'_>, sources: &Sources) -> fmt::Result {
        cluster::write_metrics(page, sources)?;
        replicas::write_metrics(page, sources.broker.as_ref().map(|it| &*it.replicas))?;
        tiering::write_metrics(page, sources.tiering())?;
        let now = Reading {
            at: sources.clock.monotonic(),
            busy: busy_time(self.runtime.as_ref()),
            requests: requests::by_name(sources.net.requests()),
        };
        let recent = self.window.lock().advance(&now);
        requests::write_metrics(page, &sources.net, &now, &recent)
    }
}

/// Returns how long the runtime's average worker has been busy so far.
fn busy_time(runtime: Option<&Handle>) -> Duration {
    let Some(metrics) = runtime.map(Handle::metrics) else { return Duration::ZERO };
    let workers = metrics.num_workers();
    let all: Duration = (0..workers).map(|worker| metrics.worker_total_busy_duration(worker)).sum();
    all.div_f64(workers.max(1) as f64)
}
