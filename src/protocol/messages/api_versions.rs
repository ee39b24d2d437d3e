//! ApiVersions (key 18), versions 0-5 (KIP-35, KIP-511, KIP-584, KIP-1242).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for the APIs and versions that a broker supports.
    pub request ApiVersionsRequest: ApiKey::ApiVersions, (0..=5, flexible 3) => ApiVersionsResponse {
        /// The client's software, e.g. its library.
        client_software_name: Str [3..; ignorable];
        client_software_version: Str [3..; ignorable];
        /// The cluster that the client expects to reach.
        cluster_id: Option<Str> [5..; ignorable];
        /// The node that it expects to reach.
        node_id: i32 [5..; ignorable] = -1;
        /// Ottla's own: true if a node uses this connection for the cluster's own work.
        is_cluster_work: bool [3.., tag 10_000; ignorable];
        /// Ottla's own: the user for whom a node uses this connection; empty if there is none.
        forwarded_principal: Str [3.., tag 10_001];
        /// Ottla's own: that user's IP address.
        forwarded_address: Str [3.., tag 10_002];
    }

    /// The APIs, versions and features that a broker supports.
    pub message ApiVersionsResponse (flexible 3) {
        error_code: i16 [0..];
        api_keys: Vec<ApiVersion> [0..];
        throttle_time_ms: i32 [1..; ignorable];
        /// The features that the broker supports.
        supported_features: Vec<SupportedFeatureKey> [3.., tag 0; ignorable];
        /// Increases with every change to the finalised features; -1: not known.
        finalized_features_epoch: i64 [3.., tag 1; ignorable] = -1;
        /// The features in force in the cluster.
        finalized_features: Vec<FinalizedFeatureKey> [3.., tag 2; ignorable];
        /// True if a migration from ZooKeeper is possible: always false here.
        zk_migration_ready: bool [3.., tag 3; ignorable];
        /// Ottla's own: the age of what the broker knows of the cluster, if it has heard no active
        /// controller for longer than a session.
        metadata_age_ms: i64 [3.., tag 10_000; ignorable] = -1;
        /// Ottla's own, and only for Ottla's client: true since a standby can ask for the users.
        serves_standbys: bool [3.., tag 10_001; ignorable];
    }

    /// One API and its versions.
    pub struct ApiVersion {
        api_key: i16 [0..];
        min_version: i16 [0..];
        max_version: i16 [0..];
    }

    /// A feature and the levels that the broker supports.
    pub struct SupportedFeatureKey {
        name: Str [3..];
        min_version: i16 [3..];
        max_version: i16 [3..];
    }

    /// A feature and the level in force.
    pub struct FinalizedFeatureKey {
        name: Str [3..];
        max_version_level: i16 [3..];
        min_version_level: i16 [3..];
    }
}
