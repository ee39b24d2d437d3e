//! Writes a leader's offset and epoch into a finished batch.

use crate::header::{CRC_FROM, LOG_APPEND_TIME_BIT};
use crate::{BatchHeader, RecordError};
use ottla_types::{LeaderEpoch, Offset, TimestampMs};

/// Sets the offset and the leader epoch of the batch in `batch`, which the checksum does not cover.
/// An append time becomes the timestamp of all records; then the checksum is computed again.
pub fn assign(
    batch: &mut [u8],
    base_offset: Offset,
    leader_epoch: LeaderEpoch,
    append_time: Option<TimestampMs>,
) -> Result<(), RecordError> {
    let header = BatchHeader::parse(batch)?;
    let needed_bytes = header.size_bytes();
    let available_bytes = batch.len();
    let Some(batch) = batch.get_mut(..needed_bytes) else {
        return Err(RecordError::Incomplete { needed_bytes, available_bytes });
    };
    batch[0..8].copy_from_slice(&base_offset.0.to_be_bytes());
    batch[12..16].copy_from_slice(&leader_epoch.0.to_be_bytes());
    if let Some(append_time) = append_time {
        let attributes = header.attributes | LOG_APPEND_TIME_BIT;
        batch[CRC_FROM..23].copy_from_slice(&attributes.to_be_bytes());
        batch[35..43].copy_from_slice(&append_time.0.to_be_bytes());
        let crc = crc32c::crc32c(&batch[CRC_FROM..]);
        batch[17..CRC_FROM].copy_from_slice(&crc.to_be_bytes());
    }
    Ok(())
}
