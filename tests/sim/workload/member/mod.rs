//! A member of a consumer group. It reads the partitions that the group gives it, from the group's
//! committed offsets on, and commits its own progress. Now and then it falls asleep, and then goes
//! on as if nothing had happened.
//!
//! - [`classic`], [`consumer`]: the protocols by which it is a member
//! - [`offsets`]: commits and fetches offsets

mod classic;
mod consumer;
mod offsets;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_types::{ErrorCode, Offset, Random};
use uuid::Uuid;

use super::consumer::Reader;
use super::{Surroundings, TOPIC};
use crate::checker::history::{Action, Group, Log, Process};
use crate::client::Client;

/// The time without a sign of life after which the group goes on without a member.
pub const SESSION: Duration = Duration::from_millis(600);

/// The time for which the others wait for a member in a rebalance.
const REBALANCE: Duration = Duration::from_millis(800);

/// The time between two heartbeats.
const HEARTBEAT: Duration = Duration::from_millis(100);

/// The longest sleep, in milliseconds. Some last longer than the session.
const NAP_MS: u64 = 1_500;

/// The pause before a coordinator is asked again.
const AGAIN: Duration = Duration::from_millis(30);

/// The protocol by which a group has members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// The members join in generations, and one of them assigns.
    Classic,
    /// The coordinator assigns (KIP-848).
    Consumer,
}

/// The reason why a member cannot go on as it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Setback {
    /// The broker does not coordinate the group, or does not answer.
    NoCoordinator,
    /// It has to join again, with the same member id.
    Rejoin,
    /// It is no longer a member.
    Forgotten,
}

impl Setback {
    fn of(code: i16) -> Result<(), Setback> {
        match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => Ok(()),
            Some(ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration) => {
                Err(Setback::Rejoin)
            }
            Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch) => {
                Err(Setback::Forgotten)
            }
            _ => Err(Setback::NoCoordinator),
        }
    }
}

struct Member {
    name: String,
    process: Process,
    around: Surroundings,
    random: Arc<dyn Random>,
    client: Client,
    protocol: Protocol,
    coordinator: Option<HostPort>,
    /// The member id; empty: none yet.
    id: String,
    /// The generation or the member epoch; 0: none.
    epoch: i32,
    topic_id: Uuid,
    /// Its partitions of the topic.
    readers: BTreeMap<i32, Reader>,
    beaten: Duration,
}

/// Reads until `until`, and leaves the group.
pub async fn run(
    around: Surroundings,
    number: u32,
    protocol: Protocol,
    until: Duration,
) -> turmoil::Result {
    let name = format!("m{number}");
    let mut member = Member {
        process: around.recorder.process(&name),
        random: around.random(&name),
        client: around.client(&name),
        protocol,
        coordinator: None,
        id: String::new(),
        epoch: 0,
        topic_id: Uuid::nil(),
        readers: BTreeMap::new(),
        beaten: Duration::ZERO,
        name,
        around,
    };
    while member.now() < until {
        let Some((topic_id, _)) = member.client.leader(TOPIC, 0).await else {
            tokio::time::sleep(AGAIN).await;
            continue;
        };
        member.topic_id = topic_id;
        let turn = match member.epoch {
            0 => member.join().await,
            _ => member.turn().await?,
        };
        if let Err(setback) = turn {
            member.suffer(setback).await;
        }
    }
    member.leave().await;
    Ok(())
}

impl Member {
    fn now(&self) -> Duration {
        self.around.trace.now()
    }

    /// All members of one protocol are in one group.
    fn group(&self) -> (Group, &'static str) {
        match self.protocol {
            Protocol::Classic => (Group(0), "readers"),
            Protocol::Consumer => (Group(1), "consumers"),
        }
    }

    async fn coordinator(&mut self) -> Result<HostPort, Setback> {
        if let Some(known) = &self.coordinator {
            return Ok(known.clone());
        }
        let keys = vec![self.group().1.into()];
        let request = FindCoordinatorRequest { coordinator_keys: keys, ..Default::default() };
        let address = self.client.any();
        let response = tokio::time::timeout(SESSION, self.client.ask(&address, &request)).await;
        let answer = response.ok().and_then(Result::ok).ok_or(Setback::NoCoordinator)?;
        let found = answer.coordinators.into_iter().next().ok_or(Setback::NoCoordinator)?;
        Setback::of(found.error_code)?;
        let port = u16::try_from(found.port).unwrap_or_default();
        let found = HostPort::new(found.host.to_string(), port);
        self.coordinator = Some(found.clone());
        Ok(found)
    }

    async fn join(&mut self) -> Result<(), Setback> {
        let coordinator = self.coordinator().await?;
        let given = match self.protocol {
            Protocol::Classic => self.join_classic(&coordinator).await?,
            Protocol::Consumer => self.heartbeat_consumer(&coordinator).await?,
        };
        self.beaten = self.now();
        let taken = self.take(given).await;
        if taken.is_err() {
            // It does not know where to begin.
            self.lose_all();
        }
        taken
    }

    /// Reads something, unless something else is due.
    async fn turn(&mut self) -> Result<Result<(), Setback>, Box<dyn std::error::Error>> {
        if self.random.below(400) == 0 {
            let nap = Duration::from_millis(self.random.below(NAP_MS));
            self.around.trace.note(&self.name, format_args!("sleeps for {nap:?}"));
            tokio::time::sleep(nap).await;
            return Ok(self.commit().await);
        }
        if self.now() >= self.beaten + HEARTBEAT {
            return Ok(self.heartbeat().await);
        }
        if self.random.below(20) == 0 {
            return Ok(self.commit().await);
        }
        let place = self.random.below(self.readers.len().max(1) as u64);
        let reader = self.readers.iter_mut().nth(usize::try_from(place).unwrap_or(0));
        let Some((&partition, reader)) = reader else {
            tokio::time::sleep(AGAIN).await;
            return Ok(Ok(()));
        };
        match self.client.leader(TOPIC, partition).await {
            Some((topic_id, leader)) => {
                reader.poll(&mut self.client, topic_id, &leader).await?;
            }
            None => tokio::time::sleep(AGAIN).await,
        }
        Ok(Ok(()))
    }

    async fn heartbeat(&mut self) -> Result<(), Setback> {
        let coordinator = self.coordinator().await?;
        match self.protocol {
            Protocol::Classic => self.heartbeat_classic(&coordinator).await?,
            Protocol::Consumer => {
                let given = self.heartbeat_consumer(&coordinator).await?;
                self.take(given).await?;
            }
        }
        self.beaten = self.now();
        Ok(())
    }

    /// Takes over a new assignment, if there is one. Partitions that it loses are committed first;
    /// new ones are read from the group's committed offsets on.
    async fn take(&mut self, given: Option<BTreeSet<i32>>) -> Result<(), Setback> {
        let Some(given) = given else { return Ok(()) };
        if self.readers.keys().any(|had| !given.contains(had)) {
            // If that fails, the next member reads those records again.
            _ = self.commit().await;
            self.readers.retain(|had, _| given.contains(had));
        }
        let new: Vec<i32> =
            given.iter().copied().filter(|new| !self.readers.contains_key(new)).collect();
        if new.is_empty() {
            return Ok(());
        }
        let log = |partition: &i32| self.around.recorder.log(self.topic_id, *partition);
        let (group, _) = self.group();
        let logs: BTreeSet<Log> = new.iter().map(log).collect();
        let all = given.iter().map(log).collect();
        let positions = self.committed(&new).await?;
        self.note(Action::Own { group, epoch: self.epoch, logs });
        self.note(Action::Assign { logs: all, subscribed: true });
        for (partition, offset) in positions {
            let offset = offset.unwrap_or(Offset::ZERO);
            let around = self.around.clone();
            self.readers
                .insert(partition, Reader::new(around, self.process, TOPIC, partition, offset));
        }
        let what = format_args!("has {given:?} in epoch {}", self.epoch);
        self.around.trace.note(&self.name, what);
        Ok(())
    }

    async fn suffer(&mut self, setback: Setback) {
        match setback {
            Setback::NoCoordinator => {
                if let Some(address) = self.coordinator.take() {
                    self.client.hang_up(&address);
                }
                tokio::time::sleep(AGAIN).await;
            }
            Setback::Rejoin => {
                _ = self.commit().await;
                self.lose_all();
            }
            Setback::Forgotten => {
                self.id.clear();
                self.lose_all();
            }
        }
    }

    fn lose_all(&mut self) {
        if !std::mem::take(&mut self.readers).is_empty() {
            self.around.trace.note(&self.name, "has nothing any more");
        }
        self.epoch = 0;
    }

    async fn leave(&mut self) {
        _ = self.commit().await;
        let Some(coordinator) = self.coordinator.clone() else { return };
        match self.protocol {
            Protocol::Classic => self.leave_classic(&coordinator).await,
            Protocol::Consumer => self.leave_consumer(&coordinator).await,
        }
    }

    fn note(&self, action: Action) {
        let place = self.around.recorder.begin(self.process, action);
        self.around.recorder.end(place, |_| {});
    }
}
