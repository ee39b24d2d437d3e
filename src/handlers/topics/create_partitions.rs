//! CreatePartitions (key 37), versions 0-3.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::machine::{
    Command, ControllerRefusal, CreatedPartitions, NewPartitions, Reply,
};
use ottla_metadata::Image;
use ottla_node::controller_link::{ControllerLink, timeout};
use ottla_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic,
    CreatePartitionsTopicResult,
};
use ottla_types::{ErrorCode, NodeId};

pub(crate) struct CreatePartitions {
    pub link: Arc<ControllerLink>,
}

impl Handler for CreatePartitions {
    type Request = CreatePartitionsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<CreatePartitionsRequest>,
    ) -> Outcome<CreatePartitionsResponse> {
        let Call { context, request, .. } = call;
        let wait = timeout(request.timeout_ms);
        let topics: Vec<NewPartitions> = request.topics.iter().map(new_partitions).collect();
        let counts: Vec<(String, usize)> = topics
            .iter()
            .map(|topic| (topic.topic.clone(), usize::try_from(topic.count).unwrap_or(0)))
            .collect();
        let names: Vec<String> = topics.iter().map(|topic| topic.topic.clone()).collect();
        let validate_only = request.validate_only;
        let command = Command::CreatePartitions { topics, validate_only };
        Outcome::later(async move {
            let results = match self.link.submit(command, &context, wait).await {
                Ok(Reply::CreatedPartitions(results)) => {
                    if !validate_only && results.iter().all(|created| created.result.is_ok()) {
                        self.link.await_image(wait, |image| have_grown(&counts, image)).await;
                    }
                    results
                }
                Ok(Reply::Refused(refusal)) => all(names, &refusal),
                Ok(_) => all(names, &ErrorCode::UnknownServerError.into()),
                Err(error) => all(names, &error.into()),
            };
            let results = results.into_iter().map(result).collect();
            CreatePartitionsResponse { throttle_time_ms: 0, results }
        })
    }
}

fn new_partitions(topic: &CreatePartitionsTopic) -> NewPartitions {
    NewPartitions {
        topic: topic.name.to_string(),
        count: topic.count,
        assignments: topic.assignments.as_ref().map(|assignments| {
            let assignments = assignments.iter();
            assignments.map(|a| a.broker_ids.iter().copied().map(NodeId).collect()).collect()
        }),
    }
}

/// True once every topic has as many partitions as were asked for, or is gone.
fn have_grown(counts: &[(String, usize)], image: &Image) -> bool {
    let grown =
        |name: &str, count| image.topic(name).is_none_or(|topic| topic.partitions.len() >= count);
    counts.iter().all(|(name, count)| grown(name, *count))
}

fn all(topics: Vec<String>, refusal: &ControllerRefusal) -> Vec<CreatedPartitions> {
    let topics = topics.into_iter();
    topics.map(|topic| CreatedPartitions { topic, result: Err(refusal.clone()) }).collect()
}

fn result(created: CreatedPartitions) -> CreatePartitionsTopicResult {
    let (error_code, error_message) = code_and_message(created.result);
    CreatePartitionsTopicResult { name: created.topic.into(), error_code, error_message }
}
