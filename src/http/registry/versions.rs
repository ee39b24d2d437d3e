//! The versions of a subject: lists and shows them, registers and deletes one.

use std::sync::Arc;

use axum::extract::State;

use super::access::Access;
use super::body::Body;
use super::format::formatted;
use super::params::RequestParams;
use super::reply::{Json, RegistryRefusal, Reply, SchemaText};
use super::schema_body::SchemaBody;
use crate::rights::UserRights;
use ottla_schema::registry::{Change, ChangeResponse, Deleted, NewSchema};

/// Lists the numbers of a subject's versions.
pub(super) async fn list(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<i32>> {
    let deleted = match params.is_set("deletedAsNegative")? {
        true => Deleted::Negative,
        false => params.deleted()?,
    };
    let page = params.page()?;
    let versions =
        registry.read(move |registry| registry.versions(&params.subject(), deleted, page));
    Ok(Json(versions.await?))
}

/// Shows a version.
pub(super) async fn show(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<SchemaBody> {
    let (version, deleted) = (params.version()?, params.is_set("deleted")?);
    let found = registry.read(move |registry| {
        let found = registry.version(&params.subject(), version, deleted)?;
        SchemaBody::whole(registry, &found, &params)
    });
    Ok(Json(found.await?))
}

/// Shows nothing but the text of a version.
pub(super) async fn show_text(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Result<SchemaText, RegistryRefusal> {
    let (version, deleted) = (params.version()?, params.is_set("deleted")?);
    let text = registry.read(move |registry| {
        let found = registry.version(&params.subject(), version, deleted)?;
        formatted(registry, &found, params.text("format"))
    });
    Ok(SchemaText(text.await?))
}

/// Lists the ids of the schemas that refer to a version.
pub(super) async fn referenced_by(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<i32>> {
    let (version, deleted, page) = (params.version()?, params.is_set("deleted")?, params.page()?);
    let ids = registry
        .read(move |registry| registry.referenced_by(&params.subject(), version, deleted, page));
    Ok(Json(ids.await?))
}

/// Registers a schema. If the subject has it already, the answer is the same.
pub(super) async fn register(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
    Body(schema): Body<NewSchema>,
) -> Reply<SchemaBody> {
    let (normalize, force) = (params.is_set("normalize")?, params.is_set("force")?);
    let sent = (schema.metadata.clone(), schema.rule_set.clone());
    let change = Change::Register { subject: params.subject(), schema, normalize, force };
    let ChangeResponse::Schema(registered) = registry.change(&rights, change).await? else {
        return Err(RegistryRefusal::mixed_up());
    };
    let body = registry.read(move |registry| {
        let body = SchemaBody::whole(registry, &registered, &params)?;
        // The configuration may add metadata and rules.
        let content = &registered.content;
        let is_as_sent = (&content.metadata, &content.rule_set) == (&sent.0, &sent.1);
        Ok(body.registered(is_as_sent, &params))
    });
    Ok(Json(body.await?))
}

/// Deletes a version, and returns its number.
pub(super) async fn delete(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
) -> Reply<i32> {
    let (version, permanent) = (params.version()?, params.is_set("permanent")?);
    let change = Change::DeleteVersion { subject: params.subject(), version, permanent };
    match registry.change(&rights, change).await? {
        ChangeResponse::Version(version) => Ok(Json(version)),
        _ => Err(RegistryRefusal::mixed_up()),
    }
}
