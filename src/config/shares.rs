//! The keys of share groups, together.
//!
//! Release 0.2.0 took them with any value and ignored them. A file that it took must still start,
//! so a wrong value there is a remark, not a fault.

use std::time::Duration;

use crate::groups::{bounded, compression, in_time};
use crate::review::Review;
use ottla_coordinator::shard::ShardOptions;
use ottla_coordinator::share::ShareStateConfig;
use ottla_metadata::share_settings::{
    CREATES_DEAD_LETTER_TOPICS, DEAD_LETTER_PREFIX, ShareDefaults,
};
use ottla_types::NodeId;

const SHARE: &str = "group.share.";

/// The settings of share groups and of the share coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharesConfig {
    /// The settings of groups that have none of their own.
    pub defaults: ShareDefaults,
    /// The settings of the partitions of `__share_group_state`.
    pub shard: ShardOptions,
    /// When states are written whole, and old records removed.
    pub state: ShareStateConfig,
    /// `share.coordinator.state.topic.num.partitions`
    pub topic_partitions: i32,
    /// `share.coordinator.state.topic.replication.factor`
    pub topic_replication_factor: i16,
    /// `share.coordinator.state.topic.min.isr`
    pub topic_min_isr: i32,
    /// `share.coordinator.state.topic.segment.bytes`
    pub topic_segment_bytes: i32,
}

pub(super) fn read(review: &mut Review<'_>, node_id: NodeId) -> SharesConfig {
    SharesConfig {
        defaults: defaults(review, node_id),
        shard: ShardOptions {
            commit_timeout: review.millis("share.coordinator.write.timeout.ms"),
            load_buffer_bytes: review.number("share.coordinator.load.buffer.size"),
            compression: compression(review, "share.coordinator.state.topic.compression.codec"),
        },
        state: ShareStateConfig {
            updates_per_snapshot: review
                .number("share.coordinator.snapshot.update.records.per.snapshot"),
            cold_snapshot_interval: review
                .millis("share.coordinator.cold.partition.snapshot.interval.ms"),
            prune_interval: review.millis("share.coordinator.state.topic.prune.interval.ms"),
        },
        topic_partitions: review.number("share.coordinator.state.topic.num.partitions"),
        topic_replication_factor: review.number("share.coordinator.state.topic.replication.factor"),
        topic_min_isr: review.number("share.coordinator.state.topic.min.isr"),
        topic_segment_bytes: review.number("share.coordinator.state.topic.segment.bytes"),
    }
}

fn defaults(review: &mut Review<'_>, node_id: NodeId) -> ShareDefaults {
    let millis = Duration::from_millis;
    let (session_timeout, session_timeouts) = bounded(review, SHARE, "session.timeout.ms", millis);
    let (heartbeat, heartbeat_intervals) = bounded(review, SHARE, "heartbeat.interval.ms", millis);
    let (assignment_interval, assignment_intervals) =
        bounded(review, SHARE, "assignment.interval.ms", millis);
    let (lock_duration, lock_durations) = bounded(review, SHARE, "record.lock.duration.ms", millis);
    let (delivery_count_limit, delivery_count_limits) =
        bounded(review, SHARE, "delivery.count.limit", |it| i16::try_from(it).unwrap_or(i16::MAX));
    let (max_record_locks, max_record_lock_counts) =
        bounded(review, SHARE, "partition.max.record.locks", |it| {
            i64::try_from(it).unwrap_or(i64::MAX)
        });
    let sizes = ["group.share.max.share.sessions", "group.share.max.size"];
    let [max_sessions, max_size] = sizes.map(|key| review.number::<usize>(key));
    if max_sessions < max_size {
        let [sessions, size] = sizes;
        let message = format!(
            "{sessions} must be greater than or equal to {size}; only {max_sessions} members can fetch \
             from this broker"
        );
        review.out_of_bounds(&sizes, message);
    }
    ShareDefaults {
        node_id,
        max_size,
        max_sessions,
        session_timeout,
        session_timeouts,
        heartbeat_interval: in_time(review, SHARE, heartbeat, session_timeout),
        heartbeat_intervals,
        assignment_interval,
        assignment_intervals,
        lock_duration,
        lock_durations,
        delivery_count_limit,
        delivery_count_limits,
        max_record_locks,
        max_record_lock_counts,
        initial_prefix: review.values.get(DEAD_LETTER_PREFIX).unwrap_or_default().to_owned(),
        initially_creates_topics: review.values.is_true(CREATES_DEAD_LETTER_TOPICS),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::combined_node_with as load;
    use ottla_record::Compression;

    #[test]
    fn share_key_defaults_equal_those_of_the_parts() {
        let config = load("");
        let defaults = ShareDefaults { node_id: NodeId(1), ..ShareDefaults::default() };
        assert_eq!((&config.shares.defaults, &config.groups.group.share), (&defaults, &defaults));
        assert_eq!(config.shares.shard, ShardOptions::default());
        assert_eq!(config.shares.state, ShareStateConfig::default());
        assert_eq!(config.remarks, [""; 0]);
    }

    #[test]
    fn share_keys_are_read() {
        let config = load(
            "group.share.min.record.lock.duration.ms=1000\ngroup.share.record.lock.duration.ms=2000\n\
             group.share.max.delivery.count.limit=25\nerrors.deadletterqueue.topic.name.prefix=\n\
             share.coordinator.state.topic.compression.codec=4",
        );
        let (defaults, seconds) = (&config.shares.defaults, Duration::from_secs);
        assert_eq!(defaults.lock_duration, seconds(2));
        assert_eq!(defaults.lock_durations, seconds(1)..=seconds(60));
        assert_eq!(defaults.delivery_count_limits, 2..=25);
        assert_eq!(defaults.initial_prefix, "");
        assert_eq!(config.shares.shard.compression, Compression::Zstd);
        assert_eq!(config.remarks, [""; 0]);
    }

    #[test]
    fn file_with_wrong_share_keys_starts_with_a_remark() {
        for (line, says) in [
            ("group.share.max.size=5000", "no more than 1000; the default is used: 200"),
            ("group.share.delivery.count.limit=often", "the default is used: 5"),
            ("group.share.assignors=com.example.Mine", "the default is used: simple"),
            ("group.share.record.lock.duration.ms=2000", "or equal to group.share.min.record.lock"),
            ("group.share.session.timeout.ms=90000", "less than or equal to group.share.max."),
            ("group.share.max.share.sessions=10", "only 10 members can fetch"),
        ] {
            let remarks = load(line).remarks;
            assert!(remarks.len() == 1 && remarks[0].contains(says), "{line}: {remarks:?}");
        }
        let hasty =
            load("group.share.min.session.timeout.ms=1\ngroup.share.session.timeout.ms=3000");
        assert_eq!(hasty.shares.defaults.heartbeat_interval, Duration::from_secs(1));
    }
}
