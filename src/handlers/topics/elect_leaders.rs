//! ElectLeaders (key 43), versions 0-2: preferred (0) or unclean (1) elections.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::machine::{Command, ControllerRefusal, ElectedLeader, ElectionType, Reply};
use ottla_node::controller_link::{ControllerLink, timeout};
use ottla_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use ottla_types::{ErrorCode, TopicPartition};

pub(crate) struct ElectLeaders {
    pub link: Arc<ControllerLink>,
}

impl Handler for ElectLeaders {
    type Request = ElectLeadersRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ElectLeadersRequest>,
    ) -> Outcome<ElectLeadersResponse> {
        let Call { context, request, .. } = call;
        let election = match request.election_type {
            0 => ElectionType::Preferred,
            1 => ElectionType::Unclean,
            _ => return Outcome::Now(refusal(&request, ErrorCode::InvalidRequest)),
        };
        let partitions = request.topic_partitions.as_ref().map(|topics| {
            let named = topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|&index| TopicPartition::new(&*topic.topic, index))
            });
            named.collect()
        });
        let wait = timeout(request.timeout_ms);
        Outcome::later(async move {
            let command = Command::ElectLeaders { election, partitions };
            match self.link.submit(command, &context, wait).await {
                Ok(Reply::ElectedLeaders(results)) => response(results),
                Ok(Reply::Refused(refused)) => refusal(&request, refused),
                Ok(_) => refusal(&request, ErrorCode::UnknownServerError),
                Err(error) => refusal(&request, error),
            }
        })
    }
}

/// Refuses a whole request. Version 0 has errors only for partitions.
pub fn refusal(
    request: &ElectLeadersRequest,
    refusal: impl Into<ControllerRefusal>,
) -> ElectLeadersResponse {
    let (error_code, error_message) = code_and_message(Err(refusal.into()));
    let partition = |index: &i32| PartitionResult {
        partition_id: *index,
        error_code,
        error_message: error_message.clone(),
    };
    let topics = request.topic_partitions.iter().flatten();
    let results = topics.map(|topic| ReplicaElectionResult {
        topic: topic.topic.to_owned_copy(),
        partition_result: topic.partitions.iter().map(partition).collect(),
    });
    ElectLeadersResponse {
        error_code,
        replica_election_results: results.collect(),
        ..Default::default()
    }
}

fn response(results: Vec<ElectedLeader>) -> ElectLeadersResponse {
    let mut topics: BTreeMap<_, Vec<PartitionResult>> = BTreeMap::new();
    for ElectedLeader { topic_partition, result } in results {
        let (error_code, error_message) = code_and_message(result);
        topics.entry(topic_partition.topic).or_default().push(PartitionResult {
            partition_id: topic_partition.partition.0,
            error_code,
            error_message,
        });
    }
    let results = topics.into_iter().map(|(topic, partition_result)| ReplicaElectionResult {
        topic: topic.as_str().into(),
        partition_result,
    });
    ElectLeadersResponse { replica_election_results: results.collect(), ..Default::default() }
}
