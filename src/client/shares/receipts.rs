//! Acknowledges the records that a [gateway](super::consumer::gateway) has handed out. It takes no member and no
//! session: the leader of a record checks its receipt.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::shares::consumer::Acknowledgement;
use ottla_protocol::own::acknowledge_receipts::{AcknowledgeReceiptsRequest, RecordReceipt};
use ottla_types::{ErrorCode, NodeId, Offset, TopicIdPartition, TopicName};

/// For so long a receipt waits for its partition to get a leader.
const PATIENCE: Duration = Duration::from_secs(10);
/// A leader that does not answer for so long may have been replaced.
const SILENCE: Duration = Duration::from_millis(500);

/// Names one delivery of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receipt {
    pub id: TopicIdPartition,
    pub offset: Offset,
    pub proof: Uuid,
}

type Outcome = Result<(), ClientFailure>;

impl Cluster {
    /// Returns the outcome of each receipt. INVALID_RECORD_STATE says that its record is not locked under it.
    pub async fn acknowledge_receipts(
        &self,
        (group, topic): (&str, &TopicName),
        receipts: &[Receipt],
        acknowledgement: Acknowledgement,
    ) -> Vec<Outcome> {
        let start = self.clock().monotonic();
        let mut outcomes = vec![Err(no_leader()); receipts.len()];
        let mut is_fresh = false;
        loop {
            let mut by_leader: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
            for (index, outcome) in outcomes.iter_mut().enumerate().filter(|it| is_open(it.1)) {
                match self.leader_of(topic, receipts[index].id) {
                    Ok(leader) => by_leader.entry(leader).or_default().push(index),
                    Err(failure) if is_fresh => *outcome = Err(failure),
                    Err(_) => {}
                }
            }
            let calls = by_leader.into_iter().map(|(leader, indexes)| async move {
                let own: Vec<Receipt> = indexes.iter().map(|index| receipts[*index]).collect();
                let sent = tokio::select! {
                    biased;
                    sent = self.send_receipts(leader, group, &own, acknowledgement) => sent,
                    () = self.until_replaced(leader, topic, &own) => Err(no_leader()),
                };
                indexes
                    .into_iter()
                    .zip(sent.unwrap_or_else(|failure| vec![Err(failure); own.len()]))
            });
            for (index, outcome) in futures::future::join_all(calls).await.into_iter().flatten() {
                outcomes[index] = outcome;
            }
            if !outcomes.iter().any(is_open) || self.clock().monotonic().since(start) >= PATIENCE {
                return outcomes;
            }
            if is_fresh {
                tokio::time::sleep(self.options().retry_backoff).await;
            }
            match self.refresh(Some(std::slice::from_ref(topic)), false).await {
                Ok(_) => is_fresh = true,
                Err(failure) => {
                    outcomes
                        .iter_mut()
                        .filter(|it| is_open(it))
                        .for_each(|it| *it = Err(failure.clone()));
                    return outcomes;
                }
            }
        }
    }

    fn leader_of(&self, topic: &TopicName, id: TopicIdPartition) -> Result<NodeId, ClientFailure> {
        let metadata = self.metadata();
        let topic = metadata.topics.get(topic).filter(|topic| topic.id == id.topic_id);
        let partition =
            topic.and_then(|topic| topic.partitions.get(&id.partition)).ok_or_else(|| {
                let message =
                    Some("it is for another topic, or for one that was deleted".to_owned());
                ClientFailure::Refused { code: ErrorCode::InvalidRecordState, message }
            })?;
        partition.leader.ok_or_else(no_leader)
    }

    /// Returns once a leader that is silent leads none of these records any more.
    async fn until_replaced(&self, leader: NodeId, topic: &TopicName, receipts: &[Receipt]) {
        while receipts.iter().any(|it| self.leader_of(topic, it.id).is_ok_and(|it| it == leader)) {
            tokio::time::sleep(SILENCE).await;
            // After an error it goes on waiting.
            _ = self.refresh(Some(std::slice::from_ref(topic)), false).await;
        }
    }

    /// The receipts are of one topic.
    async fn send_receipts(
        &self,
        leader: NodeId,
        group: &str,
        receipts: &[Receipt],
        acknowledgement: Acknowledgement,
    ) -> Result<Vec<Outcome>, ClientFailure> {
        let encoded = |it: &Receipt| RecordReceipt {
            partition: it.id.partition.0,
            offset: it.offset.0,
            proof: it.proof,
        };
        let request = AcknowledgeReceiptsRequest {
            group_id: group.into(),
            topic_id: receipts.first().map(|it| it.id.topic_id.0).unwrap_or_default(),
            acknowledge_type: acknowledgement as i8,
            receipts: receipts.iter().map(encoded).collect(),
        };
        let response = self.broker(leader).await?.call_at(0, &request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        let results = response.results.iter();
        Ok(results
            .map(|it| ClientFailure::check(it.error_code, it.error_message.as_deref()))
            .collect())
    }
}

fn no_leader() -> ClientFailure {
    ClientFailure::Refused { code: ErrorCode::LeaderNotAvailable, message: None }
}

/// True if the receipt is to be sent again. Not if the leader has taken it and waits for its coordinator.
fn is_open(outcome: &Outcome) -> bool {
    outcome.as_ref().is_err_and(|failure| {
        failure.is_retriable() && failure.code() != Some(ErrorCode::CoordinatorNotAvailable)
    })
}
