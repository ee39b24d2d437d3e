//! Reads Kafka's metadata: the newest snapshot, then the log from where that ends.
//!
//! Kafka syncs this log before a record counts. So bytes at its very end that are no batch were never
//! acknowledged, and are left out. Damage that a whole batch or another segment follows is refused,
//! unless the snapshot has what it hides.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::error::KraftError;
use crate::files::{self, BatchReader, File, MAX_BATCH_BYTES, ReadAt};
use crate::import;
use crate::left_behind::LeftBehind;
use crate::quorum::{Control, Position, Voter, voters_in_state_file};
use crate::record::KafkaRecord;
use crate::state::{State, Transactional};
use ottla_metadata::Image;
use ottla_metadata::features::KRAFT_VERSION;
use ottla_record::{Batch, Record};
use ottla_types::{NodeId, Offset};

const MAX_STATE_FILE_BYTES: usize = 64 << 10;

/// What one node of Kafka knew when it stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KafkaMetadata {
    /// Where its log ends; (0, 0) if it never had a record.
    pub position: Position,
    /// The voters of a dynamic quorum; none if the quorum is fixed.
    pub voters: Option<Vec<Voter>>,
    /// The voters of a fixed quorum, as its last leader named them; empty if no file says.
    pub fixed_voters: Vec<NodeId>,
    /// Kafka's levels of the features that are on.
    pub features: BTreeMap<String, i16>,
    /// Brokers and partitions are as Kafka had them, which [`Image::check`] may not accept. The
    /// cluster's id is not in these files.
    pub image: Image,
    /// Sentences on what is not in the image.
    pub left_behind: Vec<String>,
}

/// Reads the metadata in a folder. `files` has the name and size of each file there, and
/// `read_at(name, position, length)` returns these bytes of one.
///
/// # Errors
/// Something is damaged or missing, or cannot be taken over.
pub fn read(
    files: &[(String, u64)],
    mut read_at: impl FnMut(&str, u64, usize) -> Result<Bytes, String>,
) -> Result<KafkaMetadata, KraftError> {
    let mut replay = Replay::default();
    if let Some((position, file)) = files::newest_snapshot(files) {
        replay.load_snapshot(position, file, &mut read_at)?;
    }
    let segments = files::segments(files);
    let first = segments.iter().rposition(|(base, _)| *base <= replay.snapshot.end);
    for &(base, file) in &segments[first.unwrap_or(0)..] {
        replay.read_segment(base, file, &mut read_at)?;
    }
    if replay.fixed_voters.is_empty()
        && let Some(file) = files.iter().find(|(name, _)| name == "quorum-state")
    {
        let bytes = BatchReader::new(file, &mut read_at).bytes_at(0, MAX_STATE_FILE_BYTES)?;
        replay.fixed_voters = voters_in_state_file(&bytes).unwrap_or_default();
    }
    replay.finish()
}

/// Finds the greatest position with which these files could stand in an election. The arguments are
/// those of [`read`]. Records are not looked at, and damage is skipped.
///
/// # Errors
/// A file cannot be read.
pub fn read_position(
    files: &[(String, u64)],
    mut read_at: impl FnMut(&str, u64, usize) -> Result<Bytes, String>,
) -> Result<Position, KraftError> {
    let mut last = None;
    for (_, file) in files::segments(files).into_iter().rev() {
        let mut reader = BatchReader::new(file, &mut read_at);
        while !reader.is_at_end() {
            match reader.next_batch() {
                Ok(batch) => last = last.max(Some(end_of(&batch))),
                Err(KraftError::Damaged { .. }) => reader.skip_damage()?,
                Err(error) => return Err(error),
            }
        }
        if last.is_some() {
            break;
        }
    }
    let snapshot = files::newest_snapshot(files).map(|(position, _)| position);
    Ok(last.max(snapshot).unwrap_or_default())
}

fn end_of(batch: &Batch) -> Position {
    Position { epoch: batch.header.partition_leader_epoch, end: batch.header.next_offset() }
}

#[derive(Default)]
struct Replay {
    state: Transactional,
    /// What `kafka-storage.sh format` left for the first leader to write into the log.
    bootstrap: State,
    snapshot: Position,
    /// Where the state is.
    position: Position,
    /// Where the last batch ends, also if the snapshot has made it needless.
    log_end: Offset,
    /// Damage that no batch has followed yet.
    damage: Option<KraftError>,
    voters: Option<Vec<Voter>>,
    fixed_voters: Vec<NodeId>,
    has_header: bool,
    has_footer: bool,
}

impl Replay {
    fn load_snapshot(
        &mut self,
        position: Position,
        file: &File,
        read_at: &mut ReadAt<'_>,
    ) -> Result<(), KraftError> {
        let mut reader = BatchReader::new(file, read_at);
        while !self.has_footer {
            let at = reader.position;
            if reader.is_at_end() {
                return Err(reader.damaged(at, "the snapshot ends before its footer"));
            }
            let batch = reader.next_batch()?;
            let records = batch.records_within(MAX_BATCH_BYTES);
            for record in records.map_err(|error| reader.damaged(at, error))? {
                if !self.has_header && !batch.header.is_control() {
                    return Err(reader.damaged(at, "the snapshot has no header"));
                }
                self.apply(&batch, &record, file)?;
            }
        }
        if !self.has_header || !reader.is_at_end() {
            return Err(reader.damaged(reader.position, "the snapshot's footer is out of place"));
        }
        if position.end == Offset::ZERO {
            // Each node may be formatted with other users. Those of the first leader count.
            self.bootstrap = std::mem::take(&mut self.state).into_committed();
        }
        (self.snapshot, self.position) = (position, position);
        Ok(())
    }

    fn read_segment(
        &mut self,
        base: Offset,
        file: &File,
        read_at: &mut ReadAt<'_>,
    ) -> Result<(), KraftError> {
        if base > self.position.end.max(self.log_end) {
            let missing = KraftError::Missing { file: file.0.clone(), from: self.position.end.0 };
            return Err(self.damage.take().unwrap_or(missing));
        }
        self.log_end = base;
        let mut reader = BatchReader::new(file, read_at);
        while !reader.is_at_end() {
            let at = reader.position;
            match reader.next_batch() {
                Ok(batch) => {
                    let damage = self.damage.take();
                    let is_needed = self.is_needed(&batch, damage.is_some());
                    let damaged = |reason| damage.unwrap_or_else(|| reader.damaged(at, reason));
                    if is_needed.map_err(damaged)? {
                        let records = batch.records_within(MAX_BATCH_BYTES);
                        let records = records.map_err(|error| reader.damaged(at, error))?;
                        let from = self.position.end;
                        for record in records.iter().filter(|record| record.offset >= from) {
                            self.apply(&batch, record, file)?;
                        }
                        self.position = end_of(&batch);
                    }
                    self.log_end = batch.header.next_offset();
                }
                Err(damage @ KraftError::Damaged { .. }) => {
                    self.damage = Some(damage);
                    reader.skip_damage()?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// False if the snapshot stands for the batch. No checksum covers a batch's offset and epoch, so
    /// they are held against those before.
    fn is_needed(&self, batch: &Batch, is_behind_damage: bool) -> Result<bool, String> {
        let (base, Position { epoch, end }) = (batch.header.base_offset, end_of(batch));
        let out_of_place =
            |due: Offset| Err(format!("a batch has offset {base}, where {due} is due"));
        if base < self.log_end || (base > self.log_end && !is_behind_damage) {
            return out_of_place(self.log_end);
        }
        if self.position == self.snapshot {
            // Kafka drops a log whose epochs are older than the snapshot's, however long it is.
            if epoch < self.snapshot.epoch {
                return Ok(false);
            }
            if base < self.snapshot.end && epoch > self.snapshot.epoch {
                return Err(format!("offset {base} has epoch {epoch}, above that of the snapshot"));
            }
            if end <= self.snapshot.end {
                return Ok(false);
            }
        } else if base < self.position.end {
            return out_of_place(self.position.end);
        }
        if base > self.position.end {
            return out_of_place(self.position.end);
        }
        if epoch < self.position.epoch {
            return Err(format!("epoch {epoch} follows epoch {}", self.position.epoch));
        }
        Ok(true)
    }

    fn apply(&mut self, batch: &Batch, record: &Record, file: &File) -> Result<(), KraftError> {
        let offset = record.offset.0;
        let unfit = |reason| KraftError::Record { file: file.0.clone(), offset, reason };
        if batch.header.is_control() {
            let control = Control::decode(record).map_err(unfit)?;
            return control.map_or(Ok(()), |control| self.apply_control(control));
        }
        let value = record.value.clone().unwrap_or_default();
        let (record, _) = KafkaRecord::decode(value).map_err(unfit)?;
        // At once: the records behind it may be unknown, and this says why.
        if let KafkaRecord::FeatureLevel(feature) = &record {
            import::check_level(&feature.name, feature.feature_level)?;
        }
        self.state.apply(record).map_err(unfit)
    }

    fn apply_control(&mut self, control: Control) -> Result<(), KraftError> {
        match control {
            Control::LeaderChange(change) => {
                self.fixed_voters = change.voters.iter().map(|it| NodeId(it.voter_id)).collect();
            }
            Control::SnapshotHeader(_) => self.has_header = true,
            Control::SnapshotFooter(_) => self.has_footer = true,
            Control::KRaftVersion(record) => {
                import::check_level(KRAFT_VERSION, record.k_raft_version)?;
            }
            Control::KRaftVoters(record) => {
                self.voters = Some(record.voters.iter().map(Voter::of).collect());
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<KafkaMetadata, KraftError> {
        let mut left_behind = LeftBehind::default();
        if let Some(KraftError::Damaged { file, position, reason }) = self.damage {
            left_behind.say(format!(
                "{file} ends with a write that is not whole, from byte {position} on: {reason}"
            ));
        }
        let logged = self.state.into_committed();
        let state = if logged.is_empty() { self.bootstrap } else { logged };
        let image = import::image(&state, self.position, &mut left_behind)?;
        if self.voters.is_some() {
            self.fixed_voters.clear();
        }
        self.fixed_voters.sort();
        Ok(KafkaMetadata {
            position: self.position,
            voters: self.voters,
            fixed_voters: self.fixed_voters,
            features: state.features.into_iter().collect(),
            image,
            left_behind: left_behind.into_sentences(),
        })
    }
}
