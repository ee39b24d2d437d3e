//! The facts that change an image. They are facts and never commands, so that nodes of different
//! versions make the same image from the same records.

use std::sync::Arc;

use crate::features::{
    ACCESS_IS_STORED, BALANCE_IS_STORED, CORDONS_ARE_STORED, MIRRORS_NEED, OLDEST_METADATA_LEVEL,
};
use crate::timeline::Timeline;
use crate::{
    AccessRecord, Balancing, BrokerRegistration, Cause, ConfigResource, DoneCommand, MirrorRecord,
    Partition, RestoreRecord,
};
use ottla_types::{BrokerEpoch, NodeId, Offset, PartitionId, ProducerId, TopicId, TopicName};

/// One fact. A record about a broker or partition holds its whole new state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MetadataRecord {
    /// Begins a snapshot, with the version and position of its image.
    SnapshotHeader {
        /// [`crate::Image::version`].
        version: u64,
        /// [`crate::Image::offset`].
        offset: Offset,
        /// The epoch of the next registration.
        next_broker_epoch: BrokerEpoch,
        /// The events of the cluster until then.
        timeline: Timeline,
        /// The topics that were deleted last, the oldest first.
        deleted_topics: Vec<TopicId>,
    },
    /// The cluster was formed with this id, or made from a copy of another cluster.
    ClusterFormed {
        /// Kafka's `cluster.id`.
        cluster_id: String,
    },
    /// The cluster began with Kafka's metadata. Only snapshots have this record.
    TakenOver,
    /// A broker registered, or its registration changed.
    Broker {
        /// The new registration.
        registration: Arc<BrokerRegistration>,
        cause: Cause,
    },
    /// A broker is not part of the cluster any more.
    BrokerRemoved {
        node_id: NodeId,
        /// The registration that ended.
        broker_epoch: BrokerEpoch,
    },
    /// A topic was created; its partitions follow.
    Topic {
        /// The topic's name.
        name: TopicName,
        topic_id: TopicId,
    },
    /// A partition was created or changed. One that is created without ISR and ELR was taken over from
    /// Kafka, and awaits its first leader.
    Partition {
        topic_id: TopicId,
        partition: PartitionId,
        /// The new registration.
        state: Arc<Partition>,
        cause: Cause,
    },
    /// A topic was deleted, with its partitions and configuration.
    TopicRemoved {
        /// The topic's id.
        topic_id: TopicId,
    },
    /// One configuration value was set, or removed.
    Config {
        resource: ConfigResource,
        key: String,
        /// The new value; none if the default applies again.
        value: Option<String>,
    },
    /// A broker was given a block of producer ids that ends at `next_producer_id`.
    ProducerIds {
        node_id: NodeId,
        /// The epoch of the broker's registration.
        broker_epoch: BrokerEpoch,
        /// The first producer id that was not given out yet.
        next_producer_id: ProducerId,
    },
    /// A feature was set to a level; 0 means that it is off.
    Feature {
        name: String,
        /// The new level.
        level: i16,
    },
    /// A client's command was carried out.
    CommandDone(Arc<DoneCommand>),
    /// Who may connect and do what has changed.
    Access(AccessRecord),
    /// How far the cluster is with balancing and healing itself: its whole new state.
    Balancing(Arc<Balancing>),
    /// A mirror or a mirrored topic has changed. Written only while `ottla.mirror.version` is on.
    Mirror(MirrorRecord),
    /// A step of a restore. Written only at level 2 of `ottla.remote.version`.
    Restore(RestoreRecord),
}

impl MetadataRecord {
    /// The first metadata level at which nodes know the record. It may not be written at a lower
    /// level.
    pub fn since_level(&self) -> i16 {
        match self {
            Self::Broker { registration, .. } if !registration.cordoned.is_empty() => {
                CORDONS_ARE_STORED
            }
            Self::Broker { cause, .. } | Self::Partition { cause, .. } => cause.since_level(),
            Self::SnapshotHeader { .. }
            | Self::ClusterFormed { .. }
            | Self::TakenOver
            | Self::BrokerRemoved { .. }
            | Self::Topic { .. }
            | Self::TopicRemoved { .. }
            | Self::Config { .. }
            | Self::ProducerIds { .. }
            | Self::Feature { .. }
            | Self::Restore(_)
            | Self::CommandDone(_) => OLDEST_METADATA_LEVEL,
            Self::Access(_) => ACCESS_IS_STORED,
            Self::Balancing(_) => BALANCE_IS_STORED,
            Self::Mirror(_) => MIRRORS_NEED,
        }
    }

    /// True if the record counts towards the limit of partition changes in one entry.
    pub fn is_partition_change(&self) -> bool {
        matches!(self, Self::Partition { .. })
    }
}
