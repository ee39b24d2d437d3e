//! The operator. It runs the application as a classic group first, and then as a streams group whose instances it
//! starts, closes, kills and freezes. After the faults it takes one step at a time, and checks what that costs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla_protocol::messages::elect_leaders::ElectLeadersRequest;
use ottla_protocol::messages::streams_group_describe::StreamsGroupDescribeRequest;
use ottla_types::Random;
use parking_lot::Mutex;

use super::plan::{ACCEPTABLE_LAG, GROUP, INSTANCES, StreamsPlan};
use super::scene::{self, Move, Order, Scene};
use super::topology::{IDLE, Task};
use super::{calm, offsets};
use crate::client::{A_GROUP_KEY, Client, all_well};
use crate::workload::member::{self, Protocol};
use crate::workload::{Surroundings, admin};

const NAME: &str = "operator";

/// The pause before something is tried or checked again.
const AGAIN: Duration = Duration::from_millis(30);

/// The time that brokers get to load their groups and find each other, once the cluster is whole.
const SETTLING: Duration = Duration::from_millis(200);

/// Kafka's number for the configuration of a topic.
const A_TOPIC: i8 = 2;

/// The number of instances with which the application begins, and with which it comes out of the faults.
const FIRST: usize = 2;

struct Operator<'a> {
    around: &'a Surroundings,
    scene: &'a Mutex<Scene>,
    plan: StreamsPlan,
    random: Arc<dyn Random>,
    client: Client,
}

/// Works until the last step is checked. `partition` is the group's in `__consumer_offsets`.
pub async fn run(around: &Surroundings, scene: &Mutex<Scene>, partition: i32) -> turmoil::Result {
    let (random, client, plan) = (around.random(NAME), around.client(NAME), scene.lock().plan);
    let mut operator = Operator { around, scene, plan, random, client };
    for number in 0.. {
        if scene.lock().ledger.offsets.contains_key(&IDLE) {
            break;
        }
        let until = around.trace.now() + Duration::from_millis(400);
        member::run(around.clone(), number, Protocol::Classic, until).await?;
    }
    scene::until(scene, |scene| scene.ends.values().all(|end| *end > 0)).await;
    operator.order(0..FIRST, Order::Run);
    if plan.compacts_early {
        operator.allow_compaction().await;
    }
    while !scene.lock().is_ending {
        tokio::time::sleep(Duration::from_millis(100 + operator.random.below(700))).await;
        operator.disturb().await;
    }
    operator.order(0..FIRST, Order::Run);
    operator.order(FIRST..INSTANCES, Order::Close);
    operator.allow_compaction().await;
    operator.await_thaw().await;
    operator.settle("after the faults").await;
    for number in (FIRST..INSTANCES).rev() {
        operator.add_instance(number).await?;
    }
    operator.restart_a_static_instance().await?;
    operator.move_the_coordinator(partition).await?;
    operator.restart_all().await?;
    // The logs are compared once nobody commits any more.
    operator.order(0..INSTANCES, Order::Die);
    scene.lock().is_over = true;
    Ok(())
}

impl Operator<'_> {
    fn order(&self, instances: impl IntoIterator<Item = usize>, order: Order) {
        for number in instances {
            if std::mem::replace(&mut self.scene.lock().instances[number].order, order) != order {
                self.around.trace.note(NAME, format_args!("{order:?}: {}", scene::host(number)));
            }
        }
    }

    async fn stop(&self, number: usize, order: Order) {
        self.order([number], order);
        scene::until(self.scene, |scene| !scene.instances[number].is_running).await;
    }

    /// Waits until every thread has had an answer since its last freeze. Until then its session may
    /// still end, although the group looks settled.
    async fn await_thaw(&mut self) {
        let have_thawed = async |it: &mut Self| {
            let scene = it.scene.lock();
            let frozen = scene.threads.iter().find(|(id, thread)| {
                scene.heard_at[*id] < scene.instances[thread.instance].frozen_until
            });
            frozen.map_or(Ok(()), |(id, _)| Err(format!("{id} has had no answer since it froze")))
        };
        self.insist("the threads thaw", have_thawed).await;
    }

    /// Does something to one instance.
    async fn disturb(&mut self) {
        let number = usize::try_from(self.random.below(INSTANCES as u64 - 1)).unwrap_or(0);
        if self.scene.lock().instances[number].order != Order::Run {
            return self.order([number], Order::Run);
        }
        let lot = self.random.below(8);
        if lot < 3 {
            let time = Duration::from_millis(300 + self.random.below(1_500));
            self.around
                .trace
                .note(NAME, format_args!("freezes {} for {time:?}", scene::host(number)));
            self.scene.lock().instances[number].frozen_until = self.around.trace.now() + time;
            return;
        }
        self.stop(number, if lot < 5 { Order::Close } else { Order::Die }).await;
        if lot == 7 {
            let instance = &mut self.scene.lock().instances[number];
            instance.disk.clear();
            instance.process.push('\'');
            self.around.trace.note(NAME, format_args!("wipes the disk: {}", instance.process));
        }
        if self.random.below(3) > 0 {
            self.order([number], Order::Run);
        }
    }

    /// Tries until it succeeds. The run ends if that takes too long in calm.
    async fn insist(&mut self, what: &str, attempt: impl AsyncFn(&mut Self) -> Result<(), String>) {
        let since = self.around.trace.now();
        while let Err(why) = attempt(self).await {
            self.scene.lock().awaited = Some((format!("{what}: {why}"), since));
            tokio::time::sleep(AGAIN).await;
        }
        self.scene.lock().awaited = None;
        self.around.trace.note(NAME, format_args!("{what}: done"));
    }

    /// Waits until the group is as it has to be in calm, by its threads and by its coordinator's word.
    async fn settle(&mut self, when: &str) {
        self.insist(&format!("the group settles {when}"), async |it| it.is_settled().await).await;
    }

    async fn is_settled(&mut self) -> Result<(), String> {
        if self.around.trace.now() < self.scene.lock().cluster.troubled_at + SETTLING {
            return Err("the cluster is not whole".to_owned());
        }
        calm::check(&self.scene.lock())?;
        let coordinator =
            self.client.coordinator(A_GROUP_KEY, GROUP).await.ok_or("no coordinator")?;
        let request =
            StreamsGroupDescribeRequest { group_ids: vec![GROUP.into()], ..Default::default() };
        let response =
            self.client.ask(&coordinator, &request).await.map_err(|it| it.to_string())?;
        let group = response.groups.first().ok_or("no group")?;
        all_well([group.error_code])?;
        let offset = offsets::fetch((&mut self.client, &coordinator), None, IDLE).await?;
        let scene = self.scene.lock();
        if scene.ledger.offsets[&IDLE].last() != Some(&offset) {
            return Err(format!("the classic group's offset has become {offset}"));
        }
        if &*group.group_state != "Stable" {
            return Err(format!("it is described as {}", group.group_state));
        }
        calm::check(&scene)
    }

    /// Begins a step. Returns its time.
    fn begin(&self) -> Duration {
        self.scene.lock().moves.clear();
        self.around.trace.now()
    }

    /// Returns the moves of stateful tasks since the step began. A fault that comes late, such as a sync that was to
    /// fail, leaves the step without a verdict.
    fn moves(&self, began: Duration) -> Vec<Move> {
        let scene = self.scene.lock();
        if scene.cluster.troubled_at >= began {
            return Vec::new();
        }
        self.around.recorder.count("calm steps");
        scene.moves.iter().filter(|it| it.task.is_stateful()).cloned().collect()
    }

    /// Returns the process that runs each task.
    fn owners(&self) -> BTreeMap<Task, String> {
        let scene = self.scene.lock();
        let owner = |task| Some((task, scene.ledger.group.destination(task)?.1.process.clone()));
        Task::all(self.plan.partitions).filter_map(owner).collect()
    }

    /// State moves only to the newcomer.
    async fn add_instance(&mut self, number: usize) -> Result<(), String> {
        let (began, process) = (self.begin(), self.scene.lock().instances[number].process.clone());
        self.order([number], Order::Run);
        self.settle("with another instance").await;
        let needless = self.moves(began).into_iter().find(|it| it.to != process);
        needless.map_or(Ok(()), |it| Err(format!("an instance is added, and that costs {it:?}")))
    }

    async fn restart_a_static_instance(&mut self) -> Result<(), String> {
        let Some(number) = self.plan.instances.iter().position(|it| it.is_static) else {
            return Ok(());
        };
        let coordinator = self.scene.lock().cluster.coordinator;
        // It may just have moved.
        self.until_threads_know_the_coordinator().await;
        self.settle("before a static instance restarts").await;
        let (began, owners) = (self.begin(), self.owners());
        self.stop(number, Order::Close).await;
        self.order([number], Order::Run);
        self.settle("after the restart of a static instance").await;
        // A client sends its leave once. If that met a coordinator that was moving, the member's session has to end.
        let has_moved = self.scene.lock().cluster.coordinator != coordinator;
        if has_moved && self.scene.lock().left_unheard_at >= began {
            return Ok(());
        }
        let needless = self.moves(began).into_iter().find(|it| it.to != owners[&it.task]);
        needless
            .map_or(Ok(()), |it| Err(format!("a static instance restarts, and that costs {it:?}")))
    }

    async fn allow_compaction(&mut self) {
        let keeps_tombstones = self.plan.compacts_early;
        let config = [
            ("internal.segment.bytes", "6000"),
            ("min.compaction.lag.ms", "0"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("delete.retention.ms", if keeps_tombstones { "86400000" } else { "0" }),
        ];
        let config = config.map(|(key, value)| (key, value.to_owned()));
        if !keeps_tombstones {
            let trace = &self.around.trace;
            scene::until(self.scene, |it| it.cluster.troubled_at + SETTLING <= trace.now()).await;
        }
        let attempt = async |it: &mut Self| {
            admin::configure(&mut it.client, A_TOPIC, CONSUMER_OFFSETS, &config).await
        };
        self.insist("allows compaction", attempt).await;
    }

    /// Another broker loads the group from a compacted log, in which the classic group's offset comes first. The
    /// members and their tasks stay.
    async fn move_the_coordinator(&mut self, partition: i32) -> Result<(), String> {
        self.scene.lock().cluster.awaits_compaction = true;
        let is_compacted = async |it: &mut Self| match it.scene.lock().cluster.awaits_compaction {
            true => Err("a replica still has the classic group's records".to_owned()),
            false => Ok(()),
        };
        self.insist("waits for compaction", is_compacted).await;
        self.settle("before its coordinator moves").await;
        let (began, from) =
            (self.begin(), self.scene.lock().cluster.coordinator.map(|(node, _)| node));
        self.insist("moves the coordinator", async |it| it.depose(partition, from).await).await;
        self.until_threads_know_the_coordinator().await;
        self.settle("with another coordinator").await;
        let needless = self.moves(began).pop();
        needless.map_or(Ok(()), |it| Err(format!("the coordinator moves, and that costs {it:?}")))
    }

    async fn until_threads_know_the_coordinator(&mut self) {
        let settled = self.around.trace.now() + SETTLING;
        let have_followed = async |it: &mut Self| {
            let scene = it.scene.lock();
            let late = scene.threads.keys().find(|id| scene.heard_at[*id] < settled);
            late.map_or(Ok(()), |id| Err(format!("{id} has no answer")))
        };
        self.insist("the threads follow", have_followed).await;
    }

    /// Succeeds once another node than `from` coordinates.
    async fn depose(&mut self, partition_index: i32, from: Option<i32>) -> Result<(), String> {
        if self.scene.lock().cluster.coordinator.is_some_and(|(node, _)| Some(node) != from) {
            return Ok(());
        }
        let mut replicas = vec![1, 2, 3];
        replicas.sort_by_key(|node| Some(*node) == from);
        let partitions = vec![ReassignablePartition { partition_index, replicas: Some(replicas) }];
        let topics = vec![ReassignableTopic { name: CONSUMER_OFFSETS.into(), partitions }];
        let (address, timeout_ms) = (self.client.any(), 500);
        let reorder =
            AlterPartitionReassignmentsRequest { timeout_ms, topics, ..Default::default() };
        self.client.ask(&address, &reorder).await.map_err(|it| it.to_string())?;
        let elect = ElectLeadersRequest { election_type: 0, topic_partitions: None, timeout_ms };
        self.client.ask(&address, &elect).await.map_err(|it| it.to_string())?;
        Err(format!("{from:?} still leads"))
    }

    /// The group becomes empty, and knows nothing of its tasks then. Each goes to a disk that has its state.
    async fn restart_all(&mut self) -> Result<(), String> {
        // This one thaws when it is a zombie, and commits as it closes.
        self.scene.lock().instances[0].frozen_until = Duration::MAX;
        self.order(0..INSTANCES, Order::Close);
        let is_empty = async |it: &mut Self| {
            let scene = it.scene.lock();
            let left = scene.ledger.group.members.keys().next();
            left.map_or(Ok(()), |id| Err(format!("{id} is still there")))
        };
        self.insist("the group becomes empty", is_empty).await;
        self.scene.lock().instances[0].frozen_until = Duration::ZERO;
        scene::until(self.scene, |scene| scene.instances.iter().all(|it| !it.is_running)).await;
        self.scene.lock().instances.iter_mut().for_each(|instance| instance.is_old = false);
        let (began, coordinator) = (self.begin(), self.scene.lock().cluster.coordinator);
        let disks =
            self.scene.lock().instances.each_ref().map(|it| (it.process.clone(), it.disk.clone()));
        self.order(0..INSTANCES, Order::Run);
        self.settle("after a restart of all instances").await;
        // Another coordinator does not know that the first assignment was to wait for all.
        if self.scene.lock().cluster.coordinator != coordinator {
            return Ok(());
        }
        let firsts: BTreeMap<_, _> =
            self.moves(began).into_iter().rev().map(|it| (it.task, it.to)).collect();
        for (task, to) in firsts {
            let offsets: BTreeMap<_, _> = disks
                .iter()
                .filter_map(|(process, disk)| Some((process, *disk.get(&task)?)))
                .collect();
            let own = offsets.get(&to).copied().unwrap_or(0);
            if offsets.values().any(|other| other - own > ACCEPTABLE_LAG) {
                return Err(format!(
                    "{task:?} goes to {to} after a restart of all, and the disks have {offsets:?}"
                ));
            }
        }
        Ok(())
    }
}
