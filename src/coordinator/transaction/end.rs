//! The end of a transaction: the decision, then the markers.

use std::collections::BTreeSet;

use crate::transaction::command::{
    Effect, EndTransaction, Marking, TransactionRequest, TransactionResponse,
};
use crate::transaction::draft::Draft;
use crate::transaction::ids::TransactionalId;
use crate::transaction::interruption::{ClientName, Interruption, InterruptionCause};
use crate::transaction::state::{Note, State, Transaction};
use ottla_types::{
    ErrorCode, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs, TopicPartition,
};

/// EndTxn.
///
/// | state              | the same outcome         | the other one      |
/// |--------------------|--------------------------|--------------------|
/// | open               | ends so                  | ends so            |
/// | markers missing    | CONCURRENT_TRANSACTIONS  | INVALID_TXN_STATE  |
/// | over               | done already             | INVALID_TXN_STATE  |
/// | none since the id was taken | -               | INVALID_TXN_STATE  |
///
/// With an epoch for each transaction, the producer's epoch tells a repeated request from one about
/// the next transaction. That one may have written nothing yet: then it can only be aborted, which
/// changes the epoch all the same.
///
/// A commit that comes after the coordinator's own abort looks like a repeated request. It gets
/// PRODUCER_FENCED, from which Kafka Streams recovers; INVALID_TXN_STATE would end the instance
/// (KAFKA-20785).
pub(super) fn end(draft: &mut Draft<'_>, request: TransactionRequest<EndTransaction>) {
    let response = match decide(draft, &request) {
        Ok(response) => response,
        Err(error) => TransactionResponse::Refused(error),
    };
    draft.reply(request.request_id, response);
}

fn decide(
    draft: &mut Draft<'_>,
    request: &TransactionRequest<EndTransaction>,
) -> Result<TransactionResponse, ErrorCode> {
    let EndTransaction { producer, committed, raises_epoch, fresh, ref client } = request.body;
    let known = draft.machine.transactions.get(&request.id);
    let known = known.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    let present = known.producer_after();
    let is_repeated = match known.state {
        State::Empty | State::Ongoing => false,
        _ => {
            known.follows(producer) || (!known.raises_epoch && !raises_epoch && producer == present)
        }
    };
    if !is_repeated {
        if present.id != producer.id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if present.epoch != producer.epoch {
            return Err(ErrorCode::ProducerFenced);
        }
    }
    let lost = known.interruptions.last().filter(|last| last.producer == producer);
    if committed && is_repeated && lost.is_some_and(Interruption::leaves_nobody) {
        ottla_types::reached!("transactions: a commit comes after a forced abort");
        return Err(ErrorCode::ProducerFenced);
    }
    if let Some(decided) = known.state.preparing() {
        return Err(match is_repeated && decided != committed {
            true => ErrorCode::InvalidTxnState,
            false => ErrorCode::ConcurrentTransactions,
        });
    }
    if is_repeated {
        ottla_types::reached!("transactions: the end of a transaction is repeated");
        if committed != (known.state == State::CompleteCommit) {
            return Err(ErrorCode::InvalidTxnState);
        }
        if !(raises_epoch && known.has_marker_epoch()) {
            if !raises_epoch {
                // The request may be about a later transaction, which a successor of this coordinator has begun. A
                // record holds the response back until it is committed, which a deposed coordinator cannot achieve.
                draft.record(&request.id, Some(known.clone()));
            }
            return Ok(TransactionResponse::Producer(present));
        }
        // The coordinator's own abort has used up the epochs.
        let Some(fresh) = fresh else { return Ok(TransactionResponse::NeedsProducerId) };
        let rotated = Transaction { updated_at: draft.now.wall, ..known.rotated(fresh) };
        let response = TransactionResponse::Producer(rotated.producer);
        draft.record(&request.id, Some(rotated));
        return Ok(response);
    }
    if known.state != State::Ongoing && (committed || !raises_epoch) {
        return Err(ErrorCode::InvalidTxnState);
    }
    let mut ending = Transaction { raises_epoch, ..known.clone() };
    if !committed {
        let cause = InterruptionCause::Aborted;
        ending.interruptions = known.interrupted(cause, draft.now.wall, Some(client));
    }
    if raises_epoch {
        if known.is_exhausted() {
            ottla_types::reached!("transactions: an end finds the epoch exhausted");
            let Some(fresh) = fresh else { return Ok(TransactionResponse::NeedsProducerId) };
            ending.next_id = fresh;
        }
        ending.last_epoch = known.producer.epoch;
        ending.producer.epoch = epoch_after(known.producer.epoch);
    }
    let response = TransactionResponse::Producer(ending.producer_after());
    prepare(draft, &request.id, ending, committed);
    Ok(response)
}

/// The epoch of the marker that ends a transaction, and of the next one.
fn epoch_after(epoch: ProducerEpoch) -> ProducerEpoch {
    ProducerEpoch(epoch.0.saturating_add(1))
}

/// Aborts an open transaction whose producer may write no more. The next epoch belongs to nobody but
/// the one who asked for it, if `heir` was that producer itself.
pub(super) fn fence(
    draft: &mut Draft<'_>,
    id: &TransactionalId,
    open: &Transaction,
    heir: Option<ProducerIdAndEpoch>,
    (cause, client): (InterruptionCause, Option<&ClientName>),
) {
    let epoch = epoch_after(open.producer.epoch);
    let fenced = Transaction {
        producer: ProducerIdAndEpoch { epoch, ..open.producer },
        last_epoch: heir.map_or(ProducerEpoch::NONE, |heir| heir.epoch),
        interruptions: open.interrupted(cause, draft.now.wall, client),
        ..open.clone()
    };
    prepare(draft, id, fenced, false);
}

/// Records the outcome, and has the markers written.
fn prepare(draft: &mut Draft<'_>, id: &TransactionalId, ending: Transaction, committed: bool) {
    let state = State::prepare(committed);
    let ending = Transaction { state, updated_at: draft.now.wall, ..ending };
    if ending.partitions.is_empty() {
        return complete(draft, id, &ending);
    }
    write_markers(draft, id, &ending, ending.partitions.clone());
    draft.record(id, Some(ending));
}

/// Has markers written in these partitions.
pub(super) fn write_markers(
    draft: &mut Draft<'_>,
    id: &TransactionalId,
    ending: &Transaction,
    partitions: BTreeSet<TopicPartition>,
) {
    let (decided_in, coordinator_epoch) = draft.machine.leadership;
    draft.effect(Effect::WriteMarkers(Marking {
        decided_in,
        coordinator_epoch,
        id: id.clone(),
        producer: ending.producer,
        committed: ending.state == State::PrepareCommit,
        raises_epoch: ending.raises_epoch,
        partitions: partitions.iter().cloned().collect(),
    }));
    draft.note(Note::Unmarked(id.clone(), partitions));
}

/// Notes written markers. With the last one the transaction is over.
pub(super) fn markers_written(
    draft: &mut Draft<'_>,
    id: &TransactionalId,
    producer: ProducerIdAndEpoch,
    partitions: &[TopicPartition],
) {
    let machine = draft.machine;
    let (Some(ending), Some(unmarked)) = (machine.transactions.get(id), machine.unmarked.get(id))
    else {
        return;
    };
    if ending.producer != producer || ending.state.preparing().is_none() {
        return;
    }
    let mut left = unmarked.clone();
    left.retain(|partition| !partitions.contains(partition));
    if left.is_empty() {
        complete(draft, id, ending);
    } else {
        draft.note(Note::Unmarked(id.clone(), left));
    }
}

fn complete(draft: &mut Draft<'_>, id: &TransactionalId, ending: &Transaction) {
    let state = match ending.state {
        State::PrepareCommit => State::CompleteCommit,
        _ => State::CompleteAbort,
    };
    let previous_id = match ending.next_id {
        ProducerId::NONE => ending.previous_id,
        _ => ending.producer.id,
    };
    let now: TimestampMs = draft.now.wall;
    let over = Transaction {
        producer: ending.producer_after(),
        previous_id,
        next_id: ProducerId::NONE,
        state,
        partitions: BTreeSet::new(),
        updated_at: now,
        ..ending.clone()
    };
    draft.record(id, Some(over));
    draft.effect(Effect::Completed);
}
