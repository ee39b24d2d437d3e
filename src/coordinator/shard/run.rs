//! The task of a shard: loading, releasing, ticks, changes of the metadata.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt, OptionFuture};

use super::active::{Active, LeadershipLost, earliest};
use super::replay::{Replay, ReplayError};
use super::{Shard, ShardMachine, State};
use crate::takeovers::Load;
use ottla_metadata::Image;
use ottla_replication::Movements;
use ottla_types::{ErrorCode, ExponentialBackoff, Monotonic, watch};

/// The pause before the shard repeats a command of its own that the log refused.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The pauses before a load that met damage is repeated. Each attempt reads the log up to there.
const RELOAD_BACKOFF: ExponentialBackoff =
    ExponentialBackoff::new(RETRY_PAUSE, Duration::from_secs(10));
/// The shortest time between two ticks.
const TICK_PAUSE: Duration = Duration::from_millis(1);

/// The commands that the shard has yet to send to the machine.
struct PendingCommands {
    /// Metadata that the machine has not seen.
    image: Option<Arc<Image>>,
    /// The earliest time for the next command, after a refusal or a tick.
    not_before: Monotonic,
}

/// The next step of the task.
struct Plan {
    until: Option<Monotonic>,
    sync: bool,
}

impl<M: ShardMachine> Shard<M> {
    /// Loads a machine from `new_machine`, and serves until the leadership is lost. `load` is
    /// dropped once the shard is not loading any more.
    pub(crate) async fn run(
        self: Arc<Self>,
        new_machine: impl Fn() -> M + Send + Sync,
        mut images: watch::Receiver<Arc<Image>>,
        load: Load,
    ) {
        let movements = self.partition.movements();
        let started = self.seams.clock.monotonic();
        let (mut load, mut backoff) = (Some(load), RELOAD_BACKOFF);
        let loaded = loop {
            match self.load(new_machine(), &mut images, &movements).await {
                Err(error) if error.may_be_repaired() => {
                    ottla_types::reached!("groups: a coordinator's load waits for a repair");
                    if load.take().is_some() {
                        let partition = self.partition.topic_partition();
                        tracing::error!(%partition, %error, "the coordinator's partition cannot be loaded until its log is repaired");
                        self.fail();
                    }
                }
                Err(ReplayError::Rewritten) => continue,
                loaded => break loaded,
            }
            tokio::time::sleep(backoff.next_pause()).await;
            if self.partition.committed_in_epoch(self.leader_epoch).is_err() {
                return self.close();
            }
        };
        match loaded {
            Ok(Some((active, record_count))) => {
                let took = self.seams.clock.monotonic().since(started);
                let partition = self.partition.topic_partition();
                // Most partitions are empty, and their lines would crowd out the one that took long.
                if record_count > 0 {
                    tracing::info!(%partition, leader_epoch = %self.leader_epoch, record_count, ?took, "this broker coordinates the partition");
                }
                self.become_state(State::Active(Box::new(active)));
            }
            Ok(None) => {
                ottla_types::reached!("groups: leadership ends while a coordinator loads");
                return self.close();
            }
            Err(error) => {
                let partition = self.partition.topic_partition();
                tracing::error!(%partition, %error, "the coordinator's partition cannot be loaded");
                return self.fail();
            }
        }
        drop(load);
        self.serve(&movements, &mut images).await;
        self.close();
    }

    /// Returns the machine once it has replayed the log and all of that is committed; none if the
    /// leadership was lost first.
    async fn load(
        &self,
        machine: M,
        images: &mut watch::Receiver<Arc<Image>>,
        movements: &Movements,
    ) -> Result<Option<(Active<M>, u64)>, ReplayError> {
        let log = self.partition.log();
        let replay = Replay::of(&log, machine);
        let buffer_bytes = self.options.load_buffer_bytes;
        let replay = replay.run(&log, &*self.seams.offload, buffer_bytes).await?;
        if movements.until_committed(self.leader_epoch, replay.end).await.is_err() {
            return Ok(None);
        }
        let mut active = Active::new(
            replay.machine,
            replay.end,
            Arc::clone(&self.partition),
            self.leader_epoch,
            self.options.clone(),
            Arc::clone(&self.perform),
        );
        let now = || self.seams.now();
        active.expire_by(self.seams.clock.expiry_time());
        if self.until_taken(|| active.decide(now(), M::loaded())).await.is_err() {
            return Ok(None);
        }
        let image = Arc::clone(&images.borrow_and_update());
        let learned = self.until_taken(|| active.learn(now(), &image)).await;
        Ok(learned.ok().map(|()| (active, replay.record_count)))
    }

    /// Calls `decide` again and again until the log accepts its records.
    async fn until_taken(
        &self,
        mut decide: impl FnMut() -> Result<(), ErrorCode>,
    ) -> Result<(), LeadershipLost> {
        while let Err(error) = decide() {
            self.note_refusal(error);
            tokio::time::sleep(RETRY_PAUSE).await;
            self.partition.committed_in_epoch(self.leader_epoch).map_err(|_| LeadershipLost)?;
        }
        Ok(())
    }

    fn note_refusal(&self, error: ErrorCode) {
        ottla_types::reached!("groups: a coordinator retries refused records");
        let partition = self.partition.topic_partition();
        tracing::warn!(%partition, error = error.name(), "the log refuses a coordinator's records; they are tried again");
    }

    async fn serve(&self, movements: &Movements, images: &mut watch::Receiver<Arc<Image>>) {
        let mut pending = PendingCommands { image: None, not_before: Monotonic::default() };
        let mut syncing: Option<BoxFuture<'_, Result<(), ErrorCode>>> = None;
        loop {
            let step = self.with_active(|active| self.step(active, &mut pending));
            let Ok(Ok(plan)) = step else { return };
            if plan.sync && syncing.is_none() {
                syncing = Some(self.partition.sync().boxed());
            }
            let now = self.seams.clock.monotonic();
            let sleep = plan.until.map(|until| tokio::time::sleep(until.since(now)));
            tokio::select! {
                biased;
                () = movements.next() => {}
                () = self.wake.notified() => {}
                Some(synced) = OptionFuture::from(syncing.as_mut()) => {
                    syncing = None;
                    if let Err(error) = synced {
                        let error = super::refusal::of(error);
                        self.with_active(|active| active.refuse_held(error)).unwrap_or_default();
                        // Effects go on waiting, and would ask for the next sync at once.
                        syncing = Some(tokio::time::sleep(RETRY_PAUSE).map(Ok).boxed());
                    }
                }
                Some(()) = OptionFuture::from(sleep) => {}
                changed = images.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    pending.image = Some(Arc::clone(&images.borrow_and_update()));
                }
            }
        }
    }

    /// Does everything that is due now, and returns the time for the next step.
    fn step(
        &self,
        active: &mut Active<M>,
        pending: &mut PendingCommands,
    ) -> Result<Plan, LeadershipLost> {
        active.release(self.is_live())?;
        let now = self.seams.now();
        active.expire(now.monotonic);
        if pending.not_before <= now.monotonic {
            self.send_pending(active, pending);
            active.release(self.is_live())?;
        }
        let due = match pending.image {
            Some(_) => Some(pending.not_before),
            None => active.tick_due().map(|due| due.max(pending.not_before)),
        };
        let until = earliest(due, active.first_expiry());
        active.arm(until);
        Ok(Plan { until, sync: active.needs_sync() })
    }

    /// Sends new metadata and ticks to the machine if they are due.
    fn send_pending(&self, active: &mut Active<M>, pending: &mut PendingCommands) {
        let now = self.seams.now();
        let later = |pause| now.monotonic.plus(pause);
        if let Some(image) = &pending.image {
            match active.learn(now, image) {
                Ok(()) => pending.image = None,
                Err(error) => {
                    self.note_refusal(error);
                    pending.not_before = later(RETRY_PAUSE);
                    return;
                }
            }
        }
        if active.tick_due().is_some_and(|due| due <= now.monotonic) {
            active.expire_by(self.seams.clock.expiry_time());
            pending.not_before = match active.decide(now, M::tick()) {
                Ok(()) => later(TICK_PAUSE),
                Err(error) => {
                    self.note_refusal(error);
                    later(RETRY_PAUSE)
                }
            };
        }
    }
}
