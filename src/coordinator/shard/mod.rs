//! One partition of an internal topic that this broker leads, with its machine.
//!
//! - `active`: the machine and the requests that wait for it: decide, append, apply, hold, release
//! - `batch`: encodes records as a batch
//! - `replay`: replays the partition's log into a machine
//! - `run`: the task of a shard: loading, releasing, ticks, changes of the metadata
//! - `refusal`: maps the error of an append to the one for a coordinator's client
//!
//! | state   | replayed and `loaded` | cannot be replayed | machine panics | leadership lost |
//! |---------|-----------------------|--------------------|----------------|-----------------|
//! | Loading | Active                | Failed             | Failed         | Closed          |
//! | Active  | -                     | -                  | Failed         | Closed          |
//! | Failed  | Active                | Failed             | Failed         | Closed          |
//!
//! A load that met damage reports it, and is repeated until the log is repaired. No other failure
//! ends before the leader epoch does.
//!
//! A decision is applied right after its append. Its responses and effects are held until the high
//! watermark has passed everything that it was based on. Uncommitted state ends with the leader epoch:
//! the next leader, even if it is this broker again, replays the remaining log.
//!
//! A request that writes nothing has no commit to show that this broker still leads. So the controller confirms that.
//!
//! Lock order: the shard's state first, then the locks of `replication::Partition`. No lock is held
//! across an await.

mod active;
mod batch;
mod refusal;
mod replay;
mod run;
#[cfg(test)]
pub(crate) mod tests;

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use ottla_metadata::{Image, Topic};
use ottla_protocol::DecodeError;
use ottla_record::{Compression, TransactionEnd};
use ottla_replication::Partition;
use ottla_storage::Offload;
use ottla_types::machine::Machine;
use ottla_types::{
    Clock, ErrorCode, LeaderEpoch, Monotonic, Offset, ProducerIdAndEpoch, TimestampMs,
};

use active::{Active, Decided};
pub use replay::replay_stopped;

/// A request that waits for a response. A shard never reuses a number. Other shards, and the same
/// partition in a later leader epoch, have their own numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// A machine whose log is a partition of an internal topic.
///
/// The records of one decision are one batch: all are stored, or none. If the append is refused,
/// nothing changes, and only the current request gets the error. A request without a reply in its
/// own decision is parked, and a later decision answers it, once.
pub trait ShardMachine:
    Machine<Reply = (RequestId, Self::Response), Effect: Send> + Send + Sync + 'static
{
    /// The response to a request.
    type Response: Send + 'static;

    /// False if the topic only has the name of the machine's own. It gets no shards then.
    fn is_own_topic(_: &Topic) -> bool {
        true
    }

    /// True if that response does no harm when a deposed coordinator sends it (rule `confirmation`).
    fn may_be_stale(_: &Self::Response) -> bool {
        false
    }

    /// True if the broker only reports something with that command. Its response may then be stale too.
    fn is_notification(_: &Self::Command) -> bool {
        false
    }

    /// Encodes a record as key and value. A tombstone has no value.
    fn encode(record: &Self::Record) -> (Bytes, Option<Bytes>);

    /// Decodes a stored record. Returns `None` for kinds that this version does not use (Kafka
    /// skips those too).
    ///
    /// # Errors
    /// The record is damaged, so the partition cannot be loaded.
    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self::Record>, DecodeError>;

    /// The transaction that a record is part of. All records of a decision must be part of the same.
    fn framing(_: &Self::Record) -> Framing {
        Framing::Plain
    }

    /// Makes the record that was stored in a producer's transaction from the decoded one.
    fn in_transaction(_: ProducerIdAndEpoch, record: Self::Record) -> Self::Record {
        record
    }

    /// Makes the record for a marker in the log, if the machine keeps what transactions write.
    fn transaction_ended(_: TransactionEnd) -> Option<Self::Record> {
        None
    }

    /// Says where in the log the record lies that is applied next. The records after it follow without
    /// gaps, until this is called again. For a machine that prunes its log.
    fn next_record_is_at(&mut self, _: Offset) {}

    /// Says by which time things expire in the next [`Self::loaded`] or [`Self::tick`]: the cluster's, if this node's
    /// clock is ahead. For a machine that gives up what is old.
    fn expire_by(&mut self, _: TimestampMs) {}

    /// The time when the next [`Self::tick`] is due.
    fn next_deadline(&self) -> Option<Monotonic>;

    /// The command for deadlines that have passed.
    fn tick() -> Self::Command;

    /// The command after the log was replayed: all deadlines start again.
    fn loaded() -> Self::Command;

    /// The command for new cluster metadata: sent after `loaded`, then on each change.
    fn metadata_changed(image: Arc<Image>) -> Self::Command;
}

/// The place of a decision's records in producers' transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Framing {
    /// They are part of none.
    Plain,
    /// They count once this producer's transaction is committed.
    Transaction(ProducerIdAndEpoch),
    /// The only record is the marker that ends a transaction.
    Marker(TransactionEnd),
}

/// The settings of shards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardOptions {
    /// The longest time that a response waits for the high watermark (`offsets.commit.timeout.ms`).
    pub commit_timeout: Duration,
    /// The bytes of the log that are read at once during a replay (`offsets.load.buffer.size`).
    pub load_buffer_bytes: usize,
    /// The compression of records (`offsets.topic.compression.codec`).
    pub compression: Compression,
}

impl Default for ShardOptions {
    fn default() -> Self {
        Self {
            commit_timeout: Duration::from_secs(5),
            load_buffer_bytes: 5 * 1024 * 1024,
            compression: Compression::None,
        }
    }
}

/// Receives a machine's effects once the decision is committed. It is called under the shard's
/// lock, so it must not block or call the shard.
pub type Perform<M> = Arc<dyn Fn(<M as Machine>::Effect) + Send + Sync>;

/// The interfaces of a shard to the outside.
#[derive(Debug, Clone)]
pub struct ShardSeams {
    pub clock: Arc<dyn Clock>,
    /// The threads that replay the log.
    pub offload: Arc<dyn Offload>,
}

enum State<M: ShardMachine> {
    Loading,
    Active(Box<Active<M>>),
    Failed,
    Closed,
}

impl<M: ShardMachine> State<M> {
    fn refusal(&self) -> ErrorCode {
        match self {
            State::Loading => ErrorCode::CoordinatorLoadInProgress,
            // As in Kafka, a partition that cannot be loaded has no coordinator here.
            State::Active(_) | State::Failed | State::Closed => ErrorCode::NotCoordinator,
        }
    }
}

/// One partition of an internal topic, for one leader epoch in which this broker leads it.
pub struct Shard<M: ShardMachine> {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    seams: ShardSeams,
    options: ShardOptions,
    perform: Perform<M>,
    state: Mutex<State<M>>,
    /// Wakes the task, because a response is held or a deadline has moved closer.
    wake: Notify,
}

impl<M: ShardMachine> std::fmt::Debug for Shard<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shard")
            .field("partition", &self.partition)
            .field("leader_epoch", &self.leader_epoch)
            .finish_non_exhaustive()
    }
}

impl<M: ShardMachine> Shard<M> {
    /// Makes the shard of `partition` for `leader_epoch`. It is loading until it runs.
    pub fn new(
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        seams: ShardSeams,
        options: ShardOptions,
        perform: Perform<M>,
    ) -> Arc<Self> {
        Arc::new(Self {
            partition,
            leader_epoch,
            seams,
            options,
            perform,
            state: Mutex::new(State::Loading),
            wake: Notify::new(),
        })
    }

    /// The leader epoch that it serves.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Decides the command that `make` returns at once, on metadata as new as `image`: the client may
    /// have seen them. The response comes once everything that it was based on is committed.
    /// Dropping it ends the wait, but does not undo the decision.
    ///
    /// # Errors
    /// COORDINATOR_LOAD_IN_PROGRESS; NOT_COORDINATOR if the leadership is lost or may be;
    /// COORDINATOR_NOT_AVAILABLE if the ISR is too small or the high watermark stands still for
    /// `offsets.commit.timeout.ms`; UNKNOWN_SERVER_ERROR if the records do not fit into the log.
    pub fn submit(
        self: &Arc<Self>,
        image: &Arc<Image>,
        make: impl FnOnce(RequestId) -> M::Command,
    ) -> Submission<M> {
        let confirm = || self.partition.confirm_leader_epoch(self.leader_epoch).shared();
        let entered = self.enter(image, make).map(|decided| Entered {
            shard: Arc::clone(self),
            id: decided.id,
            receiver: decided.receiver,
            confirmation: decided.needs_confirmation.then(confirm),
            responded: false,
        });
        Submission { entered }
    }

    fn enter(
        &self,
        image: &Arc<Image>,
        make: impl FnOnce(RequestId) -> M::Command,
    ) -> Result<Decided<M>, ErrorCode> {
        self.partition.check_live().map_err(refusal::of)?;
        let (entered, over, look_again) = self.with_active(|active| {
            let now = self.seams.now();
            // If the log refuses the records that follow from it, the task tries that again.
            let learned = active.learn(now, image);
            let entered = learned.and_then(|()| active.request(now, make));
            let over = active.release(self.is_live()).is_err();
            (entered, over, active.needs_the_task())
        })?;
        if over {
            self.close();
        } else if look_again {
            self.wake.notify_one();
        }
        entered
    }

    /// Runs `run` on the active machine; an error if there is none. After a panic inside, the state
    /// is [`State::Failed`], so a half-made change is never visible.
    fn with_active<T>(&self, run: impl FnOnce(&mut Active<M>) -> T) -> Result<T, ErrorCode> {
        let mut state = self.state.lock();
        match std::mem::replace(&mut *state, State::Failed) {
            State::Active(mut active) => {
                let result = run(&mut active);
                *state = State::Active(active);
                Ok(result)
            }
            other => {
                *state = other;
                Err(state.refusal())
            }
        }
    }

    /// Calls `look` with the current machine. Returns none if the machine has not caught up with
    /// its log, or if the leadership is lost.
    pub fn look<T>(&self, look: impl FnOnce(&M) -> T) -> Option<T> {
        self.with_active(|active| look(active.machine())).ok()
    }

    fn is_live(&self) -> bool {
        self.partition.check_live().is_ok()
    }

    /// True if the shard belongs to this very replica. A topic that was created again has new ones.
    pub fn is_of(&self, partition: &Arc<Partition>) -> bool {
        Arc::ptr_eq(&self.partition, partition)
    }

    /// Stops serving because of an error. Waiting requests get NOT_COORDINATOR.
    pub fn fail(&self) {
        self.become_state(State::Failed);
    }

    /// Ends the shard with its leader epoch. Waiting requests get NOT_COORDINATOR.
    pub fn close(&self) {
        self.become_state(State::Closed);
        self.wake.notify_one();
    }

    fn become_state(&self, next: State<M>) {
        let mut state = self.state.lock();
        let before = match &*state {
            State::Closed => return,
            State::Loading | State::Active(_) | State::Failed => {
                std::mem::replace(&mut *state, next)
            }
        };
        drop(state);
        // Without the lock, because this may free whole groups and wake the requests that wait for
        // them.
        drop(before);
    }
}

impl ShardSeams {
    fn now(&self) -> ottla_types::machine::Now {
        ottla_types::machine::Now {
            monotonic: self.clock.monotonic(),
            wall: self.clock.stamp_time(),
        }
    }
}

type Receiver<M> = oneshot::Receiver<Result<<M as ShardMachine>::Response, ErrorCode>>;

/// A submitted request: see [`Shard::submit`].
#[must_use]
pub struct Submission<M: ShardMachine> {
    entered: Result<Entered<M>, ErrorCode>,
}

/// A waiting request. Dropping it gives up its place.
struct Entered<M: ShardMachine> {
    shard: Arc<Shard<M>>,
    id: RequestId,
    receiver: Receiver<M>,
    /// None if it has come, or is not needed. `Shared` only makes it `Sync`.
    confirmation: Option<Shared<BoxFuture<'static, bool>>>,
    responded: bool,
}

impl<M: ShardMachine> Submission<M> {
    /// A request that was refused before it reached a shard.
    pub fn refused(error: ErrorCode) -> Self {
        Self { entered: Err(error) }
    }
}

impl<M: ShardMachine> Future for Submission<M> {
    type Output = Result<M::Response, ErrorCode>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.entered {
            Err(error) => Poll::Ready(Err(*error)),
            Ok(entered) => {
                if let Some(confirmation) = &mut entered.confirmation {
                    if !ready!(confirmation.poll_unpin(context)) {
                        return Poll::Ready(Err(ErrorCode::NotCoordinator));
                    }
                    entered.confirmation = None;
                }
                let response = ready!(Pin::new(&mut entered.receiver).poll(context));
                entered.responded = true;
                // The sender is gone if the shard has ended.
                Poll::Ready(response.unwrap_or(Err(ErrorCode::NotCoordinator)))
            }
        }
    }
}

impl<M: ShardMachine> Drop for Entered<M> {
    fn drop(&mut self) {
        if !self.responded {
            // Without an active machine there is no place to give up, so the error does not matter.
            self.shard.with_active(|active| active.leave(self.id)).unwrap_or_default();
        }
    }
}
