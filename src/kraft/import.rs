//! Turns Kafka's state into an image. What Ottla lacks is named and dropped; if dropping it could
//! lose records, everything is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::error::KraftError;
use crate::left_behind::{LeftBehind, Names};
use crate::levels;
use crate::quorum::Position;
use crate::state::{KafkaTopic, QuotaEntity, State};
use ottla_metadata::features::{
    self, KRAFT_LEVEL, KRAFT_VERSION, METADATA_VERSION, NEWEST_METADATA_LEVEL,
};
use ottla_metadata::timeline::Timeline;
use ottla_metadata::{
    Access, Cause, ConfigResource, FeatureRange, Image, Limit, MetadataRecord,
    client_metrics_config, group_config, topic_name,
};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_topic_config as topic_config;
use ottla_types::text::printable;
use ottla_types::{BrokerEpoch, Offset, TopicId, TopicName};

/// The states of `ZkMigrationStateRecord` before and after a migration.
const WITHOUT_ZOOKEEPER: [i8; 2] = [0, 3];

/// With the default in the place of one of these, records could go that Kafka would have kept.
const KEEPING_RECORDS: [&str; 7] = [
    "cleanup.policy",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "min.insync.replicas",
    "retention.bytes",
    "retention.ms",
    "unclean.leader.election.enable",
];

/// The least `segment.bytes` since Kafka 4.
const LEAST_SEGMENT_BYTES: i64 = 1 << 20;

fn features_of_both() -> Vec<FeatureRange> {
    [features::on_until_stored(), features::of_kafka()].concat()
}

/// Refuses a level that no Kafka up to 4.4 has. Features that Ottla lacks altogether are only named.
pub(super) fn check_level(feature: &str, level: i16) -> Result<(), KraftError> {
    let known = match feature {
        METADATA_VERSION => levels::NEWEST,
        KRAFT_VERSION => KRAFT_LEVEL,
        other => features::range(&features_of_both(), other).1,
    };
    if known > 0 && level > known {
        return Err(KraftError::TooNew { feature: feature.to_owned(), level, known });
    }
    Ok(())
}

pub(super) fn image(
    state: &State,
    position: Position,
    left_behind: &mut LeftBehind,
) -> Result<Image, KraftError> {
    if !WITHOUT_ZOOKEEPER.contains(&state.zk_migration_state) {
        return Err(KraftError::Migrating);
    }
    refuse_tiered_topics(state)?;
    // Kafka's broker epochs are offsets of its log, also those of brokers that are gone.
    let header = MetadataRecord::SnapshotHeader {
        version: 0,
        offset: Offset::UNKNOWN,
        next_broker_epoch: BrokerEpoch(position.end.0.saturating_add(1)),
        timeline: Timeline::default(),
        deleted_topics: Vec::new(),
    };
    let brokers = state.brokers.values().map(|broker| MetadataRecord::Broker {
        registration: Arc::new(broker.clone()),
        cause: Cause::Snapshot,
    });
    let mut records = vec![header];
    records.extend(feature_records(state, left_behind));
    records.extend(brokers);
    for (id, topic) in &state.topics {
        add_topic(&mut records, *id, topic)?;
    }
    add_configs(&mut records, state, left_behind)?;
    let mut image = Image::from_records(&records).map_err(|error| KraftError::Record {
        file: "the log".to_owned(),
        offset: position.end.0.saturating_sub(1),
        reason: format!("leaves a state that cannot be: {error}"),
    })?;
    image.next_producer_id = state.next_producer_id;
    image.access = Arc::new(access(state, left_behind));
    Ok(image)
}

fn refuse_tiered_topics(state: &State) -> Result<(), KraftError> {
    let mut tiered = Names::default();
    for topic in state.topics.values() {
        let configs = state.configs.get(&(ConfigResource::TOPIC, topic.name.clone()));
        let value = configs.and_then(|configs| configs.get("remote.storage.enable"));
        if value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
            tiered.add(printable(&topic.name));
        }
    }
    tiered.text().map_or(Ok(()), |topics| Err(KraftError::Tiered { topics }))
}

/// Our `metadata.version` says which of our own records may be written, so Kafka's means nothing for
/// it. The other levels are Kafka's.
fn feature_records(state: &State, left_behind: &mut LeftBehind) -> Vec<MetadataRecord> {
    let supported = features_of_both();
    for name in state.features.keys() {
        if name != KRAFT_VERSION && !supported.iter().any(|feature| feature.name == *name) {
            left_behind.say_of("Ottla lacks features that were on in Kafka".to_owned(), name);
        }
    }
    let records = supported.into_iter().map(|feature| {
        let level = match feature.name.as_str() {
            METADATA_VERSION => NEWEST_METADATA_LEVEL,
            name => state.features.get(name).copied().unwrap_or(0).max(0),
        };
        MetadataRecord::Feature { name: feature.name, level }
    });
    records.collect()
}

fn refusal(topic: &str, reason: &str) -> KraftError {
    KraftError::Topic {
        topic: printable(topic).into_owned(),
        reason: printable(reason).into_owned(),
    }
}

fn add_topic(
    records: &mut Vec<MetadataRecord>,
    topic_id: TopicId,
    topic: &KafkaTopic,
) -> Result<(), KraftError> {
    // The name becomes a path.
    topic_name::validate(&topic.name).map_err(|reason| refusal(&topic.name, &reason))?;
    if topic.partitions.is_empty() {
        return Err(refusal(&topic.name, "it has no partition"));
    }
    records.push(MetadataRecord::Topic { name: TopicName::new(&topic.name), topic_id });
    for (due, (&partition, state)) in (0..).zip(&topic.partitions) {
        let replicas: BTreeSet<_> = state.replicas.iter().collect();
        if partition.0 != due || replicas.is_empty() || replicas.len() != state.replicas.len() {
            let reason = format!("partition {due} has no replicas, or one of them twice");
            return Err(refusal(&topic.name, &reason));
        }
        let state = Arc::new(state.clone());
        let cause = Cause::Snapshot;
        records.push(MetadataRecord::Partition { topic_id, partition, state, cause });
    }
    Ok(())
}

fn add_configs(
    records: &mut Vec<MetadataRecord>,
    state: &State,
    left_behind: &mut LeftBehind,
) -> Result<(), KraftError> {
    let topics: BTreeSet<&str> = state.topics.values().map(|topic| topic.name.as_str()).collect();
    for ((type_number, name), configs) in &state.configs {
        let resource = ConfigResource::from_parts(*type_number, name);
        let is_there = *type_number != ConfigResource::TOPIC || topics.contains(name.as_str());
        let Some(resource) = resource.filter(|_| is_there) else {
            let sentence = "The configuration of something that does not exist is dropped";
            left_behind.say_of(sentence.to_owned(), format!("{name} of type {type_number}"));
            continue;
        };
        let configs: BTreeMap<String, String> = configs.clone().into_iter().collect();
        if let ConfigResource::ClientMetrics(name) = &resource
            && let Err((_, reason)) = client_metrics_config::validate(name, &configs)
        {
            left_behind.say_of(format!("A subscription is dropped: {reason}"), &resource);
            continue;
        }
        for (key, value) in configs {
            if let Some(value) = kept_value(&resource, &key, value, left_behind)? {
                let resource = resource.clone();
                records.push(MetadataRecord::Config { resource, key, value: Some(value) });
            }
        }
    }
    Ok(())
}

/// The value that a key gets here; none if it is dropped.
fn kept_value(
    resource: &ConfigResource,
    key: &str,
    value: String,
    left_behind: &mut LeftBehind,
) -> Result<Option<String>, KraftError> {
    let unknown = || Err("Ottla has no such key".to_owned());
    let verdict = match resource {
        ConfigResource::Topic(topic) => {
            let is_small = value.trim().parse::<i64>().is_ok_and(|it| it < LEAST_SEGMENT_BYTES);
            if key == "segment.bytes" && is_small {
                let sentence =
                    format!("{key} is raised to {LEAST_SEGMENT_BYTES}, as Kafka 4 needs");
                left_behind.say_of(sentence, resource);
                return Ok(Some(LEAST_SEGMENT_BYTES.to_string()));
            }
            match topic_config::key(key).map_or_else(unknown, |key| key.validate(&value)) {
                Err(reason) if KEEPING_RECORDS.contains(&key) => {
                    return Err(refusal(topic, &reason));
                }
                verdict => verdict,
            }
        }
        ConfigResource::Group(_) => {
            group_config::key(key).map_or_else(unknown, |key| key.kind.judge(key.name, &value))
        }
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker
            if key == "advertised.listeners" =>
        {
            Err("only a broker's own file sets it, as in Kafka 4".to_owned())
        }
        ConfigResource::Broker(_)
        | ConfigResource::DefaultBroker
        | ConfigResource::ClientMetrics(_) => Ok(()),
    };
    if let Err(reason) = verdict {
        left_behind.say_of(format!("{key} is dropped: {reason}"), resource);
        return Ok(None);
    }
    Ok(Some(value))
}

fn access(state: &State, left_behind: &mut LeftBehind) -> Access {
    let mut access = state.access.clone();
    access.acls = state.acls.values().cloned().collect();
    for ((parts, key), &value) in &state.quotas {
        match quota(parts, key, value) {
            Ok(quota) => {
                access.quotas.insert(quota, Limit(value));
            }
            Err(reason) => {
                let names = parts.iter().map(|(entity_type, name)| {
                    format!("{entity_type} {}", name.as_deref().unwrap_or("<default>"))
                });
                let whose = names.collect::<Vec<_>>().join(" with ");
                left_behind.say_of(format!("The quota {key} is dropped: {reason}"), whose);
            }
        }
    }
    access
}

fn quota(parts: &QuotaEntity, key: &str, value: f64) -> Result<(Entity, Quantity), String> {
    let mut entity = Entity::default();
    for (entity_type, name) in parts {
        let name = Some(name.clone().map_or(Named::Default, Named::Name));
        match entity_type.as_str() {
            "user" => entity.user = name,
            "client-id" => entity.client_id = name,
            "ip" => entity.ip = name,
            other => return Err(format!("Ottla has no quotas by {other}")),
        }
    }
    entity.check()?;
    let quantity = Quantity::for_entity(key, &entity)?;
    quantity.check(value)?;
    Ok((entity, quantity))
}
