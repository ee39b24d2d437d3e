//! Share groups (KIP-932): the broker assigns partitions, and many members may read the same one. So
//! no member waits for another to give something up. Which records a member holds is known to the
//! partitions' leaders only.
//!
//! - `state`: a group and its members, and how they apply records; `edit`: a change to one group
//! - `heartbeat`: ShareGroupHeartbeat; `leave`: members that leave or fall silent
//! - `target`: the group's epoch and the target assignment; `assignor`: the `simple` assignor
//! - `partitions`: the partitions that have durable state in `__share_group_state`; [`job`]: a change
//!   of that state, which the shell carries out; `jobs`: their beginning and their end
//! - `admin`: altering and deleting offsets, and deleting groups; `describe`: descriptions for tools
//! - `deleted`: the highest epoch of deleted groups; `refusal`: the error code and message of a refused request
//!
//! As in Kafka, a share group never expires.

mod admin;
mod assignor;
pub(super) mod deleted;
mod describe;
mod edit;
mod heartbeat;
pub mod job;
mod jobs;
mod leave;
mod partitions;
mod refusal;
pub(super) mod state;
mod target;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::command::ShareCommand;
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::record::ShareRecord;
use crate::group::share::deleted::DeletedEpoch;
use crate::group::share::state::ShareGroup;
use crate::group::state::Group;

pub(super) use leave::{expire, loaded};

pub(super) fn decide(draft: &mut Draft<'_>, command: ShareCommand) {
    match command {
        ShareCommand::Heartbeat(request) => heartbeat::heartbeat(draft, &request),
        ShareCommand::AlterOffsets(request) => admin::alter_offsets(draft, &request),
        ShareCommand::DeleteOffsets(request) => admin::delete_offsets(draft, &request),
        ShareCommand::Delete(request) => admin::delete_group(draft, &request),
        ShareCommand::JobEnded(request_id, outcome) => jobs::ended(draft, request_id, &outcome),
    }
}

/// Applies a record to the groups. Ignores tombstones of unknown groups and members.
pub(super) fn apply(
    groups: &mut BTreeMap<GroupId, Arc<Group>>,
    deleted: &mut DeletedEpoch,
    id: &GroupId,
    record: &ShareRecord,
) {
    let mut group = match groups.get(id).map(|group| &**group) {
        Some(Group::Share(group)) => group.clone(),
        _ if record.is_tombstone() => return,
        Some(_) | None => ShareGroup::default(),
    };
    if group.fold(record) {
        groups.insert(id.clone(), Arc::new(Group::Share(group)));
    } else {
        // Kafka and 0.3.0 write no record for it.
        deleted.raise_to(group.epoch);
        groups.remove(id);
    }
}
