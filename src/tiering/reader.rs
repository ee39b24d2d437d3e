//! Finds a led partition's records in its objects, by offset or by time, and reads ahead of consumers. It serves one leader
//! epoch: nothing is read, and nothing is reported, once that has ended.

use std::cmp::Reverse;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::cache::{ChunkCache, Hit, LoadError, Miss, ObjectSource, Requester};
pub use super::download::ObjectError;
use super::view::{Readable, RemoteView, Work};
use ottla_log::{ChunkIndex, FoundByTime, Log, ReadError, RemoteChunk, RemoteReads, Segment};
use ottla_remote_store::StoreError;
use ottla_replication::Partition;
use ottla_storage::offload_bulk;
use ottla_types::remote::RemoteSegment;
use ottla_types::{LeaderEpoch, Monotonic, Offset, TimestampMs, watch};

/// The chunks that are loaded ahead of a reader that has come from the chunk before. Any other reader gets one.
const CHUNKS_AHEAD: usize = 4;
/// A reader that waits repeats its request so often: the cache drops requests if it has too many.
const REPEAT_REQUEST: Duration = Duration::from_secs(1);

/// What the reader needs of a [`Partition`].
pub(super) trait Replica: Send + Sync {
    /// Its log, if this node leads it in `epoch`.
    fn log_if_leading(&self, epoch: LeaderEpoch) -> Option<Arc<Log>>;
    fn wake_readers(&self);
}

impl Replica for Weak<Partition> {
    fn log_if_leading(&self, epoch: LeaderEpoch) -> Option<Arc<Log>> {
        self.upgrade().filter(|partition| partition.leads_in(epoch)).map(|it| it.log())
    }

    fn wake_readers(&self) {
        if let Some(partition) = self.upgrade() {
            partition.wake_readers();
        }
    }
}

/// The replica in the reader's epoch. Loads refer to it.
struct Leadership {
    replica: Box<dyn Replica>,
    epoch: LeaderEpoch,
    /// Changes when a load has ended.
    loads: watch::Sender<()>,
}

impl Requester for Leadership {
    fn is_leading(&self) -> bool {
        self.replica.log_if_leading(self.epoch).is_some()
    }

    fn wake(&self) {
        self.loads.send_replace(());
        self.replica.wake_readers();
    }
}

/// The failure that the view shows.
struct Reported {
    offset: Offset,
    /// Its time, if it does not lie with one object: any later load then disproves it.
    passing: Option<Monotonic>,
}

/// The remote records of one partition.
#[derive(Clone)]
pub(crate) struct RemoteReader {
    cache: Arc<ChunkCache>,
    view: Arc<RemoteView>,
    leadership: Arc<Leadership>,
    reported: Arc<Mutex<Option<Reported>>>,
}

impl RemoteReader {
    pub fn new(
        cache: Arc<ChunkCache>,
        view: Arc<RemoteView>,
        partition: &Arc<Partition>,
    ) -> Arc<Self> {
        Self::of_replica(cache, view, Box::new(Arc::downgrade(partition)))
    }

    pub(super) fn of_replica(
        cache: Arc<ChunkCache>,
        view: Arc<RemoteView>,
        replica: Box<dyn Replica>,
    ) -> Arc<Self> {
        let (epoch, loads) = (view.leader_epoch(), watch::Sender::new(()));
        let leadership = Arc::new(Leadership { replica, epoch, loads });
        Arc::new(Self { cache, view, leadership, reported: Arc::default() })
    }

    /// Returns the log, if this node may still serve `offset`.
    fn check(&self, offset: Offset) -> Result<Arc<Log>, ReadError> {
        let Leadership { replica, epoch, .. } = &*self.leadership;
        let log = replica.log_if_leading(*epoch).ok_or_else(|| {
            let name = self.view.name();
            ReadError::Remote(format!("This broker no longer leads {name} in epoch {epoch}."))
        })?;
        let log_start = log.log_start_offset();
        if offset < log_start {
            return Err(ReadError::OutOfRange { offset, log_start, log_end: log.log_end_offset() });
        }
        Ok(log)
    }

    fn source(&self, readable: &Readable) -> ObjectSource {
        let (partition, segment) = (self.view.partition(), Arc::clone(&readable.segment));
        ObjectSource { partition, segment, requester: Arc::clone(&self.leadership) as _ }
    }

    /// Shows a failure to people, unless the object was rightly deleted meanwhile: by retention, or by another leader.
    fn fail(&self, offset: Offset, sentence: String, is_passing: bool) -> ReadError {
        if let Err(error) = self.check(offset) {
            return error;
        }
        let mut reported = self.reported.lock();
        *reported = Some(Reported { offset, passing: is_passing.then(|| self.cache.now()) });
        self.view.report(Work::Read, Some(sentence.clone()));
        ReadError::Remote(sentence)
    }

    fn missed(&self, miss: Miss, segment: &RemoteSegment, offset: Offset) -> ReadError {
        let (name, partition) = (self.view.name(), self.view.partition());
        match miss {
            Miss::Loading => ReadError::Loading { offset },
            Miss::Failed(LoadError::Object(error)) => {
                let is_passing = match &error {
                    ObjectError::Store(error) => *error != StoreError::NotFound,
                    ObjectError::Damaged(_) => false,
                };
                self.fail(offset, error.sentence(name, partition, segment), is_passing)
            }
            Miss::Failed(LoadError::Local(reason)) => {
                let (first, last) = (segment.start_offset, segment.next_offset.plus(-1));
                let what = format!("The offsets {first} to {last} of {name}");
                self.fail(offset, format!("{what} cannot be read back: {reason}."), true)
            }
        }
    }

    fn without_object(&self, log: &Log, offset: Offset) -> ReadError {
        let next = self.view.segments_from(offset, 1).first().map(|it| it.segment.start_offset);
        let end = next.unwrap_or_else(|| log.local_log_start_offset());
        let (name, last) = (self.view.name(), end.plus(-1).max(offset));
        let sentence = format!("No object has the offsets {offset} to {last} of {name}.");
        self.fail(offset, sentence, false)
    }

    /// Takes the notice back if `hit` shows that the failure is over.
    fn note_success(&self, log: &Log, hit: &Hit) {
        let is_over = |it: &mut Reported| {
            hit.offsets.contains(&it.offset)
                || it.offset < log.log_start_offset()
                || it.passing.is_some_and(|at| at < hit.loaded_at)
        };
        let mut reported = self.reported.lock();
        if reported.take_if(is_over).is_some() {
            self.view.report(Work::Read, None);
        }
    }

    fn read_ahead(&self, log: &Log, mut offset: Offset, chunks: usize) {
        for _ in 0..chunks {
            let is_remote = offset < log.local_log_start_offset();
            let Some(readable) = self.view.segment_at(offset).filter(|_| is_remote) else { break };
            offset = self.cache.read_ahead(&self.source(&readable), offset).min(readable.until);
        }
    }

    /// Repeats `look` until it no longer says that something is loading.
    async fn wait<T>(&self, look: impl Fn() -> Result<T, ReadError>) -> Result<T, ReadError> {
        loop {
            let mut loads = self.leadership.loads.subscribe();
            match look() {
                Err(ReadError::Loading { .. }) => {}
                result => return result,
            }
            let _ = tokio::time::timeout(REPEAT_REQUEST, loads.changed()).await;
        }
    }
}

/// The searches by time. Objects and chunks state a timestamp that none of their records exceeds. But the record that has it may
/// lie outside the offsets that count, so a search goes on until it has found one.
impl RemoteReader {
    async fn first_since(
        &self,
        timestamp: TimestampMs,
        mut offsets: Range<Offset>,
    ) -> Result<Option<FoundByTime>, ReadError> {
        while let Some(readable) = self.view.first_since(timestamp, offsets.start) {
            let within = overlap(&offsets, readable.segment.start_offset..readable.until);
            if within.is_empty() {
                break;
            }
            let chunks = self.chunks_within(&readable, &within).await?;
            for chunk in chunks.iter().filter(|chunk| chunk.max_timestamp >= timestamp) {
                let search =
                    move |it: &Segment, within: &_| it.first_record_since(timestamp, within);
                if let Some(found) = self.search(&readable, chunk, search).await? {
                    return Ok(Some(found));
                }
            }
            offsets.start = within.end;
        }
        Ok(None)
    }

    async fn newest(&self, offsets: Range<Offset>) -> Result<Option<FoundByTime>, ReadError> {
        let rank = |found: &FoundByTime| (found.0, Reverse(found.1));
        let at_best = |chunk: &ChunkIndex| (chunk.max_timestamp, Reverse(chunk.offsets.start));
        let (mut best, mut open) = (None, vec![offsets]);
        while let Some(offsets) = open.pop() {
            let Some(readable) = self.view.newest(offsets.clone()) else { continue };
            let within = overlap(&offsets, readable.segment.start_offset..readable.until);
            let bound = (readable.segment.max_timestamp, Reverse(within.start));
            if within.is_empty() || best.as_ref().map(rank) >= Some(bound) {
                continue;
            }
            let mut chunks = self.chunks_within(&readable, &within).await?;
            chunks.sort_by_key(|chunk| Reverse(at_best(chunk)));
            for chunk in &chunks {
                if best.as_ref().map(rank) < Some(at_best(chunk)) {
                    let found = self.search(&readable, chunk, Segment::newest_record).await?;
                    best = best.into_iter().chain(found).max_by_key(rank);
                }
            }
            open.extend([within.end..offsets.end, offsets.start..within.start]);
        }
        Ok(best)
    }

    /// The chunks with records in `within`, their offsets cut down to it.
    async fn chunks_within(
        &self,
        readable: &Readable,
        within: &Range<Offset>,
    ) -> Result<Vec<ChunkIndex>, ReadError> {
        let (source, last) = (self.source(readable), within.end.plus(-1));
        let look = || {
            self.check(last)?;
            self.cache.footer(&source).map_err(|miss| self.missed(miss, &source.segment, last))
        };
        let Some(footer) = unless_deleted(self.wait(look).await)? else { return Ok(Vec::new()) };
        let cut = |chunk: &ChunkIndex| ChunkIndex {
            offsets: overlap(within, chunk.offsets.clone()),
            ..chunk.clone()
        };
        let chunks = footer.index.chunks_from(within.start).iter().map(cut);
        Ok(chunks.take_while(|chunk| !chunk.offsets.is_empty()).collect())
    }

    /// Loads a chunk, and searches it off the async workers.
    async fn search(
        &self,
        readable: &Readable,
        chunk: &ChunkIndex,
        search: impl FnOnce(&Segment, &Range<Offset>) -> Result<Option<FoundByTime>, ReadError>
        + Send
        + 'static,
    ) -> Result<Option<FoundByTime>, ReadError> {
        let (source, last) = (self.source(readable), chunk.offsets.end.plus(-1));
        let look = || {
            let log = self.check(last)?;
            let hit = self.cache.chunk_to_search(&source, last);
            let hit = hit.map_err(|miss| self.missed(miss, &source.segment, last))?;
            self.note_success(&log, &hit);
            Ok((hit, chunk.offsets.start.max(log.log_start_offset())..chunk.offsets.end))
        };
        let Some((hit, within)) = unless_deleted(self.wait(look).await)? else { return Ok(None) };
        let Hit { segment, offsets, .. } = hit;
        let found = offload_bulk(self.cache.offload(), move || search(&segment, &within)).await;
        self.cache.pass(source.segment.id, offsets.end);
        let reason = match found {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        self.cache.discard(&source, last);
        Err(self.missed(Miss::Failed(LoadError::Local(reason)), &source.segment, last))
    }
}

fn overlap(one: &Range<Offset>, other: Range<Offset>) -> Range<Offset> {
    one.start.max(other.start)..one.end.min(other.end)
}

/// A search passes over records that are deleted while it goes on.
fn unless_deleted<T>(result: Result<T, ReadError>) -> Result<Option<T>, ReadError> {
    match result {
        Err(ReadError::OutOfRange { .. }) => Ok(None),
        result => result.map(Some),
    }
}

impl RemoteReads for RemoteReader {
    fn chunk(&self, offset: Offset) -> Result<RemoteChunk, ReadError> {
        let log = self.check(offset)?;
        let readable =
            self.view.segment_at(offset).ok_or_else(|| self.without_object(&log, offset))?;
        // A read ends with its chunk, so a reader that goes on begins exactly there.
        let before = self.view.segment_at(offset.plus(-1));
        let goes_on = before.is_some_and(|before| self.cache.pass(before.segment.id, offset));
        let hit = self.cache.chunk(&self.source(&readable), offset);
        if goes_on && !matches!(hit, Err(Miss::Failed(_))) {
            self.read_ahead(&log, offset, 1 + CHUNKS_AHEAD);
        }
        let hit = hit.map_err(|miss| self.missed(miss, &readable.segment, offset))?;
        let next_offset = hit.offsets.end.min(readable.until);
        self.read_ahead(&log, next_offset, 1);
        self.note_success(&log, &hit);
        Ok(RemoteChunk {
            segment: hit.segment,
            next_offset,
            aborted: self.view.aborted(hit.aborted),
        })
    }

    fn loaded(&self, offset: Offset) -> BoxFuture<'static, ()> {
        let reader = self.clone();
        async move { _ = reader.wait(|| reader.chunk(offset)).await }.boxed()
    }

    fn note_read_until(&self, offset: Offset) {
        if let Some(readable) = self.view.segment_at(offset.plus(-1)) {
            self.cache.note_finished(readable.segment.id, offset);
        }
    }

    fn discard(&self, offset: Offset) {
        if let Some(readable) = self.view.segment_at(offset) {
            self.cache.discard(&self.source(&readable), offset);
        }
    }

    fn offset_for_timestamp(
        &self,
        timestamp: TimestampMs,
        offsets: Range<Offset>,
    ) -> BoxFuture<'static, Result<Option<FoundByTime>, ReadError>> {
        let reader = self.clone();
        async move { reader.first_since(timestamp, offsets).await }.boxed()
    }

    fn max_timestamp_offset(
        &self,
        offsets: Range<Offset>,
    ) -> BoxFuture<'static, Result<Option<FoundByTime>, ReadError>> {
        let reader = self.clone();
        async move { reader.newest(offsets).await }.boxed()
    }
}

impl fmt::Debug for RemoteReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, epoch) = (self.view.name(), self.leadership.epoch);
        f.debug_struct("RemoteReader").field("partition", name).field("epoch", &epoch).finish()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::atomic::Ordering;

    use bytes::Bytes;

    use super::*;
    use crate::cache::tests::Bench;
    use crate::producers::read_producers;
    use crate::verify::verify_object;
    use ottla_log::ReadMode;
    use ottla_log::testing::objects::Sample;
    use ottla_record::batches;
    use ottla_remote_store::StoreCondition;
    use ottla_storage::InlineOffload;
    use ottla_types::random::next_mixed;

    /// Longer than the cache remembers a failure.
    const LATER: Duration = Duration::from_secs(3);

    async fn verify(bench: &Bench, object: usize) -> Result<(), ObjectError> {
        let segment = &bench.objects[object].segment;
        verify_object(&bench.bucket, &InlineOffload, bench.sample.partition(), segment).await
    }

    #[tokio::test(start_paused = true)]
    async fn log_gives_the_same_batches_and_aborted_transactions_from_its_objects() {
        // The second footer is too large for one request.
        for (count, segment_bytes, chunk_bytes, step) in
            [(300, 3_000, 700, 1), (5_000, 500_000, 1, 97)]
        {
            let sample = Sample::new(segment_bytes);
            sample.append_transactions(count, 5);
            let (objects, log) = (sample.objects(chunk_bytes), Arc::clone(&sample.log));
            let look = |at: i64| {
                let aborted =
                    log.aborted_transactions(ReadMode::Blocking, Offset(at), Offset(at + 1));
                (log.read(Offset(at), Offset(at + 1), 1, true).unwrap(), aborted.unwrap())
            };
            let offsets = (0..objects.last().unwrap().segment.next_offset.0).step_by(step);
            let local = Vec::from_iter(offsets.clone().map(look));
            let bench = Bench::of(sample, objects);
            for (at, local) in offsets.zip(local) {
                bench.reader.loaded(Offset(at)).await;
                assert_eq!(look(at), local, "offset {at}");
            }
            let first = &bench.objects[0];
            assert_eq!(first.segment.footer_bytes > 256 << 10, chunk_bytes == 1);
            let read =
                read_producers(&bench.bucket, bench.sample.partition(), &first.segment).await;
            assert_eq!((read.as_ref(), verify(&bench, 0).await), (Ok(&first.producers), Ok(())));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn searches_by_time_find_what_a_look_at_every_record_finds() {
        let (sample, mut seed) = (Sample::new(1_500), 7);
        for batch in 0..90 {
            let times = [0; 3].map(|_| batch / 2 + (next_mixed(&mut seed) % 40) as i64);
            sample.append(batch as i32 / 40, &times, 10);
        }
        sample.seal();
        let mut objects = sample.objects(400);
        let mut records = Vec::new();
        for batch in objects.iter().flat_map(|object| batches(&object.data())).flatten() {
            let epoch = batch.header.partition_leader_epoch;
            records
                .extend(batch.records().unwrap().iter().map(|it| (it.timestamp, it.offset, epoch)));
        }
        // An object with only the end of a segment still states the segment's largest timestamp.
        let (start, end) = (objects[1].segment.start_offset, objects[1].segment.next_offset);
        let rest = sample.object_from(end.0 - 6, 400);
        let ends_early = objects[1].segment.epochs.iter().copied();
        objects[1].segment.epochs = ends_early.chain([(LeaderEpoch(9), end.plus(-3))]).collect();
        objects.insert(2, rest);
        let bench = Bench::of(sample, objects);
        assert_eq!(bench.view.segment_at(start).unwrap().until, end.plus(-3));

        for _ in 0..300 {
            let [one, other, time] = [271, 271, 90].map(|it| (next_mixed(&mut seed) % it) as i64);
            let offsets = Offset(one.min(other))..Offset(one.max(other));
            let time = TimestampMs(records[0].0.0 - 20 + time);
            let within = || records.iter().copied().filter(|it| offsets.contains(&it.1));
            let found = bench.reader.offset_for_timestamp(time, offsets.clone()).await.unwrap();
            assert_eq!(found, within().find(|it| it.0 >= time), "{time:?} in {offsets:?}");
            let found = bench.reader.max_timestamp_offset(offsets.clone()).await.unwrap();
            assert_eq!(found, within().min_by_key(|it| Reverse(it.0)), "{offsets:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn search_by_time_loads_one_footer_and_one_chunk() {
        let bench = Bench::plain(3, 100);
        let found = bench.reader.max_timestamp_offset(Offset(0)..Offset(120)).await.unwrap();
        assert_eq!((found.unwrap().1, bench.gets()), (Offset(0), 2));
    }

    #[tokio::test(start_paused = true)]
    async fn changed_or_missing_object_is_named_until_it_is_whole_again() {
        type Harm = fn(&[u8]) -> Option<Vec<u8>>;
        let harms: [(Harm, &str); 5] = [
            (|_| None, "is missing."),
            (|it| Some(it[..it.len() - 1].to_vec()), "bytes instead of"),
            (|it| Some([&it[..99], &[!it[99]], &it[100..]].concat()), "offsets 40 to 43 (bytes 0"),
            (|it| Some(vec![0; it.len()]), "is damaged: it does not end with a footer."),
            (|it| Some([&[0], it].concat()), "is damaged"),
        ];
        for (harm, says) in harms {
            let bench = Bench::plain(2, 100);
            bench.put(1, harm(&bench.objects[1].bytes).map(Bytes::from));
            let Err(ReadError::Remote(sentence)) = bench.read(40).await else { panic!("{says}") };
            let names =
                format!("The object {}, with the offsets 40 to 79 of orders-0,", bench.key(1));
            assert!(sentence.starts_with(&names) && sentence.contains(says), "{sentence}");
            assert!(verify(&bench, 1).await.is_err(), "{says}");
            bench.read(0).await.unwrap();
            assert_eq!(bench.view.summary().notices, [sentence]);

            bench.put(1, Some(bench.objects[1].bytes.clone()));
            tokio::time::sleep(LATER).await;
            bench.read(40).await.unwrap();
            assert!(bench.view.summary().notices.is_empty(), "{says}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn verification_finds_each_changed_byte_and_one_too_many() {
        let sample = Sample::new(800);
        sample.append_transactions(60, 5);
        let objects = sample.objects(300);
        let (bench, bytes) = (Bench::of(sample, objects.clone()), &objects[0].bytes);
        for at in 0..=bytes.len() {
            let mut changed = bytes.to_vec();
            changed.resize(changed.len().max(at + 1), 0);
            changed[at] ^= 0x10;
            bench.put(0, Some(changed.into()));
            assert!(matches!(verify(&bench, 0).await, Err(ObjectError::Damaged(_))), "byte {at}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn notice_of_a_store_that_was_gone_ends_with_any_load() {
        let bench = Bench::plain(2, 100);
        bench.store.set_condition(StoreCondition::Gone);
        bench.read(70).await.unwrap_err();
        assert_eq!(bench.view.summary().notices.len(), 1);
        bench.store.set_condition(StoreCondition::Working);
        tokio::time::sleep(LATER).await;
        bench.read(0).await.unwrap();
        assert!(bench.view.summary().notices.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn object_that_was_rightly_deleted_during_its_load_is_not_reported() {
        for is_deposed in [true, false] {
            let bench = Bench::plain(2, 100);
            bench.put(0, None);
            let loaded = bench.reader.loaded(Offset(5));
            let delete = async {
                while bench.gets() == 0 {
                    tokio::task::yield_now().await;
                }
                match is_deposed {
                    true => bench.leader.leads.store(false, Ordering::Relaxed),
                    false => bench.sample.log.advance_log_start_blocking(Offset(40)).unwrap(),
                }
            };
            tokio::join!(loaded, delete);
            let error = bench.reader.chunk(Offset(5)).unwrap_err();
            assert_eq!(matches!(error, ReadError::OutOfRange { .. }), !is_deposed, "{error}");
            assert!(bench.view.summary().notices.is_empty());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn former_leader_serves_no_cached_chunk_and_sends_no_waiting_request() {
        let bench = Bench::plain(2, 100);
        bench.read(0).await.unwrap();
        tokio::time::sleep(LATER).await;
        assert!(matches!(bench.reader.chunk(Offset(50)), Err(ReadError::Loading { .. })));
        let gets = bench.gets();
        bench.leader.leads.store(false, Ordering::Relaxed);
        assert!(bench.read(0).await.unwrap_err().to_string().contains("no longer leads orders-0"));
        tokio::time::sleep(LATER).await;
        assert_eq!(bench.gets(), gets);
    }

    #[tokio::test(start_paused = true)]
    async fn offsets_without_an_object_are_named() {
        let sample = Sample::new(1 << 20);
        for _ in 0..3 {
            sample.append(0, &[0, 0], 10);
            sample.seal();
        }
        let mut objects = sample.objects(500);
        objects.remove(1);
        let bench = Bench::of(sample, objects);
        let sentence = "No object has the offsets 2 to 3 of orders-0.";
        assert_eq!(bench.read(2).await.unwrap_err().to_string(), sentence);
        assert_eq!(bench.view.summary().notices, [sentence]);
    }
}
