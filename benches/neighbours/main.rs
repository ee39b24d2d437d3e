//! What other clients, and partitions that nobody uses, cost one producer. The yardstick writes 1,000 records a second with
//! acks=all to three brokers. It is measured alone, and right after that beside one neighbour.
//!
//!     ./scripts/bench.sh neighbours [--apart] [CASE ...]
//!
//! `CASES` lists the cases; `sizing` tells what each connection, partition, group, producer and consumer costs. `OTTLA`
//! names another binary to measure. The neighbours' clients run at the lowest priority: they would be on other machines.
//! The benchmark writes 6 GB at a time into the temporary directory.
//!
//! With `--apart` the yardstick writes to three brokers of its own. Then it shares only the machine with its neighbour, so what
//! it still loses is not the brokers' doing.
//!
//! - `yardstick`: the producer, and its report
//! - `time`, `memory`: the neighbours
//! - `sizing`: the costs of one more of everything
//! - `wire`: the requests that they all send
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, dead_code)]

#[path = "../../tests/cluster/attacks.rs"]
mod attacks;
#[path = "../../tests/cluster/harness.rs"]
mod harness;
mod memory;
mod sizing;
mod time;
mod wire;
mod yardstick;

use std::path::PathBuf;

use harness::Cluster;

type Case = fn(&mut Cluster);

const CASES: [(&str, Case); 12] = [
    ("control", time::control),
    ("idle", time::idle_partitions),
    ("reassignment", time::reassignment),
    ("catch-up", time::catch_up),
    ("old-data", time::old_data),
    ("deletion", time::deletion),
    ("min-bytes", time::min_bytes),
    ("fetches", memory::fetches),
    ("http", memory::http_consumers),
    ("descriptions", memory::descriptions),
    ("producers", memory::producers),
    ("sizing", sizing::print),
];

fn main() {
    let chosen: Vec<String> = std::env::args().skip(1).filter(|it| !it.starts_with('-')).collect();
    let names = CASES.map(|(name, _)| name);
    if let Some(unknown) = chosen.iter().find(|name| !names.contains(&name.as_str())) {
        panic!("there is no case {unknown}; there are: {}", names.join(" "));
    }
    ottla::broker::start::open_files::raise_limit();
    let program = std::env::var_os("OTTLA").map_or(harness::OTTLA.into(), PathBuf::from);
    let _apart = std::env::args().any(|it| it == "--apart").then(|| {
        let cluster = Cluster::start_program(&program, "");
        wire::create(&cluster, yardstick::TOPIC, &[&[1, 2, 3]], &[]);
        yardstick::APART_PORT.set(cluster.node(1).port).unwrap();
        cluster
    });
    for (name, case) in CASES {
        if chosen.is_empty() || chosen.iter().any(|it| it == name) {
            let properties = if name == "deletion" { "log.cleaner.backoff.ms=500" } else { "" };
            let mut cluster = Cluster::start_program(&program, properties);
            wire::create(&cluster, yardstick::TOPIC, &[&[1, 2, 3]], &[]);
            case(&mut cluster);
        }
    }
}
