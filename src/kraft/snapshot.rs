//! Writes the file of a snapshot that Kafka loads.

use std::collections::BTreeMap;
use std::error::Error;

use bytes::{Bytes, BytesMut};

use crate::error::KraftError;
use crate::export::Export;
use crate::files::snapshot_name;
use crate::levels::{self, level_name};
use crate::messages::{
    KRaftVersionRecord, SnapshotFooterRecord, SnapshotHeaderRecord, VotersRecord,
};
use crate::quorum::{Control, Position, Voter};
use crate::record::KafkaRecord;
use ottla_metadata::Image;
use ottla_record::BatchBuilder;
use ottla_types::{Offset, TimestampMs};

/// A batch ends once it has this size. Kafka reads none above 8 MiB.
const BATCH_BYTES: usize = 512 << 10;

/// What a snapshot needs besides the image. The same options and image give the same bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotOptions {
    /// Must be above every old log of Kafka's, which would win the election otherwise. Its end must be
    /// above every broker's epoch, since Kafka gives out its offsets as the next ones.
    pub position: Position,
    pub timestamp: TimestampMs,
    /// Kafka's level of `metadata.version`.
    pub metadata_level: i16,
    /// The voters of a dynamic quorum; none for a fixed one.
    pub voters: Option<Vec<Voter>>,
    /// Levels of features that only Kafka has. Others are ignored.
    pub features: BTreeMap<String, i16>,
}

/// A file for Kafka's metadata folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    pub file_name: String,
    pub bytes: Bytes,
    /// Sentences on what the image has, and the snapshot has not.
    pub left_behind: Vec<String>,
}

/// Writes the image as a snapshot of Kafka's. Brokers and partitions stay as they are in it.
///
/// # Errors
/// The options do not fit the image, or Kafka would allow what a rule denies.
pub fn write_snapshot(image: &Image, options: &SnapshotOptions) -> Result<Snapshot, KraftError> {
    check(image, options).map_err(KraftError::Unwritable)?;
    let export = Export::of(image, options.metadata_level, &options.features)?;
    let bytes = encode(&export.records, options)
        .map_err(|error| KraftError::Unwritable(error.to_string()))?;
    let left_behind = export.left_behind.into_sentences();
    Ok(Snapshot { file_name: snapshot_name(options.position), bytes, left_behind })
}

fn check(image: &Image, options: &SnapshotOptions) -> Result<(), String> {
    let (level, Position { epoch, end }) = (options.metadata_level, options.position);
    if !(levels::OLDEST..=levels::NEWEST).contains(&level) {
        let [oldest, newest] = [levels::OLDEST, levels::NEWEST].map(level_name);
        return Err(format!("metadata.version {level} is unknown; choose {oldest} to {newest}"));
    }
    let least = image.next_broker_epoch().0.max(1);
    if end.0 < least || epoch.0 < 0 {
        return Err(format!("it cannot end at offset {end} in epoch {epoch}, but from {least} on"));
    }
    if options.voters.as_ref().is_some_and(Vec::is_empty) {
        return Err("a dynamic quorum needs a voter".to_owned());
    }
    Ok(())
}

fn encode(
    records: &[(KafkaRecord, i16)],
    options: &SnapshotOptions,
) -> Result<Bytes, Box<dyn Error>> {
    let last_contained_log_timestamp = options.timestamp.0;
    let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp };
    let mut opening = vec![Control::SnapshotHeader(header)];
    if let Some(voters) = &options.voters {
        let voters = voters.iter().map(Voter::data).collect();
        opening.push(Control::KRaftVersion(KRaftVersionRecord { version: 0, k_raft_version: 1 }));
        opening.push(Control::KRaftVoters(VotersRecord { version: 0, voters }));
    }
    let mut file = SnapshotFile { options, bytes: BytesMut::new(), next_offset: Offset::ZERO };
    file.add_controls(&opening)?;
    let mut records = records.iter().peekable();
    while records.peek().is_some() {
        let mut batch = file.next_batch();
        while let Some((record, version)) = records.next_if(|_| batch.size_bytes() < BATCH_BYTES) {
            batch.push(options.timestamp, None, Some(&record.encode(*version)?[..]), &[])?;
        }
        file.add(batch)?;
    }
    file.add_controls(&[Control::SnapshotFooter(SnapshotFooterRecord::default())])?;
    Ok(file.bytes.freeze())
}

struct SnapshotFile<'a> {
    options: &'a SnapshotOptions,
    bytes: BytesMut,
    next_offset: Offset,
}

impl SnapshotFile<'_> {
    fn next_batch(&self) -> BatchBuilder {
        BatchBuilder::new(self.next_offset).leader_epoch(self.options.position.epoch)
    }

    fn add(&mut self, batch: BatchBuilder) -> Result<(), Box<dyn Error>> {
        self.next_offset = self.next_offset.plus(batch.len() as i64);
        self.bytes.extend_from_slice(&batch.build()?);
        Ok(())
    }

    fn add_controls(&mut self, controls: &[Control]) -> Result<(), Box<dyn Error>> {
        let mut batch = self.next_batch().control();
        for control in controls {
            let (key, value) = control.encode()?;
            batch.push(self.options.timestamp, Some(&key[..]), Some(&value[..]), &[])?;
        }
        self.add(batch)
    }
}
