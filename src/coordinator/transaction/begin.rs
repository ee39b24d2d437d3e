//! InitProducerId: a producer takes its transactional id over from the one before it.

use std::sync::Arc;

use crate::transaction::command::{InitProducer, TransactionRequest, TransactionResponse};
use crate::transaction::draft::Draft;
use crate::transaction::end;
use crate::transaction::interruption::InterruptionCause;
use crate::transaction::state::{State, Transaction, timeout};
use ottla_types::{ErrorCode, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs};

/// InitProducerId with a transactional id.
///
/// | state              | what happens                                                        |
/// |--------------------|---------------------------------------------------------------------|
/// | unknown            | the producer gets a new id                                          |
/// | no transaction     | the next epoch, which fences the producer before; then another id   |
/// | open transaction   | it is aborted; CONCURRENT_TRANSACTIONS until that is done           |
/// | markers missing    | CONCURRENT_TRANSACTIONS                                             |
///
/// A producer that names its own id and epoch (KIP-360) gets the next ones only if nobody has taken
/// its place, else PRODUCER_FENCED. Unlike Kafka, it does not abort a later producer's transaction
/// first.
pub(super) fn init(draft: &mut Draft<'_>, request: TransactionRequest<InitProducer>) {
    let response = match next(draft, &request) {
        Ok(response) => response,
        Err(error) => TransactionResponse::Refused(error),
    };
    draft.reply(request.request_id, response);
}

fn next(
    draft: &mut Draft<'_>,
    request: &TransactionRequest<InitProducer>,
) -> Result<TransactionResponse, ErrorCode> {
    let InitProducer { timeout_ms, known, fresh, ref client } = request.body;
    if timeout_ms <= 0 || timeout(timeout_ms) > draft.machine.config.max_timeout {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    let now = draft.now.wall;
    let Some(before) = draft.machine.transactions.get(&request.id) else {
        let Some(fresh) = fresh else { return Ok(TransactionResponse::NeedsProducerId) };
        let first = Transaction::new(fresh, timeout_ms, now);
        return Ok(put(draft, request, first));
    };
    if before.state.preparing().is_some() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    if let Some(known) = known {
        match standing(before, known) {
            ProducerStanding::Present => {}
            ProducerStanding::Before if before.state != State::Ongoing => {
                if !before.has_marker_epoch() {
                    ottla_types::reached!("transactions: init is repeated after a lost response");
                    // The response to its last request got lost.
                    let again = Transaction { timeout_ms, updated_at: now, ..before.clone() };
                    return Ok(put(draft, request, again));
                }
            }
            ProducerStanding::Before | ProducerStanding::Lost => {
                return Err(ErrorCode::ProducerFenced);
            }
        }
    }
    if before.state == State::Ongoing {
        ottla_types::reached!("transactions: init aborts an open transaction");
        let cause = match known {
            Some(_) => InterruptionCause::BeganAnew,
            None => InterruptionCause::ReplacedWhileOpen,
        };
        end::fence(draft, &request.id, before, known, (cause, Some(client)));
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let last_epoch = known.map_or(ProducerEpoch::NONE, |known| known.epoch);
    let next = if before.is_exhausted() {
        ottla_types::reached!("transactions: init finds the epoch exhausted");
        let Some(fresh) = fresh else { return Ok(TransactionResponse::NeedsProducerId) };
        before.rotated(fresh)
    } else if let Some(fresh) =
        fresh.filter(|fresh| known.is_none() && leaves_sources(before.producer.id, *fresh))
    {
        // With the old id, its producer could pass for one that has missed this response.
        Transaction { previous_id: ProducerId::NONE, ..before.rotated(fresh) }
    } else {
        let epoch = ProducerEpoch(before.producer.epoch.0 + 1);
        let producer = ProducerIdAndEpoch { epoch, ..before.producer };
        Transaction { producer, previous_id: ProducerId::NONE, ..before.clone() }
    };
    let interruptions = match known {
        None if before.has_producer() => {
            before.interrupted(InterruptionCause::Replaced, now, Some(client))
        }
        _ => Arc::clone(&before.interruptions),
    };
    let next = Transaction {
        interruptions,
        last_epoch,
        timeout_ms,
        state: State::Empty,
        started_at: TimestampMs::NONE,
        updated_at: now,
        ..next
    };
    Ok(put(draft, request, next))
}

/// True if `old` may be in mirrored batches, and `fresh` is not. Kafka would take those for this producer's, and fence it.
fn leaves_sources(old: ProducerId, fresh: ProducerId) -> bool {
    old < ProducerId::BEYOND_SOURCES && fresh >= ProducerId::BEYOND_SOURCES
}

fn put(
    draft: &mut Draft<'_>,
    request: &TransactionRequest<InitProducer>,
    next: Transaction,
) -> TransactionResponse {
    let producer = next.producer;
    let client = Some(Arc::clone(&request.body.client));
    draft.record(&request.id, Some(Transaction { client, ..next }));
    TransactionResponse::Producer(producer)
}

/// What a producer that names its id and epoch is to the present one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProducerStanding {
    /// It is the present one.
    Present,
    /// It was given the present id and epoch, but may not know.
    Before,
    /// Another one has taken its place.
    Lost,
}

fn standing(transaction: &Transaction, known: ProducerIdAndEpoch) -> ProducerStanding {
    let present = transaction.producer;
    let had_last = known.epoch == transaction.last_epoch && known.epoch != ProducerEpoch::NONE;
    if known == present {
        ProducerStanding::Present
    } else if had_last && (known.id == present.id || known.id == transaction.previous_id) {
        ProducerStanding::Before
    } else {
        ProducerStanding::Lost
    }
}
