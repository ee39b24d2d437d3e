//! Combines all paths.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::{Method, StatusCode, Uri, header};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::get;
use tower_http::compression::CompressionLayer;
use utoipa::OpenApi;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::error::ApiError;
use crate::guard::{Names, Rules, guard};
use crate::memory::admission;
use crate::node::Node;
use crate::{api, assets, health, metrics, oidc, programs, queues, registry, rest, session, users};

/// The largest body of a request.
const MAX_BODY_BYTES: usize = 2 << 20;

#[derive(OpenApi)]
#[openapi(info(
    title = "Ottla",
    description = "The HTTP API of Ottla. Each node serves it for the whole cluster. Requests that change \
                   something must have the header X-Ottla-Console, except those to the REST Proxy \
                   API and to /queues."
))]
struct Document;

/// Routes all requests to `node`. `names` are the host names that they may use.
pub(super) fn router(node: Arc<Node>, names: Names) -> Router {
    let rules = Rules { names, is_read_only: node.is_read_only() };
    let (router, document) = documented().split_for_parts();
    let document = document.to_json().unwrap_or_else(|error| {
        tracing::error!(%error, "the description of the API could not be written");
        "{}".to_owned()
    });
    let document: Arc<str> = document.into();
    let described =
        move || async move { ([(header::CONTENT_TYPE, "application/json")], document.to_string()) };
    router
        .route("/openapi.json", get(described))
        .merge(assets::router())
        .merge(registry::router(Arc::clone(&node)))
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn_with_state(Arc::clone(&node), api::age::add_header))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(CompressionLayer::new())
        .layer(from_fn_with_state(Arc::clone(&node.memory), admission::admit))
        .layer(from_fn_with_state(Arc::clone(&node), users::add_retry_after))
        .layer(from_fn_with_state(Arc::clone(&node), users::authenticate))
        .layer(from_fn_with_state(Arc::new(rules), guard))
        .with_state(node)
}

/// The paths that the OpenAPI document describes.
fn documented() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::with_openapi(Document::openapi())
        .routes(routes!(health::live))
        .routes(routes!(health::ready))
        .routes(routes!(metrics::scrape))
        .routes(routes!(metrics::scrape_with_jmx))
        .merge(api::router())
        .merge(session::router())
        .merge(oidc::routes::router())
        .merge(rest::router())
        .merge(queues::router())
}

async fn unknown_path(method: Method, uri: Uri) -> Response {
    let message = format!("there is nothing at {}; /openapi.json lists what there is", uri.path());
    let error = ApiError::new(StatusCode::NOT_FOUND, "NOT_FOUND", message);
    programs::refusal(&method, uri.path(), error)
}

async fn wrong_method(method: Method, uri: Uri) -> Response {
    let message = format!("{} is not asked in this way; see /openapi.json", uri.path());
    let error = ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", message);
    programs::refusal(&method, uri.path(), error)
}
