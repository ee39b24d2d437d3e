//! The settings in effect for a streams group: its own, within the broker's bounds, and else the
//! broker's.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::group_config::{STICKY, distinct_names, live, number, time};
use crate::{ConfigResource, Image};
use ottla_types::NodeId;

/// The broker's `group.streams.*` values as it was started, and the bounds for those of groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsDefaults {
    /// This broker, to find the values that were set for it while it runs.
    pub node_id: NodeId,
    /// True if `group.coordinator.rebalance.protocols` names the streams protocol.
    pub is_allowed: bool,
    /// `group.streams.max.size`
    pub max_size: usize,
    /// `ottla.streams.topology.description.enable`
    pub stores_descriptions: bool,
    pub session_timeout: Duration,
    pub session_timeouts: RangeInclusive<Duration>,
    pub heartbeat_interval: Duration,
    pub heartbeat_intervals: RangeInclusive<Duration>,
    pub assignment_interval: Duration,
    pub assignment_intervals: RangeInclusive<Duration>,
    pub initial_rebalance_delay: Duration,
    pub task_offset_interval: Duration,
    pub min_task_offset_interval: Duration,
    pub standby_replicas: usize,
    pub max_standby_replicas: usize,
    pub warmup_replicas: usize,
    pub max_warmup_replicas: usize,
    pub acceptable_recovery_lag: i64,
    pub rack_tags: Vec<String>,
}

impl Default for StreamsDefaults {
    /// Kafka's defaults.
    fn default() -> Self {
        let seconds = Duration::from_secs;
        Self {
            node_id: NodeId(-1),
            is_allowed: true,
            max_size: i32::MAX as usize,
            stores_descriptions: true,
            session_timeout: seconds(45),
            session_timeouts: seconds(45)..=seconds(60),
            heartbeat_interval: seconds(5),
            heartbeat_intervals: seconds(5)..=seconds(15),
            assignment_interval: seconds(1),
            assignment_intervals: Duration::ZERO..=seconds(15),
            initial_rebalance_delay: seconds(3),
            task_offset_interval: seconds(60),
            min_task_offset_interval: seconds(15),
            standby_replicas: 0,
            max_standby_replicas: 2,
            warmup_replicas: 2,
            max_warmup_replicas: 20,
            acceptable_recovery_lag: 10_000,
            rack_tags: Vec::new(),
        }
    }
}

/// The settings in effect for one streams group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsSettings {
    /// `streams.session.timeout.ms`
    pub session_timeout: Duration,
    /// `streams.heartbeat.interval.ms`
    pub heartbeat_interval: Duration,
    /// `streams.assignment.interval.ms`
    pub assignment_interval: Duration,
    /// `streams.initial.rebalance.delay.ms`
    pub initial_rebalance_delay: Duration,
    /// `streams.task.offset.interval.ms`
    pub task_offset_interval: Duration,
    /// `streams.num.standby.replicas`
    pub standby_replicas: usize,
    /// `streams.num.warmup.replicas`
    pub warmup_replicas: usize,
    /// `streams.acceptable.recovery.lag`
    pub acceptable_recovery_lag: i64,
    /// `streams.rack.aware.assignment.tags`, in their order, each once.
    pub rack_tags: Vec<String>,
    /// `streams.assignor.name`. There is only one, also for a group that names one of Kafka's plug-ins.
    pub assignor: &'static str,
}

impl StreamsDefaults {
    /// True if this broker serves the streams protocol in a cluster with that metadata.
    pub fn is_on(&self, image: &Image) -> bool {
        self.is_allowed && image.streams_version() > 0
    }

    /// The settings of `group`. Its own values were checked when they were set, but perhaps against
    /// other bounds than this broker has now.
    pub fn for_group(&self, image: &Image, group: &str) -> StreamsSettings {
        let configs = image.config(&ConfigResource::Group(group.to_owned()));
        let own = |key: &str| Some(configs?.get(key)?.trim());
        let live_interval = live(image, self.node_id, "group.streams.assignment.interval.ms");
        let offset_intervals = self.min_task_offset_interval..=Duration::MAX;
        StreamsSettings {
            session_timeout: time(own("streams.session.timeout.ms"), &self.session_timeouts)
                .unwrap_or(self.session_timeout),
            heartbeat_interval: time(
                own("streams.heartbeat.interval.ms"),
                &self.heartbeat_intervals,
            )
            .unwrap_or(self.heartbeat_interval),
            assignment_interval: time(
                own("streams.assignment.interval.ms").or(live_interval),
                &self.assignment_intervals,
            )
            .unwrap_or(self.assignment_interval),
            initial_rebalance_delay: number(own("streams.initial.rebalance.delay.ms"))
                .map_or(self.initial_rebalance_delay, Duration::from_millis),
            task_offset_interval: time(own("streams.task.offset.interval.ms"), &offset_intervals)
                .unwrap_or(self.task_offset_interval),
            standby_replicas: number(own("streams.num.standby.replicas"))
                .map_or(self.standby_replicas, |it| self.max_standby_replicas.min(it)),
            warmup_replicas: number(own("streams.num.warmup.replicas"))
                .map_or(self.warmup_replicas, |it| self.max_warmup_replicas.min(it)),
            acceptable_recovery_lag: number(own("streams.acceptable.recovery.lag"))
                .unwrap_or(self.acceptable_recovery_lag),
            rack_tags: own("streams.rack.aware.assignment.tags")
                .map_or_else(|| self.rack_tags.clone(), distinct_names),
            assignor: STICKY,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::MetadataRecord;
    use crate::features::STREAMS_VERSION;

    fn set(image: &mut Image, resource: ConfigResource, key: &str, value: &str) {
        let (key, value) = (key.to_owned(), Some(value.to_owned()));
        image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
    }

    #[test]
    fn streams_group_has_its_own_settings_within_the_brokers_bounds() {
        let rack_tags = vec!["rack".to_owned()];
        let defaults = StreamsDefaults { rack_tags, ..StreamsDefaults::default() };
        let mut image = Image::default();
        let plain = defaults.for_group(&image, "g");
        for (key, value) in [
            ("streams.session.timeout.ms", "50000"),
            ("streams.heartbeat.interval.ms", "1"),
            ("streams.assignment.interval.ms", "99000"),
            ("streams.initial.rebalance.delay.ms", " 0 "),
            ("streams.task.offset.interval.ms", "1"),
            ("streams.num.standby.replicas", "3"),
            ("streams.num.warmup.replicas", "21"),
            ("streams.acceptable.recovery.lag", "7"),
            ("streams.rack.aware.assignment.tags", "zone, host,,zone"),
            ("streams.assignor.name", "plug-in"),
        ] {
            set(&mut image, ConfigResource::Group("g".to_owned()), key, value);
        }
        let expected = StreamsSettings {
            session_timeout: Duration::from_secs(50),
            heartbeat_interval: Duration::from_secs(5),
            assignment_interval: Duration::from_secs(15),
            initial_rebalance_delay: Duration::ZERO,
            task_offset_interval: Duration::from_secs(15),
            standby_replicas: 2,
            warmup_replicas: 20,
            acceptable_recovery_lag: 7,
            rack_tags: vec!["zone".to_owned(), "host".to_owned()],
            assignor: "sticky",
        };
        assert_eq!(defaults.for_group(&image, "g"), expected);
        assert_eq!(defaults.for_group(&image, "another"), plain);
        assert_eq!(plain.rack_tags, ["rack"]);
        let group = ConfigResource::Group("g".to_owned());
        set(&mut image, group, "streams.rack.aware.assignment.tags", "");
        assert!(defaults.for_group(&image, "g").rack_tags.is_empty());
    }

    #[test]
    fn streams_assignment_interval_is_the_groups_or_else_the_one_set_while_brokers_run() {
        let defaults = StreamsDefaults { node_id: NodeId(1), ..StreamsDefaults::default() };
        let mut image = Image::default();
        let of_broker = "group.streams.assignment.interval.ms";
        for (resource, key, value, expected) in [
            (ConfigResource::Broker(NodeId(2)), of_broker, "2", 1_000),
            (ConfigResource::DefaultBroker, of_broker, "9", 9),
            (ConfigResource::Broker(NodeId(1)), of_broker, "1", 1),
            (ConfigResource::Group("g".to_owned()), "streams.assignment.interval.ms", "5", 5),
        ] {
            set(&mut image, resource, key, value);
            assert_eq!(defaults.for_group(&image, "g").assignment_interval.as_millis(), expected);
        }
    }

    #[test]
    fn streams_protocol_needs_the_brokers_key_and_the_clusters_feature() {
        let (defaults, mut image) = (StreamsDefaults::default(), Image::default());
        assert!(defaults.is_on(&image));
        assert!(!StreamsDefaults { is_allowed: false, ..defaults.clone() }.is_on(&image));
        image
            .apply(&MetadataRecord::Feature { name: STREAMS_VERSION.to_owned(), level: 0 })
            .unwrap();
        assert!(!defaults.is_on(&image));
    }
}
