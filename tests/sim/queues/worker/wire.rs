//! The requests of a share session in the protocol's form, and its responses in that of the history.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgementBatch, ShareAcknowledgePartition, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareAcknowledgeTopic,
};
use ottla_protocol::messages::share_fetch::{
    ShareFetchPartition, ShareFetchRequest, ShareFetchResponse, ShareFetchTopic,
    ShareForgottenTopic,
};
use ottla_record::RecordError;
use ottla_types::{ErrorCode, Offset};

use super::member::Member;
use crate::checker::history::Value;
use crate::queues::history::{Delivery, RecordId, Request, Response, Verdict};
use crate::queues::plan::GROUP;
use crate::workload::consumer;

/// Makes a ShareFetch for a session that has the partitions `known`. It names only the changes. Without a
/// fetch in `request` it renews locks.
pub fn fetch(
    member: &Member<'_>,
    epoch: i32,
    known: &BTreeSet<i32>,
    request: &Request,
) -> ShareFetchRequest {
    let topic_id = member.topic_id();
    let wanted = request.fetch.as_ref().map_or(known, |fetch| &fetch.partitions);
    let mut named = batches(request);
    for added in wanted.difference(known) {
        named.entry(*added).or_default();
    }
    let partition = |(partition_index, acknowledgement_batches)| ShareFetchPartition {
        partition_index,
        acknowledgement_batches,
    };
    let partitions: Vec<_> = named.into_iter().map(partition).collect();
    let topic = (!partitions.is_empty()).then_some(ShareFetchTopic { topic_id, partitions });
    let partitions: Vec<_> = known.difference(wanted).copied().collect();
    let forgotten =
        (!partitions.is_empty()).then_some(ShareForgottenTopic { topic_id, partitions });
    let renewal = ShareFetchRequest {
        group_id: Some(GROUP.into()),
        member_id: Some(member.id.as_str().into()),
        share_session_epoch: epoch,
        max_bytes: 0,
        is_renew_ack: true,
        topics: topic.into_iter().collect(),
        forgotten_topics_data: forgotten.into_iter().collect(),
        ..Default::default()
    };
    let Some(fetch) = &request.fetch else { return renewal };
    let max_records = i32::try_from(fetch.max_records).unwrap_or(i32::MAX);
    ShareFetchRequest {
        max_wait_ms: i32::try_from(fetch.max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: 1,
        max_bytes: if member.one_of(5) { 300 } else { 1 << 20 },
        max_records,
        batch_size: if member.one_of(2) { 4 } else { max_records },
        share_acquire_mode: i8::from(fetch.is_strict),
        is_renew_ack: false,
        ..renewal
    }
}

pub fn acknowledge(member: &Member<'_>, epoch: i32, request: &Request) -> ShareAcknowledgeRequest {
    let partition = |(partition_index, acknowledgement_batches)| ShareAcknowledgePartition {
        partition_index,
        acknowledgement_batches,
    };
    let partitions: Vec<_> = batches(request).into_iter().map(partition).collect();
    let topic_id = member.topic_id();
    let topic = (!partitions.is_empty()).then_some(ShareAcknowledgeTopic { topic_id, partitions });
    ShareAcknowledgeRequest {
        group_id: Some(GROUP.into()),
        member_id: Some(member.id.as_str().into()),
        share_session_epoch: epoch,
        is_renew_ack: request.acknowledgements.values().any(|it| *it == Verdict::Renew),
        topics: topic.into_iter().collect(),
        ..Default::default()
    }
}

/// Returns one batch for each run of offsets, by partition. A batch has one type if that does for all.
fn batches(request: &Request) -> BTreeMap<i32, Vec<AcknowledgementBatch>> {
    let all: Vec<_> = request.acknowledgements.iter().collect();
    let mut batches: BTreeMap<i32, Vec<AcknowledgementBatch>> = BTreeMap::new();
    for run in all.chunk_by(|(a, _), (b, _)| follows(**a, **b)) {
        let ((first, verdict), (last, _)) = (run[0], run[run.len() - 1]);
        let typed = if run.iter().all(|(_, other)| *other == verdict) { &run[..1] } else { run };
        batches.entry(first.partition).or_default().push(AcknowledgementBatch {
            first_offset: first.offset.0,
            last_offset: last.offset.0,
            acknowledge_types: typed.iter().map(|(_, verdict)| **verdict as i8).collect(),
        });
    }
    batches
}

pub fn follows(record: RecordId, next: RecordId) -> bool {
    next == RecordId { offset: record.offset.plus(1), ..record }
}

/// Reads the response to a ShareFetch. Also returns true if some of its records have rotted.
pub fn fetched(
    request: &Request,
    fetched: ShareFetchResponse,
) -> Result<(Response, bool), RecordError> {
    let mut response = Response { error: error(fetched.error_code), ..Response::default() };
    let mut is_rotten = false;
    for part in fetched.responses.into_iter().flat_map(|topic| topic.partitions) {
        let partition = part.partition_index;
        response.fetch_errors.extend(error(part.error_code).map(|error| (partition, error)));
        if request.acknowledgements.keys().any(|record| record.partition == partition) {
            response.acknowledged.insert(partition, code(part.acknowledge_error_code));
        }
        let values = values(&part.records.unwrap_or_default().held)?;
        is_rotten |= values.is_none();
        for range in part.acquired_records {
            response.deliveries.extend((range.first_offset..=range.last_offset).map(|offset| {
                let record = RecordId { partition, offset: Offset(offset) };
                let value = values.as_ref().and_then(|all| all.get(&record.offset)).copied();
                Delivery { record, count: range.delivery_count, value }
            }));
        }
    }
    Ok((response, is_rotten))
}

/// Returns the values in the batches, or none if they have rotted since the leader wrote them.
fn values(batches: &Bytes) -> Result<Option<BTreeMap<Offset, Value>>, RecordError> {
    match consumer::records(batches, Offset::ZERO, &[]) {
        Ok((records, _)) => Ok(Some(records.into_iter().collect())),
        Err(RecordError::Checksum { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

pub fn acknowledged(response: ShareAcknowledgeResponse) -> Response {
    let parts = response.responses.into_iter().flat_map(|topic| topic.partitions);
    let acknowledged = parts.map(|part| (part.partition_index, code(part.error_code))).collect();
    Response { error: error(response.error_code), acknowledged, ..Response::default() }
}

fn code(number: i16) -> ErrorCode {
    ErrorCode::from_code(number).unwrap_or(ErrorCode::UnknownServerError)
}

fn error(number: i16) -> Option<ErrorCode> {
    Some(code(number)).filter(|code| *code != ErrorCode::None)
}
