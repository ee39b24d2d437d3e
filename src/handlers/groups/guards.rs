//! The rights that requests about groups and their offsets need.

use crate::guards::{
    GROUP_DENIED, Guarded, Needs, TOPIC_DENIED, Verdict, may_use, take_out, topic_refusal, whole,
};
use crate::operations::NOT_REQUESTED;
use ottla_node::security::Rights;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::consumer_group_describe::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribedGroup, ConsumerGroupDescribedMember,
};
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use ottla_protocol::messages::delete_groups::{DeletableGroupResult, DeleteGroupsRequest};
use ottla_protocol::messages::describe_groups::{DescribeGroupsRequest, DescribedGroup};
use ottla_protocol::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use ottla_protocol::messages::heartbeat::HeartbeatRequest;
use ottla_protocol::messages::join_group::JoinGroupRequest;
use ottla_protocol::messages::leave_group::LeaveGroupRequest;
use ottla_protocol::messages::list_groups::ListGroupsRequest;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
};
use ottla_protocol::messages::sync_group::SyncGroupRequest;
use ottla_security::acl::Operation::{ClusterAction, Delete, Describe, Read};
use ottla_security::acl::ResourceType::{Cluster, Group, Topic, TransactionalId};
use ottla_types::ErrorCode;

/// The right to take part in a group.
const MEMBER: Needs = &[&[(Read, Group)]];

whole! {
    JoinGroupRequest, Read Group group_id, GroupAuthorizationFailed;
    SyncGroupRequest, Read Group group_id, GroupAuthorizationFailed;
    HeartbeatRequest, Read Group group_id, GroupAuthorizationFailed;
    LeaveGroupRequest, Read Group group_id, GroupAuthorizationFailed;
}

impl Guarded for ConsumerGroupHeartbeatRequest {
    const NEEDS: Needs = &[MEMBER[0], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let mut topics = self.subscribed_topic_names.iter().flatten();
        let code = if !rights.group(Read, &self.group_id) {
            ErrorCode::GroupAuthorizationFailed
        } else if !topics.all(|name| rights.topic(Describe, name)) {
            ErrorCode::TopicAuthorizationFailed
        } else {
            return Verdict::Pass;
        };
        Verdict::Refuse(ConsumerGroupHeartbeatResponse {
            error_code: code.code(),
            error_message: Some(code.message().into()),
            ..Default::default()
        })
    }
}

impl Guarded for OffsetCommitRequest {
    const NEEDS: Needs = &[MEMBER[0], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        // A mirror's commit needs no member, and keeps older ones out.
        let is_member = rights.group(Read, &self.group_id)
            && (self.mirror_version < 0 || rights.cluster(ClusterAction));
        let denied = take_out(&mut self.topics, |topic| {
            is_member && may_use(rights, Read, &topic.name, topic.topic_id)
        });
        let refusals = denied.map(|topic| {
            let error_code = match is_member {
                true => topic_refusal(rights, &topic.name, topic.topic_id).code(),
                false => GROUP_DENIED,
            };
            let partitions = topic.partitions.iter().map(|it| OffsetCommitResponsePartition {
                partition_index: it.partition_index,
                error_code,
            });
            let partitions = partitions.collect();
            OffsetCommitResponseTopic { name: topic.name, topic_id: topic.topic_id, partitions }
        });
        let topics: Vec<_> = refusals.collect();
        if !is_member {
            return Verdict::Refuse(Self::Response { topics, ..Default::default() });
        }
        Verdict::adding(topics.into_iter(), |response: &mut Self::Response| &mut response.topics)
            .at_once_if(self.topics.is_empty())
    }
}

impl Guarded for OffsetDeleteRequest {
    const NEEDS: Needs = &[&[(Delete, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if !rights.group(Delete, &self.group_id) {
            let error_code = GROUP_DENIED;
            return Verdict::Refuse(OffsetDeleteResponse { error_code, ..Default::default() });
        }
        let denied = take_out(&mut self.topics, |topic| rights.topic(Read, &topic.name));
        let refusals = denied.map(|topic| {
            let partitions = topic.partitions.iter().map(|it| OffsetDeleteResponsePartition {
                partition_index: it.partition_index,
                error_code: TOPIC_DENIED,
            });
            OffsetDeleteResponseTopic { name: topic.name, partitions: partitions.collect() }
        });
        Verdict::adding(refusals, |response| &mut response.topics)
    }
}

impl Guarded for FindCoordinatorRequest {
    const NEEDS: Needs =
        &[&[(Describe, Group), (Describe, TransactionalId), (ClusterAction, Cluster)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<Self::Response> {
        let (resource_type, code) = match self.key_type {
            1 => (TransactionalId, ErrorCode::TransactionalIdAuthorizationFailed),
            2 => (Cluster, ErrorCode::ClusterAuthorizationFailed),
            _ => (Group, ErrorCode::GroupAuthorizationFailed),
        };
        // Only brokers talk to the coordinators of share partitions.
        let may = |key: &str| match resource_type == Cluster {
            true => rights.cluster(ClusterAction),
            false => rights.may(Describe, resource_type, key),
        };
        if version < 4 {
            return Verdict::of(may(&self.key), || FindCoordinatorResponse {
                error_code: code.code(),
                error_message: Some(code.message().into()),
                node_id: -1,
                port: -1,
                ..Default::default()
            });
        }
        // The handler would take the empty key of older versions.
        if self.coordinator_keys.is_empty() {
            return Verdict::Refuse(FindCoordinatorResponse::default());
        }
        let denied = take_out(&mut self.coordinator_keys, |key| may(key));
        let refusals = denied.map(move |key| Coordinator {
            key,
            node_id: -1,
            port: -1,
            error_code: code.code(),
            error_message: Some(code.message().into()),
            ..Default::default()
        });
        Verdict::adding(refusals, |response: &mut Self::Response| &mut response.coordinators)
            .at_once_if(self.coordinator_keys.is_empty())
    }
}

impl Guarded for DescribeGroupsRequest {
    const NEEDS: Needs = &[&[(Describe, Group)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.groups, |group| rights.group(Describe, group));
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            for group in &mut response.groups {
                if group.authorized_operations != NOT_REQUESTED {
                    group.authorized_operations = rights.operations(Group, &group.group_id);
                }
            }
            response.groups.extend(denied.map(|group_id| DescribedGroup {
                group_id,
                error_code: GROUP_DENIED,
                ..Default::default()
            }));
        })
    }
}

impl Guarded for ConsumerGroupDescribeRequest {
    const NEEDS: Needs = &[&[(Describe, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.group_ids, |group| rights.group(Describe, group));
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            for group in &mut response.groups {
                if group.authorized_operations != NOT_REQUESTED {
                    group.authorized_operations = rights.operations(Group, &group.group_id);
                }
                if !group.members.iter().all(|member| sees_all(&rights, member)) {
                    *group = refused(std::mem::take(&mut group.group_id), TOPIC_DENIED);
                }
            }
            let denied = denied.map(|group_id| refused(group_id, GROUP_DENIED));
            response.groups.extend(denied);
        })
    }
}

/// True if the client may see all topics that a member has to do with.
fn sees_all(rights: &Rights, member: &ConsumerGroupDescribedMember) -> bool {
    let both = [&member.assignment, &member.target_assignment];
    let assigned = both.into_iter().flat_map(|assignment| &assignment.topic_partitions);
    let mut names =
        member.subscribed_topic_names.iter().chain(assigned.map(|topic| &topic.topic_name));
    names.all(|name| rights.sees(Describe, Topic, name))
}

fn refused(group_id: Str, error_code: i16) -> ConsumerGroupDescribedGroup {
    let message = match error_code {
        TOPIC_DENIED => Some(
            "The group has described topic(s) that the client is not authorized to describe."
                .into(),
        ),
        _ => Some(ErrorCode::GroupAuthorizationFailed.message().into()),
    };
    ConsumerGroupDescribedGroup {
        group_id,
        error_code,
        error_message: message,
        ..Default::default()
    }
}

impl Guarded for ListGroupsRequest {
    const NEEDS: Needs = &[&[(Describe, Cluster), (Describe, Group)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if rights.sees_cluster(Describe) {
            return Verdict::Pass;
        }
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            response.groups.retain(|group| rights.sees(Describe, Group, &group.group_id));
        })
    }
}

impl Guarded for DeleteGroupsRequest {
    const NEEDS: Needs = &[&[(Delete, Group)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.groups_names, |group| rights.group(Delete, group));
        let refusals = denied.map(|group_id| DeletableGroupResult {
            group_id,
            error_code: GROUP_DENIED,
            ..Default::default()
        });
        Verdict::adding(refusals, |response| &mut response.results)
    }
}
