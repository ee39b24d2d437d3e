//! Checks a leader's entries before openraft gets them. It trusts that they follow the entry that the request names.

use openraft::error::{Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{AnyError, LogIdOptionExt};

use crate::raft::types::{Raft, StorageIoError, TypeConfig};
use ottla_types::DirectoryId;

/// Has openraft append the entries, unless they would leave a gap. Leaders up to release 0.3.0 send such entries to a node whose
/// disk was restored. They take the error for an unreachable node, and the next leader sends a snapshot.
pub(crate) async fn append_entries(
    raft: &Raft,
    rpc: AppendEntriesRequest<TypeConfig>,
) -> Result<AppendEntriesResponse<DirectoryId>, RaftError<DirectoryId>> {
    let due = rpc.prev_log_id.next_index();
    match rpc.entries.first().map(|entry| entry.log_id.index).filter(|first| *first != due) {
        None => raft.append_entries(rpc).await,
        Some(first) => {
            let reason = format!(
                "entry {first} was sent where {due} is due: the disk of this node is older than \
                 the active controller remembers. Restart or upgrade the active controller"
            );
            let error = StorageIoError::write_logs(AnyError::error(reason));
            Err(RaftError::Fatal(Fatal::StorageError(error.into())))
        }
    }
}
