//! Makes the metadata of a single broker from ZooKeeper's time, out of the names of its logs. The
//! same directories always give the same metadata, so it need not be stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use crate::error::TakeoverError;
use crate::kafka_files::hash;
use crate::metadata::Brought;
use ottla_config::BrokerConfig;
use ottla_controller::{KafkaMetadata, KafkaPosition};
use ottla_log::takeover::KafkaLog;
use ottla_log::takeover::formats::{EPOCH_CHECKPOINT, read_epochs};
use ottla_metadata::topic_name::{self, CONSUMER_OFFSETS, TRANSACTION_STATE};
use ottla_metadata::{
    Cause, ConfigResource, Image, LeaderRecoveryState, MetadataRecord, Partition,
};
use ottla_storage::Disk;
use ottla_types::{
    BrokerEpoch, DirectoryId, LeaderEpoch, NodeId, Offset, PartitionEpoch, PartitionId, ProducerId,
    TopicId, TopicName,
};

/// Above all ids that ZooKeeper can have given out, in its blocks of 1,000.
const FIRST_PRODUCER_ID: ProducerId = ProducerId(1 << 40);
/// For a log whose epochs are unknown: above any that a single broker reaches by restarts.
const UNREACHED_EPOCH: LeaderEpoch = LeaderEpoch(1 << 20);
/// Topics that are compacted wherever they exist.
const COMPACTED: [&str; 3] = [CONSUMER_OFFSETS, TRANSACTION_STATE, "_schemas"];

const NOTE: &str = "these directories are from ZooKeeper's time: the topics' configurations, \
    ACLs, users and quotas lie in ZooKeeper, and are not migrated. So that no default deletes \
    records, the topics have retention.ms=-1 and retention.bytes=-1; set their own values again \
    with `ottla configs --alter --topic NAME`";

/// Makes the metadata for these logs.
pub(super) fn metadata<'a>(
    config: &BrokerConfig,
    disk: &dyn Disk,
    cluster_id: &str,
    logs: impl Iterator<Item = &'a KafkaLog>,
) -> Result<Brought, TakeoverError> {
    let mut topics = BTreeMap::<TopicName, BTreeMap<PartitionId, &KafkaLog>>::new();
    for log in logs.filter(|log| !log.is_future) {
        let name = &log.topic_partition;
        if topic_name::validate(name.topic.as_str()).is_ok() {
            topics.entry(name.topic.clone()).or_default().insert(name.partition, log);
        }
    }
    if let Some(sign) = sign_of_others(config, &topics) {
        return Err(TakeoverError::SeveralWithZooKeeper(sign));
    }
    if config.security.access.as_ref().is_some_and(|access| access.allows_without_rules) {
        return Err(TakeoverError::OpenWithoutAcls);
    }
    let mut records = vec![MetadataRecord::ProducerIds {
        node_id: config.node_id,
        broker_epoch: BrokerEpoch::NONE,
        next_producer_id: FIRST_PRODUCER_ID,
    }];
    for (name, logs) in &topics {
        let stored_id = logs.values().find_map(|log| log.topic_id);
        let topic_id = stored_id.unwrap_or_else(|| derived_id(cluster_id, name));
        records.push(MetadataRecord::Topic { name: name.clone(), topic_id });
        records.extend(logs.iter().map(|(partition, log)| MetadataRecord::Partition {
            topic_id,
            partition: *partition,
            state: Arc::new(only_on(config.node_id, last_epoch(disk, log))),
            cause: Cause::Created,
        }));
        records.extend(configuration(name));
    }
    let mut image = Image::default();
    for record in &records {
        image.apply(record).map_err(|error| {
            TakeoverError::Other(format!(
                "the logs' partition.metadata contradict each other: {error}; move the folders \
                 of copied logs away"
            ))
        })?;
    }
    let position = KafkaPosition { last_epoch: LeaderEpoch(0), end: Offset::ZERO };
    let metadata = KafkaMetadata { position, voters: Vec::new(), image };
    Ok(Brought { metadata, level: None, notes: vec![NOTE.to_owned()] })
}

/// Returns what shows that the broker was not alone.
fn sign_of_others(
    config: &BrokerConfig,
    topics: &BTreeMap<TopicName, BTreeMap<PartitionId, &KafkaLog>>,
) -> Option<String> {
    if !config.is_alone() {
        return Some("its configuration names other nodes".to_owned());
    }
    for (name, logs) in topics {
        if let Some((_, missing)) = logs.keys().zip(0..).find(|(found, index)| found.0 != *index) {
            return Some(format!("it has no log of {name}-{missing}"));
        }
    }
    let key = "offsets.topic.replication.factor";
    let factor = config.values.explicit(key).filter(|factor| *factor != "1");
    let has_offsets = topics.contains_key(&TopicName::new(CONSUMER_OFFSETS));
    factor.filter(|_| has_offsets).map(|factor| format!("{key} is {factor}"))
}

/// Topics have had ids since Kafka 2.8.
fn derived_id(cluster_id: &str, topic: &TopicName) -> TopicId {
    let text = format!("{cluster_id}/{topic}");
    // Kafka's tools take an id that begins with a dash for a flag; the first byte rules that out.
    TopicId(Uuid::from_u64_pair(hash(1, &text) >> 1, hash(2, &text)))
}

fn last_epoch(disk: &dyn Disk, log: &KafkaLog) -> LeaderEpoch {
    let content = disk.read(&log.folder.join(EPOCH_CHECKPOINT)).ok();
    let epochs = content.and_then(|content| read_epochs(&content).ok()).unwrap_or_default();
    epochs.last().map_or(UNREACHED_EPOCH, |start| start.epoch)
}

fn only_on(node: NodeId, leader_epoch: LeaderEpoch) -> Partition {
    Partition {
        replicas: vec![node],
        directories: vec![DirectoryId::ZERO],
        isr: vec![node],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(node),
        leader_epoch,
        partition_epoch: PartitionEpoch(0),
        recovery: LeaderRecoveryState::Recovered,
        adding: Vec::new(),
        removing: Vec::new(),
    }
}

fn configuration(topic: &TopicName) -> Vec<MetadataRecord> {
    let values: &[(&str, &str)] = match COMPACTED.contains(&topic.as_str()) {
        true => &[("cleanup.policy", "compact")],
        false => &[("cleanup.policy", "delete"), ("retention.bytes", "-1"), ("retention.ms", "-1")],
    };
    let record = |(key, value): &(&str, &str)| MetadataRecord::Config {
        resource: ConfigResource::Topic(topic.clone()),
        key: (*key).to_owned(),
        value: Some((*value).to_owned()),
    };
    values.iter().map(record).collect()
}
