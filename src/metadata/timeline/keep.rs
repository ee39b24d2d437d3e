//! Drops old events. Each kind of event has room of its own, so that thousands of changes by
//! clients do not push out a failure. Within a kind the newest events of each topic stay, so that a
//! busy topic does not push out a quiet one. All nodes drop the same events, as the choice depends
//! on the events alone.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::timeline::{Event, Fact, InBurst, Timeline, Touched};
use crate::{Cause, ConfigResource};
use ottla_types::{NodeId, TopicName};

/// The most bytes that the lists of partitions in events may take, about as in a snapshot.
const ROOM_FOR_TOUCHED: usize = 1 << 20;

/// The kinds of events that have room of their own. Together that is 10,000 events of about 200
/// bytes: 2 MB of memory, and 1 MB in a snapshot, as much as the registrations of 10,000
/// partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// Events about controllers, brokers, features and mirrors.
    Cluster,
    /// Leaders that were lost, and their successors.
    Elections,
    /// Leaders that moved as planned.
    Moves,
    /// Changes of ISRs.
    Isr,
    /// Deleted topics, and the events that stand for bursts.
    Deletions,
    /// Changes of configurations, and of who may do what.
    Configs,
    /// Topics that were created or got partitions.
    Topics,
    /// Changes of topics that a burst stands for.
    Counted,
}

impl Weight {
    fn of(event: &Event) -> Weight {
        match &event.fact {
            _ if event.collapsed_burst().is_some() => Self::Deletions,
            Fact::Controller { .. }
            | Fact::Broker { .. }
            | Fact::Feature { .. }
            | Fact::Balance { .. }
            | Fact::Mirror { .. } => Self::Cluster,
            Fact::Replicas { .. } => Self::Moves,
            Fact::Leaders { .. } => match event.cause {
                Some(
                    Cause::PreferredLeader(_)
                    | Cause::ControlledShutdown(_)
                    | Cause::ElectionRequested
                    | Cause::Balanced,
                ) => Self::Moves,
                _ => Self::Elections,
            },
            Fact::Isr { .. } => Self::Isr,
            Fact::Config { .. } | Fact::Access { .. } => Self::Configs,
            _ if event.burst == InBurst::Counted => Self::Counted,
            Fact::TopicDeleted { .. } => Self::Deletions,
            Fact::TopicCreated { .. } | Fact::TopicGrown { .. } => Self::Topics,
        }
    }

    /// The number of events that are kept.
    fn room(self) -> usize {
        match self {
            Self::Deletions | Self::Topics => 500,
            Self::Cluster | Self::Moves | Self::Configs => 1_000,
            Self::Isr => 1_500,
            Self::Counted => 2_000,
            Self::Elections => 2_500,
        }
    }

    /// The number of events from which on the surplus is dropped, all at once: finding it takes a
    /// look at all events.
    fn most(self) -> usize {
        self.room() + self.room() / 4
    }
}

/// The subject of an event. Within a kind, events of the same subject are dropped first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Subject<'a> {
    Controller,
    Node(NodeId),
    Topic(&'a TopicName),
    Resource(&'a ConfigResource),
    Feature(&'a str),
    Access,
    Mirrors,
    /// An event about many topics is a subject of its own.
    Many(i64),
}

impl Event {
    fn subject(&self) -> Subject<'_> {
        match &self.fact {
            Fact::Controller { .. } => Subject::Controller,
            Fact::Broker { node_id, .. } => Subject::Node(*node_id),
            Fact::Config { resource, .. } => Subject::Resource(resource),
            Fact::Feature { name, .. } => Subject::Feature(name),
            Fact::Access { .. } => Subject::Access,
            Fact::Mirror { .. } => Subject::Mirrors,
            _ => self.topic().map_or(Subject::Many(self.id), Subject::Topic),
        }
    }

    fn touched_bytes(&self) -> usize {
        self.touched.iter().map(|one| size_of::<Touched>() / 2 + one.partition.topic.len()).sum()
    }
}

/// The present amount of everything that is limited.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Tally {
    events: BTreeMap<Weight, usize>,
    touched_bytes: usize,
}

impl Tally {
    pub(super) fn add(&mut self, event: &Event) {
        *self.events.entry(Weight::of(event)).or_default() += 1;
        self.touched_bytes += event.touched_bytes();
    }

    pub(super) fn remove(&mut self, event: &Event) {
        let weight = Weight::of(event);
        let left = self.events.get(&weight).map_or(0, |events| events.saturating_sub(1));
        // Images must be equal on all nodes, and one read from a snapshot has no entry for a weight
        // without events.
        if left == 0 {
            self.events.remove(&weight)
        } else {
            self.events.insert(weight, left)
        };
        self.touched_bytes -= event.touched_bytes();
    }
}

impl Timeline {
    /// Drops the events that there is no room for.
    pub(super) fn thin(&mut self) {
        let full = self.tally.events.iter().filter(|(weight, events)| **events > weight.most());
        for weight in full.map(|(weight, _)| *weight).collect::<Vec<_>>() {
            for id in self.surplus(weight) {
                self.remove(id);
            }
        }
        if self.tally.touched_bytes > ROOM_FOR_TOUCHED {
            self.forget_touched();
        }
    }

    /// The events to drop: the oldest ones of each subject, beginning with the subjects that have
    /// most.
    fn surplus(&self, weight: Weight) -> Vec<i64> {
        let mut newer: BTreeMap<Subject<'_>, usize> = BTreeMap::new();
        let those = self.newest_first().filter(|event| Weight::of(event) == weight);
        let ranked = those.map(|event| {
            let newer = newer.entry(event.subject()).or_default();
            *newer += 1;
            (*newer, Reverse(event.id))
        });
        let mut ranked: Vec<(usize, Reverse<i64>)> = ranked.collect();
        ranked.sort_unstable();
        ranked.into_iter().skip(weight.room()).map(|(_, Reverse(id))| id).collect()
    }

    /// Drops the lists of partitions from the oldest events: first from those about ISRs, then from
    /// those about leaders.
    fn forget_touched(&mut self) {
        for is_turn in [Event::is_about_isr, |_: &Event| true] {
            let those = self.after(i64::MIN).filter(|event| !event.touched.is_empty());
            for id in those.filter(|event| is_turn(event)).map(|event| event.id).collect::<Vec<_>>()
            {
                if self.tally.touched_bytes <= ROOM_FOR_TOUCHED / 4 * 3 {
                    return;
                }
                self.change(id, |event| event.touched = Vec::new());
            }
        }
    }
}

impl Event {
    fn is_about_isr(&self) -> bool {
        matches!(self.fact, Fact::Isr { .. })
    }
}
