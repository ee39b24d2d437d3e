//! The keys of transactions, together.

use crate::review::Review;
use ottla_coordinator::shard::ShardOptions;
use ottla_coordinator::transaction::TransactionConfig;

/// The settings of the transaction coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionsConfig {
    /// The settings of the transactions themselves.
    pub transaction: TransactionConfig,
    /// The settings of the partitions of `__transaction_state`.
    pub shard: ShardOptions,
    /// `transaction.state.log.num.partitions`
    pub topic_partitions: i32,
    /// `transaction.state.log.replication.factor`
    pub topic_replication_factor: i16,
    /// `transaction.state.log.min.isr`
    pub topic_min_isr: i32,
    /// `transaction.state.log.segment.bytes`
    pub topic_segment_bytes: i32,
}

pub(super) fn read(review: &mut Review<'_>) -> TransactionsConfig {
    TransactionsConfig {
        transaction: TransactionConfig {
            max_timeout: review.millis("transaction.max.timeout.ms"),
            id_expiration: review.millis("transactional.id.expiration.ms"),
            id_expiration_check_interval: review
                .millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
            ..TransactionConfig::default()
        },
        shard: ShardOptions {
            load_buffer_bytes: review.number("transaction.state.log.load.buffer.size"),
            ..ShardOptions::default()
        },
        topic_partitions: review.number("transaction.state.log.num.partitions"),
        topic_replication_factor: review.number("transaction.state.log.replication.factor"),
        topic_min_isr: review.number("transaction.state.log.min.isr"),
        topic_segment_bytes: review.number("transaction.state.log.segment.bytes"),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn transaction_key_defaults_equal_the_coordinators_defaults() {
        let config = Review::of("", read).unwrap();
        assert_eq!(config.transaction, TransactionConfig::default());
        assert_eq!(config.shard, ShardOptions::default());
        let topic =
            (config.topic_partitions, config.topic_replication_factor, config.topic_min_isr);
        assert_eq!((topic, config.topic_segment_bytes), ((50, 3, 2), 100 * 1024 * 1024));
    }
}
