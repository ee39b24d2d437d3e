//! Holds all keys and their bounds against those of Kafka, which `tests/kafka/configs.txt` lists.
//! `tests/kafka/defaults.txt` has their defaults and update modes.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::sync::Arc;

use super::keys::{self, Known, Update};
use super::*;
use ottla_metadata::{ConfigResource, Image, client_metrics_config, group_config};
use ottla_storage::is_about_providers;
use ottla_topic_config as topic_config;
use ottla_types::NodeId;

const LIST: &str = include_str!("../../tests/kafka/configs.txt");

const DEFAULTS: &str = include_str!("../../tests/kafka/defaults.txt");

/// A key as Kafka defines it.
pub(super) struct KafkaKey {
    /// `broker`, `topic`, `group` or `client-metrics`.
    pub owner: &'static str,
    pub update_mode: &'static str,
    pub name: &'static str,
    pub default: Option<&'static str>,
}

pub(super) fn kafka_keys() -> impl Iterator<Item = KafkaKey> {
    DEFAULTS.lines().filter(|line| !line.starts_with('#')).map(|line| {
        let (key, default) = line.split_once('=').map_or((line, None), |(key, it)| (key, Some(it)));
        let words: Vec<&str> = key.split(' ').collect();
        KafkaKey { owner: words[0], update_mode: words[1], name: words[2], default }
    })
}

/// The node for which the list was made.
const NODE: &str = "process.roles=broker,controller\nnode.id=1\nlog.dirs=/data\ncontroller.quorum.voters=1@localhost:9093\n\
    listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n\
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n";

/// Kafka reads these keys as 32-bit numbers. A larger one in a file does no harm.
const MAY_BE_LONG: [&str; 4] =
    ["log.retention.hours", "log.retention.minutes", "log.roll.hours", "log.roll.jitter.hours"];

/// A key with a number, and the ranges that Kafka accepts.
struct Number {
    kind: &'static str,
    name: &'static str,
    ranges: Vec<(i128, i128)>,
}

impl Number {
    /// The values next to the ranges, outside all of them.
    fn refused(&self) -> impl Iterator<Item = i128> {
        let next = self.ranges.iter().flat_map(|(least, most)| [least - 1, most + 1]);
        next.filter(|value| {
            !self.ranges.iter().any(|(least, most)| (least..=most).contains(&value))
        })
    }
}

fn numbers(kind: &str) -> impl Iterator<Item = Number> {
    let lines = LIST.lines().filter(move |line| line.starts_with(&format!("{kind} ")));
    lines.filter_map(|line| {
        let mut words = line.split(' ');
        let (kind, name, value_type) = (words.next()?, words.next()?, words.next()?);
        let range = |range: &str| {
            let (least, most) = range.split_once("..").unwrap();
            (least.parse().unwrap(), most.parse().unwrap())
        };
        let is_number = ["INT", "LONG", "SHORT"].contains(&value_type);
        is_number.then(|| Number { kind, name, ranges: words.map(range).collect() })
    })
}

/// Returns the values of these keys that Kafka refuses and `accepts` does not refuse.
fn too_wide(
    numbers: impl Iterator<Item = Number>,
    accepts: impl Fn(&str, String) -> bool,
) -> Vec<String> {
    let mut found = Vec::new();
    for number in numbers {
        assert!(!number.ranges.is_empty(), "{} {}", number.kind, number.name);
        let wrong = number.refused().filter(|value| accepts(number.name, value.to_string()));
        found.extend(wrong.map(|value| format!("{}={value}", number.name)));
    }
    found
}

#[test]
fn static_values_outside_kafkas_bounds_are_refused_or_remarked() {
    let is_used =
        |number: &Number| !matches!(keys::find(number.name), Some(Known::Ignored(_)) | None);
    let found = too_wide(numbers("broker").filter(is_used), |name, value| {
        if MAY_BE_LONG.contains(&name) && value.parse::<i32>().is_err() {
            return false;
        }
        let config = BrokerConfig::load(&format!("{NODE}{name}={value}\n"), &[], |_| None);
        config.is_ok_and(|config| config.remarks.is_empty())
    });
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn dynamic_values_outside_kafkas_bounds_are_refused() {
    let config = BrokerConfig::load(NODE, &[], |_| None).unwrap();
    let live = LiveConfig::new(Arc::new(config));
    let image = Image::default();
    for resource in [ConfigResource::DefaultBroker, ConfigResource::Broker(NodeId(1))] {
        let can_be_set = |number: &Number| match keys::update_mode(number.name) {
            Some(Update::ClusterWide) => true,
            Some(Update::PerBroker) => resource != ConfigResource::DefaultBroker,
            Some(Update::ReadOnly) | None => false,
        };
        let found = too_wide(numbers("broker").filter(can_be_set), |name, value| {
            live.judge(&image, &resource, &BTreeMap::from([(name.to_owned(), value)])).is_ok()
        });
        assert_eq!(found, Vec::<String>::new(), "{resource}");
    }
}

#[test]
fn topic_and_group_values_outside_kafkas_bounds_are_refused() {
    let is_known = |number: &Number| topic_config::key(number.name).is_some();
    let found = too_wide(numbers("topic").filter(is_known), |name, value| {
        topic_config::validate([(name, Some(value.as_str()))]).is_ok()
    });
    assert_eq!(found, Vec::<String>::new());
    let is_known = |number: &Number| group_config::key(number.name).is_some();
    let found = too_wide(numbers("group").filter(is_known), |name, value| {
        let set = BTreeMap::from([(name.to_owned(), value)]);
        group_config::validate(&set, &BTreeMap::new()).is_ok()
    });
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn every_kafka_config_key_is_known() {
    let is_missing = |key: &KafkaKey| {
        let name = key.name;
        !match key.owner {
            "broker" => {
                keys::find(name).is_some()
                    || ignored::why_refused(name).is_some()
                    || is_about_providers(name)
            }
            "topic" => topic_config::key(name).is_some(),
            "group" => group_config::key(name).is_some(),
            "client-metrics" => client_metrics_config::key(name).is_some(),
            other => panic!("{other}"),
        }
    };
    let missing = kafka_keys().filter(is_missing).map(|key| format!("{} {}", key.owner, key.name));
    assert_eq!(missing.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn file_with_all_of_kafkas_defaults_loads() {
    let of_brokers = kafka_keys().filter(|key| key.owner == "broker");
    let lines = of_brokers.filter_map(|key| Some(format!("{}={}\n", key.name, key.default?)));
    let text = lines.collect::<String>() + NODE;
    BrokerConfig::load(&text, &[], |_| None).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn broker_keys_have_kafkas_update_modes() {
    let differs = |key: &KafkaKey| {
        // Kafka too changes the keys of TLS only for one listener.
        let is_of_tls = key.name.starts_with("ssl.") && key.update_mode == "per-broker";
        let prefix = if is_of_tls { "listener.name.a." } else { "" };
        let mode = match keys::update_mode(&format!("{prefix}{}", key.name)) {
            Some(Update::ClusterWide) => "cluster-wide",
            Some(Update::PerBroker) => "per-broker",
            Some(Update::ReadOnly) | None => "read-only",
        };
        mode != key.update_mode
    };
    let found = kafka_keys().filter(|key| key.owner == "broker").filter(differs);
    // The first could change up to Kafka 3, and a module of Testcontainers relies on that. The others name plug-ins.
    let differing = [
        "advertised.listeners",
        "config.providers",
        "principal.builder.class",
        "ssl.engine.factory.class",
    ];
    assert_eq!(found.map(|key| key.name).collect::<Vec<_>>(), differing);
}

#[test]
fn string_values_are_accepted_in_the_same_letter_cases_as_by_kafka() {
    for line in
        LIST.lines().filter(|line| [" STRING ", " LIST "].iter().any(|it| line.contains(it)))
    {
        let words: Vec<&str> = line.split(' ').collect();
        for value in &words[3..] {
            let judged = match words[0] {
                "broker" => {
                    let text = format!("{NODE}{}={value}\n", words[1]);
                    BrokerConfig::load(&text, &[], |_| None).map(drop).map_err(|it| it.to_string())
                }
                "topic" => topic_config::validate([(words[1], Some(*value))]),
                _ => {
                    let set = BTreeMap::from([(words[1].to_owned(), (*value).to_owned())]);
                    group_config::validate(&set, &BTreeMap::new())
                }
            };
            assert_eq!(judged, Ok(()), "{line}");
        }
    }
}
