//! A change of the durable state of a group's share partitions. Other coordinators keep that state,
//! so the machine has its shell ask them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::ids::GroupId;
use crate::share::command::ShareStateSummary;
use ottla_types::share::StateEpoch;
use ottla_types::sleepers::SleeperSummary;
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
    /// True if an operator resets the offsets. Otherwise the progress of a state that exists already is kept.
    pub resets: bool,
    /// A state up to this epoch was made by a request that came after its deletion. 0 if nothing was deleted.
    pub deleted_epoch: StateEpoch,
}

/// What becomes of a partition that a job initialises.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Initialization {
    /// Its state stays as it is.
    Keep,
    /// It gets a state in the job's epoch, with this start offset.
    StartAt(Option<Offset>),
    /// Only a higher epoch can reset its state.
    Fenced,
}

impl StateJob {
    /// Decides by the state that was found. `wanted` is the job's start offset for the partition.
    pub fn initialization(
        &self,
        wanted: Option<Offset>,
        found: &ShareStateSummary,
    ) -> Initialization {
        let was_deleted = self.deleted_epoch.0 > 0 && found.state_epoch <= self.deleted_epoch;
        let has_progress_beyond_start = found.delivery_complete_count.is_some_and(|it| it > 0)
            || found.sleepers != SleeperSummary::default();
        if found.state_epoch >= self.state_epoch {
            if self.resets { Initialization::Fenced } else { Initialization::Keep }
        } else if self.resets || was_deleted {
            Initialization::StartAt(wanted)
        } else if has_progress_beyond_start {
            // The group has lost its records. Its attempts have all found this state, so none is on its way.
            Initialization::Keep
        } else {
            // In its lower epoch, the state could still be replaced by an earlier attempt that is on its way.
            Initialization::StartAt(found.start_offset.or(wanted))
        }
    }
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
