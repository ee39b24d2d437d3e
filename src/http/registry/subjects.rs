//! Subjects: lists them, finds a schema under one, deletes one.

use std::sync::Arc;

use axum::extract::State;

use super::access::Access;
use super::body::Body;
use super::params::RequestParams;
use super::reply::{Json, RegistryRefusal, Reply};
use super::schema_body::SchemaBody;
use crate::rights::UserRights;
use ottla_schema::registry::{Change, ChangeResponse, NewSchema};

/// Lists the subjects.
pub(super) async fn list(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<Vec<Arc<str>>> {
    let (deleted, page) = (params.deleted()?, params.page()?);
    Ok(Json(registry.view().subjects(params.prefix().as_deref(), deleted, page)))
}

/// Finds the version under which the subject has this schema.
pub(super) async fn look_up(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
    Body(schema): Body<NewSchema>,
) -> Reply<SchemaBody> {
    let (normalize, deleted) = (params.is_set("normalize")?, params.is_set("deleted")?);
    let found = registry.study(move |registry| {
        let found = registry.lookup(&params.subject(), &schema, normalize, deleted)?;
        SchemaBody::whole(registry, &found, &params)
    });
    Ok(Json(found.await?))
}

/// Finds the latest version whose metadata has all the given properties.
pub(super) async fn latest_with_metadata(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
) -> Reply<SchemaBody> {
    let pairs = params.all("key").zip(params.all("value"));
    let properties: Vec<_> = pairs.map(|(key, value)| (key.into(), value.into())).collect();
    let deleted = params.is_set("deleted")?;
    let found = registry.read(move |registry| {
        let found = registry.latest_with_metadata(&params.subject(), &properties, deleted)?;
        SchemaBody::whole(registry, &found, &params)
    });
    Ok(Json(found.await?))
}

/// Deletes a subject with all its versions, whose numbers it returns.
pub(super) async fn delete(
    State(registry): State<Arc<dyn Access>>,
    rights: UserRights,
    params: RequestParams,
) -> Reply<Vec<i32>> {
    let permanent = params.is_set("permanent")?;
    let change = Change::DeleteSubject { subject: params.subject(), permanent };
    match registry.change(&rights, change).await? {
        ChangeResponse::Versions(versions) => Ok(Json(versions)),
        _ => Err(RegistryRefusal::mixed_up()),
    }
}
