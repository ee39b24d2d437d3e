//! The [leases](super::leases) in one share partition that are not known to have reached their workers.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_types::Monotonic;

/// Beyond so many, some count as handed out. A client may never report any.
const MAX_PENDING: usize = 4_096;

#[derive(Debug)]
struct Pending {
    member: Arc<str>,
    /// From this time on its records go to the next fetch.
    deadline: Monotonic,
}

/// By holder.
#[derive(Debug, Default)]
pub(super) struct PendingLeases(BTreeMap<Arc<str>, Pending>);

impl PendingLeases {
    /// Notes that a member has locked records for `holder`. If that is the member itself, there is no lease.
    pub fn add(&mut self, (member, holder): (&Arc<str>, &Arc<str>), locked_until: Monotonic) {
        if holder == member {
            return;
        }
        if self.0.len() >= MAX_PENDING {
            self.0.pop_first();
        }
        let pending = Pending { member: Arc::clone(member), deadline: locked_until };
        self.0.entry(Arc::clone(holder)).or_insert(pending);
    }

    /// Returns true if the lease was pending.
    pub fn remove(&mut self, holder: &str) -> bool {
        self.0.remove(holder).is_some()
    }

    /// Gives the leases of a member no longer than until `deadline`.
    pub fn shorten(&mut self, member: &str, deadline: Monotonic) {
        for pending in self.0.values_mut().filter(|it| *it.member == *member) {
            pending.deadline = pending.deadline.min(deadline);
        }
    }

    pub fn take_overdue(&mut self, now: Monotonic) -> Vec<Arc<str>> {
        self.0.extract_if(.., |_, it| it.deadline <= now).map(|(holder, _)| holder).collect()
    }
}
