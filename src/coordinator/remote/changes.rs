//! The life of a segment.
//!
//! | state         | StartCopy   | FinishCopy           | StartDelete   | FinishDelete |
//! |---------------|-------------|----------------------|---------------|--------------|
//! | unknown       | CopyStarted | refused              | -             | -            |
//! | CopyStarted   | -           | CopyFinished         | DeleteStarted | refused      |
//! | CopyFinished  | -           | -, with its footer   | DeleteStarted | refused      |
//! | DeleteStarted | -           | refused              | -             | unknown      |
//!
//! A `-` succeeds and changes nothing, because requests may come late or twice.

use std::collections::BTreeMap;

use crate::remote::record::{Claim, RemoteRecord};
use crate::remote::state::{Note, PartitionState, RemoteMachine};
use ottla_types::remote::RemoteSegmentState::{CopyFinished, CopyStarted, DeleteStarted};
use ottla_types::remote::{RemoteChange, RemoteSegment, RemoteSegmentId};
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicIdPartition};

/// The records and the notes of one operation.
pub(super) type Facts = (Vec<RemoteRecord>, Vec<Note>);

/// Changes of one claimed partition that are not stored yet. Each sees those before it.
pub(super) struct Draft<'a> {
    machine: &'a RemoteMachine,
    partition: TopicIdPartition,
    stored: &'a PartitionState,
    claim: Claim,
    changed: BTreeMap<RemoteSegmentId, Option<RemoteSegment>>,
}

impl<'a> Draft<'a> {
    /// None if the partition is not claimed.
    pub fn new(machine: &'a RemoteMachine, partition: TopicIdPartition) -> Option<Self> {
        let stored = machine.partitions.get(&partition)?;
        let claim = stored.claim.clone()?;
        Some(Self { machine, partition, stored, claim, changed: BTreeMap::new() })
    }

    pub fn claim(&self) -> &Claim {
        &self.claim
    }

    pub fn change(&mut self, change: &RemoteChange) -> Result<(), ErrorCode> {
        match change {
            RemoteChange::StartCopy(segment) => self.start_copy(segment),
            &RemoteChange::FinishCopy { id, footer_bytes, footer_crc } => {
                self.finish_copy(id, footer_bytes, footer_crc)
            }
            RemoteChange::StartDelete(id) => {
                self.start_delete(*id);
                Ok(())
            }
            RemoteChange::FinishDelete(id) => self.finish_delete(*id),
        }
    }

    fn segment(&self, id: RemoteSegmentId) -> Option<&RemoteSegment> {
        match self.changed.get(&id) {
            Some(changed) => changed.as_ref(),
            None => self.stored.segments.get(&id).map(AsRef::as_ref),
        }
    }

    fn start_copy(&mut self, segment: &RemoteSegment) -> Result<(), ErrorCode> {
        let id = segment.id;
        if segment.start_offset < Offset::ZERO || segment.next_offset <= segment.start_offset {
            return Err(ErrorCode::InvalidRequest);
        }
        // Otherwise late repeats of StartCopy and FinishCopy could list an object that is gone.
        let is_deleted =
            self.changed.contains_key(&id) || self.machine.recently_deleted.contains(&id);
        if self.segment(id).is_none() && !is_deleted {
            let started = RemoteSegment {
                state: CopyStarted,
                footer_bytes: 0,
                footer_crc: 0,
                ..segment.clone()
            };
            self.changed.insert(id, Some(started));
        }
        Ok(())
    }

    fn finish_copy(
        &mut self,
        id: RemoteSegmentId,
        footer_bytes: u32,
        footer_crc: u32,
    ) -> Result<(), ErrorCode> {
        let known = self.segment(id).ok_or(ErrorCode::InvalidRequest)?;
        let (state, upload_id) = (CopyFinished, None);
        let finished =
            RemoteSegment { state, footer_bytes, footer_crc, upload_id, ..known.clone() };
        match known.state {
            CopyStarted => _ = self.changed.insert(id, Some(finished)),
            CopyFinished if *known == finished => {}
            CopyFinished | DeleteStarted => return Err(ErrorCode::InvalidRequest),
        }
        Ok(())
    }

    pub fn start_delete(&mut self, id: RemoteSegmentId) {
        let Some(known) = self.segment(id).filter(|it| it.state != DeleteStarted).cloned() else {
            return;
        };
        if known.state == CopyFinished {
            self.claim.deleted_below = self.claim.deleted_below.max(known.next_offset);
        }
        self.changed.insert(id, Some(RemoteSegment { state: DeleteStarted, ..known }));
    }

    pub fn finish_delete(&mut self, id: RemoteSegmentId) -> Result<(), ErrorCode> {
        if self.segment(id).is_some_and(|known| known.state != DeleteStarted) {
            return Err(ErrorCode::InvalidRequest);
        }
        self.changed.insert(id, None);
        Ok(())
    }

    /// Returns one record for each key that has changed.
    pub fn finish(self, at: TimestampMs) -> Facts {
        let Self { partition, stored, claim, changed, .. } = self;
        let (mut records, mut notes) = (Vec::new(), Vec::new());
        for (id, segment) in changed {
            match segment {
                Some(segment) => {
                    let name = claim.name.clone();
                    records.push(RemoteRecord::Segment { partition, name, at, segment });
                }
                None => {
                    let is_stored = stored.segments.contains_key(&id);
                    records.extend(is_stored.then_some(RemoteRecord::Removed(partition, id)));
                    notes.push(Note::Deleted(id));
                }
            }
        }
        if stored.claim.as_ref() != Some(&claim) {
            records.push(RemoteRecord::Claim(partition, Some(claim)));
        }
        (records, notes)
    }
}
