//! A change of the durable state of a group's share partitions. Other coordinators keep that state,
//! so the machine has its shell ask them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::ids::GroupId;
use ottla_types::share::StateEpoch;
use ottla_types::{ErrorCode, Offset, TopicIdPartition};

/// What the shell has to do for one group. A group has one job at a time, so that a deletion cannot
/// overtake an initialisation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateJob {
    pub group: GroupId,
    /// These lose their state first. If that fails for one, nothing is initialised.
    pub delete: Vec<TopicIdPartition>,
    /// These get a state with this start offset. Without one, the partition's leader chooses it.
    pub initialize: Vec<(TopicIdPartition, Option<Offset>)>,
    /// The group's epoch, as in Kafka.
    pub state_epoch: StateEpoch,
    /// True if an operator resets the offsets. Otherwise a state that exists already is kept: it may
    /// hold progress.
    pub resets: bool,
}

/// The end of a job.
#[derive(Debug, Clone)]
pub struct JobOutcome {
    pub job: Arc<StateJob>,
    /// The partitions whose change has failed, or was not tried.
    pub failed: BTreeMap<TopicIdPartition, ErrorCode>,
    /// The highest epoch of the states that were there before. An earlier group of the same id may
    /// have left them.
    pub found_epoch: StateEpoch,
}
