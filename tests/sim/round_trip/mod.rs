//! Round trips: the cluster stops, goes back to Kafka, and is taken over again, while its clients go on.
//! To them it is a restart, so all checks of a run hold across it.
//!
//! - [`tools`]: the rollback, the takeover and its end, with their crashes
//! - [`kafka`]: stands in for Kafka
//! - [`files`]: the files of a machine
//!
//! Before a stop one leader is cut off and dies. So its metadata lags, and its log has records that the
//! takeover's leader lacks: they are truncated, in a segment that is Kafka's.
//!
//! `scripts/sim.sh --kafka N` runs N seeds. With `--every-step` each program is crashed at every call to one node's
//! disk. The stand-in for Kafka checks the files, and leaves voters whose metadata lags or diverges.

mod files;
mod kafka;
mod tools;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::Image;
use ottla_metadata::features::NEWEST_METADATA_LEVEL;
use ottla_types::{NodeId, Random, TopicPartition};
use turmoil::Sim;

use crate::ending;
use crate::faults::kill;
use crate::invariants::Invariants;
use crate::workload::{Surroundings, TOPIC};
use crate::world::machine::Machine;
use crate::world::network::Power;
use files::Files;
use kafka::Failure;
use kafka::quorum::{Position, Snapshot};
use tools::{CRASHES, Tools};

/// The time between two looks at the cluster.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// The longest time that a stage may take.
const PATIENCE: Duration = Duration::from_secs(30);

/// The time after which the operator sees that a partition gets no first leader, and for which a broker stays away then.
const NOTICED: Duration = Duration::from_secs(5);

/// The time for which a stage goes on once it has reached its aim: clients write meanwhile.
const LINGER: Duration = Duration::from_millis(400);

/// The time after which a node that stops in order is killed: the last ones wait for a quorum in vain.
const GRACE: Duration = Duration::from_millis(600);

/// The stages of a round trip, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// All nodes start, until every replica is in sync.
    Starting,
    /// The same, after some have deleted Kafka's files.
    Finishing,
    /// That leader reaches only the clients.
    CutOff(i32),
    /// It is dead, until another leads.
    Replacing(i32),
    /// All nodes stop, each at its own time. Then come the way back and Kafka.
    Stopping,
    Over,
}

/// Something that is done to a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Act {
    /// Its node starts, and crashes so many times on the way.
    Start(u64),
    Stop,
    Kill,
}

/// The round trips of one run.
pub struct RoundTrips {
    machines: Vec<Arc<Machine>>,
    around: Surroundings,
    random: Arc<dyn Random>,
    tools: Tools,
    /// The number of trips that have yet to begin.
    left: u32,
    stage: Stage,
    began: Duration,
    /// The time when the stage reached its aim.
    reached: Option<Duration>,
    looked: Duration,
    due: Vec<(Duration, i32, Act)>,
    /// The machines that are about to crash, each with the number of its crashes after that.
    crashing: BTreeMap<i32, u64>,
    /// The files that Kafka has left on each machine, until they are deleted on purpose.
    kafkas: BTreeMap<i32, Files>,
    /// The newest metadata so far.
    image: Arc<Image>,
}

impl RoundTrips {
    /// Plans `count` trips of the nodes with those `configurations`.
    pub fn new(
        count: u32,
        machines: &[Arc<Machine>],
        configurations: Vec<String>,
        around: &Surroundings,
    ) -> RoundTrips {
        let random = around.random("round trips");
        let fragile = 1 + i32::try_from(random.below(machines.len() as u64)).unwrap_or(0);
        let tools = Tools {
            configurations,
            random: around.random("tools"),
            // Earlier levels have no rules for ranges of addresses.
            level: around.plan.rules.then_some(NEWEST_METADATA_LEVEL),
            fragile: (!around.flush).then_some(fragile),
            every_step: std::env::var_os("OTTLA_SIM_EVERY_STEP").is_some(),
        };
        RoundTrips {
            machines: machines.to_vec(),
            around: around.clone(),
            random,
            tools,
            left: count,
            stage: Stage::Starting,
            began: Duration::ZERO,
            reached: None,
            looked: Duration::ZERO,
            due: Vec::new(),
            crashing: BTreeMap::new(),
            kafkas: BTreeMap::new(),
            image: Arc::default(),
        }
    }

    pub fn are_over(&self) -> bool {
        self.stage == Stage::Over
    }

    /// True if nobody else is to start the machine's node again.
    pub fn looks_after(&self, machine: &Machine) -> bool {
        !machine.links.is_up(&machine.name) && self.due.iter().any(|(_, id, _)| *id == machine.id)
            || machine.is_dying()
            || self.stage == Stage::Stopping
            || self.stage == Stage::Replacing(machine.id)
    }

    /// Does what is due.
    ///
    /// # Errors
    /// A program fails, a check does not hold, or the cluster does not come back.
    pub fn act(&mut self, sim: &mut Sim<'_>, invariants: &mut Invariants) -> Result<(), Failure> {
        let now = self.now();
        self.bury(sim)?;
        while let Some(at) = self.due.iter().position(|(time, ..)| *time <= now) {
            let (_, id, act) = self.due.remove(at);
            self.apply(id, act, sim)?;
        }
        if self.are_over() || now < self.looked + LOOK_AGAIN {
            return Ok(());
        }
        self.looked = now;
        if let Some(image) = ending::newest_image(&self.machines) {
            self.image = image;
        }
        if self.stage == Stage::Starting && now > self.began + NOTICED && self.due.is_empty() {
            self.stop_a_doubtful_replica();
        }
        match self.aim(sim) {
            Err(missing) if now > self.began + PATIENCE => {
                return Err(format!("{:?} for {PATIENCE:?}: {missing}", self.stage).into());
            }
            Err(_) => self.reached = None,
            Ok(()) => {
                let reached = *self.reached.get_or_insert(now);
                if self.stage == Stage::Stopping || now >= reached + LINGER {
                    self.stage = self.next_stage(sim, invariants)?;
                    self.around.trace.note("trip", format_args!("{:?}", self.stage));
                    (self.began, self.reached) = (now, None);
                }
            }
        }
        Ok(())
    }

    /// A partition waits if a replica that was not in sync has the latest epoch. The manual says to stop its broker.
    fn stop_a_doubtful_replica(&mut self) {
        let image = Arc::clone(&self.image);
        let is_running = |machine: &Arc<Machine>| machine.registration().is_some();
        let mut waiting = image
            .partitions()
            .filter(|(topic, index, _)| image.awaits_first_leader(topic.id, *index));
        let Some((topic, index, partition)) =
            waiting.next().filter(|_| self.machines.iter().all(is_running))
        else {
            return;
        };
        let name = TopicPartition::new(topic.name.clone(), index.0);
        let was_in_sync = |it: &&Arc<Machine>| partition.last_known_elr.contains(&NodeId(it.id));
        // An epoch without records makes no other replica doubtful.
        let epoch = |machine: &&Arc<Machine>| {
            let log = machine.server()?.replicas()?.partition(&name).ok()?.log();
            let written = log.epoch_at(log.log_end_offset().plus(-1));
            if was_in_sync(machine) { log.latest_epoch() } else { written }
        };
        let in_sync = self.machines.iter().filter(was_in_sync).filter_map(|it| epoch(&it)).max();
        let doubtful = self
            .machines
            .iter()
            .max_by_key(epoch)
            .filter(|it| in_sync.is_some() && epoch(it) > in_sync);
        if let Some(id) = doubtful.map(|machine| machine.id) {
            self.around
                .trace
                .note("operator", format_args!("stops n{id}, so that {name} gets a leader"));
            self.around.recorder.count("doubtful replicas");
            self.due
                .extend([(self.now(), id, Act::Kill), (self.now() + NOTICED, id, Act::Start(0))]);
        }
    }

    /// Checks that Kafka could start on its files as if nothing had happened.
    pub fn check_files(&self) -> Result<(), Failure> {
        for (id, before) in &self.kafkas {
            if let Some(change) = before.difference(&Files::of_kafka(&self.machine(*id).disk())?) {
                return Err(format!("n{id}: Kafka's file {change}").into());
            }
        }
        Ok(())
    }

    /// Says what is missing for the next stage.
    fn aim(&self, sim: &mut Sim<'_>) -> Result<(), String> {
        match self.stage {
            Stage::Starting | Stage::Finishing => self.is_whole(),
            Stage::Replacing(id) if self.leader().is_none_or(|leader| leader == id) => {
                Err(format!("nobody has taken the place of n{id}"))
            }
            Stage::Stopping if self.machines.iter().any(|it| sim.is_host_running(&*it.name)) => {
                Err("a node still runs".to_owned())
            }
            Stage::CutOff(_) | Stage::Replacing(_) | Stage::Stopping | Stage::Over => Ok(()),
        }
    }

    fn is_whole(&self) -> Result<(), String> {
        for machine in &self.machines {
            let registered = self.image.broker(NodeId(machine.id)).filter(|it| it.is_active());
            let epoch = registered.map(|broker| broker.broker_epoch);
            if epoch.is_none() || epoch != machine.registration() {
                return Err(format!("{} is not in service", machine.name));
            }
        }
        self.leader().ok_or(format!("{TOPIC} has no leader"))?;
        match self.image.partitions().find(|(_, _, it)| it.isr.len() < it.replicas.len()) {
            Some((topic, index, partition)) => {
                Err(format!("{}-{index}: {partition:?}", topic.name))
            }
            None => Ok(()),
        }
    }

    fn next_stage(
        &mut self,
        sim: &mut Sim<'_>,
        invariants: &mut Invariants,
    ) -> Result<Stage, Failure> {
        self.check_files()?;
        for id in std::mem::take(&mut self.crashing).into_keys() {
            self.machine(id).lives_on();
        }
        Ok(match self.stage {
            Stage::Starting if !self.kafkas.is_empty() && self.random.below(2) == 0 => {
                self.finish(sim)?
            }
            Stage::Starting | Stage::Finishing if self.left == 0 => Stage::Over,
            Stage::Starting | Stage::Finishing if self.random.below(5) == 0 => self.stop_all(),
            Stage::Starting | Stage::Finishing => self.cut_off()?,
            Stage::CutOff(id) => {
                self.apply(id, Act::Kill, sim)?;
                self.around.links.mend_all();
                Stage::Replacing(id)
            }
            Stage::Replacing(_) => self.stop_all(),
            Stage::Stopping => {
                for (_, id, _) in std::mem::take(&mut self.due) {
                    self.apply(id, Act::Kill, sim)?;
                }
                self.visit_kafka()?;
                invariants.forget_quorum();
                self.start_all()?
            }
            Stage::Over => Stage::Over,
        })
    }

    /// Deletes Kafka's files on some machines.
    fn finish(&mut self, sim: &mut Sim<'_>) -> Result<Stage, Failure> {
        for machine in self.machines.clone() {
            if !self.tools.every_step && self.random.below(3) == 0 {
                continue;
            }
            self.kafkas.remove(&machine.id);
            let dies = || kill(&machine, Power::ProcessDead, sim, &self.around);
            if self.tools.finish(&machine, dies)? {
                self.start_soon(&machine)?;
            }
        }
        Ok(Stage::Finishing)
    }

    fn cut_off(&self) -> Result<Stage, Failure> {
        let leader = self.machine(self.leader().ok_or("nobody leads")?);
        for other in self.machines.iter().filter(|other| other.id != leader.id) {
            self.around.links.cut(&leader.name, &other.name, Some(9092));
            self.around.links.cut(&other.name, &leader.name, Some(9092));
        }
        Ok(Stage::CutOff(leader.id))
    }

    fn stop_all(&mut self) -> Stage {
        for id in self.machines.iter().map(|machine| machine.id) {
            let at = self.now() + Duration::from_millis(self.random.below(100));
            match self.random.below(2) {
                0 => self.due.push((at, id, Act::Kill)),
                _ => self.due.extend([(at, id, Act::Stop), (at + GRACE, id, Act::Kill)]),
            }
        }
        Stage::Stopping
    }

    /// Takes the way back, and lets Kafka run.
    fn visit_kafka(&mut self) -> Result<(), Failure> {
        self.left -= 1;
        let is_sturdy = |it: &&Arc<Machine>| self.tools.fragile.is_some_and(|id| id != it.id);
        self.machines.iter().filter(is_sturdy).try_for_each(|machine| machine.write_back())?;
        let old: Vec<_> = self.kafkas.values().filter_map(Position::of).collect();
        self.tools.to_kafka(&self.machines)?;
        // The way back has synced what it tells Kafka to trust.
        self.machines.iter().for_each(|machine| machine.power_failed());
        let snapshot = Snapshot::elected(&self.read_files()?, &old)?;
        let topic = self.image.topic(TOPIC).ok_or("the topic is gone")?.id.0;
        let ids = kafka::quorum::run(&self.machines, &snapshot, topic, &*self.random)?;
        self.around.producer_ids.add(ids, "Kafka")?;
        for machine in &self.machines {
            kafka::logs::run(&machine.disk(), self.random.below(3) == 0, &*self.random)
                .map_err(|error| format!("{}: {error}", machine.name))?;
        }
        self.kafkas = (1..).zip(self.read_files()?).collect();
        Ok(())
    }

    fn start_all(&mut self) -> Result<Stage, Failure> {
        self.image = Arc::default();
        for machine in self.machines.clone() {
            self.tools.check(&machine).map_err(|error| format!("{}: {error}", machine.name))?;
            self.start_soon(&machine)?;
        }
        Ok(Stage::Starting)
    }

    fn start_soon(&mut self, machine: &Arc<Machine>) -> Result<(), Failure> {
        self.tools.try_start(machine)?;
        let at = self.now() + Duration::from_millis(self.random.below(200));
        self.due.push((at, machine.id, Act::Start(self.random.below(CRASHES + 1))));
        Ok(())
    }

    fn apply(&mut self, id: i32, act: Act, sim: &mut Sim<'_>) -> Result<(), Failure> {
        let machine = Arc::clone(self.machine(id));
        match act {
            Act::Kill if machine.links.is_up(&machine.name) => {
                self.around.trace.note(&machine.name, "is killed");
                kill(&machine, Power::ProcessDead, sim, &self.around);
            }
            Act::Kill => {}
            Act::Stop => machine.stop.notify_waiters(),
            Act::Start(crashes) => {
                machine.links.set_power(&machine.name, Power::Running);
                if let Some(later) = crashes.checked_sub(1) {
                    let call = self.tools.call_in_start(&machine);
                    let call = call.map_err(|error| format!("n{id} does not start: {error}"))?;
                    self.around.trace.note(&machine.name, format_args!("will die at call {call}"));
                    machine.dies_within(call);
                    self.crashing.insert(id, later);
                }
                sim.bounce(machine.name.as_str());
            }
        }
        Ok(())
    }

    /// Takes down the machines whose call has come, and has them start again.
    fn bury(&mut self, sim: &mut Sim<'_>) -> Result<(), Failure> {
        let is_dying = |id: &i32| self.machine(*id).is_dying();
        let Some(id) = self.crashing.keys().copied().find(is_dying) else { return Ok(()) };
        let later = self.crashing.remove(&id).unwrap_or(0);
        let machine = self.machine(id);
        let power = self.tools.draw_power(machine);
        self.around.trace.note(&machine.name, format_args!("crashes: {power:?}"));
        kill(machine, power, sim, &self.around);
        self.due.push((self.now() + LOOK_AGAIN, id, Act::Start(later)));
        self.reached = None;
        self.check_files()
    }

    fn read_files(&self) -> std::io::Result<Vec<Files>> {
        self.machines.iter().map(|machine| Files::of_kafka(&machine.disk())).collect()
    }

    /// Returns the leader of the clients' first partition.
    fn leader(&self) -> Option<i32> {
        Some(self.image.partition(&TopicPartition::new(TOPIC, 0))?.leader?.0)
    }

    fn machine(&self, id: i32) -> &Arc<Machine> {
        self.machines.iter().find(|machine| machine.id == id).expect("ids are those of machines")
    }

    fn now(&self) -> Duration {
        self.around.trace.now()
    }
}
