//! Contexts: each has subjects, ids and settings of its own.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;

use super::access::Access;
use super::params::RequestParams;
use super::reply::{Json, RegistryRefusal, Reply};
use crate::rights::UserRights;
use ottla_schema::registry::{Change, ChangeResponse};

/// Lists the contexts.
pub(super) async fn list(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<Arc<str>>> {
    Ok(Json(registry.view().contexts(params.text("contextPrefix"), params.page()?)))
}

/// Deletes a context that is empty.
pub(super) async fn delete(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
) -> Result<StatusCode, RegistryRefusal> {
    let context = params.named("context").unwrap_or_default().to_owned();
    match registry.change(&rights, Change::DeleteContext { context }).await? {
        ChangeResponse::Nothing => Ok(StatusCode::NO_CONTENT),
        _ => Err(RegistryRefusal::mixed_up()),
    }
}
