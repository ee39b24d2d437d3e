//! The catalog's view of the logs. If part of it cannot be read, the rest is returned all the same.

use std::collections::BTreeMap;

use crate::known::epochs::EpochStart;
use crate::known::incidents::Incident;
use crate::known::index::IndexEntry;
use crate::known::producers::ProducerState;
use crate::known::transactions::AbortedTransaction;
use crate::stored::{self, StoredLog};
use ottla_storage::{Catalog, CatalogError};
use ottla_types::{Offset, ProducerId, TimestampMs, TopicIdPartition, TopicPartition};

/// The progress of a log at its last checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KnownProgress {
    /// The first readable offset.
    pub log_start: Offset,
    /// The first offset that is readable from the local segments.
    pub local_log_start: Offset,
    pub high_watermark: Offset,
    /// Everything below this offset was on the device.
    pub recovery_point: Offset,
}

/// A segment as the catalog knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownSegment {
    pub base_offset: Offset,
    /// Number of bytes that were on the device.
    pub size_bytes: u64,
    /// The offset after its last record.
    pub next_offset: Offset,
    /// The largest timestamp in it; [`TimestampMs::NONE`] if it was empty.
    pub max_timestamp: TimestampMs,
    /// The marks of its index; none while they are still those from Kafka's indexes, which are not exact.
    pub marks: Vec<IndexEntry>,
}

/// The catalog's knowledge of one log.
#[derive(Debug, Clone)]
pub struct KnownLog {
    pub id: TopicIdPartition,
    /// `None` only in a damaged catalog.
    pub topic_partition: Option<TopicPartition>,
    /// `None` before its first checkpoint.
    pub progress: Option<KnownProgress>,
    /// The leader epochs, oldest first.
    pub epochs: Vec<EpochStart>,
    /// The segments, oldest first.
    pub segments: Vec<KnownSegment>,
    pub producers: BTreeMap<ProducerId, ProducerState>,
    /// The aborted transactions, by their markers.
    pub aborted: Vec<AbortedTransaction>,
    /// The reasons why the log was cut, rebuilt or found damaged, oldest first.
    pub incidents: Vec<Incident>,
}

/// Returns everything that a catalog knows, and an error for each entry that cannot be read.
///
/// # Errors
/// The catalog itself fails.
pub fn known_logs(catalog: &dyn Catalog) -> Result<(Vec<KnownLog>, Vec<String>), CatalogError> {
    let (logs, unreadable) = stored::load_readable(catalog)?;
    let logs = logs.into_iter().map(|(id, log)| known(id, log)).collect();
    Ok((logs, unreadable.iter().map(ToString::to_string).collect()))
}

fn known(id: TopicIdPartition, mut log: StoredLog) -> KnownLog {
    let segments = std::mem::take(&mut log.segments);
    let segments = segments
        .into_iter()
        .map(|(base_offset, entry)| KnownSegment {
            base_offset,
            size_bytes: u64::try_from(entry.size_bytes).unwrap_or(0),
            next_offset: Offset(entry.next_offset),
            max_timestamp: TimestampMs(entry.max_timestamp),
            marks: log
                .marks
                .remove(&base_offset)
                .filter(|_| !entry.has_loose_marks())
                .unwrap_or_default(),
        })
        .collect();
    let progress = log.progress.map(|progress| KnownProgress {
        log_start: progress.first_offset(),
        local_log_start: Offset(progress.log_start),
        high_watermark: Offset(progress.high_watermark),
        recovery_point: Offset(progress.recovery_point),
    });
    KnownLog {
        id,
        topic_partition: log.topic_partition,
        progress,
        epochs: log.epochs,
        segments,
        producers: log.producers,
        aborted: log.aborted,
        incidents: log.incidents,
    }
}
