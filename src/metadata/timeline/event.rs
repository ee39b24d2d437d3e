//! The facts of an event.

use std::collections::BTreeSet;

use crate::features::{
    ACCESS_IS_STORED, BALANCE_IS_STORED, FEATURE_EVENTS_ARE_STORED, OLDEST_METADATA_LEVEL,
};
use crate::timeline::{InBurst, voters};
use crate::{Cause, ConfigResource};
use ottla_types::{LeaderEpoch, NodeId, PartitionId, TimestampMs, TopicName, TopicPartition};

/// Something that happened in the cluster. Its `Display` is a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Ids rise from event to event.
    pub id: i64,
    /// The time of the decision, by the clock of the controller that made it.
    pub at: TimestampMs,
    /// The cause, if it was recorded.
    pub cause: Option<Cause>,
    /// If the cause is a dead or silent broker: the time at which it was last known to live.
    pub since: Option<TimestampMs>,
    /// The client that asked for the change, if one did.
    pub asked_by: Option<String>,
    pub fact: Fact,
    /// Each partition, if the event is about several. Empty once they are no longer kept.
    pub touched: Vec<Touched>,
    pub burst: InBurst,
}

/// The part of an event about several partitions that concerns one of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Touched {
    pub partition: TopicPartition,
    /// The former leader, or the broker that left the ISR; [`NodeId::NONE`] if there is none.
    pub from: NodeId,
    /// The new leader, or the broker that joined the ISR; [`NodeId::NONE`] if there is none.
    pub to: NodeId,
}

/// The change that an event is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// Another node became the active controller, or the same one in another term.
    Controller {
        /// The former controller.
        from: Option<NodeId>,
        /// The new controller.
        to: NodeId,
        term: u64,
    },
    /// A broker came, went, or changed its state.
    Broker {
        /// The broker.
        node_id: NodeId,
        change: BrokerChange,
    },
    /// A topic was created.
    TopicCreated {
        topic: TopicName,
        /// The number of partitions.
        partitions: u32,
        /// The number of replicas of each partition.
        replicas: u32,
    },
    /// A topic got more partitions.
    TopicGrown {
        topic: TopicName,
        /// The former number of partitions.
        from: u32,
        /// The new number of partitions.
        to: u32,
    },
    /// A topic was deleted.
    TopicDeleted {
        topic: TopicName,
        /// The number of partitions that it had.
        partitions: u32,
    },
    /// Partitions have new leaders. [`NodeId::NONE`] stands for none.
    Leaders {
        /// The partitions.
        whose: Whose,
        /// The former leaders, each once.
        from: Vec<NodeId>,
        /// The new leaders, each once.
        to: Vec<NodeId>,
        /// The old and new leader epoch, if it is a single partition.
        epochs: Option<(LeaderEpoch, LeaderEpoch)>,
    },
    /// The ISR of partitions changed.
    Isr {
        /// The partitions.
        whose: Whose,
        /// The brokers that left an ISR, each once.
        left: Vec<NodeId>,
        /// The brokers that joined an ISR, each once.
        joined: Vec<NodeId>,
        /// The new ISR, if it is a single partition.
        isr: Vec<NodeId>,
    },
    /// A configuration value changed.
    Config {
        resource: ConfigResource,
        key: String,
        /// The old value; none for the default.
        from: Option<String>,
        /// The new value; none for the default.
        to: Option<String>,
    },
    /// The level of a feature changed; 0 means that it is off.
    Feature {
        name: String,
        /// The old level.
        from: i16,
        /// The new level.
        to: i16,
    },
    /// Who may connect or do what changed, or a node has given notice of something: a refusal, a
    /// throttled client, a change of the voters.
    Access {
        /// In words.
        change: String,
    },
    /// The cluster itself gives a partition other replicas, or another order of them.
    Replicas {
        partition: TopicPartition,
        /// The brokers that give up their replica once the others have a copy.
        from: Vec<NodeId>,
        /// The brokers that get one.
        to: Vec<NodeId>,
        /// All of the partition's replicas, the preferred leader first.
        replicas: Vec<NodeId>,
    },
    /// The cluster has begun or ceased to balance or heal itself.
    Balance {
        /// In words.
        change: String,
    },
    /// A mirror or its topics changed, or a node has given notice of trouble with them.
    Mirror {
        /// In words. It begins with [`crate::timeline::MIRROR_NOTICE`].
        change: String,
    },
}

impl Fact {
    /// The first metadata level at which nodes know the fact. At a lower level it is neither added
    /// nor kept.
    pub(super) fn since_level(&self) -> i16 {
        match self {
            Self::Controller { .. }
            | Self::Broker { .. }
            | Self::TopicCreated { .. }
            | Self::TopicGrown { .. }
            | Self::TopicDeleted { .. }
            | Self::Leaders { .. }
            | Self::Isr { .. }
            | Self::Config { .. } => OLDEST_METADATA_LEVEL,
            Self::Feature { .. } => FEATURE_EVENTS_ARE_STORED,
            Self::Access { .. } => ACCESS_IS_STORED,
            Self::Replicas { .. } | Self::Balance { .. } | Self::Mirror { .. } => BALANCE_IS_STORED,
        }
    }
}

/// The change of a broker's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerChange {
    /// Its process started and registered.
    Registered,
    /// It may lead and join ISRs.
    Unfenced,
    /// It may no longer lead or be in an ISR.
    Fenced,
    /// It asked to stop.
    Stopping,
    /// One of its data directories failed.
    DirectoryFailed,
    /// An administrator removed it.
    Removed,
}

/// The partitions that an event is about. If one decision changes many, they are summed up: first
/// those of each topic in one event, then all of them in one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Whose {
    /// One partition.
    Partition(TopicPartition),
    /// Several partitions of one topic.
    Topic {
        topic: TopicName,
        /// The number of partitions.
        partitions: u32,
    },
    /// Partitions of several topics.
    Many {
        /// The number of topics.
        topics: u32,
        /// The number of partitions.
        partitions: u32,
    },
}

impl Event {
    /// The first metadata level at which nodes know both the event and its cause.
    pub(super) fn since_level(&self) -> i16 {
        let cause = self.cause.map_or(OLDEST_METADATA_LEVEL, Cause::since_level);
        self.fact.since_level().max(cause)
    }

    /// The kind of event, in one word.
    pub fn kind(&self) -> &'static str {
        match &self.fact {
            Fact::Controller { .. } => "controller",
            Fact::Broker { .. } => "broker",
            Fact::TopicCreated { .. } | Fact::TopicGrown { .. } | Fact::TopicDeleted { .. } => {
                "topic"
            }
            Fact::Leaders { .. } => "leader",
            Fact::Isr { .. } => "isr",
            Fact::Config { .. } => "config",
            Fact::Feature { .. } => "feature",
            Fact::Access { change } if voters::is_about_controller(change) => "controller",
            Fact::Access { .. } => "access",
            Fact::Replicas { .. } => "replicas",
            Fact::Balance { .. } => "balance",
            Fact::Mirror { .. } => "mirror",
        }
    }

    /// The topic, if the event is about a single one.
    pub fn topic(&self) -> Option<&TopicName> {
        match &self.fact {
            Fact::TopicCreated { topic, .. }
            | Fact::TopicGrown { topic, .. }
            | Fact::TopicDeleted { topic, .. }
            | Fact::Config { resource: ConfigResource::Topic(topic), .. } => Some(topic),
            Fact::Replicas { partition, .. } => Some(&partition.topic),
            Fact::Leaders { whose, .. } | Fact::Isr { whose, .. } => match whose {
                Whose::Partition(partition) => Some(&partition.topic),
                Whose::Topic { topic, .. } => Some(topic),
                Whose::Many { .. } => None,
            },
            Fact::Controller { .. }
            | Fact::Broker { .. }
            | Fact::Config { .. }
            | Fact::Feature { .. }
            | Fact::Access { .. }
            | Fact::Balance { .. }
            | Fact::Mirror { .. } => None,
        }
    }

    /// The partition, if the event is about a single one.
    pub fn partition(&self) -> Option<&TopicPartition> {
        match &self.fact {
            Fact::Leaders { whose: Whose::Partition(partition), .. }
            | Fact::Isr { whose: Whose::Partition(partition), .. }
            | Fact::Replicas { partition, .. } => Some(partition),
            _ => None,
        }
    }

    /// The node that the event is about, or else the one that caused it.
    pub fn node_id(&self) -> Option<NodeId> {
        match &self.fact {
            Fact::Controller { to, .. } => Some(*to),
            Fact::Broker { node_id, .. } => Some(*node_id),
            _ => self.cause.map(|cause| cause.to_parts().1).filter(|node| *node != NodeId::NONE),
        }
    }

    /// Reduces the event to one topic; none if it does not concern the topic. An event about
    /// several topics whose partitions are no longer kept is returned as it is: it may concern any
    /// topic.
    pub fn of_topic(&self, topic: &str) -> Option<Event> {
        let (Fact::Leaders { whose: Whose::Many { .. }, .. }
        | Fact::Isr { whose: Whose::Many { .. }, .. }) = &self.fact
        else {
            return self.topic().is_some_and(|name| name.as_str() == topic).then(|| self.clone());
        };
        if self.touched.is_empty() {
            return Some(self.clone());
        }
        let is_meant = |one: &&Touched| one.partition.topic.as_str() == topic;
        let touched: Vec<Touched> = self.touched.iter().filter(is_meant).cloned().collect();
        let first = touched.first()?.partition.clone();
        let partitions: BTreeSet<PartitionId> =
            touched.iter().map(|one| one.partition.partition).collect();
        let whose = match partitions.len() {
            1 => Whose::Partition(first),
            several => Whose::Topic {
                topic: first.topic,
                partitions: u32::try_from(several).unwrap_or(u32::MAX),
            },
        };
        let nodes =
            |of: fn(&Touched) -> NodeId| -> BTreeSet<NodeId> { touched.iter().map(of).collect() };
        let (from, to) = (nodes(|one| one.from).into_iter(), nodes(|one| one.to).into_iter());
        let fact = if matches!(self.fact, Fact::Leaders { .. }) {
            Fact::Leaders { whose, from: from.collect(), to: to.collect(), epochs: None }
        } else {
            let is_any = |node: &NodeId| *node != NodeId::NONE;
            let (left, joined) = (from.filter(is_any).collect(), to.filter(is_any).collect());
            Fact::Isr { whose, left, joined, isr: Vec::new() }
        };
        let (asked_by, burst) = (self.asked_by.clone(), InBurst::No);
        Some(Event { fact, touched, asked_by, burst, ..*self })
    }

    /// True if the event is about partitions of many topics and no longer says which.
    pub(super) fn is_vague(&self) -> bool {
        matches!(
            &self.fact,
            Fact::Leaders { whose: Whose::Many { .. }, .. }
                | Fact::Isr { whose: Whose::Many { .. }, .. }
        ) && self.touched.is_empty()
    }
}
