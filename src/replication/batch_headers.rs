//! Reads the headers of batches, for a leader that chooses among records before it reads them.

use std::ops::Range;
use std::sync::Arc;

use super::partition::Partition;
use super::replicas::Replicas;
use ottla_log::{ReadError, ReadMode};
use ottla_record::BatchHeader;
use ottla_storage::offload_bulk;
use ottla_types::{ErrorCode, Offset};

impl Replicas {
    /// Does the same as [`ottla_log::Log::batch_headers`]: on this worker if the page cache has the
    /// headers, otherwise off it. There are none while they are on their way from remote storage: the partition's
    /// readers are woken when they have come.
    ///
    /// # Errors
    /// OFFSET_OUT_OF_RANGE, or the log cannot be read.
    pub async fn batch_headers(
        &self,
        partition: &Arc<Partition>,
        offsets: Range<Offset>,
        max_records: i64,
        max_bytes: usize,
    ) -> Result<Vec<BatchHeader>, ErrorCode> {
        let log = partition.log();
        let read = move |mode| log.batch_headers(mode, offsets.clone(), max_records, max_bytes);
        let headers = match read(ReadMode::Cached) {
            Err(ReadError::WouldBlock) => {
                let read = offload_bulk(&*self.offload, move || read(ReadMode::Blocking)).await;
                read.map_err(|_| ErrorCode::KafkaStorageError)?
            }
            headers => headers,
        };
        match headers {
            Err(ReadError::Loading { .. }) => Ok(Vec::new()),
            headers => headers.map_err(|error| partition.unreadable(&error)),
        }
    }
}
