//! Commands to the transaction machine, its responses and its effects.

use std::collections::BTreeSet;

use regex::Regex;

use crate::shard::RequestId;
use crate::transaction::ids::TransactionalId;
use crate::transaction::interruption::ClientName;
use ottla_protocol::messages::describe_transactions::DescribedTransaction;
use ottla_protocol::messages::list_transactions::ListedTransaction;
use ottla_types::{
    ErrorCode, LeaderEpoch, PartitionId, ProducerId, ProducerIdAndEpoch, TopicPartition,
};

/// A client's request about one transactional id.
#[derive(Debug, Clone)]
pub struct TransactionRequest<R> {
    /// Identifies the request for its response.
    pub request_id: RequestId,
    pub id: TransactionalId,
    pub body: R,
}

/// The body of an InitProducerId request.
#[derive(Debug, Clone)]
pub struct InitProducer {
    pub timeout_ms: i32,
    /// The producer's own id and epoch, if it has some.
    pub known: Option<ProducerIdAndEpoch>,
    /// An id that no producer has yet, for when one is needed: see [`TransactionResponse::NeedsProducerId`].
    pub fresh: Option<ProducerId>,
    pub client: ClientName,
}

/// The body of a request that adds partitions to a transaction.
#[derive(Debug, Clone)]
pub struct AddPartitions {
    pub producer: ProducerIdAndEpoch,
    pub partitions: BTreeSet<TopicPartition>,
    /// True if each of the client's transactions has an epoch of its own (transaction version 2).
    pub raises_epoch: bool,
}

/// The body of a request that asks whether a transaction includes partitions.
#[derive(Debug, Clone)]
pub struct VerifyPartitions {
    pub producer: ProducerIdAndEpoch,
    pub partitions: BTreeSet<TopicPartition>,
}

/// The body of an EndTxn request.
#[derive(Debug, Clone)]
pub struct EndTransaction {
    pub producer: ProducerIdAndEpoch,
    /// True to commit, false to abort.
    pub committed: bool,
    /// True if each of the client's transactions has an epoch of its own (transaction version 2).
    pub raises_epoch: bool,
    /// As in [`InitProducer`].
    pub fresh: Option<ProducerId>,
    pub client: ClientName,
}

/// The filters of ListTransactions. An empty one matches all.
#[derive(Debug, Clone, Default)]
pub struct TransactionFilter {
    pub states: Vec<String>,
    pub producers: Vec<ProducerId>,
    /// Only transactions that have been open for longer than this many milliseconds.
    pub longer_than_ms: Option<i64>,
    pub id_pattern: Option<Regex>,
    /// True to list the ids' interruptions too, and only ids that have some.
    pub interrupted: bool,
}

/// A command to the transaction machine.
#[derive(Debug, Clone)]
pub enum Command {
    /// A deadline may have passed.
    Tick,
    /// The log has been replayed: deadlines start again, and markers are written again.
    Loaded,
    /// The cluster's metadata has changed, which does not concern transactions.
    MetadataChanged,
    /// InitProducerId.
    Init(TransactionRequest<InitProducer>),
    /// AddPartitionsToTxn and AddOffsetsToTxn.
    AddPartitions(TransactionRequest<AddPartitions>),
    /// AddPartitionsToTxn that only asks.
    VerifyPartitions(TransactionRequest<VerifyPartitions>),
    /// EndTxn.
    End(TransactionRequest<EndTransaction>),
    /// Markers were written, or their partitions are gone.
    MarkersWritten {
        request_id: RequestId,
        id: TransactionalId,
        /// The producer as in the markers.
        producer: ProducerIdAndEpoch,
        partitions: Vec<TopicPartition>,
    },
    /// ListTransactions, for the ids of this partition.
    List(RequestId, TransactionFilter),
    /// DescribeTransactions, for ids of this partition.
    Describe(RequestId, Vec<TransactionalId>),
}

/// The response to a request.
#[derive(Debug, Clone, PartialEq)]
pub enum TransactionResponse {
    /// The request was refused.
    Refused(ErrorCode),
    /// The request needs a new producer id: it is to be sent again with one.
    NeedsProducerId,
    /// The producer's id and epoch from now on: to [`Command::Init`] and [`Command::End`].
    Producer(ProducerIdAndEpoch),
    /// To [`Command::AddPartitions`]: the transaction includes all of them. To
    /// [`Command::MarkersWritten`].
    Done,
    /// The result for each partition: to [`Command::VerifyPartitions`].
    Verified(Vec<(TopicPartition, ErrorCode)>),
    /// To [`Command::List`].
    Listed(Vec<ListedTransaction>),
    /// To [`Command::Describe`].
    Described(Vec<DescribedTransaction>),
}

/// An action for the shell, once the decision is committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Write a marker in each of the partitions, and answer with [`Command::MarkersWritten`].
    WriteMarkers(Marking),
    /// A transaction is over: whoever waits for that may ask again.
    Completed,
}

/// The markers that end a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Marking {
    /// The partition of `__transaction_state` whose machine has decided it.
    pub decided_in: PartitionId,
    /// The leader epoch in which it was decided.
    pub coordinator_epoch: LeaderEpoch,
    pub id: TransactionalId,
    pub producer: ProducerIdAndEpoch,
    pub committed: bool,
    /// True if the epoch is above that of the transaction's records.
    pub raises_epoch: bool,
    pub partitions: Vec<TopicPartition>,
}
