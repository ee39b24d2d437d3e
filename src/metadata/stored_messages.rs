//! The messages of which stored records consist, and why bytes cannot be read as a record.

use bytes::Bytes;
use uuid::Uuid;

use ottla_protocol::own::describe_timeline::TimelineEvent;
use ottla_protocol::{DecodeError, Str};

ottla_protocol::message! {
    /// Type 1: opens a snapshot.
    pub message StoredSnapshotHeader (flexible 0) {
        image_version: i64 [0..];
        offset: i64 [0..];
        next_broker_epoch: i64 [0..];
        /// The last controller that decided something, and its term.
        controller: i32 [0.., tag 0] = -1;
        controller_term: i64 [0.., tag 1] = -1;
        /// The events of the cluster.
        events: Vec<TimelineEvent> [0.., tag 2];
        /// The ids of the topics that were deleted last, the oldest first.
        deleted_topics: Vec<Uuid> [0.., tag 3];
    }

    /// Type 2: the cluster has an id.
    pub message StoredClusterFormed (flexible 0) {
        cluster_id: Str [0..];
    }

    /// A listener of a broker.
    pub struct StoredEndpoint {
        listener: Str [0..];
        host: Str [0..];
        port: u16 [0..];
        security_protocol: i16 [0..];
    }

    /// A feature that a broker knows.
    pub struct StoredFeatureRange {
        name: Str [0..];
        min: i16 [0..];
        max: i16 [0..];
    }

    /// Type 3: a broker's registration.
    pub message StoredBroker (flexible 0) {
        node_id: i32 [0..];
        broker_epoch: i64 [0..];
        incarnation: Uuid [0..];
        endpoints: Vec<StoredEndpoint> [0..];
        rack: Option<Str> [0..];
        fenced: bool [0..];
        in_controlled_shutdown: bool [0..];
        directories: Vec<Uuid> [0..];
        features: Vec<StoredFeatureRange> [0..];
        cause: i16 [0..];
        cause_node: i32 [0..];
        has_offline_directories: bool [0.., tag 0];
        /// The cause, if release 0.1.0 does not know it; `cause` is then the nearest one that it
        /// knows.
        newer_cause: i16 [0.., tag 1];
        /// The cordoned data directories.
        cordoned: Vec<Uuid> [0.., tag 2];
    }

    /// Type 4: a broker is gone.
    pub message StoredBrokerRemoved (flexible 0) {
        node_id: i32 [0..];
        broker_epoch: i64 [0..];
    }

    /// Type 5: a topic is there.
    pub message StoredTopic (flexible 0) {
        name: Str [0..];
        topic_id: Uuid [0..];
    }

    /// Type 6: a partition's registration. The tagged fields are rare.
    pub message StoredPartition (flexible 0) {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        replicas: Vec<i32> [0..];
        directories: Vec<Uuid> [0..];
        isr: Vec<i32> [0..];
        leader: i32 [0..];
        leader_epoch: i32 [0..];
        partition_epoch: i32 [0..];
        cause: i16 [0..];
        cause_node: i32 [0..];
        elr: Vec<i32> [0.., tag 0];
        last_known_elr: Vec<i32> [0.., tag 1];
        recovery: i8 [0.., tag 2];
        adding: Vec<i32> [0.., tag 3];
        removing: Vec<i32> [0.., tag 4];
        /// As in `StoredBroker`.
        newer_cause: i16 [0.., tag 5];
    }

    /// Type 7: a topic is gone.
    pub message StoredTopicRemoved (flexible 0) {
        topic_id: Uuid [0..];
    }

    /// Type 8: a configuration value. Resource types are Kafka's: 2 topic, 4 broker (an empty name
    /// is every broker), 16 client metrics, 32 group.
    pub message StoredConfig (flexible 0) {
        resource_type: i8 [0..];
        resource_name: Str [0..];
        key: Str [0..];
        value: Option<Str> [0..];
    }

    /// Type 9: a block of producer ids was given out.
    pub message StoredProducerIds (flexible 0) {
        node_id: i32 [0..];
        broker_epoch: i64 [0..];
        next_producer_id: i64 [0..];
    }

    /// A client's command that was carried out. Results are Kafka's error codes.
    pub struct StoredCommandDone {
        id: Uuid [0..];
        results: Vec<i16> [0..];
    }

    /// Type 10: a feature's level. It also stores that a command was carried out, and that the
    /// cluster was taken over: then name and level are empty, which changes nothing for earlier releases.
    pub message StoredFeature (flexible 0) {
        name: Str [0..];
        level: i16 [0..];
        done: Option<StoredCommandDone> [0.., tag 0];
        is_taken_over: bool [0.., tag 1];
    }

    /// Type 11: an access rule was added or removed. The numbers are Kafka's.
    pub message StoredAcl (flexible 0) {
        resource_type: i8 [0..];
        pattern_type: i8 [0..];
        resource_name: Str [0..];
        principal: Str [0..];
        host: Str [0..];
        operation: i8 [0..];
        permission: i8 [0..];
        is_there: bool [0..];
    }

    /// The stored form of a password.
    pub struct StoredCredential {
        salt: Bytes [0..];
        stored_key: Bytes [0..];
        server_key: Bytes [0..];
        iterations: i32 [0..];
    }

    /// Type 12: a user's credential for SCRAM was set, or deleted if there is none. The number of the
    /// mechanism is Kafka's.
    pub message StoredScram (flexible 0) {
        user: Str [0..];
        mechanism: i8 [0..];
        credential: Option<StoredCredential> [0.., tag 0];
    }

    /// A component of what a quota is for; without a name it is the default.
    pub struct StoredQuotaPart {
        entity_type: Str [0..];
        name: Option<Str> [0..];
    }

    /// Type 13: a quota was set, or removed.
    pub message StoredQuota (flexible 0) {
        entity: Vec<StoredQuotaPart> [0..];
        key: Str [0..];
        limit: f64 [0..];
        is_there: bool [0..];
    }

    /// What is known of a delegation token besides its id. Times are in milliseconds since 1970.
    pub struct StoredTokenState {
        owner: Str [0..];
        requester: Str [0..];
        renewers: Vec<Str> [0..];
        issued_at: i64 [0..];
        expires_at: i64 [0..];
        ends_at: i64 [0..];
    }

    /// Type 14: a delegation token was made or changed, or is gone if it has no state.
    pub message StoredToken (flexible 0) {
        id: Str [0..];
        state: Option<StoredTokenState> [0.., tag 0];
    }

    /// Type 15: a sentence about access, for the timeline.
    pub message StoredNotice (flexible 0) {
        text: Str [0..];
    }

    /// A partition to which the cluster itself gives other replicas. The cause is that of records.
    pub struct StoredMove {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        cause: i16 [0..];
        cause_node: i32 [0..];
    }

    /// A broker's registration.
    pub struct StoredRegistered {
        node_id: i32 [0..];
        broker_epoch: i64 [0..];
    }

    /// Type 16: how far the cluster is with balancing and healing itself.
    pub message StoredBalancing (flexible 0) {
        by_default: bool [0..];
        is_spreading: bool [0..];
        moves: Vec<StoredMove> [0..];
        stopped_among: Vec<i32> [0..];
        left_alone: Vec<StoredRegistered> [0..];
        too_many_away: Vec<i32> [0..];
    }
}

/// The reason why bytes cannot be read as a metadata record.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The frame version is newer than this node.
    #[error(
        "metadata record with frame version {0}, of which only 1 is known: this node is too old"
    )]
    UnknownFrame(u32),
    /// The record type is newer than this node.
    #[error("metadata record of unknown type {0}: this node is too old for the cluster's metadata")]
    UnknownType(u32),
    /// The record version is newer than this node.
    #[error(
        "metadata record of type {kind} in unknown version {version}: this node is too old for the cluster's metadata"
    )]
    UnknownVersion {
        /// The record's type.
        kind: u32,
        version: u32,
    },
    #[error("metadata record is corrupt: {0}")]
    Damaged(#[from] DecodeError),
    /// A number has no meaning that this node knows.
    #[error("metadata record has {what} {value}, which is not known")]
    UnknownValue {
        /// The meaning of the field.
        what: &'static str,
        value: i64,
    },
    /// There are bytes behind the record.
    #[error("metadata record has {0} bytes too many")]
    Trailing(usize),
}

pub(super) fn unknown(what: &'static str, value: i64) -> RecordError {
    RecordError::UnknownValue { what, value }
}

pub(super) fn text(text: &str) -> Str {
    Str::from(text.to_owned())
}

pub(super) fn owned(text: &Str) -> String {
    text.as_str().to_owned()
}
