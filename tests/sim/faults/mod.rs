//! Faults, drawn from the seed.
//!
//! - [`kind`]: the kinds of faults, and their durations
//! - [`weights`]: how often each comes
//! - [`losses`]: the machines that may lose data at the moment, so that no promise is broken
//! - [`quorum_outages`]: long times without a controller, for all brokers or some
//! - [`stranding`]: elections of a replica that has only a part of a compacted log
//! - [`scenario`]: in some runs faults come in an order that does harm, not at random
//!
//! A fault begins, lasts and ends; several may last at a time.
//!
//! Most faults come at random. In the runs of `scripts/sim.sh --seeds N`, a quarter of the seeds with faults play
//! scenarios instead.

mod kind;
mod losses;
mod quorum_outages;
mod scenario;
mod stranding;
mod weights;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_storage::Operation;
use ottla_types::random::{SeededRandom, mix};
use ottla_types::{Random, TopicPartition};
use turmoil::Sim;

use crate::ending;
use crate::options::Options;
use crate::run::LATENCY;
use crate::tiering::plan::DISKS_FULL;
use crate::workload::{Surroundings, TOPIC};
use crate::world::machine::Machine;
use crate::world::network::Power;
use kind::{CONTROLLER, Kind};
use losses::Losses;
use scenario::{Act, Stage, World};
use weights::Family;
pub use weights::Weights;

/// Before this time the cluster forms undisturbed.
const FROM: Duration = Duration::from_millis(1_500);

/// The time when a disk fills up where nothing else fails, and for how long.
const FILLS: [Duration; 2] = [Duration::from_millis(2_500), Duration::from_millis(4_000)];

/// The time when nobody can connect to the active controller any more where nothing else fails, and for
/// how long.
const WALLED: [Duration; 2] = [Duration::from_millis(2_500), Duration::from_millis(5_500)];

/// Others' data on that disk. It makes the disk larger, so that more room is kept for the metadata.
const OF_OTHERS: u64 = 4 << 20;

/// The longest time that a scenario's fault lasts if the scenario does not end it itself.
const LONGEST: Duration = Duration::from_secs(6);

/// The longest fault in steady runs, in milliseconds: a session is 2 s.
const SHORT_MS: u64 = 1_400;

/// The time between two faults in steady runs.
const RECOVERY: Duration = Duration::from_millis(400);

/// The time when a follower first leaves its leader alone, in runs with unclean elections.
const STRANDS: Duration = Duration::from_millis(2_200);

/// The time when a late node joins.
const JOINS: Duration = Duration::from_millis(3_000);

/// The faults of one run.
pub struct Faults {
    enabled: bool,
    /// True if no process dies.
    steady: bool,
    /// True if nothing fails except that leaders hear late of their successors.
    deposes: bool,
    /// True if nothing fails except that a follower dies, and its leader as soon as it is back.
    strands: bool,
    /// True if nothing fails except that the compacted topic's replicas die in turn.
    strands_table: bool,
    /// The last time at which there was no active controller, in runs that depose.
    vacant_at: Duration,
    /// The leader that dies next.
    left_alone: Option<i32>,
    /// The node whose disk will be full while nothing else fails.
    fills: Option<i32>,
    /// True if nobody will be able to connect to the active controller while nothing else fails.
    walls: bool,
    /// Faults that come at fixed times, beside any others.
    planned: Vec<quorum_outages::Planned>,
    /// The usual delay of blocking work.
    disk: Duration,
    random: Arc<dyn Random>,
    /// The factor by which faults come and go faster than usual.
    haste: u32,
    next: Duration,
    /// The node that the last fault hit.
    struck: i32,
    /// The present faults, by the time when they end. The number keeps the order of those that end
    /// together.
    lasting: BTreeMap<(Duration, u64), Kind>,
    begun: u64,
    losses: Losses,
    /// Plays the scenarios, in runs that have them.
    stage: Option<Stage>,
    /// The node whose disks rot: the copies elsewhere are sound.
    rotten: Option<i32>,
    weights: Weights,
    /// The time when a snapshot of each machine is taken, in runs that may restore one.
    snapshots_at: Option<Duration>,
    snapshots: BTreeMap<i32, Machine>,
    /// The node whose disks were replaced, by new ones or by a snapshot, or have lost files.
    replaced: Option<i32>,
    /// True if the quorum may have shrunk to two voters: then neither can be lost.
    few_voters: bool,
}

impl Faults {
    /// Draws the course of the faults from the seed.
    pub fn new(options: &Options) -> Faults {
        let random: Arc<dyn Random> = Arc::new(SeededRandom::new(mix(options.seed ^ 0xfa17)));
        let late = options.joins_late().map(|late| ((JOINS, 0), Kind::Killed(late)));
        Faults {
            enabled: options.faults && options.quorum_outage.is_none_or(|it| it.has_other_faults),
            planned: planned(options),
            steady: options.steady,
            deposes: options.queue.is_some_and(|queue| queue.deposes),
            strands: options.plan.is_unclean(),
            strands_table: options.plan.loses_values
                && !mix(options.seed ^ 0x57a0).is_multiple_of(3),
            vacant_at: Duration::ZERO,
            left_alone: None,
            fills: options.fills.then_some(1 + (mix(options.seed ^ 0xf111) % 3) as i32),
            walls: options.walled,
            disk: options.disk,
            random,
            haste: [1, 1, 1, 5][mix(options.seed ^ 0x5707) as usize % 4],
            next: FROM,
            struck: 1,
            lasting: late.into_iter().collect(),
            begun: 0,
            losses: Losses::new(options.flush),
            stage: options.scripted.then(|| Stage::new(options)),
            rotten: None,
            weights: options.weights.clone(),
            snapshots_at: (options.scripted || options.weights.has(Family::OldDisks))
                .then(|| Duration::from_millis(500 + mix(options.seed ^ 0x5a9) % 3_000)),
            snapshots: BTreeMap::new(),
            replaced: None,
            few_voters: options.plan.votes,
        }
    }

    /// Begins and ends the faults that are due.
    pub fn act(&mut self, sim: &mut Sim<'_>, machines: &[Arc<Machine>], around: &Surroundings) {
        let now = around.trace.now();
        // A node whose power or sync has yet to fail will lose something later.
        let fails_later = |machine: &Arc<Machine>| machine.disk().fails_later(Operation::Sync);
        if !self.lasting.values().any(|kind| kind.loses().is_some())
            && !machines.iter().any(fails_later)
        {
            self.losses.look(machines);
        }
        while let Some(ending) = self.lasting.first_entry().filter(|it| it.key().0 <= now) {
            let kind = ending.remove();
            self.stop(&kind, sim, machines, around);
        }
        self.bury(sim, machines, around);
        if self.snapshots_at.take_if(|at| now >= *at).is_some() {
            around.trace.note("fault", "snapshots of all disks are taken");
            self.snapshots = machines.iter().map(|it| (it.id, it.copy(&it.name))).collect();
        }
        if let Some(id) = self.fills.take_if(|_| now >= FILLS[0]) {
            around.trace.note("fault", format_args!("the disk of n{id} is full"));
            machines.iter().filter(|it| it.id == id).for_each(|it| it.fill_up(OF_OTHERS));
            self.lasting.insert((now + FILLS[1], 0), Kind::FullDisk(id));
        }
        if self.walls
            && now >= WALLED[0]
            && let Some(active) = active_controller(machines)
        {
            self.walls = false;
            let kind = Kind::Walled(active.id, None);
            around.trace.note("fault", format_args!("{kind:?}"));
            self.begin(kind, WALLED[1], sim, machines, around);
        }
        while let Some((during, kind)) = self.planned.pop_if(|(during, _)| during.start <= now) {
            if self.may_begin(&kind, machines) {
                around.trace.note("fault", format_args!("{kind:?} until {:?}", during.end));
                self.begin(kind, during.end.saturating_sub(now), sim, machines, around);
            }
        }
        if !self.enabled || now < self.next {
            return;
        }
        if let Some(stage) = self.stage.take() {
            self.stage = Some(self.play(stage, sim, machines, around));
            return;
        }
        if self.steady {
            self.interrupt(sim, machines, around);
            return;
        }
        if self.deposes {
            self.withhold_metadata(sim, machines, around);
            return;
        }
        if self.strands {
            self.strand(sim, machines, around);
            return;
        }
        if self.strands_table {
            if now >= STRANDS && self.planned.is_empty() && self.losses.is_whole(machines) {
                self.planned = stranding::plan(machines, now, &*self.random);
            }
            return;
        }
        self.next = now + Duration::from_millis(100 + self.random.below(900)) / self.haste;
        let machine = self.strike(machines);
        let kind =
            Kind::draw(self.weights.draw(&*self.random), &*self.random, machine, machines, around);
        // Nobody can tell what a restored voter has forgotten, if a second one lags and the others are out of reach.
        let is_blind = matches!(kind, Kind::DisksRestored(_)) && !have_voters_all_entries(machines);
        if is_blind || !self.may_begin(&kind, machines) {
            return;
        }
        let lasts = Duration::from_millis(50 + self.random.below(kind.longest_ms())) / self.haste;
        around.trace.note("fault", format_args!("{kind:?} for {lasts:?}"));
        self.begin(kind, lasts, sim, machines, around);
    }

    /// Begins one short fault after the other.
    fn interrupt(&mut self, sim: &mut Sim<'_>, machines: &[Arc<Machine>], around: &Surroundings) {
        let machine = self.strike(machines);
        let kind = Kind::draw_steady(&*self.random, machine, machines);
        let lasts = Duration::from_millis(50 + self.random.below(SHORT_MS.min(kind.longest_ms())));
        self.next = around.trace.now() + lasts + RECOVERY;
        around.trace.note("fault", format_args!("{kind:?} for {lasts:?}"));
        self.begin(kind, lasts, sim, machines, around);
    }

    /// Keeps the controller's news from the leader of one of the clients' partitions. If the partition is moved
    /// meanwhile, two brokers serve it.
    fn withhold_metadata(
        &mut self,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) {
        // Brokers have to renew their sessions with a new controller, or these faults would add up to a long one.
        let controller = active_controller(machines);
        self.vacant_at = if controller.is_none() { around.trace.now() } else { self.vacant_at };
        let Some(controller) =
            controller.filter(|_| around.trace.now() > self.vacant_at + RECOVERY)
        else {
            return;
        };
        let place = TopicPartition::new(TOPIC, around.some_partition(&*self.random));
        let image = controller.server().map(|server| server.controller().metadata().image());
        let leader = image.and_then(|image| image.partition(&place)?.leader);
        let Some(leader) = leader.filter(|leader| leader.0 != controller.id) else { return };
        let kind =
            Kind::Cut(vec![(controller.name.clone(), format!("n{leader}"))], Some(CONTROLLER));
        let lasts = Duration::from_millis(200 + self.random.below(600));
        self.next = around.trace.now() + lasts + Duration::from_millis(50);
        around.trace.note("fault", format_args!("{kind:?} for {lasts:?}"));
        self.begin(kind, lasts, sim, machines, around);
    }

    /// Kills the only follower of the clients' first partition, and the leader when the follower starts again. The
    /// follower is then elected without the records that were committed meanwhile.
    fn strand(&mut self, sim: &mut Sim<'_>, machines: &[Arc<Machine>], around: &Surroundings) {
        let now = around.trace.now();
        let (id, pause) = match self.left_alone.take() {
            Some(leader) => (leader, RECOVERY),
            None if now < STRANDS || !self.losses.is_whole(machines) => return,
            None => {
                let Some(image) = ending::newest_image(machines) else { return };
                let Some(first) = image.partition(&TopicPartition::new(TOPIC, 0)) else { return };
                let follower = first.replicas.iter().find(|node| Some(**node) != first.leader);
                let Some(follower) = follower else { return };
                self.left_alone = first.leader.map(|leader| leader.0);
                (follower.0, Duration::ZERO)
            }
        };
        let (kind, lasts) =
            (Kind::Killed(id), Duration::from_millis(1_800 + self.random.below(1_200)));
        self.next = now + lasts + pause;
        around.trace.note("fault", format_args!("{kind:?} for {lasts:?}"));
        self.begin(kind, lasts, sim, machines, around);
    }

    fn begin(
        &mut self,
        kind: Kind,
        lasts: Duration,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) {
        self.start(&kind, sim, machines, around);
        self.begun += 1;
        self.lasting.insert((around.trace.now() + lasts, self.begun), kind);
    }

    /// Plays the next step of the scenario, if it is due. If one of its faults may not begin, the
    /// scenario is over.
    fn play(
        &mut self,
        mut stage: Stage,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) -> Stage {
        let world = World { machines, now: around.trace.now() };
        let (mut acts, word) = stage.due(&world, &*self.random);
        word.into_iter().for_each(|word| around.trace.note("scenario", word));
        let is_refused =
            |act: &Act| matches!(act, Act::Begin(kind) if !self.may_begin(kind, machines));
        if acts.iter().any(is_refused) {
            acts.retain(|act| matches!(act, Act::End(_)));
            acts.extend(stage.leave(world.now, &*self.random));
        }
        for act in acts {
            match act {
                Act::Begin(kind) => {
                    around.trace.note("fault", format_args!("{kind:?}"));
                    self.begin(kind, LONGEST, sim, machines, around);
                }
                Act::End(kind) => {
                    let begun = self.lasting.iter().find(|(_, lasting)| **lasting == kind);
                    if let Some(key) = begun.map(|(key, _)| *key) {
                        self.lasting.remove(&key);
                        self.stop(&kind, sim, machines, around);
                    }
                }
            }
        }
        stage
    }

    /// Ends all faults.
    pub fn end(&mut self, sim: &mut Sim<'_>, machines: &[Arc<Machine>], around: &Surroundings) {
        for kind in std::mem::take(&mut self.lasting).into_values() {
            self.stop(&kind, sim, machines, around);
        }
        around.links.mend_all();
    }

    /// Ends all faults but those of one node, which is killed if it has none. So are others, until only a majority is
    /// healthy. Returns that minority.
    pub fn end_but_for_a_minority(
        &mut self,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) -> Vec<i32> {
        // The quorum cannot do without another voter while one has lost its disks.
        let id = self.replaced.unwrap_or(self.struck);
        let machine = machines.iter().find(|machine| machine.id == id).unwrap();
        let lasting = std::mem::take(&mut self.lasting).into_iter();
        let (kept, ended): (BTreeMap<_, _>, BTreeMap<_, _>) =
            lasting.partition(|(_, kind)| kind.is_confined_to(machine, machines));
        ended.values().for_each(|kind| self.stop(kind, sim, machines, around));
        self.lasting = kept;
        if self.lasting.is_empty() {
            self.begin(Kind::Killed(id), LONGEST, sim, machines, around);
        }
        let mut minority = vec![id];
        while minority.len() < (machines.len() - 1) / 2 {
            let other = self.strike(machines).id;
            if !minority.contains(&other) {
                minority.push(other);
                self.begin(Kind::Killed(other), LONGEST, sim, machines, around);
            }
        }
        around.trace.note("fault", format_args!("for good: {:?}", self.lasting.values()));
        minority
    }

    /// Picks the machine that the next fault hits: often the same as the last one, as troubles come
    /// together.
    fn strike<'a>(&mut self, machines: &'a [Arc<Machine>]) -> &'a Machine {
        let below = |bound: u64| usize::try_from(self.random.below(bound)).unwrap_or(0);
        let again = below(3) == 0;
        let drawn = &machines[below(machines.len() as u64)];
        let same = machines.iter().find(|machine| again && machine.id == self.struck);
        let machine = same.unwrap_or(drawn);
        self.struck = machine.id;
        machine
    }

    /// Takes down machines whose disk has just broken: the process dies there, or the power has
    /// failed.
    pub fn bury(&mut self, sim: &mut Sim<'_>, machines: &[Arc<Machine>], around: &Surroundings) {
        for machine in machines {
            if machine.is_dying() && sim.is_host_running(machine.name.as_str()) {
                let loses_power = |kind: &Kind| matches!(kind, Kind::WithoutPowerWithin(id, _) if *id == machine.id);
                let (power, what) = match self.lasting.values().any(loses_power) {
                    true => (Power::Off, "loses its power"),
                    false => (Power::ProcessDead, "dies"),
                };
                around.trace.note(&machine.name, what);
                kill(machine, power, sim, around);
            }
        }
    }

    /// Returns the node whose disks were replaced.
    pub fn replaced(&self) -> Option<i32> {
        self.replaced
    }

    /// True if a node was put back to its snapshot.
    pub fn has_restored(&self) -> bool {
        !self.snapshots.is_empty()
            && self.replaced.is_some_and(|id| !self.snapshots.contains_key(&id))
    }

    /// True if the machine is meant to be down.
    pub fn is_down(&self, id: i32) -> bool {
        self.lasting.values().any(|kind| kind.takes_down() == Some(id))
    }

    fn may_begin(&self, kind: &Kind, machines: &[Arc<Machine>]) -> bool {
        let is_down = kind.takes_down().is_some_and(|id| self.is_down(id));
        let is_paused =
            |other: &Kind| matches!((kind, other), (Kind::Paused(a), Kind::Paused(b)) if a == b);
        if is_down || self.lasting.values().any(is_paused) {
            return false;
        }
        // Data that one machine's disks lose for good must be elsewhere.
        match kind {
            Kind::Rotten(id, _) => {
                let is_the_one = self.rotten.is_none_or(|rotten| rotten == *id);
                return self.replaced.is_none() && is_the_one && self.losses.is_whole(machines);
            }
            Kind::DisksRestored(id) if !self.snapshots.contains_key(id) => return false,
            Kind::DisksReplaced(_) | Kind::DisksRestored(_) | Kind::FilesLost(..)
                if self.few_voters || self.replaced.is_some() || self.rotten.is_some() =>
            {
                return false;
            }
            _ => {}
        }
        kind.loses().is_none_or(|id| self.losses.may_lose(id))
    }

    fn start(
        &mut self,
        kind: &Kind,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) {
        self.losses.add(kind.loses());
        let on = |id: &i32| machines.iter().find(|machine| machine.id == *id);
        match kind {
            Kind::Killed(id) => {
                let Some(machine) = on(id) else { return };
                kill(machine, Power::ProcessDead, sim, around);
            }
            Kind::KilledWithin(id, calls) | Kind::WithoutPowerWithin(id, calls) => {
                on(id).into_iter().for_each(|machine| machine.dies_within(*calls));
            }
            Kind::Paused(id) => on(id).into_iter().for_each(|machine| machine.pause()),
            Kind::WithoutPower(id) => {
                let Some(machine) = on(id) else { return };
                kill(machine, Power::Off, sim, around);
            }
            Kind::Detached(id) => {
                let Some(machine) = on(id) else { return };
                kill(machine, Power::ProcessDead, sim, around);
                machine.volume_detached();
            }
            Kind::DisksReplaced(id) => {
                let Some(machine) = on(id) else { return };
                self.replaced = Some(*id);
                kill(machine, Power::Off, sim, around);
                machine.replace_disks();
            }
            Kind::DisksRestored(id) => {
                let Some((machine, snapshot)) = on(id).zip(self.snapshots.remove(id)) else {
                    return;
                };
                self.replaced = Some(*id);
                kill(machine, Power::Off, sim, around);
                machine.restore(snapshot);
            }
            Kind::FilesLost(id, chosen) => {
                let Some(machine) = on(id) else { return };
                self.replaced = Some(*id);
                kill(machine, Power::Off, sim, around);
                let what = machine.lose_files(*chosen).unwrap_or_else(|error| error.to_string());
                around.trace.note(&machine.name, what);
            }
            Kind::Rotten(id, chosen) => {
                let Some(machine) = on(id) else { return };
                if let Ok(Some((path, at))) = machine.rot(*chosen) {
                    self.rotten = Some(*id);
                    let what = format_args!("byte {at} of {} rots", path.display());
                    around.trace.note(&machine.name, what);
                }
            }
            Kind::Cut(links, service) => {
                links.iter().for_each(|(from, to)| around.links.cut(from, to, *service));
            }
            Kind::Walled(id, service) => {
                on(id).into_iter().for_each(|it| around.links.wall(&it.name, *service, true));
            }
            Kind::Dns(id, fault) => {
                around.links.set_dns_fault(&format!("n{id}"), Some(fault.clone()))
            }
            Kind::Stalled(stall) => around.links.stall(stall.clone()),
            Kind::Reset(a, b) => around.links.reset(a, b),
            Kind::Vanished(client) => around.links.drop_connections(client),
            Kind::Delayed(a, b) => sim.hold(a.as_str(), b.as_str()),
            Kind::Far(a, b, most_ms) => {
                let longest = Duration::from_millis(*most_ms);
                sim.set_link_max_message_latency(a.as_str(), b.as_str(), longest);
            }
            Kind::SlowDisk(id, longest) => {
                on(id).into_iter().for_each(|machine| machine.slow_down(*longest));
            }
            Kind::BusyThreads(id, longest) => {
                on(id).into_iter().for_each(|machine| machine.slow_down_partitions(*longest));
            }
            Kind::FailedSync(id, nth) => {
                on(id).into_iter().for_each(|machine| machine.disk().fail(Operation::Sync, *nth));
            }
            Kind::FullDisk(id) => {
                on(id).into_iter().for_each(|machine| machine.fill_up(0));
            }
            Kind::WallClock(id, ahead_ms) => {
                on(id).into_iter().for_each(|machine| machine.skew.set_wall(*ahead_ms));
            }
            Kind::Drift(id, ppm) => {
                on(id).into_iter().for_each(|machine| machine.set_drift(*ppm));
            }
        }
    }

    fn stop(
        &mut self,
        kind: &Kind,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) {
        let on = |id: &i32| machines.iter().find(|machine| machine.id == *id);
        match kind {
            Kind::Killed(id)
            | Kind::KilledWithin(id, _)
            | Kind::WithoutPower(id)
            | Kind::Detached(id)
            | Kind::WithoutPowerWithin(id, _)
            | Kind::DisksReplaced(id)
            | Kind::DisksRestored(id)
            | Kind::FilesLost(id, _) => {
                let Some(machine) = on(id) else { return };
                if sim.is_host_running(machine.name.as_str()) {
                    // The call at which it was to die has not come.
                    machine.lives_on();
                    return;
                }
                if around.links.is_up(&machine.name) {
                    // It has stopped by itself.
                    kill(machine, Power::ProcessDead, sim, around);
                }
                around.trace.note(&machine.name, "starts again");
                around.links.set_power(&machine.name, Power::Running);
                sim.bounce(machine.name.as_str());
            }
            Kind::Paused(id) => on(id).into_iter().for_each(|machine| machine.resume()),
            Kind::Cut(links, service) => {
                around.trace.note("fault", format_args!("over: {kind:?}"));
                links.iter().for_each(|(from, to)| around.links.mend(from, to, *service));
            }
            Kind::Walled(id, service) => {
                around.trace.note("fault", format_args!("over: {kind:?}"));
                on(id).into_iter().for_each(|it| around.links.wall(&it.name, *service, false));
            }
            Kind::Stalled(stall) => {
                around.trace.note("fault", format_args!("over: {kind:?}"));
                around.links.go_on(stall);
            }
            Kind::Dns(id, _) => around.links.set_dns_fault(&format!("n{id}"), None),
            Kind::Delayed(a, b) => sim.release(a.as_str(), b.as_str()),
            Kind::Far(a, b, _) => {
                sim.set_link_max_message_latency(a.as_str(), b.as_str(), LATENCY);
            }
            Kind::SlowDisk(id, _) | Kind::BusyThreads(id, _) => {
                on(id).into_iter().for_each(|machine| machine.slow_down(self.disk));
            }
            Kind::FullDisk(id) => {
                on(id).into_iter().for_each(|machine| machine.make_room());
            }
            Kind::WallClock(id, _) => {
                on(id).into_iter().for_each(|machine| machine.skew.set_wall(0));
            }
            Kind::Drift(id, _) => {
                on(id).into_iter().for_each(|machine| machine.set_drift(0));
            }
            Kind::Reset(..) | Kind::Vanished(_) | Kind::FailedSync(..) | Kind::Rotten(..) => {}
        }
    }
}

/// Returns the faults that come at fixed times. A run with a quorum outage has no tiered topic.
fn planned(options: &Options) -> Vec<quorum_outages::Planned> {
    if options.plan.tiering.is_some_and(|tiering| tiering.fills_disks()) {
        return (1..=options.nodes).map(|id| (DISKS_FULL, Kind::FullDisk(id))).collect();
    }
    quorum_outages::plan(options)
}

fn active_controller(machines: &[Arc<Machine>]) -> Option<&Arc<Machine>> {
    // A controller that is paused or cut off may not know of its successor, nor of the entries since.
    let offset = |it: &Machine| Some(it.server()?.controller().metadata().image().offset());
    let newest = machines.iter().filter_map(|it| offset(it)).max();
    let is_active = |it: &Machine| it.server().is_some_and(|it| it.controller().is_active());
    machines.iter().find(|it| is_active(it) && offset(it) == newest)
}

fn have_voters_all_entries(machines: &[Arc<Machine>]) -> bool {
    active_controller(machines).and_then(|it| it.server()).is_some_and(|server| {
        let voters = server.controller().quorum().voters;
        voters.windows(2).all(|pair| pair[0].log_end == pair[1].log_end)
    })
}

/// Ends the machine's process. Without power its unsynced writes are lost, too.
pub fn kill(machine: &Machine, power: Power, sim: &mut Sim<'_>, around: &Surroundings) {
    around.links.set_power(&machine.name, power);
    match power {
        Power::Off => machine.power_failed(),
        Power::ProcessDead | Power::Running => machine.process_died(),
    }
    around.trace.quietly(|| sim.crash(machine.name.as_str()));
}
