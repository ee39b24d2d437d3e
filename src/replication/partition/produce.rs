//! Appends records as leader, and decides when they are acknowledged (rules `minimum`, `acks` and
//! `sequences`).

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RecursiveRwLockReadGuard;
use smallvec::smallvec;

use super::{Partition, Phase, Standing};
use crate::waiters::Interest;
use ottla_log::{AppendError, AppendInfo, AppendOrigin, Prepared, Round, Rounds, Unserved};
use ottla_meters::Flow;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

const PAUSE_AFTER_FAILED_SYNC: Duration = Duration::from_millis(100);

/// The largest records that share a write with others. Larger ones gain nothing by it.
const TOGETHER_BYTES: usize = 16 << 10;

/// The result of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Produced {
    /// The offset of the first record.
    pub base_offset: Offset,
    /// One past the last record. The high watermark must reach this offset.
    pub next_offset: Offset,
    /// The timestamp that the broker gave the records, if the topic asks for that.
    pub log_append_time: Option<TimestampMs>,
    /// The log's first offset.
    pub log_start_offset: Offset,
    /// The leader epoch in which the request was handled.
    pub leader_epoch: LeaderEpoch,
    /// The leader epoch in which the records were appended. For a duplicate that may be an earlier
    /// one.
    pub record_epoch: LeaderEpoch,
    /// The requested acknowledgement: 0, 1 or -1 (all).
    pub acks: i16,
    /// True if the batch was already in the log: an idempotent producer has sent it again.
    pub duplicate: bool,
}

/// The reason why nothing was appended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct ProduceError {
    /// Kafka's error code.
    pub code: ErrorCode,
    /// An explanation for people.
    pub message: String,
    /// The faulty records, by their index in the batch.
    pub record_errors: Vec<(i32, String)>,
}

impl ProduceError {
    /// The refusal of a topic that is mirrored. Clients do not try again after this code.
    fn read_only() -> Self {
        let message = "The topic is mirrored from another cluster, and takes no records from \
                       producers before `ottla mirror promote`.";
        Self { message: message.to_owned(), ..ErrorCode::PolicyViolation.into() }
    }
}

impl From<ErrorCode> for ProduceError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: code.message().to_owned(), record_errors: Vec::new() }
    }
}

impl From<AppendError> for ProduceError {
    fn from(error: AppendError) -> Self {
        let record_errors = match &error {
            AppendError::Invalid(invalid) => invalid
                .record_errors
                .iter()
                .map(|record| (record.batch_index, record.message.clone()))
                .collect(),
            AppendError::Producer(_)
            | AppendError::StaleEpoch { .. }
            | AppendError::OffsetGap { .. }
            | AppendError::AroundStart { .. }
            | AppendError::Storage(_) => Vec::new(),
        };
        Self { code: error.error_code(), message: error.to_string(), record_errors }
    }
}

/// Validated records, with the options of their request.
#[derive(Debug)]
struct PendingAppend {
    prepared: Prepared,
    size_bytes: usize,
    acks: i16,
    /// The leader epoch that the records are based on, if it must still be the present one.
    required_epoch: Option<LeaderEpoch>,
}

/// Appends of several requests, which are made together.
#[derive(Debug, Default)]
pub(super) struct Appends(Rounds<PendingAppend, Result<Produced, ProduceError>>);

impl Partition {
    /// Appends a client's records as leader. `acks` is 0, 1 or -1 (all); -1 is refused while the
    /// ISR is below its minimum (rule `acks`). Synchronous: the page cache has the records on
    /// return.
    pub fn produce(self: &Arc<Self>, records: Bytes, acks: i16) -> Result<Produced, ProduceError> {
        self.produce_as(records, acks, AppendOrigin::Client)
    }

    /// Does the same as [`Partition::produce_alone`], but small batches that come at the same time share
    /// one write. If the future is dropped, the records may be appended all the same.
    pub async fn produce_together(
        self: &Arc<Self>,
        records: Bytes,
        acks: i16,
        origin: AppendOrigin,
    ) -> Result<Produced, ProduceError> {
        let pending = self.prepare_or_offload(records, acks, origin).await?;
        self.log().open_for_append().await;
        if pending.size_bytes > TOGETHER_BYTES {
            return self.append(pending);
        }
        let result = self.appends.0.submit(pending, |round| self.append_round(round)).await;
        result.unwrap_or_else(|Unserved| Err(ErrorCode::UnknownServerError.into()))
    }

    /// Does the same as [`Partition::produce_as`], but unpacks no large batch, and opens no file, on an async worker.
    pub async fn produce_alone(
        self: &Arc<Self>,
        records: Bytes,
        acks: i16,
        origin: AppendOrigin,
    ) -> Result<Produced, ProduceError> {
        let pending = self.prepare_or_offload(records, acks, origin).await?;
        self.log().open_for_append().await;
        self.append(pending)
    }

    /// Does the same as [`Partition::produce`], in the name of `origin`.
    pub fn produce_as(
        self: &Arc<Self>,
        records: Bytes,
        acks: i16,
        origin: AppendOrigin,
    ) -> Result<Produced, ProduceError> {
        self.append(self.prepare(records, acks, origin, None)?)
    }

    /// Appends records that a coordinator of this broker has decided on, with acks=all. The
    /// decision is based on the epoch `leader_epoch`, which must still be the present one.
    pub fn produce_in_epoch(
        self: &Arc<Self>,
        records: Bytes,
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
    ) -> Result<Produced, ProduceError> {
        self.append(self.prepare(records, -1, origin, Some(leader_epoch))?)
    }

    /// Appends records with acks=all, but only if the log still ends at `end` in the leader epoch
    /// `leader_epoch`: they follow from everything before. Otherwise OFFSET_OUT_OF_RANGE.
    pub fn produce_at(
        self: &Arc<Self>,
        records: Bytes,
        leader_epoch: LeaderEpoch,
        end: Offset,
    ) -> Result<Produced, ProduceError> {
        let pending = self.prepare(records, -1, AppendOrigin::Client, Some(leader_epoch))?;
        self.append(PendingAppend { prepared: pending.prepared.expecting(end), ..pending })
    }

    /// Validates records, which takes no lock. Fails before that if this node does not lead.
    fn prepare(
        &self,
        records: Bytes,
        acks: i16,
        origin: AppendOrigin,
        required_epoch: Option<LeaderEpoch>,
    ) -> Result<PendingAppend, ProduceError> {
        self.check_request(acks, required_epoch)?;
        let size_bytes = records.len();
        let prepared = self.log().prepare(records, origin)?;
        Ok(PendingAppend { prepared, size_bytes, acks, required_epoch })
    }

    async fn prepare_or_offload(
        &self,
        records: Bytes,
        acks: i16,
        origin: AppendOrigin,
    ) -> Result<PendingAppend, ProduceError> {
        self.check_request(acks, None)?;
        let size_bytes = records.len();
        let prepared = self.log().prepare_or_offload(records, origin).await?;
        Ok(PendingAppend { prepared, size_bytes, acks, required_epoch: None })
    }

    fn check_request(
        &self,
        acks: i16,
        required_epoch: Option<LeaderEpoch>,
    ) -> Result<(), ProduceError> {
        self.check_live()?;
        if !(-1..=1).contains(&acks) {
            return Err(ErrorCode::InvalidRequiredAcks.into());
        }
        Self::judge(&self.role.read(), acks, required_epoch)
    }

    /// Checks that records may be appended under `standing` (rule `acks`). They ask for `acks`, and
    /// are based on `required_epoch` if that matters.
    fn judge(
        standing: &Standing,
        acks: i16,
        required_epoch: Option<LeaderEpoch>,
    ) -> Result<(), ProduceError> {
        let state = standing.leading()?;
        if required_epoch.is_some_and(|epoch| epoch != standing.leader_epoch) {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        if standing.phase != Phase::Writable {
            return Err(ProduceError::read_only());
        }
        if acks == -1 { Ok(state.lock().check_acks_all()?) } else { Ok(()) }
    }

    /// Fails as an append would that finds another leader or a read-only topic.
    pub fn check_takes_producers(&self) -> Result<(), ProduceError> {
        Self::judge(&self.role.read(), 1, None)
    }

    fn append(&self, pending: PendingAppend) -> Result<Produced, ProduceError> {
        let result = self.append_round(smallvec![pending]).pop();
        result.unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()))
    }

    /// Appends the records of several requests, with a result for each.
    fn append_round(&self, round: Round<PendingAppend>) -> Round<Result<Produced, ProduceError>> {
        let standing = self.role.read();
        let leader_epoch = standing.leader_epoch;
        let mut fit = Round::new();
        let mut judge = |pending: PendingAppend| {
            self.check_live()?;
            Self::judge(&standing, pending.acks, pending.required_epoch)?;
            fit.push(pending.prepared);
            Ok((pending.acks, pending.size_bytes))
        };
        let judged: Round<Result<(i16, usize), ProduceError>> =
            round.into_iter().map(&mut judge).collect();
        let mut appended = self.append_led(standing, fit).into_iter();
        let mut result = |judged: Result<(i16, usize), ProduceError>| {
            let (acks, size_bytes) = judged?;
            let info = appended.next().ok_or(ErrorCode::UnknownServerError)??;
            if !info.duplicate {
                self.count_produced(&info, size_bytes);
            }
            Ok(self.produced(info, leader_epoch, acks))
        };
        judged.into_iter().map(&mut result).collect()
    }

    /// Appends validated records under `standing`, which is held until they are written, so that
    /// the leader epoch cannot end in between.
    fn append_led(
        &self,
        standing: RecursiveRwLockReadGuard<'_, Standing>,
        fit: Round<Prepared>,
    ) -> Round<Result<AppendInfo, AppendError>> {
        let Ok(state) = standing.leading() else { return Round::new() };
        let appended = self.log().append_prepared(fit, standing.leader_epoch);
        let (_, risen) = self.run_leader(state, |leader, around| leader.advance(around));
        drop(standing);
        if appended.iter().any(Result::is_ok) {
            self.waiters.wake(Interest::LogEnd);
        }
        if let Some(high_watermark) = risen {
            self.waiters.wake_committed(high_watermark);
        }
        appended
    }

    fn count_produced(&self, info: &AppendInfo, size_bytes: usize) {
        self.pass(Flow::Produced, size_bytes);
        let records = u64::try_from(info.next_offset.since(info.base_offset)).unwrap_or(0);
        self.traffic.take_records(records);
    }

    fn produced(&self, info: AppendInfo, leader_epoch: LeaderEpoch, acks: i16) -> Produced {
        let record_epoch = if info.duplicate {
            self.log().epoch_at(info.last_offset).unwrap_or(leader_epoch)
        } else {
            leader_epoch
        };
        Produced {
            record_epoch,
            base_offset: info.base_offset,
            next_offset: info.next_offset,
            log_append_time: info.log_append_time,
            log_start_offset: self.log().log_start_offset(),
            leader_epoch,
            acks,
            duplicate: info.duplicate,
        }
    }

    /// True if the topic takes only records that name registered schemas.
    pub fn validates_schemas(&self) -> bool {
        self.validates_schemas.load(Ordering::Acquire)
    }

    /// True if records must be synced before they are acknowledged (`flush.messages` is 1).
    pub fn flushes_before_ack(&self) -> bool {
        self.flush_before_ack.load(Ordering::Acquire)
    }

    /// Syncs everything appended so far. All who wait share the syncs.
    pub async fn sync(&self) -> Result<(), ErrorCode> {
        match self.log().flush().await {
            Ok(_flushed) => Ok(()),
            Err(error) => {
                tracing::error!(partition = %self.topic_partition, %error, "cannot sync");
                Err(error.error_code())
            }
        }
    }

    /// Raises the high watermark after a sync. If records are unsynced then, that asks for the next.
    pub(super) async fn commit_once_synced(partition: Weak<Self>) {
        let Some(partition) = partition.upgrade() else { return };
        if partition.log().flush().await.is_err() {
            // The replica is going offline, or has got a log in another directory.
            tokio::time::sleep(PAUSE_AFTER_FAILED_SYNC).await;
        }
        partition.awaits_sync.store(false, Ordering::Release);
        partition.advance_high_watermark();
    }

    /// True if the acknowledgement also needs the word of other replicas (rule `outage`). With acks=all the fetches of the
    /// ISR are that word, unless a replica outside it may be elected.
    pub fn needs_confirmation(&self, produced: &Produced) -> bool {
        (produced.acks != -1 || self.allows_unclean_election()) && !self.may_answer()
    }

    /// The result of an append; `None` while it may not be acknowledged yet.
    pub fn committed(&self, produced: &Produced) -> Option<Result<(), ErrorCode>> {
        if let Err(error) = self.check_live() {
            return Some(Err(error));
        }
        if self.flushes_before_ack() && self.log().flushed_offset() < produced.next_offset {
            // A follower may cut the records off, and then no sync ever reaches them.
            return self.leading_epoch().err().map(Err);
        }
        if self.flushes_before_ack() {
            // A single replica's records can be read once they are acknowledged, also with acks=1.
            self.advance_high_watermark();
        }
        if produced.acks != -1 {
            return Some(Ok(()));
        }
        let committed = self.with_leader(|leader, _| {
            let is_replicated = self.replicated_end(leader) >= produced.next_offset;
            leader.committed(produced.next_offset).filter(|_| is_replicated)
        });
        match committed {
            Ok(committed) => {
                if self.still_holds(produced) {
                    committed
                } else {
                    Some(Err(ErrorCode::NotLeaderOrFollower))
                }
            }
            Err(error) => Some(Err(error)),
        }
    }

    /// True if the log still has the produced records. Another leader epoch may have begun since,
    /// perhaps after another leader wrote something else there. An epoch has one leader, so the
    /// epoch at the offset tells.
    fn still_holds(&self, produced: &Produced) -> bool {
        let same_epoch = self.role.read().leader_epoch == produced.leader_epoch;
        same_epoch
            || (self.log().log_end_offset() >= produced.next_offset
                && self.log().epoch_at(produced.next_offset.plus(-1))
                    == Some(produced.record_epoch))
    }
}
