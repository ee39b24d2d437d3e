//! The stored form of records: a frame version, the record's type and version as varints, then the
//! message. A new version is written only once `metadata.version` allows it. An unknown one is an
//! error that stops the node.

use std::sync::Arc;

use bytes::Bytes;

use crate::stored_messages::{
    RecordError, StoredBroker, StoredBrokerRemoved, StoredClusterFormed, StoredCommandDone,
    StoredConfig, StoredEndpoint, StoredFeature, StoredFeatureRange, StoredPartition,
    StoredProducerIds, StoredSnapshotHeader, StoredTopic, StoredTopicRemoved, owned, text, unknown,
};
use crate::timeline::{Event, Timeline};
use crate::{
    AccessRecord, BrokerRegistration, Cause, ConfigResource, DoneCommand, Endpoint, FeatureRange,
    LeaderRecoveryState, MetadataRecord, Partition, RestoreRecord, SecurityProtocol,
    stored_restore,
};
use crate::{stored_access, stored_balancing, stored_mirror};
use ottla_protocol::own::describe_timeline::TimelineEvent;
use ottla_protocol::{EncodeError, Message, Reader, Writer};
use ottla_types::{
    BrokerEpoch, DirectoryId, ErrorCode, IncarnationId, LeaderEpoch, NodeId, Offset,
    PartitionEpoch, PartitionId, ProducerId, TopicId, TopicName,
};

/// The version of the frame, which holds a record's type and version.
const FRAME_VERSION: u32 = 1;

impl MetadataRecord {
    /// The stored number of the record's type.
    pub fn type_id(&self) -> u32 {
        match self {
            Self::SnapshotHeader { .. } => 1,
            Self::ClusterFormed { .. } => 2,
            Self::Broker { .. } => 3,
            Self::BrokerRemoved { .. } => 4,
            Self::Topic { .. } => 5,
            Self::Partition { .. } => 6,
            Self::TopicRemoved { .. } => 7,
            Self::Config { .. } => 8,
            Self::ProducerIds { .. } => 9,
            Self::Feature { .. } | Self::CommandDone(_) | Self::TakenOver => 10,
            Self::Access(AccessRecord::Acl { .. }) => 11,
            Self::Access(AccessRecord::Scram { .. }) => 12,
            Self::Access(AccessRecord::Quota { .. }) => 13,
            Self::Access(AccessRecord::Token { .. }) => 14,
            Self::Access(AccessRecord::Notice(_)) => 15,
            Self::Balancing(_) => 16,
            Self::Mirror(record) => stored_mirror::type_id(record),
            Self::Restore(RestoreRecord::State(_)) => 26,
            Self::Restore(RestoreRecord::Partition(..)) => 27,
        }
    }

    /// Encodes the record.
    ///
    /// # Errors
    /// A text or list is too long for its field.
    pub fn encode(&self) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::new();
        writer.unsigned_varint(FRAME_VERSION);
        writer.unsigned_varint(self.type_id());
        writer.unsigned_varint(0);
        let w = &mut writer;
        match self {
            Self::SnapshotHeader {
                version,
                offset,
                next_broker_epoch,
                timeline,
                deleted_topics,
            } => {
                let controller = timeline.controller();
                let term =
                    controller.map_or(-1, |(_, term)| i64::try_from(term).unwrap_or(i64::MAX));
                StoredSnapshotHeader {
                    image_version: i64::try_from(*version).unwrap_or(i64::MAX),
                    offset: offset.0,
                    next_broker_epoch: next_broker_epoch.0,
                    controller: controller.map_or(NodeId::NONE, |(node, _)| node).0,
                    controller_term: term,
                    events: timeline.after(i64::MIN).map(|event| event.to_stored()).collect(),
                    deleted_topics: deleted_topics.iter().map(|id| id.0).collect(),
                }
                .encode(w, 0)
            }
            Self::ClusterFormed { cluster_id } => {
                StoredClusterFormed { cluster_id: text(cluster_id) }.encode(w, 0)
            }
            Self::Broker { registration, cause } => store_broker(registration, *cause).encode(w, 0),
            Self::BrokerRemoved { node_id, broker_epoch } => {
                StoredBrokerRemoved { node_id: node_id.0, broker_epoch: broker_epoch.0 }
                    .encode(w, 0)
            }
            Self::Topic { name, topic_id } => {
                StoredTopic { name: text(name), topic_id: topic_id.0 }.encode(w, 0)
            }
            Self::Partition { topic_id, partition, state, cause } => {
                store_partition(*topic_id, *partition, state, *cause).encode(w, 0)
            }
            Self::TopicRemoved { topic_id } => {
                StoredTopicRemoved { topic_id: topic_id.0 }.encode(w, 0)
            }
            Self::Config { resource, key, value } => {
                store_config(resource, key, value.as_deref()).encode(w, 0)
            }
            Self::ProducerIds { node_id, broker_epoch, next_producer_id } => StoredProducerIds {
                node_id: node_id.0,
                broker_epoch: broker_epoch.0,
                next_producer_id: next_producer_id.0,
            }
            .encode(w, 0),
            Self::Feature { name, level } => {
                StoredFeature { name: text(name), level: *level, ..Default::default() }.encode(w, 0)
            }
            Self::TakenOver => {
                StoredFeature { is_taken_over: true, ..Default::default() }.encode(w, 0)
            }
            Self::CommandDone(done) => {
                let results = done.results.iter().map(|code| *code as i16).collect();
                let done = Some(StoredCommandDone { id: done.id, results });
                StoredFeature { done, ..Default::default() }.encode(w, 0)
            }
            Self::Access(record) => stored_access::store(record, w),
            Self::Balancing(balancing) => stored_balancing::store(balancing, w),
            Self::Mirror(record) => stored_mirror::store(record, w),
            Self::Restore(record) => stored_restore::store(record, w),
        }?;
        Ok(writer.into_bytes())
    }

    /// Decodes a record.
    ///
    /// # Errors
    /// The bytes are damaged, or were written by a newer node.
    pub fn decode(bytes: Bytes) -> Result<Self, RecordError> {
        let mut reader = Reader::new(bytes);
        let frame = reader.unsigned_varint()?;
        if frame != FRAME_VERSION {
            return Err(RecordError::UnknownFrame(frame));
        }
        let kind = reader.unsigned_varint()?;
        if !(1..=27).contains(&kind) {
            return Err(RecordError::UnknownType(kind));
        }
        let version = reader.unsigned_varint()?;
        if version != 0 {
            return Err(RecordError::UnknownVersion { kind, version });
        }
        let record = read_body(kind, &mut reader)?;
        match reader.remaining() {
            0 => Ok(record),
            more => Err(RecordError::Trailing(more)),
        }
    }
}

fn read_body(kind: u32, r: &mut Reader) -> Result<MetadataRecord, RecordError> {
    Ok(match kind {
        1 => {
            let stored = StoredSnapshotHeader::decode(r, 0)?;
            MetadataRecord::SnapshotHeader {
                version: u64::try_from(stored.image_version).map_err(|_| {
                    RecordError::UnknownValue { what: "image version", value: stored.image_version }
                })?,
                offset: Offset(stored.offset),
                next_broker_epoch: BrokerEpoch(stored.next_broker_epoch),
                timeline: load_timeline(stored.controller, stored.controller_term, stored.events)?,
                deleted_topics: stored.deleted_topics.into_iter().map(TopicId).collect(),
            }
        }
        2 => {
            let stored = StoredClusterFormed::decode(r, 0)?;
            MetadataRecord::ClusterFormed { cluster_id: stored.cluster_id.as_str().to_owned() }
        }
        3 => load_broker(StoredBroker::decode(r, 0)?)?,
        4 => {
            let stored = StoredBrokerRemoved::decode(r, 0)?;
            MetadataRecord::BrokerRemoved {
                node_id: NodeId(stored.node_id),
                broker_epoch: BrokerEpoch(stored.broker_epoch),
            }
        }
        5 => {
            let stored = StoredTopic::decode(r, 0)?;
            MetadataRecord::Topic {
                name: TopicName::new(&stored.name),
                topic_id: TopicId(stored.topic_id),
            }
        }
        6 => load_partition(StoredPartition::decode(r, 0)?)?,
        7 => {
            let stored = StoredTopicRemoved::decode(r, 0)?;
            MetadataRecord::TopicRemoved { topic_id: TopicId(stored.topic_id) }
        }
        8 => load_config(StoredConfig::decode(r, 0)?)?,
        9 => {
            let stored = StoredProducerIds::decode(r, 0)?;
            MetadataRecord::ProducerIds {
                node_id: NodeId(stored.node_id),
                broker_epoch: BrokerEpoch(stored.broker_epoch),
                next_producer_id: ProducerId(stored.next_producer_id),
            }
        }
        10 => {
            let stored = StoredFeature::decode(r, 0)?;
            match stored.done {
                Some(done) => load_done(done),
                None if stored.is_taken_over => MetadataRecord::TakenOver,
                None => MetadataRecord::Feature {
                    name: stored.name.as_str().to_owned(),
                    level: stored.level,
                },
            }
        }
        11..=15 => MetadataRecord::Access(stored_access::load(kind, r)?),
        16 => MetadataRecord::Balancing(Arc::new(stored_balancing::load(r)?)),
        17..=25 => MetadataRecord::Mirror(stored_mirror::load(kind, r)?),
        26 => MetadataRecord::Restore(stored_restore::load_state(r)?),
        27 => MetadataRecord::Restore(stored_restore::load_partition(r)?),
        other => return Err(RecordError::UnknownType(other)),
    })
}

fn load_done(stored: StoredCommandDone) -> MetadataRecord {
    // A code of a later release becomes an unknown error. It is only an answer to a repeated
    // command.
    let code = |code: i16| ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
    let results = stored.results.into_iter().map(code).collect();
    MetadataRecord::CommandDone(Arc::new(DoneCommand { id: stored.id, results }))
}

fn load_timeline(
    controller: i32,
    term: i64,
    events: Vec<TimelineEvent>,
) -> Result<Timeline, RecordError> {
    let controller = u64::try_from(term).ok().map(|term| (NodeId(controller), term));
    let events: Option<Vec<Event>> = events.into_iter().map(Event::from_facts).collect();
    let events = events.ok_or_else(|| unknown("kind of event", -1))?;
    Ok(Timeline::of(controller, events))
}

fn store_broker(registration: &BrokerRegistration, cause: Cause) -> StoredBroker {
    let (cause, cause_node, newer_cause) = store_cause(cause);
    StoredBroker {
        node_id: registration.node_id.0,
        broker_epoch: registration.broker_epoch.0,
        incarnation: registration.incarnation.0,
        endpoints: registration.endpoints.iter().map(store_endpoint).collect(),
        rack: registration.rack.as_deref().map(text),
        fenced: registration.fenced,
        in_controlled_shutdown: registration.in_controlled_shutdown,
        directories: registration.directories.iter().map(|directory| directory.0).collect(),
        features: registration.features.iter().map(store_feature).collect(),
        cause,
        cause_node: cause_node.0,
        has_offline_directories: registration.has_offline_directories,
        newer_cause,
        cordoned: registration.cordoned.iter().map(|directory| directory.0).collect(),
    }
}

fn store_endpoint(endpoint: &Endpoint) -> StoredEndpoint {
    StoredEndpoint {
        listener: text(&endpoint.listener),
        host: text(&endpoint.host),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol.code(),
    }
}

fn store_feature(feature: &FeatureRange) -> StoredFeatureRange {
    StoredFeatureRange { name: text(&feature.name), min: feature.min, max: feature.max }
}

fn load_broker(stored: StoredBroker) -> Result<MetadataRecord, RecordError> {
    let endpoint = |stored: StoredEndpoint| {
        let code = stored.security_protocol;
        let security_protocol = SecurityProtocol::from_code(code)
            .ok_or_else(|| unknown("security protocol", i64::from(code)))?;
        let (listener, host) = (owned(&stored.listener), owned(&stored.host));
        Ok(Endpoint { listener, host, port: stored.port, security_protocol })
    };
    let feature = |stored: StoredFeatureRange| FeatureRange {
        name: owned(&stored.name),
        min: stored.min,
        max: stored.max,
    };
    let registration = BrokerRegistration {
        node_id: NodeId(stored.node_id),
        broker_epoch: BrokerEpoch(stored.broker_epoch),
        incarnation: IncarnationId(stored.incarnation),
        endpoints: stored
            .endpoints
            .into_iter()
            .map(endpoint)
            .collect::<Result<_, RecordError>>()?,
        rack: stored.rack.as_ref().map(owned),
        fenced: stored.fenced,
        in_controlled_shutdown: stored.in_controlled_shutdown,
        directories: stored.directories.into_iter().map(DirectoryId).collect(),
        has_offline_directories: stored.has_offline_directories,
        cordoned: stored.cordoned.into_iter().map(DirectoryId).collect(),
        features: stored.features.into_iter().map(feature).collect(),
    };
    let cause = load_cause(stored.cause, stored.cause_node, stored.newer_cause)?;
    Ok(MetadataRecord::Broker { registration: Arc::new(registration), cause })
}

fn store_partition(
    topic_id: TopicId,
    partition: PartitionId,
    state: &Partition,
    cause: Cause,
) -> StoredPartition {
    let (cause, cause_node, newer_cause) = store_cause(cause);
    let numbers = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect::<Vec<i32>>();
    StoredPartition {
        topic_id: topic_id.0,
        partition: partition.0,
        replicas: numbers(&state.replicas),
        directories: state.directories.iter().map(|directory| directory.0).collect(),
        isr: numbers(&state.isr),
        leader: state.leader.unwrap_or(NodeId::NONE).0,
        leader_epoch: state.leader_epoch.0,
        partition_epoch: state.partition_epoch.0,
        cause,
        cause_node: cause_node.0,
        elr: numbers(&state.elr),
        last_known_elr: numbers(&state.last_known_elr),
        recovery: state.recovery.code(),
        adding: numbers(&state.adding),
        removing: numbers(&state.removing),
        newer_cause,
    }
}

fn load_partition(stored: StoredPartition) -> Result<MetadataRecord, RecordError> {
    let nodes = |numbers: Vec<i32>| numbers.into_iter().map(NodeId).collect::<Vec<_>>();
    let state = Partition {
        replicas: nodes(stored.replicas),
        directories: stored.directories.into_iter().map(DirectoryId).collect(),
        isr: nodes(stored.isr),
        elr: nodes(stored.elr),
        last_known_elr: nodes(stored.last_known_elr),
        leader: Some(NodeId(stored.leader)).filter(|leader| *leader != NodeId::NONE),
        leader_epoch: LeaderEpoch(stored.leader_epoch),
        partition_epoch: PartitionEpoch(stored.partition_epoch),
        recovery: LeaderRecoveryState::from_code(stored.recovery)
            .ok_or_else(|| unknown("recovery state", i64::from(stored.recovery)))?,
        adding: nodes(stored.adding),
        removing: nodes(stored.removing),
    };
    Ok(MetadataRecord::Partition {
        topic_id: TopicId(stored.topic_id),
        partition: PartitionId(stored.partition),
        state: Arc::new(state),
        cause: load_cause(stored.cause, stored.cause_node, stored.newer_cause)?,
    })
}

fn store_config(resource: &ConfigResource, key: &str, value: Option<&str>) -> StoredConfig {
    let (resource_type, resource_name) = (resource.type_number(), text(&resource.name()));
    StoredConfig { resource_type, resource_name, key: text(key), value: value.map(text) }
}

fn load_config(stored: StoredConfig) -> Result<MetadataRecord, RecordError> {
    let (kind, name) = (stored.resource_type, stored.resource_name.as_str());
    let resource = ConfigResource::from_parts(kind, name)
        .ok_or_else(|| unknown("configuration resource type", i64::from(kind)))?;
    let value = stored.value.as_ref().map(owned);
    Ok(MetadataRecord::Config { resource, key: owned(&stored.key), value })
}

/// The cause's number as every release knows it, the broker, and the cause's own number if that
/// differs (else 0).
fn store_cause(cause: Cause) -> (i16, NodeId, i16) {
    let (code, node) = cause.to_parts();
    match cause.as_first_known().to_parts().0 {
        first if first == code => (code, node, 0),
        first => (first, node, code),
    }
}

fn load_cause(first: i16, node: i32, newer: i16) -> Result<Cause, RecordError> {
    let code = if newer == 0 { first } else { newer };
    Cause::from_parts(code, NodeId(node)).ok_or_else(|| unknown("cause", i64::from(code)))
}
