//! The stored form of a classic group: one record with all members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use crate::group::classic::group::{ClassicGroup, Phase};
use crate::group::classic::member::{Member, Protocol};
use crate::group::command::Client;
use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::state::Group;
use crate::group::stored::{GroupMetadataValue, StoredMember};
use ottla_protocol::Str;
use ottla_protocol::codec::{DecodeError, Message, Reader};
use ottla_protocol::consumer_protocol::ConsumerProtocolSubscription;
use ottla_types::TimestampMs;

/// Applies a record. A tombstone does not remove a group that has changed to the other protocol.
pub(in crate::group) fn apply(
    groups: &mut BTreeMap<GroupId, Arc<Group>>,
    id: &GroupId,
    value: Option<&GroupMetadataValue>,
) {
    match value {
        Some(value) => {
            let group = ClassicGroup::from_stored(value);
            groups.insert(id.clone(), Arc::new(Group::Classic(group)));
        }
        None if groups.get(id).is_some_and(|group| matches!(**group, Group::Classic(_))) => {
            groups.remove(id);
        }
        None => {}
    }
}

impl ClassicGroup {
    /// Restores a group: Stable, or Empty without members. It has no deadlines yet.
    pub fn from_stored(value: &GroupMetadataValue) -> Self {
        let mut group = Self::simple();
        group.generation = value.generation;
        let kind = Some(value.protocol_type.as_str()).filter(|kind| !kind.is_empty());
        group.protocol_type = kind.map(Arc::from);
        group.protocol = value.protocol.as_deref().map(Arc::from);
        let since = TimestampMs(value.current_state_timestamp);
        group.since = Some(since).filter(|since| *since != TimestampMs::NONE);
        for stored in &value.members {
            group.insert(member_from(stored, value.protocol.as_deref()));
        }
        if group.size() > 0 {
            group.phase = Phase::Stable { until: None };
        }
        let stored_leader = value.leader.as_deref().filter(|id| group.member(id).is_some());
        if let Some(leader) = stored_leader {
            group.leader = Some(MemberId::from(leader));
        }
        group.remember_assignment();
        group.remember_subscriptions();
        group
    }

    pub fn to_stored(&self) -> GroupMetadataValue {
        GroupMetadataValue {
            protocol_type: Str::from(self.protocol_type().unwrap_or_default()),
            generation: self.generation,
            protocol: self.protocol().map(Str::from),
            leader: self.leader.as_deref().map(Str::from),
            current_state_timestamp: self.since.unwrap_or(TimestampMs::NONE).0,
            members: self.members().map(|member| stored_member(member, self.protocol())).collect(),
        }
    }

    /// Remembers the current assignment, to find out later which partitions moved.
    pub(super) fn remember_assignment(&mut self) {
        let assigned = self.members().map(|member| (member.id.clone(), member.assignment.clone()));
        self.assigned = assigned.collect();
    }

    /// Remembers the topics that this generation's members subscribe to; none if a subscription
    /// cannot be read.
    pub(super) fn remember_subscriptions(&mut self) {
        self.subscribed = match (self.is_of_consumers(), self.protocol()) {
            (false, _) => None,
            (true, None) if self.size() > 0 => None,
            (true, protocol) => {
                let mut topics = BTreeSet::new();
                let mut members = self.members();
                let mut last = None;
                let readable = members.all(|member| {
                    let metadata = member.metadata(protocol);
                    if last.as_ref() == Some(&metadata) {
                        return true;
                    }
                    let subscribed = subscribed_topics(last.insert(metadata));
                    subscribed.map(|of_member| topics.extend(of_member)).is_ok()
                });
                drop(members);
                readable.then(|| Arc::new(topics))
            }
        };
    }
}

/// The topics in a subscription. Reads only the fields that all versions begin with, so that later
/// versions can be read too.
pub(super) fn subscribed_topics(metadata: &Bytes) -> Result<Vec<Box<str>>, DecodeError> {
    let mut reader = Reader::new(metadata.clone());
    reader.i16()?;
    let subscription = ConsumerProtocolSubscription::decode(&mut reader, 0)?;
    Ok(subscription.topics.iter().map(|topic| Box::from(topic.as_str())).collect())
}

fn member_from(stored: &StoredMember, protocol: Option<&str>) -> Member {
    let rebalance_timeout_ms = match stored.rebalance_timeout {
        -1 => stored.session_timeout,
        timeout => timeout,
    };
    let protocols = protocol.map(|name| Protocol {
        name: Arc::from(name),
        metadata: Bytes::copy_from_slice(&stored.subscription),
    });
    Member {
        id: MemberId::from(stored.member_id.as_str()),
        instance: stored.group_instance_id.as_deref().map(InstanceId::from),
        client: Client {
            id: Arc::from(stored.client_id.as_str()),
            host: Arc::from(stored.client_host.as_str()),
        },
        rebalance_timeout_ms,
        session_timeout_ms: stored.session_timeout,
        protocols: protocols.into_iter().collect(),
        assignment: Bytes::copy_from_slice(&stored.assignment),
        is_new: false,
        session_ends: None,
        join: None,
        sync: None,
    }
}

fn stored_member(member: &Member, protocol: Option<&str>) -> StoredMember {
    StoredMember {
        member_id: Str::from(&*member.id),
        group_instance_id: member.instance.as_deref().map(Str::from),
        client_id: Str::from(&*member.client.id),
        client_host: Str::from(&*member.client.host),
        rebalance_timeout: member.rebalance_timeout_ms,
        session_timeout: member.session_timeout_ms,
        subscription: member.metadata(protocol),
        assignment: member.assignment.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_with_equal_subscriptions_keep_one_copy() {
        let member = |(id, subscription): (&str, &'static str)| StoredMember {
            member_id: id.into(),
            subscription: subscription.into(),
            ..Default::default()
        };
        let members = [("a", "x"), ("b", "x"), ("c", "y"), ("d", "y"), ("e", "x")].map(member);
        let protocol = Some("range".into());
        let value = GroupMetadataValue { protocol, members: members.into(), ..Default::default() };
        let group = ClassicGroup::from_stored(&value);
        let copies = group.members().map(|member| member.metadata(Some("range")).as_ptr());
        assert_eq!(BTreeSet::from_iter(copies).len(), 2);
        assert_eq!(group.to_stored().members, value.members);
    }
}
