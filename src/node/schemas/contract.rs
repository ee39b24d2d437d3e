//! A topic's agreement: its records name schemas that are registered for it.
//!
//! Topics ask for this by Confluent's names: `confluent.value.schema.validation`, the same for keys, and
//! the strategies that tell a record's subject.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::Schemas;
use ottla_log::{Log, UNPACKED_ON_WORKER_BYTES, offload_unpacking, unpack};
use ottla_metadata::{ConfigMap, MetadataSource};
use ottla_record::{self as record, Header, Record, RecordError, Records};
use ottla_replication::ProduceError;
use ottla_schema::framing::{self, SchemaId};
use ottla_schema::registry::{Page, Registry};
use ottla_types::SubjectStrategy;
use ottla_types::{ErrorCode, TopicName};

/// A small compressed batch can have millions of records. After so many, only the first with each schema is named in errors.
const RECORDS_NAMED: i32 = 10_000;
/// The most schemas that one batch may name.
const MOST_SCHEMAS: usize = 20_000;

/// Checks records before they are appended.
pub struct Contracts {
    pub schemas: Arc<Schemas>,
    pub metadata: Arc<dyn MetadataSource>,
}

/// A part of a record that has a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Key,
    Value,
}

/// The schemas that records name, each with the records' places in their batch. None: no schema is
/// named.
type Named = BTreeMap<(Part, Option<SchemaId>), Vec<i32>>;

/// What a topic asks of each part.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Terms {
    topic: TopicName,
    key: Option<SubjectStrategy>,
    value: Option<SubjectStrategy>,
}

impl Contracts {
    /// Checks the records of a producer against what their topic asks for.
    ///
    /// # Errors
    /// INVALID_RECORD, with a sentence for each faulty record.
    pub async fn check(&self, log: &Log, records: &Bytes) -> Result<(), ProduceError> {
        let (topic, image) = (&log.topic_partition().topic, self.metadata.image());
        let Some(configs) = image.topic(topic).map(|topic| &topic.configs) else { return Ok(()) };
        let terms = Terms {
            topic: topic.clone(),
            key: required_strategy("key", configs),
            value: required_strategy("value", configs),
        };
        let named = match terms.named(records, UNPACKED_ON_WORKER_BYTES) {
            Err(RecordError::TooLarge { .. }) => {
                let (terms, records) = (terms.clone(), records.clone());
                let job = move || {
                    unpack(|limit_bytes| terms.named(&records, limit_bytes)).map(|it| it.content)
                };
                offload_unpacking(log.offload(), job)
                    .await
                    .map_err(|_| ErrorCode::KafkaStorageError)?
            }
            named => named,
        };
        // Damaged batches are left to the log, which refuses them.
        let named = named.unwrap_or_default();
        let Err(_) = terms.judge(&self.schemas.view(), &named) else { return Ok(()) };
        // The schema may have been registered a moment ago, through another node.
        self.schemas.catch_up().await;
        terms.judge(&self.schemas.view(), &named)
    }
}

/// How the subjects of a part are named, if the topic asks for them.
fn required_strategy(part: &str, configs: &ConfigMap) -> Option<SubjectStrategy> {
    let validation = configs.get(&format!("confluent.{part}.schema.validation"));
    let strategy = configs.get(&format!("confluent.{part}.subject.name.strategy"));
    let strategy = strategy.and_then(|name| SubjectStrategy::from_name(name.trim()));
    validation
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
        .then(|| strategy.unwrap_or_default())
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// The schema that the part of `record` names. None if the part is null, which always passes.
    fn named(self, record: &Record) -> Option<Option<SchemaId>> {
        let (field, header) = match self {
            Self::Key => (&record.key, framing::KEY_HEADER),
            Self::Value => (&record.value, framing::VALUE_HEADER),
        };
        let field = field.as_ref()?;
        let header = Header::last_value(&record.headers, header);
        let in_header = header.and_then(|value| framing::in_header(value));
        Some(in_header.or_else(|| framing::split(field).map(|(id, _)| id)))
    }
}

impl Terms {
    fn strategy(&self, part: Part) -> Option<SubjectStrategy> {
        match part {
            Part::Key => self.key,
            Part::Value => self.value,
        }
    }

    /// Collects the schemas that the records of the first batch name. The log refuses a request with more batches.
    fn named(&self, records: &Bytes, limit_bytes: usize) -> Result<Named, RecordError> {
        let mut named = Named::new();
        let Some(batch) = record::batches(records).next().transpose()? else { return Ok(named) };
        for (index, record) in
            (0..).zip(Records::new(batch.header.clone(), batch.content(limit_bytes)?)?)
        {
            let record = record?;
            for part in [Part::Key, Part::Value] {
                if self.strategy(part).is_some()
                    && let Some(id) = part.named(&record)
                {
                    let indexes = named.entry((part, id)).or_default();
                    if index < RECORDS_NAMED || indexes.is_empty() {
                        indexes.push(index);
                    }
                }
            }
            if named.len() > MOST_SCHEMAS {
                break;
            }
        }
        Ok(named)
    }

    fn judge(&self, registry: &Registry, named: &Named) -> Result<(), ProduceError> {
        let mut record_errors = Vec::new();
        for ((part, id), indexes) in named {
            let Some(strategy) = self.strategy(*part) else { continue };
            if let Err(fault) = self.check(registry, *part, *id, strategy) {
                record_errors.extend(indexes.iter().map(|index| (*index, fault.clone())));
            }
        }
        record_errors.sort();
        match record_errors.first() {
            None if named.len() > MOST_SCHEMAS => Err(ProduceError {
                code: ErrorCode::InvalidRecord,
                message: format!(
                    "the batch names more than {MOST_SCHEMAS} schemas: send smaller batches"
                ),
                record_errors,
            }),
            None => Ok(()),
            Some((_, first)) => Err(ProduceError {
                code: ErrorCode::InvalidRecord,
                message: first.clone(),
                record_errors,
            }),
        }
    }

    /// Checks that a named schema is registered under the subject that it belongs to.
    fn check(
        &self,
        registry: &Registry,
        part: Part,
        id: Option<SchemaId>,
        strategy: SubjectStrategy,
    ) -> Result<(), String> {
        let (topic, part) = (&self.topic, part.name());
        let id = id.ok_or_else(|| {
            format!(
                "the {part} names no schema, and topic {topic} takes only records with registered \
                 ones: produce it with a serializer of the schema registry"
            )
        })?;
        let unknown =
            |_| format!("the {part} names schema {id}, which the schema registry does not know");
        let (schema, ids) = match id {
            SchemaId::Id(id) => (registry.schema_by_id(id, None).map_err(unknown)?, vec![id]),
            SchemaId::Guid(guid) => {
                let guid = guid.to_string();
                let ids = registry.ids_of_guid(&guid).into_iter().map(|it| it.id).collect();
                (registry.schema_by_guid(&guid).map_err(unknown)?, ids)
            }
        };
        let record_name = || registry.parse(&schema).ok().and_then(|it| it.record_name());
        let Some(subject) = strategy.subject(topic, part, record_name) else {
            return Err(format!("the schema {id} of the {part} describes no record with a name"));
        };
        let subjects = ids.iter().flat_map(|id| {
            registry.subjects_of_id(*id, None, false, Page::default()).unwrap_or_default()
        });
        match subjects.into_iter().any(|known| *known == *subject) {
            true => Ok(()),
            false => Err(format!(
                "the {part} names schema {id}, which is not registered under {subject}, the subject \
                 of topic {topic}"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_record::BatchBuilder;
    use ottla_types::{Offset, TimestampMs};

    #[test]
    fn schema_validation_names_a_bounded_number_of_records() {
        let terms = Terms {
            topic: TopicName::new("orders"),
            key: None,
            value: Some(SubjectStrategy::default()),
        };
        for (schemas, errors) in [(1, 10_000), (30_000, 20_001)] {
            let mut batch = BatchBuilder::new(Offset::ZERO);
            for index in 0..30_000_i32 {
                let value = [&[0][..], &(index % schemas).to_be_bytes()].concat();
                batch.push(TimestampMs(1), None, Some(&value), &[]).unwrap();
            }
            let named = terms.named(&batch.build().unwrap(), usize::MAX).unwrap();
            assert_eq!(named.values().map(Vec::len).sum::<usize>(), errors);
        }
    }
}
