//! A record of version 3, from its JSON.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::rest::embedded::{Encoding, encode};
use crate::rest::error::RestError;
use crate::rest::extract::read;
use crate::rest::media::Format;
use crate::rest::schemas::{Finder, SchemaSelector};
use ottla_client::ClientFailure;
use ottla_client::producer::ProducerRecord;
use ottla_record::Header;
use ottla_record::delay::due_of;
use ottla_types::datetime::parse_datetime;
use ottla_types::subject_strategy::SubjectStrategy;
use ottla_types::{ErrorCode, PartitionId, TimestampMs};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    partition_id: Option<i32>,
    #[serde(borrow, default)]
    headers: Vec<HeaderIn<'a>>,
    #[serde(borrow)]
    key: Option<Data<'a>>,
    #[serde(borrow)]
    value: Option<Data<'a>>,
    timestamp: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderIn<'a> {
    name: String,
    /// In base64.
    #[serde(borrow)]
    value: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Data<'a> {
    #[serde(rename = "type")]
    format: Option<String>,
    schema: Option<String>,
    schema_id: Option<i32>,
    schema_version: Option<i32>,
    subject: Option<String>,
    subject_name_strategy: Option<String>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

/// The form in which a key or value was written.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Kind {
    #[serde(rename = "type")]
    format: String,
    #[serde(flatten)]
    schema: Option<SchemaView>,
    size: usize,
}

#[derive(Debug, Clone, Serialize)]
struct SchemaView {
    subject: String,
    schema_id: i32,
    schema_version: i32,
}

/// What the answer tells of a record besides its place.
pub(super) struct Described {
    pub timestamp: TimestampMs,
    pub key: Option<Kind>,
    pub value: Option<Kind>,
}

/// Converts a record. Without a timestamp it has been created `now`.
pub(super) async fn convert(
    finder: &mut Finder,
    json: &[u8],
    now: TimestampMs,
) -> Result<(ProducerRecord, Described), RestError> {
    let record: Record<'_> = read(json)?;
    let timestamp = match &record.timestamp {
        None => now,
        Some(text) => parse_datetime(text)
            .map_err(|wrong| RestError::invalid(format!("timestamp: {wrong}")))?,
    };
    let (key, key_kind) = side(finder, "key", record.key).await?;
    let (value, value_kind) = side(finder, "value", record.value).await?;
    let headers = record.headers.into_iter().map(|header| {
        let value =
            encode(Format::Binary, header.value).map_err(|error| within("headers", error))?;
        Ok(Header { key: header.name.into(), value })
    });
    let record = ProducerRecord {
        partition: record.partition_id.map(PartitionId),
        timestamp: Some(timestamp),
        key,
        value,
        headers: headers.collect::<Result<_, RestError>>()?,
        token: 0,
    };
    check_delay(&record.headers, timestamp, now)?;
    Ok((record, Described { timestamp, key: key_kind, value: value_kind }))
}

/// Refuses what the leader would refuse. There the other records of the batch would fail with it.
fn check_delay(
    headers: &[Header],
    timestamp: TimestampMs,
    now: TimestampMs,
) -> Result<(), RestError> {
    let headers = headers.iter().map(|header| (&header.key[..], header.value.as_deref()));
    due_of(headers, timestamp, now).map(drop).map_err(|error| {
        let message = Some(error.to_string());
        ClientFailure::Refused { code: ErrorCode::InvalidRecord, message }.into()
    })
}

/// Converts a part of a record, `key` or `value`.
async fn side(
    finder: &mut Finder,
    part: &'static str,
    data: Option<Data<'_>>,
) -> Result<(Option<Bytes>, Option<Kind>), RestError> {
    let Some(data) = data else { return Ok((None, None)) };
    let json = data.data;
    let converted = async {
        let (encoding, format) = encoding(finder, part, data).await?;
        let bytes = encoding.encode(json)?;
        let schema = match encoding {
            Encoding::Schema(schema) => Some(SchemaView {
                subject: schema.version.subject.to_string(),
                schema_id: schema.version.id,
                schema_version: schema.version.version,
            }),
            Encoding::Plain(_) | Encoding::Unknown(_) => None,
        };
        let size = bytes.as_ref().map_or(0, Bytes::len);
        Ok((bytes, Some(Kind { format: format.name().to_ascii_uppercase(), schema, size })))
    };
    converted.await.map_err(|error| within(part, error))
}

/// Finds out how data becomes bytes. Without a type it has a schema.
async fn encoding(
    finder: &mut Finder,
    part: &'static str,
    data: Data<'_>,
) -> Result<(Encoding, Format), RestError> {
    let format = data.format.as_deref().map(|name| {
        Format::named(name).ok_or_else(|| RestError::invalid(format!("'{name}' is no type")))
    });
    let format = format.transpose()?;
    let strategy = match data.subject_name_strategy.as_deref() {
        None | Some("TOPIC_NAME") => SubjectStrategy::Topic,
        Some("RECORD_NAME") => SubjectStrategy::Record,
        Some("TOPIC_RECORD_NAME") => SubjectStrategy::TopicRecord,
        Some(other) => {
            let message = format!(
                "'{other}' is no strategy: use TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME"
            );
            return Err(RestError::invalid(message));
        }
    };
    let selector = SchemaSelector {
        schema_type: format.and_then(Format::schema_type),
        id: data.schema_id,
        version: data.schema_version,
        text: data.schema,
        subject: data.subject,
        strategy,
    };
    match format {
        Some(format) if format.schema_type().is_none() => match selector
            == SchemaSelector::default()
        {
            true => Ok((Encoding::Plain(format), format)),
            false => {
                Err(RestError::invalid(format!("data of the type {} has no schema", format.name())))
            }
        },
        _ => {
            let schema = finder.find(part, selector).await?;
            let format = Format::of_schema(schema.version.content.schema_type);
            Ok((Encoding::Schema(schema), format))
        }
    }
}

/// Names the part of the record that is wrong.
fn within(name: &str, error: RestError) -> RestError {
    RestError::new(error.code, format!("{name}: {}", error.message))
}
