//! The task of one tiered partition in one leader epoch. It claims the partition, and then works in rounds:
//! retention, deletions, one upload, and now and then a sweep. A step that fails holds back no other.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::claim::{Claim, Setback, id_of, unreachable_coordinator};
use super::context::TieringContext;
use super::copy::{Copier, may_copy};
use super::reader::RemoteReader;
use super::seen::Lookout;
use super::view::{RemoteView, Work};
use super::{expiry, sweep};
use ottla_log::RemoteReads;
use ottla_replication::Partition;
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic};

/// What the task has reached.
#[derive(Clone, Default)]
pub(super) enum Progress {
    #[default]
    Starting,
    /// The claim has failed; the sentence says why.
    Unclaimed(String),
    Claimed(Arc<RemoteView>),
}

/// A partition that this broker leads, and that has objects or is to get some.
pub(super) struct RemoteLeader {
    pub partition: Arc<Partition>,
    pub leader_epoch: LeaderEpoch,
    pub progress: Mutex<Progress>,
    /// Begins the next round at once, because the topic's configuration has changed.
    pub wake: Notify,
}

impl RemoteLeader {
    /// Runs until it is aborted.
    pub async fn run(self: Arc<Self>, context: Arc<TieringContext>) {
        let mut failures = 0;
        loop {
            let error = match self.claim(&context).await {
                Ok(Some(claim)) => {
                    failures = 0;
                    self.work(&claim).await
                }
                Ok(None) => {
                    self.wake.notified().await;
                    continue;
                }
                Err(error) => error,
            };
            failures += 1;
            self.partition.log().set_remote_reads(None);
            let sentence = unreachable_coordinator(&self.partition, error);
            // The first failures are usual: the topic is being created, or its coordinator is moving.
            if failures == 4 {
                tracing::warn!("{sentence}");
            }
            *self.progress.lock() =
                if failures < 4 { Progress::Starting } else { Progress::Unclaimed(sentence) };
            tokio::time::sleep(context.backoff(failures)).await;
        }
    }

    /// Returns none if the topic is not tiered, and never was.
    async fn claim(&self, context: &Arc<TieringContext>) -> Result<Option<Claim>, ErrorCode> {
        let is_tiered = self.partition.log().config().remote.is_enabled;
        if !is_tiered && !context.parts.metadata.is_known(id_of(&self.partition)).await? {
            return Ok(None);
        }
        Claim::new(context, &self.partition, self.leader_epoch).await.map(Some)
    }

    /// Works until the claim is lost, and returns why it is.
    async fn work(&self, claim: &Claim) -> ErrorCode {
        let (context, view) = (&claim.context, &claim.view);
        let cache = Arc::clone(&context.parts.cache);
        let reads: Arc<dyn RemoteReads> =
            RemoteReader::new(cache, Arc::clone(view), &self.partition);
        let mut rounds = Rounds::new(claim);
        loop {
            // In each round, since a move to another directory brings another log.
            self.partition.log().set_remote_reads(Some(Arc::clone(&reads)));
            let prepared = rounds.apply_retention().await;
            let before =
                std::mem::replace(&mut *self.progress.lock(), Progress::Claimed(Arc::clone(view)));
            if !matches!(before, Progress::Claimed(_)) {
                self.partition.wake_readers();
            }
            let outcome = match prepared {
                Ok(()) => rounds.use_the_store().await,
                Err(error) => Err(error),
            };
            let pause = match outcome {
                Ok(Round::Busy) => continue,
                Ok(Round::Failed(failures)) => context.backoff(failures),
                Ok(Round::Idle) => {
                    context.jittered(context.parts.live.current().remote.task_interval)
                }
                Err(error) => return error,
            };
            tokio::time::timeout(pause, self.wake.notified()).await.unwrap_or_default();
            rounds.has_sealed = false;
        }
    }
}

/// The outcome of a round.
enum Round {
    /// There may be more to do.
    Busy,
    Idle,
    /// So many rounds in a row have only failed.
    Failed(u32),
}

/// The state between the rounds of one claim. Each error says why the claim is lost.
struct Rounds<'a> {
    claim: &'a Claim,
    copier: Copier,
    failures: u32,
    next_sweep: Monotonic,
    /// True if the active segment was sealed since the last pause. Otherwise a very short local retention would make
    /// an object of the records that come during each upload.
    has_sealed: bool,
}

impl<'a> Rounds<'a> {
    fn new(claim: &'a Claim) -> Self {
        let context = &claim.context;
        let next_sweep = context.parts.clock.monotonic().plus(sweep::pause(context, true));
        Self { claim, copier: Copier::default(), failures: 0, next_sweep, has_sealed: false }
    }

    /// Does what needs neither the store nor the coordinator.
    async fn apply_retention(&self) -> Result<(), ErrorCode> {
        let claim = self.claim;
        let applied = match claim.partition.log().config().remote.is_enabled {
            // Without a session the topic's settings may be old. Reads and uploads go on.
            _ if !claim.context.parts.replicas.is_live() => Ok(()),
            true => expiry::apply_retention(claim).await,
            false => expiry::give_up_objects(claim).await,
        };
        self.report(Work::Retention, applied)?;
        let image = claim.context.parts.replicas.image();
        if let Some(registered) = image.partition(claim.view.name()) {
            claim.view.retain_followers(&registered.replicas);
        }
        claim.publish(None)
    }

    async fn use_the_store(&mut self) -> Result<Round, ErrorCode> {
        let claim = self.claim;
        let deleted = self.report(Work::Delete, expiry::delete_doomed(claim).await)?;
        let copied = self.copy().await;
        let copied = self.report(Work::Copy, copied)?;
        claim.publish(None)?;
        self.delete_local_copies().await?;
        self.sweep_if_due().await;
        let has_failed = deleted.is_none() || copied.is_none();
        self.failures = if has_failed { self.failures.saturating_add(1) } else { 0 };
        Ok(match deleted == Some(true) || copied == Some(true) {
            true => Round::Busy,
            false if has_failed => Round::Failed(self.failures),
            false => Round::Idle,
        })
    }

    /// Returns true if it has copied a segment.
    async fn copy(&mut self) -> Result<bool, Setback> {
        let (claim, log) = (self.claim, self.claim.partition.log());
        if !may_copy(claim) {
            return Ok(false);
        }
        // While older segments wait, more of them would help nobody.
        if !self.has_sealed && log.backlog_from(claim.tiered_end()).sealed_segments == 0 {
            match log.roll_if_idle(claim.context.parts.clock.wall()).await {
                Ok(has_sealed) => self.has_sealed = has_sealed,
                Err(error) => {
                    tracing::warn!(partition = %claim.view.name(), %error, "the idle segment cannot be sealed");
                }
            }
        }
        self.copier.copy_next(claim).await
    }

    /// Deletes the local segments that local retention lets go, as far as this broker's store has their records.
    async fn delete_local_copies(&self) -> Result<(), ErrorCode> {
        let Claim { partition, context, view } = self.claim;
        let (parts, due) = (&context.parts, partition.past_local_retention());
        if due.is_empty() {
            view.report(Work::LocalRetention, None);
            return Ok(());
        }
        let lookout = Lookout {
            broker: parts.replicas.node_id(),
            bucket: &parts.bucket,
            partition: view.partition(),
        };
        let objects = view.segments_within(due.clone());
        let (seen_end, sentence) = lookout.seen_end(&objects, due).await;
        view.report(Work::LocalRetention, sentence);
        self.claim.publish(Some(seen_end))?;
        if let Err(error) = partition.delete_local_copies().await {
            tracing::debug!(partition = %view.name(), %error, "local segments cannot be removed");
        }
        Ok(())
    }

    async fn sweep_if_due(&mut self) {
        let (claim, context) = (self.claim, &self.claim.context);
        if context.parts.clock.monotonic() < self.next_sweep || context.is_in_initial_delay() {
            return;
        }
        let swept = sweep::sweep_partition(claim).await.inspect_err(|error| {
            tracing::debug!(partition = %claim.view.name(), %error, "the objects cannot be swept");
        });
        self.next_sweep =
            context.parts.clock.monotonic().plus(sweep::pause(context, swept.is_err()));
    }

    /// Shows or takes back the sentence for `work`. Returns none if the step has failed.
    fn report<T>(&self, work: Work, outcome: Result<T, Setback>) -> Result<Option<T>, ErrorCode> {
        let (result, sentence) = match outcome {
            Ok(result) => (Some(result), None),
            Err(Setback::Failed(_)) if self.claim.partition.log().is_closing() => return Ok(None),
            Err(Setback::Failed(sentence)) => (None, Some(sentence)),
            Err(Setback::ClaimLost(error)) => return Err(error),
        };
        self.claim.view.report(work, sentence);
        Ok(result)
    }
}
