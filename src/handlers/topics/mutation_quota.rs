//! Quotas on partitions that are created and deleted (KIP-599). Clients that know the error are refused
//! as soon as they are over their quota; older ones get what they ask for, and are throttled.

use crate::guards::{Verdict, take_out};
use ottla_node::security::limits::Charge;
use ottla_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopicResult,
};
use ottla_protocol::messages::create_topics::{
    CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use ottla_protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse,
};
use ottla_types::ErrorCode;

const EXCEEDED: ErrorCode = ErrorCode::ThrottlingQuotaExceeded;

pub(super) fn create_topics(
    request: &mut CreateTopicsRequest,
    version: i16,
    charge: &Charge,
) -> Verdict<CreateTopicsResponse> {
    let refused = take_out(&mut request.topics, |topic| {
        let assigned = i32::try_from(topic.assignments.len()).unwrap_or(i32::MAX);
        charge.changes(topic.num_partitions.max(assigned).max(1), version >= 6)
    });
    let refusals = refused.map(|topic| CreatableTopicResult {
        name: topic.name,
        error_code: EXCEEDED.code(),
        error_message: Some(EXCEEDED.message().into()),
        ..Default::default()
    });
    Verdict::adding(refusals, |response| &mut response.topics)
}

pub(super) fn create_partitions(
    request: &mut CreatePartitionsRequest,
    version: i16,
    charge: &Charge,
) -> Verdict<CreatePartitionsResponse> {
    let refused = take_out(&mut request.topics, |topic| {
        let new = topic.count.saturating_sub(charge.partitions_of(&topic.name));
        charge.changes(new.max(0), version >= 3)
    });
    let refusals = refused.map(|topic| CreatePartitionsTopicResult {
        name: topic.name,
        error_code: EXCEEDED.code(),
        error_message: Some(EXCEEDED.message().into()),
    });
    Verdict::adding(refusals, |response| &mut response.results)
}

pub(super) fn delete_topics(
    request: &mut DeleteTopicsRequest,
    version: i16,
    charge: &Charge,
) -> Verdict<DeleteTopicsResponse> {
    let may = |name: &str| charge.changes(charge.partitions_of(name), version >= 5);
    let by_name = take_out(&mut request.topic_names, |name| may(name));
    let by_either = take_out(&mut request.topics, |topic| match &topic.name {
        Some(name) => may(name),
        None => may(&charge.name_of(topic.topic_id)),
    });
    let by_name = by_name.map(|name| (Some(name), uuid::Uuid::nil()));
    let refused = by_name.chain(by_either.map(|it| (it.name, it.topic_id)));
    let refusals = refused.map(|(name, topic_id)| DeletableTopicResult {
        name,
        topic_id,
        error_code: EXCEEDED.code(),
        error_message: Some(EXCEEDED.message().into()),
    });
    Verdict::adding(refusals, |response| &mut response.responses)
}
