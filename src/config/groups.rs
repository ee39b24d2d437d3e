//! The keys of groups and committed offsets, together.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::key_table::{RANGE_ASSIGNOR, UNIFORM_ASSIGNOR};
use crate::review::Review;
use ottla_coordinator::group::{GroupConfig, MigrationPolicy};
use ottla_coordinator::shard::ShardOptions;
use ottla_metadata::share_settings::ShareDefaults;
use ottla_metadata::streams_settings::StreamsDefaults;
use ottla_record::Compression;
use ottla_types::{Monotonic, NodeId};

/// The settings of the group coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupsConfig {
    /// True if `group.coordinator.rebalance.protocols` names the consumer protocol.
    pub has_consumer_protocol: bool,
    /// The settings of the groups themselves.
    pub group: GroupConfig,
    /// The settings of the partitions of `__consumer_offsets`.
    pub shard: ShardOptions,
    /// `offsets.topic.num.partitions`
    pub topic_partitions: i32,
    /// `offsets.topic.replication.factor`
    pub topic_replication_factor: i16,
    /// `offsets.topic.segment.bytes`
    pub topic_segment_bytes: i32,
}

pub(super) fn read(
    review: &mut Review<'_>,
    share: ShareDefaults,
    streams: StreamsDefaults,
) -> GroupsConfig {
    check_order(
        review,
        &[
            "group.consumer.min.heartbeat.interval.ms",
            "group.consumer.heartbeat.interval.ms",
            "group.consumer.max.heartbeat.interval.ms",
        ],
    );
    check_order(
        review,
        &[
            "group.consumer.min.session.timeout.ms",
            "group.consumer.session.timeout.ms",
            "group.consumer.max.session.timeout.ms",
        ],
    );
    check_order(
        review,
        &[
            "group.consumer.min.assignment.interval.ms",
            "group.consumer.assignment.interval.ms",
            "group.consumer.max.assignment.interval.ms",
        ],
    );
    check_order(
        review,
        &["group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"],
    );
    check_order(review, &["group.min.session.timeout.ms", "group.max.session.timeout.ms"]);
    GroupsConfig {
        has_consumer_protocol: is_protocol_on(review, "consumer"),
        group: group(review, share, streams),
        shard: ShardOptions {
            commit_timeout: review.millis("offsets.commit.timeout.ms"),
            load_buffer_bytes: review.number("offsets.load.buffer.size"),
            compression: compression(review, "offsets.topic.compression.codec"),
        },
        topic_partitions: review.number("offsets.topic.num.partitions"),
        topic_replication_factor: review.number("offsets.topic.replication.factor"),
        topic_segment_bytes: review.number("offsets.topic.segment.bytes"),
    }
}

fn group(review: &mut Review<'_>, share: ShareDefaults, streams: StreamsDefaults) -> GroupConfig {
    let minutes: u64 = review.number("offsets.retention.minutes");
    let assignors = review.values.list("group.consumer.assignors");
    if assignors.is_empty() {
        let message = "group.consumer.assignors is empty; name at least one";
        review.wrong(&["group.consumer.assignors"], message);
    }
    GroupConfig {
        // Known where the coordinators start.
        node_id: NodeId(-1),
        initial_rebalance_delay: review.millis("group.initial.rebalance.delay.ms"),
        max_size: review.number("group.max.size"),
        min_session_timeout: review.millis("group.min.session.timeout.ms"),
        max_session_timeout: review.millis("group.max.session.timeout.ms"),
        consumer_session_timeout: review.millis("group.consumer.session.timeout.ms"),
        consumer_heartbeat_interval: review.millis("group.consumer.heartbeat.interval.ms"),
        consumer_session_timeouts: review.millis("group.consumer.min.session.timeout.ms")
            ..=review.millis("group.consumer.max.session.timeout.ms"),
        consumer_heartbeat_intervals: review.millis("group.consumer.min.heartbeat.interval.ms")
            ..=review.millis("group.consumer.max.heartbeat.interval.ms"),
        consumer_assignment_interval: review.millis("group.consumer.assignment.interval.ms"),
        consumer_assignment_intervals: review.millis("group.consumer.min.assignment.interval.ms")
            ..=review.millis("group.consumer.max.assignment.interval.ms"),
        consumer_max_size: review.number("group.consumer.max.size"),
        consumer_assignors: assignors.into_iter().map(assignor_name).collect(),
        migration_policy: migration_policy(review),
        regex_refresh_interval: review.millis("group.consumer.regex.refresh.interval.ms"),
        offset_metadata_max_bytes: review.number("offset.metadata.max.bytes"),
        offsets_retention: Duration::from_secs(minutes * 60),
        offsets_retention_check_interval: review.millis("offsets.retention.check.interval.ms"),
        expires_from: Monotonic::default(),
        share,
        streams,
    }
}

fn assignor_name(name_or_class: &str) -> String {
    let name = match name_or_class {
        UNIFORM_ASSIGNOR => "uniform",
        RANGE_ASSIGNOR => "range",
        name => name,
    };
    name.to_owned()
}

/// Checks that no value of `names` exceeds the next one.
fn check_order(review: &mut Review<'_>, names: &[&str]) {
    for pair in names.windows(2) {
        if review.millis(pair[0]) > review.millis(pair[1]) {
            review.wrong(pair, format!("{} must not exceed {}", pair[0], pair[1]));
        }
    }
}

pub(super) fn is_protocol_on(review: &Review<'_>, protocol: &str) -> bool {
    review.values.list("group.coordinator.rebalance.protocols").contains(&protocol)
}

/// Reads `prefix` + `name`, and its bounds `min.` and `max.`.
pub(super) fn bounded<T>(
    review: &mut Review<'_>,
    prefix: &str,
    name: &str,
    typed: impl Fn(u64) -> T,
) -> (T, RangeInclusive<T>) {
    let keys = ["", "min.", "max."].map(|bound| format!("{prefix}{bound}{name}"));
    let [key, min_key, max_key] = keys.each_ref().map(String::as_str);
    let [value, min, max] = [key, min_key, max_key].map(|key| review.number::<u64>(key));
    note_if_beyond(review, value < min, "greater", [key, min_key]);
    note_if_beyond(review, value > max, "less", [key, max_key]);
    (typed(value), typed(min)..=typed(max))
}

/// Records that `key` is on the wrong side of `bound`, if so. It should be `relation` than that.
pub(super) fn note_if_beyond(
    review: &mut Review<'_>,
    is_beyond: bool,
    relation: &str,
    [key, bound]: [&str; 2],
) {
    if is_beyond {
        let message = format!(
            "{key} must be {relation} than or equal to {bound}; in a file, that bound holds only for \
             the values of groups"
        );
        review.out_of_bounds(&[key, bound], message);
    }
}

/// Returns an interval at which heartbeats keep a session alive. `prefix` begins the keys of both.
pub(super) fn in_time(
    review: &mut Review<'_>,
    prefix: &str,
    heartbeat: Duration,
    session: Duration,
) -> Duration {
    if heartbeat < session {
        return heartbeat;
    }
    let keys = ["heartbeat.interval.ms", "session.timeout.ms"].map(|it| format!("{prefix}{it}"));
    let message = format!("{} must be less than {}; a third of that is used", keys[0], keys[1]);
    review.out_of_bounds(&keys.each_ref().map(String::as_str), message);
    (session / 3).max(Duration::from_millis(1))
}

/// Reads one of the names that the key's kind allows.
fn migration_policy(review: &Review<'_>) -> MigrationPolicy {
    let policy = review.values.get("group.consumer.migration.policy").map(str::to_lowercase);
    match policy.as_deref().map(str::trim) {
        Some("disabled") => MigrationPolicy::Disabled,
        Some("upgrade") => MigrationPolicy::Upgrade,
        Some("downgrade") => MigrationPolicy::Downgrade,
        _ => MigrationPolicy::Bidirectional,
    }
}

/// Reads one of the numbers that the key's kind allows.
pub(super) fn compression(review: &mut Review<'_>, key: &str) -> Compression {
    match review.number(key) {
        1 => Compression::Gzip,
        2 => Compression::Snappy,
        3 => Compression::Lz4,
        4 => Compression::Zstd,
        _ => Compression::None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::ConfigError;

    fn with(set: &[(&str, &str)]) -> Result<GroupsConfig, ConfigError> {
        let lines: String = set.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
        Review::of(&lines, |review| {
            read(review, ShareDefaults::default(), StreamsDefaults::default())
        })
    }

    #[test]
    fn group_key_defaults_equal_the_coordinators_defaults() {
        let config = with(&[]).unwrap();
        assert_eq!(config.group, GroupConfig::default());
        assert_eq!(config.shard, ShardOptions::default());
        let topic = (config.topic_partitions, config.topic_replication_factor);
        assert_eq!((topic, config.topic_segment_bytes), ((50, 3), 100 * 1024 * 1024));
    }

    #[test]
    fn group_keys_are_read_and_contradicting_ones_refused() {
        let config = with(&[
            ("offsets.retention.minutes", "2"),
            ("group.consumer.migration.policy", "UPGRADE"),
            ("offsets.topic.compression.codec", "4"),
        ]);
        let config = config.unwrap();
        assert_eq!(config.group.offsets_retention, Duration::from_secs(120));
        assert_eq!(config.group.migration_policy, MigrationPolicy::Upgrade);
        assert_eq!(config.shard.compression, Compression::Zstd);
        for (name, value) in [
            ("group.consumer.session.timeout.ms", "1000"),
            ("group.consumer.session.timeout.ms", "60001"),
            ("group.consumer.heartbeat.interval.ms", "4999"),
            ("group.consumer.assignment.interval.ms", "15001"),
            ("group.max.session.timeout.ms", "5999"),
            ("group.consumer.assignors", ""),
        ] {
            let error = with(&[(name, value)]).unwrap_err().to_string();
            assert!(error.contains(name), "{error}");
        }
    }
}
