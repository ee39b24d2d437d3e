//! The interface through which a log reads records that lie only in remote storage.

use std::fmt::Debug;
use std::ops::Range;
use std::sync::Arc;

use futures::future::BoxFuture;

use crate::error::ReadError;
use crate::known::index::FoundByTime;
use crate::known::transactions::AbortedTransaction;
use crate::segment::Segment;
use ottla_types::{Offset, TimestampMs};

/// Whole batches of a remote object, in a local file.
#[derive(Debug, Clone)]
pub struct RemoteChunk {
    pub segment: Arc<Segment>,
    /// Its records belong to the log below this offset.
    pub next_offset: Offset,
    /// All aborted transactions that have records in it, and maybe more.
    pub aborted: Arc<[AbortedTransaction]>,
}

/// The remote records of one partition.
pub trait RemoteReads: Send + Sync + Debug {
    /// Returns the chunk that holds `offset`. Never blocks, and may be called from any thread. If the chunk is not cached,
    /// begins to load it and returns [`ReadError::Loading`].
    fn chunk(&self, offset: Offset) -> Result<RemoteChunk, ReadError>;

    /// Returns when [`RemoteReads::chunk`] would not say [`ReadError::Loading`].
    fn loaded(&self, offset: Offset) -> BoxFuture<'static, ()>;

    /// Reports that a reader has been given the records before `offset`.
    fn note_read_until(&self, _offset: Offset) {}

    /// Reports that the file of the chunk that holds `offset` could not be read, so that it is loaded again.
    fn discard(&self, _offset: Offset) {}

    /// The first record in `offsets` whose timestamp is at least `timestamp`.
    fn offset_for_timestamp(
        &self,
        timestamp: TimestampMs,
        offsets: Range<Offset>,
    ) -> BoxFuture<'static, Result<Option<FoundByTime>, ReadError>>;

    /// The first record with the largest timestamp in `offsets`.
    fn max_timestamp_offset(
        &self,
        offsets: Range<Offset>,
    ) -> BoxFuture<'static, Result<Option<FoundByTime>, ReadError>>;
}
