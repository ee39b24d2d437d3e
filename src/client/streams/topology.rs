//! The topics of a streams group.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::codec::Str;
use ottla_protocol::messages::streams_group_describe::DescribedStreamsTopology;
use ottla_protocol::messages::streams_group_heartbeat::StreamsTopicInfo;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupTopology {
    pub epoch: i32,
    /// By id.
    pub subtopologies: BTreeMap<String, SubtopologyTopics>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SubtopologyTopics {
    /// The application's input.
    pub sources: Vec<String>,
    pub repartition_sources: Vec<String>,
    pub repartition_sinks: Vec<String>,
    pub changelogs: Vec<String>,
}

impl SubtopologyTopics {
    /// The topics whose partitions make up its tasks.
    pub fn read_topics(&self) -> impl Iterator<Item = &str> {
        self.sources.iter().chain(&self.repartition_sources).map(String::as_str)
    }
}

impl GroupTopology {
    pub(super) fn new(topology: &DescribedStreamsTopology) -> GroupTopology {
        let texts = |names: &[Str]| names.iter().map(ToString::to_string).collect();
        let names = |all: &[StreamsTopicInfo]| all.iter().map(|it| it.name.to_string()).collect();
        let subtopologies = topology.subtopologies.iter().flatten().map(|it| {
            let topics = SubtopologyTopics {
                sources: texts(&it.source_topics),
                repartition_sources: names(&it.repartition_source_topics),
                repartition_sinks: texts(&it.repartition_sink_topics),
                changelogs: names(&it.state_changelog_topics),
            };
            (it.subtopology_id.to_string(), topics)
        });
        GroupTopology { epoch: topology.epoch, subtopologies: subtopologies.collect() }
    }

    /// The application's input.
    pub fn input_topics(&self) -> BTreeSet<&str> {
        self.subtopologies.values().flat_map(|it| &it.sources).map(String::as_str).collect()
    }

    /// The input and the repartition topics: those in which the group commits offsets.
    pub fn read_topics(&self) -> BTreeSet<&str> {
        self.subtopologies.values().flat_map(SubtopologyTopics::read_topics).collect()
    }

    /// The repartition topics and changelogs. An input topic that serves as a changelog is not one
    /// of them.
    pub fn internal_topics(&self) -> BTreeSet<&str> {
        let parts = self.subtopologies.values();
        let all = parts.flat_map(|it| it.repartition_sources.iter().chain(&it.changelogs));
        &all.map(String::as_str).collect::<BTreeSet<&str>>() - &self.input_topics()
    }
}
