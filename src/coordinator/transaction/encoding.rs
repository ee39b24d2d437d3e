//! Encodes and decodes records as Kafka stores them in `__transaction_state`: a `TransactionLogKey`
//! of version 0, and a `TransactionLogValue` of version 1, which has tagged fields. Version 0 is read
//! too.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::transaction::ids::TransactionalId;
use crate::transaction::interruption::{ClientName, Interruption, InterruptionCause};
use crate::transaction::record::TransactionRecord;
use crate::transaction::state::{State, Transaction};
use ottla_protocol::message;
use ottla_protocol::{DecodeError, Message, Reader, Str, Writer};
use ottla_types::ids::by_topic;
use ottla_types::{
    ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs, TopicName, TopicPartition,
};

/// The only kind of key, and its version.
const TRANSACTION: i16 = 0;

/// The version in which values are written.
const VALUE_VERSION: i16 = 1;

/// `ClientTransactionVersion` of clients whose transactions have an epoch each.
const RAISES_EPOCH: i16 = 2;

message! {
    /// The key of a transactional id.
    pub message TransactionLogKey (flexible i16::MAX) {
        transactional_id: Str [0..];
    }

    /// The state of a transactional id.
    pub message TransactionLogValue (flexible 1) {
        producer_id: i64 [0..];
        previous_producer_id: i64 [1.., tag 0] = -1;
        next_producer_id: i64 [1.., tag 1] = -1;
        producer_epoch: i16 [0..];
        next_producer_epoch: i16 [1.., tag 3] = -1;
        transaction_timeout_ms: i32 [0..];
        transaction_status: i8 [0..];
        transaction_partitions: Option<Vec<TransactionLogTopic>> [0.., nullable 0..];
        transaction_last_update_timestamp_ms: i64 [0..];
        transaction_start_timestamp_ms: i64 [0..];
        client_transaction_version: i16 [1.., tag 2];
        /// Ottla's own, like the next field: Kafka and its tools skip them.
        client: Option<Str> [1.., tag 10_001];
        interruptions: Vec<StoredInterruption> [1.., tag 10_000];
    }

    /// An abort or a fenced producer, or several alike in a row.
    pub struct StoredInterruption {
        cause: i8 [1..];
        at_ms: i64 [1..];
        producer_id: i64 [1..];
        producer_epoch: i16 [1..];
        client: Option<Str> [1..];
        times: i32 [1..];
    }

    /// The partitions of one topic in a transaction.
    pub struct TransactionLogTopic {
        topic: Str [0..];
        partition_ids: Vec<i32> [0..];
    }
}

/// Returns a record's key and value. A tombstone has no value.
pub(super) fn encode(record: &TransactionRecord) -> (Bytes, Option<Bytes>) {
    let key = TransactionLogKey { transactional_id: Str::from(&*record.id) };
    (versioned(&key, TRANSACTION), record.value.as_ref().map(value_bytes))
}

fn value_bytes(transaction: &Transaction) -> Bytes {
    let topics = by_topic(&transaction.partitions).into_iter().map(|(topic, partition_ids)| {
        TransactionLogTopic { topic: Str::from(topic), partition_ids }
    });
    let value = TransactionLogValue {
        producer_id: transaction.producer.id.0,
        previous_producer_id: transaction.previous_id.0,
        next_producer_id: transaction.next_id.0,
        producer_epoch: transaction.producer.epoch.0,
        next_producer_epoch: -1,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state.number(),
        // Kafka has no list for an id without a transaction.
        transaction_partitions: (transaction.state != State::Empty).then(|| topics.collect()),
        transaction_last_update_timestamp_ms: transaction.updated_at.0,
        transaction_start_timestamp_ms: transaction.started_at.0,
        client_transaction_version: if transaction.raises_epoch { RAISES_EPOCH } else { 0 },
        client: transaction.client.as_deref().map(Str::from),
        interruptions: transaction.interruptions.iter().map(stored).collect(),
    };
    versioned(&value, VALUE_VERSION)
}

fn stored(it: &Interruption) -> StoredInterruption {
    StoredInterruption {
        cause: it.cause.number(),
        at_ms: it.at.0,
        producer_id: it.producer.id.0,
        producer_epoch: it.producer.epoch.0,
        client: it.client.as_deref().map(Str::from),
        times: i32::try_from(it.times).unwrap_or(i32::MAX),
    }
}

/// Returns none if a later version added the cause.
fn read_interruption(stored: &StoredInterruption) -> Option<Interruption> {
    Some(Interruption {
        cause: InterruptionCause::from_number(stored.cause)?,
        at: TimestampMs(stored.at_ms),
        producer: ProducerIdAndEpoch::new(stored.producer_id, stored.producer_epoch),
        client: stored.client.as_deref().map(ClientName::from),
        times: u32::try_from(stored.times).unwrap_or(1),
    })
}

fn versioned<M: Message>(message: &M, version: i16) -> Bytes {
    let mut writer = Writer::new();
    writer.put(&version.to_be_bytes());
    // Ids are checked to fit before they get here, and topics' names are short.
    let written = message.encode(&mut writer, version);
    debug_assert!(written.is_ok(), "{written:?}");
    writer.into_bytes()
}

/// Decodes a record. Returns `None` if its kind is not known.
///
/// # Errors
/// The bytes are damaged, or the value has a version or state that Kafka 4.4 does not store.
pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<TransactionRecord>, DecodeError> {
    let mut key = Reader::new(key);
    if key.i16()? != TRANSACTION {
        return Ok(None);
    }
    let id = TransactionLogKey::decode(&mut key, TRANSACTION)?.transactional_id;
    let value = value.map(read_value).transpose()?;
    Ok(Some(TransactionRecord { id: TransactionalId::from(&*id), value }))
}

fn read_value(value: Bytes) -> Result<Transaction, DecodeError> {
    let mut reader = Reader::new(value);
    let version = reader.i16()?;
    if !(0..=1).contains(&version) {
        return Err(DecodeError::UnknownVersion(version));
    }
    let value = TransactionLogValue::decode(&mut reader, version)?;
    let state = State::from_number(value.transaction_status);
    let mut partitions = BTreeSet::new();
    for topic in value.transaction_partitions.unwrap_or_default() {
        let name = TopicName::new(&topic.topic);
        let ids = topic.partition_ids.into_iter();
        partitions.extend(ids.map(|partition| TopicPartition::new(name.clone(), partition)));
    }
    Ok(Transaction {
        producer: ProducerIdAndEpoch::new(value.producer_id, value.producer_epoch),
        last_epoch: ProducerEpoch::NONE,
        previous_id: ProducerId(value.previous_producer_id),
        next_id: ProducerId(value.next_producer_id),
        timeout_ms: value.transaction_timeout_ms,
        state: state.ok_or(DecodeError::UnknownVersion(value.transaction_status.into()))?,
        partitions,
        started_at: TimestampMs(value.transaction_start_timestamp_ms),
        updated_at: TimestampMs(value.transaction_last_update_timestamp_ms),
        raises_epoch: value.client_transaction_version >= RAISES_EPOCH,
        client: value.client.as_deref().map(ClientName::from),
        interruptions: value.interruptions.iter().filter_map(read_interruption).collect(),
    })
}
