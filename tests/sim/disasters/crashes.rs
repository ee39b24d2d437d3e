//! Kills the nodes that the operator names, and others at random calls to their disks. Starts them again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_storage::Operation;
use ottla_types::Random;
use ottla_types::random::SeededRandom;
use parking_lot::Mutex;
use turmoil::Sim;

use crate::workload::recorder::Recorder;
use crate::world::machine::Machine;
use crate::world::network::Power;

/// A doomed node makes at most so many more calls to its disk.
const MOST_CALLS: u64 = 150;

/// What the operator wants.
#[derive(Debug, Default)]
pub struct Orders {
    /// The machines that stay down.
    pub down: BTreeSet<String>,
    /// The letters of the clusters whose nodes crash.
    pub crashing: BTreeSet<char>,
    /// The cluster whose nodes die together, and the number of steps that it has left.
    pub countdown: Option<(char, u64)>,
}

pub struct Crashes {
    pub orders: Arc<Mutex<Orders>>,
    machines: Vec<Arc<Machine>>,
    random: SeededRandom,
    recorder: Arc<Recorder>,
    /// The dead machines, and when they may start again.
    dead: BTreeMap<String, Duration>,
    /// For each cluster, the time at which the next node is doomed.
    next: BTreeMap<char, Duration>,
    /// The writes of the cluster that is counted down, at its last step.
    writes: u64,
}

impl Crashes {
    pub fn new(
        machines: Vec<Arc<Machine>>,
        random: SeededRandom,
        recorder: &Arc<Recorder>,
    ) -> Self {
        let (dead, next, recorder) = (BTreeMap::new(), BTreeMap::new(), Arc::clone(recorder));
        Crashes { orders: Arc::default(), machines, random, recorder, dead, next, writes: 0 }
    }

    /// Returns the letter of the cluster that has just made its last step.
    fn count_down(&mut self) -> Option<char> {
        let countdown = &mut self.orders.lock().countdown;
        let (letter, left) = (*countdown)?;
        let machines = self.machines.iter().filter(|it| it.name.starts_with(letter));
        let writes = machines.map(|it| it.disk().count(Operation::Write)).sum();
        if std::mem::replace(&mut self.writes, writes) != writes {
            *countdown = left.checked_sub(1).map(|left| (letter, left));
        }
        countdown.is_none().then_some(letter)
    }

    pub fn act(&mut self, sim: &mut Sim<'_>, now: Duration) {
        let stopped = self.count_down();
        let (orders, random) = (self.orders.lock(), &self.random as &dyn Random);
        for machine in &self.machines {
            let name = machine.name.as_str();
            let is_ordered =
                orders.down.contains(name) || stopped.is_some_and(|it| name.starts_with(it));
            match self.dead.get(name) {
                Some(due) if *due <= now && !is_ordered => {
                    self.dead.remove(name);
                    machine.links.set_power(name, Power::Running);
                    sim.bounce(name);
                }
                None if is_ordered || machine.is_dying() || !sim.is_host_running(name) => {
                    machine.trace.note(name, "dies");
                    self.recorder.count("crashes");
                    machine.links.set_power(name, Power::ProcessDead);
                    machine.process_died();
                    machine.trace.quietly(|| sim.crash(name));
                    let pause = Duration::from_millis(20 + random.below(800));
                    self.dead.insert(name.to_owned(), now + pause);
                }
                None if !orders.crashing.iter().any(|it| name.starts_with(*it)) => {
                    machine.lives_on();
                }
                _ => {}
            }
        }
        for letter in &orders.crashing {
            let next = self.next.entry(*letter).or_default();
            if *next <= now {
                *next = now + Duration::from_millis(1_500 + random.below(2_500));
                let name = format!("{letter}{}", 1 + random.below(3));
                let is_victim =
                    |it: &&Arc<Machine>| it.name == name && !self.dead.contains_key(&name);
                if let Some(victim) = self.machines.iter().find(is_victim) {
                    victim.dies_within(1 + random.below(MOST_CALLS));
                }
            }
        }
    }
}
