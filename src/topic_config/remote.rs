//! The keys of tiered storage: their typed values, and the rules that they must obey together.

use std::collections::BTreeMap;
use std::time::Duration;

use super::keys::key;
use super::kind::items;
use super::precedence::resolve;

const ENABLE: &str = "remote.storage.enable";

/// The value of `local.retention.*` that stands for the topic's whole retention.
pub(super) const AS_RETENTION: i64 = -2;
/// The value of `remote.copy.lag.*` that stands for the local retention.
pub(super) const AS_LOCAL_RETENTION: i64 = -1;

/// The keys of one measure: the whole retention, the local one, and the lag of copies.
const MEASURES: [[&str; 3]; 2] = [
    ["retention.bytes", "local.retention.bytes", "remote.copy.lag.bytes"],
    ["retention.ms", "local.retention.ms", "remote.copy.lag.ms"],
];

type Configs = BTreeMap<String, String>;

/// What a topic's configuration says about tiered storage. Values that stand for another key's are
/// resolved; `None` is no limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteTopicConfig {
    /// `remote.storage.enable`
    pub is_enabled: bool,
    /// `remote.log.copy.disable`: what is in the store can be read, and nothing is added.
    pub copy_disabled: bool,
    /// `local.retention.ms`
    pub local_retention_ms: Option<Duration>,
    /// `local.retention.bytes`
    pub local_retention_bytes: Option<u64>,
    /// `remote.copy.lag.ms`
    pub copy_lag_ms: Option<Duration>,
    /// `remote.copy.lag.bytes`
    pub copy_lag_bytes: Option<u64>,
}

impl RemoteTopicConfig {
    /// True if a sealed segment has waited long enough to be copied: its newest record has that
    /// `age`, and `newer_bytes` of log follow it. Either lag is enough.
    pub fn is_due_for_copy(&self, age: Duration, newer_bytes: u64) -> bool {
        self.copy_lag_ms.is_some_and(|lag| age >= lag)
            || self.copy_lag_bytes.is_some_and(|lag| newer_bytes >= lag)
    }
}

/// True if a topic with these `overrides` is tiered. No broker key sets a default for that.
pub fn is_tiered(overrides: &Configs) -> bool {
    is_true(overrides, ENABLE)
}

fn is_true(overrides: &Configs, name: &str) -> bool {
    overrides.get(name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fn text(name: &str, overrides: &Configs, broker: &Configs) -> String {
    key(name).map(|key| resolve(key, overrides, broker).value).unwrap_or_default()
}

fn numbers(names: [&str; 3], overrides: &Configs, broker: &Configs) -> [i64; 3] {
    names.map(|name| text(name, overrides, broker).trim().parse().unwrap_or(-1))
}

fn invalid(name: &str, value: i64, why: String) -> Result<(), String> {
    Err(format!("Invalid value {value} for configuration {name}: {why}"))
}

/// Validates a topic's change from `now` to `next`, on a broker with the defaults `broker`. Each value
/// is valid by itself. Errors are in Kafka's words.
pub fn validate_tiering(now: &Configs, next: &Configs, broker: &Configs) -> Result<(), String> {
    if !is_tiered(next) {
        if is_tiered(now) && !is_true(next, "remote.log.delete.on.disable") {
            return Err(
                "It is invalid to disable remote storage without deleting remote data. If \
                you want to keep the remote data and turn to read only, please set \
                `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable \
                remote storage and delete all remote data, please set \
                `remote.storage.enable=false,remote.log.delete.on.disable=true`."
                    .to_owned(),
            );
        }
        return Ok(());
    }
    let judged = validate_tiered(next, broker);
    // The brokers' defaults may have changed beneath the topic. That must not stop other changes, such
    // as the throttles of a move.
    if is_tiered(now) && judged == validate_tiered(now, broker) { Ok(()) } else { judged }
}

fn validate_tiered(overrides: &Configs, broker: &Configs) -> Result<(), String> {
    if items(&text("cleanup.policy", overrides, broker)).any(|policy| policy == "compact") {
        return Err("Remote log storage only supports topics with cleanup.policy=delete or \
                    cleanup.policy being an empty list."
            .to_owned());
    }
    validate_local_retention(overrides, broker)?;
    for names @ [whole_key, local_key, lag_key] in MEASURES {
        let [whole, local, lag] = numbers(names, overrides, broker);
        let local = if local == AS_RETENTION { whole } else { local };
        if (0..lag).contains(&local) {
            let why = format!("Value must not exceed {local_key} (effective value: {local})");
            return invalid(lag_key, lag, why);
        }
        if local != whole && is_true(overrides, "remote.log.copy.disable") {
            return Err(format!(
                "When `remote.log.copy.disable` is set to true, the `{local_key}` and `{whole_key}` \
                 must be set to the identical value because there will be no more logs copied to \
                 the remote storage."
            ));
        }
    }
    Ok(())
}

/// Refuses a local retention beyond the whole one, in Kafka's words.
pub fn validate_local_retention(overrides: &Configs, broker: &Configs) -> Result<(), String> {
    for names @ [whole_key, local_key, _] in MEASURES {
        let [whole, local, _] = numbers(names, overrides, broker);
        if whole >= 0 && local == -1 {
            let why = format!("Value must not be -1 as {whole_key} value is set as {whole}.");
            return invalid(local_key, local, why);
        }
        if (0..local).contains(&whole) {
            let why = format!("Value must not be more than {whole_key} property value: {whole}");
            return invalid(local_key, local, why);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TopicConfig;

    const ON: &str = "remote.storage.enable=true";

    fn map(pairs: &str) -> Configs {
        let pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn tiered_topics_are_validated_as_in_kafka() {
        for (set, broker, fault) in [
            ("", "", None),
            ("cleanup.policy=", "", None),
            ("cleanup.policy=delete,compact", "", Some("only supports topics with cleanup.policy")),
            ("", "log.cleanup.policy=compact", Some("only supports topics with cleanup.policy")),
            ("retention.ms=-1 local.retention.ms=-1", "", None),
            ("retention.ms=5 local.retention.ms=5", "", None),
            ("retention.ms=5 local.retention.ms=6", "", Some("retention.ms property value: 5")),
            ("retention.ms=5", "log.local.retention.ms=6", Some("retention.ms property value: 5")),
            ("local.retention.ms=-1", "log.retention.hours=1", Some("value is set as 3600000.")),
            ("local.retention.bytes=9", "", None),
            ("retention.bytes=8 local.retention.bytes=9", "", Some("bytes property value: 8")),
            ("local.retention.ms=5 remote.copy.lag.ms=5", "", None),
            ("local.retention.ms=5 remote.copy.lag.ms=6", "", Some("(effective value: 5)")),
            ("retention.bytes=7 remote.copy.lag.bytes=8", "", Some("(effective value: 7)")),
            ("remote.copy.lag.bytes=8", "", None),
            ("remote.log.copy.disable=true", "", None),
            ("remote.log.copy.disable=true retention.ms=5 local.retention.ms=5", "", None),
            ("remote.log.copy.disable=true local.retention.ms=5", "", Some("identical value")),
        ] {
            let judged = validate_tiering(&map(""), &map(&format!("{ON} {set}")), &map(broker));
            match (judged, fault) {
                (Err(found), Some(fault)) => assert!(found.contains(fault), "{set}: {found}"),
                (judged, fault) => assert_eq!(judged.err().as_deref(), fault, "{set}"),
            }
            assert_eq!(validate_tiering(&map(""), &map(set), &map(broker)), Ok(()), "{set}");
        }
    }

    #[test]
    fn tiering_is_switched_off_only_together_with_deletion() {
        let change = |next| validate_tiering(&map(ON), &map(next), &map("")).is_ok();
        assert!(!change("remote.storage.enable=false"));
        assert!(!change(""));
        assert!(change("remote.storage.enable=false remote.log.delete.on.disable=true"));
    }

    #[test]
    fn fault_from_the_brokers_defaults_does_not_stop_other_changes() {
        let (now, broker) = (format!("{ON} local.retention.ms=9"), map("log.retention.ms=5"));
        let change = |more| validate_tiering(&map(&now), &map(&format!("{now} {more}")), &broker);
        assert_eq!(change("leader.replication.throttled.replicas=*"), Ok(()));
        assert!(change("local.retention.ms=10").is_err());
        assert!(change("cleanup.policy=compact").is_err());
    }

    #[test]
    fn segment_is_due_once_either_lag_is_reached() {
        let local = "local.retention.ms=100 local.retention.bytes=1000";
        for (set, age_ms, newer_bytes, is_due) in [
            (String::new(), 0, 0, true),
            ("remote.copy.lag.ms=10".to_owned(), 9, u64::MAX, false),
            ("remote.copy.lag.ms=10".to_owned(), 10, 0, true),
            ("remote.copy.lag.ms=10 remote.copy.lag.bytes=0".to_owned(), 0, 0, true),
            ("remote.copy.lag.ms=-1 retention.ms=50".to_owned(), 50, 0, true),
            ("remote.copy.lag.ms=-1 retention.ms=-1".to_owned(), u64::MAX, u64::MAX, false),
            (format!("remote.copy.lag.ms=-1 {local}"), 99, 999, false),
            (format!("remote.copy.lag.ms=-1 {local}"), 100, 0, true),
            (format!("remote.copy.lag.ms=-1 {local}"), 0, 1000, true),
        ] {
            let remote = TopicConfig::resolve(&map(&set), &map("")).remote;
            let found = remote.is_due_for_copy(Duration::from_millis(age_ms), newer_bytes);
            assert_eq!(found, is_due, "{set}: {age_ms} ms, {newer_bytes} bytes");
        }
    }

    #[test]
    fn tiered_topic_is_not_compacted_by_the_brokers_default() {
        let broker = map("log.cleanup.policy=compact");
        assert!(TopicConfig::resolve(&map(""), &broker).cleanup_compact);
        assert!(!TopicConfig::resolve(&map(ON), &broker).cleanup_compact);
    }
}
