//! This node's leadership of a partition in one leader epoch, as a coordinator sees it: the
//! committed offset, and notice when that moves.

use std::sync::Arc;

use super::Partition;
use crate::waiters::{Interest, Waiter, WaiterKey};
use ottla_types::{ErrorCode, LeaderEpoch, Offset};

impl Partition {
    /// The leader epoch in which this node leads the partition, even if its session with the
    /// controller has expired; none if it does not lead.
    pub fn leadership_epoch(&self) -> Option<LeaderEpoch> {
        let standing = self.role.read();
        standing.leading().ok().map(|_| standing.leader_epoch)
    }

    /// The offset up to which appends of the epoch `leader_epoch` may be acknowledged: the high
    /// watermark, or what the whole ISR has synced if that is less and `flush.messages` is 1.
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER once the leader epoch is over, KAFKA_STORAGE_ERROR if the log has
    /// failed.
    pub fn committed_in_epoch(&self, leader_epoch: LeaderEpoch) -> Result<Offset, ErrorCode> {
        let standing = self.role.read();
        let state = standing.leading()?;
        if standing.leader_epoch != leader_epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let replicated = self.replicated_end(&state.lock());
        match self.flushes_before_ack() {
            true => Ok(replicated.min(self.log().flushed_offset())),
            false => Ok(replicated),
        }
    }

    /// Watches the high watermark and the role from now on.
    pub fn movements(self: &Arc<Self>) -> Movements {
        let waiter = Arc::new(Waiter::default());
        let key = self.waiters.enter(Interest::HighWatermark, &waiter, 0);
        Movements { partition: Arc::clone(self), waiter, key }
    }
}

/// See [`Partition::movements`].
pub struct Movements {
    partition: Arc<Partition>,
    waiter: Arc<Waiter>,
    key: WaiterKey,
}

impl Movements {
    /// Returns once something has moved since the last call. The future may be dropped at any time.
    pub async fn next(&self) {
        self.waiter.moved().await;
    }

    /// Waits until [`Partition::committed_in_epoch`] has reached `end`, and fails as that does.
    pub async fn until_committed(
        &self,
        leader_epoch: LeaderEpoch,
        end: Offset,
    ) -> Result<(), ErrorCode> {
        loop {
            // A sync below an inherited high watermark is no movement, so it comes before the look.
            if self.partition.flushes_before_ack() {
                // If it fails, the partition goes offline, which ends the leadership.
                self.partition.sync().await.unwrap_or_default();
            }
            if self.partition.committed_in_epoch(leader_epoch)? >= end {
                return Ok(());
            }
            self.next().await;
        }
    }
}

impl std::fmt::Debug for Movements {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Movements").field("partition", &self.partition).finish()
    }
}

impl Drop for Movements {
    fn drop(&mut self) {
        self.partition.waiters.leave(self.key);
    }
}
