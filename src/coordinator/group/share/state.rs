//! A share group and its members, and how they apply records.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;

use crate::group::assignor::Partitions;
use crate::group::ids::MemberId;
use crate::group::record::ShareRecord;
use crate::group::share::job::StateJob;
use crate::group::share::partitions::StatePartitions;
use crate::group::stored::ShareGroupMemberMetadataValue;
use crate::shard::RequestId;
use ottla_protocol::Str;
use ottla_protocol::messages::alter_share_group_offsets::AlterShareGroupOffsetsResponseTopic;
use ottla_protocol::messages::delete_share_group_offsets::DeleteShareGroupOffsetsResponseTopic;
use ottla_types::clock::Monotonic;

/// As in Kafka, a group is at this epoch before anything has happened to it.
const FIRST_EPOCH: i32 = 1;

/// The metadata that a member sends about itself.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Metadata {
    pub rack_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The topics that it subscribes to.
    pub topics: Arc<BTreeSet<Arc<str>>>,
    /// True for a node that serves workers over HTTP. It may fetch nothing for long, so it owns no partition.
    pub is_gateway: bool,
}

impl Metadata {
    pub fn topic_names(names: &[Str]) -> Arc<BTreeSet<Arc<str>>> {
        Arc::new(names.iter().map(|name| Arc::from(name.as_str())).collect())
    }

    fn from_stored(value: &ShareGroupMemberMetadataValue) -> Self {
        Self {
            rack_id: value.rack_id.as_deref().map(Arc::from),
            client_id: Arc::from(value.client_id.as_str()),
            client_host: Arc::from(value.client_host.as_str()),
            topics: Self::topic_names(&value.subscribed_topic_names),
            is_gateway: value.is_gateway,
        }
    }

    pub fn to_stored(&self) -> ShareGroupMemberMetadataValue {
        ShareGroupMemberMetadataValue {
            rack_id: self.rack_id.as_deref().map(Str::from),
            client_id: Str::from(&*self.client_id),
            client_host: Str::from(&*self.client_host),
            subscribed_topic_names: self.topics.iter().map(|name| Str::from(&**name)).collect(),
            is_gateway: self.is_gateway,
        }
    }
}

/// A member of a share group. Clones are cheap.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Member {
    pub metadata: Metadata,
    /// None until the first assignment after it has joined.
    pub target: Option<Arc<Partitions>>,
    /// What it was last sent.
    pub assigned: Arc<Partitions>,
    pub epoch: i32,
    /// It still has this epoch if the response with the new one was lost.
    pub previous_epoch: i32,
    /// The end of its session. It is not durable.
    pub session: Option<Monotonic>,
}

/// A share group. Clones are cheap.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::group) struct ShareGroup {
    /// Rises with every change that may change the assignment, and with every reset of offsets.
    pub(super) epoch: i32,
    /// The hash of the subscribed topics' metadata when the epoch last rose.
    pub(super) metadata_hash: i64,
    /// The epoch in which offsets were last deleted, or in which an earlier group may have been; 0 for none.
    pub(super) deleted_epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub(super) target_epoch: i32,
    pub(super) members: OrdMap<MemberId, Member>,
    pub(super) partitions: Arc<StatePartitions>,
    pub(super) soft: Soft,
}

/// The state of a group that a failover loses.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Soft {
    /// Not later than the end of any member's session.
    pub next_session_end: Option<Monotonic>,
    /// The metadata version on which the subscribed topics were last compared.
    pub compared: Option<u64>,
    /// The time of the last target assignment.
    pub assigned_at: Option<Monotonic>,
    /// The job that the shell is carrying out.
    pub job: Option<Arc<StateJob>>,
    /// The request that the job's end answers.
    pub waiter: Option<(RequestId, Arc<Waiter>)>,
    /// The time for the next job, after one has failed.
    pub retry_at: Option<Monotonic>,
    /// Since when the members wait for partitions to be initialised.
    pub initializing_since: Option<Monotonic>,
}

/// An operator's request, with its response if the job succeeds.
#[derive(Debug, PartialEq)]
pub(super) enum Waiter {
    AlterOffsets(Vec<AlterShareGroupOffsetsResponseTopic>),
    DeleteOffsets(Vec<DeleteShareGroupOffsetsResponseTopic>),
    DeleteGroup,
}

impl Default for ShareGroup {
    fn default() -> Self {
        Self {
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            deleted_epoch: 0,
            target_epoch: FIRST_EPOCH,
            members: OrdMap::new(),
            partitions: Arc::default(),
            soft: Soft::default(),
        }
    }
}

impl ShareGroup {
    /// The next time at which a timeout may change the group; sometimes too early.
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.soft.next_session_end.into_iter().chain(self.soft.retry_at).min()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Kafka's name for the group's state.
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }

    /// True if the group waits for the end of this very job.
    pub fn awaits(&self, job: &Arc<StateJob>) -> bool {
        self.soft.job.as_ref().is_some_and(|own| Arc::ptr_eq(own, job))
    }

    /// The topics that at least one member subscribes to.
    pub(super) fn subscribed_topics(&self) -> BTreeSet<&str> {
        let mut all = BTreeSet::new();
        let mut last = None;
        for member in self.members.values() {
            let topics = &member.metadata.topics;
            if last.is_none_or(|last| !Arc::ptr_eq(last, topics)) {
                all.extend(topics.iter().map(|name| &**name));
            }
            last = Some(topics);
        }
        all
    }

    /// Applies a record of this group. Returns false if the group is gone.
    pub(super) fn fold(&mut self, record: &ShareRecord) -> bool {
        match record {
            ShareRecord::Epoch(Some(value)) => {
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
                self.deleted_epoch = value.deleted_epoch;
            }
            ShareRecord::Epoch(None) => return false,
            ShareRecord::TargetEpoch(value) => {
                self.target_epoch = value.as_ref().map_or(FIRST_EPOCH, |it| it.assignment_epoch);
            }
            ShareRecord::Member(id, Some(value)) => self.set_metadata(id, value),
            ShareRecord::Member(id, None) => {
                self.members.remove(id);
            }
            ShareRecord::Target(id, Some(value)) => {
                let target = Partitions::from_stored(&value.topic_partitions);
                self.member_mut(id).target = Some(Arc::new(target));
            }
            ShareRecord::Target(id, None) => {
                if let Some(member) = self.members.get_mut(id) {
                    member.target = None;
                }
            }
            ShareRecord::Current(id, Some(value)) => {
                let member = self.member_mut(id);
                member.assigned = Arc::new(Partitions::from_stored(&value.assigned_partitions));
                member.epoch = value.member_epoch;
                member.previous_epoch = value.previous_member_epoch;
            }
            // The member's own tombstone follows in the same batch.
            ShareRecord::Current(_, None) => {}
            ShareRecord::Partitions(value) => {
                let partitions = value.as_ref().map(StatePartitions::from_stored);
                self.partitions = Arc::new(partitions.unwrap_or_default());
            }
        }
        true
    }

    /// Returns the member, and adds it if missing: compaction may have removed an earlier record of
    /// it.
    fn member_mut(&mut self, id: &MemberId) -> &mut Member {
        self.members.entry(id.clone()).or_default()
    }

    fn set_metadata(&mut self, id: &MemberId, value: &ShareGroupMemberMetadataValue) {
        let mut metadata = Metadata::from_stored(value);
        // Members mostly subscribe to the same topics, so they share one set.
        let first = self.members.get_min().map(|(_, first)| &first.metadata.topics);
        if let Some(first) = first.filter(|first| **first == metadata.topics) {
            metadata.topics = Arc::clone(first);
        }
        self.member_mut(id).metadata = metadata;
    }
}
