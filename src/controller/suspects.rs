//! The nodes that may be gone.

use std::collections::{BTreeMap, BTreeSet};

use ottla_net::HostPort;
use ottla_types::{IncarnationId, Monotonic, NodeId};

/// The nodes that are being looked for, each by only one task.
#[derive(Debug, Default)]
pub struct Suspects {
    pub(super) brokers: BTreeSet<NodeId>,
    #[cfg(test)]
    looked_for: BTreeMap<NodeId, u32>,
    /// The term in which this node is about to replace the leader.
    pub(super) succession: Option<u64>,
    /// The last leader whose machine did not answer, and the time at which that was found out.
    pub(super) lost_leader: Option<(NodeId, Monotonic)>,
    /// Each broker's last process, with the address that has accepted for it (`probes`).
    pub(super) probed: BTreeMap<NodeId, (IncarnationId, Option<HostPort>)>,
}

impl Suspects {
    /// Records that a task probes that process. Returns false if one does already, or has.
    pub(super) fn begin_probing(&mut self, node: NodeId, process: IncarnationId) -> bool {
        let is_new = self.probed.get(&node).is_none_or(|(known, _)| *known != process);
        if is_new {
            self.probed.insert(node, (process, None));
        }
        is_new
    }

    /// Records that a task looks for the broker. Returns false if one does already.
    pub(super) fn begin(&mut self, node: NodeId) -> bool {
        let begins = self.brokers.insert(node);
        #[cfg(test)]
        {
            *self.looked_for.entry(node).or_default() += u32::from(begins);
        }
        begins
    }

    #[cfg(test)]
    pub(super) fn looked_for(&self, node: NodeId) -> u32 {
        self.looked_for.get(&node).copied().unwrap_or(0)
    }
}
