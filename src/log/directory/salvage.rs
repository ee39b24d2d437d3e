//! Keeps the later segments of a log whose first ones are gone, as when somebody has removed them from a
//! full disk. Recovery sets them aside and leaves the log empty, so that all is fetched again: as a leader,
//! a log that begins later would make the followers delete their older records. But a partition's only
//! replica has nobody to fetch from, and neither has the winner of an unclean election.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use super::LogDirectory;
use crate::directory::damage::DamageNotes;
use crate::directory::recovery::recover;
use crate::directory::to_open::LogToOpen;
use crate::error::StorageError;
use crate::known::incidents::{Incident, IncidentKind};
use crate::partition_log::{Log, Starts};
use crate::segment::base_offset_of;
use crate::shared::damaged_ending;
use crate::stored::StoredLog;
use crate::trim::start_file::StartFile;
use ottla_storage::offload;
use ottla_topic_config::TopicConfig;
use ottla_types::Offset;

impl Log {
    /// Returns where this log would end with the segments that were set aside, up to a second gap, if a loss has left it empty.
    pub fn salvageable_end(&self) -> Option<Offset> {
        loss_that_emptied(self).map(|loss| if loss.bytes > 0 { loss.to } else { loss.from })
    }

    /// Returns the number of offsets from the first segment that was set aside up to [`Self::salvageable_end`], or 0.
    pub async fn salvageable_offsets(self: &Arc<Self>) -> Result<i64, StorageError> {
        let Some(loss) = loss_that_emptied(self) else { return Ok(0) };
        let (log, end) = (Arc::clone(self), loss.to);
        let later = offload(&*self.shared.offload, move || set_aside_by(&loss, &log)).await??;
        Ok(later.keys().next().map_or(0, |first| end.0 - first.0))
    }
}

impl LogDirectory {
    /// Returns `log`, to which nobody may write meanwhile. If it is empty since its first segments were lost, returns
    /// a log of the later ones in its place. A tiered log keeps its start: a later one would delete its objects.
    pub async fn salvage(
        self: &Arc<Self>,
        log: Arc<Log>,
        is_tiered: bool,
    ) -> Result<Arc<Log>, StorageError> {
        let Some(loss) = loss_that_emptied(&log) else { return Ok(log) };
        let directory = Arc::clone(self);
        offload(&*self.shared.offload, move || directory.salvage_blocking(log, &loss, is_tiered))
            .await?
    }

    fn salvage_blocking(
        &self,
        empty: Arc<Log>,
        loss: &Incident,
        is_tiered: bool,
    ) -> Result<Arc<Log>, StorageError> {
        let (disk, path, name) = (&*self.shared.disk, empty.path(), empty.topic_partition());
        let later = set_aside_by(loss, &empty)?;
        let Some(&local) = later.keys().next() else { return Ok(empty) };
        let keeps_start = is_tiered || empty.starts().has_remote();
        let log = if keeps_start { empty.log_start_offset() } else { local };
        let start_file = StartFile::new(Starts { log, local }, local, &empty.epochs.read());
        empty.write_start_file(&start_file)?;
        let _none_is_made = self.shared.making.lock();
        self.forget(std::slice::from_ref(name))?;
        let active = empty.active();
        disk.remove_file(active.path()).map_err(StorageError::io("remove", active.path()))?;
        // The newest first: after a crash the log ends where it did, and the rest is still set aside.
        for (aside, segment) in later.values().rev() {
            disk.rename(aside, segment).map_err(StorageError::io("rename", aside))?;
            disk.sync_dir(path).map_err(StorageError::io("sync", path))?;
        }
        let to_open = LogToOpen {
            topic_partition: name.clone(),
            topic_id: empty.topic_id(),
            path: path.to_owned(),
            config: TopicConfig::clone(&empty.config()),
            stored: Some(StoredLog { owner: empty.owner(), ..StoredLog::default() }),
            catalog_lost: false,
            cache_only: false,
        };
        let damage = DamageNotes::new(self.markers(), self.previous_run);
        let log = recover(&self.shared, to_open, &damage)?;
        let (from, to) = (loss.from, log.local_log_start_offset());
        tracing::error!(
            log = %name,
            "the records from {from} up to {to} are gone from the disk, and no replica offers a whole log: the later segments are taken back. Remote storage, or files that other replicas have set aside, may still have those records"
        );
        self.logs.write().insert(name.clone(), Arc::clone(&log));
        log.note_incident(IncidentKind::Lost, from, to, 0, &loss.reason);
        Ok(log)
    }
}

/// Lists the segments behind the loss by base offset, each with its present and its former path.
fn set_aside_by(
    loss: &Incident,
    log: &Log,
) -> Result<BTreeMap<Offset, (PathBuf, PathBuf)>, StorageError> {
    let (path, ending) = (log.path(), damaged_ending(loss.at));
    let mut later = BTreeMap::new();
    for file in log.shared.disk.list(path).map_err(StorageError::io("list", path))? {
        let Some(segment) = file.name.strip_suffix(ending.as_str()) else { continue };
        if let Some(base) = base_offset_of(segment).filter(|base| *base > loss.from) {
            later.insert(base, (path.join(&file.name), path.join(segment)));
        }
    }
    Ok(later)
}

/// Returns the loss that has left the log empty, if nothing was written since.
fn loss_that_emptied(log: &Log) -> Option<Incident> {
    if log.size_bytes() > 0 {
        return None;
    }
    let mut incidents = log.incidents();
    let loss = incidents.pop()?;
    // Files that never were part of the log would have the same ending.
    let has_strangers =
        incidents.iter().any(|other| other.kind == IncidentKind::SetAside && other.at == loss.at);
    let is_it = loss.kind == IncidentKind::Lost && loss.from == log.log_end_offset();
    (is_it && !has_strangers).then_some(loss)
}
