//! Finds the state of one log of Kafka's: its segments, epochs, producers and aborted transactions.
//!
//! | a segment that | is |
//! |---|---|
//! | Kafka had synced, and whose indexes fit | not read |
//! | Kafka had synced, without such indexes | read header by header; the scrubber verifies the checksums |
//! | reaches beyond Kafka's recovery point, after a kill | verified, and the log ends before the first bad batch |
//!
//! Reading begins, and the log ends, only where a snapshot has the producers. Otherwise the segment before is read too.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use crate::directory::meta_properties::read_if_there;
use crate::error::StorageError;
use crate::known::applied::{note_producer, seen_at};
use crate::known::epochs::EpochHistory;
use crate::known::index::SegmentIndex;
use crate::known::producers::{Forgotten, ProducerState, Producers};
use crate::known::transactions::{AbortedTransaction, Transactions};
use crate::takeover::error::ImportError;
use crate::takeover::formats::{self, EPOCH_CHECKPOINT, SNAPSHOT, file_beside};
use crate::takeover::indexed::{Contents, Indexed, by_indexes};
use crate::takeover::survey::{KafkaLog, KafkaSegment};
use crate::takeover::walk::{SCAN_BYTES, Stop, Walk};
use ottla_storage::Disk;
use ottla_types::{Offset, ProducerId, TimestampMs};

type ProducerStates = BTreeMap<ProducerId, ProducerState>;

/// A segment that has batches.
#[derive(Debug)]
pub(super) struct FoundSegment {
    pub(super) source: PathBuf,
    /// The offset that names it in our directory.
    pub(super) base_offset: Offset,
    pub(super) contents: Contents,
    /// True if nothing lies behind its batches in Kafka's file.
    pub(super) is_whole: bool,
    /// True if Kafka had synced it.
    pub(super) is_synced: bool,
}

/// The state of a log.
#[derive(Debug, Default)]
pub(super) struct LogState {
    pub(super) segments: Vec<FoundSegment>,
    /// True if Kafka's last segment is the last of `segments`, and not an empty one.
    pub(super) ends_with_records: bool,
    pub(super) log_end: Offset,
    pub(super) epochs: EpochHistory,
    pub(super) producers: Producers,
    pub(super) aborted: Vec<AbortedTransaction>,
    pub(super) scanned_bytes: u64,
    /// What was cut off, and why.
    pub(super) torn: Option<String>,
}

/// Finds the state of a log. With `reads_last` its last segment is read in any case: that gives the last five batches
/// of each producer, and a snapshot has only one.
pub(super) fn state_of(
    disk: &dyn Disk,
    log: &KafkaLog,
    reads_last: bool,
    now: TimestampMs,
) -> Result<LogState, ImportError> {
    let checkpoint = read_if_there(disk, &log.folder.join(EPOCH_CHECKPOINT))?.unwrap_or_default();
    let epochs = EpochHistory::from_entries(formats::read_epochs(&checkpoint).unwrap_or_default());
    let mut finder = Finder { disk, log, now, state: LogState { epochs, ..LogState::default() } };
    let indexed = finder.choose_indexed(reads_last);
    finder.state.log_end = log.segments.first().map_or(log.log_start, |first| first.base_offset);
    for (number, indexed) in indexed.into_iter().enumerate() {
        let goes_on = match indexed {
            Some(indexed) => finder.take(number, indexed).map(|()| true)?,
            None => finder.scan(number)?,
        };
        if !goes_on {
            break;
        }
    }
    let mut state = finder.state;
    if state.log_end < log.log_start {
        // As Kafka does: the records that it had deleted stay deleted, and their offsets are not used again.
        state = LogState { log_end: log.log_start, torn: state.torn, ..LogState::default() };
    }
    state.epochs.drop_beyond(state.log_end);
    state.epochs.truncate_start(log.log_start);
    state.aborted.retain(|aborted| aborted.last_offset >= log.log_start);
    Ok(state)
}

struct Finder<'a> {
    disk: &'a dyn Disk,
    log: &'a KafkaLog,
    now: TimestampMs,
    state: LogState,
}

impl Finder<'_> {
    fn is_synced(&self, number: usize) -> bool {
        let next = self.log.segments.get(number + 1);
        let is_below = |point| next.is_some_and(|next| next.base_offset <= point);
        self.log.recovery_point.is_none_or(is_below)
    }

    /// Returns, for each segment, what its indexes say; `None` if it must be read.
    fn choose_indexed(&self, reads_last: bool) -> Vec<Option<Indexed>> {
        let segments = &self.log.segments;
        let mut chosen: Vec<Option<Indexed>> = Vec::with_capacity(segments.len());
        for (number, segment) in segments.iter().enumerate().rev() {
            let next = segments.get(number + 1);
            let is_trusted =
                self.is_synced(number) && !segment.is_swapped && (next.is_some() || !reads_last);
            let needs_producers = chosen.last().is_none_or(Option::is_none);
            let has_producers = |indexed: &Indexed| {
                let end = next.map_or(indexed.contents.next_offset, |next| next.base_offset);
                !needs_producers || self.snapshot(end).is_some()
            };
            let indexed =
                is_trusted.then(|| by_indexes(self.disk, self.log, segment, &self.state.epochs));
            chosen.push(indexed.flatten().filter(has_producers));
        }
        chosen.reverse();
        chosen
    }

    /// The producers when the log ended at `offset`, if Kafka has a sound snapshot of them.
    fn snapshot(&self, offset: Offset) -> Option<ProducerStates> {
        let bytes = self.disk.read(&self.log.folder.join(file_beside(offset, SNAPSHOT))).ok()?;
        let is_before = |state: &ProducerState| {
            let last = state.batches.back().map(|batch| batch.last_offset);
            last.max(state.transaction_start).is_none_or(|at| at < offset)
        };
        formats::read_producers(&bytes).ok().filter(|states| states.values().all(is_before))
    }

    /// Lets a snapshot overrule what was read before it, since the cleaner may have removed a marker there. A
    /// producer on which both agree keeps its earlier batches.
    fn adopt(&mut self, mut snapshot: ProducerStates) {
        let essence = |state: &ProducerState| {
            let last = state.batches.back().map(|batch| batch.last_offset);
            (state.epoch, last, state.transaction_start, state.coordinator_epoch)
        };
        for (id, state) in &mut snapshot {
            let seen = seen_at(state.last_seen, self.now);
            if let Some(read) = self.state.producers.get(*id)
                && essence(read) == essence(state)
            {
                state.clone_from(read);
            }
            state.last_seen = seen;
        }
        self.state.producers = Producers::from_parts(snapshot, Forgotten::default());
    }

    /// Adds a segment by its indexes.
    fn take(&mut self, number: usize, indexed: Indexed) -> Result<(), ImportError> {
        let Indexed { contents, aborted, first_epoch } = indexed;
        self.state.epochs.witness(first_epoch.epoch, first_epoch.start_offset);
        self.state.aborted.extend(aborted);
        if number + 1 == self.log.segments.len() {
            self.adopt_needed(contents.next_offset)?;
        }
        self.add(number, contents)
    }

    /// Adopts a snapshot that was sound a moment ago.
    fn adopt_needed(&mut self, offset: Offset) -> Result<(), ImportError> {
        let snapshot = self.snapshot(offset).ok_or_else(|| {
            let path = self.log.folder.join(file_beside(offset, SNAPSHOT));
            StorageError::io("read", &path)(io::Error::other("it could be read a moment ago"))
        })?;
        self.adopt(snapshot);
        Ok(())
    }

    /// Adds a segment by reading it. Returns false if the log ends within it.
    fn scan(&mut self, number: usize) -> Result<bool, ImportError> {
        let log = self.log;
        let segment = &log.segments[number];
        let follows_indexed = self.state.ends_with_records
            && self.state.segments.last().is_some_and(|last| last.contents.index.is_loose());
        if follows_indexed {
            self.adopt_needed(segment.base_offset)?;
        } else if let Some(snapshot) = self.snapshot(segment.base_offset) {
            self.adopt(snapshot);
        }
        let is_synced = self.is_synced(number);
        let (contents, stop) = self.read_batches(segment, !is_synced)?;
        let (position, end) = (contents.size_bytes, contents.next_offset);
        self.state.scanned_bytes += position;
        self.add(number, contents)?;

        let next = log.segments.get(number + 1);
        let (reason, is_zeros) = match stop {
            Stop::End => return Ok(true),
            Stop::Zeros => ("there are only zeros".to_owned(), true),
            Stop::Broken(reason) => (reason, false),
        };
        let synced_to = match (is_synced, next) {
            (false, _) => log.recovery_point,
            (true, Some(next)) => Some(next.base_offset),
            (true, None) if is_zeros => log.high_watermark,
            (true, None) => Some(Offset(i64::MAX)),
        };
        if synced_to.is_some_and(|synced_to| end < synced_to) {
            return Err(ImportError::DamagedSegment {
                path: segment.path.clone(),
                position,
                reason,
            });
        }
        if !is_synced && (next.is_some() || !is_zeros) {
            let later: u64 = log.segments[number..].iter().map(|it| it.size_bytes).sum();
            self.state.torn = Some(format!(
                "{} ends at offset {end}: Kafka had not synced the {} bytes behind it, and they are \
                 incomplete ({reason})",
                log.topic_partition,
                later.saturating_sub(position)
            ));
        }
        Ok(is_synced)
    }

    fn read_batches(
        &mut self,
        segment: &KafkaSegment,
        verify: bool,
    ) -> Result<(Contents, Stop), ImportError> {
        let LogState { epochs, producers, aborted, .. } = &mut self.state;
        let states = producers.states().iter();
        let ongoing = states.filter_map(|(&id, state)| Some((state.transaction_start?, id)));
        let mut transactions = Transactions::from_parts(ongoing, []);
        let (mut index, mut first_timestamp) = (SegmentIndex::default(), None);
        let mut walk = Walk::open(self.disk, &segment.path, segment.base_offset, SCAN_BYTES)?;
        let stop = loop {
            let located = match walk.step(verify)? {
                Ok(located) => located,
                Err(stop) => break stop,
            };
            let header = &located.header;
            index.note(header.base_offset, located.position, header.max_timestamp);
            first_timestamp.get_or_insert(header.max_timestamp);
            epochs.witness(header.partition_leader_epoch, header.base_offset);
            if header.producer_id != ProducerId::NONE {
                let bytes = walk.control_bytes(&located)?;
                let seen = seen_at(header.max_timestamp, self.now);
                note_producer(producers, &mut transactions, header, &bytes, seen);
            }
        };
        aborted.extend(transactions.aborted());
        index.seal();
        let contents = Contents {
            size_bytes: walk.position,
            next_offset: walk.next_offset,
            first_timestamp: first_timestamp.unwrap_or(TimestampMs::NONE),
            index,
        };
        Ok((contents, stop))
    }

    /// Kafka's cleaner leaves empty segments, and gaps between segments. Our logs have gaps only within segments,
    /// so that the files alone show if one is missing: a segment is named by the end of the one before.
    fn add(&mut self, number: usize, contents: Contents) -> Result<(), ImportError> {
        let log = self.log;
        let segment = &log.segments[number];
        let last = self.state.segments.last();
        let end = last.map_or(log.segments[0].base_offset, |last| last.contents.next_offset);
        if segment.base_offset < end {
            let reason = format!("the segment before it reaches to offset {end}");
            return Err(ImportError::DamagedSegment {
                path: segment.path.clone(),
                position: 0,
                reason,
            });
        }
        self.state.log_end = contents.next_offset;
        self.state.ends_with_records = contents.size_bytes > 0;
        if contents.size_bytes > 0 {
            let fits = contents.next_offset.since(end) <= i64::from(i32::MAX);
            let is_synced = self.is_synced(number);
            self.state.segments.push(FoundSegment {
                source: segment.path.clone(),
                base_offset: if fits { end } else { segment.base_offset },
                is_whole: contents.size_bytes == segment.size_bytes,
                is_synced,
                contents,
            });
        }
        Ok(())
    }
}
