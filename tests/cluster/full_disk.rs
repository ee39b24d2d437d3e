//! One of three disks is full. Others lead and acknowledge, everything can be read, and once there
//! is room again all is as before.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{Message, Offset, TopicPartitionList};

use crate::harness::{Cluster, Host, PATIENCE, eventually, free_port, ottla_command};
use crate::history::{Load, settle};
use crate::namespaces::{Needs, is_inside, run_inside};

const TOPIC: &str = "filled";
const LATER: &str = "later";
const PARTITIONS: i32 = 6;

const NEEDS: Needs =
    Needs { about: "a full disk", spaces: &[], probe: "mount -t tmpfs -o size=1m probe /tmp" };

#[test]
fn other_brokers_lead_and_acknowledge_while_one_disk_is_full() {
    run_inside("full_disk::inside", &NEEDS, &[]);
}

/// Not a test by itself: the one above runs it where it may mount a small disk.
#[test]
#[ignore = "the test of a full disk runs it in namespaces of its own"]
fn inside() {
    if !is_inside() {
        return;
    }
    let disk = tempfile::tempdir().expect("a temporary directory");
    let mount = ["-t", "tmpfs", "-o", "size=200m", "small"];
    let mounted = Command::new("mount").args(mount).arg(disk.path()).status();
    assert!(mounted.expect("mount").success());
    let data = disk.path().join("data");
    let url = format!("http://127.0.0.1:{}", free_port());
    let mut cluster = start(&data, &url);
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let load = Load::start_with_defaults(&cluster, TOPIC, PARTITIONS, 600);
    load.await_progress(1_000);
    assert!(health(&url).contains("\"ready\""), "{}", health(&url));

    let mut reader = Reader::start(&cluster);
    reader.read_on();

    let began = Instant::now();
    let junk = disk.path().join("junk");
    fill(&junk);
    eventually("the broker to say that its disk is full", || {
        health(&url).contains("disk_full").then_some(())
    });
    eprintln!("{}", health(&url));
    await_without(&cluster, TOPIC, 2);
    load.await_progress(5_000);
    let reading = Instant::now();
    reader.read_on();
    eprintln!("read on within {:?}", reading.elapsed());
    let timeline = cluster.ottla(&["timeline", "--limit", "100"]);
    assert!(timeline.contains("because the disk of broker 2 is full"), "{timeline}");
    let create = ["topics", "--create", "--topic", LATER, "--partitions", "3"];
    cluster.ottla(&[&create[..], &["--replication-factor", "3"]].concat());
    await_without(&cluster, LATER, 2);
    let span = began..Instant::now();

    // The broker can also start with a full disk.
    cluster.kill(2);
    cluster.spawn(2);
    eventually("the broker to be back on its full disk", || {
        health(&url).contains("disk_full").then_some(())
    });
    await_without(&cluster, TOPIC, 2);

    std::fs::remove_file(&junk).expect("making room");
    eventually("the broker to be ready again", || health(&url).contains("\"ready\"").then_some(()));
    cluster.await_in_sync(TOPIC, 3);
    cluster.await_in_sync(LATER, 3);
    load.await_progress(1_000);
    // A consumer that closes waits for its coordinator.
    drop(reader);
    let history = settle(&mut cluster, load, TOPIC, PARTITIONS);
    let gaps = (0..PARTITIONS).map(|partition| history.longest_gap(partition, &span));
    let gaps: Vec<Duration> = gaps.collect();
    eprintln!("the longest gap between acknowledgements, by partition: {gaps:?}");
    // The goal is 1 s, but everything takes longer on a busy machine.
    assert!(gaps.iter().all(|gap| *gap < Duration::from_secs(5)), "{gaps:?}");
    history.check(&cluster, TOPIC, PARTITIONS);
}

/// Starts three brokers. The second has its data in `data`, and reports its health at `url`.
fn start(data: &Path, url: &str) -> Cluster {
    let here = Host { address: "127.0.0.1".to_owned(), enter: Vec::new() };
    let data_there = format!("OTTLA_LOG_DIRS={}", data.display());
    let enter = vec!["env".to_owned(), data_there, format!("OTTLA_HTTP_LISTENERS={url}")];
    let there = Host { enter, ..here.clone() };
    let mut cluster = Cluster::start_on(&[here.clone(), there, here], 1, "");
    cluster.nodes[1].directory = data.to_owned();
    cluster.nodes[1].directories = vec![data.to_owned()];
    cluster
}

/// Fills the rest of the disk.
fn fill(junk: &Path) {
    let mut file = File::create(junk).expect("a file");
    let zeros = vec![0; 64 << 10];
    let full = (0..1_000_000).find_map(|_| file.write_all(&zeros).err());
    assert_eq!(full.expect("an end").kind(), std::io::ErrorKind::StorageFull);
}

fn health(url: &str) -> String {
    let output = ottla_command().args(["health", "--url", url]).output();
    String::from_utf8_lossy(&output.expect("running the tool").stdout).into_owned()
}

/// Waits until the node leads no partition of the topic and is in none of its ISRs.
fn await_without(cluster: &Cluster, topic: &str, node: i32) {
    eventually(&format!("node {node} to have left {topic}"), || {
        let metadata = cluster.metadata()?;
        let topic = metadata.topics().iter().find(|found| found.name() == topic)?;
        let mut partitions = topic.partitions().iter();
        let has_left = partitions.all(|it| it.leader() > 0 && !it.isr().contains(&node));
        (has_left && !topic.partitions().is_empty()).then_some(())
    });
}

/// A consumer that reads the whole topic, with its position in each partition.
struct Reader {
    consumer: BaseConsumer,
    next: [i64; PARTITIONS as usize],
}

impl Reader {
    fn start(cluster: &Cluster) -> Reader {
        let consumer: BaseConsumer = cluster.client().set("group.id", "none").create().unwrap();
        let mut all = TopicPartitionList::new();
        for partition in 0..PARTITIONS {
            all.add_partition_offset(TOPIC, partition, Offset::Beginning).unwrap();
        }
        consumer.assign(&all).expect("an assignment");
        Reader { consumer, next: [0; PARTITIONS as usize] }
    }

    /// Reads up to the present ends of the partitions.
    fn read_on(&mut self) {
        let end = |partition| self.consumer.fetch_watermarks(TOPIC, partition, PATIENCE);
        let ends: Vec<i64> = (0..PARTITIONS).map(|it| end(it).expect("its ends").1).collect();
        eventually(&format!("all up to {ends:?} to be read"), || {
            while self.next.iter().zip(&ends).any(|(next, end)| next < end) {
                let message = self.consumer.poll(Duration::from_millis(100))?.expect("a record");
                self.next[message.partition() as usize] = message.offset() + 1;
            }
            Some(())
        });
    }
}
