//! Share groups through Ottla's own client and commands.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ottla::client::Cluster as Client;
use ottla::client::options::{ClusterOptions, ConsumerOptions};
use ottla::client::properties::Properties;
use ottla::client::shares::consumer::Acknowledgement::{self, Accept, Release, Renew};
use ottla::client::shares::consumer::{Delivery, Outcomes, ShareConsumer, ShareOptions};
use ottla::types::random::SystemRandom;
use ottla::types::{ErrorCode, TopicName};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use tokio::runtime::Runtime;

use crate::harness::{Cluster, PATIENCE, eventually};

const TOPIC: &str = "jobs";
const GROUP: &str = "workers";
const PARTITIONS: i32 = 3;

/// Three brokers that lead one partition each, and a group that begins at their start.
fn start() -> Cluster {
    let cluster = Cluster::start(
        3,
        "offsets.topic.num.partitions=3\nshare.coordinator.state.topic.num.partitions=3\n\
         transaction.state.log.num.partitions=1",
    );
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[]);
    share_groups(&cluster, "--reset-offsets --group workers --topic jobs --to-earliest --execute");
    cluster
}

/// Writes `count` records to each partition in a transaction, so a marker follows them.
fn produce(cluster: &Cluster, round: &str, count: usize) {
    let producer: BaseProducer = cluster.client().set("transactional.id", "t").create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    for partition in 0..PARTITIONS {
        for index in 0..count {
            let value = format!("{round}-{partition}-{index}");
            let record = BaseRecord::<(), _>::to(TOPIC).partition(partition).payload(&value);
            producer.send(record).map_err(|(error, _)| error).unwrap();
        }
    }
    producer.commit_transaction(PATIENCE).unwrap();
}

/// Returns whether a command line succeeded, and all that it printed with single spaces.
pub fn run(cluster: &Cluster, line: &str) -> (bool, String) {
    let output = cluster.ottla_output(&line.split_whitespace().collect::<Vec<_>>());
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let lines =
        text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n");
    (output.status.success(), lines.collect())
}

fn share_groups(cluster: &Cluster, flags: &str) -> String {
    let (is_ok, text) = run(cluster, &format!("share-groups {flags}"));
    assert!(is_ok, "{flags}: {text}");
    text
}

fn join(runtime: &Runtime, cluster: &Cluster, client_id: &str) -> Arc<ShareConsumer> {
    let client = Client::connect(ClusterOptions::new(&cluster.bootstrap(), client_id).unwrap());
    let client = runtime.block_on(client).unwrap();
    let mut consumer = ConsumerOptions::from_properties(&Properties::default()).unwrap();
    consumer.fetch_max_wait = Duration::from_secs(20);
    let _inside = runtime.enter();
    let options = ShareOptions::new(GROUP, [TopicName::new(TOPIC)], consumer);
    Arc::new(ShareConsumer::start(client, options, &SystemRandom))
}

async fn receive(consumer: &ShareConsumer, count: usize) -> Vec<Delivery> {
    let mut all = Vec::new();
    while all.len() < count {
        let more = consumer.poll(count - all.len(), PATIENCE).await.unwrap();
        assert!(!more.is_empty(), "only {} of {count}: {:?}", all.len(), consumer.trouble());
        all.extend(more);
    }
    all
}

async fn commit(consumer: &ShareConsumer, all: &[Delivery], how: Acknowledgement) -> Outcomes {
    consumer.commit(all.iter().map(|it| (it.partition(), it.record.offset, how))).await
}

async fn settle(consumer: &ShareConsumer, all: &[Delivery], how: Acknowledgement) {
    let outcomes = commit(consumer, all, how).await;
    assert!(!outcomes.is_empty() && outcomes.values().all(Result::is_ok), "{how:?}: {outcomes:?}");
}

fn values(all: &[Delivery]) -> BTreeSet<String> {
    all.iter().map(|it| String::from_utf8_lossy(it.record.value.as_ref().unwrap()).into()).collect()
}

#[test]
fn share_consumer_holds_no_more_than_it_wants_and_outlives_a_broker() {
    let (mut cluster, runtime) = (start(), Runtime::new().unwrap());
    produce(&cluster, "a", 4);
    let first = join(&runtime, &cluster, "first");
    let two = runtime.block_on(receive(&first, 2));
    let queue = runtime.block_on(async {
        let options = ClusterOptions::new(&cluster.bootstrap(), "test").unwrap();
        Client::connect(options).await.unwrap().queue_overview(GROUP).await.unwrap()
    });
    let holders: Vec<_> = queue.partitions.iter().flat_map(|it| &it.holders).collect();
    assert_eq!(holders.iter().map(|holder| holder.records).sum::<i64>(), 2, "{queue:?}");
    assert!(holders.iter().all(|holder| holder.client_id.as_deref() == Some("first")));
    assert!(share_groups(&cluster, "--describe --group workers --queue").contains("\nfirst "));
    let (is_ok, text) = run(
        &cluster,
        "share-groups --reset-offsets --group workers --all-topics --to-latest --execute",
    );
    assert!(!is_ok && text.contains("Share group 'workers' is not empty."), "{text}");

    runtime.block_on(async {
        settle(&first, &two, Renew).await;
        settle(&first, &two[..1], Accept).await;
        let twice = commit(&first, &two[..1], Accept).await.into_values().next().unwrap();
        assert_eq!(twice.unwrap_err().code(), Some(ErrorCode::InvalidRecordState));
        let rest = receive(&first, 10).await;

        // Every leader now has a fetch that would wait for 20 s.
        let waiting = receive(&first, 3);
        tokio::pin!(waiting);
        assert!(tokio::time::timeout(Duration::from_millis(300), &mut waiting).await.is_err());
        let begun = Instant::now();
        let (again, ()) = tokio::join!(waiting, settle(&first, &rest[..3], Release));
        assert!(begun.elapsed() < Duration::from_secs(10), "{:?}", begun.elapsed());
        assert_eq!(values(&again), values(&rest[..3]));
        assert!(again.iter().all(|it| it.delivery_count == 2), "{again:?}");
        settle(&first, &rest, Accept).await;
        assert_eq!(first.held(), 1);
        first.close().await;
    });

    let second = join(&runtime, &cluster, "second");
    let left = runtime.block_on(receive(&second, 1));
    assert_eq!((values(&left), left[0].delivery_count), (values(&two[1..]), 2));
    runtime.block_on(settle(&second, &left, Accept));
    let state = share_groups(&cluster, "--describe --group workers --state");
    let coordinator = (1..=3).find(|id| state.contains(&format!("({id})"))).unwrap();
    cluster.kill(coordinator);
    produce(&cluster, "b", 2);
    runtime.block_on(async {
        let later = receive(&second, 6).await;
        assert!(values(&later).iter().all(|value| value.starts_with("b-")), "{later:?}");
        settle(&second, &later, Accept).await;
    });
    // The start offsets pass the markers, too.
    eventually("no lag", || {
        assert_eq!(runtime.block_on(second.poll(9, Duration::from_millis(50))).unwrap(), []);
        let offsets = share_groups(&cluster, "--describe --group workers");
        (offsets.matches(" 8 0\n").count() == 3).then_some(())
    });
    runtime.block_on(second.close());
    assert!(share_groups(&cluster, "--list --state").contains("workers Empty"));
}

#[test]
fn commands_read_describe_reset_and_delete_a_share_group() {
    let cluster = start();
    produce(&cluster, "a", 2);
    let consume = |flags: &str| {
        let line = "console-share-consumer --topic jobs --group workers --timeout-ms 60000";
        let (is_ok, text) =
            run(&cluster, &format!("{line} --property print.delivery=true {flags}"));
        assert!(is_ok, "{flags}: {text}");
        [1, 2].map(|count| text.matches(&format!("Delivery:{count} a-")).count())
    };
    assert_eq!(consume("--max-messages 1 --release"), [1, 0]);
    assert_eq!(consume("--max-messages 6"), [5, 1]);
    let read = "console-consumer --topic jobs --group readers --from-beginning --max-messages 1";
    assert!(run(&cluster, read).0);

    let reset = "share-groups --reset-offsets --group workers";
    for (line, is_ok, says) in [
        ("share-groups --list --state empty".to_owned(), true, "GROUP STATE\nworkers Empty\n"),
        ("groups --list --share".to_owned(), true, "PROTOCOL\nworkers Share share\n"),
        ("consumer-groups --describe --all-groups".to_owned(), true, "\nreaders jobs "),
        ("consumer-groups --describe --group workers".to_owned(), false, "ottla share-groups"),
        ("share-groups --describe --group readers".to_owned(), false, "does not exist"),
        ("share-groups --describe --group workers --members".to_owned(), true, "no active members"),
        (format!("{reset} --topic jobs:1 --to-offset 1 --export --dry-run"), true, "jobs,1,1\n"),
        (format!("{reset} --topic jobs:7 --to-latest --execute"), false, "\"jobs-7\" do not exist"),
        (format!("{reset} --topic jobs:1 --to-offset 1 --execute"), true, "workers jobs 1 1\n"),
        ("share-groups --describe --group workers".to_owned(), true, "workers jobs 1 1 2\n"),
    ] {
        let (was_ok, text) = run(&cluster, &line);
        assert!(was_ok == is_ok && text.contains(says), "{line}: {text}");
    }
    assert_eq!(run(&cluster, "consumer-groups --list").1, "readers\n");
    assert_eq!(consume("--max-messages 1 --reject"), [1, 0]);

    for (flags, is_ok, says) in [
        ("--delete-offsets --group workers --topic jobs", true, "jobs Successful"),
        ("--describe --group workers", true, "has no offset information"),
        ("--delete --group readers", false, "Group 'readers' is not a share group."),
        ("--delete --all-groups", true, "share groups ('workers') was successful"),
        ("--describe --group workers", false, "Share group 'workers' does not exist."),
    ] {
        let (was_ok, text) = run(&cluster, &format!("share-groups {flags}"));
        assert!(was_ok == is_ok && text.contains(says), "{flags}: {text}");
    }
}

#[test]
fn commands_show_wake_and_cancel_sleepers() {
    let (mut cluster, runtime) = (start(), Runtime::new().unwrap());
    let producer: BaseProducer = cluster.client().create().unwrap();
    let send = |partition: i32, value: &str, delay_ms: &str| {
        let header = Header { key: "ottla.delay.ms", value: Some(delay_ms) };
        let record = BaseRecord::<(), _>::to(TOPIC).partition(partition).payload(value);
        let record = record.headers(OwnedHeaders::new().insert(header));
        producer.send(record).map_err(|(error, _)| error).unwrap();
    };
    for partition in 0..PARTITIONS {
        for value in ["red", "green", "blue"] {
            send(partition, value, "7200000");
        }
    }
    send(0, "now", "0");
    producer.flush(PATIENCE).unwrap();
    let consumer = join(&runtime, &cluster, "worker");
    let take = |count: usize| {
        let all = runtime.block_on(receive(&consumer, count));
        runtime.block_on(settle(&consumer, &all, Accept));
        values(&all).into_iter().collect::<Vec<_>>()
    };
    let says = |cluster: &Cluster, flags: &str, is_ok: bool, says: &str| {
        let (was_ok, text) = run(cluster, &format!("share-groups --group workers {flags}"));
        assert!(was_ok == is_ok && text.contains(says), "{flags}: {text}");
    };
    assert_eq!(take(1), ["now"]);
    for (flags, is_ok, text) in [
        ("--describe --delayed --max-delayed 2", true, "(all) - 0 0 0 9 0 0 0 "),
        (
            "--describe --delayed --topic jobs:0 --offset 1",
            true,
            "is delayed in group 'workers' until",
        ),
        ("--describe --delayed --topic jobs:0 --offset 4", true, "does not exist"),
        ("--describe --delayed --topic jobs:7", false, "does not read a partition jobs-7"),
        ("--wake --topic jobs:0 --offset 3", false, "is not delayed in"),
        ("--wake --topic jobs:0 --offset 1", true, "Woke offset 1 of jobs-0"),
    ] {
        says(&cluster, flags, is_ok, text);
    }
    // Its offset lies below the one that the consumer got before.
    assert_eq!(take(1), ["green"]);
    runtime.block_on(consumer.close());

    // One leader is gone, and the commands follow its partition.
    cluster.kill(1);
    for (flags, text) in [
        ("--cancel --topic jobs --search RED", "Would cancel 3 delayed records."),
        (
            "--cancel --topic jobs --search RED --match-case --execute",
            "Cancelled 0 delayed records.",
        ),
        ("--cancel --topic jobs --search RED --execute", "Cancelled 3 delayed records."),
        ("--wake --topic jobs:1 --all-delayed --execute", "Woke 2 delayed records."),
        ("--wake --topic jobs --all-sleepers", "Would wake 3 delayed records."),
        ("--describe --sleepers", "(all) - 2 0 0 3 0 0 0 "),
        ("--reset-offsets --all-topics --to-latest --dry-run", "wait for their key: 5."),
        ("--reset-offsets --all-topics --to-current --execute", "workers jobs 0 4"),
        ("--describe --sleepers", "(all) - 2 0 0 3 0 0 0 "),
    ] {
        says(&cluster, flags, true, text);
    }
}
