//! Keeps the producers of another cluster apart from this one's, in a log that begins with mirrored records (rule
//! `promotion`). The log does not store where these end. It is told after each opening, and corrects what it has derived.

use std::sync::Arc;

use crate::error::{ReadError, StorageError};
use crate::known::applied::forget_mirrored;
use crate::known::producers::{Mirrored, Producers};
use crate::partition_log::{Log, Writer};
use ottla_storage::offload;
use ottla_types::{Offset, ProducerId};

impl Log {
    /// The part of the log that came from another cluster, as far as the log was told.
    pub fn mirrored(&self) -> Option<Mirrored> {
        self.writer.lock().producers.mirrored()
    }

    /// Tells the log which of its records came from another cluster. Afterwards the producers' state is as if the log had
    /// always known. A failure poisons the log.
    pub async fn set_mirrored(self: &Arc<Self>, mirrored: Mirrored) -> Result<(), StorageError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.set_mirrored_blocking(mirrored)).await?
    }

    /// As [`Log::set_mirrored`], on the caller's thread.
    pub fn set_mirrored_blocking(&self, mirrored: Mirrored) -> Result<(), StorageError> {
        let _trimming = self.trimming.lock();
        let mut writer = self.writer.lock();
        writer.producers.set_mirrored(mirrored);
        if let Mirrored::Below(end) = mirrored
            && self.log_end_offset() > end
            && writer.producers.has_mirrored()
        {
            // Records behind the end came before the news. A producer of these may share its id, and so its state, with
            // one of the source.
            let own = self
                .producers_from(end)
                .map_err(|error| self.poison_always(StorageError::Poisoned(error.to_string())))?;
            writer.producers.replace_mirrored(&own);
        }
        self.forget_mirrored(&mut writer);
        self.note_change();
        Ok(())
    }

    /// The producers with an open transaction, and the first offset of each.
    pub fn open_transactions(&self) -> Vec<(ProducerId, Offset)> {
        let writer = self.writer.lock();
        writer.producers.open_transactions().map(|(first, producer)| (producer, first)).collect()
    }

    /// Forgets the source's producers that no longer matter between the log's present ends.
    pub(crate) fn forget_mirrored(&self, writer: &mut Writer) {
        if writer.producers.mirrored().is_some() {
            let mut transactions = self.transactions.lock();
            let offsets = self.local_log_start_offset()..self.log_end_offset();
            forget_mirrored(&mut writer.producers, &mut transactions, offsets);
            self.publish_first_unstable(&transactions);
        }
    }

    /// The producers as the batches from `from` on show them.
    fn producers_from(&self, from: Offset) -> Result<Producers, ReadError> {
        let mut producers = Producers::default();
        if self.local_log_start_offset() > from {
            producers.set_incomplete();
        }
        self.files().read_producers(from..self.log_end_offset(), &mut producers)?;
        Ok(producers)
    }
}
