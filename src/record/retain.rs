//! Writes a batch after compaction: some of its records, or none, at their old offsets and with the
//! old codec.

use bytes::BufMut;

use crate::header::{
    COMPRESSION_BITS, CONTROL_BIT, CRC_FROM, DELETE_HORIZON_BIT, LOG_APPEND_TIME_BIT,
    LOG_OVERHEAD_BYTES, TRANSACTIONAL_BIT,
};
use crate::raw::RawRecord;
use crate::{BatchHeader, Compression, HEADER_BYTES, RecordError, TimestampType};
use ottla_types::TimestampMs;

/// Collects the records of a batch that compaction keeps.
#[derive(Debug)]
pub struct Retained {
    header: BatchHeader,
    delete_horizon: Option<TimestampMs>,
    /// Space for the header, then the records.
    content: Vec<u8>,
    max_timestamp: TimestampMs,
    count: i32,
}

impl Retained {
    /// Starts without records from the batch with `header`. A `delete_horizon` is stored in the new
    /// batch (KIP-534).
    pub fn of(header: &BatchHeader, delete_horizon: Option<TimestampMs>) -> Self {
        Self {
            header: header.clone(),
            delete_horizon,
            content: vec![0; HEADER_BYTES],
            max_timestamp: TimestampMs::NONE,
            count: 0,
        }
    }

    /// Leaves the new batch without compression, whatever the old one had.
    pub fn uncompressed(mut self) -> Self {
        self.header.attributes &= !COMPRESSION_BITS;
        self
    }

    /// Adds the next record that is kept.
    pub fn push(&mut self, record: &RawRecord<'_>) {
        let timestamp = self.header.base_timestamp.0.wrapping_add(record.timestamp_delta);
        self.max_timestamp = self.max_timestamp.max(TimestampMs(timestamp));
        self.count += 1;
        match self.delete_horizon {
            None => self.content.extend_from_slice(record.bytes),
            Some(horizon) => {
                record.write_with(timestamp.wrapping_sub(horizon.0), &mut self.content);
            }
        }
    }

    /// Returns the batch, with its old offsets, epoch and producer.
    pub fn build(self) -> Result<(BatchHeader, Vec<u8>), RecordError> {
        let mut header = self.header;
        if header.timestamp_type() == TimestampType::CreateTime {
            header.max_timestamp = self.max_timestamp;
        }
        if let Some(horizon) = self.delete_horizon {
            header.attributes |= DELETE_HORIZON_BIT;
            header.base_timestamp = horizon;
        }
        header.record_count = self.count;
        match header.compression()? {
            Compression::None => seal(header, self.content),
            codec => {
                let mut content = vec![0; HEADER_BYTES];
                content.extend_from_slice(&codec.compress(&self.content[HEADER_BYTES..])?);
                seal(header, content)
            }
        }
    }
}

/// Returns the batch with `header` without any records. It still has its offsets and its producer's
/// sequences.
pub fn emptied(header: &BatchHeader) -> Result<(BatchHeader, Vec<u8>), RecordError> {
    let kept = LOG_APPEND_TIME_BIT | TRANSACTIONAL_BIT | CONTROL_BIT;
    debug_assert_eq!(kept & (COMPRESSION_BITS | DELETE_HORIZON_BIT), 0);
    let header = BatchHeader {
        attributes: header.attributes & kept,
        base_timestamp: TimestampMs::NONE,
        record_count: 0,
        ..header.clone()
    };
    seal(header, vec![0; HEADER_BYTES])
}

/// Writes the header into the space before the records, with length and checksum.
fn seal(
    mut header: BatchHeader,
    mut batch: Vec<u8>,
) -> Result<(BatchHeader, Vec<u8>), RecordError> {
    header.batch_length = i32::try_from(batch.len() - LOG_OVERHEAD_BYTES)
        .map_err(|_| RecordError::Invalid("the batch is too long"))?;
    let mut rest = &mut batch[..HEADER_BYTES];
    rest.put_i64(header.base_offset.0);
    rest.put_i32(header.batch_length);
    rest.put_i32(header.partition_leader_epoch.0);
    rest.put_i8(header.magic);
    rest.put_u32(0);
    rest.put_i16(header.attributes);
    rest.put_i32(header.last_offset_delta);
    rest.put_i64(header.base_timestamp.0);
    rest.put_i64(header.max_timestamp.0);
    rest.put_i64(header.producer_id.0);
    rest.put_i16(header.producer_epoch.0);
    rest.put_i32(header.base_sequence);
    rest.put_i32(header.record_count);
    header.crc = crc32c::crc32c(&batch[CRC_FROM..]);
    batch[17..CRC_FROM].copy_from_slice(&header.crc.to_be_bytes());
    Ok((header, batch))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::raw::raw_records;
    use crate::{Batch, BatchBuilder, Header, batches};
    use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

    const BASE: i64 = 1_700_000_000_000;

    fn batch(compression: Compression, append_time: Option<i64>) -> Batch {
        let mut builder = BatchBuilder::new(Offset(40))
            .leader_epoch(LeaderEpoch(3))
            .producer(ProducerId(7), ProducerEpoch(2), 11)
            .compression(compression)
            .transactional();
        if let Some(at) = append_time {
            builder = builder.append_time(TimestampMs(at));
        }
        let headers = [Header { key: "h".into(), value: Some("v".into()) }];
        for index in 0..6 {
            let key = format!("key {index}");
            let value = "x".repeat(200 * usize::try_from(index).unwrap());
            let value = (index != 3).then_some(value.as_bytes());
            let timestamp =
                TimestampMs(BASE + [0, 500, -70, 3, 2, 1][usize::try_from(index).unwrap()]);
            builder.push(timestamp, Some(key.as_bytes()), value, &headers).unwrap();
        }
        let bytes = builder.build().unwrap();
        batches(&bytes).next().unwrap().unwrap()
    }

    fn content(batch: &Batch) -> Vec<u8> {
        let packed = &batch.bytes[HEADER_BYTES..];
        match batch.header.compression().unwrap() {
            Compression::None => packed.to_vec(),
            codec => codec.decompress(packed, 1 << 20).unwrap().to_vec(),
        }
    }

    fn whole(built: (BatchHeader, Vec<u8>)) -> Batch {
        let (header, bytes) = built;
        let bytes = bytes::Bytes::from(bytes);
        let batch = batches(&bytes).next().unwrap().unwrap();
        batch.verify_crc().unwrap();
        assert_eq!(batch.header, header);
        batch
    }

    #[test]
    fn compacted_batch_keeps_its_header_and_retained_records() {
        for codec in Compression::ALL {
            for append_time in [None, Some(BASE + 9)] {
                for horizon in [None, Some(TimestampMs(BASE + 86_400_000))] {
                    let before = batch(codec, append_time);
                    let content = content(&before);
                    let mut retained = Retained::of(&before.header, horizon);
                    for record in raw_records(&content).map(Result::unwrap) {
                        if record.offset_delta >= 2 {
                            retained.push(&record);
                        }
                    }
                    let after = whole(retained.build().unwrap());
                    assert_eq!(after.records().unwrap(), before.records().unwrap()[2..]);
                    let (is, was) = (&after.header, &before.header);
                    assert_eq!(is.delete_horizon(), horizon);
                    assert_eq!(
                        (is.base_offset, is.last_offset()),
                        (was.base_offset, was.last_offset())
                    );
                    assert_eq!(
                        (is.producer_id, is.base_sequence),
                        (was.producer_id, was.base_sequence)
                    );
                    assert_eq!(is.compression().unwrap(), codec);
                    let latest = append_time.unwrap_or(BASE + 3);
                    assert_eq!(is.max_timestamp, TimestampMs(latest));
                }
            }
        }
    }

    #[test]
    fn uncompressed_batch_has_the_retained_records_with_their_timestamps_and_headers() {
        for (codec, append_time) in Compression::ALL.into_iter().zip([None, Some(BASE)].repeat(3)) {
            let before = batch(codec, append_time);
            let (content, decoded) = (content(&before), before.records().unwrap());
            let record = raw_records(&content).nth(2).unwrap().unwrap();
            assert_eq!(record.timestamp(&before.header), decoded[2].timestamp);
            assert_eq!(record.headers().collect::<Vec<_>>(), [(&b"h"[..], Some(&b"v"[..]))]);
            let mut retained = Retained::of(&before.header, None).uncompressed();
            retained.push(&record);
            let after = whole(retained.build().unwrap());
            assert_eq!(after.header.compression().unwrap(), Compression::None);
            assert_eq!(after.records().unwrap(), decoded[2..3]);
        }
    }

    #[test]
    fn emptied_batch_keeps_last_offset_sequence_and_transactional_flag() {
        let before = batch(Compression::Zstd, None);
        let after = whole(emptied(&before.header).unwrap());
        assert_eq!(after.records().unwrap(), []);
        assert_eq!(after.header.last_offset(), before.header.last_offset());
        assert_eq!(after.header.last_sequence(), before.header.last_sequence());
        assert!(after.header.is_transactional() && !after.header.is_control());
    }

    #[test]
    fn truncated_or_corrupt_raw_records_never_panic() {
        let before = batch(Compression::None, None);
        let content = content(&before);
        for length in 0..content.len() {
            let read: Result<Vec<_>, _> = raw_records(&content[..length]).collect();
            assert!(read.is_err() || read.unwrap().len() < 6, "cut at {length}");
        }
        for first in 0..=255 {
            let mut damaged = content.clone();
            damaged[0] = first;
            let _ = raw_records(&damaged).collect::<Result<Vec<_>, _>>();
        }
    }
}
