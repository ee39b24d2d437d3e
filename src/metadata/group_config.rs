//! The settings of one group (KIP-848, KIP-932, KIP-1071): Kafka's keys and Ottla's, their types
//! and ranges, and the broker keys that set their defaults and bounds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use crate::{ConfigResource, Image};
use ottla_topic_config::Kind::{self, Beginning, Boolean, Int, List, Long, Pauses, Text};
use ottla_types::NodeId;

/// One key of a group's configuration.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct GroupConfigKey {
    /// The key's name. The broker key for its default, if there is one, has the prefix `group.`.
    pub name: &'static str,
    pub kind: Kind,
    /// The value if neither the group nor the broker sets one.
    pub default: &'static str,
    pub doc: &'static str,
}

/// The name of the one assignor of streams groups.
pub const STICKY: &str = "sticky";

const ASSIGNOR: &str = "streams.assignor.name";
const RACK_TAGS: &str = "streams.rack.aware.assignment.tags";

const MAX_INT: i64 = i32::MAX as i64;

macro_rules! keys {
    ($($name:literal $kind:expr, $default:literal, $doc:literal;)*) => {
        /// Every key, by name.
        pub const KEYS: &[GroupConfigKey] = &[$(GroupConfigKey {
            name: $name, kind: $kind, default: $default, doc: $doc,
        }),*];
    };
}

keys! {
    "consumer.assignment.interval.ms" Int(0, MAX_INT), "1000",
        "For so long after an assignment changes are gathered for the next one. Partitions without an owner wait at most 10 ms for each hundred members.";
    "consumer.assignor.offload.enable" Boolean, "true",
        "Whether assignments are made by a thread of their own. Without effect here.";
    "consumer.heartbeat.interval.ms" Int(1, MAX_INT), "5000",
        "How often members of a consumer group are to send heartbeats.";
    "consumer.session.timeout.ms" Int(1, MAX_INT), "45000",
        "How long a silent member of a consumer group is taken to be alive.";
    "errors.deadletterqueue.copy.record.enable" Boolean, "false",
        "Whether a dead letter has the key, the value and the headers of its record, not only where that is.";
    "errors.deadletterqueue.topic.name" List(&[]), "",
        "The topic for records that a share group rejects, or has delivered too often; empty: they are only passed over.";
    "ottla.share.backoff.ms" Pauses, "",
        "The pauses before a record comes again that a share group has released or not acknowledged in time; the last stands for all later ones. Empty: at once.";
    "ottla.share.order" Text(&["none", "key"]), "none",
        "With `key`, a share group gets the records of one key one after the other.";
    "share.assignment.interval.ms" Int(0, MAX_INT), "1000",
        "How long assignments of a share group lie apart at least.";
    "share.assignor.offload.enable" Boolean, "true",
        "Whether assignments are made by a thread of their own. Without effect here.";
    "share.auto.offset.reset" Beginning, "latest",
        "Where a share group begins to read.";
    "share.delivery.count.limit" Int(2, MAX_INT), "5",
        "How often a record is delivered to a share group before it is given up.";
    "share.heartbeat.interval.ms" Int(1, MAX_INT), "5000",
        "How often members of a share group are to send heartbeats.";
    "share.isolation.level" Text(&["read_committed", "read_uncommitted"]), "read_uncommitted",
        "Whether a share group reads what is not committed.";
    "share.partition.max.record.locks" Int(100, MAX_INT), "2000",
        "How many records of a partition a share group may have in flight.";
    "share.record.lock.duration.ms" Int(1000, MAX_INT), "30000",
        "How long a member of a share group holds a record before it is delivered again.";
    "share.renew.acknowledge.enable" Boolean, "true",
        "Whether members of a share group may hold records longer.";
    "share.session.timeout.ms" Int(1, MAX_INT), "45000",
        "How long a silent member of a share group is taken to be alive.";
    "streams.acceptable.recovery.lag" Long(0, i64::MAX), "10000",
        "How many records a copy of a task's state may be behind and still become the active task.";
    "streams.assignment.interval.ms" Int(0, MAX_INT), "1000",
        "For so long after an assignment a streams group gathers changes for the next one.";
    "streams.assignor.name" Text(&["", STICKY]), "",
        "The assignor of a streams group. There is only one.";
    "streams.assignor.offload.enable" Boolean, "true",
        "Whether assignments are made by a thread of their own. Without effect here.";
    "streams.heartbeat.interval.ms" Int(1, MAX_INT), "5000",
        "How often members of a streams group are to send heartbeats.";
    "streams.initial.rebalance.delay.ms" Int(0, MAX_INT), "3000",
        "How long an empty streams group waits for more members before it assigns tasks.";
    "streams.num.standby.replicas" Int(0, MAX_INT), "0",
        "How many standby copies each task with state has.";
    "streams.num.warmup.replicas" Int(0, MAX_INT), "2",
        "How many tasks of a streams group warm up at a time before they move; 0: tasks move at once.";
    "streams.rack.aware.assignment.tags" List(&[]), "",
        "The client tags over whose values the copies of a task are spread; empty: over the members' racks.";
    "streams.session.timeout.ms" Int(1, MAX_INT), "45000",
        "How long a silent member of a streams group is taken to be alive.";
    "streams.task.offset.interval.ms" Int(1, MAX_INT), "60000",
        "How often members report how far their copies of tasks are, while no task warms up.";
}

/// The protocols that have both a session and heartbeats.
const PROTOCOLS: [&str; 3] = ["consumer", "share", "streams"];

/// Keys, without their protocol, that the broker keys `min.` and `max.` of the same name bound, with
/// Kafka's defaults.
const BOUNDS: [(&str, i64, i64); 6] = [
    ("assignment.interval.ms", 0, 15_000),
    ("delivery.count.limit", 2, 10),
    ("heartbeat.interval.ms", 5_000, 15_000),
    ("partition.max.record.locks", 100, 4_000),
    ("record.lock.duration.ms", 15_000, 60_000),
    ("session.timeout.ms", 45_000, 60_000),
];

/// Keys for tuning, which descriptions leave out unless a group has set them.
const INTERNAL: [&str; 3] = [
    "streams.acceptable.recovery.lag",
    "streams.num.warmup.replicas",
    "streams.task.offset.interval.ms",
];

impl GroupConfigKey {
    pub fn is_internal(&self) -> bool {
        INTERNAL.contains(&self.name)
    }
}

pub fn key(name: &str) -> Option<&'static GroupConfigKey> {
    KEYS.binary_search_by(|key| key.name.cmp(name)).ok().map(|index| &KEYS[index])
}

/// The broker key that sets the default of a group's key.
pub fn broker_key(name: &str) -> String {
    if name == ASSIGNOR { "group.streams.assignors".to_owned() } else { format!("group.{name}") }
}

/// Validates the whole configuration of a group, within the bounds that `broker` sets (by
/// broker-level keys). Errors are in Kafka's words.
///
/// # Errors
/// One sentence.
pub fn validate(
    configs: &BTreeMap<String, String>,
    broker: &BTreeMap<String, String>,
) -> Result<(), String> {
    for (name, value) in configs {
        let key = key(name).ok_or_else(|| format!("Unknown group config name: {name}"))?;
        check_streams_names(name, value.trim())?;
        key.kind.judge(key.name, value)?;
    }
    if configs.get("errors.deadletterqueue.topic.name").is_some_and(|it| it.starts_with("__")) {
        return Err(
            "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'".to_owned()
        );
    }
    for (name, most_key, default) in [
        ("streams.num.standby.replicas", "max.standby.replicas", 2),
        ("streams.num.warmup.replicas", "max.warmup.replicas", 20),
    ] {
        let most = bound(broker, "streams", most_key, default);
        if configs.contains_key(name) && value(configs, broker, name) > most {
            return Err(format!("{name} must be less than or equal to {most}"));
        }
    }
    let interval = "streams.task.offset.interval.ms";
    let least = bound(broker, "streams", "min.task.offset.interval.ms", 15_000);
    if configs.contains_key(interval) && value(configs, broker, interval) < least {
        return Err(format!("{interval} must be greater than or equal to {least}"));
    }
    for protocol in PROTOCOLS {
        let number = |key: &str| value(configs, broker, &format!("{protocol}.{key}"));
        let bound = |key: &str, default| bound(broker, protocol, key, default);
        for (key, min, max) in BOUNDS {
            let name = format!("{protocol}.{key}");
            if !configs.contains_key(&name) {
                continue;
            }
            let (min, max) = (bound(&format!("min.{key}"), min), bound(&format!("max.{key}"), max));
            let number = number(key);
            if !(min..=max).contains(&number) {
                return Err(format!("{name} must be in the range {min} to {max} inclusive."));
            }
        }
        let (session, heartbeat) = ("session.timeout.ms", "heartbeat.interval.ms");
        // The broker's own values are no fault of the group's.
        let is_set = |key: &str| configs.contains_key(&format!("{protocol}.{key}"));
        if (is_set(session) || is_set(heartbeat)) && number(session) <= number(heartbeat) {
            return Err(format!(
                "{protocol}.session.timeout.ms must be greater than {protocol}.heartbeat.interval.ms"
            ));
        }
    }
    Ok(())
}

/// Checks the values that name an assignor or tags.
fn check_streams_names(key: &str, value: &str) -> Result<(), String> {
    let items = || value.split(',').map(str::trim);
    match key {
        _ if value.is_empty() => Ok(()),
        ASSIGNOR if value != STICKY => Err(format!(
            "{key} '{value}' is not a registered task assignor. Registered assignors are: [{STICKY}]."
        )),
        RACK_TAGS if items().collect::<BTreeSet<_>>().len() < items().count() => {
            Err(format!("{key} must not contain duplicate tag keys."))
        }
        RACK_TAGS if items().any(str::is_empty) => {
            Err(format!("Configuration '{key}' values must not be empty."))
        }
        _ => Ok(()),
    }
}

/// The bound that the broker sets, or its default.
fn bound(broker: &BTreeMap<String, String>, protocol: &str, key: &str, default: i64) -> i64 {
    let set = broker.get(&format!("group.{protocol}.{key}"));
    set.and_then(|value| value.trim().parse().ok()).unwrap_or(default)
}

/// The number in effect for `name`: the group's own, else the broker's, else Kafka's default.
fn value(configs: &BTreeMap<String, String>, broker: &BTreeMap<String, String>, name: &str) -> i64 {
    let default = || key(name).map(|key| key.default);
    let set = configs.get(name).or_else(|| broker.get(&broker_key(name))).map(String::as_str);
    set.or_else(default).and_then(|value| value.trim().parse().ok()).unwrap_or_default()
}

/// The value of a broker key that was set while brokers run: for that broker, or else for all.
pub fn live<'a>(image: &'a Image, broker: NodeId, key: &str) -> Option<&'a str> {
    let resources = [ConfigResource::Broker(broker), ConfigResource::DefaultBroker];
    resources.iter().find_map(|resource| Some(image.config(resource)?.get(key)?.trim()))
}

/// The items of a list in their order, without empty and repeated ones.
pub fn distinct_names(list: &str) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let names = list.split(',').map(str::trim);
    names.filter(|name| !name.is_empty() && seen.insert(*name)).map(str::to_owned).collect()
}

pub(super) fn number<T: FromStr>(value: Option<&str>) -> Option<T> {
    value?.parse().ok()
}

pub(super) fn time(value: Option<&str>, bounds: &RangeInclusive<Duration>) -> Option<Duration> {
    number(value).map(|milliseconds| within(Duration::from_millis(milliseconds), bounds))
}

/// Unlike `clamp`, this takes bounds that contradict each other.
pub(super) fn within<T: Ord + Copy>(value: T, bounds: &RangeInclusive<T>) -> T {
    value.max(*bounds.start()).min(*bounds.end())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn group_config_keys_are_sorted_and_their_defaults_valid() {
        assert!(KEYS.windows(2).all(|pair| pair[0].name < pair[1].name));
        let defaults: Vec<_> = KEYS.iter().map(|key| (key.name, key.default)).collect();
        assert_eq!(validate(&map(&defaults), &map(&[])), Ok(()));
    }

    #[test]
    fn share_auto_offset_reset_accepts_by_duration() {
        for (value, fits) in [
            ("earliest", true),
            ("by_duration:PT1H", true),
            ("by_duration:p1dt2h30m1.5s", true),
            ("by_duration:P1D", true),
            ("by_duration:PT0S", true),
            ("by_duration:", false),
            ("by_duration:P", false),
            ("by_duration:PT", false),
            ("by_duration:1h", false),
            ("by_duration:PT1", false),
            ("by_duration:PT1.5H", false),
            ("by_duration:PT1M1H", false),
            ("by_duration:PT-1H", false),
            ("EARLIEST", false),
            ("none", false),
        ] {
            let judged = validate(&map(&[("share.auto.offset.reset", value)]), &map(&[]));
            assert_eq!(judged.is_ok(), fits, "{value}: {judged:?}");
        }
    }

    #[test]
    fn backoff_and_order_are_validated() {
        for (key, value, fault) in [
            ("ottla.share.backoff.ms", "1000, 10000,60000", None),
            ("ottla.share.backoff.ms", "1000,10s", Some("'10s' is not a number of milliseconds")),
            ("ottla.share.order", "key", None),
            ("ottla.share.order", "true", Some("String must be one of: none, key")),
        ] {
            let found = validate(&map(&[(key, value)]), &map(&[])).err().unwrap_or_default();
            assert_eq!(found.is_empty(), fault.is_none(), "{value}: {found}");
            assert!(found.contains(fault.unwrap_or_default()), "{found}");
        }
    }

    #[test]
    fn invalid_group_configs_get_kafkas_messages() {
        for (set, broker, fault) in [
            (&[("retention.ms", "1")][..], &[][..], "Unknown group config name: retention.ms"),
            (
                &[("consumer.session.timeout.ms", "soon")],
                &[],
                "Invalid value soon for configuration consumer.session.timeout.ms: Not a number of type INT",
            ),
            (
                &[("consumer.session.timeout.ms", "0")],
                &[],
                "Invalid value 0 for configuration consumer.session.timeout.ms: Value must be at least 1",
            ),
            (
                &[("consumer.session.timeout.ms", "44999")],
                &[],
                "consumer.session.timeout.ms must be in the range 45000 to 60000 inclusive.",
            ),
            (
                &[("consumer.session.timeout.ms", "60001")],
                &[],
                "consumer.session.timeout.ms must be in the range 45000 to 60000 inclusive.",
            ),
            (
                &[("consumer.heartbeat.interval.ms", "4999")],
                &[],
                "consumer.heartbeat.interval.ms must be in the range 5000 to 15000 inclusive.",
            ),
            (
                &[
                    ("consumer.session.timeout.ms", "9000"),
                    ("consumer.heartbeat.interval.ms", "9000"),
                ],
                &[("group.consumer.min.session.timeout.ms", "1")],
                "consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms",
            ),
            (
                &[(ASSIGNOR, "mine")],
                &[],
                "streams.assignor.name 'mine' is not a registered task assignor. Registered assignors \
                 are: [sticky].",
            ),
            (
                &[(RACK_TAGS, "zone, host ,zone")],
                &[],
                "streams.rack.aware.assignment.tags must not contain duplicate tag keys.",
            ),
            (
                &[(RACK_TAGS, "zone,")],
                &[],
                "Configuration 'streams.rack.aware.assignment.tags' values must not be empty.",
            ),
            (
                &[("streams.num.standby.replicas", "2")],
                &[("group.streams.max.standby.replicas", "1")],
                "streams.num.standby.replicas must be less than or equal to 1",
            ),
            (
                &[("share.isolation.level", "any")],
                &[],
                "Invalid value any for configuration share.isolation.level: String must be one of: \
                 read_committed, read_uncommitted",
            ),
        ] {
            assert_eq!(validate(&map(set), &map(broker)), Err(fault.to_owned()), "{set:?}");
        }
        let broker = map(&[("group.consumer.min.session.timeout.ms", "10000")]);
        assert_eq!(validate(&map(&[("consumer.session.timeout.ms", "10000")]), &broker), Ok(()));
    }
}
