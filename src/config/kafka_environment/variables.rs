//! Makes keys of the names of `KAFKA_` variables, and cleans their values.
//!
//! The images disagree on how `-` and `_` in a key are written. So a name is compared with the keys and listeners that there are,
//! whatever separates its words.

use std::collections::BTreeMap;
use std::path::Path;

use super::settings::Settings;
use crate::ignored::why_refused;
use crate::keys::{Known, find, nearest};
use ottla_security::jaas::JaasFile;
use ottla_security::sasl::Mechanism;
use ottla_storage::is_about_providers;
use ottla_topic_config::Kind;
use ottla_types::properties;
use ottla_types::text::printable;

/// The variables that Kafka's images read, by name.
pub(super) type Variables = BTreeMap<String, String>;

const PREFIX: &str = "KAFKA_";
pub(super) const BITNAMI_PREFIX: &str = "KAFKA_CFG_";
const CLUSTER_IDS: [&str; 3] = ["CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"];

/// Beginnings of names, after `KAFKA_`, that have no effect here, by the reason.
#[rustfmt::skip]
const WITHOUT_EFFECT: [(&str, &[&str]); 3] = [
    ("there is no Java machine to set up or to watch", &[
        "DEBUG", "GC_LOG_OPTS", "HEAP_OPTS", "JMX_", "JVM_PERFORMANCE_OPTS", "LOG4J_", "OPTS", "TOOLS_LOG4J_",
    ]),
    ("there is no ZooKeeper: the node keeps the metadata itself", &["ZOOKEEPER_"]),
    ("for Confluent's own parts", &["CONFLUENT_", "REST_"]),
];

/// Names, after `KAFKA_`, that are no keys: other files here read them, or they only steer an image's scripts.
#[rustfmt::skip]
const NO_KEYS: &[&str] = &[
    "CERTIFICATE_PASSWORD", "CLIENT_LISTENER_NAME", "CLIENT_PASSWORDS", "CLIENT_SASL_MECHANISM", "CLIENT_USERS", "CLUSTER_ID",
    "CONTROLLER_PASSWORD", "CONTROLLER_USER", "CREATE_TOPICS", "CREATE_TOPICS_SEPARATOR", "DATA_DIRS", "ENABLE_KRAFT", "HOME",
    "INITIAL_CONTROLLERS", "INTER_BROKER_PASSWORD", "INTER_BROKER_USER", "KRAFT_CLUSTER_ID", "KRAFT_MODE", "LOG",
    "SKIP_KRAFT_STORAGE_INIT", "SSL_KEYSTORE_CREDENTIALS", "SSL_KEYSTORE_FILENAME", "SSL_KEY_CREDENTIALS",
    "SSL_TRUSTSTORE_CREDENTIALS", "SSL_TRUSTSTORE_FILENAME", "VERSION",
];

/// Variables that hold a shell command, and the variable for what it prints.
const COMMANDS: [(&str, &str); 7] = [
    ("BROKER_ID_COMMAND", "KAFKA_NODE_ID"),
    ("HOSTNAME_COMMAND", "KAFKA_ADVERTISED_LISTENERS"),
    ("KAFKA_BROKER_ID_COMMAND", "KAFKA_NODE_ID"),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS"),
    ("KAFKA_NODE_ID_COMMAND", "KAFKA_NODE_ID"),
    ("PORT_COMMAND", "KAFKA_ADVERTISED_LISTENERS"),
    ("RACK_COMMAND", "KAFKA_BROKER_RACK"),
];

/// Returns the variables of Kafka's images. `NAME_FILE` has become `NAME`, with the content of its file.
pub(super) fn resolve_files(settings: &mut Settings<'_>) -> Variables {
    let (container, mut variables) = (settings.container, Variables::new());
    for (command, instead) in COMMANDS {
        if container.variables.get(command).is_some_and(|it| !it.is_empty()) {
            settings.fault(format!(
                "{command}: no command of a variable is run; remove it, and set {instead} itself, if need be in \
                 the container's own command"
            ));
        }
    }
    let is_kafkas = |name: &str| name.starts_with(PREFIX) || CLUSTER_IDS.contains(&name);
    // In the order of the names, so `NAME_FILE` comes after `NAME` and wins.
    for (name, value) in container.variables.iter().filter(|(name, _)| is_kafkas(name)) {
        let Some(value) = value.to_str() else {
            settings.fault(format!("{}: its value is no valid UTF-8", printable(name)));
            continue;
        };
        match name.strip_suffix("_FILE").filter(|base| may_stand_in_a_file(base)) {
            None => drop(variables.insert(name.clone(), value.to_owned())),
            Some(_) if value.trim().is_empty() => {}
            Some(base) => {
                let content = settings.read_named(name, Path::new(&clean(value)));
                variables.extend(content.map(|content| (base.to_owned(), content)));
            }
        }
    }
    variables
}

fn may_stand_in_a_file(name: &str) -> bool {
    let rest = without_prefix(name);
    let is_of_bitnami =
        ["OPTS", "TLS_TYPE", "TLS_CLIENT_AUTH", "TLS_TRUSTSTORE_FILE"].contains(&rest);
    let is_key = matches!(find(&dotted(rest)), Some(Known::Broker(_) | Known::TopicDefault(_)));
    is_of_bitnami || is_key || NO_KEYS.contains(&rest) || rest.ends_with("_SASL_JAAS_CONFIG")
}

fn without_prefix(name: &str) -> &str {
    name.strip_prefix(BITNAMI_PREFIX).or(name.strip_prefix(PREFIX)).unwrap_or(name)
}

/// Sets the keys that the variables stand for.
pub(super) fn take(settings: &mut Settings<'_>, variables: &Variables) {
    let mut names: Vec<&String> = variables.keys().filter(|it| it.starts_with(PREFIX)).collect();
    // The keys of listeners need the listeners. As in Bitnami's image, a name without `CFG_` wins.
    names.sort_by_key(|name| (name.contains("_LISTENER_NAME_"), !name.starts_with(BITNAMI_PREFIX)));
    let mut without_effect: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for name in names {
        let (rest, value) = (without_prefix(name), &variables[name]);
        if NO_KEYS.contains(&rest) || rest.starts_with("TLS_") || is_service_link(rest, value) {
            continue;
        }
        if rest.starts_with("ZOOKEEPER_CONNECT") && !rest.starts_with("ZOOKEEPER_CONNECTION") {
            // `node` looks whether other brokers would share it. The node's log names it among the keys without effect.
            settings.set("zookeeper.connect", clean(value), name);
        } else if let Some(why) = why_without_effect(rest) {
            if rest != "OPTS" || has_more_than_jaas(value) {
                without_effect.entry(why).or_default().push(printable(name).into_owned());
            }
        } else if let Some(key) = key_of(settings, rest) {
            take_value(settings, name, &key, value);
        } else if let Some(meant) = nearest(&dotted(rest)) {
            let prefix = &name[..name.len() - rest.len()];
            let (name, meant) = (printable(name), meant.to_uppercase().replace('.', "_"));
            settings
                .remark(format!("{name} is no key and is ignored; did you mean {prefix}{meant}?"));
        } else {
            let why = "no key or listener has such a name";
            without_effect.entry(why).or_default().push(printable(name).into_owned());
        }
    }
    for (why, names) in without_effect {
        settings.remark(format!("without effect here: {} ({why})", names.join(", ")));
    }
}

/// Sets what a new cluster begins with.
pub(super) fn take_bootstrap(settings: &mut Settings<'_>, variables: &Variables) {
    let given = |name: &str| variables.get(name).map(|it| clean(it)).filter(|it| !it.is_empty());
    for name in CLUSTER_IDS {
        if let Some(id) = given(name) {
            settings.set("cluster.id", id, name);
        }
    }
    let name = "KAFKA_CREATE_TOPICS";
    if let Some(topics) = given(name) {
        // People write the separator `$'\n'` for a list of lines.
        let separator = given("KAFKA_CREATE_TOPICS_SEPARATOR").filter(|it| !it.starts_with('$'));
        let is_blank = variables.get("KAFKA_CREATE_TOPICS_SEPARATOR").is_some_and(|it| it == " ");
        let otherwise = if is_blank { " " } else { "\n" };
        let topics = topics.replace(separator.as_deref().unwrap_or(otherwise), ",");
        settings.set("ottla.bootstrap.topics", topics, name);
    }
}

fn why_without_effect(rest: &str) -> Option<&'static str> {
    let mut reasons = WITHOUT_EFFECT.iter();
    reasons.find(|(_, starts)| starts.iter().any(|it| rest.starts_with(it))).map(|(why, _)| *why)
}

fn has_more_than_jaas(options: &str) -> bool {
    clean(options).split_whitespace().any(|option| JaasFile::path_in(option).is_none())
}

/// True for what Kubernetes and Docker set for a service whose name begins with `kafka`.
fn is_service_link(rest: &str, value: &str) -> bool {
    let marks = ["SERVICE_HOST", "SERVICE_PORT", "_TCP"];
    value.starts_with("tcp://") || marks.iter().any(|mark| rest.contains(mark))
}

/// Returns the words of a name in small letters, with a dot between them.
fn dotted(name: &str) -> String {
    let words = name.split(['_', '-', '.']).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(".").to_lowercase()
}

/// Returns the key of a name without its prefix, if there is one.
fn key_of(settings: &Settings<'_>, rest: &str) -> Option<String> {
    let name = dotted(rest);
    let is_key =
        |key: &String| find(key).is_some() || why_refused(key).is_some() || is_about_providers(key);
    let Some(rest) = name.strip_prefix("listener.name.") else {
        return Some(with_mechanism(&name)).filter(is_key);
    };
    let lists = ["listeners", "advertised.listeners", "listener.security.protocol.map"];
    let items = lists.into_iter().flat_map(|key| settings.list(key));
    let mut listeners: Vec<String> =
        items.filter_map(|it| Some(it.split_once(':')?.0.trim().to_lowercase())).collect();
    // `sasl_ssl` before `sasl`.
    listeners.sort_by_key(|listener| std::cmp::Reverse(listener.len()));
    let keys = listeners.iter().filter_map(|listener| {
        let rest = rest.strip_prefix(&dotted(listener))?.strip_prefix('.')?;
        Some(format!("listener.name.{listener}.{}", with_mechanism(rest)))
    });
    keys.into_iter().find(is_key)
}

/// Gives a mechanism at the beginning of a key its hyphens back.
fn with_mechanism(key: &str) -> String {
    let mut mechanisms = Mechanism::ALL.iter().map(|mechanism| mechanism.name().to_lowercase());
    let found = mechanisms.find_map(|it| Some(format!("{it}{}", key.strip_prefix(&dotted(&it))?)));
    found.unwrap_or_else(|| key.to_owned())
}

/// Removes the blanks and quotes that YAML and shells leave around a value.
pub(super) fn clean(value: &str) -> String {
    let value = value.trim();
    let inside = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).unwrap_or(value).trim().to_owned()
}

fn take_value(settings: &mut Settings<'_>, name: &str, key: &str, value: &str) {
    let kind = match find(key) {
        Some(Known::Broker(known)) => Some(known.kind),
        Some(Known::TopicDefault(known)) => Some(known.kind),
        Some(Known::Ignored(_)) | None => None,
    };
    // Kafka would take a password's quotes for a part of it.
    let is_password = kind == Some(Kind::Secret) && !key.ends_with("sasl.jaas.config");
    let value = if is_password { value.to_owned() } else { clean(value) };
    let value = match as_in_a_file(&value) {
        Ok(value) => value,
        // The escape may be a part of a password.
        Err(_) => return settings.fault(format!("{name}: where a backslash is meant, write two")),
    };
    // `${VARIABLE}` in a compose file gives an empty value where nothing is meant.
    if value.is_empty() && kind.is_some_and(|kind| kind.judge(key, "").is_err()) {
        return;
    }
    settings.set(key, in_known_case(key, kind, value), name);
}

/// Reads backslashes as Kafka does: its images write the values into a properties file.
fn as_in_a_file(value: &str) -> Result<String, properties::BadEscape> {
    let mut text = "key=".to_owned();
    for line in value.lines() {
        let line = line.trim_end();
        text.push_str(line);
        text.push_str(if line.ends_with('\\') { "\n" } else { "\\n" });
    }
    let value = properties::read(&text).next().map_or(Ok(String::new()), |it| it.value)?;
    Ok(value.trim().to_owned())
}

/// Gives the words of a value the letter case that its key wants.
fn in_known_case(key: &str, kind: Option<Kind>, value: String) -> String {
    if key.contains("sasl.mechanism.") || key.ends_with("sasl.enabled.mechanisms") {
        return value.to_uppercase();
    }
    let (Some(Kind::Text(words) | Kind::List(words)), false) = (kind, value.is_empty()) else {
        return value;
    };
    let known = |item: &str| words.iter().find(|it| it.eq_ignore_ascii_case(item.trim())).copied();
    let items: Option<Vec<&str>> = value.split(',').map(known).collect();
    items.map_or(value, |items| items.join(","))
}
