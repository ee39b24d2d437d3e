//! The rights that OffsetFetch needs, whose form has changed most over its versions.

use crate::guards::{
    GROUP_DENIED, Guarded, Needs, TOPIC_DENIED, Verdict, may_use, take_out, topic_refusal,
};
use ottla_node::security::Rights;
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use ottla_security::acl::Operation::Describe;
use ottla_security::acl::ResourceType::{Group, Topic};

impl Guarded for OffsetFetchRequest {
    const NEEDS: Needs = &[&[(Describe, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<Self::Response> {
        if version < 8 { one(self, version, rights) } else { many(self, rights) }
    }
}

/// Judges a request about one group.
fn one(
    request: &mut OffsetFetchRequest,
    version: i16,
    rights: &Rights,
) -> Verdict<OffsetFetchResponse> {
    if !rights.group(Describe, &request.group_id) {
        // Version 1 has no place for the group's error but its partitions.
        let named = request.topics.iter_mut().flatten().filter(|_| version < 2);
        return Verdict::Refuse(OffsetFetchResponse {
            error_code: GROUP_DENIED,
            topics: named.map(|topic| refused(topic, GROUP_DENIED)).collect(),
            ..Default::default()
        });
    }
    let Some(topics) = &mut request.topics else {
        let rights = rights.clone();
        return Verdict::amend(move |response: &mut OffsetFetchResponse| {
            response.topics.retain(|topic| rights.sees(Describe, Topic, &topic.name));
        });
    };
    let denied = take_out(topics, |topic| rights.topic(Describe, &topic.name));
    let refusals = denied.map(|mut topic| refused(&mut topic, TOPIC_DENIED));
    Verdict::adding(refusals, |response| &mut response.topics)
}

/// Judges a request about many groups.
fn many(request: &mut OffsetFetchRequest, rights: &Rights) -> Verdict<OffsetFetchResponse> {
    let denied_groups =
        take_out(&mut request.groups, |group| rights.group(Describe, &group.group_id));
    let mut denied: Vec<(String, Vec<OffsetFetchRequestTopics>)> = Vec::new();
    for OffsetFetchRequestGroup { group_id, topics, .. } in &mut request.groups {
        let Some(topics) = topics else { continue };
        let of_group =
            take_out(topics, |topic| may_use(rights, Describe, &topic.name, topic.topic_id));
        let of_group: Vec<_> = of_group.collect();
        if !of_group.is_empty() {
            denied.push((group_id.to_string(), of_group));
        }
    }
    let rights = rights.clone();
    Verdict::amend(move |response: &mut OffsetFetchResponse| {
        for group in &mut response.groups {
            group.topics.retain(|topic| {
                let name = match topic.topic_id.is_nil() || !topic.name.is_empty() {
                    true => Some(&*topic.name),
                    false => rights.topic_name(topic.topic_id).map(|name| &**name),
                };
                name.is_some_and(|name| rights.sees(Describe, Topic, name))
            });
            let of_group = denied.iter().filter(|(id, _)| **id == *group.group_id);
            group.topics.extend(
                of_group.flat_map(|(_, topics)| topics).map(|it| refused_of_many(it, &rights)),
            );
        }
        response.groups.extend(denied_groups.map(|group| OffsetFetchResponseGroup {
            group_id: group.group_id,
            error_code: GROUP_DENIED,
            ..Default::default()
        }));
    })
}

fn refused(topic: &mut OffsetFetchRequestTopic, error_code: i16) -> OffsetFetchResponseTopic {
    let partition = |index: &i32| OffsetFetchResponsePartition {
        partition_index: *index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some("".into()),
        error_code,
    };
    OffsetFetchResponseTopic {
        name: std::mem::take(&mut topic.name),
        partitions: topic.partition_indexes.iter().map(partition).collect(),
    }
}

fn refused_of_many(topic: &OffsetFetchRequestTopics, rights: &Rights) -> OffsetFetchResponseTopics {
    let error_code = topic_refusal(rights, &topic.name, topic.topic_id).code();
    let partition = |index: &i32| OffsetFetchResponsePartitions {
        partition_index: *index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some("".into()),
        error_code,
    };
    OffsetFetchResponseTopics {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partition_indexes.iter().map(partition).collect(),
    }
}
