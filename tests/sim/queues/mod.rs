//! A queue: a share group works on the clients' topic, while its workers stall and die and the usual faults
//! hit leaders and coordinators. Afterwards the group has to work off what is left. Most seeds have delays,
//! back-off or an order of keys.
//!
//! - [`plan`]: the group, drawn from the seed
//! - [`worker`]: fetches and acknowledges; [`operator`]: sets the group up, and resets its offsets
//! - [`sleepers`]: wakes and cancels; [`crowd`]: writes many delayed records; [`failovers`]: moves coordinators
//! - [`history`]: what the workers sent and got; [`checker`]: judges it
//! - [`leaders`], [`logs`]: what the checker has to know of the nodes
//! - [`scene`]: what all these share
//!
//! `scripts/sim.sh --queues N` runs N seeds. The workers accept, release and reject records. The checks:
//!
//! - No two workers hold a record, and none comes again after its acceptance.
//! - Each record ends accepted, cancelled or with its dead letter.
//! - No record comes early, or overtakes one of its key.

mod checker;
mod crowd;
mod failovers;
mod history;
mod leaders;
mod logs;
mod operator;
pub mod plan;
mod scene;
mod sleepers;
mod worker;

use std::sync::Arc;
use std::time::Duration;

use futures::future::{try_join_all, try_join4};
use ottla_metadata::share_settings::ShareDefaults;
use ottla_types::Offset;
use turmoil::Sim;

use crate::invariants::Invariants;
use crate::workload::{Surroundings, TOPIC};
use crate::world::machine::Machine;
use leaders::Leaders;
use plan::{GROUP, QueuePlan};
use scene::{Scene, Standing};

/// The workers' machines. The operator is on the first.
pub const MACHINES: [&str; 2] = ["q0", "q1"];

/// The longest time that the group may take for the rest of its work in a calm cluster. With the smallest
/// window, each hundred records take a round of deliveries for each that is released.
const PATIENCE: Duration = Duration::from_secs(25);

/// The share group of one run.
pub struct Queue {
    scene: Arc<Scene>,
    around: Surroundings,
    leaders: Leaders,
    /// What had yet to happen at the last check.
    waits_for: String,
}

impl Queue {
    /// Starts the workers and the operator. They go on while the cluster heals.
    pub fn start(plan: QueuePlan, sim: &mut Sim<'_>, around: &Surroundings) -> Queue {
        around.trace.note("run", format_args!("{plan:?}"));
        let scene = Arc::new(Scene::new(plan, &around.trace));
        for (first, machine) in (0..).zip(MACHINES) {
            let there = Surroundings { machine: machine.to_owned(), ..around.clone() };
            let scene = Arc::clone(&scene);
            sim.host(machine, move || run_machine(there.clone(), Arc::clone(&scene), first));
        }
        Queue {
            scene,
            around: around.clone(),
            leaders: Leaders::default(),
            waits_for: String::new(),
        }
    }

    /// True if no fault is to last at the moment.
    pub fn needs_calm(&self) -> bool {
        self.scene.is(|progress| progress.is_resetting)
    }

    /// Tells the workers that the faults are over.
    pub fn begin_ending(&self) {
        self.scene.progress.lock().is_ending = true;
    }

    /// Looks at the nodes after a step.
    ///
    /// # Errors
    /// The group does not get its work done.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        invariants: &Invariants,
    ) -> Result<(), String> {
        let now = self.around.trace.now();
        let mut progress = self.scene.progress.lock();
        progress.is_configured = progress.is_configured || are_configured(machines);
        let image = invariants.newest_image().filter(|_| progress.is_ending);
        self.leaders.look(machines, now);
        progress.log_ends.clone_from(&self.leaders.log_ends);
        let lacked_objects = self.around.plan.tiering.is_some_and(|it| it.strayed().is_some());
        self.leaders.look_for_calm(machines, image.map(|image| &**image), lacked_objects, now);
        let (what, operator) = (&self.waits_for, &progress.operator_waits_for);
        // Once the queue is worked off, the run waits for something else, and says what.
        if now > self.leaders.calm_since + PATIENCE && !(what.is_empty() && operator.is_empty()) {
            return Err(format!(
                "the queue hangs for {PATIENCE:?} without faults: {what} {operator}"
            ));
        }
        Ok(())
    }

    /// Says what has yet to happen once nothing fails any more.
    pub fn is_complete(&mut self, machines: &[Arc<Machine>]) -> Result<(), String> {
        let result = self.is_worked_off(machines).and_then(|()| {
            // Rotten ones have to be mended first.
            logs::dead_letters(machines)?;
            let mut progress = self.scene.progress.lock();
            progress.is_idle |= self.around.trace.now() >= self.leaders.calm_since;
            match progress.interruptions {
                0 => Err("no worker has acknowledged behind a fetch that waits".to_owned()),
                _ => Ok(()),
            }
        });
        self.waits_for = result.clone().err().unwrap_or_default();
        result
    }

    /// Checks that the group's start offsets have passed all its records, and that none of them sleeps.
    fn is_worked_off(&self, machines: &[Arc<Machine>]) -> Result<(), String> {
        if self.scene.is(|progress| progress.is_crowd_growing) {
            return Err("the crowd is still being written".to_owned());
        }
        let (standings, logs) =
            (self.scene.progress.lock().standings.clone(), logs::of_leaders(machines, TOPIC));
        for partition in 0..self.around.plan.partitions + i32::from(self.scene.plan.grows) {
            let name = format!("{TOPIC}-{partition}");
            let Standing { start_offset: start, sleepers } =
                *standings.get(&partition).ok_or(format!("{name} has no start offset"))?;
            if sleepers > 0 {
                return Err(format!("{name} has {sleepers} sleepers"));
            }
            let log = logs.get(&partition).ok_or(format!("{name} has no leader"))?;
            let archive = self.leaders.archives.get(&partition);
            let archive = archive.filter(|archive| archive.end() == log.log_end_offset());
            let archive = archive.ok_or(format!("{name} cannot be read to its end"))?;
            let from = start.max(self.log_start(partition));
            let left = archive.contents(from, self.scene.plan.settings.read_committed)?;
            if !left.records.is_empty() {
                return Err(format!("{name} has {} records from {from} on", left.records.len()));
            }
        }
        Ok(())
    }

    fn log_start(&self, partition: i32) -> Offset {
        self.leaders.log_starts.get(&partition).copied().unwrap_or_default()
    }

    /// Judges the history, once the group's work is complete and all replicas are whole.
    ///
    /// # Errors
    /// It has anomalies.
    pub fn judge(&self, machines: &[Arc<Machine>]) -> Result<(), String> {
        let mut history = self.scene.record(|history, _| std::mem::take(history));
        history.reigns.clone_from(&self.leaders.reigns);
        history.elected.clone_from(&self.leaders.elected);
        history.calm_since = self.leaders.calm_since;
        // With sleepers the coordinators move too, and a new one may wait long for a follower that is cut off.
        history.has_only_short_faults = self.scene.plan.deposes && !self.scene.plan.has_sleepers();
        history.has_crowd = self.scene.plan.has_crowd;
        history.dead_letters = logs::dead_letters(machines)?;
        for (&partition, archive) in &self.leaders.archives {
            let (start, read_committed) =
                (self.log_start(partition), history.settings.read_committed);
            history.contents.insert(partition, archive.contents(start, read_committed)?);
        }
        let records: usize = history.contents.values().map(|it| it.records.len()).sum();
        let (letters, calm) = (history.dead_letters.len(), history.calm_since);
        let summary =
            format_args!("{records} records, {letters} dead letters, calm since {calm:?}");
        self.around.trace.note("queue", summary);
        let findings = checker::check(&history);
        if findings.is_empty() { Ok(()) } else { Err(checker::explain(&findings)) }
    }
}

/// True if some nodes run, and all of these know the group's configuration. Others learn it before they lead.
fn are_configured(machines: &[Arc<Machine>]) -> bool {
    let defaults = ShareDefaults::default();
    let servers = machines.iter().filter_map(|machine| machine.server());
    let images: Vec<_> = servers.filter_map(|server| Some(server.replicas()?.image())).collect();
    !images.is_empty()
        && images.iter().all(|image| defaults.for_group(image, GROUP).dead_letters.is_some())
}

/// Runs every other worker, from `first` on.
async fn run_machine(around: Surroundings, scene: Arc<Scene>, first: u32) -> turmoil::Result {
    let numbers = (first..scene.plan.workers).step_by(MACHINES.len());
    let workers = numbers.map(|number| worker::run(around.clone(), Arc::clone(&scene), number));
    let operator = async {
        match first {
            0 => operator::run(around.clone(), Arc::clone(&scene)).await,
            _ => Ok(()),
        }
    };
    let crowd = async {
        if first == 1 && scene.plan.has_crowd {
            crowd::run(around.clone(), Arc::clone(&scene)).await;
        }
        Ok(())
    };
    let failovers = async {
        if first == 1 && scene.plan.has_sleepers() {
            failovers::run(around.clone(), Arc::clone(&scene)).await;
        }
        Ok(())
    };
    try_join4(try_join_all(workers), operator, crowd, failovers).await.map(drop)
}
