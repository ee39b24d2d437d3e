//! Reads pages of sleepers from the logs of `__share_group_state`, off the workers. The machines know
//! only where they lie.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Semaphore;

use super::share::command::{PageOffsets, PagesFound};
use super::share::record::ShareStateRecord;
use super::share::{decode_record, sleeper_codec};
use ottla_log::{Log, ReadError};
use ottla_metadata::topic_name;
use ottla_protocol::DecodeError;
use ottla_record::{RecordError, batches};
use ottla_replication::{Partition, Replicas};
use ottla_storage::{Offload, OffloadError, offload, offload_bulk};
use ottla_types::sleepers::SleeperPage;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicName, TopicPartition};

/// The most reads for leaders at a time. Each holds one batch, and a thread that syncs need too.
const AT_ONCE: usize = 2;

/// The reason why pages were not read.
#[derive(Debug, thiserror::Error)]
enum PageError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Batch(#[from] RecordError),
    #[error(transparent)]
    Record(#[from] DecodeError),
    #[error("the record at offset {0} is no page")]
    NoPage(Offset),
    #[error(transparent)]
    Job(#[from] OffloadError),
}

pub(super) struct PageReader {
    replicas: Arc<Replicas>,
    threads: Arc<dyn Offload>,
    turns: Arc<Semaphore>,
}

impl PageReader {
    pub fn new(replicas: Arc<Replicas>, threads: Arc<dyn Offload>) -> PageReader {
        PageReader { replicas, threads, turns: Arc::new(Semaphore::new(AT_ONCE)) }
    }

    /// This broker's replica of a partition of `__share_group_state`.
    pub fn replica(&self, partition: PartitionId) -> Result<Arc<Partition>, ErrorCode> {
        let topic = TopicName::new(topic_name::SHARE_GROUP_STATE);
        self.replicas.partition(&TopicPartition { topic, partition })
    }

    /// Returns the pages in the order of `at`; none if one has been pruned meanwhile.
    ///
    /// # Errors
    /// NOT_COORDINATOR; KAFKA_STORAGE_ERROR; CORRUPT_MESSAGE.
    pub async fn read(&self, at: &PageOffsets) -> Result<Option<Vec<SleeperPage>>, ErrorCode> {
        let turn = Arc::clone(&self.turns).acquire_owned().await;
        let replica = self.replica(at.partition).map_err(|_| ErrorCode::NotCoordinator)?;
        let (log, offsets) = (replica.log(), at.offsets.clone());
        let job = move || -> Result<Option<Vec<SleeperPage>>, PageError> {
            // The job goes on if its caller leaves, so it keeps the turn.
            let _turn = turn;
            let (found, mut pages) = (find(&log, &offsets)?, Vec::new());
            for offset in &offsets {
                let Some((_, page)) = found.get(offset) else { return Ok(None) };
                pages.push(sleeper_codec::decode_page(&page.bytes)?);
            }
            Ok(Some(pages))
        };
        outcome(&replica, at, offload(&*self.threads, job).await)
    }

    /// Returns the pages as they are stored, without those that have been pruned meanwhile. Nobody waits
    /// for them.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_stored(&self, at: &PageOffsets) -> Result<PagesFound, ErrorCode> {
        let replica = self.replica(at.partition).map_err(|_| ErrorCode::NotCoordinator)?;
        let (log, offsets) = (replica.log(), at.offsets.clone());
        outcome(&replica, at, offload_bulk(&*self.threads, move || find(&log, &offsets)).await)
    }
}

fn outcome<T>(
    replica: &Partition,
    at: &PageOffsets,
    read: Result<Result<T, PageError>, OffloadError>,
) -> Result<T, ErrorCode> {
    // Under another leader, the offsets may have come to hold other records.
    if replica.leadership_epoch() != Some(at.leader_epoch) {
        return Err(ErrorCode::NotCoordinator);
    }
    read.unwrap_or_else(|error| Err(error.into())).map_err(|error| {
        // Callers try again and again, and report the code. The log reports its damage itself.
        tracing::debug!(partition = %at.partition, %error, "pages of delayed records cannot be read");
        match error {
            PageError::Job(OffloadError::Stopped) => ErrorCode::NotCoordinator,
            PageError::Read(_) | PageError::Job(OffloadError::Panicked(_)) => {
                ErrorCode::KafkaStorageError
            }
            PageError::Batch(_) | PageError::Record(_) | PageError::NoPage(_) => {
                ErrorCode::CorruptMessage
            }
        }
    })
}

/// Reads each batch with any of `offsets` once, and holds one at a time.
fn find(log: &Log, offsets: &[Offset]) -> Result<PagesFound, PageError> {
    let mut found = BTreeMap::new();
    for offset in offsets {
        if found.contains_key(offset) {
            continue;
        }
        let slice = match log.read(*offset, log.log_end_offset(), 0, true) {
            Ok(slice) => slice,
            Err(_) if *offset < log.log_start_offset() => continue,
            Err(error) => return Err(error.into()),
        };
        let batch = batches(&slice.records).next().ok_or(PageError::NoPage(*offset))??;
        batch.verify_crc()?;
        for record in batch.records()?.into_iter().filter(|it| offsets.contains(&it.offset)) {
            // A slice would keep the whole batch in memory.
            let value = record.value.as_deref().map(Bytes::copy_from_slice);
            if let Some(ShareStateRecord::Page(key, page)) =
                decode_record(record.key.unwrap_or_default(), value)?
            {
                found.insert(record.offset, (key, page));
            }
        }
        if !found.contains_key(offset) {
            return Err(PageError::NoPage(*offset));
        }
    }
    Ok(found)
}
