//! The footer of an object. Pure.
//!
//! ```text
//! chunk ... chunk | producers | aborted ... aborted | index | trailer
//!                 '-------------------- footer ---------------------'
//! ```
//!
//! The cluster's metadata has the checksum of the index, and the index has those of all other sections. So a reader needs
//! only the object's last bytes and the chunk that it reads, however many producers and transactions there are.

use std::ops::Range;

use uuid::Uuid;

use crate::known::producers::Forgotten;
use crate::known::transactions::AbortedTransaction;
use crate::object::snapshot::ProducerSnapshot;
use crate::stored::format::{AbortedEntry, EpochEntry, ProducerEntry, from_bytes, to_bytes};
use crate::stored::{aborted_entry, aborted_of, producer_entry, producer_state};
use ottla_protocol::Message;
use ottla_types::remote::{ObjectKey, RemoteSegment, RemoteSegmentState};
use ottla_types::{LeaderEpoch, NodeId, Offset, ProducerId, TimestampMs, TopicIdPartition};

/// The last bytes of every object.
const MAGIC: [u8; 4] = *b"OTLA";
/// The size of the index, its checksum, and [`MAGIC`].
const TRAILER_BYTES: usize = 12;
/// Far more than the index of the largest segment. It bounds the read that a damaged trailer can cause.
const MAX_INDEX_BYTES: u64 = 16 << 20;

ottla_protocol::message! {
    /// One chunk of an object, and the list of its aborted transactions.
    pub struct ObjectChunkEntry {
        /// The offset after its last batch. It begins where the chunk before it ends.
        next_offset: i64 [0..];
        max_timestamp: i64 [0..];
        size_bytes: u32 [0..];
        crc: u32 [0..];
        /// 0 if no transaction was aborted there.
        aborted_bytes: u32 [0..];
        aborted_crc: u32 [0..];
    }

    /// The identity of an object, and its sections.
    pub message ObjectIndexEntry (flexible 0) {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        segment_id: Uuid [0..];
        start_offset: i64 [0..];
        /// Oldest first.
        epochs: Vec<EpochEntry> [0..];
        producers_bytes: u32 [0..];
        producers_crc: u32 [0..];
        chunks: Vec<ObjectChunkEntry> [0..];
    }

    /// One producer at the end of an object.
    pub struct ObjectProducer {
        producer_id: i64 [0..];
        state: ProducerEntry [0..];
    }

    /// The producers at the end of an object.
    pub message ObjectProducers (flexible 0) {
        /// The largest producer id whose state was dropped; -1 if none.
        highest_forgotten: i64 [0..];
        /// True if there may be producers that have written before but are unknown.
        is_incomplete: bool [0..];
        producers: Vec<ObjectProducer> [0..];
    }

    /// The aborted transactions that have records in a chunk.
    pub message ObjectAborted (flexible 0) {
        /// By their markers, which may lie behind the object.
        transactions: Vec<AbortedEntry> [0..];
    }
}

/// What is wrong with an object: the end of a sentence about it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ObjectDamage(pub String);

/// Some bytes of an object, with their checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Section {
    pub position: u64,
    pub size_bytes: u32,
    pub crc: u32,
}

impl Section {
    pub fn range(&self) -> Range<u64> {
        self.position..self.position + u64::from(self.size_bytes)
    }

    /// Fails unless `bytes` are the section's. `what` names it for people.
    pub(super) fn check(&self, what: &str, bytes: &[u8]) -> Result<(), ObjectDamage> {
        if bytes.len() == self.size_bytes as usize && crc32c::crc32c(bytes) == self.crc {
            return Ok(());
        }
        let Range { start, end } = self.range();
        Err(ObjectDamage(format!("the checksum of {what} (bytes {start} to {end}) is wrong")))
    }

    fn decode<M: Message>(&self, what: &str, bytes: &[u8]) -> Result<M, ObjectDamage> {
        self.check(what, bytes)?;
        from_bytes(bytes)
            .map_err(|error| ObjectDamage(format!("{what} cannot be read: {}", error.reason)))
    }
}

/// Whole batches of an object, which are read and checked together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkIndex {
    /// A gap that compaction has left belongs to the chunk of the batch behind it.
    pub offsets: Range<Offset>,
    pub max_timestamp: TimestampMs,
    pub batches: Section,
    /// Empty if no transaction was aborted there.
    pub aborted: Section,
}

impl ChunkIndex {
    /// Checks and reads the section [`ChunkIndex::aborted`].
    pub fn decode_aborted(&self, bytes: &[u8]) -> Result<Vec<AbortedTransaction>, ObjectDamage> {
        if self.aborted.size_bytes == 0 {
            return Ok(Vec::new());
        }
        let list: ObjectAborted = self.aborted.decode("its aborted transactions", bytes)?;
        Ok(list.transactions.iter().map(aborted_of).collect())
    }
}

/// The sections of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectIndex {
    /// Never empty, and without gaps in offsets or bytes.
    pub chunks: Vec<ChunkIndex>,
    pub producers: Section,
    /// The leader epochs of its records, so that the object can be understood without the cluster's metadata.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl ObjectIndex {
    /// The number of the object's last bytes that [`ObjectIndex::decode`] needs, as `tail`, which is some of them, says.
    pub fn tail_bytes(segment: &RemoteSegment, tail: &[u8]) -> Result<u64, ObjectDamage> {
        let (size_bytes, crc) = trailer_of(tail)?;
        if crc != segment.footer_crc {
            return Err(ObjectDamage("its footer is not the one that was uploaded".to_owned()));
        }
        if size_bytes > u64::from(segment.footer_bytes).min(MAX_INDEX_BYTES) {
            return Err(too_large(size_bytes));
        }
        Ok(size_bytes)
    }

    /// Reads the index from an object's last bytes, and checks that it is the one that `segment` stands for.
    pub fn decode(
        partition: TopicIdPartition,
        segment: &RemoteSegment,
        tail: &[u8],
    ) -> Result<Self, ObjectDamage> {
        let tail_bytes = Self::tail_bytes(segment, tail)?;
        let size_bytes = tail_bytes as usize - TRAILER_BYTES;
        let position = segment.size_bytes() - tail_bytes;
        let section = Section { position, size_bytes: size_bytes as u32, crc: segment.footer_crc };
        let end = tail.len() - TRAILER_BYTES;
        let entry: ObjectIndexEntry =
            section.decode("its index", &tail[end.saturating_sub(size_bytes)..end])?;
        let identity = (partition.topic_id.0, partition.partition.0, segment.id.0);
        if (entry.topic_id, entry.partition, entry.segment_id) != identity {
            return Err(ObjectDamage("it was uploaded under another key".to_owned()));
        }
        let (index, end) = Self::lay_out(&entry);
        let offsets = index.chunks.first().zip(index.chunks.last());
        let offsets = offsets.map(|(first, last)| first.offsets.start..last.offsets.end);
        let fits = offsets == Some(segment.offsets())
            && index.chunks.iter().all(|chunk| !chunk.offsets.is_empty())
            && index.producers.position == segment.data_bytes
            && end == position;
        if !fits {
            return Err(ObjectDamage("its index has other offsets or sizes".to_owned()));
        }
        Ok(index)
    }

    /// The number of an object's last bytes that [`ObjectIndex::describe`] needs, as `tail`, which is some of them, says.
    pub fn bytes_to_describe(tail: &[u8]) -> Result<u64, ObjectDamage> {
        match trailer_of(tail)?.0 {
            size_bytes @ ..=MAX_INDEX_BYTES => Ok(size_bytes),
            size_bytes => Err(too_large(size_bytes)),
        }
    }

    /// Describes an object that the cluster's metadata lacks, from its key, its size and its last bytes.
    pub fn describe(
        key: &ObjectKey,
        size_bytes: u64,
        tail: &[u8],
    ) -> Result<RemoteSegment, ObjectDamage> {
        let (tail_bytes, footer_crc) = trailer_of(tail)?;
        let start = (tail.len() as u64).checked_sub(tail_bytes).ok_or(too_large(tail_bytes))?;
        let bytes = &tail[start as usize..tail.len() - TRAILER_BYTES];
        let position = size_bytes.saturating_sub(tail_bytes);
        let section = Section { position, size_bytes: bytes.len() as u32, crc: footer_crc };
        let (index, _) = Self::lay_out(&section.decode("its index", bytes)?);
        let data_bytes = index.producers.position;
        let footer_bytes = size_bytes.checked_sub(data_bytes).and_then(|it| it.try_into().ok());
        let segment = RemoteSegment {
            id: key.id,
            state: RemoteSegmentState::CopyFinished,
            start_offset: key.start_offset,
            next_offset: key.next_offset,
            max_timestamp: index
                .chunks
                .iter()
                .map(|it| it.max_timestamp)
                .fold(TimestampMs::NONE, Ord::max),
            broker: NodeId::NONE,
            leader_epoch: key.leader_epoch,
            epochs: index.epochs.into(),
            data_bytes,
            footer_bytes: footer_bytes.unwrap_or(0),
            footer_crc,
            upload_id: None,
        };
        Self::decode(key.partition, &segment, tail).map(|_| segment)
    }

    /// Gives each section its position. Also returns the position behind the last.
    fn lay_out(entry: &ObjectIndexEntry) -> (Self, u64) {
        let next = |position: &mut u64, size_bytes: u32, crc: u32| {
            let section = Section { position: *position, size_bytes, crc };
            *position = section.range().end;
            section
        };
        let mut in_data = 0;
        let mut in_footer: u64 = entry.chunks.iter().map(|it| u64::from(it.size_bytes)).sum();
        let producers = next(&mut in_footer, entry.producers_bytes, entry.producers_crc);
        let mut start = entry.start_offset;
        let chunks = entry.chunks.iter().map(|chunk| ChunkIndex {
            offsets: Offset(std::mem::replace(&mut start, chunk.next_offset))
                ..Offset(chunk.next_offset),
            max_timestamp: TimestampMs(chunk.max_timestamp),
            batches: next(&mut in_data, chunk.size_bytes, chunk.crc),
            aborted: next(&mut in_footer, chunk.aborted_bytes, chunk.aborted_crc),
        });
        let chunks = chunks.collect();
        let epochs = entry.epochs.iter().map(|it| (LeaderEpoch(it.epoch), Offset(it.start_offset)));
        (Self { chunks, producers, epochs: epochs.collect() }, in_footer)
    }

    /// The chunks that end above `offset`.
    pub fn chunks_from(&self, offset: Offset) -> &[ChunkIndex] {
        &self.chunks[self.chunks.partition_point(|chunk| chunk.offsets.end <= offset)..]
    }

    /// Checks and reads the section [`ObjectIndex::producers`].
    pub fn decode_producers(&self, bytes: &[u8]) -> Result<ProducerSnapshot, ObjectDamage> {
        let ObjectProducers { highest_forgotten, is_incomplete, producers } =
            self.producers.decode("its producers", bytes)?;
        let states =
            producers.into_iter().map(|it| (ProducerId(it.producer_id), producer_state(it.state)));
        let highest = (highest_forgotten >= 0).then_some(ProducerId(highest_forgotten));
        let forgotten = Forgotten { highest, incomplete: is_incomplete };
        Ok(ProducerSnapshot { states: states.collect(), forgotten })
    }
}

/// Returns the size of the index with the trailer, and the index's checksum.
fn trailer_of(tail: &[u8]) -> Result<(u64, u32), ObjectDamage> {
    let trailer = tail.last_chunk::<TRAILER_BYTES>().filter(|it| it.ends_with(&MAGIC));
    let Some(&[a, b, c, d, e, f, g, h, ..]) = trailer else {
        return Err(ObjectDamage("it does not end with a footer".to_owned()));
    };
    let size_bytes = u64::from(u32::from_be_bytes([a, b, c, d])) + TRAILER_BYTES as u64;
    Ok((size_bytes, u32::from_be_bytes([e, f, g, h])))
}

fn too_large(size_bytes: u64) -> ObjectDamage {
    ObjectDamage(format!("its footer claims an index of {size_bytes} bytes"))
}

pub(super) fn encode_producers(snapshot: &ProducerSnapshot) -> Vec<u8> {
    let producers = snapshot.states.iter();
    let producers = producers
        .map(|(id, state)| ObjectProducer { producer_id: id.0, state: producer_entry(state) });
    to_bytes(&ObjectProducers {
        highest_forgotten: snapshot.forgotten.highest.map_or(-1, |id| id.0),
        is_incomplete: snapshot.forgotten.incomplete,
        producers: producers.collect(),
    })
}

pub(super) fn encode_aborted(aborted: &[AbortedTransaction]) -> Vec<u8> {
    if aborted.is_empty() {
        return Vec::new();
    }
    to_bytes(&ObjectAborted { transactions: aborted.iter().map(aborted_entry).collect() })
}

/// Returns the index with the trailer, and the checksum for the cluster's metadata.
pub(super) fn encode_index(entry: &ObjectIndexEntry) -> (Vec<u8>, u32) {
    let mut bytes = to_bytes(entry);
    let (size_bytes, crc) = (bytes.len() as u32, crc32c::crc32c(&bytes));
    bytes.extend([size_bytes.to_be_bytes(), crc.to_be_bytes(), MAGIC].as_flattened());
    (bytes, crc)
}
