//! A small Kafka client for the workloads, on a machine of its own.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_protocol::Request;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponseTopic,
};
use ottla_types::{ErrorCode, Random};
use uuid::Uuid;

use crate::world::network::SimNetwork;

/// The time after which another broker is asked for metadata.
const METADATA_PATIENCE: Duration = Duration::from_millis(300);

/// FindCoordinator's number for groups.
pub const A_GROUP_KEY: i8 = 0;

/// Fails with the first of the codes that is an error.
pub fn all_well(codes: impl IntoIterator<Item = i16>) -> Result<(), String> {
    let error = codes.into_iter().find(|code| *code != 0);
    error.map_or(Ok(()), |code| Err(format!("{:?}", ErrorCode::from_code(code))))
}

/// Connections to brokers, and their answers about topics.
pub struct Client {
    network: SimNetwork,
    random: Arc<dyn Random>,
    bootstrap: Vec<HostPort>,
    connections: BTreeMap<HostPort, Connection>,
    brokers: BTreeMap<i32, HostPort>,
    topics: BTreeMap<String, MetadataResponseTopic>,
    options: ClientOptions,
}

impl Client {
    /// Makes a client that knows the brokers `1..=nodes` by name.
    pub fn new(name: &str, nodes: i32, network: SimNetwork, random: Arc<dyn Random>) -> Client {
        Client {
            network,
            random,
            bootstrap: (1..=nodes).map(|id| HostPort::new(format!("n{id}"), 9092)).collect(),
            connections: BTreeMap::new(),
            brokers: BTreeMap::new(),
            topics: BTreeMap::new(),
            options: ClientOptions {
                client_id: name.to_owned(),
                connect_timeout: Duration::from_millis(500),
                request_timeout: Duration::from_secs(2),
                ..ClientOptions::default()
            },
        }
    }

    /// Turns to the cluster whose machines' names begin with `letter`.
    pub fn of_cluster(mut self, letter: char) -> Client {
        let address = |id| HostPort::new(format!("{letter}{id}"), 9092);
        self.bootstrap = (1..=self.bootstrap.len()).map(address).collect();
        self
    }

    /// Sends a request to the broker at `address`.
    pub async fn ask<R: Request>(
        &mut self,
        address: &HostPort,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let result = match self.connect(address).await {
            Ok(connection) => connection.call(request).await,
            Err(error) => Err(error),
        };
        if result.is_err() {
            self.hang_up(address);
        }
        result
    }

    /// The same in that version.
    pub async fn ask_at<R: Request>(
        &mut self,
        address: &HostPort,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let result = self.connect(address).await?.call_at(version, request).await;
        if result.is_err() {
            self.hang_up(address);
        }
        result
    }

    /// Returns the connection to the broker at `address`, and opens it if need be.
    pub async fn connect(&mut self, address: &HostPort) -> Result<&Connection, ClientError> {
        if self.connections.get(address).is_none_or(Connection::is_closed) {
            let options = self.options.clone();
            let connection = Connection::connect(&self.network, address, options).await?;
            self.connections.insert(address.clone(), connection);
        }
        Ok(&self.connections[address])
    }

    /// Drops the connection to the broker at `address`, which is of no use any more.
    pub fn hang_up(&mut self, address: &HostPort) {
        self.connections.remove(address);
    }

    /// Returns the address of a random broker.
    pub fn any(&self) -> HostPort {
        let place = self.random.below(self.bootstrap.len() as u64);
        self.bootstrap[usize::try_from(place).unwrap_or(0)].clone()
    }

    /// Asks a random broker for the coordinator of that key.
    pub async fn coordinator(&mut self, key_type: i8, key: &str) -> Option<HostPort> {
        let coordinator_keys = vec![key.into()];
        let request = FindCoordinatorRequest { key_type, coordinator_keys, ..Default::default() };
        let response = self.ask(&self.any(), &request).await.ok()?;
        let found = response.coordinators.into_iter().find(|found| found.error_code == 0)?;
        Some(HostPort::new(found.host.to_string(), u16::try_from(found.port).ok()?))
    }

    /// Returns the topic's id and the address of the leader of `partition`, if they are known or
    /// can be found at the first attempt.
    pub async fn leader(&mut self, topic: &str, partition: i32) -> Option<(Uuid, HostPort)> {
        if !self.topics.contains_key(topic) {
            self.refresh(topic).await;
        }
        let known = self.topics.get(topic)?;
        let found = known.partitions.iter().find(|found| found.partition_index == partition)?;
        let address = self.brokers.get(&found.leader_id).cloned();
        let id = known.topic_id;
        if address.is_none() {
            self.forget(topic);
        }
        Some((id, address?))
    }

    /// The epoch of the leader that [`Client::leader`] has just returned.
    pub fn leader_epoch(&self, topic: &str, partition: i32) -> i32 {
        let mut partitions = self.topics.get(topic).into_iter().flat_map(|known| &known.partitions);
        partitions.find(|it| it.partition_index == partition).map_or(-1, |it| it.leader_epoch)
    }

    /// Drops the topic's metadata, which is not true any more.
    pub fn forget(&mut self, topic: &str) {
        self.topics.remove(topic);
    }

    async fn refresh(&mut self, topic: &str) {
        let wanted = MetadataRequestTopic { name: Some(topic.into()), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(vec![wanted]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let address = self.any();
        let response = tokio::time::timeout(METADATA_PATIENCE, self.ask(&address, &request)).await;
        let Ok(Ok(answer)) = response else {
            self.hang_up(&address);
            return;
        };
        for broker in answer.brokers {
            let port = u16::try_from(broker.port).unwrap_or_default();
            self.brokers.insert(broker.node_id, HostPort::new(broker.host.to_string(), port));
        }
        for found in answer.topics {
            if found.error_code == 0 {
                self.topics.insert(topic.to_owned(), found);
            }
        }
    }
}
