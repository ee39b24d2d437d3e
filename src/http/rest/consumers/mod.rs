//! Consumer instances: consumers of this node that clients use over HTTP, request by request
//! (version 2).
//!
//! - `routes`: the requests; `request`: their JSON
//! - `settings`: the settings of an instance
//! - `instances`: the instances of this node, which end if nobody uses them
//! - `instance`: the task of one instance; `source`: its consumer; `response`: the records that it
//!   collects for a request

mod instance;
pub(crate) mod instances;
mod request;
mod response;
mod routes;
mod settings;
mod source;

use std::sync::Arc;

use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::node::Node;

pub(super) fn router() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::new()
        .routes(routes!(routes::create))
        .routes(routes!(routes::delete))
        .routes(routes!(routes::subscribe, routes::subscription, routes::unsubscribe))
        .routes(routes!(routes::assign, routes::assignment))
        .routes(routes!(routes::records))
        .routes(routes!(routes::commit, routes::committed))
        .routes(routes!(routes::seek))
        .routes(routes!(routes::seek_to_beginning))
        .routes(routes!(routes::seek_to_end))
}
