//! The transactions that this broker coordinates.

use std::fmt;

use super::families::{OLDEST_TRANSACTION, TRANSACTIONS};
use super::page::{Page, Value};
use ottla_coordinator::transaction::State;
use ottla_coordinator::transaction_coordinator::{TransactionCoordinator, TransactionsOverview};
use ottla_types::TimestampMs;

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    transactions: Option<&TransactionCoordinator>,
    now: TimestampMs,
) -> fmt::Result {
    let overview =
        transactions.map_or_else(TransactionsOverview::default, TransactionCoordinator::overview);
    let mut states = page.family(&TRANSACTIONS)?;
    for state in State::ALL {
        let count = overview.states.get(state.name()).copied().unwrap_or_default();
        states.gauge(&[Value::Text(state.name())], count)?;
    }
    let open_ms = overview.oldest_open.map_or(0, |since| now.0.saturating_sub(since.0).max(0));
    page.gauge(&OLDEST_TRANSACTION, open_ms / 1_000)
}
