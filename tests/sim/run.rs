//! One run: a seed, a cluster, clients, faults, and the outcome.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use ottla_types::random::mix;
use ottla_types::{ProducerEpoch, coverage, head_start};
use turmoil::Sim;

use crate::checker::{self, report::Report};
use crate::ending;
use crate::faults::Faults;
use crate::invariants::Invariants;
use crate::leaks::Leaks;
use crate::mirror::{self, Mirroring};
use crate::options::Options;
use crate::outage::Outage;
use crate::panics;
use crate::queues::{self, Queue};
use crate::quorum_outage::QuorumOutage;
use crate::round_trip::RoundTrips;
use crate::stalls;
use crate::streams::{self, Application};
use crate::tiering::{self, Tiers};
use crate::trace::{self, Trace};
use crate::workload::lost_disk;
use crate::workload::recorder::Recorder;
use crate::workload::{Surroundings, clients};
use crate::world::copies::Copies;
use crate::world::machine::Machine;
use crate::world::network::{Links, Power};
use crate::world::node;

/// The longest latency of a message, unless a fault makes it longer.
pub const LATENCY: Duration = Duration::from_millis(4);

/// The longest time that the cluster may take to recover, once nothing fails any more.
const HEALING: Duration = Duration::from_secs(90);
/// The time without faults after which an administrator stops waiting for a replaced disk.
const DISK_AWAITED: Duration = Duration::from_secs(30);

/// The pause between two checks of the recovery.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// The time between two looks for processes that have stopped by themselves.
const SUPERVISION: Duration = Duration::from_millis(10);

/// The time when copies of the nodes are started.
const COPIED: Duration = Duration::from_secs(3);

/// The time until a stopped process is started again.
const RESTART: Duration = Duration::from_millis(700);

/// The coverage marks of damage that no crash may leave behind.
const LOST_FILES: [&str; 4] = [
    "log: a lost catalog is rebuilt from the segments",
    "log: a segment is shorter than what was synced",
    "log: recovery misses a segment",
    "log: the folder of a log is gone",
];

/// The count of runs in which files were taken.
const TAKEN_FILES: &str = "losses of files";

#[derive(Debug)]
pub struct Outcome {
    pub lines: Vec<String>,
    pub operations: u64,
    /// The events that the run is about, by the words for their count.
    pub counts: BTreeMap<&'static str, u64>,
    pub simulated: Duration,
    pub complaint: Option<String>,
    /// The allowed anomalies.
    pub report: Report,
    /// The coverage marks that were reached.
    pub marks: BTreeSet<&'static str>,
}

/// Runs it to its end. A panic, which ends a simulated machine's runtime, counts as a complaint.
pub fn run(options: &Options) -> Outcome {
    let trace = Arc::<Trace>::default();
    let recorder = Arc::new(Recorder::new(&trace));
    let listening = trace::listen(&trace);
    head_start::set_first_producer_epoch(ProducerEpoch(options.plan.first_epoch));
    head_start::set_first_sequence(options.plan.first_sequence);
    let running = || match options.drill {
        Some(drill) => drill.run(options.seed, &trace, &recorder),
        None => Run::new(options, &trace, &recorder).finish(),
    };
    let finished = catch_unwind(AssertUnwindSafe(running))
        .unwrap_or_else(|_| Err(format!("panicked: {}", panics::take().unwrap_or_default())));
    drop(listening);
    let marks = coverage::take();
    let damage =
        LOST_FILES.iter().find(|it| marks.contains(*it) && recorder.count_of(TAKEN_FILES) == 0);
    let finished = finished.and_then(|report| match damage {
        Some(damage) => Err(format!("no file was taken, and yet: {damage}")),
        None => Ok(report),
    });
    let (report, complaint) = match finished {
        Ok(report) => (report, None),
        Err(complaint) => (Report::default(), Some(complaint)),
    };
    if let Some(complaint) = &complaint {
        trace.note("verdict", complaint);
    }
    let (lines, operations) = (trace.lines(), recorder.operations());
    Outcome {
        lines,
        operations,
        counts: recorder.counts(),
        simulated: trace.now(),
        complaint,
        report,
        marks,
    }
}

struct Run<'a> {
    sim: Sim<'a>,
    options: Options,
    machines: Vec<Arc<Machine>>,
    around: Surroundings,
    faults: Faults,
    invariants: Invariants,
    supervised: Duration,
    /// The times when nodes that stopped by themselves are started again.
    restarts: BTreeMap<i32, Duration>,
    /// The number of times that an administrator has given a disk up.
    rescues: u32,
    /// Copies of the nodes, in runs that start them.
    copies: Option<Copies>,
    round_trips: Option<RoundTrips>,
    mirroring: Option<Mirroring>,
    queue: Option<Queue>,
    tiers: Option<Tiers>,
    application: Option<Application>,
    quorum_outage: Option<QuorumOutage>,
}

impl Run<'_> {
    fn new(options: &Options, trace: &Arc<Trace>, recorder: &Arc<Recorder>) -> Self {
        let links = Arc::<Links>::default();
        trace.note("run", format_args!("{:?}", options.weights));
        let mut sim = simulation(options.seed);
        let machines: Vec<_> = (1..=options.nodes)
            .map(|id| {
                Machine::new(id, (mix(options.seed), options.old_build.clone()), &links, trace)
            })
            .collect();
        let mut configurations = Vec::new();
        for machine in &machines {
            machine.slow_down(options.disk);
            if options.slow_disks {
                machine.keep_files_open();
            }
            let more = options.properties() + options.properties_of(machine.id);
            let properties = node::properties('n', machine.id, options.voters(), &more);
            configurations.push(properties.clone());
            let on = Arc::clone(machine);
            sim.host(machine.name.as_str(), move || node::run(Arc::clone(&on), properties.clone()));
        }
        let is_cloned = options.plan.tiering.is_some_and(|it| it.is_cloned());
        let copies = (options.copied || is_cloned)
            .then(|| Copies::new(&machines, &mut sim, options.voters(), &options.properties()));
        let late = options.joins_late().map(|late| format!("n{late}"));
        if let Some(late) = &late {
            links.set_power(late, Power::ProcessDead);
            trace.quietly(|| sim.crash(late.as_str()));
        }
        let source = options.mirror.map(|_| mirror::SOURCE);
        let workers = options.queue.iter().flat_map(|_| queues::MACHINES);
        let historian = options.plan.tiering.map(|_| tiering::MACHINE);
        let instances = options.streams.iter().flat_map(|_| streams::MACHINES);
        let clients = clients::MACHINES
            .into_iter()
            .chain(source)
            .chain(workers)
            .chain(historian)
            .chain(instances);
        let around = Surroundings {
            seed: options.seed,
            nodes: options.nodes,
            plan: options.plan.clone(),
            flush: options.flush,
            machine: String::new(),
            clients: clients.map(str::to_owned).collect(),
            links,
            trace: Arc::clone(trace),
            recorder: Arc::clone(recorder),
            responses: Arc::default(),
            schemas: Arc::default(),
            producer_ids: Arc::default(),
            table: Arc::default(),
        };
        let mirroring = options.mirror.map(|plan| Mirroring::start(plan, &mut sim, &around));
        if mirroring.is_none() {
            for machine in clients::MACHINES {
                let around = Surroundings { machine: machine.to_owned(), ..around.clone() };
                sim.client(machine, clients::run(around, options.working));
            }
        }
        let queue = options.queue.map(|plan| Queue::start(plan, &mut sim, &around));
        let tiers = options.plan.tiering.map(|it| Tiers::start(it, &mut sim, &machines, &around));
        let application = options.streams.map(|plan| Application::start(plan, &mut sim, &around));
        let quorum_outage = options
            .quorum_outage
            .map(|plan| QuorumOutage::start(plan, options.working, &mut sim, &around));
        let invariants = Invariants::new(&around.responses, options);
        let round_trips = (options.round_trips > 0)
            .then(|| RoundTrips::new(options.round_trips, &machines, configurations, &around));
        Run {
            sim,
            options: options.clone(),
            machines,
            around,
            faults: Faults::new(options),
            invariants,
            supervised: Duration::ZERO,
            restarts: BTreeMap::new(),
            rescues: 0,
            copies,
            round_trips,
            mirroring,
            queue,
            tiers,
            application,
            quorum_outage,
        }
    }

    fn finish(&mut self) -> Result<Report, String> {
        let working = self.options.working;
        let is_away = |run: &Self| run.round_trips.as_ref().is_some_and(|trips| !trips.are_over());
        let (mut was_calm, mut gives_up_at) = (false, None);
        while !self.step()? || self.around.trace.now() < working || is_away(self) {
            let is_calm = self.mirroring.as_ref().is_some_and(Mirroring::needs_calm)
                || self.queue.as_ref().is_some_and(Queue::needs_calm);
            match &mut self.round_trips {
                Some(trips) => {
                    trips.act(&mut self.sim, &mut self.invariants).map_err(|it| it.to_string())?
                }
                None if !is_calm => self.faults.act(&mut self.sim, &self.machines, &self.around),
                None if !was_calm => {
                    self.stop_clones();
                    self.faults.end(&mut self.sim, &self.machines, &self.around);
                    gives_up_at = Some(self.around.trace.now() + DISK_AWAITED);
                }
                None => self.give_up_replaced_disks(&mut gives_up_at),
            }
            self.tiers.iter_mut().for_each(Tiers::act);
            was_calm = is_calm;
        }
        self.stop_clones();
        if self.machines.iter().any(|it| it.has_lost_files()) {
            self.around.recorder.count(TAKEN_FILES);
        }
        if self.options.has_outage {
            self.serve_through_an_outage()?;
        }
        self.faults.end(&mut self.sim, &self.machines, &self.around);
        self.upgrade();
        self.accept_clocks();
        self.around.trace.note("run", "nothing fails any more");
        self.queue.iter().for_each(Queue::begin_ending);
        self.tiers.iter_mut().for_each(Tiers::begin_ending);
        self.application.iter().for_each(Application::begin_ending);
        let patience = self.around.trace.now() + HEALING;
        let mut gives_up_at = Some(self.around.trace.now() + DISK_AWAITED);
        let (copies, tables) = loop {
            self.give_up_replaced_disks(&mut gives_up_at);
            let has_moved = self.mirroring.as_ref().map_or(Ok(()), Mirroring::is_complete);
            let is_worked_off =
                self.queue.as_mut().map_or(Ok(()), |queue| queue.is_complete(&self.machines));
            let is_tiered = self.tiers.as_ref().map_or(Ok(()), Tiers::is_complete);
            let is_checked = self.application.as_ref().map_or(Ok(()), Application::is_complete);
            // Reading the logs finds rotten records, which are mended then.
            match has_moved.and(is_worked_off).and(is_tiered).and(is_checked).and_then(|()| {
                Ok((ending::healed(&self.machines)?, ending::tables(&self.machines)?))
            }) {
                Ok(contents) => break contents,
                Err(unhealed) if self.around.trace.now() > patience => {
                    return Err(format!("{HEALING:?} after the last fault: {unhealed}"));
                }
                Err(_) => self.pass(LOOK_AGAIN)?,
            }
        };
        if let Some(trips) = &self.round_trips {
            trips.check_files().map_err(|complaint| complaint.to_string())?;
        }
        self.around.table.check(&tables)?;
        let reads = ending::same_on_all(copies, &self.around.recorder)?;
        let mut history = self.around.recorder.history(reads);
        if let Some(mirroring) = &self.mirroring {
            mirroring.take_out(&mut history, &self.invariants)?;
        }
        if let Some(queue) = &self.queue {
            queue.judge(&self.machines)?;
        }
        if let Some(tiers) = &self.tiers {
            tiers.add_remote_records(&mut history)?;
        }
        self.invariants.add_missed_records(&mut history, &self.around.recorder);
        let report = checker::check(&history);
        if !report.failures().is_empty() {
            return Err(report.explain(&history, |process| self.around.recorder.name(process)));
        }
        if self.options.looks_for_leaks {
            self.look_for_leaks()?;
        }
        Ok(report)
    }

    fn stop_clones(&mut self) {
        if let Some(clones) = self.copies.take_if(|_| self.tiers.is_some()) {
            clones.stop(&mut self.sim);
        }
    }

    fn serve_through_an_outage(&mut self) -> Result<(), String> {
        self.tiers.iter_mut().for_each(Tiers::calm_down);
        let faulty =
            self.faults.end_but_for_a_minority(&mut self.sim, &self.machines, &self.around);
        let outage = Outage::start(faulty, &mut self.sim, &self.around);
        while !outage.is_mastered(&self.machines)? {
            self.faults.bury(&mut self.sim, &self.machines, &self.around);
            self.pass(SUPERVISION)?;
        }
        // Its client has to end before the others are told that the faults are over.
        outage.end();
        while !self.step()? {}
        Ok(())
    }

    fn look_for_leaks(&mut self) -> Result<(), String> {
        (self.queue, self.application) = (None, None);
        for client in &self.around.clients {
            self.around.links.set_power(client, Power::Off);
            // Those have ended, but brokers may still have connections that were dropped earlier.
            if !clients::MACHINES.contains(&client.as_str()) {
                self.around.trace.quietly(|| self.sim.crash(client.as_str()));
            }
        }
        let leaks = Leaks::start(&mut self.sim, &self.machines, &self.around);
        while !leaks.are_gone(&self.machines, self.tiers.as_ref())? {
            self.pass(LOOK_AGAIN)?;
        }
        Ok(())
    }

    /// Acts once, when `due` has passed.
    fn give_up_replaced_disks(&mut self, due: &mut Option<Duration>) {
        if due.take_if(|at| self.around.trace.now() > *at).is_none() {
            return;
        }
        let image = ending::newest_image(&self.machines);
        let lost = image.map(|it| lost_disk::waiting(&it, &self.machines, self.faults.replaced()));
        if let Some(lost) = lost.filter(|lost| !lost.is_empty()) {
            // A machine's name can be used only once.
            let machine = format!("r{}", self.rescues);
            self.rescues += 1;
            let around = Surroundings { machine: machine.clone(), ..self.around.clone() };
            self.sim.client(machine, lost_disk::give_up(around, lost));
        }
    }

    /// Gives every node the present build: nodes of the previous release may have been shut out.
    fn upgrade(&mut self) {
        for machine in self.machines.clone() {
            if machine.upgrade() {
                self.around.trace.note(&machine.name, "is upgraded");
                self.restart(&machine);
            }
        }
    }

    /// Clocks that were behind have jumped ahead. If half of them have, retention waits for a day, or for the restarts
    /// that the nodes ask for. Steady runs kill no process.
    fn accept_clocks(&mut self) {
        let mut doubting = self.machines.clone();
        doubting.retain(|it| it.server().is_some_and(|it| it.controller().clock_jump().is_some()));
        if doubting.len() * 2 >= self.machines.len() && !self.options.steady {
            for machine in doubting {
                self.around.trace.note(&machine.name, "is restarted to accept its clock");
                self.restart(&machine);
            }
        }
    }

    fn restart(&mut self, machine: &Machine) {
        machine.links.set_power(&machine.name, Power::ProcessDead);
        machine.process_died();
        machine.trace.quietly(|| self.sim.crash(machine.name.as_str()));
        self.restarts.insert(machine.id, self.around.trace.now() + RESTART);
    }

    fn pass(&mut self, time: Duration) -> Result<(), String> {
        let until = self.around.trace.now() + time;
        while self.around.trace.now() < until {
            self.step()?;
        }
        if let Some(tiers) =
            self.tiers.as_mut().filter(|it| self.faults.has_restored() || it.is_cloned())
        {
            tiers.remove_named_markers();
        }
        Ok(())
    }

    /// Does one step. Returns true if all clients are done.
    fn step(&mut self) -> Result<bool, String> {
        stalls::note_step();
        self.around.trace.set_now(self.sim.elapsed());
        let done = self.sim.step().map_err(|error| format!("a client failed: {error}"))?;
        if let Some(panic) = panics::take() {
            return Err(format!("panicked: {panic}"));
        }
        let now = self.around.trace.now();
        for (machine, news) in self.invariants.look(&self.machines, now)? {
            self.around.trace.note(&machine, news);
        }
        if let Some(mirroring) = &self.mirroring {
            mirroring.look(&self.invariants)?;
        }
        if let Some(queue) = &mut self.queue {
            queue.look(&self.machines, &self.invariants)?;
        }
        if let Some(tiers) = &mut self.tiers {
            tiers.look(&self.machines, &self.invariants)?;
        }
        if let Some(application) = &mut self.application {
            application.look(&self.machines, &self.invariants)?;
        }
        if let Some(outage) = &mut self.quorum_outage {
            outage.look(&self.machines, self.invariants.newest_image())?;
        }
        if let Some(copies) = &mut self.copies {
            if now >= COPIED && !copies.are_started() {
                self.around.trace.note("fault", "copies of all nodes are started");
                copies.start(&self.machines, &mut self.sim, now);
                if let Some(tiers) = &self.tiers {
                    copies.set_apart(&self.machines).iter().for_each(|clone| tiers.connect(clone));
                }
            }
            copies.look(now)?;
        }
        if now >= self.supervised + SUPERVISION {
            self.supervised = now;
            self.supervise();
        }
        Ok(done)
    }

    /// Restarts nodes that have stopped by themselves, as a service manager would.
    fn supervise(&mut self) {
        let now = self.around.trace.now();
        for machine in &self.machines.clone() {
            let is_meant = self.faults.is_down(machine.id)
                || self.round_trips.as_ref().is_some_and(|trips| trips.looks_after(machine));
            if is_meant || self.sim.is_host_running(machine.name.as_str()) {
                self.restarts.remove(&machine.id);
                continue;
            }
            if let Some(due) = self.restarts.get(&machine.id) {
                if *due <= now {
                    self.restarts.remove(&machine.id);
                    machine.links.set_power(&machine.name, Power::Running);
                    self.sim.bounce(machine.name.as_str());
                }
                continue;
            }
            self.restart(machine);
        }
    }
}

/// A network without hosts.
pub fn simulation<'a>(seed: u64) -> Sim<'a> {
    turmoil::Builder::new()
        .rng_seed(mix(seed))
        .epoch(UNIX_EPOCH)
        .simulation_duration(Duration::from_secs(3_600))
        .min_message_latency(Duration::ZERO)
        .max_message_latency(LATENCY)
        .tcp_capacity(1_024)
        .enable_random_order()
        .build()
}
