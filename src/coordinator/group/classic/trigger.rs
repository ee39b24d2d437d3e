//! A rebalance in progress, and the reason for it.

use crate::group::classic::member::Member;
use crate::group::ids::MemberId;
use crate::group::rebalance::RebalanceCause;
use ottla_types::machine::Now;

/// The reason for a rebalance.
#[derive(Debug, Clone)]
pub(in crate::group) struct Trigger {
    pub cause: RebalanceCause,
    /// The member that caused it, if any.
    pub member: Option<MemberId>,
    pub client_id: String,
    pub client_host: String,
    /// The reason that the member gave (KIP-800), or empty.
    pub reason: String,
}

impl Trigger {
    /// A rebalance caused by a member.
    pub fn by(member: &Member, cause: RebalanceCause, reason: &str) -> Self {
        Self {
            cause,
            member: Some(member.id.clone()),
            client_id: member.client.id.to_string(),
            client_host: member.client.host.to_string(),
            reason: reason.to_owned(),
        }
    }

    /// A rebalance caused by no particular member.
    pub fn by_nobody(cause: RebalanceCause) -> Self {
        Self {
            cause,
            member: None,
            client_id: String::new(),
            client_host: String::new(),
            reason: String::new(),
        }
    }
}

/// A rebalance in progress.
#[derive(Debug, Clone)]
pub(in crate::group) struct Begun {
    pub at: Now,
    pub trigger: Trigger,
}

impl PartialEq for Begun {
    /// Compares only the start time and the cause.
    fn eq(&self, other: &Self) -> bool {
        (self.at.monotonic, self.trigger.cause) == (other.at.monotonic, other.trigger.cause)
    }
}
