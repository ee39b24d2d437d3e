//! Sends proposed changes of ISRs to the controller.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

use super::leader::IsrProposal;
use super::options::{AlterIsr, IsrChange};
use super::partition::Partition;
use ottla_types::{ErrorCode, ExponentialBackoff};

/// The pause before the same change is sent again.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(50, 1_000);

/// The time after which an attempt counts as lost.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends one change until its fate is known or it no longer matters.
pub(super) async fn put(
    partition: Arc<Partition>,
    proposal: IsrProposal,
    controller: Arc<dyn AlterIsr>,
) {
    let mut backoff = BACKOFF;
    loop {
        let change = IsrChange {
            topic: partition.topic_partition().topic.clone(),
            topic_id: partition.topic_id(),
            partition: partition.topic_partition().partition,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal.isr.clone(),
        };
        let response = tokio::time::timeout(ATTEMPT_TIMEOUT, controller.alter_partition(change))
            .await
            .unwrap_or(Err(ErrorCode::RequestTimedOut));
        tracing::debug!(
            partition = %partition.topic_partition(),
            proposed = ?proposal.isr,
            answer = ?response,
            "put an ISR change to the controller"
        );
        if !partition.on_isr_response(&proposal, response) {
            return;
        }
        ottla_types::reached!("replication: an isr change is proposed again");
        tokio::time::sleep(backoff.next_pause()).await;
    }
}

/// The changes under way: at most one per partition.
#[derive(Default)]
pub(super) struct UnderWay {
    changes: FuturesUnordered<futures::future::BoxFuture<'static, ()>>,
}

impl UnderWay {
    pub(super) fn put(
        &mut self,
        partition: Arc<Partition>,
        proposal: IsrProposal,
        controller: Arc<dyn AlterIsr>,
    ) {
        self.changes.push(Box::pin(put(partition, proposal, controller)));
    }

    /// Drives the changes; waits for ever if there are none. The future may be dropped.
    pub(super) async fn drive(&mut self) {
        if self.changes.next().await.is_none() {
            futures::future::pending::<()>().await;
        }
    }
}
