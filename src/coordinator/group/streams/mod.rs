//! Streams groups (KIP-1071): the broker knows an application's topology, makes its internal topics,
//! and assigns its tasks. Members reconcile in heartbeats, as those of the consumer protocol do.
//!
//! - `task`: tasks and their roles; `member`: a member; `state`: a group, and how it applies records;
//!   `edit`: a change to one group
//! - `topology`: the topology, and the tasks and topics that follow from it; `description`: its
//!   description for people
//! - `heartbeat`: StreamsGroupHeartbeat; `validate`, `admit`: its checks; `response`: statuses and
//!   intervals; `endpoints`: the hosts for interactive queries; `leave`: members that go
//! - `target`: the group's epoch and the target assignment; `assignor`: the assignor; `assigning`: its job;
//!   `progress`: how
//!   far the copies of state are; `lag`: when one is ready;
//!   `reconcile`: a member's way to its target
//! - `commit`: the checks of commits; `describe`: descriptions for tools
//!
//! # A heartbeat
//!
//! A streams group is stored in Kafka's records. docs/streams.md has the user's view. Everything happens in the
//! members' heartbeats:
//!
//! 1. The topology and the cluster's metadata give the tasks, or a problem. The handler creates missing internal topics
//!    with the client's rights.
//! 2. A change of members, topics or settings raises the group's epoch. The assignor, a pure function, then computes
//!    the target. For a large group it runs on another thread, and later heartbeats find the result.
//! 3. Warm-up tasks are part of that stored target, so a failover loses none. The handler measures their changelogs.
//!    When one has caught up, the epoch rises again, and the next target moves the task.
//! 4. A member first gives up what it must, and gets each new task when that is free. An index of each task's holders
//!    keeps the cost of a heartbeat without changes independent of the group's size.

mod admit;
pub(super) mod assigning;
mod assignor;
mod commit;
mod describe;
mod description;
mod edit;
mod endpoints;
mod heartbeat;
mod lag;
mod leave;
mod member;
mod progress;
mod reconcile;
mod response;
pub(super) mod state;
mod target;
mod task;
#[cfg(test)]
mod tests;
mod topology;
mod validate;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::classic;
use crate::group::command::{GroupRequest, StreamsCommand};
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::record::StreamsRecord;
use crate::group::state::Group;
use crate::group::streams::state::StreamsGroup;
use ottla_protocol::messages::join_group::JoinGroupRequest;

pub use description::check_description_update;
pub(super) use leave::{expire, loaded, remove};

/// Removes an empty streams group that a classic member is about to join. Its offsets stay.
pub(super) fn yield_to_classic(draft: &mut Draft<'_>, request: &GroupRequest<JoinGroupRequest>) {
    let id = request.body.group_id.as_str();
    if let Some(Group::Streams(group)) = draft.group(id).map(|group| &**group)
        && group.is_empty()
        && request.body.member_id.is_empty()
        && classic::check_join(draft.config(), request).is_ok()
    {
        remove(draft, &GroupId::from(id));
    }
}

pub(super) fn decide(draft: &mut Draft<'_>, command: StreamsCommand) {
    match command {
        StreamsCommand::Heartbeat(request) => heartbeat::heartbeat(draft, &request),
        StreamsCommand::UpdateDescription(request) => description::update(draft, &request),
        StreamsCommand::ChangelogsMeasured(request) => progress::measured(draft, &request),
        StreamsCommand::Assigned(request_id, assigned) => {
            target::assigned(draft, request_id, assigned)
        }
    }
}

/// Applies a record to the groups. Ignores tombstones of unknown groups and members.
pub(super) fn apply(
    groups: &mut BTreeMap<GroupId, Arc<Group>>,
    id: &GroupId,
    record: &StreamsRecord,
) {
    let mut group = match groups.get(id).map(|group| &**group) {
        Some(Group::Streams(group)) => group.clone(),
        _ if record.is_tombstone() => return,
        // After compaction a group's offsets may come first, and make a classic group of it.
        Some(_) | None => StreamsGroup::default(),
    };
    if group.fold(record) {
        groups.insert(id.clone(), Arc::new(Group::Streams(group)));
    } else {
        groups.remove(id);
    }
}
