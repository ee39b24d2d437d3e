//! The partitions that a transaction includes.

use crate::transaction::command::{
    AddPartitions, TransactionRequest, TransactionResponse, VerifyPartitions,
};
use crate::transaction::draft::Draft;
use crate::transaction::state::{State, Transaction, timeout};
use ottla_types::{ErrorCode, ProducerIdAndEpoch};

/// Adds partitions to the producer's transaction, which begins with the first ones.
pub(super) fn add(draft: &mut Draft<'_>, request: TransactionRequest<AddPartitions>) {
    let TransactionRequest { request_id, id, body } = request;
    let before = match of_producer(draft.machine.transactions.get(&id), body.producer) {
        Ok(before) => before,
        Err(error) => return draft.reply(request_id, TransactionResponse::Refused(error)),
    };
    let is_open = before.state == State::Ongoing;
    // With one epoch for all transactions, only a record shows that this coordinator knows the latest one.
    if !is_open || !body.raises_epoch || !body.partitions.is_subset(&before.partitions) {
        let now = draft.now.wall;
        let mut next = Transaction {
            state: State::Ongoing,
            started_at: if is_open { before.started_at } else { now },
            updated_at: now,
            raises_epoch: body.raises_epoch,
            ..before.clone()
        };
        next.partitions.extend(body.partitions);
        if !is_open {
            draft.set_deadline(&id, timeout(next.timeout_ms));
        }
        draft.record(&id, Some(next));
    }
    draft.reply(request_id, TransactionResponse::Done);
}

/// Tells for each partition whether the producer's open transaction includes it (KIP-890).
pub(super) fn verify(draft: &mut Draft<'_>, request: TransactionRequest<VerifyPartitions>) {
    let TransactionRequest { request_id, id, body } = request;
    let response = match of_producer(draft.machine.transactions.get(&id), body.producer) {
        Ok(transaction) => {
            let one = |partition| match transaction.partitions.contains(&partition) {
                true => (partition, ErrorCode::None),
                false => (partition, ErrorCode::TransactionAbortable),
            };
            TransactionResponse::Verified(body.partitions.into_iter().map(one).collect())
        }
        Err(error) => TransactionResponse::Refused(error),
    };
    draft.reply(request_id, response);
}

/// Returns the transaction if the producer is the present one and may write.
fn of_producer(
    known: Option<&Transaction>,
    producer: ProducerIdAndEpoch,
) -> Result<&Transaction, ErrorCode> {
    let known = known.filter(|known| known.producer_after().id == producer.id);
    let known = known.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    if known.producer_after().epoch != producer.epoch || known.has_marker_epoch() {
        return Err(ErrorCode::ProducerFenced);
    }
    match known.state.preparing() {
        Some(_) => Err(ErrorCode::ConcurrentTransactions),
        None => Ok(known),
    }
}
