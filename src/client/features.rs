//! Requests about the cluster's features.

use std::collections::BTreeMap;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ottla_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use ottla_types::NodeId;

/// A feature as reported by a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FeatureDescription {
    /// The lowest level that the node supports.
    pub min: i16,
    /// The highest level that the node supports.
    pub max: i16,
    /// The cluster's level; 0 if the feature is off.
    pub level: i16,
}

/// The features as reported by one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Features {
    pub all: BTreeMap<String, FeatureDescription>,
    /// The epoch of the levels: the higher, the newer.
    pub epoch: i64,
}

/// The direction in which feature levels may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Up,
    /// Down, unless that loses data.
    SafelyDown,
    /// Down, even if that loses data.
    Down,
}

impl Direction {
    fn code(self) -> i8 {
        match self {
            Direction::Up => 1,
            Direction::SafelyDown => 2,
            Direction::Down => 3,
        }
    }
}

impl Cluster {
    /// The features as reported by `node`, or else by any node.
    pub async fn features(&self, node: Option<NodeId>) -> Result<Features, ClientFailure> {
        let request = ApiVersionsRequest {
            client_software_name: "ottla".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..Default::default()
        };
        let response = self.retry("the features", || async {
            let connection = match node {
                Some(node) => self.node(node).await?,
                None => self.any().await?,
            };
            let response = connection.call(&request).await?;
            ClientFailure::check(response.error_code, None)?;
            Ok(response)
        });
        Ok(gather(&response.await?))
    }

    /// Changes the levels of features: all of them or none.
    pub async fn update_features(
        &self,
        levels: &BTreeMap<String, i16>,
        direction: Direction,
        validate_only: bool,
    ) -> Result<(), ClientFailure> {
        let updates = levels.iter().map(|(name, level)| FeatureUpdateKey {
            feature: name.as_str().into(),
            max_version_level: *level,
            allow_downgrade: direction != Direction::Up,
            upgrade_type: direction.code(),
        });
        let request = UpdateFeaturesRequest {
            timeout_ms: self.request_timeout_ms(),
            feature_updates: updates.collect(),
            validate_only,
        };
        self.call_any(&request, "the features' new levels", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            response.results.iter().try_for_each(|feature| {
                ClientFailure::check(feature.error_code, feature.error_message.as_deref())
            })
        })
        .await
    }
}

fn gather(response: &ApiVersionsResponse) -> Features {
    let mut all: BTreeMap<String, FeatureDescription> = BTreeMap::new();
    for feature in &response.supported_features {
        let known = all.entry(feature.name.to_string()).or_default();
        (known.min, known.max) = (feature.min_version, feature.max_version);
    }
    for feature in &response.finalized_features {
        all.entry(feature.name.to_string()).or_default().level = feature.max_version_level;
    }
    Features { all, epoch: response.finalized_features_epoch }
}
