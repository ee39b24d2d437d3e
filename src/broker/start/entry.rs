//! Brings a broker into service.

use std::sync::Arc;
use std::time::Duration;

use crate::start::remote_storage::StoreCheck;
use ottla_controller::Controller;
use ottla_controller::lifecycle::{BrokerLifecycle, BrokerState};
use ottla_log::{LogDirectory, LogOwner, OpenError};
use ottla_metadata::BrokerRegistration;
use ottla_node::background::cordons::Cordons;
use ottla_node::gate::Gate;
use ottla_replication::Replicas;
use ottla_storage::{Offload, offload};
use ottla_types::{BrokerEpoch, NodeId, watch};

/// The longest wait of clients for the heartbeat that makes an unfenced broker live.
const LIVE_WAIT: Duration = Duration::from_millis(500);

/// The parts that a broker needs to come into service.
pub(crate) struct IntoService {
    pub node_id: NodeId,
    pub lifecycle: Arc<BrokerLifecycle>,
    pub replicas: Arc<Replicas>,
    pub controller: Arc<Controller>,
    pub cordons: Arc<Cordons>,
    /// The directories of `log.dirs` that could be opened.
    pub directories: Vec<Arc<LogDirectory>>,
    pub store: StoreCheck,
    /// Ends the node once it has a reason.
    pub failure: watch::Sender<Option<String>>,
    pub offload: Arc<dyn Offload>,
    /// Keeps clients waiting until then.
    pub gate: Gate,
}

impl IntoService {
    /// Waits for the first registration, then starts the replicas on metadata that contains it, and
    /// opens the gate once they have taken their roles. Ends early if the node stops meanwhile.
    pub async fn run(self) {
        let Some(epoch) = self.registration().await else { return };
        let Some(version) = self.version_where(|broker| broker.broker_epoch >= epoch).await else {
            return;
        };
        let Some(cluster_id) = self.cluster_id().await else { return };
        let checked = async {
            self.claim_directories(epoch, &cluster_id).await?;
            self.store.run(&self.controller.metadata().image(), &cluster_id).await
        };
        if let Err(reason) = checked.await {
            self.failure.send_replace(Some(reason));
            return;
        }
        self.replicas.start();
        let mut applied = self.replicas.applied();
        if applied.wait_for(|applied| *applied >= version).await.is_err() {
            return;
        }
        if let Err(error) = self.replicas.set_strays_aside().await {
            tracing::warn!(%error, "a stray log could not be set aside");
        }
        if let Err(error) = self.replicas.forget_old_copies().await {
            tracing::warn!(%error, "the next start will take a directory for an old copy again");
        }
        // No new replica may come to a cordoned directory once the broker is in service.
        self.cordons.are_known().await;
        self.lifecycle.logs_loaded();
        // A client that is told of no broker at all may forget the cluster for good, so nobody is
        // let in before this broker's own image has it unfenced.
        if self
            .version_where(|broker| broker.broker_epoch >= epoch && !broker.fenced)
            .await
            .is_some()
        {
            // Until then it would refuse them as their leader and coordinator.
            self.lifecycle.confirm_unfenced(LIVE_WAIT).await;
            self.gate.let_in();
            self.store.report(self.controller.metadata().image()).await;
        }
    }

    /// Binds every data directory to the cluster before a log in it is touched. One that belongs to
    /// another cluster ends the node: its logs would be set aside, as their topics are unknown here.
    async fn claim_directories(
        &self,
        epoch: BrokerEpoch,
        cluster_id: &Arc<str>,
    ) -> Result<(), String> {
        let image = self.controller.metadata().image();
        for directory in &self.directories {
            let now = LogOwner { cluster_id: cluster_id.clone(), metadata_offset: image.offset() };
            let (directory, image) = (Arc::clone(directory), Arc::clone(&image));
            let is_known = move |topic_id| image.topic_by_id(topic_id).is_some();
            let claim = move || directory.claim(&now, epoch, is_known);
            let claimed = offload(&*self.offload, claim).await;
            match claimed.map_err(|error| error.to_string())? {
                Err(error @ OpenError::ForeignCluster { .. }) => return Err(error.to_string()),
                // A disk that fails takes its replicas offline by itself.
                Err(error) => tracing::warn!("{error}"),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Returns the cluster's id once this node's metadata has it; none if the node stops.
    async fn cluster_id(&self) -> Option<Arc<str>> {
        let metadata = self.controller.metadata();
        let mut versions = metadata.subscribe();
        loop {
            versions.borrow_and_update();
            // The metadata of a copied cluster has the former id at first.
            let is_former = |id: &str| {
                self.directories.iter().any(|it| it.former_cluster_id().as_deref() == Some(id))
            };
            if let Some(id) = metadata.image().cluster_id.clone().filter(|id| !is_former(id)) {
                return Some(id);
            }
            versions.changed().await.ok()?;
        }
    }

    async fn registration(&self) -> Option<BrokerEpoch> {
        let mut state = self.lifecycle.state();
        loop {
            match *state.borrow_and_update() {
                BrokerState::Fenced(epoch) | BrokerState::Running(epoch) => return Some(epoch),
                BrokerState::Unregistered => {}
                BrokerState::Stopping(_) | BrokerState::Stopped => return None,
            }
            state.changed().await.ok()?;
        }
    }

    /// Returns the version of the first metadata seen here in which this broker's registration is
    /// `such`.
    async fn version_where(&self, such: impl Fn(&BrokerRegistration) -> bool) -> Option<u64> {
        let metadata = self.controller.metadata();
        let mut versions = metadata.subscribe();
        loop {
            versions.borrow_and_update();
            let image = metadata.image();
            if image.broker(self.node_id).is_some_and(|found| such(found)) {
                return Some(image.version());
            }
            versions.changed().await.ok()?;
        }
    }
}
