//! The batches that a shard writes.

use super::world::Counter;
use crate::shard::batch::encode;
use ottla_record::Compression;
use ottla_types::TimestampMs;

#[test]
fn many_small_records_are_compressed_to_fit_a_batch() {
    let size = |count: usize| {
        encode::<Counter>(&vec![1; count], TimestampMs(0), Compression::None).unwrap().0.len()
    };
    let bytes_per_record = size(1_000) / 1_000;
    assert!(bytes_per_record >= 11, "a small batch is not compressed");
    assert!(size((2 << 20) / bytes_per_record) < 1 << 20);
}
