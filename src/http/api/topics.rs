//! Lists all topics from this node's committed metadata; creates, deletes and extends them.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::cluster::count;
use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::visible::Visible;
use ottla_client::admin::NewTopic;
use ottla_security::acl::{Operation, ResourceType};

/// All topics.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Topics {
    topics: Vec<TopicSummary>,
}

/// A topic in the list.
#[derive(Debug, Serialize, ToSchema)]
struct TopicSummary {
    name: String,
    /// True if it is an internal topic of the brokers.
    internal: bool,
    /// True if it is mirrored from another cluster, and does not accept produce requests yet.
    mirrored: bool,
    partitions: usize,
    replication_factor: usize,
    /// The number of under-replicated partitions.
    under_replicated: usize,
    /// The number of partitions without a leader.
    offline: usize,
    /// The size of the leaders' logs; null if a broker did not answer.
    size_bytes: Option<i64>,
    /// The bytes written to it per second; null if a broker did not answer.
    bytes_in: Option<i64>,
}

/// Lists all topics, sorted by name.
#[utoipa::path(
    get,
    path = "/api/v1/topics",
    tag = "topics",
    responses((status = 200, body = Topics))
)]
pub(super) async fn list(State(node): State<Arc<Node>>, visible: Visible) -> Json<Topics> {
    let activity = node.activity().await;
    let image = node.image();
    let topics = image.topics.values().filter(|topic| visible.topic(&topic.name)).map(|topic| {
        let counts = count(topic, 0);
        let has_size = activity.silent.is_empty() && visible.size_of(&topic.name);
        let reported = activity.topics.get(&topic.name).filter(|_| has_size);
        TopicSummary {
            name: topic.name.as_str().to_owned(),
            internal: topic.is_internal(),
            mirrored: image.mirrors.is_read_only(topic.id),
            partitions: counts.total,
            replication_factor: topic.replication_factor(),
            under_replicated: counts.under_replicated,
            offline: counts.offline,
            size_bytes: reported.map(|reported| reported.size_bytes),
            bytes_in: reported.map(|reported| reported.bytes_in),
        }
    });
    Json(Topics { topics: topics.collect() })
}

/// A topic to create.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewTopicBody {
    name: String,
    /// The number of partitions; null: as in num.partitions.
    partitions: Option<i32>,
    /// The replication factor; null: as in default.replication.factor.
    replication_factor: Option<i16>,
    /// The topic's configuration overrides.
    #[serde(default)]
    configs: BTreeMap<String, String>,
}

/// The new topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Made {
    name: String,
}

/// Creates a topic.
#[utoipa::path(
    post,
    path = "/api/v1/topics",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header)),
    request_body = NewTopicBody,
    responses(
        (status = 201, body = Made),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn create(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Body(wanted): Body<NewTopicBody>,
) -> Result<(StatusCode, Json<Made>), ApiError> {
    let topic = NewTopic {
        name: wanted.name,
        partitions: wanted.partitions,
        replication_factor: wanted.replication_factor,
        assignment: Vec::new(),
        configs: wanted.configs.into_iter().collect(),
    };
    node.create_topic(&rights, &topic).await?;
    Ok((StatusCode::CREATED, Json(Made { name: topic.name })))
}

impl Node {
    /// Creates a topic, and waits until this node knows it.
    pub(super) async fn create_topic(
        &self,
        rights: &UserRights,
        topic: &NewTopic,
    ) -> Result<(), ApiError> {
        let acls = [(Operation::Create, ResourceType::Topic, topic.name.clone())];
        let creating = async { Ok(self.client(rights)?.create_topic(topic).await?) };
        self.decided_by_brokers(rights, &acls, creating).await?;
        self.until(|image| image.topic(&topic.name).is_some()).await;
        Ok(())
    }
}

/// Deletes a topic with all its messages.
#[utoipa::path(
    delete,
    path = "/api/v1/topics/{name}",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    responses(
        (status = 204),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn delete(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
) -> Result<StatusCode, ApiError> {
    let acls = on_topic(Operation::Delete, &name);
    let deleting = async {
        let topic = node.known_topic(&rights, &name)?;
        node.client(&rights)?.delete_topics(&[name]).await?;
        node.until(|image| image.topic_by_id(topic.id).is_none()).await;
        Ok(StatusCode::NO_CONTENT)
    };
    node.decided_by_brokers(&rights, &acls, deleting).await
}

/// The new partition count of a topic.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Growth {
    /// The total number of partitions.
    total: i32,
}

/// Adds partitions to a topic. Partitions cannot be removed.
#[utoipa::path(
    post,
    path = "/api/v1/topics/{name}/partitions",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    request_body = Growth,
    responses(
        (status = 204),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn add_partitions(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Body(growth): Body<Growth>,
) -> Result<StatusCode, ApiError> {
    let acls = on_topic(Operation::Alter, &name);
    let growing = async {
        node.known_topic(&rights, &name)?;
        node.client(&rights)?.create_partitions(&name, growth.total, &[]).await?;
        let total = usize::try_from(growth.total).unwrap_or(0);
        node.until(|image| image.topic(&name).is_none_or(|it| it.partitions.len() >= total)).await;
        Ok(StatusCode::NO_CONTENT)
    };
    node.decided_by_brokers(&rights, &acls, growing).await
}
