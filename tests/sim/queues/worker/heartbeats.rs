//! A member's heartbeats: it joins the group, is given partitions, and leaves.

use std::convert::Infallible;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_types::ErrorCode;

use super::member::{AGAIN, Member};
use crate::client::{A_GROUP_KEY, Client};
use crate::queues::plan::GROUP;
use crate::workload::TOPIC;

/// The time between two heartbeats.
const INTERVAL: Duration = Duration::from_millis(100);

/// The epochs of a member that joins, and of one that leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

pub(super) struct Heartbeats<'a> {
    member: &'a Member<'a>,
    client: Client,
    coordinator: Option<HostPort>,
    epoch: i32,
}

/// Asks some broker for the group's coordinator.
pub async fn find_coordinator(client: &mut Client) -> Option<HostPort> {
    client.coordinator(A_GROUP_KEY, GROUP).await
}

impl<'a> Heartbeats<'a> {
    pub fn new(member: &'a Member<'a>) -> Heartbeats<'a> {
        let client = member.around.client(&format!("{}.heartbeats", member.name));
        Heartbeats { member, client, coordinator: None, epoch: JOINS }
    }

    /// Keeps the member in the group.
    pub async fn keep(&mut self) -> Infallible {
        loop {
            self.member.awake().await;
            let pause = match self.beat().await {
                Some(ErrorCode::None) => INTERVAL,
                Some(error @ (ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)) => {
                    self.member.note(format_args!("is out of the group: {error:?}"));
                    self.member.assign([].into());
                    self.epoch = JOINS;
                    AGAIN
                }
                error => {
                    if self.coordinator.take().is_some() {
                        self.member.note(format_args!("heartbeat: {error:?}"));
                    }
                    AGAIN
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    pub async fn leave(&mut self) {
        self.epoch = LEAVES;
        // If this fails, the group finds out by itself.
        let result = self.beat().await;
        self.member.note(format_args!("leaves: {result:?}"));
    }

    /// Sends a full heartbeat each time: a response may have been lost.
    async fn beat(&mut self) -> Option<ErrorCode> {
        if self.coordinator.is_none() {
            self.coordinator = find_coordinator(&mut self.client).await;
        }
        let request = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.member.id.as_str().into(),
            member_epoch: self.epoch,
            rack_id: None,
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            is_gateway: false,
        };
        let response = self.client.ask(self.coordinator.as_ref()?, &request).await.ok()?;
        if response.error_code == 0 {
            self.epoch = response.member_epoch;
            if let Some(assignment) = response.assignment {
                let topics = assignment.topic_partitions.into_iter();
                self.member.assign(topics.flat_map(|topic| topic.partitions).collect());
            }
        }
        ErrorCode::from_code(response.error_code)
    }
}
