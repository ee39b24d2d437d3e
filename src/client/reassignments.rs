//! Requests that give partitions other replicas.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::metadata::nodes;
use ottla_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use ottla_types::ids::by_topic;
use ottla_types::{NodeId, TopicPartition};

/// A partition whose replicas are being replaced.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reassignment {
    /// The replicas of now, those that are added and removed among them.
    pub replicas: Vec<NodeId>,
    pub adding: Vec<NodeId>,
    pub removing: Vec<NodeId>,
}

/// The replicas that partitions get; `None` returns to those before an unfinished reassignment.
pub type NewReplicas = BTreeMap<TopicPartition, Option<Vec<NodeId>>>;

impl Cluster {
    /// The unfinished reassignments of these partitions, or of all.
    pub async fn reassignments(
        &self,
        partitions: Option<&BTreeSet<TopicPartition>>,
    ) -> Result<BTreeMap<TopicPartition, Reassignment>, ClientFailure> {
        let named = |(topic, partitions): (&str, _)| ListPartitionReassignmentsTopics {
            name: topic.into(),
            partition_indexes: partitions,
        };
        let request = ListPartitionReassignmentsRequest {
            timeout_ms: self.request_timeout_ms(),
            topics: partitions
                .map(|named_ones| by_topic(named_ones).into_iter().map(named).collect()),
        };
        self.call_any(&request, "the reassignments", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let found = response.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|partition| {
                    let name = TopicPartition::new(&*topic.name, partition.partition_index);
                    let reassignment = Reassignment {
                        replicas: nodes(&partition.replicas),
                        adding: nodes(&partition.adding_replicas),
                        removing: nodes(&partition.removing_replicas),
                    };
                    (name, reassignment)
                })
            });
            Ok(found.collect())
        })
        .await
    }

    /// The replicas of these partitions, without those that do not exist.
    pub async fn replicas_of(
        &self,
        partitions: impl Iterator<Item = &TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Vec<NodeId>>, ClientFailure> {
        let metadata = self.retry("the partitions", || self.refresh(None, false)).await?;
        let mut all: BTreeMap<_, _> = metadata.partitions().collect();
        let known = partitions.filter_map(|topic_partition| all.remove_entry(topic_partition));
        Ok(known
            .map(|(topic_partition, partition)| (topic_partition, partition.replicas.clone()))
            .collect())
    }

    /// Begins or cancels reassignments. Returns the partitions that were refused, with the reason.
    pub async fn reassign(
        &self,
        partitions: &NewReplicas,
        may_change_factor: bool,
    ) -> Result<BTreeMap<TopicPartition, ClientFailure>, ClientFailure> {
        let mut topics: Vec<ReassignableTopic> = Vec::new();
        for (partition, replicas) in partitions {
            let replicas = replicas.as_ref().map(|ids| ids.iter().map(|id| id.0).collect());
            let new = ReassignablePartition { partition_index: partition.partition.0, replicas };
            match topics.last_mut().filter(|topic| *topic.name == *partition.topic.as_str()) {
                Some(topic) => topic.partitions.push(new),
                None => topics.push(ReassignableTopic {
                    name: partition.topic.as_str().into(),
                    partitions: vec![new],
                }),
            }
        }
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.request_timeout_ms(),
            allow_replication_factor_change: may_change_factor,
            topics,
        };
        self.call_any(&request, "the reassignment", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let results = response.responses.iter().flat_map(|topic| {
                topic.partitions.iter().filter_map(|partition| {
                    let message = partition.error_message.as_deref();
                    let refused = ClientFailure::check(partition.error_code, message).err()?;
                    Some((TopicPartition::new(&*topic.name, partition.partition_index), refused))
                })
            });
            Ok(results.collect())
        })
        .await
    }
}
