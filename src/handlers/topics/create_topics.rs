//! CreateTopics (key 19), versions 2-7. Decided by the active controller; answered once this broker
//! has seen the topics too, so that a client's next request here finds them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::configuration::describe_configs::ConfigView;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_controller::machine::{
    Command, ControllerRefusal, CreatedTopic, NewTopic, Reply, TopicAssignment, TopicSummary,
};
use ottla_metadata::{ConfigMap, Image};
use ottla_node::controller_link::{ControllerLink, timeout};
use ottla_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest,
    CreateTopicsResponse,
};
use ottla_types::{ErrorCode, NodeId, PartitionId};

pub(crate) struct CreateTopics {
    pub link: Arc<ControllerLink>,
    /// Has the configurations of created topics, for the answer.
    pub configs: ConfigView,
}

impl Handler for CreateTopics {
    type Request = CreateTopicsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<CreateTopicsRequest>,
    ) -> Outcome<CreateTopicsResponse> {
        let Call { context, version, request, .. } = call;
        let wait = timeout(request.timeout_ms);
        let requested_configs =
            request.topics.iter().map(|topic| (topic.name.to_string(), set(topic)));
        let requested_configs: BTreeMap<String, ConfigMap> = requested_configs.collect();
        let names: Vec<String> =
            request.topics.iter().map(|topic| topic.name.to_string()).collect();
        let command = Command::CreateTopics {
            topics: request.topics.iter().map(new_topic).collect(),
            validate_only: request.validate_only,
        };
        Outcome::later(async move {
            let results = match self.link.submit(command, &context, wait).await {
                Ok(Reply::CreatedTopics(results)) => {
                    if !request.validate_only {
                        self.link.await_image(wait, |image| all_there(&results, image)).await;
                    }
                    results
                }
                Ok(Reply::Refused(refusal)) => all(names, &refusal),
                Ok(_) => all(names, &ErrorCode::UnknownServerError.into()),
                Err(error) => all(names, &error.into()),
            };
            let topics = results.into_iter();
            let topics =
                topics.map(|result| self.result(result, &requested_configs, version)).collect();
            CreateTopicsResponse { throttle_time_ms: 0, topics }
        })
    }
}

/// True once every topic that was created is known.
fn all_there(results: &[CreatedTopic], image: &Image) -> bool {
    let mut created = results.iter().filter(|created| created.result.is_ok());
    created.all(|created| image.topic(&created.name).is_some())
}

fn all(names: Vec<String>, refusal: &ControllerRefusal) -> Vec<CreatedTopic> {
    let results = names.into_iter();
    results.map(|name| CreatedTopic { name, result: Err(refusal.clone()) }).collect()
}

pub(crate) fn new_topic(topic: &CreatableTopic) -> NewTopic {
    NewTopic {
        name: topic.name.to_string(),
        num_partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic
            .assignments
            .iter()
            .map(|assignment| TopicAssignment {
                partition: PartitionId(assignment.partition_index),
                replicas: assignment.broker_ids.iter().copied().map(NodeId).collect(),
            })
            .collect(),
        configs: topic
            .configs
            .iter()
            .map(|config| (config.name.to_string(), config.value.as_deref().map(str::to_owned)))
            .collect(),
    }
}

/// Returns the values that a request sets for a topic, which may not exist yet.
fn set(topic: &CreatableTopic) -> ConfigMap {
    let set = topic.configs.iter();
    let set = set.filter_map(|one| Some((one.name.to_string(), one.value.as_ref()?.to_string())));
    Arc::new(set.collect())
}

impl CreateTopics {
    fn result(
        &self,
        created: CreatedTopic,
        requested_configs: &BTreeMap<String, ConfigMap>,
        version: i16,
    ) -> CreatableTopicResult {
        let mut result = CreatableTopicResult {
            name: created.name.as_str().into(),
            num_partitions: -1,
            replication_factor: -1,
            ..Default::default()
        };
        match created.result {
            Ok(TopicSummary { topic_id, num_partitions, replication_factor }) => {
                result.topic_id = topic_id.0;
                result.num_partitions = num_partitions;
                result.replication_factor = replication_factor;
                if version >= 5 {
                    result.configs = Some(self.configs(&created.name, requested_configs));
                }
            }
            Err(refusal) => {
                result.error_code = refusal.code.code();
                result.error_message = Some(refusal.message.into());
            }
        }
        result
    }

    fn configs(
        &self,
        topic: &str,
        requested_configs: &BTreeMap<String, ConfigMap>,
    ) -> Vec<CreatableTopicConfigs> {
        let planned = || requested_configs.get(topic).map(|own| self.configs.topic_with(own));
        let described = self.configs.topic(topic).or_else(planned).unwrap_or_default();
        described
            .into_iter()
            .map(|config| CreatableTopicConfigs {
                config_source: config.source().number(),
                name: config.name.into(),
                value: config.value.map(Into::into),
                read_only: config.read_only,
                is_sensitive: false,
            })
            .collect()
    }
}
