//! Fills in what a node needs and files for Kafka's images often lack: its id, roles, listeners and voters.

use super::settings::Settings;
use super::volumes::stored_node_id;
use crate::listeners::{first_that_fits, kafkas_name, protocol_in};
use crate::security::keys::STANDARD_AUTHORIZER;
use ottla_security::SecurityProtocol;

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const PROTOCOLS: &str = "listener.security.protocol.map";
const CONTROLLER_NAMES: &str = "controller.listener.names";
const VOTERS: &str = "controller.quorum.voters";
const ROLES: &str = "process.roles";
const AUTHORIZER: &str = "authorizer.class.name";
const ZOOKEEPER: &str = "zookeeper.connect";

/// The authorizers that kept their rules in ZooKeeper.
const ZOOKEEPER_AUTHORIZERS: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/// The first port that is tried for a controller's listener. Files use those near 9092 for their own listeners.
const CONTROLLER_PORT: u16 = 29_093;

/// The ports of `ottla.http.listeners` by default.
const HTTP_PORTS: [u16; 2] = [8080, 8081];

/// Returns the name and the port of each listener in a list. What has another form is left to the checks.
fn endpoints(settings: &Settings<'_>, key: &str) -> Vec<(String, u16)> {
    let items = settings.list(key).into_iter().filter_map(|item| {
        let (name, address) = item.split_once("://")?;
        Some((name.to_uppercase(), address.rsplit_once(':')?.1.parse().ok()?))
    });
    items.collect()
}

/// Returns the names of the listeners that this node binds.
pub(super) fn listener_names(settings: &Settings<'_>) -> Vec<String> {
    endpoints(settings, LISTENERS).into_iter().map(|(name, _)| name).collect()
}

/// Returns the protocol of a listener, if the map or its name says it.
pub(super) fn protocol(settings: &Settings<'_>, listener: &str) -> Option<SecurityProtocol> {
    protocol_in(&settings.get(PROTOCOLS).unwrap_or_default(), listener).ok()
}

/// Never empty.
fn controller_listeners(settings: &Settings<'_>) -> Vec<String> {
    let names: Vec<_> =
        settings.list(CONTROLLER_NAMES).iter().map(|it| it.to_uppercase()).collect();
    if names.is_empty() { vec!["CONTROLLER".to_owned()] } else { names }
}

pub(super) fn controller_listener(settings: &Settings<'_>) -> String {
    controller_listeners(settings).swap_remove(0)
}

/// Returns the listener by which brokers reach each other, as `listeners` will find it.
pub(super) fn inter_broker_listener(settings: &Settings<'_>) -> Option<String> {
    if let Some(name) = settings.get("inter.broker.listener.name") {
        return Some(name.to_uppercase());
    }
    let wanted = settings.get("security.inter.broker.protocol");
    let wanted = wanted.and_then(|it| SecurityProtocol::from_name(&it));
    let controllers = controller_listeners(settings);
    let mut names = listener_names(settings);
    names.retain(|name| !controllers.contains(name));
    let listed = names.iter().map(|name| (name.as_str(), protocol(settings, name)));
    let first = first_that_fits(listed, wanted)?;
    let key = "sasl.mechanism.inter.broker.protocol";
    let own = settings.get(&format!("listener.name.{}.{key}", first.to_lowercase()));
    // Without a mechanism nodes cannot authenticate there, so it is Kafka's choice.
    let is_unusable = protocol(settings, first).is_some_and(|it| it.has_sasl())
        && own.or_else(|| settings.get(key)).is_none();
    let kafkas = names.iter().find(|name| is_unusable && *name == kafkas_name(wanted));
    Some(kafkas.map_or(first, String::as_str).to_owned())
}

/// Fills in the listeners for clients.
pub(super) fn fill_in_listeners(settings: &mut Settings<'_>, is_bitnami: bool) {
    // The keys of the time before listeners.
    let [host, port, advertised_host, advertised_port] =
        ["host.name", "port", "advertised.host.name", "advertised.port"]
            .map(|it| settings.remove(it));
    let has_old_keys = port.is_some() || advertised_host.is_some() || advertised_port.is_some();
    let is_only_controller = settings.list(ROLES) == ["controller"];
    if settings.get(LISTENERS).is_none() && !is_only_controller {
        let advertised = endpoints(settings, ADVERTISED);
        let port = port.unwrap_or_else(|| "9092".to_owned());
        if advertised.is_empty() && (has_old_keys || !is_bitnami) {
            let name = advertised_host.or(host.clone()).unwrap_or_else(|| "localhost".to_owned());
            let port = advertised_port.as_ref().unwrap_or(&port);
            settings.fill_in(ADVERTISED, format!("PLAINTEXT://{name}:{port}"));
        }
        // Bitnami's image binds only this one. With others the file is for another image, and has a stray line of Bitnami's.
        let is_default = is_bitnami && advertised.iter().all(|it| it.0 == "PLAINTEXT");
        let bound: Vec<String> = match advertised.is_empty() || is_default {
            true => vec![format!("PLAINTEXT://{}:{port}", host.unwrap_or_default())],
            false => advertised.iter().map(|(name, port)| format!("{name}://:{port}")).collect(),
        };
        settings.fill_in(LISTENERS, bound.join(","));
    }
    // As in confluent-local.
    if listener_names(settings).iter().any(|name| name == "PLAINTEXT_HOST") {
        settings.fill_in(PROTOCOLS, "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT");
    }
    let takes_http_port =
        endpoints(settings, LISTENERS).iter().any(|it| HTTP_PORTS.contains(&it.1));
    if takes_http_port {
        settings.fill_in("ottla.http.listeners", "");
    }
}

/// Fills in the node's id and roles, and how it finds the quorum. Without voters it is a cluster of one.
pub(super) fn fill_in_quorum(settings: &mut Settings<'_>) {
    if settings.get(AUTHORIZER).is_some_and(|it| ZOOKEEPER_AUTHORIZERS.contains(&it.as_str())) {
        let source = settings.source(AUTHORIZER);
        settings.set(AUTHORIZER, STANDARD_AUTHORIZER, &source);
    }
    let given_id = settings.get("node.id").or(settings.get("broker.id"));
    let given_id = given_id.filter(|id| !id.starts_with('-'));
    let known_id = given_id.clone().or_else(|| stored_node_id(settings));
    if known_id.is_none() && settings.list(VOTERS).len() > 1 {
        let source = settings.source(VOTERS);
        settings.fault(format!(
            "{source} lists several nodes, and nothing says which one this is; set KAFKA_NODE_ID"
        ));
    }
    let id = known_id.unwrap_or_else(|| "1".to_owned());
    if given_id.is_none() {
        settings.remove("node.id");
        settings.fill_in("node.id", id.clone());
    }
    let (voters, servers) =
        (settings.list(VOTERS), settings.list("controller.quorum.bootstrap.servers"));
    let is_alone = voters.is_empty() && servers.is_empty();
    if is_alone && settings.get(ROLES).is_none() && settings.get(ZOOKEEPER).is_some() {
        refuse_shared_zookeeper(settings, given_id.as_deref());
    }
    let own_voter = voters.iter().find_map(|voter| voter.strip_prefix(&format!("{id}@")));
    let is_controller = voters.is_empty() || own_voter.is_some();
    settings.fill_in(ROLES, if is_controller { "broker,controller" } else { "broker" });
    let controller = controller_listener(settings);
    settings.fill_in(CONTROLLER_NAMES, controller.clone());
    if protocol(settings, &controller).is_none() {
        secure_controller_listener(settings, &controller, is_alone);
    }
    if settings.list(ROLES).iter().any(|role| role == "controller") {
        let listed_port = own_voter.and_then(|address| address.rsplit_once(':')?.1.parse().ok());
        let port = bind_controller_listener(settings, &controller, listed_port, is_alone);
        if is_alone {
            settings.fill_in(VOTERS, format!("{id}@localhost:{port}"));
        }
    }
    if is_alone || voters.len() == 1 {
        // The pause lets the members of a large group join together, and costs each test three seconds.
        settings.fill_in("group.initial.rebalance.delay.ms", "0");
    }
}

/// Adds the controller's listener if there is none. Returns its port.
fn bind_controller_listener(
    settings: &mut Settings<'_>,
    name: &str,
    listed_port: Option<u16>,
    is_alone: bool,
) -> u16 {
    let bound = endpoints(settings, LISTENERS);
    if let Some((_, port)) = bound.iter().find(|(listener, _)| listener == name) {
        return *port;
    }
    let taken = [bound, endpoints(settings, ADVERTISED)].concat();
    let free = (CONTROLLER_PORT..u16::MAX).find(|port| taken.iter().all(|it| it.1 != *port));
    let port = listed_port.or(free).unwrap_or(CONTROLLER_PORT);
    // A port that nobody has asked for is not opened to others.
    let host = if is_alone { "localhost" } else { "" };
    settings.append(LISTENERS, format!("{name}://{host}:{port}"));
    port
}

/// Gives the controller's listener a protocol. Nodes sign in there as they do at each other's brokers: with ACLs they must
/// be somebody, and a port that others reach must be no way around the brokers' passwords.
fn secure_controller_listener(settings: &mut Settings<'_>, controller: &str, is_alone: bool) {
    let is_guarded = !is_alone || settings.get(AUTHORIZER).is_some();
    let model = inter_broker_listener(settings).filter(|_| is_guarded);
    let secured_by = model.as_ref().and_then(|it| protocol(settings, it));
    let secured_by = secured_by.unwrap_or(SecurityProtocol::Plaintext);
    settings.append(PROTOCOLS, format!("{controller}:{}", secured_by.name()));
    let Some(model) = model else { return };
    let prefix = |listener: &str| format!("listener.name.{}.", listener.to_lowercase());
    for (key, value) in settings.with_prefix(&prefix(&model)) {
        settings.fill_in(&format!("{}{key}", prefix(controller)), value);
    }
    if let Some(mechanism) = settings.get("sasl.mechanism.inter.broker.protocol") {
        settings.fill_in("sasl.mechanism.controller.protocol", mechanism);
    }
}

/// Refuses a broker that expects to meet others through ZooKeeper. Each would become a cluster of its own.
fn refuse_shared_zookeeper(settings: &mut Settings<'_>, id: Option<&str>) {
    let number = |text: &str| text.parse::<i64>().ok();
    // People number their brokers from 0, 1, 101 or 1001.
    let is_later = id.and_then(number).is_some_and(|id| id % 100 > 1);
    let counts =
        ["offsets.topic.replication.factor", "default.replication.factor", "min.insync.replicas"];
    let needs_others =
        |key: &&str| settings.get(key).and_then(|it| number(&it)).is_some_and(|it| it > 1);
    let Some(key) = counts.into_iter().find(needs_others).or(is_later.then_some("broker.id"))
    else {
        return;
    };
    let (source, value) = (settings.source(key), settings.get(key).unwrap_or_default());
    let is_bitnami = settings.source(ZOOKEEPER).starts_with("KAFKA_CFG_");
    let prefix = if is_bitnami { "KAFKA_CFG_" } else { "KAFKA_" };
    settings.fault(format!(
        "{source}={value} says that this broker is one of several, and they would not find each other: there is no ZooKeeper"
    ));
    settings.fault(format!(
        "add this to every broker, with their ids and the names of their services: \
         {prefix}CONTROLLER_QUORUM_VOTERS=1@kafka1:{CONTROLLER_PORT},2@kafka2:{CONTROLLER_PORT},3@kafka3:{CONTROLLER_PORT}"
    ));
    settings.fault(format!(
        "if it is alone, add this instead: {prefix}PROCESS_ROLES=broker,controller"
    ));
}
