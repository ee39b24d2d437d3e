//! A fixed image, a whole node in memory, and calls of single handlers.

use std::sync::Arc;

use ottla_handlers::dispatch::{Call, Handler, Outcome};
use ottla_protocol::Request;

pub use crate::testing::Node;
pub use ottla_node::testing::*;

/// Returns the answer of `handler`, which must come at once, in the newest version.
pub async fn ask<H: Handler>(
    handler: &Arc<H>,
    request: H::Request,
) -> <H::Request as Request>::Response {
    ask_at(handler, *H::Request::VERSIONS.end(), request).await
}

/// Returns the answer of `handler`, which must come at once.
pub async fn ask_at<H: Handler>(
    handler: &Arc<H>,
    version: i16,
    request: H::Request,
) -> <H::Request as Request>::Response {
    match Arc::clone(handler)
        .handle(Call { context: context(), version, request, rights: None })
        .await
    {
        Outcome::Now(response) => response,
        Outcome::Encoded(..) | Outcome::Later(..) | Outcome::Silence | Outcome::Close(_) => {
            panic!("not answered at once")
        }
    }
}
