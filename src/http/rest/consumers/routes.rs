//! The requests to consumer instances.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

use crate::node::Node;
use crate::rest::base::BaseUrl;
use crate::rest::consumers::request::{
    Handled, NewPositions, NewSubscription, PartitionName, PartitionNames, PartitionOffset,
};
use crate::rest::consumers::response::{ReadRequest, Records};
use crate::rest::consumers::settings::NewInstance;
use crate::rest::error::RestError;
use crate::rest::extract::{InPath, InQuery, RestBody};
use crate::rest::media::V2;
use crate::rights::{UserRights, on_group, on_topic};
use crate::visible::Visible;
use ottla_client::groups::offsets::{Committed, Offsets};
use ottla_client::log_offsets::LogPoint;
use ottla_security::acl::Operation;
use ottla_types::random::SystemRandom;
use ottla_types::{LeaderEpoch, Random, TopicPartition};

/// The longest wait for records.
const MAX_PATIENCE: Duration = Duration::from_secs(30);

type Instance = InPath<(String, String)>;

#[derive(Debug, Serialize)]
pub(super) struct Created {
    instance_id: String,
    /// The URL for all requests to the instance. It leads to this node.
    base_uri: String,
}

/// Creates a consumer instance in a group. It expires after 5 minutes without a request.
#[utoipa::path(
    post,
    path = "/consumers/{group}",
    tag = "REST Proxy v2",
    params(("group" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn create(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath(group): InPath<String>,
    base: BaseUrl,
    RestBody(new): RestBody<Option<NewInstance>>,
) -> Result<V2<Created>, RestError> {
    rights.check(&on_group(Operation::Read, &group))?;
    let new = new.unwrap_or_default();
    let instance_id = new.name()?.unwrap_or_else(|| {
        let random: &dyn Random = &SystemRandom;
        format!("rest-consumer-{}-{}", node.id(), random.uuid())
    });
    node.instances.start(
        &rights,
        (&group, &instance_id),
        new.settings(&group, &node.reading)?,
        (node.client(&rights)?, Arc::clone(&node.schemas), Arc::clone(&node.memory)),
    )?;
    let base_uri = base.with(&["consumers", &group, "instances", &instance_id]);
    Ok(V2(Created { instance_id, base_uri }))
}

/// Deletes a consumer instance. With auto commit, the offsets of the records that it has returned are committed.
#[utoipa::path(
    delete,
    path = "/consumers/{group}/instances/{instance}",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn delete(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath((group, name)): Instance,
) -> Result<StatusCode, RestError> {
    node.instances.end(&rights, &group, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Subscribes to topics, and joins the group.
#[utoipa::path(
    post,
    path = "/consumers/{group}/instances/{instance}/subscription",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn subscribe(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    rights: UserRights,
    RestBody(request): RestBody<NewSubscription>,
) -> Result<StatusCode, RestError> {
    let request = request.read()?;
    let instance = node.instances.find(&rights, &group, &name)?;
    instance.ask(|instance| Box::pin(instance.subscribe(request, rights))).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Debug, Serialize)]
pub(super) struct Topics {
    topics: Vec<String>,
}

/// Lists the topics to which an instance has subscribed.
#[utoipa::path(
    get,
    path = "/consumers/{group}/instances/{instance}/subscription",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn subscription(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    InPath((group, name)): Instance,
) -> Result<V2<Topics>, RestError> {
    let instance = node.instances.find(&rights, &group, &name)?;
    let mut topics =
        instance.ask(|instance| Box::pin(async { Ok(instance.subscription()) })).await?;
    topics.retain(|topic| visible.topic(topic));
    Ok(V2(Topics { topics }))
}

/// Unsubscribes, and leaves the group. With auto commit, it commits its offsets first.
#[utoipa::path(
    delete,
    path = "/consumers/{group}/instances/{instance}/subscription",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn unsubscribe(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath((group, name)): Instance,
) -> Result<StatusCode, RestError> {
    let instance = node.instances.find(&rights, &group, &name)?;
    instance
        .ask(|instance| {
            Box::pin(async {
                instance.stop_reading().await;
                Ok(())
            })
        })
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Assigns partitions to an instance manually, without joining the group.
#[utoipa::path(
    post,
    path = "/consumers/{group}/instances/{instance}/assignments",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn assign(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    rights: UserRights,
    RestBody(request): RestBody<PartitionNames>,
) -> Result<StatusCode, RestError> {
    let instance = node.instances.find(&rights, &group, &name)?;
    for request in &request.partitions {
        rights.require_read(&request.topic)?;
        node.partition(&rights, &request.topic, request.partition)?;
    }
    let partitions = request.topic_partitions();
    instance.ask(|instance| Box::pin(instance.assign(partitions))).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lists the partitions that are currently assigned to an instance.
#[utoipa::path(
    get,
    path = "/consumers/{group}/instances/{instance}/assignments",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn assignment(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    InPath((group, name)): Instance,
) -> Result<V2<PartitionNames>, RestError> {
    let instance = node.instances.find(&rights, &group, &name)?;
    let mut positions =
        instance.ask(|instance| Box::pin(async { Ok(instance.positions()) })).await?;
    positions.retain(|it, _| visible.topic(it.topic.as_str()));
    Ok(V2(PartitionNames { partitions: positions.keys().map(PartitionName::from).collect() }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct RecordParams {
    /// The maximum wait in milliseconds; at most 30,000.
    timeout: Option<i64>,
    /// The maximum bytes of keys and values; at most 4 MiB.
    max_bytes: Option<i64>,
}

/// Fetches the next records.
#[utoipa::path(
    get,
    path = "/consumers/{group}/instances/{instance}/records",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path), RecordParams),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn records(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    InQuery(params): InQuery<RecordParams>,
    rights: UserRights,
    headers: HeaderMap,
) -> Result<Response, RestError> {
    let rights = rights.with(on_group(Operation::Read, &group))?;
    let instance = node.instances.find(&rights, &group, &name)?;
    instance.format.check_accepted(&headers)?;
    // Negative numbers and 0 stand for the default.
    let patience = params.timeout.and_then(|ms| u64::try_from(ms).ok()).filter(|ms| *ms > 0);
    let max_bytes = params.max_bytes.and_then(|max| usize::try_from(max).ok());
    let request = |reply| ReadRequest {
        patience: patience.map(|ms| Duration::from_millis(ms).min(MAX_PATIENCE)),
        max_bytes: max_bytes.filter(|max| *max > 0),
        rights,
        reply,
    };
    let Records { json, delivery } = instance.read(request).await?;
    let headers = [(header::CONTENT_TYPE, instance.format.content_type())];
    Ok((headers, Extension(delivery), json).into_response())
}

/// Commits the records up to and including the given offsets; without any, all that the instance has returned.
#[utoipa::path(
    post,
    path = "/consumers/{group}/instances/{instance}/offsets",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn commit(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    rights: UserRights,
    RestBody(handled): RestBody<Option<Handled>>,
) -> Result<V2<[(); 0]>, RestError> {
    let offsets = handled.map(|handled| handled.positions()).transpose()?;
    let instance = node.instances.find(&rights, &group, &name)?;
    instance.ask(|instance| Box::pin(instance.commit(offsets, rights))).await?;
    Ok(V2([]))
}

#[derive(Debug, Serialize)]
pub(super) struct CommittedOffsets {
    offsets: Vec<PartitionOffset>,
}

/// Shows the group's committed offsets, for the given partitions or for all.
#[utoipa::path(
    get,
    path = "/consumers/{group}/instances/{instance}/offsets",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn committed(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath((group, name)): Instance,
    visible: Visible,
    RestBody(requested): RestBody<Option<PartitionNames>>,
) -> Result<V2<CommittedOffsets>, RestError> {
    node.instances.find(&rights, &group, &name)?.ask(|_| Box::pin(async { Ok(()) })).await?;
    let mut committed = node.client(&rights)?.committed_offsets(&group).await?;
    committed.retain(|it, _| visible.topic(it.topic.as_str()));
    if let Some(requested) = requested.map(|requested| requested.topic_partitions()) {
        committed.retain(|partition, _| requested.contains(partition));
    }
    let offsets = committed.iter().map(|(partition, committed)| PartitionOffset {
        topic: partition.topic.as_str().to_owned(),
        partition: partition.partition.0,
        offset: committed.offset.0,
        metadata: Some(String::new()),
    });
    Ok(V2(CommittedOffsets { offsets: offsets.collect() }))
}

/// Seeks to offsets, or to the first records at or after a timestamp.
#[utoipa::path(
    post,
    path = "/consumers/{group}/instances/{instance}/positions",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn seek(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    rights: UserRights,
    RestBody(request): RestBody<NewPositions>,
) -> Result<StatusCode, RestError> {
    let mut positions = request.offsets()?;
    for (partition, time) in request.times()? {
        positions
            .extend(node.find(BTreeSet::from([partition]), LogPoint::At(time), &rights).await?);
    }
    node.move_instance(&group, &name, positions, &rights).await
}

/// Seeks to the beginning of partitions.
#[utoipa::path(
    post,
    path = "/consumers/{group}/instances/{instance}/positions/beginning",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn seek_to_beginning(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    rights: UserRights,
    RestBody(request): RestBody<PartitionNames>,
) -> Result<StatusCode, RestError> {
    let positions = node.find(request.topic_partitions(), LogPoint::Start, &rights).await?;
    node.move_instance(&group, &name, positions, &rights).await
}

/// Seeks to the end of partitions.
#[utoipa::path(
    post,
    path = "/consumers/{group}/instances/{instance}/positions/end",
    tag = "REST Proxy v2",
    params(("group" = String, Path), ("instance" = String, Path)),
    responses((status = 204), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn seek_to_end(
    State(node): State<Arc<Node>>,
    InPath((group, name)): Instance,
    rights: UserRights,
    RestBody(request): RestBody<PartitionNames>,
) -> Result<StatusCode, RestError> {
    let positions = node.find(request.topic_partitions(), LogPoint::End, &rights).await?;
    node.move_instance(&group, &name, positions, &rights).await
}

impl Node {
    /// The positions of partitions at a point of their logs; at the end if there is no such record.
    async fn find(
        &self,
        partitions: BTreeSet<TopicPartition>,
        point: LogPoint,
        rights: &UserRights,
    ) -> Result<Offsets, RestError> {
        for topic_partition in &partitions {
            rights.require_read(topic_partition.topic.as_str())?;
            self.partition(rights, topic_partition.topic.as_str(), topic_partition.partition.0)?;
        }
        let cluster = self.client(rights)?;
        // The ends first: a record that arrives in between must not be skipped.
        let mut found = cluster.log_offsets_of_all(&partitions, LogPoint::End).await?;
        if point != LogPoint::End {
            found.extend(cluster.log_offsets_of_all(&partitions, point).await?);
        }
        let position = |offset| Committed { offset, leader_epoch: LeaderEpoch::NONE };
        Ok(found.into_iter().map(|(it, offset)| (it, position(offset))).collect())
    }

    async fn move_instance(
        &self,
        group: &str,
        name: &str,
        to: Offsets,
        rights: &UserRights,
    ) -> Result<StatusCode, RestError> {
        // Positions get committed.
        to.keys().try_for_each(|it| rights.check(&on_topic(Operation::Read, &it.topic)))?;
        let instance = self.instances.find(rights, group, name)?;
        instance.ask(|instance| Box::pin(instance.seek(to))).await?;
        Ok(StatusCode::NO_CONTENT)
    }
}
