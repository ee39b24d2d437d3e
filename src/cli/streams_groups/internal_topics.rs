//! Which topics are deleted with a group or a reset. Any client can claim a topic as its changelog, so
//! the topology alone does not make a topic the group's: its name has to fit too.

use crate::consumer_groups::complain;
use crate::kafka_name;
use ottla_client::streams::topology::GroupTopology;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::ErrorCode;
use ottla_types::text::printable;

/// How the names end that Kafka Streams gives to internal topics.
const ENDINGS: [&str; 4] = [
    "-changelog",
    "-repartition",
    "-subscription-registration-topic",
    "-subscription-response-topic",
];

/// What stands before `-NUMBER-topic` in the topics of a foreign-key join without a name.
const JOINS: [&str; 2] =
    ["-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION", "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE"];

/// True if Kafka Streams would give this name to an internal topic of the application `group`.
fn has_internal_name(topic: &str, group: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
    let numbered = topic.strip_suffix("-topic").and_then(|rest| rest.rsplit_once('-'));
    let is_of_join = numbered.is_some_and(|(start, number)| {
        is_number(number) && JOINS.iter().any(|join| start.ends_with(join))
    });
    topic.strip_prefix(group).is_some_and(|rest| rest.starts_with('-'))
        && (is_of_join || ENDINGS.iter().any(|ending| topic.ends_with(ending)))
}

/// True if a topic that the user names may be deleted as one of this group. It may be left from an
/// earlier topology.
pub(super) fn may_be_named(topic: &str, group: &str, topology: &GroupTopology) -> bool {
    topology.internal_topics().contains(topic)
        || (has_internal_name(topic, group) && !topology.input_topics().contains(topic))
}

/// The topics for `--delete-all-internal-topics`. Says which are kept because of their names.
pub(super) fn all(group: &str, topology: &GroupTopology) -> std::io::Result<Vec<String>> {
    let topics = topology.internal_topics().into_iter().map(str::to_owned);
    let (own, others): (Vec<_>, Vec<_>) = topics.partition(|it| has_internal_name(it, group));
    for topic in others {
        complain(&printable(&format!(
            "The internal topic '{topic}' is not inferred as internal and thus will not be deleted \
             with the group '{group}'."
        )))?;
    }
    Ok(own)
}

/// Deletes topics, and returns those that remain, each with the reason. It is no failure if one was
/// never created.
pub(super) async fn delete(cluster: &Cluster, topics: &[String]) -> Vec<(String, ClientFailure)> {
    let mut remaining = Vec::new();
    for topic in topics {
        let remark = match cluster.delete_topics(std::slice::from_ref(topic)).await {
            Ok(()) => "is deleted",
            Err(it) if it.code() == Some(ErrorCode::UnknownTopicOrPartition) => "does not exist",
            Err(failure) => {
                remaining.push((topic.clone(), failure));
                continue;
            }
        };
        if !kafka_name::is_used() {
            eprintln!("Internal topic '{}' {remark}.", printable(topic));
        }
    }
    remaining
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::streams::topology::SubtopologyTopics;

    #[test]
    fn only_topics_of_the_application_may_be_deleted() {
        let topics = SubtopologyTopics {
            sources: vec!["app-table-changelog".to_owned()],
            changelogs: vec!["app-table-changelog".to_owned(), "elsewhere".to_owned()],
            ..SubtopologyTopics::default()
        };
        let topology = GroupTopology { epoch: 0, subtopologies: [("0".to_owned(), topics)].into() };
        for (topic, is_by_name, if_named) in [
            ("app-counts-changelog", true, true),
            ("app-by-word-repartition", true, true),
            ("app-join-subscription-response-topic", true, true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", true, true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-x-topic", false, false),
            ("apple-counts-changelog", false, false),
            ("app-output", false, false),
            ("app-table-changelog", true, false),
            ("elsewhere", false, true),
        ] {
            assert_eq!(has_internal_name(topic, "app"), is_by_name, "{topic}");
            assert_eq!(may_be_named(topic, "app", &topology), if_named, "{topic}");
        }
    }
}
