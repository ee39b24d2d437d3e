//! AlterPartitionReassignments (key 45), versions 0 and 1.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::machine::{
    Command, ControllerRefusal, NewReplicas, ReassignedPartition, Reply,
};
use ottla_metadata::Image;
use ottla_node::controller_link::{ControllerLink, timeout};
use ottla_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use ottla_types::{ErrorCode, NodeId, TopicPartition};

pub(crate) struct AlterPartitionReassignments {
    pub link: Arc<ControllerLink>,
}

impl Handler for AlterPartitionReassignments {
    type Request = AlterPartitionReassignmentsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterPartitionReassignmentsRequest>,
    ) -> Outcome<AlterPartitionReassignmentsResponse> {
        let Call { context, request, .. } = call;
        let wait = timeout(request.timeout_ms);
        let may_change_factor = request.allow_replication_factor_change;
        let partitions: Vec<NewReplicas> = request
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)))
            .map(|(topic, partition)| NewReplicas {
                topic_partition: TopicPartition::new(&*topic.name, partition.partition_index),
                replicas: partition
                    .replicas
                    .as_ref()
                    .map(|replicas| replicas.iter().copied().map(NodeId).collect()),
            })
            .collect();
        Outcome::later(async move {
            let wanted = partitions.clone();
            let command = Command::ReassignPartitions { partitions, may_change_factor };
            let results = match self.link.submit(command, &context, wait).await {
                Ok(Reply::ReassignedPartitions(results)) => {
                    let begun: Vec<&NewReplicas> = wanted
                        .iter()
                        .zip(&results)
                        .filter(|(_, it)| it.result.is_ok())
                        .map(|(wanted, _)| wanted)
                        .collect();
                    let is_known = |image: &Image| begun.iter().all(|it| has_begun(image, it));
                    self.link.await_image(wait, is_known).await;
                    results
                }
                Ok(Reply::Refused(refusal)) => all(wanted, &refusal),
                Ok(_) => all(wanted, &ErrorCode::UnknownServerError.into()),
                Err(error) => all(wanted, &error.into()),
            };
            AlterPartitionReassignmentsResponse {
                allow_replication_factor_change: may_change_factor,
                responses: by_topic(results),
                ..AlterPartitionReassignmentsResponse::default()
            }
        })
    }
}

/// True if this node knows of the change, or of a later one.
fn has_begun(image: &Image, wanted: &NewReplicas) -> bool {
    let NewReplicas { topic_partition, replicas } = wanted;
    let Some(partition) = image.partition(topic_partition) else { return true };
    match replicas {
        Some(replicas) => replicas.iter().all(|node| partition.is_replica(*node)),
        None => !partition.is_reassigned(),
    }
}

fn all(wanted: Vec<NewReplicas>, refusal: &ControllerRefusal) -> Vec<ReassignedPartition> {
    let refused = |it: NewReplicas| ReassignedPartition {
        topic_partition: it.topic_partition,
        result: Err(refusal.clone()),
    };
    wanted.into_iter().map(refused).collect()
}

fn by_topic(results: Vec<ReassignedPartition>) -> Vec<ReassignableTopicResponse> {
    let mut topics: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ReassignedPartition { topic_partition, result } in results {
        let (error_code, error_message) = code_and_message(result);
        let partition_index = topic_partition.partition.0;
        let partition =
            ReassignablePartitionResponse { partition_index, error_code, error_message };
        topics.entry(topic_partition.topic).or_default().push(partition);
    }
    let response = |(name, partitions): (ottla_types::TopicName, _)| ReassignableTopicResponse {
        name: name.as_str().into(),
        partitions,
    };
    topics.into_iter().map(response).collect()
}
