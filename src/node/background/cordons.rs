//! Tells the controller which data directories are cordoned (KIP-1066), so that it places new replicas in
//! others. `cordoned.log.dirs` names directories by their paths, which only the broker itself can match
//! with their ids.

use std::sync::Arc;
use std::time::Duration;

use ottla_config::LiveConfig;
use ottla_controller::machine::{Command, Reply};
use ottla_controller::{Controller, Submitter, await_image};
use ottla_log::LogDirectory;
use ottla_metadata::features::CORDONS_ARE_STORED;
use ottla_metadata::{Image, MetadataSource};
use ottla_types::{BrokerEpoch, Clock, DirectoryId, ErrorCode, NodeId};

/// The controller's time to answer, and the pause before it is told again.
const PATIENCE: Duration = Duration::from_secs(2);
/// The longest wait until the metadata shows what is cordoned. To serve is worth more than that.
const SHOWN_WITHIN: Duration = Duration::from_secs(10);

/// The cordoned data directories of this broker.
pub struct Cordons {
    pub node_id: NodeId,
    pub live: LiveConfig,
    pub directories: Vec<Arc<LogDirectory>>,
    pub metadata: Arc<dyn MetadataSource>,
    pub controller: Arc<Controller>,
    pub clock: Arc<dyn Clock>,
}

impl Cordons {
    /// Follows the configuration until the node stops.
    pub async fn run(self: Arc<Self>) {
        let mut versions = self.metadata.subscribe();
        loop {
            versions.borrow_and_update();
            let is_reported = self.report().await;
            let changed = tokio::select! {
                biased;
                changed = versions.changed() => changed,
                () = tokio::time::sleep(PATIENCE), if !is_reported => Ok(()),
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Waits until the metadata that this node has applied shows what is cordoned.
    pub async fn are_known(&self) {
        let known = await_image(&*self.metadata, |image| self.unreported(image).is_none());
        if tokio::time::timeout(SHOWN_WITHIN, known).await.is_err() {
            tracing::warn!("the controller does not know yet which log directories are cordoned");
        }
    }

    /// Tells the controller if it does not know. Returns false if it has to be told again.
    async fn report(&self) -> bool {
        let Some((broker_epoch, directories)) = self.unreported(&self.metadata.image()) else {
            return true;
        };
        let (node_id, count) = (self.node_id, directories.len());
        let command = Command::CordonDirectories { node_id, broker_epoch, directories };
        let deadline = self.clock.monotonic().plus(PATIENCE);
        match self.controller.submit(command, Submitter::internal(deadline)).await {
            Ok(Reply::Done) => {
                tracing::info!(
                    cordoned = count,
                    "the controller knows which directories are cordoned"
                );
                true
            }
            // The registration of an earlier process: the next one is about to be seen here.
            Ok(Reply::Refused(refusal)) if refusal.code == ErrorCode::StaleBrokerEpoch => true,
            other => {
                tracing::warn!(
                    ?other,
                    "the controller does not know which directories are cordoned"
                );
                false
            }
        }
    }

    /// Returns what is cordoned, with the broker's epoch, if `image` shows something else.
    fn unreported(&self, image: &Image) -> Option<(BrokerEpoch, Vec<DirectoryId>)> {
        let broker = image.broker(self.node_id)?;
        if image.metadata_level() < CORDONS_ARE_STORED {
            return None;
        }
        let config = self.live.at(image);
        let cordoned = self
            .directories
            .iter()
            .filter(|it| config.cordoned_log_dirs.iter().any(|path| path == it.named_path()));
        let cordoned: Vec<DirectoryId> = cordoned.map(|it| it.directory_id()).collect();
        (broker.cordoned != cordoned).then_some((broker.broker_epoch, cordoned))
    }
}
