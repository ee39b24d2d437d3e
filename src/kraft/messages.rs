//! Kafka's metadata records and control records, by Kafka's names for them and for their fields.

use bytes::Bytes;
use uuid::Uuid;

use crate::json::{Json, object};
use ottla_protocol::Str;

/// Declares each by `message!`, and gives it its text. That leaves out tagged fields with their
/// default.
macro_rules! definitions {
    ($($name:ident {
        $($field:ident: $type:ty [$versions:expr $(, tag $tag:literal)?] $(= $default:expr)?;)*
    })*) => {
        $(ottla_protocol::message!(pub message $name (flexible 0) {
            $($field: $type [$versions $(, tag $tag)?] $(= $default)?;)*
        });

        impl Json for $name {
            #[allow(unused_variables)]
            fn json(&self, version: i16) -> String {
                let default = Self::default();
                object(&[$({
                    let tags: &[u32] = &[$($tag)?];
                    let is_shown = ($versions).contains(&version)
                        && (tags.is_empty() || self.$field != default.$field);
                    (stringify!($field), is_shown.then(|| self.$field.json(version)))
                }),*])
            }
        })*
    };
}

definitions! {
    RegisterBrokerRecord {
        broker_id: i32 [0..];
        is_migrating_zk_broker: bool [2..];
        incarnation_id: Uuid [0..];
        broker_epoch: i64 [0..];
        end_points: Vec<EndpointData> [0..];
        features: Vec<FeatureData> [0..];
        rack: Option<Str> [0..];
        fenced: bool [0..] = true;
        in_controlled_shutdown: bool [1..];
        log_dirs: Vec<Uuid> [3.., tag 0];
        cordoned_log_dirs: Option<Vec<Uuid>> [4.., tag 1];
    }

    EndpointData {
        name: Str [0..];
        host: Str [0..];
        port: u16 [0..];
        security_protocol: i16 [0..];
    }

    FeatureData {
        name: Str [0..];
        min_supported_version: i16 [0..];
        max_supported_version: i16 [0..];
    }

    UnregisterBrokerRecord {
        broker_id: i32 [0..];
        broker_epoch: i64 [0..];
    }

    TopicRecord {
        name: Str [0..];
        topic_id: Uuid [0..];
    }

    PartitionRecord {
        partition_id: i32 [0..] = -1;
        topic_id: Uuid [0..];
        replicas: Vec<i32> [0..];
        isr: Vec<i32> [0..];
        removing_replicas: Vec<i32> [0..];
        adding_replicas: Vec<i32> [0..];
        leader: i32 [0..] = -1;
        leader_recovery_state: i8 [0.., tag 0];
        leader_epoch: i32 [0..] = -1;
        partition_epoch: i32 [0..] = -1;
        directories: Vec<Uuid> [1..];
        eligible_leader_replicas: Option<Vec<i32>> [2.., tag 1];
        last_known_elr: Option<Vec<i32>> [2.., tag 2];
    }

    ConfigRecord {
        resource_type: i8 [0..];
        resource_name: Str [0..];
        name: Str [0..];
        value: Option<Str> [0..];
    }

    PartitionChangeRecord {
        partition_id: i32 [0..] = -1;
        topic_id: Uuid [0..];
        isr: Option<Vec<i32>> [0.., tag 0];
        leader: i32 [0.., tag 1] = -2;
        replicas: Option<Vec<i32>> [0.., tag 2];
        removing_replicas: Option<Vec<i32>> [0.., tag 3];
        adding_replicas: Option<Vec<i32>> [0.., tag 4];
        leader_recovery_state: i8 [0.., tag 5] = -1;
        directories: Option<Vec<Uuid>> [1.., tag 8];
        eligible_leader_replicas: Option<Vec<i32>> [2.., tag 6];
        last_known_elr: Option<Vec<i32>> [2.., tag 7];
    }

    FenceBrokerRecord {
        id: i32 [0..];
        epoch: i64 [0..];
    }

    UnfenceBrokerRecord {
        id: i32 [0..];
        epoch: i64 [0..];
    }

    RemoveTopicRecord {
        topic_id: Uuid [0..];
    }

    DelegationTokenRecord {
        owner: Str [0..];
        requester: Str [0..];
        renewers: Vec<Str> [0..];
        issue_timestamp: i64 [0..];
        max_timestamp: i64 [0..];
        expiration_timestamp: i64 [0..];
        token_id: Str [0..];
    }

    UserScramCredentialRecord {
        name: Str [0..];
        mechanism: i8 [0..];
        salt: Bytes [0..];
        stored_key: Bytes [0..];
        server_key: Bytes [0..];
        iterations: i32 [0..];
    }

    FeatureLevelRecord {
        name: Str [0..];
        feature_level: i16 [0..];
    }

    ClientQuotaRecord {
        entity: Vec<EntityData> [0..];
        key: Str [0..];
        value: f64 [0..];
        remove: bool [0..];
    }

    EntityData {
        entity_type: Str [0..];
        entity_name: Option<Str> [0..];
    }

    ProducerIdsRecord {
        broker_id: i32 [0..];
        broker_epoch: i64 [0..] = -1;
        next_producer_id: i64 [0..];
    }

    BrokerRegistrationChangeRecord {
        broker_id: i32 [0..];
        broker_epoch: i64 [0..];
        fenced: i8 [0.., tag 0];
        in_controlled_shutdown: i8 [1.., tag 1];
        log_dirs: Vec<Uuid> [2.., tag 2];
        cordoned_log_dirs: Option<Vec<Uuid>> [3.., tag 3];
    }

    AccessControlEntryRecord {
        id: Uuid [0..];
        resource_type: i8 [0..];
        resource_name: Str [0..];
        pattern_type: i8 [0..];
        principal: Str [0..];
        host: Str [0..];
        operation: i8 [0..];
        permission_type: i8 [0..];
    }

    RemoveAccessControlEntryRecord {
        id: Uuid [0..];
    }

    NoOpRecord {}

    ZkMigrationStateRecord {
        zk_migration_state: i8 [0..];
    }

    RemoveUserScramCredentialRecord {
        name: Str [0..];
        mechanism: i8 [0..];
    }

    BeginTransactionRecord {
        name: Option<Str> [0.., tag 0];
    }

    EndTransactionRecord {}

    AbortTransactionRecord {
        reason: Option<Str> [0.., tag 0];
    }

    RemoveDelegationTokenRecord {
        token_id: Str [0..];
    }

    RegisterControllerRecord {
        controller_id: i32 [0..];
        incarnation_id: Uuid [0..];
        zk_migration_ready: bool [0..];
        end_points: Vec<EndpointData> [0..];
        features: Vec<FeatureData> [0..];
    }

    ClearElrRecord {
        topic_name: Str [0..];
    }

    UnregisterControllerRecord {
        controller_id: i32 [0..];
    }

    LeaderChangeMessage {
        version: i16 [0..];
        leader_id: i32 [0..];
        voters: Vec<VoterKey> [0..];
        granting_voters: Vec<VoterKey> [0..];
    }

    VoterKey {
        voter_id: i32 [0..];
        voter_directory_id: Uuid [1..];
    }

    SnapshotHeaderRecord {
        version: i16 [0..];
        last_contained_log_timestamp: i64 [0..];
    }

    SnapshotFooterRecord {
        version: i16 [0..];
    }

    KRaftVersionRecord {
        version: i16 [0..];
        k_raft_version: i16 [0..];
    }

    VotersRecord {
        version: i16 [0..];
        voters: Vec<VoterData> [0..];
    }

    VoterData {
        voter_id: i32 [0..];
        voter_directory_id: Uuid [0..];
        endpoints: Vec<VoterEndpointData> [0..];
        k_raft_version_feature: KRaftVersionFeature [0..];
    }

    VoterEndpointData {
        name: Str [0..];
        host: Str [0..];
        port: u16 [0..];
    }

    KRaftVersionFeature {
        min_supported_version: i16 [0..];
        max_supported_version: i16 [0..];
    }
}
