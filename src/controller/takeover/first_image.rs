//! Turns Kafka's last state into the cluster's first: no broker runs, and no partition has a leader.

use std::sync::Arc;

use uuid::Uuid;

use ottla_metadata::features::{self, STREAMS_VERSION, TRANSACTION_VERSION};
use ottla_metadata::timeline::Timeline;
use ottla_metadata::{
    ApplyError, BrokerRegistration, Cause, Image, LeaderRecoveryState, MetadataRecord, Partition,
};
use ottla_types::{DirectoryId, NodeId, Offset};

/// Kafka's directory of a replica that has not been given one.
const UNASSIGNED: DirectoryId = DirectoryId(Uuid::from_u128(1));

/// Returns the metadata with which the cluster begins, at `offset` of its log.
pub fn first_image(kafka: &Image, cluster_id: &str, offset: Offset) -> Result<Image, ApplyError> {
    let next_broker_epoch = kafka.next_broker_epoch();
    let timeline = Timeline::default();
    let mut records = vec![
        MetadataRecord::SnapshotHeader {
            version: 1,
            offset,
            next_broker_epoch,
            timeline,
            deleted_topics: Vec::new(),
        },
        MetadataRecord::ClusterFormed { cluster_id: cluster_id.to_owned() },
        MetadataRecord::TakenOver,
    ];
    // Share groups are on without a level. The first tick stores it if Kafka has used them.
    records.extend(features::of_kafka().into_iter().map(|feature| {
        // Producers that run have chosen their protocol by this level. The others only add something.
        let level = match feature.name.as_str() {
            TRANSACTION_VERSION => kafka.feature_level(TRANSACTION_VERSION).min(feature.max),
            _ => feature.max,
        };
        MetadataRecord::Feature { name: feature.name, level }
    }));
    // Nothing in the metadata says whether Kafka has had streams groups. If it had them off, they are on
    // without a level.
    if let Some(&level) = kafka.features.get(STREAMS_VERSION).filter(|level| **level > 0) {
        records.push(MetadataRecord::Feature { name: STREAMS_VERSION.to_owned(), level });
    }
    records.extend(kafka.to_records().into_iter().filter_map(carried_over));
    Image::from_records(&records)
}

fn carried_over(record: MetadataRecord) -> Option<MetadataRecord> {
    match record {
        MetadataRecord::Broker { registration, cause } => {
            let registration = BrokerRegistration {
                fenced: true,
                in_controlled_shutdown: false,
                features: features::supported(),
                ..Arc::unwrap_or_clone(registration)
            };
            Some(MetadataRecord::Broker { registration: Arc::new(registration), cause })
        }
        MetadataRecord::Partition { topic_id, partition, state, .. } => {
            // What was lost in Kafka already gets an unclean recovery, and is reported as one.
            let is_whole = !(state.isr.is_empty() && state.elr.is_empty());
            let cause = if is_whole { Cause::Created } else { Cause::Snapshot };
            let state = Arc::new(without_leader(&state));
            Some(MetadataRecord::Partition { topic_id, partition, state, cause })
        }
        MetadataRecord::Topic { .. }
        | MetadataRecord::Config { .. }
        | MetadataRecord::ProducerIds { .. }
        | MetadataRecord::Access(_) => Some(record),
        MetadataRecord::SnapshotHeader { .. }
        | MetadataRecord::ClusterFormed { .. }
        | MetadataRecord::TakenOver
        | MetadataRecord::Feature { .. }
        | MetadataRecord::BrokerRemoved { .. }
        | MetadataRecord::TopicRemoved { .. }
        | MetadataRecord::CommandDone(_)
        | MetadataRecord::Balancing(_)
        | MetadataRecord::Mirror(_)
        | MetadataRecord::Restore(_) => None,
    }
}

/// Nobody knows which machines have lost unsynced records, so the logs of all that were in sync or
/// eligible have to be compared.
fn without_leader(kafka: &Partition) -> Partition {
    let among = |nodes: &[NodeId]| -> Vec<NodeId> {
        kafka.replicas.iter().copied().filter(|node| nodes.contains(node)).collect()
    };
    let in_sync = among(&[kafka.isr.as_slice(), kafka.elr.as_slice()].concat());
    let members = [in_sync, among(&kafka.last_known_elr)].into_iter().find(|it| !it.is_empty());
    let directory = |node: &NodeId| {
        kafka.directory_of(*node).filter(|it| *it != UNASSIGNED).unwrap_or(DirectoryId::ZERO)
    };
    Partition {
        directories: kafka.replicas.iter().map(directory).collect(),
        isr: Vec::new(),
        elr: Vec::new(),
        last_known_elr: members.unwrap_or_else(|| kafka.replicas.clone()),
        leader: None,
        leader_epoch: kafka.leader_epoch.next(),
        partition_epoch: kafka.partition_epoch.next(),
        recovery: LeaderRecoveryState::Recovered,
        ..kafka.clone()
    }
}
