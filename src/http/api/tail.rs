//! Streams a topic's new messages.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::api::message::{MAX_SHOWN_BYTES, Message};
use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::stream::{StreamEvent, respond};
use ottla_client::consumer::{Consumer, Start};
use ottla_client::log_offsets::LogPoint;
use ottla_protocol::ApiKey;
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
    Message(Message),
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
    let consumer = Consumer::start(cluster, node.reading.clone(), from_now).await?;
    // The consumer fetches no faster than the client reads, and ends with the stream.
    let state = Some((consumer, node.schemas.reader(), Arc::clone(&node)));
    let events = futures::stream::unfold(state, |state| async {
        let (mut consumer, mut reader, node) = state?;
        match consumer.next().await.map_err(ApiError::from) {
            Ok(record) => {
                reader.renew(node.schemas.view());
                let message = Message::of(record, MAX_SHOWN_BYTES).decoded(&mut reader);
                let message = message.with_delay(node.clock.wall());
                Some((TailEvent::Message(message), Some((consumer, reader, node))))
            }
            Err(error) => Some((TailEvent::Failed(error.body()), None)),
        }
    });
    respond(&node, rights, events.boxed())
}
