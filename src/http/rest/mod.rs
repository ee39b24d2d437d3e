//! The API of Confluent's REST Proxy, for programs without a Kafka client: version 2, and of version
//! 3 the call that produces records.
//!
//! - `error`: its errors; `media`: its content types; `extract`: the JSON in requests; `base`: the URLs
//!   in responses
//! - `topics`: topics, partitions and brokers (v2); `clusters`: the cluster's id (v3)
//! - `produce`: records for a topic (v2); `stream`: a stream of records (v3), with `objects`, which
//!   finds the end of each, and `record`, which reads one; `writers`: the producers behind both
//! - `embedded`: keys and values as JSON; `schemas`: those that have a schema
//! - `consumers`: consumer instances, which live on the node that made them

pub(crate) mod base;
mod clusters;
pub(crate) mod consumers;
pub(crate) mod embedded;
pub(crate) mod error;
pub(crate) mod extract;
pub(crate) mod media;
mod objects;
mod produce;
mod record;
pub(crate) mod schemas;
mod stream;
#[cfg(test)]
mod tests;
mod topics;
pub(crate) mod writers;

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::node::Node;
pub(super) use error::RestError;
use extract::MAX_BODY_BYTES;

/// All paths of the API.
pub(super) fn router() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::new()
        .routes(routes!(topics::list))
        .routes(routes!(topics::show, produce::to_topic))
        .routes(routes!(topics::partitions))
        .routes(routes!(topics::partition, produce::to_partition))
        .routes(routes!(topics::offsets))
        .routes(routes!(topics::brokers))
        .routes(routes!(clusters::list))
        .routes(routes!(clusters::show))
        .routes(routes!(stream::produce))
        .merge(consumers::router())
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}

/// True if `path` belongs to this API.
pub(super) fn has(path: &str) -> bool {
    ["topics", "consumers", "brokers", "v3"].contains(&path.split('/').nth(1).unwrap_or_default())
}
