//! One compaction of one log. First it notes the last offset of each key, then it rewrites the
//! sealed segments, group by group, from the log's start on. It goes in steps of bounded work, and
//! can be dropped between any two: replaced groups stay replaced, and the next pass begins again.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::compact::batch::{Counts, Outcome, clean, control_type, placeholder, with_content};
use crate::compact::decide::{Decision, LastOf, Passed};
use crate::compact::mapped::MappedOffsets;
use crate::compact::offset_map::OffsetMap;
use crate::compact::range::{Cleanable, Sealed, groups};
use crate::compact::reader::BatchReader;
use crate::error::{ReadError, ReplaceError, StorageError};
use crate::known::basis::CompactionBasis;
use crate::known::producers::ProducerState;
use crate::partition_log::Log;
use crate::replace::ReplacementFile;
use crate::segment::{ReadMode, Segment};
use ottla_record::{BatchHeader, RecordError, raw_records};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, ProducerId, TimestampMs};

/// The resources that a pass may use.
#[derive(Debug, Clone, Copy)]
pub struct PassLimits {
    /// The memory for the last offsets of keys: this thread's share of
    /// `log.cleaner.dedupe.buffer.size`.
    pub map_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`
    pub load_factor: f64,
    /// `log.cleaner.io.buffer.size`: bytes that are read at once.
    pub read_bytes: usize,
    /// The random key under which the records' keys are hashed.
    pub hash_key: [u64; 2],
}

/// Reasons why a pass ended early.
#[derive(Debug, thiserror::Error)]
pub enum CleanError {
    /// The log has changed in a way that a pass cannot follow; the next one begins anew.
    #[error("interrupted: {0}")]
    Interrupted(&'static str),
    /// A segment cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The disk or the catalog failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The new file does not fit in the place of the old segments: nothing was replaced.
    #[error("{0}")]
    Unfit(String),
}

impl From<ReplaceError> for CleanError {
    fn from(error: ReplaceError) -> Self {
        match error {
            ReplaceError::Busy => CleanError::Interrupted("segments are being replaced"),
            ReplaceError::Stale(reason) => CleanError::Interrupted(reason),
            ReplaceError::Unfit(reason) => CleanError::Unfit(reason),
            ReplaceError::Storage(storage) => CleanError::Storage(storage),
        }
    }
}

/// The work that a pass has done so far.
#[derive(Debug, Clone, Copy, Default)]
pub struct Cleaned {
    /// The bytes in which keys were looked for.
    pub mapped_bytes: u64,
    /// Number of different keys that were found there.
    pub keys: u64,
    /// The memory that the keys took.
    pub map_memory_bytes: u64,
    /// The size of the processed segments before the pass.
    pub old_bytes: u64,
    /// Their size after the pass.
    pub new_bytes: u64,
    /// Numbers of records before and after.
    pub records: Counts,
    /// Number of processed segments.
    pub old_segments: u64,
    /// Number of segments that they became.
    pub new_segments: u64,
    /// True if there was no room for all keys: another pass will go on.
    pub map_was_full: bool,
}

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// There is more to do; so many bytes were read and written.
    More(u64),
    /// The pass has ended; so many bytes were read and written.
    Done(u64),
}

/// A pass over a log.
#[derive(Debug)]
pub struct Cleaning {
    log: Arc<Log>,
    limits: PassLimits,
    /// The topic's settings when the pass began.
    config: Arc<TopicConfig>,
    now: TimestampMs,
    /// New delete horizons count from this time.
    horizons_from: TimestampMs,
    part: Cleanable,
    /// The log's count of cuts that is expected: it includes those that this pass made.
    cuts: u64,
    stage: Stage,
    buffer: Vec<u8>,
    flags: Vec<bool>,
    mapped: MappedOffsets,
    cleaned: Cleaned,
}

#[derive(Debug)]
enum Stage {
    Mapping(Box<Mapping>),
    Writing(Box<Writing>),
    Done,
}

/// The stage that notes keys.
#[derive(Debug)]
struct Mapping {
    map: OffsetMap,
    passed: Passed,
    /// The end of the last batch of each known producer.
    producers: BTreeMap<ProducerId, Option<Offset>>,
    segments: VecDeque<Arc<Segment>>,
    reader: Option<BatchReader>,
}

/// The stage that rewrites segments.
#[derive(Debug)]
struct Writing {
    decision: Decision,
    basis: CompactionBasis,
    /// That of the batch before.
    epoch: Option<LeaderEpoch>,
    end: Offset,
    groups: VecDeque<Vec<Arc<Segment>>>,
    group: Option<Group>,
}

/// A group of segments that become one.
#[derive(Debug)]
struct Group {
    old: Vec<Arc<Segment>>,
    /// Number of old segments that have been processed.
    done: usize,
    reader: Option<BatchReader>,
    file: ReplacementFile,
    next_offset: Offset,
    changed: bool,
    records: Counts,
}

impl Cleaning {
    /// Begins a pass over the part of `log` that may be compacted; `None` if there is nothing to
    /// do.
    pub fn begin(log: &Arc<Log>, limits: PassLimits, now: TimestampMs) -> Option<Cleaning> {
        let (cuts, config) = (log.cuts(), log.config());
        let part = log.cleanable(now)?;
        if part.dirty_bytes == 0 {
            return None;
        }
        let dirty = |segment: &Arc<Segment>| {
            segment.next_offset() > part.first_dirty && segment.next_offset() <= part.end
        };
        let most_keys = u64::try_from(part.end.since(part.first_dirty)).unwrap_or(0);
        let aborted = log.aborted_transactions(ReadMode::Blocking, part.first_dirty, part.end);
        let failed =
            |error: &_| tracing::warn!(log = %log.topic_partition, %error, "not compacted");
        let mapping = Mapping {
            map: OffsetMap::new(limits.map_bytes, limits.load_factor, most_keys, limits.hash_key),
            passed: Passed::new(aborted.inspect_err(failed).ok()?),
            producers: log.producer_states().into_iter().map(|(id, _)| (id, None)).collect(),
            segments: log.sealed_segments().into_iter().filter(dirty).collect(),
            reader: None,
        };
        Some(Cleaning {
            log: Arc::clone(log),
            limits,
            config,
            now,
            horizons_from: now,
            part,
            cuts,
            stage: Stage::Mapping(Box::new(mapping)),
            buffer: Vec::new(),
            flags: Vec::new(),
            mapped: MappedOffsets::default(),
            cleaned: Cleaned::default(),
        })
    }

    /// Lets new delete horizons count from `stamp`, if that is later than the time by which old ones end.
    #[must_use]
    pub fn with_horizons_from(self, stamp: TimestampMs) -> Cleaning {
        Cleaning { horizons_from: stamp.max(self.now), ..self }
    }

    /// From now on the pass removes no tombstone and no transaction marker.
    pub fn keep_tombstones(&mut self) {
        self.now = TimestampMs(i64::MIN);
        if let Stage::Writing(writing) = &mut self.stage {
            writing.decision.now = self.now;
        }
    }

    pub fn log(&self) -> &Arc<Log> {
        &self.log
    }

    pub fn cleaned(&self) -> Cleaned {
        self.cleaned
    }

    /// Does some of the work, about `budget_bytes` of reading and writing. Blocks. Damage that it
    /// meets is reported, so that the log is mended.
    pub fn step(&mut self, budget_bytes: u64) -> Result<Step, CleanError> {
        self.go_on(budget_bytes).map_err(|error| self.blame(error))
    }

    fn blame(&self, error: CleanError) -> CleanError {
        if self.log.is_closing.load(Ordering::Acquire) {
            // The log was deleted, or has moved to another directory.
            return CleanError::Interrupted("the log was closed");
        }
        let CleanError::Read(damage) = &error else { return error };
        // A cut in progress looks like damage too. While the writer is locked here, there is none.
        let writer = self.log.writer.lock();
        let is_cut = self.log.cuts() != self.cuts;
        drop(writer);
        if is_cut {
            return CleanError::Interrupted("the log was truncated");
        }
        self.log.suspect(damage);
        error
    }

    fn go_on(&mut self, budget_bytes: u64) -> Result<Step, CleanError> {
        if self.log.cuts() != self.cuts {
            return Err(CleanError::Interrupted("the log was truncated"));
        }
        self.log.check_may_compact(&self.config).map_err(CleanError::Interrupted)?;
        let mut done = 0;
        while done < budget_bytes {
            // An error ends the pass: the stage is not needed any more then.
            let (stage, bytes) = match std::mem::replace(&mut self.stage, Stage::Done) {
                Stage::Mapping(mapping) => self.map(mapping)?,
                Stage::Writing(writing) => self.write(writing)?,
                Stage::Done => return Ok(Step::Done(done)),
            };
            self.stage = stage;
            done += bytes;
        }
        Ok(Step::More(done))
    }

    /// Notes the keys of one batch.
    fn map(&mut self, mut mapping: Box<Mapping>) -> Result<(Stage, u64), CleanError> {
        let Some(mut reader) = mapping.reader.take() else {
            let Some(segment) = mapping.segments.pop_front() else {
                return Ok((self.begin_writing(*mapping)?, 0));
            };
            mapping.reader = Some(self.reader(segment, self.part.first_dirty));
            return Ok((Stage::Mapping(mapping), 0));
        };
        let (segment, position) = (reader.segment().base_offset(), reader.position());
        let Some((header, range)) = reader.next_batch()? else {
            mapping.map.note_latest(reader.segment().next_offset().plus(-1));
            self.buffer = reader.into_buffer();
            return Ok((Stage::Mapping(mapping), 0));
        };
        let bytes = header.size_bytes() as u64;
        self.cleaned.mapped_bytes += bytes;
        self.mapped.note(segment, position, header.base_offset);
        let noted = note_keys(&mut mapping, &header, reader.bytes(range), self.part.first_dirty)
            .map_err(|error| bad_batch(reader.segment(), &header, &error))?;
        if !noted {
            self.cleaned.map_was_full = true;
            self.buffer = reader.into_buffer();
            return Ok((self.begin_writing(*mapping)?, bytes));
        }
        mapping.reader = Some(reader);
        Ok((Stage::Mapping(mapping), bytes))
    }

    fn reader(&mut self, segment: Arc<Segment>, from: Offset) -> BatchReader {
        let position = segment.with_index(|index| index.position_for_offset(from));
        let position = segment.checked_position(position);
        let buffer = std::mem::take(&mut self.buffer);
        BatchReader::new(segment, position, self.limits.read_bytes, buffer)
    }

    fn begin_writing(&mut self, mapping: Mapping) -> Result<Stage, CleanError> {
        // A transaction's records replace older ones, and its commit marker may lie beyond the recovery point.
        let basis = self.log.basis_at(self.log.high_watermark());
        self.log.flush_blocking()?;
        let Mapping { map, producers, .. } = mapping;
        self.cleaned.keys = map.key_count() as u64;
        self.cleaned.map_memory_bytes = map.memory_bytes() as u64;
        let end = map.latest().map_or(self.part.first_dirty, |latest| latest.plus(1));
        let sealed = self.log.sealed_segments();
        let sizes: Vec<Sealed> = sealed.iter().map(|segment| segment.sealed()).collect();
        let config = self.log.config();
        let span = config.deleted_after().map(|retention| config.segment_ms.max(retention / 10));
        let groups = groups(&sizes, end, config.segment_bytes, span);
        let log = &self.log;
        let retention_ms = i64::try_from(log.config().delete_retention.as_millis());
        let horizon = self.horizons_from.0.saturating_add(retention_ms.unwrap_or(i64::MAX));
        let last = |(id, state): (ProducerId, ProducerState)| {
            (id, LastOf::of(&state, producers.get(&id).copied().flatten()))
        };
        let aborted = log.aborted_transactions(ReadMode::Blocking, Offset::ZERO, self.part.end)?;
        Ok(Stage::Writing(Box::new(Writing {
            decision: Decision {
                map,
                now: self.now,
                delete_horizon: TimestampMs(horizon),
                producers: log.producer_states().into_iter().map(last).collect(),
                passed: Passed::new(aborted),
            },
            basis,
            epoch: None,
            end,
            groups: groups.into_iter().map(|group| sealed[group].to_vec()).collect(),
            group: None,
        })))
    }

    /// Writes one batch, or begins or ends a group.
    fn write(&mut self, mut writing: Box<Writing>) -> Result<(Stage, u64), CleanError> {
        let Some(mut group) = writing.group.take() else {
            let Some(old) = writing.groups.pop_front() else {
                self.log.note_compacted(writing.end, self.cuts)?;
                return Ok((Stage::Done, 0));
            };
            writing.group = Some(self.begin_group(old)?);
            return Ok((Stage::Writing(writing), 0));
        };
        let Some(mut reader) = group.reader.take() else {
            let Some(segment) = group.old.get(group.done) else {
                self.end_group(&mut writing, group)?;
                return Ok((Stage::Writing(writing), 0));
            };
            group.reader = Some(self.reader(Arc::clone(segment), segment.base_offset()));
            writing.group = Some(group);
            return Ok((Stage::Writing(writing), 0));
        };
        let mut bytes = 0;
        let (segment, position) = (reader.segment().base_offset(), reader.position());
        match reader.next_batch()? {
            None if self.mapped.have_changed(segment) => {
                let reason = "a batch has changed its offset during compaction".to_owned();
                return Err(reader.segment().corrupt(0, reason).into());
            }
            None => {
                group.done += 1;
                self.buffer = reader.into_buffer();
            }
            Some((header, range)) => {
                self.mapped.read_again(segment, position, header.base_offset);
                // Otherwise the first batch of an epoch could go, and with it all that shows the damage.
                self.log.check_epoch(reader.segment(), position, &header)?;
                let batch = reader.bytes(range);
                bytes = batch.len() as u64;
                let written = group.take(&mut writing, &header, batch, &mut self.flags);
                bytes += written.map_err(|error| match error {
                    TakeError::Record(error) => {
                        CleanError::Read(bad_batch(reader.segment(), &header, &error))
                    }
                    TakeError::Replace(error) => error.into(),
                })?;
                group.reader = Some(reader);
            }
        }
        writing.group = Some(group);
        Ok((Stage::Writing(writing), bytes))
    }

    fn begin_group(&mut self, old: Vec<Arc<Segment>>) -> Result<Group, CleanError> {
        let (Some(first), Some(last)) = (old.first(), old.last()) else {
            return Err(CleanError::Interrupted("there is nothing to replace"));
        };
        let file = ReplacementFile::begin(&self.log, first.base_offset())?.as_of(self.cuts);
        let next_offset = last.next_offset();
        Ok(Group {
            changed: old.len() > 1,
            old,
            done: 0,
            reader: None,
            file,
            next_offset,
            records: Counts::default(),
        })
    }

    fn end_group(&mut self, writing: &mut Writing, mut group: Group) -> Result<(), CleanError> {
        let old_bytes: u64 = group.old.iter().map(|segment| segment.size_bytes()).sum();
        let mut new_bytes = old_bytes;
        let gone = writing.decision.passed.take_gone();
        if group.changed || !gone.is_empty() {
            group.file.forget_aborted(gone);
            group.file.basis = writing.basis;
            group.file.compacted_by = Some(Arc::clone(&self.config));
            let replaced = self.log.replace_segments(&group.old, group.file)?;
            self.cuts = replaced.cuts;
            new_bytes = replaced.new_bytes;
        }
        let cleaned = &mut self.cleaned;
        cleaned.old_bytes += old_bytes;
        cleaned.new_bytes += new_bytes;
        cleaned.old_segments += group.old.len() as u64;
        cleaned.new_segments += 1;
        cleaned.records.read += group.records.read;
        cleaned.records.kept += group.records.kept;
        cleaned.records.expired += group.records.expired;
        Ok(())
    }
}

fn bad_batch(segment: &Segment, header: &BatchHeader, error: &RecordError) -> ReadError {
    let reason = format!("the batch at offset {}: {error}", header.base_offset);
    segment.corrupt(segment.with_index(|i| i.position_for_offset(header.base_offset)), reason)
}

/// Errors of [`Group::take`].
enum TakeError {
    Record(RecordError),
    Replace(ReplaceError),
}

impl Group {
    /// Compacts one batch and writes what is left of it. Returns the number of written bytes.
    fn take(
        &mut self,
        writing: &mut Writing,
        header: &BatchHeader,
        batch: &[u8],
        flags: &mut Vec<bool>,
    ) -> Result<u64, TakeError> {
        let must_stay = header.next_offset() == self.next_offset;
        let (outcome, counts) = clean(&mut writing.decision, header, batch, must_stay, flags)
            .map_err(TakeError::Record)?;
        self.records.read += counts.read;
        self.records.kept += counts.kept;
        self.records.expired += counts.expired;
        if counts.expired > 0 {
            self.file.lacks_tombstones_below = Some(header.next_offset());
        }
        let epoch = header.partition_leader_epoch;
        let begins_epoch = writing.epoch.replace(epoch) != Some(epoch);
        match outcome {
            Outcome::AsItIs => {
                self.file.append(batch, header).map_err(TakeError::Replace)?;
                Ok(batch.len() as u64)
            }
            Outcome::Changed(header, bytes) => {
                self.changed = true;
                self.file.append(&bytes, &header).map_err(TakeError::Replace)?;
                Ok(bytes.len() as u64)
            }
            // A copy of the log learns from it where the epoch begins (rule `ends`).
            Outcome::Gone if begins_epoch => {
                let (header, bytes) = placeholder(header).map_err(TakeError::Record)?;
                self.changed |= bytes != batch;
                self.file.append(&bytes, &header).map_err(TakeError::Replace)?;
                Ok(bytes.len() as u64)
            }
            Outcome::Gone => {
                self.changed = true;
                Ok(0)
            }
        }
    }
}

/// Notes the keys of a batch from `from` on. Returns false if there is no room for one of them.
fn note_keys(
    mapping: &mut Mapping,
    header: &BatchHeader,
    batch: &[u8],
    from: Offset,
) -> Result<bool, RecordError> {
    if header.last_offset() < from {
        return Ok(true);
    }
    let Mapping { map, passed, producers, .. } = mapping;
    if let Some(last) = producers.get_mut(&header.producer_id).filter(|_| !header.is_control()) {
        *last = Some(header.last_offset());
    }
    let all_noted = with_content(header, batch, |content| {
        if header.is_control() {
            passed.control(header, control_type(header, content)?);
            return Ok(true);
        }
        if passed.data(header) {
            return Ok(true);
        }
        for record in raw_records(content) {
            let record = record?;
            let offset = header.base_offset.plus(i64::from(record.offset_delta));
            if let Some(key) = record.key.filter(|_| offset >= from)
                && !map.put(key, offset)
            {
                return Ok(false);
            }
        }
        Ok(true)
    })?;
    if all_noted {
        map.note_latest(header.last_offset());
    }
    Ok(all_noted)
}
