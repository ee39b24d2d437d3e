//! The settings in effect for a share group: its own, within the broker's bounds, and else the
//! broker's.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::features::DEAD_LETTERS_ARE_ON;
use crate::group_config::{live, number, time, within};
use crate::{ConfigResource, Image};
use ottla_topic_config::time_back;
use ottla_types::sleepers::Backoff;
use ottla_types::{NodeId, TopicName};

/// The key of a group that names its dead-letter topic.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
/// The key of a group that says whether its dead letters have key and value.
pub const COPIES_RECORD: &str = "errors.deadletterqueue.copy.record.enable";
/// The key of a group with the pauses before a record is delivered again.
pub const BACKOFF: &str = "ottla.share.backoff.ms";
/// The key of a group that says whether the records of one key are in flight one after the other.
pub const ORDER: &str = "ottla.share.order";
/// The key of a broker with which the names of dead-letter topics must begin.
pub const DEAD_LETTER_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";
/// The key of a broker that says whether missing dead-letter topics are created.
pub const CREATES_DEAD_LETTER_TOPICS: &str = "errors.deadletterqueue.auto.create.topics.enable";

/// The broker's `group.share.*` values as it was started, and the bounds for those of groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareDefaults {
    /// This broker, to find the values that were set for it while it runs.
    pub node_id: NodeId,
    /// `group.share.max.size`
    pub max_size: usize,
    /// `group.share.max.share.sessions`
    pub max_sessions: usize,
    pub session_timeout: Duration,
    pub session_timeouts: RangeInclusive<Duration>,
    pub heartbeat_interval: Duration,
    pub heartbeat_intervals: RangeInclusive<Duration>,
    pub assignment_interval: Duration,
    pub assignment_intervals: RangeInclusive<Duration>,
    pub lock_duration: Duration,
    pub lock_durations: RangeInclusive<Duration>,
    pub delivery_count_limit: i16,
    pub delivery_count_limits: RangeInclusive<i16>,
    pub max_record_locks: i64,
    pub max_record_lock_counts: RangeInclusive<i64>,
    /// [`DEAD_LETTER_PREFIX`] in the file. [`ShareDefaults::dead_letter_topic_prefix`] is in effect.
    pub initial_prefix: String,
    /// [`CREATES_DEAD_LETTER_TOPICS`] in the file. [`ShareDefaults::creates_dead_letter_topics`] is
    /// in effect.
    pub initially_creates_topics: bool,
}

impl Default for ShareDefaults {
    /// Kafka's defaults.
    fn default() -> Self {
        let seconds = Duration::from_secs;
        Self {
            node_id: NodeId(-1),
            max_size: 200,
            max_sessions: 2_000,
            session_timeout: seconds(45),
            session_timeouts: seconds(45)..=seconds(60),
            heartbeat_interval: seconds(5),
            heartbeat_intervals: seconds(5)..=seconds(15),
            assignment_interval: seconds(1),
            assignment_intervals: Duration::ZERO..=seconds(15),
            lock_duration: seconds(30),
            lock_durations: seconds(15)..=seconds(60),
            delivery_count_limit: 5,
            delivery_count_limits: 2..=10,
            max_record_locks: 2_000,
            max_record_lock_counts: 100..=4_000,
            initial_prefix: "dlq.".to_owned(),
            initially_creates_topics: false,
        }
    }
}

/// The settings in effect for one share group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareSettings {
    /// `share.session.timeout.ms`
    pub session_timeout: Duration,
    /// `share.heartbeat.interval.ms`
    pub heartbeat_interval: Duration,
    /// `share.assignment.interval.ms`
    pub assignment_interval: Duration,
    /// `share.record.lock.duration.ms`
    pub lock_duration: Duration,
    /// `share.delivery.count.limit`
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`
    pub max_record_locks: i64,
    /// `share.renew.acknowledge.enable`
    pub allows_renewal: bool,
    /// True if `share.isolation.level` is `read_committed`.
    pub read_committed: bool,
    /// `share.auto.offset.reset`
    pub offset_reset: OffsetReset,
    /// None if the group names no topic for them, or `share.version` is below 2.
    pub dead_letters: Option<DeadLetterSettings>,
    /// [`BACKOFF`]
    pub backoff: Backoff,
    /// True if [`ORDER`] is `key`.
    pub orders_keys: bool,
}

/// Where a share group begins to read a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetReset {
    Earliest,
    Latest,
    /// At the first record that is no older than this. It may reach back before 1970.
    ByDuration(Duration),
}

/// What becomes of the records that a share group gives up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetterSettings {
    /// [`DEAD_LETTER_TOPIC`]. It need not exist, nor be a valid name.
    pub topic: TopicName,
    /// [`COPIES_RECORD`]
    pub copies_record: bool,
}

impl ShareDefaults {
    /// The settings of `group`. Its own values were checked when they were set, but perhaps against
    /// other bounds than this broker has now.
    pub fn for_group(&self, image: &Image, group: &str) -> ShareSettings {
        let configs = image.config(&ConfigResource::Group(group.to_owned()));
        let own = |key: &str| Some(configs?.get(key)?.trim());
        let live_interval = live(image, self.node_id, "group.share.assignment.interval.ms");
        let topic = own(DEAD_LETTER_TOPIC)
            .filter(|name| !name.is_empty() && image.share_version() >= DEAD_LETTERS_ARE_ON);
        ShareSettings {
            session_timeout: time(own("share.session.timeout.ms"), &self.session_timeouts)
                .unwrap_or(self.session_timeout),
            heartbeat_interval: time(own("share.heartbeat.interval.ms"), &self.heartbeat_intervals)
                .unwrap_or(self.heartbeat_interval),
            assignment_interval: time(
                own("share.assignment.interval.ms").or(live_interval),
                &self.assignment_intervals,
            )
            .unwrap_or(self.assignment_interval),
            lock_duration: time(own("share.record.lock.duration.ms"), &self.lock_durations)
                .unwrap_or(self.lock_duration),
            delivery_count_limit: number(own("share.delivery.count.limit"))
                .map_or(self.delivery_count_limit, |it| within(it, &self.delivery_count_limits)),
            max_record_locks: number(own("share.partition.max.record.locks"))
                .map_or(self.max_record_locks, |it| within(it, &self.max_record_lock_counts)),
            allows_renewal: own("share.renew.acknowledge.enable").is_none_or(is_true),
            read_committed: own("share.isolation.level") == Some("read_committed"),
            offset_reset: match own("share.auto.offset.reset") {
                Some("earliest") => OffsetReset::Earliest,
                other => {
                    other.and_then(time_back).map_or(OffsetReset::Latest, OffsetReset::ByDuration)
                }
            },
            dead_letters: topic.map(|name| DeadLetterSettings {
                topic: TopicName::new(name),
                copies_record: own(COPIES_RECORD).is_some_and(is_true),
            }),
            backoff: own(BACKOFF).and_then(|it| Backoff::parse(it).ok()).unwrap_or_default(),
            orders_keys: own(ORDER) == Some("key"),
        }
    }

    /// The text with which the name of a dead-letter topic must begin; empty if any name will do.
    pub fn dead_letter_topic_prefix(&self, image: &Image) -> String {
        live(image, self.node_id, DEAD_LETTER_PREFIX).unwrap_or(&self.initial_prefix).to_owned()
    }

    /// True if a dead-letter topic that does not exist is created with the first letter.
    pub fn creates_dead_letter_topics(&self, image: &Image) -> bool {
        live(image, self.node_id, CREATES_DEAD_LETTER_TOPICS)
            .map_or(self.initially_creates_topics, is_true)
    }
}

fn is_true(value: &str) -> bool {
    value.eq_ignore_ascii_case("true")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::MetadataRecord;
    use crate::features::SHARE_VERSION;

    fn set(image: &mut Image, resource: &ConfigResource, pairs: &[(&str, &str)]) {
        for (key, value) in pairs {
            let (key, value) = ((*key).to_owned(), Some((*value).to_owned()));
            let resource = resource.clone();
            image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
        }
    }

    #[test]
    fn share_group_has_its_own_settings_within_the_brokers_bounds() {
        let (defaults, mut image) = (ShareDefaults::default(), Image::default());
        let plain = defaults.for_group(&image, "g");
        let own = [
            ("share.session.timeout.ms", "50000"),
            ("share.heartbeat.interval.ms", "1"),
            ("share.assignment.interval.ms", " 0 "),
            ("share.record.lock.duration.ms", "3600000"),
            ("share.delivery.count.limit", "25"),
            ("share.partition.max.record.locks", "500"),
            ("share.renew.acknowledge.enable", "FALSE"),
            ("share.isolation.level", "read_committed"),
            ("share.auto.offset.reset", "by_duration:p1dt2h30m1.5s"),
            (DEAD_LETTER_TOPIC, "dlq.g"),
            (COPIES_RECORD, "True"),
            (BACKOFF, "1000,10000"),
            (ORDER, "key"),
        ];
        set(&mut image, &ConfigResource::Group("g".to_owned()), &own);
        let topic = TopicName::new("dlq.g");
        let expected = ShareSettings {
            session_timeout: Duration::from_secs(50),
            heartbeat_interval: Duration::from_secs(5),
            assignment_interval: Duration::ZERO,
            lock_duration: Duration::from_secs(60),
            delivery_count_limit: 10,
            max_record_locks: 500,
            allows_renewal: false,
            read_committed: true,
            offset_reset: OffsetReset::ByDuration(Duration::from_millis(95_401_500)),
            dead_letters: Some(DeadLetterSettings { topic, copies_record: true }),
            backoff: Backoff::parse("1000,10000").unwrap(),
            orders_keys: true,
        };
        assert_eq!(defaults.for_group(&image, "g"), expected);
        assert_eq!(defaults.for_group(&image, "another"), plain);
        assert!(plain.allows_renewal && !plain.read_committed && plain.dead_letters.is_none());
        assert!(!plain.orders_keys && plain.backoff.after(1).is_none());
        assert_eq!(plain.offset_reset, OffsetReset::Latest);
        image.apply(&MetadataRecord::Feature { name: SHARE_VERSION.to_owned(), level: 1 }).unwrap();
        assert_eq!(defaults.for_group(&image, "g").dead_letters, None);
    }

    #[test]
    fn share_keys_set_for_this_broker_win_over_those_for_all_and_the_file() {
        let defaults = ShareDefaults { node_id: NodeId(1), ..ShareDefaults::default() };
        let mut image = Image::default();
        for (resource, prefix, creates, interval, expected) in [
            (ConfigResource::Broker(NodeId(2)), "two.", "true", "2", ("dlq.", false, 1_000)),
            (ConfigResource::DefaultBroker, "all.", "true", "9", ("all.", true, 9)),
            (ConfigResource::Broker(NodeId(1)), "", "false", "1", ("", false, 1)),
        ] {
            let pairs = [
                (DEAD_LETTER_PREFIX, prefix),
                (CREATES_DEAD_LETTER_TOPICS, creates),
                ("group.share.assignment.interval.ms", interval),
            ];
            set(&mut image, &resource, &pairs);
            let prefix = defaults.dead_letter_topic_prefix(&image);
            let interval = defaults.for_group(&image, "g").assignment_interval.as_millis();
            let found = (prefix.as_str(), defaults.creates_dead_letter_topics(&image), interval);
            assert_eq!(found, expected, "{resource}");
        }
    }
}
