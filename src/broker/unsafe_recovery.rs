//! `ottla metadata-quorum --unsafe-recover` on a stopped node: finds its metadata directory, locks
//! it, and leaves the rest to the controller's own store.

use std::sync::Arc;

use crate::start::directories::open_one;
use crate::start::start_error::StartError;
use ottla_config::BrokerConfig;
use ottla_controller::unsafe_recovery::{RecoveryError, Survivor};
use ottla_controller::{Environment, METADATA_TOPIC, MemberNode};
use ottla_log::LogDirectory;
use ottla_node::seams::Seams;
use ottla_takeover::own_root;

/// The reason why a node cannot be recovered.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Not returned, but released: a broker can be opened too, and [`Survivor::recover`] refuses it.
    #[error("{}", RecoveryError::NoController)]
    NoController,
    /// The metadata directory cannot be opened; a running node holds it locked.
    #[error(transparent)]
    Directory(#[from] StartError),
    /// The controller's store refuses.
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    /// The metadata directory cannot be closed.
    #[error("the metadata directory cannot be closed: {0}")]
    Close(#[from] ottla_log::StorageError),
}

/// A stopped node's metadata directory, open and locked.
pub struct StoppedNode {
    directory: Arc<LogDirectory>,
    itself: MemberNode,
    environment: Environment,
}

impl StoppedNode {
    /// Opens the metadata directory as the node itself would, but does not create one.
    ///
    /// # Errors
    /// The node runs, or has no metadata.
    pub async fn open(config: &BrokerConfig, seams: &Seams) -> Result<StoppedNode, Error> {
        let path = &own_root(&*seams.disk, &config.metadata_log_dir).map_err(StartError::from)?;
        if !seams.disk.exists(&path.join(format!("{METADATA_TOPIC}-0"))) {
            return Err(RecoveryError::NoLog.into());
        }
        let directory = open_one(config, path, seams).await?;
        let node_id = config.node_id;
        let itself = match &config.controller_address {
            Some(address) => MemberNode { node_id, host: address.host.clone(), port: address.port },
            None => MemberNode::given_up(node_id),
        };
        Ok(StoppedNode { directory, itself, environment: seams.quorum_environment() })
    }

    /// The metadata directory.
    pub fn directory(&self) -> &LogDirectory {
        &self.directory
    }

    /// Reads its metadata log.
    ///
    /// # Errors
    /// The log is damaged, or there is nothing to recover.
    pub async fn survivor(&self) -> Result<Survivor, Error> {
        Ok(Survivor::open(&self.directory, &self.itself, &self.environment).await?)
    }

    /// Closes the directory cleanly. The way in which the node's last run ended is kept, so that
    /// its next run is as good a replica as before.
    ///
    /// # Errors
    /// Writing failed.
    pub async fn close(self) -> Result<(), Error> {
        Ok(self.directory.close().await?)
    }
}
