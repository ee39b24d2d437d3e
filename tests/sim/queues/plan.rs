//! The share group of a run, drawn from its seed.

use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use super::history::Settings;
use crate::mirror::plan::pick;
use crate::workload::extras::Extras;

/// The group's id. Its colons must not be taken for those in the key of a share partition.
pub const GROUP: &str = "shop:workers:1";

/// The group's dead-letter topic.
pub const DEAD_LETTERS: &str = "dlq.orders";

/// The shortest that Kafka allows.
pub const LOCK: Duration = Duration::from_secs(1);

/// The partitions of `__share_group_state`.
pub const STATE_PARTITIONS: i32 = 2;

/// What the seeds have, one after the other. Their number is prime, so each meets all else that goes by turns.
const FEATURES: [&[Feature]; 13] = {
    use Feature::{Backoff, Crowd, Delays, Order};
    [
        &[Backoff, Order],
        &[],
        &[Delays, Backoff, Order],
        &[Delays, Crowd],
        &[Order],
        &[Delays],
        &[Backoff],
        &[],
        &[Delays, Backoff, Order, Crowd],
        &[Delays, Order],
        &[Delays, Backoff],
        &[],
        &[Delays, Backoff, Order],
    ]
};

/// Pauses in milliseconds. They are short, since a record that nobody can process holds its key through all.
const BACKOFFS: [&[u64]; 3] = [&[150], &[40, 120, 300], &[0, 250, 100]];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Feature {
    Delays,
    Backoff,
    Order,
    Crowd,
}

/// How the operator resets the offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResetBy {
    AlteringOffsets,
    DeletingOffsets,
    /// The workers create it again.
    DeletingGroup,
}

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
    pub reset_by: ResetBy,
    /// True if nothing fails except that leaders hear late of their successors.
    pub deposes: bool,
    /// True if leaders die with unwritten state, while delayed records compete with others for their keys.
    pub loses_state: bool,
    /// True if the topic gets another partition after the faults.
    pub grows: bool,
    pub extras: Extras,
    /// True if so many records sleep that they fill pages.
    pub has_crowd: bool,
    /// True if the operator wakes and cancels sleepers while the faults go on.
    pub alters: bool,
}

impl QueuePlan {
    /// Every other seed reads committed records only, every third has a reset, and every fourth deposes
    /// leaders.
    pub fn of(seed: u64) -> QueuePlan {
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x9e0e));
        let features = FEATURES[(seed % FEATURES.len() as u64) as usize];
        let has = |feature| features.contains(&feature);
        let has_crowd = has(Feature::Crowd);
        let competes = has(Feature::Delays) && has(Feature::Order) && !has_crowd;
        let loses_state = competes && matches!(seed % 4, 0 | 3);
        let settings = Settings {
            lock_duration: LOCK,
            // Records come one by one in their last delivery: that would take a crowd too long.
            delivery_limit: if has_crowd { 6 } else { pick(random, &[2, 3, 5]) },
            read_committed: !seed.is_multiple_of(2),
            copies_records: random.below(2) == 0,
            backoff_ms: if has(Feature::Backoff) { pick(random, &BACKOFFS) } else { &[] },
            orders_keys: has(Feature::Order),
        };
        QueuePlan {
            settings,
            workers: pick(random, &[2, 3, 4, 5]),
            max_record_locks: if has_crowd { 2_000 } else { pick(random, &[100, 2_000]) },
            updates_per_snapshot: pick(random, &[3, 40, 500]),
            reset_at: (seed % 3 == 2).then(|| Duration::from_millis(2_500 + random.below(2_500))),
            deposes: seed % 4 == 1,
            loses_state,
            grows: seed % 4 >= 2,
            extras: Extras {
                keys: if has(Feature::Order) { pick(random, &[15, 60]) } else { 0 },
                // Where delays are rare, most of the log is not looked into.
                delays_one_of: if has(Feature::Delays) { pick(random, &[3, 3, 20]) } else { 0 },
            },
            has_crowd,
            alters: !features.is_empty() && random.below(3) > 0,
            reset_by: pick(
                random,
                &[
                    ResetBy::AlteringOffsets,
                    ResetBy::AlteringOffsets,
                    ResetBy::DeletingOffsets,
                    ResetBy::DeletingGroup,
                ],
            ),
        }
    }

    /// True if records leave the window unfinished.
    pub fn has_sleepers(&self) -> bool {
        let Settings { backoff_ms, orders_keys, .. } = self.settings;
        self.extras.delays_one_of > 0 || !backoff_ms.is_empty() || orders_keys
    }

    /// Returns the properties that all nodes have in addition.
    pub fn properties(&self) -> String {
        let (lock_ms, updates) = (LOCK.as_millis(), self.updates_per_snapshot);
        // Pages are to be written anew, and their old places pruned, before they are due.
        let upkeep_ms = if self.has_crowd { 700 } else { 1_500 };
        format!(
            "group.share.session.timeout.ms=800\ngroup.share.min.session.timeout.ms=100\n\
             group.share.heartbeat.interval.ms=100\ngroup.share.min.heartbeat.interval.ms=50\n\
             group.share.assignment.interval.ms=100\n\
             group.share.record.lock.duration.ms={lock_ms}\n\
             group.share.min.record.lock.duration.ms={lock_ms}\n\
             share.coordinator.state.topic.num.partitions={STATE_PARTITIONS}\n\
             share.coordinator.snapshot.update.records.per.snapshot={updates}\n\
             share.coordinator.state.topic.prune.interval.ms={upkeep_ms}\n\
             share.coordinator.cold.partition.snapshot.interval.ms={upkeep_ms}\n"
        )
    }

    /// Returns the group's own configuration.
    pub fn group_config(&self) -> Vec<(&'static str, String)> {
        let Settings { delivery_limit, read_committed, copies_records, .. } = self.settings;
        let isolation = if read_committed { "read_committed" } else { "read_uncommitted" };
        let mut config = vec![
            ("share.auto.offset.reset", "earliest".to_owned()),
            ("share.isolation.level", isolation.to_owned()),
            ("share.delivery.count.limit", delivery_limit.to_string()),
            ("share.partition.max.record.locks", self.max_record_locks.to_string()),
            ("errors.deadletterqueue.topic.name", DEAD_LETTERS.to_owned()),
            ("errors.deadletterqueue.copy.record.enable", copies_records.to_string()),
        ];
        let pauses: Vec<_> = self.settings.backoff_ms.iter().map(u64::to_string).collect();
        config.extend((!pauses.is_empty()).then(|| ("ottla.share.backoff.ms", pauses.join(","))));
        config.extend(self.settings.orders_keys.then(|| ("ottla.share.order", "key".to_owned())));
        config
    }
}
