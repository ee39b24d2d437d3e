//! The cache, as readers of a log meet it. The time is paused, and the store and the disk are in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep};

use super::slots::{FAILURE_KEPT, IN_USE, LONGEST_KEPT, LONGEST_TURN, MOST_LOADS};
use super::*;
use crate::inventory::Inventory;
use crate::reader::{RemoteReader, Replica};
use crate::view::RemoteView;
use ottla_config::BrokerConfig;
use ottla_log::testing::objects::{Object, Sample};
use ottla_log::{Log, ReadError, ReadMode, RemoteReads};
use ottla_node::testing::CONFIG;
use ottla_remote_store::{MemoryStore, StoreCondition, StoreFaults, StoreUrl};
use ottla_storage::{InlineOffload, MemoryDisk};
use ottla_types::LeaderEpoch;
use ottla_types::clock::SystemClock;
use ottla_types::random::SeededRandom;
use ottla_types::remote::RemoteLog;

/// The batches in a chunk, and the chunks in an object, of [`Bench::plain`].
const BATCHES: i64 = 4;
const CHUNKS: i64 = 10;
/// A little more than such a chunk has.
const CHUNK_BYTES: u64 = 4_400;
const LATENCY: Duration = Duration::from_millis(50);

/// Stands in for a partition.
pub(crate) struct Leader {
    log: Arc<Log>,
    pub leads: AtomicBool,
    pub woken: AtomicU64,
}

impl Replica for Arc<Leader> {
    fn log_if_leading(&self, _: LeaderEpoch) -> Option<Arc<Log>> {
        self.leads.load(Ordering::Relaxed).then(|| Arc::clone(&self.log))
    }

    fn wake_readers(&self) {
        self.woken.fetch_add(1, Ordering::Relaxed);
    }
}

/// A log whose old records are only in a bucket, and all that reads them.
pub(crate) struct Bench {
    pub sample: Sample,
    pub objects: Vec<Object>,
    pub store: MemoryStore,
    pub bucket: Arc<Bucket>,
    pub leader: Arc<Leader>,
    pub view: Arc<RemoteView>,
    pub reader: Arc<RemoteReader>,
    disk: Arc<MemoryDisk>,
    cache: Arc<ChunkCache>,
}

impl Bench {
    /// So many objects of equal batches with one record each, and a cache with room for so many chunks.
    pub fn plain(objects: i64, room: u64) -> Self {
        Self::plain_with(objects, room, u64::MAX)
    }

    fn plain_with(objects: i64, room: u64, bytes_per_second: u64) -> Self {
        let sample = Sample::new(1 << 20);
        for _ in 0..objects {
            (0..CHUNKS * BATCHES).for_each(|_| sample.append(0, &[0], 1_000));
            sample.seal();
        }
        let objects = sample.objects(CHUNK_BYTES as usize);
        Self::with(sample, objects, room * CHUNK_BYTES, bytes_per_second)
    }

    pub fn of(sample: Sample, objects: Vec<Object>) -> Self {
        Self::with(sample, objects, 1 << 30, u64::MAX)
    }

    fn with(sample: Sample, objects: Vec<Object>, cache_bytes: u64, bytes_per_second: u64) -> Self {
        let store = MemoryStore::new(1);
        store.set_faults(StoreFaults { latency: LATENCY, ..StoreFaults::default() });
        let (url, random) = (StoreUrl::Folder("/bucket".into()), Arc::new(SeededRandom::new(1)));
        let bucket = Arc::new(Bucket::new(Arc::new(store.clone()), url, random));
        bucket.set_cluster_id("cluster");
        let mut config = BrokerConfig::load(CONFIG, &[], |_| None).unwrap();
        config.remote.cache_bytes = cache_bytes;
        config.remote.fetch_bytes_per_second = bytes_per_second;
        let disk = Arc::new(MemoryDisk::new());
        let cache = Arc::new(ChunkCache {
            bucket: Arc::clone(&bucket),
            folder: "/cache".into(),
            disk: Arc::clone(&disk) as _,
            offload: Arc::new(InlineOffload),
            clock: Arc::new(SystemClock::new()),
            live: LiveConfig::new(Arc::new(config)),
            slots: Mutex::default(),
            news: Notify::new(),
        });
        tokio::spawn(Arc::clone(&cache).run());

        let log = Arc::clone(&sample.log);
        let segments = objects.iter().map(|object| object.segment.clone()).collect();
        let remote = RemoteLog { deleted_below: Offset::ZERO, segments };
        let inventory = Inventory::new(remote, &log.epoch_starts(), log.log_end_offset());
        let name = log.topic_partition().clone();
        let view = Arc::new(RemoteView::new(name, sample.partition(), LeaderEpoch(0), inventory));
        let leader = Arc::new(Leader { log, leads: true.into(), woken: 0.into() });
        let replica = Box::new(Arc::clone(&leader));
        let reader = RemoteReader::of_replica(Arc::clone(&cache), Arc::clone(&view), replica);
        sample.log.set_remote_reads(Some(Arc::clone(&reader) as _));
        sample.keep_remotely(objects.last().unwrap().segment.next_offset);
        let bench = Self { sample, objects, store, bucket, leader, view, reader, disk, cache };
        for (index, object) in bench.objects.iter().enumerate() {
            bench.put(index, Some(object.bytes.clone()));
        }
        bench
    }

    pub fn key(&self, object: usize) -> String {
        self.objects[object].segment.key(self.sample.partition()).to_string()
    }

    pub fn put(&self, object: usize, bytes: Option<Bytes>) {
        self.store.tamper(&format!("cluster/{}", self.key(object)), bytes);
    }

    pub fn gets(&self) -> u64 {
        self.bucket.counts().gets
    }

    /// Reads one batch, as a fetch would that waits for it.
    pub async fn read(&self, offset: i64) -> Result<(Bytes, i64), ReadError> {
        loop {
            match self.sample.log.read(Offset(offset), Offset(i64::MAX), 1, true) {
                Err(ReadError::Loading { offset }) => self.reader.loaded(offset).await,
                read => return read.map(|slice| (slice.records, slice.next_offset.0)),
            }
        }
    }

    /// Reads an object's batches, with a pause after each. Returns the most that the cache's folder had.
    async fn consume(&self, object: usize, pause: Duration) -> u64 {
        let (segment, mut read, mut most) = (&self.objects[object].segment, Vec::new(), 0);
        for offset in segment.start_offset.0..segment.next_offset.0 {
            read.extend(self.read(offset).await.unwrap().0);
            most = most.max(self.file_bytes());
            sleep(pause).await;
        }
        assert!(read == self.objects[object].data(), "object {object}");
        most
    }

    fn file_bytes(&self) -> u64 {
        let files = self.disk.list(&self.cache.folder).unwrap_or_default();
        files.iter().map(|file| file.size_bytes).sum()
    }
}

#[tokio::test(start_paused = true)]
async fn readers_of_the_same_records_share_one_request_for_each_chunk_and_footer() {
    let bench = Bench::plain(2, 100);
    let consumer = |pause_ms| {
        let bench = &bench;
        async move {
            for object in 0..2 {
                bench.consume(object, Duration::from_millis(pause_ms)).await;
            }
        }
    };
    futures::future::join_all([0, 0, 0, 10, 300].map(consumer)).await;
    assert_eq!(bench.gets(), 2 * (CHUNKS as u64 + 1));
    assert_eq!(bench.leader.woken.load(Ordering::Relaxed), bench.gets());
    assert_eq!(bench.cache.used_bytes(), bench.objects[0].segment.data_bytes * 2);
    assert_eq!(bench.cache.used_bytes(), bench.file_bytes());
}

#[tokio::test(start_paused = true)]
async fn consumer_waits_only_for_its_first_chunks_and_a_single_look_loads_little() {
    let bench = Bench::plain(3, 100);
    bench.read(0).await.unwrap();
    sleep(IN_USE).await;
    assert_eq!(bench.gets(), 3, "the footer, the chunk, and the next one");
    for offset in 1..3 * CHUNKS * BATCHES {
        let began = Instant::now();
        bench.read(offset).await.unwrap();
        assert!(offset <= 2 * BATCHES || began.elapsed().is_zero(), "offset {offset}");
        // A chunk is read sooner than a request may take.
        sleep(LATENCY / 5).await;
    }
}

#[tokio::test(start_paused = true)]
async fn more_slow_readers_than_room_take_turns_and_nothing_is_loaded_twice() {
    for (readers, room) in [(12, 1), (12, 4), (6, 16)] {
        let bench = Bench::plain(readers, room);
        let pause = |object: usize| Duration::from_millis(100 + 150 * object as u64);
        let consumers = (0..readers as usize).map(|object| bench.consume(object, pause(object)));
        let most = futures::future::join_all(consumers).await.into_iter().max().unwrap();
        assert!(most <= room * CHUNK_BYTES, "{most} bytes in room for {room} chunks");
        // With room to spare, a reader at the end of its object has the next one read ahead.
        let (needed, spare) = ((readers * (CHUNKS + 1)) as u64, if room > 4 { room } else { 0 });
        assert!(bench.gets() <= needed + spare, "{} for {needed}, room {room}", bench.gets());
    }
}

#[tokio::test(start_paused = true)]
async fn consumers_that_work_for_long_between_fetches_keep_their_chunks() {
    let bench = Bench::plain(4, 2);
    futures::future::join_all((0..4).map(|object| bench.consume(object, 4 * IN_USE))).await;
    // A reader at the end of its object may have the next one read ahead.
    assert!(bench.gets() <= 4 * (CHUNKS as u64 + 2), "{}", bench.gets());
}

#[tokio::test(start_paused = true)]
async fn search_by_time_does_not_wait_for_a_slow_consumer() {
    let bench = Bench::plain(2, 1);
    bench.read(0).await.unwrap();
    let (began, second) = (Instant::now(), Offset(CHUNKS * BATCHES)..Offset(2 * CHUNKS * BATCHES));
    assert!(bench.reader.max_timestamp_offset(second).await.unwrap().is_some());
    assert_eq!(began.elapsed().as_secs(), IN_USE.as_secs());
}

#[tokio::test(start_paused = true)]
async fn chunk_that_was_read_to_its_end_goes_soon_although_its_reader_never_returns() {
    let bench = Bench::plain(2, 1);
    for offset in 0..BATCHES {
        bench.read(offset).await.unwrap();
    }
    let began = Instant::now();
    bench.read(CHUNKS * BATCHES).await.unwrap();
    assert_eq!(began.elapsed().as_secs(), IN_USE.as_secs());
}

#[tokio::test(start_paused = true)]
async fn reader_never_waits_for_the_room_of_a_chunk_that_it_has_passed() {
    let bench = Bench::plain(2, 1);
    let began = Instant::now();
    for object in 0..2 {
        bench.consume(object, Duration::ZERO).await;
    }
    assert!(began.elapsed() < IN_USE, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn reader_that_stays_in_its_chunk_keeps_others_out_for_one_turn_only() {
    let bench = Bench::plain(2, 1);
    bench.read(0).await.unwrap();
    let began = Instant::now();
    let stay = async {
        loop {
            bench.read(1).await.unwrap();
            sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        biased;
        read = bench.read(CHUNKS * BATCHES) => assert!(read.is_ok()),
        () = stay => {}
    }
    assert_eq!(began.elapsed().as_secs(), LONGEST_TURN.as_secs());
}

#[tokio::test(start_paused = true)]
async fn unsent_response_keeps_its_chunk_for_a_turn_and_then_fails() {
    let bench = Bench::plain(2, 1);
    bench.read(0).await.unwrap();
    let found = bench.sample.log.find(ReadMode::Blocking, Offset(0), Offset(4), 1 << 20, true);
    let (mut unsent, began) = (found.unwrap().unwrap().records, Instant::now());
    assert!(unsent.take(100).await.is_ok());
    bench.read(CHUNKS * BATCHES).await.unwrap();
    assert_eq!(began.elapsed().as_secs(), LONGEST_TURN.as_secs());
    assert!(unsent.take(100).await.is_err(), "its file has given the room back");
}

#[tokio::test(start_paused = true)]
async fn least_recently_used_chunk_goes_first_and_all_go_in_the_end() {
    let bench = Bench::plain(1, 3);
    for chunk in [0, 2, 4, 0, 6] {
        bench.read(chunk * BATCHES + 1).await.unwrap();
        sleep(IN_USE / 2).await;
    }
    let is_cached = |chunk: i64| bench.reader.chunk(Offset(chunk * BATCHES + 1)).is_ok();
    assert_eq!([0, 2, 4, 6].map(is_cached), [true, false, true, true]);
    sleep(LONGEST_KEPT + 2 * LONGEST_TURN).await;
    assert_eq!((bench.cache.used_bytes(), bench.file_bytes()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn loads_keep_to_the_fetch_quota() {
    let bench = Bench::plain_with(1, 100, CHUNK_BYTES);
    let began = Instant::now();
    bench.consume(0, Duration::ZERO).await;
    assert!((8..=10).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn requests_for_a_silent_store_are_bounded_and_dropped_when_nobody_repeats_them() {
    let bench = Bench::plain(1, 100);
    bench.store.set_condition(StoreCondition::Silent);
    struct Nobody;
    impl Requester for Nobody {
        fn is_leading(&self) -> bool {
            true
        }
        fn wake(&self) {}
    }
    for number in 0..2 * MOST_LOADS {
        let mut segment = bench.objects[0].segment.clone();
        segment.id.0 = uuid::Uuid::from_u128(number as u128);
        let (partition, segment) = (bench.sample.partition(), Arc::new(segment));
        let source = ObjectSource { partition, segment, requester: Arc::new(Nobody) };
        assert_eq!(bench.cache.chunk(&source, Offset::ZERO).err(), Some(Miss::Loading));
    }
    assert_eq!(bench.cache.slots.lock().load_count(), MOST_LOADS);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(bench.gets(), bench.cache.limits().reads_at_once as u64);
    sleep(4 * LONGEST_TURN).await;
    assert_eq!(bench.cache.slots.lock().load_count(), 0);
}

#[tokio::test(start_paused = true)]
async fn failed_load_is_not_repeated_for_a_moment() {
    let bench = Bench::plain(1, 100);
    bench.put(0, None);
    for _ in 0..10 {
        bench.read(0).await.unwrap_err();
    }
    assert_eq!(bench.gets(), 1);
    bench.put(0, Some(bench.objects[0].bytes.clone()));
    sleep(FAILURE_KEPT).await;
    bench.read(0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn cache_whose_disk_fails_says_so_and_recovers() {
    let bench = Bench::plain(1, 1);
    let fails = async || {
        let error = bench.read(0).await.unwrap_err();
        assert!(matches!(&error, ReadError::Remote(it) if it.contains("/cache")), "{error}");
    };
    bench.disk.set_capacity(Some(1_000));
    fails().await;
    assert_eq!((bench.file_bytes(), bench.view.summary().notices.len()), (0, 1));
    bench.disk.set_capacity(None);
    sleep(FAILURE_KEPT).await;
    bench.read(0).await.unwrap();

    let path = bench.reader.chunk(Offset::ZERO).unwrap().segment.path().to_owned();
    bench.disk.open(&path, ottla_storage::OpenMode::Write).unwrap().set_len(10).unwrap();
    let gets = bench.gets();
    fails().await;
    fails().await;
    assert_eq!(bench.gets(), gets);
    sleep(FAILURE_KEPT).await;
    bench.consume(0, Duration::ZERO).await;
    assert_eq!(
        (bench.view.summary().notices, bench.sample.log.segments_to_mend()),
        (vec![], vec![])
    );
}

#[tokio::test(start_paused = true)]
async fn start_removes_the_chunks_of_the_last_run_and_nothing_else() {
    let bench = Bench::plain(1, 1);
    bench.disk.create_dir_all(&bench.cache.folder).unwrap();
    for name in ["old.chunk", "notes.txt"] {
        bench.disk.write_atomic(&bench.cache.folder.join(name), b"content").unwrap();
    }
    tokio::task::yield_now().await;
    let left = bench.disk.list(&bench.cache.folder).unwrap();
    assert_eq!(Vec::from_iter(left.iter().map(|file| &file.name[..])), ["notes.txt"]);
}
