//! The task that sends a member's heartbeats while its records are handled elsewhere.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::consumer::group::member::{Reaction, leave_request};
use crate::consumer::group::settings::GroupOptions;
use crate::error::ClientFailure;
use crate::groups::offsets::Membership;
use crate::groups::{Coordinator, PerGroup};
use ottla_protocol::messages::heartbeat::HeartbeatRequest;
use ottla_types::Monotonic;

/// The time since which records are being handled; `None` while the member waits for records.
pub(super) type BusySince = Arc<Mutex<Option<Monotonic>>>;

/// The reason why the heartbeats of this generation ended.
#[derive(Debug)]
pub(super) enum Ended {
    /// The coordinator refused one.
    Refused(ClientFailure),
    /// Handling records took longer than `max.poll.interval.ms`, so this member has left.
    TooSlow,
}

/// Sends heartbeats until the coordinator refuses one or handling records takes too long.
pub(super) async fn run(
    cluster: Arc<Cluster>,
    options: GroupOptions,
    membership: Membership,
    mut coordinator: Coordinator,
    busy: BusySince,
) -> Ended {
    let request = HeartbeatRequest {
        group_id: options.group_id.as_str().into(),
        generation_id: membership.generation,
        member_id: membership.member_id.as_str().into(),
        group_instance_id: membership.instance_id.as_deref().map(Into::into),
    };
    loop {
        tokio::time::sleep(options.heartbeat_interval).await;
        let busy_since = *busy.lock();
        let now = cluster.clock().monotonic();
        if busy_since.is_some_and(|since| now.since(since) > options.max_poll_interval) {
            leave(&cluster, &options, &membership, &coordinator).await;
            return Ended::TooSlow;
        }
        let beat = async {
            let connection = cluster.coordinator_connection(&coordinator).await?;
            let call = connection.call(&request);
            let response = match tokio::time::timeout(options.session_timeout, call).await {
                Ok(response) => response?,
                Err(_) => return Err(ClientFailure::UnknownBroker(coordinator.node)),
            };
            ClientFailure::check(response.error_code, None)
        };
        let Err(failure) = beat.await else { continue };
        match Reaction::to(&failure) {
            Reaction::Wait => {}
            Reaction::FindCoordinator => {
                if let Some(found) = find(&cluster, &options).await {
                    coordinator = found;
                }
            }
            Reaction::Rejoin | Reaction::RejoinEmpty | Reaction::RejoinAnew | Reaction::GiveUp => {
                return Ended::Refused(failure);
            }
        }
    }
}

/// Finds the current coordinator. If that fails, it is tried again with the next heartbeat.
async fn find(cluster: &Cluster, options: &GroupOptions) -> Option<Coordinator> {
    let groups = [options.group_id.clone()].into();
    let found: PerGroup<Coordinator> = cluster.find_coordinators(&groups).await.ok()?;
    found.into_values().next()?.ok()
}

/// Leaves the group. If that fails, the coordinator notices the silence by itself.
async fn leave(
    cluster: &Cluster,
    options: &GroupOptions,
    membership: &Membership,
    coordinator: &Coordinator,
) {
    if membership.instance_id.is_none()
        && let Ok(connection) = cluster.coordinator_connection(coordinator).await
    {
        let _ = connection.call(&leave_request(options, membership, true)).await;
    }
}
