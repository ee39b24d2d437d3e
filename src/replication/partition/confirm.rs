//! Whether this replica may still serve: by the broker's session, or by the word of all replicas that could have
//! succeeded it (rules `outage` and `confirmation`).

use std::sync::Weak;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::{sleep, timeout};

use super::Partition;
use crate::confirmations::Confirmation;
use crate::options::Session;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, TopicIdPartition};

/// A coordinator also asks its replicas if the controller takes longer.
const CONTROLLER_WAIT: Duration = Duration::from_millis(100);

/// The interval at which a held response looks whether the controller and the witnesses are back.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

impl Partition {
    /// Fails with NOT_LEADER_OR_FOLLOWER if this node may have been deposed more than a session ago.
    pub fn check_live(&self) -> Result<(), ErrorCode> {
        let is_live = match self.node.host.session() {
            Session::Live | Session::Overdue => true,
            Session::Expired => {
                let now = self.node.clock.monotonic();
                self.confirmed_epoch(|it| now <= it.expires).is_some()
                    && !self.node.is_outnumbered()
            }
            Session::Ended => false,
        };
        if is_live { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    pub(crate) fn is_unconfirmed_leader(&self) -> bool {
        self.successors().is_some() && self.check_live().is_err()
    }

    /// Fails without a session. For what must not act on old settings, such as retention.
    pub(super) fn check_session(&self) -> Result<(), ErrorCode> {
        if self.node.host.is_live() { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// True if clients get answers from this node now, without a confirmation by other replicas.
    pub fn may_answer(&self) -> bool {
        self.node.host.may_answer()
    }

    /// True if `leader_epoch` is known to have outlasted this call (rule `confirmation`).
    pub fn confirm_leader_epoch(&self, leader_epoch: LeaderEpoch) -> BoxFuture<'static, bool> {
        let (host, me) = (&self.node.host, Weak::clone(&self.me));
        let by_controller = host.confirm_leader_epoch(self.id(), leader_epoch);
        let is_controller_there = host.session() == Session::Live;
        let patience = host.session_timeout();
        let by_replicas = async move {
            if is_controller_there {
                sleep(CONTROLLER_WAIT).await;
            }
            timeout(patience, me.upgrade()?.until_confirmed(leader_epoch)).await.ok()
        };
        Box::pin(async move {
            tokio::select! {
                biased;
                // Without a session its silence says nothing, and is no reason to stop waiting.
                Some(verdict) = async { Some(by_controller.await).filter(|it| *it || is_controller_there) } => verdict,
                Some(()) = by_replicas => true,
                else => false,
            }
        })
    }

    /// Waits until a response that no follower has a part in may be sent: no successor had begun at this call.
    pub(crate) async fn confirm_response(
        &self,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), ErrorCode> {
        let by_session = async {
            while self.check_leads(leader_epoch).is_ok() {
                if self.may_answer() {
                    return Ok(());
                }
                sleep(LOOK_AGAIN).await;
            }
            Err(ErrorCode::NotLeaderOrFollower)
        };
        tokio::select! {
            biased;
            result = by_session => result,
            () = self.until_confirmed(leader_epoch) => Ok(()),
            () = sleep(self.node.host.session_timeout() * 2) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Returns once all possible successors have confirmed `leader_epoch` since this call, which may be never.
    async fn until_confirmed(&self, leader_epoch: LeaderEpoch) {
        let confirmations = &self.node.confirmations;
        let ticket = confirmations.request(&self.successors().map(|it| it.1).unwrap_or_default());
        confirmations
            .until(|| self.confirmed_epoch(|it| it.ticket >= ticket) == Some(leader_epoch))
            .await;
        ottla_types::reached!("replication: the replicas confirm their leader");
    }

    /// The epoch in which this node leads, if all possible successors have it in a confirmation that is `such`.
    fn confirmed_epoch(&self, such: impl Fn(&Confirmation) -> bool) -> Option<LeaderEpoch> {
        let (leader_epoch, successors) = self.successors()?;
        let confirms =
            |it: &Confirmation| such(it) && it.partitions.get(&self.id()) == Some(&leader_epoch);
        let confirming = self.node.confirmations.count(&successors, confirms)?;
        (confirming == successors.len()).then_some(leader_epoch)
    }

    /// This leader's epoch, and the replicas that a controller may have elected since. Appends hold the role already.
    fn successors(&self) -> Option<(LeaderEpoch, Vec<NodeId>)> {
        let is_unclean = self.allows_unclean_election();
        let standing = self.role.read_recursive();
        let successors = standing.leading().ok()?.lock().successors(is_unclean);
        Some((standing.leader_epoch, successors))
    }

    fn id(&self) -> TopicIdPartition {
        TopicIdPartition { topic_id: self.topic_id, partition: self.topic_partition.partition }
    }
}
