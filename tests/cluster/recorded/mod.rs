//! Real clients' operations, recorded and judged by the checker of the simulation, while brokers
//! are killed and paused or the network between them is cut.
//!
//! `OTTLA_RECORDED_SECONDS` sets the duration of the faults (12), `OTTLA_RECORDED_SEED` repeats
//! their order (their effects depend on timing, too).
//!
//! - `recorder`: operations as they are invoked and answered
//! - `producer`, `reader`, `group`: the clients; `polls`: the records that consumers are given
//! - `ending`: the final contents of the replicas, and the verdict
//! - `processes`: brokers are killed and paused
//! - `cuts`: the network between them is cut
//!
//! The clients are librdkafka's. The cuts need network namespaces. Where the machine allows none, that test is skipped
//! and says why.

mod cuts;
mod ending;
mod group;
mod polls;
mod processes;
mod producer;
mod reader;
mod recorder;

use std::sync::Arc;

use crate::chaos::setting;
use crate::checker::history::{Acks, Log};
use crate::harness::Cluster;
use crate::recorded::group::Member;
use crate::recorded::producer::{Sender, Writing};
use crate::recorded::reader::Reader;
use crate::recorded::recorder::Recorder;

/// A topic: its name, its partitions, and the number of replicas that must have an acknowledged
/// record.
struct Topic {
    name: &'static str,
    partitions: i32,
    min_in_sync: &'static str,
}

const TOPICS: &[Topic] = &[
    Topic { name: "recorded-orders", partitions: 3, min_in_sync: "2" },
    // The last in-sync replica alone acknowledges here.
    Topic { name: "recorded-drafts", partitions: 2, min_in_sync: "1" },
];

/// Larger batches are refused.
const MAX_MESSAGE_BYTES: usize = 16_000;

/// Returns all partitions of all topics. A topic's number is its place in `TOPICS`.
fn logs() -> Vec<Log> {
    let of = |(number, topic): (usize, &Topic)| {
        (0..topic.partitions).map(move |partition| Log { topic: number as u32, partition })
    };
    TOPICS.iter().enumerate().flat_map(of).collect()
}

fn log_of(topic: &str, partition: i32) -> Option<Log> {
    let number = TOPICS.iter().position(|known| known.name == topic)?;
    Some(Log { topic: number as u32, partition })
}

const BROKERS: &str = "offsets.topic.num.partitions=3\nauto.create.topics.enable=false\n\
    group.initial.rebalance.delay.ms=0";

const WRITINGS: &[Writing] = &[
    Writing { acks: Acks::All, idempotent: true, rate: 200, patience_ms: 90_000, too_large: None },
    // Impatient: it gives up records that may be there all the same.
    Writing { acks: Acks::All, idempotent: true, rate: 100, patience_ms: 3_000, too_large: None },
    Writing { acks: Acks::All, idempotent: false, rate: 100, patience_ms: 5_000, too_large: None },
    Writing {
        acks: Acks::One,
        idempotent: false,
        rate: 100,
        patience_ms: 5_000,
        too_large: Some(50),
    },
];

/// All clients of a cluster.
struct Clients {
    recorder: Arc<Recorder>,
    senders: Vec<Sender>,
    readers: Vec<Reader>,
    members: Vec<Member>,
}

impl Clients {
    /// Creates the topics, and starts the clients.
    fn start(cluster: &Cluster, seed: u64) -> Clients {
        let max_bytes = MAX_MESSAGE_BYTES.to_string();
        for topic in TOPICS {
            let config =
                [("min.insync.replicas", topic.min_in_sync), ("max.message.bytes", &max_bytes)];
            cluster.create_topic(topic.name, topic.partitions, 3, &config);
        }
        let recorder = Arc::new(Recorder::new());
        let sender = |writing: &Writing| Sender::start(cluster.client(), *writing, &recorder);
        let reader = |committed| {
            Reader::start(cluster.client(), committed, seed ^ u64::from(committed), &recorder)
        };
        let member = |_| Member::start(cluster.client(), &recorder);
        Clients {
            senders: WRITINGS.iter().map(sender).collect(),
            readers: [true, false].map(reader).into(),
            members: (0..2).map(member).collect(),
            recorder,
        }
    }
}

const SEED: &str = "OTTLA_RECORDED_SEED";

/// Returns the duration in seconds, and the seed.
fn settings() -> (u64, u64) {
    let seconds = setting("OTTLA_RECORDED_SECONDS").unwrap_or(12);
    (seconds, setting(SEED).unwrap_or_else(rand::random))
}
