//! Runs a group machine as its shell does. The log accepts everything, and the clocks only move
//! when told.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod admin;
mod foreign;
pub(super) mod topics;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::group::GroupConfig;
use crate::group::command::{Client, Command, Effect, GroupRequest, GroupResponse};
use crate::group::encoding::{decode, encode};
use crate::group::rebalance::Rebalance;
use crate::group::record::GroupRecord;
use crate::group::state::GroupMachine;
use crate::shard::RequestId;
use ottla_types::TimestampMs;
use ottla_types::clock::Monotonic;
use ottla_types::machine::{Machine, Now};

/// A machine and its surroundings.
pub(in crate::group) struct Bench {
    pub machine: GroupMachine,
    pub now: Now,
    /// All records so far, in order.
    pub log: Vec<GroupRecord>,
    /// All effects so far, in order.
    pub effects: Vec<Effect>,
    /// Requests without a response so far.
    pub parked: BTreeSet<RequestId>,
    responses: BTreeMap<RequestId, GroupResponse>,
    last_request_id: u64,
}

impl Bench {
    /// A machine that has loaded an empty log, with Kafka's default settings.
    pub fn new() -> Self {
        Self::with(GroupConfig::default())
    }

    /// A machine that has loaded an empty log.
    pub fn with(config: GroupConfig) -> Self {
        Self::replaying(config, &[])
    }

    /// A machine that has loaded `log`.
    pub fn replaying(config: GroupConfig, log: &[GroupRecord]) -> Self {
        let mut machine = GroupMachine::new(Arc::new(config));
        for record in log {
            machine.apply(record);
        }
        let now = Now {
            monotonic: Monotonic(Duration::from_secs(1000)),
            wall: TimestampMs(1_700_000_000_000),
        };
        let mut bench = Self {
            machine,
            now,
            log: log.to_vec(),
            effects: Vec::new(),
            parked: BTreeSet::new(),
            responses: BTreeMap::new(),
            last_request_id: 0,
        };
        bench.run(Command::Loaded);
        bench
    }

    /// The machine after a replay of the log, with the deadlines that follow from it.
    pub fn replayed(&self) -> GroupMachine {
        let mut machine = GroupMachine::new(self.machine.config.clone());
        for record in &self.log {
            machine.apply(record);
        }
        machine
    }

    /// Moves the coordinator: everything that was not in the log is lost, as are parked requests.
    pub fn fail_over(&mut self) {
        self.machine = self.replayed();
        self.parked.clear();
        self.run(Command::Loaded);
    }

    /// The last record of each key, through its bytes, without tombstones.
    pub fn compacted(&self) -> Vec<GroupRecord> {
        let mut keys = BTreeSet::new();
        let mut last: Vec<_> =
            self.log.iter().rev().map(encode).filter(|(key, _)| keys.insert(key.clone())).collect();
        last.reverse();
        last.retain(|(_, value)| value.is_some());
        last.into_iter().map(|(key, value)| decode(key, value).unwrap().unwrap()).collect()
    }

    /// Runs a command and applies the decision.
    pub fn run(&mut self, command: Command) {
        let decision = self.machine.decide(self.now, command);
        for record in &decision.records {
            self.machine.apply(record);
        }
        for note in decision.notes {
            self.machine.note(note);
        }
        for (request, response) in decision.replies {
            assert!(self.parked.remove(&request), "{request:?} was answered twice: {response:?}");
            self.responses.insert(request, response);
        }
        self.log.extend(decision.records);
        self.effects.extend(decision.effects);
    }

    /// Sends a request of `client`. If it makes a member id, that ends in the request's number.
    pub fn ask<R>(
        &mut self,
        client: &str,
        version: i16,
        body: R,
        command: impl FnOnce(GroupRequest<R>) -> Command,
    ) -> RequestId {
        self.last_request_id += 1;
        let request_id = RequestId(self.last_request_id);
        self.parked.insert(request_id);
        self.run(command(GroupRequest {
            describable: Default::default(),
            request_id,
            client: Client { id: Arc::from(client), host: Arc::from("/127.0.0.1") },
            version,
            fresh: Uuid::from_u128(u128::from(self.last_request_id)),
            body,
        }));
        request_id
    }

    /// Takes the response to a request, if there is one.
    pub fn response(&mut self, request: RequestId) -> Option<GroupResponse> {
        self.responses.remove(&request)
    }

    /// Lets time pass, and runs each tick when it is due.
    pub fn pass(&mut self, time: Duration) {
        let end = self.now.monotonic.plus(time);
        let mut ticks = 0;
        while let Some(due) = self.machine.next_deadline().filter(|due| *due <= end) {
            self.move_to(due.max(self.now.monotonic));
            self.run(Command::Tick);
            ticks += 1;
            assert!(ticks < 1_000_000, "ticks do not help: still due at {due:?}");
        }
        self.move_to(end);
    }

    fn move_to(&mut self, monotonic: Monotonic) {
        let step = monotonic.since(self.now.monotonic);
        self.now.monotonic = monotonic;
        self.now.wall.0 += i64::try_from(step.as_millis()).unwrap();
    }

    /// All rebalances so far.
    pub fn rebalances(&self) -> Vec<Rebalance> {
        let rebalances = self.effects.iter().filter_map(|effect| match effect {
            Effect::Rebalanced(rebalance) => Some(rebalance.clone()),
            Effect::ChangeShareState(_) | Effect::AssignTasks(_) => None,
        });
        rebalances.collect()
    }
}
