//! A topology: its subtopologies with their topics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use crate::group::fnv::Fnv;
use ottla_metadata::Image;
use ottla_protocol::codec::{Field, Form};
use ottla_protocol::messages::streams_group_heartbeat::{StreamsSubtopology, StreamsTopicInfo};
use ottla_protocol::{Reader, Writer};

/// The encoding of subtopologies, in requests and in records.
const FORM: Form = Form { version: 0, flexible: true };

pub(super) type Names = BTreeSet<Arc<str>>;

/// Two are equal if they differ only in the order of their lists.
#[derive(Debug)]
pub(in crate::group) struct Topology {
    epoch: i32,
    /// As the client sent them. Kafka compares the lists in order, should it get the record back.
    stored: Vec<StreamsSubtopology>,
    size_bytes: usize,
    pub(super) subtopologies: BTreeMap<Arc<str>, Subtopology>,
    /// The subtopology that reads each source topic and each repartition topic.
    readers: BTreeMap<Arc<str>, Arc<str>>,
}

#[derive(Debug)]
pub(super) struct Subtopology {
    /// Its index in the client's list.
    pub position: usize,
    pub sources: Names,
    pub repartition_sources: BTreeMap<Arc<str>, InternalTopic>,
    pub repartition_sinks: Names,
    pub changelogs: BTreeMap<Arc<str>, InternalTopic>,
    /// Inputs that are joined, and so need the same number of partitions.
    pub copartition_groups: Vec<Names>,
}

#[derive(Debug, PartialEq)]
pub(super) struct InternalTopic {
    /// The number of partitions, if the application names one.
    pub fixed_partitions: Option<i32>,
    /// 0 for the cluster's default.
    pub replication_factor: i16,
    pub configs: BTreeMap<Arc<str>, Arc<str>>,
}

impl Topology {
    /// Takes anything: stored topologies have not passed [`Topology::check`] if Kafka wrote them.
    pub fn new(epoch: i32, subtopologies: &[StreamsSubtopology]) -> Topology {
        let encoded = encoded(subtopologies);
        // Strings that were decoded are slices of their frame, and would keep all of it.
        let mut reader = Reader::new(encoded.clone());
        let copies = subtopologies.iter().map(|sent| {
            StreamsSubtopology::read(&mut reader, FORM).unwrap_or_else(|_| sent.clone())
        });
        let stored: Vec<StreamsSubtopology> = copies.collect();
        let indexed = stored.iter().enumerate().map(|(position, sent)| {
            (Arc::<str>::from(&*sent.subtopology_id), Subtopology::new(position, sent))
        });
        let subtopologies: BTreeMap<_, _> = indexed.collect();
        let readers = subtopologies.iter().flat_map(|(id, subtopology)| {
            subtopology.inputs().map(move |topic| (Arc::clone(topic), Arc::clone(id)))
        });
        let readers = readers.collect();
        Topology { epoch, stored, size_bytes: encoded.len(), subtopologies, readers }
    }

    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    pub fn to_stored(&self) -> Vec<StreamsSubtopology> {
        self.stored.clone()
    }

    /// The size of the subtopologies in their record.
    pub fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    /// The id of a subtopology, as its tasks share it.
    pub fn has_subtopology(&self, id: &str) -> Option<&Arc<str>> {
        self.subtopologies.get_key_value(id).map(|(id, _)| id)
    }

    /// The subtopology that reads a source topic or a repartition topic.
    pub fn subtopology_of(&self, source_topic: &str) -> Option<&Arc<str>> {
        self.readers.get(source_topic)
    }

    /// The source topics and repartition topics that a subtopology reads.
    pub fn source_topics<'a>(
        &'a self,
        subtopology: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let inputs = self.subtopologies.get(subtopology).into_iter().flat_map(Subtopology::inputs);
        inputs.map(|topic| &**topic)
    }

    /// The changelog topics of a subtopology's stores.
    pub fn changelog_topics<'a>(
        &'a self,
        subtopology: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let topics = self.subtopologies.get(subtopology).into_iter().flat_map(|it| &it.changelogs);
        topics.map(|(name, _)| &**name)
    }

    /// The source topics and repartition topics of all subtopologies, each once.
    pub fn all_source_topics(&self) -> impl Iterator<Item = &str> {
        self.readers.keys().map(|topic| &**topic)
    }

    /// A hash that changes when a topic that the tasks need is created, deleted, replaced or
    /// extended. 0 if none of them exists.
    pub fn metadata_hash(&self, image: &Image) -> i64 {
        let changelogs = self.subtopologies.values().flat_map(|it| it.changelogs.keys());
        let names = self.readers.keys().chain(changelogs);
        let mut hash = None;
        for topic in names.filter_map(|name| image.topic(name)) {
            let hash = hash.get_or_insert_with(Fnv::new);
            hash.add(topic.id.0.as_bytes());
            hash.add(&(topic.partitions.len() as u64).to_be_bytes());
        }
        hash.map_or(0, |hash| hash.finish())
    }

    /// A clause about the first thing in which this topology ("it") differs from the group's.
    pub fn difference(&self, group: &Topology) -> String {
        self.first_difference(group).unwrap_or_else(|| "it is the same as the group's".to_owned())
    }

    /// Topics come first: they mean more to people than the numbers of subtopologies.
    fn first_difference(&self, group: &Topology) -> Option<String> {
        let of_subtopologies = || {
            let mut pairs = self.subtopologies.iter().zip(group.subtopologies.values());
            pairs.find_map(|((id, own), other)| {
                own.first_difference(other).map(|clause| format!("in subtopology {id}, {clause}"))
            })
        };
        let of_epochs = || {
            let (own, other) = (self.epoch, group.epoch);
            (own != other).then(|| format!("it has the topology epoch {own}, the group {other}"))
        };
        let [sources, changelogs] =
            [Subtopology::source_names, Subtopology::changelog_names].map(|names| {
                [self, group].map(|it| it.subtopologies.values().flat_map(names).collect())
            });
        let ids = [self, group].map(|it| it.subtopologies.keys().cloned().collect());
        one_sided(&sources[0], &sources[1], "reads topic")
            .or_else(|| one_sided(&changelogs[0], &changelogs[1], "has the changelog topic"))
            .or_else(|| one_sided(&ids[0], &ids[1], "has subtopology"))
            .or_else(of_subtopologies)
            .or_else(of_epochs)
    }
}

impl PartialEq for Topology {
    fn eq(&self, other: &Self) -> bool {
        (self.epoch == other.epoch && self.stored == other.stored)
            || self.first_difference(other).is_none()
    }
}

impl Subtopology {
    fn new(position: usize, sent: &StreamsSubtopology) -> Self {
        let sources: Vec<Arc<str>> = sent.source_topics.iter().map(|it| Arc::from(&**it)).collect();
        let repartitioned: Vec<_> = sent.repartition_source_topics.iter().map(internal).collect();
        let groups = sent.copartition_groups.iter().map(|group| {
            let internal = picked(&repartitioned, &group.repartition_source_topics);
            let names = picked(&sources, &group.source_topics).chain(internal.map(|it| &it.0));
            names.cloned().collect()
        });
        let sinks = sent.repartition_sink_topics.iter().map(|it| Arc::from(&**it));
        Subtopology {
            position,
            copartition_groups: groups.collect(),
            sources: sources.into_iter().collect(),
            repartition_sources: repartitioned.into_iter().collect(),
            repartition_sinks: sinks.collect(),
            changelogs: sent.state_changelog_topics.iter().map(internal).collect(),
        }
    }

    /// All topics that its tasks read.
    pub fn inputs(&self) -> impl Iterator<Item = &Arc<str>> {
        self.sources.iter().chain(self.repartition_sources.keys())
    }

    /// The topics that the broker creates for it.
    pub fn internal_topics(&self) -> impl Iterator<Item = (&Arc<str>, &InternalTopic)> {
        self.repartition_sources.iter().chain(&self.changelogs)
    }

    fn source_names(&self) -> Names {
        self.sources.clone()
    }

    fn changelog_names(&self) -> Names {
        self.changelogs.keys().cloned().collect()
    }

    fn first_difference(&self, group: &Subtopology) -> Option<String> {
        let repartitioned = |it: &Self| it.repartition_sources.keys().cloned().collect::<Names>();
        let names = [
            (self.source_names(), group.source_names(), "reads topic"),
            (repartitioned(self), repartitioned(group), "reads the repartition topic"),
            (self.repartition_sinks.clone(), group.repartition_sinks.clone(), "writes topic"),
            (self.changelog_names(), group.changelog_names(), "has the changelog topic"),
        ];
        let of_topics = || {
            let mut pairs = self.internal_topics().zip(group.internal_topics());
            pairs.find_map(|((name, own), (_, other))| own.first_difference(other, name))
        };
        let of_joins = || {
            let [own, other] = [self, group].map(|it| BTreeSet::from_iter(&it.copartition_groups));
            let joined = own.symmetric_difference(&other).next()?;
            let topic = joined.first().map_or("", |topic| topic);
            Some(format!("it joins topic {topic} with other topics than the group does"))
        };
        let of_names = names.iter().find_map(|(own, other, verb)| one_sided(own, other, verb));
        of_names.or_else(of_topics).or_else(of_joins)
    }
}

impl InternalTopic {
    fn first_difference(&self, group: &InternalTopic, name: &str) -> Option<String> {
        let setting = if self.fixed_partitions != group.fixed_partitions {
            "number of partitions"
        } else if self.replication_factor != group.replication_factor {
            "replication factor"
        } else {
            let mut keys = self.configs.keys().chain(group.configs.keys());
            keys.find(|key| self.configs.get(*key) != group.configs.get(*key))?
        };
        Some(format!("it gives topic {name} another {setting} than the group does"))
    }
}

/// The subtopologies as their record has them, without their number.
pub(super) fn encoded(subtopologies: &[StreamsSubtopology]) -> Bytes {
    let mut writer = Writer::new();
    match subtopologies.iter().try_for_each(|it| it.write(&mut writer, FORM)) {
        Ok(()) => writer.into_bytes(),
        // What was decoded can be encoded.
        Err(_) => Bytes::new(),
    }
}

fn internal(topic: &StreamsTopicInfo) -> (Arc<str>, InternalTopic) {
    let configs = topic.topic_configs.iter().map(|it| (Arc::from(&*it.key), Arc::from(&*it.value)));
    let settings = InternalTopic {
        fixed_partitions: Some(topic.partitions).filter(|count| *count > 0),
        replication_factor: topic.replication_factor,
        configs: configs.collect(),
    };
    (Arc::from(&*topic.name), settings)
}

/// The items at those of the indices that are in the list.
pub(super) fn picked<'a, T>(list: &'a [T], indices: &'a [i16]) -> impl Iterator<Item = &'a T> {
    indices.iter().filter_map(|index| list.get(usize::try_from(*index).ok()?))
}

/// A clause about the first name that only one side has.
fn one_sided(own: &Names, group: &Names, verb: &str) -> Option<String> {
    match (own.difference(group).next(), group.difference(own).next()) {
        (Some(name), _) => Some(format!("it {verb} {name}, and the group does not")),
        (None, Some(name)) => Some(format!("the group {verb} {name}, and it does not")),
        (None, None) => None,
    }
}
