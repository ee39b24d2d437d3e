//! Finds the aborted transactions among a log's records. A log may have millions, so only the newest are in memory.
//! The catalog has the others.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;

use crate::error::{ReadError, StorageError};
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::{Log, Trimming};
use crate::segment::ReadMode;
use crate::stored;
use ottla_types::Offset;

/// Number of aborted transactions that are loaded at a time.
const PAGE: usize = 128;

impl Log {
    /// The aborted transactions that have records in `from..to`, by their markers. Retention and compaction forget
    /// them with their records: a reader checks afterwards that the log's start and its count of cuts have not moved.
    pub fn aborted_transactions(
        &self,
        mode: ReadMode,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let local_from = from.max(self.local_log_start_offset());
        let local = match local_from < to || local_from == from {
            true => self.local_aborted(mode, local_from, to)?,
            false => Vec::new(),
        };
        // Afterwards: what local retention has forgotten meanwhile is below the local start by now.
        self.with_remote_aborted(from..to, local)
    }

    /// The same without those that only remote storage knows.
    pub(crate) fn local_aborted(
        &self,
        mode: ReadMode,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let (newest, paged_out_below) = {
            let transactions = self.transactions.lock();
            (transactions.aborted_between(from, to), transactions.paged_out_below())
        };
        if from >= paged_out_below {
            return Ok(newest);
        }
        if mode == ReadMode::Cached {
            return Err(ReadError::WouldBlock);
        }
        let mut found: BTreeMap<Offset, AbortedTransaction> = BTreeMap::new();
        self.load_aborted(from..paged_out_below, |page| {
            let within = page.iter().filter(|aborted| aborted.first_offset < to);
            found.extend(within.map(|aborted| (aborted.last_offset, *aborted)));
            Ok(!page.iter().any(|aborted| aborted.is_last_below(to)))
        })?;
        found.extend(newest.into_iter().map(|aborted| (aborted.last_offset, aborted)));
        Ok(found.into_values().collect())
    }

    /// Drops the committed aborted transactions below `recovery_point` from memory, unless somebody needs all of them.
    pub(crate) fn page_out_aborted(&self, recovery_point: Offset) {
        if let Some(_trimming) = self.trimming.try_lock() {
            let below = recovery_point.min(self.recovery_point()).min(self.high_watermark());
            self.transactions.lock().page_out(below);
        }
    }

    /// Brings all aborted transactions into memory, where they stay while `_trimming` is held.
    pub(crate) fn page_in_aborted(&self, _trimming: &Trimming) -> Result<(), ReadError> {
        let paged_out_below = self.transactions.lock().paged_out_below();
        let mut all = Vec::new();
        self.load_aborted(Offset::ZERO..paged_out_below, |page| {
            all.extend_from_slice(page);
            Ok(true)
        })?;
        self.transactions.lock().page_in(all);
        Ok(())
    }

    /// Deletes the aborted transactions that ended before `log_start` from the catalog. If a crash brings them back
    /// they do no harm, and the next move of the start deletes them.
    pub(crate) fn delete_aborted_below(&self, log_start: Offset) -> Result<(), ReadError> {
        self.load_aborted(Offset::ZERO..log_start, |page| {
            let deleted = self.shared.gate.lazily(|batch| {
                // The keys of a closed log may be another log's by now.
                if !self.is_closed.load(Ordering::Acquire) {
                    page.iter().for_each(|aborted| stored::delete_aborted(batch, self, aborted));
                }
            });
            deleted.map_err(|error| self.poison_always(StorageError::Catalog(error)))?;
            Ok(true)
        })
    }

    /// Passes the stored transactions whose markers lie in `markers` to `take`, page by page, until it returns false.
    fn load_aborted(
        &self,
        mut markers: Range<Offset>,
        mut take: impl FnMut(&[AbortedTransaction]) -> Result<bool, StorageError>,
    ) -> Result<(), ReadError> {
        let failed = |reason: String| ReadError::Io {
            path: self.path.clone(),
            source: io::Error::other(format!("aborted transactions cannot be read: {reason}")),
        };
        while !markers.is_empty() {
            let page = stored::load_aborted(self, markers.clone(), PAGE);
            let page = page.map_err(|error| failed(error.to_string()))?;
            if self.is_closed.load(Ordering::Acquire) {
                return Err(failed("the log was closed".to_owned()));
            }
            let Some(last) = page.last() else { break };
            markers.start = last.last_offset.plus(1);
            if !take(&page).map_err(|error| failed(error.to_string()))? || page.len() < PAGE {
                break;
            }
        }
        Ok(())
    }
}
