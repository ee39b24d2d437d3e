//! The names of the directories within a data directory. Pure.

use ottla_types::{Random, TimestampMs, TopicId, TopicPartition};

/// The topic of the metadata log, as Kafka names it. A node that has lost this log has lost its
/// votes.
pub const METADATA_TOPIC: &str = "__cluster_metadata";
/// The id of that topic, as in Kafka.
pub const METADATA_TOPIC_ID: TopicId = TopicId(uuid::Uuid::from_u128(1));
/// The folder that Ottla makes in a directory of Kafka's. Kafka skips every folder of this topic, and
/// looks only at partition 0.
pub const NEST: &str = "__cluster_metadata-1";
/// Ottla's data directory within [`NEST`].
pub const NESTED_ROOT: &str = "ottla";
/// The file in the folder of a log that stands in for a missing one.
pub(crate) const STAND_IN: &str = "stand.in";
/// The longest name that file systems allow.
const LONGEST_NAME: usize = 255;
/// Number of digits that tell names of the same partition apart.
const UNIQUE_DIGITS: usize = 32;

/// The meaning of a directory's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DirectoryName {
    /// The log of a partition.
    Log(TopicPartition),
    /// A log that will be removed.
    Deleted,
    /// A log that is being filled to take the place of one in another data directory.
    Future(TopicPartition),
    /// A log whose topic is unknown.
    Stray {
        /// Time at which it became stray, if it may be removed.
        since_ms: Option<i64>,
    },
}

impl DirectoryName {
    pub(crate) const DELETED: &'static str = "-delete";
    /// A stray log that may be anybody's. Kafka and earlier releases name theirs so too.
    pub(crate) const STRAY: &'static str = "-stray";
    /// A stray log of this cluster.
    pub(crate) const GONE: &'static str = "-gone-stray";
    /// The time in the name of a log that stays: earlier releases remove strays by that time.
    pub(crate) const NEVER_REMOVED: TimestampMs = TimestampMs(0xffff_ffff_ffff);
    pub(crate) const FUTURE: &'static str = "-future";

    /// Parses `name`; `None` if it is not the name of a log.
    pub(crate) fn parse(name: &str) -> Option<DirectoryName> {
        if let Some(rest) = name.strip_suffix(Self::GONE) {
            let (_, unique) = rest.rsplit_once('.')?;
            let time = unique.get(..12).filter(|_| has_unique_digits(rest));
            let since_ms = time.and_then(|hex| i64::from_str_radix(hex, 16).ok());
            return Some(DirectoryName::Stray { since_ms });
        }
        if let Some(rest) = name.strip_suffix(Self::STRAY) {
            return rest.contains('.').then_some(DirectoryName::Stray { since_ms: None });
        }
        if name.strip_suffix(Self::DELETED).is_some_and(has_unique_digits) {
            return Some(DirectoryName::Deleted);
        }
        if let Some(rest) = name.strip_suffix(Self::FUTURE) {
            let (log, _unique) = rest.rsplit_once('.').filter(|_| has_unique_digits(rest))?;
            return parse_log(log).map(DirectoryName::Future);
        }
        parse_log(name).map(DirectoryName::Log)
    }
}

/// True if `name` ends as Kafka and Ottla make it end before a suffix. People's folders do not, such as
/// `backup.do-not-delete`.
pub fn has_unique_digits(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, unique)| {
        unique.len() == UNIQUE_DIGITS && unique.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

fn parse_log(name: &str) -> Option<TopicPartition> {
    let (topic, partition) = name.rsplit_once('-')?;
    let digits = !partition.is_empty() && partition.bytes().all(|byte| byte.is_ascii_digit());
    // A folder `orders-01` must not pass for `orders-1`.
    let is_padded = partition.len() > 1 && partition.starts_with('0');
    let partition = partition.parse().ok().filter(|_| digits && !is_padded && !topic.is_empty())?;
    Some(TopicPartition::new(topic, partition))
}

/// True if a future log's name would have to be cut off. It would then be read as another topic's.
pub fn is_too_long_for_a_future(topic_partition: &TopicPartition) -> bool {
    let mark = 1 + UNIQUE_DIGITS + DirectoryName::FUTURE.len();
    topic_partition.to_string().len() + mark > LONGEST_NAME
}

/// The name of the directory of a partition's log.
pub(crate) fn log_name(topic_partition: &TopicPartition) -> String {
    topic_partition.to_string()
}

/// The new name of a log's directory that is set aside. Like Kafka's, it has at most 255 characters
/// and ends with 32 hexadecimal digits before the suffix; here they begin with the time.
pub(crate) fn discarded_name(
    topic_partition: &TopicPartition,
    since: TimestampMs,
    random: &dyn Random,
    suffix: &str,
) -> String {
    let unique =
        format!("{:012x}{:016x}{:04x}", since.0.max(0), random.bits(), random.bits() & 0xffff);
    // Only the topic is cut: Kafka does not start beside a folder without a partition's number.
    let end = format!("-{}.{unique}{suffix}", topic_partition.partition);
    let mut name = topic_partition.topic.as_str().to_owned();
    name.truncate(LONGEST_NAME.saturating_sub(end.len()));
    name + &end
}

/// A new name for a stray log that stays until somebody removes it.
pub(crate) fn stray_name(topic_partition: &TopicPartition, random: &dyn Random) -> String {
    discarded_name(topic_partition, DirectoryName::NEVER_REMOVED, random, DirectoryName::STRAY)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_types::random::SeededRandom;

    #[test]
    fn log_directory_names_are_parsed_by_kind() {
        let log = |topic: &str, partition| {
            Some(DirectoryName::Log(TopicPartition::new(topic, partition)))
        };
        let future = |topic: &str, partition| {
            Some(DirectoryName::Future(TopicPartition::new(topic, partition)))
        };
        for (name, expected) in [
            ("orders-3", log("orders", 3)),
            ("a-b.c-delete-0", log("a-b.c-delete", 0)),
            ("__cluster_metadata-0", log("__cluster_metadata", 0)),
            ("catalog", None),
            ("orders-3.0123456789abcdef0123456789abcdef-future", future("orders", 3)),
            ("a.b-c-0.0123456789abcdef0123456789abcdef-future", future("a.b-c", 0)),
            ("orders-0.any-future", None),
            ("backup.do-not-delete", None),
            ("orders-0.202601010000-gone-stray", Some(DirectoryName::Stray { since_ms: None })),
            ("a.b-future-0", log("a.b-future", 0)),
            ("orders-future", None),
            ("orders.x-future", None),
            ("lost+found", None),
            ("-1", None),
            ("orders-", None),
            ("orders-+1", None),
            ("orders-01", None),
        ] {
            assert_eq!(DirectoryName::parse(name), expected, "{name}");
        }
        let random = SeededRandom::new(1);
        let since = TimestampMs(1_700_000_000_000);
        for topic in ["orders", &"x".repeat(249)] {
            let partition = TopicPartition::new(topic, 3);
            for (suffix, since_ms) in
                [(DirectoryName::GONE, Some(since.0)), (DirectoryName::STRAY, None)]
            {
                let stray = discarded_name(&partition, since, &random, suffix);
                assert!(stray.len() <= 255 && stray.contains("-3."), "{stray}");
                let expected = DirectoryName::Stray { since_ms };
                assert_eq!(DirectoryName::parse(&stray), Some(expected));
            }
            let is_too_long = is_too_long_for_a_future(&partition);
            assert_eq!(is_too_long, topic.len() > 200);
            if !is_too_long {
                let name = discarded_name(&partition, since, &random, DirectoryName::FUTURE);
                let expected = DirectoryName::Future(partition.clone());
                assert_eq!(DirectoryName::parse(&name), Some(expected));
            }
            let deleted = discarded_name(&partition, since, &random, DirectoryName::DELETED);
            assert_eq!(DirectoryName::parse(&deleted), Some(DirectoryName::Deleted));
        }
    }
}
