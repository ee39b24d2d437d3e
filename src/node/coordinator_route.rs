//! Takes a broker's own calls to whichever broker coordinates their key.
//!
//! The metadata says which broker that is. Every call must be one that may be repeated without harm. So it
//! goes to the next coordinator as soon as the metadata names one, without waiting for the last.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use crate::auto_create::{AutoCreate, CREATION_WAIT};
use crate::connections::BrokerConnections;
use ottla_coordinator::partition_of;
use ottla_coordinator::shard::ShardMachine;
use ottla_coordinator::shards::Coordinator;
use ottla_metadata::MetadataSource;
use ottla_types::{ErrorCode, ExponentialBackoff, NodeId, TopicName};

/// The longest time that a call takes.
const PATIENCE: Duration = Duration::from_secs(5);
/// The pause after a failed attempt. It ends with a new coordinator.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(2, 50);

/// The way to the coordinators of one internal topic, which the first call creates.
pub struct CoordinatorRoute<M: ShardMachine> {
    pub topic: &'static str,
    pub node_id: NodeId,
    pub metadata: Arc<dyn MetadataSource>,
    /// The shards on this broker.
    pub shards: Arc<Coordinator<M>>,
    pub connections: BrokerConnections,
    pub auto_create: AutoCreate,
}

impl<M: ShardMachine> CoordinatorRoute<M> {
    /// Calls `here` if this broker coordinates `key`, or else `at` with the one that does. It tries again
    /// after the errors that `may_pass`.
    ///
    /// # Errors
    /// Another error, or the last one when the time is up.
    pub async fn call<T, Here, At>(
        &self,
        key: &str,
        here: impl Fn() -> Here,
        at: impl Fn(NodeId) -> At,
        may_pass: impl Fn(ErrorCode) -> bool,
    ) -> Result<T, ErrorCode>
    where
        Here: Future<Output = Result<T, ErrorCode>>,
        At: Future<Output = Result<T, ErrorCode>>,
    {
        let mut last_error = ErrorCode::CoordinatorNotAvailable;
        // The broker whose response is awaited.
        let mut awaited = None;
        let attempts = async {
            let mut backoff = BACKOFF;
            loop {
                let coordinator = self.coordinator(key);
                let result = match coordinator {
                    Some(node) if node == self.node_id => {
                        if self.shards.may_be_taking_over() {
                            self.shards.await_takeover(&[key]).await;
                        }
                        here().await
                    }
                    Some(node) => {
                        awaited = Some(node);
                        // Boxed, since it has the states of its requests, and most callers keep their futures.
                        let result = self.while_coordinator(node, key, Box::pin(at(node))).await;
                        awaited = None;
                        result
                    }
                    None => {
                        Box::pin(self.create_topic()).await;
                        Err(ErrorCode::CoordinatorNotAvailable)
                    }
                };
                match result {
                    Err(error) if may_pass(error) => last_error = error,
                    result => return result,
                }
                let changed = self.coordinator_changed(key, coordinator);
                if timeout(backoff.next_pause(), changed).await.is_ok() {
                    backoff.reset();
                }
            }
        };
        let ended = timeout(PATIENCE, attempts).await;
        if let Some(silent) = awaited {
            self.connections.forget(silent);
        }
        ended.unwrap_or(Err(last_error))
    }

    fn coordinator(&self, key: &str) -> Option<NodeId> {
        let image = self.metadata.image();
        let topic = image.topic(self.topic)?;
        let partition = partition_of(key, i32::try_from(topic.partitions.len()).ok()?)?;
        topic.partition(partition)?.leader
    }

    /// Returns once the metadata names another coordinator than `known`.
    async fn coordinator_changed(&self, key: &str, known: Option<NodeId>) {
        let mut changes = self.metadata.subscribe();
        while self.coordinator(key) == known {
            if changes.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    async fn create_topic(&self) {
        if self.metadata.image().topic(self.topic).is_none() {
            let context = self.connections.own_context();
            self.auto_create.create(&[TopicName::new(self.topic)], &context, CREATION_WAIT).await;
        }
    }

    async fn while_coordinator<T>(
        &self,
        node: NodeId,
        key: &str,
        call: impl Future<Output = Result<T, ErrorCode>>,
    ) -> Result<T, ErrorCode> {
        tokio::select! {
            biased;
            result = call => result,
            () = self.coordinator_changed(key, Some(node)) => {
                self.connections.forget(node);
                Err(ErrorCode::NotCoordinator)
            }
        }
    }
}

/// Turns the error code in a coordinator's response into a result.
pub fn check(error_code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(error_code) {
        Some(ErrorCode::None) => Ok(()),
        error => Err(error.unwrap_or(ErrorCode::UnknownServerError)),
    }
}
