//! The API of Confluent's schema registry, for its serializers, plugins and consoles.
//!
//! - `access`: this node's view of the registry, and the way to its leader
//! - `subjects`, `versions`, `schemas`, `compatibility`, `config`, `mode`, `contexts`, `about`: one
//!   file per resource
//! - `params`, `body`: what a request says; `context`: the context in front of its path
//! - `reply`: the form of responses and errors; `schema_body`: schemas in them; `format`:
//!   the forms in which clients want a schema's text
//! - `purpose`: which requests change something, for the guard
//!
//! Nothing is decided here: `schema::registry` does that, on the leader of `_schemas`.

mod about;
mod access;
mod body;
mod compatibility;
mod config;
mod context;
mod contexts;
mod format;
mod mode;
mod params;
pub(super) mod purpose;
mod reply;
mod schema_body;
mod schemas;
mod subjects;
#[cfg(test)]
mod tests;
mod versions;

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{MethodRouter, any, delete, get, post};

use self::access::Access;
use self::body::MAX_BODY_BYTES;
use self::purpose::{Purpose, purpose};
pub(super) use self::reply::RegistryRefusal;
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_protocol::own::SCHEMAS;
use ottla_security::acl::Operation;

/// All paths of the registry, for a router with any state.
pub(super) fn router<S: Clone + Send + Sync + 'static>(node: Arc<Node>) -> Router<S> {
    routes(node)
}

fn routes<S: Clone + Send + Sync + 'static>(registry: Arc<dyn Access>) -> Router<S> {
    Router::new()
        .merge(resources())
        .route("/contexts/{context}", delete(contexts::delete))
        .nest("/contexts/{context}", resources())
        .method_not_allowed_fallback(wrong_method)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(from_fn_with_state(Arc::clone(&registry), once_loaded))
        .route_layer(from_fn(authorize))
        .with_state(registry)
}

/// Responses come from this node's view of `_schemas`, which no broker guards.
async fn authorize(
    rights: UserRights,
    request: Request,
    next: Next,
) -> Result<Response, RegistryRefusal> {
    let allowed = match purpose(request.method(), request.uri().path()) {
        Some(Purpose::Read) => rights.require_read(SCHEMAS),
        Some(Purpose::Change) | None => rights.check(&on_topic(Operation::Write, SCHEMAS)),
    };
    allowed.map_err(|error| RegistryRefusal::new(error.status, error.message))?;
    Ok(next.run(request).await)
}

/// Lets requests wait while the node starts: in a view that is not complete, schemas seem to be
/// missing.
async fn once_loaded(
    State(registry): State<Arc<dyn Access>>,
    request: Request,
    next: Next,
) -> Result<Response, RegistryRefusal> {
    registry.loaded().await?;
    Ok(next.run(request).await)
}

/// The paths that also stand behind a context.
fn resources() -> Router<Arc<dyn Access>> {
    let settings = || get(config::show).put(config::change).delete(config::delete);
    let modes = || get(mode::show).put(mode::change).delete(mode::delete);
    let paths: [(&str, MethodRouter<Arc<dyn Access>>); 29] = [
        ("/subjects", get(subjects::list)),
        ("/subjects/{subject}", post(subjects::look_up).delete(subjects::delete)),
        ("/subjects/{subject}/metadata", get(subjects::latest_with_metadata)),
        ("/subjects/{subject}/versions", get(versions::list).post(versions::register)),
        ("/subjects/{subject}/versions/{version}", get(versions::show).delete(versions::delete)),
        ("/subjects/{subject}/versions/{version}/schema", get(versions::show_text)),
        ("/subjects/{subject}/versions/{version}/referencedby", get(versions::referenced_by)),
        ("/schemas", get(schemas::list)),
        ("/schemas/types", get(schemas::types)),
        ("/schemas/ids/{id}", get(schemas::show)),
        ("/schemas/ids/{id}/schema", get(schemas::show_text)),
        ("/schemas/ids/{id}/subjects", get(schemas::subjects)),
        ("/schemas/ids/{id}/versions", get(schemas::versions)),
        ("/schemas/guids/{guid}", get(schemas::show_by_guid)),
        ("/schemas/guids/{guid}/ids", get(schemas::ids_of_guid)),
        ("/compatibility/subjects/{subject}/versions", post(compatibility::test_all)),
        ("/compatibility/subjects/{subject}/versions/{version}", post(compatibility::test_version)),
        ("/config", settings()),
        ("/config/{subject}", settings()),
        ("/mode", modes()),
        ("/mode/{subject}", modes()),
        ("/contexts", get(contexts::list)),
        ("/v1/metadata/id", get(about::cluster)),
        ("/v1/metadata/version", get(about::release)),
        ("/associations", any(no_associations)),
        ("/associations/subjects/{subject}", any(no_associations)),
        ("/associations/resources/{id}", any(no_associations)),
        ("/associations/resources/{namespace}/{name}", any(no_associations)),
        ("/associations:{operation}", any(no_associations)),
    ];
    paths.into_iter().fold(Router::new(), |router, (path, methods)| {
        // The Java client writes a slash at the end of some paths.
        router.route(&format!("{path}/"), methods.clone()).route(path, methods)
    })
}

/// Serializers ask for associations of topics with subjects. After a 404 they name the subject by
/// themselves.
async fn no_associations(uri: Uri) -> RegistryRefusal {
    RegistryRefusal::not_found(format!(
        "there is nothing at {}: no associations are kept here",
        uri.path()
    ))
}

async fn wrong_method(method: Method, uri: Uri) -> RegistryRefusal {
    let message = format!("{} is not asked with {method}", uri.path());
    RegistryRefusal::new(StatusCode::METHOD_NOT_ALLOWED, message)
}
