//! A change to one share group. Durable changes are made only through records, so that replaying
//! them gives the same group.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::command::Effect;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::record::{GroupRecord, ShareRecord};
use crate::group::share::job::StateJob;
use crate::group::share::partitions::StatePartitions;
use crate::group::share::refusal::ShareGroupRefusal;
use crate::group::share::state::ShareGroup;
use crate::group::state::Group;
use crate::group::stored::{ShareGroupMetadataValue, ShareGroupTargetAssignmentMetadataValue};
use ottla_metadata::Image;
use ottla_metadata::share_settings::ShareSettings;
use ottla_types::TopicId;
use ottla_types::machine::Now;

/// A change to one group. If it is dropped, nothing has changed.
pub(super) struct Edit<'a> {
    pub id: GroupId,
    pub group: ShareGroup,
    pub image: &'a Image,
    pub settings: ShareSettings,
    pub now: Now,
    records: Vec<ShareRecord>,
    /// The job that begins with this change.
    job: Option<Arc<StateJob>>,
}

impl<'a> Edit<'a> {
    pub fn new(draft: &Draft<'a>, id: &str, group: ShareGroup) -> Self {
        let image = draft.image();
        let settings = draft.config().share.for_group(image, id);
        let (id, now) = (GroupId::from(id), draft.now);
        Self { id, group, image, settings, now, records: Vec::new(), job: None }
    }

    /// Begins a new group. It is stored once its epoch is raised, which is then above those of all deleted groups.
    pub fn create(draft: &Draft<'a>, id: &str) -> Self {
        let mut group = ShareGroup::default();
        group.deleted_epoch = draft.machine.deleted_share_epoch.get();
        group.epoch = group.epoch.max(group.deleted_epoch);
        Self::new(draft, id, group)
    }

    /// Begins to change the group with this id; none if there is no group.
    ///
    /// # Errors
    /// The id belongs to a group of another type.
    pub fn open(draft: &Draft<'a>, id: &str) -> Result<Option<Self>, ShareGroupRefusal> {
        match draft.group(id).map(|group| &**group) {
            Some(Group::Share(group)) => Ok(Some(Self::new(draft, id, group.clone()))),
            Some(_) => Err(ShareGroupRefusal::of_another_type(id)),
            None => Ok(None),
        }
    }

    /// Adds the change to the decision.
    pub fn finish(self, draft: &mut Draft<'_>) {
        let is_gone = self.records.last() == Some(&ShareRecord::Epoch(None));
        for record in self.records {
            draft.record(GroupRecord::Share { group: self.id.clone(), record });
        }
        if let Some(job) = self.job {
            draft.effect(Effect::ChangeShareState(job));
        }
        draft.put(&self.id, (!is_gone).then_some(Group::Share(self.group)));
    }

    /// Applies a record to the group, and keeps it for the log.
    pub fn record(&mut self, record: ShareRecord) {
        self.group.fold(&record);
        self.records.push(record);
    }

    /// Raises the group's epoch above `epoch`. A group without members has nothing to assign, so its
    /// target follows at once.
    pub fn raise_epoch_above(&mut self, epoch: i32, metadata_hash: i64) {
        let epoch = epoch.max(self.group.epoch).saturating_add(1);
        let deleted_epoch = self.group.deleted_epoch;
        self.record(ShareRecord::Epoch(Some(ShareGroupMetadataValue {
            epoch,
            metadata_hash,
            deleted_epoch,
        })));
        if self.group.is_empty() {
            self.set_target_epoch(0);
            self.group.soft.assigned_at = None;
        }
    }

    /// Gives up the state of `topics`. The group has no members, so its epoch rises before it wants any state again.
    pub fn give_up(&mut self, topics: &BTreeSet<TopicId>) {
        let ShareGroup { epoch, metadata_hash, .. } = self.group;
        let value = ShareGroupMetadataValue { epoch, metadata_hash, deleted_epoch: epoch };
        self.record(ShareRecord::Epoch(Some(value)));
        let partitions = self.group.partitions.giving_up(topics);
        self.set_partitions(&partitions);
    }

    /// Records that the target assignment is that of the group's epoch.
    pub fn set_target_epoch(&mut self, assignment_timestamp: i64) {
        self.record(ShareRecord::TargetEpoch(Some(ShareGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.group.epoch,
            assignment_timestamp,
        })));
    }

    /// Records the partitions with durable state, without those of deleted topics, if they have
    /// changed.
    pub fn set_partitions(&mut self, partitions: &StatePartitions) {
        let partitions = partitions.existing_in(self.image);
        if partitions != *self.group.partitions {
            self.record(ShareRecord::Partitions(Some(partitions.to_stored(self.image))));
        }
    }

    /// Has the shell carry out `job` once this change is committed.
    pub fn begin(&mut self, job: StateJob) {
        self.job = Some(Arc::new(job));
        self.group.soft.job.clone_from(&self.job);
        self.group.soft.retry_at = None;
    }

    /// Restarts a member's session timeout.
    pub fn heard(&mut self, id: &MemberId) {
        let Some(member) = self.group.members.get_mut(id) else { return };
        member.session = Some(self.now.monotonic.plus(self.settings.session_timeout));
        let next = &mut self.group.soft.next_session_end;
        *next = next.iter().copied().chain(member.session).min();
    }

    /// Removes a member. Kafka replays its tombstones in this order only.
    pub fn remove_member(&mut self, id: &MemberId) {
        self.record(ShareRecord::Current(id.clone(), None));
        self.record(ShareRecord::Target(id.clone(), None));
        self.record(ShareRecord::Member(id.clone(), None));
    }

    /// Removes a group without members. Kafka replays its tombstones in this order only.
    pub fn remove_group(&mut self) {
        self.record(ShareRecord::TargetEpoch(None));
        self.record(ShareRecord::Partitions(None));
        self.record(ShareRecord::Epoch(None));
    }
}
