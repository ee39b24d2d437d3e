//! Tells the `__remote_log_metadata` of this cluster from another topic of that name.
//!
//! Kafka makes one for its own records, and before 0.3.0 any client could. Such a topic stays an ordinary
//! one: the brokers neither read it nor write to it, and it may expire what they would need.

use std::collections::BTreeMap;

use crate::image::Image;
use crate::topic::Topic;
use crate::topic_name::{self, REMOTE_LOG_METADATA};

/// The settings by which the topic is recognised. With them it loses no record that is still needed.
pub const SETTINGS: [(&str, &str); 5] = [
    ("cleanup.policy", "compact"),
    // Local segments are deleted once their copy is listed. A power failure must not take that record back.
    ("flush.messages", "1"),
    ("retention.bytes", "-1"),
    ("retention.ms", "-1"),
    ("unclean.leader.election.enable", "false"),
];

/// True if `configs` has all of [`SETTINGS`].
pub fn has_settings(configs: &BTreeMap<String, String>) -> bool {
    SETTINGS.iter().all(|(key, value)| configs.get(*key).is_some_and(|set| set == value))
}

impl Topic {
    /// True if the brokers keep in it which objects are in remote storage.
    pub fn is_remote_metadata(&self) -> bool {
        self.name.as_str() == REMOTE_LOG_METADATA && has_settings(&self.configs)
    }

    /// True if only the brokers use the topic. Clients see it marked as internal.
    pub fn is_internal(&self) -> bool {
        topic_name::is_internal(&self.name) || self.is_remote_metadata()
    }
}

impl Image {
    /// True if a client may not produce to the topic. Only names for which [`topic_name::is_reserved`] holds
    /// are ever refused.
    pub fn refuses_produce(&self, name: &str, is_admin: bool) -> bool {
        // Not even an admin may write there: a record could make brokers delete objects, or pass for an audit event.
        self.topic(name).is_some_and(|topic| topic.is_remote_metadata())
            || name == topic_name::AUDIT
            || (topic_name::is_internal(name) && !is_admin)
    }
}
