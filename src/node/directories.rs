//! The data directories of a node, once they are open.

use std::path::PathBuf;
use std::sync::Arc;

use ottla_controller::machine::{self, RegisteredDirectory};
use ottla_log::{LogDirectory, PreviousRun};

/// The data directories of a node.
#[derive(Clone)]
pub struct Directories {
    /// The directory with the cluster's metadata. It is one of `data`, unless `metadata.log.dir` is
    /// elsewhere.
    pub metadata: Arc<LogDirectory>,
    /// The directories of `log.dirs` that could be opened.
    pub data: Vec<Arc<LogDirectory>>,
    /// The directories of `log.dirs` that could not be opened: the replicas there are offline.
    pub unopened: Vec<PathBuf>,
}

impl Directories {
    /// Returns every directory once.
    pub fn all(&self) -> Vec<Arc<LogDirectory>> {
        let mut all = self.data.clone();
        if !all.iter().any(|directory| Arc::ptr_eq(directory, &self.metadata)) {
            all.push(Arc::clone(&self.metadata));
        }
        all
    }

    /// Returns the data directories as the broker registers them.
    pub fn registered(&self) -> Vec<RegisteredDirectory> {
        let directories = self.data.iter();
        directories
            .map(|directory| RegisteredDirectory {
                id: directory.directory_id(),
                previous_run: previous_run(directory.previous_run()),
            })
            .collect()
    }
}

fn previous_run(run: PreviousRun) -> machine::PreviousRun {
    match run {
        PreviousRun::Fresh => machine::PreviousRun::Fresh,
        PreviousRun::Clean { broker_epoch } => machine::PreviousRun::Clean { broker_epoch },
        PreviousRun::ProcessDied { broker_epoch } => {
            machine::PreviousRun::ProcessDied { broker_epoch }
        }
        PreviousRun::Unclean { .. } => machine::PreviousRun::Unclean,
    }
}
