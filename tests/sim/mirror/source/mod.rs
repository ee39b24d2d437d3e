//! Stands in for the cluster that is mirrored: three brokers on one machine, with one copy of each log.
//! This file has its state.
//!
//! - [`log`]: one log, with its past
//! - [`activity`]: its producers, groups, retention, compaction, elections and failures
//! - [`broker`]: connections and requests; [`responses`]: what Kafka would answer

pub mod activity;
pub mod broker;
pub mod log;
mod responses;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_record::Compression;
use ottla_types::{Offset, Random, TimestampMs};
use tokio::sync::Notify;
use uuid::Uuid;

use super::plan::{Divergence, MirrorPlan, Release, pick};
use crate::checker::history::Value;
use crate::trace::Trace;
use crate::workload::TOPIC;
use crate::world::clock::EPOCH_MS;
use log::{Author, SourceLog};

/// The name of its machine.
pub const MACHINE: &str = "source";

pub const BROKERS: [i32; 3] = [1, 2, 3];

/// The topic beside that of the clients. The source compacts it while it is mirrored.
pub const COMPACTED: &str = "prices";

/// The upper half of its values.
const AUTHOR: u64 = 900;

/// A partition, by its topic's name and its index.
pub type PartitionName = (&'static str, usize);

/// The committed offsets of a group.
pub type GroupOffsets = BTreeMap<PartitionName, Offset>;

/// Returns the port of a broker.
pub fn port(broker: i32) -> u16 {
    9_100 + u16::try_from(broker).unwrap()
}

#[derive(Debug)]
pub struct SourceTopic {
    pub id: Uuid,
    pub partitions: Vec<SourcePartition>,
}

#[derive(Debug, Default)]
pub struct SourcePartition {
    pub leader: i32,
    pub log: SourceLog,
    /// The log as it was before it diverged.
    pub former: Option<SourceLog>,
    /// The high watermark that a new leader has, until that time.
    stale: Option<(Offset, Duration)>,
}

impl SourcePartition {
    /// Returns the high watermark if it is below what the leader before has given out.
    fn stale_high_watermark(&self, now: Duration) -> Option<Offset> {
        let (stale, _) = self.stale.filter(|(_, until)| now < *until)?;
        Some(stale.clamp(self.log.start, self.log.end))
    }
}

#[derive(Debug)]
pub struct Source {
    plan: MirrorPlan,
    random: Arc<dyn Random>,
    trace: Arc<Trace>,
    pub topics: BTreeMap<&'static str, SourceTopic>,
    /// They never go back.
    pub groups: BTreeMap<&'static str, GroupOffsets>,
    /// Each broker that has died: how often, and the time when it is back.
    deaths: BTreeMap<i32, (u64, Duration)>,
    values: u64,
    /// The first id that the cluster under test gives out since it mirrors.
    pub least_producer_id_there: i64,
    /// The time when its producers and consumers have all moved.
    pub abandoned_at: Option<Duration>,
    /// Wakes the fetches that wait.
    changed: Arc<Notify>,
}

impl Source {
    pub fn new(plan: MirrorPlan, random: Arc<dyn Random>, trace: &Arc<Trace>) -> Source {
        Source {
            plan,
            random,
            trace: Arc::clone(trace),
            topics: BTreeMap::new(),
            groups: BTreeMap::new(),
            deaths: BTreeMap::new(),
            values: 0,
            least_producer_id_there: 0,
            abandoned_at: None,
            changed: Arc::default(),
        }
    }

    pub fn partition(&self, (topic, index): PartitionName) -> Option<&SourcePartition> {
        self.topics.get(topic)?.partitions.get(index)
    }

    /// True if that partition has lost records that it may have given out.
    pub fn has_diverged(&self, name: PartitionName) -> bool {
        self.partition(name).is_some_and(|partition| partition.former.is_some())
    }

    pub fn is_abandoned(&self) -> bool {
        self.abandoned_at.is_some_and(|at| at <= self.trace.now())
    }

    /// Appends a batch of new values.
    pub fn write(&mut self, name: PartitionName, author: Author) {
        self.write_records(name, author, 1 + self.random.below(4));
    }

    fn write_records(&mut self, name: PartitionName, author: Author, count: u64) {
        let first = self.values;
        self.values += count;
        let values: Vec<_> = (first..self.values).map(|it| Value(AUTHOR << 32 | it)).collect();
        let codec =
            pick(&*self.random, &[Compression::None, Compression::None, Compression::Snappy]);
        let now = self.timestamp();
        self.partition_mut(name).log.append(author, &values, codec, now);
        self.changed.notify_waiters();
    }

    /// Loses the records of that partition from the batch at `offset` on, or the whole topic.
    pub fn diverge(&mut self, divergence: Divergence, name: PartitionName, offset: Offset) {
        self.note(format_args!("{divergence:?}: {name:?} from {offset} on"));
        let partition = self.partition_mut(name);
        let (leader, end) = (partition.leader, partition.log.end);
        if divergence == Divergence::Recreated {
            let id = self.random.uuid();
            let topic = self.topics.get_mut(name.0).unwrap();
            topic.id = id;
            for partition in &mut topic.partitions {
                (partition.former, partition.stale) =
                    (Some(std::mem::take(&mut partition.log)), None);
            }
        } else {
            partition.former = Some(partition.log.clone());
            partition.log.truncate(offset);
            self.elect(name);
        }
        // Where consumers see no epochs, a lost connection is the only sign.
        for broker in BROKERS {
            let is_lost = broker == leader && self.random.below(2) == 0;
            if is_lost || self.plan.release == Release::WithoutEpochs {
                self.kill(broker, Duration::ZERO);
            }
        }
        // With single records a batch begins where the copy ends, so that only a comparison tells.
        let count = pick(&*self.random, &[1, 1, 1, 3]);
        while divergence != Divergence::Truncated && self.partition_mut(name).log.end <= end {
            self.write_records(name, Author::Anonymous, count);
        }
    }

    /// Deletes all offsets that the partition had before it diverged. No comparison shows a difference then.
    pub fn delete_evidence(&mut self, name: PartitionName) {
        let SourcePartition { former, log, .. } = self.partition_mut(name);
        let Some(end) = former.as_ref().map(|it| it.end).filter(|end| log.start < *end) else {
            return;
        };
        while self.partition_mut(name).log.end <= end {
            self.write(name, Author::Anonymous);
        }
        self.note(format_args!("{name:?} begins at {end}, behind all that differed"));
        self.partition_mut(name).log.start = end;
        self.changed.notify_waiters();
    }

    /// Ends the connections of a broker, and keeps it down for that long.
    pub fn kill(&mut self, broker: i32, time: Duration) {
        self.note(format_args!("broker {broker} is down for {time:?}"));
        let (count, back_at) = self.deaths.entry(broker).or_default();
        (*count, *back_at) = (*count + 1, self.trace.now() + time);
        self.changed.notify_waiters();
    }

    /// Gives the partition another leader, which may not yet know all that is committed.
    fn elect(&mut self, name: PartitionName) {
        let (now, random) = (self.trace.now(), Arc::clone(&self.random));
        let before = self.partition_mut(name).leader;
        let others: Vec<_> = self.live_brokers().filter(|broker| *broker != before).collect();
        let partition = self.partition_mut(name);
        if !others.is_empty() {
            partition.leader = pick(&*random, &others);
        }
        partition.log.epoch = partition.log.epoch.next();
        let behind = partition.log.end.plus(-i64::try_from(random.below(30)).unwrap());
        let stale = partition.log.entry_at(behind).map(|entry| entry.header().base_offset);
        partition.stale = stale.map(|at| (at, now + Duration::from_millis(random.below(400))));
        let (leader, epoch, stale) = (partition.leader, partition.log.epoch, partition.stale);
        self.note(format_args!("broker {leader} leads {name:?} in {epoch}; stale: {stale:?}"));
        self.changed.notify_waiters();
    }

    /// Adds a partition, and the topic if it is new.
    fn add_partition(&mut self, topic: &'static str) -> PartitionName {
        let (id, leader) = (self.random.uuid(), pick(&*self.random, &BROKERS));
        let new = SourceTopic { id, partitions: Vec::new() };
        let partitions = &mut self.topics.entry(topic).or_insert(new).partitions;
        partitions.push(SourcePartition { leader, ..SourcePartition::default() });
        (topic, partitions.len() - 1)
    }

    pub fn names(&self) -> Vec<PartitionName> {
        let topics = self.topics.iter();
        topics.flat_map(|(name, it)| (0..it.partitions.len()).map(|index| (*name, index))).collect()
    }

    fn partition_mut(&mut self, (topic, index): PartitionName) -> &mut SourcePartition {
        &mut self.topics.get_mut(topic).unwrap().partitions[index]
    }

    /// Returns the number of the broker's process; none while it is down.
    fn process(&self, broker: i32) -> Option<u64> {
        let (count, back_at) = self.deaths.get(&broker).copied().unwrap_or_default();
        (back_at <= self.trace.now()).then_some(count)
    }

    fn live_brokers(&self) -> impl Iterator<Item = i32> {
        BROKERS.into_iter().filter(|broker| self.process(*broker).is_some())
    }

    fn timestamp(&self) -> TimestampMs {
        TimestampMs(EPOCH_MS + i64::try_from(self.trace.now().as_millis()).unwrap())
    }

    fn note(&self, what: impl std::fmt::Display) {
        self.trace.note(MACHINE, what);
    }
}

/// Returns the name of a topic that the source has, or will have.
pub fn topic_name(name: &str) -> Option<&'static str> {
    [TOPIC, COMPACTED].into_iter().find(|known| *known == name)
}
