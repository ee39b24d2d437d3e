//! The remote segments, as the committed records of `__remote_log_metadata` have them.

use std::collections::BTreeMap;

use ottla_coordinator::remote::decode_record;
use ottla_coordinator::remote::record::RemoteRecord;
use ottla_log::Log;
use ottla_record::{Record, batches};
use ottla_types::remote::{RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use ottla_types::{LeaderEpoch, Offset, PartitionId, TopicIdPartition};

pub type Placed = (TopicIdPartition, RemoteSegment);

#[derive(Debug, Default)]
pub struct Segments {
    all: BTreeMap<RemoteSegmentId, Placed>,
    /// The end of the records that were read, and of those that are committed.
    ends: BTreeMap<PartitionId, (Offset, Offset)>,
    leaders: BTreeMap<PartitionId, Leadership>,
}

/// The replicas of one partition at one look.
#[derive(Debug, Clone, Copy, Default)]
pub struct Seen {
    pub leader_epoch: Option<LeaderEpoch>,
    pub longest: Offset,
}

#[derive(Debug, Clone, Copy, Default)]
struct Leadership {
    epoch: Option<LeaderEpoch>,
    /// A leader that is gone may have committed up to here in its last step, which no look has seen.
    unseen_end: Offset,
}

impl Segments {
    /// Reads the commits that no replica has shown before. Returns the segments whose state has changed.
    pub fn learn(&mut self, index: PartitionId, log: &Log) -> Result<Vec<Placed>, String> {
        let (high_watermark, mut changed) = (log.high_watermark(), Vec::new());
        let (mut from, committed) = self.ends.get(&index).copied().unwrap_or_default();
        while from < high_watermark {
            // If this disk fails, another replica has them.
            let Some((records, next)) = read(log, from, high_watermark) else { break };
            for record in records {
                let decoded = decode_record(record.key.unwrap_or_default(), record.value);
                let decoded = decoded.map_err(|error| error.to_string())?;
                changed.extend(self.apply(decoded.ok_or("a record of no known kind")?)?);
            }
            from = next;
        }
        self.ends.insert(index, (from, committed.max(high_watermark)));
        Ok(changed)
    }

    /// A segment's state only goes forward, and it is removed only after its deletion has begun.
    fn apply(&mut self, record: RemoteRecord) -> Result<Option<Placed>, String> {
        use RemoteSegmentState::{CopyFinished, CopyStarted, DeleteStarted};
        match record {
            RemoteRecord::Claim(..) => Ok(None),
            RemoteRecord::Segment { partition, segment, .. } => {
                let before = self.all.insert(segment.id, (partition, segment.clone()));
                match (before.map(|(_, before)| before.state), segment.state) {
                    (Some(before), now) if before == now => Ok(None),
                    (None, CopyStarted)
                    | (Some(CopyStarted), CopyFinished)
                    | (Some(_), DeleteStarted) => Ok(Some((partition, segment))),
                    (before, now) => {
                        Err(format!("{} is {now:?} after {before:?}", segment.key(partition)))
                    }
                }
            }
            RemoteRecord::Removed(_, id) => match self.all.remove(&id) {
                Some((partition, segment)) if segment.state != DeleteStarted => {
                    Err(format!("{} is removed after {:?}", segment.key(partition), segment.state))
                }
                Some(_) | None => Ok(None),
            },
        }
    }

    /// Takes in a look at all replicas of a partition that run.
    pub fn note_leader(&mut self, index: PartitionId, seen: Seen) {
        let known = self.leaders.entry(index).or_default();
        let is_gone = known.epoch.is_some() && known.epoch != seen.leader_epoch;
        let unseen_end = match seen.leader_epoch {
            _ if is_gone => known.unseen_end.max(seen.longest),
            Some(_) => known.unseen_end.min(seen.longest),
            // The replicas that have those records may be down. Only a leader shows that they were not committed.
            None => known.unseen_end,
        };
        *known = Leadership { epoch: seen.leader_epoch, unseen_end };
    }

    /// True if some commits could not be read so far.
    pub fn is_behind(&self) -> bool {
        let unseen = |index| self.leaders.get(index).map(|it| it.unseen_end).unwrap_or_default();
        self.ends.iter().any(|(index, (read, committed))| *read < unseen(index).max(*committed))
    }

    pub fn is_finished(&self, id: RemoteSegmentId) -> bool {
        self.all.get(&id).is_some_and(|(_, it)| it.state == RemoteSegmentState::CopyFinished)
    }

    pub fn all(&self) -> impl Iterator<Item = &Placed> {
        self.all.values()
    }
}

/// Returns the next records and the offset after them.
fn read(log: &Log, from: Offset, limit: Offset) -> Option<(Vec<Record>, Offset)> {
    let slice = log.read(from, limit, 1 << 20, true).ok().filter(|it| it.next_offset > from)?;
    let mut records = Vec::new();
    for batch in batches(&slice.records) {
        let batch = batch.ok()?;
        records.extend(batch.verify_crc().and_then(|()| batch.records()).ok()?);
    }
    Some((records, slice.next_offset))
}
