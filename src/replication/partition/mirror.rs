//! A replica of a mirrored topic. Its leader takes the source's batches and no others, until the partition is sealed and
//! promoted (rules `mirrors` and `promotion`).

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use super::{Partition, Phase, Standing};
use crate::waiters::Interest;
use ottla_log::{
    AppendError, Log, MirrorAppendError, Mirrored, SourceRecords, TruncateError, UnfitBatch,
};
use ottla_metadata::{MirrorPhase, Mirrors, Truncation};
use ottla_meters::Flow;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerId};

/// The most that a leader fetches ahead of its high watermark. More would only push its followers out of the ISR.
const UNCOMMITTED_BYTES: usize = 16 << 20;

/// The offsets of a mirrored partition's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MirrorPosition {
    pub leader_epoch: LeaderEpoch,
    pub log_start: Offset,
    /// The offset to fetch next.
    pub log_end: Offset,
    pub high_watermark: Offset,
    pub last_stable_offset: Offset,
    /// False while nothing should be fetched: the disk is full, or the followers are far behind.
    pub has_room: bool,
}

/// How far a leader is with the sealing of its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sealing {
    /// Not all in-sync replicas are known to end where the leader ends, or there are too few of them.
    Replicating,
    /// Transactions of the source are open, and the sealing is not forced.
    TransactionsOpen { count: usize },
    /// The mirrored records end at `end`, as long as this seal and this leader epoch last.
    Sealed { seal: u64, leader_epoch: LeaderEpoch, end: Offset },
}

/// Reasons why a partition did not do what its mirror asked for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MirrorError {
    /// This broker does not lead the partition, or in another leader epoch.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The partition is in another phase.
    #[error("the partition takes no records from a source")]
    NotMirroring,
    /// Nothing was taken: fetch again from the log's end.
    #[error("the fetched records do not follow the log's end")]
    Again,
    #[error(transparent)]
    Unfit(#[from] UnfitBatch),
    /// The disk is full, or has failed.
    #[error("{0}")]
    Storage(String),
}

impl MirrorError {
    /// The error for a replica that does not serve as leader.
    fn of_role(code: ErrorCode) -> Self {
        match code == ErrorCode::KafkaStorageError {
            true => Self::Storage("the replica's data directory has failed".to_owned()),
            false => Self::NotLeader,
        }
    }
}

impl From<AppendError> for MirrorError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::StaleEpoch { .. } => Self::NotLeader,
            AppendError::OffsetGap { .. } | AppendError::AroundStart { .. } => Self::Again,
            AppendError::Invalid(_) | AppendError::Producer(_) | AppendError::Storage(_) => {
                Self::Storage(error.to_string())
            }
        }
    }
}

impl From<MirrorAppendError> for MirrorError {
    fn from(error: MirrorAppendError) -> Self {
        match error {
            MirrorAppendError::Early => Self::Again,
            MirrorAppendError::Unfit(unfit) => Self::Unfit(unfit),
            MirrorAppendError::Append(error) => error.into(),
        }
    }
}

/// What a leader remembers of its source's answers.
#[derive(Debug, Default)]
pub(super) struct Intake {
    source_start: Offset,
    /// The appends that may not be committed yet: the log's end after each, and its size.
    appends: VecDeque<(Offset, usize)>,
    /// The offsets that were appended last without a gap, and in which leader epoch.
    gapless: Option<(LeaderEpoch, Range<Offset>)>,
}

impl Intake {
    fn note_offsets(&mut self, epoch: LeaderEpoch, offsets: Range<Offset>, records: u64) {
        let start = match u64::try_from(offsets.end.since(offsets.start)) == Ok(records) {
            true => self.gapless_from(epoch, offsets.start),
            false => offsets.end,
        };
        self.gapless = Some((epoch, start..offsets.end));
    }

    /// Another leader may have replaced the records, and an append that failed may have written some.
    fn gapless_from(&self, epoch: LeaderEpoch, log_end: Offset) -> Offset {
        match &self.gapless {
            Some((known, offsets)) if *known == epoch && offsets.end == log_end => offsets.start,
            _ => log_end,
        }
    }

    fn uncommitted_bytes(&mut self, high_watermark: Offset, log_end: Offset) -> usize {
        // Those beyond the end were cut off while another broker led.
        self.appends.retain(|(end, _)| high_watermark < *end && *end <= log_end);
        self.appends.iter().map(|(_, size_bytes)| size_bytes).sum()
    }
}

impl Partition {
    /// Applies what the metadata says about the topic's mirror. The log learns it first: no producer may write while the
    /// log knows the source's producers.
    pub(crate) async fn follow_mirror(&self, mirrors: &Mirrors) {
        let Some(phase) = mirrors.phase(self.topic_id) else { return };
        let (phase, mirrored) = match *phase {
            MirrorPhase::Mirroring => (Phase::Mirroring, Some(Mirrored::All)),
            MirrorPhase::Sealing { seal, is_forced } => {
                (Phase::Sealing { seal, is_forced }, Some(Mirrored::All))
            }
            MirrorPhase::Promoted { .. } => {
                let end = mirrors.mirrored_end(self.topic_id, self.topic_partition.partition);
                (Phase::Writable, end.map(Mirrored::Below))
            }
        };
        let _changing = self.changing.lock().await;
        let log = self.log();
        if let Some(mirrored) = mirrored.filter(|it| Some(*it) != log.mirrored())
            && let Err(error) = log.set_mirrored(mirrored).await
        {
            return self.fail(&error.to_string());
        }
        let truncations = mirrors.truncations(self.topic_id);
        let truncation =
            truncations.and_then(|it| it.get(&self.topic_partition.partition)).copied();
        {
            let mut standing = self.role.write();
            (standing.phase, standing.truncation) = (phase, truncation);
            standing.is_reversed = truncations.is_some();
        }
        self.waiters.wake_all();
    }

    /// The truncation of a reversed partition that this log has yet to make (rule `reversal`).
    fn due_truncation(&self) -> Option<Truncation> {
        let (truncation, log) = (self.role.read().truncation?, self.log());
        let is_due = log.latest_epoch() <= Some(truncation.leader_epoch);
        (is_due && log.log_end_offset() > truncation.offset).then_some(truncation)
    }

    /// True if the log's records from `offset` on are given up by a reversal, and the operator has a copy.
    pub(super) fn is_saved_from(&self, offset: Offset) -> bool {
        let end = self.log().log_end_offset();
        self.due_truncation().is_some_and(|it| it.offset <= offset && end <= it.saved_end)
    }

    /// Drops what a reversal has given up, before this replica leads. Followers then truncate as after any election.
    pub(super) async fn truncate_reversed(&self) -> Result<(), TruncateError> {
        let Some(truncation) = self.due_truncation() else { return Ok(()) };
        let log = self.log();
        let offset = truncation.offset.max(log.log_start_offset());
        if !self.is_saved_from(offset) {
            log.set_aside_from(offset).await?;
        }
        match log.is_compacted_beyond(offset) {
            // The source still has the values that the lost records have replaced (rule `cuts`).
            true => {
                log.empty_to_copy_again(
                    offset,
                    "compaction has relied on records that a reversal truncates",
                )
                .await
            }
            false => log.truncate_to(offset).await,
        }
    }

    /// The offsets from which the mirror goes on.
    ///
    /// # Errors
    /// This broker does not lead the partition, or it is not read-only.
    pub fn mirror_position(&self) -> Result<MirrorPosition, MirrorError> {
        let standing = self.role.read();
        self.check_leads_mirror(&standing)?;
        let log = self.log();
        let (high_watermark, log_end) = (log.high_watermark(), log.log_end_offset());
        // Afterwards: a high watermark that has risen in between would look like an open transaction.
        let last_stable_offset = log.last_stable_offset().min(high_watermark);
        let uncommitted_bytes = self.intake.lock().uncommitted_bytes(high_watermark, log_end);
        Ok(MirrorPosition {
            leader_epoch: standing.leader_epoch,
            log_start: log.log_start_offset(),
            log_end,
            high_watermark,
            last_stable_offset,
            has_room: uncommitted_bytes < UNCOMMITTED_BYTES && !log.lacks_room(),
        })
    }

    /// Appends what the source has answered to a fetch of the epoch `leader_epoch`, and follows the source's log start as
    /// far as the high watermark. Does not wait for followers.
    pub async fn append_mirrored(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        fetched: &SourceRecords,
    ) -> Result<MirrorPosition, MirrorError> {
        self.check_takes_from_source(&self.role.read(), leader_epoch)?;
        self.accept_source_start(leader_epoch, fetched).await?;
        // This comes first too: it makes room on a full disk, and empties the log before a gap.
        self.follow_source_start().await?;
        if !fetched.records.is_empty() || fetched.log_start > self.log().log_end_offset() {
            self.log().open_for_append().await;
        }
        let taken = self.write_as_leader(|standing, log| {
            self.check_takes_from_source(standing, leader_epoch)?;
            let before = log.log_end_offset();
            let taken = log.append_mirrored(fetched, leader_epoch)?;
            let (end, mut intake) = (log.log_end_offset(), self.intake.lock());
            intake.note_offsets(leader_epoch, before..end, taken.records);
            if taken.size_bytes > 0 {
                intake.appends.push_back((end, taken.size_bytes));
            }
            Ok(taken)
        })?;
        if taken.size_bytes > 0 {
            self.pass(Flow::Produced, taken.size_bytes);
            self.traffic.take_records(taken.records);
        }
        self.follow_source_start().await?;
        self.mirror_position()
    }

    /// The offset from which on the leader of `leader_epoch` has appended a record for every offset.
    pub fn gapless_from(&self, leader_epoch: LeaderEpoch) -> Offset {
        let log_end = self.log().log_end_offset();
        self.intake.lock().gapless_from(leader_epoch, log_end)
    }

    /// Does the leader's part of a sealing, and tells how far it is. May be called any number of times.
    ///
    /// # Errors
    /// This broker does not lead the partition, it is not being sealed, or the markers cannot be written.
    pub async fn seal(self: &Arc<Self>) -> Result<Sealing, MirrorError> {
        self.follow_source_start().await?;
        if !self.open_transactions().is_empty() {
            self.log().open_for_append().await;
            self.write_as_leader(|standing, log| {
                self.check_leads_mirror(standing)?;
                if let Phase::Sealing { is_forced: true, .. } = standing.phase {
                    log.abort_open_transactions(standing.leader_epoch)?;
                }
                Ok(())
            })?;
        }
        self.sealing()
    }

    fn sealing(&self) -> Result<Sealing, MirrorError> {
        let standing = self.role.read();
        self.check_leads_mirror(&standing)?;
        let Phase::Sealing { seal, .. } = standing.phase else {
            return Err(MirrorError::NotMirroring);
        };
        let log = self.log();
        // Once none is open, nothing is written any more. So the end is read afterwards.
        let count = log.open_transactions().len();
        if count > 0 {
            return Ok(Sealing::TransactionsOpen { count });
        }
        let end = log.log_end_offset();
        let is_synced = !self.flushes_before_ack() || log.flushed_offset() >= end;
        let is_agreed = standing.leading().is_ok_and(|state| state.lock().all_end_at(end));
        Ok(match is_synced && is_agreed {
            true => Sealing::Sealed { seal, leader_epoch: standing.leader_epoch, end },
            false => Sealing::Replicating,
        })
    }

    /// The producers with an open transaction, and the first offset of each.
    pub fn open_transactions(&self) -> Vec<(ProducerId, Offset)> {
        self.log().open_transactions()
    }

    /// Has a leader that lacks the last mirrored records go on behind `end`, so that readers need not wait for a producer.
    pub(crate) async fn reach_mirrored_end(&self, end: Offset) {
        if self.leadership_epoch().is_none() || self.log().log_end_offset() >= end {
            return;
        }
        self.log().open_for_append().await;
        let reached = self
            .write_as_leader(|standing, log| Ok(log.reach_mirrored_end(standing.leader_epoch)?));
        if let Err(error) = reached {
            // The next append tries again.
            tracing::warn!(partition = %self.topic_partition, %error, "cannot reach the mirrored end");
        }
    }

    /// A partition that halts keeps its records, as they may be only here. So a later start counts neither if it comes with
    /// a difference, nor if a successor may have found one.
    async fn accept_source_start(
        &self,
        leader_epoch: LeaderEpoch,
        fetched: &SourceRecords,
    ) -> Result<(), MirrorError> {
        let accepted = self.intake.lock().source_start.max(self.log().log_start_offset());
        if fetched.log_start > accepted {
            self.log().check_mirrored(fetched)?;
            if !self.confirm_leader_epoch(leader_epoch).await {
                return Err(MirrorError::NotLeader);
            }
        }
        if fetched.log_start >= Offset::ZERO {
            self.intake.lock().source_start = fetched.log_start;
        }
        Ok(())
    }

    /// Deletes what the source has deleted, as DeleteRecords would: only committed records.
    async fn follow_source_start(&self) -> Result<(), MirrorError> {
        let source_start = self.intake.lock().source_start;
        let log_start = || source_start.min(self.log().high_watermark());
        if log_start() <= self.log().log_start_offset() {
            return Ok(());
        }
        // The role must not change until the log start has moved.
        let _changing = self.changing.lock().await;
        self.check_leads_mirror(&self.role.read())?;
        let moved = self.log().advance_log_start(log_start()).await;
        moved.map_err(|error: TruncateError| MirrorError::Storage(error.to_string()))?;
        self.log_start_moved();
        Ok(())
    }

    fn check_leads_mirror(&self, standing: &Standing) -> Result<(), MirrorError> {
        self.check_session().map_err(MirrorError::of_role)?;
        standing.leading().map_err(MirrorError::of_role)?;
        match standing.phase {
            Phase::Writable => Err(MirrorError::NotMirroring),
            Phase::Mirroring | Phase::Sealing { .. } => Ok(()),
        }
    }

    fn check_takes_from_source(
        &self,
        standing: &Standing,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), MirrorError> {
        self.check_leads_mirror(standing)?;
        if standing.leader_epoch != leader_epoch {
            return Err(MirrorError::NotLeader);
        }
        match standing.phase {
            Phase::Mirroring => Ok(()),
            Phase::Writable | Phase::Sealing { .. } => Err(MirrorError::NotMirroring),
        }
    }

    /// Runs `write` while neither the leader epoch nor the phase can change. Whatever it appends, also before it fails, is
    /// then replicated.
    fn write_as_leader<T>(
        &self,
        write: impl FnOnce(&Standing, &Log) -> Result<T, MirrorError>,
    ) -> Result<T, MirrorError> {
        let standing = self.role.read();
        let state = standing.leading().map_err(MirrorError::of_role)?;
        let log = self.log();
        let before = log.log_end_offset();
        let written = write(&standing, &log);
        if log.log_end_offset() == before {
            return written;
        }
        let (_, risen) = self.run_leader(state, |leader, around| leader.advance(around));
        drop(standing);
        self.waiters.wake(Interest::LogEnd);
        if let Some(high_watermark) = risen {
            self.waiters.wake_committed(high_watermark);
        }
        written
    }
}
