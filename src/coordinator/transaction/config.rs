//! Settings of transactions, under Kafka's names.

use std::time::Duration;

use ottla_types::Monotonic;

/// Settings of transactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionConfig {
    /// `transaction.max.timeout.ms`
    pub max_timeout: Duration,
    /// `transactional.id.expiration.ms`
    pub id_expiration: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`
    pub id_expiration_check_interval: Duration,
    /// The end of `log.initial.task.delay.ms`. No transactional id expires before it.
    pub expires_from: Monotonic,
}

impl Default for TransactionConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            max_timeout: Duration::from_secs(900),
            id_expiration: Duration::from_secs(7 * 24 * 3600),
            id_expiration_check_interval: Duration::from_secs(3600),
            expires_from: Monotonic::default(),
        }
    }
}
