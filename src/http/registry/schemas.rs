//! Schemas by their id or GUID, and the list of all.

use std::sync::Arc;

use axum::extract::State;

use super::access::Access;
use super::format::formatted;
use super::params::RequestParams;
use super::reply::{Json, RegistryRefusal, Reply, SchemaText};
use super::schema_body::SchemaBody;
use ottla_schema::SchemaType;
use ottla_schema::registry::{ContextId, SchemaFilter, SchemaVersion, SubjectVersion};

/// Lists all versions of all subjects.
pub(super) async fn list(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<SchemaVersion>> {
    let filter = SchemaFilter {
        prefix: params.prefix(),
        deleted: params.deleted()?,
        latest_only: params.is_set("latestOnly")?,
        rule_type: params.text("ruleType").map(str::to_owned),
    };
    Ok(Json(registry.view().schemas(&filter, params.page()?)))
}

/// Shows the schema with an id. Deserializers ask for it.
pub(super) async fn show(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<SchemaBody> {
    let (id, subject) = (id(&params)?, params.subject_of_id());
    let wants_highest_id = params.is_set("fetchMaxId")?;
    let found = registry.read(move |registry| {
        let found = registry.schema_by_id(id, subject.as_deref())?;
        let mut body = SchemaBody::whole(registry, &found, &params)?;
        if subject.is_none() || !params.accepts_new_members {
            body = body.content();
        }
        body.id = None;
        body.max_id = wants_highest_id.then(|| registry.highest_id(subject.as_deref()));
        Ok(body)
    });
    Ok(Json(found.await?))
}

/// Shows nothing but the text of the schema with an id.
pub(super) async fn show_text(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Result<SchemaText, RegistryRefusal> {
    let (id, subject) = (id(&params)?, params.subject_of_id());
    let text = registry.read(move |registry| {
        let found = registry.schema_by_id(id, subject.as_deref())?;
        formatted(registry, &found, params.text("format"))
    });
    Ok(SchemaText(text.await?))
}

/// Lists the subjects that have the schema with an id.
pub(super) async fn subjects(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<Arc<str>>> {
    let (id, subject) = (id(&params)?, params.subject_of_id());
    let (deleted, page) = (params.is_set("deleted")?, params.page()?);
    let subjects = registry
        .read(move |registry| registry.subjects_of_id(id, subject.as_deref(), deleted, page));
    Ok(Json(subjects.await?))
}

/// Lists the subjects that have the schema with an id, with the number of the version.
pub(super) async fn versions(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<SubjectVersion>> {
    let (id, subject) = (id(&params)?, params.subject_of_id());
    let (deleted, page) = (params.is_set("deleted")?, params.page()?);
    let versions = registry
        .read(move |registry| registry.versions_of_id(id, subject.as_deref(), deleted, page));
    Ok(Json(versions.await?))
}

/// Shows the schema with a GUID.
pub(super) async fn show_by_guid(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<SchemaBody> {
    let found = registry.read(move |registry| {
        let found = registry.schema_by_guid(guid(&params))?;
        Ok(SchemaBody::whole(registry, &found, &params)?.content())
    });
    Ok(Json(found.await?))
}

/// Lists the ids that the schema with a GUID has, one for each context.
pub(super) async fn ids_of_guid(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<ContextId>> {
    let mut ids = registry.view().ids_of_guid(guid(&params));
    if ids.is_empty() {
        registry.catch_up().await;
        ids = registry.view().ids_of_guid(guid(&params));
    }
    Ok(Json(ids))
}

/// Lists the languages in which schemas can be written.
pub(super) async fn types() -> Json<[SchemaType; 3]> {
    Json(SchemaType::ALL)
}

fn id(params: &RequestParams) -> Result<i32, RegistryRefusal> {
    let id = params.named("id").unwrap_or_default();
    id.parse().map_err(|_| RegistryRefusal::not_found(format!("'{id}' is no id of a schema")))
}

fn guid(params: &RequestParams) -> &str {
    params.named("guid").unwrap_or_default()
}
