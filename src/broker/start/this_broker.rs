//! The broker as its replicas see it: the configuration of their topics, and whether the broker is live.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;

use ottla_config::LiveConfig;
use ottla_controller::Controller;
use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_metadata::{BrokerRegistration, Image, Topic, topic_name};
use ottla_replication::{ReplicaHost, Session, Side};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, TopicIdPartition};

/// The broker as its replicas see it.
pub(crate) struct ThisBroker {
    /// Has the values that this broker sets for topics, such as `min.insync.replicas`.
    pub live: LiveConfig,
    /// Tells whether the controller still counts on this broker.
    pub lifecycle: Arc<BrokerLifecycle>,
    /// Knows the brokers that the controller is about to give up.
    pub controller: Arc<Controller>,
}

impl ReplicaHost for ThisBroker {
    fn topic_config(&self, image: &Image, topic: &Topic) -> TopicConfig {
        let broker = self.live.at(image);
        let config = TopicConfig::resolve(&topic.configs, &broker.topic_defaults);
        TopicConfig {
            producer_id_expiration: broker.producer_id_expiration,
            frees_space: topic.is_remote_metadata(),
            ..keeping_state(&topic.name, config, broker.groups.group.offsets_retention)
        }
    }

    fn replication_rate(&self, side: Side) -> u64 {
        let config = self.live.current();
        match side {
            Side::Sending => config.leader_replication_rate,
            Side::Getting => config.follower_replication_rate,
            Side::Moving => config.moving_rate,
            Side::Giving | Side::Taking => config.balance.bytes_per_second,
        }
    }

    fn remote_fetch_wait(&self) -> std::time::Duration {
        self.live.current().remote.fetch_max_wait
    }

    fn remote_list_offsets_timeout(&self) -> std::time::Duration {
        self.live.current().remote.list_offsets_timeout
    }

    fn is_live(&self) -> bool {
        self.lifecycle.is_live()
    }

    fn session(&self) -> Session {
        let timeout = self.lifecycle.session_timeout();
        match self.lifecycle.session_age() {
            Some(age) if age <= timeout / 3 => Session::Live,
            Some(age) if age <= timeout => Session::Overdue,
            Some(_)
                if !self.is_stopping()
                    && reason_to_require_quorum(&self.live, &self.controller).is_none() =>
            {
                Session::Expired
            }
            Some(_) | None => Session::Ended,
        }
    }

    fn is_stopping(&self) -> bool {
        self.lifecycle.is_stopping()
    }

    fn has_authorizer(&self) -> bool {
        has_authorizer(&self.live)
    }

    fn session_timeout(&self) -> Duration {
        self.lifecycle.session_timeout()
    }

    fn confirm_leader_epoch(
        &self,
        partition: TopicIdPartition,
        leader_epoch: LeaderEpoch,
    ) -> BoxFuture<'static, bool> {
        self.controller.confirm_leader_epoch(partition, leader_epoch).boxed()
    }

    fn began_without_metadata(&self) -> bool {
        self.controller.began_without_metadata()
    }

    fn is_given_up(&self, broker: &BrokerRegistration) -> bool {
        self.controller.has_disowned(broker.node_id, broker.incarnation)
    }

    fn may_give_up_any(&self) -> bool {
        self.controller.may_have_disowned_any()
    }

    fn may_answer(&self) -> bool {
        self.is_live() && self.lifecycle.may_answer(self.lifecycle.now()) == Some(true)
    }
}

/// Says why this broker stops with its session, if it does (rule `outage`).
pub(crate) fn reason_to_require_quorum(
    live: &LiveConfig,
    controller: &Controller,
) -> Option<String> {
    if live.current().is_quorum_required {
        return Some("with ottla.quorum.required=true".to_owned());
    }
    let is_secured = has_authorizer(live) || controller.metadata().image().access.has_logins();
    let voter = controller.old_voter(is_secured)?;
    Some(format!("as controller {voter} may run Ottla 0.3.0 or earlier,"))
}

/// Tells the log that reason each time that the session expires. Runs until the node stops.
pub(crate) async fn log_required_quorum(
    live: LiveConfig,
    lifecycle: Arc<BrokerLifecycle>,
    controller: Arc<Controller>,
) {
    let (timeout, mut was_expired) = (lifecycle.session_timeout(), false);
    loop {
        tokio::time::sleep(timeout / 2).await;
        let is_expired = lifecycle.session_age().is_some_and(|age| age > timeout);
        if is_expired
            && !was_expired
            && let Some(why) = reason_to_require_quorum(&live, &controller)
        {
            tracing::warn!(
                "this broker's session has expired; {why} it serves nothing without a controller"
            );
        }
        was_expired = is_expired;
    }
}

fn has_authorizer(live: &LiveConfig) -> bool {
    live.current().security.access.is_some()
}

/// Overrules the settings with which an internal topic would lose state that is still needed. They cannot be
/// refused instead: they also come from brokers' defaults, mirrors, takeovers and older releases.
fn keeping_state(topic: &str, config: TopicConfig, offsets_retention: Duration) -> TopicConfig {
    let (cleanup_compact, cleanup_delete) = match topic {
        // An update needs the records before it. So only the coordinator removes any.
        topic_name::SHARE_GROUP_STATE => (false, true),
        // Clients write here too, and compaction would drop their records without a key.
        topic_name::SCHEMAS => (config.cleanup_compact, config.cleanup_delete),
        // Its events are no state, and expire.
        topic_name::AUDIT => return config,
        // Compaction keeps a group's last rebalances, and retention forgets the groups that are gone.
        topic_name::GROUP_HISTORY => (true, true),
        _ if topic_name::is_internal(topic) => (true, false),
        _ => return config,
    };
    TopicConfig {
        cleanup_compact,
        cleanup_delete,
        retention_ms: (topic == topic_name::GROUP_HISTORY).then_some(offsets_retention),
        retention_bytes: None,
        ..config
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEEK: Duration = Duration::from_secs(7 * 86_400);

    #[test]
    fn rebalances_are_compacted_and_expire_with_the_offsets() {
        let set =
            TopicConfig { cleanup_delete: false, retention_ms: None, ..TopicConfig::default() };
        let used = keeping_state(topic_name::GROUP_HISTORY, set, WEEK);
        assert_eq!((used.cleanup_compact, used.deleted_after()), (true, Some(WEEK)));
    }

    #[test]
    fn no_setting_lets_an_internal_topic_lose_its_state() {
        // The topic, its policy's `compact` and `delete`, and whether it is compacted in effect.
        for (topic, cleanup_compact, cleanup_delete, is_compacted) in [
            (topic_name::SCHEMAS, false, true, false),
            (topic_name::SCHEMAS, true, true, true),
            (topic_name::CONSUMER_OFFSETS, false, true, true),
            (topic_name::TRANSACTION_STATE, true, true, true),
            (topic_name::SHARE_GROUP_STATE, true, false, false),
        ] {
            let retention_bytes = Some(1);
            let set = TopicConfig {
                cleanup_compact,
                cleanup_delete,
                retention_bytes,
                ..TopicConfig::default()
            };
            assert_eq!(keeping_state("orders", set.clone(), WEEK), set);
            let used = keeping_state(topic, set, WEEK);
            assert_eq!((used.deleted_after(), used.retention_bytes), (None, None), "{topic}");
            assert_eq!(used.cleanup_compact, is_compacted, "{topic}");
        }
    }
}
