//! Finds the events in the records of an entry, by comparing each record with the image before it.

use std::collections::{BTreeMap, BTreeSet};

use crate::features::METADATA_VERSION;
use crate::timeline::{
    BrokerChange, FEW, Fact, MIRROR_NOTICE, Touched, Whose, access, balance, mirror,
};
use crate::{
    AccessRecord, BrokerRegistration, Cause, ConfigResource, Image, MetadataRecord, MirrorRecord,
    Partition, Topic, is_sensitive,
};
use ottla_types::text::printable;
use ottla_types::{LeaderEpoch, NodeId, PartitionId, TopicId, TopicName, TopicPartition};

/// Up to this many changed partitions of one topic have an event each, even if other topics have
/// many. People ask about small topics; the large ones are internal.
const FEW_IN_TOPIC: usize = 3;

/// The longest name or value that is kept, in characters; the rest is cut off.
const LONGEST_TEXT: usize = 200;

/// The same for sentences about mirrors, which have a cause and a mend.
const LONGEST_OF_MIRROR: usize = 600;

/// The text in the place of a secret value.
pub(super) const HIDDEN: &str = "(hidden)";

/// An event without its time and controller.
#[derive(Debug)]
pub(super) struct News {
    pub(super) cause: Option<Cause>,
    pub(super) fact: Fact,
    /// Each partition, if the fact is about several.
    pub(super) touched: Vec<Touched>,
}

/// The changes found so far in one entry.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    facts: Vec<(Option<Cause>, Fact)>,
    /// The growth of topics that are new or get partitions.
    grown: BTreeMap<TopicId, Growth>,
    /// The new mirrored topics, by source.
    mirrored: BTreeMap<String, BTreeSet<TopicName>>,
    leaders: BTreeMap<Cause, Vec<Moved>>,
    isrs: BTreeMap<Cause, Vec<Moved>>,
}

#[derive(Debug)]
struct Growth {
    topic: TopicName,
    is_new: bool,
    before: u32,
    after: u32,
    replicas: u32,
}

/// A partition with a new leader or a new ISR.
#[derive(Debug)]
struct Moved {
    partition: TopicPartition,
    from: Vec<NodeId>,
    to: Vec<NodeId>,
    epochs: (LeaderEpoch, LeaderEpoch),
    isr: Vec<NodeId>,
}

impl Observed {
    /// Adds the changes of a record, which is not yet applied to `image`.
    pub(crate) fn see(&mut self, image: &Image, record: &MetadataRecord) {
        match record {
            MetadataRecord::Broker { registration, cause } => {
                let before = image.broker(registration.node_id);
                if let Some(change) = broker_change(before.map(|known| &**known), registration) {
                    let node_id = registration.node_id;
                    self.facts.push((Some(*cause), Fact::Broker { node_id, change }));
                }
            }
            MetadataRecord::BrokerRemoved { node_id, .. } => {
                let (node_id, change) = (*node_id, BrokerChange::Removed);
                self.facts.push((None, Fact::Broker { node_id, change }));
            }
            MetadataRecord::Topic { name, topic_id } => {
                let growth =
                    Growth { topic: name.clone(), is_new: true, before: 0, after: 0, replicas: 0 };
                self.grown.insert(*topic_id, growth);
            }
            MetadataRecord::Partition { topic_id, partition, state, cause } => {
                if let Some(topic) = image.topic_by_id(*topic_id) {
                    self.facts.extend(balance::given_up(image, topic, *partition, state));
                    self.see_partition(topic, *partition, state, *cause);
                }
            }
            MetadataRecord::TopicRemoved { topic_id } => {
                self.grown.remove(topic_id);
                if let Some(topic) = image.topic_by_id(*topic_id) {
                    let (topic, partitions) = (topic.name.clone(), count(topic.partitions.len()));
                    self.facts.push((None, Fact::TopicDeleted { topic, partitions }));
                }
            }
            MetadataRecord::Config { resource, key, value } => {
                self.see_config(image, resource, key, value.as_deref());
            }
            MetadataRecord::Feature { name, level } => {
                let from = image.feature_level(name);
                // The features that a cluster begins with are no change.
                if from != *level && image.features.contains_key(METADATA_VERSION) {
                    let (name, to) = (name.clone(), *level);
                    self.facts.push((None, Fact::Feature { name, from, to }));
                }
            }
            MetadataRecord::SnapshotHeader { .. }
            | MetadataRecord::ClusterFormed { .. }
            | MetadataRecord::TakenOver
            | MetadataRecord::ProducerIds { .. }
            | MetadataRecord::Restore(_)
            | MetadataRecord::CommandDone(_) => {}
            MetadataRecord::Balancing(balancing) => {
                self.facts.extend(balance::facts(image, balancing));
            }
            // A halt begins or ends. Its leader posts the reason.
            MetadataRecord::Mirror(MirrorRecord::Topic { topic_id, .. })
                if image.mirrors.topics.contains_key(topic_id) => {}
            MetadataRecord::Mirror(MirrorRecord::Topic { topic_id, source_cluster_id, .. }) => {
                let names = self.mirrored.entry(source_cluster_id.clone()).or_default();
                names.extend(image.topic_name(*topic_id).cloned());
            }
            MetadataRecord::Mirror(record) => {
                self.facts.extend(mirror::change(image, record).as_deref().map(about_mirror));
            }
            MetadataRecord::Access(AccessRecord::Notice(text))
                if text.starts_with(MIRROR_NOTICE) =>
            {
                self.facts.push(about_mirror(text));
            }
            MetadataRecord::Access(record) => {
                if let Some(change) = access::change(&image.access, record) {
                    let change = shortened(&change);
                    self.facts.push((None, Fact::Access { change }));
                }
            }
        }
    }

    fn see_partition(&mut self, topic: &Topic, index: PartitionId, now: &Partition, cause: Cause) {
        let Some(before) = topic.partition(index) else {
            let growth = self.grown.entry(topic.id).or_insert_with(|| Growth {
                topic: topic.name.clone(),
                is_new: false,
                before: count(topic.partitions.len()),
                after: count(topic.partitions.len()),
                replicas: 0,
            });
            growth.after += 1;
            growth.replicas = count(now.replicas.len());
            return;
        };
        let partition = TopicPartition { topic: topic.name.clone(), partition: index };
        let epochs = (before.leader_epoch, now.leader_epoch);
        let isr = now.isr.clone();
        if before.leader != now.leader {
            let leader = |partition: &Partition| vec![partition.leader.unwrap_or(NodeId::NONE)];
            let (from, to) = (leader(before), leader(now));
            let moved = Moved { partition: partition.clone(), from, to, epochs, isr: isr.clone() };
            self.leaders.entry(cause).or_default().push(moved);
        }
        let without = |one: &Partition, other: &Partition| -> Vec<NodeId> {
            one.isr.iter().copied().filter(|node| !other.in_isr(*node)).collect()
        };
        let (from, to) = (without(before, now), without(now, before));
        if !from.is_empty() || !to.is_empty() {
            let moved = Moved { partition, from, to, epochs, isr };
            self.isrs.entry(cause).or_default().push(moved);
        }
    }

    fn see_config(
        &mut self,
        image: &Image,
        resource: &ConfigResource,
        key: &str,
        value: Option<&str>,
    ) {
        // The configuration that a topic is created with is part of its creation.
        let is_of_new = matches!(resource, ConfigResource::Topic(name)
            if self.grown.values().any(|growth| growth.is_new && growth.topic == *name));
        let before = image.config(resource).and_then(|configs| configs.get(key));
        if is_of_new || before.map(String::as_str) == value {
            return;
        }
        let shown = |value: &str| {
            if is_sensitive(key) { HIDDEN.to_owned() } else { shortened(value) }
        };
        let from = before.map(|value| shown(value));
        let (resource, key, to) = (named_shortly(resource), shortened(key), value.map(shown));
        self.facts.push((None, Fact::Config { resource, key, from, to }));
    }

    /// Drops the changes that nodes at that metadata level do not know.
    pub(crate) fn limit_to(&mut self, level: i16) {
        self.facts.retain(|(_, fact)| fact.since_level() <= level);
        self.leaders.retain(|cause, _| cause.since_level() <= level);
        self.isrs.retain(|cause, _| cause.since_level() <= level);
    }

    /// Turns the changes into events.
    pub(super) fn into_news(self) -> Vec<News> {
        let plain = |(cause, fact)| News { cause, fact, touched: Vec::new() };
        let mut news: Vec<News> = self.facts.into_iter().map(plain).collect();
        let mut grown: Vec<Growth> = self.grown.into_values().collect();
        grown.sort_by(|one, other| one.topic.cmp(&other.topic));
        for growth in grown {
            let Growth { topic, is_new, before, after, replicas } = growth;
            let fact = if is_new {
                Fact::TopicCreated { topic, partitions: after, replicas }
            } else {
                Fact::TopicGrown { topic, from: before, to: after }
            };
            news.push(plain((None, fact)));
        }
        for (source, names) in &self.mirrored {
            news.push(plain(about_mirror(&mirror::new_topics(source, names))));
        }
        for (cause, moved) in self.leaders {
            news.extend(gathered(moved).into_iter().map(|(whose, sum, touched)| {
                let epochs = matches!(whose, Whose::Partition(_)).then_some(sum.epochs);
                let fact = Fact::Leaders { whose, from: sum.from, to: sum.to, epochs };
                News { cause: Some(cause), fact, touched }
            }));
        }
        for (cause, moved) in self.isrs {
            news.extend(gathered(moved).into_iter().map(|(whose, sum, touched)| {
                let isr = if matches!(whose, Whose::Partition(_)) { sum.isr } else { Vec::new() };
                let fact = Fact::Isr { whose, left: sum.from, joined: sum.to, isr };
                News { cause: Some(cause), fact, touched }
            }));
        }
        news
    }
}

fn about_mirror(change: &str) -> (Option<Cause>, Fact) {
    (None, Fact::Mirror { change: shortened_to(change, LONGEST_OF_MIRROR) })
}

fn broker_change(
    before: Option<&BrokerRegistration>,
    now: &BrokerRegistration,
) -> Option<BrokerChange> {
    let Some(before) = before.filter(|known| known.broker_epoch == now.broker_epoch) else {
        return Some(BrokerChange::Registered);
    };
    if before.fenced != now.fenced {
        Some(if now.fenced { BrokerChange::Fenced } else { BrokerChange::Unfenced })
    } else if now.in_controlled_shutdown && !before.in_controlled_shutdown {
        Some(BrokerChange::Stopping)
    } else {
        let failed = now.directories.len() < before.directories.len();
        failed.then_some(BrokerChange::DirectoryFailed)
    }
}

/// The partitions of an event, the nodes in it, and each partition if there are several.
type Gathered = (Whose, Moved, Vec<Touched>);

/// Joins the changes that have one cause into events, as few as needed.
fn gathered(moved: Vec<Moved>) -> Vec<Gathered> {
    if moved.len() <= FEW {
        return moved.into_iter().map(alone).collect();
    }
    let mut topics: BTreeMap<TopicName, Vec<Moved>> = BTreeMap::new();
    for one in moved {
        topics.entry(one.partition.topic.clone()).or_default().push(one);
    }
    if topics.len() <= FEW {
        let by_topic = topics.into_iter().flat_map(|(topic, moved)| {
            if moved.len() <= FEW_IN_TOPIC {
                return moved.into_iter().map(alone).collect::<Vec<_>>();
            }
            let partitions = count(moved.len());
            sum(Whose::Topic { topic, partitions }, moved).into_iter().collect()
        });
        return by_topic.collect();
    }
    let count_of_topics = count(topics.len());
    let all: Vec<Moved> = topics.into_values().flatten().collect();
    let whose = Whose::Many { topics: count_of_topics, partitions: count(all.len()) };
    sum(whose, all).into_iter().collect()
}

fn alone(moved: Moved) -> Gathered {
    (Whose::Partition(moved.partition.clone()), moved, Vec::new())
}

/// Joins changes into one, with each node once and in order.
fn sum(whose: Whose, moved: Vec<Moved>) -> Option<Gathered> {
    let each = |of: fn(&Moved) -> &Vec<NodeId>| -> Vec<NodeId> {
        let nodes: BTreeSet<NodeId> = moved.iter().flat_map(of).copied().collect();
        nodes.into_iter().collect()
    };
    let (from, to) = (each(|one| &one.from), each(|one| &one.to));
    let touched = moved.iter().flat_map(Moved::touched).collect();
    let first = moved.into_iter().next()?;
    Some((whose, Moved { from, to, ..first }, touched))
}

impl Moved {
    fn touched(&self) -> impl Iterator<Item = Touched> + '_ {
        let node = |of: &[NodeId], index| of.get(index).copied().unwrap_or(NodeId::NONE);
        (0..self.from.len().max(self.to.len())).map(move |index| Touched {
            partition: self.partition.clone(),
            from: node(&self.from, index),
            to: node(&self.to, index),
        })
    }
}

fn count(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

/// Shortens the names of resources whose length clients choose.
fn named_shortly(resource: &ConfigResource) -> ConfigResource {
    match resource {
        ConfigResource::Group(name) => ConfigResource::Group(shortened(name)),
        ConfigResource::ClientMetrics(name) => ConfigResource::ClientMetrics(shortened(name)),
        ConfigResource::Topic(_) | ConfigResource::Broker(_) | ConfigResource::DefaultBroker => {
            resource.clone()
        }
    }
}

fn shortened(text: &str) -> String {
    shortened_to(text, LONGEST_TEXT)
}

/// Shortens text that clients choose and removes control characters, as it is printed to terminals.
fn shortened_to(text: &str, longest: usize) -> String {
    let is_long = text.chars().nth(longest).is_some();
    let shown: String = text.chars().take(longest).chain(is_long.then_some('…')).collect();
    printable(&shown).into_owned()
}
