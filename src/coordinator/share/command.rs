//! The requests to a share coordinator's machine, its responses and its effects.

use std::sync::Arc;

use crate::coordinator::shard::RequestId;
use crate::metadata::Image;
use crate::types::share::{SharePartitionKey, ShareStateWrite, StateEpoch, StoredShareState};
use crate::types::{ErrorCode, LeaderEpoch, Offset, PartitionId};

#[derive(Debug)]
pub enum Command {
    Request(RequestId, SharePartitionKey, StateOperation),
    Tick,
    Loaded,
    MetadataChanged(Arc<Image>),
}

/// What is to be done with one share partition. Each may be repeated without harm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateOperation {
    /// Begins a state epoch. Without a start offset the partition's leader chooses one.
    Initialize(StateEpoch, Option<Offset>),
    /// Reads the state for the leader in that epoch, and fences earlier ones.
    Read(LeaderEpoch),
    Write(ShareStateWrite),
    Delete,
    Summarize,
}

/// The response to a [`StateOperation`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateResponse {
    Done,
    State(StoredShareState),
    Summary(ShareStateSummary),
}

/// A share partition without its batches. The default stands for one that is not initialized.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShareStateSummary {
    pub state_epoch: StateEpoch,
    pub leader_epoch: LeaderEpoch,
    pub start_offset: Option<Offset>,
    /// The number of complete offsets from the start offset on, if the leader has said so.
    pub delivery_complete_count: Option<i32>,
}

/// The reason why an operation was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateError {
    pub code: ErrorCode,
    pub message: &'static str,
}

impl StateError {
    pub fn invalid(message: &'static str) -> StateError {
        StateError { code: ErrorCode::InvalidRequest, message }
    }
}

impl From<ErrorCode> for StateError {
    fn from(code: ErrorCode) -> StateError {
        StateError { code, message: code.message() }
    }
}

pub type StateResult = Result<StateResponse, StateError>;

/// The only effect: nothing before `log_start` is needed any more in that partition of
/// `__share_group_state`. Like every effect, it waits until the records that say so are committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Prune {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub log_start: Offset,
}
