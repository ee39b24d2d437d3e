//! One run: a seed, a cluster, clients, faults, and the outcome.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use ottla_types::random::mix;
use turmoil::Sim;

use crate::checker::{self, report::Report};
use crate::ending;
use crate::faults::Faults;
use crate::invariants::Invariants;
use crate::mirror::plan::MirrorPlan;
use crate::mirror::{self, Mirroring};
use crate::panics;
use crate::queues::plan::QueuePlan;
use crate::queues::{self, Queue};
use crate::round_trip::RoundTrips;
use crate::streams::plan::StreamsPlan;
use crate::streams::{self, Application};
use crate::tiering::plan::{Retention, TieringPlan};
use crate::tiering::{self, Tiers};
use crate::trace::{self, Trace};
use crate::workload::lost_disk;
use crate::workload::plan::{Plan, Sending};
use crate::workload::recorder::Recorder;
use crate::workload::transactional::Generation;
use crate::workload::{Surroundings, clients, rules};
use crate::world::copies::Copies;
use crate::world::machine::Machine;
use crate::world::network::{Links, Power};
use crate::world::node;

/// The longest latency of a message, unless a fault makes it longer.
pub const LATENCY: Duration = Duration::from_millis(4);

/// The longest time that the cluster may take to recover, once nothing fails any more.
const HEALING: Duration = Duration::from_secs(90);

/// The pause between two checks of the recovery.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// The time between two looks for processes that have stopped by themselves.
const SUPERVISION: Duration = Duration::from_millis(10);

/// The time for which clients work in a steady run.
const STEADY: Duration = Duration::from_secs(30);

/// The time when copies of the nodes are started.
const COPIED: Duration = Duration::from_secs(3);

/// The time until a stopped process is started again.
const RESTART: Duration = Duration::from_millis(700);

#[derive(Debug, Clone)]
pub struct Options {
    pub seed: u64,
    /// The number of nodes. The last of four is a broker only, and joins later.
    pub nodes: i32,
    /// The work of the clients.
    pub plan: Plan,
    /// The time for which clients work.
    pub working: Duration,
    /// True if there are faults while clients work.
    pub faults: bool,
    /// True if faults come in an order that does harm, not at random.
    pub scripted: bool,
    /// True if one disk is full for a while, and nothing else fails.
    pub fills: bool,
    /// True if nobody can connect to the active controller for a while, and nothing else fails.
    pub walled: bool,
    /// True if all disks are slow for good, and nothing fails.
    pub slow_disks: bool,
    /// True if copies of all nodes are started beside them, and nothing else fails.
    pub copied: bool,
    /// True if nothing fails for longer than a broker's session allows: then no broker may be
    /// fenced.
    pub steady: bool,
    /// True if records are flushed before they are acknowledged.
    pub flush: bool,
    /// True if segments are so short that most are sealed: those can rot, and are scrubbed.
    pub rolls: bool,
    /// True if intervals are so short that slow events, too, come within a run.
    pub hasty: bool,
    /// The longest delay of blocking work while no disk is slow.
    pub disk: Duration,
    /// True if some nodes run the previous release, and features are raised and lowered.
    pub mixed: bool,
    /// The number of times that the cluster goes to Kafka and back, while nothing else fails.
    pub round_trips: u32,
    /// The move, if the clients' topic is mirrored from another cluster.
    pub mirror: Option<MirrorPlan>,
    /// The share group, if one works on the clients' topic.
    pub queue: Option<QueuePlan>,
    /// The Kafka Streams application, if one reads the clients' topic.
    pub streams: Option<StreamsPlan>,
}

impl Options {
    /// Returns the number of voters: the nodes up to this one.
    fn voters(&self) -> i32 {
        if self.joins_late().is_some() { self.nodes - 1 } else { self.nodes }
    }

    /// Returns the node that joins only once the cluster is at work.
    pub fn joins_late(&self) -> Option<i32> {
        (self.nodes == 4).then_some(4)
    }

    /// Returns the properties of a cluster that soon balances and heals itself. There has to be a node
    /// more than there are replicas.
    fn balance(&self) -> &'static str {
        match self.joins_late() {
            Some(_) => {
                "ottla.balance=automatic\nottla.balance.after.ms=400\n\
                 ottla.balance.heal.after.ms=800\n"
            }
            None => "",
        }
    }

    /// Returns the usual run of that seed: mostly three nodes, each of which has all data.
    pub fn of(seed: u64) -> Options {
        match mix(seed ^ 0x510e) % 16 {
            0 => Options::slow_disks(seed),
            _ => Options::drawn(seed),
        }
    }

    /// Returns a run of three nodes on slow disks, whose old records are read and deleted.
    pub fn slow_disks(seed: u64) -> Options {
        let Plan { members, transactional, .. } = Plan::of(seed);
        let producers = vec![Sending::Once, Sending::Idempotent];
        let plan = Plan {
            partitions: 3,
            producers,
            members,
            transactional,
            upkeep: true,
            ..Plan::quiet()
        };
        let working = Duration::from_secs(7);
        let steady = Options::steady(seed);
        Options {
            plan,
            working,
            faults: false,
            steady: false,
            slow_disks: true,
            flush: false,
            rolls: true,
            ..steady
        }
    }

    fn drawn(seed: u64) -> Options {
        let nodes = match mix(seed ^ 0x0de5) % 32 {
            0..22 => 3,
            22..28 => 4,
            28..31 => 5,
            _ => 7,
        };
        let (working, flush) = (Duration::from_secs(8), mix(seed).is_multiple_of(3));
        let rolls = mix(seed ^ 0x5e9).is_multiple_of(2);
        let lot = mix(seed ^ 0xca1f) % 16;
        let (faults, fills, copied, walled) = (lot > 3, lot == 1, lot == 2, lot == 3);
        let scripted = faults && mix(seed ^ 0x5ce7).is_multiple_of(4);
        let hasty = scripted || mix(seed ^ 0x4a57).is_multiple_of(2);
        let disk = Duration::from_micros([0, 300, 3_000, 12_000][mix(seed ^ 0xd15c) as usize % 4]);
        // An upgrade takes nodes down.
        let mixed = faults && !scripted && mix(seed ^ 0xb11d).is_multiple_of(3);
        let mut plan = Plan { raises: mixed, ..Plan::of(seed) };
        // Nodes of the previous release know no rules.
        plan.rules &= !mixed;
        // Nor can their quorum be changed.
        plan.votes &= !mixed && !copied && !walled;
        if scripted {
            plan.follow_scripts();
            plan.reassigns = false;
            plan.votes = false;
        }
        Options {
            seed,
            nodes,
            plan,
            working,
            faults,
            scripted,
            fills,
            walled,
            slow_disks: false,
            copied,
            steady: false,
            flush,
            rolls,
            hasty,
            disk,
            mixed,
            round_trips: 0,
            mirror: None,
            queue: None,
            streams: None,
        }
    }

    /// Returns a long run of three nodes in which no process dies. Processes and disks stand still
    /// now and then.
    pub fn steady(seed: u64) -> Options {
        Options {
            nodes: 3,
            plan: Plan::quiet(),
            working: STEADY,
            faults: true,
            scripted: false,
            fills: false,
            walled: false,
            copied: false,
            steady: true,
            hasty: false,
            mixed: false,
            ..Options::drawn(seed)
        }
    }

    /// Returns a run in which the cluster goes to Kafka and back twice. Its clients take their time: the
    /// run is long, and few records show as much as many.
    pub fn round_trips(seed: u64) -> Options {
        let Plan { members, upkeep, rules, .. } = Plan::of(seed);
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: 2,
            producers: vec![Sending::Once, Sending::Idempotent],
            members: members.into_iter().take(1).collect(),
            transactional: vec![generation],
            upkeep,
            rules,
            visits_kafka: true,
            leisure: 20,
            ..Plan::quiet()
        };
        Options {
            nodes: if mix(seed ^ 0x0de5).is_multiple_of(8) { 5 } else { 3 },
            plan,
            working: Duration::from_secs(9),
            faults: false,
            steady: false,
            rolls: true,
            disk: Duration::from_micros([0, 300, 3_000][mix(seed ^ 0xd15c) as usize % 3]),
            round_trips: 2,
            ..Options::steady(seed)
        }
    }

    /// Returns a run in which the clients' topic is mirrored from another cluster, and promoted.
    pub fn mirror(seed: u64) -> Options {
        let drawn = Options::drawn(seed);
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: drawn.plan.partitions.min(2),
            members: drawn.plan.members.iter().copied().take(1).collect(),
            transactional: vec![generation],
            moves: drawn.plan.moves,
            reassigns: drawn.plan.reassigns,
            leisure: 15,
            ..Plan::quiet()
        };
        Options {
            nodes: drawn.nodes.min(4),
            plan,
            // It lasts until a while after the promotion.
            working: Duration::ZERO,
            faults: !seed.is_multiple_of(16),
            scripted: false,
            fills: false,
            walled: false,
            copied: false,
            mixed: false,
            mirror: Some(MirrorPlan::of(seed)),
            ..drawn
        }
    }

    /// Returns a run in which a share group works on the clients' topic. Leaders move in all of them.
    pub fn queues(seed: u64) -> Options {
        let (drawn, queue) = (Options::drawn(seed), QueuePlan::of(seed));
        let scripted = drawn.scripted && !queue.deposes && !queue.has_crowd;
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: drawn.plan.partitions.min(if queue.has_crowd { 1 } else { 3 }),
            producers: vec![Sending::Once, Sending::Idempotent],
            readers: 0,
            transactional: vec![generation],
            upkeep: drawn.plan.upkeep,
            moves: true,
            reassigns: queue.deposes || queue.has_crowd || (!scripted && drawn.plan.reassigns),
            reassign_pause_ms: if queue.deposes { 300 } else { 1_000 },
            leisure: 12,
            extras: queue.extras,
            ..Plan::quiet()
        };
        Options {
            nodes: drawn.nodes.min(4),
            plan,
            working: Duration::from_secs(6),
            faults: scripted || !seed.is_multiple_of(16),
            scripted,
            fills: false,
            walled: false,
            copied: false,
            mixed: false,
            queue: Some(queue),
            ..drawn
        }
    }

    /// Returns a run of three nodes with a Kafka Streams application. Few records are written: it reads none.
    pub fn streams(seed: u64) -> Options {
        let (drawn, streams) = (Options::drawn(seed), StreamsPlan::of(seed));
        let plan = Plan {
            partitions: streams.partitions,
            producers: vec![Sending::Idempotent],
            readers: 0,
            moves: drawn.plan.moves,
            leisure: 40,
            ..Plan::quiet()
        };
        Options {
            plan,
            working: Duration::from_secs(6),
            faults: !seed.is_multiple_of(16),
            steady: false,
            hasty: drawn.hasty,
            streams: Some(streams),
            ..Options::steady(seed)
        }
    }

    /// Returns a run whose topics are tiered. Where elections are unclean, a lost marker would leave its
    /// transaction open for good, and deleted records would come back: those runs have neither.
    pub fn tiering(seed: u64) -> Options {
        let (drawn, tiering) = (Options::drawn(seed), TieringPlan::of(seed));
        let is_clean = !tiering.is_unclean;
        let scripted = drawn.scripted && is_clean;
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: drawn.plan.partitions.min(2),
            producers: vec![Sending::Once, Sending::Idempotent],
            members: drawn.plan.members.iter().copied().take(usize::from(is_clean)).collect(),
            transactional: is_clean.then_some(generation).into_iter().collect(),
            founders: u32::from(is_clean && drawn.plan.founders > 1),
            upkeep: is_clean && (drawn.plan.upkeep || tiering.retention != Retention::Forever),
            moves: drawn.plan.moves,
            reassigns: is_clean && drawn.plan.reassigns,
            leisure: 10,
            tiering: Some(tiering),
            ..Plan::quiet()
        };
        Options {
            nodes: drawn.nodes.min(if is_clean { 4 } else { 3 }),
            plan,
            working: Duration::from_secs(if is_clean { 7 } else { 9 }),
            faults: true,
            scripted,
            fills: false,
            walled: false,
            copied: false,
            hasty: drawn.hasty || !is_clean,
            mixed: false,
            ..drawn
        }
    }

    /// Returns the properties that all nodes have in addition.
    fn properties(&self) -> String {
        // Set on the brokers, so that internal topics have it, too.
        let flush = if self.flush { "log.flush.interval.messages=1\n" } else { "" };
        let rolls = if self.rolls { "log.roll.ms=1500\n" } else { "" };
        let hasty = match self.hasty {
            true => {
                "replica.lag.time.max.ms=1500\nleader.imbalance.check.interval.seconds=1\n\
                 ottla.quorum.snapshot.entries=20\n"
            }
            false => "",
        };
        // A follower that has to catch up then gets one part after the other.
        let slowly = match self.scripted {
            true => "replica.fetch.max.bytes=300\nreplica.fetch.response.max.bytes=600\n",
            false => "",
        };
        let rules = if self.plan.rules { rules::PROPERTIES } else { "" };
        let balance = self.balance();
        let queue = self.queue.as_ref().map(QueuePlan::properties).unwrap_or_default();
        let tiering = self.plan.tiering.as_ref().map(TieringPlan::properties).unwrap_or_default();
        let streams = self.streams.as_ref().map(StreamsPlan::properties).unwrap_or_default();
        format!("{flush}{rolls}{hasty}{slowly}{rules}{balance}{queue}{tiering}{streams}")
    }
}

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
}

/// Runs it to its end. A panic, which ends a simulated machine's runtime, counts as a complaint.
pub fn run(options: &Options) -> Outcome {
    let trace = Arc::<Trace>::default();
    let recorder = Arc::new(Recorder::new(&trace));
    let listening = trace::listen(&trace);
    let running = || Run::new(options, &trace, &recorder).finish();
    let finished = catch_unwind(AssertUnwindSafe(running))
        .unwrap_or_else(|_| Err(format!("panicked: {}", panics::take().unwrap_or_default())));
    drop(listening);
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
    /// Copies of the nodes, in runs that start them.
    copies: Option<Copies>,
    round_trips: Option<RoundTrips>,
    mirroring: Option<Mirroring>,
    queue: Option<Queue>,
    tiers: Option<Tiers>,
    application: Option<Application>,
}

impl Run<'_> {
    fn new(options: &Options, trace: &Arc<Trace>, recorder: &Arc<Recorder>) -> Self {
        let links = Arc::<Links>::default();
        let mut sim = turmoil::Builder::new()
            .rng_seed(mix(options.seed))
            .epoch(UNIX_EPOCH)
            .simulation_duration(Duration::from_secs(3_600))
            .min_message_latency(Duration::ZERO)
            .max_message_latency(LATENCY)
            .tcp_capacity(1_024)
            .enable_random_order()
            .build();
        let machines: Vec<_> = (1..=options.nodes)
            .map(|id| Machine::new(id, (mix(options.seed), options.mixed), &links, trace))
            .collect();
        let mut configurations = Vec::new();
        for machine in &machines {
            machine.slow_down(options.disk);
            if options.slow_disks {
                machine.keep_files_open();
            }
            let more = options.properties();
            let properties = node::properties('n', machine.id, options.voters(), &more);
            configurations.push(properties.clone());
            let on = Arc::clone(machine);
            sim.host(machine.name.as_str(), move || node::run(Arc::clone(&on), properties.clone()));
        }
        let copies = options
            .copied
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
            copies,
            round_trips,
            mirroring,
            queue,
            tiers,
            application,
        }
    }

    fn finish(&mut self) -> Result<Report, String> {
        let working = self.options.working;
        let is_away = |run: &Self| run.round_trips.as_ref().is_some_and(|trips| !trips.are_over());
        let mut was_calm = false;
        while !self.step()? || self.around.trace.now() < working || is_away(self) {
            let is_calm = self.mirroring.as_ref().is_some_and(Mirroring::needs_calm)
                || self.queue.as_ref().is_some_and(Queue::needs_calm);
            match &mut self.round_trips {
                Some(trips) => {
                    trips.act(&mut self.sim, &mut self.invariants).map_err(|it| it.to_string())?
                }
                None if !is_calm => self.faults.act(&mut self.sim, &self.machines, &self.around),
                None if !was_calm => self.faults.end(&mut self.sim, &self.machines, &self.around),
                None => {}
            }
            self.tiers.iter_mut().for_each(Tiers::act);
            was_calm = is_calm;
        }
        self.faults.end(&mut self.sim, &self.machines, &self.around);
        self.upgrade();
        self.around.trace.note("run", "nothing fails any more");
        self.queue.iter().for_each(Queue::begin_ending);
        self.tiers.iter_mut().for_each(Tiers::begin_ending);
        self.application.iter().for_each(Application::begin_ending);
        let patience = self.around.trace.now() + HEALING;
        let mut gives_up_at = Some(self.around.trace.now() + HEALING / 3);
        let copies = loop {
            if gives_up_at.take_if(|at| self.around.trace.now() > *at).is_some() {
                self.give_up_replaced_disks();
            }
            let has_moved = self.mirroring.as_ref().map_or(Ok(()), Mirroring::is_complete);
            let is_worked_off =
                self.queue.as_mut().map_or(Ok(()), |queue| queue.is_complete(&self.machines));
            let is_tiered = self.tiers.as_ref().map_or(Ok(()), Tiers::is_complete);
            let is_checked = self.application.as_ref().map_or(Ok(()), Application::is_complete);
            // Reading the logs finds rotten records, which are mended then.
            match has_moved
                .and(is_worked_off)
                .and(is_tiered)
                .and(is_checked)
                .and_then(|()| ending::healed(&self.machines))
            {
                Ok(copies) => break copies,
                Err(unhealed) if self.around.trace.now() > patience => {
                    return Err(format!("{HEALING:?} after the last fault: {unhealed}"));
                }
                Err(_) => self.pass(LOOK_AGAIN)?,
            }
        };
        if let Some(trips) = &self.round_trips {
            trips.check_files().map_err(|complaint| complaint.to_string())?;
        }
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
        let report = checker::check(&history);
        match report.failures()[..] {
            [] => Ok(report),
            _ => Err(report.explain(&history, |process| self.around.recorder.name(process))),
        }
    }

    fn give_up_replaced_disks(&mut self) {
        let known = ending::newest_image(&self.machines).zip(self.faults.replaced());
        let lost = known.map(|(image, node)| lost_disk::waiting_for(&image, node));
        if let Some(lost) = lost.filter(|lost| !lost.is_empty()) {
            let around =
                Surroundings { machine: lost_disk::MACHINE.to_owned(), ..self.around.clone() };
            self.sim.client(lost_disk::MACHINE, lost_disk::give_up(around, lost));
        }
    }

    /// Gives every node the present build: nodes of the previous release may have been shut out.
    fn upgrade(&mut self) {
        let due = self.around.trace.now() + RESTART;
        for machine in &self.machines {
            if machine.upgrade() {
                self.around.trace.note(&machine.name, "is upgraded");
                machine.links.set_power(&machine.name, Power::ProcessDead);
                machine.process_died();
                machine.trace.quietly(|| self.sim.crash(machine.name.as_str()));
                self.restarts.insert(machine.id, due);
            }
        }
    }

    fn pass(&mut self, time: Duration) -> Result<(), String> {
        let until = self.around.trace.now() + time;
        while self.around.trace.now() < until {
            self.step()?;
        }
        Ok(())
    }

    /// Does one step. Returns true if all clients are done.
    fn step(&mut self) -> Result<bool, String> {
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
        if let Some(copies) = &mut self.copies {
            if now >= COPIED && !copies.are_started() {
                self.around.trace.note("fault", "copies of all nodes are started");
                copies.start(&self.machines, &mut self.sim, now);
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
        for machine in &self.machines {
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
            machine.links.set_power(&machine.name, Power::ProcessDead);
            machine.process_died();
            machine.trace.quietly(|| self.sim.crash(machine.name.as_str()));
            self.restarts.insert(machine.id, now + RESTART);
        }
    }
}
