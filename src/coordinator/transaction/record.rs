//! The records of `__transaction_state`.

use crate::transaction::ids::TransactionalId;
use crate::transaction::state::Transaction;

/// The new state of a transactional id. Without a value it is a tombstone: the id has expired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionRecord {
    pub id: TransactionalId,
    pub value: Option<Transaction>,
}
