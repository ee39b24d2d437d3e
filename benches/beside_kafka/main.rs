//! Ottla beside Kafka 4.4, and beside what the machine itself can do at the same moment.
//!
//!     ./scripts/bench.sh beside_kafka [OPTIONS] [PART...]
//!
//! The parts `one` and `three` have so many brokers with their logs in memory (`/dev/shm`). `disk` and `wide` have three
//! with their logs in `target`. The clusters run in turn, each from the same properties, and share the machine with their
//! client. That is librdkafka on one partition; for `wide` it is franz-go on many. Kafka needs a JDK and Maven, `wide`
//! needs Go, and its counts need `perf`. Allocations are counted only as root, with `objdump`, in a release build that has
//! its symbols (`CARGO_PROFILE_RELEASE_STRIP=none`).
//!
//! `OTTLA` names the binaries to measure instead of this build's, with `:` between them.
//!
//! - `brokers`: starts a cluster; `loads`, `wide`: the clients; `bare`, `relay`: the machine's limits; `table`: the report
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod bare;
mod brokers;
#[allow(dead_code)]
#[path = "../../tests/cluster/harness.rs"]
mod harness;
mod loads;
mod relay;
mod table;
mod wide;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, ValueEnum};

use brokers::{Brokers, Product, TOPIC};
use table::Table;

const MEMORY: &str = "/dev/shm";
const DISK: &str = env!("CARGO_TARGET_TMPDIR");

/// The time of each measurement in memory.
const MEASURED: Duration = Duration::from_secs(5);

/// The name of the relay among the products.
const BARE: &str = "bare loops";

#[derive(Parser)]
struct Options {
    #[arg(long, default_value_t = 2)]
    rounds: usize,
    #[arg(long, default_value_t = 600)]
    disk_seconds: u64,
    /// Records a second in the part `disk`.
    #[arg(long, default_value_t = 10_000)]
    disk_rate: u32,
    /// The part `disk` compacts its topic, instead of deleting old segments.
    #[arg(long)]
    compact: bool,
    #[arg(long)]
    without_kafka: bool,
    #[arg(default_values = ["one", "three", "disk", "wide"])]
    parts: Vec<Part>,
    /// Cargo passes it.
    #[arg(long, hide = true)]
    bench: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Part {
    One,
    Three,
    Disk,
    Wide,
}

fn main() {
    let options = Options::parse();
    let programs = std::env::var_os("OTTLA").unwrap_or(harness::OTTLA.into());
    let mut products: Vec<Product> = std::env::split_paths(&programs).map(Product::Ottla).collect();
    if !options.without_kafka {
        products.push(Product::kafka());
    }
    for part in &options.parts {
        let mut table = Table::default();
        let (each, rounds) = (products.iter(), options.rounds);
        match part {
            Part::One => each.for_each(|product| one_broker(product, rounds, &mut table)),
            Part::Three => each.for_each(|product| three_brokers(product, rounds, &mut table)),
            Part::Disk => each.for_each(|product| on_disk(product, &options, &mut table)),
            // Kafka runs apart: its JVMs are busy long after a load.
            Part::Wide => products
                .chunk_by(|one, next| one.is_kafka() == next.is_kafka())
                .for_each(|products| many_partitions(products, rounds, &mut table)),
        }
        table.print();
    }
}

/// The folder in memory. A system without one has only its temporary folder.
fn memory() -> PathBuf {
    if Path::new(MEMORY).is_dir() { MEMORY.into() } else { std::env::temp_dir() }
}

fn one_broker(product: &Product, rounds: usize, table: &mut Table) {
    let name = product.name();
    let brokers = Brokers::start(product, 1, &memory(), 100);
    loads::warm_up(&brokers, "1");
    let filled = loads::fill(&brokers);
    for _ in 0..rounds {
        let (writing, sending) =
            (bare::receive_and_write(&memory()), bare::read_and_send(&memory()));
        let produced = loads::produce(&brokers, "1", 1024, MEASURED);
        table.throughput("one replica, acks=1, 1 KiB", &name, produced, writing);
        let consumed = loads::consume(&brokers, &filled, MEASURED);
        table.throughput("one replica, consumed", &name, consumed, sending);
        let paced = loads::paced(&brokers, TOPIC, 1_000, 2 * MEASURED);
        let load = "one replica, 1,000 records/s";
        table.latency(load, &name, &paced);
        table.latency(load, BARE, &relay::paced(1, &memory(), 1_000, MEASURED));
    }
}

fn three_brokers(product: &Product, rounds: usize, table: &mut Table) {
    let name = product.name();
    let brokers = Brokers::start(product, 3, &memory(), 100);
    loads::warm_up(&brokers, "all");
    for _ in 0..rounds {
        let (writing, sending) =
            (bare::receive_and_write(&memory()), bare::read_and_send(&memory()));
        let replicating = bare::replicating(writing, sending);
        let large = loads::produce(&brokers, "all", 1024, MEASURED);
        table.throughput("three replicas, acks=all, 1 KiB", &name, large, replicating);
        let small = loads::produce(&brokers, "all", 100, MEASURED);
        table.throughput("three replicas, acks=all, 100 B", &name, small, replicating);
        let paced = loads::paced(&brokers, TOPIC, 1_000, 2 * MEASURED);
        let load = "three replicas, 1,000 records/s";
        table.latency(load, &name, &paced);
        table.latency(load, BARE, &relay::paced(3, &memory(), 1_000, MEASURED));
    }
}

fn on_disk(product: &Product, options: &Options, table: &mut Table) {
    let (name, rate, seconds) = (product.name(), options.disk_rate, options.disk_seconds);
    let brokers = Brokers::start(product, 3, Path::new(DISK), 100);
    loads::warm_up(&brokers, "all");
    let topic = if options.compact { brokers.create_compacted_topic() } else { TOPIC };
    rustix::fs::sync();
    let limit = bare::write_and_sync(Path::new(DISK));
    let written = 3 * rate as usize * loads::RECORD_BYTES / 1_000_000;
    println!(
        "the disk takes {limit:.0} MB/s; three replicas of {rate} records/s write {written} MB/s"
    );
    let paced = loads::paced(&brokers, topic, rate, Duration::from_secs(seconds));
    let load = "three replicas on a disk";
    table.latency(load, &name, &paced);
    drop(brokers);
    let time = Duration::from_secs(seconds.min(60));
    table.latency(load, BARE, &relay::paced(3, Path::new(DISK), rate, time));
}

/// The products take turns at each load, since a machine's speed drifts within minutes.
fn many_partitions(products: &[Product], rounds: usize, table: &mut Table) {
    wide::build_client();
    let start = |product| Brokers::start(product, 3, Path::new(DISK), 1_000);
    let clusters: Vec<Brokers> = products.iter().map(start).collect();
    clusters.iter().for_each(wide::warm_up);
    for load in std::iter::repeat_n(wide::LOADS, rounds).flatten() {
        for (product, brokers) in products.iter().zip(&clusters) {
            table.add(load.name, &product.name(), wide::measure(brokers, load));
        }
        if load.rate > 0 && load.producers == 1 && !products.iter().any(Product::is_kafka) {
            let cpu_us = relay::spread(load.partitions, Path::new(DISK), load.rate, MEASURED);
            table.add(load.name, BARE, vec![("CPU µs/record", cpu_us)]);
        }
    }
}
