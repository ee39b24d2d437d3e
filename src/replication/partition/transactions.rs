//! Transactions, as a partition's leader takes part in them.

use std::sync::Arc;

use super::{Partition, ProduceError, Produced};
use ottla_log::{AppendOrigin, VerificationGuard};
use ottla_record::TransactionEnd;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerIdAndEpoch, TimestampMs};

impl Partition {
    /// Returns what a producer must have to write its first records of a transaction: see
    /// [`ottla_log::Log::begin_verification`].
    ///
    /// # Errors
    /// This broker does not lead the partition.
    pub fn begin_verification(
        &self,
        producer: ProducerIdAndEpoch,
    ) -> Result<Option<VerificationGuard>, ErrorCode> {
        self.check_live()?;
        self.role.read().leading()?;
        if self.is_read_only() {
            // The append is refused, with its reason. A guard would outlive the marker, which is not written here.
            return Ok(None);
        }
        Ok(self.log().begin_verification(producer.id, producer.epoch))
    }

    /// Writes the marker that ends a producer's transaction, with acks=all. A read-only partition takes none.
    ///
    /// # Errors
    /// As [`Partition::produce`]; INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED if the
    /// marker comes too late. CONCURRENT_TRANSACTIONS while a reversal has yet to save the records that it commits.
    pub fn end_transaction(
        self: &Arc<Self>,
        end: &TransactionEnd,
        now: TimestampMs,
    ) -> Result<Produced, ProduceError> {
        if self.is_read_only() {
            let nothing = self.nothing_produced(self.leading_epoch()?);
            if !(end.marker.committed && self.role.read().is_reversed) {
                return Ok(nothing);
            }
            // Only the coordinator knows that open records are committed, and only while it waits (rule `reversal`).
            // So it also waits until a marker from before the reversal is replicated.
            return match self.open_transactions().iter().any(|(id, _)| *id == end.producer.id) {
                true => Err(ErrorCode::ConcurrentTransactions.into()),
                false => {
                    Ok(Produced { acks: -1, next_offset: self.log().log_end_offset(), ..nothing })
                }
            };
        }
        let batch = end.batch(now).map_err(|error| {
            tracing::error!(%error, ?end, "a transaction's marker cannot be encoded");
            ProduceError::from(ErrorCode::UnknownServerError)
        })?;
        self.produce_as(batch, -1, AppendOrigin::Marker { raises_epoch: end.raises_epoch })
    }

    /// A result that waits for nothing.
    fn nothing_produced(&self, leader_epoch: LeaderEpoch) -> Produced {
        Produced {
            base_offset: Offset::ZERO,
            next_offset: Offset::ZERO,
            log_append_time: None,
            log_start_offset: self.log().log_start_offset(),
            leader_epoch,
            record_epoch: leader_epoch,
            acks: 1,
            duplicate: false,
        }
    }
}
