//! A move: the clients' topic is mirrored from another cluster and promoted, while things fail on both sides.
//! The records after the promotion are judged as in any run, those before it against the source.
//!
//! - [`plan`]: its course, drawn from the seed
//! - [`source`]: stands in for the other cluster
//! - [`operator`]: starts, promotes and verifies; [`clients`]: read, and write once they may
//! - [`groups`]: watches the offsets of the source's groups
//! - [`progress`]: judges each step of the cluster; [`copy`]: the rules for one partition
//! - [`scene`]: what all these share
//!
//! `scripts/sim.sh --mirror N` runs N seeds. The promotion is plain or forced. The source plays Kafka 2.0, 2.7 or 4. It
//! has transactions, compaction, retention, elections and groups, and in every third seed it loses records. Each batch
//! that is committed here is compared with the source's. Afterwards the usual producers write, with ids that the source
//! has used.

mod clients;
mod copy;
mod groups;
mod operator;
pub mod plan;
mod progress;
mod scene;
mod source;

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use ottla_types::{Offset, Random};
use parking_lot::Mutex;
use turmoil::Sim;

use crate::checker::history::{Action, History, Outcome};
use crate::invariants::Invariants;
use crate::workload::Surroundings;
use crate::workload::clients::MACHINES;
use crate::world::network::SimNetwork;
use plan::MirrorPlan;
use progress::Progress;
use scene::Scene;
pub use source::MACHINE as SOURCE;
use source::Source;

/// Faults may keep a promotion from its end. So none begins from this time on, until it is done.
const CALM: Duration = Duration::from_secs(9);

/// The longest time that the promotion may take then.
const PATIENCE: Duration = Duration::from_secs(60);

/// The move of one run.
pub struct Mirroring {
    scene: Arc<Scene>,
    around: Surroundings,
    random: Arc<dyn Random>,
}

impl Mirroring {
    /// Starts the source and all clients.
    pub fn start(plan: MirrorPlan, sim: &mut Sim<'_>, around: &Surroundings) -> Mirroring {
        let source = Source::new(plan, around.random(SOURCE), &around.trace);
        let scene = Arc::new(Scene {
            plan,
            source: Arc::new(Mutex::new(source)),
            progress: Mutex::new(Progress::new(&plan)),
            operator: Mutex::default(),
            fetched_offsets: Mutex::default(),
        });
        around.trace.note("run", format_args!("{plan:?}"));
        let on = |machine: &str| {
            (Surroundings { machine: machine.to_owned(), ..around.clone() }, Arc::clone(&scene))
        };
        let (there, shared) = on(SOURCE);
        sim.host(SOURCE, move || run_source(there.clone(), Arc::clone(&shared)));
        let (there, shared) = on(MACHINES[0]);
        sim.client(MACHINES[0], clients::run(there, shared));
        // These go on while the cluster heals.
        let (there, shared) = on(MACHINES[1]);
        sim.host(MACHINES[1], move || {
            let operator = operator::run(there.clone(), Arc::clone(&shared));
            let groups = groups::run(there.clone(), Arc::clone(&shared));
            async { futures::future::try_join(operator, groups).await.map(drop) }
        });
        Mirroring { scene, around: around.clone(), random: around.random("divergence") }
    }

    /// True if no fault is to last at the moment.
    pub fn needs_calm(&self) -> bool {
        self.around.trace.now() >= CALM && !self.scene.operator.lock().has_promoted
    }

    /// Judges the last step.
    ///
    /// # Errors
    /// The copy is not true, or the promotion does not come.
    pub fn look(&self, invariants: &Invariants) -> Result<(), String> {
        let now = self.around.trace.now();
        if self.needs_calm() && now > CALM + PATIENCE {
            let reason = &self.scene.operator.lock().waits_for;
            return Err(format!("not promoted after {PATIENCE:?} without faults: {reason}"));
        }
        let (mut progress, mut source) = (self.scene.progress.lock(), self.scene.source.lock());
        progress.look(invariants, &mut source)?;
        progress.diverge(&mut source, &*self.random, now);
        Ok(())
    }

    /// Says what has yet to happen once nothing fails any more.
    pub fn is_complete(&self) -> Result<(), String> {
        let operator = self.scene.operator.lock();
        if !operator.has_verified || !self.scene.source.lock().is_abandoned() {
            return Err(format!("the operator is not done: {}", operator.waits_for));
        }
        groups::have_arrived(&self.scene)
    }

    /// Judges the mirrored records in the history, and takes them out: no client of it has sent them.
    ///
    /// # Errors
    /// A reader was given what the source has not, or not what it has.
    pub fn take_out(&self, history: &mut History, invariants: &Invariants) -> Result<(), String> {
        let (progress, source) = (self.scene.progress.lock(), self.scene.source.lock());
        let image = invariants.newest_image().ok_or("there is no metadata")?;
        for (&(topic, index), copy) in &progress.copies {
            let complaint = |what: String| format!("{topic}-{index}: {what}");
            let is_late = self.scene.operator.lock().late_topics.contains(&topic);
            let end = copy
                .end
                .or(is_late.then_some(Offset(i64::MAX)))
                .ok_or_else(|| complaint("it is not promoted".to_owned()))?;
            let original = &source.topics[topic].partitions[index];
            let id = image.topic(topic).ok_or(format!("{topic} is gone"))?.id.0;
            let log = self.around.recorder.log(id, i32::try_from(index).unwrap());
            for operation in &mut history.operations {
                let Action::Poll { committed, outcome: Outcome::Acknowledged(polls) } =
                    &mut operation.action
                else {
                    continue;
                };
                for polled in polls.iter_mut().filter(|polled| polled.log == log) {
                    for record in polled.records.extract_if(.., |(offset, _)| *offset < end) {
                        copy.check_read(record, *committed, original).map_err(complaint)?;
                    }
                }
            }
            let read = history.final_reads.get_mut(&log).ok_or(format!("{topic} was not read"))?;
            let mirrored: Vec<_> =
                read.records.extract_if(.., |(offset, _)| *offset < end).collect();
            copy.check_final_read(read.start, &mirrored, original).map_err(complaint)?;
            // That has compared the start with the source's.
            let start = read.start;
            self.around.recorder.allow_start(history, "source", log, start);
        }
        Ok(())
    }
}

async fn run_source(around: Surroundings, scene: Arc<Scene>) -> turmoil::Result {
    tokio::spawn(source::activity::run(Arc::clone(&scene.source), around.plan.partitions));
    let network = SimNetwork::new(SOURCE, &around.links);
    let brokers = source::BROKERS
        .map(|broker| source::broker::run(Arc::clone(&scene.source), broker, network.clone()));
    try_join_all(brokers).await.map(drop)
}
