//! Requests about topics and the quorum. They go to any broker, which forwards to the controller
//! what the controller has to decide.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::description::{ConfigEntry, PartitionDescription, TopicDescription};
use crate::error::ClientFailure;
use crate::metadata::nodes;
use crate::options::Endpoints;
use ottla_net::client::BrokerClient;
use ottla_net::transport::HostPort;
use ottla_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use ottla_protocol::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use ottla_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ottla_protocol::messages::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse};
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, PartitionRequest,
    TopicRequest as QuorumTopicRequest,
};
use ottla_protocol::messages::describe_topic_partitions::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, TopicRequest,
};
use ottla_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use ottla_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use ottla_protocol::messages::unregister_controller::UnregisterControllerRequest;
use ottla_types::ids::by_topic;
use ottla_types::{
    DirectoryId, LeaderEpoch, NodeId, PartitionId, TopicId, TopicName, TopicPartition,
};

/// Kafka's number for topics among the types of config resources.
const TOPIC_RESOURCE: i8 = 2;
/// Kafka's number for a default value among the sources of a config.
const DEFAULT_SOURCE: i8 = 5;
/// The topic name for requests about the quorum's log.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// The replicas that an election may make the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Election {
    /// The preferred replica, if it is in sync.
    Preferred,
    /// Any live replica, if none in sync is alive.
    Unclean,
}

/// The outcome for each partition of an election.
pub type Elected = BTreeMap<TopicPartition, Result<(), ClientFailure>>;

/// A topic to be created.
#[derive(Debug, Clone, Default)]
pub struct NewTopic {
    pub name: String,
    /// `None` for the brokers' default.
    pub partitions: Option<i32>,
    /// `None` for the brokers' default.
    pub replication_factor: Option<i16>,
    /// The brokers of each partition; if empty, the controller chooses them.
    pub assignment: Vec<Vec<NodeId>>,
    pub configs: Vec<(String, String)>,
}

impl Cluster {
    pub async fn create_topic(&self, topic: &NewTopic) -> Result<(), ClientFailure> {
        let is_assigned = !topic.assignment.is_empty();
        let request = CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: topic.name.as_str().into(),
                num_partitions: if is_assigned { -1 } else { topic.partitions.unwrap_or(-1) },
                replication_factor: topic.replication_factor.filter(|_| !is_assigned).unwrap_or(-1),
                assignments: topic
                    .assignment
                    .iter()
                    .zip(0..)
                    .map(|(brokers, partition_index)| CreatableReplicaAssignment {
                        partition_index,
                        broker_ids: ids(brokers),
                    })
                    .collect(),
                configs: topic
                    .configs
                    .iter()
                    .map(|(name, value)| CreatableTopicConfig {
                        name: name.as_str().into(),
                        value: Some(value.as_str().into()),
                    })
                    .collect(),
            }],
            timeout_ms: self.request_timeout_ms(),
            validate_only: false,
        };
        self.call_any(&request, "the topic's creation", |response| {
            response.topics.iter().try_for_each(|topic| {
                ClientFailure::check(topic.error_code, topic.error_message.as_deref())
            })
        })
        .await
    }

    pub async fn delete_topics(&self, topics: &[String]) -> Result<(), ClientFailure> {
        let request = DeleteTopicsRequest {
            topics: topics
                .iter()
                .map(|name| DeleteTopicState {
                    name: Some(name.as_str().into()),
                    ..Default::default()
                })
                .collect(),
            timeout_ms: self.request_timeout_ms(),
            ..Default::default()
        };
        self.call_any(&request, "the topic's deletion", |response| {
            response.responses.iter().try_for_each(|topic| {
                ClientFailure::check(topic.error_code, topic.error_message.as_deref())
            })
        })
        .await
    }

    /// Extends a topic to `count` partitions. `assignment` holds the brokers of the new ones; if it
    /// is empty, the controller chooses them.
    pub async fn create_partitions(
        &self,
        topic: &str,
        count: i32,
        assignment: &[Vec<NodeId>],
    ) -> Result<(), ClientFailure> {
        let assignments = assignment
            .iter()
            .map(|brokers| CreatePartitionsAssignment { broker_ids: ids(brokers) })
            .collect::<Vec<_>>();
        let request = CreatePartitionsRequest {
            topics: vec![CreatePartitionsTopic {
                name: topic.into(),
                count,
                assignments: (!assignments.is_empty()).then_some(assignments),
            }],
            timeout_ms: self.request_timeout_ms(),
            validate_only: false,
        };
        self.call_any(&request, "the new partitions", |response| {
            response.results.iter().try_for_each(|topic| {
                ClientFailure::check(topic.error_code, topic.error_message.as_deref())
            })
        })
        .await
    }

    /// Elects leaders for the given partitions, or for all that need one.
    pub async fn elect_leaders(
        &self,
        election: Election,
        partitions: Option<&BTreeSet<TopicPartition>>,
    ) -> Result<Elected, ClientFailure> {
        let topics = partitions.map(|partitions| {
            let named = |(topic, partitions): (&str, _)| TopicPartitions {
                topic: topic.into(),
                partitions,
            };
            by_topic(partitions).into_iter().map(named).collect()
        });
        let request = ElectLeadersRequest {
            election_type: match election {
                Election::Preferred => 0,
                Election::Unclean => 1,
            },
            topic_partitions: topics,
            timeout_ms: self.request_timeout_ms(),
        };
        self.call_any(&request, "the election", |response| {
            let cause = "none has responded in time: 'ottla health' says why";
            ClientFailure::check_bare(response.error_code, cause)?;
            let results = response.replica_election_results.iter().flat_map(|topic| {
                topic.partition_result.iter().map(|partition| {
                    let name = TopicPartition::new(&*topic.topic, partition.partition_id);
                    let message = partition.error_message.as_deref();
                    (name, ClientFailure::check(partition.error_code, message))
                })
            });
            Ok(results.collect())
        })
        .await
    }

    /// The names and ids of all topics, sorted by name.
    pub async fn list_topics(&self) -> Result<BTreeMap<TopicName, TopicId>, ClientFailure> {
        let metadata = self.retry("the list of topics", || self.refresh(None, false)).await?;
        Ok(metadata.topics.iter().map(|(name, topic)| (name.clone(), topic.id)).collect())
    }

    /// Returns the id of a topic that is there and that the client may see. Unlike the list, it costs the same in a large cluster.
    pub async fn find_topic(&self, topic: &TopicName) -> Result<Option<TopicId>, ClientFailure> {
        let only = Some(std::slice::from_ref(topic));
        let metadata = self.retry("the list of topics", || self.refresh(only, false)).await?;
        Ok(metadata.topics.get(topic).filter(|it| it.error.is_none()).map(|it| it.id))
    }

    /// Describes topics, sorted by name. Fetches `page_size` partitions at a time.
    pub async fn describe_topics(
        &self,
        topics: &[TopicName],
        page_size: i32,
    ) -> Result<Vec<TopicDescription>, ClientFailure> {
        if topics.is_empty() {
            return Ok(Vec::new());
        }
        let connection = self.any().await?;
        if connection.version_of::<DescribeTopicPartitionsRequest>().is_err() {
            return self.describe_topics_by_metadata(topics).await;
        }
        let mut found: BTreeMap<String, TopicDescription> = BTreeMap::new();
        let mut cursor: Option<Cursor> = None;
        loop {
            let request = DescribeTopicPartitionsRequest {
                topics: topics
                    .iter()
                    .map(|topic| TopicRequest { name: topic.as_str().into() })
                    .collect(),
                response_partition_limit: page_size,
                cursor: cursor.clone(),
            };
            let page: DescribeTopicPartitionsResponse =
                self.call_any(&request, "the topics' description", Ok).await?;
            add_page(&mut found, &page)?;
            let Some(next) = page.next_cursor else { break };
            let next =
                Cursor { topic_name: next.topic_name, partition_index: next.partition_index };
            if Some(&next) == cursor.as_ref() {
                return Err(ClientFailure::Unsupported("a description in pages"));
            }
            cursor = Some(next);
        }
        Ok(found.into_values().collect())
    }

    async fn describe_topics_by_metadata(
        &self,
        topics: &[TopicName],
    ) -> Result<Vec<TopicDescription>, ClientFailure> {
        let metadata =
            self.retry("the topics' description", || self.refresh(Some(topics), false)).await?;
        let mut found = Vec::new();
        for (name, topic) in metadata.topics.iter().filter(|(name, _)| topics.contains(name)) {
            if let Some(code) = topic.error {
                return Err(ClientFailure::Refused { code, message: None });
            }
            let partitions =
                topic.partitions.iter().map(|(&partition, known)| PartitionDescription {
                    partition,
                    leader: known.leader,
                    leader_epoch: known.leader_epoch,
                    replicas: known.replicas.clone(),
                    isr: known.isr.clone(),
                    elr: None,
                    last_known_elr: None,
                });
            found.push(TopicDescription {
                name: name.as_str().to_owned(),
                topic_id: topic.id,
                partitions: partitions.collect(),
            });
        }
        Ok(found)
    }

    /// The configs of topics, by topic name.
    pub async fn describe_topic_configs(
        &self,
        topics: &[TopicName],
    ) -> Result<BTreeMap<String, Vec<ConfigEntry>>, ClientFailure> {
        if topics.is_empty() {
            return Ok(BTreeMap::new());
        }
        let request = DescribeConfigsRequest {
            resources: topics
                .iter()
                .map(|topic| DescribeConfigsResource {
                    resource_type: TOPIC_RESOURCE,
                    resource_name: topic.as_str().into(),
                    configuration_keys: None,
                })
                .collect(),
            ..Default::default()
        };
        self.call_any(&request, "the topics' configurations", |response| {
            let mut found = BTreeMap::new();
            for result in &response.results {
                ClientFailure::check(result.error_code, result.error_message.as_deref())?;
                let entries = result.configs.iter().map(|config| ConfigEntry {
                    name: config.name.to_string(),
                    value: config.value.as_deref().map(str::to_owned),
                    is_default: config.config_source == DEFAULT_SOURCE,
                });
                found.insert(result.resource_name.to_string(), entries.collect());
            }
            Ok(found)
        })
        .await
    }

    /// The cluster's id, from brokers or controllers.
    pub async fn cluster_id(&self, of: Endpoints) -> Result<String, ClientFailure> {
        Ok(self.describe_cluster(of, false).await?.cluster_id.to_string())
    }

    /// The cluster's id and nodes, from brokers or controllers.
    pub async fn describe_cluster(
        &self,
        of: Endpoints,
        include_fenced_brokers: bool,
    ) -> Result<DescribeClusterResponse, ClientFailure> {
        let endpoint_type = of.code();
        let request =
            DescribeClusterRequest { endpoint_type, include_fenced_brokers, ..Default::default() };
        self.call_any(&request, "the cluster's description", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        })
        .await
    }

    /// Removes a broker for good that does not run any more.
    pub async fn unregister_broker(&self, broker: NodeId) -> Result<(), ClientFailure> {
        let request = UnregisterBrokerRequest { broker_id: broker.0 };
        self.call_any(&request, "the removal of the broker", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    /// Gives a controller that has joined the cluster a vote in the quorum.
    pub async fn add_raft_voter(
        &self,
        controller: NodeId,
        directory: DirectoryId,
    ) -> Result<(), ClientFailure> {
        let request = AddRaftVoterRequest {
            timeout_ms: self.request_timeout_ms(),
            voter_id: controller.0,
            voter_directory_id: directory.0,
            ..Default::default()
        };
        self.call_any(&request, "the controller's vote", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    /// Takes a controller's vote in the quorum away.
    pub async fn remove_raft_voter(
        &self,
        controller: NodeId,
        directory: DirectoryId,
    ) -> Result<(), ClientFailure> {
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id: controller.0,
            voter_directory_id: directory.0,
        };
        self.call_any(&request, "the removal of the controller", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    /// Has the cluster forget a controller that does not run any more.
    pub async fn unregister_controller(&self, controller: NodeId) -> Result<(), ClientFailure> {
        let request = UnregisterControllerRequest { controller_id: controller.0 };
        self.call_any(&request, "the removal of the controller", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    /// Looks up a node of the kind in the options, and returns a connection to it.
    pub(super) async fn node(&self, node: NodeId) -> Result<Arc<BrokerClient>, ClientFailure> {
        let nodes = self.nodes().await?;
        match self.options().endpoints {
            Endpoints::Brokers => self.broker(node).await,
            Endpoints::Controllers => {
                self.dial(nodes.get(&node).ok_or(ClientFailure::UnknownBroker(node))?).await
            }
        }
    }

    /// The nodes of the kind in the options, with their addresses.
    pub async fn nodes(&self) -> Result<BTreeMap<NodeId, HostPort>, ClientFailure> {
        match self.options().endpoints {
            Endpoints::Brokers => self.live_brokers().await,
            Endpoints::Controllers => {
                let response = self.describe_cluster(Endpoints::Controllers, false).await?;
                let nodes = response.brokers.iter().filter_map(|node| {
                    let port = u16::try_from(node.port).ok()?;
                    Some((NodeId(node.broker_id), HostPort::new(&*node.host, port)))
                });
                Ok(nodes.collect())
            }
        }
    }

    pub async fn describe_quorum(&self) -> Result<DescribeQuorumResponse, ClientFailure> {
        let request = DescribeQuorumRequest {
            topics: vec![QuorumTopicRequest {
                topic_name: METADATA_TOPIC.into(),
                partitions: vec![PartitionRequest { partition_index: 0 }],
            }],
        };
        self.call_any(&request, "the quorum's description", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
                ClientFailure::check(partition.error_code, partition.error_message.as_deref())?;
            }
            Ok(response)
        })
        .await
    }

    pub(super) fn request_timeout_ms(&self) -> i32 {
        i32::try_from(self.options().request_timeout.as_millis()).unwrap_or(i32::MAX)
    }
}

/// Adds a page of a description. The partitions of a topic may be on several pages.
fn add_page(
    found: &mut BTreeMap<String, TopicDescription>,
    page: &DescribeTopicPartitionsResponse,
) -> Result<(), ClientFailure> {
    for topic in &page.topics {
        let name = topic.name.as_deref().unwrap_or_default().to_owned();
        ClientFailure::check(topic.error_code, None)?;
        let entry = found.entry(name.clone()).or_insert_with(|| TopicDescription {
            name,
            topic_id: TopicId(topic.topic_id),
            partitions: Vec::new(),
        });
        entry.partitions.extend(topic.partitions.iter().map(|partition| PartitionDescription {
            partition: PartitionId(partition.partition_index),
            leader: (partition.leader_id >= 0).then_some(NodeId(partition.leader_id)),
            leader_epoch: LeaderEpoch(partition.leader_epoch),
            replicas: nodes(&partition.replica_nodes),
            isr: nodes(&partition.isr_nodes),
            // Kafka's brokers send null for an empty list.
            elr: Some(nodes(partition.eligible_leader_replicas.as_deref().unwrap_or_default())),
            last_known_elr: Some(nodes(partition.last_known_elr.as_deref().unwrap_or_default())),
        }));
        entry.partitions.sort_by_key(|partition| partition.partition);
    }
    Ok(())
}

fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}
