//! Ids of transactions.

use crate::names::names;

names! {
    /// `transactional.id`: the permanent name of a producer. It has one transaction at a time.
    TransactionalId;
}
