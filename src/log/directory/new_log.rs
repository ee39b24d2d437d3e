//! A log to create.

use std::sync::Arc;

use crate::error::CreateError;
use crate::known::owner::LogOwner;
use crate::partition_log::Log;
use ottla_topic_config::TopicConfig;
use ottla_types::{ProducerId, TopicId, TopicPartition};

#[derive(Debug, Clone)]
pub struct NewLog {
    pub topic_partition: TopicPartition,
    pub topic_id: TopicId,
    pub config: TopicConfig,
    /// The largest producer id that was assigned before the topic was created, if a topic of that
    /// name was deleted before. Producers up to this id may have written to that one, and go on with
    /// their old sequence numbers.
    pub older_producers: Option<ProducerId>,
    /// The cluster that wants it.
    pub owner: Option<LogOwner>,
    /// True if the replica had a log that is missing: see [`Log::is_stand_in`].
    pub is_stand_in: bool,
}

/// The result for one log to create.
pub(crate) type Made = Result<Arc<Log>, CreateError>;
