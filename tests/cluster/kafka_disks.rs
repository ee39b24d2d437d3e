//! A node starts on a directory that Kafka 3.9 wrote. `tests/takeover` has the same with real Kafka,
//! in more releases and for clusters.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::harness::{Cluster, ottla_command};

/// The offsets in the archive must not expire, however old it gets.
const EXTRA: &str = "offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\n\
                     offsets.retention.minutes=2000000000";

/// Returns a stopped node whose directory is Kafka's.
fn on_kafkas_directory() -> Cluster {
    let mut cluster = Cluster::start(1, EXTRA);
    cluster.kill(1);
    let directory = &cluster.node(1).directory;
    fs::remove_dir_all(directory).unwrap();
    fs::create_dir(directory).unwrap();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/takeover/kafka-3.9.tar.gz");
    let mut tar = Command::new("tar");
    tar.args(["--strip-components=1", "-xzf", archive, "-C"]).arg(directory);
    assert!(tar.status().unwrap().success());
    cluster
}

/// Runs a command on the node's directories, and returns all that it prints.
fn locally(cluster: &Cluster, line: &str) -> String {
    let mut command = ottla_command();
    let output = command
        .args(line.split(' '))
        .arg("--config")
        .arg(&cluster.node(1).config)
        .output()
        .unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn has(text: &str, words: &str) {
    assert!(text.contains(words), "no '{words}' in: {text}");
}

fn serves_kafkas_data(cluster: &mut Cluster) {
    cluster.spawn(1);
    cluster.await_in_sync("orders", 1);
    let read = ["console-consumer", "--topic", "orders", "--from-beginning"];
    let limits = ["--max-messages", "150", "--timeout-ms", "30000"];
    let records = cluster.ottla(&[&read[..], &limits].concat());
    assert_eq!(records.lines().count(), 150, "{records}");
    has(&records, "value-28893-228\nvalue-28893-229\n");
    let group = cluster.ottla(&["consumer-groups", "--describe", "--group", "idle"]);
    has(&group.split_whitespace().collect::<Vec<_>>().join(" "), "orders 0 7 50");
    has(&cluster.ottla(&["topics", "--describe", "--topic", "orders"]), "uZBxCUGjTWim5ndujQhH8w");
    has(&cluster.ottla(&["configs", "--describe", "--topic", "prices"]), "cleanup.policy=compact");
    has(&cluster.ottla(&["configs", "--describe", "--user", "alice"]), "SCRAM-SHA-256");
    let directories = cluster.ottla(&["log-dirs", "--describe"]);
    has(&directories, &format!("\"{}\"", cluster.node(1).directory.display()));
}

#[test]
fn kafkas_directory_is_checked_taken_over_and_finished() {
    let mut cluster = on_kafkas_directory();
    let directory = cluster.node(1).directory.clone();
    let nest = directory.join("__cluster_metadata-1");
    has(&locally(&cluster, "takeover --check"), "9 topics with 16 partitions");
    has(&locally(&cluster, "storage format"), "already formatted");
    has(&locally(&cluster, "storage info"), "cluster.id=An5zqlC6RcqAxlD_wR9viA");
    assert!(!nest.exists());

    serves_kafkas_data(&mut cluster);
    has(&cluster.node(1).log_output(), "took over Kafka's cluster An5zqlC6RcqAxlD_wR9viA");
    cluster.create_topic("later", 1, 1, &[]);
    has(&locally(&cluster, "takeover --discard"), "stop that first");
    has(&locally(&cluster, "takeover --finish --dry-run"), "--dry-run");
    assert!(directory.join("orders-0").exists());
    has(&locally(&cluster, "takeover --finish"), "Deleted Kafka's files");
    assert!(!directory.join("orders-0").exists());

    cluster.kill(1);
    serves_kafkas_data(&mut cluster);
    assert!(directory.join("later-0").exists() && !nest.exists());
    has(&locally(&cluster, "takeover --check"), "nothing to take over");
}

/// Removes all of a directory but the files that are named.
fn keep_only(directory: &Path, names: &[&str]) {
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        if !names.iter().any(|name| entry.file_name() == *name) {
            fs::remove_dir_all(entry.path()).or_else(|_| fs::remove_file(entry.path())).unwrap();
        }
    }
}

#[test]
fn directory_that_kafka_only_formatted_begins_a_cluster_with_its_id() {
    let mut cluster = on_kafkas_directory();
    keep_only(&cluster.node(1).directory, &["meta.properties", "bootstrap.checkpoint"]);
    cluster.spawn(1);
    cluster.await_brokers(1);
    assert_eq!(cluster.metadata().unwrap().topics().len(), 0);
    let server = cluster.node(1).server();
    let mut command = ottla_command();
    let output = command.args(["cluster", "cluster-id", "--bootstrap-server", &server]).output();
    has(&String::from_utf8_lossy(&output.unwrap().stdout), "An5zqlC6RcqAxlD_wR9viA");
    has(&locally(&cluster, "takeover --finish"), "Deleted Kafka's files");
}

#[test]
fn empty_metadata_log_without_partition_metadata_is_no_stray() {
    let mut cluster = on_kafkas_directory();
    let directory = cluster.node(1).directory.clone();
    keep_only(&directory, &[]);
    let meta = "version=1\nnode.id=1\ndirectory.id=MkU3OEVBNTcwNTJENDM2Qg\n";
    fs::write(directory.join("meta.properties"), meta).unwrap();
    let log = directory.join("__cluster_metadata-0");
    fs::create_dir(&log).unwrap();
    fs::write(log.join("00000000000000000000.log"), "").unwrap();
    cluster.spawn(1);
    cluster.await_brokers(1);
    cluster.create_topic("orders", 1, 1, &[]);
    assert!(log.exists(), "{}", cluster.node(1).log_output());
}
