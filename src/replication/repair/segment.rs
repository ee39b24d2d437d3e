//! Mends one segment: verifies it, copies the sound parts, fills the rest from other replicas, and
//! puts the new file in its place.

use std::sync::{Arc, OnceLock};

use super::outcome::MendOutcome;
use super::source::Source;
use super::{Repairer, Trusted, range};
use crate::partition::{Isolation, Partition};
use ottla_log::{MendError, MendStep, Mending, RemovedTombstones, SegmentCheck};
use ottla_record::batches;
use ottla_storage::{OffloadError, offload};
use ottla_types::{NodeId, Offset};

/// The number of bytes to read or copy before others get the thread.
const SLICE_BYTES: u64 = 4 << 20;

/// The reason why a segment was not mended.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Log(#[from] MendError),
    #[error(transparent)]
    Offload(#[from] OffloadError),
    /// No replica had the missing batches, for these reasons.
    #[error("{}", nowhere(.0))]
    NoSource(Vec<String>),
    /// Its batches do not fit between ours.
    #[error("the other replica has compacted its log")]
    Compacted,
}

/// The replicas that one repair asks.
struct Sources {
    nodes: Vec<NodeId>,
    /// What the first response about a compacted log has said. Parts from before and after a removal do not fit together.
    removed: OnceLock<RemovedTombstones>,
}

impl Sources {
    fn new(nodes: Vec<NodeId>) -> Self {
        Self { nodes, removed: OnceLock::new() }
    }

    fn check_unchanged(&self, removed: RemovedTombstones) -> Result<RemovedTombstones, MendError> {
        if *self.removed.get_or_init(|| removed) != removed {
            ottla_types::reached!("replication: a repair's source removes tombstones meanwhile");
            return Err(MendError::NotYet("the other replica was compacted meanwhile"));
        }
        Ok(removed)
    }
}

impl From<Failure> for MendOutcome {
    fn from(failure: Failure) -> Self {
        match &failure {
            Failure::Log(error) if error.is_passing() => MendOutcome::NotYet(error.to_string()),
            Failure::Log(_) | Failure::Offload(_) | Failure::NoSource(_) | Failure::Compacted => {
                MendOutcome::Failed(failure.to_string())
            }
        }
    }
}

impl Repairer {
    pub(super) async fn mend_segment(
        &self,
        partition: &Arc<Partition>,
        base: Offset,
    ) -> MendOutcome {
        let check = match self.verify(partition, base).await {
            Ok(Some(check)) => check,
            Ok(None) => return MendOutcome::Sound,
            Err(failure) => return failure.into(),
        };
        match check.conclude() {
            None => {
                ottla_types::reached!("replication: a segment changes during its repair");
                return MendOutcome::NotYet("it changed meanwhile".to_owned());
            }
            Some(findings) if findings.is_empty() && !is_half_repaired(partition) => {
                return MendOutcome::Sound;
            }
            Some(_) => {}
        }
        match self.exchange(partition, check, base).await {
            Ok(fetched_bytes) => {
                ottla_types::reached!("replication: a damaged segment is repaired");
                MendOutcome::Mended { fetched_bytes }
            }
            Err(failure) => failure.into(),
        }
    }

    async fn exchange(
        &self,
        partition: &Arc<Partition>,
        check: SegmentCheck,
        base: Offset,
    ) -> Result<u64, Failure> {
        let mut compacted_end = partition.log().compacted_end();
        if !check.is_compacted() && !is_half_repaired(partition) {
            let sources = Sources::new(self.sources(partition, Trusted::All));
            match self.replace(partition, check, &sources).await {
                Err(Failure::Compacted) => compacted_end = base,
                done => return done,
            }
        }
        let sources = self.sources(partition, Trusted::InSync);
        let mut reasons = Vec::new();
        for source in sources {
            ottla_types::reached!("replication: a compacted log is repaired from one replica");
            match self.take_whole(partition, base, compacted_end, source).await {
                Err(Failure::NoSource(more)) => reasons.extend(more),
                done => return done,
            }
        }
        Err(Failure::NoSource(reasons))
    }

    /// Takes a compacted log whole from one replica, up to the segment that is written to. A
    /// tombstone that one replica has dropped may hide a value that another still has. The damaged
    /// segment comes last, so that after a crash in between all this begins again. If the topic is no longer
    /// compacted, the sound segments from `compacted_end` on may stay.
    async fn take_whole(
        &self,
        partition: &Arc<Partition>,
        damaged: Offset,
        compacted_end: Offset,
        source: NodeId,
    ) -> Result<u64, Failure> {
        let log = partition.log();
        let demanded = log.demanded_repairs();
        offload(partition.log().offload(), move || log.seal_compacted_part_blocking()).await??;
        let sealed = partition.log().sealed_segments().into_iter().filter(|it| it.size_bytes() > 0);
        let mut bases: Vec<Offset> = sealed.map(|it| it.base_offset()).collect();
        bases.retain(|base| *base != damaged);
        bases.extend((partition.log().size_bytes() > 0).then_some(damaged));
        let (sources, mut fetched_bytes) = (Sources::new(vec![source]), 0);
        for base in bases {
            if let Some(check) = self.verify(partition, base).await?
                && (base == damaged || base < compacted_end || check.is_compacted())
            {
                fetched_bytes += self.replace(partition, check.into_compacted(), &sources).await?;
            }
        }
        let log = partition.log();
        offload(partition.log().offload(), move || log.end_repair_blocking(demanded)).await??;
        Ok(fetched_bytes)
    }

    async fn verify(
        &self,
        partition: &Partition,
        base: Offset,
    ) -> Result<Option<SegmentCheck>, Failure> {
        let Some(mut check) = partition.log().verify_segment(base) else { return Ok(None) };
        while !check.is_done() {
            check = offload(partition.log().offload(), move || {
                check.step(SLICE_BYTES);
                check
            })
            .await?;
        }
        Ok(Some(check))
    }

    async fn replace(
        &self,
        partition: &Partition,
        check: SegmentCheck,
        sources: &Sources,
    ) -> Result<u64, Failure> {
        let mut mending =
            offload(partition.log().offload(), move || Mending::begin(&check)).await??;
        loop {
            let (back, step) = offload(partition.log().offload(), move || {
                let step = mending.advance(SLICE_BYTES);
                (mending, step)
            })
            .await?;
            mending = back;
            match step? {
                MendStep::More => {}
                MendStep::Complete => break,
                MendStep::Missing { from, to } => {
                    mending = self.fill(partition, mending, (from, to), sources).await?;
                }
            }
        }
        Ok(offload(partition.log().offload(), move || mending.finish()).await??)
    }

    /// Gets the missing batches, from as many replicas as it takes.
    async fn fill(
        &self,
        partition: &Partition,
        mut mending: Mending,
        (from, to): (Offset, Offset),
        sources: &Sources,
    ) -> Result<Mending, Failure> {
        let mut reasons = Vec::new();
        let mut missing = from;
        for &node in &sources.nodes {
            let source = match Source::connect(&self.peers, node).await {
                Ok(source) => source,
                Err(error) => {
                    reasons.push(format!("broker {node}: {error}"));
                    continue;
                }
            };
            let (back, reached, failed) =
                self.fill_from(&source, partition, mending, (missing, to), sources).await?;
            (mending, missing) = (back, reached);
            match failed {
                None => return Ok(mending),
                Some(reason) => {
                    ottla_types::reached!("replication: a repair's source fails or is unfit");
                    reasons.push(format!("broker {node}: {reason}"))
                }
            }
        }
        let what = range(missing, to);
        reasons.iter_mut().for_each(|reason| *reason = format!("{what}: {reason}"));
        Err(Failure::NoSource(reasons))
    }

    /// Takes the missing batches that one replica has. Returns how far that went, and the reason if
    /// that is not the end.
    async fn fill_from(
        &self,
        source: &Source,
        partition: &Partition,
        mut mending: Mending,
        (from, to): (Offset, Offset),
        sources: &Sources,
    ) -> Result<(Mending, Offset, Option<String>), Failure> {
        let leader_epoch = partition.current_leader().leader_epoch;
        let (mut missing, mut stable_there) = (from, to);
        while missing < to {
            // Only such a fetch names the aborted transactions. Nobody has forgotten one behind an open one.
            let is_stable = missing < partition.log().last_stable_offset().max(stable_there);
            let isolation = match is_stable && mending.copies_whole() {
                true => Isolation::ReadCommitted,
                false => Isolation::ReadUncommitted,
            };
            let given = match source.fetch(partition, leader_epoch, missing, isolation).await {
                Ok(given) => given,
                Err(error) => return Ok((mending, missing, Some(error.to_string()))),
            };
            let assumed = std::mem::replace(&mut stable_there, given.last_stable_offset);
            if mending.copies_whole()
                && (stable_there..assumed).contains(&missing)
                && given.records.is_empty()
            {
                continue;
            }
            if !mending.copies_whole() && given.is_compacted(missing..to) {
                return Err(Failure::Compacted);
            }
            if mending.copies_whole() && !given.records.is_empty() {
                mending.note_removed(sources.check_unchanged(given.removed_tombstones)?);
                let leads = partition.followed_leader() == Some(source.node);
                mending.note_basis(given.compaction_basis, leads)?;
            }
            mending.note_aborted(given.aborted);
            let knows_all = given.high_watermark >= to;
            let (back, taken) = offload(partition.log().offload(), move || {
                let taken = take(&mut mending, given.records, missing, to, knows_all);
                (mending, taken)
            })
            .await?;
            mending = back;
            match taken? {
                Taken { reached, unfit: None } => missing = reached,
                Taken { reached, unfit } => return Ok((mending, reached, unfit)),
            }
        }
        Ok((mending, missing, None))
    }
}

fn is_half_repaired(partition: &Partition) -> bool {
    partition.log().removed_tombstones().is_mixed
}

fn nowhere(reasons: &[String]) -> String {
    match reasons {
        [] => "there is no other replica that could be asked".to_owned(),
        reasons => format!("no other replica has what is missing: {}", reasons.join("; ")),
    }
}

/// The part of one answer that was taken.
struct Taken {
    reached: Offset,
    /// The reason why the rest was not taken.
    unfit: Option<String>,
}

fn take(
    mending: &mut Mending,
    records: bytes::Bytes,
    from: Offset,
    to: Offset,
    knows_all: bool,
) -> Result<Taken, MendError> {
    let mut reached = from;
    let mut goes_beyond = false;
    for batch in batches(&records) {
        let batch = match batch {
            Ok(batch) => batch,
            Err(error) => return Ok(Taken { reached, unfit: Some(error.to_string()) }),
        };
        if batch.header.base_offset >= to {
            goes_beyond = true;
            break;
        }
        match mending.fill(&batch) {
            Ok(()) => reached = batch.header.next_offset(),
            Err(MendError::Unfit(reason)) => return Ok(Taken { reached, unfit: Some(reason) }),
            Err(error) => return Err(error),
        }
    }
    if reached < to && goes_beyond && knows_all {
        return match mending.fill_no_more() {
            Ok(()) => Ok(Taken { reached: to, unfit: None }),
            Err(MendError::Unfit(reason)) => Ok(Taken { reached, unfit: Some(reason) }),
            Err(error) => Err(error),
        };
    }
    let stands_still = reached == from;
    Ok(Taken { reached, unfit: stands_still.then(|| "it has nothing there".to_owned()) })
}
