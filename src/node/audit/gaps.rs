//! Finds out whether events of this node's earlier runs may be missing. Only evidence of the contrary spares a gap
//! event.

use std::sync::Arc;

use super::AuditLog;
use super::spool::SpoolState;
use crate::directories::Directories;
use ottla_controller::{BrokerState, Controller};
use ottla_types::watch;

/// What the metadata directory shows of earlier runs.
#[derive(Debug, Clone, Copy, Default)]
pub struct Past {
    /// Any release, or Kafka, has had metadata in it.
    pub(super) has_run: bool,
    /// The clean shutdown of the last run.
    pub(super) shutdown_id: Option<u64>,
}

impl Past {
    pub fn of(directories: &Directories, controller: &Controller) -> Past {
        let directory = &directories.metadata;
        let was_kafkas = directory.path() != directory.named_path();
        Past {
            has_run: was_kafkas || !controller.began_without_metadata(),
            shutdown_id: directory.previous_shutdown_id(),
        }
    }
}

/// Returns why events may be missing, by the state of the spool file if there is one.
pub(super) fn at_start(spool: Option<SpoolState>, past: Past) -> Option<&'static str> {
    Some(match spool {
        None if !past.has_run => return None,
        None => "has run without the audit log until now",
        Some(SpoolState::Closed(id)) if id.is_some() && id == past.shutdown_id => return None,
        Some(SpoolState::Closed(_)) => {
            "may have run without the audit log: on another release, or with another copy of its disk"
        }
        Some(SpoolState::Open) => {
            "did not stop in order: its last counts, and requests under way, may be missing"
        }
        Some(SpoolState::Off) => "has run without the audit log",
        Some(SpoolState::Damaged) => "found its file of unsent events damaged",
    })
}

impl AuditLog {
    /// Records a gap if the cluster has known this node with another disk. Waits until the cluster can tell.
    pub async fn compare_with_cluster(
        self: Arc<Self>,
        controller: Arc<Controller>,
        directories: Directories,
        broker: Option<watch::Receiver<BrokerState>>,
    ) {
        if controller.began_without_metadata() {
            let is_replaced = controller.has_replaced_its_directory().await;
            let why = "has a new disk: events that waited on the old one are missing";
            return self.settle_past(is_replaced.then_some(why));
        }
        if let Some(mut state) = broker {
            let _ = state.wait_for(|state| *state != BrokerState::Unregistered).await;
        }
        let is_old = directories.metadata.restore_marker().is_some()
            || directories.data.iter().any(|directory| directory.was_old_copy());
        let why = "has an old copy of its disk: events that waited on the later one are missing";
        self.settle_past(is_old.then_some(why));
    }
}
