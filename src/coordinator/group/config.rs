//! Settings of groups and of committed offsets, under Kafka's names.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use ottla_metadata::Image;
use ottla_metadata::group_config::live;
use ottla_metadata::share_settings::ShareDefaults;
use ottla_metadata::streams_settings::StreamsDefaults;
use ottla_types::{Monotonic, NodeId};

/// The direction in which groups may change their protocol while they have members
/// (`group.consumer.migration.policy`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MigrationPolicy {
    Disabled,
    /// From classic to consumer.
    Upgrade,
    /// From consumer to classic.
    Downgrade,
    /// Both ways.
    #[default]
    Bidirectional,
}

/// Settings of groups and of committed offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupConfig {
    /// The broker whose settings these are. Those that were set while it runs are in the metadata.
    pub node_id: NodeId,
    /// `group.initial.rebalance.delay.ms`
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`
    pub max_size: usize,
    /// `group.min.session.timeout.ms`
    pub min_session_timeout: Duration,
    /// `group.max.session.timeout.ms`
    pub max_session_timeout: Duration,
    /// `group.consumer.session.timeout.ms`
    pub consumer_session_timeout: Duration,
    /// `group.consumer.heartbeat.interval.ms`
    pub consumer_heartbeat_interval: Duration,
    /// `group.consumer.min.session.timeout.ms` to `group.consumer.max.session.timeout.ms`: the
    /// bounds of a group's own setting.
    pub consumer_session_timeouts: RangeInclusive<Duration>,
    /// `group.consumer.min.heartbeat.interval.ms` to `group.consumer.max.heartbeat.interval.ms`:
    /// the bounds of a group's own setting.
    pub consumer_heartbeat_intervals: RangeInclusive<Duration>,
    /// `group.consumer.assignment.interval.ms`
    pub consumer_assignment_interval: Duration,
    /// `group.consumer.min.assignment.interval.ms` to `group.consumer.max.assignment.interval.ms`: the
    /// bounds of a group's own.
    pub consumer_assignment_intervals: RangeInclusive<Duration>,
    /// `group.consumer.max.size`
    pub consumer_max_size: usize,
    /// `group.consumer.assignors`; the first one is the default.
    pub consumer_assignors: Vec<String>,
    /// `group.consumer.migration.policy`
    pub migration_policy: MigrationPolicy,
    /// `group.consumer.regex.refresh.interval.ms`
    pub regex_refresh_interval: Duration,
    /// `offset.metadata.max.bytes`
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`
    pub offsets_retention_check_interval: Duration,
    /// The end of `log.initial.task.delay.ms`. No offset and no group expires before it.
    pub expires_from: Monotonic,
    /// `group.share.*`
    pub share: ShareDefaults,
    /// `group.streams.*`
    pub streams: StreamsDefaults,
}

impl Default for GroupConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            node_id: NodeId(-1),
            initial_rebalance_delay: Duration::from_secs(3),
            max_size: i32::MAX as usize,
            min_session_timeout: Duration::from_secs(6),
            max_session_timeout: Duration::from_secs(1800),
            consumer_session_timeout: Duration::from_secs(45),
            consumer_heartbeat_interval: Duration::from_secs(5),
            consumer_session_timeouts: Duration::from_secs(45)..=Duration::from_secs(60),
            consumer_heartbeat_intervals: Duration::from_secs(5)..=Duration::from_secs(15),
            consumer_assignment_interval: Duration::from_secs(1),
            consumer_assignment_intervals: Duration::ZERO..=Duration::from_secs(15),
            consumer_max_size: i32::MAX as usize,
            consumer_assignors: vec!["uniform".to_owned(), "range".to_owned()],
            migration_policy: MigrationPolicy::default(),
            regex_refresh_interval: Duration::from_secs(600),
            offset_metadata_max_bytes: 4096,
            offsets_retention: Duration::from_secs(10_080 * 60),
            offsets_retention_check_interval: Duration::from_secs(600),
            expires_from: Monotonic::default(),
            share: ShareDefaults::default(),
            streams: StreamsDefaults::default(),
        }
    }
}

/// The timeouts for the members of one consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberTimes {
    /// The longest time without a heartbeat before a member is removed.
    pub session_timeout: Duration,
    /// The time between a member's heartbeats.
    pub heartbeat_interval: Duration,
    /// For so long after an assignment changes are gathered for the next one.
    pub assignment_interval: Duration,
}

impl GroupConfig {
    /// `group.consumer.assignment.interval.ms`, if it was set while the broker runs.
    pub fn live_assignment_interval(&self, image: &Image) -> Option<Duration> {
        let value = live(image, self.node_id, "group.consumer.assignment.interval.ms")?;
        value.parse().ok().map(Duration::from_millis)
    }

    /// The times for a group with its own settings `own`. These are limited to the broker's current
    /// bounds; the broker's settings apply to what they leave out.
    pub fn member_times(
        &self,
        own: Option<&BTreeMap<String, String>>,
        live_assignment_interval: Option<Duration>,
    ) -> MemberTimes {
        let set = |key: &str, bounds: &RangeInclusive<Duration>| -> Option<Duration> {
            let milliseconds = own?.get(key)?.trim().parse().ok()?;
            Some(Duration::from_millis(milliseconds).max(*bounds.start()).min(*bounds.end()))
        };
        MemberTimes {
            session_timeout: set("consumer.session.timeout.ms", &self.consumer_session_timeouts)
                .unwrap_or(self.consumer_session_timeout),
            heartbeat_interval: set(
                "consumer.heartbeat.interval.ms",
                &self.consumer_heartbeat_intervals,
            )
            .unwrap_or(self.consumer_heartbeat_interval),
            assignment_interval: set(
                "consumer.assignment.interval.ms",
                &self.consumer_assignment_intervals,
            )
            .or(live_assignment_interval)
            .unwrap_or(self.consumer_assignment_interval),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_session_and_heartbeat_configs_override_the_broker_within_bounds() {
        let config = GroupConfig::default();
        for (session, heartbeat, expected) in [
            (None, None, (45, 5)),
            (Some("50000"), None, (50, 5)),
            (Some("50000"), Some("10000"), (50, 10)),
            // The broker's bounds were changed after the group's own settings.
            (Some("1000"), Some("99000"), (45, 15)),
            (Some("soon"), Some(""), (45, 5)),
        ] {
            let set = [
                ("consumer.session.timeout.ms", session),
                ("consumer.heartbeat.interval.ms", heartbeat),
            ];
            let own: BTreeMap<String, String> = set
                .into_iter()
                .filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned())))
                .collect();
            let times = config.member_times(Some(&own), None);
            let seconds = (times.session_timeout.as_secs(), times.heartbeat_interval.as_secs());
            assert_eq!(seconds, expected, "{own:?}");
        }
        assert_eq!(config.member_times(None, None).session_timeout, Duration::from_secs(45));
    }
}
