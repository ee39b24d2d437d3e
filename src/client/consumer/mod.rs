//! The consumer of assigned partitions. It fetches one response ahead, and decodes records as the
//! caller takes them.
//!
//! - [`Consumer`]: assignment, starting positions, returning records
//! - [`seeking`]: the consumer whose positions can be read and changed
//! - [`fetcher`]: one fetch at a time to each leader, positions, leader changes
//! - [`group`]: the consumer that is a member of a group
//! - [`decode`]: decodes batches into records, without aborted transactions

pub(crate) mod decode;
pub(crate) mod fetcher;
pub mod group;
pub mod seeking;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::error::ClientFailure;
use crate::options::ConsumerOptions;
use decode::Decoder;
use fetcher::Fetcher;
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};

/// The most that is decoded ahead of the caller. At least one record is, however large it is.
const READY_RECORDS: usize = 1_000;
const READY_BYTES: usize = 256 << 10;
/// The code for the end of the log in ListOffsets.
const LATEST: i64 = -1;
/// The code for the start of the log in ListOffsets.
const EARLIEST: i64 = -2;

/// The starting position in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// The first record in the log.
    Earliest,
    /// The next record to be written.
    Latest,
    At(Offset),
}

#[derive(Debug)]
pub struct Consumer {
    fetcher: Fetcher,
    decoder: Option<Decoder>,
    ready: VecDeque<ConsumedRecord>,
    /// The offset after the last record that was decoded from each partition.
    positions: BTreeMap<TopicPartition, Offset>,
    options: ConsumerOptions,
}

impl Consumer {
    /// Finds the starting positions. It fetches once records are wanted.
    pub async fn start(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        assignment: Vec<(TopicPartition, Start)>,
    ) -> Result<Self, ClientFailure> {
        let mut positions = Vec::new();
        for (topic_partition, start) in assignment {
            let offset = match start {
                Start::At(offset) => offset,
                Start::Earliest => {
                    list_offset(&cluster, &topic_partition, EARLIEST, &options).await?
                }
                Start::Latest => list_offset(&cluster, &topic_partition, LATEST, &options).await?,
            };
            positions.push((topic_partition, offset));
        }
        let fetcher = Fetcher::new(cluster, options.clone(), positions);
        let positions = BTreeMap::new();
        Ok(Self { fetcher, decoder: None, ready: VecDeque::new(), positions, options })
    }

    /// Waits for the next record. May be dropped and called again.
    pub async fn next(&mut self) -> Result<ConsumedRecord, ClientFailure> {
        loop {
            if let Some(record) = self.ready.pop_front() {
                return Ok(record);
            }
            self.fill().await?;
        }
    }

    /// Takes the records that are ready, without waiting.
    pub fn take_ready(&mut self) -> impl Iterator<Item = ConsumedRecord> + '_ {
        self.ready.drain(..)
    }

    /// The next record, if one is ready.
    pub fn peek(&self) -> Option<&ConsumedRecord> {
        self.ready.front()
    }

    /// Takes a record if one is ready, without waiting.
    pub fn take_one(&mut self) -> Option<ConsumedRecord> {
        self.ready.pop_front()
    }

    /// Waits until a record is ready. May be dropped and called again.
    pub async fn fill_until_ready(&mut self) -> Result<(), ClientFailure> {
        while self.ready.is_empty() {
            self.fill().await?;
        }
        Ok(())
    }

    /// The offset up to which a partition was read. Markers and compacted records count, too.
    pub fn position(&self, topic_partition: &TopicPartition) -> Option<Offset> {
        self.positions.get(topic_partition).copied()
    }

    /// Decodes some more records, after waiting for a response if none is left. May be dropped and
    /// called again.
    pub async fn fill(&mut self) -> Result<(), ClientFailure> {
        if self.decoder.is_none() {
            self.decoder = Some(Decoder::new(self.fetcher.next().await?, &self.options));
        }
        let is_in_batch = self.decoder.as_ref().is_some_and(Decoder::has_open_batch);
        let _turn = match &self.options.memory {
            Some(memory) if !is_in_batch => {
                let turn = memory.pressure.during(memory.unpacking.reserve(1)).await;
                Some((turn, memory.unpacked.reserve(1).await))
            }
            _ => None,
        };
        // After an error nothing is skipped: the next call meets it again.
        self.decode(!is_in_batch).inspect_err(|_| self.release_memory())
    }

    fn decode(&mut self, may_unpack: bool) -> Result<(), ClientFailure> {
        let Some(decoder) = &mut self.decoder else { return Ok(()) };
        let (mut count, mut size_bytes, mut has_more) = (0, 0, true);
        while has_more && count < READY_RECORDS && size_bytes < READY_BYTES {
            match decoder.next_record()? {
                Some(record) => {
                    count += 1;
                    size_bytes += record.size_bytes() + size_of_val(&record.headers[..]);
                    self.ready.push_back(record);
                }
                None if may_unpack => has_more = decoder.open_batch()?,
                None => break,
            }
        }
        self.positions.insert(decoder.topic_partition.clone(), decoder.next_offset);
        if !has_more {
            self.decoder = None;
        }
        Ok(())
    }

    /// Drops the records that were not taken yet. They are fetched again when they are wanted.
    pub fn release_memory(&mut self) {
        let ready = std::mem::take(&mut self.ready).into_iter();
        let ready = ready
            .map(|it| (TopicPartition { topic: it.topic, partition: it.partition }, it.offset));
        let undecoded = self.decoder.take().map(|it| (it.topic_partition, it.next_offset));
        self.fetcher.rewind(ready.chain(undecoded).inspect(|(topic_partition, offset)| {
            if let Some(position) = self.positions.get_mut(topic_partition) {
                *position = (*position).min(*offset);
            }
        }));
    }
}

/// Asks a partition's leader for the start or the end of its log.
pub(super) async fn list_offset(
    cluster: &Cluster,
    topic_partition: &TopicPartition,
    timestamp: i64,
    options: &ConsumerOptions,
) -> Result<Offset, ClientFailure> {
    let TopicPartition { topic, partition } = topic_partition;
    cluster.topic(topic, false).await?;
    cluster
        .retry(&format!("the offsets of {topic_partition}"), || async {
            let known = cluster.partition(topic, *partition);
            let leader: Option<(NodeId, LeaderEpoch)> =
                known.and_then(|known| Some((known.leader?, known.leader_epoch)));
            let outcome = match leader {
                None => Err(ClientFailure::Refused {
                    code: ErrorCode::LeaderNotAvailable,
                    message: None,
                }),
                Some((leader, epoch)) => {
                    let request = ListOffsetsRequest {
                        replica_id: NodeId::NONE.0,
                        isolation_level: i8::from(options.is_read_committed),
                        topics: vec![ListOffsetsTopic {
                            name: topic.as_str().into(),
                            partitions: vec![ListOffsetsPartition {
                                partition_index: partition.0,
                                current_leader_epoch: epoch.0,
                                timestamp,
                            }],
                        }],
                        ..Default::default()
                    };
                    call_list_offsets(cluster, leader, &request).await
                }
            };
            if outcome.as_ref().is_err_and(ClientFailure::is_retriable) {
                cluster.refresh(Some(std::slice::from_ref(topic)), false).await?;
            }
            outcome
        })
        .await
}

async fn call_list_offsets(
    cluster: &Cluster,
    leader: NodeId,
    request: &ListOffsetsRequest,
) -> Result<Offset, ClientFailure> {
    let response = cluster.broker(leader).await?.call(request).await?;
    let partition = response
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .next()
        .ok_or(ClientFailure::Unsupported("an answer for this partition"))?;
    ClientFailure::check(partition.error_code, None)?;
    Ok(Offset(partition.offset))
}
