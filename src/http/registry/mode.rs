//! The modes of subjects, of contexts and of all together: whether they take new schemas, and
//! which.

use std::sync::Arc;

use axum::extract::State;
use serde::Serialize;

use super::access::Access;
use super::body::Body;
use super::params::RequestParams;
use super::reply::{Json, RegistryRefusal, Reply};
use crate::rights::UserRights;
use ottla_schema::document::Document;
use ottla_schema::registry::{Change, ChangeResponse, Mode};

/// A mode in answers.
#[derive(Debug, Serialize)]
pub(super) struct ModeBody {
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<Mode>,
}

/// Shows a mode.
pub(super) async fn show(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<ModeBody> {
    let (scope, default_to_global) = (params.scope(), params.is_set("defaultToGlobal")?);
    let mode = registry.read(move |registry| registry.mode(scope.as_deref(), default_to_global));
    Ok(Json(ModeBody { mode: Some(mode.await?) }))
}

/// Changes a mode.
pub(super) async fn change(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
    Body(body): Body<Document>,
) -> Reply<ModeBody> {
    let mode = match body.get("mode") {
        Some(Document::Null) => None,
        mode => Some(Mode::parse(mode.and_then(Document::as_str).unwrap_or_default())?),
    };
    let force = params.is_set("force")?;
    reply_with_mode(
        registry.change(&rights, Change::SetMode { subject: params.scope(), mode, force }).await?,
    )
}

/// Deletes a mode, and returns it.
pub(super) async fn delete(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
) -> Reply<ModeBody> {
    let recursive = params.is_set("recursive")?;
    reply_with_mode(
        registry.change(&rights, Change::DeleteMode { subject: params.scope(), recursive }).await?,
    )
}

fn reply_with_mode(response: ChangeResponse) -> Reply<ModeBody> {
    match response {
        ChangeResponse::Mode(mode) => Ok(Json(ModeBody { mode })),
        _ => Err(RegistryRefusal::mixed_up()),
    }
}
