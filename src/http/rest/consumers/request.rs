//! The JSON of requests to consumer instances.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::rest::consumers::instance::Subscribed;
use crate::rest::error::RestError;
use ottla_client::groups::offsets::{Committed, Offsets};
use ottla_types::datetime::parse_datetime;
use ottla_types::{LeaderEpoch, Offset, TimestampMs, TopicPartition};

/// Topics to subscribe to, or a pattern for their names.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewSubscription {
    topics: Option<BTreeSet<String>>,
    topic_pattern: Option<String>,
}

impl NewSubscription {
    pub fn read(self) -> Result<Subscribed, RestError> {
        match (self.topics, self.topic_pattern) {
            (Some(topics), None) if !topics.is_empty() => Ok(Subscribed::Topics(topics)),
            (None, Some(pattern)) => Ok(Subscribed::Pattern(pattern)),
            _ => Err(RestError::invalid("give either topics or a topic_pattern")),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PartitionName {
    pub topic: String,
    pub partition: i32,
}

impl PartitionName {
    pub fn topic_partition(&self) -> TopicPartition {
        TopicPartition::new(self.topic.as_str(), self.partition)
    }
}

impl From<&TopicPartition> for PartitionName {
    fn from(source: &TopicPartition) -> PartitionName {
        PartitionName { topic: source.topic.as_str().to_owned(), partition: source.partition.0 }
    }
}

/// Partitions, in requests and responses.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PartitionNames {
    pub partitions: BTreeSet<PartitionName>,
}

impl PartitionNames {
    pub fn topic_partitions(&self) -> BTreeSet<TopicPartition> {
        self.partitions.iter().map(PartitionName::topic_partition).collect()
    }
}

/// An offset in a partition.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PartitionOffset {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    /// Accepted but not kept.
    #[serde(default)]
    pub metadata: Option<String>,
}

impl PartitionOffset {
    /// The position at `after` records behind the offset.
    fn position(&self, after: i64) -> Result<(TopicPartition, Committed), RestError> {
        if self.offset < 0 {
            return Err(RestError::invalid(format!("{} is no offset", self.offset)));
        }
        let committed =
            Committed { offset: Offset(self.offset).plus(after), leader_epoch: LeaderEpoch::NONE };
        Ok((TopicPartition::new(self.topic.as_str(), self.partition), committed))
    }
}

/// The last records that a client has handled.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Handled {
    offsets: Vec<PartitionOffset>,
}

impl Handled {
    /// The positions to commit: the next records.
    pub fn positions(&self) -> Result<Offsets, RestError> {
        self.offsets.iter().map(|handled| handled.position(1)).collect()
    }
}

/// New positions: offsets, or the first records that are not older than a time.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewPositions {
    #[serde(default)]
    offsets: Vec<PartitionOffset>,
    #[serde(default)]
    timestamps: Vec<PartitionTime>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct PartitionTime {
    topic: String,
    partition: i32,
    timestamp: String,
}

impl NewPositions {
    pub fn offsets(&self) -> Result<Offsets, RestError> {
        self.offsets.iter().map(|wanted| wanted.position(0)).collect()
    }

    pub fn times(&self) -> Result<Vec<(TopicPartition, TimestampMs)>, RestError> {
        let time = |wanted: &PartitionTime| {
            let time = parse_datetime(&wanted.timestamp)
                .map_err(|wrong| RestError::invalid(format!("timestamp: {wrong}")))?;
            Ok((TopicPartition::new(wanted.topic.as_str(), wanted.partition), time))
        };
        self.timestamps.iter().map(time).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn commit_adds_one_to_the_offset_and_seek_does_not() {
        let json = r#"{"offsets": [{"topic": "t", "partition": 0, "offset": 4, "metadata": "x"}]}"#;
        let handled: Handled = serde_json::from_str(json).unwrap();
        assert_eq!(handled.positions().unwrap()[&TopicPartition::new("t", 0)].offset, Offset(5));
        let wanted: NewPositions = serde_json::from_str(json).unwrap();
        assert_eq!(wanted.offsets().unwrap()[&TopicPartition::new("t", 0)].offset, Offset(4));
        let negative: NewPositions = serde_json::from_str(&json.replace('4', "-4")).unwrap();
        assert!(negative.offsets().is_err());
    }

    #[test]
    fn subscription_takes_either_topics_or_a_pattern() {
        for (json, expected) in [
            (
                r#"{"topics": ["b", "a"]}"#,
                Some(Subscribed::Topics(["a", "b"].map(str::to_owned).into())),
            ),
            (r#"{"topic_pattern": "a.*"}"#, Some(Subscribed::Pattern("a.*".to_owned()))),
            (r#"{"topics": ["a"], "topic_pattern": "a.*"}"#, None),
            (r#"{"topics": []}"#, None),
            ("{}", None),
        ] {
            let wanted: NewSubscription = serde_json::from_str(json).unwrap();
            assert_eq!(wanted.read().ok(), expected, "{json}");
        }
    }
}
