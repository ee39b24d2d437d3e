//! Shows the data directories of all brokers.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use futures::future::join_all;
use serde::Serialize;
use utoipa::ToSchema;

use crate::error::{ApiError, Refused};
use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights};
use ottla_protocol::messages::describe_log_dirs::DescribeLogDirsResult;
use ottla_types::ErrorCode;

/// The log directories of all brokers.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct LogDirs {
    nodes: Vec<NodeDirs>,
}

/// The log directories of one broker.
#[derive(Debug, Serialize, ToSchema)]
struct NodeDirs {
    node_id: i32,
    /// The reason why the directories are unknown, if they are.
    error: Option<String>,
    directories: Vec<Directory>,
}

/// A log directory.
#[derive(Debug, Serialize, ToSchema)]
struct Directory {
    path: String,
    /// The name of the directory's Kafka error code, if it has an error.
    error: Option<&'static str>,
    /// True if the directory is cordoned: it gets no new replicas.
    is_cordoned: bool,
    /// The size of its file system, if that is known.
    total_bytes: Option<u64>,
    /// The usable space on its file system, if it is known.
    usable_bytes: Option<u64>,
    /// The total size of the logs in it.
    size_bytes: u64,
    /// The number of logs in it.
    replicas: usize,
}

/// Shows the log directories of all brokers.
#[utoipa::path(
    get,
    path = "/api/v1/log-dirs",
    tag = "cluster",
    responses((status = 200, body = LogDirs), (status = "default", body = Refused))
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
) -> Result<Json<LogDirs>, ApiError> {
    let cluster = node.client(&rights)?;
    let brokers = cluster.live_brokers().await?;
    let requests = brokers.into_keys().map(|broker| {
        let cluster = &cluster;
        async move {
            let response = cluster.log_dirs(broker).await;
            NodeDirs {
                node_id: broker.0,
                error: response.as_ref().err().map(ToString::to_string),
                directories: response.unwrap_or_default().iter().map(directory).collect(),
            }
        }
    });
    let mut nodes: Vec<NodeDirs> = join_all(requests).await;
    let image = node.image();
    let fenced = image.brokers.values().filter(|broker| broker.fenced);
    nodes.extend(fenced.map(|broker| NodeDirs {
        node_id: broker.node_id.0,
        error: Some("out of service".to_owned()),
        directories: Vec::new(),
    }));
    nodes.sort_by_key(|node| node.node_id);
    nodes.dedup_by_key(|node| node.node_id);
    Ok(Json(LogDirs { nodes }))
}

fn directory(result: &DescribeLogDirsResult) -> Directory {
    let logs = || result.topics.iter().flat_map(|topic| &topic.partitions);
    let known = |bytes: i64| u64::try_from(bytes).ok();
    let error = match ErrorCode::from_code(result.error_code) {
        Some(ErrorCode::None) => None,
        Some(code) => Some(code.name()),
        None => Some(ErrorCode::UnknownServerError.name()),
    };
    Directory {
        path: result.log_dir.to_string(),
        error,
        is_cordoned: result.is_cordoned,
        total_bytes: known(result.total_bytes),
        usable_bytes: known(result.usable_bytes),
        size_bytes: logs().filter_map(|log| known(log.partition_size)).sum(),
        replicas: logs().count(),
    }
}
