//! Keeps the segments of a log that is copied again (rule `tombstones`), until the new copy has taken their place. Its source
//! may yet turn out to be corrupt, or be lost.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::error::{StorageError, TruncateError};
use crate::partition_log::{Log, OutdatedFile};
use crate::segment::DAMAGED_SUFFIX;
use ottla_storage::offload;
use ottla_types::{LeaderEpoch, Offset};

const OUTDATED: &str = "outdated-";

impl OutdatedFile {
    /// Reads a name such as `00000000000000000000.log.outdated-3-1200.damaged`.
    pub(crate) fn of(path: PathBuf) -> Option<Self> {
        let name = path.file_name()?.to_str()?.strip_suffix(DAMAGED_SUFFIX)?;
        let (epoch, end) = name.split_once(OUTDATED)?.1.rsplit_once('-')?;
        Some(Self { epoch: LeaderEpoch(epoch.parse().ok()?), end: Offset(end.parse().ok()?), path })
    }
}

impl Log {
    /// Sets the whole log aside and empties it, in the place of a truncation that it cannot make. The files go when the new
    /// copy has the same records up to `end`.
    pub async fn empty_to_copy_again(
        self: &Arc<Self>,
        end: Offset,
        reason: &'static str,
    ) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        let job = move || {
            ottla_types::reached!("log: a log is emptied, as it cannot be truncated");
            log.keep_outdated(end)?;
            log.begin_anew_because(log.log_start_offset(), reason)
        };
        offload(&*self.shared.offload, job).await.map_err(StorageError::from)?
    }

    /// Sets all segments aside as a copy up to `end`, unless a longer copy of this epoch or a later one is there already. Blocks.
    pub(crate) fn keep_outdated(&self, end: Offset) -> Result<(), StorageError> {
        let epoch = self.epoch_at(end.plus(-1)).unwrap_or(LeaderEpoch::NONE);
        if self.writer.lock().outdated.iter().any(|it| it.end > end && it.epoch >= epoch) {
            return Ok(());
        }
        let files = self.set_aside_as(
            &self.trimming.lock(),
            Offset::UNKNOWN,
            &format!("{OUTDATED}{epoch}-{end}"),
            |_| true,
        )?;
        self.delete_outdated_below(end);
        self.writer.lock().outdated.extend(files.into_iter().filter_map(OutdatedFile::of));
        Ok(())
    }

    /// Deletes them once the new copy is on the device, beyond their end and beyond all removed tombstones. Blocks.
    pub(crate) fn delete_outdated(&self) {
        if self.removed_tombstones().end <= self.recovery_point() {
            self.delete_outdated_below(self.recovery_point());
        }
    }

    fn delete_outdated_below(&self, offset: Offset) {
        let passed: Vec<_> =
            self.writer.lock().outdated.extract_if(.., |it| it.end < offset).collect();
        for OutdatedFile { epoch, end, path } in passed {
            // After an unclean election other records have got their offsets, or its values are lost. Then the file stays.
            if self.epoch_at(end.plus(-1)) == Some(epoch)
                && end >= self.removed_tombstones().lost_end
            {
                ottla_types::reached!("log: an outdated copy is deleted");
                match self.shared.discard_file(&path, Duration::ZERO) {
                    Err(error) if !error.is_not_found() => tracing::warn!(%error, "the file stays"),
                    Ok(()) => {
                        tracing::info!(path = %path.display(), "the log was copied again, so this file is deleted")
                    }
                    Err(_) => {}
                }
            }
        }
    }
}
