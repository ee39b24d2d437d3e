//! The description of a topology: its processors and stores, for tools (KIP-1331).
//!
//! Kafka hands it to a plug-in. Here it is a part of the topology's record, so it is replaced and
//! deleted with that.

use bytes::Bytes;

use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::MemberId;
use crate::group::record::StreamsRecord;
use crate::group::refusal::GroupRefusal;
use crate::group::stored_streams::StreamsGroupTopologyValue;
use crate::group::streams::edit::Edit;
use crate::group::streams::state::DescriptionState;
use ottla_protocol::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest, StreamsGroupTopologyDescriptionUpdateResponse,
    TopologyDescription, TopologyDescriptionNode,
};
use ottla_protocol::{Message, Writer};
use ottla_types::{ErrorCode, ExponentialBackoff};

/// The version in which a description is stored.
pub(super) const STORED_VERSION: i16 = 0;

/// The most bytes of a topology and its description: their record must fit `__consumer_offsets`.
const MAX_RECORD_BYTES: usize = 960 << 10;

/// As in Kafka, the time until the next request doubles: clients may be set up to send none.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(30_000, 3_600_000);

/// True if the response to this member's heartbeat is to request the description.
pub(super) fn is_required(edit: &mut Edit<'_>, member: &MemberId) -> bool {
    let (group, now) = (&mut edit.group, edit.now.monotonic);
    let own_epoch = group.members.get(member).map(|member| member.metadata.topology_epoch);
    let is_stale = own_epoch < group.topology.as_ref().map(|topology| topology.epoch());
    let state = &mut group.soft.description;
    let is_lacking = group.description.is_none() || state.is_outdated;
    let backoff = BACKOFF.pause_after(state.unanswered);
    let is_due = state.requested_at.is_none_or(|at| now.since(at) >= backoff);
    let is_required = edit.defaults.stores_descriptions
        && is_lacking
        && is_due
        && !is_stale
        && !state.is_too_large;
    if is_required {
        (state.requested_at, state.unanswered) = (Some(now), state.unanswered.saturating_add(1));
    }
    is_required
}

/// StreamsGroupTopologyDescriptionUpdate.
pub(super) fn update(
    draft: &mut Draft<'_>,
    request: &GroupRequest<StreamsGroupTopologyDescriptionUpdateRequest>,
) {
    let mut response = StreamsGroupTopologyDescriptionUpdateResponse::default();
    if let Err(refusal) = store(draft, &request.body) {
        response.error_code = refusal.code.code();
        response.error_message = Some(refusal.message.into());
    }
    draft.reply(request.request_id, GroupResponse::DescriptionUpdated(response));
}

/// The checks that need no group, so that any broker makes them. The messages are Kafka's: its tests compare them.
pub fn check_description_update(
    request: &StreamsGroupTopologyDescriptionUpdateRequest,
    stores_descriptions: bool,
) -> Result<(), (ErrorCode, &'static str)> {
    if !stores_descriptions {
        let message = "The broker has no streams group topology description plugin configured.";
        Err((ErrorCode::UnsupportedVersion, message))
    } else if request.member_id.trim().is_empty() {
        Err((ErrorCode::InvalidRequest, "MemberId can't be empty."))
    } else if request.group_id.trim().is_empty() {
        Err((ErrorCode::InvalidRequest, "GroupId can't be empty."))
    } else {
        Ok(())
    }
}

fn store(
    draft: &mut Draft<'_>,
    request: &StreamsGroupTopologyDescriptionUpdateRequest,
) -> Result<(), GroupRefusal> {
    let (group_id, member_id) = (&request.group_id, &request.member_id);
    check_description_update(request, draft.config().streams.stores_descriptions)
        .map_err(|(code, message)| GroupRefusal::new(code, message))?;
    let mut edit = Edit::open(draft, group_id)?;
    let is_member = edit.group.members.contains_key(member_id.as_str());
    let topology = edit.group.topology.clone().filter(|_| is_member);
    let topology = topology.ok_or_else(|| GroupRefusal::unknown_member(member_id, &edit.id))?;
    let (sent, epoch) = (request.topology_epoch, topology.epoch());
    if sent != epoch {
        return Err(invalid(format!(
            "Topology epoch {sent} does not match the group's current topology epoch {epoch}."
        )));
    }
    let encoded = encode(&request.topology_description)?;
    let (size_bytes, room) =
        (encoded.len(), MAX_RECORD_BYTES.saturating_sub(topology.size_bytes()));
    let is_too_large = size_bytes > room;
    edit.group.soft.description = DescriptionState { is_too_large, ..DescriptionState::default() };
    // A description of the application's former processors is worse than none.
    let description = (!is_too_large).then_some(encoded);
    if description != edit.group.description {
        let value =
            StreamsGroupTopologyValue { epoch, subtopologies: topology.to_stored(), description };
        edit.record(StreamsRecord::Topology(Some(value)));
    }
    edit.finish(draft);
    if is_too_large {
        let message =
            format!("The description has {size_bytes} bytes, but at most {room} can be stored.");
        return Err(GroupRefusal::new(ErrorCode::StreamsTopologyDescriptionUpdateFailed, message));
    }
    Ok(())
}

/// Refuses what Kafka refuses: its tools could not read it.
fn encode(description: &TopologyDescription) -> Result<Bytes, GroupRefusal> {
    use TopologyDescriptionNode as Node;
    let global = description.global_stores.iter().map(|store| [&store.source, &store.processor]);
    let nodes = description.subtopologies.iter().flat_map(|subtopology| &subtopology.nodes);
    let nodes = nodes.chain(global.clone().flatten());
    let known = [Node::SOURCE, Node::PROCESSOR, Node::SINK];
    if let Some(node) = nodes.clone().find(|node| !known.contains(&node.node_type)) {
        return Err(invalid(format!("Unknown topology node type: {}", node.node_type)));
    }
    let names = nodes.flat_map(|node| {
        let lists = [&node.source_topics, &node.stores, &node.successors];
        lists.into_iter().flatten().chain(&node.sink_topic).chain([&node.name])
    });
    let ids = description.subtopologies.iter().map(|subtopology| &subtopology.subtopology_id);
    if names.chain(ids).any(|name| name.len() > i16::MAX as usize) {
        return Err(invalid("A name in the description is too long.".into()));
    }
    let mut pairs = global.map(|nodes| nodes.map(|node| node.node_type));
    if pairs.any(|types| types != [Node::SOURCE, Node::PROCESSOR]) {
        return Err(invalid(
            "Global store must be composed of a source and a processor node.".into(),
        ));
    }
    let mut writer = Writer::new();
    description.encode(&mut writer, STORED_VERSION).map_err(|error| invalid(error.to_string()))?;
    Ok(writer.into_bytes())
}

fn invalid(message: String) -> GroupRefusal {
    GroupRefusal::new(ErrorCode::InvalidRequest, message)
}
