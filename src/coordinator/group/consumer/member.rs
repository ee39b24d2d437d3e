//! A member of a group of the consumer protocol.

use std::sync::Arc;
use std::time::Duration;

use crate::group::assignor::Partitions;
use crate::group::consumer::epochs::AssignmentEpochs;
use crate::group::ids::InstanceId;
use crate::group::stored::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupCurrentMemberAssignmentValue,
    ConsumerGroupMemberMetadataValue,
};
use ottla_protocol::Str;
use ottla_types::clock::Monotonic;

/// The epoch in the request of a joining member.
pub(super) const JOIN_EPOCH: i32 = 0;
/// The epoch in the request of a leaving member.
pub(super) const LEAVE_EPOCH: i32 = -1;
/// The epoch of a static member that leaves for a while.
pub(super) const STATIC_LEAVE_EPOCH: i32 = -2;

/// The metadata that a member sends about itself.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group) struct Metadata {
    pub instance_id: Option<InstanceId>,
    pub rack_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The topics that it subscribes to by name; sorted.
    pub topics: Arc<[Arc<str>]>,
    /// The regular expression for further topics; never empty.
    pub regex: Option<Arc<str>>,
    /// -1 if the member never sent one.
    pub rebalance_timeout_ms: i32,
    pub server_assignor: Option<Arc<str>>,
    /// Set for members of the classic protocol.
    pub classic: Option<Arc<ClassicMemberMetadata>>,
}

impl Metadata {
    pub fn from_stored(value: &ConsumerGroupMemberMetadataValue) -> Self {
        let text = |text: &Option<Str>| text.as_ref().map(|text| Arc::from(text.as_str()));
        Self {
            instance_id: value.instance_id.as_ref().map(|id| InstanceId::from(id.as_str())),
            rack_id: text(&value.rack_id),
            client_id: Arc::from(value.client_id.as_str()),
            client_host: Arc::from(value.client_host.as_str()),
            topics: topic_names(&value.subscribed_topic_names),
            regex: text(&value.subscribed_topic_regex).filter(|regex| !regex.is_empty()),
            rebalance_timeout_ms: value.rebalance_timeout_ms,
            server_assignor: text(&value.server_assignor),
            classic: value.classic_member_metadata.as_ref().map(|classic| {
                Arc::new(ClassicMemberMetadata {
                    session_timeout_ms: classic.session_timeout_ms,
                    supported_protocols: classic.supported_protocols.iter().map(copied).collect(),
                })
            }),
        }
    }

    pub fn to_stored(&self) -> ConsumerGroupMemberMetadataValue {
        let text = |text: &Option<Arc<str>>| text.as_ref().map(|text| Str::from(&**text));
        ConsumerGroupMemberMetadataValue {
            instance_id: self.instance_id.as_ref().map(|id| Str::from(&**id)),
            rack_id: text(&self.rack_id),
            client_id: Str::from(&*self.client_id),
            client_host: Str::from(&*self.client_host),
            subscribed_topic_names: self.topics.iter().map(|name| Str::from(&**name)).collect(),
            // Kafka writes an empty expression, never null.
            subscribed_topic_regex: text(&self.regex).or(Some(Str::from(""))),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            server_assignor: text(&self.server_assignor),
            classic_member_metadata: self.classic.as_deref().cloned(),
        }
    }

    /// The longest time that the member may take to give up partitions or to join again.
    pub fn rebalance_timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.rebalance_timeout_ms).unwrap_or(0))
    }
}

fn copied(protocol: &ClassicProtocol) -> ClassicProtocol {
    ClassicProtocol {
        name: protocol.name.to_owned_copy(),
        metadata: bytes::Bytes::copy_from_slice(&protocol.metadata),
    }
}

/// Sorts topic names and removes duplicates.
pub(super) fn topic_names(names: &[Str]) -> Arc<[Arc<str>]> {
    let mut names: Vec<Arc<str>> = names.iter().map(|name| Arc::from(name.as_str())).collect();
    names.sort_unstable();
    names.dedup();
    names.into()
}

/// The progress of a member towards its target. The numbers are Kafka's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum MemberState {
    /// It has everything that it gets in its epoch.
    #[default]
    Stable,
    /// It has to give up partitions first.
    UnrevokedPartitions,
    /// It waits for partitions that other members still own.
    UnreleasedPartitions,
    /// Written by a later version.
    Unknown,
}

impl MemberState {
    fn from_code(code: i8) -> Self {
        match code {
            0 => Self::Stable,
            1 => Self::UnrevokedPartitions,
            2 => Self::UnreleasedPartitions,
            _ => Self::Unknown,
        }
    }

    fn code(self) -> i8 {
        match self {
            Self::Stable => 0,
            Self::UnrevokedPartitions => 1,
            Self::UnreleasedPartitions => 2,
            Self::Unknown => 127,
        }
    }
}

/// The current assignment of a member. No other member may own a partition that is in `assigned` or
/// `revoking`.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Current {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: Arc<Partitions>,
    /// The partitions that it was told to give up.
    pub revoking: Arc<Partitions>,
    /// The epochs since which it has had all of these.
    pub epochs: AssignmentEpochs,
}

impl Current {
    /// The partitions that the member owns, or has yet to give up.
    pub fn held(&self) -> Partitions {
        self.assigned.union(&self.revoking)
    }

    pub fn from_stored(value: &ConsumerGroupCurrentMemberAssignmentValue) -> Self {
        Self {
            epoch: value.member_epoch,
            previous_epoch: value.previous_member_epoch,
            state: MemberState::from_code(value.state),
            assigned: Arc::new(Partitions::from_stored(&value.assigned_partitions)),
            revoking: Arc::new(Partitions::from_stored(&value.partitions_pending_revocation)),
            epochs: AssignmentEpochs::from_stored(
                value.assigned_partitions.iter().chain(&value.partitions_pending_revocation),
                value.member_epoch,
            ),
        }
    }

    pub fn to_stored(&self) -> ConsumerGroupCurrentMemberAssignmentValue {
        ConsumerGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            state: self.state.code(),
            assigned_partitions: self.epochs.to_stored(&self.assigned),
            partitions_pending_revocation: self.epochs.to_stored(&self.revoking),
        }
    }

    /// Returns a copy in which each partition has the epoch since which the member has had it: from
    /// `before`, or else this epoch.
    pub fn after(&self, before: &Self) -> Self {
        let all = self.assigned.union(&self.revoking);
        Self { epochs: before.epochs.carried_over(&all, self.epoch), ..self.clone() }
    }

    /// Returns a copy in `epoch`. The epoch that it leaves becomes the previous one.
    pub fn in_epoch(&self, epoch: i32) -> Self {
        let previous_epoch = if epoch == self.epoch { self.previous_epoch } else { self.epoch };
        Self { epoch, previous_epoch, ..self.clone() }
    }

    /// True if nothing is left to do until the next target.
    pub fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}

/// The deadlines of a member. They are not durable: a failover starts them again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Timers {
    /// For the next heartbeat.
    pub session: Option<Monotonic>,
    /// For giving up partitions.
    pub rebalance: Option<Monotonic>,
    /// For joining again (classic members).
    pub join: Option<Monotonic>,
    /// For the SyncGroup (classic members).
    pub sync: Option<Monotonic>,
}

impl Timers {
    /// The earliest deadline.
    pub fn next(&self) -> Option<Monotonic> {
        let all = [self.session, self.rebalance, self.join, self.sync];
        all.into_iter().flatten().min()
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group) struct Member {
    pub(super) metadata: Arc<Metadata>,
    /// The target assignment; none if it was never part of one.
    pub(super) target: Option<Arc<Partitions>>,
    pub(super) current: Current,
    pub(super) timers: Timers,
}

impl Member {
    /// True for members of the classic protocol.
    pub fn is_classic(&self) -> bool {
        self.metadata.classic.is_some()
    }

    /// The longest time without a heartbeat. Classic members choose it themselves; `default` is for
    /// others.
    pub fn session_timeout(&self, default: Duration) -> Duration {
        match &self.metadata.classic {
            Some(classic) => {
                Duration::from_millis(u64::try_from(classic.session_timeout_ms).unwrap_or(0))
            }
            None => default,
        }
    }
}
