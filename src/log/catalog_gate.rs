//! The way of all logs of a directory into its catalog.

use std::sync::Arc;

use parking_lot::Mutex;

use ottla_storage::{Catalog, CatalogBatch, CatalogError};

/// Orders the writers of a catalog and lets them share flushes.
#[derive(Debug)]
pub(crate) struct CatalogGate {
    catalog: Arc<dyn Catalog>,
    /// Number of the last applied batch. Held while a batch is filled and applied, so that a value
    /// stored later was also read later.
    applied: Mutex<u64>,
    /// Number of the last durable batch. Held during the flush: a writer that waits for it may find
    /// that the previous flush covered its batch too.
    flushed: Mutex<u64>,
}

impl CatalogGate {
    pub(crate) fn new(catalog: Arc<dyn Catalog>) -> Self {
        Self { catalog, applied: Mutex::new(0), flushed: Mutex::new(0) }
    }

    /// Applies the batch that `fill` fills, atomically, and makes it durable.
    pub(crate) fn durably<T>(
        &self,
        fill: impl FnOnce(&mut CatalogBatch) -> T,
    ) -> Result<T, CatalogError> {
        let (number, value) = {
            let mut applied = self.applied.lock();
            let mut batch = CatalogBatch::default();
            let value = fill(&mut batch);
            self.catalog.apply(batch)?;
            *applied += 1;
            (*applied, value)
        };
        let mut flushed = self.flushed.lock();
        if *flushed < number {
            let covered = *self.applied.lock();
            self.catalog.flush()?;
            *flushed = covered;
        }
        Ok(value)
    }

    /// Applies the batch that `fill` fills. A crash may lose it, but then also loses all batches
    /// applied later.
    pub(crate) fn lazily(&self, fill: impl FnOnce(&mut CatalogBatch)) -> Result<(), CatalogError> {
        let mut applied = self.applied.lock();
        let mut batch = CatalogBatch::default();
        fill(&mut batch);
        self.catalog.apply(batch)?;
        *applied += 1;
        Ok(())
    }

    /// Calls `change` while no batch is being filled.
    pub(crate) fn between_batches<T>(&self, change: impl FnOnce() -> T) -> T {
        let _applied = self.applied.lock();
        change()
    }

    pub(crate) fn catalog(&self) -> &dyn Catalog {
        &*self.catalog
    }
}
