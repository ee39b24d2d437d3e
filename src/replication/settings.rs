//! TEMPORARY: keeps the broker compiling until the cross script has run.

use crate::log::TopicConfig;

pub type TopicSettings = TopicConfig;

impl TopicConfig {
    pub fn new(config: &Self, producer_id_expiration: std::time::Duration) -> Self {
        Self { producer_id_expiration, ..config.clone() }
    }
}
