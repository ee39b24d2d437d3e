//! Encodes records as a batch.

use bytes::Bytes;

use super::{Framing, ShardMachine};
use ottla_log::AppendOrigin;
use ottla_record::{BatchBuilder, Compression, MAX_DECOMPRESSED_BYTES, RecordError};
use ottla_types::{Offset, TimestampMs};

/// The sequence number of a coordinator's batches: nobody sends them again.
const NO_SEQUENCE: i32 = -1;

/// A batch with a record of this size is compressed, even if no codec is configured. The record of a
/// classic group repeats the subscription for each member, and is written at each rebalance.
const LARGE_RECORD_BYTES: usize = 64 << 10;

/// So is a batch of this size. The target assignment of a large group is one batch of small records,
/// which has to stay below the topic's limit.
const LARGE_BATCH_BYTES: usize = 512 << 10;

/// Makes one batch of all `records`, with the timestamp `now`.
pub(super) fn encode<M: ShardMachine>(
    records: &[M::Record],
    now: TimestampMs,
    compression: Compression,
) -> Result<(Bytes, AppendOrigin), RecordError> {
    let mut batch = BatchBuilder::new(Offset::ZERO).compression(compression);
    match records.first().map_or(Framing::Plain, M::framing) {
        Framing::Plain => {}
        Framing::Transaction(producer) => {
            batch = batch.producer(producer.id, producer.epoch, NO_SEQUENCE).transactional();
        }
        Framing::Marker(end) => {
            let origin = AppendOrigin::Marker { raises_epoch: end.raises_epoch };
            return Ok((end.batch(now)?, origin));
        }
    }
    let mut has_large_record = false;
    for record in records {
        let (key, value) = M::encode(record);
        has_large_record |= value.as_ref().is_some_and(|it| it.len() >= LARGE_RECORD_BYTES);
        batch.push(now, Some(&key), value.as_deref(), &[])?;
    }
    // What decompresses to more than the limit could not be loaded again.
    if compression == Compression::None
        && (has_large_record || batch.size_bytes() >= LARGE_BATCH_BYTES)
        && batch.size_bytes() <= MAX_DECOMPRESSED_BYTES
    {
        batch = batch.compression(Compression::Zstd).compression_level(Some(1));
    }
    Ok((batch.build()?, AppendOrigin::Coordinator))
}
