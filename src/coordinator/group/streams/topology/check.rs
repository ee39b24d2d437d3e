//! Topologies that are refused, whatever topics there are.

use std::collections::BTreeSet;

use crate::group::streams::topology::graph::{Topology, encoded, picked};
use crate::group::streams::topology::repartition;
use ottla_metadata::topic_name;
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsSubtopology, StreamsTopicInfo, StreamsTopology,
};
use ottla_types::ErrorCode;

/// Its record shares a batch of `__consumer_offsets` with those of the first member. This is enough
/// for about two thousand internal topics.
const MAX_BYTES: usize = 512 << 10;

/// The most bytes in the id of a subtopology, the name of a topic or the key of a configuration.
/// They are quoted in messages, and ids are repeated for every member.
const MAX_NAME_BYTES: usize = 255;

type Checked = Result<(), (ErrorCode, String)>;

impl Topology {
    /// # Errors
    /// The code and the message for the member that sent it.
    pub fn check(requested: &StreamsTopology) -> Checked {
        let subtopologies = &requested.subtopologies;
        if subtopologies.iter().any(|it| !it.source_topic_regex.is_empty()) {
            let message = "Regular expressions for source topics are not supported yet.";
            return Err((ErrorCode::InvalidRequest, message.to_owned()));
        }
        let size_bytes = encoded(subtopologies).len();
        if size_bytes > MAX_BYTES {
            return invalid(format!(
                "The topology has {size_bytes} bytes, but at most {MAX_BYTES} can be stored. \
                 Split the application."
            ));
        }
        subtopologies.iter().try_for_each(check_lengths)?;
        subtopologies.iter().try_for_each(check_subtopology)?;
        if let Some(id) = repeated(subtopologies.iter().map(|it| &it.subtopology_id)) {
            return invalid(format!("The topology has subtopology {id} twice."));
        }
        if requested.epoch < 0 {
            let message = format!("The topology epoch is {}, which is negative.", requested.epoch);
            return Err((ErrorCode::StreamsInvalidTopologyEpoch, message));
        }
        // Whether all counts can be derived does not depend on those of the source topics.
        let topology = Topology::new(requested.epoch, subtopologies);
        let derived = repartition::partition_counts(&repartition::in_order(&topology), |_| Some(1));
        derived.map(drop).or_else(invalid)
    }
}

fn invalid(message: String) -> Checked {
    Err((ErrorCode::StreamsInvalidTopology, message))
}

fn internal_topics(sent: &StreamsSubtopology) -> impl Iterator<Item = &StreamsTopicInfo> {
    sent.repartition_source_topics.iter().chain(&sent.state_changelog_topics)
}

fn check_lengths(sent: &StreamsSubtopology) -> Checked {
    let of_internal = internal_topics(sent).flat_map(|topic| {
        topic.topic_configs.iter().map(|config| &config.key).chain([&topic.name])
    });
    let topics = sent.source_topics.iter().chain(&sent.repartition_sink_topics);
    let mut names = topics.chain(of_internal).chain([&sent.subtopology_id]);
    names.find(|name| name.len() > MAX_NAME_BYTES).map_or(Ok(()), |name| {
        let start: String = name.chars().take(40).collect();
        invalid(format!("The name {start}... is longer than {MAX_NAME_BYTES} bytes."))
    })
}

fn check_subtopology(sent: &StreamsSubtopology) -> Checked {
    let id = &sent.subtopology_id;
    if let Some(topic) = sent.state_changelog_topics.iter().find(|it| it.partitions != 0) {
        return invalid(format!(
            "Changelog topic {} must have an undefined partition count, but it is set to {}.",
            topic.name, topic.partitions
        ));
    }
    internal_topics(sent).try_for_each(check_internal_topic)?;
    for topics in [&sent.repartition_source_topics, &sent.state_changelog_topics] {
        if let Some(name) = repeated(topics.iter().map(|topic| &topic.name)) {
            return invalid(format!("Subtopology {id} has the internal topic {name} twice."));
        }
    }
    let is_whole = sent.copartition_groups.iter().all(|group| {
        let (external, internal) = (&group.source_topics, &group.repartition_source_topics);
        picked(&sent.source_topics, external).count() == external.len()
            && picked(&sent.repartition_source_topics, internal).count() == internal.len()
    });
    if !is_whole {
        return invalid(format!("A copartition group of subtopology {id} has an invalid index."));
    }
    Ok(())
}

fn check_internal_topic(topic: &StreamsTopicInfo) -> Checked {
    let (name, partitions) = (&topic.name, topic.partitions);
    topic_name::validate(name).map_err(|message| (ErrorCode::InvalidTopicException, message))?;
    if partitions < 0 {
        return invalid(format!("Topic {name} cannot have {partitions} partitions."));
    }
    // Java could read neither the record nor a description of the group.
    if let Some(long) = topic.topic_configs.iter().find(|it| it.value.len() > i16::MAX as usize) {
        return invalid(format!("The configuration {} of topic {name} is too long.", long.key));
    }
    match repeated(topic.topic_configs.iter().map(|config| &config.key)) {
        Some(key) => invalid(format!("Topic {name} has the configuration {key} twice.")),
        None => Ok(()),
    }
}

/// The first name that comes for the second time.
fn repeated<'a>(mut names: impl Iterator<Item = &'a Str>) -> Option<&'a Str> {
    let mut seen = BTreeSet::new();
    names.find(|name| !seen.insert(*name))
}
