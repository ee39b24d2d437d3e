//! Leaders that are probably dead: their connections broke during a fetch by this node, and it has
//! not reached them since. That is no proof, and only the controller decides who leads. But until
//! it has decided, a client that asks for the leader should hear that there is none yet, and soon
//! ask again. If it were sent back to a process that is most likely dead, librdkafka would ask no
//! more than once a second after that.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use ottla_types::{BrokerEpoch, Monotonic, NodeId};

/// The longest suspicion. If the controller has not deposed the broker by then, others reach it
/// although this node does not.
const AT_MOST: Duration = Duration::from_secs(3);

/// See the module's documentation.
#[derive(Debug, Default)]
pub(super) struct Suspects {
    since: Mutex<BTreeMap<NodeId, (BrokerEpoch, Monotonic)>>,
    /// The end of the last suspicion, in milliseconds. Code that runs for every request checks
    /// this.
    until_ms: AtomicU64,
}

impl Suspects {
    /// Suspects that incarnation, as a connection to it has broken or was refused.
    pub(super) fn suspect(&self, node: NodeId, broker_epoch: BrokerEpoch, now: Monotonic) {
        let mut since = self.since.lock();
        let entry = since.entry(node).or_insert((broker_epoch, now));
        if entry.0 != broker_epoch {
            *entry = (broker_epoch, now);
        }
        self.until_ms.fetch_max(entry.1.plus(AT_MOST).millis(), Ordering::AcqRel);
    }

    /// True if there may be any suspicion at all.
    pub(super) fn may_have_any(&self, now: Monotonic) -> bool {
        now.millis() < self.until_ms.load(Ordering::Acquire)
    }

    /// Ends the suspicion, as the node has answered.
    pub(super) fn clear(&self, node: NodeId) {
        self.since.lock().remove(&node);
    }

    /// True if that incarnation is probably dead.
    pub(super) fn has(&self, node: NodeId, broker_epoch: BrokerEpoch, now: Monotonic) -> bool {
        let since = self.since.lock();
        since.get(&node).is_some_and(|(suspected, since)| {
            *suspected == broker_epoch && now.since(*since) < AT_MOST
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_suspicion_ends_on_response_new_broker_epoch_or_timeout() {
        let (node, epoch) = (NodeId(1), BrokerEpoch(7));
        let at = |ms| Monotonic(Duration::from_millis(ms));
        let suspects = Suspects::default();
        assert!(!suspects.has(node, epoch, at(0)));
        suspects.suspect(node, epoch, at(0));
        suspects.suspect(node, epoch, at(2_900));
        assert!(suspects.has(node, epoch, at(2_900)));
        assert!(suspects.may_have_any(at(2_900)) && !suspects.may_have_any(at(3_000)));
        assert!(!suspects.has(NodeId(2), epoch, at(0)));
        assert!(!suspects.has(node, BrokerEpoch(8), at(0)), "its successor");
        assert!(!suspects.has(node, epoch, at(3_000)), "repeated failures do not prolong it");
        suspects.suspect(node, BrokerEpoch(8), at(3_000));
        assert!(suspects.has(node, BrokerEpoch(8), at(3_100)));
        suspects.clear(node);
        assert!(!suspects.has(node, BrokerEpoch(8), at(3_100)));
    }
}
