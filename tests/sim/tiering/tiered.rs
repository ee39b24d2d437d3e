//! One tiered partition through the run: its batches, its finished objects and its replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use ottla_log::Log;
use ottla_record::BatchHeader;
use ottla_replication::Partition;
use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicPartition};

use super::ledger::{self, Epochs, Ledger};
use super::plan::TieringPlan;
use super::replicas::{self, Replica};
use super::scene::{Leader, Observed, RESTORES};
use crate::workload::Surroundings;

/// What a look at a replica has to know of the run.
pub struct Moment<'a> {
    pub plan: &'a TieringPlan,
    /// The latest time that any clock has shown.
    pub latest: TimestampMs,
    pub around: &'a Surroundings,
}

#[derive(Debug)]
pub struct Tiered {
    pub name: TopicPartition,
    pub ledger: Ledger,
    /// The batches in the object of each finished segment.
    objects: BTreeMap<RemoteSegmentId, Vec<BatchHeader>>,
    replicas: BTreeMap<i32, Replica>,
    /// The epochs and the local start of each replica that has deleted local records, as they were then.
    deleted: BTreeMap<i32, (Epochs, Offset)>,
    /// True if those have to be checked again.
    is_unchecked: bool,
    /// The first offset of the newest leader's active segment.
    sealed_end: Offset,
    /// The log of each node that has led, until that node has let go of it.
    led: BTreeMap<i32, Arc<Log>>,
}

impl Tiered {
    pub fn of(name: TopicPartition) -> Tiered {
        Tiered {
            name,
            ledger: Ledger::default(),
            objects: BTreeMap::new(),
            replicas: BTreeMap::new(),
            deleted: BTreeMap::new(),
            is_unchecked: false,
            sealed_end: Offset::ZERO,
            led: BTreeMap::new(),
        }
    }

    /// Checks one replica.
    pub fn look(
        &mut self,
        node: i32,
        partition: &Arc<Partition>,
        moment: &Moment<'_>,
    ) -> Result<(), String> {
        let (log, recorder) = (partition.log(), &moment.around.recorder);
        if let Some(epoch) = partition.leadership_epoch() {
            self.ledger.note_leader(epoch, &log);
            self.led.insert(node, Arc::clone(&log));
            if epoch == self.ledger.newest_reign() {
                self.sealed_end =
                    log.sealed_segments().last().map_or(Offset::ZERO, |it| it.next_offset());
            }
        }
        self.ledger.stable = self.ledger.stable.max(log.last_stable_offset());
        // Retention by size has counted the batches of this step too.
        if log.log_start_offset() > self.ledger.start && !self.ledger.learn(&log) {
            return Ok(());
        }
        self.check_start(&log, moment)?;
        let now = Replica::of(partition, &log);
        let before = self.replicas.get(&node).filter(|before| before.is(partition));
        let ends = |replica: &Replica| (replica.local_start, replica.log_end);
        if before.map(ends) == Some(ends(&now)) || !self.ledger.learn(&log) {
            return Ok(());
        }
        if before.is_none_or(|before| before.local_start != now.local_start) {
            self.deleted.insert(node, (log.epoch_starts(), now.local_start));
            self.is_unchecked = true;
        }
        let has_jumped = before.is_some_and(|before| before.log_end < now.local_start);
        if has_jumped && self.ledger.start < now.local_start {
            let what = format_args!("{} is restored at {}", self.name, now.local_start);
            moment.around.trace.note(&format!("n{node}"), what);
            recorder.count(RESTORES);
            replicas::check_restored(&self.ledger, &log, moment.plan.strayed().is_some())
                .map_err(|what| format!("is restored, and {what}"))?;
        }
        let has_fallen = before.is_some_and(|before| now.local_start < before.local_start);
        // A follower whose store lacks the leader's objects keeps only the producers that it remembers.
        if has_fallen && self.ledger.start < now.local_start && moment.plan.strayed().is_none() {
            replicas::check_truncated(&self.ledger, &log)
                .map_err(|what| format!("is truncated among its remote records, and {what}"))?;
        }
        self.replicas.insert(node, now);
        Ok(())
    }

    /// A leader may move its log start in the step in which its disk fails, it dies, or a reassignment takes its replica away.
    /// Nobody else has that start then, but the deletion of the objects below it can still be committed.
    pub fn look_at_former_leaders(
        &mut self,
        replicas: &[NodeId],
        moment: &Moment<'_>,
    ) -> Result<(), String> {
        for (node, log) in std::mem::take(&mut self.led) {
            if log.log_start_offset() > self.ledger.start {
                // Its files may be gone already. A start that cannot be justified then excuses no deletion.
                self.ledger.learn(&log);
                let judged = self.check_start(&log, moment);
                // A later step shows the start only if the node is still a replica.
                if !replicas.contains(&NodeId(node)) {
                    judged.map_err(|what| format!("n{node}: {} {what}", self.name))?;
                }
            }
            if Arc::strong_count(&log) > 1 {
                self.led.insert(node, log);
            }
        }
        Ok(())
    }

    fn check_start(&mut self, log: &Log, moment: &Moment<'_>) -> Result<(), String> {
        let (start, recorder) = (log.log_start_offset(), &moment.around.recorder);
        if start > self.ledger.start {
            let of = recorder.log(log.topic_id().0, self.name.partition.0);
            let (requested, retention) = (recorder.requested_start(of), moment.plan.retention);
            replicas::check_start(&self.ledger, start, requested, retention, moment.latest)?;
            self.ledger.start = start;
        }
        Ok(())
    }

    /// Checks that the object of a segment whose copy is finished has its leader's batches.
    pub fn finish(&mut self, segment: &RemoteSegment, object: Option<Bytes>) -> Result<(), String> {
        let object = object.filter(|object| object.len() as u64 == segment.size_bytes());
        let object = object.ok_or("is finished, and the bucket has no object of that size")?;
        let data_bytes = usize::try_from(segment.data_bytes).unwrap_or(0);
        let batches = ledger::headers(&object.slice(..data_bytes))?;
        let offsets = batches.first().zip(batches.last());
        let offsets = offsets.map(|(first, last)| {
            let start = match self.ledger.is_first_from(segment.start_offset, first) {
                true => first.base_offset.min(segment.start_offset),
                false => first.base_offset,
            };
            start..last.next_offset()
        });
        if offsets != Some(segment.offsets()) {
            return Err(format!("has the offsets {offsets:?}"));
        }
        self.ledger.check(segment.leader_epoch, &batches).map_err(|what| format!("has {what}"))?;
        self.objects.insert(segment.id, batches);
        Ok(())
    }

    /// Notes that a segment is not finished, or no longer.
    pub fn forget(&mut self, id: RemoteSegmentId) {
        self.is_unchecked |= self.objects.remove(&id).is_some();
    }

    /// Checks that finished objects have all the records from the log start on that a replica has deleted.
    pub fn check_deleted(&mut self) -> Result<(), String> {
        if !std::mem::take(&mut self.is_unchecked) {
            return Ok(());
        }
        for (node, (epochs, local_start)) in &self.deleted {
            let batches = self.ledger.select(epochs, self.ledger.start..*local_start);
            batches.and_then(|batches| self.are_in_objects(&batches)).map_err(|what| {
                format!("n{node}: {} has its records from {local_start} on, and {what}", self.name)
            })?;
        }
        Ok(())
    }

    /// Checks that the leader has uploaded all its sealed segments.
    pub fn is_uploaded(&self, leader: &Leader) -> Result<(), String> {
        let from = self.ledger.start.max(leader.log_start);
        let sealed = self.ledger.of_leader(leader.epoch, from..self.sealed_end)?;
        self.are_in_objects(&sealed).map_err(|what| format!("has a sealed segment, and {what}"))
    }

    fn are_in_objects(&self, batches: &[BatchHeader]) -> Result<(), String> {
        let name = |batch: &BatchHeader| (batch.base_offset, batch.partition_leader_epoch);
        let held: BTreeSet<_> = self.objects.values().flatten().map(name).collect();
        match batches.iter().map(name).find(|batch| !held.contains(batch)) {
            Some((offset, epoch)) => Err(format!("no object has {offset} of epoch {epoch}")),
            None => Ok(()),
        }
    }

    /// Checks an answer of the leader of that epoch.
    pub fn check(&self, epoch: LeaderEpoch, answer: &Observed) -> Result<(), String> {
        match answer {
            Observed::Records(from, records) => {
                let batches = ledger::headers(records).map_err(|what| format!("gives {what}"))?;
                let covers = |it: &BatchHeader| {
                    *from < it.next_offset() && self.ledger.is_first_from(*from, it)
                };
                if !batches.first().is_some_and(covers) {
                    return Err(format!("gives {:?} for {from}", batches.first()));
                }
                self.ledger.check(epoch, &batches).map_err(|what| format!("gives {what}"))
            }
            Observed::Found(timestamp, found) => {
                let batches = self.ledger.of_leader(epoch, self.ledger.start..found.plus(1))?;
                let Some((last, earlier)) = batches.split_last() else { return Ok(()) };
                let is_late = |batch: &BatchHeader| batch.max_timestamp >= *timestamp;
                let missed = earlier.iter().find(|batch| is_late(batch) && !batch.is_control());
                match is_late(last) && missed.is_none() {
                    true => Ok(()),
                    false => Err(format!("gives {last:?} for {timestamp:?}, and not {missed:?}")),
                }
            }
        }
    }
}
