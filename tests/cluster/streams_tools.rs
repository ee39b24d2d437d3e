//! Streams groups through Ottla's commands. The members are heartbeats written by hand.

use ottla::client::ClientFailure;
use ottla::client::Cluster as Client;
use ottla::client::options::ClusterOptions;
use ottla::protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsSubtopology, StreamsTopicInfo, StreamsTopology,
};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use tokio::runtime::Runtime;

use crate::harness::{Cluster, PATIENCE, eventually};
use crate::share_tools::run;

const REPARTITION: &str = "app-by-word-repartition";
const CHANGELOG: &str = "app-counts-changelog";

/// One broker, and the group `app`, which has read 2 of the 5 records in `words-0`.
fn start() -> Cluster {
    let cluster = Cluster::start(
        1,
        "offsets.topic.num.partitions=1\ngroup.streams.initial.rebalance.delay.ms=0\n\
         group.streams.assignment.interval.ms=0",
    );
    cluster.create_topic("words", 2, 1, &[]);
    cluster.create_topic("other", 1, 1, &[]);
    let producer: BaseProducer = cluster.client().create().unwrap();
    for _ in 0..5 {
        let record = BaseRecord::<(), _>::to("words").partition(0).payload("tea");
        producer.send(record).map_err(|(error, _)| error).unwrap();
    }
    producer.flush(PATIENCE).unwrap();
    ok(
        &cluster,
        "consumer-groups --reset-offsets --group app --topic words:0 --to-offset 2 --execute",
    );
    cluster
}

/// Reads `source`, repartitions it, and counts.
fn topology(source: &str) -> StreamsTopology {
    let internal = |name: &str| vec![StreamsTopicInfo { name: name.into(), ..Default::default() }];
    let reads = StreamsSubtopology {
        subtopology_id: "0".into(),
        source_topics: vec![source.into()],
        repartition_sink_topics: vec![REPARTITION.into()],
        ..Default::default()
    };
    let counts = StreamsSubtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: internal(REPARTITION),
        state_changelog_topics: internal(CHANGELOG),
        ..Default::default()
    };
    StreamsTopology { epoch: 0, subtopologies: vec![reads, counts] }
}

/// Returns the number of subtopologies in which the member gets tasks.
fn heartbeat(cluster: &Cluster, request: StreamsGroupHeartbeatRequest) -> usize {
    let request =
        &StreamsGroupHeartbeatRequest { group_id: "app".into(), member_id: "m1".into(), ..request };
    let options = ClusterOptions::new(&cluster.bootstrap(), "app\x1b[2J").unwrap();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(options).await.unwrap();
        let response = client.call_coordinator("app", |connection, _| async move {
            let response = connection.call(request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        });
        response.await.unwrap().active_tasks.unwrap_or_default().len()
    })
}

fn join(cluster: &Cluster, source: &str) -> usize {
    let request = StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: 60_000,
        topology: Some(topology(source)),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some("p1".into()),
        ..Default::default()
    };
    heartbeat(cluster, request)
}

fn leave(cluster: &Cluster) {
    heartbeat(cluster, StreamsGroupHeartbeatRequest { member_epoch: -1, ..Default::default() });
}

fn ok(cluster: &Cluster, line: &str) -> String {
    let (is_ok, text) = run(cluster, line);
    assert!(is_ok, "{line}: {text}");
    text
}

/// Runs command lines, each with whether it succeeds and a part of what it prints.
fn expect(cluster: &Cluster, dialogue: &[(&str, bool, &str)]) {
    for (line, succeeds, says) in dialogue {
        let line = line.replace('@', "streams-groups --group app");
        let (is_ok, text) = run(cluster, &line);
        assert!(is_ok == *succeeds && text.contains(says), "{line}: {is_ok}\n{text}");
    }
}

fn topics(cluster: &Cluster) -> Vec<String> {
    ok(cluster, "topics --list --exclude-internal").lines().map(str::to_owned).collect()
}

/// That keeps out the nodes of release 0.2.0, which would pass over the group's records.
#[test]
fn first_streams_group_stores_streams_version() {
    let cluster = start();
    eventually("a heartbeat to store the level", || {
        join(&cluster, "words");
        cluster.node(1).log_output().contains("streams.version is stored").then_some(())
    });
}

#[test]
fn streams_group_is_described_and_is_not_changed_while_it_runs() {
    let cluster = start();
    join(&cluster, "absent");
    expect(
        &cluster,
        &[
            ("streams-groups --list --state NotReady", true, "GROUP STATE\napp NotReady\n"),
            ("@ --describe --state", true, "Warning: Streams group 'app': "),
            ("@ --describe --members", true, "absent"),
        ],
    );
    leave(&cluster);
    eventually("tasks in both subtopologies", || (join(&cluster, "words") == 2).then_some(()));
    expect(
        &cluster,
        &[
            ("groups --list --streams", true, "app Streams streams\n"),
            ("@ --describe", true, "app words 0 3\napp words 1 0\n"),
            ("@ --describe --verbose", true, "app words 0 2 - 5 3\n"),
            (
                "@ --describe --members",
                true,
                "app m1 p1 app\u{fffd}[2J ACTIVE: 0:[0,1]; 1:[0,1];\n",
            ),
            ("@ --describe --state", true, "(1) sticky Stable 1\n"),
            ("@ --describe --history", true, "member m1 at /127.0.0.1 joined"),
            ("@ --describe --topology", false, "No topology description is stored"),
            (
                "consumer-groups --describe --group app",
                false,
                "use 'ottla streams-groups --describe'",
            ),
            (
                "streams-groups --describe --group none",
                false,
                "Streams group 'none' does not exist.",
            ),
            ("kafka-streams-groups --describe --group none", false, "GroupIdNotFoundException"),
            ("@ --delete --delete-all-internal-topics", false, "is not EMPTY"),
            ("@ --delete-offsets --all-input-topics", false, "its offsets are in use"),
            (
                "@ --reset-offsets --all-input-topics --to-latest --execute --delete-all-internal-topics",
                false,
                "the current state is Stable",
            ),
        ],
    );
    assert_eq!(ok(&cluster, "consumer-groups --list"), "");
    assert_eq!(topics(&cluster), [REPARTITION, CHANGELOG, "other", "words"]);
}

#[test]
fn stopped_streams_group_is_reset_and_deleted_with_only_its_own_topics() {
    let cluster = start();
    eventually("tasks in both subtopologies", || (join(&cluster, "words") == 2).then_some(()));
    leave(&cluster);
    ok(
        &cluster,
        "consumer-groups --reset-offsets --group plain --topic other --to-latest --execute",
    );
    let reset = "@ --reset-offsets --to-latest --execute";
    expect(
        &cluster,
        &[
            (
                "@ --reset-offsets --all-input-topics --shift-by 1 --dry-run --export",
                true,
                "words,0,3\n",
            ),
            (
                &format!("{reset} --all-input-topics --delete-internal-topic words"),
                false,
                "nothing was changed",
            ),
            (
                &format!("{reset} --input-topic other --delete-all-internal-topics"),
                false,
                "not part of the group",
            ),
            // The manual's step after a restore, which covers repartition topics too.
            (
                "consumer-groups --reset-offsets --group app --all-topics --shift-by 0 --execute",
                true,
                "app words 0 2\n",
            ),
            ("@ --describe", true, "app words 0 3\n"),
            (
                &format!("{reset} --input-topic words --delete-internal-topic {REPARTITION}"),
                true,
                "app words 0 5\n",
            ),
            ("@ --describe", true, "app words 0 0\napp words 1 0\n"),
            ("@ --delete-offsets --input-topic words:1", true, "STATUS\nwords 1 Successful\n"),
            ("@ --delete-offsets --all-input-topics", true, "STATUS\nwords 0 Successful\n"),
            ("streams-groups --delete --group plain", false, "is not a streams group"),
            (
                "streams-groups --describe --group plain",
                false,
                "use 'ottla consumer-groups --describe'",
            ),
        ],
    );
    assert_eq!(topics(&cluster), [CHANGELOG, "other", "words"]);
    let line = "streams-groups --delete --all-groups --delete-all-internal-topics";
    expect(&cluster, &[(line, true, "topics of the streams groups ('app') was successful")]);
    assert_eq!(topics(&cluster), ["other", "words"]);
    assert_eq!(ok(&cluster, "groups --list"), "GROUP TYPE PROTOCOL\nplain Classic\n");
}
