//! Follows the leaders' log starts and high watermarks for replicas whose disk is full. These fetch nothing, so they
//! would not hear what they may delete, which is what makes room. Nor would their leaders hear what they have deleted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::fetcher::followed_records;
use super::follower::FetchParams;
use super::log_starts::{ByBroker, log_starts};
use super::partition::Partition;
use super::replicas::Replicas;
use ottla_net::client::{ClientError, Connection};
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_types::{NodeId, Offset, PartitionId, TopicId, TopicIdPartition, TopicPartition};

/// The interval of the requests.
const INTERVAL: Duration = Duration::from_secs(2);

impl Replicas {
    /// Runs for as long as the replicas do.
    pub(super) async fn follow_log_starts_without_room(self: Arc<Self>) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if !self.directories.iter().any(|directory| directory.is_full()) {
                continue;
            }
            for (leader, followers) in self.without_room() {
                if let Err(error) = self.follow_log_starts(leader, &followers).await {
                    tracing::debug!(%leader, %error, "cannot ask where the leader's logs begin");
                }
            }
        }
    }

    fn without_room(&self) -> ByBroker {
        let mut found = ByBroker::new();
        for partition in self.online().into_iter().filter(|partition| partition.lacks_room()) {
            if let Some(leader) = partition.followed_leader() {
                let name = partition.topic_partition().clone();
                found.entry(leader).or_default().insert(name, partition);
            }
        }
        found
    }

    async fn follow_log_starts(
        &self,
        leader: NodeId,
        followers: &BTreeMap<TopicPartition, Arc<Partition>>,
    ) -> Result<(), ClientError> {
        let Some(connection) = self.connect_to(leader).await? else { return Ok(()) };
        let starts = log_starts(&connection, self.peers.node().0, followers.keys()).await?;
        for (name, start) in &starts {
            if let Some(partition) = followers.get(name) {
                ottla_types::reached!("replication: a full disk learns the leader's log start");
                partition.follow_far_log_start(*start).await;
            }
        }
        confirm_ends(&connection, leader, followers, &starts).await
    }
}

/// Compares the logs whose last records are not known to be committed with the leader's, which begin at `starts`.
async fn confirm_ends(
    connection: &Connection,
    leader: NodeId,
    followers: &BTreeMap<TopicPartition, Arc<Partition>>,
    starts: &BTreeMap<TopicPartition, Offset>,
) -> Result<(), ClientError> {
    let (mut unconfirmed, mut topics) = (BTreeMap::new(), Vec::new());
    for (name, partition) in followers {
        let Some(params) = partition.unconfirmed_end(leader) else { continue };
        let id = TopicIdPartition { topic_id: partition.topic_id(), partition: name.partition };
        unconfirmed.insert(id, (partition, params));
        topics.push(fetch_topic(partition, params));
    }
    if topics.is_empty() {
        return Ok(());
    }
    // As a consumer: a replica's fetch would tell the leader that it keeps up.
    let request = FetchRequest { max_bytes: 0, topics, ..FetchRequest::default() };
    for topic in connection.call(&request).await?.responses {
        let topic_id = TopicId(topic.topic_id);
        for data in topic.partitions {
            let id = TopicIdPartition { topic_id, partition: PartitionId(data.partition_index) };
            if let Some((partition, params)) = unconfirmed.remove(&id) {
                let start = starts.get(partition.topic_partition()).copied();
                let response = followed_records(data).response;
                partition.confirm_end(leader, params, response, start).await;
            }
        }
    }
    Ok(())
}

fn fetch_topic(partition: &Partition, params: FetchParams) -> FetchTopic {
    let name = partition.topic_partition();
    let wanted = FetchPartition {
        partition: name.partition.0,
        current_leader_epoch: params.leader_epoch.0,
        fetch_offset: params.position.fetch_offset.0,
        last_fetched_epoch: params.position.last_fetched_epoch.0,
        ..FetchPartition::default()
    };
    let topic_id = partition.topic_id().0;
    FetchTopic { topic: name.topic.as_str().into(), topic_id, partitions: vec![wanted] }
}
