//! Bridges the time between new metadata and its effect on this node. Clients hear of a new
//! partition or a new leader from whichever broker tells them first, and may ask the leader before
//! it has taken over. If they were refused, they would wait for their backoff, 100 ms by default,
//! and many would log a warning. So they are kept waiting for the moment that taking over takes.

use std::time::Duration;

use super::replicas::Replicas;
use ottla_types::{ErrorCode, TopicPartition};

/// The longest wait of clients for one change of the metadata, however many requests they send.
const PATIENCE: Duration = Duration::from_millis(250);
/// The interval at which to look again. Other partitions of the same change may take longer than
/// the awaited one.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

/// The service that a client needs from a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// Anything that only leaders do.
    Leading,
    /// Reading, which followers serve too (KIP-392).
    Reading,
}

impl Replicas {
    /// Waits for those of `partitions` that this node leads by its newest metadata but has not
    /// taken over yet, or whose leader is being given up. That takes a moment, and no longer than
    /// `at_most`. The future may be dropped at any time.
    pub async fn until_leading(
        &self,
        partitions: impl FnOnce() -> Vec<TopicPartition>,
        at_most: Duration,
    ) {
        self.until_in(Service::Leading, partitions, at_most).await;
    }

    /// Does the same as [`Self::until_leading`], for any service.
    pub async fn until_in(
        &self,
        service: Service,
        partitions: impl FnOnce() -> Vec<TopicPartition>,
        at_most: Duration,
    ) {
        if at_most.is_zero() || (self.has_applied_all() && !self.may_suspect_any()) {
            return;
        }
        let now = self.context.clock.monotonic();
        let applied_for = self.applying.lock().map_or(Duration::ZERO, |since| now.since(since));
        let patience = PATIENCE.saturating_sub(applied_for).min(at_most);
        let mut partitions = partitions();
        let taken_over = async {
            let mut applied = self.applied();
            while let Some(name) = partitions.last() {
                if self.is_taking_over(name, service) {
                    // Look again whether or not something was applied.
                    let _ = tokio::time::timeout(LOOK_AGAIN, applied.changed()).await;
                } else {
                    partitions.pop();
                }
            }
        };
        // A replica that still does not serve refuses the request itself.
        let _ = tokio::time::timeout(patience, taken_over).await;
    }

    fn is_taking_over(&self, name: &TopicPartition, service: Service) -> bool {
        let (image, node) = (self.image(), self.node_id());
        let Some(wanted) = image.partition(name) else { return false };
        // The leader's successor is found within a moment, and may be this node.
        let leader = wanted.leader.and_then(|leader| image.broker(leader));
        if wanted.in_isr(node) && leader.is_some_and(|leader| self.is_suspect(leader)) {
            return true;
        }
        let leads = wanted.leader == Some(node);
        let follows = service == Service::Reading && wanted.is_replica(node);
        (leads || follows)
            && !self.has_applied_all()
            && match self.partition(name) {
                Ok(partition) if leads => partition.leading_epoch().is_err(),
                Ok(partition) => !partition.is_in_service(),
                Err(error) => error != ErrorCode::KafkaStorageError,
            }
    }
}
