//! Streams a topic's new messages.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::api::message::{MAX_SHOWN_BYTES, Message, mark_transactions};
use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::stream::{StreamEvent, respond};
use ottla_client::Cluster;
use ottla_client::consumer::{Consumer, Start};
use ottla_client::log_offsets::LogPoint;
use ottla_protocol::ApiKey;
use ottla_schema::reader::Reader;
use ottla_security::acl::Operation;

/// The selection of messages.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct TailParams {
    /// Only this partition.
    partition: Option<i32>,
}

/// An event in the stream.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
enum TailEvent {
    Message(Box<Message>),
    Failed(Refused),
}

impl StreamEvent for TailEvent {
    fn name(&self) -> &'static str {
        match self {
            TailEvent::Message(_) => "message",
            TailEvent::Failed(_) => "failed",
        }
    }
}

/// Tails a topic.
///
/// Server-sent events: `message` for each new message, and `failed` if the stream ends because of
/// an error.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/tail",
    tag = "messages",
    params(("name" = String, Path), TailParams),
    responses(
        (status = 200, body = TailEvent, content_type = "text/event-stream"),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn follow(
    State(node): State<Arc<Node>>,
    Named(name): Named<String>,
    Params(params): Params<TailParams>,
    rights: UserRights,
) -> Result<Response, ApiError> {
    let rights = rights.with(on_topic(Operation::Read, &name))?;
    node.within_quota(&rights, ApiKey::Fetch).await?;
    let partitions = node.partitions(&rights, &name, params.partition)?;
    let cluster = node.client(&rights)?;
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let from_now = ends.into_iter().map(|(partition, end)| (partition, Start::At(end))).collect();
    let consumer = Consumer::start(Arc::clone(&cluster), node.reading.clone(), from_now).await?;
    // The consumer fetches no faster than the client reads, and ends with the stream.
    let tail = Tail {
        consumer,
        cluster,
        reader: node.schemas.reader(),
        node: Arc::clone(&node),
        topic: name,
    };
    let events = futures::stream::unfold(Some(tail), |tail| async {
        let mut tail = tail?;
        Some(match tail.next().await {
            Ok(messages) => {
                (messages.into_iter().map(Box::new).map(TailEvent::Message).collect(), Some(tail))
            }
            Err(error) => (vec![TailEvent::Failed(error.body())], None),
        })
    });
    let events = events.flat_map(futures::stream::iter);
    respond(&node, rights, events.boxed())
}

struct Tail {
    consumer: Consumer,
    cluster: Arc<Cluster>,
    reader: Reader,
    node: Arc<Node>,
    topic: String,
}

impl Tail {
    /// Waits for messages. It takes several, as one request tells of their transactions.
    async fn next(&mut self) -> Result<Vec<Message>, ApiError> {
        self.consumer.fill_until_ready().await?;
        self.reader.renew(self.node.schemas.view());
        let (mut messages, mut memory_bytes) = (Vec::new(), 0);
        while memory_bytes < MAX_SHOWN_BYTES
            && let Some(record) = self.consumer.take_one()
        {
            let message = Message::of(&record, MAX_SHOWN_BYTES).decoded(
                &mut self.reader,
                &self.topic,
                Some(&record),
            );
            memory_bytes += message.memory_bytes();
            messages.push(message.with_delay(self.node.clock.wall()));
        }
        mark_transactions(&self.cluster, &self.topic, &mut messages).await?;
        Ok(messages)
    }
}
