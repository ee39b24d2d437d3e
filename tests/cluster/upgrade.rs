//! A cluster of the last release is upgraded node by node while clients write and read. It can go
//! back, and change its features while it has nodes of both.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use ottla::net::client::{ClientOptions, Connection};
use ottla::net::{HostPort, TcpNetwork};
use ottla::protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsSubtopology, StreamsTopology,
};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use crate::harness::{Cluster, OTTLA, PATIENCE, eventually};
use crate::history::{History, Load, await_one_length, stop_all};
use crate::members::{Event, Member, await_all_taken};
use crate::share_tools::run;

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
    PathBuf::from(OTTLA)
}

/// Restarts one node after the other with `program`, as an operator does it.
fn roll(cluster: &mut Cluster, load: &Load, program: &Path) {
    for id in 1..=3 {
        replace(cluster, id, program.to_owned());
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
    replace(&mut cluster, 3, released);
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

/// Stops a node, and starts it with `program`.
pub fn replace(cluster: &mut Cluster, id: i32, program: PathBuf) {
    cluster.terminate(id);
    cluster.nodes[id as usize - 1].program = program;
    cluster.spawn(id);
}

/// Sends a node the first heartbeat of a member of the streams group `app`. Returns the error code.
fn join_streams_group(cluster: &Cluster, id: i32) -> Option<i16> {
    let (subtopology_id, source_topics) = ("0".into(), vec![TOPIC.into()]);
    let reading = StreamsSubtopology { subtopology_id, source_topics, ..Default::default() };
    let request = StreamsGroupHeartbeatRequest {
        group_id: "app".into(),
        member_id: "thread".into(),
        process_id: Some("process".into()),
        rebalance_timeout_ms: 60_000,
        topology: Some(StreamsTopology { epoch: 0, subtopologies: vec![reading] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };
    let address = HostPort::new("127.0.0.1", cluster.node(id).port);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let connection = Connection::connect(&TcpNetwork, &address, ClientOptions::default());
        Some(connection.await.ok()?.call(&request).await.ok()?.error_code)
    })
}

/// Writes the record with that offset. It has to reach the store and the share group, and the streams group has to
/// take a member.
fn use_groups_and_tiers(cluster: &Cluster, offset: i32) {
    let producer: BaseProducer =
        cluster.client().set("enable.idempotence", "true").create().unwrap();
    let value = format!("job {offset}");
    producer.send(BaseRecord::<(), _>::to(TOPIC).payload(&value)).unwrap();
    producer.flush(PATIENCE).unwrap();
    eventually(&format!("{value} to be only in the store"), || {
        let (_, start) =
            run(cluster, &format!("get-offsets --topic {TOPIC} --time earliest-local"));
        (start == format!("{TOPIC}:0:{}\n", offset + 1)).then_some(())
    });
    let take = ["console-share-consumer", "--topic", TOPIC, "--group", "workers"];
    let take = [&take[..], &["--max-messages", "1", "--timeout-ms", "60000"]].concat();
    assert_eq!(cluster.ottla(&take), format!("{value}\n"));
    eventually("the streams group to take its member", || {
        (1..=3).find(|id| join_streams_group(cluster, *id) == Some(0))
    });
}

#[test]
fn share_group_streams_group_and_tiered_topic_work_through_an_upgrade_and_a_downgrade() {
    let store = tempfile::tempdir().unwrap();
    // The last release starts with the wrong values of the first two keys.
    let settings = format!(
        "group.streams.assignors=com.example.Mine\ngroup.streams.max.size=many\n\
         offsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=1\n\
         remote.log.manager.task.interval.ms=50\nlog.initial.task.delay.ms=0\n\
         ottla.remote.storage.url=file://{}",
        store.path().display()
    );
    let released = released();
    let mut cluster = Cluster::start_program(&released, &settings);
    let tiered = [("remote.storage.enable", "true"), ("local.retention.ms", "1")];
    cluster.create_topic(TOPIC, 1, 3, &tiered);
    for group in ["consumer-groups --group app", "share-groups --group workers"] {
        let reset = format!("{group} --topic {TOPIC} --reset-offsets --to-earliest --execute");
        let (is_ok, text) = run(&cluster, &reset);
        assert!(is_ok, "{reset}: {text}");
    }
    use_groups_and_tiers(&cluster, 0);

    let steps = [today(), released].map(|program| [1, 2, 3].map(|id| (id, program.clone())));
    for (offset, (id, program)) in (1..).zip(steps.concat()) {
        replace(&mut cluster, id, program);
        cluster.await_brokers(3);
        for topic in [TOPIC, "__consumer_offsets", "__share_group_state", "__remote_log_metadata"] {
            cluster.await_in_sync(topic, 3);
        }
        use_groups_and_tiers(&cluster, offset);
    }

    let read = ["console-consumer", "--topic", TOPIC, "--partition", "0", "--offset", "earliest"];
    let read = [&read[..], &["--max-messages", "7", "--timeout-ms", "60000"]].concat();
    let jobs: Vec<String> = (0..7).map(|offset| format!("job {offset}")).collect();
    assert_eq!(cluster.ottla(&read).lines().collect::<Vec<_>>(), jobs);
    let (_, offsets) = run(&cluster, "streams-groups --describe --group app --verbose");
    assert!(offsets.contains(&format!("app {TOPIC} 0 0 - 7 7\n")), "{offsets}");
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
    // They tell a refused commit before a rebalance from an acknowledged one that was lost.
    let mut unusual = member.events();
    unusual.retain(|event| match event {
        Event::Got { number, .. } => twice.contains(number),
        other => !matches!(other, Event::Committed { .. }),
    });
    assert_eq!(twice, Vec::<u64>::new(), "taken twice: {unusual:?}");
    member.leave();
}
