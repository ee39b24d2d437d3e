//! Shows configurations as the brokers report them, and changes those of a topic, of a broker and
//! of all brokers.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_cluster};
use crate::visible::Visible;
use ottla_client::configs::{ConfigSource, DescribedConfig, Resource, ResourceType};
use ottla_metadata::ConfigMap;
use ottla_security::acl::{self, Acl, Operation};
use ottla_types::{ErrorCode, NodeId};

/// A list of configuration keys with their values.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Configs {
    configs: Vec<ConfigView>,
}

/// A configuration key and its value.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct ConfigView {
    name: String,
    /// Null if the value is secret or not set.
    value: Option<String>,
    source: Source,
    /// True if the value is secret.
    sensitive: bool,
    /// True for a static key: it can only be set before the broker starts.
    read_only: bool,
    /// `boolean`, `string`, `int`, `short`, `long`, `double`, `list`, `class`, `password`;
    /// `unknown` if the broker does not report it.
    #[serde(rename = "type")]
    kind: &'static str,
    documentation: Option<String>,
}

/// The source of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Source {
    /// Set for the topic.
    Topic,
    /// A dynamic config of this broker.
    Broker,
    /// A dynamic cluster-wide default for all brokers.
    BrokerDefault,
    /// A static config: from the broker's file, environment or command line.
    File,
    /// Not set.
    Default,
}

impl From<ConfigSource> for Source {
    fn from(source: ConfigSource) -> Source {
        match source.0 {
            1 => Source::Topic,
            2 | 6 => Source::Broker,
            3 => Source::BrokerDefault,
            4 => Source::File,
            _ => Source::Default,
        }
    }
}

impl From<DescribedConfig> for ConfigView {
    fn from(config: DescribedConfig) -> ConfigView {
        ConfigView {
            name: config.name,
            value: config.value,
            source: config.source.into(),
            sensitive: config.is_sensitive,
            read_only: config.is_read_only,
            kind: kind(config.config_type),
            documentation: config.documentation,
        }
    }
}

fn kind(number: i8) -> &'static str {
    match number {
        1 => "boolean",
        2 => "string",
        3 => "int",
        4 => "short",
        5 => "long",
        6 => "double",
        7 => "list",
        8 => "class",
        9 => "password",
        _ => "unknown",
    }
}

/// Fetches the configuration of a topic or a broker.
async fn configs(
    node: &Node,
    rights: &UserRights,
    resource_type: ResourceType,
    name: &str,
) -> Result<Vec<ConfigView>, ApiError> {
    let resource = Resource { resource_type, name: name.to_owned() };
    let configs = node.client(rights)?.describe_config(&resource).await?;
    Ok(configs.into_iter().map(Into::into).collect())
}

/// A topic's configuration; empty for a user without DescribeConfigs on it.
pub(super) async fn topic_configs(
    node: &Node,
    rights: &UserRights,
    name: &str,
) -> Result<Vec<ConfigView>, ApiError> {
    match Visible::of(rights).allows(Operation::DescribeConfigs, acl::ResourceType::Topic, name) {
        true => configs(node, rights, ResourceType::Topic, name).await,
        false => Ok(Vec::new()),
    }
}

/// Configuration changes. They are atomic: all are applied, or none.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Changes {
    /// New values.
    #[serde(default)]
    set: BTreeMap<String, String>,
    /// Keys to reset to their defaults.
    #[serde(default)]
    delete: Vec<String>,
}

/// Changes the configuration of a topic, and shows the result.
#[utoipa::path(
    patch,
    path = "/api/v1/topics/{name}/configs",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    request_body = Changes,
    responses(
        (status = 200, body = Configs),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn change_topic(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Body(changes): Body<Changes>,
) -> Result<Json<Configs>, ApiError> {
    changes.check()?;
    let acls = [(Operation::AlterConfigs, acl::ResourceType::Topic, name.clone())];
    if node.image().topic(&name).is_none() {
        return rights.check(&acls).and(Err(ApiError::no_topic(&name)));
    }
    let resource = Resource { resource_type: ResourceType::Topic, name: name.clone() };
    node.decided_by_brokers(&rights, &acls, alter(&node, &rights, &resource, &changes)).await?;
    let is_set =
        |own: &ConfigMap| changes.set.iter().all(|(key, value)| own.get(key) == Some(value));
    let is_gone = |own: &ConfigMap| !changes.delete.iter().any(|key| own.contains_key(key));
    node.until(|image| {
        image.topic(&name).is_none_or(|topic| is_set(&topic.configs) && is_gone(&topic.configs))
    })
    .await;
    Ok(Json(Configs { configs: topic_configs(&node, &rights, &name).await? }))
}

impl Changes {
    fn check(&self) -> Result<(), ApiError> {
        match self.delete.iter().find(|key| self.set.contains_key(*key)) {
            Some(key) => Err(ApiError::invalid(format!("{key} cannot be both set and deleted"))),
            None => Ok(()),
        }
    }
}

/// Shows the configuration of a broker.
#[utoipa::path(
    get,
    path = "/api/v1/brokers/{id}/configs",
    tag = "cluster",
    params(("id" = i32, Path)),
    responses((status = 200, body = Configs), (status = "default", body = Refused))
)]
pub(super) async fn show_broker(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<i32>,
) -> Result<Json<Configs>, ApiError> {
    check_in_service(&node, id)?;
    of_brokers(&node, &rights, &id.to_string()).await
}

/// Fails unless the broker is in service: only the broker itself can report and check its
/// configuration.
fn check_in_service(node: &Node, id: i32) -> Result<(), ApiError> {
    let image = node.image();
    let broker = image.broker(NodeId(id)).ok_or_else(|| {
        ApiError::kafka(ErrorCode::BrokerIdNotRegistered, format!("there is no broker {id}"))
    })?;
    if broker.fenced {
        let message = format!("only broker {id} knows its configuration, and it is not in service");
        return Err(ApiError::kafka(ErrorCode::BrokerNotAvailable, message));
    }
    Ok(())
}

/// Changes the dynamic configuration of a broker, and shows the result.
#[utoipa::path(
    patch,
    path = "/api/v1/brokers/{id}/configs",
    tag = "cluster",
    params(("X-Ottla-Console" = String, Header), ("id" = i32, Path)),
    request_body = Changes,
    responses((status = 200, body = Configs), (status = "default", body = Refused))
)]
pub(super) async fn change_broker(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<i32>,
    Body(changes): Body<Changes>,
) -> Result<Json<Configs>, ApiError> {
    check_in_service(&node, id)?;
    change_brokers(&node, &rights, &id.to_string(), &changes).await
}

/// Shows the dynamic cluster-wide defaults for all brokers.
#[utoipa::path(
    get,
    path = "/api/v1/brokers/configs",
    tag = "cluster",
    responses((status = 200, body = Configs), (status = "default", body = Refused))
)]
pub(super) async fn show_all_brokers(
    State(node): State<Arc<Node>>,
    rights: UserRights,
) -> Result<Json<Configs>, ApiError> {
    of_brokers(&node, &rights, "").await
}

/// Changes the dynamic cluster-wide defaults for all brokers, and shows the result.
///
/// Values that are set for a single broker take precedence.
#[utoipa::path(
    patch,
    path = "/api/v1/brokers/configs",
    tag = "cluster",
    params(("X-Ottla-Console" = String, Header)),
    request_body = Changes,
    responses((status = 200, body = Configs), (status = "default", body = Refused))
)]
pub(super) async fn change_all_brokers(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Body(changes): Body<Changes>,
) -> Result<Json<Configs>, ApiError> {
    change_brokers(&node, &rights, "", &changes).await
}

/// Changes the configuration of the broker with this name, or of all brokers if it is empty. The
/// broker that handles the request has applied the changes when it answers.
async fn change_brokers(
    node: &Node,
    rights: &UserRights,
    name: &str,
    changes: &Changes,
) -> Result<Json<Configs>, ApiError> {
    changes.check()?;
    let resource = Resource { resource_type: ResourceType::Broker, name: name.to_owned() };
    let acls = on_cluster(Operation::AlterConfigs);
    node.decided_by_brokers(rights, &acls, alter(node, rights, &resource, changes)).await?;
    match Visible::of(rights).allows(
        Operation::DescribeConfigs,
        acl::ResourceType::Cluster,
        Acl::CLUSTER,
    ) {
        true => of_brokers(node, rights, name).await,
        false => Ok(Json(Configs { configs: Vec::new() })),
    }
}

async fn of_brokers(
    node: &Node,
    rights: &UserRights,
    name: &str,
) -> Result<Json<Configs>, ApiError> {
    let describing = configs(node, rights, ResourceType::Broker, name);
    let acls = on_cluster(Operation::DescribeConfigs);
    Ok(Json(Configs { configs: node.decided_by_brokers(rights, &acls, describing).await? }))
}

async fn alter(
    node: &Node,
    rights: &UserRights,
    resource: &Resource,
    changes: &Changes,
) -> Result<(), ApiError> {
    Ok(node.client(rights)?.alter_config(resource, &changes.set, &changes.delete).await?)
}
