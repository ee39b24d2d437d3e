//! A change to one group. Durable changes are made only through records, so that replaying them
//! gives the same group.

use std::sync::Arc;
use std::time::Duration;

use crate::group::assignor::Partitions;
use crate::group::classic::ClassicGroup;
use crate::group::command::Describable;
use crate::group::command::Effect;
use crate::group::consumer::history::Pending;
use crate::group::consumer::member::{Current, Member, MemberState, Metadata};
use crate::group::consumer::state::ConsumerGroup;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::RebalanceCause;
use crate::group::record::GroupRecord;
use crate::group::state::Group;
use crate::group::stored::{
    ConsumerGroupMetadataValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue,
};
use crate::group::{GroupConfig, MemberTimes};
use ottla_metadata::Image;
use ottla_types::ErrorCode;
use ottla_types::machine::Now;

/// A change to one group.
pub(super) struct Edit<'a> {
    pub id: GroupId,
    pub group: ConsumerGroup,
    pub image: &'a Image,
    pub config: &'a GroupConfig,
    pub times: MemberTimes,
    pub now: Now,
    /// The metadata version at which a topic was last created or deleted.
    pub names_version: u64,
    /// What the expression of the member whose heartbeat this is may match.
    pub describable: Describable,
    pub records: Vec<GroupRecord>,
    pub effects: Vec<Effect>,
    /// The former classic group, if it was one. Members with parked requests there have to join
    /// again.
    pub upgraded_from: Option<ClassicGroup>,
}

impl<'a> Edit<'a> {
    pub fn new(draft: &Draft<'a>, id: GroupId, group: ConsumerGroup) -> Self {
        Self {
            times: draft.member_times(&id),
            id,
            group,
            image: draft.image(),
            config: draft.config(),
            now: draft.now,
            names_version: draft.machine.names_version,
            describable: Describable::default(),
            records: Vec::new(),
            effects: Vec::new(),
            upgraded_from: None,
        }
    }

    /// Adds the change to the decision.
    pub fn finish(self, draft: &mut Draft<'_>) {
        for record in self.records {
            draft.record(record);
        }
        for effect in self.effects {
            draft.effect(effect);
        }
        if let Some(classic) = self.upgraded_from {
            classic.refuse_all_parked(draft, ErrorCode::RebalanceInProgress);
        }
        draft.put(&self.id, Some(Group::Consumer(self.group)));
    }

    /// Applies a record to the group, and keeps it for the log.
    pub fn record(&mut self, record: GroupRecord) {
        self.group.fold(&record);
        self.records.push(record);
    }

    /// The member with all changes so far.
    pub fn member(&self, id: &str) -> Option<&Arc<Member>> {
        self.group.members.get(id)
    }

    /// Records a member's metadata.
    pub fn set_metadata(&mut self, member: &MemberId, metadata: &Metadata) {
        let (group, value) = (self.id.clone(), Some(metadata.to_stored()));
        self.record(GroupRecord::Member { group, member: member.clone(), value });
    }

    /// Records a member's target assignment.
    pub fn set_target(&mut self, member: &MemberId, target: &Partitions) {
        let topic_partitions = target.to_stored();
        let value = Some(ConsumerGroupTargetAssignmentMemberValue { topic_partitions });
        let (group, member) = (self.id.clone(), member.clone());
        self.record(GroupRecord::Target { group, member, value });
    }

    /// Records the epoch of the target assignment.
    pub fn set_target_epoch(&mut self, assignment_epoch: i32) {
        let value = Some(ConsumerGroupTargetAssignmentMetadataValue {
            assignment_epoch,
            assignment_timestamp: self.now.wall.0,
        });
        self.record(GroupRecord::TargetEpoch { group: self.id.clone(), value });
    }

    /// Records a member's current assignment.
    pub fn set_current(&mut self, member: &MemberId, current: &Current) {
        let before = self.member(member).map(|member| member.current.clone()).unwrap_or_default();
        let (group, value) = (self.id.clone(), Some(current.after(&before).to_stored()));
        self.record(GroupRecord::Current { group, member: member.clone(), value });
    }

    pub fn set_epoch(&mut self, epoch: i32, metadata_hash: i64) {
        let value = Some(ConsumerGroupMetadataValue { epoch, metadata_hash });
        self.record(GroupRecord::Consumer { group: self.id.clone(), value });
    }

    /// Removes a member through tombstones, in Kafka's order.
    pub fn remove(&mut self, member: &MemberId) {
        for record in member_tombstones(&self.id, member) {
            self.record(record);
        }
    }

    /// Remembers why the epoch rises, unless an earlier reason is pending.
    pub fn because(&mut self, cause: RebalanceCause, member: Option<&MemberId>, reason: &str) {
        if self.group.soft.pending.is_some() {
            return;
        }
        let metadata = member.and_then(|id| self.member(id)).map(|member| member.metadata.clone());
        let metadata = metadata.unwrap_or_default();
        self.group.soft.pending = Some(Arc::new(Pending {
            at: self.now.wall,
            cause,
            member: member.cloned(),
            client_id: metadata.client_id.clone(),
            client_host: metadata.client_host.clone(),
            reason: Arc::from(reason),
            departed: imbl::Vector::new(),
        }));
    }

    /// Remembers a leaving member and its target assignment.
    pub fn departs(&mut self, id: &MemberId) {
        let target = self.member(id).and_then(|member| member.target.clone());
        if let (Some(pending), Some(target)) = (&mut self.group.soft.pending, target) {
            Arc::make_mut(pending).departed.push_back((id.clone(), target));
        }
    }

    /// Restarts a member's session timeout.
    pub fn heard(&mut self, id: &MemberId, session_timeout: Duration) {
        let session = Some(self.now.monotonic.plus(session_timeout));
        self.group.touch(id, |member| member.timers.session = session);
    }

    /// Records a member's current assignment if it changed, and sets the deadline for giving up
    /// partitions.
    pub fn reconciled(&mut self, id: &MemberId, next: &Current) {
        let unchanged = |member: &Member| {
            member.current == *next || member.current == next.after(&member.current)
        };
        if self.member(id).is_none_or(|member| unchanged(member)) {
            return;
        }
        self.set_current(id, next);
        let now = self.now.monotonic;
        self.group.touch(id, |member| {
            let watched = next.state == MemberState::UnrevokedPartitions && !member.is_classic();
            let deadline = || now.plus(member.metadata.rebalance_timeout());
            member.timers.rebalance = watched.then(deadline);
        });
    }
}

/// The tombstones for a member's records, in Kafka's order.
pub(super) fn member_tombstones(group: &GroupId, member: &MemberId) -> [GroupRecord; 3] {
    let (group, member) = (|| group.clone(), || member.clone());
    [
        GroupRecord::Current { group: group(), member: member(), value: None },
        GroupRecord::Target { group: group(), member: member(), value: None },
        GroupRecord::Member { group: group(), member: member(), value: None },
    ]
}
