//! The keys of the audit log, and the configuration of its topic.

use std::collections::BTreeMap;

use crate::review::Review;
use ottla_metadata::audit_topic::{CHANGEABLE, SETTINGS};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditConfig {
    /// False without an authorizer: nobody has a name then.
    pub is_enabled: bool,
    /// -1 keeps events for ever.
    pub retention_ms: i64,
}

pub(super) fn read(review: &mut Review<'_>, has_authorizer: bool) -> AuditConfig {
    AuditConfig {
        is_enabled: has_authorizer && review.values.is_true("ottla.audit.enable"),
        retention_ms: review.number("ottla.audit.retention.ms"),
    }
}

impl AuditConfig {
    /// The configuration that the topic has on this broker. Of what is `stored` for it, only the keys count with
    /// which nobody can shorten it.
    pub fn topic_configs(&self, stored: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let mut configs = stored.clone();
        configs.retain(|key, _| CHANGEABLE.contains(&key.as_str()));
        configs.extend(SETTINGS.map(|(key, value)| (key.to_owned(), value.to_owned())));
        configs.insert("retention.ms".to_owned(), self.retention_ms.to_string());
        configs
    }
}
