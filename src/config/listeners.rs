//! The listener keys: the addresses that this node binds and advertises, and who uses which
//! listener.

use crate::review::Review;
use crate::roles::{ROLES, Roles};
use crate::values::Values;
use ottla_net::HostPort;
use ottla_security::SecurityProtocol;

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const CONTROLLER_LISTENERS: &str = "controller.listener.names";
const INTER_BROKER: &str = "inter.broker.listener.name";
const INTER_BROKER_PROTOCOL: &str = "security.inter.broker.protocol";
const PROTOCOLS: &str = "listener.security.protocol.map";

/// One listener of this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerConfig {
    /// Its name, e.g. `PLAINTEXT` or `CONTROLLER`.
    pub name: String,
    /// The address that it binds; an empty host means every interface.
    pub bind: HostPort,
    /// The address that others are told.
    pub advertised: HostPort,
    /// True if it is one of `controller.listener.names`.
    pub is_controller: bool,
    /// How its connections are secured.
    pub protocol: SecurityProtocol,
}

/// The values of the listener keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listeners {
    /// Every listener of this node; those of controllers come last.
    pub all: Vec<ListenerConfig>,
    /// The listener by which brokers reach each other.
    pub inter_broker: String,
    /// The listener by which the quorum's nodes reach each other.
    pub controller: String,
}

impl Listeners {
    /// True if the node has no broker's listener. It then needs no credentials for those of others.
    pub fn is_controller_only(&self) -> bool {
        self.all.iter().all(|listener| listener.is_controller)
    }
}

/// An item of `listeners`.
type Endpoint = (String, HostPort);

/// Reads and checks the listener keys.
pub(super) fn read(review: &mut Review<'_>, roles: Roles) -> Listeners {
    let names = review.values.list(CONTROLLER_LISTENERS).into_iter();
    let mut controllers: Vec<String> = names.map(str::to_uppercase).collect();
    if controllers.is_empty() {
        review.wrong(
            &[CONTROLLER_LISTENERS],
            "controller.listener.names is not set; name the listener of the controllers: \
             controller.listener.names=CONTROLLER",
        );
        controllers.push("CONTROLLER".to_owned());
    }
    let bound = review.items(LISTENERS, endpoint);
    let advertised = review.items(ADVERTISED, endpoint);
    check_bound(review, &bound);
    for name in bound.iter().map(|(name, _)| name).filter(|name| **name != controllers[0]) {
        check_protocol(review, name);
    }
    check_protocol(review, &controllers[0]);
    for (name, _) in advertised.iter().filter(|(name, _)| find(&bound, name).is_none()) {
        let message = format!("advertised.listeners names {name}, which listeners has not");
        review.wrong(&[ADVERTISED, LISTENERS], message);
    }
    let mut all: Vec<ListenerConfig> = Vec::new();
    for (name, bind) in bound {
        let is_controller = controllers.contains(&name);
        let advertised = advertise(review, &name, &bind, &advertised, is_controller);
        let protocol = protocol(review.values, &name).unwrap_or(SecurityProtocol::Plaintext);
        all.push(ListenerConfig { name, bind, advertised, is_controller, protocol });
    }
    all.sort_by_key(|listener| listener.is_controller);
    let inter_broker = inter_broker(review, &all, &controllers, roles);
    let controller = controllers.swap_remove(0);
    check_roles(review, &all, &controller, roles);
    Listeners { all, inter_broker, controller }
}

fn endpoint(item: &str) -> Result<Endpoint, String> {
    let (name, address) = item
        .split_once("://")
        .ok_or_else(|| format!("'{item}' is not of the form NAME://host:port"))?;
    let address = address.parse::<HostPort>().map_err(|error| format!("'{item}': {error}"))?;
    Ok((name.to_uppercase(), address))
}

fn find<'a>(endpoints: &'a [Endpoint], name: &str) -> Option<&'a HostPort> {
    endpoints.iter().find(|(other, _)| other == name).map(|(_, address)| address)
}

fn check_bound(review: &mut Review<'_>, bound: &[Endpoint]) {
    for (index, (name, address)) in bound.iter().enumerate() {
        let before = &bound[..index];
        if find(before, name).is_some() {
            review.wrong(&[LISTENERS], format!("listeners names {name} twice"));
        }
        let port = address.port;
        if port != 0 && before.iter().any(|(_, other)| other.port == port) {
            review.wrong(&[LISTENERS], format!("listeners uses port {port} twice"));
        }
    }
}

/// Returns the address that others are told of a listener.
fn advertise(
    review: &mut Review<'_>,
    name: &str,
    bind: &HostPort,
    advertised: &[Endpoint],
    is_controller: bool,
) -> HostPort {
    let own = find(advertised, name);
    let address = own.unwrap_or(bind);
    let is_wildcard = ["0.0.0.0", "::"].contains(&address.host.as_str());
    // As in Kafka, only listeners that are meant for clients need an address that can be reached.
    let is_for_clients = own.is_some() || (advertised.is_empty() && !is_controller);
    if is_wildcard && is_for_clients {
        review.wrong(
            &[ADVERTISED, LISTENERS],
            format!(
                "advertised.listeners: {name}://{address} cannot be reached by anybody; \
                 set it to a name or address of this host"
            ),
        );
    }
    match address.host.is_empty() || is_wildcard {
        true => HostPort::new(host_name(), address.port),
        false => address.clone(),
    }
}

/// Returns the listener by which brokers reach each other.
fn inter_broker(
    review: &mut Review<'_>,
    all: &[ListenerConfig],
    controllers: &[String],
    roles: Roles,
) -> String {
    let mut brokers = all.iter().filter(|listener| !listener.is_controller);
    let wanted_protocol =
        review.values.explicit(INTER_BROKER_PROTOCOL).and_then(SecurityProtocol::from_name);
    let name = match review.values.explicit(INTER_BROKER) {
        Some(name) => name.to_uppercase(),
        None => {
            let listed = brokers.clone().map(|it| (it.name.as_str(), Some(it.protocol)));
            first_that_fits(listed, wanted_protocol)
                .unwrap_or(kafkas_name(wanted_protocol))
                .to_owned()
        }
    };
    if controllers.contains(&name) {
        review.wrong(
            &[INTER_BROKER, CONTROLLER_LISTENERS],
            format!(
                "inter.broker.listener.name={name} is a controller's listener; \
                 brokers need one of their own"
            ),
        );
    } else if roles.is_broker
        && review.knows(&[ROLES])
        && !brokers.any(|listener| listener.name == name)
    {
        review.wrong(
            &[INTER_BROKER, LISTENERS],
            format!("inter.broker.listener.name={name} is not in listeners; a broker needs it"),
        );
    }
    name
}

/// Chooses among the brokers' listeners without `inter.broker.listener.name`. `wanted` is `security.inter.broker.protocol`.
pub(super) fn first_that_fits<'a>(
    mut listeners: impl Iterator<Item = (&'a str, Option<SecurityProtocol>)>,
    wanted: Option<SecurityProtocol>,
) -> Option<&'a str> {
    listeners.find(|(_, protocol)| wanted.is_none() || *protocol == wanted).map(|(name, _)| name)
}

/// Kafka's choice in the place of [`first_that_fits`]: the listener with the protocol's name.
pub(super) fn kafkas_name(wanted: Option<SecurityProtocol>) -> &'static str {
    wanted.unwrap_or(SecurityProtocol::Plaintext).name()
}

/// Returns the listener by which Kafka's brokers would reach each other, if that is not the first that fits.
pub(super) fn kafkas_inter_broker(values: &Values, listeners: &Listeners) -> Option<String> {
    let protocol = values.explicit(INTER_BROKER_PROTOCOL).and_then(SecurityProtocol::from_name);
    let name = kafkas_name(protocol);
    let is_there = listeners.all.iter().any(|it| !it.is_controller && it.name == name);
    let is_other = values.explicit(INTER_BROKER).is_none() && listeners.inter_broker != name;
    (is_there && is_other).then(|| name.to_owned())
}

/// Checks that the listeners are those that the node's roles need.
fn check_roles(review: &mut Review<'_>, all: &[ListenerConfig], controller: &str, roles: Roles) {
    if !review.knows(&[ROLES, CONTROLLER_LISTENERS]) {
        return;
    }
    if roles.is_controller && !all.iter().any(|listener| listener.name == controller) {
        let listed = review.values.get(LISTENERS).unwrap_or_default();
        let port = (9093..).find(|port| all.iter().all(|listener| listener.bind.port != *port));
        review.wrong(
            &[LISTENERS],
            format!(
                "listeners has no {controller}, the first of controller.listener.names; \
                 a controller needs it: listeners={listed},{controller}://:{}",
                port.unwrap_or_default()
            ),
        );
    }
    for ListenerConfig { name, is_controller, .. } in all {
        if *is_controller && !roles.is_controller {
            let message = format!(
                "listeners has {name}, a controller's, but process.roles has no controller"
            );
            review.wrong(&[LISTENERS], message);
        }
        if !is_controller && !roles.is_broker {
            let message = format!(
                "listeners has {name}, which is no controller's, but process.roles has no broker"
            );
            review.wrong(&[LISTENERS], message);
        }
    }
}

/// Returns how the connections of a listener are secured. As in Kafka, a listener may have the name of
/// its protocol.
pub(super) fn protocol(values: &Values, listener: &str) -> Result<SecurityProtocol, String> {
    protocol_in(values.get(PROTOCOLS).unwrap_or_default(), listener)
}

/// The same, by a value of `listener.security.protocol.map`.
pub(super) fn protocol_in(map: &str, listener: &str) -> Result<SecurityProtocol, String> {
    let mapped = map.split(',').find_map(|item| {
        let (name, protocol) = item.split_once(':')?;
        name.trim().eq_ignore_ascii_case(listener).then(|| protocol.trim())
    });
    SecurityProtocol::from_name(mapped.unwrap_or(listener)).ok_or_else(|| match mapped {
        Some(other) => format!(
            "{PROTOCOLS}: {listener} has '{other}', which is none of PLAINTEXT, SSL, SASL_PLAINTEXT, \
             SASL_SSL"
        ),
        None => format!(
            "{PROTOCOLS} says nothing about {listener}; add {listener}: and PLAINTEXT, SSL, \
             SASL_PLAINTEXT or SASL_SSL"
        ),
    })
}

fn check_protocol(review: &mut Review<'_>, listener: &str) {
    if let Err(wrong) = protocol(review.values, listener) {
        review.wrong(&[PROTOCOLS, LISTENERS, CONTROLLER_LISTENERS], wrong);
    }
}

/// Returns why a running node cannot change its listeners so: those by which brokers and
/// controllers reach each other must stay.
pub(super) fn judge_change(before: &Listeners, after: &Listeners) -> Result<(), String> {
    let fixed = |listeners: &Listeners| -> Vec<ListenerConfig> {
        let is_fixed = |it: &&ListenerConfig| it.is_controller || it.name == before.inter_broker;
        listeners.all.iter().filter(is_fixed).cloned().collect()
    };
    if fixed(before) == fixed(after) && before.inter_broker == after.inter_broker {
        return Ok(());
    }
    let names: Vec<_> = fixed(before).into_iter().map(|listener| listener.name).collect();
    Err(format!(
        "The listeners by which nodes reach each other ({}) cannot change while the broker runs: change \
         listeners in its file, and start it again",
        names.join(", ")
    ))
}

/// Returns this machine's host name. As in Kafka, it is advertised if a listener names no host.
pub(super) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
