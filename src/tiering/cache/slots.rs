//! What the cache has, what it is to load, and what goes to make room. No I/O; the time is an argument.
//!
//! With more readers than room, readers take turns: a chunk is *protected* while somebody reads it, and further loads wait in
//! line until a reader has passed its chunk. If each load simply pushed another chunk out, nobody would get to read.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::download::{Download, Footer, ObjectError};
use ottla_log::{AbortedTransaction, ChunkIndex, Segment};
use ottla_replication::Pace;
use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{Monotonic, Offset, TopicIdPartition};

/// A chunk is protected for so long after each read.
pub(super) const IN_USE: Duration = Duration::from_secs(5);
/// The longest protection of a chunk that a consumer reads through, from the load on.
pub(super) const LONGEST_READ: Duration = Duration::from_secs(2 * 60);
/// The longest protection of any other, and the longest pause of that consumer. Clients give up a request after this time, so it also
/// ends the claims of a load that nobody has requested again, and of a response that is not read.
pub(super) const LONGEST_TURN: Duration = Duration::from_secs(30);
/// No chunk stays longer: its records may have been deleted, or its file damaged.
pub(super) const LONGEST_KEPT: Duration = Duration::from_secs(15 * 60);
/// Readers get the error of a load for so long, before it is tried again.
pub(super) const FAILURE_KEPT: Duration = Duration::from_secs(2);
/// The pause between two looks while loads wait for room.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// The most loads that wait, are under way, or have just failed.
pub(super) const MOST_LOADS: usize = 4_096;
const MOST_FOOTER_BYTES: usize = 32 << 20;
/// Each chunk takes a file and some memory. So a small one counts as this part of the cache, but at most as these bytes.
const LEAST_SHARE: u64 = 4_096;
const LEAST_WEIGHT_BYTES: u64 = 256 << 10;
/// Aborted transactions stay in memory, so their bytes count so many times.
const ABORTED_WEIGHT: u64 = 16;

/// The one for whom something is loaded: a partition in one leader epoch.
pub(crate) trait Requester: Send + Sync {
    /// False once nothing may be read for it any more.
    fn is_leading(&self) -> bool;
    /// Called when a load has ended, or was given up.
    fn wake(&self);
}

/// An object, and who reads it.
#[derive(Clone)]
pub(crate) struct ObjectSource {
    pub partition: TopicIdPartition,
    pub segment: Arc<RemoteSegment>,
    pub requester: Arc<dyn Requester>,
}

/// The reason why a load has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LoadError {
    #[error(transparent)]
    Object(#[from] ObjectError),
    /// The cache's own disk or threads.
    #[error("{0}")]
    Local(String),
}

/// The reason why the cache does not have something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Miss {
    Loading,
    Failed(LoadError),
}

/// A chunk in the cache. Its room stays taken while `segment` is held.
#[derive(Debug, Clone)]
pub(crate) struct Hit {
    pub segment: Arc<Segment>,
    pub aborted: Arc<[AbortedTransaction]>,
    pub offsets: Range<Offset>,
    pub loaded_at: Monotonic,
}

/// A chunk by the offset at which it ends, or else the object's footer.
pub(super) type Key = (RemoteSegmentId, Option<Offset>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// A search by time waits for it. Its request would fail before a slow consumer is done, so it may take that one's room.
    Search,
    /// A reader waits for it.
    Now,
    Ahead,
}

enum Stage {
    Queued,
    /// With the room that it has taken.
    UnderWay {
        weight: u64,
    },
    Failed {
        error: LoadError,
        until: Monotonic,
    },
}

struct Load {
    /// Its requester is the latest one: a partition has one leader epoch at a time.
    source: ObjectSource,
    /// None for the footer, and maybe after a failure.
    chunk: Option<ChunkIndex>,
    stage: Stage,
    /// Its place in the line.
    place: (Urgency, u64),
    requested_at: Monotonic,
}

struct CachedChunk {
    hit: Hit,
    weight: u64,
    used_at: Monotonic,
    protected_until: Monotonic,
    consumer: Consumer,
}

/// The first reader that has come in at a chunk's start.
#[derive(Clone, Copy)]
enum Consumer {
    None,
    /// Where and when its last read began.
    Reading(Offset, Monotonic),
    Finished,
}

impl CachedChunk {
    fn note_read(&mut self, offset: Offset, now: Monotonic) {
        self.used_at = now;
        self.protected_until = now.plus(IN_USE).min(self.hit.loaded_at.plus(LONGEST_TURN));
        let goes_on = match self.consumer {
            Consumer::None => offset == self.hit.offsets.start,
            Consumer::Reading(before, _) => offset > before,
            Consumer::Finished => false,
        };
        if goes_on {
            self.consumer = Consumer::Reading(offset, now);
        }
    }

    /// True if its consumer is likely to come back. It fetches a part at a time, and may work on that for long.
    fn is_being_consumed(&self, now: Monotonic) -> bool {
        matches!(self.consumer, Consumer::Reading(_, at) if now.since(at) < LONGEST_TURN)
            && now.since(self.hit.loaded_at) < LONGEST_READ
    }

    /// True if a reader or an unsent response has it.
    fn is_held(&self) -> bool {
        Arc::strong_count(&self.hit.segment) > 1
    }

    fn may_go(&self, urgency: Urgency, now: Monotonic) -> bool {
        now >= self.protected_until
            && (urgency == Urgency::Search || !self.is_being_consumed(now))
            && (!self.is_held() || now.since(self.used_at) >= LONGEST_TURN)
    }
}

/// A load that is to begin.
pub(super) struct Job {
    pub key: Key,
    pub source: ObjectSource,
    pub chunk: Option<ChunkIndex>,
    /// The chunk's aborted transactions, if they came with the footer.
    pub aborted: Option<Bytes>,
}

pub(super) enum Outcome {
    Footer(Footer),
    Chunk(Hit),
    Failed(LoadError),
    /// The requester no longer leads.
    Unwanted,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub cache_bytes: u64,
    pub reads_at_once: usize,
    pub bytes_per_second: u64,
}

/// The work that is due. The files go before the jobs begin.
#[derive(Default)]
pub(super) struct Plan {
    pub evicted: Vec<Arc<Segment>>,
    pub jobs: Vec<Job>,
    pub woken: Vec<Arc<dyn Requester>>,
    /// The time after which there may be more, even if nothing happens.
    pub pause: Option<Duration>,
}

#[derive(Default)]
pub(super) struct Slots {
    chunks: BTreeMap<Key, CachedChunk>,
    /// Chunks that are not served any more, and whose files are still there.
    discarded: Vec<CachedChunk>,
    /// Each with the value of `events` at its last use.
    footers: BTreeMap<RemoteSegmentId, (Arc<Footer>, u64)>,
    footer_bytes: usize,
    loads: BTreeMap<Key, Load>,
    /// The room that chunks take, also those that are being loaded.
    weight: u64,
    events: u64,
    /// Nothing is read ahead before this time, as there was no room.
    ahead_from: Monotonic,
    /// True if the cache's disk has refused a chunk.
    must_shrink: bool,
    /// True if a new plan may differ from the last one.
    has_news: bool,
    pace: Pace,
}

/// What readers call.
impl Slots {
    pub fn footer(
        &mut self,
        source: &ObjectSource,
        urgency: Urgency,
        now: Monotonic,
    ) -> Result<Arc<Footer>, Miss> {
        self.events += 1;
        let Some((footer, used)) = self.footers.get_mut(&source.segment.id) else {
            return Err(self.request(source, None, urgency, now));
        };
        *used = self.events;
        Ok(Arc::clone(footer))
    }

    /// The chunk with `offset`, which the object must have.
    pub fn chunk(
        &mut self,
        source: &ObjectSource,
        offset: Offset,
        urgency: Urgency,
        now: Monotonic,
    ) -> Result<Hit, Miss> {
        if let Some(cached) = self.cached(source.segment.id, offset) {
            cached.note_read(offset, now);
            return Ok(cached.hit.clone());
        }
        let footer = self.footer(source, urgency, now)?;
        match footer.index.chunks_from(offset).first() {
            Some(chunk) => Err(self.request(source, Some(chunk), urgency, now)),
            None => Err(Miss::Failed(LoadError::Local(format!("it ends before offset {offset}")))),
        }
    }

    /// Has the chunk with `offset` loaded if there is plenty of room. Returns the offset at which to go on.
    pub fn read_ahead(&mut self, source: &ObjectSource, offset: Offset, now: Monotonic) -> Offset {
        if let Some(cached) = self.cached(source.segment.id, offset) {
            return cached.hit.offsets.end;
        }
        if now >= self.ahead_from
            && let Ok(footer) = self.footer(source, Urgency::Ahead, now)
            && let Some(chunk) = footer.index.chunks_from(offset).first()
        {
            self.request(source, Some(chunk), Urgency::Ahead, now);
            return chunk.offsets.end;
        }
        source.segment.next_offset
    }

    /// Ends the protection of the chunk that ends at `end`. Returns true if the cache has it.
    pub fn pass(&mut self, id: RemoteSegmentId, end: Offset) -> bool {
        let Some(cached) = self.chunks.get_mut(&(id, Some(end))) else { return false };
        (cached.protected_until, cached.consumer) = (Monotonic::default(), Consumer::None);
        self.has_news |= !self.loads.is_empty();
        true
    }

    pub fn note_finished(&mut self, id: RemoteSegmentId, end: Offset) {
        if let Some(cached) = self.chunks.get_mut(&(id, Some(end))) {
            cached.consumer = Consumer::Finished;
        }
    }

    /// Drops the chunk with `offset`, as its file cannot be read. That counts as a failed load: a broken disk must not cause a
    /// download for each fetch.
    pub fn discard(
        &mut self,
        source: &ObjectSource,
        offset: Offset,
        error: LoadError,
        now: Monotonic,
    ) {
        let id = source.segment.id;
        let Some(key) = self.cached(id, offset).map(|it| (id, Some(it.hit.offsets.end))) else {
            return;
        };
        self.discarded.extend(self.chunks.remove(&key));
        let stage = Stage::Failed { error, until: now.plus(FAILURE_KEPT) };
        let (source, place) = (source.clone(), (Urgency::Now, self.events));
        self.loads.insert(key, Load { source, chunk: None, stage, place, requested_at: now });
        self.has_news = true;
    }

    pub fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }

    /// The size of the chunks' files.
    pub fn used_bytes(&self) -> u64 {
        self.chunks.values().map(|cached| cached.hit.segment.size_bytes()).sum()
    }

    fn cached(&mut self, id: RemoteSegmentId, offset: Offset) -> Option<&mut CachedChunk> {
        let (key, cached) = self.chunks.range_mut((id, Some(offset.plus(1)))..).next()?;
        (key.0 == id && cached.hit.offsets.start <= offset).then_some(cached)
    }

    fn request(
        &mut self,
        source: &ObjectSource,
        chunk: Option<&ChunkIndex>,
        urgency: Urgency,
        now: Monotonic,
    ) -> Miss {
        self.events += 1;
        let key = (source.segment.id, chunk.map(|chunk| chunk.offsets.end));
        let (place, is_full) = ((urgency, self.events), self.loads.len() >= MOST_LOADS);
        match self.loads.get_mut(&key) {
            Some(Load { stage: Stage::Failed { error, until }, .. }) if now < *until => {
                return Miss::Failed(error.clone());
            }
            Some(load @ Load { stage: Stage::Queued | Stage::UnderWay { .. }, .. }) => {
                self.has_news |= place < load.place;
                load.place = load.place.min(place);
                load.requested_at = now;
                load.source = source.clone();
            }
            // The reader comes again.
            None if is_full => {}
            Some(_) | None => {
                let (source, chunk) = (source.clone(), chunk.cloned());
                let load = Load { source, chunk, stage: Stage::Queued, place, requested_at: now };
                self.loads.insert(key, load);
                self.has_news = true;
            }
        }
        Miss::Loading
    }
}

/// What the cache's task calls.
impl Slots {
    pub fn plan(&mut self, limits: Limits, now: Monotonic) -> Plan {
        let mut plan = Plan::default();
        self.expire(limits, now, &mut plan);
        let is_under_way = |load: &&Load| matches!(load.stage, Stage::UnderWay { .. });
        let under_way = self.loads.values().filter(is_under_way).count();
        let queued = self.loads.iter().filter(|(_, load)| matches!(load.stage, Stage::Queued));
        // Footers take no room, so they need not wait behind chunks.
        let mut line: Vec<_> =
            queued.map(|(key, it)| (it.place.0, key.1.is_some(), it.place.1, *key)).collect();
        line.sort_unstable();
        let is_empty = self.chunks.is_empty() && self.loads.is_empty();
        plan.pause = (!is_empty).then_some(LONGEST_TURN);
        for (urgency, _, _, key) in line {
            if under_way + plan.jobs.len() >= limits.reads_at_once.max(1) {
                break;
            }
            let wait = self.pace.wait(limits.bytes_per_second, now);
            if let Some(wait) = wait.filter(|wait| wait.as_millis() > 0) {
                plan.pause = Some(wait.min(LOOK_AGAIN));
                break;
            }
            match (self.begin(key, limits, now, &mut plan), urgency) {
                (true, _) => {}
                (false, Urgency::Search | Urgency::Now) => {
                    plan.pause = Some(LOOK_AGAIN);
                    break;
                }
                (false, Urgency::Ahead) => {
                    self.ahead_from = now.plus(LOOK_AGAIN);
                    let is_ahead = |it: &Load| it.place.0 == Urgency::Ahead;
                    self.loads.retain(|_, it| !(is_ahead(it) && matches!(it.stage, Stage::Queued)));
                    break;
                }
            }
        }
        plan
    }

    /// Notes the end of a job. Returns the one to wake.
    pub fn finish(
        &mut self,
        key: Key,
        outcome: Outcome,
        now: Monotonic,
    ) -> Option<Arc<dyn Requester>> {
        let mut load = self.loads.remove(&key)?;
        let Stage::UnderWay { weight } = load.stage else { return None };
        let requester = Arc::clone(&load.source.requester);
        self.weight -= weight;
        match outcome {
            Outcome::Footer(footer) => self.keep_footer(key.0, footer),
            Outcome::Chunk(hit) => {
                self.weight += weight;
                let protected_until = now.plus(LONGEST_TURN);
                self.chunks.insert(
                    key,
                    CachedChunk {
                        hit,
                        weight,
                        used_at: now,
                        protected_until,
                        consumer: Consumer::None,
                    },
                );
            }
            Outcome::Failed(error) => {
                self.must_shrink |= matches!(error, LoadError::Local(_));
                load.stage = Stage::Failed { error, until: now.plus(FAILURE_KEPT) };
                self.loads.insert(key, load);
            }
            Outcome::Unwanted => {}
        }
        Some(requester)
    }

    fn keep_footer(&mut self, id: RemoteSegmentId, footer: Footer) {
        self.events += 1;
        self.footer_bytes += footer.memory_bytes();
        if self.footer_bytes > MOST_FOOTER_BYTES {
            // A quarter goes at once, since this looks at all of them.
            let mut by_use: Vec<_> = self.footers.iter().map(|(id, it)| (it.1, *id)).collect();
            by_use.sort_unstable();
            for (_, oldest) in by_use {
                if self.footer_bytes <= MOST_FOOTER_BYTES / 4 * 3 {
                    break;
                }
                self.footer_bytes -=
                    self.footers.remove(&oldest).map_or(0, |it| it.0.memory_bytes());
            }
        }
        self.footers.insert(id, (Arc::new(footer), self.events));
    }

    fn expire(&mut self, limits: Limits, now: Monotonic, plan: &mut Plan) {
        self.loads.retain(|_, load| match load.stage {
            Stage::Queued if now.since(load.requested_at) >= LONGEST_TURN => {
                plan.woken.push(Arc::clone(&load.source.requester));
                false
            }
            Stage::Queued | Stage::UnderWay { .. } => true,
            Stage::Failed { until, .. } => now < until,
        });
        let must_shrink = std::mem::take(&mut self.must_shrink);
        let is_due = |it: &CachedChunk| must_shrink || now.since(it.hit.loaded_at) >= LONGEST_KEPT;
        let due = self.chunks.iter().filter(|(_, it)| is_due(it) && it.may_go(Urgency::Now, now));
        self.evict(due.map(|(key, _)| *key).collect(), plan);
        // The limit may have been lowered.
        self.evict(
            self.victims(self.weight.saturating_sub(limits.cache_bytes), Urgency::Now, now).0,
            plan,
        );
    }

    /// Begins a queued load. Returns false if there is no room for it.
    fn begin(&mut self, key: Key, limits: Limits, now: Monotonic, plan: &mut Plan) -> bool {
        let Some(load) = self.loads.get(&key) else { return true };
        let (source, chunk, urgency) = (load.source.clone(), load.chunk.clone(), load.place.0);
        let (mut size_bytes, mut weight) = (Download::first_bytes(&source.segment), 0);
        if let Some(ChunkIndex { batches, aborted, .. }) = &chunk {
            let (batches, aborted) = (u64::from(batches.size_bytes), u64::from(aborted.size_bytes));
            let least = (limits.cache_bytes / LEAST_SHARE).min(LEAST_WEIGHT_BYTES);
            size_bytes = batches + aborted;
            weight = (batches + aborted * ABORTED_WEIGHT).max(least);
            if !self.make_room(weight, urgency, limits.cache_bytes, now, plan) {
                return false;
            }
        }
        self.weight += weight;
        self.pace.pass(size_bytes as usize, limits.bytes_per_second, now);
        self.loads.entry(key).and_modify(|load| load.stage = Stage::UnderWay { weight });
        let known = self.footers.get(&key.0).zip(chunk.as_ref());
        let aborted = known.and_then(|((footer, _), chunk)| footer.section(chunk.aborted));
        plan.jobs.push(Job { key, source, chunk, aborted });
        true
    }

    fn make_room(
        &mut self,
        weight: u64,
        urgency: Urgency,
        cache_bytes: u64,
        now: Monotonic,
        plan: &mut Plan,
    ) -> bool {
        if urgency == Urgency::Ahead {
            // Half of the cache is left to those who wait.
            let free =
                self.chunks.values().filter(|it| it.may_go(urgency, now)).map(|it| it.weight);
            if self.weight - free.sum::<u64>() + weight > cache_bytes / 2 {
                return false;
            }
        }
        // A chunk that is larger than the cache has it to itself.
        let lacking = (self.weight + weight).saturating_sub(cache_bytes).min(self.weight);
        let (victims, freed) = self.victims(lacking, urgency, now);
        if freed >= lacking {
            self.evict(victims, plan);
        }
        freed >= lacking
    }

    /// The chunks that may go to free `weight`, and their weight, which may be less. Those that nobody consumes or holds come first, and
    /// among them the least recently used.
    fn victims(&self, weight: u64, urgency: Urgency, now: Monotonic) -> (Vec<Key>, u64) {
        let (mut victims, mut freed) = (Vec::new(), 0);
        if weight > 0 {
            let mut free: Vec<_> =
                self.chunks.iter().filter(|(_, it)| it.may_go(urgency, now)).collect();
            free.sort_by_cached_key(|(_, it)| {
                (it.is_being_consumed(now), it.is_held(), it.used_at)
            });
            for (key, cached) in free {
                if freed < weight {
                    victims.push(*key);
                    freed += cached.weight;
                }
            }
        }
        (victims, freed)
    }

    fn evict(&mut self, keys: Vec<Key>, plan: &mut Plan) {
        let chunks = keys.iter().filter_map(|key| self.chunks.remove(key));
        for cached in chunks.chain(self.discarded.drain(..)) {
            self.weight -= cached.weight;
            plan.evicted.push(cached.hit.segment);
        }
    }
}

#[cfg(test)]
impl Slots {
    pub fn load_count(&self) -> usize {
        self.loads.len()
    }
}
