//! The application of a run, drawn from its seed.

use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use crate::mirror::plan::pick;

/// The application's id. It is that of the usual clients' classic group, as which it begins.
pub const GROUP: &str = "readers";

/// The number of instances. The last one comes only after the faults.
pub const INSTANCES: usize = 4;

/// `acceptable.recovery.lag`
pub const ACCEPTABLE_LAG: i64 = 10;

/// The records that the classic application has left in each changelog.
pub const INHERITED: u32 = 60;

/// `task.offset.interval.ms`
pub const OFFSET_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy)]
pub struct StreamsPlan {
    /// The partitions of the clients' topic. Each is a stateful task.
    pub partitions: i32,
    pub instances: [InstancePlan; INSTANCES],
    pub standbys: usize,
    pub warmups: usize,
    pub assignment_interval_ms: u64,
    /// True if the group's log is compacted while the faults go on. Its tombstones stay then.
    pub compacts_early: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct InstancePlan {
    pub threads: usize,
    pub is_static: bool,
    /// True if it begins with a client before 4.4, which reports no offsets of its tasks.
    pub is_old: bool,
    pub rack: Option<&'static str>,
}

impl StreamsPlan {
    /// Every other seed has static instances, every third compacts early, and every fifth has an old client.
    pub fn of(seed: u64) -> StreamsPlan {
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x57ea));
        let has_racks = random.below(2) == 0;
        let instance = |number: usize| InstancePlan {
            threads: if number == 0 { 2 } else { pick(random, &[1, 1, 1, 2]) },
            is_static: !seed.is_multiple_of(2) && (number == 1 || random.below(2) == 0),
            is_old: seed.is_multiple_of(5) && number == 2,
            rack: has_racks.then_some(["east", "west"][number % 2]),
        };
        StreamsPlan {
            partitions: pick(random, &[4, 5]),
            instances: std::array::from_fn(instance),
            standbys: [0, 1, 0, 1, 2, 1, 0][(seed % 7) as usize],
            warmups: pick(random, &[1, 2]),
            assignment_interval_ms: pick(random, &[0, 100]),
            compacts_early: seed.is_multiple_of(3),
        }
    }

    /// Returns the properties that all nodes have in addition.
    pub fn properties(&self) -> String {
        let StreamsPlan { standbys, warmups, assignment_interval_ms, .. } = self;
        let offsets_ms = OFFSET_INTERVAL.as_millis();
        format!(
            "group.streams.session.timeout.ms=800\ngroup.streams.min.session.timeout.ms=100\n\
             group.streams.heartbeat.interval.ms=100\ngroup.streams.min.heartbeat.interval.ms=50\n\
             group.streams.task.offset.interval.ms={offsets_ms}\n\
             group.streams.min.task.offset.interval.ms=50\n\
             group.streams.assignment.interval.ms={assignment_interval_ms}\n\
             group.streams.initial.rebalance.delay.ms=300\n\
             group.streams.acceptable.recovery.lag={ACCEPTABLE_LAG}\n\
             group.streams.num.standby.replicas={standbys}\n\
             group.streams.num.warmup.replicas={warmups}\n\
             log.cleaner.backoff.ms=150\nlog.cleaner.dedupe.buffer.size=2097152\n\
             log.cleaner.min.compaction.lag.ms=86400000\n"
        )
    }
}
