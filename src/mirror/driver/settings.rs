//! Which settings of a source's topic come along. Pure.
//!
//! What counts is the value in effect: a source whose brokers keep records for 30 days must not meet a default
//! of 7 here. But how safe and where the records are is this cluster's business.

use std::collections::BTreeMap;

use crate::driver::words::list;
use ottla_topic_config::{self as topic_config, TopicConfigKey};
use ottla_types::TopicName;

const MIN_INSYNC: &str = "min.insync.replicas";
const SEGMENT_BYTES: &str = "segment.bytes";
/// Kafka allowed smaller segments before 4.0.
const SMALLEST_SEGMENT: i64 = 1 << 20;

/// Keys about brokers and their disks. They come along only if they are set for the topic itself.
const OF_MACHINES: [&str; 7] = [
    "file.delete.delay.ms",
    "flush.messages",
    "flush.ms",
    "index.interval.bytes",
    "preallocate",
    "segment.index.bytes",
    "unclean.leader.election.enable",
];

/// Keys that Kafka 4 has dropped, with the values at which they do nothing.
const DROPPED: [(&str, &str); 3] = [
    ("message.downconversion.enable", "true"),
    ("message.format.version", "3.0-IV1"),
    ("message.timestamp.difference.max.ms", "9223372036854775807"),
];

/// The settings in effect for a topic at the source.
pub(super) type SourceSettings = BTreeMap<String, SourceSetting>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SourceSetting {
    value: String,
    origin: Origin,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    Topic,
    Brokers,
    Default,
}

impl SourceSetting {
    /// `config_source` is Kafka's number.
    pub fn new(value: &str, config_source: i8) -> Self {
        let origin = match config_source {
            1 => Origin::Topic,
            5 => Origin::Default,
            _ => Origin::Brokers,
        };
        Self { value: value.trim().to_owned(), origin }
    }
}

/// What becomes of a topic's settings.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Translated {
    /// The keys that follow the source. Those without a value are left to this cluster's default.
    pub followed: BTreeMap<String, Option<String>>,
    /// What somebody has set at the source and does not come along, each with the reason.
    pub left: Vec<String>,
}

impl Translated {
    /// The settings of a new topic.
    pub fn configs(&self) -> BTreeMap<String, String> {
        self.followed
            .iter()
            .filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
            .collect()
    }

    /// The changes to a topic that has these settings.
    pub fn changes(&self, present: &BTreeMap<String, String>) -> BTreeMap<String, Option<String>> {
        let mut changes = self.followed.clone();
        changes.retain(|key, value| present.get(key) != value.as_ref());
        changes
    }

    fn leave(&mut self, name: &str, setting: &SourceSetting, reason: &str) {
        if setting.origin != Origin::Default && !DROPPED.contains(&(name, setting.value.as_str())) {
            self.left.push(format!("{name}={} ({reason})", setting.value));
        }
    }
}

/// The settings of a topic whose source does not tell its own. It may keep records for ever, or compact them, so
/// nothing is deleted until the operator has chosen.
pub(super) fn when_unknown() -> BTreeMap<String, String> {
    let all = [("cleanup.policy", "delete"), ("retention.bytes", "-1"), ("retention.ms", "-1")];
    all.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

/// Translates the settings for a topic with `replication_factor`, on brokers with `defaults`.
pub(super) fn translate(
    settings: &SourceSettings,
    defaults: &BTreeMap<String, String>,
    replication_factor: usize,
) -> Translated {
    let mut translated = Translated::default();
    for (name, setting) in settings {
        let Some(key) = topic_config::key(name) else {
            translated.leave(name, setting, "Ottla has no such setting");
            continue;
        };
        let here = topic_config::resolve(key, &BTreeMap::new(), defaults).value;
        let is_same = setting.value == here.trim();
        if let Some(reason) = reason_to_leave(key, setting, &here, replication_factor) {
            if !is_same {
                translated.leave(name, setting, &reason);
            }
        } else if name == SEGMENT_BYTES && number(&setting.value) < Some(SMALLEST_SEGMENT) {
            translated.leave(name, setting, "segments have at least 1 MiB here, and get that size");
            translated.followed.insert(name.clone(), Some(SMALLEST_SEGMENT.to_string()));
        } else if is_same && setting.origin != Origin::Topic {
            translated.followed.insert(name.clone(), None);
        } else if let Err(reason) = key.validate(&setting.value) {
            translated.left.push(format!("{name}={} ({reason})", setting.value));
        } else {
            translated.followed.insert(name.clone(), Some(setting.value.clone()));
        }
    }
    translated
}

/// Returns why this cluster decides about a key.
fn reason_to_leave(
    key: &TopicConfigKey,
    setting: &SourceSetting,
    here: &str,
    replication_factor: usize,
) -> Option<String> {
    let name = key.name;
    let is_inherited = setting.origin != Origin::Topic;
    let of_brokers = || format!("a default of the source's brokers; those here have {here}");
    if name.ends_with(".throttled.replicas") {
        Some("it names the source's brokers".to_owned())
    } else if name.starts_with("remote.") || name.starts_with("local.retention.") {
        Some(
            "remote storage is this cluster's own choice: the records come to the brokers' disks"
                .to_owned(),
        )
    } else if name == MIN_INSYNC && number(&setting.value) > i64::try_from(replication_factor).ok()
    {
        Some(format!("more than the replication factor here, which is {replication_factor}"))
    } else if name == MIN_INSYNC {
        (is_inherited && number(&setting.value) <= number(here)).then(of_brokers)
    } else {
        (is_inherited && OF_MACHINES.contains(&name)).then(of_brokers)
    }
}

fn number(text: &str) -> Option<i64> {
    text.trim().parse().ok()
}

/// The settings that do not come along, with their topics.
#[derive(Debug, Default)]
pub(super) struct SettingsLeft(BTreeMap<String, Vec<TopicName>>);

impl SettingsLeft {
    pub fn add(&mut self, topic: &TopicName, translated: &Translated) {
        for setting in &translated.left {
            self.0.entry(setting.clone()).or_default().push(topic.clone());
        }
    }

    pub fn sentences(&self) -> Vec<String> {
        self.0
            .iter()
            .map(|(setting, topics)| format!("the setting {setting} of {}", list(topics)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: i8 = 1;
    const BROKERS: i8 = 4;
    const DEFAULT: i8 = 5;

    fn translated(name: &str, value: &str, origin: i8) -> Translated {
        let defaults = [("log.flush.interval.messages", "1"), ("min.insync.replicas", "2")];
        let defaults = defaults.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        translate(&[(name.to_owned(), SourceSetting::new(value, origin))].into(), &defaults, 3)
    }

    #[test]
    fn settings_in_effect_come_along_unless_they_belong_to_the_cluster() {
        let most = "9223372036854775807";
        for (name, value, origin, taken, is_named) in [
            ("retention.ms", "2592000000", BROKERS, Some("2592000000"), false),
            ("retention.ms", "604800000", BROKERS, None, false),
            ("retention.ms", "604800000", TOPIC, Some("604800000"), false),
            ("message.timestamp.after.max.ms", most, DEFAULT, Some(most), false),
            ("flush.messages", most, DEFAULT, None, false),
            ("flush.messages", "5", TOPIC, Some("5"), false),
            ("unclean.leader.election.enable", "true", BROKERS, None, true),
            ("min.insync.replicas", "1", DEFAULT, None, false),
            ("min.insync.replicas", "1", TOPIC, Some("1"), false),
            ("min.insync.replicas", "3", BROKERS, Some("3"), false),
            ("min.insync.replicas", "4", TOPIC, None, true),
            ("leader.replication.throttled.replicas", "0:1", TOPIC, None, true),
            ("remote.storage.enable", "true", TOPIC, None, true),
            ("remote.storage.enable", "false", TOPIC, None, false),
            ("segment.bytes", "1000", TOPIC, Some("1048576"), true),
            ("compression.type", "brotli", TOPIC, None, true),
            ("vendor.tier.enable", "true", TOPIC, None, true),
            ("vendor.tier.enable", "false", DEFAULT, None, false),
            ("message.format.version", "3.0-IV1", BROKERS, None, false),
        ] {
            let translated = translated(name, value, origin);
            let configs = translated.configs();
            let outcome = (configs.get(name).map(String::as_str), !translated.left.is_empty());
            assert_eq!(outcome, (taken, is_named), "{name}={value} from {origin}");
        }
    }

    #[test]
    fn only_keys_that_follow_the_source_are_removed() {
        let throttle = "leader.replication.throttled.replicas";
        let present = [("retention.ms", "5"), (throttle, "0:1")];
        let present = present.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let changes = translated("retention.ms", "604800000", DEFAULT).changes(&present);
        assert_eq!(changes, [("retention.ms".to_owned(), None)].into());
        assert_eq!(translated("retention.ms", "5", TOPIC).changes(&present), BTreeMap::new());
        assert_eq!(translated(throttle, "", DEFAULT).changes(&present), BTreeMap::new());
    }
}
