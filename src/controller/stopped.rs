//! Reads the metadata on the disk of a stopped node. It uses the node's own store, so that it refuses
//! whatever the node would refuse.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::RaftLogReader;
use openraft::storage::{RaftLogStorage, RaftStateMachine};

use crate::raft::types::{MemberNode, StorageError};
use crate::start::{Environment, METADATA_TOPIC, StartError, open_store};
use ottla_log::LogDirectory;
use ottla_metadata::{Image, MetadataSource};
use ottla_types::{DirectoryId, TopicPartition};

/// Number of entries that are in memory at a time.
const ENTRIES_AT_A_TIME: u64 = 64;

#[derive(Debug, thiserror::Error)]
pub enum StoppedError {
    /// The node could not start on this store either.
    #[error(transparent)]
    Store(#[from] StartError),
    #[error("the metadata log cannot be read: {0}")]
    Read(String),
}

/// A node's metadata after the last entry of its log, committed or not. Of a majority of the voters, the
/// one that is greatest by term and index would be elected, and would commit all of it.
#[derive(Debug, Clone)]
pub struct StoppedMetadata {
    /// The term of the last entry.
    pub term: u64,
    /// The index of the last entry.
    pub index: u64,
    /// The index of the last entry that the node knows to be committed.
    pub committed_index: u64,
    /// The voters. While they change there are two sets, the newer one last.
    pub voters: Vec<BTreeSet<DirectoryId>>,
    /// Voters and learners, without those that were given up.
    pub members: BTreeMap<DirectoryId, MemberNode>,
    pub image: Arc<Image>,
}

impl StoppedMetadata {
    /// Reads the metadata in `directory`; none if the node has never had any.
    ///
    /// # Errors
    /// The store is damaged.
    pub async fn read(
        directory: &LogDirectory,
        environment: &Environment,
    ) -> Result<Option<StoppedMetadata>, StoppedError> {
        let Some(log) = directory.log(&TopicPartition::new(METADATA_TOPIC, 0)) else {
            return Ok(None);
        };
        let (mut store, mut state_machine) = open_store(log, environment).await?;
        let read = |error: StorageError| StoppedError::Read(error.to_string());
        let (in_snapshot, _) = state_machine.applied_state().await.map_err(read)?;
        let in_log = store.get_log_state().await.map_err(read)?.last_log_id;
        let end = in_log.map_or(0, |last| last.index + 1);
        let mut next = in_snapshot.map_or(0, |last| last.index + 1);
        while next < end {
            let until = end.min(next + ENTRIES_AT_A_TIME);
            let entries = store.try_get_log_entries(next..until).await.map_err(read)?;
            if !entries.iter().map(|entry| entry.log_id.index).eq(next..until) {
                let reason = format!("some of the entries from {next} to {until} are missing");
                return Err(StoppedError::Read(reason));
            }
            state_machine.apply(entries).await.map_err(read)?;
            next = until;
        }
        let (last, membership) = state_machine.applied_state().await.map_err(read)?;
        let members = membership.nodes().filter(|(_, node)| !node.is_given_up());
        let members = members.map(|(id, node)| (*id, node.clone())).collect();
        Ok(last.map(|last| StoppedMetadata {
            term: last.leader_id.term,
            index: last.index,
            committed_index: store.committed().map_or(0, |committed| committed.index),
            voters: membership.membership().get_joint_config().clone(),
            members,
            image: state_machine.published().image(),
        }))
    }
}
