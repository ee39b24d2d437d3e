//! One life of a worker: what its heartbeats and its sessions share.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_types::Random;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::queues::scene::Scene;
use crate::workload::{Surroundings, TOPIC};

/// The pause before something is looked at or tried again.
pub const AGAIN: Duration = Duration::from_millis(25);

pub struct Member<'a> {
    pub around: &'a Surroundings,
    pub scene: &'a Scene,
    pub random: Arc<dyn Random>,
    /// Its number in the history.
    pub number: u32,
    pub name: String,
    pub id: String,
    /// The version of its ShareFetch and ShareAcknowledge. Version 1 has no renewals and no modes.
    pub version: i16,
    /// True in the mode `record_limit`.
    pub is_strict: bool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    topic_id: Uuid,
    assignment: BTreeSet<i32>,
    /// The node that leads each partition.
    leaders: BTreeMap<i32, i32>,
    /// False once a broker has given reason to doubt them.
    knows_leaders: bool,
    stalls_until: Duration,
    is_leaving: bool,
}

/// Returns the address of a node.
pub fn address(node: i32) -> HostPort {
    HostPort::new(format!("n{node}"), 9092)
}

impl<'a> Member<'a> {
    pub fn new(around: &'a Surroundings, scene: &'a Scene, worker: u32) -> Member<'a> {
        let number = scene.number();
        let name = format!("w{worker}.{number}");
        let random = around.random(&name);
        let version = if random.below(5) == 0 { 1 } else { 2 };
        let is_strict = version > 1 && random.below(2) == 0;
        let (id, state) = (random.uuid().to_string(), Mutex::default());
        Member { around, scene, random, number, name, id, version, is_strict, state }
    }

    pub fn note(&self, what: impl Display) {
        self.around.trace.note(&self.name, what);
    }

    /// True once in `count` times.
    pub fn one_of(&self, count: u64) -> bool {
        self.random.below(count) == 0
    }

    pub fn topic_id(&self) -> Uuid {
        self.state.lock().topic_id
    }

    pub fn assign(&self, partitions: BTreeSet<i32>) {
        let mut state = self.state.lock();
        if state.assignment != partitions {
            self.note(format_args!("is assigned {partitions:?}"));
            state.assignment = partitions;
        }
    }

    /// Returns the partitions that it is to fetch from that node.
    pub fn partitions_on(&self, node: i32) -> BTreeSet<i32> {
        let state = self.state.lock();
        let is_there = |it: &i32| !state.is_leaving && state.leaders.get(it) == Some(&node);
        state.assignment.iter().copied().filter(is_there).collect()
    }

    pub fn doubt_leaders(&self) {
        self.state.lock().knows_leaders = false;
    }

    /// Looks for the leaders whenever they are in doubt, and now and then without a reason.
    pub async fn follow_leaders(&self) -> Infallible {
        let mut client = self.around.client(&format!("{}.metadata", self.name));
        loop {
            let is_known = std::mem::replace(&mut self.state.lock().knows_leaders, true);
            if !is_known || self.one_of(8) {
                client.forget(TOPIC);
                let added = self.scene.progress.lock().added_partitions;
                for partition in 0..self.around.plan.partitions + added {
                    let found = client.leader(TOPIC, partition).await;
                    self.learn(partition, found);
                }
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    fn learn(&self, partition: i32, found: Option<(Uuid, HostPort)>) {
        let Some((topic_id, leader)) = found else { return self.doubt_leaders() };
        let node = (1..=self.around.nodes).find(|node| address(*node) == leader);
        let mut state = self.state.lock();
        state.topic_id = topic_id;
        state.leaders.extend(node.map(|node| (partition, node)));
    }

    /// Sends nothing for a while. Its connections stay.
    pub fn stall(&self, time: Duration) {
        self.note(format_args!("stalls for {time:?}"));
        self.state.lock().stalls_until = self.around.trace.now() + time;
    }

    /// Waits for the end of a stall.
    pub async fn awake(&self) {
        let left = self.state.lock().stalls_until.saturating_sub(self.around.trace.now());
        if !left.is_zero() {
            tokio::time::sleep(left).await;
        }
    }

    pub fn begin_to_leave(&self) {
        self.state.lock().is_leaving = true;
    }

    pub fn is_leaving(&self) -> bool {
        self.state.lock().is_leaving
    }
}
