//! The requests to queues.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use utoipa::{IntoParams, ToSchema};

use crate::memory::delivery::{Delivery, Probing};
use crate::node::Node;
use crate::queues::pinned::receipts::{Receipt, stale};
use crate::queues::receipts;
use crate::queues::rows::Converter;
use crate::queues::session;
use crate::rest::base::BaseUrl;
use crate::rest::embedded::Decoder;
use crate::rest::error::RestError;
use crate::rest::extract::{InPath, InQuery, RestBody, whole};
use crate::rest::media::Format;
use crate::rest::schemas::SchemaReader;
use crate::rights::{UserRights, on_group, on_topic};
use ottla_client::shares::consumer::Acknowledgement;
use ottla_metadata::features::knows_share_leases;
use ottla_protocol::ApiKey;
use ottla_security::acl::Operation;

/// The most records in a response, and the most receipts in a request.
const MAX_RECORDS: usize = 500;
const DEFAULT_WAIT_MS: u64 = 1_000;
const MAX_WAIT_MS: u64 = 30_000;
/// The length of the JSON at which a response is full. Data with a schema may be much longer as JSON.
const MAX_JSON_BYTES: usize = 8 << 20;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct FetchParams {
    /// The maximum number of records: 1 by default, at most 500.
    max_records: Option<usize>,
    /// The maximum wait for the first record in milliseconds: 1,000 by default, at most 30,000.
    timeout: Option<u64>,
    /// The format of values: string (the default), json, binary, avro, jsonschema or protobuf.
    format: Option<String>,
    /// The format of keys, if it differs from that of values.
    key_format: Option<String>,
}

impl FetchParams {
    fn limits(&self) -> Result<(usize, Duration), RestError> {
        let max_records = self.max_records.unwrap_or(1);
        if !(1..=MAX_RECORDS).contains(&max_records) {
            return Err(RestError::invalid(format!("max_records must be from 1 to {MAX_RECORDS}")));
        }
        let wait_ms = self.timeout.unwrap_or(DEFAULT_WAIT_MS).min(MAX_WAIT_MS);
        Ok((max_records, Duration::from_millis(wait_ms)))
    }

    fn converter(&self, node: &Node) -> Result<Converter, RestError> {
        let decoder = |name: Option<&String>| {
            let format = name.map_or(Some(Format::Text), |name| Format::named(name));
            let format = format.ok_or_else(|| {
                RestError::invalid(
                    "the formats are string, json, binary, avro, jsonschema and protobuf",
                )
            })?;
            let schemas = SchemaReader::new(Arc::clone(&node.schemas));
            Ok::<_, RestError>(Decoder { format, schemas })
        };
        let format = self.format.as_ref();
        Ok(Converter {
            keys: decoder(self.key_format.as_ref().or(format))?,
            values: decoder(format)?,
        })
    }
}

#[derive(Serialize)]
struct Fetched {
    records: Vec<Box<RawValue>>,
    /// The time in which the records have to be settled or renewed.
    #[serde(skip_serializing_if = "Option::is_none")]
    lock_ms: Option<u128>,
    /// The URL of the queue, as the request has named it.
    base_uri: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

/// Fetches records of a topic for a share group. Each has a receipt, and is locked for the caller until it is
/// acknowledged, released or rejected, or the acquisition lock expires.
#[utoipa::path(
    post,
    path = "/queues/{group}/{topic}/fetch",
    tag = "queues for programs",
    params(("group" = String, Path), ("topic" = String, Path), FetchParams),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn fetch(
    State(node): State<Arc<Node>>,
    InPath((group, topic)): InPath<(String, String)>,
    InQuery(params): InQuery<FetchParams>,
    rights: UserRights,
    base: BaseUrl,
    request: Request,
) -> Result<Response, RestError> {
    let rights = as_member(rights, &group, &topic)?;
    let body = whole(request, &()).await;
    if !body.is_ok_and(|body| matches!(body.trim_ascii(), b"" | b"{}")) {
        let message = "a fetch has no body: give its parameters in the URL, as in ?max_records=10";
        return Err(RestError::invalid(message));
    }
    let (limits, mut converter) = (params.limits()?, params.converter(&node)?);
    check_queue(&node, &topic)?;
    node.within_quota(&rights, ApiKey::ShareFetch).await?;
    let cluster = node.clients.shared_by(&rights)?;
    let is_pinned =
        node.image().brokers.values().any(|it| !it.fenced && !knows_share_leases(&it.features));
    let session =
        node.queues.open((&group, &topic), (node.id(), cluster, &node.reading), is_pinned)?;
    let user: Arc<str> = rights.principal().into();
    // The response is counted from the moment at which it is returned.
    let (delivery, written) = Delivery::new(node.memory.responses.charge(0));
    let settings = node.live.current().shares.defaults.for_group(&node.image(), &group);
    let session::Fetched { records: fetched, lock_duration, locks } =
        session.fetch(&user, limits, settings.delivery_count_limit, written).await?;
    let is_last = fetched.iter().any(|(_, it)| it.delivery_count >= settings.delivery_count_limit);
    let mut fetched = fetched.into_iter();
    let allowed = rights.current();

    let (mut records, mut size_bytes) = (Vec::new(), 0);
    let mut reservation = node.memory.responses.charge(0);
    while allowed.is_ok()
        && size_bytes < MAX_JSON_BYTES
        && let Some((receipt, record)) = fetched.next()
    {
        let row = to_raw_value(&converter.row(receipt, &record).await).map_err(unwritable)?;
        size_bytes += row.get().len();
        reservation.resize(size_bytes);
        records.push(row);
    }
    drop(fetched);
    locks.hand_over(&user, records.len()).await;
    allowed?;

    let fetched = Fetched {
        lock_ms: (!records.is_empty()).then_some(lock_duration.as_millis()),
        warning: session.trouble().filter(|_| records.is_empty()).map(|it| it.to_string()),
        base_uri: base.with(&["queues", &group, &topic]),
        records,
    };
    let mut json = serde_json::to_vec(&fetched).map_err(unwritable)?;
    json.shrink_to_fit();
    let (headers, probing) =
        ([(header::CONTENT_TYPE, "application/json")], is_last.then_some(Extension(Probing)));
    Ok((headers, Extension(delivery), probing, json).into_response())
}

/// Fails if nothing could ever be fetched, where a member would just wait.
fn check_queue(node: &Node, topic: &str) -> Result<(), RestError> {
    let image = node.image();
    if image.share_version() == 0 {
        let message = "share groups are off in this cluster: raise the feature share.version";
        return Err(RestError::new(40_903, message));
    }
    image.topic(topic).map(drop).ok_or_else(|| RestError::no_topic(topic))
}

/// A fetch that finds no records asks no broker, so the node has to check it.
fn as_member(rights: UserRights, group: &str, topic: &str) -> Result<UserRights, RestError> {
    Ok(rights
        .with([on_group(Operation::Read, group), on_topic(Operation::Read, topic)].concat())?)
}

fn unwritable(error: serde_json::Error) -> RestError {
    RestError::new(500, error.to_string())
}

/// The acknowledgement type.
#[derive(Debug, Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Settlement {
    /// The records were processed successfully.
    Acknowledge,
    /// The records are to be redelivered.
    Release,
    /// The records cannot be processed. They go to the group's dead-letter queue (DLQ), if it has one.
    Reject,
    /// The records are still being processed. Their acquisition locks are renewed.
    Renew,
}

impl Settlement {
    fn acknowledgement(self) -> Acknowledgement {
        match self {
            Settlement::Acknowledge => Acknowledgement::Accept,
            Settlement::Release => Acknowledgement::Release,
            Settlement::Reject => Acknowledgement::Reject,
            Settlement::Renew => Acknowledgement::Renew,
        }
    }
}

/// The receipts of the records to acknowledge, release, reject or renew.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ReceiptList {
    /// At most 500.
    receipts: Vec<String>,
}

#[derive(Serialize)]
struct Settled {
    /// The first failure, where clients look for errors.
    #[serde(flatten)]
    error: Option<RestError>,
    succeeded: usize,
    failed: Vec<FailedReceipt>,
}

#[derive(Serialize)]
struct FailedReceipt {
    receipt: String,
    #[serde(flatten)]
    error: RestError,
}

/// Acknowledges, releases, rejects or renews fetched records. Each receipt has its own result. The status is
/// that of the first failure.
#[utoipa::path(
    post,
    path = "/queues/{group}/{topic}/{settlement}",
    tag = "queues for programs",
    params(
        ("group" = String, Path),
        ("topic" = String, Path),
        ("settlement" = inline(Settlement), Path),
    ),
    request_body = ReceiptList,
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn settle(
    State(node): State<Arc<Node>>,
    InPath((group, topic, settlement)): InPath<(String, String, Settlement)>,
    rights: UserRights,
    body: Result<RestBody<Option<ReceiptList>>, RestError>,
) -> Result<Response, RestError> {
    let rights = as_member(rights, &group, &topic)?;
    let texts = receipts_in(body)?;
    if matches!(settlement, Settlement::Renew) {
        check_renewal(&node, &group)?;
    }
    let (queue, acknowledgement) = ((&*group, &*topic), settlement.acknowledgement());
    let read: Vec<Read> = texts.iter().map(|text| Read::of(text, &node)).collect();
    let (mut leased, mut pinned) = (Vec::new(), Vec::new());
    for one in &read {
        match one {
            Read::Leased(receipt) => leased.push(*receipt),
            Read::Pinned(receipt) => pinned.push(*receipt),
            Read::Invalid(_) => {}
        }
    }
    let cluster = node.clients.shared_by(&rights)?;
    let (leased, pinned) = tokio::join!(
        receipts::settle(&cluster, queue, &leased, acknowledgement),
        node.queues.settle_pinned(queue, rights.principal(), &pinned, acknowledgement),
    );
    let (mut leased, mut pinned) = (leased.into_iter(), pinned.into_iter());
    let (mut succeeded, mut failed) = (0, Vec::new());
    for (receipt, read) in texts.into_iter().zip(read) {
        let outcome = match read {
            Read::Leased(_) => leased.next(),
            Read::Pinned(_) => pinned.next(),
            Read::Invalid(error) => Some(Err(error)),
        };
        match outcome.unwrap_or_else(|| Err(stale())) {
            Ok(()) => succeeded += 1,
            Err(error) => failed.push(FailedReceipt { receipt, error }),
        }
    }
    let error = failed.first().map(|first| first.error.clone());
    let status = error.as_ref().map_or(StatusCode::OK, RestError::status);
    Ok((status, Json(Settled { error, succeeded, failed })).into_response())
}

/// A receipt in a request.
enum Read {
    Leased(ottla_client::shares::receipts::Receipt),
    Pinned(Receipt),
    Invalid(RestError),
}

impl Read {
    fn of(text: &str, node: &Node) -> Read {
        let pinned = || Receipt::read(text, node.id()).map_or_else(Read::Invalid, Read::Pinned);
        receipts::parse(text).map_or_else(pinned, Read::Leased)
    }
}

/// The brokers would refuse it with the same code as a stale receipt.
fn check_renewal(node: &Node, group: &str) -> Result<(), RestError> {
    if node.live.started_with().shares.defaults.for_group(&node.image(), group).allows_renewal {
        return Ok(());
    }
    Err(RestError::new(40_903, "this group allows no renewal (share.renew.acknowledge.enable)"))
}

fn receipts_in(
    body: Result<RestBody<Option<ReceiptList>>, RestError>,
) -> Result<Vec<String>, RestError> {
    let too_many = || RestError::new(413, format!("send at most {MAX_RECORDS} receipts at once"));
    match body {
        Ok(RestBody(Some(list))) if list.receipts.len() > MAX_RECORDS => Err(too_many()),
        Ok(RestBody(Some(list))) => Ok(list.receipts),
        Ok(RestBody(None)) => Err(RestError::invalid(r#"send the body {"receipts": ["..."]}"#)),
        Err(error) => Err(match error.code {
            413 => too_many(),
            415 => RestError::new(415, "send the receipts as 'Content-Type: application/json'"),
            _ => error,
        }),
    }
}
