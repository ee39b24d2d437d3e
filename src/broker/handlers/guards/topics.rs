//! Topics.

use uuid::Uuid;

use super::records::may_use;
use super::{Guarded, Right, Verdict, mutations, take_out, whole};
use crate::broker::handlers::operations::NOT_ASKED;
use crate::broker::handlers::topics::elect_leaders;
use crate::broker::security::Rights;
use crate::broker::security::limits::Charge;
use crate::protocol::codec::Str;
use crate::protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopicResult,
};
use crate::protocol::messages::create_topics::{
    CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use crate::protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse,
};
use crate::protocol::messages::describe_topic_partitions::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponseTopic,
};
use crate::protocol::messages::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse};
use crate::protocol::messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use crate::protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseTopic,
};
use crate::security::acl::{Operation, ResourceType};
use crate::types::ErrorCode;

const TOPIC_DENIED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
const AUTHORIZATION_FAILED: &str = "Authorization failed.";

whole! {
    ListPartitionReassignmentsRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
}

impl Guarded for ElectLeadersRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Alter, ResourceType::Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<ElectLeadersResponse> {
        Verdict::of(rights.cluster(Operation::Alter), || {
            elect_leaders::refusal(self, ErrorCode::ClusterAuthorizationFailed)
        })
    }
}

impl Guarded for MetadataRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Describe, ResourceType::Topic)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<MetadataResponse> {
        let asks_for_all =
            self.topics.as_ref().is_none_or(|topics| version == 0 && topics.is_empty());
        let mut denied = Vec::new();
        if !asks_for_all {
            let may_create = version < 4 || self.allow_auto_topic_creation;
            if let Some(topics) = &mut self.topics {
                denied = take_out(topics, |topic| may_ask(rights, topic, may_create));
            }
        }
        let is_rest_empty = self.topics.as_ref().is_some_and(Vec::is_empty) && version == 0;
        let rights = rights.clone();
        Verdict::amend(move |response: &mut MetadataResponse| {
            if asks_for_all || is_rest_empty {
                response.topics.retain(|topic| {
                    let name = topic.name.as_deref().unwrap_or_default();
                    asks_for_all && rights.sees(Operation::Describe, ResourceType::Topic, name)
                });
            }
            for topic in &mut response.topics {
                if topic.topic_authorized_operations != NOT_ASKED {
                    let name = topic.name.as_deref().unwrap_or_default();
                    topic.topic_authorized_operations =
                        rights.operations(ResourceType::Topic, name);
                }
            }
            if response.cluster_authorized_operations != NOT_ASKED {
                response.cluster_authorized_operations = rights.cluster_operations();
            }
            response.topics.extend(denied.into_iter().map(refused));
        })
    }
}

/// True if the client may see the topic, or create it by asking for it.
fn may_ask(rights: &Rights, topic: &MetadataRequestTopic, may_create: bool) -> bool {
    let name = topic.name.clone().unwrap_or_default();
    if !may_use(rights, Operation::Describe, &name, topic.topic_id) {
        return false;
    }
    let creates = may_create && topic.topic_id.is_nil() && !rights.has_topic(&name);
    !creates || may_create_topic(rights, &name)
}

fn may_create_topic(rights: &Rights, name: &str) -> bool {
    rights.sees_cluster(Operation::Create) || rights.topic(Operation::Create, name)
}

/// The names of topics that are asked for by their ids are not told.
fn refused(topic: MetadataRequestTopic) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: TOPIC_DENIED,
        name: topic.name.filter(|_| topic.topic_id.is_nil()),
        topic_id: topic.topic_id,
        ..MetadataResponseTopic::default()
    }
}

impl Guarded for DescribeTopicPartitionsRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Describe, ResourceType::Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<DescribeTopicPartitionsResponse> {
        let asks_for_all = self.topics.is_empty();
        let denied =
            take_out(&mut self.topics, |topic| rights.topic(Operation::Describe, &topic.name));
        let denied = denied.into_iter().map(|topic| DescribeTopicPartitionsResponseTopic {
            error_code: TOPIC_DENIED,
            name: Some(topic.name),
            ..DescribeTopicPartitionsResponseTopic::default()
        });
        let denied: Vec<_> = denied.collect();
        if self.topics.is_empty() && !asks_for_all {
            return Verdict::Refuse(DescribeTopicPartitionsResponse {
                topics: denied,
                ..DescribeTopicPartitionsResponse::default()
            });
        }
        let rights = rights.clone();
        Verdict::amend(move |response: &mut DescribeTopicPartitionsResponse| {
            let name = |topic: &DescribeTopicPartitionsResponseTopic| {
                topic.name.as_deref().unwrap_or_default().to_owned()
            };
            response.topics.retain(|topic| {
                rights.sees(Operation::Describe, ResourceType::Topic, &name(topic))
            });
            for topic in &mut response.topics {
                topic.topic_authorized_operations =
                    rights.operations(ResourceType::Topic, &name(topic));
            }
            response.topics.extend(denied);
        })
    }
}

impl Guarded for CreateTopicsRequest {
    const NEEDS: &'static [&'static [Right]] =
        &[&[(Operation::Create, ResourceType::Cluster), (Operation::Create, ResourceType::Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<CreateTopicsResponse> {
        let denied = take_out(&mut self.topics, |topic| may_create_topic(rights, &topic.name));
        let rights = rights.clone();
        Verdict::amend(move |response: &mut CreateTopicsResponse| {
            for topic in &mut response.topics {
                let sees =
                    rights.sees(Operation::DescribeConfigs, ResourceType::Topic, &topic.name);
                if !sees && topic.error_code == 0 {
                    topic.topic_config_error_code = TOPIC_DENIED;
                    topic.num_partitions = -1;
                    topic.replication_factor = -1;
                    topic.configs = Some(Vec::new());
                }
            }
            response.topics.extend(denied.into_iter().map(|topic| CreatableTopicResult {
                name: topic.name,
                error_code: TOPIC_DENIED,
                error_message: Some(AUTHORIZATION_FAILED.into()),
                ..CreatableTopicResult::default()
            }));
        })
    }

    fn spend(&mut self, version: i16, charge: &Charge) -> Verdict<CreateTopicsResponse> {
        mutations::create_topics(self, version, charge)
    }
}

impl Guarded for CreatePartitionsRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Alter, ResourceType::Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<CreatePartitionsResponse> {
        let denied =
            take_out(&mut self.topics, |topic| rights.topic(Operation::Alter, &topic.name));
        if denied.is_empty() {
            return Verdict::Pass;
        }
        Verdict::amend(move |response: &mut CreatePartitionsResponse| {
            response.results.extend(denied.into_iter().map(|topic| CreatePartitionsTopicResult {
                name: topic.name,
                error_code: TOPIC_DENIED,
                error_message: None,
            }));
        })
    }

    fn spend(&mut self, version: i16, charge: &Charge) -> Verdict<CreatePartitionsResponse> {
        mutations::create_partitions(self, version, charge)
    }
}

impl Guarded for DeleteTopicsRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Delete, ResourceType::Topic)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<DeleteTopicsResponse> {
        if version < 6 {
            let denied =
                take_out(&mut self.topic_names, |name| rights.topic(Operation::Delete, name));
            let denied = denied.into_iter().map(|name| (Some(name), Uuid::nil()));
            return refuse_to_delete(denied.collect());
        }
        let denied = take_out(&mut self.topics, |topic| {
            let name = topic.name.clone().unwrap_or_default();
            may_use(rights, Operation::Delete, &name, topic.topic_id)
        });
        let denied = denied.into_iter().map(|topic| {
            let id = topic.topic_id;
            let name = topic.name.or_else(|| {
                let name = rights.topic_name(id)?;
                let sees = rights.sees(Operation::Describe, ResourceType::Topic, name);
                sees.then(|| (&**name).into())
            });
            (name, id)
        });
        refuse_to_delete(denied.collect())
    }

    fn spend(&mut self, version: i16, charge: &Charge) -> Verdict<DeleteTopicsResponse> {
        mutations::delete_topics(self, version, charge)
    }
}

fn refuse_to_delete(denied: Vec<(Option<Str>, Uuid)>) -> Verdict<DeleteTopicsResponse> {
    if denied.is_empty() {
        return Verdict::Pass;
    }
    Verdict::amend(move |response: &mut DeleteTopicsResponse| {
        let denied = denied.into_iter().map(|(name, topic_id)| DeletableTopicResult {
            name,
            topic_id,
            error_code: TOPIC_DENIED,
            error_message: Some(ErrorCode::TopicAuthorizationFailed.message().into()),
        });
        response.responses.extend(denied);
    })
}
