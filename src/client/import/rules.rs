//! What a topic demands of records. An import checks that first, so that it does not end half way.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::cluster::{Cluster, metadata_request};
use crate::error::ClientFailure;
use crate::options::ProducerOptions;
use crate::producer::ProducerRecord;
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataResponse};
use ottla_record::{Compression, HEADER_BYTES, Header};
use ottla_schema::Notation;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_schema::registry::Registry;
use ottla_types::text::count;
use ottla_types::{ErrorCode, PartitionId, TimestampMs, TopicName};

/// The bit of Write among a topic's authorized operations.
const MAY_WRITE: i32 = 1 << 4;

/// The rules of a topic, and what the records that were checked have shown.
#[derive(Debug)]
pub struct TopicRules {
    partitions: usize,
    offline: BTreeSet<PartitionId>,
    max_bytes: Option<usize>,
    needs_keys: bool,
    /// The timestamps that the topic takes, and the oldest that its retention keeps.
    taken_ms: std::ops::RangeInclusive<i64>,
    oldest_kept_ms: i64,
    schemas: Reader,
    expired: usize,
    without_schema: usize,
}

impl TopicRules {
    /// Asks for the rules. Without the right to read the topic's config, only its partitions count.
    pub async fn of(
        cluster: &Cluster,
        topic: &TopicName,
        writing: &ProducerOptions,
        registry: Arc<Registry>,
    ) -> Result<TopicRules, ClientFailure> {
        // The client may know a deleted topic of this name.
        cluster.refresh(Some(std::slice::from_ref(topic)), false).await?;
        let partitions = cluster.topic(topic, false).await?.partitions;
        let offline = partitions.iter().filter(|(_, it)| it.leader.is_none());
        let partitions = (partitions.len(), offline.map(|(index, _)| *index).collect());
        check_may_write(cluster, topic).await?;
        let configs =
            cluster.describe_topic_configs(std::slice::from_ref(topic)).await.unwrap_or_default();
        let config =
            |name: &str| configs.values().flatten().find(|it| it.name == name)?.value.as_deref();
        Ok(TopicRules::new(
            partitions,
            config,
            registry,
            cluster.clock().wall(),
            writing.compression != Compression::None,
        ))
    }

    pub(super) fn new<'a>(
        (partitions, offline): (usize, BTreeSet<PartitionId>),
        config: impl Fn(&str) -> Option<&'a str>,
        registry: Arc<Registry>,
        now: TimestampMs,
        compresses: bool,
    ) -> TopicRules {
        let keeps_timestamps = config("message.timestamp.type") != Some("LogAppendTime");
        let span = |name: &str| {
            config(name)?.parse::<i64>().ok().filter(|ms| *ms >= 0 && keeps_timestamps)
        };
        let before = |span: Option<i64>| span.map_or(i64::MIN, |ms| now.0.saturating_sub(ms));
        let policy = config("cleanup.policy").unwrap_or_default();
        let latest =
            span("message.timestamp.after.max.ms").map_or(i64::MAX, |ms| now.0.saturating_add(ms));
        TopicRules {
            partitions,
            offline,
            max_bytes: config("max.message.bytes")
                .and_then(|it| it.parse().ok())
                .filter(|_| !compresses),
            needs_keys: policy.contains("compact"),
            taken_ms: before(span("message.timestamp.before.max.ms"))..=latest,
            oldest_kept_ms: before(span("retention.ms").filter(|_| policy.contains("delete"))),
            schemas: Reader::new(registry),
            expired: 0,
            without_schema: 0,
        }
    }

    /// `decoded` is the readable JSON that the file has beside the key and the value.
    pub(super) fn check(
        &mut self,
        record: &ProducerRecord,
        decoded: &[Option<String>; 2],
    ) -> Result<(), String> {
        if let Some(index) = record
            .partition
            .filter(|it| !usize::try_from(it.0).is_ok_and(|it| it < self.partitions))
        {
            return Err(format!(
                "the topic has no partition {index}; add partitions, or import by key"
            ));
        }
        if let Some(index) =
            record.partition.map_or(self.offline.first(), |it| self.offline.get(&it))
        {
            return Err(format!("partition {index} has no leader; try again when it has one"));
        }
        if self.needs_keys && record.key.is_none() {
            return Err("it has no key, and the topic is compacted".to_owned());
        }
        let fields = [&record.key, &record.value]
            .into_iter()
            .chain(record.headers.iter().map(|it| &it.value));
        let least_bytes = HEADER_BYTES + fields.flatten().map(|it| it.len()).sum::<usize>();
        if let Some(most) = self.max_bytes.filter(|most| least_bytes > *most) {
            return Err(format!("it is larger than the topic's max.message.bytes, {most}"));
        }
        if record.timestamp.is_some_and(|at| !self.taken_ms.contains(&at.0)) {
            return Err("its timestamp is further from now than the topic allows; import with new timestamps".to_owned());
        }
        self.expired += usize::from(record.timestamp.is_some_and(|at| at.0 < self.oldest_kept_ms));
        let mut lacks_schema = false;
        for ((part, field, header), shown) in
            [("key", &record.key, KEY_HEADER), ("value", &record.value, VALUE_HEADER)]
                .into_iter()
                .zip(decoded)
        {
            let Some((field, shown)) = field.as_ref().zip(shown.as_ref()) else { continue };
            let header = Header::last_value(&record.headers, header).map(|it| &**it);
            if !self.schemas.knows(field, header) {
                lacks_schema = true;
            } else if self
                .schemas
                .decode_in(Notation::Readable, field, header)
                .is_none_or(|it| it.json != *shown)
            {
                return Err(format!(
                    "its decoded {part} is not what its bytes mean here: it was edited, or its id is that of another schema \
                     in this cluster. Only the bytes are imported; to do that anyway, remove what is decoded"
                ));
            }
        }
        self.without_schema += usize::from(lacks_schema);
        Ok(())
    }

    pub(super) fn warning(&self) -> Option<String> {
        let [expired, without_schema] =
            [self.expired, self.without_schema].map(|it| (it > 0).then(|| count(it, "record")));
        let warnings = [
            expired.map(|it| format!("retention may soon delete {it}, by their timestamps: raise retention.ms, or import with new timestamps")),
            without_schema.map(|it| format!("the schema id of {it} is not in this cluster's registry, or you may not read it: the bytes are imported, and edits to the decoded JSON are not")),
        ];
        warnings.into_iter().flatten().reduce(|one, next| format!("{one}; {next}"))
    }
}

/// Else a dry run would pass, and the import would fail for a right on the cluster.
async fn check_may_write(cluster: &Cluster, topic: &TopicName) -> Result<(), ClientFailure> {
    let request = MetadataRequest {
        include_topic_authorized_operations: true,
        ..metadata_request(Some(std::slice::from_ref(topic)), false)
    };
    let check = |response: MetadataResponse| {
        let mut reported = response.topics.iter().map(|it| it.topic_authorized_operations);
        match reported.any(|operations| operations >= 0 && operations & MAY_WRITE == 0) {
            true => Err(ClientFailure::Refused {
                code: ErrorCode::TopicAuthorizationFailed,
                message: Some(format!("an import needs Write on the topic {topic}")),
            }),
            false => Ok(()),
        }
    };
    cluster.call_any(&request, "the rights on the topic", check).await
}
