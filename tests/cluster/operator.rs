//! What an operator meets at night: a broker that must not be unregistered, a client that is throttled, and
//! the health of the cluster in the working directory.

use std::path::Path;
use std::process::{Output, Stdio};

use crate::harness::{ChildProcess, Cluster, eventually, free_port, ottla_command};

fn complaint(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn unregister_refuses_a_broker_that_runs_and_has_replicas() {
    let mut cluster = Cluster::start(3, "");
    cluster.ottla(&["topics", "--create", "--topic", "t", "--replication-factor", "3"]);
    cluster.await_in_sync("t", 3);
    let removals = |cluster: &Cluster| cluster.ottla(&["timeline"]).matches("3: removed").count();
    let refused = cluster.ottla_output(&["cluster", "unregister", "--id", "3"]);
    let why = complaint(&refused);
    assert!(!refused.status.success() && why.contains("broker 3 is running and has "), "{why}");
    assert!(why.contains("ottla brokers --decommission 3"), "{why}");
    assert_eq!(removals(&cluster), 0);

    // Kafka's tool takes it.
    for (line, expected) in
        [("kafka-cluster unregister --id 3", 1), ("cluster unregister --id 3 --force", 2)]
    {
        let taken = cluster.ottla_output(&line.split(' ').collect::<Vec<_>>());
        let warning = complaint(&taken);
        assert!(taken.status.success() && warning.contains("still runs"), "{line}: {warning}");
        eventually("its removal", || (removals(&cluster) == expected).then_some(()));
        cluster.await_brokers(3);
        cluster.await_in_sync("t", 3);
    }

    // Scripts do not wait until the cluster has noticed.
    cluster.kill(3);
    let taken = cluster.ottla_output(&["cluster", "unregister", "--id", "3"]);
    let warning = complaint(&taken);
    assert!(taken.status.success() && warning.contains("still count on a replica"), "{warning}");
}

#[test]
fn followers_describe_producers_so_that_find_hanging_works_by_broker() {
    let cluster = Cluster::start(2, "");
    let run = |line: &str| cluster.ottla(&line.split(' ').collect::<Vec<_>>());
    run("topics --create --topic t --replica-assignment 1:2");
    cluster.await_in_sync("t", 2);
    run("producer-perf-test --topic t --num-records 1 --record-size 1 --throughput -1");
    let producers_at = |broker: i32| {
        run(&format!(
            "transactions describe-producers --topic t --partition 0 --broker-id {broker}"
        ))
    };
    assert_eq!(producers_at(1).lines().count(), 2, "a heading and the producer");
    assert_eq!(producers_at(2).lines().count(), 2);
    run("transactions find-hanging --broker-id 2");
}

#[test]
fn throttled_client_is_named_in_the_log_and_the_timeline() {
    let cluster = Cluster::start(1, "");
    let run = |line: &str| {
        let output = cluster.ottla_output(&line.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "{line}: {}", complaint(&output));
    };
    run("topics --create --topic t --replication-factor 1");
    run(
        "configs --alter --entity-type clients --entity-name shop --add-config producer_byte_rate=1000",
    );
    let sentence =
        "client 'shop' of User:ANONYMOUS is throttled: it is over its producer_byte_rate of 1000";
    eventually("the client in the log", || {
        run("producer-perf-test --topic t --num-records 1 --record-size 11000 --throughput -1 \
             --producer-props client.id=shop");
        cluster.node(1).log_output().contains(sentence).then_some(())
    });
    eventually("the client in the timeline", || {
        cluster.ottla(&["timeline"]).contains(sentence).then_some(())
    });
}

fn health(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = ottla_command();
    command.arg("health").args(arguments).current_dir(folder).output().unwrap()
}

#[test]
fn health_without_an_address_finds_the_ottla_dev_of_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    let ports = ["--port", "--controller-port", "--http-port"];
    let dev = ChildProcess::spawn(
        ottla_command()
            .args(["dev", "--brokers=1"])
            .args(ports.map(|flag| format!("{flag}={}", free_port())))
            .current_dir(&folder)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null()),
    );
    // Before its files are written the tool would ask at the default address, which is not this test's.
    let file = folder.path().join("ottla-data/broker-1.properties");
    eventually("its files", || {
        std::fs::read_to_string(&file).ok().filter(|it| it.contains("http"))
    });
    eventually("a node that is ready", || {
        health(folder.path(), &[]).status.success().then_some(())
    });
    let misled = health(folder.path(), &["--bootstrap-server", "127.0.0.1:1"]).stderr;
    assert!(String::from_utf8_lossy(&misled).contains("--url names another node"));
    let elsewhere = folder.path().join("ottla-data/broker-1");
    assert!(health(&elsewhere, &["--data-dir", ".."]).status.success());
    let wrong = complaint(&health(&elsewhere, &["--data-dir", "."]));
    assert!(wrong.contains("holds no cluster of 'ottla dev'"), "{wrong}");
    drop(dev);
    let why = eventually("the node to be gone", || {
        Some(complaint(&health(folder.path(), &[]))).filter(|why| !why.is_empty())
    });
    assert!(why.contains("broker 1 of the 'ottla dev' in ./ottla-data"), "{why}");
}
