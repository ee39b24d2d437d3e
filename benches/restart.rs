//! The longest time for which a producer waits while every node is restarted in turn, and whether
//! anything acknowledged is lost, doubled or out of order then.
//!
//!     ./scripts/bench.sh restart [ROUNDS]
//!
//! Three nodes on this machine, each a broker and a controller, one topic of three partitions with
//! three replicas and `min.insync.replicas=2`, and one acks=all producer (librdkafka with its own
//! defaults, but idempotent) at 2,000 records a second. Each node is stopped with SIGTERM, started
//! again, and left alone until all replicas are in sync. The gap is the longest time between two
//! acknowledgements of one partition.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, dead_code)]

#[path = "../tests/cluster/harness.rs"]
mod harness;
#[path = "../tests/cluster/history.rs"]
mod history;
#[path = "../tests/cluster/logs.rs"]
mod logs;

use std::time::Instant;

use harness::Cluster;
use history::{Findings, Load, settle};

const TOPIC: &str = "restart";
const NODES: i32 = 3;
const PARTITIONS: i32 = 3;
const RATE: u32 = 2_000;

fn main() {
    let rounds = std::env::args().skip(1).find_map(|argument| argument.parse().ok()).unwrap_or(5);
    let mut cluster = Cluster::start(NODES as usize, "");
    cluster.create_topic(TOPIC, PARTITIONS, NODES, &[("min.insync.replicas", "2")]);
    let load = Load::start_with_defaults(&cluster, TOPIC, PARTITIONS, RATE);
    load.await_progress(2 * RATE as usize);
    let began = Instant::now();
    let mut restarts = Vec::new();
    for _ in 0..rounds {
        for node in 1..=NODES {
            let was_controller = cluster.controller() == node;
            let stopped = Instant::now();
            cluster.terminate(node);
            cluster.spawn(node);
            cluster.await_brokers(NODES as usize);
            cluster.await_in_sync(TOPIC, NODES as usize);
            load.await_progress(RATE as usize);
            restarts.push((node, was_controller, stopped..Instant::now()));
        }
    }
    let undisturbed = began - std::time::Duration::from_secs(1)..began;
    let history = settle(&mut cluster, load, TOPIC, PARTITIONS);
    let longest = |span| {
        let gaps = (0..PARTITIONS).map(|partition| history.longest_gap(partition, span));
        gaps.max().unwrap_or_default().as_millis()
    };
    println!("before: {} ms", longest(&undisturbed));
    let mut gaps = Vec::new();
    for (node, was_controller, span) in &restarts {
        let gap = longest(span);
        let role = if *was_controller { ", the active controller" } else { "" };
        println!("node {node}{role}: {gap} ms");
        gaps.push(gap);
    }
    gaps.sort_unstable();
    println!(
        "{} restarts: longest gap {} ms, p50 {} ms",
        gaps.len(),
        gaps.last().unwrap(),
        gaps[gaps.len() / 2]
    );
    let found = history.findings(&cluster, TOPIC, PARTITIONS);
    println!(
        "{} acknowledged: lost {}, duplicated {}, out of order {}, failed sends {}",
        history.acknowledged.len(),
        found.lost.len(),
        found.duplicated.len(),
        found.out_of_order.len(),
        found.failed.len(),
    );
    assert_eq!(found, Findings::default(), "the history is not as it should be");
}
