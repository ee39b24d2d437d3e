//! A reader of one partition, and a consumer that reads one from its start.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ottla_net::HostPort;
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_record::{RecordError, batches};
use ottla_types::{ErrorCode, Offset, ProducerId};
use uuid::Uuid;

use super::recorder::read;
use super::{Surroundings, TOPIC};
use crate::checker::history::{Action, Log, Outcome, Polled, Process, Value};
use crate::client::Client;

/// The timestamps that stand in ListOffsets for the start of the log and for its end.
pub const EARLIEST: i64 = -2;
pub const LATEST: i64 = -1;

/// Reads `partition` until `until`, each record once.
pub async fn run(
    around: Surroundings,
    number: u32,
    partition: i32,
    until: Duration,
) -> turmoil::Result {
    let name = format!("r{number}");
    let (process, mut client) = (around.recorder.process(&name), around.client(&name));
    let mut reader = Reader::new(around.clone(), process, TOPIC, partition, Offset::ZERO);
    if number.is_multiple_of(2) {
        reader = reader.of_committed();
    }
    let mut assigned = false;
    while around.trace.now() < until {
        let Some((topic_id, leader)) = client.leader(TOPIC, partition).await else {
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        if !std::mem::replace(&mut assigned, true) {
            reader.assign(topic_id);
        }
        reader.poll(&mut client, topic_id, &leader).await?;
    }
    Ok(())
}

/// A client's position in one partition.
pub struct Reader {
    around: Surroundings,
    process: Process,
    topic: &'static str,
    partition: i32,
    offset: Offset,
    /// Reads committed records only.
    committed: bool,
}

impl Reader {
    /// Makes a reader that goes on at `offset`.
    pub fn new(
        around: Surroundings,
        process: Process,
        topic: &'static str,
        partition: i32,
        offset: Offset,
    ) -> Reader {
        Reader { around, process, topic, partition, offset, committed: false }
    }

    /// The same reader, which skips what is not committed.
    pub fn of_committed(self) -> Reader {
        Reader { committed: true, ..self }
    }

    /// Returns the next offset to read.
    pub fn offset(&self) -> Offset {
        self.offset
    }

    /// Records that its client has this partition and no other, and begins here.
    pub fn assign(&self, topic_id: Uuid) {
        let log = self.around.recorder.log(topic_id, self.partition);
        self.note(Action::Assign { logs: [log].into(), subscribed: false });
        self.note(Action::Seek { log, to: self.offset });
    }

    /// Fetches the next records from the leader.
    pub async fn poll(
        &mut self,
        client: &mut Client,
        topic_id: Uuid,
        leader: &HostPort,
    ) -> turmoil::Result {
        let log = self.around.recorder.log(topic_id, self.partition);
        let (committed, outcome) = (self.committed, Outcome::Unknown);
        let place = self.around.recorder.begin(self.process, Action::Poll { committed, outcome });
        let answer = client.ask(leader, &self.fetch(topic_id)).await;
        let fetched = answer.ok().and_then(|answer| {
            answer.responses.into_iter().flat_map(|topic| topic.partitions).next()
        });
        match fetched.map(|fetched| (ErrorCode::from_code(fetched.error_code), fetched)) {
            Some((Some(ErrorCode::None), fetched)) => {
                let polled = match self.take(log, fetched) {
                    // The batch has rotted since the leader wrote it. It cannot be read until that
                    // is found and mended there.
                    Err(RecordError::Checksum { .. }) => {
                        tokio::time::sleep(Duration::from_millis(100)).await;
                        return Ok(());
                    }
                    taken => taken?,
                };
                let Some((last, _)) = polled.records.last() else { return Ok(()) };
                self.around.responses.read(leader, topic_id, self.partition, last.0);
                self.around.recorder.answered();
                self.around.recorder.end(place, |action| {
                    if let Action::Poll { outcome, .. } = action {
                        *outcome = Outcome::Acknowledged(vec![polled]);
                    }
                });
            }
            Some((Some(ErrorCode::OffsetOutOfRange), _)) => self.reset(client, log, leader).await,
            _ => {
                client.forget(self.topic);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        Ok(())
    }

    fn fetch(&self, topic_id: Uuid) -> FetchRequest {
        let wanted = FetchPartition {
            partition: self.partition,
            fetch_offset: self.offset.0,
            partition_max_bytes: 4_096,
            ..Default::default()
        };
        let topic = FetchTopic { topic_id, partitions: vec![wanted], ..Default::default() };
        FetchRequest {
            max_wait_ms: 200,
            min_bytes: 1,
            isolation_level: i8::from(self.committed),
            topics: vec![topic],
            ..Default::default()
        }
    }

    /// Takes the next records from an answer.
    fn take(&mut self, log: Log, fetched: PartitionData) -> Result<Polled, RecordError> {
        let from = self.offset;
        let aborted = fetched.aborted_transactions.unwrap_or_default().into_iter();
        let aborted = aborted.map(|it| (ProducerId(it.producer_id), Offset(it.first_offset)));
        let aborted: Vec<_> = aborted.collect();
        let (records, next) = records(&fetched.records.unwrap_or_default().held, from, &aborted)?;
        self.offset = next;
        Ok(Polled { log, from, records })
    }

    /// Goes on at the present start of the log.
    async fn reset(&mut self, client: &mut Client, log: Log, leader: &HostPort) {
        match end_of_log(client, leader, self.topic, self.partition, EARLIEST).await {
            Some(start) => {
                self.offset = start;
                self.note(Action::Seek { log, to: start });
            }
            None => client.forget(self.topic),
        }
    }

    fn note(&self, action: Action) {
        let place = self.around.recorder.begin(self.process, action);
        self.around.recorder.end(place, |_| {});
    }
}

/// Asks a leader where its log begins or ends: `timestamp` says which.
pub async fn end_of_log(
    client: &mut Client,
    leader: &HostPort,
    topic: &'static str,
    partition: i32,
    timestamp: i64,
) -> Option<Offset> {
    let partition =
        ListOffsetsPartition { partition_index: partition, timestamp, ..Default::default() };
    let topic = ListOffsetsTopic { name: topic.into(), partitions: vec![partition] };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![topic],
        timeout_ms: 1_000,
        ..Default::default()
    };
    let answer = client.ask(leader, &request).await.ok()?;
    let mut found = answer.topics.into_iter().flat_map(|topic| topic.partitions);
    found.next().filter(|found| found.error_code == 0).map(|found| Offset(found.offset))
}

/// Returns the records from `from` on, and the offset at which to go on. `aborted` has the aborted
/// transactions among them, each with its producer and its first offset: their records are left out.
pub fn records(
    bytes: &Bytes,
    from: Offset,
    aborted: &[(ProducerId, Offset)],
) -> Result<(Vec<(Offset, Value)>, Offset), RecordError> {
    let (mut records, mut next) = (Vec::new(), from);
    let mut ended: BTreeMap<ProducerId, Offset> = BTreeMap::new();
    for batch in batches(bytes) {
        let batch = batch?;
        batch.verify_crc()?;
        let (producer, last) = (batch.header.producer_id, batch.header.last_offset());
        // A transaction lasts from its first record to the producer's next marker.
        let since = ended.get(&producer).copied().unwrap_or(Offset(-1));
        let is_aborted = batch.header.is_transactional()
            && aborted.iter().any(|(id, first)| *id == producer && (since..=last).contains(first));
        if batch.header.is_control() {
            ended.insert(producer, last);
        }
        for record in batch.records()? {
            if record.offset < from || batch.header.is_control() || is_aborted {
                continue;
            }
            let value = record.value.as_deref().and_then(read);
            let value = value.ok_or(RecordError::Invalid("a record that nobody wrote"))?;
            records.push((record.offset, value));
        }
        next = next.max(batch.header.next_offset());
    }
    Ok((records, next))
}
