//! The heartbeats by which a member joins its share group, stays, learns its partitions and leaves.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::{Coordinator, KeyType};
use crate::shares::consumer::settings::ShareOptions;
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, ShareHeartbeatAssignment,
};
use ottla_types::ids::uuid_to_base64;
use ottla_types::{ErrorCode, PartitionId, Random, TopicId, TopicIdPartition, watch};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// The shortest time between heartbeats, whatever the settings and the coordinator say.
const MIN_PAUSE: Duration = Duration::from_millis(10);
/// A coordinator that is silent for this long may have been replaced, and the session is running out.
const PATIENCE: Duration = Duration::from_secs(10);

/// What the coordinator last said.
#[derive(Debug, Default)]
pub(super) struct Standing {
    pub(super) has_joined: bool,
    pub(super) assignment: BTreeSet<TopicIdPartition>,
    /// The error of the last heartbeat, which is tried again.
    pub(super) trouble: Option<ClientFailure>,
    /// Why there are no more heartbeats.
    pub(super) end: Option<ClientFailure>,
}

#[derive(Debug)]
pub(super) struct Membership {
    pub(super) cluster: Arc<Cluster>,
    pub(super) options: ShareOptions,
    pub(super) member_id: String,
    is_gateway: bool,
    pub(super) standing: watch::Sender<Standing>,
    coordinator: Mutex<Option<Coordinator>>,
}

impl Membership {
    pub(super) fn new(
        cluster: Arc<Cluster>,
        options: ShareOptions,
        random: &dyn Random,
        is_gateway: bool,
    ) -> Self {
        let (member_id, standing) =
            (uuid_to_base64(random.uuid()), watch::Sender::new(Standing::default()));
        Self { cluster, options, member_id, is_gateway, standing, coordinator: Mutex::default() }
    }

    /// Waits until the coordinator has taken it into the group.
    pub(super) async fn joined(&self) -> Result<(), ClientFailure> {
        let after = self.cluster.options().api_timeout;
        let mut standing = self.standing.subscribe();
        let answered = async {
            let _ = standing.wait_for(|it| it.has_joined || it.end.is_some()).await;
        };
        if tokio::time::timeout(after, answered).await.is_err() {
            let what = format!("the coordinator of share group '{}'", self.options.group_id);
            let reason = self.standing.borrow().trouble.as_ref().map(ToString::to_string);
            return Err(ClientFailure::TimedOut { what, after, reason });
        }
        self.check()
    }

    /// Fails once there are no more heartbeats.
    pub(super) fn check(&self) -> Result<(), ClientFailure> {
        self.standing.borrow().end.clone().map_or(Ok(()), Err)
    }

    /// Sends heartbeats until one is refused for good.
    pub(super) async fn run(self: Arc<Self>) {
        let backoff = self.options.consumer.retry_backoff.max(MIN_PAUSE);
        let (mut epoch, mut haste) = (JOIN_EPOCH, backoff);
        loop {
            let pause = match self.heartbeat(epoch).await {
                Ok(response) => {
                    epoch = response.member_epoch;
                    let interval_ms = u64::try_from(response.heartbeat_interval_ms).unwrap_or(0);
                    let interval = Duration::from_millis(interval_ms).max(MIN_PAUSE);
                    if self.accept(response.assignment) {
                        interval
                    } else {
                        // A new group gets its partitions only once their state is stored.
                        let pause = haste.min(interval);
                        haste = pause + pause / 2;
                        pause
                    }
                }
                Err(failure) if is_fenced(&failure) => {
                    (epoch, haste) = (JOIN_EPOCH, backoff);
                    self.standing.send_modify(|standing| standing.assignment.clear());
                    backoff
                }
                Err(failure) if may_pass(&failure) => {
                    self.standing.send_modify(|standing| standing.trouble = Some(failure));
                    backoff
                }
                Err(failure) => return self.end(failure),
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Makes polls fail from now on.
    pub(super) fn end(&self, reason: ClientFailure) {
        self.standing.send_modify(|standing| {
            standing.assignment.clear();
            standing.end.get_or_insert(reason);
        });
    }

    /// Leaves the group. If that fails, the coordinator notices the silence by itself.
    pub(super) async fn leave(&self) {
        let _ = self.cluster.retry("leaving the group", || self.heartbeat(LEAVE_EPOCH)).await;
    }

    /// Returns true if the member has partitions now.
    fn accept(&self, assignment: Option<ShareHeartbeatAssignment>) -> bool {
        self.standing.send_modify(|standing| {
            standing.has_joined = true;
            standing.trouble = None;
            let Some(assignment) = assignment else { return };
            let partitions = assignment.topic_partitions.iter().flat_map(|topic| {
                let topic_id = TopicId(topic.topic_id);
                let indexes = topic.partitions.iter();
                indexes.map(move |&it| TopicIdPartition { topic_id, partition: PartitionId(it) })
            });
            standing.assignment = partitions.collect();
        });
        self.has_partitions()
    }

    pub(super) fn has_partitions(&self) -> bool {
        !self.standing.borrow().assignment.is_empty()
    }

    async fn heartbeat(&self, epoch: i32) -> Result<ShareGroupHeartbeatResponse, ClientFailure> {
        let attempt = tokio::time::timeout(PATIENCE, self.call(epoch)).await;
        let outcome = attempt.unwrap_or_else(|_| {
            let message = Some("the group's coordinator does not answer".to_owned());
            Err(ClientFailure::Refused { code: ErrorCode::RequestTimedOut, message })
        });
        if outcome.is_err() {
            *self.coordinator.lock() = None;
        }
        outcome
    }

    async fn call(&self, epoch: i32) -> Result<ShareGroupHeartbeatResponse, ClientFailure> {
        let ShareOptions { group_id, topics, consumer, .. } = &self.options;
        let known = self.coordinator.lock().clone();
        let coordinator = match known {
            Some(coordinator) => coordinator,
            None => self.cluster.find_coordinator(group_id, KeyType::Group).await?,
        };
        let connection = self.cluster.coordinator_connection(&coordinator).await?;
        *self.coordinator.lock() = Some(coordinator);
        // A heartbeat that names the topics is answered with the assignment, so none gets lost.
        let topics = topics.iter().map(|topic| topic.as_str().into()).collect();
        let request = ShareGroupHeartbeatRequest {
            group_id: group_id.into(),
            member_id: self.member_id.as_str().into(),
            member_epoch: epoch,
            rack_id: (!consumer.rack.is_empty()).then(|| consumer.rack.as_str().into()),
            subscribed_topic_names: (epoch != LEAVE_EPOCH).then_some(topics),
            is_gateway: self.is_gateway,
        };
        let response = connection.call(&request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        Ok(response)
    }
}

fn is_fenced(failure: &ClientFailure) -> bool {
    matches!(failure.code(), Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch))
}

/// True for errors after which a member goes on.
pub(super) fn may_pass(failure: &ClientFailure) -> bool {
    failure.is_retriable() || failure.code() == Some(ErrorCode::FencedStateEpoch)
}
