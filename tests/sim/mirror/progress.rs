//! How far the move is, as seen between two steps of the simulation. Judges what is new, and lets the
//! source strike at the moments at which that does harm.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_metadata::{MirrorPhase, Topic};
use ottla_types::{Offset, PartitionId, Random};

use super::copy::PartitionCopy;
use super::plan::{COMPLETE, Divergence, MirrorPlan, pick};
use super::source::log::Author;
use super::source::{COMPACTED, GroupOffsets, PartitionName, Source};
use crate::invariants::Invariants;
use crate::workload::TOPIC;

/// A source that has had nothing to lose by this time does not diverge.
const LAST_DIVERGENCE: Duration = Duration::from_secs(15);

/// The source when a topic was last sealed: a plain promotion has to bring all that along.
#[derive(Debug)]
pub struct Sealing {
    seal: u64,
    pub is_forced: bool,
    source_ends: Vec<Offset>,
    pub groups: BTreeMap<&'static str, GroupOffsets>,
}

#[derive(Debug, Default)]
pub struct Progress {
    pub copies: BTreeMap<PartitionName, PartitionCopy>,
    pub sealings: BTreeMap<&'static str, Sealing>,
    /// The divergence that is yet to come.
    pub divergence: Option<Divergence>,
    stragglers: u64,
    deletes: bool,
}

impl Progress {
    pub fn new(plan: &MirrorPlan) -> Progress {
        let MirrorPlan { divergence, stragglers, deletes, .. } = *plan;
        Progress { divergence, stragglers, deletes, ..Progress::default() }
    }

    /// Returns the end of the mirrored records, once the partition is promoted.
    pub fn end(&self, name: PartitionName) -> Option<Offset> {
        self.copies.get(&name)?.end
    }

    /// Judges what the cluster has done since the last look.
    pub fn look(&mut self, invariants: &Invariants, source: &mut Source) -> Result<(), String> {
        let Some(image) = invariants.newest_image() else { return Ok(()) };
        source.least_producer_id_there = image.least_producer_id().0;
        for name in [TOPIC, COMPACTED] {
            let Some(topic) = image.topic(name) else { continue };
            if self.end((name, 0)).is_some() {
                continue;
            }
            let phase = image.mirrors.phase(topic.id).ok_or(format!("{name} is not mirrored"))?;
            if let MirrorPhase::Sealing { seal, is_forced } = *phase {
                self.note_sealing(name, seal, is_forced, source);
            }
            self.take_batches(name, topic, invariants, source)?;
            for index in &image.mirrors.topics[&topic.id].diverged {
                self.note_halt((name, usize::try_from(index.0).unwrap()), source)?;
            }
            if let MirrorPhase::Promoted { ends } = phase {
                self.promote(name, ends, source)?;
            }
        }
        Ok(())
    }

    /// Lets the source diverge if it is time: mostly so that it loses a batch which is here.
    pub fn diverge(&mut self, source: &mut Source, random: &dyn Random, now: Duration) {
        let Some(divergence) = self.divergence.filter(|_| now >= COMPLETE) else { return };
        if now >= LAST_DIVERGENCE {
            self.divergence = None;
        }
        // On average half a second later.
        if random.below(500) > 0 {
            return;
        }
        let name = (TOPIC, pick(random, &Vec::from_iter(0..source.topics[TOPIC].partitions.len())));
        let Some(last) = self.copies.get(&name).and_then(PartitionCopy::last) else { return };
        let log = &source.topics[TOPIC].partitions[name.1].log;
        let bases = log.entries_from(last.base.plus(-12)).iter().map(|it| it.header().base_offset);
        let bases: Vec<_> = bases.filter(|base| (log.start..=last.next).contains(base)).collect();
        if !bases.is_empty() {
            self.divergence = None;
            source.diverge(divergence, name, pick(random, &bases));
        }
    }

    /// Judges a stored halt. From then on the cluster has to know of the divergence by itself.
    fn note_halt(&self, name: PartitionName, source: &mut Source) -> Result<(), String> {
        let original = source.partition(name).filter(|_| source.has_diverged(name));
        let original =
            original.ok_or_else(|| format!("{name:?} is stored as diverged without cause"))?;
        if self.deletes && self.copies.get(&name).is_some_and(|it| it.lost_by(original).is_some()) {
            source.delete_evidence(name);
        }
        Ok(())
    }

    fn note_sealing(
        &mut self,
        name: &'static str,
        seal: u64,
        is_forced: bool,
        source: &mut Source,
    ) {
        if self.sealings.get(name).is_some_and(|known| known.seal == seal) {
            return;
        }
        if let Some(left) = self.stragglers.checked_sub(1) {
            self.stragglers = left;
            source.write((name, 0), Author::Anonymous);
        }
        let source_ends = source.topics[name].partitions.iter().map(|it| it.log.end).collect();
        let groups = source.groups.clone();
        self.sealings.insert(name, Sealing { seal, is_forced, source_ends, groups });
    }

    fn take_batches(
        &mut self,
        name: &'static str,
        topic: &Topic,
        invariants: &Invariants,
        source: &Source,
    ) -> Result<(), String> {
        let is_forced = self.sealings.get(name).is_some_and(|sealing| sealing.is_forced);
        for (index, original) in source.topics[name].partitions.iter().enumerate() {
            let key = (topic.id, PartitionId(i32::try_from(index).unwrap()));
            let Some(history) = invariants.history(key) else { continue };
            let copy = self.copies.entry((name, index)).or_default();
            copy.committed = history.committed();
            for batch in history.batches_from(copy.judged) {
                let judged = copy.take(batch, original, is_forced);
                judged.map_err(|what| format!("{name}-{index} {what}"))?;
            }
        }
        Ok(())
    }

    fn promote(
        &mut self,
        name: &'static str,
        ends: &[Offset],
        source: &Source,
    ) -> Result<(), String> {
        let sealing = self.sealings.get(name).ok_or(format!("{name} is promoted unsealed"))?;
        if !sealing.is_forced && ends.len() != sealing.source_ends.len() {
            return Err(format!("{name} is promoted with {} of its partitions", ends.len()));
        }
        for (index, (end, original)) in ends.iter().zip(&source.topics[name].partitions).enumerate()
        {
            let source_end = (!sealing.is_forced).then(|| sealing.source_ends[index]);
            let copy = self.copies.entry((name, index)).or_default();
            let judged = copy.promote(*end, original, source_end);
            judged.map_err(|what| format!("{name}-{index} {what}"))?;
        }
        Ok(())
    }
}
