//! One machine: a disk, a catalog, a clock. It can crash, be killed, and be started again.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::{
    AbortedTransaction, AppendOrigin, Log, LogDirectory, LogDirectoryOptions, LogEnvironment,
    OpenError, ReadMode,
};
use ottla_record::{BatchBuilder, EndTransactionMarker, Record, batches};
use ottla_storage::{Catalog, CatalogError, Disk, InlineOffload, MemoryCatalog, MemoryDisk};
use ottla_topic_config::TopicConfig;
use ottla_types::clock::ManualClock;
use ottla_types::random::{SeededRandom, next_mixed};
use ottla_types::{
    LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicId, TopicPartition,
};

pub const START: TimestampMs = TimestampMs(1_700_000_000_000);
pub const TOPIC_ID: TopicId = TopicId(uuid::Uuid::from_u128(7));
pub const EPOCH: LeaderEpoch = LeaderEpoch(0);

pub struct World {
    pub disk: Arc<MemoryDisk>,
    pub catalog: Arc<MemoryCatalog>,
    pub clock: Arc<ManualClock>,
    pub boot_id: String,
}

impl World {
    pub fn new() -> World {
        World {
            disk: Arc::new(MemoryDisk::new()),
            catalog: Arc::new(MemoryCatalog::new()),
            clock: Arc::new(ManualClock::at(START)),
            boot_id: "boot-1".to_owned(),
        }
    }

    /// The machine after a power failure: `seed` decides which unsynced data is gone, and which is
    /// torn.
    pub fn crash(&self, seed: u64) -> World {
        World {
            disk: Arc::new(self.disk.crash(seed)),
            catalog: Arc::new(self.catalog.crash(seed)),
            clock: Arc::clone(&self.clock),
            boot_id: format!("{}, then {seed}", self.boot_id),
        }
    }

    /// The machine after the process was killed: everything that was written is there.
    pub fn kill(&self) -> World {
        World {
            disk: Arc::new(self.disk.kill()),
            catalog: Arc::new(self.catalog.kill()),
            clock: Arc::clone(&self.clock),
            boot_id: self.boot_id.clone(),
        }
    }

    /// Calls `meanwhile` once, as another thread might, when a file with this extension is next waited for.
    pub fn at_next_wait_for(
        &self,
        extension: &'static str,
        meanwhile: impl FnOnce() + Send + 'static,
    ) {
        let meanwhile = Mutex::new(Some(meanwhile));
        self.disk.on_device_wait(move |_, path| {
            let due =
                meanwhile.lock().take_if(|_| path.extension().is_some_and(|it| it == extension));
            due.into_iter().for_each(|meanwhile| meanwhile());
        });
    }

    pub fn environment(&self) -> LogEnvironment {
        let catalog = Arc::clone(&self.catalog);
        LogEnvironment {
            disk: Arc::clone(&self.disk) as _,
            catalog_opener: Arc::new(move |_| Ok(Arc::clone(&catalog) as Arc<dyn Catalog>)),
            clock: Arc::clone(&self.clock) as _,
            offload: Arc::new(InlineOffload),
            recovery_threads: 1,
            random: Arc::new(SeededRandom::new(1)),
            boot_id: self.boot_id.clone(),
        }
    }

    /// As [`Self::environment`], with a catalog that is damaged at first and empty when it is
    /// opened again.
    pub fn environment_with_damaged_catalog(&self) -> LogEnvironment {
        let attempts = Mutex::new(0);
        let fresh = Arc::new(MemoryCatalog::new());
        let opener = move |_: &std::path::Path| {
            let mut attempts = attempts.lock();
            *attempts += 1;
            if *attempts == 1 {
                return Err(CatalogError::Failed("it is damaged".to_owned()));
            }
            Ok(Arc::clone(&fresh) as Arc<dyn Catalog>)
        };
        LogEnvironment { catalog_opener: Arc::new(opener), ..self.environment() }
    }

    pub fn options() -> LogDirectoryOptions {
        LogDirectoryOptions { path: PathBuf::from("/data"), cluster_id: None, node_id: NodeId(1) }
    }

    pub fn try_open(&self) -> Result<Arc<LogDirectory>, OpenError> {
        LogDirectory::open(Self::options(), self.environment())
    }

    pub fn open(&self) -> Arc<LogDirectory> {
        self.try_open().unwrap()
    }
}

pub fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

pub fn small_segments() -> TopicConfig {
    TopicConfig { segment_bytes: 2_000, ..TopicConfig::default() }
}

/// A directory with one log.
pub fn one_log(world: &World) -> (Arc<LogDirectory>, Arc<Log>) {
    let directory = world.open();
    let log = directory.create(&orders(), TOPIC_ID, TopicConfig::default()).unwrap();
    (directory, log)
}

/// A producer's batch of `count` records with values of some bytes.
pub fn batch(count: usize) -> Bytes {
    batch_at(Offset::ZERO, LeaderEpoch(-1), count)
}

/// A batch as a leader of `epoch` sends it.
pub fn batch_at(base_offset: Offset, epoch: LeaderEpoch, count: usize) -> Bytes {
    fill(BatchBuilder::new(base_offset).leader_epoch(epoch), count)
}

/// An idempotent producer's batch.
pub fn idempotent(id: i64, epoch: i16, base_sequence: i32, count: usize) -> Bytes {
    let builder = BatchBuilder::new(Offset::ZERO);
    fill(builder.producer(ProducerId(id), ProducerEpoch(epoch), base_sequence), count)
}

/// The origin of a batch in a transaction of the producer `id`, which has been verified.
pub fn in_transaction(log: &Log, id: i64) -> AppendOrigin {
    AppendOrigin::Transaction(log.begin_verification(ProducerId(id), ProducerEpoch(0)))
}

pub fn fill(mut builder: BatchBuilder, count: usize) -> Bytes {
    for index in 0..count {
        let value = format!("value {index} {}", "x".repeat(50));
        builder.push(START, Some(b"key"), Some(value.as_bytes()), &[]).unwrap();
    }
    builder.build().unwrap()
}

/// All records of a log that can be read, from its start to its end, with `step` bytes a read.
pub fn read_all(log: &Log, step: usize) -> Vec<Record> {
    let mut records = Vec::new();
    let mut next = log.log_start_offset();
    while next < log.log_end_offset() {
        let slice = log.read(next, log.log_end_offset(), step, true).unwrap();
        assert!(slice.next_offset > next, "reading stands still at {next}");
        for batch in batches(&slice.records) {
            let batch = batch.unwrap();
            batch.verify_crc().unwrap();
            records.extend(batch.records().unwrap());
        }
        next = slice.next_offset;
    }
    records
}

pub fn aborted_between(log: &Log, from: Offset, to: Offset) -> Vec<AbortedTransaction> {
    log.aborted_transactions(ReadMode::Blocking, from, to).unwrap()
}

pub fn offsets(records: &[Record]) -> Vec<i64> {
    records.iter().map(|record| record.offset.0).collect()
}

/// An aborted transaction: its producer, its first offset, and that of its marker.
pub type Aborted = (i64, i64, i64);

/// Appends about `count` batches of five producers, whose transactions overlap. Most are aborted.
pub fn write_transactions(log: &Log, count: usize, mut seed: u64) -> Vec<Aborted> {
    let (mut aborted, mut open, mut sequences) = (Vec::new(), BTreeMap::new(), [0; 5]);
    for _ in 0..count {
        let index = next_mixed(&mut seed) as usize % sequences.len();
        let (id, offset) = (index as i64, log.log_end_offset().0);
        let (records, origin) = match open.get(&id).copied() {
            // Producer 0 has long transactions.
            Some(first) if id > 0 || next_mixed(&mut seed).is_multiple_of(20) => {
                open.remove(&id);
                let committed = next_mixed(&mut seed).is_multiple_of(4);
                aborted.extend((!committed).then_some((id, first, offset)));
                let marker = EndTransactionMarker { committed, coordinator_epoch: LeaderEpoch(0) };
                (
                    marker.batch(START, ProducerId(id), ProducerEpoch(0)).unwrap(),
                    AppendOrigin::Coordinator,
                )
            }
            Some(_) | None => {
                open.entry(id).or_insert(offset);
                let builder = BatchBuilder::new(Offset::ZERO);
                let builder = builder.producer(ProducerId(id), ProducerEpoch(0), sequences[index]);
                sequences[index] += 1;
                (fill(builder.transactional(), 1), in_transaction(log, id))
            }
        };
        log.append_as_leader(records, EPOCH, origin).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    aborted
}

/// Commits and syncs everything, and seals the active segment.
pub fn settle(directory: &LogDirectory, log: &Log) {
    log.set_high_watermark(log.log_end_offset());
    let size_bytes = log.active().size_bytes();
    if size_bytes > 0 {
        log.roll(&mut log.writer.lock(), log.log_end_offset()).unwrap();
    }
    directory.checkpoint_blocking().unwrap();
}

/// The base offsets of the batches in the log's `.damaged` files.
pub fn batches_set_aside(world: &World, log: &Log) -> Vec<i64> {
    let mut names: Vec<_> =
        world.disk.list(log.path()).unwrap().into_iter().map(|file| file.name).collect();
    names.retain(|name| name.ends_with(".damaged"));
    names.sort();
    let mut kept = Vec::new();
    for name in names {
        let mut bytes = world.disk.read(&log.path().join(name)).unwrap().into();
        while let Ok(batch) = ottla_record::Batch::split_from(&mut bytes) {
            batch.verify_crc().unwrap();
            kept.push(batch.header.base_offset.0);
        }
    }
    kept
}
