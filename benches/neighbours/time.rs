//! Neighbours that take time: of the processors, or of the disk.

use std::thread::sleep;
use std::time::Duration;

use ottla::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla::protocol::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use ottla::protocol::messages::fetch::FetchRequest;
use ottla::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};

use crate::harness::{Cluster, PATIENCE};
use crate::wire::{self, MB};
use crate::yardstick::{self, TOPIC, alone, beside};

/// The topic with much data, which node 1 leads.
const LARGE: &str = "large";
const PARTITIONS: i32 = 6;

/// Shows what the machine's scheduler makes of the yardstick once no core is free, whatever the brokers do.
pub fn control(cluster: &mut Cluster) {
    let quiet = alone(cluster);
    let spin = |_, goes_on: &dyn Fn() -> bool| (0..).take_while(|_| goes_on()).count();
    let (sample, _) = beside(cluster, ottla::storage::cores(), spin);
    sample.report(&quiet, "control: a busy loop on each core, which never talks to a broker", "");
}

pub fn idle_partitions(cluster: &mut Cluster) {
    // Long enough for all that a broker does at intervals.
    let alone = |cluster: &Cluster| {
        yardstick::measure(cluster, |elapsed| elapsed < 5 * yardstick::MEASURED)
    };
    let quiet = alone(cluster);
    wire::create_many(cluster, 5_000, 3);
    rustix::fs::sync();
    // The first checkpoints of the new logs are over by then.
    sleep(Duration::from_secs(5));
    alone(cluster).report(&quiet, "10,000 idle partitions with three replicas", "");
}

/// The size of the large topic on a node.
fn size_on(cluster: &Cluster, node: i32) -> u64 {
    let folders =
        (0..PARTITIONS).filter_map(|partition| cluster.node(node).replica(LARGE, partition));
    let files =
        folders.flat_map(|folder| std::fs::read_dir(folder).into_iter().flatten().flatten());
    let segments = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
    segments.map(|file| file.metadata().map_or(0, |it| it.len())).sum()
}

/// Measures until a node has so much of the large topic.
fn while_copied_to(cluster: &Cluster, node: i32, size_bytes: u64) -> yardstick::Sample {
    let mut looked_at = Duration::ZERO;
    yardstick::measure(cluster, |elapsed| {
        assert!(elapsed < 3 * PATIENCE, "the copy does not end");
        if elapsed < looked_at + Duration::from_millis(250) {
            return true;
        }
        looked_at = elapsed;
        size_on(cluster, node) < size_bytes
    })
}

pub fn reassignment(cluster: &mut Cluster) {
    wire::create(cluster, LARGE, &[&[1][..]; PARTITIONS as usize], &[]);
    wire::fill(cluster, LARGE, PARTITIONS, 3_000, 500);
    wire::evict(cluster, LARGE);
    let (quiet, size_bytes) = (alone(cluster), size_on(cluster, 1));
    let moved =
        |partition_index| ReassignablePartition { partition_index, replicas: Some(vec![2]) };
    let topic =
        ReassignableTopic { name: LARGE.into(), partitions: (0..PARTITIONS).map(moved).collect() };
    let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
    assert_eq!(wire::call(&mut wire::connect(cluster, 1), 0, &request).error_code, 0);
    let sample = while_copied_to(cluster, 2, size_bytes);
    sample.report(&quiet, "a reassignment that copies 3 GB", &sample.rate(size_bytes as usize));
}

pub fn catch_up(cluster: &mut Cluster) {
    wire::create(cluster, LARGE, &[&[1, 2][..]; PARTITIONS as usize], &[]);
    cluster.terminate(2);
    wire::fill(cluster, LARGE, PARTITIONS, 2_000, 500);
    wire::evict(cluster, LARGE);
    let (quiet, size_bytes) = (alone(cluster), size_on(cluster, 1));
    cluster.spawn(2);
    let sample = while_copied_to(cluster, 2, size_bytes);
    sample.report(&quiet, "a broker that catches up with 2 GB", &sample.rate(size_bytes as usize));
}

pub fn old_data(cluster: &mut Cluster) {
    wire::create(cluster, LARGE, &[&[1][..]; PARTITIONS as usize], &[]);
    wire::fill(cluster, LARGE, PARTITIONS, 3_000, 64);
    let quiet = alone(cluster);
    for (source, is_cold) in [("the page cache", false), ("the disk", true)] {
        if is_cold {
            wire::evict(cluster, LARGE);
        }
        let (sample, bytes) = beside(cluster, PARTITIONS as usize, |partition, goes_on| {
            let (mut stream, mut bytes) = (wire::connect(cluster, 1), 0);
            let first = wire::fetch(LARGE, [(partition as i32, 0)], 0);
            let mut request = first.clone();
            while goes_on() {
                match wire::consume(&mut stream, &mut request) {
                    0 if is_cold => wire::evict(cluster, LARGE),
                    0 => {}
                    more => {
                        bytes += more;
                        continue;
                    }
                }
                request = first.clone();
            }
            bytes
        });
        sample.report(&quiet, &format!("6 consumers of old data in {source}"), &sample.rate(bytes));
    }
    let (sample, count) = beside(cluster, 1, |_, goes_on| {
        let by_time = |partition_index| ListOffsetsPartition {
            partition_index,
            timestamp: -3,
            ..Default::default()
        };
        let topic = ListOffsetsTopic {
            name: LARGE.into(),
            partitions: (0..PARTITIONS).map(by_time).collect(),
        };
        let request =
            ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
        let mut stream = wire::connect(cluster, 1);
        let ask = |_: &usize| {
            wire::evict(cluster, LARGE);
            wire::call(&mut stream, 7, &request);
            goes_on()
        };
        (0..).take_while(ask).count()
    });
    sample.report(&quiet, "ListOffsets by time, from the disk", &format!("{count} requests"));
}

pub fn deletion(cluster: &mut Cluster) {
    let quiet = alone(cluster);
    let (sample, count) = beside(cluster, 1, |_, goes_on| {
        let all = DeleteRecordsPartition { partition_index: 0, offset: -1 };
        let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions: vec![all] }];
        let (request, mut stream) =
            (DeleteRecordsRequest { topics, timeout_ms: 30_000 }, wire::connect(cluster, 1));
        let delete = |_: &usize| {
            assert_eq!(wire::call(&mut stream, 2, &request).topics[0].partitions[0].error_code, 0);
            sleep(Duration::from_millis(100));
            goes_on()
        };
        (0..).take_while(delete).count()
    });
    sample.report(
        &quiet,
        "DeleteRecords on its own partition, ten times a second",
        &format!("{count} requests"),
    );

    let configs = [("segment.bytes", "5000000"), ("cleanup.policy", "delete")];
    wire::create(cluster, LARGE, &[&[1, 2, 3]], &configs);
    wire::fill(cluster, LARGE, 1, 500, 500);
    let compact =
        ["configs", "--alter", "--topic", LARGE, "--add-config", "cleanup.policy=compact"];
    assert!(cluster.ottla_output(&compact).status.success());
    let sample = yardstick::measure(cluster, |elapsed| elapsed < yardstick::MEASURED);
    let left = size_on(cluster, 1) as usize / MB;
    sample.report(&quiet, "compaction of 500 MB on each broker", &format!("{left} MB are left"));
}

pub fn min_bytes(cluster: &mut Cluster) {
    let quiet = alone(cluster);
    let (sample, bytes) = beside(cluster, 10, |_, goes_on| {
        let mut stream = wire::connect(cluster, 1);
        let mut request =
            FetchRequest { min_bytes: 1 << 20, ..wire::fetch(TOPIC, [(0, 0)], 2_000) };
        std::iter::from_fn(|| goes_on().then(|| wire::consume(&mut stream, &mut request))).sum()
    });
    sample.report(
        &quiet,
        "10 consumers of its records with fetch.min.bytes of 1 MiB",
        &sample.rate(bytes),
    );
}
