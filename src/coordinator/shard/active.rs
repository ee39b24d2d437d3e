//! The machine and the requests that wait for it: decide, append, apply, hold, release.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tokio::sync::oneshot;

use super::{Perform, Receiver, RequestId, ShardMachine, ShardOptions, batch, refusal};
use ottla_metadata::Image;
use ottla_replication::Partition;
use ottla_types::machine::Now;
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic, Offset, TimestampMs};

type ResponseResult<M> = Result<<M as ShardMachine>::Response, ErrorCode>;

/// A response that must wait until the log is committed up to `end`.
struct HeldResponse<M: ShardMachine> {
    id: RequestId,
    response: M::Response,
    end: Offset,
    /// The time to give up. Later responses have later deadlines and ends.
    deadline: Monotonic,
}

/// A request after its decision.
pub(super) struct Decided<M: ShardMachine> {
    pub id: RequestId,
    pub receiver: Receiver<M>,
    /// True if the response must not be stale, and no commit will show that.
    pub needs_confirmation: bool,
}

/// A machine that has caught up with its log.
pub(super) struct Active<M: ShardMachine> {
    machine: M,
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    options: ShardOptions,
    perform: Perform<M>,
    /// The offset after the last record that was applied.
    end: Offset,
    /// The log was synced up to here at the last release. A sync that has ended since wakes nobody.
    synced: Offset,
    last_request: u64,
    /// The version of the newest metadata that the machine was given.
    metadata_version: Option<u64>,
    waiting: BTreeMap<RequestId, oneshot::Sender<ResponseResult<M>>>,
    held: VecDeque<HeldResponse<M>>,
    /// The effects to perform once the log is committed up to the given offset.
    effects: VecDeque<(Offset, M::Effect)>,
    /// The time when the task wakes by itself.
    armed: Option<Monotonic>,
}

impl<M: ShardMachine> Active<M> {
    pub(super) fn new(
        machine: M,
        end: Offset,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        options: ShardOptions,
        perform: Perform<M>,
    ) -> Self {
        Self {
            machine,
            partition,
            leader_epoch,
            options,
            perform,
            end,
            synced: Offset::ZERO,
            last_request: 0,
            metadata_version: None,
            waiting: BTreeMap::new(),
            held: VecDeque::new(),
            effects: VecDeque::new(),
            armed: None,
        }
    }

    /// Decides a client's request. The receiver gets the response.
    pub(super) fn request(
        &mut self,
        now: Now,
        make: impl FnOnce(RequestId) -> M::Command,
    ) -> Result<Decided<M>, ErrorCode> {
        self.last_request += 1;
        let id = RequestId(self.last_request);
        let (sender, receiver) = oneshot::channel();
        self.waiting.insert(id, sender);
        let (end, earlier) = (self.end, self.held.len());
        let command = make(id);
        let is_notification = M::is_notification(&command);
        match self.decide(now, command) {
            Ok(()) => {
                let read = self.held.range(earlier..).find(|held| held.id == id && held.end == end);
                let needs_confirmation =
                    !is_notification && read.is_some_and(|it| !M::may_be_stale(&it.response));
                Ok(Decided { id, receiver, needs_confirmation })
            }
            Err(error) => {
                self.waiting.remove(&id);
                Err(error)
            }
        }
    }

    /// Gives new cluster metadata to the machine, unless it has newer ones.
    pub(super) fn learn(&mut self, now: Now, image: &Arc<Image>) -> Result<(), ErrorCode> {
        if self.metadata_version.is_none_or(|known| known < image.version()) {
            self.decide(now, M::metadata_changed(Arc::clone(image)))?;
            self.metadata_version = Some(image.version());
        }
        Ok(())
    }

    /// Decides `command`. If the log refuses the records, nothing changes.
    pub(super) fn decide(&mut self, now: Now, command: M::Command) -> Result<(), ErrorCode> {
        let decision = self.machine.decide(now, command);
        if !decision.records.is_empty() {
            self.append(now, &decision.records)?;
            for record in &decision.records {
                self.machine.apply(record);
            }
        }
        for note in decision.notes {
            self.machine.note(note);
        }
        self.effects.extend(decision.effects.into_iter().map(|effect| (self.end, effect)));
        let (end, deadline) = (self.end, now.monotonic.plus(self.options.commit_timeout));
        for (id, response) in decision.replies {
            if self.waiting.contains_key(&id) {
                self.held.push_back(HeldResponse { id, response, end, deadline });
            }
        }
        Ok(())
    }

    fn append(&mut self, now: Now, records: &[M::Record]) -> Result<(), ErrorCode> {
        let partition = self.partition.topic_partition();
        let batch = batch::encode::<M>(records, now.wall, self.options.compression);
        let (batch, origin) = batch.map_err(|error| {
            tracing::error!(%partition, %error, "a coordinator's records fit into no batch");
            ErrorCode::UnknownServerError
        })?;
        match self.partition.produce_in_epoch(batch, self.leader_epoch, origin) {
            Ok(produced) => {
                self.end = produced.next_offset;
                self.machine.next_record_is_at(produced.base_offset);
                Ok(())
            }
            Err(error) => {
                ottla_types::reached!("groups: a coordinator's write is refused");
                tracing::debug!(%partition, %error, "a coordinator's records were not taken");
                Err(refusal::of(error.code))
            }
        }
    }

    /// Sends the responses whose records are committed, or NOT_COORDINATOR instead if the broker is
    /// not `live`. Also performs the effects that are due.
    ///
    /// # Errors
    /// The leadership is lost.
    pub(super) fn release(&mut self, live: bool) -> Result<(), LeadershipLost> {
        self.synced = self.partition.log().flushed_offset();
        let committed =
            self.partition.committed_in_epoch(self.leader_epoch).map_err(|_| LeadershipLost)?;
        while let Some(held) = self.held.pop_front_if(|held| held.end <= committed) {
            let response = if live { Ok(held.response) } else { Err(ErrorCode::NotCoordinator) };
            self.respond(held.id, response);
        }
        while let Some((_, effect)) = self.effects.pop_front_if(|(end, _)| *end <= committed) {
            (self.perform)(effect);
        }
        Ok(())
    }

    /// Gives up the responses that have waited for too long.
    pub(super) fn expire(&mut self, now: Monotonic) {
        while let Some(held) = self.held.pop_front_if(|held| held.deadline <= now) {
            ottla_types::reached!("groups: a coordinator's write times out uncommitted");
            self.respond(held.id, Err(refusal::of(ErrorCode::RequestTimedOut)));
        }
    }

    /// Answers all held requests with `error`.
    pub(super) fn refuse_held(&mut self, error: ErrorCode) {
        while let Some(held) = self.held.pop_front() {
            ottla_types::reached!("groups: a coordinator's sync fails held responses");
            self.respond(held.id, Err(error));
        }
    }

    fn respond(&mut self, id: RequestId, response: ResponseResult<M>) {
        if let Some(sender) = self.waiting.remove(&id) {
            // The client may have gone at this very moment.
            let _ = sender.send(response);
        }
    }

    /// Drops a request that no client waits for any more.
    pub(super) fn leave(&mut self, id: RequestId) {
        self.waiting.remove(&id);
    }

    /// The time when the machine's next tick is due.
    pub(super) fn tick_due(&self) -> Option<Monotonic> {
        self.machine.next_deadline()
    }

    /// The deadline of the first held response.
    pub(super) fn first_expiry(&self) -> Option<Monotonic> {
        self.held.front().map(|held| held.deadline)
    }

    /// True if a held response or an effect waits for appended records to be synced on this broker.
    pub(super) fn needs_sync(&self) -> bool {
        let awaited = self.held.back().map(|it| it.end).max(self.effects.back().map(|it| it.0));
        self.partition.flushes_before_ack() && awaited.is_some_and(|end| end > self.synced)
    }

    /// Notes that the task wakes by itself at `armed`.
    pub(super) fn arm(&mut self, armed: Option<Monotonic>) {
        self.armed = armed;
    }

    /// True if the task has to wake earlier than planned.
    pub(super) fn needs_the_task(&self) -> bool {
        let due = earliest(self.tick_due(), self.first_expiry());
        let sooner = match (due, self.armed) {
            (Some(due), Some(armed)) => due < armed,
            (due, armed) => due.is_some() && armed.is_none(),
        };
        sooner || self.needs_sync()
    }

    #[cfg(test)]
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.waiting.len(), self.held.len())
    }

    pub(super) fn machine(&self) -> &M {
        &self.machine
    }

    /// Nothing is old while the cluster's time is unknown.
    pub(super) fn expire_by(&mut self, time: Option<TimestampMs>) {
        self.machine.expire_by(time.unwrap_or(TimestampMs(0)));
    }
}

/// This broker no longer leads the partition, or leads it in a new leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LeadershipLost;

/// The earlier of two times, either of which may be missing.
pub(super) fn earliest(one: Option<Monotonic>, other: Option<Monotonic>) -> Option<Monotonic> {
    one.into_iter().chain(other).min()
}
