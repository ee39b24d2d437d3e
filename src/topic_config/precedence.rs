//! Finds the value of a key for a topic: the topic's own, else the broker's, else Kafka's default.

use std::collections::BTreeMap;

use super::keys::TopicConfigKey;

/// The origin of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// It was set for the topic.
    Topic,
    /// The named broker key was set.
    Broker(&'static str),
    /// Nobody set it.
    Default,
}

/// The value of one key for one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolved {
    pub value: String,
    pub source: Source,
}

/// Finds the value of `key` for a topic with `overrides` on a broker configured with `broker`.
pub fn resolve(
    key: &TopicConfigKey,
    overrides: &BTreeMap<String, String>,
    broker: &BTreeMap<String, String>,
) -> Resolved {
    if let Some(value) = overrides.get(key.name) {
        return Resolved { value: value.clone(), source: Source::Topic };
    }
    for synonym in key.synonyms {
        let Some(value) = broker.get(synonym.name) else { continue };
        let value = match value.trim().parse::<i64>() {
            // -1, "no limit", means the same in every unit.
            Ok(number) if number > 0 && synonym.to_topic_unit != 1 => {
                number.saturating_mul(synonym.to_topic_unit).to_string()
            }
            _ => value.clone(),
        };
        return Resolved { value, source: Source::Broker(synonym.name) };
    }
    Resolved { value: key.default.to_owned(), source: Source::Default }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::super::keys::key;
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn resolved_value_names_its_source() {
        let broker = map(&[("log.retention.minutes", "1")]);
        let retention = key("retention.ms").unwrap();
        assert_eq!(
            resolve(retention, &map(&[]), &broker),
            Resolved { value: "60000".into(), source: Source::Broker("log.retention.minutes") }
        );
        assert_eq!(resolve(retention, &map(&[]), &map(&[])).source, Source::Default);
    }
}
