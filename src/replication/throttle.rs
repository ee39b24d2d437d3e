//! Keeps the copying of certain replicas within a rate (KIP-73), so that it leaves room for clients. Replicas
//! in the ISR are never held back.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_metadata::{Image, Topic};
use ottla_types::{Monotonic, NodeId, PartitionId, RateLimiter};

/// After this time a replica looks again, since the rate may have changed.
const LONGEST_THROTTLE: Duration = Duration::from_secs(1);

/// What a throttled replica does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// It sends records to replicas that are behind.
    Sending,
    /// It is behind, and gets records.
    Getting,
    /// It is copied to another directory of this node.
    Moving,
    /// It sends records to a replica that the cluster makes by itself.
    Giving,
    /// It is made by the cluster itself, and gets records.
    Taking,
}

impl Side {
    /// What a leader does when it sends: it keeps to the rates of operators and of the cluster.
    pub(super) const SENDING: [Side; 2] = [Side::Sending, Side::Giving];
    /// What a replica does when it gets records.
    pub(super) const GETTING: [Side; 2] = [Side::Getting, Side::Taking];
}

/// The replicas on this node of one topic that keep to a rate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Throttled {
    #[default]
    None,
    All,
    Some(BTreeSet<PartitionId>),
}

impl Throttled {
    /// These partitions of the topic.
    pub(super) fn of(partitions: impl Iterator<Item = PartitionId>) -> Self {
        match partitions.collect::<BTreeSet<_>>() {
            none if none.is_empty() => Self::None,
            some => Self::Some(some),
        }
    }

    /// Reads Kafka's list of `partition:broker`, or `*`. The value was checked when it was set.
    pub(super) fn read(list: Option<&str>, node: NodeId) -> Self {
        match list.map(str::trim).unwrap_or_default() {
            "" => Self::None,
            "*" => Self::All,
            list => {
                let pairs = list.split(',').filter_map(|item| item.split_once(':'));
                let own = pairs.filter(|(_, broker)| broker.trim().parse() == Ok(node.0));
                let partitions = own.filter_map(|(partition, _)| partition.trim().parse().ok());
                Self::Some(partitions.map(PartitionId).collect())
            }
        }
    }

    pub(super) fn has(&self, partition: PartitionId) -> bool {
        match self {
            Self::None => false,
            Self::All => true,
            Self::Some(partitions) => partitions.contains(&partition),
        }
    }
}

/// The throttled replicas of one topic on this node.
#[derive(Debug)]
pub(super) struct ThrottledReplicas {
    /// `leader.replication.throttled.replicas`.
    pub(super) leader: Throttled,
    /// `follower.replication.throttled.replicas`.
    pub(super) follower: Throttled,
    /// The partitions of which the cluster moves replicas by itself.
    pub(super) balanced: Throttled,
}

impl ThrottledReplicas {
    pub(super) fn of(image: &Image, topic: &Topic, node: NodeId) -> Self {
        let listed = |key: &str| Throttled::read(topic.configs.get(key).map(String::as_str), node);
        Self {
            leader: listed("leader.replication.throttled.replicas"),
            follower: listed("follower.replication.throttled.replicas"),
            balanced: Throttled::of(image.balancing.moved_partitions(topic.id)),
        }
    }
}

/// What this node's throttled replicas have sent and got, and what was copied between directories.
#[derive(Debug, Default)]
pub(super) struct Throttle {
    sending: Pace,
    getting: Pace,
    moving: Pace,
    giving: Pace,
    taking: Pace,
}

/// A limit on bytes that several tasks share. The rate may change at any time.
#[derive(Debug, Default)]
pub struct Pace(Mutex<RateLimiter>);

impl Throttle {
    pub(super) fn of(&self, side: Side) -> &Pace {
        match side {
            Side::Sending => &self.sending,
            Side::Getting => &self.getting,
            Side::Moving => &self.moving,
            Side::Giving => &self.giving,
            Side::Taking => &self.taking,
        }
    }
}

impl Pace {
    /// Counts bytes that have passed, at a rate in bytes a second.
    pub fn pass(&self, bytes: usize, rate: u64, now: Monotonic) {
        self.0.lock().record(bytes as f64, rate.max(1) as f64, now);
    }

    /// The time until more may pass. It is never zero: a caller that sleeps for it and asks again would spin.
    pub fn wait(&self, rate: u64, now: Monotonic) -> Option<Duration> {
        let wait = self.0.lock().throttle_time(rate.max(1) as f64, 0.0, now);
        (!wait.is_zero()).then_some(wait.min(LONGEST_THROTTLE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttled_replicas_list_selects_only_named_replicas() {
        for (list, partition, expected) in [
            (None, 0, false),
            (Some(""), 0, false),
            (Some("*"), 7, true),
            (Some("0:1, 1:2,3:1"), 0, true),
            (Some("0:1, 1:2,3:1"), 1, false),
            (Some("0:1, 1:2,3:1"), 3, true),
        ] {
            let throttled = Throttled::read(list, NodeId(1));
            assert_eq!(throttled.has(PartitionId(partition)), expected, "{list:?} {partition}");
        }
    }

    #[test]
    fn throttle_time_follows_bytes_and_rate() {
        let pace = Pace::default();
        let at = |ms| Monotonic(Duration::from_millis(ms));
        assert_eq!(pace.wait(1_000, at(0)), None);
        pace.pass(500, 1_000, at(0));
        pace.pass(500, 1_000, at(0));
        assert_eq!(pace.wait(1_000, at(400)), Some(Duration::from_millis(600)));
        assert_eq!(pace.wait(u64::MAX, at(0)), None);
        assert_eq!(pace.wait(1_000, at(1_000)), None);
        pace.pass(1_000_000, 0, at(5_000));
        assert_eq!(pace.wait(0, at(9_000)), Some(Duration::from_secs(1)), "a rate of 0 is 1");
        assert_eq!(pace.wait(1_000_000, at(6_001)), None, "a higher rate counts at once");
    }
}
