//! Reads the schema registry, and has it changed.

use std::ops::Range;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::options::ConsumerOptions;
use crate::reading::PageSize;
use ottla_protocol::own::SCHEMAS;
use ottla_protocol::own::alter_schemas::{AlterSchemasRequest, AlterSchemasResponse};
use ottla_schema::registry::{Change, ChangeResponse, Record, Registry, RegistryError};
use ottla_types::{Offset, PartitionId, TopicName, TopicPartition};

/// The most to read of the topic at once.
const PAGE: PageSize = PageSize { records: 10_000, bytes: 8 << 20 };

/// The outcome of a change of the registry.
#[derive(Debug, Clone, PartialEq)]
pub struct SchemasChanged {
    /// The registry's answer or refusal; none if no change was asked for.
    pub outcome: Option<Result<ChangeResponse, RegistryError>>,
    /// The end of the topic `_schemas` that the outcome is based on.
    pub end: Offset,
}

impl Cluster {
    /// Reads the registry from its topic. It is empty if there is no such topic.
    pub async fn schemas(&self, options: &ConsumerOptions) -> Result<Registry, ClientFailure> {
        let mut registry = Registry::default();
        let topic_partition = TopicPartition::new(SCHEMAS, 0);
        let metadata =
            self.refresh(Some(std::slice::from_ref(&topic_partition.topic)), false).await?;
        if metadata.topics.get(&topic_partition.topic).is_none_or(|topic| topic.error.is_some()) {
            return Ok(registry);
        }
        let Range { start: mut next, end } = self.span_of_schemas().await?;
        while next < end {
            let read = self.read_records(&topic_partition, next..end, PAGE, options).await?;
            if read.next_offset == next {
                break;
            }
            next = read.next_offset;
            for ConsumedRecord { key, value, .. } in read.records {
                // A record that no registry understands changes nothing.
                let record = Record { key: key.unwrap_or_default(), value };
                let _ = registry.apply(&record);
            }
        }
        Ok(registry)
    }

    /// Returns the start and the end of the topic `_schemas`, which must exist.
    pub async fn span_of_schemas(&self) -> Result<Range<Offset>, ClientFailure> {
        let topic_partition = TopicPartition::new(SCHEMAS, 0);
        let offset = |point| self.awaited_offset(&topic_partition, point, "the leader of _schemas");
        let start = offset(LogPoint::Start).await?.unwrap_or(Offset::ZERO);
        Ok(start..offset(LogPoint::End).await?.unwrap_or(Offset::ZERO))
    }

    /// Has the leader of `_schemas` decide a change. The first change creates the topic.
    /// Without a change, tells how far the topic is committed.
    pub async fn alter_schemas(
        &self,
        change: Option<&Change>,
    ) -> Result<SchemasChanged, ClientFailure> {
        let topic = TopicName::new(SCHEMAS);
        let change = change.map(serde_json::to_vec).transpose().map_err(unreadable)?;
        let request = AlterSchemasRequest { change: change.map(Into::into) };
        // Another broker's refusal would stand in the audit log.
        if request.change.is_some() && self.partition(&topic, PartitionId(0)).is_none() {
            let refresh = || self.refresh(Some(std::slice::from_ref(&topic)), false);
            self.retry("the schema registry", refresh).await?;
        }
        self.retry("the schema registry", || async {
            let outcome = self.call_registry(&topic, &request).await;
            // Who leads may have changed, or the topic is new.
            if outcome.as_ref().is_err_and(ClientFailure::is_retriable) {
                self.refresh(Some(std::slice::from_ref(&topic)), false).await?;
            }
            outcome
        })
        .await
    }

    async fn call_registry(
        &self,
        topic: &TopicName,
        request: &AlterSchemasRequest,
    ) -> Result<SchemasChanged, ClientFailure> {
        let connection = self.leader_or_any(topic).await?;
        let response: AlterSchemasResponse = connection.call_at(0, request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        let outcome = response.outcome.as_deref().map(serde_json::from_slice).transpose();
        let outcome = outcome.map_err(unreadable)?;
        Ok(SchemasChanged { outcome, end: Offset(response.end_offset) })
    }
}

#[allow(clippy::needless_pass_by_value)] // as `map_err` wants it
fn unreadable(error: serde_json::Error) -> ClientFailure {
    ClientFailure::Batch(format!("the change of a schema or its answer is no JSON: {error}"))
}
