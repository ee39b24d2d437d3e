//! Finds the log ends of partitions of which a group's coordinator has no replica: without them it
//! could not tell the group's lag there. It asks their leaders every few seconds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::client::Cluster;
use crate::client::log_offsets::LogPoint;
use crate::client::options::{ClusterOptions, Endpoints};
use crate::coordinator::group_coordinator::GroupCoordinator;
use crate::net::secure::ClientSecurity;
use crate::net::transport::{HostPort, Network};
use crate::storage::{Offload, offload};
use crate::types::{Clock, NodeId};

/// The pause between two requests to a leader. Metrics are read less often.
const INTERVAL: Duration = Duration::from_secs(5);
/// A leader's time to answer.
const PATIENCE: Duration = Duration::from_secs(3);

/// Asks the leaders for log ends.
pub(crate) struct FarEnds {
    groups: Arc<GroupCoordinator>,
    cluster: Cluster,
    offload: Arc<dyn Offload>,
}

impl FarEnds {
    /// For the broker `node`, which other brokers reach at `itself`.
    pub fn new(
        groups: Arc<GroupCoordinator>,
        (node, itself): (NodeId, HostPort),
        network: Arc<dyn Network>,
        clock: Arc<dyn Clock>,
        offload: Arc<dyn Offload>,
    ) -> FarEnds {
        let options = ClusterOptions {
            bootstrap: vec![itself],
            endpoints: Endpoints::Brokers,
            security: ClientSecurity::default(),
            client_id: format!("ottla-group-lag-{node}"),
            request_timeout: PATIENCE,
            connect_timeout: PATIENCE,
            api_timeout: PATIENCE,
            retry_backoff: Duration::from_millis(100),
            metadata_max_age: INTERVAL,
        };
        FarEnds { groups, cluster: Cluster::new(options, network, clock), offload }
    }

    /// Runs until the node stops.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let groups = Arc::clone(&self.groups);
            let read = offload(&*self.offload, move || groups.remote_partitions()).await;
            let places = match read {
                Ok(places) => places,
                Err(error) => {
                    tracing::warn!(%error, "nobody knows what groups read on other brokers");
                    continue;
                }
            };
            let ends = match places.is_empty() {
                true => BTreeMap::new(),
                false => self.cluster.log_offsets_now(&places, LogPoint::End, PATIENCE).await,
            };
            self.groups.note_remote_ends(&places, ends);
        }
    }
}
