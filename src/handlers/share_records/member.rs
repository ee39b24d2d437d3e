//! Checks who sends a ShareFetch or a ShareAcknowledge, and tells that member of new leaders.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_metadata::Image;
use ottla_node::connections::endpoint;
use ottla_node::security::Rights;
use ottla_protocol::Str;
use ottla_protocol::messages::share_acknowledge::{ShareLeader, ShareNodeEndpoint};
use ottla_security::acl::Operation;
use ottla_security::lease::Lease;
use ottla_shares::in_flight::ShareError;
use ottla_shares::leases;
use ottla_types::{ErrorCode, NodeId, PartitionId, TopicId, TopicIdPartition};

/// Kafka's limit: a UUID with its dashes.
const MAX_MEMBER_ID_CHARS: usize = 36;
/// A group's id must fit into the key of a record.
const MAX_GROUP_ID_BYTES: usize = i16::MAX as usize;

/// Returns the ids of the group and the member.
pub(super) fn identify<'a>(
    image: &Image,
    group: Option<&'a Str>,
    member: Option<&'a Str>,
) -> Result<(&'a str, &'a str), ShareError> {
    if image.share_version() == 0 {
        let message = "Share groups are off: the feature share.version is at level 0.";
        return Err(ShareError::new(ErrorCode::UnsupportedVersion, message));
    }
    let invalid = |message| ShareError::new(ErrorCode::InvalidRequest, message);
    let group = group.filter(|id| !id.trim().is_empty() && id.len() <= MAX_GROUP_ID_BYTES);
    let group = group.ok_or_else(|| invalid("The request needs the id of a share group."))?;
    let member = member.filter(|id| (1..=MAX_MEMBER_ID_CHARS).contains(&id.chars().count()));
    let member = member.ok_or_else(|| invalid("A member's id has 1 to 36 characters."))?;
    Ok((group, member))
}

/// The user to whom leases belong. Without ACLs all users are one.
pub(super) fn principal(rights: Option<&Rights>) -> &str {
    rights.map_or("", Rights::principal)
}

/// Returns the holder for the `lease` field of a request, if that is set.
pub(super) fn lease_holder(
    lease: uuid::Uuid,
    rights: Option<&Rights>,
    member: &str,
) -> Option<Arc<str>> {
    Lease::in_field(lease).map(|lease| leases::holder(lease, principal(rights), member))
}

pub(super) fn partition_id(topic_id: uuid::Uuid, index: i32) -> TopicIdPartition {
    TopicIdPartition { topic_id: TopicId(topic_id), partition: PartitionId(index) }
}

/// An unknown id is refused even if it is known a moment later: nobody has checked the right to its topic.
pub(super) fn check_access(
    rights: Option<&Rights>,
    image: &Image,
    id: TopicIdPartition,
) -> Result<(), ErrorCode> {
    let name = image.topic_name(id.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
    match rights.is_none_or(|rights| rights.topic(Operation::Read, name)) {
        true => Ok(()),
        false => Err(ErrorCode::TopicAuthorizationFailed),
    }
}

/// The leaders that a response names (KIP-951).
pub(super) struct NewLeaders<'a> {
    image: &'a Image,
    listener: &'a str,
    endpoints: BTreeMap<NodeId, ShareNodeEndpoint>,
}

impl<'a> NewLeaders<'a> {
    pub fn new(image: &'a Image, listener: &'a str) -> Self {
        Self { image, listener, endpoints: BTreeMap::new() }
    }

    /// The field for a partition with these errors.
    pub fn of(&mut self, id: TopicIdPartition, error_codes: &[i16]) -> ShareLeader {
        if !error_codes.contains(&ErrorCode::NotLeaderOrFollower.code()) {
            return ShareLeader::default();
        }
        let partition =
            self.image.topic_by_id(id.topic_id).and_then(|it| it.partition(id.partition));
        let found = partition.and_then(|partition| {
            let leader = partition.leader?;
            Some((leader, partition.leader_epoch, endpoint(self.image, leader, self.listener)?))
        });
        let Some((leader, leader_epoch, endpoint)) = found else {
            return ShareLeader { leader_id: -1, leader_epoch: -1 };
        };
        let rack = self.image.broker(leader).and_then(|broker| broker.rack.as_deref());
        self.endpoints.entry(leader).or_insert_with(|| ShareNodeEndpoint {
            node_id: leader.0,
            host: endpoint.host.as_str().into(),
            port: endpoint.port.into(),
            rack: rack.map(Into::into),
        });
        ShareLeader { leader_id: leader.0, leader_epoch: leader_epoch.0 }
    }

    pub fn endpoints(self) -> Vec<ShareNodeEndpoint> {
        self.endpoints.into_values().collect()
    }
}

/// The fields of an error in a response.
pub(super) fn error_fields(error: Option<&ShareError>) -> (i16, Option<Str>) {
    error.map_or((0, None), |error| (error.code.code(), Some(error.message.as_str().into())))
}

/// The time for which a member may hold records, as responses tell it.
pub(super) fn lock_timeout_ms(lock_duration: std::time::Duration) -> i32 {
    i32::try_from(lock_duration.as_millis()).unwrap_or(i32::MAX)
}
