//! The cluster's traffic in the last half hour.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use futures::{Stream, StreamExt};
use serde::Serialize;
use utoipa::ToSchema;

use crate::node::Node;
use crate::rights::ClusterViewer;
use ottla_client::activity::{ActivityWanted, ClusterActivity};
use ottla_protocol::own::describe_activity::ActivitySample;
use ottla_types::{Bandwidth, TopicPartition};

/// The longest wait for the brokers' answers.
const PATIENCE: Duration = Duration::from_secs(3);
/// The interval between checks for a new sample. Samples are taken every five seconds.
const PAUSE: Duration = Duration::from_millis(2_500);

/// The cluster's throughput over time.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Throughput {
    /// The time between two samples.
    interval_ms: i64,
    /// The samples, the oldest first.
    samples: Vec<Sample>,
}

/// The total throughput of all brokers, per second.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
pub(super) struct Sample {
    at_ms: i64,
    bytes_in: i64,
    bytes_out: i64,
    records_in: i64,
}

impl From<&ActivitySample> for Sample {
    fn from(sample: &ActivitySample) -> Sample {
        let &ActivitySample { at_ms, bytes_in, bytes_out, records_in, .. } = sample;
        Sample { at_ms, bytes_in, bytes_out, records_in }
    }
}

impl Node {
    /// The average traffic of partitions; empty if the brokers did not answer.
    pub(super) async fn bandwidth(&self) -> BTreeMap<TopicPartition, Bandwidth> {
        let request = async {
            let cluster = self.own_client().ok()?;
            tokio::time::timeout(PATIENCE, cluster.bandwidth()).await.ok()?.ok()
        };
        request.await.unwrap_or_default()
    }

    /// The brokers' recent activity; empty if they did not answer.
    pub(super) async fn activity(&self) -> Arc<ClusterActivity> {
        let wanted = ActivityWanted { with_topics: true, ..Default::default() };
        let cluster = self.own_client();
        let request = async move {
            let cluster = cluster.ok()?;
            tokio::time::timeout(PATIENCE, cluster.activity(&wanted)).await.ok()?.ok()
        };
        self.activity.get(&self.clock, async { request.await.unwrap_or_default() }).await
    }
}

/// Shows the cluster's throughput in the last half hour.
#[utoipa::path(
    get,
    path = "/api/v1/throughput",
    tag = "cluster",
    responses((status = 200, body = Throughput))
)]
pub(super) async fn show(State(node): State<Arc<Node>>, _: ClusterViewer) -> Json<Throughput> {
    let activity = node.activity().await;
    Json(Throughput {
        interval_ms: activity.interval_ms,
        samples: activity.samples.iter().map(Into::into).collect(),
    })
}

/// Streams each new sample.
pub(super) fn samples(node: Arc<Node>) -> impl Stream<Item = Sample> + Send + 'static {
    let next = |(node, last): (Arc<Node>, Option<i64>)| async move {
        if last.is_some() {
            tokio::time::sleep(PAUSE).await;
        }
        let activity = node.activity().await;
        let newest = activity.samples.last().map_or(0, |sample| sample.at_ms);
        let last = last.unwrap_or(newest);
        let new = activity.samples.iter().filter(|sample| sample.at_ms > last);
        let new: Vec<Sample> = new.map(Sample::from).collect();
        Some((futures::stream::iter(new), (node, Some(newest.max(last)))))
    };
    futures::stream::unfold((node, None), next).flatten().boxed()
}
