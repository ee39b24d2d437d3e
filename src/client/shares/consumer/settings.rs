//! A share consumer's settings.

use std::collections::BTreeSet;

use crate::options::ConsumerOptions;
use crate::properties::{Properties, SettingError};
use ottla_types::TopicName;

/// How many records a fetch acquires, with Kafka's numbers (KIP-1206).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcquireMode {
    /// Whole batches, so maybe more than were wanted. Later polls return the rest.
    BatchOptimized = 0,
    /// Never more than were wanted, from all leaders together.
    RecordLimit = 1,
}

impl AcquireMode {
    /// Reads `share.acquire.mode`, if it is set.
    pub fn from_properties(properties: &Properties) -> Result<Option<Self>, SettingError> {
        const KEY: &str = "share.acquire.mode";
        match properties.get(KEY).map(|name| name.trim().to_ascii_lowercase()).as_deref() {
            None => Ok(None),
            Some("batch_optimized") => Ok(Some(AcquireMode::BatchOptimized)),
            Some("record_limit") => Ok(Some(AcquireMode::RecordLimit)),
            Some(other) => {
                let message = format!(
                    "Invalid value '{other}' for configuration {KEY}: batch_optimized or record_limit"
                );
                Err(properties.wrong(KEY, message))
            }
        }
    }
}

#[derive(Debug, Clone)]
pub struct ShareOptions {
    pub group_id: String,
    pub topics: BTreeSet<TopicName>,
    pub acquire_mode: AcquireMode,
    /// A poll returns no further record once it has this many bytes.
    pub max_poll_bytes: usize,
    /// True to let the brokers create topics that do not exist.
    pub creates_topics: bool,
    /// The sizes and waits of fetches, and their memory. Where to begin and what to read of
    /// transactions are configs of the group.
    pub consumer: ConsumerOptions,
}

impl ShareOptions {
    pub fn new(
        group_id: &str,
        topics: impl IntoIterator<Item = TopicName>,
        consumer: ConsumerOptions,
    ) -> Self {
        Self {
            group_id: group_id.to_owned(),
            topics: topics.into_iter().collect(),
            acquire_mode: AcquireMode::RecordLimit,
            max_poll_bytes: 8 << 20,
            creates_topics: false,
            consumer,
        }
    }
}
