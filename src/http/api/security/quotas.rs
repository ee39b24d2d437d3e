//! Lists and changes client quotas.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::error::{ApiError, Refused};
use crate::extract::Body;
use crate::node::Node;
use crate::rights::{UserRights, on_cluster};
use ottla_security::acl::Operation;
use ottla_security::quota::{Entity, Named};

/// Whom a quota is for: a name for `user`, `client-id`, both, or `ip`. Null stands for the default.
type EntityView = BTreeMap<String, Option<String>>;

/// All client quotas.
#[derive(Serialize, ToSchema)]
pub(crate) struct QuotaList {
    quotas: Vec<QuotaView>,
}

/// The quotas of one entity.
#[derive(Serialize, ToSchema)]
struct QuotaView {
    /// A name for `user`, `client-id`, both, or `ip`. Null stands for the default.
    entity: BTreeMap<String, Option<String>>,
    /// By Kafka's keys, such as `producer_byte_rate`.
    values: BTreeMap<String, f64>,
}

/// Changes to the quotas of one entity. All are applied, or none.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct QuotaChanges {
    /// A name for `user`, `client-id`, both, or `ip`. Null stands for the default.
    entity: BTreeMap<String, Option<String>>,
    #[serde(default)]
    set: BTreeMap<String, f64>,
    #[serde(default)]
    delete: Vec<String>,
}

fn view(entity: &Entity) -> EntityView {
    entity.parts().map(|(kind, part)| (kind.to_owned(), part.name().map(str::to_owned))).collect()
}

fn read(mut view: EntityView) -> Result<Entity, ApiError> {
    let mut part = |kind| view.remove(kind).map(|name| name.map_or(Named::Default, Named::Name));
    let entity = Entity { user: part("user"), client_id: part("client-id"), ip: part("ip") };
    match view.into_keys().next() {
        Some(other) => {
            Err(ApiError::invalid(format!("an entity has user, client-id or ip, not '{other}'")))
        }
        None => entity.check().map(|()| entity).map_err(ApiError::invalid),
    }
}

/// Lists the client quotas.
#[utoipa::path(
    get,
    path = "/api/v1/quotas",
    tag = "security",
    responses((status = 200, body = QuotaList), (status = "default", body = Refused))
)]
pub(crate) async fn list_quotas(
    State(node): State<Arc<Node>>,
    rights: UserRights,
) -> Result<Json<QuotaList>, ApiError> {
    let describing = async { Ok(node.client(&rights)?.describe_quotas(&[], false).await?) };
    let acls = on_cluster(Operation::DescribeConfigs);
    let all = node.decided_by_brokers(&rights, &acls, describing).await?.into_iter();
    let quotas = all.map(|(entity, values)| QuotaView {
        entity: view(&entity),
        values: values.into_iter().collect(),
    });
    Ok(Json(QuotaList { quotas: quotas.collect() }))
}

/// Sets and deletes quotas of one entity.
#[utoipa::path(
    patch,
    path = "/api/v1/quotas",
    tag = "security",
    params(("X-Ottla-Console" = String, Header)),
    request_body = QuotaChanges,
    responses((status = 204), (status = "default", body = Refused))
)]
pub(crate) async fn change_quotas(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Body(QuotaChanges { entity, set, delete }): Body<QuotaChanges>,
) -> Result<StatusCode, ApiError> {
    let entity = read(entity)?;
    let altering = async { Ok(node.client(&rights)?.alter_quotas(&entity, &set, &delete).await?) };
    node.decided_by_brokers(&rights, &on_cluster(Operation::AlterConfigs), altering).await?;
    Ok(StatusCode::NO_CONTENT)
}
