//! A Kafka Streams application: its instances come, go, die and freeze while the usual faults hit the brokers. It
//! begins as a classic group. Afterwards instances are added, the coordinator moves, and all instances restart.
//!
//! - [`plan`]: the application, drawn from the seed; [`topology`]: its tasks
//! - [`thread`]: one member; [`heartbeats`], [`offsets`]: its requests; [`changelogs`]: the state of the tasks
//! - [`operator`]: starts and stops instances, and checks what each step costs
//! - [`ledger`]: the committed state of the group; [`decisions`]: judges each change of it
//! - [`calm`]: the state to which the group has to come
//! - [`scene`]: what all these share
//!
//! `scripts/sim.sh --streams N` runs N seeds. An instance has several threads and a disk. The threads commit without
//! transactions. Each committed record of the group is judged:
//!
//! - No task has two owners, or is given before it is released.
//! - No zombie's commit is stored.
//! - A running stateful task leaves its process only for one that is caught up.
//!
//! After the faults the coordinator moves to a compacted log. After each of these last steps the group must become
//! stable and balanced, with its standbys and the right endpoints. No state may move without need.

mod calm;
mod changelogs;
mod decisions;
mod heartbeats;
mod ledger;
mod offsets;
mod operator;
pub mod plan;
mod scene;
mod thread;
mod topology;

use std::sync::Arc;
use std::time::Duration;

use futures::future::{try_join, try_join_all};
use ottla_coordinator::group::record::GroupRecord;
use ottla_coordinator::shards::partition_of;
use ottla_log::Log;
use ottla_metadata::Image;
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_types::{Offset, TopicPartition};
use parking_lot::Mutex;
use turmoil::Sim;

use crate::ending::{logs_of, replicas_of};
use crate::invariants::Invariants;
use crate::workload::Surroundings;
use crate::world::machine::Machine;
use ledger::Batch;
use plan::{GROUP, INSTANCES, StreamsPlan};
use scene::{Order, Scene};

/// The instances' machines. The operator is on the first, and the changelogs come from the second.
pub const MACHINES: [&str; 2] = ["a0", "a1"];

/// The longest time that the operator may have to wait for something in a calm cluster.
const PATIENCE: Duration = Duration::from_secs(20);

/// The time between two looks at the disks, which takes longer than the others.
const SELDOM: Duration = Duration::from_millis(20);

/// Further ahead than any run lasts.
const FAR_MS: i64 = 30 * 60_000;

/// The application of one run.
pub struct Application {
    scene: Arc<Mutex<Scene>>,
    around: Surroundings,
    /// The group's partition of `__consumer_offsets`.
    partition: TopicPartition,
    looked_at: Duration,
    /// The most by which any wall clock has been ahead.
    most_ahead_ms: i64,
}

impl Application {
    /// Starts the operator. It goes on while the cluster heals.
    pub fn start(plan: StreamsPlan, sim: &mut Sim<'_>, around: &Surroundings) -> Application {
        around.trace.note("run", format_args!("{plan:?}"));
        let scene = Arc::new(Mutex::new(Scene::new(plan)));
        let partition = partition_of(GROUP, 2).unwrap().0;
        for (first, machine) in MACHINES.into_iter().enumerate() {
            let there = Surroundings { machine: machine.to_owned(), ..around.clone() };
            let scene = Arc::clone(&scene);
            sim.host(machine, move || {
                run_machine(there.clone(), Arc::clone(&scene), first, partition)
            });
        }
        let partition = TopicPartition::new(CONSUMER_OFFSETS, partition);
        Application {
            scene,
            around: around.clone(),
            partition,
            looked_at: Duration::ZERO,
            most_ahead_ms: 0,
        }
    }

    /// Tells the operator that the faults are over.
    pub fn begin_ending(&self) {
        self.scene.lock().is_ending = true;
    }

    /// Looks at the nodes after a step.
    ///
    /// # Errors
    /// An invariant does not hold, or the group does not come to rest.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        invariants: &Invariants,
    ) -> Result<(), String> {
        let (scene, now) = (&mut *self.scene.lock(), self.around.trace.now());
        self.most_ahead_ms =
            machines.iter().map(|it| it.skew.ahead_ms(now)).fold(self.most_ahead_ms, i64::max);
        let logs = logs_of(machines, &self.partition);
        logs.iter().try_for_each(|log| self.learn(scene, log))?;
        let Some(image) = invariants.newest_image().filter(|_| now >= self.looked_at + SELDOM)
        else {
            return Ok(());
        };
        self.looked_at = now;
        for (task, end) in &mut scene.ends {
            let changelog = TopicPartition::new(topology::CHANGELOG, task.partition());
            *end = logs_of(machines, &changelog)
                .iter()
                .map(|log| log.high_watermark().0)
                .fold(*end, i64::max);
        }
        scene.look_at_disks(now);
        let cluster = &mut scene.cluster;
        cluster.coordinator =
            image.partition(&self.partition).and_then(|it| Some((it.leader?.0, it.leader_epoch)));
        // Rule `tombstones`: the source of a repair keeps them for as long as the operator's patience lasts.
        let waits_for_repair = cluster.awaits_compaction
            && replicas_of(machines, &self.partition).any(|it| it.is_source_of_repair());
        if !scene.is_ending || !is_whole(machines, image) || waits_for_repair {
            cluster.troubled_at = now;
        }
        // A delete horizon from a clock that was far ahead outlasts the run.
        let wall = self.around.timestamp().0;
        let beyond_the_run = wall + FAR_MS..=wall + self.most_ahead_ms + 1_000;
        let keeps_tombstones = |batch: &Batch| {
            scene.plan.compacts_early
                || batch.delete_horizon.is_some_and(|it| beyond_the_run.contains(&it.0))
        };
        cluster.awaits_compaction = cluster.awaits_compaction
            && !(logs.len() == machines.len()
                && logs.iter().all(|log| is_compacted(log, keeps_tombstones)));
        match &scene.awaited {
            Some((what, since)) if now > cluster.troubled_at.max(*since) + PATIENCE => {
                Err(format!("{PATIENCE:?} without faults are not enough: {what}"))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Reads and judges the commits that no replica has shown before.
    fn learn(&self, scene: &mut Scene, log: &Log) -> Result<(), String> {
        for batch in ledger::read(log, scene.ledger.end) {
            let (before, base) = (scene.ledger.group.clone(), batch.base);
            if base != scene.ledger.end {
                break;
            }
            let applied = scene.ledger.apply(batch);
            for (id, member) in &scene.ledger.group.members {
                if before.members.get(id) != Some(member) {
                    self.around.trace.note("group", format_args!("{id} is {member:?}"));
                }
            }
            for id in
                before.members.keys().filter(|id| !scene.ledger.group.members.contains_key(*id))
            {
                self.around.trace.note("group", format_args!("{id} is removed"));
            }
            applied.and_then(|()| decisions::check(scene, &before))?;
        }
        Ok(())
    }

    /// Says what has yet to happen once nothing fails any more.
    pub fn is_complete(&self) -> Result<(), String> {
        let scene = self.scene.lock();
        if scene.is_over { Ok(()) } else { Err(format!("the operator waits: {:?}", scene.awaited)) }
    }
}

fn is_whole(machines: &[Arc<Machine>], image: &Image) -> bool {
    machines.iter().all(|machine| machine.registration().is_some())
        && image
            .partitions()
            .all(|(.., it)| it.leader.is_some() && it.isr.len() == it.replicas.len())
}

/// True if the classic group's records are gone, and its tombstone too unless those are kept.
fn is_compacted(log: &Log, keeps_tombstones: impl Fn(&Batch) -> bool) -> bool {
    let batches = ledger::read(log, Offset::ZERO);
    let has_some_left = |batch: &Batch| {
        batch.records.iter().any(|record| match record {
            GroupRecord::Classic { value, .. } => value.is_some() || !keeps_tombstones(batch),
            _ => false,
        })
    };
    !batches.is_empty() && !batches.iter().any(has_some_left)
}

/// Runs every other instance, from `first` on.
async fn run_machine(
    around: Surroundings,
    scene: Arc<Mutex<Scene>>,
    first: usize,
    partition: i32,
) -> turmoil::Result {
    let numbers = (first..INSTANCES).step_by(MACHINES.len());
    let instances = try_join_all(numbers.map(|number| run_instance(&around, &scene, number)));
    let operator = async {
        if first == 0 {
            operator::run(&around, &scene, partition).await
        } else {
            changelogs::run(&around, &scene).await
        }
    };
    try_join(instances, operator).await.map(drop)
}

/// Starts the instance whenever the operator says so, and drops its threads where they are if it is to die.
async fn run_instance(
    around: &Surroundings,
    scene: &Mutex<Scene>,
    number: usize,
) -> turmoil::Result {
    let count = scene.lock().plan.instances[number].threads;
    let names: Vec<_> =
        (0..count).map(|thread| format!("{}t{thread}", scene::host(number))).collect();
    loop {
        scene::until(scene, |scene| scene.instances[number].order == Order::Run).await;
        {
            let scene = &mut *scene.lock();
            let instance = &mut scene.instances[number];
            (instance.is_running, instance.frozen_until) = (true, Duration::ZERO);
            scene.old_processes.extend(instance.is_old.then(|| instance.process.clone()));
        }
        tokio::select! {
            biased;
            () = scene::until(scene, |scene| scene.instances[number].order == Order::Die) => {}
            closed = try_join_all(names.iter().map(|name| thread::run(around, scene, number, name))) => drop(closed?),
        }
        let mut scene = scene.lock();
        scene.threads.retain(|_, thread| thread.instance != number);
        scene.instances[number].is_running = false;
    }
}
