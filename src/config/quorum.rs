//! This node's id, and the controllers.
//!
//! `controller.quorum.voters` lists the controllers that form the cluster, with their ids.
//! `controller.quorum.bootstrap.servers` has only addresses: the nodes ask there who the controllers are.

use super::http::is_loopback;
use super::listeners::{ListenerConfig, Listeners, host_name};
use super::review::Review;
use super::roles::{ROLES, Roles};
use ottla_net::HostPort;
use ottla_types::NodeId;

const NODE_ID: &str = "node.id";
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// A voter of the metadata quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    /// Its `node.id`.
    pub node_id: NodeId,
    /// The address of its controller listener.
    pub address: HostPort,
}

/// How this node finds the metadata quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Quorum {
    /// The listed voters; none if only bootstrap servers are known.
    pub(super) voters: Vec<Voter>,
    pub(super) servers: Vec<HostPort>,
    /// The address at which others reach this controller; none for a node that is only a broker.
    pub(super) own: Option<HostPort>,
}

/// Reads `node.id`, which `broker.id` may have set.
pub(super) fn node_id(review: &mut Review<'_>) -> NodeId {
    if review.values.get(NODE_ID).is_none() {
        let message =
            "node.id is not set; give every node of the cluster a number of its own: node.id=1";
        review.wrong(&[NODE_ID, "broker.id"], message);
        return NodeId(1);
    }
    NodeId(review.number(NODE_ID))
}

/// Reads where the quorum is. A controller must be one of the listed voters.
pub(super) fn read(
    review: &mut Review<'_>,
    node_id: NodeId,
    roles: Roles,
    listeners: &Listeners,
) -> Quorum {
    if review.values.explicit(VOTERS).is_none() {
        return bootstrapped(review, node_id, roles, listeners);
    }
    let voters = review.items(VOTERS, voter);
    for (index, voter) in voters.iter().enumerate() {
        let id = voter.node_id;
        if voters[..index].iter().any(|earlier| earlier.node_id == id) {
            review.wrong(&[VOTERS], format!("controller.quorum.voters lists {id} twice"));
        }
    }
    let own = voters.iter().find(|voter| voter.node_id == node_id);
    let own = own.map(|voter| voter.address.clone());
    let wrong = match (roles.is_controller, own.is_some()) {
        (true, false) => {
            format!(
                "controller.quorum.voters does not list this controller; add {node_id}@host:port"
            )
        }
        (false, true) => format!(
            "controller.quorum.voters lists node {node_id}, but process.roles has no controller"
        ),
        _ => return Quorum { voters, servers: Vec::new(), own },
    };
    review.wrong(&[VOTERS, NODE_ID, ROLES], wrong);
    Quorum { voters, servers: Vec::new(), own }
}

fn voter(item: &str) -> Result<Voter, String> {
    let parts = item.split_once('@').and_then(|(id, address)| {
        let id: i32 = id.trim().parse().ok()?;
        Some(Voter { node_id: NodeId(id), address: address.parse().ok()? })
    });
    parts
        .filter(|it| it.node_id.0 >= 0 && !it.address.host.is_empty() && it.address.port != 0)
        .ok_or_else(|| format!("'{item}' is not of the form id@host:port"))
}

/// Reads the bootstrap servers, which find the voters by themselves.
fn bootstrapped(
    review: &mut Review<'_>,
    node_id: NodeId,
    roles: Roles,
    listeners: &Listeners,
) -> Quorum {
    let read = |item: &str| item.parse::<HostPort>().map_err(|error| format!("'{item}': {error}"));
    let servers = review.items(BOOTSTRAP_SERVERS, read);
    let listener = listeners.all.iter().find(|listener| listener.name == listeners.controller);
    let listener = listener.filter(|_| roles.is_controller);
    let as_listed = |own| servers.iter().find(|server| leads_to(server, own)).cloned();
    let own = listener.map(|own| as_listed(own).unwrap_or_else(|| own.advertised.clone()));
    if servers.is_empty() {
        let example = listener.map_or(9093, |own| own.advertised.port);
        let message = format!(
            "controller.quorum.voters is not set; list the controllers as id@host:port, for a cluster of \
             one node controller.quorum.voters={node_id}@localhost:{example}"
        );
        review.wrong(&[BOOTSTRAP_SERVERS, VOTERS], message);
    }
    // A node that names only itself has nobody to ask.
    let voters = match (servers.as_slice(), &own) {
        ([server], Some(own)) if server == own => vec![Voter { node_id, address: own.clone() }],
        _ => Vec::new(),
    };
    Quorum { voters, servers, own }
}

/// True if `server` is another way to write the address of this node's `own` listener.
fn leads_to(server: &HostPort, own: &ListenerConfig) -> bool {
    let is_bound_to_all = ["", "0.0.0.0", "::"].contains(&own.bind.host.as_str());
    let is_local = is_bound_to_all || is_loopback(&own.bind.host);
    let machine = host_name();
    let is_named = [&own.bind.host, &own.advertised.host, &machine]
        .iter()
        .any(|name| name.eq_ignore_ascii_case(&server.host));
    // In Kubernetes the others know kafka-0 as kafka-0.kafka.default.svc.
    let is_named = is_named || server.host.split('.').next() == Some(machine.as_str());
    (is_named || is_local && is_loopback(&server.host))
        && [own.bind.port, own.advertised.port].contains(&server.port)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use crate::BrokerConfig;

    /// Returns the voters of a node with these lines, or its faults.
    fn voters(lines: &str) -> String {
        let text = format!("controller.listener.names=CONTROLLER\nlog.dirs=/d\n{lines}");
        match BrokerConfig::load(&text, &[], |_| None) {
            Ok(config) => {
                let voters = config.voters.iter();
                let voters = voters.map(|voter| format!("{}@{}", voter.node_id, voter.address));
                voters.collect::<Vec<_>>().join(",")
            }
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn bootstrap_servers_that_are_this_node_make_a_cluster_of_one() {
        let node = "process.roles=broker,controller\nnode.id=7\n";
        for (listener, advertised, server) in [
            ("CONTROLLER://:9093", "", "localhost:9093"),
            ("CONTROLLER://0.0.0.0:9093", "", "127.0.0.1:9093"),
            ("CONTROLLER://localhost:9093", "", "LOCALHOST:9093"),
            ("CONTROLLER://10.0.0.5:9093", "", "10.0.0.5:9093"),
            ("CONTROLLER://:9093", ",CONTROLLER://kafka-1:19093", "kafka-1:19093"),
        ] {
            let text = format!(
                "{node}listeners=PLAINTEXT://:9092,{listener}\n\
                 advertised.listeners=PLAINTEXT://localhost:9092{advertised}\n\
                 controller.quorum.bootstrap.servers={server}\n"
            );
            assert_eq!(voters(&text), format!("7@{server}"), "{text}");
        }
    }

    #[test]
    fn bootstrap_servers_with_other_nodes_leave_the_voters_unknown() {
        let combined = "process.roles=broker,controller\n\
                        listeners=PLAINTEXT://:9092,CONTROLLER://b:9093\n";
        let broker = "process.roles=broker\nlisteners=PLAINTEXT://:9092\n";
        for (node, servers, own) in [
            (combined, "a:9093,b:9093,c:9093", Some("b:9093")),
            (combined, "a:9093,B:9093", Some("B:9093")),
            // A controller that is to join them.
            (combined, "x:9093,y:9093", Some("b:9093")),
            (combined, "x:9093", Some("b:9093")),
            (broker, "x:9093", None),
            (broker, "localhost:9093", None),
        ] {
            let text = format!(
                "{node}node.id=2\ncontroller.listener.names=CONTROLLER\nlog.dirs=/d\n\
                 controller.quorum.bootstrap.servers={servers}\n"
            );
            let config = BrokerConfig::load(&text, &[], |_| None).unwrap();
            assert_eq!(config.voters, [], "{text}");
            let found: Vec<String> =
                config.bootstrap_servers.iter().map(ToString::to_string).collect();
            assert_eq!(found.join(","), servers);
            let found = config.controller_address.map(|address| address.to_string());
            assert_eq!(found.as_deref(), own, "{text}");
        }
    }

    #[test]
    fn quorum_voters_win_over_bootstrap_servers() {
        let text = "process.roles=broker\nlisteners=PLAINTEXT://:9092\nnode.id=4\n\
                    controller.quorum.voters=1@a:9093\ncontroller.quorum.bootstrap.servers=b:1,c:2\n";
        assert_eq!(voters(text), "1@a:9093");
    }
}
