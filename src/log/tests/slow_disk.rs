//! Appends and cached reads do not wait for the disk. The tests act at the moments at which the disk would be waited for.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};

use super::replacing::replace;
use super::world::*;
use crate::{AppendOrigin, Log, LogDirectory, ReadError, ReadMode};
use ottla_storage::{DeviceWait, MemoryCatalog};
use ottla_topic_config::TopicConfig;
use ottla_types::{Clock, Offset, ProducerId};

/// A log of many segments, and the next sequence number of the one producer that writes to it.
#[derive(Clone)]
struct Written {
    directory: Arc<LogDirectory>,
    log: Arc<Log>,
    sequence: Arc<AtomicI32>,
}

impl Written {
    fn new(world: &mut World) -> Self {
        world.catalog = Arc::new(MemoryCatalog::new().on(&world.disk));
        let (directory, log) = one_log(world);
        log.set_config(TopicConfig {
            segment_bytes: 1_200,
            retention_bytes: Some(4_000),
            ..TopicConfig::default()
        });
        let written = Self { directory, log, sequence: Arc::default() };
        (0..30).for_each(|_| written.append());
        written.directory.checkpoint_blocking().unwrap();
        written
    }

    fn append(&self) {
        let records = idempotent(7, 0, self.sequence.fetch_add(3, Ordering::SeqCst), 3);
        self.log.append_as_leader(records, EPOCH, AppendOrigin::Client).unwrap();
        self.log.set_high_watermark(self.log.log_end_offset());
    }

    /// Checks the log after a power failure: it has no gap, and knows its producer's last batch.
    fn check_after_crash(&self, world: &World, seed: u64, case: &str) {
        let log = world.crash(seed).open().log(&orders()).unwrap();
        assert_eq!(log.log_start_offset(), self.log.log_start_offset(), "{case}");
        assert!(log.log_end_offset() >= self.log.recovery_point(), "{case}");
        assert!(!log.recovery().lost_below_recovery_point, "{case}");
        read_all(&log, 1_000);
        let states = log.producer_states();
        assert_eq!(states[0].0, ProducerId(7), "{case}");
        let last = states[0].1.batches.back().unwrap().last_offset;
        assert_eq!(last.plus(1), log.log_end_offset(), "{case}");
    }
}

type Trim = fn(&World, &Written);

const TRIMS: [(&str, Trim); 4] = [
    ("retention", |world, it| {
        assert!(it.log.delete_old_segments_blocking(world.clock.wall()).unwrap() > 0)
    }),
    ("DeleteRecords of old records", |_, it| {
        it.log.advance_log_start_blocking(Offset(40)).unwrap()
    }),
    ("DeleteRecords of all records", |_, it| {
        it.log.advance_log_start_blocking(it.log.log_end_offset()).unwrap();
    }),
    ("compaction", |_, it| {
        let replaced = replace(&it.log).unwrap();
        it.log.note_compacted(Offset(12), replaced.cuts).unwrap();
    }),
];

#[test]
fn appends_go_on_while_retention_deletion_and_compaction_sync() {
    for ((name, trim), seed) in TRIMS.iter().flat_map(|trim| (0..10).map(move |seed| (trim, seed)))
    {
        let mut world = World::new();
        let written = Written::new(&mut world);
        written.append();
        let (writing, before) = (written.clone(), written.log.log_end_offset());
        world.disk.on_device_wait(move |_, path| {
            assert!(
                !writing.log.writer.is_locked(),
                "{name} syncs {path:?} under the writer's lock"
            );
            writing.append();
        });
        trim(&world, &written);
        world.disk.on_device_wait(|_, _| {});
        assert!(written.log.log_end_offset() > before, "{name} has synced nothing");
        let last = read_all(&written.log, 1_000).pop().unwrap();
        assert_eq!(last.offset.plus(1), written.log.log_end_offset(), "{name} has lost appends");
        written.check_after_crash(&world, seed, name);
    }
}

#[test]
fn a_checkpoint_and_a_deletion_of_records_may_overtake_each_other() {
    let delete: fn(&Written) =
        |it| it.log.advance_log_start_blocking(it.log.log_end_offset()).unwrap();
    let checkpoint: fn(&Written) = |it| it.directory.checkpoint_blocking().unwrap();
    for (case, slow, quick) in
        [("slow checkpoint", checkpoint, delete), ("slow deletion", delete, checkpoint)]
    {
        for seed in 0..10 {
            let mut world = World::new();
            let written = Written::new(&mut world);
            (0..5).for_each(|_| written.append());
            let (meanwhile, syncs) = (written.clone(), AtomicUsize::new(0));
            world.disk.on_device_wait(move |_, _| {
                if syncs.fetch_add(1, Ordering::SeqCst) == 0 {
                    (0..5).for_each(|_| meanwhile.append());
                    quick(&meanwhile);
                }
            });
            slow(&written);
            world.disk.on_device_wait(|_, _| {});
            assert!(written.log.log_start_offset() >= Offset(105), "{case}");
            written.check_after_crash(&world, seed, case);
        }
    }
}

#[test]
fn a_cached_read_never_waits_for_the_disk() {
    let mut world = World::new();
    let written = Written::new(&mut world);
    let (log, end) = (&written.log, written.log.log_end_offset());
    let whole = log.read_in(ReadMode::Cached, Offset(4), end, 1_000, true).unwrap();
    world.disk.forget_cached();
    assert_eq!(log.read(Offset(4), end, 1_000, true).unwrap(), whole);
    world.disk.on_device_wait(|wait, path| assert_ne!(wait, DeviceWait::Read, "{path:?}"));
    for from in (0..end.0).map(Offset) {
        let read = log.read_in(ReadMode::Cached, from, end, 1_000, true);
        assert!(matches!(read, Err(ReadError::WouldBlock)), "{read:?}");
        let found = log.find(ReadMode::Cached, from, end, 1_000, true);
        assert!(matches!(found, Err(ReadError::WouldBlock)), "{found:?}");
    }
    (0..4).for_each(|_| written.append());
    let newest = log.log_end_offset().plus(-3);
    assert!(
        !log.read_in(ReadMode::Cached, newest, newest.plus(3), 1, true).unwrap().records.is_empty()
    );
    assert!(log.incidents().is_empty(), "a read that would block is no damage");
}

#[tokio::test]
async fn records_that_were_found_are_sent_although_compaction_replaces_them() {
    let written = Written::new(&mut World::new());
    let (log, from) = (&written.log, written.log.sealed_segments()[1].base_offset());
    let read = log.read(from, log.log_end_offset(), 1_000, true).unwrap();
    let found = log.find(ReadMode::Cached, from, log.log_end_offset(), 1_000, true);
    replace(log).unwrap();
    assert_eq!(found.unwrap().unwrap().records.take(usize::MAX).await.unwrap(), read.records);
}
