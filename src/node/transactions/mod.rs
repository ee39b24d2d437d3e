//! The part of brokers in transactions beside their coordinator's.
//!
//! - `markers`: writes the markers of ended transactions as leader; `marker_sender`: has all leaders
//!   write them
//! - `enrolment`: makes partitions part of a transaction before its first records are written

pub mod enrolment;
pub mod marker_sender;
pub mod markers;

use std::sync::Arc;

use ottla_coordinator::transaction_coordinator::TransactionCoordinator;

/// What handlers need for transactions.
#[derive(Clone)]
pub struct TransactionServices {
    pub transactions: Arc<TransactionCoordinator>,
    pub enrolment: Arc<enrolment::Enrolment>,
    pub markers: markers::Markers,
}
