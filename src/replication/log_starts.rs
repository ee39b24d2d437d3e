//! Lists the log starts of another broker's replicas, for when no fetch carries them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::partition::{ListOffset, Partition};
use super::replicas::Replicas;
use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_types::{NodeId, Offset, TopicPartition};

/// The longest wait for a broker's response.
const PATIENCE: Duration = Duration::from_secs(5);

/// Partitions, by the broker to ask about them.
pub(super) type ByBroker = BTreeMap<NodeId, BTreeMap<TopicPartition, Arc<Partition>>>;

impl Replicas {
    /// Connects to `broker`; `None` if its address is unknown.
    pub(super) async fn connect_to(
        &self,
        broker: NodeId,
    ) -> Result<Option<Connection>, ClientError> {
        let Some(address) = self.peers.address_of(broker) else { return Ok(None) };
        let client = ClientOptions {
            client_id: format!("broker-{}-without-room", self.peers.node()),
            connect_timeout: PATIENCE,
            request_timeout: PATIENCE,
            ..ClientOptions::default()
        };
        Connection::connect(self.peers.network(), &address, client).await.map(Some)
    }
}

/// The log starts of the partitions `names` at the connection's broker. Those with an error are left out.
pub(super) async fn log_starts<'a>(
    connection: &Connection,
    replica_id: i32,
    names: impl Iterator<Item = &'a TopicPartition>,
) -> Result<BTreeMap<TopicPartition, Offset>, ClientError> {
    let request = request(replica_id, names);
    let mut starts = BTreeMap::new();
    for topic in connection.call(&request).await?.topics {
        for listed in topic.partitions.iter().filter(|listed| listed.error_code == 0) {
            let name = TopicPartition::new(&*topic.name, listed.partition_index);
            starts.insert(name, Offset(listed.offset));
        }
    }
    Ok(starts)
}

/// Makes a request for the starts of logs.
fn request<'a>(
    replica_id: i32,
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
    ListOffsetsRequest { replica_id, topics, ..ListOffsetsRequest::default() }
}
