//! StreamsGroupHeartbeat (key 88), versions 0-1: members join, report, and leave by it.
//!
//! Unlike in Kafka, the heartbeat that creates internal topics waits for the controller, for a second at
//! most. So its own status says what failed.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::streams_groups::changelog_ends::Changelogs;
use crate::streams_groups::internal_topics::{InternalTopics, cut};
use crate::streams_groups::level::StreamsLevel;
use crate::streams_groups::switches::Switches;
use ottla_coordinator::group::command::StreamsHeartbeatOutcome;
use ottla_coordinator::group::ids::GroupId;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::topic_name;
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, StreamsStatus,
};
use ottla_types::ErrorCode;
use ottla_types::text::first_of;

/// The most topics that an error names.
const NAMED_TOPICS: usize = 10;

pub(super) struct StreamsGroupHeartbeat {
    pub groups: Arc<GroupCoordinator>,
    pub switches: Switches,
    pub level: StreamsLevel,
    pub internal_topics: Arc<InternalTopics>,
    pub changelogs: Changelogs,
}

impl Handler for StreamsGroupHeartbeat {
    type Request = StreamsGroupHeartbeatRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<StreamsGroupHeartbeatRequest>,
    ) -> Outcome<StreamsGroupHeartbeatResponse> {
        let Call { context, version, request, rights } = call;
        if let Some(refusal) = self.refusal(&request) {
            return Outcome::Now(refusal);
        }
        if self.level.is_due() {
            self.level.store(&context).await;
            // The feature may have been switched off first.
            if !self.switches.serves_groups() {
                return Outcome::Now(refused(ErrorCode::UnsupportedVersion));
            }
        }
        let group = GroupId::from(&*request.group_id);
        let outcome = self.groups.streams_heartbeat(caller(&context, version), request);
        Outcome::later(async move {
            let StreamsHeartbeatOutcome { mut response, topics_to_create, changelogs_to_measure } =
                match outcome.await {
                    Ok(outcome) => *outcome,
                    Err(error) => return refused(error),
                };
            self.changelogs.measure(caller(&context, version), &group, changelogs_to_measure);
            let creating =
                self.internal_topics.create(&group, &topics_to_create, &context, rights.as_ref());
            if let Some(detail) = creating.await {
                add_detail(response.status.get_or_insert_default(), detail);
            }
            response
        })
    }
}

impl StreamsGroupHeartbeat {
    /// The response to a request that does not get to its group.
    fn refusal(
        &self,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Option<StreamsGroupHeartbeatResponse> {
        let (error, message) = if !self.switches.serves_groups() {
            (ErrorCode::UnsupportedVersion, None)
        } else if let Some(message) = wrong_names(request) {
            (ErrorCode::StreamsInvalidTopology, Some(message.into()))
        } else if request.group_id.trim().is_empty() {
            (ErrorCode::InvalidRequest, Some("GroupId can't be empty.".into()))
        } else if self.groups.partition_for(&request.group_id).is_none() {
            (ErrorCode::NotCoordinator, None)
        } else {
            return None;
        };
        Some(StreamsGroupHeartbeatResponse { error_message: message, ..refused(error) })
    }
}

/// All topics that the request's topology names. Some come more than once.
pub(super) fn topics_of(request: &StreamsGroupHeartbeatRequest) -> impl Iterator<Item = &Str> {
    request.topology.iter().flat_map(|topology| &topology.subtopologies).flat_map(|it| {
        let internal = it.repartition_source_topics.iter().chain(&it.state_changelog_topics);
        let named = it.source_topics.iter().chain(&it.repartition_sink_topics);
        named.chain(internal.map(|topic| &topic.name))
    })
}

/// Says which topics no topology may have.
fn wrong_names(request: &StreamsGroupHeartbeatRequest) -> Option<String> {
    let listed = |is_wrong: fn(&str) -> bool| {
        let wrong = topics_of(request).filter(|name| is_wrong(name));
        let names: BTreeSet<&Str> = wrong.take(NAMED_TOPICS).collect();
        (!names.is_empty()).then(|| first_of(names.into_iter().map(|it| cut(it)), NAMED_TOPICS))
    };
    if let Some(names) = listed(topic_name::is_internal) {
        return Some(format!(
            "Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."
        ));
    }
    let names = listed(|name| topic_name::validate(name).is_err())?;
    Some(format!("Topic names {names} are not valid topic names."))
}

/// Adds to the status that says which internal topics are missing.
fn add_detail(statuses: &mut Vec<StreamsStatus>, detail: String) {
    let status_code = StreamsStatus::MISSING_INTERNAL_TOPICS;
    match statuses.iter_mut().find(|status| status.status_code == status_code) {
        Some(status) => status.status_detail = format!("{}; {detail}", status.status_detail).into(),
        None => statuses.push(StreamsStatus { status_code, status_detail: detail.into() }),
    }
}

pub(super) fn refused(error: ErrorCode) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse { error_code: error.code(), ..Default::default() }
}
