//! Batches that producers may not send.

use std::time::Duration;

use bytes::{Bytes, BytesMut};

use super::world::*;
use crate::batches::validate::validate;
use crate::{AppendOrigin, InvalidBatch};
use ottla_record::{Batch, BatchBuilder, Compression, Header, TimestampType, raw_records};
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, TimestampMs};

fn check(records: &Bytes, config: &TopicConfig) -> Result<(), InvalidBatch> {
    validate(records.clone(), AppendOrigin::Client, config, START, usize::MAX).map(|_| ())
}

/// Changes some header bytes of the batch and corrects its checksum.
fn changed(batch: &Bytes, at: usize, bytes: &[u8]) -> Bytes {
    let mut batch = BytesMut::from(&batch[..]);
    batch[at..at + bytes.len()].copy_from_slice(bytes);
    let crc = crc32c::crc32c(&batch[21..]);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    batch.freeze()
}

fn at_time(timestamps: &[i64]) -> Bytes {
    let mut builder = BatchBuilder::new(Offset::ZERO);
    for &timestamp in timestamps {
        builder.push(TimestampMs(START.0 + timestamp), None, Some(b"v"), &[]).unwrap();
    }
    builder.build().unwrap()
}

#[test]
fn validation_accepts_every_codec_and_refuses_damage() {
    let config = TopicConfig::default();
    for codec in Compression::ALL {
        let batch = fill(BatchBuilder::new(Offset::ZERO).compression(codec), 20);
        check(&batch, &config).unwrap_or_else(|error| panic!("{codec:?}: {error}"));
        let cut = changed(&batch, 57, &19i32.to_be_bytes());
        let cut = changed(&cut, 23, &18i32.to_be_bytes());
        assert_eq!(check(&cut, &config).unwrap_err().code, ErrorCode::InvalidRecord, "{codec:?}");
    }
}

#[test]
fn inconsistent_batch_header_is_refused() {
    let config = TopicConfig::default();
    let good = batch(3);
    let mut flipped = BytesMut::from(&good[..]);
    let last = flipped.len() - 1;
    flipped[last] ^= 1;
    let mut old = BytesMut::from(&good[..]);
    old[16] = 1;
    let two = Bytes::from([&good[..], &good].concat());
    let control = fill(BatchBuilder::new(Offset::ZERO).control(), 1);
    let producer = (ProducerId(1), ProducerEpoch(0));
    let transactional = BatchBuilder::new(Offset::ZERO).producer(producer.0, producer.1, 0);
    let transactional = fill(transactional.transactional(), 1);
    for (what, records, code) in [
        ("nothing", Bytes::new(), ErrorCode::InvalidRecord),
        ("checksum", flipped.freeze(), ErrorCode::CorruptMessage),
        ("cut off", good.slice(..good.len() - 1), ErrorCode::CorruptMessage),
        ("old format", old.freeze(), ErrorCode::UnsupportedForMessageFormat),
        ("two batches", two, ErrorCode::InvalidRecord),
        ("count", changed(&good, 57, &4i32.to_be_bytes()), ErrorCode::InvalidRecord),
        ("no records", changed(&good, 57, &0i32.to_be_bytes()), ErrorCode::InvalidRecord),
        ("last offset", changed(&good, 23, &(-1i32).to_be_bytes()), ErrorCode::InvalidRecord),
        ("base offset", changed(&good, 0, &7i64.to_be_bytes()), ErrorCode::InvalidRecord),
        ("sequence", changed(&good, 43, &5i64.to_be_bytes()), ErrorCode::InvalidRecord),
        ("codec", changed(&good, 21, &7i16.to_be_bytes()), ErrorCode::UnsupportedCompressionType),
        ("append time", changed(&good, 21, &8i16.to_be_bytes()), ErrorCode::InvalidTimestamp),
        ("control", control, ErrorCode::InvalidRecord),
        ("transactional", transactional, ErrorCode::InvalidTxnState),
    ] {
        let error = check(&records, &config).expect_err(what);
        assert_eq!(error.code, code, "{what}: {error}");
    }
}

#[test]
fn validation_enforces_the_topics_limits() {
    let small = TopicConfig { max_message_bytes: 100, ..TopicConfig::default() };
    assert_eq!(check(&batch(3), &small).unwrap_err().code, ErrorCode::MessageTooLarge);
    let segment = TopicConfig { segment_bytes: 100, ..TopicConfig::default() };
    assert_eq!(check(&batch(3), &segment).unwrap_err().code, ErrorCode::RecordListTooLarge);

    let unpacked = TopicConfig { max_decompressed_message_bytes: 512, ..TopicConfig::default() };
    for (codec, value, code) in [
        (Compression::Gzip, 4_096, Some(ErrorCode::InvalidRecord)),
        (Compression::Gzip, 400, None),
        (Compression::None, 4_096, None),
    ] {
        let mut builder = BatchBuilder::new(Offset::ZERO).compression(codec);
        builder.push(START, Some(b"key"), Some(&vec![b'v'; value]), &[]).unwrap();
        let checked = check(&builder.build().unwrap(), &unpacked);
        assert_eq!(checked.err().map(|error| error.code), code, "{codec:?} {value}");
    }

    let timed = TopicConfig {
        timestamp_before_max: Some(Duration::from_millis(50)),
        timestamp_after_max: Some(Duration::from_millis(10)),
        ..TopicConfig::default()
    };
    check(&at_time(&[-50, 10]), &timed).unwrap();
    let error = check(&at_time(&[0, -51, 11, 0]), &timed).unwrap_err();
    assert_eq!(error.code, ErrorCode::InvalidTimestamp);
    let blamed: Vec<i32> = error.record_errors.iter().map(|record| record.batch_index).collect();
    assert_eq!(blamed, [1, 2]);

    let compacted = TopicConfig { cleanup_compact: true, ..TopicConfig::default() };
    check(&batch(2), &compacted).unwrap();
    let error = check(&at_time(&[0]), &compacted).unwrap_err();
    assert_eq!((error.code, error.record_errors.len()), (ErrorCode::InvalidRecord, 1));
}

/// One batch with a key, a tombstone, a header whose name is not valid text, and the longest delta
/// between timestamps.
fn odd_but_good() -> Bytes {
    let headers = [Header { key: Bytes::from_static(b"K\xf6ln"), value: None }];
    let mut builder = BatchBuilder::new(Offset::ZERO);
    builder.push(START, Some(b"k"), None, &headers).unwrap();
    builder.push(TimestampMs(i64::MIN / 2), None, Some(b"v"), &[]).unwrap();
    builder.build().unwrap()
}

/// Every look-up, search, recompression and consumer reads a stored batch from then on.
#[test]
fn every_batch_that_passes_validation_can_be_decoded() {
    let config = TopicConfig {
        timestamp_before_max: None,
        timestamp_after_max: None,
        ..TopicConfig::default()
    };
    let good = odd_but_good();
    let mut taken = 0;
    for at in ottla_record::HEADER_BYTES..good.len() {
        for byte in 0..=255 {
            let sent = changed(&good, at, &[byte]);
            let Ok(valid) = validate(sent, AppendOrigin::Client, &config, START, usize::MAX) else {
                continue;
            };
            taken += 1;
            let batch = Batch { header: valid[0].header.clone(), bytes: valid[0].bytes.clone() };
            let what = format!("byte {at} is {byte}");
            let records = batch.records().unwrap_or_else(|error| panic!("{what}: {error}"));
            let latest = valid[0].corrected_max_timestamp.unwrap_or(batch.header.max_timestamp);
            let stamps = records.iter().map(|record| record.timestamp);
            assert_eq!(stamps.max().unwrap().max(TimestampMs::NONE), latest, "{what}");
            let content = &batch.bytes[ottla_record::HEADER_BYTES..];
            assert_eq!(raw_records(content).filter(Result::is_ok).count(), 2, "{what}");
            let mut again = BatchBuilder::new(Offset::ZERO);
            records.iter().for_each(|record| again.push_record(record).unwrap());
            let again = Batch::split_from(&mut again.build().unwrap()).unwrap();
            assert_eq!(again.records().unwrap(), records, "{what}");
        }
    }
    assert!(taken > 1_000, "only {taken} were taken");
}

#[test]
fn record_header_with_non_utf8_name_is_stored_and_read() {
    for compression in [None, Some(Compression::Zstd)] {
        let world = World::new();
        let (_directory, log) = one_log(&world);
        log.set_config(TopicConfig { compression, ..TopicConfig::default() });
        let headers = [Header { key: Bytes::from_static(b"K\xf6ln"), value: None }];
        let mut builder = BatchBuilder::new(Offset::ZERO);
        builder.push(START, Some(b"k"), Some(b"v"), &headers).unwrap();
        log.append_as_leader(builder.build().unwrap(), EPOCH, AppendOrigin::Client).unwrap();
        let found = Some((START, Offset(0), EPOCH));
        assert_eq!(log.offset_for_timestamp(START).unwrap(), found, "{compression:?}");
        assert_eq!(log.max_timestamp_offset().unwrap(), found, "{compression:?}");
        let read = read_all(&log, 1 << 20);
        assert_eq!(read[0].headers, headers, "{compression:?}");
        assert_eq!(read[0].headers[0].name(), "K\u{fffd}ln");
    }
}

#[test]
fn broker_sets_log_append_time_and_max_timestamp() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    let lying = changed(&at_time(&[5, 9]), 35, &START.0.to_be_bytes());
    log.append_as_leader(lying, EPOCH, AppendOrigin::Client).unwrap();
    log.set_config(TopicConfig {
        timestamp_type: TimestampType::LogAppendTime,
        compression: Some(Compression::Zstd),
        ..TopicConfig::default()
    });
    let info = log.append_as_leader(at_time(&[-77]), EPOCH, AppendOrigin::Client).unwrap();
    assert_eq!(info.log_append_time, Some(START));
    let records = read_all(&log, 1);
    let times: Vec<i64> = records.iter().map(|record| record.timestamp.0 - START.0).collect();
    assert_eq!(times, [5, 9, 0]);
    let max = log.max_timestamp_offset().unwrap().unwrap();
    assert_eq!((max.0.0 - START.0, max.1), (9, Offset(1)));
}

#[test]
fn compression_type_recompresses_at_its_level_and_changes_nothing_else() {
    let sent = |codec: Compression| {
        let builder = BatchBuilder::new(Offset::ZERO).compression(codec);
        fill(builder.producer(ProducerId(3), ProducerEpoch(0), 0), 20)
    };
    for (target, levels) in [
        (None, [None, None]),
        (Some(Compression::None), [None, None]),
        (Some(Compression::Gzip), [Some(1), Some(9)]),
        (Some(Compression::Snappy), [None, None]),
        (Some(Compression::Lz4), [Some(9), Some(17)]),
        (Some(Compression::Zstd), [Some(-50), Some(19)]),
    ] {
        for (source, level) in Compression::ALL.into_iter().flat_map(|it| levels.map(|l| (it, l))) {
            let case = format!("{source:?} into {target:?} at {level:?}");
            let world = World::new();
            let (_directory, log) = one_log(&world);
            log.set_config(TopicConfig {
                compression: target,
                compression_level: level,
                ..TopicConfig::default()
            });
            log.append_as_leader(sent(source), EPOCH, AppendOrigin::Client).unwrap();
            let again = log.append_as_leader(sent(source), EPOCH, AppendOrigin::Client).unwrap();
            assert!(again.duplicate, "{case}");
            let stored = log.read(Offset(0), Offset(20), 1 << 20, true).unwrap().records;
            let stored = ottla_record::batches(&stored).next().unwrap().unwrap();
            assert_eq!(stored.header.compression().unwrap(), target.unwrap_or(source), "{case}");
            assert_eq!(stored.header.base_sequence, 0, "{case}");
            let plain = ottla_record::batches(&sent(Compression::None)).next().unwrap().unwrap();
            assert_eq!(stored.records().unwrap(), plain.records().unwrap(), "{case}");
        }
    }
}

#[test]
fn higher_compression_level_gives_smaller_batches() {
    let text: String = (0..4_000).map(|i| format!("{} ", i * i % 977)).collect();
    for (codec, low, high) in
        [(Compression::Gzip, 1, 9), (Compression::Lz4, 9, 12), (Compression::Zstd, -100, 19)]
    {
        let size = |level| codec.compress_at(text.as_bytes(), Some(level)).unwrap().len();
        assert!(size(low) > size(high), "{codec:?}: {} and {}", size(low), size(high));
    }
    let default = Compression::Gzip.compress(text.as_bytes()).unwrap();
    assert_eq!(Compression::Gzip.compress_at(text.as_bytes(), Some(-1)).unwrap(), default);
}

#[test]
fn batch_too_large_after_recompression_is_refused() {
    let mut builder = BatchBuilder::new(Offset::ZERO).compression(Compression::Zstd);
    builder.push(START, Some(b"key"), Some(&[b'v'; 5_000]), &[]).unwrap();
    let small = builder.build().unwrap();
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.set_config(TopicConfig {
        compression: Some(Compression::None),
        max_message_bytes: 1_000,
        ..TopicConfig::default()
    });
    let refused = log.append_as_leader(small, EPOCH, AppendOrigin::Client).unwrap_err();
    assert_eq!(refused.error_code(), ErrorCode::MessageTooLarge);
    assert_eq!(log.log_end_offset(), Offset(0));
}
