//! Transactions that take too long are aborted, and ids that nobody uses any more are forgotten.

use std::ops::Bound;

use crate::transaction::draft::Draft;
use crate::transaction::end;
use crate::transaction::ids::TransactionalId;
use crate::transaction::interruption::InterruptionCause;
use crate::transaction::state::{Note, State, Transaction};

/// The most transactions that one tick aborts. The next tick, with the others, follows at once.
const ABORTED_PER_TICK: usize = 64;
/// The most ids that one tick looks at, and so forgets: a decision is one batch.
const IDS_PER_TICK: usize = 500;

/// Does what is due.
pub(super) fn tick(draft: &mut Draft<'_>) {
    let (machine, now) = (draft.machine, draft.now.monotonic);
    let due = machine.deadlines.iter().take_while(|(at, _)| *at <= now);
    for (_, id) in due.take(ABORTED_PER_TICK) {
        if let Some(open) = machine.transactions.get(id) {
            ottla_types::reached!("transactions: a transaction times out");
            tracing::info!(%id, timeout_ms = open.timeout_ms, "a transaction took too long and is aborted");
            end::fence(draft, id, open, None, (InterruptionCause::TimedOut, None));
        }
    }
    if machine.expiry_due.is_some_and(|due| due <= now) {
        forget(draft);
    }
}

/// Forgets ids without a transaction whose last change is too long ago (`transactional.id.expiration.ms`).
fn forget(draft: &mut Draft<'_>) {
    let machine = draft.machine;
    let from = machine.expiry_after.clone().map_or(Bound::Unbounded, Bound::Excluded);
    let mut ids = machine.transactions.range::<TransactionalId, _>((from, Bound::Unbounded));
    let mut last = None;
    for (id, transaction) in ids.by_ref().take(IDS_PER_TICK) {
        if is_expired(draft, transaction) {
            draft.record(id, None);
        }
        last = Some(id.clone());
    }
    let now = draft.now.monotonic;
    let is_through = ids.next().is_none();
    draft.note(match is_through {
        true => Note::Expiry(now.plus(machine.config.id_expiration_check_interval), None),
        false => Note::Expiry(now, last),
    });
}

fn is_expired(draft: &Draft<'_>, transaction: &Transaction) -> bool {
    let now = draft.machine.expiry_time.unwrap_or(draft.now.wall);
    let age_ms = i128::from(now.0) - i128::from(transaction.updated_at.0);
    let limit = draft.machine.config.id_expiration.as_millis();
    match transaction.state {
        State::Empty | State::CompleteCommit | State::CompleteAbort => {
            age_ms >= i128::try_from(limit).unwrap_or(i128::MAX)
        }
        State::Ongoing | State::PrepareCommit | State::PrepareAbort => false,
    }
}
