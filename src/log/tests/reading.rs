//! Reads from a log.

use std::io::IoSlice;
use std::sync::Arc;

use super::world::*;
use crate::{AppendOrigin, ReadError, ReadMode};
use ottla_record::HEADER_BYTES;
use ottla_storage::{Disk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::{Offset, TimestampMs, Unread};

#[test]
fn read_keeps_its_limits_except_for_the_first_batch() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    for _ in 0..4 {
        log.append_as_leader(batch(5), EPOCH, AppendOrigin::Client).unwrap();
    }
    let one = batch(5).len();
    for (from, limit, max_bytes, at_least_one, batches, next) in [
        (0, 20, 10 * one, false, 4, 20),
        (0, 20, 3 * one - 1, false, 2, 10),
        (7, 20, one, false, 1, 10),
        (0, 20, one - 1, false, 0, 0),
        (0, 20, one - 1, true, 1, 5),
        (0, 20, 0, true, 1, 5),
        (0, 10, 10 * one, true, 2, 10),
        (0, 9, 10 * one, true, 1, 5),
        (0, 0, 10 * one, true, 0, 0),
        (20, 20, 10 * one, true, 0, 20),
        (20, 99, 10 * one, true, 0, 20),
    ] {
        let slice = log.read(Offset(from), Offset(limit), max_bytes, at_least_one).unwrap();
        let what = (from, limit, max_bytes, at_least_one);
        assert_eq!(slice.records.len(), batches * one, "{what:?}");
        assert_eq!(slice.next_offset, Offset(next), "{what:?}");
    }
    for outside in [-1, 21] {
        let error = log.read(Offset(outside), Offset(99), 1, true).unwrap_err();
        assert!(matches!(error, ReadError::OutOfRange { .. }), "{outside}");
    }
}

#[test]
fn a_read_holds_no_more_memory_than_twice_its_records() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    for records in [1, 1_000, 1, 400, 600] {
        log.append_as_leader(batch(records), EPOCH, AppendOrigin::Client).unwrap();
    }
    let large = batch(1_000).len();
    // The second time, each read goes on where another ended.
    for _ in 0..2 {
        let mut from = Offset(0);
        while from < log.log_end_offset() {
            let slice = log.read(from, log.log_end_offset(), large, true).unwrap();
            let length = slice.records.len();
            let held = Vec::from(slice.records).capacity();
            assert!(held <= 2 * length + HEADER_BYTES, "{held} bytes for {length} from {from} on");
            from = slice.next_offset;
        }
    }
}

/// Reads all of `unread`, `step` bytes at a time.
fn contents(mut unread: Unread, step: usize) -> std::io::Result<Vec<u8>> {
    let mut contents = Vec::new();
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    while !unread.is_empty() {
        contents.extend_from_slice(&runtime.block_on(unread.take(step))?);
    }
    Ok(contents)
}

#[test]
fn find_locates_the_same_bytes_that_read_returns() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.set_config(TopicConfig { segment_bytes: 1 << 20, ..TopicConfig::default() });
    for records in [1, 3_000, 1, 1, 2_000, 9_000, 1, 5_000, 3_000, 1, 2_500, 1] {
        log.append_as_leader(batch(records), EPOCH, AppendOrigin::Client).unwrap();
    }
    let end = log.log_end_offset();
    assert!(log.segment_count() > 1);
    for from in (0..end.0).step_by(499).map(Offset) {
        for (limit, max_bytes) in
            [(end, 1), (end, 300_000), (end, 2 << 20), (Offset(9_000), 1 << 20)]
        {
            let at_least_one = from.0 % 2 == 0;
            let slice = log.read(from, limit, max_bytes, at_least_one).unwrap();
            let what = (from, limit, max_bytes);
            let found = log.find(ReadMode::Blocking, from, limit, max_bytes, at_least_one);
            let Some(found) = found.unwrap() else {
                assert!(slice.records.is_empty(), "{what:?}");
                continue;
            };
            assert_eq!(found.next_offset, slice.next_offset, "{what:?}");
            assert!(contents(found.records, 100_000).unwrap() == slice.records, "{what:?}");
        }
    }
}

#[test]
fn records_truncated_after_they_were_found_are_not_sent() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    let found = log.find(ReadMode::Cached, Offset(0), Offset(6), 1 << 20, true).unwrap().unwrap();
    log.truncate_to_blocking(Offset(3)).unwrap();
    log.append_as_leader(batch(4), EPOCH, AppendOrigin::Client).unwrap();
    let error = contents(found.records, 1 << 20).unwrap_err().to_string();
    assert!(error.ends_with("0.log was truncated while it was being sent"), "{error}");
}

#[test]
fn byte_that_changes_on_the_disk_is_not_served_whenever_it_changes() {
    let batch_bytes = batch(3).len();
    // In each batch, in the last byte of all, and in a header's field that only the checksum covers.
    for at in [HEADER_BYTES + 3, batch_bytes + 30, 3 * batch_bytes - 1] {
        for step in [1, 7, HEADER_BYTES, batch_bytes, 1 << 20] {
            let world = World::new();
            let (directory, log) = one_log(&world);
            for _ in 0..3 {
                log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
            }
            directory.checkpoint_blocking().unwrap();
            let (end, damaged) = (log.log_end_offset(), Offset((at / batch_bytes * 3) as i64));
            let find = |from| log.find(ReadMode::Blocking, from, end, 1 << 20, true);
            let sound = log.read(Offset(0), end, 1 << 20, true).unwrap().records;
            let found = find(Offset(0)).unwrap().unwrap().records;
            assert_eq!(contents(found.clone(), step).unwrap(), sound);

            let path = log.path().join("00000000000000000000.log");
            let file = world.disk.open(&path, OpenMode::Write).unwrap();
            file.write_at(&[IoSlice::new(&[!sound[at]])], at as u64).unwrap();
            let error = contents(found, step).unwrap_err().to_string();
            assert!(error.contains("checksum"), "byte {at}, step {step}: {error}");
            // The client's next fetch gets an error instead of another closed connection.
            assert!(matches!(find(damaged), Err(ReadError::Corrupt { .. })), "byte {at}");
            let read = log.read(damaged, end, 1 << 20, true);
            assert!(matches!(read, Err(ReadError::Corrupt { .. })), "byte {at}");
        }
    }
}

#[test]
fn unsent_records_keep_a_deleted_segment_only_until_the_delete_delay_is_over() {
    let world = World::new();
    let (directory, log) = one_log(&world);
    log.set_config(small_segments());
    let first = Arc::downgrade(&log.active());
    for _ in 0..20 {
        log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    }
    let find = |from: i64| {
        let found = log.find(ReadMode::Blocking, Offset(from), Offset(60), 1 << 20, true);
        found.unwrap().unwrap().records
    };
    let (deleted, kept) = (find(0), find(57));
    log.advance_log_start_blocking(Offset(57)).unwrap();
    directory.checkpoint_blocking().unwrap();
    contents(deleted.clone(), 1 << 20).unwrap();

    world.clock.advance(log.config().file_delete_delay);
    directory.checkpoint_blocking().unwrap();
    assert_eq!(first.strong_count(), 0);
    let error = contents(deleted, 1 << 20).unwrap_err().to_string();
    assert!(error.ends_with("deleted while they were being sent"), "{error}");
    contents(kept, 1 << 20).unwrap();
}

#[test]
fn reading_goes_on_across_segments() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.set_config(small_segments());
    for _ in 0..50 {
        log.append_as_leader(batch(3), EPOCH, AppendOrigin::Client).unwrap();
    }
    assert!(log.segment_count() > 5);
    for step in [1, 700, 100_000] {
        assert_eq!(offsets(&read_all(&log, step)), (0..150).collect::<Vec<_>>());
    }
}

#[test]
fn records_are_found_by_timestamp() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    log.set_config(small_segments());
    assert_eq!(log.max_timestamp_offset().unwrap(), None);
    for index in 0..60 {
        let mut builder = ottla_record::BatchBuilder::new(Offset::ZERO);
        for record in 0..3 {
            let timestamp = TimestampMs(START.0 + index * 10 + record);
            builder.push(timestamp, None, Some(&[b'v'; 100]), &[]).unwrap();
        }
        log.append_as_leader(builder.build().unwrap(), EPOCH, AppendOrigin::Client).unwrap();
    }
    for (after, found) in [
        (-5, Some((0, 0))),
        (1, Some((1, 1))),
        (3, Some((10, 3))),
        (592, Some((592, 179))),
        (593, None),
    ] {
        let found = found.map(|(ms, offset)| (TimestampMs(START.0 + ms), Offset(offset), EPOCH));
        assert_eq!(log.offset_for_timestamp(TimestampMs(START.0 + after)).unwrap(), found);
    }
    let max = Some((TimestampMs(START.0 + 592), Offset(179), EPOCH));
    assert_eq!(log.max_timestamp_offset().unwrap(), max);
}

#[test]
fn max_timestamp_is_found_wherever_the_log_was_truncated() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    let times = [1, 2, 9, 3, 9, 4, 5, 6, 20, 7, 8, 6, 5, 30, 1];
    for ms in times {
        let mut builder = ottla_record::BatchBuilder::new(Offset::ZERO);
        builder.push(TimestampMs(START.0 + ms), None, Some(&[b'v'; 9_000]), &[]).unwrap();
        log.append_as_leader(builder.build().unwrap(), EPOCH, AppendOrigin::Client).unwrap();
    }
    for end in (1..15).rev() {
        log.truncate_to_blocking(Offset(end)).unwrap();
        let kept = times.into_iter().zip(0..end);
        let (ms, offset) = kept.max_by_key(|&(ms, offset)| (ms, -offset)).unwrap();
        let expected = Some((TimestampMs(START.0 + ms), Offset(offset), EPOCH));
        assert_eq!(log.max_timestamp_offset().unwrap(), expected, "cut at {end}");
    }
}
