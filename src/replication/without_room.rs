//! Follows the leaders' log starts for replicas whose disk is full. These fetch nothing, so they
//! would not hear that their leader has deleted records, which is what makes room.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::partition::{ListOffset, Partition};
use super::replicas::Replicas;
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use crate::types::{NodeId, Offset, TopicPartition};

/// The interval of the requests.
const INTERVAL: Duration = Duration::from_secs(2);
/// The longest wait for a leader's response.
const PATIENCE: Duration = Duration::from_secs(5);

/// Replicas without room, by the leader that they follow.
type Followers = BTreeMap<NodeId, BTreeMap<TopicPartition, Arc<Partition>>>;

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

    fn without_room(&self) -> Followers {
        let mut found = Followers::new();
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
        let Some(address) = self.peers.address_of(leader) else { return Ok(()) };
        let client = ClientOptions {
            client_id: format!("broker-{}-without-room", self.peers.node()),
            connect_timeout: PATIENCE,
            request_timeout: PATIENCE,
            ..ClientOptions::default()
        };
        let connection = Connection::connect(self.peers.network(), &address, client).await?;
        let request = request(self.peers.node(), followers.keys());
        for topic in connection.call(&request).await?.topics {
            for listed in topic.partitions.iter().filter(|listed| listed.error_code == 0) {
                let name = TopicPartition::new(&*topic.name, listed.partition_index);
                if let Some(partition) = followers.get(&name) {
                    partition.follow_far_log_start(Offset(listed.offset)).await;
                }
            }
        }
        Ok(())
    }
}

/// Makes a request for the starts of logs.
fn request<'a>(
    node: NodeId,
    names: impl Iterator<Item = &'a TopicPartition>,
) -> ListOffsetsRequest {
    let mut topics: Vec<ListOffsetsTopic> = Vec::new();
    for name in names {
        let partition = ListOffsetsPartition {
            partition_index: name.partition.0,
            timestamp: ListOffset::EARLIEST.0,
            ..ListOffsetsPartition::default()
        };
        match topics.last_mut() {
            Some(topic) if *topic.name == *name.topic => topic.partitions.push(partition),
            Some(_) | None => topics.push(ListOffsetsTopic {
                name: name.topic.as_str().into(),
                partitions: vec![partition],
            }),
        }
    }
    ListOffsetsRequest { replica_id: node.0, topics, ..ListOffsetsRequest::default() }
}
