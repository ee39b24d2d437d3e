//! The requests to a share coordinator's machine, its responses and its effects.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::shard::RequestId;
use crate::share::record::StoredPage;
use ottla_metadata::Image;
use ottla_types::share::{SharePartitionKey, ShareStateWrite, StateEpoch, StoredShareState};
use ottla_types::sleepers::{PageId, SleeperPage, SleeperSummary};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, PartitionId};

#[derive(Debug)]
pub enum Command {
    Request(RequestId, SharePartitionKey, StateOperation),
    /// The shell has read the pages of that step.
    Relocate(RequestId, Relocation, PagesFound),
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
    /// Reads pages of sleepers for the leader in that epoch.
    ReadPages(LeaderEpoch, StateEpoch, Vec<PageId>),
    Write(ShareStateWrite),
    Delete,
    Summarize,
    /// Deletes a state of an earlier epoch. So a request that comes late leaves its successor alone.
    DeleteBefore(StateEpoch),
}

/// The response to a [`StateOperation`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateResponse {
    Done,
    State(StoredShareState),
    Summary(ShareStateSummary),
    /// The machine's response to a read of pages. Its shell makes [`StateResponse::Pages`] of it.
    PagesAt(PageOffsets),
    /// In the order of the request.
    Pages(Vec<SleeperPage>),
}

/// Where pages lie in a partition of `__share_group_state`, while it has that leader epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageOffsets {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub offsets: Vec<Offset>,
}

/// The records of pages, by their offsets.
pub type PagesFound = BTreeMap<Offset, (SharePartitionKey, StoredPage)>;

/// A share partition without its batches. The default stands for one that is not initialized.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShareStateSummary {
    pub state_epoch: StateEpoch,
    pub leader_epoch: LeaderEpoch,
    pub start_offset: Option<Offset>,
    /// The number of complete offsets from the start offset on, if the leader has said so.
    pub delivery_complete_count: Option<i32>,
    pub sleepers: SleeperSummary,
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

pub(super) fn require(holds: bool, otherwise: &'static str) -> Result<(), StateError> {
    if holds { Ok(()) } else { Err(StateError::invalid(otherwise)) }
}

impl From<ErrorCode> for StateError {
    fn from(code: ErrorCode) -> StateError {
        StateError { code, message: code.message() }
    }
}

pub type StateResult = Result<StateResponse, StateError>;

/// Work for the shell. It waits until the records on which it is based are committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Prune(Prune),
    /// Read these pages, and return them with [`Command::Relocate`].
    Relocate(Relocation),
}

/// One step in writing again all pages before `until`, so that the log's start can move there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Relocation {
    pub pages: PageOffsets,
    pub until: Offset,
}

/// Nothing before `log_start` is needed any more in that partition of `__share_group_state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Prune {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub log_start: Offset,
}
