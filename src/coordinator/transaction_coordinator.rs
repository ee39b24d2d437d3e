//! The handlers' interface to the transactions that this broker coordinates: a typed method for each
//! request.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use super::shard::{Perform, RequestId, ShardOptions, ShardSeams, Submission};
use super::shards::{Coordinator, all_responses};
use super::transaction::command::{
    AddPartitions, Command, Effect, EndTransaction, InitProducer, Marking, TransactionFilter,
    TransactionRequest, TransactionResponse, VerifyPartitions,
};
use super::transaction::ids::TransactionalId;
use super::transaction::{State, TransactionConfig, TransactionMachine};
use ottla_metadata::topic_name;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_transactions::DescribedTransaction;
use ottla_protocol::messages::list_transactions::ListedTransaction;
use ottla_replication::Replicas;
use ottla_types::{Clock, ErrorCode, PartitionId, TimestampMs, TopicName, TopicPartition};

/// The longest wait for the markers of a producer's previous transaction. After that the client gets
/// CONCURRENT_TRANSACTIONS, and asks again.
const MARKER_WAIT: Duration = Duration::from_secs(1);

/// The transactions that this broker coordinates.
pub struct TransactionCoordinator {
    coordinator: Arc<Coordinator<TransactionMachine>>,
    clock: Arc<dyn Clock>,
    /// Tells when any transaction is over.
    completed: Arc<Notify>,
}

impl std::fmt::Debug for TransactionCoordinator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TransactionCoordinator").finish_non_exhaustive()
    }
}

/// The transactions of a broker at one moment, for metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransactionsOverview {
    /// The number of ids in each state, by Kafka's names.
    pub states: BTreeMap<&'static str, usize>,
    /// The start of the oldest open transaction.
    pub oldest_open: Option<TimestampMs>,
}

impl TransactionCoordinator {
    /// Coordinates the transactions in those partitions of `__transaction_state` that this node
    /// leads. `write_markers` has the markers of ended transactions written. Does nothing before
    /// [`TransactionCoordinator::start`].
    pub fn new(
        replicas: Arc<Replicas>,
        seams: ShardSeams,
        options: ShardOptions,
        config: TransactionConfig,
        write_markers: impl Fn(Marking) + Send + Sync + 'static,
    ) -> Arc<Self> {
        let config = Arc::new(config);
        let new_machine = move |partition, leader_epoch| {
            TransactionMachine::new(Arc::clone(&config), (partition, leader_epoch))
        };
        let (clock, completed) = (Arc::clone(&seams.clock), Arc::<Notify>::default());
        let waiting = Arc::clone(&completed);
        let perform: Perform<TransactionMachine> = Arc::new(move |effect| match effect {
            Effect::WriteMarkers(marking) => write_markers(marking),
            Effect::Completed => waiting.notify_waiters(),
        });
        let topic = TopicName::new(topic_name::TRANSACTION_STATE);
        let coordinator = Coordinator::new(topic, replicas, seams, options, new_machine, perform);
        Arc::new(Self { coordinator, clock, completed })
    }

    /// Starts to follow the replicas' roles.
    pub fn start(&self) {
        self.coordinator.start();
    }

    /// Ends all work. Waiting requests get NOT_COORDINATOR.
    pub async fn stop(&self) {
        self.coordinator.stop().await;
    }

    /// The shards, for requests that wait while one is taken over.
    pub fn shards(&self) -> &Arc<Coordinator<TransactionMachine>> {
        &self.coordinator
    }

    /// The partition of `__transaction_state` for an id; none before the topic exists.
    pub fn partition_for(&self, id: &str) -> Option<PartitionId> {
        self.coordinator.partition_for(id)
    }

    /// The present state of all transactions. A failover may still undo changes that are not
    /// committed.
    pub fn overview(&self) -> TransactionsOverview {
        let mut overview = TransactionsOverview::default();
        self.coordinator.look_at_all(|machine| {
            for (_, transaction) in machine.transactions() {
                *overview.states.entry(transaction.state.name()).or_default() += 1;
                let is_open = transaction.state == State::Ongoing;
                let since = is_open.then_some(transaction.started_at);
                let oldest = overview.oldest_open.into_iter().chain(since).min();
                overview.oldest_open = oldest;
            }
        });
        overview
    }

    /// Answers an InitProducerId request.
    ///
    /// # Errors
    /// The refusal of the id's transaction, or of its coordinator.
    pub async fn init(
        &self,
        id: &str,
        body: InitProducer,
    ) -> Result<TransactionResponse, ErrorCode> {
        self.submit_with_retry(id, body, Command::Init).await
    }

    /// Adds partitions to a transaction.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn add_partitions(&self, id: &str, body: AddPartitions) -> Result<(), ErrorCode> {
        match self.submit_with_retry(id, body, Command::AddPartitions).await? {
            TransactionResponse::Done => Ok(()),
            other => Err(unexpected_response(&other)),
        }
    }

    /// Tells for each partition whether it is part of the producer's transaction.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn verify_partitions(
        &self,
        id: &str,
        body: VerifyPartitions,
    ) -> Result<Vec<(TopicPartition, ErrorCode)>, ErrorCode> {
        match self.submit_with_retry(id, body, Command::VerifyPartitions).await? {
            TransactionResponse::Verified(results) => Ok(results),
            other => Err(unexpected_response(&other)),
        }
    }

    /// Ends a transaction.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn end(
        &self,
        id: &str,
        body: EndTransaction,
    ) -> Result<TransactionResponse, ErrorCode> {
        self.submit_with_retry(id, body, Command::End).await
    }

    /// Notes that markers were written, or that their partitions are gone.
    ///
    /// # Errors
    /// This broker does not coordinate the transaction any more, or cannot write that down yet.
    pub async fn markers_written(
        &self,
        marking: &Marking,
        partitions: Vec<TopicPartition>,
    ) -> Result<(), ErrorCode> {
        let (id, producer) = (marking.id.clone(), marking.producer);
        let make = |request_id| Command::MarkersWritten { request_id, id, producer, partitions };
        self.coordinator.submit_to(marking.decided_in, make).await.map(|_| ())
    }

    /// True if this broker still coordinates the transaction, in the leader epoch that decided its end.
    pub fn coordinates(&self, marking: &Marking) -> bool {
        let shard = self.coordinator.shard(marking.decided_in);
        shard.is_ok_and(|shard| shard.leader_epoch() == marking.coordinator_epoch)
    }

    /// Lists the transactional ids that this broker coordinates.
    ///
    /// # Errors
    /// A partition is still loading.
    pub async fn list(
        &self,
        filter: &TransactionFilter,
    ) -> Result<Vec<ListedTransaction>, ErrorCode> {
        let submitted =
            self.coordinator.submit_to_all(|request_id| Command::List(request_id, filter.clone()));
        let mut listed = Vec::new();
        for response in all_responses(submitted).await? {
            match response {
                TransactionResponse::Listed(some) => listed.extend(some),
                other => return Err(unexpected_response(&other)),
            }
        }
        Ok(listed)
    }

    /// Describes a transactional id.
    ///
    /// # Errors
    /// The refusal of its coordinator.
    pub async fn describe(&self, id: &str) -> Result<DescribedTransaction, ErrorCode> {
        let ids = vec![TransactionalId::from(id)];
        let submitted = self.submit(id, move |request_id| Command::Describe(request_id, ids));
        match submitted.await? {
            TransactionResponse::Described(mut described) => {
                described.pop().ok_or(ErrorCode::UnknownServerError)
            }
            other => Err(unexpected_response(&other)),
        }
    }

    /// Adds the approximate size of [`TransactionCoordinator::list`].
    pub fn estimate_list(&self, size: &mut Estimate) {
        self.coordinator.look_at_all(|machine| machine.estimate_list(size));
    }

    /// Adds the approximate size of [`TransactionCoordinator::describe`].
    pub fn estimate_description(&self, id: &str, size: &mut Estimate) {
        self.coordinator.look_at(id, |machine| machine.estimate_description(id, size));
    }

    /// Submits a request, again and again while the markers of the producer's last transaction are
    /// being written.
    async fn submit_with_retry<B: Clone>(
        &self,
        id: &str,
        body: B,
        command: fn(TransactionRequest<B>) -> Command,
    ) -> Result<TransactionResponse, ErrorCode> {
        let deadline = self.clock.monotonic().plus(MARKER_WAIT);
        let key = TransactionalId::from(id);
        loop {
            let mut completed = pin!(self.completed.notified());
            // From now on no completion is missed.
            completed.as_mut().enable();
            let (id, body) = (key.clone(), body.clone());
            let make = |request_id| command(TransactionRequest { request_id, id, body });
            match self.submit(&key, make).await? {
                TransactionResponse::Refused(ErrorCode::ConcurrentTransactions) => {
                    let left = deadline.since(self.clock.monotonic());
                    if timeout(left, completed).await.is_err() {
                        return Err(ErrorCode::ConcurrentTransactions);
                    }
                }
                TransactionResponse::Refused(error) => return Err(error),
                response => return Ok(response),
            }
        }
    }

    fn submit(
        &self,
        id: &str,
        make: impl FnOnce(RequestId) -> Command,
    ) -> Submission<TransactionMachine> {
        // The id must fit into a record's key.
        match id.is_empty() || id.len() > i16::MAX as usize {
            true => Submission::refused(ErrorCode::InvalidRequest),
            false => self.coordinator.submit(id, make),
        }
    }
}

/// True if that is the name of a state, by which ListTransactions can filter. Kafka has two more, in
/// which no transaction ever is here.
pub fn is_state(name: &str) -> bool {
    State::named(name).is_some() || matches!(name, "Dead" | "PrepareEpochFence")
}

fn unexpected_response(response: &TransactionResponse) -> ErrorCode {
    tracing::error!(answer = ?response, "a transaction's coordinator answered something else");
    ErrorCode::UnknownServerError
}
