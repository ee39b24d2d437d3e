//! Makes the start of a leader epoch durable before its first append (rule `reigns`).
//! Many that start at the same time share one flush of the catalog.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::StorageError;
use crate::partition_log::{Log, NewEpoch};
use crate::stored;
use ottla_types::LeaderEpoch;

impl Log {
    /// Durably notes that the leader epoch `epoch` begins at the log's end (rule `reigns`). Has no
    /// effect unless `epoch` is above the latest. Epochs that begin at the same time in one
    /// directory are made durable together, off the async workers. Half a copy of a compacted log
    /// then gets a batch of that epoch (rule `cuts`).
    pub async fn assign_epoch(self: &Arc<Self>, epoch: LeaderEpoch) -> Result<(), StorageError> {
        let new_epoch = (Arc::clone(self), epoch);
        self.shared.new_epochs.submit(&*self.shared.offload, new_epoch, begin_all).await?
    }

    /// As [`Log::assign_epoch`], on the caller's thread.
    pub fn assign_epoch_blocking(self: &Arc<Self>, epoch: LeaderEpoch) -> Result<(), StorageError> {
        begin_all(vec![(Arc::clone(self), epoch)]).into_iter().collect()
    }

    fn begin(&self, epoch: LeaderEpoch) -> Result<(), StorageError> {
        let _writer = self.writer.lock();
        self.check_open()?;
        self.epochs.write().begin(epoch, self.log_end_offset());
        Ok(())
    }
}

/// Begins leader epochs in logs of one directory. Returns a result for each, in their order.
fn begin_all(new_epochs: Vec<NewEpoch>) -> Vec<Result<(), StorageError>> {
    let settled = new_epochs.iter().zip(store_all(&new_epochs)).map(|((log, epoch), stored)| {
        stored?;
        log.give_up_unreached_basis(*epoch)?;
        log.end_copy()
    });
    settled.collect()
}

fn store_all(new_epochs: &[NewEpoch]) -> Vec<Result<(), StorageError>> {
    let begun: Vec<Result<(), StorageError>> =
        new_epochs.iter().map(|(log, epoch)| log.begin(*epoch)).collect();
    let is_new =
        |log: &Log, epoch: LeaderEpoch| log.ends.durable_epoch.load(Ordering::Acquire) < epoch.0;
    let unstored: Vec<bool> = new_epochs
        .iter()
        .zip(&begun)
        .map(|((log, epoch), begun)| begun.is_ok() && is_new(log, *epoch))
        .collect();
    let to_store =
        || new_epochs.iter().zip(&unstored).filter_map(|(new_epoch, it)| it.then_some(new_epoch));
    let Some((first, _)) = to_store().next() else { return begun };
    let stored = first.shared.gate.durably(|batch| {
        // Nothing is stored for a closed log.
        for (log, _) in to_store().filter(|(log, _)| !log.is_closed.load(Ordering::Acquire)) {
            stored::put_identity(batch, log);
            stored::put_epochs(batch, log);
        }
    });
    let outcome = |((log, epoch), (begun, unstored)): (&NewEpoch, (_, &bool))| match &stored {
        Ok(()) if *unstored => {
            log.ends.durable_epoch.fetch_max(epoch.0, Ordering::AcqRel);
            Ok(())
        }
        Err(error) if *unstored => Err(log.poison_always(StorageError::Catalog(error.clone()))),
        Ok(()) | Err(_) => begun,
    };
    new_epochs.iter().zip(begun.into_iter().zip(&unstored)).map(outcome).collect()
}
