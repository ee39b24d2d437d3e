//! The tiered topic of a run, drawn from its seed.

use std::ops::Range;
use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use crate::mirror::plan::pick;

/// The times of [`Mistake::IgnoredOutage`]. The disks stay full for a while after the store is back.
pub const STORE_AWAY: Range<Duration> = Duration::from_secs(2)..Duration::from_secs(5);
pub const DISKS_FULL: Range<Duration> = Duration::from_millis(3_500)..Duration::from_millis(6_500);

/// The limit at which records leave both tiers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retention {
    Forever,
    Ms(i64),
    Bytes(usize),
}

/// What the operator does wrong for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mistake {
    /// A backup of all nodes runs in another network, with the same cluster id and the same bucket.
    Clone,
    /// That node has another store.
    OtherStore(i32),
    /// The store is away until all disks are full.
    IgnoredOutage,
}

#[derive(Debug, Clone, Copy)]
pub struct TieringPlan {
    pub retention: Retention,
    /// True if a replica is elected that lacks records which are in the bucket. The topic has two replicas then.
    pub is_unclean: bool,
    pub mistake: Option<Mistake>,
    segment_bytes: u32,
    local_retention_ms: u32,
    local_retention_bytes: u32,
    task_interval_ms: u32,
    starts_at_last_tiered: bool,
    cache_bytes: u32,
    fetch_wait_ms: u32,
}

impl TieringPlan {
    /// Draws the plan of a seed. Retention and unclean elections go by turns, so few seeds have all of them.
    pub fn of(seed: u64) -> TieringPlan {
        use Retention::{Bytes, Forever, Ms};
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x71e2));
        TieringPlan {
            retention: [Ms(2_500), Forever, Forever, Bytes(8_000), Forever][(seed % 5) as usize],
            is_unclean: seed % 4 == 2,
            segment_bytes: pick(random, &[600, 1_200, 2_500]),
            local_retention_ms: pick(random, &[100, 400, 1_000]),
            local_retention_bytes: pick(random, &[0, 1_500, 4_000]),
            task_interval_ms: pick(random, &[20, 50, 150]),
            starts_at_last_tiered: random.below(3) == 0,
            cache_bytes: pick(random, &[6_000, 20_000, 1 << 20]),
            fetch_wait_ms: 500,
            mistake: match random.below(8) {
                0 => Some(Mistake::Clone),
                1 => Some(Mistake::OtherStore(pick(random, &[1, 2, 3]))),
                2 => Some(Mistake::IgnoredOutage),
                _ => None,
            },
        }
    }

    pub fn is_cloned(&self) -> bool {
        self.mistake == Some(Mistake::Clone)
    }

    pub fn fills_disks(&self) -> bool {
        self.mistake == Some(Mistake::IgnoredOutage)
    }

    /// Returns the node that has another store for a while.
    pub fn strayed(&self) -> Option<i32> {
        if let Some(Mistake::OtherStore(node)) = self.mistake { Some(node) } else { None }
    }

    /// Returns it for a share group, whose deliveries are timed. Its reads are scattered, so they would take turns in a
    /// small cache, and each partition of a fetch may wait for the store.
    pub fn with_a_queue(self) -> TieringPlan {
        TieringPlan { cache_bytes: 1 << 20, fetch_wait_ms: 60, ..self }
    }

    /// Returns the properties that all nodes have in addition. The machines open no other store than the run's.
    pub fn properties(&self) -> String {
        let TieringPlan {
            task_interval_ms, starts_at_last_tiered, cache_bytes, fetch_wait_ms, ..
        } = self;
        format!(
            "ottla.remote.storage.url=s3://simulated/tiers\nottla.remote.sweep.interval.ms=2000\n\
             remote.log.manager.task.interval.ms={task_interval_ms}\n\
             remote.log.manager.task.retry.backoff.ms=20\n\
             remote.log.manager.task.retry.backoff.max.ms=200\n\
             follower.fetch.last.tiered.offset.enable={starts_at_last_tiered}\n\
             rlmm.config.remote.log.metadata.topic.num.partitions=2\n\
             rlmm.config.remote.log.metadata.topic.replication.factor=3\n\
             ottla.remote.cache.bytes={cache_bytes}\nremote.fetch.max.wait.ms={fetch_wait_ms}\n\
             log.initial.task.delay.ms=100\nlog.retention.check.interval.ms=100\n"
        )
    }

    /// Returns the configuration of all topics that clients create.
    pub fn topic_config(&self) -> Vec<(&'static str, String)> {
        let mut config = vec![
            ("remote.storage.enable", "true".to_owned()),
            ("internal.segment.bytes", self.segment_bytes.to_string()),
            ("local.retention.ms", self.local_retention_ms.to_string()),
            ("local.retention.bytes", self.local_retention_bytes.to_string()),
            ("file.delete.delay.ms", "200".to_owned()),
        ];
        match self.retention {
            Retention::Forever => {}
            Retention::Ms(ms) => config.push(("retention.ms", ms.to_string())),
            Retention::Bytes(bytes) => config.push(("retention.bytes", bytes.to_string())),
        }
        if self.is_unclean {
            config.push(("unclean.leader.election.enable", "true".to_owned()));
            config.push(("min.insync.replicas", "1".to_owned()));
        }
        config
    }
}
