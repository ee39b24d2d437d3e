//! The flat form of events, which snapshots and the protocol share.

use crate::timeline::{BrokerChange, Burst, Event, Fact, InBurst, MIRROR_NOTICE, Touched, Whose};
use crate::{Cause, ConfigResource};
use ottla_protocol::Str;
use ottla_protocol::own::describe_timeline::{
    TOPIC_CREATED, TOPIC_DELETED, TimelineEvent, ToldBurst, TouchedPartition,
};
use ottla_types::{LeaderEpoch, NodeId, PartitionId, TimestampMs, TopicName, TopicPartition};

const CONTROLLER: i8 = 1;
const TOPIC_GROWN: i8 = 9;
const LEADERS: i8 = 11;
const ISR: i8 = 12;
const CONFIG: i8 = 13;
const FEATURE: i8 = 14;
const ACCESS: i8 = 15;
const REPLICAS: i8 = 16;
const BALANCE: i8 = 17;

impl BrokerChange {
    fn code(self) -> i8 {
        match self {
            Self::Registered => 2,
            Self::Unfenced => 3,
            Self::Fenced => 4,
            Self::Stopping => 5,
            Self::DirectoryFailed => 6,
            Self::Removed => 7,
        }
    }

    fn from_code(code: i8) -> Option<Self> {
        Some(match code {
            2 => Self::Registered,
            3 => Self::Unfenced,
            4 => Self::Fenced,
            5 => Self::Stopping,
            6 => Self::DirectoryFailed,
            7 => Self::Removed,
            _ => return None,
        })
    }
}

impl Event {
    /// The event as snapshots store it.
    pub fn to_stored(&self) -> TimelineEvent {
        let touched = self.touched.iter().map(|one| TouchedPartition {
            topic: text(&one.partition.topic),
            partition: one.partition.partition.0,
            from_node: one.from.0,
            to_node: one.to.0,
        });
        TimelineEvent {
            touched: touched.collect(),
            is_in_burst: self.burst == InBurst::Counted,
            burst: match &self.burst {
                InBurst::Last(burst) => Some(burst.to_facts()),
                InBurst::No | InBurst::Counted => None,
            },
            ..self.to_facts()
        }
    }

    /// The event as the protocol sends it, without the fields that only snapshots need.
    pub fn to_facts(&self) -> TimelineEvent {
        let (cause, cause_node) = self.cause.map_or((-1, NodeId::NONE), Cause::to_parts);
        let mut facts = TimelineEvent {
            id: self.id,
            at_ms: self.at.0,
            cause,
            cause_node: cause_node.0,
            since_ms: self.since.unwrap_or(TimestampMs::NONE).0,
            asked_by: self.asked_by.as_deref().map(text),
            ..TimelineEvent::default()
        };
        match &self.fact {
            Fact::Controller { from, to, term } => {
                facts.kind = CONTROLLER;
                facts.from_nodes = from.iter().map(|node| node.0).collect();
                facts.node_id = to.0;
                facts.to_number = i64::try_from(*term).unwrap_or(i64::MAX);
            }
            Fact::Broker { node_id, change } => {
                facts.kind = change.code();
                facts.node_id = node_id.0;
            }
            Fact::TopicCreated { topic, partitions, replicas } => {
                facts.kind = TOPIC_CREATED;
                facts.topic = Some(text(topic));
                facts.partitions = signed(*partitions);
                facts.to_number = i64::from(*replicas);
            }
            Fact::TopicGrown { topic, from, to } => {
                facts.kind = TOPIC_GROWN;
                facts.topic = Some(text(topic));
                (facts.from_number, facts.to_number) = (i64::from(*from), i64::from(*to));
            }
            Fact::TopicDeleted { topic, partitions } => {
                facts.kind = TOPIC_DELETED;
                facts.topic = Some(text(topic));
                facts.partitions = signed(*partitions);
            }
            Fact::Leaders { whose, from, to, epochs } => {
                facts.kind = LEADERS;
                whose.put(&mut facts);
                (facts.from_nodes, facts.to_nodes) = (numbers(from), numbers(to));
                if let Some((from, to)) = epochs {
                    (facts.from_number, facts.to_number) = (i64::from(from.0), i64::from(to.0));
                }
            }
            Fact::Isr { whose, left, joined, isr } => {
                facts.kind = ISR;
                whose.put(&mut facts);
                (facts.from_nodes, facts.to_nodes) = (numbers(left), numbers(joined));
                facts.isr = numbers(isr);
            }
            Fact::Config { resource, key, from, to } => {
                facts.kind = CONFIG;
                facts.resource_type = resource.type_number();
                facts.resource_name = Some(text(&resource.name()));
                facts.key = Some(text(key));
                facts.from_value = from.as_deref().map(text);
                facts.to_value = to.as_deref().map(text);
            }
            Fact::Feature { name, from, to } => {
                facts.kind = FEATURE;
                facts.key = Some(text(name));
                (facts.from_number, facts.to_number) = (i64::from(*from), i64::from(*to));
            }
            Fact::Access { change } => {
                facts.kind = ACCESS;
                facts.to_value = Some(text(change));
            }
            Fact::Replicas { partition, from, to, replicas } => {
                facts.kind = REPLICAS;
                Whose::Partition(partition.clone()).put(&mut facts);
                (facts.from_nodes, facts.to_nodes) = (numbers(from), numbers(to));
                facts.isr = numbers(replicas);
            }
            // A cluster may go back to 0.2.0 after its move, with these events in its snapshot.
            Fact::Balance { change } | Fact::Mirror { change } => {
                facts.kind = BALANCE;
                facts.to_value = Some(text(change));
            }
        }
        facts
    }

    /// Restores an event; none if it is of an unknown kind.
    pub fn from_facts(facts: TimelineEvent) -> Option<Event> {
        let cause = match facts.cause {
            -1 => None,
            code => Some(Cause::from_parts(code, NodeId(facts.cause_node))?),
        };
        let since = Some(TimestampMs(facts.since_ms)).filter(|since| *since != TimestampMs::NONE);
        let asked_by = facts.asked_by.as_ref().map(|by| by.as_str().to_owned());
        let (id, at) = (facts.id, TimestampMs(facts.at_ms));
        let touched = facts.touched.iter().map(|one| Touched {
            partition: TopicPartition::new(&*one.topic, one.partition),
            from: NodeId(one.from_node),
            to: NodeId(one.to_node),
        });
        let touched = touched.collect();
        let burst = match &facts.burst {
            Some(burst) => InBurst::Last(Box::new(Burst::from_facts(burst))),
            None if facts.is_in_burst => InBurst::Counted,
            None => InBurst::No,
        };
        Some(Event { id, at, cause, since, asked_by, fact: fact(facts)?, touched, burst })
    }
}

impl Burst {
    /// The burst as snapshots and the protocol hold it.
    pub fn to_facts(&self) -> ToldBurst {
        ToldBurst {
            since_ms: self.since.0,
            events: signed(self.events),
            partitions: signed(self.partitions),
            names: self.names.iter().map(|name| text(name)).collect(),
            first_ids: self.first_ids.clone(),
        }
    }

    fn from_facts(facts: &ToldBurst) -> Burst {
        Burst {
            since: TimestampMs(facts.since_ms),
            events: unsigned(facts.events.into()),
            partitions: unsigned(facts.partitions.into()),
            names: facts.names.iter().map(|name| name.as_str().to_owned()).collect(),
            first_ids: facts.first_ids.clone(),
        }
    }
}

fn fact(facts: TimelineEvent) -> Option<Fact> {
    let topic = || facts.topic.as_deref().map(TopicName::new);
    let nodes = |numbers: &[i32]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
    Some(match facts.kind {
        CONTROLLER => Fact::Controller {
            from: facts.from_nodes.first().copied().map(NodeId),
            to: NodeId(facts.node_id),
            term: u64::try_from(facts.to_number).unwrap_or(0),
        },
        TOPIC_CREATED => Fact::TopicCreated {
            topic: topic()?,
            partitions: unsigned(facts.partitions.into()),
            replicas: unsigned(facts.to_number),
        },
        TOPIC_GROWN => Fact::TopicGrown {
            topic: topic()?,
            from: unsigned(facts.from_number),
            to: unsigned(facts.to_number),
        },
        TOPIC_DELETED => {
            Fact::TopicDeleted { topic: topic()?, partitions: unsigned(facts.partitions.into()) }
        }
        LEADERS => {
            let epoch = |number: i64| i32::try_from(number).ok().filter(|epoch| *epoch >= 0);
            let epochs = epoch(facts.from_number).zip(epoch(facts.to_number));
            Fact::Leaders {
                whose: Whose::of(&facts),
                from: nodes(&facts.from_nodes),
                to: nodes(&facts.to_nodes),
                epochs: epochs.map(|(from, to)| (LeaderEpoch(from), LeaderEpoch(to))),
            }
        }
        ISR => Fact::Isr {
            whose: Whose::of(&facts),
            left: nodes(&facts.from_nodes),
            joined: nodes(&facts.to_nodes),
            isr: nodes(&facts.isr),
        },
        CONFIG => Fact::Config {
            resource: ConfigResource::from_parts(
                facts.resource_type,
                facts.resource_name.as_deref()?,
            )?,
            key: facts.key?.as_str().to_owned(),
            from: facts.from_value.map(|value| value.as_str().to_owned()),
            to: facts.to_value.map(|value| value.as_str().to_owned()),
        },
        FEATURE => Fact::Feature {
            name: facts.key?.as_str().to_owned(),
            from: i16::try_from(facts.from_number).ok()?,
            to: i16::try_from(facts.to_number).ok()?,
        },
        ACCESS => Fact::Access { change: facts.to_value?.as_str().to_owned() },
        REPLICAS => Fact::Replicas {
            partition: TopicPartition { topic: topic()?, partition: PartitionId(facts.partition) },
            from: nodes(&facts.from_nodes),
            to: nodes(&facts.to_nodes),
            replicas: nodes(&facts.isr),
        },
        BALANCE => match facts.to_value?.as_str().to_owned() {
            change if change.starts_with(MIRROR_NOTICE) => Fact::Mirror { change },
            change => Fact::Balance { change },
        },
        code => {
            let (node_id, change) = (NodeId(facts.node_id), BrokerChange::from_code(code)?);
            Fact::Broker { node_id, change }
        }
    })
}

impl Whose {
    fn put(&self, facts: &mut TimelineEvent) {
        match self {
            Self::Partition(partition) => {
                facts.topic = Some(text(&partition.topic));
                facts.partition = partition.partition.0;
            }
            Self::Topic { topic, partitions } => {
                facts.topic = Some(text(topic));
                facts.partitions = signed(*partitions);
            }
            Self::Many { topics, partitions } => {
                facts.topics = signed(*topics);
                facts.partitions = signed(*partitions);
            }
        }
    }

    fn of(facts: &TimelineEvent) -> Whose {
        let partitions = unsigned(facts.partitions.into());
        match (facts.topic.as_deref().map(TopicName::new), facts.partition) {
            (None, _) => Self::Many { topics: unsigned(facts.topics.into()), partitions },
            (Some(topic), 0..) => {
                Self::Partition(TopicPartition { topic, partition: PartitionId(facts.partition) })
            }
            (Some(topic), _) => Self::Topic { topic, partitions },
        }
    }
}

fn text(text: &str) -> Str {
    Str::from(text)
}

fn numbers(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}

fn signed(number: u32) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

fn unsigned(number: i64) -> u32 {
    u32::try_from(number).unwrap_or(0)
}
