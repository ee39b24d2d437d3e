//! Drills with two clusters, one of which is lost. Meanwhile nodes of both die at random calls to their disks. Every
//! other run draws a step of the restore or the reversal, at which all nodes die together if the command gets that far.
//!
//! - [`restore`]: the second cluster is restored from the first one's objects
//! - [`failback`]: the second cluster is a standby; it takes over, and hands back. In every third run the topic is tiered
//! - [`site`]: one cluster, as its clients and its operator see it
//! - [`crashes`]: the deaths and restarts of nodes

mod crashes;
mod failback;
mod restore;
mod site;

use std::sync::Arc;

use ottla_remote_store::MemoryStore;
use ottla_types::random::{SeededRandom, mix};

use crate::checker::report::Report;
use crate::options::Options;
use crate::run::simulation;
use crate::trace::Trace;
use crate::workload::recorder::Recorder;
use crate::world::machine::Machine;
use crate::world::network::Links;
use crate::world::node;
use crate::{panics, stalls};
use crashes::Crashes;
use site::Site;

/// The letters that begin the names of the two clusters' machines.
const LETTERS: [char; 2] = ['n', 'w'];
const NODES: i32 = 3;
/// The operator's machine.
const OPERATOR: &str = "operator";

const QUEUES: &str = "share.coordinator.state.topic.num.partitions=2\n";
const MANIFESTS: &str = "ottla.remote.manifest.interval.ms=300\n";
const TIERING: &str = "ottla.remote.storage.url=s3://simulated/tiers\n\
    remote.log.manager.task.interval.ms=50\nremote.log.manager.task.retry.backoff.max.ms=200\n\
    remote.log.manager.task.retry.backoff.ms=20\nrlmm.config.remote.log.metadata.topic.num.partitions=2\n\
    log.initial.task.delay.ms=100\nlog.retention.check.interval.ms=100\n";
const TIERED: [(&str, &str); 3] = [
    ("remote.storage.enable", "true"),
    ("internal.segment.bytes", "600"),
    ("local.retention.ms", "400"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drill {
    Restore,
    Failback,
}

impl Drill {
    /// Its command usually has fewer steps. A step is a millisecond in which a node of its cluster writes to its disk.
    fn most_steps(self) -> u64 {
        match self {
            Drill::Restore => 40,
            Drill::Failback => 120,
        }
    }

    pub fn options(self, seed: u64) -> Options {
        let mut options = Options { drill: Some(self), ..Options::of(seed) };
        (options.plan.first_epoch, options.plan.first_sequence) = (0, 0);
        options
    }

    pub fn run(
        self,
        seed: u64,
        trace: &Arc<Trace>,
        recorder: &Arc<Recorder>,
    ) -> Result<Report, String> {
        let steps = self.most_steps();
        // Consecutive seeds then play one history, each with the crash a step later.
        let (seed, step) = match std::env::var_os("OTTLA_SIM_EVERY_STEP") {
            Some(_) => (seed / steps, Some(seed % steps)),
            None => (seed, seed.is_multiple_of(2).then(|| mix(seed) % steps)),
        };
        let mut sim = simulation(seed);
        let (links, store) = (Arc::<Links>::default(), Arc::new(MemoryStore::new(seed)));
        let is_tiered = self == Drill::Restore || mix(seed ^ 0x71).is_multiple_of(3);
        // A failback has to bring its manifest about by itself.
        let manifests = if self == Drill::Restore { MANIFESTS } else { "" };
        let more = format!("{QUEUES}{manifests}{}", if is_tiered { TIERING } else { "" });
        let mut machines = Vec::new();
        for id in 1..=NODES {
            let first = Machine::new(id, (mix(seed), None), &links, trace);
            let second = Arc::new(first.copy(&format!("{}{id}", LETTERS[1])));
            for (letter, machine) in LETTERS.into_iter().zip([first, second]) {
                machine.connect_to(Arc::<MemoryStore>::clone(&store));
                let (on, properties) =
                    (Arc::clone(&machine), node::properties(letter, id, NODES, &more));
                sim.host(machine.name.as_str(), move || {
                    node::run(Arc::clone(&on), properties.clone())
                });
                machines.push(machine);
            }
        }
        let mut crashes = Crashes::new(machines, SeededRandom::new(mix(seed ^ 0xd1)), recorder);
        let sites = LETTERS.map(|it| Site::new(it, seed, &links, trace, recorder, &crashes.orders));
        sim.client(OPERATOR, async move {
            Ok(match self {
                Drill::Restore => restore::run(sites, &store, step).await,
                Drill::Failback => failback::run(sites, is_tiered, step).await,
            }?)
        });
        loop {
            stalls::note_step();
            trace.set_now(sim.elapsed());
            let is_done = sim.step().map_err(|error| error.to_string())?;
            if let Some(panic) = panics::take() {
                return Err(format!("panicked: {panic}"));
            }
            if is_done {
                return Ok(Report::default());
            }
            crashes.act(&mut sim, trace.now());
        }
    }
}
