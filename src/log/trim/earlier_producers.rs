//! Keeps the producers whose last batches lie below a log's first segment, in a file of the log's folder. A truncation, or a
//! lost catalog, derives the producers from the segments, and those no longer show these (rule `sequences`).
//!
//! The file is written before segments go. So it may be ahead of the first segment. One that is behind is ignored.

use std::collections::BTreeMap;
use std::path::Path;

use crate::error::{ReadError, StorageError};
use crate::known::producers::{ProducerState, Producers};
use crate::object::footer::ObjectProducer;
use crate::partition_log::Log;
use crate::segment::ReadMode;
use crate::stored::format::{from_checked_bytes, to_checked_bytes};
use crate::stored::{producer_entry, producer_state};
use ottla_storage::Disk;
use ottla_types::{Offset, ProducerId};

/// The file's name. It must not end with `.snapshot`, by which a folder of Kafka's is recognised.
const PRODUCERS_FILE: &str = "producers.start";

/// A busy producer's last committed batch is looked for among so many offsets below the high watermark.
const RECENT_OFFSETS: i64 = 100_000;

type ProducerStates = BTreeMap<ProducerId, ProducerState>;

ottla_protocol::message! {
    /// The producers that wrote before a log's first segment.
    pub message EarlierProducers (flexible 0) {
        /// The base offset of that segment.
        base_offset: i64 [0..];
        producers: Vec<ObjectProducer> [0..];
    }
}

/// Adds the producers of the file in `folder`, for a log whose first segment begins at `base`. Blocks.
pub(crate) fn add_earlier_producers(
    disk: &dyn Disk,
    folder: &Path,
    base: Offset,
    producers: &mut Producers,
) {
    let path = folder.join(PRODUCERS_FILE);
    if !disk.exists(&path) {
        return;
    }
    match disk.read(&path).ok().and_then(|bytes| from_checked_bytes::<EarlierProducers>(&bytes)) {
        Some(file) if Offset(file.base_offset) >= base => {
            let state = |it: ObjectProducer| (ProducerId(it.producer_id), producer_state(it.state));
            let states: ProducerStates = file.producers.into_iter().map(state).collect();
            producers.add_earlier(&states, base);
        }
        Some(_) | None => {
            tracing::warn!(path = %path.display(), "the file is unreadable or out of date: producers of deleted segments may be unknown");
        }
    }
}

/// Takes out the states that a marker has left, for the producers whose transactions count as `is_open`. Such a state has
/// the next epoch and no batch. So it comes from behind the offset in question, and is used only if nothing else is known.
pub(crate) fn split_off_ended(
    states: &mut ProducerStates,
    is_open: impl Fn(ProducerId) -> bool,
) -> ProducerStates {
    states.extract_if(.., |id, state| state.batches.is_empty() && is_open(*id)).collect()
}

impl Log {
    /// The base offset of the first segment. The local start may lie behind it.
    pub(crate) fn first_base_offset(&self) -> Offset {
        self.segments.load().first().map_or(Offset::ZERO, |first| first.base_offset())
    }

    /// The producers at `offset`, below the local start, as far as `known` and the file show them. Blocks.
    pub(crate) fn producers_at_remote(&self, known: &Producers, offset: Offset) -> Producers {
        let (mut stored, mut producers) = (Producers::default(), Producers::default());
        self.files().add_earlier_producers(&mut stored);
        if let Some(mirrored) = known.mirrored() {
            producers.set_mirrored(mirrored);
        }
        producers.add_earlier(known.states(), offset);
        producers.add_earlier(stored.states(), offset);
        if offset > Offset::ZERO {
            producers.set_incomplete();
        }
        producers
    }

    /// The producers that the batches from `base` on may not show after a truncation. One with a committed batch among
    /// those may be left out. The caller has the turn to trim. Blocks.
    pub(crate) fn producers_below(&self, base: Offset) -> ProducerStates {
        let committed = self.high_watermark().max(base);
        let mut known = self.writer.lock().producers.states().clone();
        known.retain(|_, state| state.first_offset < base);
        // Those with records below `base` and a marker from there on. Without them, the state behind the marker is kept.
        let aborted = self.local_aborted(ReadMode::Blocking, base, base).unwrap_or_default();
        let ended = split_off_ended(&mut known, |id| aborted.iter().any(|it| it.producer_id == id));
        let mut below = Producers::default();
        below.add_earlier(&known, base);
        // A truncation may take all that is remembered of these.
        known.retain(|_, it| it.batches.front().is_some_and(|it| it.last_offset >= committed));
        known.extend(ended.clone());
        match self.read_last_batches(known, base, committed) {
            Ok(read) => below.add_earlier(&read, base),
            // A segment that cannot be read must not keep retention from removing it.
            Err(error) => {
                tracing::warn!(log = %self.topic_partition, %error, "not all producers of deleted segments are kept");
            }
        }
        below.add_earlier(&ended, base);
        below.states().clone()
    }

    /// Reads the state at `base` of those among `wanted` that have no recent batch in `base..committed`.
    fn read_last_batches(
        &self,
        mut wanted: ProducerStates,
        base: Offset,
        committed: Offset,
    ) -> Result<ProducerStates, ReadError> {
        if !wanted.is_empty() {
            // Mostly this spares the reading of the old segments, which are not in the page cache.
            let recent = self.producers_in(committed.plus(-RECENT_OFFSETS).max(base), committed)?;
            wanted.retain(|id, _| recent.get(*id).is_none_or(|state| state.batches.is_empty()));
        }
        if wanted.is_empty() {
            return Ok(wanted);
        }
        let mut read = self.producers_in(Offset::ZERO, base)?;
        self.files().add_earlier_producers(&mut read);
        Ok(wanted.into_keys().filter_map(|id| Some((id, read.get(id)?.clone()))).collect())
    }

    fn producers_in(&self, from: Offset, to: Offset) -> Result<Producers, ReadError> {
        let mut producers = Producers::default();
        if let Some(mirrored) = self.mirrored() {
            producers.set_mirrored(mirrored);
        }
        self.files().read_producers(from..to, &mut producers)?;
        Ok(producers)
    }

    /// Replaces the file durably, for a first segment at `base`. Without producers there is no file. Blocks.
    pub(crate) fn store_earlier_producers(
        &self,
        base: Offset,
        states: &ProducerStates,
    ) -> Result<(), StorageError> {
        match file_content(base, states) {
            Some(content) => self.write_or_remove_side_file(PRODUCERS_FILE, &content),
            None => self.remove_side_file(PRODUCERS_FILE),
        }
    }

    /// The same, before the segments below `base` go. A full disk keeps the old file: that is still right if their removal
    /// fails too, and is ignored otherwise. The caller has the turn to trim. Blocks.
    pub(crate) fn advance_earlier_producers(&self, base: Offset) -> Result<(), StorageError> {
        match file_content(base, &self.producers_below(base)) {
            Some(content) => self.write_side_file_unless_full(PRODUCERS_FILE, &content).map(drop),
            None => self.remove_side_file(PRODUCERS_FILE),
        }
    }
}

/// `None` if there are no producers.
fn file_content(base: Offset, states: &ProducerStates) -> Option<Vec<u8>> {
    let producers = states
        .iter()
        .map(|(id, it)| ObjectProducer { producer_id: id.0, state: producer_entry(it) });
    let file = EarlierProducers { base_offset: base.0, producers: producers.collect() };
    (!states.is_empty()).then(|| to_checked_bytes(&file))
}
