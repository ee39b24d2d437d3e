//! Requests to the coordinators of groups.
//!
//! - [`Cluster::call_coordinators`]: sends requests to each group's coordinator, and retries while
//!   it is loading or has moved
//! - [`describe`]: groups of both protocols and their members
//! - [`offsets`]: reads, writes and deletes committed offsets; [`positions`]: the same for mirrors
//! - [`listing`]: lists and deletes groups

pub mod describe;
pub mod listing;
pub mod offsets;
pub mod positions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_net::client::BrokerClient;
use ottla_net::transport::HostPort;
use ottla_protocol::messages::find_coordinator::{
    Coordinator as FoundCoordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use ottla_types::{ErrorCode, NodeId};

/// From this version on, FindCoordinator takes several keys (KIP-699).
const MANY_KEYS: i16 = 4;

/// The broker that coordinates a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Coordinator {
    pub node: NodeId,
    /// The address that it gives to clients.
    pub address: HostPort,
}

/// What a coordinator is found by, with Kafka's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyType {
    Group = 0,
    /// A transactional id.
    Transaction = 1,
}

/// A result for each group.
pub type PerGroup<T> = BTreeMap<String, Result<T, ClientFailure>>;

impl Cluster {
    /// Tries once to find the coordinators of `groups`.
    pub async fn find_coordinators(
        &self,
        groups: &BTreeSet<String>,
    ) -> Result<PerGroup<Coordinator>, ClientFailure> {
        self.coordinators_of(groups, KeyType::Group).await
    }

    /// Tries once to find the coordinator of a group or of a transactional id.
    pub async fn find_coordinator(
        &self,
        key: &str,
        key_type: KeyType,
    ) -> Result<Coordinator, ClientFailure> {
        let found = self.coordinators_of(&[key.to_owned()].into(), key_type).await?;
        found.into_values().next().unwrap_or(Err(unavailable("the answer does not name the key")))
    }

    async fn coordinators_of(
        &self,
        keys: &BTreeSet<String>,
        key_type: KeyType,
    ) -> Result<PerGroup<Coordinator>, ClientFailure> {
        self.read_from_any(|connection| async move {
            let template =
                FindCoordinatorRequest { key_type: key_type as i8, ..Default::default() };
            if connection.version_of::<FindCoordinatorRequest>()? >= MANY_KEYS {
                let coordinator_keys = keys.iter().map(Into::into).collect();
                let request = FindCoordinatorRequest { coordinator_keys, ..template };
                let response = connection.call(&request).await?;
                return Ok(response.coordinators.iter().map(found).collect());
            }
            let mut all = PerGroup::new();
            for group in keys {
                let request = FindCoordinatorRequest { key: group.into(), ..template.clone() };
                all.insert(group.clone(), found_alone(&connection.call(&request).await?));
            }
            Ok(all)
        })
        .await
    }

    /// Returns a connection to a coordinator. Refreshes the metadata if its address is unknown.
    pub async fn coordinator_connection(
        &self,
        coordinator: &Coordinator,
    ) -> Result<Arc<BrokerClient>, ClientFailure> {
        if self.metadata().brokers.get(&coordinator.node) != Some(&coordinator.address) {
            self.live_brokers().await?;
        }
        self.broker(coordinator.node).await
    }

    /// Sends one request to each coordinator of `groups`. Retries groups whose coordinator is not
    /// found, is loading or has moved, until the time for one operation is over. `call` returns a
    /// result for each of its groups.
    pub async fn call_coordinators<T, F: Future<Output = Result<PerGroup<T>, ClientFailure>>>(
        &self,
        groups: impl IntoIterator<Item = String>,
        call: impl Fn(Arc<BrokerClient>, Coordinator, BTreeSet<String>) -> F,
    ) -> Result<PerGroup<T>, ClientFailure> {
        let start = self.clock().monotonic();
        let mut pending: BTreeSet<String> = groups.into_iter().collect();
        let mut all = PerGroup::new();
        while !pending.is_empty() {
            for (group, outcome) in self.call_round(&pending, &call).await? {
                if outcome.as_ref().is_ok() || outcome.as_ref().is_err_and(|e| !e.is_retriable()) {
                    pending.remove(&group);
                }
                all.insert(group, outcome);
            }
            let after = self.clock().monotonic().since(start);
            if after + self.options().retry_backoff >= self.options().api_timeout {
                break;
            }
            if !pending.is_empty() {
                tokio::time::sleep(self.options().retry_backoff).await;
            }
        }
        Ok(all)
    }

    /// Makes one attempt for each group.
    async fn call_round<T, F: Future<Output = Result<PerGroup<T>, ClientFailure>>>(
        &self,
        groups: &BTreeSet<String>,
        call: &impl Fn(Arc<BrokerClient>, Coordinator, BTreeSet<String>) -> F,
    ) -> Result<PerGroup<T>, ClientFailure> {
        let (mut all, by_node) = by_coordinator(self.find_coordinators(groups).await?);
        for (coordinator, groups) in by_node.into_values() {
            let result = match self.coordinator_connection(&coordinator).await {
                Ok(connection) => call(connection, coordinator, groups.clone()).await,
                Err(failure) => Err(failure),
            };
            match result {
                Ok(outcomes) => all.extend(outcomes),
                // The whole request failed, so the attempt failed for each of its groups.
                Err(failure) if failure.is_retriable() => {
                    let reason = failure.to_string();
                    all.extend(groups.into_iter().map(|group| (group, Err(unavailable(&reason)))));
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(all)
    }

    /// Like [`Cluster::call_coordinators`], for one group.
    pub async fn call_coordinator<T, F: Future<Output = Result<T, ClientFailure>>>(
        &self,
        group: &str,
        call: impl Fn(Arc<BrokerClient>, Coordinator) -> F,
    ) -> Result<T, ClientFailure> {
        let outcomes = self
            .call_coordinators([group.to_owned()], |connection, coordinator, _| {
                let attempt = call(connection, coordinator);
                async move { Ok(PerGroup::from([(group.to_owned(), attempt.await)])) }
            })
            .await?;
        let outcome = outcomes.into_values().next();
        outcome.unwrap_or(Err(ClientFailure::Unsupported("an answer for this group")))
    }
}

type ByNode = BTreeMap<NodeId, (Coordinator, BTreeSet<String>)>;

/// Sorts groups by their coordinator, and returns the errors of the others.
fn by_coordinator<T>(found: PerGroup<Coordinator>) -> (PerGroup<T>, ByNode) {
    let mut failed = PerGroup::new();
    let mut by_node = ByNode::new();
    for (group, outcome) in found {
        match outcome {
            Ok(coordinator) => {
                let entry = by_node.entry(coordinator.node);
                entry.or_insert_with(|| (coordinator, BTreeSet::new())).1.insert(group);
            }
            Err(failure) => {
                failed.insert(group, Err(failure));
            }
        }
    }
    (failed, by_node)
}

fn unavailable(reason: &str) -> ClientFailure {
    ClientFailure::Refused {
        code: ErrorCode::CoordinatorNotAvailable,
        message: Some(reason.to_owned()),
    }
}

fn found(entry: &FoundCoordinator) -> (String, Result<Coordinator, ClientFailure>) {
    let coordinator =
        ClientFailure::check(entry.error_code, entry.error_message.as_deref()).map(|()| {
            Coordinator { node: NodeId(entry.node_id), address: address(&entry.host, entry.port) }
        });
    (entry.key.to_string(), coordinator)
}

fn found_alone(response: &FindCoordinatorResponse) -> Result<Coordinator, ClientFailure> {
    ClientFailure::check(response.error_code, response.error_message.as_deref())?;
    Ok(Coordinator {
        node: NodeId(response.node_id),
        address: address(&response.host, response.port),
    })
}

fn address(host: &str, port: i32) -> HostPort {
    HostPort::new(host.to_owned(), u16::try_from(port).unwrap_or_default())
}
