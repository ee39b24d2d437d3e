//! Two of three controllers are dead. The node that is left says so, and how old it is what it shows.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Output;

use crate::harness::{Cluster, Node, eventually, ottla_command};

const CONTROLLERS: &str = "1 of 3 controllers answers, and 2 are needed. Silent: node ";

#[test]
fn node_without_a_quorum_majority_reports_the_age_of_its_metadata() {
    let mut cluster = Cluster::start(3, "ottla.http.listeners=http://127.0.0.1:0");
    cluster.create_topic("orders", 1, 3, &[]);
    let left = cluster.controller();
    let list = ["topics", "--list"];
    let before = ask(cluster.node(left), &list);
    assert_eq!((before.status.success(), text(&before.stderr)), (true, String::new()));
    assert!(!get(cluster.node(left), "/api/v1/cluster").contains("ottla-metadata-age-ms"));

    (1..=3).filter(|id| *id != left).for_each(|id| cluster.kill(id));
    let node = cluster.node(left);
    eventually("the node to be unready, and to say why", || {
        let health = get(node, "/readyz");
        (health.contains(" 503 ") && health.contains(CONTROLLERS)).then_some(())
    });

    // Scripts read what they always did.
    let after = ask(node, &list);
    assert_eq!((after.status.success(), &after.stdout), (true, &before.stdout));
    let warning = text(&after.stderr);
    assert!(warning.contains("has heard no active controller for"), "{warning}");
    let why = text(&ask(node, &["metadata-quorum", "describe", "--status"]).stderr);
    assert!(why.contains(CONTROLLERS), "{why}");

    let api = get(node, "/api/v1/cluster");
    assert!(api.contains("ottla-metadata-age-ms: ") && api.contains(CONTROLLERS), "{api}");
    let metrics = get(node, "/metrics");
    let age = metrics.lines().find_map(|line| line.strip_prefix("ottla_metadata_age_seconds "));
    assert!(age.is_some_and(|age| age.parse::<f64>().is_ok_and(|age| age > 2.0)), "{age:?}");
    assert!(node.log_output().contains(CONTROLLERS), "{}", node.log_output());

    (1..=3).filter(|id| *id != left).for_each(|id| cluster.spawn(id));
    cluster.await_brokers(3);
    let again = ask(cluster.node(left), &list);
    assert_eq!(text(&again.stderr), "", "all is well again");
}

fn ask(node: &Node, arguments: &[&str]) -> Output {
    let mut ottla = ottla_command();
    ottla.args(arguments).args(["--bootstrap-server", &node.server()]).output().expect("the tool")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns the whole response of the node's console.
pub fn get(node: &Node, path: &str) -> String {
    let logged = node.log_output();
    let address = logged.lines().rev().find_map(|line| line.split("console at http://").nth(1));
    let address = address.expect("the console's address");
    let mut stream = TcpStream::connect(address).expect("the console");
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("a request");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}
