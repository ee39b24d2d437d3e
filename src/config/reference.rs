//! Makes `docs/keys.md` from the tables of keys, and fails if the page says something else.
//! `OTTLA_REWRITE=1 cargo test -p ottla-config reference` writes the page anew.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;

use super::ignored;
use super::kafkas_bounds::{KafkaKey, kafka_keys};
use super::key::{MAX_INT, MAX_LONG};
use super::keys::{self, Key, Known, Update};
use super::security::keys as security_keys;
use ottla_metadata::{client_metrics_config, group_config};
use ottla_topic_config::{self as topic_config, Kind};

const PAGE: &str = "../../docs/keys.md";
const REWRITE: &str = "OTTLA_REWRITE=1 cargo test -p ottla-config reference";

const DETECTION: &str = "A dead broker is replaced within seconds.";
const ELECTION: &str =
    "A dead controller is replaced sooner. On slow links the time-outs grow by themselves.";
const KERBEROS: &str = "Kerberos is not supported, so a mechanism has to be named.";

/// The keys whose defaults differ from Kafka's, with the reasons.
const DIFFERENCES: &[(&str, &str)] = &[
    ("broker.heartbeat.interval.ms", DETECTION),
    ("broker.session.timeout.ms", DETECTION),
    ("controller.quorum.election.timeout.ms", ELECTION),
    ("controller.quorum.fetch.timeout.ms", ELECTION),
    (
        "leader.imbalance.check.interval.seconds",
        "Kafka checks at this interval. Here it is how long a preferred leader must have been back.",
    ),
    (
        "listener.security.protocol.map",
        "A listener with the name of a protocol speaks that protocol without an entry.",
    ),
    ("num.recovery.threads.per.data.dir", "Without a value there is one thread for each core."),
    ("queued.max.request.bytes", "Requests take a bounded amount of memory."),
    ("remote.log.manager.copier.thread.pool.size", "Each copy holds parts of 16 MiB in memory."),
    ("sasl.enabled.mechanisms", KERBEROS),
    ("sasl.mechanism.controller.protocol", KERBEROS),
    ("sasl.mechanism.inter.broker.protocol", KERBEROS),
];

/// Keys whose defaults are written differently and mean the same: no id, no limit.
const SAME_MEANING: [&str; 2] = ["broker.id", "log.flush.interval.ms"];

const INTRODUCTION: &str = "\
This page lists every key of brokers, topics and groups. [Configuration](configuration.md) says where to set them, and which value
counts. A test makes this page from the tables in the code, and compares them with Kafka 4.4's:";

const BROKERS: &str = "\
The column *while running* says whether `ottla configs --alter` can change a key without a restart: for *one* broker (`--broker 1`),
or also for *all* (`--broker-defaults`). An empty default means that the key has no value until you set one.";

const SECURITY: &str = "\
Keys of TLS and SASL can be set for one listener (`listener.name.users.ssl.keystore.location`), those of SASL also for one of its
mechanisms (`listener.name.users.plain.sasl.jaas.config`). [Security](security.md) shows them in use.";

const TOPIC_DEFAULTS: &str = "\
These keys of a broker hold for topics without a value of their own. Of several keys for one topic key, the first that is set counts.
A retention time of 0 is refused here: it would delete the records of all topics at once.";

const TOPICS: &str = "All can be changed while the cluster runs: `ottla configs --alter --topic orders --add-config retention.ms=3600000`.";

const GROUPS: &str = "\
All can be changed while the cluster runs: `ottla configs --alter --group billing --add-config consumer.session.timeout.ms=50000`. The
ranges are those with the broker's defaults. For consumer groups the broker keys `group.consumer.*` set other defaults and bounds.";

const CLIENT_METRICS: &str = "\
All can be changed while the cluster runs, with `ottla configs --alter --client-metrics NAME`. They are kept, but no metrics are
collected yet.";

const WITHOUT_EFFECT: &str = "\
These keys of Kafka are accepted in a broker's file, and its log lists them. Those with † can also be set while it runs.";

const REFUSED: &str = "\
These keys stop the start, because users rely on them. A key for a class is accepted if it is empty or names Kafka's built-in one.";

fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}

/// Keeps Markdown from taking the signs in a sentence for emphasis.
fn prose(sentence: &str) -> String {
    sentence.replace('*', "\\*").replace("__", "\\_\\_")
}

fn section(
    title: &str,
    text: &str,
    head: &[&str],
    rows: impl Iterator<Item = Vec<String>>,
) -> String {
    let rows: String = rows.map(|cells| format!("| {} |\n", cells.join(" | "))).collect();
    let rule = "---|".repeat(head.len());
    format!("## {title}\n\n{text}\n\n| {} |\n|{rule}\n{rows}", head.join(" | "))
}

fn values(kind: Kind) -> String {
    let listed = |names: &[&str]| {
        let names =
            names.iter().map(|it| if it.is_empty() { "empty".to_owned() } else { code(it) });
        names.collect::<Vec<_>>().join(", ")
    };
    match kind {
        Kind::Boolean => "boolean".to_owned(),
        Kind::Int(min, MAX_INT) => format!("int, from {min}"),
        Kind::Int(min, max) => format!("int, {min} to {max}"),
        Kind::IntOr(min, max, other) => format!("int, {min} to {max}, or {other}"),
        Kind::Long(i64::MIN, MAX_LONG) => "long".to_owned(),
        Kind::Long(min, MAX_LONG) => format!("long, from {min}"),
        Kind::Long(min, max) => format!("long, {min} to {max}"),
        Kind::Double(min, max) if max >= f64::MAX => format!("double, from {min}"),
        Kind::Double(min, max) => format!("double, {min} to {max}"),
        Kind::Text(names) => listed(names),
        Kind::Name(names) => format!("{}, in any letter case", listed(names)),
        Kind::Beginning => "`earliest`, `latest`, or a time as in `by_duration:PT1H`".to_owned(),
        Kind::Pauses => "up to 24 pauses of at most 30 days, as in `1000,10000,60000`".to_owned(),
        Kind::List([]) => "text".to_owned(),
        Kind::List(names) => format!("list of {}", listed(names)),
        Kind::Secret => "secret".to_owned(),
        Kind::Replicas => "list of `partition:broker`, or `*`".to_owned(),
    }
}

/// Narrows the range of an int to what `accepts` takes around the default: other keys bound it too.
fn narrowed(kind: Kind, default: &str, accepts: impl Fn(i64) -> bool) -> Kind {
    let Kind::Int(min, max) = kind else { return kind };
    let last_towards = |mut refused: i64| {
        let mut accepted: i64 = default.parse().unwrap();
        while accepted.abs_diff(refused) > 1 {
            let middle = accepted + (refused - accepted) / 2;
            if accepts(middle) { accepted = middle } else { refused = middle }
        }
        accepted
    };
    Kind::Int(last_towards(min - 1), last_towards(max + 1))
}

fn only(name: &str, value: i64) -> BTreeMap<String, String> {
    BTreeMap::from([(name.to_owned(), value.to_string())])
}

fn while_running(name: &str) -> String {
    let text = match keys::update_mode(name).unwrap() {
        _ if ignored::why_too_late(name).is_some() => "accepted, without effect",
        // The controller refuses it for one broker.
        Update::ClusterWide if name == "min.insync.replicas" => "all",
        Update::ClusterWide => "one or all",
        Update::PerBroker => "one",
        Update::ReadOnly if ignored::is_dynamic_per_broker(&format!("listener.name.a.{name}")) => {
            "one, for a listener"
        }
        Update::ReadOnly => "no",
    };
    text.to_owned()
}

fn broker_row(name: &str, default: &str, kind: Kind, meaning: String) -> Vec<String> {
    vec![code(name), code(default), values(kind), while_running(name), meaning]
}

fn broker_rows(table: &[Key]) -> impl Iterator<Item = Vec<String>> {
    let row =
        |key: &Key| broker_row(key.name, key.default.unwrap_or_default(), key.kind, prose(key.doc));
    table.iter().map(row)
}

fn topic_default_rows() -> impl Iterator<Item = Vec<String>> {
    topic_config::KEYS.iter().flat_map(|key| {
        key.synonyms.iter().map(move |synonym| {
            let unit = match synonym.to_topic_unit {
                1 => "",
                60_000 => ", in minutes",
                3_600_000 => ", in hours",
                other => panic!("{other} has no name"),
            };
            let meaning = format!("The default of `{}`{unit}. {}", key.name, prose(key.doc));
            broker_row(synonym.name, &broker_default(synonym.name).unwrap(), key.kind, meaning)
        })
    })
}

fn row(name: &str, default: &str, kind: Kind, doc: &str) -> Vec<String> {
    vec![code(name), code(default), values(kind), prose(doc)]
}

fn group_rows() -> impl Iterator<Item = Vec<String>> {
    group_config::KEYS.iter().map(|key| {
        let accepts = |it| group_config::validate(&only(key.name, it), &BTreeMap::new()).is_ok();
        row(key.name, key.default, narrowed(key.kind, key.default, accepts), key.doc)
    })
}

fn client_metrics_rows() -> impl Iterator<Item = Vec<String>> {
    client_metrics_config::KEYS.iter().map(|key| {
        let accepts = |it| client_metrics_config::validate("a", &only(key.name, it)).is_ok();
        row(key.name, key.default, narrowed(key.kind, key.default, accepts), key.doc)
    })
}

fn without_effect() -> String {
    let marked = |name: &&str| {
        let mark = if keys::update_mode(name) == Some(Update::ReadOnly) { "" } else { "†" };
        format!("`{name}`{mark}")
    };
    let listed = ignored::IGNORED.iter().map(|(why, names)| {
        format!("- *{why}:* {}\n", names.iter().map(marked).collect::<Vec<_>>().join(", "))
    });
    let families = ignored::FAMILIES.iter().map(|(start, why)| format!("- *{why}:* `{start}*`\n"));
    let items: String = listed.chain(families).collect();
    format!("## Keys without effect\n\n{WITHOUT_EFFECT}\n\n{items}")
}

/// Returns the default of a broker key, empty if it has none. None if the key has no effect.
fn broker_default(name: &str) -> Option<String> {
    match keys::find(name)? {
        Known::Broker(key) => Some(key.default.unwrap_or_default().to_owned()),
        Known::TopicDefault(key) => {
            let own = key.broker_default().filter(|(holder, _)| *holder == name);
            Some(own.map(|(_, default)| default).unwrap_or_default())
        }
        Known::Ignored(_) => None,
    }
}

/// Returns Kafka's keys whose defaults differ here, each with the default here.
fn differing() -> impl Iterator<Item = (KafkaKey, String)> {
    kafka_keys().filter(|key| !SAME_MEANING.contains(&key.name)).filter_map(|key| {
        let default = match key.owner {
            "broker" => broker_default(key.name)?,
            "topic" => topic_config::key(key.name)?.default.to_owned(),
            "group" => group_config::key(key.name)?.default.to_owned(),
            _ => client_metrics_config::key(key.name)?.default.to_owned(),
        };
        (default != key.default.unwrap_or_default()).then_some((key, default))
    })
}

fn difference_rows() -> impl Iterator<Item = Vec<String>> {
    differing().map(|(key, default)| {
        let why =
            DIFFERENCES.iter().find(|(name, _)| *name == key.name).map_or("", |(_, why)| *why);
        vec![code(key.name), code(&default), code(key.default.unwrap_or_default()), why.to_owned()]
    })
}

fn page() -> String {
    let of_brokers = ["key", "default", "values", "while running", "meaning"];
    let of_others = ["key", "default", "values", "meaning"];
    let topics = topic_config::KEYS.iter().map(|key| row(key.name, key.default, key.kind, key.doc));
    let refused = ignored::REFUSED.iter().map(|(name, advice)| vec![code(name), prose(advice)]);
    let others = "All other keys that have an effect have Kafka's defaults.";
    let providers = "`config.providers` and the keys below it are read [before all others](configuration.md#files-from-kafka).";
    [
        format!("# Configuration keys\n\n{INTRODUCTION}\n\n    {REWRITE}\n"),
        section(
            "Defaults that differ from Kafka's",
            others,
            &["key", "Ottla", "Kafka 4.4", "why"],
            difference_rows(),
        ),
        section(
            "Brokers",
            &format!("{BROKERS}\n{providers}"),
            &of_brokers,
            broker_rows(keys::KEYS),
        ),
        section("Security", SECURITY, &of_brokers, broker_rows(security_keys::KEYS)),
        section("Defaults for topics", TOPIC_DEFAULTS, &of_brokers, topic_default_rows()),
        section("Topics", TOPICS, &of_others, topics),
        section("Groups", GROUPS, &of_others, group_rows()),
        section("Client metrics", CLIENT_METRICS, &of_others, client_metrics_rows()),
        without_effect(),
        section("Refused keys", REFUSED, &["key", "what to do"], refused),
    ]
    .join("\n")
}

#[test]
fn every_default_that_differs_from_kafkas_has_its_reason() {
    let found: Vec<&str> = differing().map(|(key, _)| key.name).collect();
    assert_eq!(found, DIFFERENCES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
}

#[test]
fn page_of_keys_says_what_the_tables_say() {
    let expected = page();
    if std::env::var_os("OTTLA_REWRITE").is_some() {
        std::fs::write(PAGE, &expected).unwrap();
    }
    let found = std::fs::read_to_string(PAGE).unwrap();
    for (number, (found, expected)) in (1..).zip(found.lines().zip(expected.lines())) {
        assert_eq!(found, expected, "{PAGE}:{number} is out of date; run {REWRITE}");
    }
    assert_eq!(found.len(), expected.len(), "{PAGE} is out of date; run {REWRITE}");
    let unlisted: Vec<&str> = keys::names().filter(|name| !found.contains(&code(name))).collect();
    assert_eq!(unlisted, [""; 0]);
}
