//! The replicas with which internal topics are created: what is set, or else what fits the cluster.
//! `controller::machine::balancing::growth` adds more later.

use std::collections::BTreeMap;

use crate::broker_config::BrokerConfig;
use ottla_controller::machine::balancing::growth::{
    FULL_FACTOR, FULL_MIN_ISR, KEYS, OFFSETS_FACTOR, REMOTE_FACTOR, REMOTE_MIN_ISR, SHARES_FACTOR,
    SHARES_MIN_ISR, SetKeys, TRANSACTIONS_FACTOR, TRANSACTIONS_MIN_ISR, factor_key, min_isr_key,
};
use ottla_metadata::topic_name::SCHEMAS;

/// The cluster, as a broker finds it.
#[derive(Debug, Clone, Copy)]
pub struct Brokers {
    /// The registered brokers that may get replicas. Some may be down at the moment.
    pub registered: usize,
    /// True if this broker has just started, so that others may be about to register.
    pub is_starting: bool,
}

/// What a node's configuration says about the replicas of internal topics.
#[derive(Debug, Clone)]
pub struct InternalReplicas {
    /// The keys that are set.
    pub set: SetKeys,
    /// Their values.
    values: BTreeMap<&'static str, usize>,
    /// The number of voters if this node is one, as they are probably brokers too; else none.
    combined_nodes: Option<usize>,
    default_factor: usize,
}

impl InternalReplicas {
    pub fn of(config: &BrokerConfig) -> Self {
        let count = |number: i32| usize::try_from(number).unwrap_or(1);
        let set: SetKeys =
            KEYS.into_iter().filter(|key| config.values.explicit(key).is_some()).collect();
        let mut values = BTreeMap::from([
            (OFFSETS_FACTOR, count(config.groups.topic_replication_factor.into())),
            (TRANSACTIONS_FACTOR, count(config.transactions.topic_replication_factor.into())),
            (TRANSACTIONS_MIN_ISR, count(config.transactions.topic_min_isr)),
            (SHARES_FACTOR, count(config.shares.topic_replication_factor.into())),
            (SHARES_MIN_ISR, count(config.shares.topic_min_isr)),
            (REMOTE_FACTOR, count(config.remote.metadata_replication_factor.into())),
            (REMOTE_MIN_ISR, count(config.remote.metadata_min_isr.into())),
        ]);
        values.retain(|key, _| set.contains(key));
        Self {
            set,
            values,
            combined_nodes: config.is_controller.then_some(config.voters.len()),
            default_factor: count(config.default_replication_factor.into()),
        }
    }

    /// True if no topic can grow, whatever other nodes have set.
    pub fn are_all_set(&self) -> bool {
        let factors = [OFFSETS_FACTOR, TRANSACTIONS_FACTOR, SHARES_FACTOR, REMOTE_FACTOR];
        factors.iter().all(|it| self.set.contains(it))
    }

    fn value(&self, key: Option<&str>) -> Option<usize> {
        self.values.get(key?).copied()
    }

    /// The replicas of a new internal topic. If there are fewer brokers, it has to wait for them.
    pub fn factor(&self, topic: &str, brokers: Brokers) -> usize {
        let combined = self.combined_nodes.unwrap_or(0);
        match (topic, self.value(factor_key(topic))) {
            // As with other registries, the key is only an upper limit.
            (SCHEMAS, Some(factor)) => factor.min(brokers.registered.max(combined)).max(1),
            // Not all clients of a registry try again, so it does not wait on a mere guess.
            (SCHEMAS, None) => self
                .fitting(Brokers { is_starting: brokers.is_starting && combined > 0, ..brokers }),
            (_, Some(factor)) => factor,
            // With fewer replicas the minimum would not hold.
            (_, None) => self.fitting(brokers).max(self.value(min_isr_key(topic)).unwrap_or(1)),
        }
    }

    /// As many as there are brokers, but never one if the configuration tells of more.
    fn fitting(&self, brokers: Brokers) -> usize {
        let least = match brokers.is_starting {
            // Controllers of their own do not tell how many brokers will come.
            true => self.combined_nodes.unwrap_or(FULL_FACTOR).max(self.default_factor),
            false => self.combined_nodes.unwrap_or(0).max(self.default_factor).min(2),
        };
        brokers.registered.max(least).clamp(1, FULL_FACTOR)
    }

    /// The `min.insync.replicas` of a new internal topic that has a key for it. None if it is
    /// to follow when the topic has grown: a value that a topic has is never changed, as somebody may
    /// have chosen it.
    pub fn min_isr(&self, topic: &str, factor: usize) -> Option<usize> {
        let is_final = self.value(factor_key(topic)).is_some() || factor >= FULL_FACTOR;
        self.value(min_isr_key(topic)).or(is_final.then_some(FULL_MIN_ISR.min(factor)))
    }

    /// Says what to do if `topic` is an internal one for which there are too few brokers.
    pub fn shortage(&self, topic: &str, brokers: Brokers) -> Option<String> {
        let key = factor_key(topic)?;
        let (factor, there) = (self.factor(topic, brokers), brokers.registered);
        if factor <= there {
            return None;
        }
        let minimum = min_isr_key(topic).filter(|key| self.values.get(key) == Some(&factor));
        let fewer = there.max(1);
        let mend = if let Some(key) = self.set.get(key).copied().or(minimum) {
            format!(
                "{key} asks for them. Start more brokers, remove that key, or set it to {fewer}"
            )
        } else if self.factor(topic, Brokers { is_starting: false, ..brokers }) <= there {
            format!(
                "more may be starting, so it waits some seconds. To go on at once, set {key}={fewer}"
            )
        } else {
            format!(
                "the voters or default.replication.factor tell of more. Start them, or set {key}={fewer}"
            )
        };
        Some(format!("{topic} needs {factor} brokers for its replicas, and has {there}: {mend}"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use ottla_metadata::topic_name::{
        CONSUMER_OFFSETS, GROUP_HISTORY, SHARE_GROUP_STATE, TRANSACTION_STATE,
    };

    const ALONE: &str = "process.roles=broker,controller\ncontroller.quorum.voters=1@a:9093\n\
        listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n";
    const VOTER: &str = "process.roles=broker,controller\n\
        controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093\n\
        listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n";
    const BROKER: &str =
        "process.roles=broker\ncontroller.quorum.voters=9@z:9093\nlisteners=PLAINTEXT://a:9092\n";

    const SHARES: &str = "share.coordinator.state.topic";

    fn of(node: &str, more: &str) -> InternalReplicas {
        let text = format!("node.id=1\ncontroller.listener.names=CONTROLLER\n{node}{more}\n");
        InternalReplicas::of(&BrokerConfig::load(&text, &[], |_| None).unwrap())
    }

    #[test]
    fn internal_topics_get_the_replicas_that_are_set_or_fit() {
        // Offsets, history, transactions, schemas.
        for (node, more, registered, is_starting, expected) in [
            (ALONE, "", 1, true, [1, 1, 1, 1]),
            (ALONE, "", 2, false, [2, 2, 2, 2]),
            (ALONE, "", 5, false, [3, 3, 3, 3]),
            (VOTER, "", 1, true, [3, 3, 3, 3]),
            (VOTER, "", 1, false, [2, 2, 2, 2]),
            (VOTER, "", 3, false, [3, 3, 3, 3]),
            (BROKER, "", 1, true, [3, 3, 3, 1]),
            (BROKER, "", 1, false, [1, 1, 1, 1]),
            (BROKER, "default.replication.factor=3", 1, false, [2, 2, 2, 2]),
            (ALONE, "offsets.topic.replication.factor=3", 1, false, [3, 3, 1, 1]),
            (VOTER, "offsets.topic.replication.factor=3", 1, false, [3, 3, 2, 3]),
            (VOTER, "offsets.topic.replication.factor=1", 3, true, [1, 1, 3, 1]),
            (ALONE, "transaction.state.log.replication.factor=4", 5, false, [3, 3, 4, 3]),
            (ALONE, "transaction.state.log.min.isr=2", 1, false, [1, 1, 2, 1]),
        ] {
            let (replicas, brokers) = (of(node, more), Brokers { registered, is_starting });
            let topics = [CONSUMER_OFFSETS, GROUP_HISTORY, TRANSACTION_STATE, SCHEMAS];
            let found = topics.map(|topic| replicas.factor(topic, brokers));
            assert_eq!(found, expected, "{node}{more}\n{brokers:?}");
            let alike = of(node, &more.replace("transaction.state.log", SHARES));
            assert_eq!(alike.factor(SHARE_GROUP_STATE, brokers), expected[2], "{node}{more}");
        }
    }

    #[test]
    fn minimum_of_transactions_is_left_open_while_the_topic_can_grow() {
        for (more, factor, expected) in [
            ("", 1, None),
            ("", 2, None),
            ("", 3, Some(2)),
            ("transaction.state.log.min.isr=1", 3, Some(1)),
            ("transaction.state.log.replication.factor=1", 1, Some(1)),
            ("transaction.state.log.replication.factor=2", 2, Some(2)),
        ] {
            let found = of(ALONE, more).min_isr(TRANSACTION_STATE, factor);
            assert_eq!(found, expected, "{more}, {factor} replicas");
            let alike = of(ALONE, &more.replace("transaction.state.log", SHARES));
            assert_eq!(alike.min_isr(SHARE_GROUP_STATE, factor), expected, "{more}");
        }
    }

    #[test]
    fn shortage_of_brokers_says_what_to_set() {
        let brokers = Brokers { registered: 1, is_starting: true };
        for (node, more, topic, expected) in [
            (ALONE, "offsets.topic.replication.factor=3", CONSUMER_OFFSETS, "factor asks for them"),
            (ALONE, "transaction.state.log.min.isr=2", TRANSACTION_STATE, "min.isr asks for them"),
            (VOTER, "", CONSUMER_OFFSETS, "Start them, or set offsets.topic.replication.factor=1"),
            (
                BROKER,
                "",
                TRANSACTION_STATE,
                "at once, set transaction.state.log.replication.factor=1",
            ),
        ] {
            let sentence = of(node, more).shortage(topic, brokers).unwrap();
            assert!(sentence.contains(expected), "{sentence}");
        }
        assert_eq!(of(ALONE, "").shortage(CONSUMER_OFFSETS, brokers), None);
        assert_eq!(of(VOTER, "").shortage("orders", brokers), None);
    }
}
