//! Enters transactional batches into their producer's transaction, before they are appended.

use std::collections::{BTreeMap, BTreeSet};

use ottla_log::AppendOrigin;
use ottla_node::transactions::enrolment::{Enrolling, Enrolment};
use ottla_record::BatchHeader;
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, ProducerIdAndEpoch, TopicPartition};

/// The origin of each transactional batch, or the reason why it may not be appended.
pub(super) type Origins = BTreeMap<TopicPartition, Result<AppendOrigin, ErrorCode>>;

/// The first version that leaves it to the leader to add partitions to the transaction.
const LEADER_ADDS: i16 = 12;
/// The first version that knows TRANSACTION_ABORTABLE.
const ABORTABLE: i16 = 11;

/// Returns the origins of one producer's batches. The coordinator is asked about partitions in which
/// the transaction is not open yet.
pub(super) async fn origins(
    replicas: &Replicas,
    enrolment: &Enrolment,
    transactional_id: &str,
    version: i16,
    batches: Vec<(TopicPartition, BatchHeader)>,
) -> Origins {
    let Some((_, first)) = batches.first() else { return Origins::new() };
    let producer = ProducerIdAndEpoch { id: first.producer_id, epoch: first.producer_epoch };
    let enrolling = Enrolling { transactional_id, producer, adds: version >= LEADER_ADDS };
    let (mut origins, mut unverified) = (Origins::new(), BTreeSet::new());
    for (topic_partition, header) in batches {
        let own = ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
        // Where this broker does not lead, the append says so.
        let guard =
            replicas.partition(&topic_partition).and_then(|it| it.begin_verification(producer));
        let origin = match guard {
            _ if own != producer => Err(ErrorCode::InvalidRequest),
            // The append says that a mirrored partition is read-only.
            Ok(None) if replicas.partition(&topic_partition).is_ok_and(|it| it.is_read_only()) => {
                Ok(AppendOrigin::Transaction(None))
            }
            Ok(None) => match enrolment.confirm_owner(enrolling, &topic_partition).await {
                Ok(()) => Ok(AppendOrigin::Transaction(None)),
                Err(error) => Err(error_for_client(error, version)),
            },
            Ok(guard) => {
                unverified.insert(topic_partition.clone());
                Ok(AppendOrigin::Transaction(guard))
            }
            Err(error) => Err(error),
        };
        origins.insert(topic_partition, origin);
    }
    if !unverified.is_empty() {
        for (topic_partition, error) in enrolment.enrol(enrolling, unverified).await {
            origins.insert(topic_partition, Err(error_for_client(error, version)));
        }
    }
    origins
}

/// Returns the error in words after which clients do the right thing. While the coordinator does not
/// answer, they are to send the batch again, which older ones do after NOT_ENOUGH_REPLICAS.
fn error_for_client(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress => ErrorCode::NotEnoughReplicas,
        ErrorCode::ConcurrentTransactions if version < LEADER_ADDS => ErrorCode::NotEnoughReplicas,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE => ErrorCode::InvalidTxnState,
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactional_produce_maps_coordinator_errors_by_version() {
        use ErrorCode::*;
        for (met, version, expected) in [
            (CoordinatorNotAvailable, 13, NotEnoughReplicas),
            (NotCoordinator, 3, NotEnoughReplicas),
            (ConcurrentTransactions, 11, NotEnoughReplicas),
            (ConcurrentTransactions, 12, ConcurrentTransactions),
            (TransactionAbortable, 10, InvalidTxnState),
            (TransactionAbortable, 11, TransactionAbortable),
            (ProducerFenced, 13, InvalidProducerEpoch),
            (InvalidProducerIdMapping, 13, InvalidProducerIdMapping),
        ] {
            assert_eq!(
                error_for_client(met, version),
                expected,
                "{} in version {version}",
                met.name()
            );
        }
    }
}
