//! Copies of all nodes' directories, taken from running nodes, are started beside
//! the cluster. The cluster does not notice, and the copies are refused with the reason. One
//! command makes them a cluster of their own.

use std::process::{Output, Stdio};

use crate::harness::{Cluster, eventually, ottla_command};
use crate::history::{Load, settle_and_check};

const TOPIC: &str = "copied";
const PARTITIONS: i32 = 3;

fn new_cluster(copy: &Cluster, id: i32) -> Output {
    let mut command = ottla_command();
    command.args(["storage", "new-cluster", "--config"]).arg(&copy.node(id).config);
    command.stdin(Stdio::null()).output().expect("running the tool")
}

fn cluster_id(cluster: &Cluster) -> String {
    cluster.ottla(&["cluster", "cluster-id"])
}

/// Returns the last offset of each partition.
fn offsets(cluster: &Cluster) -> String {
    cluster.ottla(&["get-offsets", "--topic", TOPIC])
}

#[test]
fn copied_data_directories_are_refused_until_storage_new_cluster() {
    let mut cluster = Cluster::start(3, "");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 500);
    load.await_progress(500);
    let mut copy = cluster.copy();
    for id in 1..=3 {
        copy.spawn(id);
    }
    for id in 1..=3 {
        let reason = copy.await_refusal(id);
        let logged = copy.node(id).log_output();
        assert!(logged.contains("another process holds this node's place"), "{reason}");
        assert!(logged.contains("ottla storage new-cluster"), "{reason}");
    }
    load.await_progress(500);
    cluster.create_topic("meanwhile", 1, 3, &[]);

    let refused = new_cluster(&cluster, 1);
    let message = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(!refused.status.success() && message.contains("lock"), "that node runs: {message}");
    for id in 1..=3 {
        let made = new_cluster(&copy, id);
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        copy.spawn(id);
    }
    copy.await_brokers(3);
    copy.await_in_sync(TOPIC, 3);
    eventually("a cluster id of its own", || {
        (cluster_id(&copy) != cluster_id(&cluster)).then_some(())
    });
    let had = offsets(&copy);
    assert_eq!(had.lines().count(), PARTITIONS as usize, "{had}");
    assert!(had.lines().all(|line| !line.ends_with(":0")), "its records are there: {had}");
    copy.create_topic("only-in-the-copy", 1, 3, &[]);
    load.await_progress(500);
    assert_eq!(offsets(&copy), had, "nobody writes to the copy");
    let topics = cluster.ottla(&["topics", "--list"]);
    assert!(topics.contains("meanwhile") && !topics.contains("only-in-the-copy"), "{topics}");
    // Both clusters survive a restart.
    copy.kill(1);
    copy.spawn(1);
    copy.await_brokers(3);
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}
