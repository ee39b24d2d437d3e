//! Listing, describing and deleting groups.

use crate::group::command::{GroupRequest, GroupResponse, ListFilter};
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::snapshot::GroupsSnapshot;
use crate::group::state::{Group, GroupMachine};
use crate::group::{classic, consumer, offsets, streams};
use ottla_protocol::Str;
use ottla_protocol::consumer_protocol::CONSUMER;
use ottla_protocol::messages::delete_groups::DeletableGroupResult;
use ottla_protocol::messages::describe_groups::DescribedGroup;
use ottla_protocol::messages::list_groups::ListedGroup;
use ottla_types::ErrorCode;

/// From this version on, an unknown group is an error (KIP-1043). Before, it was only reported as
/// Dead.
const GROUP_ID_NOT_FOUND: i16 = 6;

/// ListGroups. Filters ignore case. A filter with an unknown state or type matches nothing.
pub(super) fn list(draft: &mut Draft<'_>, request: GroupRequest<ListFilter>) {
    let ListFilter { states, types } = &request.body;
    let matches = |filter: &[Str], value: &str| {
        filter.is_empty() || filter.iter().any(|wanted| wanted.eq_ignore_ascii_case(value))
    };
    let listed = draft.machine.groups.iter().map(|(id, group)| listed(id, group));
    let listed = listed
        .filter(|group| matches(states, &group.group_state) && matches(types, &group.group_type));
    let listed = listed.collect();
    draft.reply(request.request_id, GroupResponse::Listed(listed));
}

impl GroupMachine {
    /// The state of every group, by Kafka's name.
    pub fn states(&self) -> impl Iterator<Item = &'static str> {
        self.groups.values().map(|group| state(group))
    }
}

fn state(group: &Group) -> &'static str {
    match group {
        Group::Classic(group) => group.state().name(),
        Group::Consumer(group) => group.state_name(),
        Group::Share(group) => group.state_name(),
        Group::Streams(group) => group.state_name(),
    }
}

fn listed(id: &GroupId, group: &Group) -> ListedGroup {
    let (protocol_type, kind) = match group {
        Group::Classic(group) => (group.protocol_type().unwrap_or_default(), "classic"),
        Group::Consumer(_) => (CONSUMER, "consumer"),
        Group::Share(_) => ("share", "share"),
        Group::Streams(_) => ("streams", "streams"),
    };
    ListedGroup {
        group_id: Str::from(&**id),
        protocol_type: Str::from(protocol_type),
        group_state: Str::from_static(state(group)),
        group_type: Str::from_static(kind),
    }
}

impl GroupsSnapshot {
    /// The groups for DescribeGroups in `version`, which describes classic groups only.
    pub fn describe_classic(&self, version: i16) -> Vec<DescribedGroup> {
        let described = self.groups.iter().map(|(id, group)| match group.as_deref() {
            Some(Group::Classic(group)) => group.described(&GroupId::from(id.as_str())),
            Some(_) => dead(id, "is not a classic group", version),
            None => dead(id, "not found", version),
        });
        described.collect()
    }
}

fn dead(id: &Str, why: &str, version: i16) -> DescribedGroup {
    let group_state = Str::from_static(classic::State::Dead.name());
    let dead = DescribedGroup { group_id: id.clone(), group_state, ..DescribedGroup::default() };
    if version < GROUP_ID_NOT_FOUND {
        return dead;
    }
    DescribedGroup {
        error_code: ErrorCode::GroupIdNotFound.code(),
        error_message: Some(Str::from(format!("Group {id} {why}."))),
        ..dead
    }
}

/// DeleteGroups. A group is deleted together with its offsets, or not at all.
pub(super) fn delete(draft: &mut Draft<'_>, request: GroupRequest<Vec<Str>>) {
    let mut results = Vec::with_capacity(request.body.len());
    for name in &request.body {
        let error = delete_one(draft, name).err().unwrap_or(ErrorCode::None);
        results.push(DeletableGroupResult {
            group_id: name.clone(),
            error_code: error.code(),
            ..DeletableGroupResult::default()
        });
    }
    draft.reply(request.request_id, GroupResponse::Deleted(results));
}

fn delete_one(draft: &mut Draft<'_>, name: &str) -> Result<(), ErrorCode> {
    let group = draft.group(name).cloned().ok_or(ErrorCode::GroupIdNotFound)?;
    let is_empty = match &*group {
        Group::Classic(group) => group.is_empty(),
        Group::Consumer(group) => group.is_empty(),
        Group::Streams(group) => group.is_empty(),
        // It has been made since the request was routed. The client asks again.
        Group::Share(_) => return Err(ErrorCode::CoordinatorLoadInProgress),
    };
    if !is_empty {
        return Err(ErrorCode::NonEmptyGroup);
    }
    let id = GroupId::from(name);
    offsets::tombstones(draft, &id);
    match &*group {
        Group::Classic(_) => classic::remove(draft, &id),
        Group::Consumer(group) => consumer::remove(draft, &id, group),
        Group::Streams(_) => streams::remove(draft, &id),
        Group::Share(_) => {}
    }
    Ok(())
}
