//! Nodes that are far apart, and nodes with a narrow link between them, work with default settings.

use std::time::{Duration, Instant};

use crate::harness::{Cluster, eventually};
use crate::history::{Load, settle_and_check};
use crate::namespaces::{is_inside, run_inside};
use crate::networks::{HIGH_LATENCY, NARROW_LINKS, Networks};

const TOPIC: &str = "far";
const PARTITIONS: i32 = 3;

/// The latency between two nodes, one way.
const FAR_MS: u32 = 100;

#[test]
fn cluster_works_over_high_latency_links() {
    run_inside("distance::high_latency_inside", &HIGH_LATENCY, &[]);
}

#[test]
fn cluster_works_over_low_bandwidth_links() {
    run_inside("distance::low_bandwidth_inside", &NARROW_LINKS, &[]);
}

/// Returns the leader of the quorum and its term, as the cluster's own tool tells them.
fn quorum_leader_and_epoch(cluster: &Cluster) -> Option<(String, String)> {
    let described = cluster.ottla(&["metadata-quorum", "describe", "--status"]);
    let value = |name: &str| {
        let line = described.lines().find(|line| line.starts_with(name))?;
        line.split_whitespace().nth(1).map(str::to_owned)
    };
    Some((value("LeaderId:")?, value("LeaderEpoch:")?))
}

/// Not a test by itself: `cluster_works_over_high_latency_links` runs it in namespaces of its own.
#[test]
#[ignore = "the test of long ways runs it in namespaces of its own"]
fn high_latency_inside() {
    if !is_inside() {
        return;
    }
    let mut networks = Networks::make(3);
    networks.lengthen(FAR_MS);
    let begun = Instant::now();
    let mut cluster = Cluster::start_on(&networks.hosts(), 1, "");
    eprintln!("{FAR_MS} ms between nodes: three brokers in service after {:?}", begun.elapsed());
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let before = quorum_leader_and_epoch(&cluster);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 200);
    load.await_progress(1_000);
    assert_eq!(quorum_leader_and_epoch(&cluster), before, "the controller was not doubted");
    let old = cluster.controller();
    cluster.kill(old);
    let killed = Instant::now();
    let new = cluster.controller();
    eprintln!("{FAR_MS} ms between nodes: another controller after {:?}", killed.elapsed());
    assert_ne!(new, old);
    load.await_progress(500);
    cluster.spawn(old);
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

/// Not a test by itself: `cluster_works_over_low_bandwidth_links` runs it in namespaces of its own.
#[test]
#[ignore = "the test of narrow links runs it in namespaces of its own"]
fn low_bandwidth_inside() {
    if !is_inside() {
        return;
    }
    let networks = Networks::make(3);
    let mut cluster = Cluster::start_on(&networks.hosts(), 1, "");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    networks.narrow(2);
    // More metadata at a time than the link takes within an election timeout.
    let large = "x".repeat(30_000);
    for topic in ["a", "b"] {
        let config = format!("max.message.bytes={}", 1_000_000 + large.len());
        let made = cluster.ottla_output(&[
            "topics",
            "--create",
            "--topic",
            topic,
            "--partitions",
            "500",
            "--replication-factor",
            "3",
            "--config",
            &config,
        ]);
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 200);
    load.await_progress(1_000);
    eventually("all replicas of the last topic in sync", || {
        let metadata = cluster.metadata()?;
        let topic = metadata.topics().iter().find(|topic| topic.name() == "b")?;
        topic.partitions().iter().all(|partition| partition.isr().len() == 3).then_some(())
    });
    let before = quorum_leader_and_epoch(&cluster);
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(quorum_leader_and_epoch(&cluster), before, "the controller was not doubted");
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}
