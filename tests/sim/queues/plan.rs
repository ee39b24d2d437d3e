//! The share group of a run, drawn from its seed.

use std::time::Duration;

use ottla::types::Random;
use ottla::types::random::{SeededRandom, mix};

use super::history::Settings;
use crate::mirror::plan::pick;

/// The group's id. Its colons must not be taken for those in the key of a share partition.
pub const GROUP: &str = "shop:workers:1";

/// The group's dead-letter topic.
pub const DEAD_LETTERS: &str = "dlq.orders";

/// The shortest that Kafka allows.
pub const LOCK: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
pub struct QueuePlan {
    pub settings: Settings,
    pub workers: u32,
    /// The most records in flight in one partition.
    pub max_record_locks: u32,
    /// The number of changes after which the coordinator writes a share partition's whole state.
    pub updates_per_snapshot: u32,
    /// The time when the workers leave for a reset of the offsets.
    pub reset_at: Option<Duration>,
    /// True if nothing fails except that leaders hear late of their successors.
    pub deposes: bool,
    /// True if the topic gets another partition after the faults.
    pub grows: bool,
}

impl QueuePlan {
    /// Every other seed reads committed records only, every third has a reset, and every fourth deposes
    /// leaders.
    pub fn of(seed: u64) -> QueuePlan {
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x9e0e));
        let settings = Settings {
            lock_duration: LOCK,
            delivery_limit: pick(random, &[2, 3, 5]),
            read_committed: !seed.is_multiple_of(2),
            copies_records: random.below(2) == 0,
        };
        QueuePlan {
            settings,
            workers: pick(random, &[2, 3, 4, 5]),
            max_record_locks: pick(random, &[100, 2_000]),
            updates_per_snapshot: pick(random, &[3, 40, 500]),
            reset_at: (seed % 3 == 2).then(|| Duration::from_millis(2_500 + random.below(2_500))),
            deposes: seed % 4 == 1,
            grows: seed % 4 >= 2,
        }
    }

    /// Returns the properties that all nodes have in addition.
    pub fn properties(&self) -> String {
        let (lock_ms, updates) = (LOCK.as_millis(), self.updates_per_snapshot);
        format!(
            "group.share.session.timeout.ms=800\ngroup.share.min.session.timeout.ms=100\n\
             group.share.heartbeat.interval.ms=100\ngroup.share.min.heartbeat.interval.ms=50\n\
             group.share.assignment.interval.ms=100\n\
             group.share.record.lock.duration.ms={lock_ms}\n\
             group.share.min.record.lock.duration.ms={lock_ms}\n\
             share.coordinator.state.topic.num.partitions=2\n\
             share.coordinator.snapshot.update.records.per.snapshot={updates}\n\
             share.coordinator.state.topic.prune.interval.ms=1500\n\
             share.coordinator.cold.partition.snapshot.interval.ms=1500\n"
        )
    }

    /// Returns the group's own configuration.
    pub fn group_config(&self) -> Vec<(&'static str, String)> {
        let Settings { delivery_limit, read_committed, copies_records, .. } = self.settings;
        let isolation = if read_committed { "read_committed" } else { "read_uncommitted" };
        vec![
            ("share.auto.offset.reset", "earliest".to_owned()),
            ("share.isolation.level", isolation.to_owned()),
            ("share.delivery.count.limit", delivery_limit.to_string()),
            ("share.partition.max.record.locks", self.max_record_locks.to_string()),
            ("errors.deadletterqueue.topic.name", DEAD_LETTERS.to_owned()),
            ("errors.deadletterqueue.copy.record.enable", copies_records.to_string()),
        ]
    }
}
