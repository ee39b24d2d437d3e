//! Kafka's metadata files.

use bytes::Bytes;
use ottla::kraft::{
    KafkaMetadata, KraftError, Position, SnapshotOptions, read, record_text, write_snapshot,
};
use ottla::record::{BatchBuilder, batches};
use ottla::types::{LeaderEpoch, Offset, TimestampMs};

use super::{block, blocks};

const SEGMENT: &str = "00000000000000000000.log";
const SNAPSHOT: &str = "00000000000000000205-0000000002.checkpoint";

/// The bytes as a segment, as a snapshot, and as blocks that are records: these get past the checksum.
pub fn kraft(data: &Bytes) {
    let mut batch = BatchBuilder::new(Offset::ZERO).leader_epoch(LeaderEpoch(1));
    let mut rest = data.clone();
    while let Some(value) = block(&mut rest) {
        batch.push(TimestampMs(1), None, Some(&value[..]), &[]).expect("a small record");
        let _ = record_text(value);
    }
    let log = batch.build().expect("a small batch");
    for (name, bytes) in [(SEGMENT, data), (SNAPSHOT, data), (SEGMENT, &log)] {
        if let Ok(found) = read_file(name, bytes) {
            goes_back(&found);
        }
    }
}

fn read_file(name: &str, bytes: &Bytes) -> Result<KafkaMetadata, KraftError> {
    let files = [(name.to_owned(), bytes.len() as u64)];
    read(&files, |_, position, length| Ok(bytes.slice(position as usize..).slice(..length)))
}

fn goes_back(found: &KafkaMetadata) {
    let options = SnapshotOptions {
        position: Position { epoch: LeaderEpoch(1), end: Offset(i64::MAX) },
        timestamp: TimestampMs(1),
        metadata_level: 33,
        voters: None,
        features: found.features.clone(),
    };
    let snapshot = write_snapshot(&found.image, &options).expect("what was read can be written");
    let again = read_file(&snapshot.file_name, &snapshot.bytes).expect("what was written").image;
    assert_eq!(again.access, found.image.access);
    assert_eq!(again.next_producer_id, found.image.next_producer_id);
    assert!(again.topics.keys().eq(found.image.topics.keys()));
}

pub fn kraft_seeds() -> Vec<Vec<u8>> {
    let log = include_bytes!("../../../src/kraft/fixtures/3.9/00000000000000000000.log");
    let all = batches(&Bytes::from_static(log)).map(|batch| batch.expect("Kafka's batch"));
    let data = all.filter(|batch| !batch.header.is_control());
    let records = data.flat_map(|batch| batch.records().expect("Kafka's records"));
    let values: Vec<Bytes> = records.filter_map(|record| record.value).collect();
    vec![log.to_vec(), blocks(values.iter().map(|value| &value[..]))]
}
