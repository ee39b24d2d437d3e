//! The refusal of a leader whose log lacks committed entries (rule `quorum`), as after its disk was
//! restored from a snapshot. An only voter finds that out itself (`raft::history`) and stops, so that
//! not even a node that has missed those entries follows it. Other leaders are found out by the ids
//! that they send.

use std::sync::Arc;

use openraft::AnyError;
use openraft::error::{Fatal, RaftError};

use crate::handle::Controller;
use crate::peer::message::{JoinResponse, PeerRequest, PeerResponse};
use crate::raft::history::contradict;
use crate::raft::types::{LogId, StorageIoError, StoredMembership, Vote};
use ottla_types::DirectoryId;

/// The way back for a node whose metadata is given up.
const START_ANEW: &str = "set metadata.log.dir to an empty directory";

impl Controller {
    /// True if this process has started without metadata: the node is new, or its metadata was given up.
    pub fn began_without_metadata(&self) -> bool {
        self.history.began_empty
    }

    /// Waits until a node that began without metadata is a member. True if its id had another directory before.
    pub async fn has_replaced_its_directory(&self) -> bool {
        let (itself, mut past) =
            ((self.itself.node_id, self.directory_id()), self.past_members.clone());
        let Ok(past) = past.wait_for(|past| past.contains(&itself)).await else { return true };
        past.iter().any(|member| member.0 == itself.0 && *member != itself)
    }

    /// Fails this node if it is the only voter, and a member has entries that it lacks.
    pub(super) fn fail_if_restored(&self) {
        let Some(lack) = self.history.lacks().pop() else { return };
        let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
        let is_only_voter = members.voter_ids().eq([self.directory_id()]);
        if !is_only_voter || was_recovered(&members) || self.failed.borrow().is_some() {
            return;
        }
        let Some(node) = members.membership().get_node(&lack.member) else { return };
        self.fail(format!(
            "the metadata in {} is older than the cluster's: node {} has entry {} of term {}, which \
             this controller lacks. Was its disk restored from a snapshot? Start it on its latest \
             disk. If that is lost, stop all nodes and run `ottla metadata-quorum --unsafe-recover` on \
             the broker with the latest metadata: see \"When the only controller has lost its \
             metadata\" in docs/operations.md",
            self.directory.path().display(),
            node.node_id,
            lack.entry.index,
            lack.entry.leader_id.term
        ));
    }

    /// Refuses a member that has entries which an operator has given up.
    pub(super) fn refuse_member(&self, member: DirectoryId) -> Option<JoinResponse> {
        let lack = self.history.lacks().into_iter().find(|lack| lack.member == member)?;
        let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
        if self.active_term() != Some(lack.term) || !was_recovered(&members) {
            return None;
        }
        let reason = format!(
            "its metadata has entry {} of term {}, which the controller lacks after `ottla \
             metadata-quorum --unsafe-recover`. To give this node's metadata up, {START_ANEW}",
            lack.entry.index, lack.entry.leader_id.term
        );
        Some(JoinResponse::Refused { reason })
    }

    /// Fails this node if the request shows that its leader lacks an entry that was applied here.
    /// Returns the response then. openraft would take the leader's later entries on top of it.
    pub(super) fn refuse_leader(&self, request: &PeerRequest) -> Option<PeerResponse> {
        if let PeerRequest::AppendEntries(rpc) = request {
            let entries = rpc.entries.iter().map(|entry| entry.log_id);
            let ids = entries.chain(rpc.prev_log_id).chain(rpc.leader_commit);
            let fatal = self.fail_if_contradicted(rpc.vote, ids)?;
            Some(PeerResponse::AppendEntries(Err(RaftError::Fatal(fatal))))
        } else if let PeerRequest::InstallSnapshot(rpc) = request {
            let fatal = self.fail_if_contradicted(rpc.vote, rpc.meta.last_log_id.into_iter())?;
            Some(PeerResponse::InstallSnapshot(Err(RaftError::Fatal(fatal))))
        } else {
            None
        }
    }

    fn fail_if_contradicted(
        &self,
        leader: Vote,
        mut ids: impl Iterator<Item = LogId>,
    ) -> Option<Fatal<DirectoryId>> {
        let (term, applied) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow();
            (metrics.current_term, metrics.last_applied?)
        };
        // A deposed leader may lack committed entries. openraft refuses it.
        if leader.leader_id.term < term || !ids.any(|id| contradict(id, applied)) {
            return None;
        }
        let reason = format!(
            "the active controller lacks entry {} of term {}, which is committed in {}: the \
             controllers' disks were restored from a snapshot, or recovered with a loss. This node \
             does not follow it. Start the controllers on their latest disks, or see \"When the only \
             controller has lost its metadata\" in docs/operations.md. To give this node's metadata \
             up instead, {START_ANEW}",
            applied.index,
            applied.leader_id.term,
            self.directory.path().display()
        );
        let error = StorageIoError::write_logs(AnyError::error(&reason));
        if self.failed.borrow().is_none() {
            self.fail(reason);
        }
        Some(Fatal::StorageError(error.into()))
    }
}

/// True if an operator has accepted the loss of entries, with `--unsafe-recover`.
fn was_recovered(members: &StoredMembership) -> bool {
    members.nodes().any(|(_, node)| node.is_given_up())
}
