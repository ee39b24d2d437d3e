//! Has an empty cluster restored from the objects of a lost one.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_net::client::ClientError;
use ottla_protocol::own::restore_cluster::{RestoreClusterRequest, RestoreClusterResponse};

/// The broker reads the end of every object.
const PATIENCE: Duration = Duration::from_secs(6 * 3600);

impl Cluster {
    /// A refusal is part of the response, beside what was found until then.
    pub async fn restore(
        &self,
        request: &RestoreClusterRequest,
    ) -> Result<RestoreClusterResponse, ClientFailure> {
        let address = self.any().await?.address().clone();
        match self.dial_for(&address, PATIENCE).await?.call_at(0, request).await {
            Err(ClientError::Closed { .. }) => Err(ClientFailure::Group(format!(
                "the broker at {address} has closed the connection. If it has stopped, run the command again; \
                 Kafka and Ottla 0.3.0 cannot restore"
            ))),
            outcome => Ok(outcome?),
        }
    }
}
