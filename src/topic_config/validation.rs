//! Validates the keys that are set for a topic, each by itself and against each other.

use std::collections::BTreeMap;

use super::keys::key;

/// Validates the whole configuration of a topic. Errors are in Kafka's words. The rules of tiered
/// storage need the brokers' defaults, so `validate_tiering` has them.
pub fn validate<'a>(
    configs: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<(), String> {
    let mut values = BTreeMap::new();
    let mut nulls = Vec::new();
    for (name, value) in configs {
        match value {
            Some(value) => {
                values.insert(name, value);
            }
            None => nulls.push(name),
        }
    }
    if !nulls.is_empty() {
        return Err(format!("Null value not supported for topic configs: {}", nulls.join(",")));
    }
    for (name, value) in &values {
        let key = key(name).ok_or_else(|| format!("Unknown topic config name: {name}"))?;
        key.validate(value)?;
    }
    let number = |name: &str| -> Option<i64> {
        let text = values.get(name).copied().or_else(|| key(name).map(|key| key.default))?;
        text.trim().parse().ok()
    };
    match (number("min.compaction.lag.ms"), number("max.compaction.lag.ms")) {
        (Some(min), Some(max)) if min > max => Err(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn invalid_topic_configs_are_refused_with_kafkas_messages() {
        for (name, value, fault) in [
            ("nonsense", Some("1"), "Unknown topic config name: nonsense"),
            ("retention.ms", None, "Null value not supported for topic configs: retention.ms"),
            (
                "retention.ms",
                Some("soon"),
                "Invalid value soon for configuration retention.ms: Not a number of type LONG",
            ),
            (
                "retention.ms",
                Some("-2"),
                "Invalid value -2 for configuration retention.ms: Value must be at least -1",
            ),
            (
                "min.insync.replicas",
                Some("0"),
                "Invalid value 0 for configuration min.insync.replicas: Value must be at least 1",
            ),
            (
                "min.cleanable.dirty.ratio",
                Some("1.5"),
                "Invalid value 1.5 for configuration min.cleanable.dirty.ratio: Value must be no more than 1",
            ),
            (
                "cleanup.policy",
                Some("compact,burn"),
                "Invalid value burn for configuration cleanup.policy: String must be one of: compact, delete",
            ),
            (
                "compression.gzip.level",
                Some("0"),
                "Invalid value 0 for configuration compression.gzip.level: Value must be between 1 and 9 or equal to -1",
            ),
            (
                "leader.replication.throttled.replicas",
                Some("0:1,x"),
                "Invalid value 0:1,x for configuration leader.replication.throttled.replicas: \
                 leader.replication.throttled.replicas must be the literal '*' or a list of replicas \
                 in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...",
            ),
            (
                "preallocate",
                Some("yes"),
                "Invalid value yes for configuration preallocate: Expected value to be either true or false",
            ),
        ] {
            assert_eq!(validate([(name, value)]), Err(fault.to_owned()));
        }
        for (name, value) in [
            ("cleanup.policy", "compact, delete"),
            ("cleanup.policy", ""),
            ("compression.gzip.level", "-1"),
            ("follower.replication.throttled.replicas", "*"),
            ("follower.replication.throttled.replicas", "0:1, 1:2"),
            ("remote.storage.enable", "false"),
        ] {
            assert_eq!(validate([(name, Some(value))]), Ok(()), "{name}={value}");
        }
        let lags = [("min.compaction.lag.ms", Some("9")), ("max.compaction.lag.ms", Some("8"))];
        assert!(validate(lags).unwrap_err().contains("min.compaction.lag.ms (9)"));
    }
}
