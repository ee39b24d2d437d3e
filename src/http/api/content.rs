//! The whole key or value of a message, unchanged. Lists of messages contain only the beginning of
//! long ones.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_client::consumed::ConsumedRecord;
use ottla_client::reading::PageSize;
use ottla_protocol::ApiKey;
use ottla_record::Header;
use ottla_schema::Notation;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_security::acl::Operation;
use ottla_types::{Offset, TopicName, TopicPartition};

/// A part of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum MessagePart {
    Key,
    Value,
}

/// The form of the content.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct ContentParams {
    /// True for the readable JSON that its schema makes of it.
    #[serde(default)]
    readable: bool,
}

/// Reads the record at an offset of a partition, if there is one.
pub(super) async fn record_at(
    node: &Node,
    rights: &UserRights,
    topic: &TopicName,
    (partition, offset): (i32, i64),
) -> Result<Option<ConsumedRecord>, ApiError> {
    node.clients.throttles(rights).wait(ApiKey::Fetch).await;
    let topic_partition = TopicPartition::new(topic.as_str(), partition);
    let span = Offset(offset)..Offset(offset.saturating_add(1));
    let size = PageSize { records: 1, bytes: usize::MAX };
    let read =
        node.client(rights)?.read_records(&topic_partition, span, size, &node.reading).await?;
    Ok(read.records.into_iter().next())
}

/// Returns the raw bytes of one message's key or value.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/messages/{partition}/{offset}/{part}",
    tag = "messages",
    params(
        ("name" = String, Path),
        ("partition" = i32, Path),
        ("offset" = i64, Path),
        ("part" = inline(MessagePart), Path),
        ContentParams,
    ),
    responses(
        (status = 200, body = Vec<u8>, content_type = "application/octet-stream"),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named((name, partition, offset, part)): Named<(String, i32, i64, MessagePart)>,
    Params(params): Params<ContentParams>,
) -> Result<Response, ApiError> {
    let no_message = || {
        let message =
            format!("partition {partition} of '{name}' has no message at offset {offset}");
        ApiError::new(StatusCode::NOT_FOUND, "OFFSET_OUT_OF_RANGE", message)
    };
    let reading = async {
        node.partitions(&rights, &name, Some(partition))?;
        node.within_quota(&rights, ApiKey::Fetch).await?;
        let topic = TopicName::new(&name);
        // The client's metadata may be old: a deleted topic may have had the same name.
        node.client(&rights)?.refresh(Some(std::slice::from_ref(&topic)), false).await?;
        record_at(&node, &rights, &topic, (partition, offset)).await
    };
    let read = node.decided_by_brokers(&rights, &on_topic(Operation::Read, &name), reading).await;
    let record = match read {
        Err(error) if error.code == "OFFSET_OUT_OF_RANGE" => return Err(no_message()),
        read => read?.ok_or_else(no_message)?,
    };
    let (bytes, what, schema_header) = match part {
        MessagePart::Key => (record.key, "key", KEY_HEADER),
        MessagePart::Value => (record.value, "value", VALUE_HEADER),
    };
    let Some(bytes) = bytes else {
        let message = format!("the {what} of this message is null");
        return Err(ApiError::new(StatusCode::NOT_FOUND, "NULL", message));
    };
    let bytes = match params.readable {
        true => {
            let header = Header::last_value(&record.headers, schema_header).map(|it| &**it);
            let decoded = node.schemas.reader().decode_in(Notation::Readable, &bytes, header);
            let unfit =
                || ApiError::invalid(format!("the {what} of this message fits no known schema"));
            decoded.ok_or_else(unfit)?.json.into_bytes()
        }
        // A slice would keep its whole batch in memory until the client has read it.
        false => bytes.to_vec(),
    };
    let file = attachment(&format!("{name}-{partition}-{offset}.{what}"));
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream")),
        // Browsers must not interpret it as a web page.
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CONTENT_DISPOSITION, file),
    ];
    Ok((headers, bytes).into_response())
}

/// The header that marks a response as a file. Topic names contain no characters that need escaping
/// here.
pub(super) fn attachment(name: &str) -> HeaderValue {
    HeaderValue::try_from(format!("attachment; filename=\"{name}\""))
        .unwrap_or_else(|_| HeaderValue::from_static("attachment"))
}
