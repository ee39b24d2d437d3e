//! A member of a classic group.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::group::ids::{InstanceId, MemberId};
use crate::group::request::{Client, GroupRequest};
use crate::shard::RequestId;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_types::clock::Monotonic;

/// An assignor that a member supports, with the member's metadata for the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::group) struct Protocol {
    pub name: Arc<str>,
    /// Opaque to the broker; a subscription if the protocol type is `consumer`.
    pub metadata: Bytes,
}

/// A member of a classic group.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::group) struct Member {
    /// The id, made by the coordinator.
    pub id: MemberId,
    /// `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    pub client: Client,
    /// The longest time it may take to join again, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The longest time without a heartbeat, in milliseconds.
    pub session_timeout_ms: i32,
    /// The assignors that it supports, by preference; names are unique.
    pub protocols: Arc<[Protocol]>,
    /// The last assignment from the leader.
    pub assignment: Bytes,
    /// True until it has been told its first generation.
    pub is_new: bool,
    /// The time when it is given up. None while a request of it is parked, which shows that it is
    /// alive, and until the group has been loaded.
    pub session_ends: Option<Monotonic>,
    /// Its parked JoinGroup, which waits for the other members.
    pub join: Option<RequestId>,
    /// Its parked SyncGroup.
    pub sync: Option<RequestId>,
}

impl Member {
    /// Makes a member from its first JoinGroup.
    pub fn joining(id: MemberId, request: &GroupRequest<JoinGroupRequest>) -> Self {
        Self {
            id,
            instance: request.body.group_instance_id.as_deref().map(InstanceId::from),
            client: request.client.clone(),
            rebalance_timeout_ms: rebalance_timeout_ms(request),
            session_timeout_ms: request.body.session_timeout_ms,
            protocols: protocols(&request.body.protocols),
            assignment: Bytes::new(),
            is_new: true,
            session_ends: None,
            join: None,
            sync: None,
        }
    }

    /// Takes over the fields of another JoinGroup, and parks it.
    pub fn join_again(&mut self, request: &GroupRequest<JoinGroupRequest>) {
        self.rebalance_timeout_ms = rebalance_timeout_ms(request);
        self.session_timeout_ms = request.body.session_timeout_ms;
        self.protocols = protocols(&request.body.protocols);
        self.join = Some(request.request_id);
    }

    /// The longest time without a heartbeat.
    pub fn session_timeout(&self) -> Duration {
        duration_of(self.session_timeout_ms)
    }

    /// True if `requested` are the assignors and metadata that it sent last.
    pub fn supports_just(&self, requested: &[JoinGroupRequestProtocol]) -> bool {
        protocols(requested) == self.protocols
    }

    /// Its metadata for an assignor; empty if it does not support that.
    pub fn metadata(&self, protocol: Option<&str>) -> Bytes {
        let mut supported = self.protocols.iter();
        let chosen = supported.find(|supported| Some(&*supported.name) == protocol);
        chosen.map_or_else(Bytes::new, |chosen| chosen.metadata.clone())
    }

    /// The first of its assignors that is among the candidates.
    pub fn vote(&self, candidates: &BTreeSet<Arc<str>>) -> Option<Arc<str>> {
        let mut names = self.protocols.iter().map(|supported| &supported.name);
        names.find(|name| candidates.contains(*name)).cloned()
    }
}

/// Copies the assignors, so that they do not keep the request's buffer alive. Of repeated names the
/// first counts.
fn protocols(requested: &[JoinGroupRequestProtocol]) -> Arc<[Protocol]> {
    let mut seen = BTreeSet::new();
    let first = requested.iter().filter(|protocol| seen.insert(protocol.name.as_str()));
    let kept = first.map(|protocol| Protocol {
        name: Arc::from(protocol.name.as_str()),
        metadata: Bytes::copy_from_slice(&protocol.metadata),
    });
    kept.collect()
}

/// Version 0 has no rebalance timeout: the session timeout is used instead.
fn rebalance_timeout_ms(request: &GroupRequest<JoinGroupRequest>) -> i32 {
    match request.version {
        0 => request.body.session_timeout_ms,
        _ => request.body.rebalance_timeout_ms,
    }
}

/// Converts a timeout of the protocol; a negative one counts as zero.
pub(super) fn duration_of(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or_default())
}
