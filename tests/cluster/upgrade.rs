//! A cluster of the last release is upgraded node by node while clients write and read. It can go
//! back, and change its features while it has nodes of both.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::harness::{Cluster, eventually};
use crate::history::{History, Load, await_one_length, stop_all};
use crate::members::{Event, Member, await_all_taken};

const TOPIC: &str = "upgraded";
const PARTITIONS: i32 = 6;
/// Each of its partitions gets a record every few seconds. Followers fetch such partitions in a session, which has to
/// work between both releases.
const QUIET_TOPIC: &str = "quiet";
const QUIET_PARTITIONS: i32 = 3;

/// Returns the binary of the last release, which is built once.
pub fn released() -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade/released.sh");
    let built = Command::new(script).stderr(Stdio::inherit()).output().expect("the script runs");
    assert!(built.status.success(), "the last release cannot be built");
    PathBuf::from(String::from_utf8(built.stdout).unwrap().trim())
}

fn today() -> PathBuf {
    PathBuf::from(env!("CARGO_BIN_EXE_ottla"))
}

/// Restarts one node after the other with `program`, as an operator does it.
fn roll(cluster: &mut Cluster, load: &Load, program: &Path) {
    for id in 1..=3 {
        cluster.terminate(id);
        cluster.nodes[id as usize - 1].program = program.to_owned();
        cluster.spawn(id);
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
        cluster.await_in_sync(QUIET_TOPIC, 3);
        load.await_progress(60);
    }
}

/// Returns the longest time between two acknowledgements of a partition within `span`.
fn longest_gap(history: &History, span: Range<Instant>) -> Duration {
    let gaps = (0..PARTITIONS).map(|partition| history.longest_gap(partition, &span));
    gaps.max().unwrap_or_default()
}

#[test]
fn rolling_upgrade_and_downgrade_work_under_load() {
    let released = released();
    let mut cluster = Cluster::start_program(&released, "group.initial.rebalance.delay.ms=0");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    cluster.create_topic(QUIET_TOPIC, QUIET_PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 50);
    let quiet_load = Load::start(&cluster, QUIET_TOPIC, QUIET_PARTITIONS, 1);
    let member = Member::start(&cluster, "reader", TOPIC, &[("group.id", "readers")]);
    load.await_progress(60);

    let began = Instant::now();
    roll(&mut cluster, &load, &today());
    roll(&mut cluster, &load, &released);
    roll(&mut cluster, &load, &today());
    let upgraded = Instant::now();

    // Nodes of both releases follow when the levels go down and up again.
    cluster.terminate(3);
    cluster.nodes[2].program = released;
    cluster.spawn(3);
    cluster.await_brokers(3);
    let lower =
        ["features", "downgrade", "--metadata", "4.3", "--feature", "transaction.version=0"];
    let lowered = cluster.ottla(&lower);
    assert!(lowered.contains("metadata.version was downgraded to 30."), "{lowered}");
    load.await_progress(60);
    let raised = cluster.ottla(&["features", "upgrade", "--release-version", "4.4"]);
    assert!(raised.contains("metadata.version was upgraded to 33."), "{raised}");
    eventually("the timeline to tell of it", || {
        let timeline = cluster.ottla(&["timeline"]);
        timeline.contains("metadata.version 4.3-IV0 → 4.4-IV2").then_some(())
    });
    // The lower level has no such events.
    let refused = cluster.ottla(&lower);
    assert!(refused.contains("would lose 2 events of the timeline"), "{refused}");
    let lowered = cluster.ottla(&[&lower[..], &["--unsafe"]].concat());
    assert!(lowered.contains("metadata.version was downgraded to 30."), "{lowered}");
    load.await_progress(60);
    cluster.await_brokers(3);

    let (history, quiet_history) = (load.finish(), quiet_load.finish());
    let gap = longest_gap(&history, began..upgraded);
    eprintln!("the longest gap between acknowledgements of a partition in upgrades: {gap:?}");
    takes_each_once(&history, member);
    for (topic, partitions) in [(TOPIC, PARTITIONS), (QUIET_TOPIC, QUIET_PARTITIONS)] {
        cluster.await_in_sync(topic, 3);
        await_one_length(&cluster, topic, partitions);
    }
    stop_all(&mut cluster);
    history.check(&cluster, TOPIC, PARTITIONS);
    quiet_history.check(&cluster, QUIET_TOPIC, QUIET_PARTITIONS);
}

#[test]
fn a_topic_that_is_deleted_while_a_node_is_upgraded_is_cleaned_up_there() {
    let mut cluster = Cluster::start_program(&released(), "");
    cluster.create_topic("gone", 1, 3, &[]);
    cluster.await_in_sync("gone", 3);
    cluster.terminate(3);
    cluster.ottla(&["topics", "--delete", "--topic", "gone"]);
    cluster.nodes[2].program = today();
    cluster.spawn(3);
    let directory = cluster.node(3).directory.clone();
    // The name says that the log is removed a day later.
    eventually("node 3 to set the log aside", || {
        let names = std::fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().file_name());
        let mut names = names.map(|name| name.into_string().unwrap());
        names.any(|name| name.starts_with("gone-0.") && name.ends_with("-gone-stray")).then_some(())
    });
}

/// The member has to take every record, and none twice.
fn takes_each_once(history: &History, member: Member) {
    let taken = || -> Vec<u64> {
        let events = member.events().into_iter();
        let number = |event| match event {
            Event::Got { number, .. } => Some(number),
            _ => None,
        };
        events.filter_map(number).collect()
    };
    let acknowledged: BTreeSet<u64> = history.acknowledged.iter().map(|it| it.number).collect();
    await_all_taken(&acknowledged, || taken().into_iter().collect());
    let mut seen = BTreeSet::new();
    let twice: Vec<u64> = taken().into_iter().filter(|number| !seen.insert(*number)).collect();
    assert_eq!(twice, Vec::<u64>::new(), "taken twice");
    member.leave();
}
