//! The values in effect for a topic, in the types that the code uses.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use super::keys::key;
use super::kind::items;
use super::precedence::resolve;
use super::remote::{AS_LOCAL_RETENTION, AS_RETENTION, RemoteTopicConfig};
use ottla_record::{Compression, TimestampType};

/// A topic's configuration. Each log holds that of its topic.
#[derive(Debug, Clone, PartialEq)]
pub struct TopicConfig {
    /// `segment.bytes`: a segment that an append would make larger is sealed first.
    pub segment_bytes: u64,
    /// `segment.ms`: a segment whose first batch is older than this is sealed by the next append.
    pub segment_ms: Duration,
    /// `segment.jitter.ms`: each segment is sealed up to this much earlier, by chance.
    pub segment_jitter: Duration,
    /// `preallocate`: a new segment's file is allocated in full.
    pub preallocate: bool,
    /// `flush.messages`: at most this many records are appended before a sync; `None`: no limit.
    pub flush_messages: Option<u64>,
    /// `flush.ms`: no record stays unsynced for longer; `None`: the checkpoint's interval holds.
    pub flush_interval: Option<Duration>,
    /// `retention.ms`: sealed segments all of whose records are older go; `None` keeps them.
    pub retention_ms: Option<Duration>,
    /// `retention.bytes`: the oldest segments go while the rest is at least this; `None`: no limit.
    pub retention_bytes: Option<u64>,
    /// True if `cleanup.policy` contains `delete`.
    pub cleanup_delete: bool,
    /// True if `cleanup.policy` contains `compact`; records then need a key. Never for a tiered topic,
    /// whatever the brokers' default has become.
    pub cleanup_compact: bool,
    /// `min.cleanable.dirty.ratio`: a log is compacted once this share of it is uncompacted.
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`: younger records are not compacted.
    pub min_compaction_lag: Duration,
    /// `max.compaction.lag.ms`: no record stays uncompacted for longer; `None`: no limit.
    pub max_compaction_lag: Option<Duration>,
    /// `delete.retention.ms`: time for which the tombstone of a deleted key outlives its
    /// compaction.
    pub delete_retention: Duration,
    /// `max.message.bytes`: the largest batch that a producer may send.
    pub max_message_bytes: usize,
    /// `max.decompressed.message.bytes`: the largest record in a compressed batch.
    pub max_decompressed_message_bytes: usize,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`; `None`: no limit.
    pub timestamp_before_max: Option<Duration>,
    /// `message.timestamp.after.max.ms`; `None`: no limit.
    pub timestamp_after_max: Option<Duration>,
    /// `compression.type`; `None` is `producer`: batches stay as they came.
    pub compression: Option<Compression>,
    /// `compression.gzip.level`, `.lz4.level` or `.zstd.level`, whichever that codec has; `None`:
    /// the codec's default.
    pub compression_level: Option<i32>,
    /// `file.delete.delay.ms`: time for which a removed segment's file stays, renamed.
    pub file_delete_delay: Duration,
    /// `min.insync.replicas`.
    pub min_isr: usize,
    /// True if `flush.messages` is 1: nothing is acknowledged, to clients or to a leader, before it
    /// is synced.
    pub flush_before_ack: bool,
    /// True if `confluent.key.schema.validation` or `confluent.value.schema.validation` is set:
    /// records must name registered schemas.
    pub validates_schemas: bool,
    /// `unclean.leader.election.enable`
    pub unclean_leader_election: bool,
    /// The keys of tiered storage.
    pub remote: RemoteTopicConfig,
    /// The broker's `producer.id.expiration.ms`, which no topic overrides: idle producers are
    /// forgotten after this.
    pub producer_id_expiration: Duration,
    /// No key. True for the metadata log, without which the node could not go on: it may use the
    /// room that is kept for the catalog when the disk is full.
    pub uses_reserve: bool,
    /// No key. True if other logs wait for this one's records before they delete their own. So it takes records on a full
    /// disk too, until the room is critical.
    pub frees_space: bool,
}

impl Default for TopicConfig {
    /// Kafka's defaults, from the table of keys.
    fn default() -> Self {
        // Read once: every log begins with them when its directory is opened.
        static DEFAULT: LazyLock<TopicConfig> =
            LazyLock::new(|| TopicConfig::resolve(&BTreeMap::new(), &BTreeMap::new()));
        DEFAULT.clone()
    }
}

impl TopicConfig {
    /// The time after which records are deleted; none if they are not deleted for their age.
    pub fn deleted_after(&self) -> Option<Duration> {
        self.retention_ms.filter(|_| self.cleanup_delete)
    }

    /// The configuration of a topic with `overrides` on a broker configured with `broker`, which
    /// has broker-level keys. An invalid value counts as not set; the controller never lets one
    /// pass.
    pub fn resolve(
        overrides: &BTreeMap<String, String>,
        broker: &BTreeMap<String, String>,
    ) -> Self {
        Self::read(&Values(&|name| {
            let Some(key) = key(name) else { return String::new() };
            let value = resolve(key, overrides, broker).value;
            if key.validate(&value).is_ok() { value.trim() } else { key.default }.to_owned()
        }))
    }

    fn read(values: &Values<'_>) -> Self {
        let has_policy = |policy| items(&values.text("cleanup.policy")).any(|item| item == policy);
        let (compression, compression_level) = values.compression();
        let remote = values.remote();
        Self {
            segment_bytes: values
                .number("internal.segment.bytes")
                .or(values.number("segment.bytes"))
                .unwrap_or(u64::MAX),
            segment_ms: values.duration("segment.ms").unwrap_or(Duration::MAX),
            segment_jitter: values.duration("segment.jitter.ms").unwrap_or_default(),
            preallocate: values.boolean("preallocate"),
            flush_messages: values.limit("flush.messages"),
            flush_interval: values.duration("flush.ms"),
            retention_ms: values.duration("retention.ms"),
            retention_bytes: values.number("retention.bytes"),
            cleanup_delete: has_policy("delete"),
            cleanup_compact: has_policy("compact") && !remote.is_enabled,
            min_cleanable_dirty_ratio: values
                .text("min.cleanable.dirty.ratio")
                .parse()
                .unwrap_or(0.5),
            min_compaction_lag: values.duration("min.compaction.lag.ms").unwrap_or(Duration::MAX),
            max_compaction_lag: values.duration("max.compaction.lag.ms"),
            delete_retention: values.duration("delete.retention.ms").unwrap_or(Duration::MAX),
            max_message_bytes: values.number("max.message.bytes").unwrap_or(usize::MAX),
            max_decompressed_message_bytes: values
                .number("max.decompressed.message.bytes")
                .unwrap_or(usize::MAX),
            timestamp_type: match values.text("message.timestamp.type").as_str() {
                "LogAppendTime" => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max: values.duration("message.timestamp.before.max.ms"),
            timestamp_after_max: values.duration("message.timestamp.after.max.ms"),
            compression,
            compression_level,
            file_delete_delay: values.duration("file.delete.delay.ms").unwrap_or_default(),
            min_isr: values.number("min.insync.replicas").unwrap_or(1),
            flush_before_ack: values.limit("flush.messages") == Some(1),
            unclean_leader_election: values.boolean("unclean.leader.election.enable"),
            validates_schemas: values.boolean("confluent.key.schema.validation")
                || values.boolean("confluent.value.schema.validation"),
            remote,
            producer_id_expiration: Duration::from_secs(24 * 3600),
            uses_reserve: false,
            frees_space: false,
        }
    }
}

/// Gives the valid value of a key, by the key's name.
struct Values<'a>(&'a dyn Fn(&'static str) -> String);

impl Values<'_> {
    fn text(&self, name: &'static str) -> String {
        (self.0)(name)
    }

    fn boolean(&self, name: &'static str) -> bool {
        self.text(name).eq_ignore_ascii_case("true")
    }

    /// `None` if the key has no value, or one that `T` cannot hold, such as -1.
    fn number<T: TryFrom<i64>>(&self, name: &'static str) -> Option<T> {
        T::try_from(self.text(name).parse::<i64>().ok()?).ok()
    }

    /// `None` for -1 and for the largest number: both mean that there is no limit.
    fn limit(&self, name: &'static str) -> Option<u64> {
        self.number::<u64>(name).filter(|limit| *limit != i64::MAX as u64)
    }

    /// A limit in milliseconds.
    fn duration(&self, name: &'static str) -> Option<Duration> {
        self.limit(name).map(Duration::from_millis)
    }

    /// The limit of `name`; `other` if it has the value that stands for that.
    fn limit_or(&self, name: &'static str, stand_in: i64, other: Option<u64>) -> Option<u64> {
        if self.number(name) == Some(stand_in) { other } else { self.limit(name) }
    }

    fn remote(&self) -> RemoteTopicConfig {
        let local = |name, whole| self.limit_or(name, AS_RETENTION, self.limit(whole));
        let lag = |name, local| self.limit_or(name, AS_LOCAL_RETENTION, local);
        let local_ms = local("local.retention.ms", "retention.ms");
        let local_bytes = local("local.retention.bytes", "retention.bytes");
        RemoteTopicConfig {
            is_enabled: self.boolean("remote.storage.enable"),
            copy_disabled: self.boolean("remote.log.copy.disable"),
            local_retention_ms: local_ms.map(Duration::from_millis),
            local_retention_bytes: local_bytes,
            copy_lag_ms: lag("remote.copy.lag.ms", local_ms).map(Duration::from_millis),
            copy_lag_bytes: lag("remote.copy.lag.bytes", local_bytes),
        }
    }

    /// The codec and its level.
    fn compression(&self) -> (Option<Compression>, Option<i32>) {
        let gzip_level = self.number("compression.gzip.level");
        let lz4_level = self.number("compression.lz4.level");
        let zstd_level = self.number("compression.zstd.level");
        match self.text("compression.type").as_str() {
            "uncompressed" => (Some(Compression::None), None),
            "gzip" => (Some(Compression::Gzip), gzip_level),
            "snappy" => (Some(Compression::Snappy), None),
            "lz4" => (Some(Compression::Lz4), lz4_level),
            "zstd" => (Some(Compression::Zstd), zstd_level),
            _ => (None, None),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    use super::super::keys::KEYS;
    use super::*;

    /// The keys that have no field.
    const WITHOUT_FIELD: &[&str] = &[
        // They are read from the topic's metadata where they are used.
        "confluent.key.subject.name.strategy",
        "confluent.value.subject.name.strategy",
        "errors.deadletterqueue.group.enable",
        "follower.replication.throttled.replicas",
        "leader.replication.throttled.replicas",
        "remote.log.delete.on.disable",
        // They are accepted, and have no effect.
        "index.interval.bytes",
        "segment.index.bytes",
    ];

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn every_topic_key_has_its_row_and_is_read_into_a_field() {
        let read = RefCell::new(BTreeSet::from_iter(WITHOUT_FIELD.iter().copied()));
        TopicConfig::read(&Values(&|name| {
            read.borrow_mut().insert(name);
            String::new()
        }));
        let read: BTreeSet<&str> = read.into_inner();
        let rows: BTreeSet<&str> = KEYS.iter().map(|key| key.name).collect();
        let without_row: Vec<_> = read.difference(&rows).collect();
        assert!(without_row.is_empty(), "{without_row:?}: add a row to keys.rs");
        let unread: Vec<_> = rows.difference(&read).collect();
        assert!(unread.is_empty(), "{unread:?}: read it into a field, or list it in WITHOUT_FIELD");
    }

    #[test]
    #[allow(clippy::needless_update, reason = "a new field need not be listed")]
    fn default_topic_config_has_kafkas_defaults() {
        let expected = TopicConfig {
            uses_reserve: false,
            frees_space: false,
            segment_bytes: 1 << 30,
            segment_ms: Duration::from_secs(7 * 24 * 3600),
            segment_jitter: Duration::ZERO,
            preallocate: false,
            flush_messages: None,
            flush_interval: None,
            retention_ms: Some(Duration::from_secs(7 * 24 * 3600)),
            retention_bytes: None,
            cleanup_delete: true,
            cleanup_compact: false,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag: Duration::ZERO,
            max_compaction_lag: None,
            delete_retention: Duration::from_secs(24 * 3600),
            max_message_bytes: 1_048_588,
            max_decompressed_message_bytes: 2_147_483_639,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max: None,
            timestamp_after_max: Some(Duration::from_secs(3600)),
            compression: None,
            compression_level: None,
            file_delete_delay: Duration::from_secs(60),
            producer_id_expiration: Duration::from_secs(24 * 3600),
            min_isr: 1,
            flush_before_ack: false,
            validates_schemas: false,
            ..TopicConfig::default()
        };
        assert_eq!(TopicConfig::default(), expected);
    }

    #[test]
    fn topic_override_wins_over_broker_key_and_that_over_default() {
        let broker = map(&[("log.retention.hours", "2"), ("message.max.bytes", "1000")]);
        let config = TopicConfig::resolve(&map(&[("max.message.bytes", "2000")]), &broker);
        assert_eq!(config.retention_ms, Some(Duration::from_secs(2 * 3600)));
        assert_eq!(config.max_message_bytes, 2000);
        let finer = map(&[("log.retention.hours", "2"), ("log.retention.ms", "5")]);
        let config = TopicConfig::resolve(&map(&[]), &finer);
        assert_eq!(config.retention_ms, Some(Duration::from_millis(5)));
        let forever = map(&[("log.retention.hours", "-1")]);
        assert_eq!(TopicConfig::resolve(&map(&[]), &forever).retention_ms, None);
    }

    #[test]
    fn compression_level_is_that_of_the_topics_codec() {
        for (codec, level) in [
            ("producer", None),
            ("uncompressed", None),
            ("gzip", Some(1)),
            ("snappy", None),
            ("lz4", Some(12)),
            ("zstd", Some(-7)),
        ] {
            let overrides = map(&[
                ("compression.type", codec),
                ("compression.gzip.level", "1"),
                ("compression.lz4.level", "12"),
                ("compression.zstd.level", "-7"),
            ]);
            let config = TopicConfig::resolve(&overrides, &map(&[]));
            assert_eq!(config.compression_level, level, "{codec}");
        }
    }

    #[test]
    fn flush_messages_1_means_flush_before_ack() {
        let overrides = map(&[("flush.messages", "1"), ("retention.ms", "-1")]);
        let config = TopicConfig::resolve(&overrides, &map(&[]));
        assert!(config.flush_before_ack);
        assert_eq!(config.retention_ms, None);
    }
}
