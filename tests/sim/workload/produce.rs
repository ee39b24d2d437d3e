//! The records of producers, their requests, and the answers.

use std::sync::Arc;

use ottla_protocol::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use ottla_record::{BatchBuilder, Header, RecordError};
use ottla_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Random};
use uuid::Uuid;

use super::recorder::{OperationIndex, written};
use super::{Surroundings, TOPIC};
use crate::checker::history::{Acks, Action, Outcome, Process, Send, TransactionId, Value};
use crate::client::Client;

/// The time that a leader may wait for its followers, in milliseconds.
const TIMEOUT_MS: i32 = 1_500;

/// The most records in a batch.
const RECORDS: u64 = 5;

/// Makes the values of a client's records: no two are alike.
pub struct Author {
    number: u32,
    process: Process,
    random: Arc<dyn Random>,
    written: u32,
    /// The number of records in each batch; none if it is drawn.
    batch_records: Option<u32>,
}

impl Author {
    /// Makes the author with that number, which acts as the client called `name`.
    pub fn new(around: &Surroundings, name: &str, number: u32, random: &Arc<dyn Random>) -> Author {
        let (process, random) = (around.recorder.process(name), Arc::clone(random));
        Author { number, process, random, written: 0, batch_records: None }
    }

    pub fn with_batches_of(self, records: u32) -> Author {
        Author { batch_records: Some(records), ..self }
    }

    /// Returns the values of one batch, and the places in the history where their sends begin.
    pub fn write(
        &mut self,
        around: &Surroundings,
        topic_id: Uuid,
        partition: i32,
        acks: Acks,
        producer: Option<ProducerId>,
    ) -> (Vec<Value>, Vec<OperationIndex>) {
        self.write_in(around, topic_id, partition, acks, producer, None)
    }

    /// As [`Author::write`], within a transaction.
    pub fn write_in(
        &mut self,
        around: &Surroundings,
        topic_id: Uuid,
        partition: i32,
        acks: Acks,
        producer: Option<ProducerId>,
        transaction: Option<TransactionId>,
    ) -> (Vec<Value>, Vec<OperationIndex>) {
        let log = around.recorder.log(topic_id, partition);
        let drawn = 1 + u32::try_from(self.random.below(RECORDS)).unwrap_or(0);
        let count = self.batch_records.unwrap_or(drawn);
        let numbers = self.written..self.written + count;
        self.written += count;
        let upper = u64::from(self.number) << 32;
        let values: Vec<_> = numbers.map(|number| Value(upper | u64::from(number))).collect();
        let send = |value: &Value| Send {
            log,
            value: *value,
            key: None,
            tombstone: false,
            acks,
            producer,
            transaction,
            outcome: Outcome::Unknown,
        };
        let sends = values.iter().map(|value| Action::Send(send(value)));
        let places = sends.map(|send| around.recorder.begin(self.process, send)).collect();
        (values, places)
    }
}

/// Records for one partition.
#[derive(Debug, Clone)]
pub struct Batch {
    pub partition: i32,
    pub values: Vec<Value>,
    /// The producer, and the first record's sequence number.
    pub sequence: Option<(ProducerId, ProducerEpoch, i32)>,
}

/// Returns the number for `acks` in the protocol.
pub fn number(acks: Acks) -> i16 {
    match acks {
        Acks::Zero => 0,
        Acks::One => 1,
        Acks::All => -1,
    }
}

/// Makes a request with the batches for the topic of that id.
pub fn request(
    around: &Surroundings,
    topic_id: Uuid,
    acks: Acks,
    batches: &[Batch],
) -> Result<ProduceRequest, RecordError> {
    make(around, topic_id, acks, batches, None)
}

/// Makes a request with batches in a transaction of that id.
pub fn transactional(
    around: &Surroundings,
    transactional_id: &str,
    topic_id: Uuid,
    batches: &[Batch],
) -> Result<ProduceRequest, RecordError> {
    make(around, topic_id, Acks::All, batches, Some(transactional_id))
}

fn make(
    around: &Surroundings,
    topic_id: Uuid,
    acks: Acks,
    batches: &[Batch],
    transactional_id: Option<&str>,
) -> Result<ProduceRequest, RecordError> {
    let (now, extras) = (around.timestamp(), around.plan.extras);
    let padding = (around.plan.padding_bytes > 0).then(|| Header {
        key: "padding".into(),
        value: Some(vec![7; around.plan.padding_bytes].into()),
    });
    let mut partition_data = Vec::new();
    for batch in batches {
        let mut builder = BatchBuilder::new(Offset::ZERO);
        if let Some((id, epoch, sequence)) = batch.sequence {
            builder = builder.producer(id, epoch, sequence);
        }
        if transactional_id.is_some() {
            builder = builder.transactional();
        }
        for value in &batch.values {
            let (key, delay) = (extras.key(*value), extras.delay(*value, now));
            let key = key.as_ref().map(String::as_bytes);
            let headers: Vec<Header> = delay.into_iter().chain(padding.clone()).collect();
            builder.push(now, key, Some(&written(*value)), &headers)?;
        }
        let records = Some(builder.build()?);
        partition_data.push(PartitionProduceData { index: batch.partition, records });
    }
    // Older versions name the topic.
    let topic = TopicProduceData { name: TOPIC.into(), topic_id, partition_data };
    let (acks, timeout_ms) = (number(acks), TIMEOUT_MS);
    let transactional_id = transactional_id.map(Into::into);
    Ok(ProduceRequest { transactional_id, acks, timeout_ms, topic_data: vec![topic] })
}

/// Returns the base offset of the batch for one partition, or its error.
pub fn answer(response: &ProduceResponse, partition: i32) -> Result<Offset, ErrorCode> {
    let mut answers = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    let Some(answer) = answers.find(|answer| answer.index == partition) else {
        return Err(ErrorCode::UnknownServerError);
    };
    match ErrorCode::from_code(answer.error_code) {
        Some(ErrorCode::None) => Ok(Offset(answer.base_offset)),
        Some(error) => Err(error),
        None => Err(ErrorCode::UnknownServerError),
    }
}

/// True if the leader refused before it appended anything. After most other errors the records may
/// be in the log, and may stay: the leader may have been deposed while they waited for its
/// followers.
pub fn is_refusal(error: ErrorCode) -> bool {
    matches!(error, ErrorCode::NotEnoughReplicas | ErrorCode::OutOfOrderSequenceNumber)
}

/// Writes one batch, in one attempt.
pub async fn write(
    around: &Surroundings,
    client: &mut Client,
    author: &mut Author,
    topic: &str,
    partition: i32,
) -> Result<(), String> {
    let (topic_id, leader) = client.leader(topic, partition).await.ok_or("no leader")?;
    let (values, sends) = author.write(around, topic_id, partition, Acks::All, None);
    let batches = [Batch { partition, values, sequence: None }];
    let request = request(around, topic_id, Acks::All, &batches);
    let request = request.map_err(|it| it.to_string())?;
    let response = client.ask(&leader, &request).await.map_err(|it| it.to_string())?;
    let first = answer(&response, partition).map_err(|code| format!("{code:?}"))?;
    for (send, nth) in sends.into_iter().zip(0..) {
        around.recorder.sent(send, Outcome::Acknowledged(Some(first.plus(nth))));
    }
    Ok(())
}
