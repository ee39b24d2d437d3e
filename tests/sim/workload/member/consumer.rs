//! The consumer protocol: a member reports the partitions that it has, and is told the ones that it
//! shall have (KIP-848).

use std::collections::BTreeSet;

use ottla_net::HostPort;
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, HeartbeatRequestTopicPartitions,
};
use uuid::Uuid;

use super::{Member, REBALANCE, Setback, TOPIC};

/// The epoch of a member that leaves.
const LEAVES: i32 = -1;

impl Member {
    /// Joins the group, or stays in it. Returns the new assignment, if there is one.
    pub(super) async fn heartbeat_consumer(
        &mut self,
        coordinator: &HostPort,
    ) -> Result<Option<BTreeSet<i32>>, Setback> {
        if self.id.is_empty() {
            let chance = || self.random.below(u64::MAX);
            self.id = Uuid::from_u64_pair(chance(), chance()).to_string();
        }
        let request = self.heartbeat_request(self.epoch);
        let answer = self.client.ask(coordinator, &request).await;
        let answer = answer.map_err(|_| Setback::NoCoordinator)?;
        Setback::of(answer.error_code)?;
        self.epoch = answer.member_epoch;
        let given = answer.assignment.map(|assignment| assignment.topic_partitions);
        Ok(given.map(|topics| topics.into_iter().flat_map(|topic| topic.partitions).collect()))
    }

    /// Returns a full heartbeat each time: an answer may have been lost.
    fn heartbeat_request(&self, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
        let partitions: Vec<i32> = self.readers.keys().copied().collect();
        let topic = HeartbeatRequestTopicPartitions { topic_id: self.topic_id, partitions };
        let owned = if self.readers.is_empty() { Vec::new() } else { vec![topic] };
        ConsumerGroupHeartbeatRequest {
            group_id: self.group().1.into(),
            member_id: self.id.as_str().into(),
            member_epoch,
            rebalance_timeout_ms: i32::try_from(REBALANCE.as_millis()).unwrap_or(0),
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            topic_partitions: Some(owned),
            ..Default::default()
        }
    }

    pub(super) async fn leave_consumer(&mut self, coordinator: &HostPort) {
        let request = self.heartbeat_request(LEAVES);
        // If this fails, the group finds out by itself.
        _ = self.client.ask(coordinator, &request).await;
    }
}
