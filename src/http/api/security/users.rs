//! Lists the users of SCRAM, and sets and deletes their passwords.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_cluster};
use ottla_client::access::{NewPassword, random_salt};
use ottla_config::security::principal_of;
use ottla_security::acl::Operation;
use ottla_security::sasl::Mechanism;
use ottla_security::sasl::scram::MIN_ITERATIONS;
use ottla_types::ErrorCode;

/// The users whose passwords the cluster stores.
#[derive(Serialize, ToSchema)]
pub(crate) struct ScramUsers {
    users: Vec<ScramUser>,
}

/// A user of SCRAM.
#[derive(Serialize, ToSchema)]
struct ScramUser {
    name: String,
    /// The iterations for each mechanism, such as `SCRAM-SHA-512`.
    mechanisms: BTreeMap<&'static str, i32>,
    /// True if this node authenticates as that user. Only `ottla configs` changes it.
    is_node: bool,
}

/// A password. It replaces the user's passwords of both SCRAM mechanisms.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScramPassword {
    password: String,
}

fn is_node(node: &Node, name: &str) -> bool {
    let security = &node.live.started_with().security;
    let principal = Some(format!("User:{name}"));
    [&security.to_brokers, &security.to_controllers]
        .into_iter()
        .any(|it| principal_of(it) == principal)
}

/// With another password in the cluster than in their files, the nodes could not connect to each other.
fn check_changeable(node: &Node, rights: &UserRights, name: &str) -> Result<(), ApiError> {
    rights.require_login()?;
    rights.check(&on_cluster(Operation::Alter))?;
    match is_node(node, name) {
        false => Ok(()),
        true => Err(ApiError::invalid(format!(
            "the nodes authenticate as '{name}', and would be locked out: see \"Rotating the inter-broker \
             password\" in the manual"
        ))),
    }
}

/// Lists the users of SCRAM. Those of PLAIN, certificates and tokens are not stored in the cluster.
#[utoipa::path(
    get,
    path = "/api/v1/users",
    tag = "security",
    responses((status = 200, body = ScramUsers), (status = "default", body = Refused))
)]
pub(crate) async fn list_users(
    State(node): State<Arc<Node>>,
    rights: UserRights,
) -> Result<Json<ScramUsers>, ApiError> {
    let describing = async { Ok(node.client(&rights)?.describe_passwords(None).await?) };
    let all =
        node.decided_by_brokers(&rights, &on_cluster(Operation::Describe), describing).await?;
    let users = all.into_iter().map(|(name, mechanisms)| ScramUser {
        is_node: is_node(&node, &name),
        mechanisms: mechanisms.into_iter().map(|(it, count)| (it.name(), count)).collect(),
        name,
    });
    Ok(Json(ScramUsers { users: users.collect() }))
}

/// Creates a user, or changes its password.
#[utoipa::path(
    put,
    path = "/api/v1/users/{name}",
    tag = "security",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    request_body = ScramPassword,
    responses((status = 204), (status = "default", body = Refused))
)]
pub(crate) async fn set_password(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Body(ScramPassword { password }): Body<ScramPassword>,
) -> Result<StatusCode, ApiError> {
    check_changeable(&node, &rights, &name)?;
    if password.is_empty() {
        return Err(ApiError::kafka(ErrorCode::UnacceptableCredential, "the password is empty"));
    }
    // With only one of them, the old password would still open the other.
    let set = [Mechanism::ScramSha256, Mechanism::ScramSha512].map(|mechanism| NewPassword {
        user: &name,
        mechanism,
        password: &password,
        salt: random_salt(),
        iterations: MIN_ITERATIONS,
    });
    let altering = async { Ok(node.client(&rights)?.alter_passwords(&set, &[]).await?) };
    node.decided_by_brokers(&rights, &on_cluster(Operation::Alter), altering).await?;
    let key = (name.clone(), set[0].mechanism);
    node.until(|image| image.access.credentials.get(&key).is_some_and(|it| it.salt == set[0].salt))
        .await;
    Ok(StatusCode::NO_CONTENT)
}

/// Deletes a user's passwords. Its ACLs and quotas stay.
#[utoipa::path(
    delete,
    path = "/api/v1/users/{name}",
    tag = "security",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    responses((status = 204), (status = "default", body = Refused))
)]
pub(crate) async fn delete_user(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
) -> Result<StatusCode, ApiError> {
    check_changeable(&node, &rights, &name)?;
    let deleting = async {
        let client = node.client(&rights)?;
        let stored =
            client.describe_passwords(Some(&name)).await?.remove(&name).unwrap_or_default();
        let delete: Vec<_> =
            stored.into_keys().map(|mechanism| (name.as_str(), mechanism)).collect();
        if delete.is_empty() {
            return Err(ApiError::kafka(
                ErrorCode::ResourceNotFound,
                format!("there is no SCRAM user '{name}'"),
            ));
        }
        Ok(client.alter_passwords(&[], &delete).await?)
    };
    let acls = [on_cluster(Operation::Alter), on_cluster(Operation::Describe)].concat();
    node.decided_by_brokers(&rights, &acls, deleting).await?;
    node.until(|image| !image.access.credentials.keys().any(|(user, _)| *user == name)).await;
    Ok(StatusCode::NO_CONTENT)
}
