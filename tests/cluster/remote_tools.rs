//! Tiered topics through Ottla's own client and commands.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla::client::options::{ClusterOptions, ConsumerOptions};
use ottla::client::properties::Properties;
use ottla::client::reading::PageSize;
use ottla::client::{ClientFailure, Cluster as Client};
use ottla::protocol::own::describe_remote_logs::{DescribeRemoteLogsRequest, RequestedRemoteLog};
use ottla::types::{ErrorCode, Offset, TopicPartition};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use tokio::runtime::Runtime;

use crate::harness::{Cluster, PATIENCE, eventually};

const TOPIC: &str = "archive";
/// Each fills a segment, so each becomes an object.
const RECORDS: usize = 4;

/// One broker whose topic has all its records only in `store`.
fn start(store: &Path) -> Cluster {
    let settings = format!(
        "ottla.remote.storage.url={}\nremote.log.manager.task.interval.ms=50\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=1\nremote.fetch.max.wait.ms=1",
        store.display()
    );
    let cluster = Cluster::start(1, &settings);
    cluster.create_topic("plain", 1, 1, &[]);
    let tiered = [
        ("remote.storage.enable", "true"),
        ("local.retention.ms", "1"),
        ("internal.segment.bytes", "1500"),
    ];
    cluster.create_topic(TOPIC, 1, 1, &tiered);
    let producer: BaseProducer = cluster.client().create().unwrap();
    for index in 0..RECORDS {
        let value = index.to_string().repeat(1000);
        producer.send(BaseRecord::<(), _>::to(TOPIC).payload(&value)).unwrap();
        producer.flush(PATIENCE).unwrap();
    }
    eventually("the local segments to go", || {
        (offset(&cluster, "earliest-local") == "archive:0:4\n").then_some(())
    });
    cluster
}

/// Returns the exit code of a command line, and all that it printed with single spaces.
fn run(cluster: &Cluster, line: &str) -> (i32, String) {
    let output = cluster.ottla_output(&line.split(' ').collect::<Vec<_>>());
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    (output.status.code().unwrap(), text.lines().map(|line| words(line) + "\n").collect())
}

fn offset(cluster: &Cluster, time: &str) -> String {
    run(cluster, &format!("get-offsets --topic {TOPIC} --time {time}")).1
}

#[track_caller]
fn assert_says(cluster: &Cluster, line: &str, code: i32, texts: &[&str]) {
    let said = run(cluster, line);
    assert!(said.0 == code && texts.iter().all(|text| said.1.contains(text)), "{line}: {said:?}");
}

/// The files of the objects that `--objects` lists.
fn objects(cluster: &Cluster, store: &Path) -> Vec<PathBuf> {
    let id = run(cluster, "cluster cluster-id").1;
    let folder = store.join(id.split_whitespace().last().unwrap());
    let listed = run(cluster, "remote --describe --objects").1;
    listed.lines().skip(1).map(|row| folder.join(row.rsplit(' ').next().unwrap())).collect()
}

/// Reads a page as the console does, and returns the number of its records.
fn read(cluster: &Cluster, from: i64, api_timeout: Duration) -> Result<usize, ClientFailure> {
    let options = ClusterOptions::new(&cluster.bootstrap(), "test").unwrap();
    let reading = ConsumerOptions::from_properties(&Properties::default()).unwrap();
    let (partition, size) =
        (TopicPartition::new(TOPIC, 0), PageSize { records: 9, bytes: 1 << 20 });
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(ClusterOptions { api_timeout, ..options }).await?;
        let read = client.read_records(&partition, Offset(from)..Offset(9), size, &reading).await?;
        Ok(read.records.len())
    })
}

#[test]
fn commands_show_both_tiers_and_name_objects_that_are_changed_or_missing() {
    let store = tempfile::tempdir().unwrap();
    let cluster = start(store.path());
    let offsets = ["earliest", "latest-tiered", "earliest-pending-upload"];
    assert_eq!(
        offsets.map(|time| offset(&cluster, time)),
        ["archive:0:0\n", "archive:0:3\n", "archive:0:4\n"]
    );
    assert_says(&cluster, "remote --describe", 0, &["archive 0 1 0-3 4 ", "BROKER PUT GET"]);
    assert!(!run(&cluster, "remote --describe").1.contains("plain"));
    assert_says(&cluster, "remote --verify", 0, &["archive sound 4 "]);
    assert_says(&cluster, "remote --verify --topic plain", 1, &["'plain' is not tiered"]);
    assert_says(&cluster, "remote --describe --topic archive --partitions 1", 1, &["no partition"]);

    let files = objects(&cluster, store.path());
    let mut changed = fs::read(&files[1]).unwrap();
    changed[500] ^= 1;
    fs::write(&files[1], changed).unwrap();
    fs::remove_file(&files[3]).unwrap();
    let findings = [
        "archive DAMAGED 2 ",
        "archive-0, offsets 1 to 1: the object ",
        " is damaged: ",
        "archive-0, offsets 3 to 3: the object ",
        " is missing",
    ];
    assert_says(&cluster, "remote --verify", 2, &findings);
    let refusal = read(&cluster, 3, Duration::from_secs(2)).unwrap_err().to_string();
    assert!(refusal.contains("archive-0") && refusal.contains("is missing"), "{refusal}");
    assert_says(&cluster, "remote --describe", 2, &["Problems:", "is missing"]);

    let away = store.path().with_extension("away");
    fs::rename(store.path(), &away).unwrap();
    assert_says(&cluster, "remote --verify", 1, &["archive unknown 0 ", "the store is not there"]);
    fs::rename(&away, store.path()).unwrap();
}

#[test]
fn client_waits_for_remote_records_and_lists_objects_in_pages() {
    let store = tempfile::tempdir().unwrap();
    let cluster = start(store.path());
    assert_eq!(read(&cluster, 0, PATIENCE).unwrap(), RECORDS);
    let options = ClusterOptions::new(&cluster.bootstrap(), "test").unwrap();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(options).await.unwrap();
        let broker = client.any().await.unwrap();
        let page = |segments_from| RequestedRemoteLog {
            topic: TOPIC.into(),
            segments_from,
            max_segments: 3,
            ..Default::default()
        };
        let stale = RequestedRemoteLog { current_leader_epoch: 9, ..page(0) };
        for (partitions, expected) in [
            (vec![page(0)], Ok((3, Some(Offset(3))))),
            (vec![page(1)], Ok((3, None))),
            (vec![page(3)], Ok((1, None))),
            (vec![stale], Err(ErrorCode::UnknownLeaderEpoch.code())),
            (vec![page(0), page(1)], Err(ErrorCode::InvalidRequest.code())),
        ] {
            let request = DescribeRemoteLogsRequest { partitions };
            let response = broker.call_at(0, &request).await.unwrap();
            let found = match response.partitions.first() {
                Some(log) if log.error_code == 0 => Ok((log.segments.len(), log.next_page())),
                Some(log) => Err(log.error_code),
                None => Err(response.error_code),
            };
            assert_eq!(found, expected, "{request:?}");
        }
    });
}
