//! Records with schemas, for the console's producer and consumer.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;

use super::{decide, file};
use ottla_client::Cluster;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::options::ConsumerOptions;
use ottla_record::Header;
use ottla_schema::Parsed;
use ottla_schema::framing::{self, KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_schema::registry::{Change, ChangeResponse, Registry, Version};
use ottla_types::Monotonic;

/// The shortest time between two looks for new schemas.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Writes JSON lines as a schema wants them.
pub(crate) struct Encoder {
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
        Ok(Encoder { id: version.id, schema: registry.parse(&version)? })
    }

    /// Encodes a line, which is JSON.
    pub fn encode(&self, line: &Bytes, number: u64) -> anyhow::Result<Bytes> {
        let text = std::str::from_utf8(line);
        let encoded = text.map_err(anyhow::Error::new).and_then(|it| Ok(self.schema.encode(it)?));
        let data = encoded.with_context(|| format!("line {number} does not fit the schema"))?;
        Ok(framing::join(self.id, &data).into())
    }
}

/// Reads records by the schemas that they name. The registry is read only once one does.
pub(crate) struct Decoder {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    /// With the time at which the registry was read.
    reader: Option<(Reader, Monotonic)>,
}

impl Decoder {
    pub fn new(cluster: Arc<Cluster>, options: ConsumerOptions) -> Decoder {
        Decoder { cluster, options, reader: None }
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
        if header.and_then(framing::in_header).is_none() && framing::split(bytes).is_none() {
            return Ok(field);
        }
        if let Some((reader, _)) = &mut self.reader
            && let Some(decoded) = reader.decode(bytes, header)
        {
            return Ok(Some(decoded.json.into()));
        }
        let now = self.cluster.clock().monotonic();
        if self.reader.as_ref().is_some_and(|(_, read)| now.since(*read) < LOOK_AGAIN) {
            return Ok(field);
        }
        let registry: Registry = self.cluster.schemas(&self.options).await?;
        let (reader, _) = self.reader.insert((Reader::new(Arc::new(registry)), now));
        let decoded = reader.decode(bytes, header);
        Ok(decoded.map_or(field, |decoded| Some(decoded.json.into())))
    }
}
