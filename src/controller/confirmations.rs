//! Has the active controller confirm that leader epochs still last (rule `confirmation`). It is Raft's ReadIndex: the response
//! includes all that was committed when the request came. Callers that come during one request share the next.

use std::sync::{Arc, Weak};

use openraft::LogIdOptionExt;
use tokio::time::timeout;

use crate::handle::Controller;
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::unconfirmed::{Leadership, Unconfirmed};
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic, TopicIdPartition};

impl Controller {
    /// True if the partition had that leader epoch at some time after this call. False as well if no controller answers
    /// within a session.
    pub fn confirm_leader_epoch(
        &self,
        partition: TopicIdPartition,
        leader_epoch: LeaderEpoch,
    ) -> impl Future<Output = bool> + Send + use<> {
        let confirmation = self.unconfirmed.add((partition, leader_epoch));
        let patience = self.leadership.session();
        async move { matches!(timeout(patience, confirmation).await, Ok(Ok(()))) }
    }

    /// Runs for as long as the controller does.
    pub(super) async fn request_confirmations(this: Weak<Self>, unconfirmed: Arc<Unconfirmed>) {
        loop {
            let (leaderships, senders) = unconfirmed.take().await;
            let Some(controller) = this.upgrade() else { return };
            let request = |_| PeerRequest::ConfirmLeaderEpochs(leaderships.clone());
            let deadline = controller.clock.monotonic().plus(controller.leadership.session());
            let confirmed = match controller.call_active(deadline, request).await {
                Ok(PeerResponse::LeaderEpochsConfirmed(Ok(confirmed))) => confirmed,
                Err(ErrorCode::UnsupportedVersion) => controller
                    .confirm_by_own_metadata(&leaderships, deadline)
                    .await
                    .unwrap_or_default(),
                Ok(_) | Err(_) => continue,
            };
            for (sender, is_confirmed) in senders.into_iter().zip(confirmed) {
                if is_confirmed {
                    sender.send(()).unwrap_or_default();
                } else {
                    ottla_types::reached!("groups: the controller finds a coordinator deposed");
                }
            }
        }
    }

    /// Tells which of them still last; none unless this node is the active controller.
    pub(super) async fn confirm_as_controller(
        &self,
        leaderships: &[Leadership],
    ) -> Option<Vec<bool>> {
        let (came, term) = (self.clock.monotonic(), self.active_term()?);
        // Another node may have applied an entry before this one has.
        let committed = self.raft.with_raft_state(|state| state.committed.next_index());
        let committed = timeout(self.leadership.session(), committed).await.ok()?.ok()?;
        let confirmed = self.compare_once_applied(leaderships, committed).await?;
        self.lease.was_certain_at(term, came).await.then_some(confirmed)
    }

    /// A controller of 0.3.0 only tells how far its metadata goes.
    async fn confirm_by_own_metadata(
        &self,
        leaderships: &[Leadership],
        deadline: Monotonic,
    ) -> Option<Vec<bool>> {
        let end = self.describe_quorum(deadline).await.ok()?.high_watermark;
        self.compare_once_applied(leaderships, u64::try_from(end.0).ok()?).await
    }

    /// Compares them with this node's metadata, once that has the entries below `end`.
    async fn compare_once_applied(
        &self,
        leaderships: &[Leadership],
        end: u64,
    ) -> Option<Vec<bool>> {
        timeout(self.leadership.session(), self.until_applied(end)).await.ok()??;
        let image = self.metadata.image();
        let lasts = |(id, leader_epoch): &Leadership| {
            let partition =
                image.topic_by_id(id.topic_id).and_then(|it| it.partition(id.partition));
            partition.is_some_and(|it| it.leader_epoch == *leader_epoch)
        };
        Some(leaderships.iter().map(lasts).collect())
    }
}
