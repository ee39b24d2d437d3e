//! Chooses the logs that come along. The others stay among Kafka's files, and go with those.

use std::collections::BTreeSet;

use ottla_config::BrokerConfig;
use ottla_controller::KafkaMetadata;
use ottla_log::takeover::{KafkaDirectory, KafkaLog};
use ottla_metadata::Image;
use ottla_types::text::some_of;
use ottla_types::{DirectoryId, TopicPartition};

/// Removes the logs that shall not come from `directories`, and gives the others their topics' ids.
/// Returns sentences on what is left out or missing.
pub(super) fn choose(
    config: &BrokerConfig,
    metadata: Option<&KafkaMetadata>,
    directories: &mut [(&mut KafkaDirectory, Option<DirectoryId>)],
) -> Vec<String> {
    let image = metadata.map(|metadata| &metadata.image);
    let is_only_voter = config.is_alone() && metadata.is_some_and(|it| it.voters.len() <= 1);
    let all = directories.iter().flat_map(|(directory, _)| &directory.logs);
    let current: BTreeSet<TopicPartition> =
        all.filter(|log| !log.is_future).map(|log| log.topic_partition.clone()).collect();
    let (mut unknown, mut moving, mut chosen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (directory, directory_id) in directories {
        directory.logs.retain_mut(|log| {
            let name = log.topic_partition.clone();
            let topic = image.and_then(|image| image.topic(name.topic.as_str()));
            log.topic_id = log.topic_id.or(topic.map(|topic| topic.id));
            let partition = image.and_then(|image| image.partition(&name));
            let placed = partition.and_then(|it| it.directory_of(config.node_id));
            // Kafka tells the controller of a move before it ends it, and meanwhile appends to the
            // old log. So that one has more, as long as it is there.
            let has_moved = placed.is_some() && placed == *directory_id && !current.contains(&name);
            if log.is_future && !has_moved {
                moving.push(name.to_string());
                return false;
            }
            if !may_be_known(config, image.filter(|_| is_only_voter), log) {
                unknown.push(name.to_string());
                return false;
            }
            chosen.insert(name);
            true
        });
    }
    let missing = image.map(|image| missing(config, image, &chosen)).unwrap_or_default();
    let notes = [
        (
            unknown,
            "Kafka's metadata does not know these logs, which stay until `ottla takeover --finish`",
        ),
        (moving, "these replicas were moving to another disk, and stay where they were"),
        (
            missing,
            "Kafka's metadata has this broker in sync for partitions of which no log is here; if a disk is missing, run `ottla takeover --discard`, and mount it",
        ),
    ];
    let notes = notes.into_iter().filter(|(names, _)| !names.is_empty());
    notes.map(|(names, what)| format!("{what}: {}", some_of(&names))).collect()
}

/// `image` is none if another node may have newer metadata. Then every log comes along, and the broker
/// sets aside those that the cluster does not know.
fn may_be_known(config: &BrokerConfig, image: Option<&Image>, log: &KafkaLog) -> bool {
    let Some(topic_id) = log.topic_id else { return false };
    let Some(image) = image else { return true };
    let topic = image.topic_by_id(topic_id).filter(|it| it.name == log.topic_partition.topic);
    let partition = topic.and_then(|topic| topic.partition(log.topic_partition.partition));
    partition.is_some_and(|partition| partition.is_replica(config.node_id))
}

fn missing(config: &BrokerConfig, image: &Image, chosen: &BTreeSet<TopicPartition>) -> Vec<String> {
    let node = config.node_id;
    let own = image.partitions().filter(|(_, _, it)| it.in_isr(node) || it.elr.contains(&node));
    let names = own.map(|(topic, index, _)| TopicPartition::new(topic.name.clone(), index.0));
    names.filter(|name| !chosen.contains(name)).map(|name| name.to_string()).collect()
}
