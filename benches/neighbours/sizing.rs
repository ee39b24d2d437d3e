//! What one more of everything costs a broker: its memory, and its processor time while it is idle or at work.

use std::io::Write;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use ottla::protocol::messages::api_versions::ApiVersionsRequest;
use ottla::protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla::protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};

use crate::harness::{Cluster, eventually};
use crate::{attacks, memory, wire};

const IDLE: Duration = Duration::from_secs(8);

/// The state of all three brokers together while no client works.
struct Resting {
    bytes: f64,
    cores: f64,
}

impl Resting {
    fn of(cluster: &Cluster) -> Self {
        sleep(IDLE / 2);
        let before = cluster.cpu_seconds();
        sleep(IDLE);
        let cores = (cluster.cpu_seconds() - before) / IDLE.as_secs_f64();
        Self { bytes: cluster.resident_bytes().iter().sum::<u64>() as f64, cores }
    }
}

/// Makes `count` of something, and prints what each has cost. Returns what has to be kept.
fn each<T>(
    cluster: &Cluster,
    before: &mut Resting,
    what: &str,
    count: usize,
    make: impl FnOnce() -> T,
) -> T {
    let cpu_before = cluster.cpu_seconds();
    let made = make();
    let making_us = (cluster.cpu_seconds() - cpu_before) * 1e6 / count as f64;
    let after = Resting::of(cluster);
    let kb = (after.bytes - before.bytes) / 1e3 / count as f64;
    let idle_us = (after.cores - before.cores) * 1e6 / count as f64;
    println!(
        "  {what} (of {count}): {kb:.2} kB; {making_us:.0} µs to make it, {idle_us:.2} µs a second while idle"
    );
    *before = after;
    made
}

fn commit(cluster: &Cluster, groups: usize) {
    let partition =
        |partition_index| OffsetCommitRequestPartition { partition_index, ..Default::default() };
    let partitions = (0..10).map(partition).collect();
    let topics =
        vec![OffsetCommitRequestTopic { name: "read".into(), partitions, ..Default::default() }];
    let mut streams = [1, 2, 3].map(|node| wire::connect(cluster, node));
    for group in 0..groups {
        let group_id = format!("group-{groups}-{group}").as_str().into();
        let request =
            OffsetCommitRequest { group_id, topics: topics.clone(), ..Default::default() };
        eventually("the group's coordinator", || {
            let find =
                FindCoordinatorRequest { key: request.group_id.clone(), ..Default::default() };
            let node = wire::call(&mut streams[0], 3, &find).node_id;
            let stream = streams.get_mut(usize::try_from(node - 1).ok()?)?;
            (wire::call(stream, 8, &request).topics[0].partitions[0].error_code == 0).then_some(())
        });
    }
}

fn catching_up(cluster: &Cluster, count: usize) {
    let request = memory::far_behind(cluster);
    sleep(IDLE / 2);
    cluster.forget_peaks();
    let (before, cpu_before, began) =
        (cluster.resident_bytes()[0], cluster.cpu_seconds(), Instant::now());
    let bytes: usize = thread::scope(|scope| {
        let read =
            || memory::read_on(wire::connect(cluster, 1), &request, &|| began.elapsed() < IDLE / 2);
        let consumers: Vec<_> = (0..count).map(|_| scope.spawn(read)).collect();
        consumers.into_iter().map(|consumer| consumer.join().unwrap()).sum()
    });
    let kb = (cluster.peak_resident_bytes()[0] - before) as f64 / 1e3 / count as f64;
    let cpu = (cluster.cpu_seconds() - cpu_before) / (bytes as f64 / 1e9);
    println!("  consumer that catches up (of {count}): {kb:.0} kB; {cpu:.2} s for each GB");
}

pub fn print(cluster: &mut Cluster) {
    println!("sizing: memory and processor time of one more");
    let cluster = &*cluster;
    catching_up(cluster, 200);
    wire::create(cluster, "read", &[&[1][..]; 10], &[]);
    commit(cluster, 200);
    let resting = &mut Resting::of(cluster);
    let hello = attacks::frame(0, &ApiVersionsRequest::default());
    let connect = |_| {
        let mut stream = wire::connect(cluster, 1);
        stream.write_all(&hello).unwrap();
        attacks::answer(&mut stream);
        stream
    };
    let _connections =
        each(cluster, resting, "connection", 5_000, || Vec::from_iter((0..5_000).map(connect)));
    each(cluster, resting, "group with ten offsets", 20_000, || commit(cluster, 20_000));
    // The first ones also fill the catalog's cache.
    for what in ["producer id in one replica, the first", "producer id in one replica, later"] {
        each(cluster, resting, what, 200_000, || {
            memory::write_once(&mut wire::connect(cluster, 1), "read", 200_000);
        });
    }
    each(cluster, resting, "replica of a partition", 12_000, || {
        wire::create_many(cluster, 2_000, 3)
    });
}
