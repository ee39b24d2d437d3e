//! A directory that was restored from a snapshot (rules `unclean` and `quorum`). It lacks records and votes that were
//! synced, and the later disk may still exist. So neither its logs nor its voter may count as they did.
//!
//! The restore marker says so. A start writes it if the stamps show a rollback. After a reboot they show nothing, so
//! operators create it too.

use std::path::PathBuf;
use std::sync::Arc;

use super::LogDirectory;
use crate::directory::marker::RESTORED;
use crate::directory::old_copy::CONSEQUENCE;
use crate::error::StorageError;
use crate::known::names::METADATA_TOPIC;
use ottla_storage::offload;

impl LogDirectory {
    /// Makes the logs stand-ins. Only a metadata log still needs the marker then.
    pub(super) fn distrust_restored_logs(&self) -> Result<(), StorageError> {
        tracing::warn!(
            path = %self.path().display(),
            "this directory was restored from a snapshot. {CONSEQUENCE}"
        );
        self.become_old_copy()?;
        let has_metadata =
            self.logs().iter().any(|log| log.topic_partition().topic.as_str() == METADATA_TOPIC);
        if has_metadata { Ok(()) } else { self.markers().remove(RESTORED) }
    }

    /// Returns the path of the restore marker, if the directory had one when it was opened.
    pub fn restore_marker(&self) -> Option<PathBuf> {
        self.was_restored.then(|| self.path().join(RESTORED))
    }

    /// Removes the restore marker. The metadata log must have caught up.
    pub async fn forget_restore(self: &Arc<Self>) -> Result<(), StorageError> {
        let markers = self.markers();
        offload(&*self.shared.offload, move || markers.remove(RESTORED)).await?
    }
}
