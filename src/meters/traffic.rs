//! Bytes, records and requests by partition and by topic. Each replica on this node has its counters. What it has
//! counted stays in the totals of its topic, and then in those of the node.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use ottla_types::{ErrorCode, PartitionId, TopicName, TopicPartition};

/// The most topics of a node that metrics name; the rest are summed up as one.
pub const MAX_NAMED: usize = 1_000;

/// The direction of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flow {
    /// From producers.
    Produced,
    /// To consumers.
    Consumed,
    /// From the leader to this follower.
    Followed,
    /// From this leader to followers.
    Replicated,
}

impl Flow {
    pub const ALL: [Flow; 4] = [Flow::Produced, Flow::Consumed, Flow::Followed, Flow::Replicated];
}

/// The requests that name a partition. Failed ones count as requests too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestCount {
    Produce,
    FailedProduce,
    Fetch,
    FailedFetch,
}

const REQUEST_COUNTS: usize = RequestCount::FailedFetch as usize + 1;

/// Errors that are no failure of a request, as in Kafka: they tell its client what to do next.
const EXPECTED_ERRORS: [ErrorCode; 11] = [
    ErrorCode::None,
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
    ErrorCode::InconsistentTopicId,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::OffsetOutOfRange,
    ErrorCode::MessageTooLarge,
    ErrorCode::RecordListTooLarge,
    ErrorCode::KafkaStorageError,
];

/// Bytes, records and requests counted so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    bytes: [u64; Flow::ALL.len()],
    requests: [u64; REQUEST_COUNTS],
    /// The records received from producers.
    pub produced_records: u64,
}

impl Totals {
    /// The bytes that went in that direction.
    pub fn bytes(&self, flow: Flow) -> u64 {
        self.bytes[flow as usize]
    }

    pub fn requests(&self, count: RequestCount) -> u64 {
        self.requests[count as usize]
    }

    /// Adds `others` to these.
    pub fn add(&mut self, others: &Totals) {
        for (sum, more) in self.bytes.iter_mut().zip(others.bytes) {
            *sum += more;
        }
        for (sum, more) in self.requests.iter_mut().zip(others.requests) {
            *sum += more;
        }
        self.produced_records += others.produced_records;
    }
}

/// The counters of one partition. Workers that write to different partitions never contend for them.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Counters {
    bytes: [AtomicU64; Flow::ALL.len()],
    requests: [AtomicU64; REQUEST_COUNTS],
    produced_records: AtomicU64,
}

impl Counters {
    fn totals(&self) -> Totals {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Totals {
            bytes: self.bytes.each_ref().map(load),
            requests: self.requests.each_ref().map(load),
            produced_records: load(&self.produced_records),
        }
    }
}

/// Counts what passes through one replica.
#[derive(Debug)]
pub struct PartitionTraffic {
    topic: Arc<TopicTraffic>,
    partition: PartitionId,
    counters: Arc<Counters>,
}

impl PartitionTraffic {
    /// Counts bytes of records.
    pub fn pass(&self, flow: Flow, bytes: usize) {
        self.counters.bytes[flow as usize].fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Counts the part of a Produce request that was for this replica.
    pub fn count_produce(&self, error: ErrorCode) {
        self.count_request(RequestCount::Produce, RequestCount::FailedProduce, error);
    }

    /// Counts the part of a Fetch request that was for this replica.
    pub fn count_fetch(&self, error: ErrorCode) {
        self.count_request(RequestCount::Fetch, RequestCount::FailedFetch, error);
    }

    fn count_request(&self, all: RequestCount, failed: RequestCount, error: ErrorCode) {
        self.counters.requests[all as usize].fetch_add(1, Ordering::Relaxed);
        if !EXPECTED_ERRORS.contains(&error) {
            self.counters.requests[failed as usize].fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts records received from producers.
    pub fn take_records(&self, records: u64) {
        self.counters.produced_records.fetch_add(records, Ordering::Relaxed);
    }
}

impl Drop for PartitionTraffic {
    fn drop(&mut self) {
        let mut partitions = self.topic.partitions.lock();
        // A new replica of the partition may have begun to count meanwhile.
        if Arc::strong_count(&self.counters) == 2 {
            partitions.counted.remove(&self.partition);
            partitions.gone.add(&self.counters.totals());
        }
    }
}

/// The counts of one topic.
#[derive(Debug)]
pub struct TopicTraffic {
    topic: TopicName,
    is_named: bool,
    partitions: Mutex<Partitions>,
    registry: Arc<Mutex<TopicRegistry>>,
}

/// The partitions that have a replica here, and the totals of those that are gone.
#[derive(Debug, Default)]
struct Partitions {
    counted: BTreeMap<PartitionId, Arc<Counters>>,
    gone: Totals,
}

/// The topics with counters, and the totals of topics that are gone.
#[derive(Debug, Default)]
struct TopicRegistry {
    topics: BTreeMap<TopicName, Weak<TopicTraffic>>,
    named: usize,
    gone: Totals,
    gone_unnamed: Totals,
}

impl TopicTraffic {
    pub fn topic(&self) -> &TopicName {
        &self.topic
    }

    /// True if metrics name the topic; the others are summed up as one.
    pub fn is_named(&self) -> bool {
        self.is_named
    }

    /// The totals so far.
    pub fn totals(&self) -> Totals {
        let partitions = self.partitions.lock();
        let mut totals = partitions.gone;
        for counters in partitions.counted.values() {
            totals.add(&counters.totals());
        }
        totals
    }

    /// The totals of each partition that has a replica here.
    pub fn by_partition(&self) -> Vec<(PartitionId, Totals)> {
        let partitions = self.partitions.lock();
        partitions.counted.iter().map(|(index, counters)| (*index, counters.totals())).collect()
    }
}

impl Drop for TopicTraffic {
    fn drop(&mut self) {
        let totals = self.totals();
        let mut registry = self.registry.lock();
        registry.gone.add(&totals);
        match self.is_named {
            true => registry.named -= 1,
            false => registry.gone_unnamed.add(&totals),
        }
        // A new replica of the topic may have begun to count meanwhile.
        if registry.topics.get(&self.topic).is_some_and(|known| known.strong_count() == 0) {
            registry.topics.remove(&self.topic);
        }
    }
}

/// The counts of all topics that have a replica on this node.
#[derive(Debug)]
pub struct Traffic {
    max_named: usize,
    registry: Arc<Mutex<TopicRegistry>>,
}

impl Default for Traffic {
    fn default() -> Self {
        Traffic::new(MAX_NAMED)
    }
}

impl Traffic {
    /// Metrics name the first `max_named` topics. A topic that has a name keeps it, so that no
    /// count ever moves from one name to another.
    pub fn new(max_named: usize) -> Traffic {
        Traffic { max_named, registry: Arc::default() }
    }

    /// The counters for a new replica.
    pub fn of(&self, replica: &TopicPartition) -> PartitionTraffic {
        let (topic, partition) = (self.of_topic(&replica.topic), replica.partition);
        let counters = Arc::clone(topic.partitions.lock().counted.entry(partition).or_default());
        PartitionTraffic { topic, partition, counters }
    }

    fn of_topic(&self, topic: &TopicName) -> Arc<TopicTraffic> {
        let mut registry = self.registry.lock();
        if let Some(known) = registry.topics.get(topic).and_then(Weak::upgrade) {
            return known;
        }
        let is_named = registry.named < self.max_named;
        registry.named += usize::from(is_named);
        let made = Arc::new(TopicTraffic {
            topic: topic.clone(),
            is_named,
            partitions: Mutex::default(),
            registry: Arc::clone(&self.registry),
        });
        registry.topics.insert(topic.clone(), Arc::downgrade(&made));
        made
    }

    /// The counts of all topics.
    pub fn counted(&self) -> Counted {
        let registry = self.registry.lock();
        let topics: Vec<_> = registry.topics.values().filter_map(Weak::upgrade).collect();
        let (mut all, mut unnamed) = (registry.gone, registry.gone_unnamed);
        // This list may hold the last reference to a topic's counters, and dropping that takes the
        // lock.
        drop(registry);
        let topics: Vec<_> = topics.into_iter().map(|it| (it.totals(), it)).collect();
        for (totals, topic) in &topics {
            all.add(totals);
            if !topic.is_named {
                unnamed.add(totals);
            }
        }
        Counted { topics, all, unnamed }
    }
}

/// The counts of all topics at some moment.
#[derive(Debug)]
pub struct Counted {
    /// The topics that have a replica here, by name.
    pub topics: Vec<(Totals, Arc<TopicTraffic>)>,
    /// The totals of all topics, including those that are gone.
    pub all: Totals,
    /// The totals of the topics that metrics do not name.
    pub unnamed: Totals,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn traffic_totals_never_fall_when_replicas_are_removed() {
        let traffic = Traffic::new(1);
        let replica = |topic, partition| traffic.of(&TopicPartition::new(topic, partition));
        let mut named: Vec<_> = (0..6).map(|index| replica("b", index)).collect();
        let other: Vec<_> = (0..6).map(|index| replica("a", index)).collect();
        for (named, other) in named.iter().zip(&other) {
            named.pass(Flow::Produced, 10);
            other.pass(Flow::Produced, 1);
            other.take_records(2);
        }
        let bytes = |totals: Totals| (totals.bytes(Flow::Produced), totals.produced_records);
        let counted = traffic.counted();
        let topics = counted
            .topics
            .iter()
            .map(|(totals, topic)| (topic.topic().as_str(), topic.is_named(), bytes(*totals)));
        let expected = [("a", false, (6, 12)), ("b", true, (60, 0))];
        assert_eq!(topics.collect::<Vec<_>>(), expected, "who comes first is named");
        drop(counted);
        let both = || {
            let counted = traffic.counted();
            let partitions: usize =
                counted.topics.iter().map(|(_, topic)| topic.by_partition().len()).sum();
            (partitions, bytes(counted.all), bytes(counted.unnamed))
        };
        assert_eq!(both(), (12, (66, 12), (6, 12)));
        // A replica is made anew while somebody still holds the old one.
        let again = replica("b", 0);
        named.truncate(1);
        assert_eq!(both(), (7, (66, 12), (6, 12)));
        named.clear();
        again.pass(Flow::Produced, 100);
        assert_eq!(both(), (7, (166, 12), (6, 12)));
        drop((again, other));
        assert_eq!(both(), (0, (166, 12), (6, 12)));
        let _new = replica("c", 0);
        assert!(traffic.counted().topics[0].1.is_named(), "there is room for a name again");
    }
}
