//! `--unsafe-recover`: reads the disk of a stopped controller, and makes that controller the only
//! voter. It uses the node's own store, so that it refuses whatever the node would refuse.

use std::fmt;
use std::sync::Arc;

use openraft::StorageHelper;
use openraft::storage::{RaftLogStorage, RaftStateMachine};

use crate::raft::log_store::{LogStore, LogStoreError};
use crate::raft::types::{LogId, MemberNode, StorageError};
use crate::raft::unsafe_recovery::{Known, LostVoter, Plan, PlanError, plan};
use crate::start::{Environment, METADATA_TOPIC, StartError, open_store};
use ottla_log::LogDirectory;
use ottla_types::{Offset, TopicPartition};

#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    #[error("there is no metadata log: this node has never been a member of a quorum")]
    NoLog,
    #[error(
        "nothing was changed: process.roles has no controller. To make this broker the only voter, \
         give it that role and a CONTROLLER listener, and list it in controller.quorum.voters"
    )]
    NoController,
    /// The node could not start on this store either.
    #[error(transparent)]
    Store(#[from] StartError),
    #[error("the metadata log cannot be read: {0}")]
    Read(String),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error("the recovery cannot be written: {0}")]
    Write(#[from] LogStoreError),
}

/// A stopped controller, and the plan that would make it the only voter.
pub struct Survivor {
    store: LogStore,
    last: LogId,
    plan: Plan,
    is_controller: bool,
}

impl fmt::Debug for Survivor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Survivor")
            .field("last", &self.last)
            .field("plan", &self.plan)
            .finish_non_exhaustive()
    }
}

impl Survivor {
    /// Opens the store of the node whose metadata is in `directory` and whose address is in
    /// `itself`. Does not recover anything yet. A broker has no such address
    /// ([`MemberNode::given_up`]): its store can only be read.
    ///
    /// # Errors
    /// The store is damaged, or there is nothing to recover.
    pub async fn open(
        directory: &Arc<LogDirectory>,
        itself: &MemberNode,
        environment: &Environment,
    ) -> Result<Survivor, RecoveryError> {
        let name = TopicPartition::new(METADATA_TOPIC, 0);
        let log = directory.log(&name).ok_or(RecoveryError::NoLog)?;
        let (mut store, mut state_machine) = open_store(log, environment).await?;
        let read = |error: StorageError| RecoveryError::Read(error.to_string());
        let (_, in_snapshot) = state_machine.applied_state().await.map_err(read)?;
        let in_log = StorageHelper::new(&mut store, &mut state_machine)
            .last_membership_in_log(0)
            .await
            .map_err(read)?;
        let memberships = [in_snapshot].into_iter().chain(in_log).collect();
        let last = store.get_log_state().await.map_err(read)?.last_log_id;
        let vote = store.read_vote().await.map_err(read)?;
        let known = Known { vote, last, memberships };
        let plan = plan(&known, directory.directory_id(), itself)?;
        let last = last.ok_or(PlanError::NoMember)?;
        Ok(Survivor { store, last, plan, is_controller: !itself.is_given_up() })
    }

    /// Returns the index of this node's last entry.
    pub fn last_offset(&self) -> Offset {
        Offset(i64::try_from(self.last.index).unwrap_or(i64::MAX))
    }

    /// Returns the term of that entry.
    pub fn last_term(&self) -> u64 {
        self.last.leader_id.term
    }

    /// Returns the term that begins with the recovery.
    pub fn new_term(&self) -> u64 {
        self.plan.term()
    }

    /// Returns the voters that the recovery gives up, by node id.
    pub fn lost_voters(&self) -> &[LostVoter] {
        &self.plan.lost
    }

    /// Makes the node the only voter, durably.
    ///
    /// # Errors
    /// The node is no controller. Or writing failed: the node is then either recovered, or as before
    /// except for its term.
    pub async fn recover(self) -> Result<(), RecoveryError> {
        if !self.is_controller {
            return Err(RecoveryError::NoController);
        }
        Ok(self.store.force(self.plan.vote, self.plan.entry).await?)
    }
}

#[cfg(test)]
mod tests;
