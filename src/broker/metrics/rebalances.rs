//! Counts the rebalances of groups by cause.

use std::sync::atomic::{AtomicU64, Ordering};

use ottla_coordinator::group::rebalance::RebalanceCause;

/// In the order of their declaration.
const CAUSES: [RebalanceCause; 14] = [
    RebalanceCause::MemberJoined,
    RebalanceCause::MemberLeft,
    RebalanceCause::SessionTimedOut,
    RebalanceCause::PollTimedOut,
    RebalanceCause::RebalanceTimedOut,
    RebalanceCause::SubscriptionChanged,
    RebalanceCause::PartitionsChanged,
    RebalanceCause::LeaderRejoined,
    RebalanceCause::MemberRejoined,
    RebalanceCause::CoordinatorMoved,
    RebalanceCause::ProtocolChanged,
    RebalanceCause::MemberRemoved,
    RebalanceCause::WarmedUp,
    RebalanceCause::ConfigChanged,
];

fn name(cause: RebalanceCause) -> &'static str {
    match cause {
        RebalanceCause::MemberJoined => "member_joined",
        RebalanceCause::MemberLeft => "member_left",
        RebalanceCause::SessionTimedOut => "session_timed_out",
        RebalanceCause::PollTimedOut => "poll_timed_out",
        RebalanceCause::RebalanceTimedOut => "rebalance_timed_out",
        RebalanceCause::SubscriptionChanged => "subscription_changed",
        RebalanceCause::PartitionsChanged => "partitions_changed",
        RebalanceCause::LeaderRejoined => "leader_rejoined",
        RebalanceCause::MemberRejoined => "member_rejoined",
        RebalanceCause::CoordinatorMoved => "coordinator_moved",
        RebalanceCause::ProtocolChanged => "protocol_changed",
        RebalanceCause::MemberRemoved => "member_removed",
        RebalanceCause::WarmedUp => "warmed_up",
        RebalanceCause::ConfigChanged => "config_changed",
    }
}

/// The rebalances of the groups that this broker coordinates, since it started.
#[derive(Debug, Default)]
pub(crate) struct Rebalances([AtomicU64; CAUSES.len()]);

impl Rebalances {
    /// Counts a rebalance that has ended.
    pub fn note(&self, cause: RebalanceCause) {
        if let Some(count) = self.0.get(cause as usize) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns the number of rebalances by cause.
    pub fn all(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self.0.iter().map(|count| count.load(Ordering::Relaxed));
        CAUSES.into_iter().map(name).zip(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rebalances_are_counted_by_cause() {
        for cause in CAUSES {
            let rebalances = Rebalances::default();
            rebalances.note(cause);
            let counted: Vec<_> = rebalances.all().filter(|(_, count)| *count == 1).collect();
            assert_eq!(counted, [(name(cause), 1)]);
        }
    }
}
