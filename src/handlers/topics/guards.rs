//! The rights that requests about topics and their partitions need.

use uuid::Uuid;

use super::{elect_leaders, mutation_quota};
use crate::guards::{
    Guarded, Needs, TOPIC_DENIED, Verdict, may_use, take_out, topic_refusal, whole,
};
use crate::operations::NOT_REQUESTED;
use ottla_metadata::topic_name::{AUDIT, GROUP_HISTORY};
use ottla_node::security::Rights;
use ottla_node::security::limits::Charge;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::alter_partition_reassignments::AlterPartitionReassignmentsRequest;
use ottla_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsTopicResult,
};
use ottla_protocol::messages::create_topics::{CreatableTopicResult, CreateTopicsRequest};
use ottla_protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse,
};
use ottla_protocol::messages::describe_topic_partitions::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponseTopic,
};
use ottla_protocol::messages::elect_leaders::ElectLeadersRequest;
use ottla_protocol::messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponseTopic,
};
use ottla_security::acl::Operation::{Alter, Create, Delete, Describe, DescribeConfigs};
use ottla_security::acl::ResourceType::{Cluster, Topic};
use ottla_types::ErrorCode;

const AUTHORIZATION_FAILED: &str = "Authorization failed.";

whole! {
    AlterPartitionReassignmentsRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    ListPartitionReassignmentsRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
}

impl Guarded for ElectLeadersRequest {
    const NEEDS: Needs = &[&[(Alter, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(Alter), || {
            elect_leaders::refusal(self, ErrorCode::ClusterAuthorizationFailed)
        })
    }
}

impl Guarded for MetadataRequest {
    const NEEDS: Needs = &[&[(Describe, Topic)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<Self::Response> {
        let asks_for_all =
            self.topics.as_ref().is_none_or(|topics| version == 0 && topics.is_empty());
        let mut denied = Vec::new();
        if !asks_for_all {
            let may_create = version < 4 || self.allow_auto_topic_creation;
            if let Some(topics) = &mut self.topics {
                // So Ottla's tools list all topics, which is no attempt on the audit log.
                let is_listing =
                    topics.iter().map(|it| it.name.as_deref()).eq([AUDIT, GROUP_HISTORY].map(Some));
                let is_shown = |topic: &MetadataRequestTopic| {
                    !is_listing
                        || rights.sees(Describe, Topic, topic.name.as_deref().unwrap_or_default())
                };
                denied =
                    take_out(topics, |topic| is_shown(topic) && may_ask(rights, topic, may_create))
                        .collect();
            }
        }
        let is_rest_empty = self.topics.as_ref().is_some_and(Vec::is_empty) && version == 0;
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            if asks_for_all || is_rest_empty {
                response.topics.retain(|topic| {
                    let name = topic.name.as_deref().unwrap_or_default();
                    asks_for_all && rights.sees(Describe, Topic, name)
                });
            }
            for topic in &mut response.topics {
                if topic.topic_authorized_operations != NOT_REQUESTED {
                    let name = topic.name.as_deref().unwrap_or_default();
                    topic.topic_authorized_operations = rights.operations(Topic, name);
                }
            }
            if response.cluster_authorized_operations != NOT_REQUESTED {
                response.cluster_authorized_operations = rights.cluster_operations();
            }
            response.topics.extend(denied.into_iter().map(|it| refused(it, &rights)));
        })
    }
}

/// True if the client may see the topic, or create it by asking for it.
fn may_ask(rights: &Rights, topic: &MetadataRequestTopic, may_create: bool) -> bool {
    let name = topic.name.clone().unwrap_or_default();
    if !may_use(rights, Describe, &name, topic.topic_id) {
        return false;
    }
    let creates = may_create && !name.is_empty() && !rights.has_topic(&name);
    !creates || may_create_topic(rights, &name)
}

pub(crate) fn may_create_topic(rights: &Rights, name: &str) -> bool {
    rights.sees_cluster(Create) || rights.topic(Create, name)
}

/// The names of topics that are asked for by their ids are not revealed.
fn refused(topic: MetadataRequestTopic, rights: &Rights) -> MetadataResponseTopic {
    let name = topic.name.as_deref().unwrap_or_default();
    MetadataResponseTopic {
        error_code: topic_refusal(rights, name, topic.topic_id).code(),
        name: topic.name.filter(|_| topic.topic_id.is_nil()),
        topic_id: topic.topic_id,
        ..Default::default()
    }
}

impl Guarded for DescribeTopicPartitionsRequest {
    const NEEDS: Needs = &[&[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let asks_for_all = self.topics.is_empty();
        let denied = take_out(&mut self.topics, |topic| rights.topic(Describe, &topic.name));
        let denied = denied.map(|topic| DescribeTopicPartitionsResponseTopic {
            error_code: TOPIC_DENIED,
            name: Some(topic.name),
            ..Default::default()
        });
        let denied: Vec<_> = denied.collect();
        if self.topics.is_empty() && !asks_for_all {
            return Verdict::Refuse(DescribeTopicPartitionsResponse {
                topics: denied,
                ..Default::default()
            });
        }
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            let name = |topic: &DescribeTopicPartitionsResponseTopic| {
                topic.name.as_deref().unwrap_or_default().to_owned()
            };
            for topic in &mut response.topics {
                topic.topic_authorized_operations = rights.operations(Topic, &name(topic));
            }
            response.topics.extend(denied);
        })
    }
}

impl Guarded for CreateTopicsRequest {
    const NEEDS: Needs = &[&[(Create, Cluster), (Create, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.topics, |topic| may_create_topic(rights, &topic.name));
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            for topic in &mut response.topics {
                let sees = rights.sees(DescribeConfigs, Topic, &topic.name);
                if !sees && topic.error_code == 0 {
                    topic.topic_config_error_code = TOPIC_DENIED;
                    topic.num_partitions = -1;
                    topic.replication_factor = -1;
                    topic.configs = Some(Vec::new());
                }
            }
            response.topics.extend(denied.map(|topic| CreatableTopicResult {
                name: topic.name,
                error_code: TOPIC_DENIED,
                error_message: Some(AUTHORIZATION_FAILED.into()),
                ..Default::default()
            }));
        })
    }

    fn spend(&mut self, version: i16, charge: &Charge) -> Verdict<Self::Response> {
        mutation_quota::create_topics(self, version, charge)
    }
}

impl Guarded for CreatePartitionsRequest {
    const NEEDS: Needs = &[&[(Alter, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.topics, |topic| rights.topic(Alter, &topic.name));
        let refusals = denied.map(|topic| CreatePartitionsTopicResult {
            name: topic.name,
            error_code: TOPIC_DENIED,
            error_message: None,
        });
        Verdict::adding(refusals, |response| &mut response.results)
    }

    fn spend(&mut self, version: i16, charge: &Charge) -> Verdict<Self::Response> {
        mutation_quota::create_partitions(self, version, charge)
    }
}

impl Guarded for DeleteTopicsRequest {
    const NEEDS: Needs = &[&[(Delete, Topic)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<Self::Response> {
        if version < 6 {
            let denied = take_out(&mut self.topic_names, |name| rights.topic(Delete, name));
            let denied = denied.map(|name| (Some(name), Uuid::nil()));
            return refuse_to_delete(denied.collect(), rights);
        }
        let denied = take_out(&mut self.topics, |topic| {
            let name = topic.name.clone().unwrap_or_default();
            may_use(rights, Delete, &name, topic.topic_id)
        });
        let denied = denied.map(|topic| {
            let id = topic.topic_id;
            let name = topic.name.or_else(|| {
                let name = rights.topic_name(id)?;
                let sees = rights.sees(Describe, Topic, name);
                sees.then(|| (&**name).into())
            });
            (name, id)
        });
        refuse_to_delete(denied.collect(), rights)
    }

    fn spend(&mut self, version: i16, charge: &Charge) -> Verdict<Self::Response> {
        mutation_quota::delete_topics(self, version, charge)
    }
}

fn refuse_to_delete(
    denied: Vec<(Option<Str>, Uuid)>,
    rights: &Rights,
) -> Verdict<DeleteTopicsResponse> {
    let refusals = denied.into_iter().map(|(name, topic_id)| {
        let code = topic_refusal(rights, name.as_deref().unwrap_or_default(), topic_id);
        DeletableTopicResult {
            name,
            topic_id,
            error_code: code.code(),
            error_message: Some(code.message().into()),
        }
    });
    Verdict::adding(refusals.collect::<Vec<_>>().into_iter(), |response| &mut response.responses)
}
