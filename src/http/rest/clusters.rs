//! The cluster, so that programs find its id (version 3).

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;

use crate::node::Node;
use crate::rest::base::BaseUrl;
use crate::rest::error::RestError;
use crate::rest::extract::InPath;

#[derive(Debug, Serialize)]
pub(super) struct Clusters {
    kind: &'static str,
    metadata: Links,
    data: Vec<ClusterView>,
}

#[derive(Debug, Serialize)]
struct Links {
    #[serde(rename = "self")]
    own: String,
    next: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct ClusterView {
    kind: &'static str,
    metadata: Resource,
    cluster_id: String,
}

#[derive(Debug, Serialize)]
struct Resource {
    #[serde(rename = "self")]
    own: String,
    resource_name: String,
}

impl Node {
    fn cluster_view(&self, base: &BaseUrl) -> Result<ClusterView, RestError> {
        let id = self.image().cluster_id.as_deref().map(str::to_owned);
        let cluster_id =
            id.ok_or_else(|| RestError::new(50_302, "the cluster has not formed yet"))?;
        Ok(ClusterView {
            kind: "KafkaCluster",
            metadata: Resource {
                own: base.with(&["v3", "clusters", &cluster_id]),
                resource_name: format!("crn:///kafka={cluster_id}"),
            },
            cluster_id,
        })
    }

    /// Fails if this is not the id of the cluster.
    pub(super) fn check_cluster(&self, id: &str) -> Result<(), RestError> {
        match self.image().cluster_id.as_deref() {
            Some(own) if own == id => Ok(()),
            _ => {
                let message = format!("this is not the cluster '{id}'; /v3/clusters tells its id");
                Err(RestError::new(404, message))
            }
        }
    }
}

/// Lists the only cluster.
#[utoipa::path(get, path = "/v3/clusters", tag = "REST Proxy v3", responses((status = 200), (status = "default", description = "An error_code and a message")))]
pub(super) async fn list(
    State(node): State<Arc<Node>>,
    base: BaseUrl,
) -> Result<Json<Clusters>, RestError> {
    Ok(Json(Clusters {
        kind: "KafkaClusterList",
        metadata: Links { own: base.with(&["v3", "clusters"]), next: None },
        data: vec![node.cluster_view(&base)?],
    }))
}

/// Shows the cluster.
#[utoipa::path(
    get,
    path = "/v3/clusters/{cluster_id}",
    tag = "REST Proxy v3",
    params(("cluster_id" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    InPath(id): InPath<String>,
    base: BaseUrl,
) -> Result<Json<ClusterView>, RestError> {
    node.check_cluster(&id)?;
    Ok(Json(node.cluster_view(&base)?))
}
