//! The task of one share partition. It alone writes to the share coordinator, one request after the other.
//!
//! A write that fails is repeated until it succeeds or is fenced. So the window and the durable state never
//! part, and the members keep their locks while a coordinator fails over.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::sleep;

use super::context::{ShareContext, isolation};
use super::dead_letters::DeadLetters;
use super::partition::{Closed, LetterTrouble, SharePartition, State, refusal, rules};
use crate::in_flight::{ShareQueue, ShareWindow};
use ottla_metadata::share_settings::OffsetReset;
use ottla_replication::{ListOffset, ListOffsetCaller};
use ottla_types::share::{StateEpoch, StoredShareState};
use ottla_types::{ErrorCode, ExponentialBackoff, Offset, TimestampMs};

/// The pause before a failed request is repeated.
const PAUSE: Duration = Duration::from_millis(50);
/// The pauses before dead letters are tried again.
const LETTER_BACKOFF: ExponentialBackoff = ExponentialBackoff::new(PAUSE, Duration::from_secs(1));
/// Without sessions, dead letters are tried for so long. The next session takes them up again.
const LETTER_PATIENCE: Duration = Duration::from_secs(300);
/// The longest time until waiting fetches notice that the group's settings let them have more.
const LOOK_AGAIN: Duration = Duration::from_secs(5);

/// The task of one share partition.
pub(super) struct Task {
    pub context: Arc<ShareContext>,
    pub dead_letters: Arc<DeadLetters>,
    pub partition: Arc<SharePartition>,
    /// Tells its writes from those of earlier tasks of the share partition.
    pub writer: i64,
}

/// What the coordinator has, as far as this task knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Durable {
    state_epoch: StateEpoch,
    start_offset: Option<Offset>,
    sleeper_writes: i64,
}

impl Durable {
    fn of(stored: &StoredShareState) -> Self {
        let sleeper_writes = stored.sleepers.sequence.number;
        Self { state_epoch: stored.state_epoch, start_offset: stored.start_offset, sleeper_writes }
    }
}

impl Task {
    /// Runs until the share partition is closed. It holds `loading` until it has its window.
    pub async fn run(self, loading: OwnedSemaphorePermit) {
        let closed = tokio::select! {
            biased;
            Err(closed) = self.store_changes(loading) => closed,
            closed = self.follow_log() => closed,
            never = self.expire_locks() => match never {},
            never = self.context.keep_waking(&self.partition) => match never {},
            closed = self.context.keep_paging(&self.partition) => closed,
            never = self.context.keep_scanning(&self.partition) => match never {},
            never = self.write_dead_letters() => match never {},
        };
        self.partition.close(closed);
    }

    async fn store_changes(&self, loading: OwnedSemaphorePermit) -> Result<Infallible, Closed> {
        let Task { context, partition, .. } = self;
        let mut durable = self.load().await?;
        drop(loading);
        loop {
            let (write, unconfirmed, read) = {
                let mut state = partition.state();
                if state.closed.is_none() && self.is_idle(&state) {
                    // Under the lock, so that no session comes in between.
                    state.closed = Some(Closed::Outdated);
                }
                if let Some(closed) = &state.closed {
                    return Err(closed.clone());
                }
                let queue = state.queue.as_mut();
                let write =
                    queue.and_then(|it| it.take_write(durable.state_epoch, partition.leader_epoch));
                let read = (state.reads_done < state.reads_wanted).then_some(state.reads_wanted);
                (write, std::mem::take(&mut state.unconfirmed), read)
            };
            let had_work = write.is_some() || !unconfirmed.is_empty() || read.is_some();
            if let Some(write) = write {
                self.until_answered(|| context.state.write(&partition.key, &write)).await?;
                durable.start_offset = Some(write.start_offset);
                if let Some(sleepers) = &write.sleepers {
                    durable.sleeper_writes = sleepers.sequence.number;
                    let settings = context.settings(&partition.key.group);
                    partition
                        .change(&mut partition.state(), &settings, |it| it.sleepers.note_stored());
                }
            }
            // The requests may have given up.
            unconfirmed.into_iter().for_each(|waiting| _ = waiting.send(Ok(())));
            if let Some(read) = read {
                if Durable::of(&self.read().await?) != durable {
                    ottla_types::reached!("shares: stored state has changed under the leader");
                    return Err(Closed::Outdated);
                }
                self.note_read(read);
            }
            if !had_work {
                partition.wake_storing.notified().await;
            }
        }
    }

    async fn load(&self) -> Result<Durable, Closed> {
        let Task { context, partition, .. } = self;
        let read = partition.state().reads_wanted;
        let stored = self.read().await?;
        let mut durable = Durable::of(&stored);
        let rules = rules(&context.settings(&partition.key.group));
        let window = match stored.start_offset {
            Some(start) => ShareWindow::restored(start, &stored.batches, rules),
            None => {
                // Stored before anything is delivered: the next leader's `latest` would skip records.
                let mut window = ShareWindow::beginning_at(self.first_offset().await?);
                if let Some(write) = window.take_write(stored.state_epoch, partition.leader_epoch) {
                    self.until_answered(|| context.state.write(&partition.key, &write)).await?;
                    durable.start_offset = Some(write.start_offset);
                }
                window
            }
        };
        let mut queue = ShareQueue::new(window, &stored.sleepers, self.writer, rules);
        queue.advance(rules, context.clock.wall());
        partition.state().state_epoch = stored.state_epoch;
        partition.state().queue = Some(queue);
        let SharePartition { wake_letters, wake_sleepers, wake_paging, wake_scanning, .. } =
            &**partition;
        [wake_letters, wake_sleepers, wake_paging, wake_scanning]
            .iter()
            .for_each(|it| it.notify_one());
        self.note_read(read);
        Ok(durable)
    }

    /// Reading also fences the leaders before this one.
    async fn read(&self) -> Result<StoredShareState, Closed> {
        let Task { context, partition, .. } = self;
        self.until_answered(|| context.state.read(&partition.key, partition.leader_epoch)).await
    }

    fn note_read(&self, read: u64) {
        let mut state = self.partition.state();
        state.reads_done = read;
        state.wake_all_fetches();
    }

    /// Finds where a group begins, by `share.auto.offset.reset`.
    async fn first_offset(&self) -> Result<Offset, Closed> {
        let Task { context, partition, .. } = self;
        let settings = context.settings(&partition.key.group);
        // The middle of an open transaction is no place to begin for a group that reads what is committed.
        let caller = ListOffsetCaller::Consumer(isolation(&settings));
        let back = match settings.offset_reset {
            OffsetReset::Earliest => return self.list_offset(ListOffset::EARLIEST, caller).await,
            OffsetReset::Latest => return self.list_offset(ListOffset::LATEST, caller).await,
            OffsetReset::ByDuration(back) => i64::try_from(back.as_millis()).unwrap_or(i64::MAX),
        };
        // By a clock that is ahead, the group would skip its backlog for good.
        let since = loop {
            match context.clock.expiry_time() {
                Some(now) => break TimestampMs(now.0.saturating_sub(back).max(0)),
                None => sleep(PAUSE).await,
            }
        };
        // Before the search: records that come during it are within the duration.
        let end = self.list_offset(ListOffset::LATEST, caller).await?;
        let found = self.list_offset(since, caller).await?;
        Ok(if found == Offset::UNKNOWN { end } else { found })
    }

    async fn list_offset(
        &self,
        timestamp: TimestampMs,
        caller: ListOffsetCaller,
    ) -> Result<Offset, Closed> {
        let Task { context, partition, .. } = self;
        let wanted = ListOffset { timestamp, current_leader_epoch: partition.leader_epoch, caller };
        loop {
            match context.replicas.list_offset(partition.replica.topic_partition(), wanted).await {
                Ok(listed) => return Ok(listed.offset),
                Err(ErrorCode::OffsetNotAvailable | ErrorCode::RequestTimedOut) => {
                    sleep(PAUSE).await
                }
                Err(ErrorCode::FencedLeaderEpoch) => return Err(Closed::Outdated),
                Err(code) => return Err(Closed::Failed(code.into())),
            }
        }
    }

    /// Repeats a request to the coordinator until it is carried out, or refused for good.
    async fn until_answered<T, F: Future<Output = Result<T, ErrorCode>>>(
        &self,
        request: impl Fn() -> F,
    ) -> Result<T, Closed> {
        loop {
            let result = request().await;
            {
                let mut state = self.partition.state();
                let before =
                    std::mem::replace(&mut state.coordinator_error, result.as_ref().err().copied());
                match result {
                    Ok(answer) => {
                        if before.is_some() {
                            state.wake_next_fetch();
                        }
                        return Ok(answer);
                    }
                    Err(code) => refusal(code).map_or(Ok(()), Err)?,
                }
                if state.queue.is_none() && state.sessions == 0 {
                    return Err(state.closed.insert(Closed::Outdated).clone());
                }
                if let (None, Some(error)) = (before, state.coordinator_error) {
                    let (key, error) = (&self.partition.key, error.name());
                    tracing::warn!(%key, error, "a share partition waits for its coordinator");
                }
            }
            sleep(PAUSE).await;
        }
    }

    fn is_idle(&self, state: &State) -> bool {
        if state.sessions > 0 || !state.unconfirmed.is_empty() {
            return false;
        }
        let Some(queue) = &state.queue else { return true };
        let is_hopeless =
            |it: &LetterTrouble| self.context.clock.monotonic().since(it.since) > LETTER_PATIENCE;
        let has_letters = queue.dead_records().next().is_some()
            && !state.letter_trouble.as_ref().is_some_and(is_hopeless);
        !queue.has_unwritten() && !queue.has_locks() && !has_letters
    }

    /// Wakes a fetch when there are new records. Ends with the leader epoch.
    async fn follow_log(&self) -> Closed {
        let SharePartition { replica, leader_epoch, .. } = &*self.partition;
        let movements = replica.movements();
        while replica.leadership_epoch() == Some(*leader_epoch) {
            self.partition.state().wake_next_fetch();
            tokio::time::timeout(LOOK_AGAIN, movements.next()).await.unwrap_or_default();
        }
        Closed::Outdated
    }

    async fn expire_locks(&self) -> Infallible {
        let Task { context, partition, .. } = self;
        loop {
            let due = partition.state().queue.as_ref().and_then(ShareQueue::next_expiry);
            let now = context.now();
            match due {
                Some(due) if due <= now.monotonic => {
                    let settings = context.settings(&partition.key.group);
                    partition.end_pending_leases(&mut partition.state(), &settings);
                    let expire = |it: &mut ShareQueue| it.expire_locks(rules(&settings), now);
                    if partition.change(&mut partition.state(), &settings, expire).is_none() {
                        // It is closed, and the task is about to end.
                        partition.wake_storing.notify_one();
                        break;
                    }
                }
                Some(due) => {
                    let sooner = partition.wake_expiry.notified();
                    tokio::time::timeout(due.since(now.monotonic), sooner)
                        .await
                        .unwrap_or_default();
                }
                None => partition.wake_expiry.notified().await,
            }
        }
        std::future::pending().await
    }

    async fn write_dead_letters(&self) -> Infallible {
        let Task { context, partition, .. } = self;
        let mut backoff = LETTER_BACKOFF;
        loop {
            match self.dead_letters.write_some(context, partition).await {
                Ok(has_written) => {
                    partition.state().letter_trouble = None;
                    backoff.reset();
                    if !has_written {
                        partition.wake_letters.notified().await;
                    }
                }
                Err(reason) => {
                    ottla_types::reached!("shares: dead letters cannot be written");
                    self.note_letter_trouble(reason);
                    sleep(backoff.next_pause()).await;
                }
            }
        }
    }

    fn note_letter_trouble(&self, reason: String) {
        let mut state = self.partition.state();
        let before = state.letter_trouble.take();
        if before.as_ref().is_none_or(|before| before.reason != reason) {
            let (group, partition) =
                (&*self.partition.key.group, self.partition.replica.topic_partition());
            tracing::warn!(group, %partition, reason, "dead letters cannot be written: their records are kept");
        }
        let since = before.map_or_else(|| self.context.clock.monotonic(), |before| before.since);
        state.letter_trouble = Some(LetterTrouble { since, reason });
        self.partition.wake_storing.notify_one();
    }
}
