//! The groups and offsets of one partition of `__consumer_offsets`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::classic::group::ClassicGroup;
use crate::group::config::GroupConfig;
use crate::group::consumer::state::ConsumerGroup;
use crate::group::foreign::ForeignGroups;
use crate::group::ids::GroupId;
use crate::group::offsets::pending::PendingOffsets;
use crate::group::offsets::store::Offsets;
use crate::group::offsets::sweep::Sweep;
use crate::group::share::deleted::DeletedEpoch;
use crate::group::share::state::ShareGroup;
use crate::group::streams::state::StreamsGroup;
use ottla_metadata::Image;
use ottla_types::clock::{Monotonic, TimestampMs};

/// A group of any protocol.
#[derive(Debug, Clone, PartialEq)]
#[allow(clippy::large_enum_variant)] // always behind an `Arc` of its own
pub(super) enum Group {
    /// The members compute the assignment.
    Classic(ClassicGroup),
    /// The broker computes the assignment.
    Consumer(ConsumerGroup),
    /// The broker computes an assignment in which members may share partitions.
    Share(ShareGroup),
    /// The broker assigns the tasks of a Kafka Streams application.
    Streams(StreamsGroup),
}

impl Group {
    /// The next time at which a timeout may change the group.
    pub fn next_deadline(&self) -> Option<Monotonic> {
        match self {
            Group::Classic(group) => group.next_deadline(),
            Group::Consumer(group) => group.next_deadline(),
            Group::Share(group) => group.next_deadline(),
            Group::Streams(group) => group.next_deadline(),
        }
    }

    pub fn as_share(&self) -> Option<&ShareGroup> {
        match self {
            Group::Share(group) => Some(group),
            Group::Classic(_) | Group::Consumer(_) | Group::Streams(_) => None,
        }
    }
}

/// A change that is not durable.
#[derive(Debug, Clone)]
pub enum Note {
    /// The cluster's metadata has changed to this.
    Image(Arc<Image>),
    /// The new state of a group. The records of the same decision hold its durable part.
    #[allow(private_interfaces)] // made and used only within this module
    Group(GroupId, Option<Arc<Group>>),
    /// The next time to look for expired offsets.
    ExpiryDue(Monotonic),
    /// The progress of the search for expired offsets.
    Sweep(Sweep),
}

/// All groups of one partition.
#[derive(Debug)]
pub struct GroupMachine {
    pub(super) config: Arc<GroupConfig>,
    pub(super) image: Arc<Image>,
    /// The version of the image in which a topic was last created or deleted.
    pub(super) names_version: u64,
    pub(super) groups: BTreeMap<GroupId, Arc<Group>>,
    pub(super) foreign: ForeignGroups,
    pub(super) deleted_share_epoch: DeletedEpoch,
    pub(super) offsets: Offsets,
    /// The offsets in open transactions.
    pub(super) pending: PendingOffsets,
    pub(super) expiry_due: Option<Monotonic>,
    pub(super) sweep: Sweep,
    /// See `ShardMachine::expire_by`. Without a shell the time of the decision counts.
    pub(super) expiry_time: Option<TimestampMs>,
    /// The groups' deadlines, sorted by time and by group.
    pub(super) deadlines: BTreeSet<(Monotonic, GroupId)>,
    deadline_of: BTreeMap<GroupId, Monotonic>,
}

impl GroupMachine {
    pub fn new(config: Arc<GroupConfig>) -> Self {
        Self {
            config,
            image: Arc::default(),
            names_version: 0,
            groups: BTreeMap::new(),
            foreign: ForeignGroups::default(),
            deleted_share_epoch: DeletedEpoch::default(),
            offsets: Offsets::default(),
            pending: PendingOffsets::default(),
            expiry_due: None,
            sweep: Sweep::default(),
            expiry_time: None,
            deadlines: BTreeSet::new(),
            deadline_of: BTreeMap::new(),
        }
    }

    /// The time at which `Command::Tick` is due.
    pub fn next_deadline(&self) -> Option<Monotonic> {
        let of_groups = self.deadlines.first().map(|(at, _)| *at);
        of_groups.into_iter().chain(self.expiry_due).min()
    }

    /// Looks for the deadline of a group that has changed.
    pub(super) fn index(&mut self, id: &GroupId) {
        if let Some(before) = self.deadline_of.remove(id) {
            self.deadlines.remove(&(before, id.clone()));
        }
        let deadline = self.groups.get(id).and_then(|group| group.next_deadline());
        if let Some(deadline) = deadline {
            self.deadline_of.insert(id.clone(), deadline);
            self.deadlines.insert((deadline, id.clone()));
        }
    }
}
