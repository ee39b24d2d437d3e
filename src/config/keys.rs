//! Finds configuration keys by name, and tells those that mean something from those that do not.

use crate::ignored;
use crate::security::keys as security_keys;
use ottla_topic_config as topic_config;

pub use crate::key::{Key, Update};
pub use crate::key_table::KEYS;

/// The meaning of a name in `server.properties`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Known {
    /// A key of this table.
    Broker(&'static Key),
    /// The broker-wide default of a topic configuration.
    TopicDefault(&'static topic_config::TopicConfigKey),
    /// A key of Kafka's that has no effect here, with the reason.
    Ignored(&'static str),
}

/// Looks a name up.
pub fn find(name: &str) -> Option<Known> {
    if let Ok(index) = KEYS.binary_search_by(|key| key.name.cmp(name)) {
        return Some(Known::Broker(&KEYS[index]));
    }
    if let Some(key) = security_keys::find(name) {
        return Some(Known::Broker(key));
    }
    let mut topic_keys = topic_config::KEYS.iter();
    if let Some(key) =
        topic_keys.find(|key| key.synonyms.iter().any(|synonym| synonym.name == name))
    {
        return Some(Known::TopicDefault(key));
    }
    ignored::why_ignored(name).map(Known::Ignored)
}

/// Returns the update mode of `name`; `None` if the name is unknown.
///
/// A topic key's default may have several broker keys, one for each unit. As in Kafka, only the one
/// with the finest unit can be changed, which takes precedence over the others. Kafka's keys
/// without effect here can be set if Kafka can change them.
pub fn update_mode(name: &str) -> Option<Update> {
    Some(match find(name)? {
        Known::Broker(_) if ignored::is_dynamic_per_broker(name) => Update::PerBroker,
        Known::Broker(key) => key.update,
        Known::TopicDefault(key) => match key.synonyms.first() {
            Some(finest) if finest.name == name => Update::ClusterWide,
            _ => Update::ReadOnly,
        },
        Known::Ignored(_) if ignored::is_dynamic(name) => Update::ClusterWide,
        Known::Ignored(_) if ignored::is_dynamic_per_broker(name) => Update::PerBroker,
        Known::Ignored(_) => Update::ReadOnly,
    })
}

/// Returns every known name.
pub fn names() -> impl Iterator<Item = &'static str> {
    let synonyms = topic_config::KEYS.iter().flat_map(|key| key.synonyms);
    KEYS.iter()
        .chain(security_keys::KEYS)
        .map(|key| key.name)
        .chain(synonyms.map(|synonym| synonym.name))
        .chain(ignored::names())
}

/// Returns the known name that is nearest to `name`, if one is near enough.
pub fn nearest(name: &str) -> Option<&'static str> {
    let (distance, nearest) = names().map(|known| (distance(name, known), known)).min()?;
    (distance <= 2 + name.len() / 5).then_some(nearest)
}

/// The Levenshtein distance: how many letters must be inserted, deleted or changed.
fn distance(one: &str, other: &str) -> usize {
    let other = other.as_bytes();
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.bytes().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, &b) in other.iter().enumerate() {
            let changed = diagonal + usize::from(a != b);
            diagonal = row[j + 1];
            row[j + 1] = changed.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[other.len()]
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn key_table_is_sorted_and_documented_with_valid_defaults() {
        assert!(KEYS.windows(2).all(|pair| pair[0].name < pair[1].name));
        assert!(KEYS.iter().all(|key| ignored::why_ignored(key.name).is_none()));
        for key in KEYS {
            assert!(key.doc.ends_with('.'), "{}: {}", key.name, key.doc);
            if let Some(default) = key.default {
                assert_eq!(key.kind.judge(key.name, default), Ok(()));
            }
        }
        let mut all: Vec<_> = names().collect();
        all.sort_unstable();
        let before = all.len();
        all.dedup();
        assert_eq!(all.len(), before, "a name stands in two tables");
    }

    #[test]
    fn update_mode_is_read_only_per_broker_or_cluster_wide_by_key() {
        for (name, mode) in [
            ("max.connections", Some(Update::ClusterWide)),
            ("ottla.scrub.bytes.per.second", Some(Update::ClusterWide)),
            ("log.retention.ms", Some(Update::ClusterWide)),
            ("log.retention.hours", Some(Update::ReadOnly)),
            ("min.insync.replicas", Some(Update::ClusterWide)),
            ("num.io.threads", Some(Update::ClusterWide)),
            ("zookeeper.connect", Some(Update::ReadOnly)),
            ("listeners", Some(Update::PerBroker)),
            ("sasl.kerberos.kinit.cmd", Some(Update::PerBroker)),
            ("listener.name.internal.ssl.keystore.location", Some(Update::PerBroker)),
            ("node.id", Some(Update::ReadOnly)),
            ("ssl.cipher.suites", Some(Update::ReadOnly)),
            ("nonsense", None),
        ] {
            assert_eq!(update_mode(name), mode, "{name}");
        }
    }

    #[test]
    fn misspelt_key_gets_the_nearest_name_suggested() {
        for (typed, meant) in [
            ("num.partition", Some("num.partitions")),
            ("log.retension.ms", Some("log.retention.ms")),
            ("advertised.listener", Some("advertised.listeners")),
            ("completely.different.thing", None),
        ] {
            assert_eq!(nearest(typed), meant, "{typed}");
        }
    }
}
