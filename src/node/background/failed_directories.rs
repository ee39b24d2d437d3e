//! Handles data directories that fail while the broker runs. It tells the controller, so that
//! leaders move and ISRs go on without them (KIP-858); the rest of the broker keeps serving. The
//! node stops if it loses the directory with the cluster's metadata, or every data directory.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

use crate::directories::Directories;
use ottla_controller::machine::{Command, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_log::LogDirectory;
use ottla_metadata::MetadataSource;
use ottla_storage::{Offload, offload};
use ottla_types::{BrokerEpoch, Clock, DirectoryId, NodeId, watch};

/// The controller's time to answer, and the pause before it is told again.
const PATIENCE: Duration = Duration::from_secs(2);

/// Watches the data directories.
pub struct FailedDirectories {
    pub node_id: NodeId,
    pub directories: Directories,
    pub metadata: Arc<dyn MetadataSource>,
    pub controller: Arc<Controller>,
    pub clock: Arc<dyn Clock>,
    pub offload: Arc<dyn Offload>,
    /// Receives the reason if the node has to stop.
    pub failure: watch::Sender<Option<String>>,
}

impl FailedDirectories {
    /// Runs until the node stops.
    pub async fn run(self) {
        let all = self.directories.all();
        let mut failures: FuturesUnordered<_> = all.iter().map(failed).collect();
        let mut versions = self.metadata.subscribe();
        let mut next = failures.next().await;
        loop {
            if let Some(directory) = next.take() {
                note_failure(&directory, &*self.offload).await;
                if let Some(reason) = self.reason_to_stop() {
                    self.failure.send_replace(Some(reason));
                    return;
                }
            }
            versions.borrow_and_update();
            let is_reported = self.report().await;
            tokio::select! {
                biased;
                directory = failures.next(), if !failures.is_empty() => next = directory,
                changed = versions.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(PATIENCE), if !is_reported => {}
            }
        }
    }

    fn reason_to_stop(&self) -> Option<String> {
        let Directories { metadata, data, .. } = &self.directories;
        if metadata.is_offline() {
            let path = metadata.named_path().display();
            return Some(format!(
                "log directory {path} failed, which has the cluster's metadata; see the log above, \
                 repair it, start again"
            ));
        }
        data.iter().all(|directory| directory.is_offline()).then(|| {
            "every log directory has failed; see the log above, repair them, start again".to_owned()
        })
    }

    /// Tells the controller of failed directories that the metadata still lists as online. Returns
    /// true if there are none.
    async fn report(&self) -> bool {
        let Some((broker_epoch, directories)) = self.unreported() else { return true };
        let node_id = self.node_id;
        let command = Command::DirectoriesOffline { node_id, broker_epoch, directories };
        let deadline = self.clock.monotonic().plus(PATIENCE);
        match self.controller.submit(command, Submitter::internal(deadline)).await {
            Ok(Reply::Done) => tracing::info!("the controller knows of the failed directory"),
            other => tracing::warn!(?other, "the controller does not know of the failure yet"),
        }
        false
    }

    /// Returns the failed directories that the metadata still lists as online, with the broker's
    /// epoch. Directories of an earlier registration do not matter.
    fn unreported(&self) -> Option<(BrokerEpoch, Vec<DirectoryId>)> {
        let image = self.metadata.image();
        let broker = image.broker(self.node_id)?;
        let failed = self.directories.data.iter().filter(|directory| directory.is_offline());
        let failed: Vec<DirectoryId> = failed
            .map(|directory| directory.directory_id())
            .filter(|directory| broker.has_directory(*directory))
            .collect();
        (!failed.is_empty()).then_some((broker.broker_epoch, failed))
    }
}

async fn failed(directory: &Arc<LogDirectory>) -> Arc<LogDirectory> {
    let mut offline = directory.watch_offline();
    if offline.wait_for(Option::is_some).await.is_err() {
        std::future::pending::<()>().await;
    }
    Arc::clone(directory)
}

/// Stores the failure, so that the next start does not take the logs there for intact.
async fn note_failure(directory: &Arc<LogDirectory>, offloading: &dyn Offload) {
    let noting = Arc::clone(directory);
    match offload(offloading, move || noting.note_failure()).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(%error, "cannot store that the directory has failed"),
        Err(error) => tracing::warn!(%error, "cannot store that the directory has failed"),
    }
}
