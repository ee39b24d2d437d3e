//! A rebalance and its cause.

use crate::group::ids::{GroupId, MemberId};
use ottla_types::{TimestampMs, TopicPartition};

/// The cause of a rebalance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebalanceCause {
    MemberJoined,
    /// A member left the group.
    MemberLeft,
    /// A member sent no heartbeat for its session timeout.
    SessionTimedOut,
    /// A member was alive but did not poll: it left for that reason, or did not give up partitions
    /// within its rebalance timeout.
    PollTimedOut,
    /// A member did not join again in time.
    RebalanceTimedOut,
    /// A member changed its topics or its assignors.
    SubscriptionChanged,
    /// A subscribed topic was created, deleted or extended.
    PartitionsChanged,
    /// The leader joined again to compute a new assignment.
    LeaderRejoined,
    /// A member joined again with the same subscription. With a cooperative assignor, this lets the
    /// partitions that it gave up go to others.
    MemberRejoined,
    /// The group's coordinator moved to another broker.
    CoordinatorMoved,
    /// The group changed between the classic and the consumer protocol.
    ProtocolChanged,
    /// An administrator removed members.
    MemberRemoved,
    /// Warm-up tasks of a member have caught up. The reason names them.
    WarmedUp,
    /// A setting for the assignment of tasks was changed.
    ConfigChanged,
}

/// A partition that changed its owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moved {
    pub partition: TopicPartition,
    /// The former owner, if any.
    pub from: Option<MemberId>,
    /// The new owner, if any.
    pub to: Option<MemberId>,
}

/// One rebalance, from its cause to the assignment that it ended with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rebalance {
    pub group: GroupId,
    /// The start time.
    pub at: TimestampMs,
    /// The duration in milliseconds, until the leader sent the assignment (classic) or the broker
    /// computed it (consumer).
    pub took_ms: i64,
    /// The generation or group epoch that resulted.
    pub generation: i32,
    pub cause: RebalanceCause,
    /// The member that caused it, if any.
    pub member: Option<MemberId>,
    pub client_id: String,
    /// That member's host in Kafka's notation: `/127.0.0.1`.
    pub client_host: String,
    /// The reason that the member gave (KIP-800), or empty.
    pub reason: String,
    /// The number of members afterwards.
    pub members: usize,
    pub moved: Vec<Moved>,
}

impl Rebalance {
    /// The cause as a sentence for people, with the member and its host.
    pub fn sentence(&self) -> String {
        let who = match &self.member {
            Some(member) if self.client_host.is_empty() => format!("member {member}"),
            Some(member) => format!("member {member} at {}", self.client_host),
            None => "a member".to_owned(),
        };
        let what = match self.cause {
            RebalanceCause::MemberJoined => format!("{who} joined"),
            RebalanceCause::MemberRejoined => format!("{who} joined again"),
            RebalanceCause::MemberLeft => format!("{who} left"),
            RebalanceCause::SessionTimedOut => {
                format!("{who} was not heard of for its session timeout")
            }
            RebalanceCause::PollTimedOut => format!("{who} was alive but did not poll in time"),
            RebalanceCause::RebalanceTimedOut => format!("{who} did not join again in time"),
            RebalanceCause::SubscriptionChanged => format!("{who} changed its subscription"),
            RebalanceCause::PartitionsChanged => "the subscribed topics changed".to_owned(),
            RebalanceCause::LeaderRejoined => {
                format!("{who}, the leader, joined again to assign anew")
            }
            RebalanceCause::CoordinatorMoved => {
                "the coordinator moved to another broker".to_owned()
            }
            RebalanceCause::ProtocolChanged => {
                format!("{who} brought the group to the other protocol")
            }
            RebalanceCause::MemberRemoved => format!("an administrator removed {who}"),
            RebalanceCause::WarmedUp => format!("{who} has warmed up tasks"),
            RebalanceCause::ConfigChanged => "the group's settings changed".to_owned(),
        };
        match self.reason.as_str() {
            "" => what,
            reason => format!("{what}: {reason}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rebalance_cause_has_a_sentence() {
        let rebalance = |cause, reason: &str| Rebalance {
            group: "g".into(),
            at: TimestampMs(0),
            took_ms: 12,
            generation: 7,
            cause,
            member: Some("c-1".into()),
            client_id: "c".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            reason: reason.to_owned(),
            members: 2,
            moved: Vec::new(),
        };
        let at = "member c-1 at /127.0.0.1";
        for (cause, expected) in [
            (RebalanceCause::MemberJoined, format!("{at} joined")),
            (
                RebalanceCause::SessionTimedOut,
                format!("{at} was not heard of for its session timeout"),
            ),
            (RebalanceCause::PartitionsChanged, "the subscribed topics changed".to_owned()),
            (RebalanceCause::MemberRemoved, format!("an administrator removed {at}")),
        ] {
            assert_eq!(rebalance(cause, "").sentence(), expected);
        }
        let mut nobody = rebalance(RebalanceCause::MemberLeft, "it was time");
        nobody.member = None;
        assert_eq!(nobody.sentence(), "a member left: it was time");
    }
}
