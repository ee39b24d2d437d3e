//! A firewall keeps everybody away from the controller, which still reaches all others.

use crate::harness::{Cluster, Node, eventually, ottla_command};
use crate::namespaces::{Needs, is_inside, run_inside};
use crate::networks::{NEEDS, Networks};

const FIREWALL: Needs = Needs {
    about: "a firewall",
    probe: "ip link add probe type veth peer name other && nsenter --net=/proc/self/ns/net true \
            && ip rule add order 10 iif probe ipproto tcp dport 1-9 blackhole",
    ..NEEDS
};

#[test]
fn another_controller_takes_over_from_one_behind_a_firewall() {
    run_inside("walled::inside", &FIREWALL, &[]);
}

/// Not a test by itself: the one above runs it in namespaces of its own.
#[test]
#[ignore = "the test of a firewall runs it in namespaces of its own"]
fn inside() {
    if !is_inside() {
        return;
    }
    let mut networks = Networks::make(3);
    let cluster = Cluster::start_on(&networks.hosts(), 1, "");
    let walled = cluster.controller();
    let others = cluster.nodes.iter().filter(|node| node.id != walled).map(Node::server);
    let others = others.collect::<Vec<_>>().join(",");
    let ask = |arguments: &[&str]| {
        let mut ottla = ottla_command();
        ottla.args(arguments).args(["--bootstrap-server", &others]).output().expect("the tool")
    };
    networks.wall(walled);
    let create = ["topics", "--create", "--topic", "t", "--replication-factor", "2"];
    eventually("a controller that has both other brokers in service", || {
        ask(&create).status.success().then_some(())
    });
    let status = ask(&["metadata-quorum", "describe", "--status"]);
    let why = String::from_utf8_lossy(&status.stderr).into_owned();
    let connects = format!("controller {walled} connects to node");
    assert!(why.contains(&connects) && why.contains("cannot connect to it at 10.0."), "{why}");
    let logged = cluster.node(walled).log_output();
    assert!(logged.contains("this controller resigns: nodes"), "{logged}");
    networks.heal();
    cluster.await_brokers(3);
}
