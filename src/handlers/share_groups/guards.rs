//! The rights that requests about share groups and their offsets need.

use std::collections::BTreeMap;

use crate::guards::{GROUP_DENIED, Guarded, Needs, TOPIC_DENIED, Verdict, take_out};
use crate::operations::NOT_REQUESTED;
use crate::share_groups::{
    describe_share_group_offsets, share_group_describe, share_group_heartbeat,
};
use ottla_node::security::Rights;
use ottla_protocol::Str;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
    DeleteShareGroupOffsetsResponseTopic,
};
use ottla_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestTopic,
    DescribeShareGroupOffsetsResponsePartition, DescribeShareGroupOffsetsResponseTopic,
};
use ottla_protocol::messages::share_group_describe::{
    ShareGroupDescribeRequest, ShareGroupDescribedGroup, ShareGroupDescribedMember,
};
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_security::acl::Operation::{Delete, Describe, Read};
use ottla_security::acl::ResourceType::{Group, Topic};
use ottla_types::ErrorCode::{self, GroupAuthorizationFailed, TopicAuthorizationFailed};

fn message(error: ErrorCode) -> Option<Str> {
    Some(Str::from_static(error.message()))
}

impl Guarded for ShareGroupHeartbeatRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let mut topics = self.subscribed_topic_names.iter().flatten();
        let error = if !rights.group(Read, &self.group_id) {
            GroupAuthorizationFailed
        } else if !topics.all(|name| rights.topic(Describe, name)) {
            TopicAuthorizationFailed
        } else {
            return Verdict::Pass;
        };
        Verdict::Refuse(share_group_heartbeat::refused(error, error.message()))
    }
}

impl Guarded for ShareGroupDescribeRequest {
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
                    *group = with_hidden_topics(std::mem::take(&mut group.group_id));
                }
            }
            let refused = |id| share_group_describe::refused(id, GroupAuthorizationFailed);
            response.groups.extend(denied.map(refused));
        })
    }
}

/// True if the client may see all topics that a member has to do with.
fn sees_all(rights: &Rights, member: &ShareGroupDescribedMember) -> bool {
    let assigned = member.assignment.topic_partitions.iter().map(|topic| &topic.topic_name);
    let mut names = member.subscribed_topic_names.iter().chain(assigned);
    names.all(|name| rights.sees(Describe, Topic, name))
}

fn with_hidden_topics(group_id: Str) -> ShareGroupDescribedGroup {
    let message = "The group has described topic(s) that the client is not authorized to describe.";
    ShareGroupDescribedGroup {
        error_message: Some(Str::from_static(message)),
        ..share_group_describe::refused(group_id, TopicAuthorizationFailed)
    }
}

impl Guarded for DescribeShareGroupOffsetsRequest {
    const NEEDS: Needs = &[&[(Describe, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.groups, |group| rights.group(Describe, &group.group_id));
        let mut denied_topics: BTreeMap<Str, Vec<_>> = BTreeMap::new();
        for group in &mut self.groups {
            let Some(topics) = &mut group.topics else { continue };
            let of_group = take_out(topics, |topic| rights.topic(Describe, &topic.topic_name));
            denied_topics.entry(group.group_id.clone()).or_default().extend(of_group);
        }
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            for group in response.groups.iter_mut().filter(|group| group.error_code == 0) {
                group.topics.retain(|topic| rights.sees(Describe, Topic, &topic.topic_name));
                let of_group = denied_topics.remove(&group.group_id).unwrap_or_default();
                group.topics.extend(of_group.into_iter().map(hidden_offsets));
            }
            response.groups.extend(denied.map(|group| {
                describe_share_group_offsets::refused(group.group_id, GroupAuthorizationFailed)
            }));
        })
    }
}

fn hidden_offsets(
    topic: DescribeShareGroupOffsetsRequestTopic,
) -> DescribeShareGroupOffsetsResponseTopic {
    let partitions = topic.partitions.iter().map(|&partition_index| {
        DescribeShareGroupOffsetsResponsePartition {
            partition_index,
            start_offset: -1,
            error_code: TOPIC_DENIED,
            error_message: message(TopicAuthorizationFailed),
            ..Default::default()
        }
    });
    DescribeShareGroupOffsetsResponseTopic {
        partitions: partitions.collect(),
        topic_name: topic.topic_name,
        ..Default::default()
    }
}

impl Guarded for AlterShareGroupOffsetsRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if !rights.group(Read, &self.group_id) {
            return Verdict::Refuse(AlterShareGroupOffsetsResponse {
                error_code: GROUP_DENIED,
                error_message: message(GroupAuthorizationFailed),
                ..Default::default()
            });
        }
        let denied = take_out(&mut self.topics, |topic| rights.topic(Read, &topic.topic_name));
        let refusals = denied.map(|topic| {
            let partitions =
                topic.partitions.iter().map(|it| AlterShareGroupOffsetsResponsePartition {
                    partition_index: it.partition_index,
                    error_code: TOPIC_DENIED,
                    error_message: message(TopicAuthorizationFailed),
                });
            AlterShareGroupOffsetsResponseTopic {
                partitions: partitions.collect(),
                topic_name: topic.topic_name,
                ..Default::default()
            }
        });
        Verdict::adding(refusals, |response| &mut response.responses)
    }
}

impl Guarded for DeleteShareGroupOffsetsRequest {
    const NEEDS: Needs = &[&[(Delete, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if !rights.group(Delete, &self.group_id) {
            return Verdict::Refuse(DeleteShareGroupOffsetsResponse {
                error_code: GROUP_DENIED,
                error_message: message(GroupAuthorizationFailed),
                ..Default::default()
            });
        }
        let denied = take_out(&mut self.topics, |topic| rights.topic(Read, &topic.topic_name));
        let refusals = denied.map(|topic| DeleteShareGroupOffsetsResponseTopic {
            topic_name: topic.topic_name,
            error_code: TOPIC_DENIED,
            error_message: message(TopicAuthorizationFailed),
            ..Default::default()
        });
        Verdict::adding(refusals, |response| &mut response.responses)
    }
}
