//! Imports of directories as Kafka leaves them, compared with a recovery that reads every byte.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::directory::meta_properties::replace_partition_metadata;
use crate::known::applied::note_producer;
use crate::known::epochs::EpochHistory;
use crate::known::producers::{ProducerBatch, Producers};
use crate::known::transactions::Transactions;
use crate::segment::{LOG_SUFFIX, file_name};
use crate::takeover::formats::*;
use crate::takeover::import::import_copying;
use crate::takeover::{ImportError, ImportOptions, Imported, import, survey};
use crate::testing::world::{START, TOPIC_ID, World, aborted_between, batch, orders};
use crate::tests::compacting::{LIMITS, compacted, pass};
use crate::to_kafka::indexes::Indexes;
use crate::{
    AppendOrigin, Log, LogDirectory, LogDirectoryOptions, LogEnvironment, LogOwner, MetaProperties,
    PreviousRun,
};
use ottla_record::{Batch, BatchBuilder, EndTransactionMarker, batches};
use ottla_storage::{Catalog, Disk, FileDisk, MemoryCatalog, MountedDisks, Operation};
use ottla_topic_config::TopicConfig;
use ottla_types::random::mix;
use ottla_types::{
    BrokerEpoch, DirectoryId, LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, TimestampMs,
    TopicPartition,
};

const KAFKA: &str = "/kafka";
const FOLDER: &str = "/kafka/orders-0";
const ALL: u64 = u64::MAX;
const LATER: LeaderEpoch = LeaderEpoch(100);

/// A machine with a log of four segments that Kafka has closed: transactions that span segments, idempotent
/// producers, epochs, timestamps out of order, and the gaps and empty batches of compaction.
struct Kafka {
    world: World,
    bases: Vec<Offset>,
    batches: Vec<Batch>,
}

/// Makes up the batches of a log.
#[derive(Default)]
struct History {
    seed: u64,
    end: Offset,
    epochs: EpochHistory,
    producers: Producers,
    transactions: Transactions,
}

impl History {
    fn below(&mut self, bound: u64) -> i64 {
        self.seed += 1;
        (mix(self.seed) % bound).cast_signed()
    }

    fn next_batch(&mut self, value_bytes: usize) -> Batch {
        let at = TimestampMs(START.0 - 1_000_000 + self.end.0 * 10 + self.below(300));
        let latest = self.epochs.latest().map_or(0, |latest| latest.epoch.0);
        let epoch = LeaderEpoch(latest + i32::from(self.below(15) == 0));
        let (id, kind) = (ProducerId(self.below(6)), self.below(10));
        let state = self.producers.get(id);
        let last = state.and_then(|state| state.batches.back());
        let sequence = last.map_or(0, |last| last.last_sequence + 1);
        let bytes = if kind < 4 && state.is_some_and(|state| state.transaction_start.is_some()) {
            let marker =
                EndTransactionMarker { committed: kind == 0, coordinator_epoch: LeaderEpoch(2) };
            marker.batch(at, id, ProducerEpoch(0)).unwrap()
        } else {
            let mut builder = match id.0 {
                0 => BatchBuilder::new(Offset::ZERO),
                1 | 2 => BatchBuilder::new(Offset::ZERO).producer(id, ProducerEpoch(0), sequence),
                _ => BatchBuilder::new(Offset::ZERO)
                    .producer(id, ProducerEpoch(0), sequence)
                    .transactional(),
            };
            for late in 0..if id.0 == 0 && kind == 9 { 0 } else { 1 + self.below(3) } {
                let (at, key) =
                    (TimestampMs(at.0 + late), [b'k', mix(self.seed).to_be_bytes()[0] % 4]);
                builder.push(at, Some(&key), Some(&vec![7; value_bytes]), &[]).unwrap();
            }
            if builder.is_empty() {
                builder.reach_to(Offset(2)).unwrap();
            }
            builder.build().unwrap()
        };
        let mut bytes = bytes.to_vec();
        bytes[..8].copy_from_slice(&self.end.0.to_be_bytes());
        bytes[12..16].copy_from_slice(&epoch.0.to_be_bytes());
        let batch = Batch::split_from(&mut Bytes::from(bytes)).unwrap();
        let header = &batch.header;
        self.epochs.assign(epoch, self.end);
        if header.producer_id != ProducerId::NONE {
            note_producer(&mut self.producers, &mut self.transactions, header, &batch.bytes, at);
        }
        self.end = header.next_offset();
        batch
    }
}

impl Kafka {
    fn small(seed: u64) -> Kafka {
        Kafka::with(seed, 30, 200)
    }

    /// Its segments have several marks.
    fn large() -> Kafka {
        Kafka::with(1, 90, 20_000)
    }

    fn with(seed: u64, batches_per_segment: usize, value_bytes: usize) -> Kafka {
        let mut kafka = Kafka { world: World::new(), bases: Vec::new(), batches: Vec::new() };
        kafka.world.disk.create_dir_all(Path::new(FOLDER)).unwrap();
        let mut history = History { seed: seed << 32, ..History::default() };
        for number in 0..4 {
            let base = history.end;
            let (mut bytes, mut indexes) = (Vec::new(), Indexes::new(base));
            for place in 0..batches_per_segment {
                if number < 2 && place % 7 == 3 {
                    history.end = history.end.plus(4);
                }
                let batch = history.next_batch(value_bytes);
                indexes.note(&batch.header, bytes.len() as u64);
                bytes.extend_from_slice(&batch.bytes);
                kafka.batches.push(batch);
            }
            kafka.bases.push(base);
            let (index, time_index) = indexes.into_files();
            let aborted: Vec<_> = history.transactions.aborted_from(base).copied().collect();
            put(&kafka.world, &kafka.file(number, LOG_SUFFIX), &bytes);
            put(&kafka.world, &kafka.file(number, INDEX), &index);
            put(&kafka.world, &kafka.file(number, TIME_INDEX), &time_index);
            put(&kafka.world, &kafka.file(number, TRANSACTION_INDEX), &write_aborted(&aborted));
            if number == 0 {
                // The cleaner has left nothing of one segment.
                put(&kafka.world, &in_folder(&file_name(history.end)), b"");
                let snapshot = write_producers(history.producers.states());
                put(&kafka.world, &in_folder(&file_beside(history.end, SNAPSHOT)), &snapshot);
                history.end = history.end.plus(50);
            }
            let snapshot = write_producers(history.producers.states());
            put(&kafka.world, &in_folder(&file_beside(history.end, SNAPSHOT)), &snapshot);
        }
        put(&kafka.world, &in_folder(EPOCH_CHECKPOINT), &write_epochs(history.epochs.entries()));
        put(
            &kafka.world,
            &Path::new(KAFKA).join(CLEAN_SHUTDOWN),
            br#"{"version":0,"brokerEpoch":12}"#,
        );
        replace_partition_metadata(&*kafka.world.disk, Path::new(FOLDER), TOPIC_ID).unwrap();
        kafka
    }

    fn file(&self, segment: usize, suffix: &str) -> PathBuf {
        in_folder(&file_beside(self.bases[segment], suffix))
    }

    fn end(&self) -> Offset {
        self.batches.last().unwrap().header.next_offset()
    }

    fn change(&self, segment: usize, suffix: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let path = self.file(segment, suffix);
        let mut bytes = self.world.disk.read(&path).unwrap();
        change(&mut bytes);
        put(&self.world, &path, &bytes);
    }

    fn remove(&self, segment: usize, suffix: &str) {
        self.world.disk.remove_file(&self.file(segment, suffix)).unwrap();
    }

    fn rename(&self, segment: usize, from: &str, to: &str) {
        self.world.disk.rename(&self.file(segment, from), &self.file(segment, to)).unwrap();
    }

    fn checkpoint(&self, name: &str, offset: Offset) {
        let bytes = write_offsets(&BTreeMap::from([(orders(), offset)]));
        put(&self.world, &Path::new(KAFKA).join(name), &bytes);
    }

    /// As after a kill, when the first two segments were synced.
    fn kill(&self) {
        self.world.disk.remove_file(&Path::new(KAFKA).join(CLEAN_SHUTDOWN)).unwrap();
        self.checkpoint(RECOVERY_POINT_CHECKPOINT, self.bases[2].plus(1));
        self.change(3, INDEX, |bytes| bytes.extend([0; 800]));
    }

    fn import(&self, copied_bytes: u64) -> Result<Imported, ImportError> {
        let found = survey(&*self.world.disk, Path::new(KAFKA))?;
        import_copying(&found, &options("/data".into()), &self.world.environment(), copied_bytes)
    }

    /// Asserts that the imported log has Kafka's batches, and all that a scan of them finds.
    fn assert_came_along(&self, world: &World, what: &str) {
        let log = world.open().log(&orders()).unwrap();
        assert_eq!(log.recovery().scanned_bytes, 0, "{what}");
        assert_eq!(log.incidents(), [], "{what}");
        let is_kept = |batch: &&Batch| batch.header.next_offset() > log.log_start_offset();
        for batch in self.batches.iter().filter(is_kept) {
            let read = log.read(batch.header.last_offset(), log.log_end_offset(), 1, true).unwrap();
            assert!(read.records == batch.bytes, "{what}: at {}", batch.header.base_offset);
        }
        assert_eq!(log.log_end_offset(), self.end(), "{what}");
        assert_same(&log, &scanned(world), what);
    }
}

/// Kafka's files of the log.
fn files(world: &World) -> BTreeMap<String, Vec<u8>> {
    let names = world.disk.list(Path::new(FOLDER)).unwrap().into_iter().map(|it| it.name);
    let read = |name: String| (name.clone(), world.disk.read(&in_folder(&name)).unwrap());
    names.map(read).collect()
}

fn in_folder(name: &str) -> PathBuf {
    Path::new(FOLDER).join(name)
}

fn put(world: &World, path: &Path, bytes: &[u8]) {
    world.disk.write_atomic(path, bytes).unwrap();
}

fn options(root: PathBuf) -> ImportOptions {
    let directory_id = DirectoryId(uuid::Uuid::from_u128(200));
    let meta = MetaProperties {
        node_id: NodeId(1),
        cluster_id: None,
        former_cluster_id: None,
        directory_id,
    };
    ImportOptions { root, meta, owner: LogOwner::nobody(), broker_epoch: Some(BrokerEpoch(12)) }
}

/// The log as recovery finds it without a catalog, on a copy of the disk.
fn scanned(world: &World) -> Arc<Log> {
    let copy = World { disk: Arc::new(world.disk.copy()), ..World::new() };
    let log = copy.open().log(&orders()).unwrap();
    assert!(log.recovery().rebuilt && log.recovery().truncated.is_none());
    log
}

fn all_batches(log: &Log) -> Vec<Batch> {
    let (mut all, mut next) = (Vec::new(), log.log_start_offset());
    while next < log.log_end_offset() {
        let slice = log.read(next, log.log_end_offset(), 1 << 20, true).unwrap();
        if slice.records.is_empty() {
            break;
        }
        all.extend(batches(&slice.records).map(Result::unwrap));
        next = slice.next_offset;
    }
    all
}

fn assert_same_records(log: &Log, scanned: &Log, what: &str) {
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    assert_eq!(end, scanned.log_end_offset(), "{what}");
    assert_eq!(log.delays_end(), end, "{what}: any record of Kafka's may have a delay");
    log.set_high_watermark(end);
    scanned.set_high_watermark(end);
    scanned.advance_log_start_blocking(start).unwrap();
    assert_eq!(log.last_stable_offset(), scanned.last_stable_offset(), "{what}");
    assert_eq!(
        log.max_timestamp_offset().unwrap(),
        scanned.max_timestamp_offset().unwrap(),
        "{what}"
    );
    for batch in all_batches(scanned).iter().step_by(3) {
        let (at, from) = (batch.header.max_timestamp, batch.header.base_offset.max(start));
        let by_time = |log: &Log| log.offset_for_timestamp(at).unwrap();
        assert_eq!(by_time(log), by_time(scanned), "{what}: at {at}");
        let read = |log: &Log| log.read(from, end, 1, true).unwrap();
        assert!(read(log) == read(scanned), "{what}: at {from}");
        assert_eq!(log.epoch_at(from), scanned.epoch_at(from), "{what}: at {from}");
    }
}

fn assert_same(log: &Log, scanned: &Log, what: &str) {
    assert_same_records(log, scanned, what);
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    assert_eq!(log.epochs(), scanned.epochs(), "{what}");
    let aborted = aborted_between(log, start, end);
    assert!(!aborted.is_empty(), "{what}");
    assert_eq!(aborted, aborted_between(scanned, start, end), "{what}");
    let producers = |log: &Log| -> Vec<_> {
        // Of a producer's timestamps a snapshot has only the last, which may be a marker's.
        let timeless = |batch: &ProducerBatch| ProducerBatch { timestamp: START, ..*batch };
        let states = log.producer_states().into_iter();
        let last = states.map(|(id, state)| (id, state.batches.back().map(timeless), state));
        last.map(|(id, last, it)| (id, last, it.epoch, it.coordinator_epoch, it.transaction_start))
            .collect()
    };
    assert_eq!(producers(log), producers(scanned), "{what}");
}

fn verify(log: &Arc<Log>) -> usize {
    let verify_one = |base| {
        let mut check = log.verify_segment(base).unwrap();
        check.step(ALL);
        check.conclude().unwrap().len()
    };
    log.segments_to_verify().into_iter().map(verify_one).sum()
}

#[test]
fn imported_log_equals_a_scanned_one_and_its_segments_were_not_read() {
    let kafka = Kafka::large();
    kafka.world.disk.trace_reads();
    let imported = kafka.import(0).unwrap();
    assert_eq!((imported.copied_bytes(), imported.scanned_bytes()), (0, 0));
    for segment in 0..4 {
        let reads = kafka.world.disk.reads(&kafka.file(segment, LOG_SUFFIX));
        let read_bytes: u64 = reads.iter().map(|range| range.end - range.start).sum();
        assert!(read_bytes < 64 << 10, "{read_bytes} bytes of segment {segment} were read");
    }
    let world = kafka.world.crash(1);
    kafka.assert_came_along(&world, "by indexes");

    // The scrubber finds nothing, and leaves the index that a scan builds.
    let directory = world.open();
    let log = directory.log(&orders()).unwrap();
    let indexes = |log: &Log| -> Vec<_> {
        log.segments.load().iter().map(|segment| segment.with_index(Clone::clone)).collect()
    };
    assert!(indexes(&log)[..4].iter().all(|it| it.is_loose() && it.marks(ALL).len() > 1));
    assert_eq!(verify(&log), 0);
    directory.close_blocking().unwrap();
    let world = world.crash(2);
    let (stored, exact) =
        (indexes(&world.open().log(&orders()).unwrap()), indexes(&scanned(&world)));
    for (stored, exact) in stored.iter().zip(&exact) {
        assert_eq!((stored.is_loose(), stored.marks(ALL)), (false, exact.marks(ALL)));
        assert_eq!(stored.max_timestamp_position(), exact.max_timestamp_position());
    }
}

#[test]
fn imported_log_equals_a_scanned_one_whatever_of_kafkas_files_is_wrong() {
    type Case = (&'static str, fn(&Kafka));
    let cases: [Case; 18] = [
        ("as it was closed", |_| {}),
        ("killed", Kafka::kill),
        ("no index", |it| it.remove(1, INDEX)),
        ("no time index", |it| it.remove(2, TIME_INDEX)),
        ("no indexes of the last", |it| it.remove(3, INDEX)),
        ("empty time index", |it| it.change(1, TIME_INDEX, Vec::clear)),
        ("index cut off", |it| it.change(1, INDEX, |bytes| bytes.truncate(5))),
        ("index points beside a batch", |it| it.change(2, INDEX, |b| *b.last_mut().unwrap() ^= 1)),
        ("transaction index cut off", |it| it.change(2, TRANSACTION_INDEX, |b| b.push(0))),
        ("no snapshot where reading begins", |it| {
            it.kill();
            it.remove(2, SNAPSHOT);
        }),
        ("damaged snapshots", |it| {
            let at_end = in_folder(&file_beside(it.end(), SNAPSHOT));
            put(&it.world, &at_end, b"");
            it.change(3, SNAPSHOT, |bytes| bytes[20] ^= 1);
        }),
        ("no epochs", |it| it.world.disk.remove_file(&in_folder(EPOCH_CHECKPOINT)).unwrap()),
        ("preallocated", |it| {
            it.kill();
            it.change(3, LOG_SUFFIX, |bytes| bytes.extend([0; 5_000]));
        }),
        ("log start within a segment", |it| it.checkpoint(LOG_START_CHECKPOINT, Offset(9))),
        ("swap of two segments, one still there", |it| {
            let second = it.world.disk.read(&it.file(2, LOG_SUFFIX)).unwrap();
            it.change(1, LOG_SUFFIX, |bytes| bytes.extend(second));
            it.rename(1, LOG_SUFFIX, ".log.swap");
            put(&it.world, &it.file(1, ".log.deleted"), b"old");
        }),
        ("swap that was not decided", |it| {
            put(&it.world, &it.file(1, ".log.swap"), b"");
            put(&it.world, &it.file(1, ".index.cleaned"), b"");
        }),
        ("transaction index still to be swapped", |it| {
            it.rename(1, TRANSACTION_INDEX, ".txnindex.swap");
        }),
        ("killed, without any checkpoint", |it| {
            it.kill();
            put(&it.world, &Path::new(KAFKA).join(RECOVERY_POINT_CHECKPOINT), b"rubbish");
        }),
    ];
    for (seed, (what, damage)) in (0..).zip(cases) {
        for copied_bytes in [0, ALL] {
            let kafka = Kafka::small(seed);
            damage(&kafka);
            let imported = kafka.import(copied_bytes).unwrap();
            assert_eq!(imported.notes(), [""; 0], "{what}");
            kafka.assert_came_along(&kafka.world.crash(seed), &format!("{what}, {copied_bytes}"));
        }
    }
}

#[test]
fn copied_last_segment_gives_the_batches_that_a_producer_may_repeat() {
    let kafka = Kafka::small(1);
    let imported = kafka.import(ALL).unwrap();
    let last_bytes = kafka.world.disk.read(&kafka.file(3, LOG_SUFFIX)).unwrap().len() as u64;
    assert_eq!((imported.copied_bytes(), imported.scanned_bytes()), (last_bytes, last_bytes));
    let directory = kafka.world.open();
    assert_eq!(directory.previous_run(), PreviousRun::Clean { broker_epoch: BrokerEpoch(12) });
    let log = directory.log(&orders()).unwrap();
    let mut sent = kafka.batches.iter().filter(|batch| batch.header.producer_id == ProducerId(1));
    let before_last = sent.nth_back(1).unwrap();
    let mut again = before_last.bytes.to_vec();
    again[..8].fill(0);
    let info = log.append_as_leader(again.into(), LATER, AppendOrigin::Client).unwrap();
    assert_eq!((info.duplicate, info.base_offset), (true, before_last.header.base_offset));
}

#[test]
fn log_ends_before_what_kafka_had_not_synced_and_is_torn() {
    for (segment, cut_bytes) in [(3, 10), (2, 10), (3, 0)] {
        let mut kafka = Kafka::small(2);
        kafka.kill();
        kafka.checkpoint(HIGH_WATERMARK_CHECKPOINT, kafka.end());
        kafka.change(segment, LOG_SUFFIX, |bytes| {
            *bytes.last_mut().unwrap() ^= 1;
            bytes.truncate(bytes.len() - cut_bytes);
        });
        kafka.batches.truncate(30 * (segment + 1) - 1);
        let before = files(&kafka.world);
        let notes = kafka.import(0).unwrap().notes();
        assert!(
            notes[0].contains(&format!("orders-0 ends at offset {}", kafka.end())),
            "{notes:?}"
        );
        assert!(notes[1].contains("high watermark"), "{notes:?}");
        let world = kafka.world.crash(3);
        assert!(files(&world) == before);
        // The epoch of the batch that is gone may have begun at the end.
        assert_same_records(&world.open().log(&orders()).unwrap(), &scanned(&world), "torn");
        let log = world.open().log(&orders()).unwrap();
        assert_eq!((log.log_end_offset(), log.high_watermark()), (kafka.end(), kafka.end()));
    }
}

#[test]
fn log_start_of_kafka_leaves_segments_out_and_keeps_offsets_used() {
    let kafka = Kafka::small(3);
    kafka.checkpoint(LOG_START_CHECKPOINT, kafka.bases[2].plus(1));
    kafka.checkpoint(CLEANER_CHECKPOINT, kafka.bases[3]);
    assert_eq!(kafka.import(ALL).unwrap().logs[0].segments, 2);
    let log = kafka.world.open().log(&orders()).unwrap();
    assert_eq!(
        (log.log_start_offset(), log.compacted_to()),
        (kafka.bases[2].plus(1), kafka.bases[3])
    );

    let kafka = Kafka::small(3);
    let beyond = kafka.end().plus(5);
    kafka.checkpoint(LOG_START_CHECKPOINT, beyond);
    kafka.import(ALL).unwrap();
    let log = kafka.world.open().log(&orders()).unwrap();
    assert_eq!(
        (log.log_start_offset(), log.log_end_offset(), log.size_bytes()),
        (beyond, beyond, 0)
    );
}

#[test]
fn index_of_kafkas_cleaner_is_taken_and_a_cut_makes_it_exact() {
    let mut kafka = Kafka::large();
    for (segment, base) in kafka.bases.iter().enumerate() {
        kafka.change(segment, INDEX, |bytes| {
            for entry in bytes.chunks_mut(8) {
                let last = base.plus(u32::from_be_bytes(entry[..4].try_into().unwrap()).into());
                let batch = kafka.batches.iter().find(|it| it.header.last_offset() == last);
                let first = u32::try_from(batch.unwrap().header.base_offset.since(*base)).unwrap();
                entry[..4].copy_from_slice(&first.to_be_bytes());
            }
        });
    }
    assert_eq!(kafka.import(0).unwrap().scanned_bytes(), 0);
    let log = kafka.world.open().log(&orders()).unwrap();
    assert_same(&log, &scanned(&kafka.world), "cleaned");
    log.truncate_to_blocking(kafka.batches[260].header.base_offset).unwrap();
    kafka.batches.truncate(260);
    let world = kafka.world.crash(1);
    let (log, scanned) = (world.open().log(&orders()).unwrap(), scanned(&world));
    assert_eq!(log.log_end_offset(), kafka.end());
    let marks = |log: &Log| log.active().with_index(|it| (it.is_loose(), it.marks(ALL)));
    assert_eq!(marks(&log), marks(&scanned));
    assert_same(&log, &scanned, "cut");
}

#[test]
fn wrong_entry_in_kafkas_index_hides_no_record() {
    for is_offset_wrong in [true, false] {
        let kafka = Kafka::large();
        kafka.change(2, INDEX, |bytes| {
            let is_mark = |entry: &[u8]| entry[4..] >= (1u32 << 20).to_be_bytes()[..];
            let at = 8 * bytes.chunks(8).position(is_mark).unwrap();
            if is_offset_wrong {
                // The offset of the entry before, with the position of this one.
                bytes.drain(at - 4..at + 4);
            } else {
                bytes[at + 7] ^= 1;
            }
        });
        assert_eq!(kafka.import(0).unwrap().scanned_bytes(), 0);
        let log = kafka.world.open().log(&orders()).unwrap();
        for batch in &kafka.batches[180..270] {
            let read = log.read(batch.header.last_offset(), kafka.end(), 1, true).unwrap();
            assert!(read.records == batch.bytes, "at {}", batch.header.base_offset);
            // Otherwise the next read would begin where this one ended.
            log.cuts.fetch_add(1, std::sync::atomic::Ordering::AcqRel);
        }
    }
}

#[test]
fn damage_in_a_segment_that_was_not_read_is_found_by_the_scrubber() {
    let kafka = Kafka::large();
    kafka.change(1, LOG_SUFFIX, |bytes| bytes[500_000..600_000].fill(1));
    assert_eq!(kafka.import(0).unwrap().scanned_bytes(), 0);
    let log = kafka.world.open().log(&orders()).unwrap();
    assert_eq!(verify(&log), 1);
    let behind = &kafka.batches[170];
    let read = log.read(behind.header.base_offset, kafka.end(), 1, true).unwrap();
    assert!(read.records == behind.bytes, "the damage ends at the next mark");
}

#[test]
fn kafkas_files_keep_every_byte_whatever_is_done_to_the_log() {
    type Action = fn(&Kafka, &Arc<LogDirectory>, &Arc<Log>) -> Option<()>;
    fn append(log: &Log) -> Option<()> {
        log.append_as_leader(batch(3), LATER, AppendOrigin::Client).ok().map(|_| ())
    }
    let actions: [Action; 6] = [
        |_, _, log| append(log),
        |kafka, _, log| {
            log.truncate_to_blocking(kafka.bases[1].plus(20)).ok()?;
            append(log)
        },
        |kafka, _, log| {
            log.truncate_to_blocking(kafka.bases[2]).ok()?;
            log.set_config(TopicConfig {
                segment_bytes: 300,
                preallocate: true,
                ..TopicConfig::default()
            });
            append(log).and_then(|()| append(log))
        },
        |kafka, _, log| {
            log.truncate_fully_and_start_at_blocking(kafka.bases[2]).ok()?;
            append(log)
        },
        |_, _, log| {
            log.set_config(TopicConfig { segment_bytes: 1 << 20, ..compacted() });
            log.set_high_watermark(log.log_end_offset());
            pass(log, LIMITS, START, ALL).ok()?.map(|_| ())
        },
        |_, directory, _| directory.delete_blocking(&orders()).ok().map(|_| ()),
    ];
    for (number, action) in actions.into_iter().enumerate() {
        for step in 1.. {
            assert!(step < 500, "action {number} never succeeds");
            let kafka = Kafka::with(4, 20, 20);
            let before = files(&kafka.world);
            kafka.import(0).unwrap();
            let directory = kafka.world.open();
            let log = directory.log(&orders()).unwrap();
            kafka.world.disk.fail_from(step);
            let is_done =
                action(&kafka, &directory, &log).is_some() && directory.close_blocking().is_ok();
            let world = if step % 2 == 0 { kafka.world.crash(step) } else { kafka.world.kill() };
            if let Some(log) = world.open().log(&orders()) {
                append(&log).unwrap();
                assert_eq!(verify(&log), 0, "action {number}, step {step}");
            }
            assert!(files(&world) == before, "action {number}, step {step}");
            if is_done {
                break;
            }
        }
    }
}

#[test]
fn recovery_that_cuts_or_rewrites_a_linked_segment_copies_it() {
    let kafka = Kafka::small(5);
    kafka.change(1, LOG_SUFFIX, |bytes| *bytes.last_mut().unwrap() ^= 1);
    let before = files(&kafka.world);
    kafka.import(0).unwrap();
    let world = World { catalog: Arc::new(MemoryCatalog::new()), ..kafka.world.kill() };
    let log = world.open().log(&orders()).unwrap();
    assert_eq!(log.log_end_offset(), kafka.batches[58].header.next_offset());
    log.append_as_leader(batch(3), LATER, AppendOrigin::Client).unwrap();
    assert!(files(&world) == before);
}

#[test]
fn truncation_without_room_for_the_copy_leaves_the_log_as_it_is() {
    let kafka = Kafka::small(6);
    kafka.import(0).unwrap();
    let log = kafka.world.open().log(&orders()).unwrap();
    kafka.world.disk.set_capacity(Some(1));
    let error = log.truncate_to_blocking(kafka.bases[2].plus(9)).unwrap_err();
    assert!(error.to_string().contains("is full"), "{error}");
    assert_eq!((log.is_poisoned(), log.log_end_offset()), (false, kafka.end()));
    kafka.world.disk.set_capacity(None);
    log.truncate_to_blocking(kafka.bases[2].plus(9)).unwrap();
}

#[test]
fn import_that_fails_at_any_step_says_so_or_brings_everything() {
    let template = Kafka::with(7, 12, 20);
    template.kill();
    let before = files(&template.world);
    let operations = {
        let disk = Arc::new(template.world.disk.copy());
        let (bases, batches) = (Vec::new(), Vec::new());
        let kafka = Kafka { world: World { disk, ..World::new() }, bases, batches };
        kafka.import(ALL).unwrap();
        kafka.world.disk.operations()
    };
    for step in 1..=operations {
        let world = World { disk: Arc::new(template.world.disk.copy()), ..World::new() };
        let kafka = Kafka { world, bases: Vec::new(), batches: template.batches.clone() };
        kafka.world.disk.fail(Operation::Any, step);
        let outcome = kafka.import(ALL);
        let world = kafka.world.crash(step);
        assert!(files(&world) == before, "step {step}");
        if outcome.is_ok() {
            kafka.assert_came_along(&world, &format!("step {step}"));
        }
    }
}

#[test]
fn retention_judges_kafkas_segments_without_timestamps_by_their_files() {
    let world = World::new();
    world.disk.create_dir_all(Path::new(FOLDER)).unwrap();
    replace_partition_metadata(&*world.disk, Path::new(FOLDER), TOPIC_ID).unwrap();
    for (base, age_ms) in [(0, 9_000), (1, 1_000), (2, 0)] {
        let mut builder = BatchBuilder::new(Offset(base));
        builder.push(TimestampMs::NONE, None, Some(b"value"), &[]).unwrap();
        let path = in_folder(&file_name(Offset(base)));
        put(&world, &path, &builder.build().unwrap());
        world.disk.set_modified(&path, TimestampMs(START.0 - age_ms));
    }
    let found = survey(&*world.disk, Path::new(KAFKA)).unwrap();
    import(&found, &options("/data".into()), &world.environment()).unwrap();
    let log = world.open().log(&orders()).unwrap();
    log.set_config(TopicConfig {
        retention_ms: Some(Duration::from_secs(5)),
        ..TopicConfig::default()
    });
    log.set_high_watermark(Offset(3));
    assert_eq!(log.delete_old_segments_blocking(START).unwrap(), 1);
}

#[test]
fn segments_that_cannot_be_linked_are_copied_if_there_is_room() {
    for capacity_bytes in [None, Some(20_000)] {
        let (kafka, other) = (Kafka::small(10), World::new());
        other.disk.set_capacity(capacity_bytes);
        let disks = MountedDisks::new().mount(KAFKA, Arc::clone(&kafka.world.disk) as _);
        let disk: Arc<dyn Disk> = Arc::new(disks.mount("/data", Arc::clone(&other.disk) as _));
        let found = survey(&*disk, Path::new(KAFKA)).unwrap();
        let environment = LogEnvironment { disk, ..other.environment() };
        let imported = import(&found, &options("/data".into()), &environment);
        if capacity_bytes.is_some() {
            assert!(matches!(imported, Err(ImportError::NoLink { .. })), "{imported:?}");
        } else {
            assert_eq!(imported.unwrap().copied_bytes(), found.logs[0].size_bytes());
            kafka.assert_came_along(&other.crash(1), "copied");
        }
    }
}

#[test]
fn survey_tells_kafkas_folders_apart() {
    let kafka = Kafka::with(8, 3, 1);
    for name in [
        "__cluster_metadata-0",
        "__cluster_metadata-1",
        "a-1.0123456789abcdef0123456789abcdef-future",
        "a-2.0123456789abcdef0123456789abcdef-delete",
        "a-3.00-stray",
        "remote-log-index-cache",
    ] {
        kafka.world.disk.create_dir(&Path::new(KAFKA).join(name)).unwrap();
    }
    let found = survey(&*kafka.world.disk, Path::new(KAFKA)).unwrap();
    let logs: Vec<_> = found
        .logs
        .iter()
        .map(|it| (it.topic_partition.clone(), it.is_future, it.topic_id))
        .collect();
    assert_eq!(
        logs,
        [(TopicPartition::new("a", 1), true, None), (orders(), false, Some(TOPIC_ID))]
    );
    assert_eq!(found.left_out, ["a-2.0123456789abcdef0123456789abcdef-delete", "a-3.00-stray"]);
    assert_eq!((found.is_clean, found.broker_epoch), (true, Some(BrokerEpoch(12))));
}

#[test]
fn logs_that_cannot_come_are_refused_with_the_file_and_the_mend() {
    type Case = (fn(&Kafka), &'static str);
    let cases: [Case; 7] = [
        (
            |it| it.change(1, LOG_SUFFIX, |bytes| bytes[16] = 1),
            ".log has records of the old format 1",
        ),
        (
            |it| it.change(0, LOG_SUFFIX, |bytes| bytes[16] = 0),
            ".log has records of the old format 0",
        ),
        (
            |it| it.change(1, LOG_SUFFIX, |bytes| bytes.truncate(bytes.len() - 1)),
            ".log is corrupt at",
        ),
        (
            |it| it.change(3, LOG_SUFFIX, |bytes| bytes.truncate(bytes.len() - 1)),
            ".log is corrupt at",
        ),
        (
            |it| put(&it.world, &Path::new(KAFKA).join(LOG_START_CHECKPOINT), b"0\n2\n"),
            "log-start-offset-checkpoint is corrupt",
        ),
        (|it| it.world.disk.set_capacity(Some(1_000)), "make room"),
        (|it| put(&it.world, &in_folder("partition.metadata"), b""), "which topic id"),
    ];
    for (damage, expected) in cases {
        let kafka = Kafka::small(9);
        damage(&kafka);
        let before = files(&kafka.world);
        let found = survey(&*kafka.world.disk, Path::new(KAFKA));
        let imported =
            found.and_then(|it| import(&it, &options("/data".into()), &kafka.world.environment()));
        let error = imported.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        assert!(files(&kafka.world) == before);
    }
}

/// `OTTLA_KAFKA_DIRECTORY=DIR cargo test -p ottla-log --lib real_kafka -- --ignored --nocapture`. DIR is only read.
#[test]
#[ignore = "needs a data directory that Kafka has written"]
fn directory_of_a_real_kafka_equals_a_scanned_one() {
    let path = PathBuf::from(std::env::var("OTTLA_KAFKA_DIRECTORY").unwrap());
    let (root, catalog) = (tempfile::tempdir().unwrap(), Arc::new(MemoryCatalog::new()));
    let environment = |catalog: &Arc<MemoryCatalog>| {
        let catalog = Arc::clone(catalog);
        LogEnvironment {
            disk: Arc::new(FileDisk),
            catalog_opener: Arc::new(move |_| Ok(Arc::clone(&catalog) as Arc<dyn Catalog>)),
            ..World::new().environment()
        }
    };
    let open = |name: &str, catalog| {
        let options = LogDirectoryOptions { path: root.path().join(name), ..World::options() };
        LogDirectory::open(options, environment(catalog)).unwrap()
    };
    let found = survey(&FileDisk, &path).unwrap();
    let (unused, empty) = (Arc::new(MemoryCatalog::new()), Arc::new(MemoryCatalog::new()));
    let build = |name: &str, catalog| {
        import_copying(&found, &options(root.path().join(name)), &environment(catalog), 0).unwrap()
    };
    let imported = build("imported", &catalog);
    build("scanned", &unused);
    let (ours, scanned) = (open("imported", &catalog), open("scanned", &empty));
    for (log, scanned) in ours.logs().iter().zip(scanned.logs()) {
        let what = log.topic_partition().to_string();
        assert_same_records(log, &scanned, &what);
        let (start, end) = (log.log_start_offset(), log.log_end_offset());
        let known = aborted_between(log, start, end);
        // Kafka knows where a transaction began whose first records are gone.
        for aborted in aborted_between(&scanned, start, end) {
            assert!(
                known.iter().any(|it| it.last_offset == aborted.last_offset
                    && it.first_offset <= aborted.first_offset),
                "{what}"
            );
        }
        let producers: BTreeMap<_, _> = log.producer_states().into_iter().collect();
        for (id, state) in scanned.producer_states() {
            let last =
                |batch: &ProducerBatch| (batch.base_sequence, batch.base_offset, batch.last_offset);
            let Some(batch) = state.batches.back() else { continue };
            assert_eq!(producers[&id].batches.back().map(last), Some(last(batch)), "{what}: {id}");
        }
        assert_eq!(verify(log), 0, "{what}");
    }
    let (size, read) = (imported.size_bytes(), imported.scanned_bytes());
    println!("{} logs, {size} bytes, {read} read; {:?}", imported.logs.len(), imported.notes());
}

#[test]
fn link_to_a_log_that_is_not_mounted_is_not_passed_over() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("notes-1"), "a file is no log").unwrap();
    assert!(survey(&FileDisk, folder.path()).unwrap().logs.is_empty());
    std::os::unix::fs::symlink(folder.path().join("gone"), folder.path().join("orders-0")).unwrap();
    let error = survey(&FileDisk, folder.path()).unwrap_err().to_string();
    assert!(error.contains("orders-0"), "{error}");
}
