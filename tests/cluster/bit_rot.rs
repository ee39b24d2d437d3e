//! Segments rot or are removed, and the replicas get back what any of them still has.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Duration;

use rdkafka::producer::{FutureProducer, FutureRecord};

use crate::harness::{Cluster, eventually};

const TOPIC: &str = "rotting";

/// Returns the segments of the topic on a node, oldest first.
fn segments(cluster: &Cluster, node: i32) -> Vec<PathBuf> {
    let directory = cluster.node(node).directory.join(format!("{TOPIC}-0"));
    let names = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<PathBuf> =
        names.filter(|path| path.extension().is_some_and(|it| it == "log")).collect();
    found.sort();
    found
}

/// Returns all bytes that a node has of the topic. Replicas close their segments in different
/// places.
fn bytes(cluster: &Cluster, node: i32) -> Vec<u8> {
    segments(cluster, node).iter().flat_map(|path| fs::read(path).unwrap()).collect()
}

fn fill(cluster: &Cluster) {
    let producer: FutureProducer =
        cluster.client().set("linger.ms", "20").set("acks", "all").create().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let payload = vec![b'x'; 10_000];
    runtime.block_on(async {
        let send = |index: usize| {
            let (producer, payload) = (&producer, &payload);
            async move {
                let key = index.to_string();
                let record = FutureRecord::to(TOPIC).key(&key).payload(payload);
                producer.send(record, Duration::from_secs(30)).await.expect("acknowledged");
            }
        };
        for round in 0..5 {
            futures::future::join_all((0..100).map(|index| send(round * 100 + index))).await;
        }
    });
}

/// Runs the tool. Returns true if it found no damage, and its output.
fn verify(cluster: &Cluster) -> (bool, String) {
    let output = cluster.ottla_output(&["log-dirs", "--verify", "--topic-list", TOPIC]);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let complained = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!complained.contains("Error"), "{complained}");
    (output.status.success(), printed)
}

#[test]
fn log_dirs_verify_finds_a_flipped_bit_and_repairs_it_from_a_replica() {
    let cluster = Cluster::start(3, "");
    cluster.create_topic(TOPIC, 1, 3, &[("segment.bytes", "1048576")]);
    fill(&cluster);
    cluster.await_in_sync(TOPIC, 3);
    let (is_sound, printed) = verify(&cluster);
    assert!(is_sound, "{printed}");
    assert_eq!(printed.matches("no damage").count(), 3, "{printed}");

    let leader = cluster.leader(TOPIC, 0);
    let follower = (1..=3).find(|node| *node != leader).unwrap();
    let other = (1..=3).find(|node| *node != leader && *node != follower).unwrap();
    for node in [leader, follower] {
        let place = segments(&cluster, node)[1].clone();
        let original = fs::read(&place).unwrap();
        let file = File::options().write(true).open(&place).unwrap();
        file.write_all_at(&[original[300_000] ^ 4], 300_000).unwrap();

        let (is_sound, printed) = verify(&cluster);
        assert!(!is_sound, "{printed}");
        assert!(printed.contains(&format!("Broker {node}: {TOPIC}-0 in ")), "{printed}");
        assert!(printed.contains(": mended\n"), "{printed}");
        assert!(printed.contains("1 damaged, all mended"), "{printed}");
        assert_eq!(fs::read(&place).unwrap(), original, "broker {node}");
        assert!(bytes(&cluster, node) == bytes(&cluster, other), "the replicas are the same");
        let (is_sound, printed) = verify(&cluster);
        assert!(is_sound, "{printed}");
    }
    cluster.await_in_sync(TOPIC, 3);
}

#[test]
fn replica_with_the_most_left_leads_if_all_have_lost_their_oldest_segments() {
    let mut cluster = Cluster::start(3, "");
    cluster.create_topic(TOPIC, 1, 3, &[("segment.bytes", "1048576")]);
    fill(&cluster);
    cluster.await_in_sync(TOPIC, 3);
    // The first to stop is not in the last ISR, so nothing else speaks for it.
    for (node, removed) in [(1, 1), (2, 4), (3, 4)] {
        cluster.terminate(node);
        for segment in &segments(&cluster, node)[..removed] {
            fs::remove_file(segment).unwrap();
        }
    }
    let left = bytes(&cluster, 1);
    assert!((2..=3).all(|node| bytes(&cluster, node).len() < left.len()));
    (1..=3).for_each(|node| cluster.spawn(node));
    let has_all = |node| {
        // Files come and go meanwhile.
        let read = segments(&cluster, node).into_iter().filter_map(|path| fs::read(path).ok());
        read.collect::<Vec<_>>().concat() == left
    };
    eventually("all have what broker 1 had left", || (1..=3).all(has_all).then_some(()));
}

fn keys(cluster: &Cluster, count: usize) -> Vec<String> {
    let line = format!(
        "console-consumer --topic {TOPIC} --partition 0 --offset earliest --max-messages {count} --timeout-ms 60000 \
         --property print.offset=true --property print.key=true --property print.value=false"
    );
    cluster.ottla(&line.split(' ').collect::<Vec<_>>()).lines().map(str::to_owned).collect()
}

#[test]
fn only_replica_serves_all_that_lies_around_its_missing_segments() {
    let mut cluster = Cluster::start(1, "");
    cluster.create_topic(TOPIC, 1, 1, &[("segment.bytes", "1048576")]);
    fill(&cluster);
    let mut left = keys(&cluster, 500);
    cluster.terminate(1);
    let files = segments(&cluster, 1);
    let base = |index: usize| -> usize {
        files[index].file_stem().unwrap().to_str().unwrap().parse().unwrap()
    };
    for index in [2, 0] {
        fs::remove_file(&files[index]).unwrap();
        left.drain(base(index)..base(index + 1));
    }
    cluster.spawn(1);
    cluster.await_in_sync(TOPIC, 1);
    assert_eq!(keys(&cluster, left.len()), left);
}

#[test]
fn partition_waits_for_a_copied_segment_if_each_replica_lacks_what_another_has() {
    let mut cluster = Cluster::start(3, "");
    cluster.create_topic(TOPIC, 1, 3, &[("segment.bytes", "1048576")]);
    fill(&cluster);
    cluster.await_in_sync(TOPIC, 3);
    let all = keys(&cluster, 500);
    (1..=3).for_each(|node| cluster.terminate(node));
    let first = segments(&cluster, 1).remove(0);
    let saved = fs::read(&first).unwrap();
    for (node, index) in [(1, 0), (2, 3), (3, 3)] {
        fs::remove_file(&segments(&cluster, node)[index]).unwrap();
    }
    (1..=3).for_each(|node| cluster.spawn(node));
    let has_explained = |node| cluster.node(node).log_output().contains("are missing here");
    eventually("the brokers to name their gaps", || (1..=3).all(has_explained).then_some(()));
    cluster.terminate(1);
    fs::write(first, saved).unwrap();
    cluster.spawn(1);
    cluster.await_in_sync(TOPIC, 3);
    assert_eq!(keys(&cluster, 500), all);
}
