//! Founds a raft group that begins with a snapshot instead of an empty log.

use std::collections::BTreeMap;
use std::io::Cursor;

use crate::raft::snapshot;
use crate::raft::types::{
    MemberNode, Membership, Metrics, Raft, Snapshot, SnapshotMeta, StoredMembership, founding_vote,
    log_id,
};
use ottla_metadata::Image;
use ottla_storage::{Offload, offload};
use ottla_types::DirectoryId;

/// The term of the first snapshot. No leader ever has it.
const FOUNDING_TERM: u64 = 0;

/// Makes this node the first of a group of these voters, whose log goes on after `image`. A snapshot
/// counts as committed, so only one node of a group may do this. It is one write: after a crash the
/// node has all of it or nothing. Does nothing if the node has heard from a group meanwhile.
pub async fn found(
    raft: &Raft,
    offload_to: &dyn Offload,
    voters: BTreeMap<DirectoryId, MemberNode>,
    image: Image,
) -> Result<(), String> {
    let index = image.offset().0.unsigned_abs();
    let last = Some(log_id(FOUNDING_TERM, index));
    let membership = Membership::new(vec![voters.keys().copied().collect()], voters);
    let meta = SnapshotMeta {
        last_log_id: last,
        last_membership: StoredMembership::new(last, membership),
        snapshot_id: format!("{index}-first"),
    };
    let header = meta.clone();
    let encoded = offload(offload_to, move || snapshot::encode(&header, &image)).await;
    let bytes = encoded.map_err(|it| it.to_string())?.map_err(|it| it.to_string())?;
    let snapshot = Snapshot { meta, snapshot: Box::new(Cursor::new(Vec::from(bytes))) };
    // Every vote that was ever given is greater than this one, and makes openraft refuse.
    let installed = raft.install_full_snapshot(founding_vote(), snapshot).await;
    if installed.map_err(|it| it.to_string())?.vote == founding_vote() {
        raft.trigger().elect().await.map_err(|it| it.to_string())?;
    }
    Ok(())
}

/// True if the node has a group's first snapshot, and no entry of any leader.
pub fn has_only_first_snapshot(metrics: &Metrics) -> bool {
    metrics.snapshot.is_some_and(|last| {
        last.leader_id.term == FOUNDING_TERM && metrics.last_log_index <= Some(last.index)
    })
}
