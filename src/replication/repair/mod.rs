//! Mends damaged segments automatically, from whichever replica has the missing records.
//!
//! - `source`: asks another replica for committed batches
//! - `segment`: mends one segment
//! - `outcome`: the result for a segment
//!
//! A follower asks the leader first, a leader its in-sync followers. The committed part of all
//! their logs is the same, so leadership need not move. Replicas that are not in sync are asked
//! last. They may be out of sync because the records that they need next lie in the damaged
//! segment, and offset and leader epoch identify a batch wherever it is. But a compacted log is
//! taken whole, and only from an in-sync replica: one that was away may still have records that
//! were removed since. One segment of this node is mended at a time. A segment that cannot be
//! mended stays known, is not served, and is tried again.

mod outcome;
mod segment;
mod source;

use std::sync::Arc;

use super::fetcher::Peers;
use super::partition::Partition;
use ottla_types::{NodeId, Offset};

pub use outcome::{MendOutcome, SegmentMend};

/// Mends the segments of one node.
pub(super) struct Repairer {
    peers: Arc<Peers>,
    turn: tokio::sync::Mutex<()>,
}

impl Repairer {
    pub(super) fn new(peers: Arc<Peers>) -> Self {
        Self { peers, turn: tokio::sync::Mutex::new(()) }
    }

    /// Verifies the segments of a partition that are known or suspected to be damaged, and mends
    /// them.
    pub(super) async fn mend(&self, partition: &Arc<Partition>) -> Vec<SegmentMend> {
        let _turn = self.turn.lock().await;
        let mut mends = Vec::new();
        for base in partition.log().segments_to_mend() {
            let outcome = self.mend_segment(partition, base).await;
            outcome.log_outcome(partition.topic_partition(), base);
            mends.push(SegmentMend { segment: base, outcome });
        }
        mends
    }

    /// The replicas to ask, the best first.
    fn sources(&self, partition: &Partition, trusted: Trusted) -> Vec<NodeId> {
        let image = self.peers.image();
        let Some(registered) = image.partition(partition.topic_partition()) else {
            return Vec::new();
        };
        let mut nodes: Vec<NodeId> = Vec::new();
        let others = match trusted {
            Trusted::InSync => &[][..],
            Trusted::All => &registered.replicas,
        };
        for node in registered.leader.iter().chain(&registered.isr).chain(others) {
            let is_there = || image.broker(*node).is_some_and(|broker| broker.is_active());
            if *node != self.peers.node() && !nodes.contains(node) && is_there() {
                nodes.push(*node);
            }
        }
        nodes
    }
}

/// The replicas whose batches may be taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trusted {
    /// In-sync replicas. The others may still have records that were removed since.
    InSync,
    /// Every replica that is up, as far as it knows its batches to be committed.
    All,
}

/// A range of offsets, for people.
fn range(from: Offset, to: Offset) -> String {
    format!("offsets {from} to {}", to.plus(-1))
}
