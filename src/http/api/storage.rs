//! Shows what of a topic lies on the brokers and what in remote storage, and the requests to the store.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use ottla_client::remote_logs::RemoteLogs;
use ottla_protocol::own::describe_remote_logs::{DescribedRemoteLog, StoreUsage};
use ottla_topic_config::is_tiered;
use ottla_types::NodeId;

/// The longest wait for a broker. The rest is shown without it if it takes longer.
const PATIENCE: Duration = Duration::from_secs(2);

/// The tiered storage status of a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct StorageView {
    /// True if the topic has `remote.storage.enable=true`.
    tiered: bool,
    partitions: Vec<PartitionTiers>,
    /// The partitions whose leader did not answer.
    not_known: Vec<i32>,
    /// Warnings about what fails or is pending. Each names its partition.
    notices: Vec<String>,
    /// The brokers that have remote storage.
    brokers: Vec<BrokerStore>,
}

/// A partition on its leader. Its tiers overlap: records are uploaded before they are deleted locally.
#[derive(Debug, Serialize, ToSchema)]
struct PartitionTiers {
    partition: i32,
    leader: i32,
    /// The log start offset: the first offset in either tier.
    start_offset: i64,
    /// The local log start offset: the first offset on the leader's disk.
    local_start_offset: i64,
    /// The log end offset.
    end_offset: i64,
    /// The size of the leader's local log.
    local_bytes: i64,
    /// Null if the topic is not tiered, or the leader does not have the list of objects yet.
    remote: Option<RemoteTier>,
}

/// The objects of a partition in remote storage.
#[derive(Debug, Serialize, ToSchema)]
struct RemoteTier {
    /// One past the last remote offset; `start_offset` if there is none.
    end_offset: i64,
    objects: i64,
    size_bytes: i64,
    /// The number of closed segments that are not uploaded yet.
    pending_segments: i64,
    pending_bytes: i64,
    /// The objects whose deletion has begun.
    deleting_objects: i64,
    deleting_bytes: i64,
    /// The objects that are not read: mostly those with records that were lost in an unclean leader election.
    diverged_objects: i64,
}

/// One broker's requests to remote storage, for all topics, since the broker started. Every attempt counts.
#[derive(Debug, Serialize, ToSchema)]
struct BrokerStore {
    node_id: i32,
    url: String,
    puts: i64,
    gets: i64,
    heads: i64,
    lists: i64,
    deletes: i64,
    /// The number of those requests that failed.
    failed: i64,
    uploaded_bytes: i64,
    downloaded_bytes: i64,
    /// The current size of the broker's cache.
    cache_bytes: i64,
}

/// Shows which records of a topic are local and which are in remote storage.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/storage",
    tag = "topics",
    params(("name" = String, Path)),
    responses((status = 200, body = StorageView), (status = "default", body = Refused))
)]
pub(super) async fn of_topic(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
) -> Result<Json<StorageView>, ApiError> {
    let topic = node.known_topic(&rights, &name)?;
    let tiered = is_tiered(&topic.configs);
    let logs = node.client(&rights)?.remote_logs(&topic_partitions(&topic), PATIENCE).await?;
    Ok(Json(view(tiered, &logs)))
}

fn view(tiered: bool, logs: &RemoteLogs) -> StorageView {
    let unknown = logs.partitions.iter().filter(|(_, described)| described.is_err());
    let stores = logs.stores.iter();
    StorageView {
        tiered,
        partitions: logs.partitions.values().flatten().map(|(at, log)| tiers(*at, log)).collect(),
        not_known: unknown.map(|(name, _)| name.partition.0).collect(),
        notices: logs.notices().map(|(_, notice)| notice).collect(),
        brokers: stores.map(|(broker, (url, usage))| store(*broker, url, usage)).collect(),
    }
}

fn tiers(leader: NodeId, log: &DescribedRemoteLog) -> PartitionTiers {
    PartitionTiers {
        partition: log.partition,
        leader: leader.0,
        start_offset: log.log_start_offset,
        local_start_offset: log.local_start_offset,
        end_offset: log.log_end_offset,
        local_bytes: log.local_bytes,
        remote: log.is_claimed.then(|| RemoteTier {
            end_offset: log.tiered_end_offset.max(log.log_start_offset),
            objects: log.objects,
            size_bytes: log.remote_bytes,
            pending_segments: log.pending_segments,
            pending_bytes: log.pending_bytes,
            deleting_objects: log.deleting_objects,
            deleting_bytes: log.deleting_bytes,
            diverged_objects: log.diverged_objects,
        }),
    }
}

fn store(broker: NodeId, url: &str, usage: &StoreUsage) -> BrokerStore {
    BrokerStore {
        node_id: broker.0,
        url: url.to_owned(),
        puts: usage.puts,
        gets: usage.gets,
        heads: usage.heads,
        lists: usage.lists,
        deletes: usage.deletes,
        failed: usage.failed,
        uploaded_bytes: usage.uploaded_bytes,
        downloaded_bytes: usage.downloaded_bytes,
        cache_bytes: usage.cache_bytes,
    }
}
