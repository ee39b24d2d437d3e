//! A log to open.

use std::path::PathBuf;

use crate::stored::StoredLog;
use ottla_topic_config::TopicConfig;
use ottla_types::{TopicId, TopicPartition};

/// A log to open, with the catalog's knowledge of it.
pub(crate) struct LogToOpen {
    pub(crate) topic_partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) path: PathBuf,
    pub(crate) config: TopicConfig,
    pub(crate) stored: Option<StoredLog>,
    /// True if the directory had a catalog that is gone.
    pub(crate) catalog_lost: bool,
    /// False for the metadata log and the copy of a move, which never go on behind a gap (rule `salvage`).
    pub(crate) may_salvage: bool,
    /// True if data beyond the recovery point may be in the page cache only, and count as clean
    /// there: an earlier process wrote it, and its sync may have failed.
    pub(crate) cache_only: bool,
}
