//! Deletes the oldest records of partitions, through each partition's leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopic,
};
use ottla_types::{ErrorCode, Offset, TopicName, TopicPartition};

/// The longest wait for a missing partition or its leader.
const LEADER_PATIENCE: Duration = Duration::from_secs(2);

/// The outcome for each partition: its low watermark, or the error.
pub type Deleted = BTreeMap<TopicPartition, Result<Offset, ClientFailure>>;

const REPLICA_IS_LATE: &str = "the leader has deleted the records, but a replica that may be elected has not; \
     if its broker is down, start it and delete again";

impl Cluster {
    /// Deletes the records before the given offsets (-1 for the high watermark), on all replicas that
    /// are up or may be elected.
    ///
    /// # Errors
    /// The leaders cannot be found.
    pub async fn delete_records(
        &self,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<Deleted, ClientFailure> {
        let mut pending: BTreeSet<TopicPartition> = offsets.keys().cloned().collect();
        let mut outcomes = Deleted::new();
        let start = self.clock().monotonic();
        loop {
            let (by_leader, missing) = self.by_leader(&pending).await?;
            for partition in &missing {
                let code = ErrorCode::UnknownTopicOrPartition;
                let failure = ClientFailure::Refused { code, message: None };
                outcomes.insert(partition.clone(), Err(failure));
            }
            for (leader, requested) in by_leader {
                let requested: Vec<TopicPartition> =
                    requested.into_iter().map(|(name, _)| name).collect();
                // The broker must give up first, to say which partitions are late.
                let request = request(&requested, offsets, self.request_timeout_ms() / 2);
                let response = async { Ok(self.broker(leader).await?.call(&request).await?) };
                outcomes.extend(outcomes_of(requested, response.await));
            }
            let waited = self.clock().monotonic().since(start);
            pending.retain(|partition| match outcomes.get(partition) {
                Some(Err(failure)) => {
                    let patience = self.options().api_timeout;
                    let is_missing = missing.contains(partition);
                    let patience =
                        if is_missing { patience.min(LEADER_PATIENCE) } else { patience };
                    failure.is_retriable() && waited < patience
                }
                Some(Ok(_)) => false,
                None => true,
            });
            if pending.is_empty() {
                return Ok(outcomes);
            }
            tokio::time::sleep(self.options().retry_backoff).await;
        }
    }
}

fn request(
    requested: &[TopicPartition],
    offsets: &BTreeMap<TopicPartition, Offset>,
    timeout_ms: i32,
) -> DeleteRecordsRequest {
    let mut topics: BTreeMap<&TopicName, Vec<DeleteRecordsPartition>> = BTreeMap::new();
    for name in requested {
        topics.entry(&name.topic).or_default().push(DeleteRecordsPartition {
            partition_index: name.partition.0,
            offset: offsets.get(name).copied().unwrap_or(Offset::ZERO).0,
        });
    }
    let topic = |(name, partitions): (&TopicName, _)| DeleteRecordsTopic {
        name: name.as_str().into(),
        partitions,
    };
    DeleteRecordsRequest { topics: topics.into_iter().map(topic).collect(), timeout_ms }
}

/// The outcome of a request for each requested partition, even without an answer.
fn outcomes_of(
    requested: Vec<TopicPartition>,
    result: Result<DeleteRecordsResponse, ClientFailure>,
) -> Deleted {
    let response = match result {
        Ok(response) => response,
        Err(failure) => {
            let reason = failure.to_string();
            let is_retriable = failure.is_retriable();
            let failed = move |name| {
                let code = if is_retriable {
                    ErrorCode::NetworkException
                } else {
                    ErrorCode::UnknownServerError
                };
                let message = Some(reason.clone());
                (name, Err(ClientFailure::Refused { code, message }))
            };
            return requested.into_iter().map(failed).collect();
        }
    };
    let mut outcomes = Deleted::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let name = TopicPartition::new(&*topic.name, partition.partition_index);
            let is_late = partition.error_code == ErrorCode::RequestTimedOut.code();
            let outcome =
                ClientFailure::check(partition.error_code, is_late.then_some(REPLICA_IS_LATE))
                    .map(|()| Offset(partition.low_watermark));
            outcomes.insert(name, outcome);
        }
    }
    for name in requested {
        let missing = || Err(ClientFailure::Unsupported("an answer for every partition"));
        outcomes.entry(name).or_insert_with(missing);
    }
    outcomes
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_protocol::messages::delete_records::{
        DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
    };

    #[test]
    fn delete_records_has_an_outcome_for_every_requested_partition() {
        let requested: Vec<TopicPartition> = (0..3).map(|i| TopicPartition::new("t", i)).collect();
        let offsets = requested.iter().cloned().map(|name| (name, Offset(5))).collect();
        let request = request(&requested, &offsets, 100);
        assert_eq!((request.topics.len(), request.topics[0].partitions.len()), (1, 3));
        assert_eq!(request.topics[0].partitions[2].offset, 5);

        let result = |partition_index, error: ErrorCode| DeleteRecordsPartitionResult {
            partition_index,
            low_watermark: 5,
            error_code: error.code(),
        };
        let partitions = vec![result(0, ErrorCode::None), result(1, ErrorCode::OffsetOutOfRange)];
        let topic = DeleteRecordsTopicResult { name: "t".into(), partitions };
        let response = DeleteRecordsResponse { topics: vec![topic], ..Default::default() };
        let outcomes = outcomes_of(requested.clone(), Ok(response));
        assert!(matches!(outcomes[&requested[0]], Ok(Offset(5))));
        let code = outcomes[&requested[1]].as_ref().unwrap_err().code();
        assert_eq!(code, Some(ErrorCode::OffsetOutOfRange));
        assert!(outcomes[&requested[2]].is_err(), "nothing was told of it");

        let broken =
            outcomes_of(requested, Err(ClientFailure::Unreachable { reasons: "gone".to_owned() }));
        assert_eq!(broken.len(), 3);
        assert!(broken.values().all(|outcome| outcome.as_ref().unwrap_err().is_retriable()));
    }
}
