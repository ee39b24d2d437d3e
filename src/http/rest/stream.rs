//! Produces a stream of records to a topic (version 3). Each record is a JSON object, and gets its
//! own response while further ones may still arrive. So the status only tells that there are responses:
//! each has a number and, if it is an error, a sentence.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{StreamExt, stream};
use serde::Serialize;

use crate::error::ApiError;
use crate::memory::upload::Upload;
use crate::node::Node;
use crate::rest::error::RestError;
use crate::rest::extract::InPath;
use crate::rest::media::is_json;
use crate::rest::objects::Objects;
use crate::rest::record::{Described, Kind, convert};
use crate::rest::schemas::Finder;
use crate::rest::writers::Outcome;
use crate::rights::{UserRights, on_topic};
use ottla_protocol::ApiKey;
use ottla_security::acl::Operation;
use ottla_types::TimestampMs;

/// The longest throttle time that a stream waits for. A response has to begin within 40 s.
const MAX_THROTTLE: Duration = Duration::from_secs(15);

/// The response to a record.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum RecordResponse<'a> {
    Produced(Produced<'a>),
    Refused(RestError),
}

#[derive(Debug, Serialize)]
struct Produced<'a> {
    error_code: u32,
    cluster_id: &'a str,
    topic_name: &'a str,
    partition_id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    offset: Option<i64>,
    timestamp: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Kind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Kind>,
}

/// Produces one or more records to a topic.
#[utoipa::path(
    post,
    path = "/v3/clusters/{cluster_id}/topics/{topic}/records",
    tag = "REST Proxy v3",
    params(("cluster_id" = String, Path), ("topic" = String, Path)),
    responses((status = 200, description = "The offset or the error of each record"), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn produce(
    State(node): State<Arc<Node>>,
    InPath((cluster_id, topic)): InPath<(String, String)>,
    rights: UserRights,
    request: Request,
) -> Result<Response, RestError> {
    let rights = rights.with(on_topic(Operation::Write, &topic))?;
    if !is_json(request.headers()) {
        return Err(RestError::new(415, "send records as 'Content-Type: application/json'"));
    }
    node.check_cluster(&cluster_id)?;
    let body = Upload::in_parts(request.into_body(), Arc::clone(&node.memory));
    let finder =
        Finder::new(Arc::clone(&node.schemas), Arc::clone(&node.clients), &topic, rights.clone());
    let target = Target { node, cluster_id, topic, finder, rights };
    let mut producing = Producing { target, body, objects: Objects::default(), has_ended: false };
    let first = producing.responses().await;
    let first = first.ok_or_else(|| RestError::new(42_206, "the request has no records"))?;
    let rest = stream::unfold(producing, |mut producing| async {
        Some((producing.responses().await?, producing))
    });
    let responses = stream::iter([first]).chain(rest).map(Ok::<Bytes, Infallible>);
    // Compression would hold answers back until there are many.
    let headers =
        [(header::CONTENT_TYPE, "application/json"), (header::CONTENT_ENCODING, "identity")];
    Ok((headers, Body::from_stream(responses)).into_response())
}

/// A request whose records are being produced.
struct Producing {
    target: Target,
    body: Upload,
    objects: Objects,
    has_ended: bool,
}

impl Producing {
    /// Produces the records that have arrived and returns the responses to them; none at the end.
    async fn responses(&mut self) -> Option<Bytes> {
        while !self.has_ended {
            let (mut arrived, mut error) = (Vec::new(), None);
            loop {
                match self.objects.next() {
                    Ok(Some(object)) => arrived.push(object),
                    Ok(None) => break,
                    Err(wrong) => {
                        error = Some(wrong);
                        break;
                    }
                }
            }
            if arrived.is_empty() && error.is_none() {
                match self.body.next().await {
                    Ok(Some(bytes)) => {
                        self.objects.add(&bytes);
                        continue;
                    }
                    Err(broken) => error = Some(broken.into()),
                    Ok(None) => error = self.objects.end().err(),
                }
                self.has_ended = true;
            }
            self.has_ended |= error.is_some();
            let mut responses = Vec::new();
            if !arrived.is_empty() {
                let admitted = async {
                    self.target.within_quota().await?;
                    self.body.reserve_to_parse().await
                };
                match admitted.await {
                    Ok(_reservation) => responses = self.target.write(arrived).await,
                    Err(busy) => (error, self.has_ended) = (Some(busy.into()), true),
                }
            }
            self.body.release(self.objects.shrink());
            if let Some(error) = error {
                line(&mut responses, &RecordResponse::Refused(error));
            }
            if !responses.is_empty() {
                return Some(responses.into());
            }
        }
        None
    }
}

/// The topic to which the records go.
struct Target {
    node: Arc<Node>,
    cluster_id: String,
    topic: String,
    finder: Finder,
    rights: UserRights,
}

impl Target {
    /// Slows the stream down to its user's quota. If it had to wait too long, it ends, and leaves no gap.
    async fn within_quota(&self) -> Result<(), ApiError> {
        let throttles = self.node.clients.throttles(&self.rights);
        if throttles.remaining(ApiKey::Produce) > MAX_THROTTLE {
            throttles.check(ApiKey::Produce)?;
        }
        throttles.wait(ApiKey::Produce).await;
        Ok(())
    }

    /// Produces records, and returns the responses to them.
    async fn write(&mut self, objects: Vec<Bytes>) -> Vec<u8> {
        let (mut records, mut described) = (Vec::new(), Vec::new());
        for object in objects {
            let now = self.node.clock.stamp_time();
            let converted = convert(&mut self.finder, &object, now).await;
            described.push(converted.map(|(record, described)| {
                records.push(record);
                described
            }));
        }
        let count = records.len();
        let outcomes = match count {
            0 => Vec::new(),
            _ => match self.node.write_records(&self.topic, records, &self.rights).await {
                Ok(outcomes) => outcomes,
                Err(error) => vec![Err(error); count],
            },
        };
        let (mut responses, mut outcomes) = (Vec::new(), outcomes.into_iter());
        for described in described {
            let response = match described {
                Err(error) => RecordResponse::Refused(error),
                Ok(described) => match outcomes.next() {
                    Some(outcome) => self.response(outcome, described),
                    None => break,
                },
            };
            line(&mut responses, &response);
        }
        responses
    }

    fn response(&self, outcome: Outcome, described: Described) -> RecordResponse<'_> {
        match outcome {
            Err(error) => RecordResponse::Refused(error),
            Ok(written) => RecordResponse::Produced(Produced {
                error_code: 200,
                cluster_id: &self.cluster_id,
                topic_name: &self.topic,
                partition_id: written.partition.0,
                offset: written.offset.map(|offset| offset.0),
                timestamp: moment(described.timestamp),
                key: described.key,
                value: described.value,
            }),
        }
    }
}

/// Writes a response as a line.
fn line(out: &mut Vec<u8>, response: &RecordResponse<'_>) {
    match serde_json::to_vec(response) {
        Ok(text) => out.extend(text),
        Err(error) => tracing::error!(%error, "an answer to a record could not be written"),
    }
    out.extend(b"\r\n");
}

fn moment(time: TimestampMs) -> String {
    format!("{}T{}Z", time.date(), time.time_of_day())
}
