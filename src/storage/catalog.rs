//! Small values under keys, changed in atomic batches.

use std::fmt::Debug;
use std::ops::Range;

/// The maximum size of a value: sled puts large values into separate files and never syncs those.
pub const MAX_VALUE_BYTES: usize = 4 << 10;
/// The maximum size of a key, for the same reason.
pub const MAX_KEY_BYTES: usize = 1 << 10;

/// Changes that are made atomically.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CatalogBatch {
    changes: Vec<CatalogChange>,
}

/// One change of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatalogChange {
    /// Sets the key's value.
    Put(Vec<u8>, Vec<u8>),
    /// Removes the key.
    Delete(Vec<u8>),
}

impl CatalogBatch {
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the value of `key`.
    pub fn put(&mut self, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        self.changes.push(CatalogChange::Put(key.into(), value.into()));
    }

    /// Removes `key`, if it exists.
    pub fn delete(&mut self, key: impl Into<Vec<u8>>) {
        self.changes.push(CatalogChange::Delete(key.into()));
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// The number of changes.
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// The changes, in order.
    pub fn changes(&self) -> &[CatalogChange] {
        &self.changes
    }

    /// Fails if a key or a value is too large for a catalog.
    pub(super) fn check_sizes(&self) -> Result<(), CatalogError> {
        for change in &self.changes {
            let (key, value_bytes) = match change {
                CatalogChange::Put(key, value) => (key, value.len()),
                CatalogChange::Delete(key) => (key, 0),
            };
            if key.len() > MAX_KEY_BYTES || value_bytes > MAX_VALUE_BYTES {
                return Err(CatalogError::TooLarge { key_bytes: key.len(), value_bytes });
            }
        }
        Ok(())
    }
}

/// The reason why a call to a catalog failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CatalogError {
    /// A key or value is too large. The whole batch is refused.
    #[error("a key of {key_bytes} bytes with a value of {value_bytes} is too large")]
    TooLarge {
        /// The key's length.
        key_bytes: usize,
        /// The value's length.
        value_bytes: usize,
    },
    /// Another process has the catalog open.
    #[error("the catalog is in use by another process")]
    Locked,
    /// The disk refused the call (no space, no permission, unreadable). The content is not in
    /// doubt.
    #[error("{0}")]
    Unavailable(String),
    /// The process has reached its limit on open files.
    #[error("{0}: raise RLIMIT_NOFILE (ulimit -n, LimitNOFILE=)")]
    TooManyOpenFiles(String),
    /// The database or its disk failed.
    #[error("{0}")]
    Failed(String),
    /// The database panicked, and is not called again.
    #[error("the database panicked: {0}")]
    Panicked(String),
}

/// The result of a scan: keys and values, sorted by key.
pub type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// A small ordered map. After a crash it has the state of its last [`Catalog::flush`] or of a later
/// [`Catalog::apply`]. Calls sometimes block for milliseconds.
pub trait Catalog: Send + Sync + Debug {
    /// Returns the value of `key`.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, CatalogError>;
    /// Returns all keys that begin with `prefix`, in order, with their values.
    fn scan_prefix(&self, prefix: &[u8]) -> Result<Entries, CatalogError>;
    /// Returns the first `most` keys in `keys`, in order, with their values.
    fn scan_range(&self, keys: Range<&[u8]>, most: usize) -> Result<Entries, CatalogError>;
    /// Makes all changes, or none if there is an error or a crash.
    fn apply(&self, batch: CatalogBatch) -> Result<(), CatalogError>;
    /// Makes all earlier changes durable.
    fn flush(&self) -> Result<(), CatalogError>;
}
