//! The course of a move, drawn from the seed.

use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

/// Topics and partitions appear at the source before this time, and promotions are asked for after it.
pub const COMPLETE: Duration = Duration::from_secs(3);

/// The release of Kafka that the source plays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// As 2.0: consumers see no leader epochs.
    WithoutEpochs,
    /// As 2.7.
    WithoutTopicIds,
    Newest,
}

/// The way in which the source loses records that it has given out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Divergence {
    /// An unclean election.
    Truncated,
    /// The same, and the log is as long as before by the time of the next fetch.
    Overwritten,
    /// The topic is deleted and created again.
    Recreated,
}

#[derive(Debug, Clone, Copy)]
pub struct MirrorPlan {
    pub release: Release,
    /// The source's limit for one partition in a response.
    pub fetch_bytes: usize,
    /// True if the source deletes old records while they are mirrored.
    pub deletes: bool,
    /// The time when the compacted topic is created. It gets another partition a second later.
    pub second_topic_at: Duration,
    /// The time when the source's producers stop. None: they go on beyond the promotion.
    pub quiet_at: Option<Duration>,
    /// The number of sealings that a forgotten producer spoils with one more record.
    pub stragglers: u64,
    pub divergence: Option<Divergence>,
    /// The time of the first request for a promotion.
    pub promotion_at: Duration,
    pub is_forced: bool,
    /// True if the source is gone from that request until the promotion is done.
    pub is_source_lost: bool,
    /// True if the clients' topic is promoted before the other.
    pub is_one_by_one: bool,
    /// True if the operator first waits until the logs begin where the source's do.
    pub awaits_log_starts: bool,
}

impl MirrorPlan {
    /// Any three seeds in a row have a plain promotion, a source that diverges, and a forced promotion.
    pub fn of(seed: u64) -> MirrorPlan {
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x3177));
        let one_of = |count: u64| random.below(count) == 0;
        let up_to = |most_ms: u64| Duration::from_millis(random.below(most_ms));
        let release = match random.below(4) {
            0 => Release::WithoutEpochs,
            1 => Release::WithoutTopicIds,
            _ => Release::Newest,
        };
        let is_forced = seed.is_multiple_of(3);
        let divergence = (seed % 3 == 2).then(|| match random.below(4) {
            0 => Divergence::Truncated,
            // Without an id, a new topic cannot be told from one whose beginning was deleted.
            1 if release == Release::Newest => Divergence::Recreated,
            _ => Divergence::Overwritten,
        });
        MirrorPlan {
            release,
            fetch_bytes: pick(random, &[400, 2_000, 1 << 20]),
            deletes: !one_of(4),
            second_topic_at: if one_of(2) { Duration::ZERO } else { up_to(1_900) },
            quiet_at: (!is_forced).then(|| COMPLETE + up_to(3_000)),
            stragglers: pick(random, &[0, 0, 1, 2]),
            divergence,
            promotion_at: COMPLETE + up_to(3_000),
            is_forced,
            is_source_lost: is_forced && one_of(3),
            is_one_by_one: one_of(3),
            awaits_log_starts: !is_forced && divergence.is_none() && one_of(2),
        }
    }
}

/// Returns one of them, which must be some.
pub fn pick<T: Copy>(random: &dyn Random, all: &[T]) -> T {
    all[usize::try_from(random.below(all.len() as u64)).unwrap_or(0)]
}
