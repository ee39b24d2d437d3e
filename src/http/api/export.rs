//! Exports messages as a file, as JSON lines or a table (CSV). It is written while the messages are
//! read, so topics of any size can be exported. If an error occurs, the connection is cut off,
//! which browsers report as a failed download.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::stream::{BoxStream, once, unfold};
use futures::{StreamExt, TryStreamExt};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use crate::api::content::{attachment, record_at};
use crate::api::csv::cell;
use crate::api::message::{Data, Message};
use crate::api::messages::{From, PageParams};
use crate::api::search::{SearchEvent, begin};
use crate::api::search_params::{Case, Order, SearchParams, SearchPlace};
use crate::api::selection::{Selection, check_readable};
use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_client::import::COLUMNS;
use ottla_net::requester::Throttles;
use ottla_protocol::ApiKey;
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, TimestampMs, TopicName};

/// The time between two parts of a throttled export.
const PACE: Duration = Duration::from_secs(2);
/// Makes spreadsheets read the file as UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The selection of messages, and the format of the file.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct ExportParams {
    /// `jsonl`: one message per line, as this API shows it. `csv`: a table for a spreadsheet. A
    /// cell gets a leading apostrophe if a spreadsheet would otherwise convert its text.
    #[param(inline)]
    format: Format,
    /// The separator between the cells of a table; by default a comma.
    #[param(inline)]
    separator: Option<Separator>,
    /// Only this partition.
    partition: Option<i32>,
    /// Start at this offset; needs a partition.
    offset: Option<i64>,
    /// Start at the first message at or after this timestamp.
    timestamp_ms: Option<i64>,
    /// `start`: the oldest first; `end`: the newest first, the default.
    #[param(inline)]
    from: Option<From>,
    /// Only messages with this text. Case is ignored unless `case=exact`.
    query: Option<String>,
    /// The part of the message to search.
    #[serde(rename = "in")]
    #[param(inline)]
    place: Option<SearchPlace>,
    #[param(inline)]
    case: Option<Case>,
    /// The JSON path of the value's field to search, such as `customer.name`.
    json_path: Option<String>,
    /// The maximum number of messages to export; by default all that exist now.
    limit: Option<usize>,
}

/// The format of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Format {
    Jsonl,
    Csv,
}

/// The separator between cells. Spreadsheets expect a semicolon in countries with a decimal comma.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Separator {
    #[default]
    Comma,
    Semicolon,
    Tab,
}

impl Separator {
    fn char(self) -> char {
        match self {
            Separator::Comma => ',',
            Separator::Semicolon => ';',
            Separator::Tab => '\t',
        }
    }
}

impl ExportParams {
    fn is_search(&self) -> bool {
        let is_said = |text: &Option<String>| text.as_deref().is_some_and(|text| !text.is_empty());
        is_said(&self.query) || is_said(&self.json_path)
    }

    fn page(&self) -> PageParams {
        PageParams {
            partition: self.partition,
            offset: self.offset,
            timestamp_ms: self.timestamp_ms,
            from: self.from,
            ..Default::default()
        }
    }

    fn search(&self) -> SearchParams {
        SearchParams {
            query: self.query.clone().unwrap_or_default(),
            place: self.place,
            case: self.case,
            order: (self.from != Some(From::Start)).then_some(Order::Newest),
            json_path: self.json_path.clone(),
            partition: self.partition,
            from_ms: self.timestamp_ms,
            offset: self.offset,
            limit: None,
        }
    }
}

/// Exports messages of a topic as a file.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/export",
    tag = "messages",
    params(("name" = String, Path), ExportParams),
    responses(
        (status = 200, content((String = "application/jsonl"), (String = "text/csv"))),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn export(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Params(params): Params<ExportParams>,
) -> Result<Response, ApiError> {
    let rights = rights.with(on_topic(Operation::Read, &name))?;
    node.within_quota(&rights, ApiKey::Fetch).await?;
    let held = (node.stream_slot()?, node.memory.scan(&rights).await?);
    let limit = params.limit.unwrap_or(usize::MAX);
    let messages = match params.is_search() {
        true => found(&node, &rights, &name, &params.search(), limit).await?,
        false => {
            let selection = Selection::of(&node, &rights, &name, &params.page()).await?;
            selected(Arc::clone(&node), selection, limit)
        }
    };
    let separator = params.separator.unwrap_or_default().char();
    let (kind, ending, first) = match params.format {
        Format::Jsonl => ("application/jsonl", "jsonl", String::new()),
        Format::Csv => ("text/csv; charset=utf-8", "csv", head(separator)),
    };
    let (format, throttles) = (params.format, node.clients.throttles(&rights));
    let (mut schemas, topic) = (node.schemas.reader(), name.clone());
    let lines = messages.map(move |messages| {
        // Kept until the stream ends, and then given back.
        let _held = &held;
        let messages = messages.map_err(broken_off)?;
        let mut text = String::new();
        for message in messages {
            let message = &message.decoded(&mut schemas, &topic, None);
            match format {
                Format::Jsonl => {
                    text.push_str(&serde_json::to_string(message).map_err(io::Error::other)?);
                    text.push('\n');
                }
                Format::Csv => row(&mut text, message, separator)?,
            }
        }
        Ok::<_, io::Error>(Bytes::from(text))
    });
    let parts =
        lines.map_ok(move |lines| paced(lines, Arc::clone(&throttles)).map(Ok)).try_flatten();
    // For each part: a throttled page may take minutes.
    let lines =
        parts.map(move |part: io::Result<Bytes>| rights.current().map_err(broken_off).and(part));
    // Fused, because the compression layer polls again after the end.
    let lines = once(async { Ok(Bytes::from(first)) }).chain(lines).fuse();
    let body = Body::from_stream(lines);
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(kind)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CONTENT_DISPOSITION, attachment(&format!("{name}.{ending}"))),
    ];
    Ok((StatusCode::OK, headers, body).into_response())
}

fn broken_off(error: ApiError) -> io::Error {
    tracing::warn!("an export was broken off: {}", error.message);
    io::Error::other(error.message)
}

/// Spreads `lines` over the user's throttle time. Proxies and this node end a connection that is silent for long.
fn paced(lines: Bytes, throttles: Arc<Throttles>) -> BoxStream<'static, Bytes> {
    let next = |(mut rest, throttles): (Bytes, Arc<Throttles>)| async move {
        if rest.is_empty() {
            throttles.wait(ApiKey::Fetch).await;
            return None;
        }
        let remaining = throttles.remaining(ApiKey::Fetch);
        if !remaining.is_zero() {
            tokio::time::sleep(remaining.min(PACE)).await;
        }
        let parts = usize::try_from(remaining.as_secs() / PACE.as_secs() + 1).unwrap_or(usize::MAX);
        Some((rest.split_to(rest.len().div_ceil(parts)), (rest, throttles)))
    };
    unfold((lines, throttles), next).boxed()
}

type Messages = BoxStream<'static, Result<Vec<Message>, ApiError>>;

/// Streams the first `limit` messages of a selection.
fn selected(node: Arc<Node>, selection: Selection, limit: usize) -> Messages {
    let next = |(node, mut selection, left): (Arc<Node>, Selection, usize)| async move {
        if left == 0 {
            return None;
        }
        match selection.next(&node).await {
            Ok(messages) if messages.is_empty() => None,
            Ok(mut messages) => {
                messages.truncate(left);
                let left = left - messages.len();
                Some((Ok(messages), (node, selection, left)))
            }
            Err(error) => Some((Err(error), (node, selection, 0))),
        }
    };
    unfold((node, selection, limit), next).boxed()
}

/// Streams the first `limit` messages that a search finds, each of them whole.
async fn found(
    node: &Arc<Node>,
    rights: &UserRights,
    name: &str,
    params: &SearchParams,
    limit: usize,
) -> Result<Messages, ApiError> {
    let events = begin(node, rights, name, params, limit.max(1)).await?;
    let found = events.filter_map(|event| async { matched(event).transpose() });
    Ok(completed(Arc::clone(node), rights.clone(), TopicName::new(name), found.boxed()))
}

/// Returns the message in a search event, if it has one. An error if the search is incomplete,
/// because messages would be missing from the file.
fn matched(event: SearchEvent) -> Result<Option<Message>, ApiError> {
    match event {
        SearchEvent::Match(message) => Ok(Some(*message)),
        SearchEvent::Progress(_) => Ok(None),
        SearchEvent::Done(done) => {
            check_readable(&done.unreadable)?;
            if done.reason == "budget" {
                let message = "the search came to its bound: narrow it by partition or time";
                return Err(ApiError::invalid(message));
            }
            Ok(None)
        }
        SearchEvent::Failed(refused) => {
            Err(ApiError::kafka(ErrorCode::UnknownServerError, refused.error.message))
        }
    }
}

/// Reads messages again if they were not kept whole.
fn completed(
    node: Arc<Node>,
    rights: UserRights,
    topic: TopicName,
    found: BoxStream<'static, Result<Message, ApiError>>,
) -> Messages {
    let complete = move |found: Result<Message, ApiError>| {
        let (node, rights, topic) = (Arc::clone(&node), rights.clone(), topic.clone());
        async move {
            let found = found?;
            if !found.is_cut() {
                return Ok(vec![found]);
            }
            let record = record_at(&node, &rights, &topic, (found.partition, found.offset)).await?;
            let whole = |record| Message {
                transaction: found.transaction,
                ..Message::of(record, usize::MAX)
            };
            // It may have been deleted meanwhile.
            Ok(record.iter().map(whole).collect())
        }
    };
    found.then(complete).boxed()
}

fn head(separator: char) -> String {
    let separator = separator.to_string();
    format!("{BYTE_ORDER_MARK}{}\r\n", COLUMNS.join(&separator))
}

/// The column beside a key or value tells null, an empty text and base64 apart.
fn row(out: &mut String, message: &Message, separator: char) -> io::Result<()> {
    let data = |data: &Option<Data>| match data.as_ref().map(Data::content) {
        Some((content, kind)) => (content.to_owned(), kind),
        None => (String::new(), "null"),
    };
    let time = TimestampMs(message.timestamp_ms);
    let time = match time.0 {
        ..0 => String::new(),
        _ => format!("{}T{}Z", time.date(), time.time_of_day()),
    };
    let ((key, key_is), (value, value_is)) = (data(&message.key), data(&message.value));
    let headers = match message.headers.is_empty() {
        true => String::new(),
        false => serde_json::to_string(&message.headers).map_err(io::Error::other)?,
    };
    let place = format!("{}{separator}{}{separator}{time}", message.partition, message.offset);
    out.push_str(&place);
    let [key_decoded, value_decoded] = [&message.key, &message.value]
        .map(|data| data.as_ref().and_then(Data::readable).unwrap_or_default());
    for (text, is_data) in [
        (key.as_str(), true),
        (key_is, false),
        (&value, true),
        (value_is, false),
        (&headers, true),
        (message.transaction.unwrap_or_default(), false),
        (key_decoded, true),
        (value_decoded, true),
    ] {
        out.push(separator);
        match is_data {
            true => cell(out, text, separator),
            false => out.push_str(text),
        }
    }
    out.push_str("\r\n");
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn csv_row_distinguishes_null_empty_text_and_bytes() {
        let data = |bytes: &[u8]| Some(Data::beginning(bytes, bytes.len(), usize::MAX));
        let message = |key, value, headers| Message {
            partition: 3,
            offset: 42,
            timestamp_ms: 1_000_000_000_123,
            timestamp_type: "create_time",
            key,
            value,
            headers,
            ..Message::default()
        };
        let trace = vec![("trace".to_owned(), data(b"7"))];
        for (message, expected) in [
            (message(None, data(b""), vec![]), "null,,text,,,,\r\n"),
            (message(data(b"=1"), data(&[0xff, 0]), vec![]), "'=1,text,/wA=,base64,,,,\r\n"),
            (
                message(data(b"k"), data(b"a,b"), trace),
                "k,text,\"a,b\",text,\"[[\"\"trace\"\",{\"\"text\"\":\"\"7\"\"}]]\",,,\r\n",
            ),
        ] {
            let mut out = String::new();
            row(&mut out, &message, ',').unwrap();
            let rest = out.strip_prefix("3,42,2001-09-09T01:46:40.123Z,").expect(&out);
            assert_eq!(rest.trim_start_matches(','), expected, "{out}");
        }
    }
}
