//! Objects are made from logs, taken apart again, and damaged.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::path::Path;
use std::time::Duration;

use crate::testing::objects::{NO_LIMIT, Object, Sample, section};
use crate::testing::world::*;
use crate::tests::aborted::page_out;
use crate::tests::compacting::{LIMITS, compacted, keyed, pass};
use crate::{Mirrored, ObjectIndex, ReadError};
use ottla_record::{BatchBuilder, batches};
use ottla_storage::{Disk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::remote::RemoteSegment;
use ottla_types::{Clock, Offset, ProducerEpoch, ProducerId};

fn transactions(batches: usize) -> Sample {
    let sample = Sample::new(2_000);
    sample.append_transactions(batches, 3);
    sample
}

#[test]
fn objects_have_the_batches_the_aborted_transactions_and_the_producers_of_their_log() {
    let sample = transactions(400);
    page_out(&sample.directory, &sample.log);
    let (objects, log) = (sample.objects(500), &sample.log);
    let follower = Sample::new(1 << 20);
    let (mut later_markers, mut open) = (0, 0);
    assert!(objects.len() > 10);
    for Object { segment, bytes, producers } in &objects {
        let index = sample.check(segment, bytes).unwrap();
        assert!(index.chunks.len() > 2);
        for chunk in &index.chunks {
            let (from, to) = (chunk.offsets.start, chunk.offsets.end);
            let records = section(bytes, chunk.batches);
            assert_eq!(records, log.read(from, to, usize::MAX, true).unwrap().records);
            follower.log.append_as_follower(records, EPOCH).unwrap();
            let aborted = chunk.decode_aborted(&section(bytes, chunk.aborted)).unwrap();
            assert_eq!(aborted, aborted_between(log, from, to));
            later_markers +=
                aborted.iter().filter(|it| it.last_offset >= segment.next_offset).count();
        }
        assert_eq!(
            index.decode_producers(&section(bytes, index.producers)).as_ref(),
            Ok(producers)
        );
        assert_eq!(Vec::from_iter(producers.states.clone()), follower.log.producer_states());
        assert_eq!(producers.forgotten, follower.log.writer.lock().producers.forgotten());
        open += follower.log.open_transactions().len();
        let derived = sample.object_from(segment.start_offset.0, 500);
        assert_eq!(derived.bytes, bytes, "without the producers of the object before");
    }
    assert!(later_markers > 10 && open > 10, "transactions span the objects");
}

#[test]
fn every_changed_byte_and_every_cut_of_an_object_is_found() {
    let sample = transactions(100);
    let Object { segment, bytes, .. } = sample.object_from(20, 500);
    let index = sample.check(&segment, &bytes).unwrap();
    assert!(index.chunks.iter().any(|chunk| chunk.aborted.size_bytes > 0));
    for at in 0..bytes.len() {
        for mask in [0x01, 0x80, 0xff] {
            let mut changed = bytes.to_vec();
            changed[at] ^= mask;
            assert!(sample.check(&segment, &changed.into()).is_err(), "byte {at} ^ {mask}");
        }
        assert!(sample.check(&segment, &bytes.slice(..at)).is_err(), "cut at {at}");
        assert!(sample.check(&segment, &bytes.slice(at + 1..)).is_err(), "begins behind {at}");
    }
}

#[test]
fn index_with_a_right_checksum_is_not_trusted_either() {
    let sample = transactions(100);
    let Object { segment, bytes, .. } = sample.object_from(20, 500);
    let sound = sample.check(&segment, &bytes).unwrap();
    let end = bytes.len() - 12;
    let start = bytes.len() - ObjectIndex::tail_bytes(&segment, &bytes).unwrap() as usize;
    for (at, byte) in (start..end).flat_map(|at| [(at, 0), (at, 0x7f), (at, 0xff)]) {
        let mut changed = bytes.to_vec();
        changed[at] = byte;
        let footer_crc = crc32c::crc32c(&changed[start..end]);
        changed[end + 4..end + 8].copy_from_slice(&footer_crc.to_be_bytes());
        let segment = RemoteSegment { footer_crc, ..segment.clone() };
        match sample.check(&segment, &changed.into()) {
            // Only epochs and timestamps can differ unnoticed.
            Ok(index) => {
                let places = |index: &ObjectIndex| {
                    Vec::from_iter(index.chunks.iter().map(|it| (it.offsets.clone(), it.batches)))
                };
                assert_eq!(places(&index), places(&sound), "byte {at} is {byte}");
            }
            Err(damage) if at == start + 1 => assert!(damage.0.contains("is not known here")),
            Err(_) => {}
        }
    }
}

/// What a release has uploaded must stay readable for ever.
#[test]
fn golden_object_footer_bytes() {
    let sample = Sample::new(1 << 20);
    let (id, epoch) = (ProducerId(9), ProducerEpoch(0));
    let records = fill(BatchBuilder::new(Offset::ZERO).producer(id, epoch, 0).transactional(), 2);
    sample.log.append_as_leader(records, EPOCH, in_transaction(&sample.log, 9)).unwrap();
    sample.seal();
    sample.abort(id);
    let object = sample.object_from(0, 500);
    let footer = object.bytes.slice(object.data().len()..);
    let footer: String = footer.iter().map(|byte| format!("{byte:02x}")).collect();
    let expected = [
        // The producers: nobody forgotten; producer 9 with its open transaction, and its batch.
        "0000 ffffffffffffffff 00 02",
        "0000000000000009 0000 0000018bcfe56800 ffffffff 0000000000000000 0000000000000000 02",
        "00000000 00000001 0000000000000000 0000000000000001 0000018bcfe56800 00 00 00 00",
        // The aborted transaction, whose marker lies behind the object.
        "0000 02 0000000000000009 0000000000000000 0000000000000002 0000000000000003 00 00",
        // The index: topic id, partition, segment id, first offset; an epoch; the producers; a chunk.
        "0000 00000000000000000000000000000007 00000000 00000000000000010000000000000000",
        "0000000000000000 02 00000000 0000000000000000 00 00000057 0daf5e5a",
        "02 0000000000000002 0000018bcfe56800 000000c7 c8c96c1d 00000025 46d17b2f 00 00",
        // The trailer.
        "00000067 e769a503 4f544c41",
    ];
    assert_eq!(footer, expected.concat().replace(' ', ""));
}

#[test]
fn candidate_is_the_rest_of_a_sealed_segment_below_the_limit() {
    let sample = Sample::new(1 << 20);
    for (epoch, seals) in [(1, false), (1, false), (3, true), (4, true), (4, false)] {
        sample.append(epoch, &[0, i64::from(epoch)], 100);
        if seals {
            sample.seal();
        }
    }
    let batch_bytes = sample.log.size_bytes() / 5;
    for (from, limit, expected) in [
        (0, 5, None),
        (0, 6, Some((0..6, vec![(1, 0), (3, 4)], 3, 2))),
        (3, 99, Some((2..6, vec![(1, 2), (3, 4)], 2, 2))),
        (4, 99, Some((4..6, vec![(3, 4)], 1, 2))),
        (6, 99, Some((6..8, vec![(4, 6)], 1, 1))),
        (8, 99, None),
    ] {
        let found = sample.log.upload_candidate(Offset(from), Offset(limit)).unwrap().map(|it| {
            assert_eq!(it.max_timestamp.0, START.0 + i64::from(it.epochs.last().unwrap().0.0));
            let epochs = Vec::from_iter(it.epochs.iter().map(|(epoch, at)| (epoch.0, at.0)));
            let (data, newer) = (it.data_bytes / batch_bytes, it.newer_bytes / batch_bytes);
            (it.offsets.start.0..it.offsets.end.0, epochs, data, newer)
        });
        assert_eq!(found, expected, "from {from} below {limit}");
    }
    sample.log.advance_log_start_blocking(Offset(5)).unwrap();
    let object = sample.object_from(0, 500);
    assert_eq!(object.segment.offsets(), Offset(4)..Offset(6), "the start lies within a batch");
}

#[test]
fn objects_leave_no_gap_where_compaction_has() {
    let sample = Sample::with(compacted());
    for index in 0..120 {
        let key = if index % 25 == 24 { format!("kept {index}") } else { "again".to_owned() };
        sample.append_batch(keyed(&key, Some("value"), START), 0);
    }
    sample.seal();
    pass(&sample.log, LIMITS, START, 1_000).unwrap().unwrap();
    let (mut next, mut found) = (Offset::ZERO, Vec::new());
    for object in sample.objects(100) {
        sample.check(&object.segment, &object.bytes).unwrap();
        assert_eq!(
            std::mem::replace(&mut next, object.segment.next_offset),
            object.segment.start_offset
        );
        found.extend(batches(&object.data()).flat_map(|it| it.unwrap().records().unwrap()));
    }
    assert_eq!((next, offsets(&found)), (Offset(120), vec![24, 49, 74, 99, 119]));
}

#[test]
fn batches_larger_than_a_window_or_a_chunk_are_uploaded_whole() {
    let mut config = TopicConfig { max_message_bytes: 4 << 20, ..TopicConfig::default() };
    config.remote.is_enabled = true;
    let sample = Sample::with(config);
    for value_bytes in [700_000, 700_000, 2_500_000, 10] {
        sample.append(0, &[0], value_bytes);
    }
    sample.seal();
    let object = sample.object_from(0, 2 << 20);
    let index = sample.check(&object.segment, &object.bytes).unwrap();
    assert_eq!(Vec::from_iter(index.chunks.iter().map(|it| it.offsets.end.0)), [2, 3, 4]);
}

#[test]
fn damaged_byte_of_a_segment_never_goes_up_and_is_reported_for_mending() {
    let path = Path::new("/data/orders-0/00000000000000000000.log");
    let sample = Sample::new(1 << 20);
    (0..3).for_each(|_| sample.append(1, &[0, 1], 5));
    sample.seal();
    let sound = sample.world.disk.read(path).unwrap();
    let file = sample.world.disk.open(path, OpenMode::Write).unwrap();
    let put = |at: usize, byte: u8| file.write_at(&[std::io::IoSlice::new(&[byte])], at as u64);
    for (at, mask) in (0..sound.len()).flat_map(|at| [(at, 0x01), (at, 0x80)]) {
        put(at, sound[at] ^ mask).unwrap();
        let candidate = sample.log.upload_candidate(Offset::ZERO, NO_LIMIT);
        let object = candidate.and_then(|it| sample.object(it.unwrap(), None, 500));
        assert!(matches!(object, Err(ReadError::Corrupt { .. })), "byte {at} ^ {mask}");
        assert_eq!(sample.log.segments_to_mend(), [Offset::ZERO], "byte {at} ^ {mask}");
        put(at, sound[at]).unwrap();
        sample.log.note_damage(Offset::ZERO, &[]);
    }
}

#[test]
fn upload_fails_if_its_records_leave_the_log_and_that_is_no_damage() {
    type Change = fn(&Sample);
    let changes: [(&str, Change); 3] = [
        ("cut", |it| it.log.truncate_to_blocking(Offset(5)).unwrap()),
        ("start", |it| it.log.advance_log_start_blocking(Offset(5)).unwrap()),
        ("deleted", |it| _ = it.directory.delete_blocking(&orders()).unwrap()),
    ];
    for (case, change) in changes {
        let sample = transactions(100);
        let mut writer = sample.writer(0).unwrap();
        change(&sample);
        let part = writer.next_part(1 << 20);
        assert!(matches!(part, Err(ReadError::Remote(_))), "{case}: {part:?}");
        assert_eq!(sample.log.segments_to_mend(), [], "{case}");
    }
}

#[test]
fn objects_keep_the_producers_that_their_log_keeps() {
    let ids = |object: &Object| Vec::from_iter(object.producers.states.keys().map(|id| id.0));
    let sample = Sample::new(1 << 20);
    let expiration = sample.log.config().producer_id_expiration;
    sample.append_batch(idempotent(1, 0, 0, 1), 0);
    sample.world.clock.advance(expiration - Duration::from_secs(1));
    // Its records are as old as the first one's.
    sample.append_batch(idempotent(2, 0, 0, 1), 0);
    sample.seal();
    sample.append_batch(idempotent(3, 0, 0, 1), 0);
    sample.seal();
    assert_eq!(ids(&sample.object_from(0, 500)), [1, 2]);

    sample.world.clock.advance(Duration::from_secs(1));
    let object = sample.object_from(0, 500);
    assert_eq!((ids(&object), object.producers.forgotten.highest), (vec![2], Some(ProducerId(1))));
    assert!(object.producers.states[&ProducerId(2)].last_seen < sample.world.clock.wall());

    sample.keep_remotely(Offset(2));
    let object = sample.object_from(2, 500);
    assert_eq!((ids(&object), object.producers.forgotten.incomplete), (vec![2, 3], true));
}

#[test]
fn producers_of_mirrored_records_end_with_them() {
    let sample = Sample::new(1 << 20);
    for id in [1, 2] {
        sample.append_batch(idempotent(id, 0, 0, 1), 0);
        sample.seal();
    }
    sample.log.set_mirrored_blocking(Mirrored::Below(Offset(2))).unwrap();
    sample.append_batch(idempotent(1, 0, 0, 3), 0);
    sample.seal();
    let objects = sample.objects(500);
    assert_eq!(Vec::from_iter(objects.iter().map(|it| it.producers.states.len())), [1, 0, 1]);
    assert_eq!(Vec::from_iter(objects[2].producers.states.clone()), sample.log.producer_states());
}

#[test]
fn upload_leaves_the_page_cache_as_it_was() {
    for is_cached in [true, false] {
        let sample = Sample::new(1 << 20);
        (0..4).for_each(|_| sample.append(0, &[0], 100_000));
        sample.seal();
        if !is_cached {
            sample.world.disk.forget_cached();
        }
        sample.object_from(0, 500);
        let file = sample.world.disk.open(sample.log.segments.load()[0].path(), OpenMode::Read);
        assert_eq!(file.unwrap().read_cached_at(400_000, 0).is_ok(), is_cached);
    }
}
