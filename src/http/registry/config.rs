//! Compatibility levels and the other settings of subjects, of contexts and of all together.

use std::sync::Arc;

use axum::extract::State;

use super::access::Access;
use super::body::Body;
use super::params::RequestParams;
use super::reply::{Json, RegistryRefusal, Reply};
use crate::rights::UserRights;
use ottla_schema::document::Document;
use ottla_schema::registry::{Change, ChangeResponse, Config};

/// Shows a configuration.
pub(super) async fn show(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Config> {
    let (scope, default_to_global) = (params.scope(), params.is_set("defaultToGlobal")?);
    let config =
        registry.read(move |registry| registry.config(scope.as_deref(), default_to_global));
    Ok(Json(config.await?))
}

/// Changes the settings in the body. Clients read the answer as such a body, too.
pub(super) async fn change(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
    Body(config): Body<Document>,
) -> Reply<Document> {
    match registry.change(&rights, Change::SetConfig { subject: params.scope(), config }).await? {
        ChangeResponse::Config(config) => Ok(Json(config.as_request())),
        _ => Err(RegistryRefusal::mixed_up()),
    }
}

/// Deletes a configuration, and returns it.
pub(super) async fn delete(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
) -> Reply<Config> {
    match registry.change(&rights, Change::DeleteConfig { subject: params.scope() }).await? {
        ChangeResponse::Config(config) => Ok(Json(config)),
        _ => Err(RegistryRefusal::mixed_up()),
    }
}
