//! A tiered log, and the objects that are made from it.

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use crate::testing::world::*;
use crate::{
    AppendOrigin, CheckedChunk, Log, LogDirectory, ObjectDamage, ObjectIndex, ObjectWriter,
    ProducerSnapshot, ReadError, Section, UploadCandidate,
};
use ottla_record::{BatchBuilder, EndTransactionMarker};
use ottla_topic_config::TopicConfig;
use ottla_types::remote::{RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use ottla_types::{
    LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicIdPartition,
};

pub const NO_LIMIT: Offset = Offset(i64::MAX);

/// An object, and what the cluster would know of it.
#[derive(Clone)]
pub struct Object {
    pub segment: RemoteSegment,
    pub bytes: Bytes,
    pub producers: ProducerSnapshot,
}

/// A tiered log, from which objects are made.
pub struct Sample {
    pub world: World,
    pub directory: Arc<LogDirectory>,
    pub log: Arc<Log>,
}

impl Sample {
    pub fn new(segment_bytes: u64) -> Self {
        let mut config = TopicConfig { segment_bytes, ..TopicConfig::default() };
        config.remote.is_enabled = true;
        config.remote.local_retention_bytes = Some(0);
        Self::with(config)
    }

    pub fn with(config: TopicConfig) -> Self {
        let world = World::new();
        let directory = world.open();
        let log = directory.create(&orders(), TOPIC_ID, config).unwrap();
        Self { world, directory, log }
    }

    pub fn partition(&self) -> TopicIdPartition {
        self.log.topic_id_partition()
    }

    /// Appends a batch whose records are so many milliseconds younger than the world, with values of `value_bytes`.
    pub fn append(&self, epoch: i32, times: &[i64], value_bytes: usize) {
        let mut builder = BatchBuilder::new(Offset::ZERO);
        for time in times {
            builder
                .push(TimestampMs(START.0 + time), None, Some(&vec![7; value_bytes]), &[])
                .unwrap();
        }
        self.append_batch(builder.build().unwrap(), epoch);
    }

    pub fn append_batch(&self, batch: Bytes, epoch: i32) {
        self.log.assign_epoch_blocking(LeaderEpoch(epoch)).unwrap();
        self.log.append_as_leader(batch, LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
    }

    /// Appends transactions that overlap. Most are aborted, and none stays open.
    pub fn append_transactions(&self, batches: usize, seed: u64) {
        write_transactions(&self.log, batches, seed);
        for (id, _) in self.log.open_transactions() {
            self.abort(id);
        }
        self.log.set_high_watermark(self.log.log_end_offset());
    }

    pub fn abort(&self, id: ProducerId) {
        let marker = EndTransactionMarker { committed: false, coordinator_epoch: EPOCH };
        let marker = marker.batch(START, id, ProducerEpoch(0)).unwrap();
        self.log.append_as_leader(marker, EPOCH, AppendOrigin::Coordinator).unwrap();
    }

    pub fn seal(&self) {
        settle(&self.directory, &self.log);
    }

    /// Makes objects of all that is sealed and stable. Each takes over the producers of the one before.
    pub fn objects(&self, chunk_bytes: usize) -> Vec<Object> {
        let mut objects: Vec<Object> = Vec::new();
        loop {
            let from = objects.last().map_or(Offset::ZERO, |last| last.segment.next_offset);
            let limit = self.log.last_stable_offset();
            let Some(candidate) = self.log.upload_candidate(from, limit).unwrap() else {
                return objects;
            };
            let before = objects.last().map(|last| last.producers.clone());
            objects.push(self.object(candidate, before, chunk_bytes).unwrap());
        }
    }

    pub fn object_from(&self, from: i64, chunk_bytes: usize) -> Object {
        self.object(self.candidate(from), None, chunk_bytes).unwrap()
    }

    /// Removes the local segments below `end`, as if they were uploaded.
    pub fn keep_remotely(&self, end: Offset) {
        self.log.set_tiered_end(Some(end));
        self.log.delete_old_segments_blocking(START).unwrap();
        assert_eq!(self.log.local_log_start_offset(), end);
    }

    pub fn candidate(&self, from: i64) -> UploadCandidate {
        self.log.upload_candidate(Offset(from), NO_LIMIT).unwrap().unwrap()
    }

    pub fn writer(&self, from: i64) -> Result<ObjectWriter, ReadError> {
        let id = RemoteSegmentId(Uuid::nil());
        ObjectWriter::new(Arc::clone(&self.log), self.candidate(from), id, None)
    }

    pub fn object(
        &self,
        candidate: UploadCandidate,
        before: Option<ProducerSnapshot>,
        chunk_bytes: usize,
    ) -> Result<Object, ReadError> {
        let UploadCandidate { offsets, data_bytes, max_timestamp, epochs, .. } = candidate.clone();
        let id = RemoteSegmentId(Uuid::from_u64_pair(1, offsets.start.0.unsigned_abs()));
        let writer = ObjectWriter::new(Arc::clone(&self.log), candidate, id, before)?;
        let mut writer = writer.with_chunk_bytes(chunk_bytes);
        let part_bytes = (data_bytes as usize / 3).max(100);
        let mut parts = Vec::new();
        while let Some(part) = writer.next_part(part_bytes)? {
            parts.push(part);
        }
        assert!(parts.iter().rev().skip(1).all(|part| part.len() == part_bytes));
        let written = writer.finish();
        let segment = RemoteSegment {
            id,
            state: RemoteSegmentState::CopyFinished,
            start_offset: offsets.start,
            next_offset: offsets.end,
            max_timestamp,
            broker: NodeId(1),
            leader_epoch: EPOCH,
            epochs: epochs.into(),
            data_bytes,
            footer_bytes: written.footer_bytes,
            footer_crc: written.footer_crc,
            upload_id: None,
        };
        let bytes = Bytes::from(parts.concat());
        assert_eq!(bytes.len() as u64, segment.size_bytes());
        Ok(Object { segment, bytes, producers: written.producers })
    }

    /// Checks all sections of `bytes`, which stand for the object.
    pub fn check(
        &self,
        segment: &RemoteSegment,
        bytes: &Bytes,
    ) -> Result<ObjectIndex, ObjectDamage> {
        let index = ObjectIndex::decode(self.partition(), segment, bytes)?;
        for chunk in &index.chunks {
            CheckedChunk::new(chunk, section(bytes, chunk.batches))?.verify_batches()?;
            chunk.decode_aborted(&section(bytes, chunk.aborted))?;
        }
        index.decode_producers(&section(bytes, index.producers))?;
        Ok(index)
    }
}

impl Object {
    pub fn data(&self) -> Bytes {
        self.bytes.slice(..self.segment.data_bytes as usize)
    }
}

pub fn section(bytes: &Bytes, section: Section) -> Bytes {
    let within = |position: u64| (position as usize).min(bytes.len());
    bytes.slice(within(section.range().start)..within(section.range().end))
}
