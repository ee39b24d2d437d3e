//! Records with schemas, for the console's producer and consumer.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use bytes::Bytes;
use clap::ValueEnum;

use super::{decide, file};
use ottla_client::Cluster;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::options::ConsumerOptions;
use ottla_record::Header;
use ottla_schema::framing::{self, KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_schema::registry::{Change, ChangeResponse, Registry, Version};
use ottla_schema::{Notation, Parsed};
use ottla_types::{ErrorCode, Monotonic};

/// The shortest time between two looks for new schemas.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Reads the registry. Without the right to do that it is empty.
pub(crate) async fn registry(
    cluster: &Cluster,
    reading: &ConsumerOptions,
) -> anyhow::Result<Arc<Registry>> {
    match cluster.schemas(reading).await {
        Err(failure) if failure.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
            Ok(Arc::default())
        }
        registry => Ok(Arc::new(registry.context("cannot read the schemas")?)),
    }
}

/// How JSON stands for the values of records with schemas.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum JsonEncoding {
    /// Avro's and Protobuf's own, as in Confluent's tools
    Standard,
    /// With decimals, dates and times as people type them
    Readable,
}

impl From<JsonEncoding> for Notation {
    fn from(encoding: JsonEncoding) -> Notation {
        match encoding {
            JsonEncoding::Standard => Notation::Standard,
            JsonEncoding::Readable => Notation::Readable,
        }
    }
}

/// Writes JSON lines as a schema wants them.
pub(crate) struct Encoder {
    notation: Notation,
    id: i32,
    schema: Parsed,
}

impl Encoder {
    /// Finds the schema of a part of a topic's records, `key` or `value`. `schema` names a file,
    /// whose schema is registered for the topic, or else a subject, whose latest version is used.
    pub async fn find(
        cluster: &Cluster,
        options: &ConsumerOptions,
        (topic, part): (&str, &str),
        schema: &str,
        notation: Notation,
    ) -> anyhow::Result<Encoder> {
        let path = Path::new(schema);
        let registered = if path.is_file() {
            let (subject, schema) = (format!("{topic}-{part}"), file::read(path, None)?);
            let change = Change::Register { subject, schema, normalize: false, force: false };
            match decide(cluster, &change).await? {
                ChangeResponse::Schema(registered) => Some(registered),
                other => bail!("the registry gave another answer: {other:?}"),
            }
        } else {
            None
        };
        let registry = cluster.schemas(options).await?;
        let version = match registered {
            Some(registered) => registered,
            None => registry.version(schema, Version::Latest, false).with_context(|| {
                format!("'{schema}' is neither a file nor a subject of the schema registry")
            })?,
        };
        Ok(Encoder { notation, id: version.id, schema: registry.parse(&version)? })
    }

    /// Encodes a line, which is JSON.
    pub fn encode(&self, line: &Bytes, number: u64) -> anyhow::Result<Bytes> {
        let unfit = || format!("line {number} does not fit the schema");
        let text = str::from_utf8(line).with_context(unfit)?;
        let data = self.schema.encode_in(self.notation, text, None).map_err(|fault| {
            let others =
                [(Notation::Readable, "readable"), (Notation::Standard, "standard")].into_iter();
            let taken = others.filter(|(it, _)| {
                self.notation == Notation::Either && self.schema.encode_in(*it, text, None).is_ok()
            });
            let names: Vec<&str> = taken.map(|(_, name)| name).collect();
            match names[..] {
                [] => anyhow!("{}: {fault}", unfit()),
                _ => anyhow!(
                    "{}: {fault}; if it is meant in one JSON encoding, say --json-encoding {}",
                    unfit(),
                    names.join(" or ")
                ),
            }
        })?;
        Ok(framing::join(self.id, &data).into())
    }
}

/// Reads records by the schemas that they name. The registry is read only once one does.
pub(crate) struct Decoder {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    notation: Notation,
    /// With the time at which the registry was read.
    reader: Option<(Reader, Monotonic)>,
}

impl Decoder {
    pub fn new(cluster: Arc<Cluster>, options: ConsumerOptions, notation: Notation) -> Decoder {
        Decoder { cluster, options, notation, reader: None }
    }

    /// Puts JSON in the place of a key or value whose schema is known.
    pub async fn decode(&mut self, mut record: ConsumedRecord) -> anyhow::Result<ConsumedRecord> {
        let header = |name| Header::last_value(&record.headers, name).cloned();
        let (of_key, of_value) = (header(KEY_HEADER), header(VALUE_HEADER));
        record.key = self.field(record.key, of_key).await?;
        record.value = self.field(record.value, of_value).await?;
        Ok(record)
    }

    async fn field(
        &mut self,
        field: Option<Bytes>,
        header: Option<Bytes>,
    ) -> anyhow::Result<Option<Bytes>> {
        let Some(bytes) = &field else { return Ok(None) };
        let header = header.as_deref();
        if framing::named(bytes, header).is_none() {
            return Ok(field);
        }
        if let Some((reader, _)) = &mut self.reader
            && let Some(decoded) = reader.decode_in(self.notation, bytes, header)
        {
            return Ok(Some(decoded.json.into()));
        }
        let now = self.cluster.clock().monotonic();
        if self.reader.as_ref().is_some_and(|(_, read)| now.since(*read) < LOOK_AGAIN) {
            return Ok(field);
        }
        let registry: Registry = self.cluster.schemas(&self.options).await?;
        let (reader, _) = self.reader.insert((Reader::new(Arc::new(registry)), now));
        let decoded = reader.decode_in(self.notation, bytes, header);
        Ok(decoded.map_or(field, |decoded| Some(decoded.json.into())))
    }
}
