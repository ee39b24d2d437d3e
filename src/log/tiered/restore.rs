//! Begins a follower's log behind the records that its leader has only in remote storage.

use std::sync::Arc;

use crate::error::{StorageError, TruncateError};
use crate::known::epochs::{EpochHistory, EpochStart};
use crate::known::producers::Producers;
use crate::object::snapshot::ProducerSnapshot;
use crate::partition_log::{Log, Starts};
use crate::trim::anew::{Beginning, OUT_OF_RANGE};
use ottla_storage::offload;
use ottla_types::{LeaderEpoch, Offset};

/// The state of a log whose records are all remote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteStart {
    pub log_start: Offset,
    /// The offset after the remote records. A batch must begin there.
    pub next_offset: Offset,
    /// The leader's epochs, oldest first. Those outside the remote records are left out.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// The producers at `next_offset`, with their open transactions; `None` if they are unknown.
    pub producers: Option<ProducerSnapshot>,
}

impl Log {
    /// Empties the log. It goes on at `start.next_offset`, which is its local start and its high watermark too.
    pub async fn start_behind_remote(
        self: &Arc<Self>,
        start: RemoteStart,
    ) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.start_behind_remote_blocking(start))
            .await
            .map_err(StorageError::from)?
    }

    /// As [`Log::start_behind_remote`], on the caller's thread.
    pub fn start_behind_remote_blocking(&self, start: RemoteStart) -> Result<(), TruncateError> {
        let RemoteStart { log_start, next_offset, epochs, producers } = start;
        if !(Offset::ZERO..=next_offset).contains(&log_start) {
            let (offset, log_start, log_end) = (log_start, Offset::ZERO, next_offset);
            return Err(TruncateError::OutOfRange { offset, log_start, log_end });
        }
        let mut epochs = EpochHistory::from_entries(
            epochs.into_iter().map(|(epoch, start_offset)| EpochStart { epoch, start_offset }),
        );
        epochs.truncate_start(log_start);
        epochs.truncate_end(next_offset);
        let beginning = Beginning {
            next_offset,
            starts: Starts { log: log_start, local: next_offset },
            epochs,
            producers: producers.map(|it| Producers::from_parts(it.states, it.forgotten)),
            reason: OUT_OF_RANGE,
        };
        let trimming = self.trimming.lock();
        let mut writer = self.writer.lock();
        self.check_open()?;
        tracing::info!(log = %self.topic_partition, %log_start, at = %next_offset, "the log is emptied, and goes on behind the remote records");
        self.start_anew(&trimming, &mut writer, beginning)
    }
}
