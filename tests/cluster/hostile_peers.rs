//! Broken and hostile peers against one real broker. The configuration bounds the memory that they
//! cost, and other clients are served all the while. `benches/hostile.rs` measures how quickly.

use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use crate::attacks::{self, LIMITS, TOPIC};
use crate::harness::{Cluster, PATIENCE};

const MIB: u64 = 1 << 20;

/// The number of idle connections, if the machine lets one process have as many.
const IDLE: usize = 10_000;

/// The number of files that this process needs beside them.
const OTHER_FILES: u64 = 1_000;

/// A broker under attack.
struct Target {
    cluster: Cluster,
}

impl Target {
    /// Starts one broker with a topic of 4 MiB. Its first batch is small and the others are large: an
    /// answer with the first alone must not hold the memory that was read for two.
    fn start() -> Target {
        ottla::broker::start::open_files::raise_limit();
        let cluster = Cluster::start(1, LIMITS);
        cluster.create_topic(TOPIC, 1, 1, &[]);
        let target = Target { cluster };
        target.produces(1, &vec![b'x'; 100 << 10]);
        target.produces(4, &vec![b'x'; 950 << 10]);
        target
    }

    /// Produces as an ordinary client, which has to be acknowledged.
    fn produces(&self, count: usize, payload: &[u8]) {
        let producer: BaseProducer = self.cluster.client().create().expect("a producer");
        for _ in 0..count {
            let record = BaseRecord::<(), _>::to(TOPIC).partition(0).payload(payload);
            producer.send(record).map_err(|(error, _)| error).expect("room in the client's queue");
        }
        producer.flush(PATIENCE).expect("others are served");
    }

    fn port(&self) -> u16 {
        self.cluster.nodes[0].port
    }

    /// Runs an attack, has an ordinary client served while the attack's connections are still
    /// there, and asserts that the broker's memory never rose by more than `bound`.
    fn withstands<T>(&self, what: &str, bound: u64, attack: impl FnOnce() -> T) {
        let before = self.cluster.resident_bytes()[0];
        self.cluster.forget_peaks();
        let left = attack();
        self.produces(1, b"an ordinary record");
        let rose = self.cluster.peak_resident_bytes()[0].saturating_sub(before);
        assert!(rose <= bound, "{what}: {} MiB, and {} are the bound", rose / MIB, bound / MIB);
        println!("{what}: {} MiB of {}", rose / MIB, bound / MIB);
        drop(left);
        self.produces(1, b"an ordinary record");
    }
}

#[test]
fn hostile_peers_cost_bounded_memory_and_other_clients_are_served() {
    let target = Target::start();
    let port = target.port();

    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let room = limit.map_or(u64::MAX, |files| files.saturating_sub(OTHER_FILES));
    let idle = IDLE.min(usize::try_from(room).unwrap_or(IDLE));
    target.withstands(&format!("{idle} idle connections"), 256 * MIB, || attacks::idle(port, idle));

    // 800 MiB claimed, and as much of it sent as is taken.
    target.withstands("frames of the greatest size", 256 * MIB, || {
        attacks::largest_frames(port, 100)
    });

    // Each asks for 200 MiB, 8 GiB together.
    target
        .withstands("clients that take no answers", 512 * MIB, || attacks::never_reading(port, 40));

    // Eight times 200 MiB in a few KiB. The allocator may still hold one while the next is
    // unpacked.
    let bomb = attacks::bomb(200 << 20);
    target.withstands("decompression bombs", 640 * MIB, || attacks::send_bombs(port, 8, &bomb));
}
