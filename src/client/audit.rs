//! Reads the audit log; for nodes, also appends to it.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::options::ConsumerOptions;
use ottla_protocol::own::AUDIT;
use ottla_protocol::own::append_audit_events::{
    AppendAuditEventsRequest, AppendAuditEventsResponse,
};
use ottla_security::audit::{AuditFilter, Stored};
use ottla_types::{ErrorCode, Offset, PartitionId, TopicName, TopicPartition};

/// The records that are read at once.
const WINDOW: i64 = 500;
/// The most records that one page looks at.
const MAX_SCANNED: i64 = 50_000;
/// An event has the time of its node, and its record that of the leader. Their clocks may differ.
const CLOCK_SKEW_MS: i64 = 3_600_000;

/// An event in the topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditRecord {
    pub offset: Offset,
    pub stored: Stored,
    /// The record's value.
    pub json: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditPage {
    /// The newest first.
    pub records: Vec<AuditRecord>,
    /// Where the next page ends; none if nothing older can match. A page that is not full may have a next one.
    pub before: Option<Offset>,
}

impl Cluster {
    /// The offsets in which `filter` can match; none while the cluster has no audit log.
    pub async fn audit_span(
        &self,
        filter: &AuditFilter,
    ) -> Result<Option<Range<Offset>>, ClientFailure> {
        let (partition, topic) = (TopicPartition::new(AUDIT, 0), TopicName::new(AUDIT));
        let metadata = self.refresh(Some(std::slice::from_ref(&topic)), false).await?;
        match metadata.topics.get(&topic).map(|it| it.error) {
            None | Some(Some(ErrorCode::UnknownTopicOrPartition)) => return Ok(None),
            Some(Some(code)) if !code.is_retriable() => ClientFailure::check(code.code(), None)?,
            Some(_) => {}
        }
        let offset = |point| self.awaited_offset(&partition, point, "the leader of the audit log");
        let since =
            filter.since.map(|it| ottla_types::TimestampMs(it.0.saturating_sub(CLOCK_SKEW_MS)));
        let end = offset(LogPoint::End).await?.unwrap_or(Offset::ZERO);
        let start = offset(since.map_or(LogPoint::Start, LogPoint::At)).await?;
        Ok(Some(start.unwrap_or(end)..end))
    }

    /// Returns the newest `limit` events in `span` that match. Of an event that stands twice, it has one.
    pub async fn audit_page(
        &self,
        span: Range<Offset>,
        filter: &AuditFilter,
        limit: usize,
        options: &ConsumerOptions,
    ) -> Result<AuditPage, ClientFailure> {
        let (mut records, mut seen) = (Vec::<AuditRecord>::new(), BTreeSet::new());
        let (mut end, last) = (span.end, span.start.max(span.end.plus(-MAX_SCANNED)));
        while end > last && records.len() < limit {
            let start = last.max(end.plus(-WINDOW));
            let found = self.audit_records(start..end, filter, options).await?.0;
            let new = found.into_iter().rev().filter(|it| seen.insert(it.stored.uid.clone()));
            records.extend(new.take(limit - records.len()));
            end = records.last().filter(|_| records.len() == limit).map_or(start, |it| it.offset);
        }
        Ok(AuditPage { records, before: (end > span.start).then_some(end) })
    }

    /// Returns the events at the beginning of `span` that match, the oldest first, and the offset to go on at.
    pub async fn audit_records(
        &self,
        span: Range<Offset>,
        filter: &AuditFilter,
        options: &ConsumerOptions,
    ) -> Result<(Vec<AuditRecord>, Offset), ClientFailure> {
        let (partition, mut found) = (TopicPartition::new(AUDIT, 0), Vec::new());
        let span = span.start..span.end.min(span.start.plus(WINDOW));
        let next = self.visit_records(&partition, span, options, |record| {
            let value = record.value.unwrap_or_default();
            if let Some(stored) = Stored::decode(&value).filter(|it| filter.matches(&it.event)) {
                let json = String::from_utf8_lossy(&value).into_owned();
                found.push(AuditRecord { offset: record.offset, stored, json });
            }
            ControlFlow::Continue(())
        });
        let next = next.await?;
        Ok((found, next))
    }

    /// Has the leader commit events, in one attempt. The first ones create the topic. Only nodes may.
    pub async fn append_audit_events(&self, events: &[Arc<str>]) -> Result<(), ClientFailure> {
        let topic = TopicName::new(AUDIT);
        let request =
            AppendAuditEventsRequest { events: events.iter().map(|it| (&**it).into()).collect() };
        if self.partition(&topic, PartitionId(0)).and_then(|known| known.leader).is_none() {
            self.refresh(Some(std::slice::from_ref(&topic)), false).await?;
        }
        let appended = async {
            let connection = self.leader_or_any(&topic).await?;
            let response: AppendAuditEventsResponse = connection.call_at(0, &request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())
        };
        let appended = appended.await;
        if appended.is_err() {
            self.refresh(Some(std::slice::from_ref(&topic)), false).await?;
        }
        appended
    }
}
