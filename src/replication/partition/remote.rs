//! A replica whose older records lie in remote storage (rule `tiering`). As leader it waits for them on behalf of readers.
//! As follower it begins behind them, and learns which of its own it may delete.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::time::{sleep, timeout};

use super::Partition;
use super::read::{Candidate, ListOffset, ListedOffset, Lookup};
use crate::follower::{Cut, FollowerState, Phase};
use crate::waiters::Interest;
use ottla_log::{FoundByTime, Log, RemoteStart, StorageError};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

/// The pause of a reader that has nothing to wait for, and may yet find its records missing again.
const SHORTEST_WAIT: Duration = Duration::from_millis(1);

/// A follower's log at one moment. What is found out about it counts only while leader and records stay the same.
#[derive(Debug, Clone)]
pub struct FollowedLog {
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    pub log: Arc<Log>,
    cuts: u64,
}

impl Partition {
    /// The offsets whose records are only in remote storage.
    pub(super) fn remote_offsets(&self) -> Range<Offset> {
        let log = self.log.load();
        // The local start first: if both rise meanwhile, no offset seems remote that never was.
        let local_start = log.local_log_start_offset();
        log.log_start_offset()..local_start
    }

    /// True if a follower may have deleted its own copy of this offset.
    pub(super) fn may_be_tiered(&self, offset: Offset) -> bool {
        let log = self.log.load();
        log.config().remote.is_enabled && log.tiered_end().is_none_or(|end| offset < end)
    }

    /// Forgets what was known of remote storage in another role or leader epoch.
    pub(super) fn forget_remote(&self) {
        let log = self.log.load();
        log.set_tiered_end(None);
        log.set_remote_reads(None);
    }

    /// Has consumers look again, as records have come from remote storage, or may now be asked for.
    pub fn wake_readers(&self) {
        self.waiters.wake(Interest::HighWatermark);
    }

    /// Waits until it is worth reading `offset` again after [`ReadError::Loading`](ottla_log::ReadError::Loading), for
    /// `remote.fetch.max.wait.ms` at most.
    pub async fn until_loaded(self: &Arc<Self>, offset: Offset) {
        let movements = self.movements();
        let mut loaded = match self.log().remote_reads() {
            Some(reads) => reads.loaded(offset),
            None => movements.next().boxed(),
        };
        match (&mut loaded).now_or_never() {
            Some(()) => sleep(SHORTEST_WAIT).await,
            None => timeout(self.node.host.remote_fetch_wait(), loaded).await.unwrap_or_default(),
        }
    }

    /// Waits until the leader knows what remote storage has, or leads no more.
    pub(crate) async fn until_claimed(self: &Arc<Self>) {
        let movements = self.movements();
        let is_unknown =
            |log: Arc<Log>| log.config().remote.is_enabled && log.tiered_end().is_none();
        while self.leadership_epoch().is_some() && is_unknown(self.log()) {
            movements.next().await;
        }
    }

    /// Completes a lookup with what remote storage has. Fails with OFFSET_NOT_AVAILABLE before the leader knows that.
    pub(crate) async fn look_up_remote(
        &self,
        wanted: ListOffset,
        lookup: Lookup,
    ) -> Result<ListedOffset, ErrorCode> {
        match lookup {
            Lookup::Listed(listed) => Ok(listed),
            Lookup::Unclaimed => self.list_offset(wanted),
            Lookup::Local(local) => self.find_remote(wanted, local).await,
        }
    }

    async fn find_remote(
        &self,
        wanted: ListOffset,
        mut best: Candidate,
    ) -> Result<ListedOffset, ErrorCode> {
        let leader_epoch = self.leading_epoch()?;
        let reads = self.log().remote_reads().ok_or(ErrorCode::OffsetNotAvailable)?;
        let wants_newest = wanted.timestamp == ListOffset::MAX_TIMESTAMP;
        let remote = match wants_newest {
            true => reads.max_timestamp_offset(self.remote_offsets()).await,
            false => reads.offset_for_timestamp(wanted.timestamp, self.remote_offsets()).await,
        };
        self.check_leads(leader_epoch)?;
        let is_better = |(timestamp, ..): &FoundByTime| {
            !wants_newest || best.found.is_none_or(|(local, ..)| local <= *timestamp)
        };
        best.found = remote.map_err(|error| error.error_code())?.filter(is_better).or(best.found);
        best.listed()
    }

    /// Moves the log start durably, as retention no longer keeps the objects below it. Followers do the same once they have
    /// learnt of it.
    ///
    /// # Errors
    /// This node does not lead in that epoch; OFFSET_OUT_OF_RANGE beyond the high watermark; KAFKA_STORAGE_ERROR.
    pub async fn expire_remote(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        log_start: Offset,
    ) -> Result<(), ErrorCode> {
        // The role must not change until the log start has moved.
        let _changing = self.changing.lock().await;
        self.check_session()?;
        self.check_leads(leader_epoch)?;
        self.advance_start_as_leader(log_start).await
    }

    /// The log as it is now, if this replica follows a leader.
    pub fn followed_log(&self) -> Option<FollowedLog> {
        let log = self.log();
        let followed =
            self.with_follower(|state, _| state.leader().zip(Some(state.leader_epoch())));
        let (leader, leader_epoch) = followed.flatten()?;
        Some(FollowedLog { leader, leader_epoch, cuts: log.cuts(), log })
    }

    /// Lets local retention delete below `end`, which was found out about `compared`. Does nothing if that is out of date.
    pub async fn follow_tiered_end(&self, compared: &FollowedLog, end: Option<Offset>) {
        self.follow_tiered_ends(compared, end, end).await;
    }

    /// Does the same, but local retention stops at `seen_end`.
    pub async fn follow_tiered_ends(
        &self,
        compared: &FollowedLog,
        end: Option<Offset>,
        seen_end: Option<Offset>,
    ) {
        let _changing = self.changing.lock().await;
        let is_same = |now: FollowedLog| {
            (now.leader_epoch, now.cuts) == (compared.leader_epoch, compared.cuts)
                && Arc::ptr_eq(&now.log, &compared.log)
        };
        if self.followed_log().is_some_and(is_same) && compared.log.config().remote.is_enabled {
            compared.log.set_tiered_ends(end, seen_end);
        }
    }

    /// The local records that local retention removes, once their objects are seen in this broker's store.
    pub fn past_local_retention(&self) -> Range<Offset> {
        let log = self.log();
        log.local_log_start_offset()..log.local_retention_end(self.node.clock.wall())
    }

    /// Deletes a follower's records below its tiered end, if local retention lets them go. It seals an idle segment
    /// first, as the leader does.
    pub async fn apply_local_retention(&self) -> Result<(), StorageError> {
        let (log, now) = (self.log(), self.node.clock.wall());
        let Some(end) = log.tiered_end().filter(|end| *end > log.local_log_start_offset()) else {
            return Ok(());
        };
        // While older segments stay, more of them would help nobody.
        if log.backlog_from(end).sealed_segments == 0 {
            log.roll_if_idle(now).await?;
        }
        self.delete_local_copies().await
    }

    /// Applies local retention, and not that of the whole log: that waits for `log.initial.task.delay.ms`.
    pub async fn delete_local_copies(&self) -> Result<(), StorageError> {
        if self.log().delete_local_copies(self.node.clock.wall()).await? > 0 {
            self.log_start_moved();
        }
        Ok(())
    }

    /// The offset of a truncation that keeps some of the remote records, but not all. No local segment shows the producers
    /// and the open transactions there.
    pub(crate) fn among_remote(&self, cut: Cut) -> Option<Offset> {
        let (Cut::To(offset), remote) = (cut, self.remote_offsets()) else { return None };
        let is_tiered = self.log().config().remote.is_enabled;
        (is_tiered && remote.start < offset && offset < remote.end).then_some(offset)
    }

    /// Returns once the log no longer has to begin anew, or to be truncated, for the leader of that epoch.
    pub(crate) async fn until_restore_is_obsolete(self: &Arc<Self>, leader_epoch: LeaderEpoch) {
        let movements = self.movements();
        let waits = |state: &mut FollowerState, _| {
            state.leader_epoch() == leader_epoch
                && matches!(state.phase(), Phase::Restoring | Phase::Truncating(_))
        };
        while self.with_follower(waits) == Some(true) {
            movements.next().await;
        }
    }

    fn is_to_restore(&self, leader_epoch: LeaderEpoch) -> bool {
        self.with_follower(|state, _| state.is_to_restore(leader_epoch)) == Some(true)
    }

    /// Empties the log and begins it at `start`, if that is still wanted. Without a start it asks the leader again, after
    /// a pause.
    pub(crate) async fn restore(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        start: Option<RemoteStart>,
    ) {
        let _changing = self.changing.lock().await;
        if !self.is_to_restore(leader_epoch) {
            ottla_types::reached!("replication: a restore from remote storage is obsolete");
            return;
        }
        let log = self.log();
        // A log that does not know yet that it is tiered would take its local start for its start, and delete the
        // objects when it leads.
        let fits = |start: &RemoteStart| {
            log.config().remote.is_enabled && start.next_offset > log.log_end_offset()
        };
        let begun = match start.filter(fits) {
            Some(start) => Some(log.start_behind_remote(start).await),
            None => None,
        };
        if let Some(Err(error)) = &begun {
            tracing::error!(partition = %self.topic_partition, %error, "cannot begin the log anew");
        }
        let now = self.node.clock.monotonic();
        let end = |state: &mut FollowerState, _| match begun {
            Some(Ok(())) => {
                ottla_types::reached!("replication: a follower is restored from remote storage");
                state.restored(leader_epoch)
            }
            Some(Err(_)) | None => {
                ottla_types::reached!("replication: a restore from remote storage fails");
                state.failed(now)
            }
        };
        self.with_follower(end).unwrap_or_default();
    }
}
