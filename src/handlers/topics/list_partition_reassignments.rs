//! ListPartitionReassignments (key 46), version 0: the partitions whose replicas are changing.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use crate::topics::metadata::{numbers, topic_bytes};
use ottla_metadata::{MetadataSource, Topic};
use ottla_protocol::Estimate;
use ottla_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

pub(crate) struct ListPartitionReassignments {
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for ListPartitionReassignments {
    type Request = ListPartitionReassignmentsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ListPartitionReassignmentsRequest>,
    ) -> Outcome<ListPartitionReassignmentsResponse> {
        let image = self.metadata.image();
        let ongoing = match &call.request.topics {
            None => image.topics.values().filter_map(|topic| ongoing(topic, None)).collect(),
            Some(requested) => {
                let requested = requested.iter();
                let found = requested
                    .filter_map(|it| ongoing(image.topic(&it.name)?, Some(&it.partition_indexes)));
                found.collect()
            }
        };
        Outcome::Now(ListPartitionReassignmentsResponse { topics: ongoing, ..Default::default() })
    }
}

impl Describe for ListPartitionReassignments {
    fn estimate(&self, request: &ListPartitionReassignmentsRequest, _: i16, size: &mut Estimate) {
        // Any of the partitions may be moving, and to find out takes as long as to describe them.
        let image = self.metadata.image();
        match &request.topics {
            Some(topics) => {
                size.add(topics.iter().filter_map(|it| image.topic(&it.name)).map(topic_bytes))
            }
            None => size.add(image.topics.values().map(topic_bytes)),
        }
    }
}

fn ongoing(topic: &Topic, requested: Option<&[i32]>) -> Option<OngoingTopicReassignment> {
    let partitions = topic.partitions.iter().filter(|(index, partition)| {
        requested.is_none_or(|requested| requested.contains(&index.0))
            && !(partition.adding.is_empty() && partition.removing.is_empty())
    });
    let partitions: Vec<_> = partitions
        .map(|(index, partition)| OngoingPartitionReassignment {
            partition_index: index.0,
            replicas: numbers(&partition.replicas),
            adding_replicas: numbers(&partition.adding),
            removing_replicas: numbers(&partition.removing),
        })
        .collect();
    let name = topic.name.as_str().into();
    (!partitions.is_empty()).then_some(OngoingTopicReassignment { name, partitions })
}
