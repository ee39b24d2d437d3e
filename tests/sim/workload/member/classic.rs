//! The classic protocol: all members join, one of them assigns, and all are told (KIP-62).

use std::collections::BTreeSet;

use ottla_net::HostPort;
use ottla_protocol::consumer_protocol::{
    CONSUMER, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
    ConsumerProtocolTopicPartitions, decode_versioned, encode_versioned,
};
use ottla_protocol::messages::heartbeat::HeartbeatRequest;
use ottla_protocol::messages::join_group::{
    JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
};
use ottla_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use ottla_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use ottla_types::ErrorCode;

use super::{Member, REBALANCE, SESSION, Setback, TOPIC};

const ASSIGNOR: &str = "roundrobin";

impl Member {
    /// Joins, and returns the partitions that were assigned to it.
    pub(super) async fn join_classic(
        &mut self,
        coordinator: &HostPort,
    ) -> Result<Option<BTreeSet<i32>>, Setback> {
        let subscription =
            ConsumerProtocolSubscription { topics: vec![TOPIC.into()], ..Default::default() };
        let metadata = encode_versioned(&subscription, 1).map_err(|_| Setback::Forgotten)?;
        let request = JoinGroupRequest {
            group_id: self.group().1.into(),
            session_timeout_ms: i32::try_from(SESSION.as_millis()).unwrap_or(0),
            rebalance_timeout_ms: i32::try_from(REBALANCE.as_millis()).unwrap_or(0),
            member_id: self.id.as_str().into(),
            protocol_type: CONSUMER.into(),
            protocols: vec![JoinGroupRequestProtocol { name: ASSIGNOR.into(), metadata }],
            ..Default::default()
        };
        let joined = self.client.ask(coordinator, &request).await;
        let joined = joined.map_err(|_| Setback::NoCoordinator)?;
        if ErrorCode::from_code(joined.error_code) == Some(ErrorCode::MemberIdRequired) {
            self.id = joined.member_id.to_string();
            return Err(Setback::Rejoin);
        }
        Setback::of(joined.error_code)?;
        self.id = joined.member_id.to_string();
        let request = SyncGroupRequest {
            group_id: self.group().1.into(),
            generation_id: joined.generation_id,
            member_id: joined.member_id.clone(),
            protocol_type: Some(CONSUMER.into()),
            protocol_name: Some(ASSIGNOR.into()),
            assignments: self.assign(&joined),
            ..Default::default()
        };
        let synced = self.client.ask(coordinator, &request).await;
        let synced = synced.map_err(|_| Setback::NoCoordinator)?;
        Setback::of(synced.error_code)?;
        let assigned = decode_versioned::<ConsumerProtocolAssignment>(synced.assignment);
        let assigned = assigned.unwrap_or_default().assigned_partitions;
        self.epoch = joined.generation_id;
        Ok(Some(assigned.into_iter().flat_map(|topic| topic.partitions).collect()))
    }

    /// Returns the assignment of each member, if this one leads.
    fn assign(&self, joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
        let partitions = 0..self.around.plan.partitions;
        let part = |nth: usize| -> Vec<i32> {
            partitions.clone().skip(nth).step_by(joined.members.len()).collect()
        };
        let assignment = |(nth, member_id)| {
            let partitions = part(nth);
            let topic = ConsumerProtocolTopicPartitions { topic: TOPIC.into(), partitions };
            let assigned_partitions = vec![topic];
            let assignment = ConsumerProtocolAssignment { assigned_partitions, user_data: None };
            let assignment = encode_versioned(&assignment, 0).unwrap_or_default();
            SyncGroupRequestAssignment { member_id, assignment }
        };
        let members = joined.members.iter().map(|member| member.member_id.clone());
        members.enumerate().map(assignment).collect()
    }

    pub(super) async fn heartbeat_classic(
        &mut self,
        coordinator: &HostPort,
    ) -> Result<(), Setback> {
        let request = HeartbeatRequest {
            group_id: self.group().1.into(),
            generation_id: self.epoch,
            member_id: self.id.as_str().into(),
            ..Default::default()
        };
        let answer = self.client.ask(coordinator, &request).await;
        Setback::of(answer.map_err(|_| Setback::NoCoordinator)?.error_code)
    }

    pub(super) async fn leave_classic(&mut self, coordinator: &HostPort) {
        let member = MemberIdentity { member_id: self.id.as_str().into(), ..Default::default() };
        let request = LeaveGroupRequest {
            group_id: self.group().1.into(),
            members: vec![member],
            ..Default::default()
        };
        // If this fails, the group finds out by itself.
        _ = self.client.ask(coordinator, &request).await;
    }
}
