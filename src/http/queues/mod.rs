//! Share groups as queues for any HTTP client: one request fetches records with a receipt each, and
//! another one settles them. Formats and errors are those of `rest`.
//!
//! - `routes`: the requests; `rows`: records as JSON
//! - `sessions`: the sessions of this node; `session`: one member of a share group, which a user's clients
//!   of that group and topic share
//! - `receipts`: the text of receipts, and how any node settles them
//! - `pinned`: the member for clusters with brokers of 0.3.0, whose receipts only this node can settle

mod pinned;
mod receipts;
mod routes;
mod rows;
mod session;
pub(crate) mod sessions;

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::node::Node;

/// Room for the most receipts that one request may have.
const MAX_BODY_BYTES: usize = 64 << 10;

/// All paths of the API.
pub(super) fn router() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::new()
        .routes(routes!(routes::fetch))
        .routes(routes!(routes::settle))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}

/// True if `path` belongs to this API.
pub(super) fn has(path: &str) -> bool {
    path.split('/').nth(1) == Some("queues")
}
