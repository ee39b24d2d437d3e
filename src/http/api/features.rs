//! The cluster's feature levels and each node's release, for following an upgrade.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::node::Node;
use crate::rights::ClusterViewer;
use ottla_controller::{Build, QuorumInfo};
use ottla_metadata::features::{KRAFT_VERSION, level_name, range};
use ottla_metadata::{FeatureRange, Image};

/// The longest wait for the quorum's leader, which knows the releases of all nodes.
const LEADER_PATIENCE: Duration = Duration::from_secs(2);

/// The cluster's features, and the releases of its nodes.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Features {
    features: Vec<Feature>,
    /// All nodes, sorted by id.
    nodes: Vec<Release>,
}

/// A feature.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
struct Feature {
    name: String,
    /// The cluster's finalized feature level, as Kafka names it.
    level: String,
    /// The highest level that all nodes support; null if some node's levels are not known.
    possible: Option<String>,
    /// True if the level can be upgraded.
    can_be_raised: bool,
}

/// The release that a node runs.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
struct Release {
    node_id: i32,
    /// Ottla's release; null if the node has not been in contact yet.
    release: Option<String>,
}

/// Shows the feature levels and the release of each node.
#[utoipa::path(
    get,
    path = "/api/v1/features",
    tag = "cluster",
    responses((status = 200, body = Features))
)]
pub(super) async fn show(State(node): State<Arc<Node>>, _: ClusterViewer) -> Json<Features> {
    let deadline = node.clock.monotonic().plus(LEADER_PATIENCE);
    let quorum = node.controller.describe_quorum(deadline).await;
    Json(view(&node.image(), &quorum.unwrap_or_else(|_| node.controller.quorum())))
}

fn view(image: &Image, quorum: &QuorumInfo) -> Features {
    let mut members: Vec<_> = quorum.voters.iter().chain(&quorum.observers).collect();
    members.sort_by_key(|member| member.node_id);
    let builds: Option<Vec<&Build>> = members.iter().map(|member| member.build.as_ref()).collect();
    let of_members = builds.map(|all| all.into_iter().map(|build| &build.features[..]).collect());
    let of_brokers = image.brokers.values().map(|broker| &broker.features[..]);
    let known: Option<Vec<&[FeatureRange]>> =
        of_members.map(|all: Vec<_>| all.into_iter().chain(of_brokers).collect());
    let feature = |(name, level): (String, i16)| {
        let known = known.iter().flatten();
        let possible = known.map(|ranges| range(ranges, &name).1).min();
        Feature {
            level: level_name(&name, level),
            possible: possible.map(|possible| level_name(&name, possible)),
            can_be_raised: possible.is_some_and(|possible| possible > level),
            name,
        }
    };
    let release = |build: &Build| build.release.clone();
    let nodes = members.iter().map(|member| Release {
        node_id: member.node_id.0,
        release: member.build.as_ref().map(release),
    });
    // No release has another level of it, and nodes do not list it.
    let levels = image.feature_levels().filter(|(name, _)| name != KRAFT_VERSION);
    Features { features: levels.map(feature).collect(), nodes: nodes.collect() }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_controller::QuorumMember;
    use ottla_metadata::MetadataRecord;
    use ottla_metadata::features::METADATA_VERSION;
    use ottla_types::{DirectoryId, NodeId, Offset, TimestampMs};

    fn member(id: i32, build: Option<Build>) -> QuorumMember {
        QuorumMember {
            node_id: NodeId(id),
            directory_id: DirectoryId::ZERO,
            host: String::new(),
            port: 0,
            log_end: Offset(0),
            last_fetch: TimestampMs::NONE,
            last_caught_up: TimestampMs::NONE,
            build,
        }
    }

    #[test]
    fn feature_level_can_be_raised_once_every_node_supports_the_next() {
        let mut image = Image::default();
        let level = MetadataRecord::Feature { name: METADATA_VERSION.to_owned(), level: 30 };
        image.apply(&level).unwrap();
        let (new, old) = (Some(Build::this()), Some(Build::first_release()));
        for (other, possible, can_be_raised) in [
            (new.clone(), Some("4.4-IV2"), true),
            (old, Some("4.3-IV0"), false),
            (None, None, false),
        ] {
            let quorum = QuorumInfo {
                leader: None,
                epoch: 1,
                high_watermark: Offset(0),
                voters: vec![member(2, new.clone())],
                observers: vec![member(1, other.clone())],
            };
            let shown = view(&image, &quorum);
            let is_metadata = |feature: &&Feature| feature.name == METADATA_VERSION;
            let feature = shown.features.iter().find(is_metadata).unwrap();
            assert_eq!(
                (feature.possible.as_deref(), feature.can_be_raised),
                (possible, can_be_raised)
            );
            assert_eq!(feature.level, "4.3-IV0");
            assert_eq!(shown.nodes[0].release, other.map(|build| build.release));
        }
    }
}
