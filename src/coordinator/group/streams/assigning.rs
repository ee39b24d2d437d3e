//! Computes a target assignment. For a large group that is a job for the shell, as it would hold up the other groups
//! of the shard.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::streams::assignor::{self, MemberSpec, Spec};
use crate::group::streams::lag::{self, Moment};
use crate::group::streams::member::Member;
use crate::group::streams::state::{PendingRebalance, StreamsGroup};
use crate::group::streams::task::{Assignment, TaskCounts};
use ottla_metadata::streams_settings::StreamsSettings;
use ottla_types::clock::Monotonic;

/// A streams group that needs a new target assignment, as it was then.
#[derive(Debug, Clone, PartialEq)]
pub struct AssignmentJob {
    pub(super) id: GroupId,
    pub(super) group: StreamsGroup,
    pub(super) tasks: TaskCounts,
    pub(super) settings: StreamsSettings,
    pub(super) now: Monotonic,
}

impl Eq for AssignmentJob {}

/// The result of an [`AssignmentJob`].
#[derive(Debug, Clone, PartialEq)]
pub struct Assigned {
    pub group_id: GroupId,
    pub(super) epoch: i32,
    pub(super) began: Monotonic,
    pub(super) pending: Option<Arc<PendingRebalance>>,
    pub(super) targets: BTreeMap<Identity, Assignment>,
}

/// A static member may come back under another id while the job runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Identity {
    Static(InstanceId),
    Dynamic(MemberId),
}

impl Identity {
    pub fn of(id: &MemberId, member: &Member) -> Identity {
        let instance = member.metadata.instance_id.clone();
        instance.map_or_else(|| Identity::Dynamic(id.clone()), Identity::Static)
    }
}

impl AssignmentJob {
    /// Runs the assignor. That may take a second.
    pub fn run(&self) -> Assigned {
        let Self { group, tasks, settings, now, .. } = self;
        let (moment, nothing) = (Moment { group, settings, now: *now }, Assignment::default());
        let members = group.members.values().map(|member| {
            let Member { metadata, current, reported, .. } = member;
            let copies = current.assigned.standby.iter().chain(&current.assigned.warmup);
            let caught_up = copies.filter(|task| lag::is_caught_up(&moment, member, task));
            MemberSpec {
                process_id: &metadata.process_id,
                rack_id: metadata.rack_id.as_deref(),
                tags: &metadata.tags,
                target: member.target.as_deref().unwrap_or(&nothing),
                running: &current.assigned.active,
                offsets: &reported.offsets,
                caught_up: caught_up.cloned().collect(),
                can_warm_up: metadata.reports_offsets,
            }
        });
        let targets = assignor::assign(&Spec {
            tasks,
            members: members.collect(),
            standby_replicas: settings.standby_replicas,
            warmup_replicas: settings.warmup_replicas,
            rack_tags: &settings.rack_tags,
            small: &lag::small_tasks(&moment),
        });
        let identities = group.members.iter().map(|(id, member)| Identity::of(id, member));
        Assigned {
            group_id: self.id.clone(),
            epoch: group.epoch,
            began: *now,
            pending: group.soft.pending.clone(),
            targets: identities.zip(targets).collect(),
        }
    }
}
