//! What Bitnami's image makes of its own variables: login modules, SCRAM users and key stores.

use std::path::{Path, PathBuf};

use super::container::Container;
use super::node::{controller_listener, inter_broker_listener, listener_names, protocol};
use super::settings::Settings;
use super::variables::{BITNAMI_PREFIX, Variables, clean};
use ottla_security::SecurityProtocol;
use ottla_security::jaas::JaasFile;

/// The file that switches the variables off.
pub(super) const OWN_FILE: &str = "/bitnami/kafka/config/server.properties";

/// The image copies the first folder over the second; people mount their files in either.
const FOLDERS: [&str; 2] = ["/bitnami/kafka/config", "/opt/bitnami/kafka/config"];

const JAAS_FILE: &str = "/opt/bitnami/kafka/config/kafka_jaas.conf";

const SIGNS: [&str; 4] = [
    "ALLOW_PLAINTEXT_LISTENER",
    "KAFKA_CLIENT_USERS",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_KRAFT_CLUSTER_ID",
];

/// Names of Bitnami's older images, and today's. Without them the default user would take the place of the one that is meant.
const RENAMED: [(&str, &str); 4] = [
    ("KAFKA_CLIENT_USER", "KAFKA_CLIENT_USERS"),
    ("KAFKA_CLIENT_PASSWORD", "KAFKA_CLIENT_PASSWORDS"),
    ("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS"),
    ("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS"),
];

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const DEFAULT_PASSWORD: &str = "bitnami";

/// A name and a password.
type User = (String, String);

/// True if the container was written for Bitnami's image.
pub(super) fn is_expected(container: &Container<'_>, variables: &Variables) -> bool {
    let has =
        |name: &&str| variables.contains_key(*name) || container.variables.contains_key(*name);
    variables.keys().any(|name| name.starts_with(BITNAMI_PREFIX)) || SIGNS.iter().any(has)
}

/// Gives the variables of older images today's names.
pub(super) fn rename_old(variables: &mut Variables) {
    for (old, new) in RENAMED {
        if let Some(value) = variables.remove(old) {
            variables.entry(new.to_owned()).or_insert(value);
        }
    }
}

/// Secures the listeners as the image does. Keys that were set stay.
pub(super) fn fill_in(
    settings: &mut Settings<'_>,
    variables: &Variables,
    java_options: Option<&str>,
) {
    let controller = controller_listener(settings);
    let mut listeners = listener_names(settings);
    // A broker signs in at a listener that only the controllers have.
    if !listeners.contains(&controller) {
        listeners.push(controller);
    }
    let secured = |has: fn(SecurityProtocol) -> bool| -> Vec<String> {
        let found = listeners.iter().filter(|name| protocol(settings, name).is_some_and(has));
        found.cloned().collect()
    };
    let (with_tls, with_sasl) = (secured(|it| it.has_tls()), secured(|it| it.has_sasl()));
    let has_key_store = ["jks", "pem"]
        .iter()
        .any(|it| mounted(settings, &format!("certs/kafka.keystore.{it}")).is_some());
    if !with_tls.is_empty() && has_key_store {
        fill_in_stores(settings, variables);
    }
    let has_jaas_file = java_options.and_then(JaasFile::path_in).is_some();
    let keys = settings.with_prefix("");
    let has_own_users =
        has_jaas_file || keys.iter().any(|(key, _)| key.ends_with("sasl.jaas.config"));
    // Files for other images often have a line of Bitnami's. They must not get its default user, whose password everybody knows.
    if !with_sasl.is_empty() && (!has_own_users || has_client_passwords(variables)) {
        fill_in_users(settings, variables, &with_sasl, has_jaas_file);
    }
}

/// Returns the options for Java: those of the variable, or one that names the mounted JAAS file.
pub(super) fn java_options(settings: &Settings<'_>, variables: &Variables) -> Option<String> {
    let given = variables.get(JaasFile::VARIABLE).filter(|it| JaasFile::path_in(it).is_some());
    let file = mounted(settings, "kafka_jaas.conf");
    // The image makes its file itself: of the mounted one, or of the users in the variables.
    let is_made = file.is_some() || has_client_passwords(variables);
    let is_missing = is_made && !settings.container.has_file(JAAS_FILE);
    let given = given.filter(|it| !is_missing || JaasFile::path_in(it) != Some(JAAS_FILE));
    let found = file.map(|file| format!("-Djava.security.auth.login.config={}", file.display()));
    given.cloned().or(found)
}

fn has_client_passwords(variables: &Variables) -> bool {
    word(variables, "KAFKA_CLIENT_PASSWORDS").is_some()
}

fn mounted(settings: &Settings<'_>, name: &str) -> Option<PathBuf> {
    let mut paths = FOLDERS.iter().map(|folder| Path::new(folder).join(name));
    paths.find(|path| settings.container.has_file(path))
}

fn word(variables: &Variables, name: &str) -> Option<String> {
    variables.get(name).map(|it| clean(it)).filter(|it| !it.is_empty())
}

/// Asks clients for certificates as the variables say, wherever the stores lie: to ignore them would let everybody in.
pub(super) fn take_client_auth(settings: &mut Settings<'_>, variables: &Variables) {
    let client_auth = |name: &str| word(variables, name).map(|it| it.to_lowercase());
    if let Some(for_all) = client_auth("KAFKA_TLS_CLIENT_AUTH") {
        settings.fill_in("ssl.client.auth", for_all);
    }
    let mut listeners = listener_names(settings);
    listeners.push(controller_listener(settings));
    listeners.retain(|name| protocol(settings, name).is_some_and(SecurityProtocol::has_tls));
    for listener in listeners {
        if let Some(own) = client_auth(&format!("KAFKA_TLS_{listener}_CLIENT_AUTH")) {
            settings.fill_in(
                &format!("listener.name.{}.ssl.client.auth", listener.to_lowercase()),
                own,
            );
        }
    }
}

fn fill_in_stores(settings: &mut Settings<'_>, variables: &Variables) {
    settings.fill_in("ssl.client.auth", "required");
    let kind = word(variables, "KAFKA_TLS_TYPE").map_or("JKS".to_owned(), |it| it.to_uppercase());
    let is_pem = kind == "PEM";
    let ending = if is_pem { "pem" } else { "jks" };
    let store = |name: &str| mounted(settings, &format!("certs/kafka.{name}"));
    let (key_store, key) = (store(&format!("keystore.{ending}")), store("keystore.key"));
    let trust_store = word(variables, "KAFKA_TLS_TRUSTSTORE_FILE").map(PathBuf::from);
    let trust_store = trust_store.or_else(|| store(&format!("truststore.{ending}")));
    settings.fill_in("ssl.keystore.type", kind.clone());
    settings.fill_in("ssl.truststore.type", kind);
    if let Some(path) = trust_store {
        settings.fill_in("ssl.truststore.location", path.display().to_string());
    }
    match (key_store, key.filter(|_| is_pem)) {
        (Some(chain), Some(key)) => {
            for (name, path) in
                [("ssl.keystore.certificate.chain", chain), ("ssl.keystore.key", key)]
            {
                let text = settings.read_named("KAFKA_TLS_TYPE", &path);
                settings.fill_in(name, text.unwrap_or_default());
            }
        }
        (Some(path), None) => settings.fill_in("ssl.keystore.location", path.display().to_string()),
        (None, _) => {}
    }
    if let Some(password) = variables.get("KAFKA_CERTIFICATE_PASSWORD").filter(|it| !it.is_empty())
    {
        settings.fill_in("ssl.key.password", password);
        if !is_pem {
            settings.fill_in("ssl.keystore.password", password);
            settings.fill_in("ssl.truststore.password", password);
        }
    }
}

fn fill_in_users(
    settings: &mut Settings<'_>,
    variables: &Variables,
    listeners: &[String],
    has_jaas_file: bool,
) {
    settings.fill_in(MECHANISMS, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
    let mechanisms = settings.list(MECHANISMS);
    let clients = clients(settings, variables);
    let scram = mechanisms.iter().filter(|it| it.starts_with("SCRAM-"));
    let users = scram.flat_map(|mechanism| {
        clients.iter().map(move |(name, password)| {
            format!("{mechanism}=[name={},password={}]", quoted(name), quoted(password))
        })
    });
    let users = users.collect::<Vec<_>>().join(",");
    if !users.is_empty() {
        settings.fill_in("ottla.bootstrap.scram.users", users);
    }
    let (controller, inter_broker) =
        (controller_listener(settings), inter_broker_listener(settings));
    for listener in listeners {
        let prefix = format!("listener.name.{}.", listener.to_lowercase());
        let (mut node, mut users, mut mechanisms) = (None, clients.clone(), mechanisms.clone());
        if *listener == controller {
            node = Some(node_user(settings, variables, "KAFKA_CONTROLLER", "controller_user"));
            (users, mechanisms) = (Vec::new(), settings.list("sasl.mechanism.controller.protocol"));
            settings.fill_in(&format!("{prefix}{MECHANISMS}"), mechanisms.join(","));
        } else if inter_broker.as_ref() == Some(listener) {
            node = Some(node_user(settings, variables, "KAFKA_INTER_BROKER", "user"));
        }
        for mechanism in mechanisms.iter().filter(|_| !has_jaas_file) {
            if let Some(module) = login_module(mechanism, node.as_ref(), &users) {
                settings.fill_in(
                    &format!("{prefix}{}.sasl.jaas.config", mechanism.to_lowercase()),
                    module,
                );
            }
        }
    }
}

fn clients(settings: &mut Settings<'_>, variables: &Variables) -> Vec<User> {
    let items = |list: String| -> Vec<String> {
        let items = list.split([',', ';', ' ', '\n', '\r']).filter(|it| !it.is_empty());
        items.map(str::to_owned).collect()
    };
    let names = items(word(variables, "KAFKA_CLIENT_USERS").unwrap_or_else(|| "user".to_owned()));
    let passwords = items(password(settings, variables, "KAFKA_CLIENT_PASSWORDS"));
    if names.len() != passwords.len() {
        settings.fault(format!(
            "KAFKA_CLIENT_USERS has {} and KAFKA_CLIENT_PASSWORDS {}; give each user one password",
            names.len(),
            passwords.len()
        ));
    }
    names.into_iter().zip(passwords).collect()
}

fn node_user(
    settings: &mut Settings<'_>,
    variables: &Variables,
    prefix: &str,
    default: &str,
) -> User {
    let name = word(variables, &format!("{prefix}_USER")).unwrap_or_else(|| default.to_owned());
    (name, password(settings, variables, &format!("{prefix}_PASSWORD")))
}

fn password(settings: &mut Settings<'_>, variables: &Variables, name: &str) -> String {
    let given = variables.get(name).map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
    given.unwrap_or_else(|| {
        let file = format!("{name}_FILE");
        if settings.container.variables.get(&file).is_some_and(|it| !it.is_empty()) {
            settings.fault(format!("{file}: the file holds no password; write one into it"));
        }
        settings.remark(format!(
            "{name} is not set, so the password is Bitnami's default, which everybody knows"
        ));
        DEFAULT_PASSWORD.to_owned()
    })
}

/// Returns the login module of a mechanism. `node` is the user as whom nodes sign in at the listener.
fn login_module(mechanism: &str, node: Option<&User>, clients: &[User]) -> Option<String> {
    let mut options = Vec::new();
    if let Some((name, password)) = node {
        options.push(format!("username={} password={}", quoted(name), quoted(password)));
    }
    let class = match mechanism {
        "PLAIN" => {
            // The last option of a name counts, as in the image.
            let users = clients.iter().chain(node);
            let option = |(name, password): &User| {
                format!("{}={}", quoted(&format!("user_{name}")), quoted(password))
            };
            options.extend(users.map(option));
            "plain.PlainLoginModule"
        }
        "SCRAM-SHA-256" | "SCRAM-SHA-512" => "scram.ScramLoginModule",
        _ => return None,
    };
    Some(format!("org.apache.kafka.common.security.{class} required {};", options.join(" ")))
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
