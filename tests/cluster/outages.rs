//! Brokers that have no controller, and a controller that lacks most brokers (rules `outage` and `revocation`).

use std::time::Duration;

use ottla::net::client::{ClientOptions, Connection};
use ottla::net::transport::{HostPort, TcpNetwork};
use ottla::protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use rdkafka::consumer::{BaseConsumer, Consumer};

use crate::harness::{Cluster, Host, OTTLA, eventually, ottla_command};
use crate::upgrade::released;

const AUTHORIZER: &str = "allow.everyone.if.no.acl.found=true\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns three brokers, of which only the first is a controller.
fn with_one_controller(extra: &str) -> Cluster {
    let mut cluster = Cluster::start(1, extra);
    cluster.add_broker(extra);
    cluster.add_broker(extra);
    cluster.await_brokers(3);
    cluster
}

/// Runs a tool against one node. Returns its output, or its error.
fn run_at(cluster: &Cluster, node: i32, line: &str) -> Result<String, String> {
    let server = ["--bootstrap-server", &cluster.node(node).server()];
    let output = ottla_command().args(line.split(' ')).args(server).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[test]
fn change_of_access_fails_while_most_brokers_may_serve_without_it() {
    let mut cluster = with_one_controller(AUTHORIZER);
    let deny = "acls --add --deny-principal User:ada --operation Read --topic t";
    let changes = [
        deny,
        "acls --remove --force --topic u",
        "configs --alter --user ada --add-config SCRAM-SHA-256=[password=new]",
    ];
    cluster.kill(2);
    cluster.kill(3);
    cluster.await_brokers(1);
    for change in changes {
        let error = run_at(&cluster, 1, change).unwrap_err();
        assert!(error.contains("most brokers have not received it (node.id 2, 3)"), "{error}");
    }
    assert!(run_at(&cluster, 1, "acls --list").unwrap().contains("User:ada"));
    run_at(&cluster, 1, deny)
        .expect_err("a repetition changes nothing, and is not enforced either");
    run_at(&cluster, 1, "configs --alter --user ada --add-config producer_byte_rate=1").unwrap();

    cluster.spawn(2);
    eventually("one more broker to be enough", || run_at(&cluster, 1, deny).ok());
    cluster.await_brokers(2);
    cluster.terminate(2);
    for change in changes {
        eventually("a controlled shutdown to count too", || run_at(&cluster, 1, change).ok());
    }
}

#[test]
fn brokers_added_behind_a_cut_do_not_make_a_change_of_access_succeed() {
    let mut cluster = with_one_controller(AUTHORIZER);
    let deny = "acls --add --deny-principal User:ada --operation Read --topic t";
    cluster.kill(2);
    cluster.kill(3);
    cluster.add_broker(AUTHORIZER);
    cluster.add_broker(AUTHORIZER);
    // The next controller process has never met the two.
    cluster.kill(1);
    cluster.spawn(1);
    let reason = "(node.id 2, 3), not counting brokers that these may never have heard of";
    cluster.await_brokers(3);
    eventually("the reason", || {
        run_at(&cluster, 1, deny).unwrap_err().contains(reason).then_some(())
    });
    cluster.spawn(2);
    eventually("two of the first three to be enough", || run_at(&cluster, 1, deny).ok());
}

#[test]
fn brokers_that_know_of_added_ones_count_them_for_a_change_of_access() {
    let mut cluster = with_one_controller(AUTHORIZER);
    let deny = "acls --add --deny-principal User:ada --operation Read --topic t";
    cluster.add_broker(AUTHORIZER);
    cluster.add_broker(AUTHORIZER);
    for node in [2, 3] {
        let log = || cluster.node(node).log_output();
        eventually("its report", || {
            log().contains("a majority of the brokers is now 3").then_some(())
        });
    }
    cluster.await_brokers(5);
    cluster.kill(2);
    cluster.kill(3);
    eventually("three of five to be enough", || run_at(&cluster, 1, deny).ok());
}

#[test]
fn topic_is_not_auto_created_by_acls_that_may_be_old() {
    let (cluster, runtime) =
        (with_one_controller(AUTHORIZER), tokio::runtime::Runtime::new().unwrap());
    let address = HostPort::new("127.0.0.1", cluster.node(2).port);
    let connecting = Connection::connect(&TcpNetwork, &address, ClientOptions::default());
    let connection = runtime.block_on(connecting).unwrap();
    let exists = |name: &str| {
        let topics =
            Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]);
        let request =
            MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        runtime.block_on(connection.call(&request)).unwrap().topics[0].error_code == 0
    };
    eventually("auto-creation", || exists("before").then_some(()));
    // A command that is sent now waits in the controller's socket.
    cluster.pause(1);
    assert!(!exists("meanwhile"));
    cluster.resume(1);
    eventually("auto-creation again", || exists("after").then_some(()));
    assert!(!run_at(&cluster, 2, "topics --list").unwrap().contains("meanwhile"));
}

#[test]
fn with_an_authorizer_only_a_majority_of_brokers_serves_without_a_controller() {
    let mut cluster = with_one_controller(AUTHORIZER);
    run_at(&cluster, 1, "topics --create --topic t --replica-assignment 2").unwrap();
    let offsets = |cluster: &Cluster| client_of(cluster, 2).fetch_watermarks("t", 0, TIMEOUT);
    eventually("a leader", || offsets(&cluster).ok());
    cluster.kill(1);
    let error = run_at(&cluster, 2, "topics --create --topic u").unwrap_err();
    assert!(error.contains("This needs a controller"), "{error}");
    eventually("two of three to serve", || offsets(&cluster).ok());
    // A firewall that rejects connections looks the same.
    cluster.kill(3);
    until_left_out(&cluster, 2);
    offsets(&cluster).unwrap_err();
}

#[test]
fn changes_without_a_controller_are_refused_with_the_reason_and_not_made_later() {
    let mut cluster = with_one_controller(AUTHORIZER);
    cluster.kill(1);
    for change in [
        "topics --create --topic t",
        "leader-election --election-type preferred --all-topic-partitions",
    ] {
        let error = run_at(&cluster, 2, change).unwrap_err();
        assert!(error.contains("This needs a controller"), "{error}");
    }
    cluster.spawn(1);
    eventually("the same change to succeed now", || {
        run_at(&cluster, 2, "topics --create --topic t").ok()
    });
}

#[test]
fn brokers_stop_with_their_sessions_until_the_controller_has_its_upgrade() {
    let mut cluster = Cluster::start_program_on(&released(), &[Host::local()], 1, "");
    cluster.nodes[0].program = OTTLA.into();
    cluster.add_broker("");
    cluster.await_brokers(2);
    run_at(&cluster, 1, "topics --create --topic t --replica-assignment 2").unwrap();
    let offsets = |cluster: &Cluster| client_of(cluster, 2).fetch_watermarks("t", 0, TIMEOUT);
    eventually("a leader", || offsets(&cluster).ok());
    cluster.kill(1);
    eventually("the leader to stop", || offsets(&cluster).err());
    let reason = "as controller 1 may run Ottla 0.3.0 or earlier, it serves nothing";
    eventually("its log to say why", || {
        cluster.node(2).log_output().contains(reason).then_some(())
    });
    offsets(&cluster).unwrap_err();

    cluster.spawn(1);
    cluster.await_brokers(2);
    eventually("the leader to be back", || offsets(&cluster).ok());
    cluster.kill(1);
    run_at(&cluster, 2, "topics --create --topic u").expect_err("the session ends meanwhile");
    eventually("the leader to go on", || offsets(&cluster).ok());
}

#[test]
fn broker_that_is_cut_off_sends_its_clients_to_the_others() {
    let cluster = with_one_controller("");
    run_at(&cluster, 1, "topics --create --topic t --replica-assignment 2:3:1").unwrap();
    cluster.await_in_sync("t", 3);
    cluster.pause(1);
    cluster.pause(3);
    until_left_out(&cluster, 2);
}

fn until_left_out(cluster: &Cluster, leader: i32) {
    eventually("the leader to leave itself out of Metadata", || {
        let metadata = client_of(cluster, leader).fetch_metadata(Some("t"), TIMEOUT).ok()?;
        metadata.brokers().iter().all(|it| it.id() != leader).then_some(())
    });
}

fn client_of(cluster: &Cluster, node: i32) -> BaseConsumer {
    cluster.client().set("bootstrap.servers", cluster.node(node).server()).create().unwrap()
}
