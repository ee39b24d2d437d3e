//! Produces the records of a request to a topic or to a partition (version 2).

use std::fmt;
use std::sync::Arc;

use axum::extract::{Request, State};
use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use crate::error::ApiError;
use crate::node::Node;
use crate::rest::embedded::Encoding;
use crate::rest::error::RestError;
use crate::rest::extract::{InPath, read, whole};
use crate::rest::media::{Format, V2};
use crate::rest::schemas::{Finder, SchemaSelector};
use crate::rest::writers::{Outcome, Written};
use crate::rights::{UserRights, on_topic};
use ottla_client::producer::ProducerRecord;
use ottla_protocol::ApiKey;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::PartitionId;

/// The most records in a request. A short one takes many times its text in memory.
const MAX_RECORDS: usize = 50_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Records<'a> {
    #[serde(borrow, deserialize_with = "limited")]
    records: Vec<Record<'a>>,
    key_schema: Option<String>,
    key_schema_id: Option<i32>,
    value_schema: Option<String>,
    value_schema_id: Option<i32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    partition: Option<i32>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
}

fn limited<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Record<'de>>, D::Error> {
    struct Limited;

    impl<'de> Visitor<'de> for Limited {
        type Value = Vec<Record<'de>>;

        fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(out, "a list of at most {MAX_RECORDS} records")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
            let mut records = Vec::new();
            while let Some(record) = list.next_element()? {
                if records.len() == MAX_RECORDS {
                    return Err(serde::de::Error::invalid_length(MAX_RECORDS + 1, &self));
                }
                records.push(record);
            }
            Ok(records)
        }
    }

    from.deserialize_seq(Limited)
}

/// The outcome of each record, in the order of the request.
#[derive(Debug, Serialize)]
pub(super) struct Produced {
    offsets: Vec<ProducedRecord>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
}

#[derive(Debug, Serialize)]
struct ProducedRecord {
    partition: Option<i32>,
    offset: Option<i64>,
    error_code: Option<u32>,
    error: Option<String>,
}

impl From<Outcome> for ProducedRecord {
    fn from(outcome: Outcome) -> ProducedRecord {
        match outcome {
            Ok(Written { partition, offset }) => ProducedRecord {
                partition: Some(partition.0),
                offset: offset.map(|offset| offset.0),
                error_code: None,
                error: None,
            },
            Err(error) => ProducedRecord {
                partition: None,
                offset: None,
                error_code: Some(error.code),
                error: Some(error.message),
            },
        }
    }
}

/// Produces records to a topic. The key decides the partition, unless a record names one.
#[utoipa::path(
    post,
    path = "/topics/{topic}",
    tag = "REST Proxy v2",
    params(("topic" = String, Path)),
    responses((status = 200, description = "The offset or the error of each record"), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn to_topic(
    State(node): State<Arc<Node>>,
    InPath(topic): InPath<String>,
    rights: UserRights,
    request: Request,
) -> Result<V2<Produced>, RestError> {
    let rights = rights.with(on_topic(Operation::Write, &topic))?;
    produce(&node, &topic, None, &rights, request).await
}

/// Produces records to a partition.
#[utoipa::path(
    post,
    path = "/topics/{topic}/partitions/{partition}",
    tag = "REST Proxy v2",
    params(("topic" = String, Path), ("partition" = i32, Path)),
    responses((status = 200, description = "The offset or the error of each record"), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn to_partition(
    State(node): State<Arc<Node>>,
    InPath((topic, partition)): InPath<(String, i32)>,
    rights: UserRights,
    request: Request,
) -> Result<V2<Produced>, RestError> {
    let rights = rights.with(on_topic(Operation::Write, &topic))?;
    node.partition(&rights, &topic, partition)?;
    produce(&node, &topic, Some(partition), &rights, request).await
}

impl Node {
    /// Writes records to a topic, and returns the outcome of each.
    pub(super) async fn write_records(
        &self,
        topic: &str,
        records: Vec<ProducerRecord>,
        rights: &UserRights,
    ) -> Result<Vec<Outcome>, RestError> {
        // An upload may take any time.
        let rights = rights.current()?;
        let known = self.image().topic(topic).map(|topic| topic.id);
        if known.is_none() && rights.require(Operation::Create, ResourceType::Topic, topic).is_err()
        {
            let message = format!(
                "topic '{topic}' does not exist, and to create it requires the permission Create on it"
            );
            return Err(RestError::new(40_401, message));
        }
        self.writers
            .write(self.clients.shared_by(&rights)?, &self.writing, (topic, known), records)
            .await
    }
}

async fn produce(
    node: &Node,
    topic: &str,
    partition: Option<i32>,
    rights: &UserRights,
    request: Request,
) -> Result<V2<Produced>, RestError> {
    let format = Format::of_request(request.headers())?;
    // It waits before the body takes memory. A refusal comes after it, or the client would not hear it.
    let admitted = node.within_quota(rights, ApiKey::Produce).await;
    let body = whole(request, &()).await?;
    admitted?;
    // Many uploads may have begun at once.
    node.clients.throttles(rights).check(ApiKey::Produce).map_err(ApiError::from)?;
    let Records { records, key_schema, key_schema_id, value_schema, value_schema_id } =
        read(&body)?;
    if records.is_empty() {
        return Err(RestError::invalid("the request has no records"));
    }
    let mut finder =
        Finder::new(Arc::clone(&node.schemas), Arc::clone(&node.clients), topic, rights.clone());
    let key = encoding(&mut finder, "key", format, key_schema_id, key_schema).await?;
    let value = encoding(&mut finder, "value", format, value_schema_id, value_schema).await?;
    let (mut sound, mut refused) = (Vec::new(), Vec::new());
    for record in records {
        let converted = convert(&record, [&key, &value], partition);
        refused.push(converted.map(|record| sound.push(record)).err());
    }
    let outcomes = match sound.is_empty() {
        true => Vec::new(),
        false => node.write_records(topic, sound, rights).await?,
    };
    let mut outcomes = outcomes.into_iter();
    let outcomes = refused.into_iter().filter_map(|refused| match refused {
        Some(error) => Some(Err(error)),
        None => outcomes.next(),
    });
    let offsets = outcomes.map(ProducedRecord::from).collect();
    Ok(V2(Produced { offsets, key_schema_id: id(&key), value_schema_id: id(&value) }))
}

/// The schema's id, for clients that send it with further requests.
fn id(encoding: &Encoding) -> Option<i32> {
    match encoding {
        Encoding::Schema(schema) => Some(schema.version.id),
        Encoding::Plain(_) | Encoding::Unknown(_) => None,
    }
}

/// Finds out how a part of the records, `key` or `value`, becomes bytes.
async fn encoding(
    finder: &mut Finder,
    part: &'static str,
    format: Format,
    id: Option<i32>,
    text: Option<String>,
) -> Result<Encoding, RestError> {
    match format.schema_type() {
        None if id.is_some() || text.is_some() => Err(RestError::invalid(format!(
            "records in the format '{}' have no schema",
            format.name()
        ))),
        None => Ok(Encoding::Plain(format)),
        Some(_) if id.is_none() && text.is_none() => {
            Ok(Encoding::Unknown(if part == "key" { 42_201 } else { 42_202 }))
        }
        schema_type => {
            let selector = SchemaSelector { schema_type, id, text, ..SchemaSelector::default() };
            finder.find(part, selector).await.map(Encoding::Schema)
        }
    }
}

fn convert(
    record: &Record<'_>,
    [key, value]: [&Encoding; 2],
    partition: Option<i32>,
) -> Result<ProducerRecord, RestError> {
    let side = |name: &str, encoding: &Encoding, data| {
        encoding
            .encode(data)
            .map_err(|error| RestError::new(error.code, format!("{name}: {}", error.message)))
    };
    Ok(ProducerRecord {
        partition: record.partition.or(partition).map(PartitionId),
        key: side("key", key, record.key)?,
        value: side("value", value, record.value)?,
        ..ProducerRecord::default()
    })
}
