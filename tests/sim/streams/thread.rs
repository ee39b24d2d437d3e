//! A stream thread, which is one member of the group. It restores state, processes and commits, and takes its
//! time to follow a new assignment.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpoint, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use ottla_types::{ErrorCode, Random};
use parking_lot::Mutex;

use super::heartbeats::{self, Offsets, Report, Sent, UNKNOWN_END};
use super::ledger::AWAY;
use super::offsets;
use super::plan::{GROUP, InstancePlan};
use super::scene::{self, Order, Scene, Thread};
use super::topology::{self, IDLE, Role, Task, Tasks, in_role};
use crate::client::{A_GROUP_KEY, Client};
use crate::workload::Surroundings;

/// The time between two turns of work.
const TURN: Duration = Duration::from_millis(20);

/// The records that a running task handles in a turn.
const PROCESSED: i64 = 5;

/// `commit.interval.ms`
const COMMIT_INTERVAL: Duration = Duration::from_millis(400);

/// The pause before a thread that has failed is replaced.
const REPLACEMENT: Duration = Duration::from_millis(150);

/// The epochs of a member that joins, and of one that leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

struct Member<'a> {
    around: &'a Surroundings,
    scene: &'a Mutex<Scene>,
    random: Arc<dyn Random>,
    client: Client,
    coordinator: Option<HostPort>,
    instance: usize,
    plan: InstancePlan,
    /// The thread's name, which is also its instance id if it is static.
    name: &'a str,
    id: String,
    epoch: i32,
    endpoints_epoch: i32,
    sent: Sent,
    heartbeat_due: Duration,
    offset_interval: Duration,
    commit_due: Duration,
    tasks: Tasks,
    /// An assignment that it has yet to follow, and the time when it will have.
    target: Option<(Tasks, Duration)>,
    /// The positions of the active tasks that are restored, and run.
    positions: BTreeMap<Task, i64>,
    /// The tasks whose changelogs have given it records, and so their ends.
    restored: BTreeSet<Task>,
}

/// Runs the thread with that name until its instance closes. One that fails is replaced.
///
/// # Errors
/// It gets an answer that would end a real application.
pub async fn run(
    around: &Surroundings,
    scene: &Mutex<Scene>,
    instance: usize,
    name: &str,
) -> turmoil::Result {
    loop {
        let mut member = Member::new(around, scene, instance, name);
        let has_closed = member.live().await.map_err(|what| format!("{} {what}", member.id))?;
        scene.lock().threads.remove(&member.id);
        if has_closed {
            return Ok(());
        }
        tokio::time::sleep(REPLACEMENT).await;
    }
}

impl<'a> Member<'a> {
    fn new(
        around: &'a Surroundings,
        scene: &'a Mutex<Scene>,
        instance: usize,
        name: &'a str,
    ) -> Self {
        let (mut shared, now) = (scene.lock(), around.trace.now());
        let id = format!("{name}.{}", shared.heard_at.len());
        shared.heard_at.insert(id.clone(), now);
        shared.threads.insert(id.clone(), Thread { instance, ..Thread::default() });
        Member {
            around,
            scene,
            random: around.random(&id),
            client: around.client(&id),
            coordinator: None,
            instance,
            plan: shared.plan.instances[instance],
            name,
            id,
            epoch: JOINS,
            endpoints_epoch: -1,
            sent: Sent::default(),
            heartbeat_due: now,
            offset_interval: Duration::ZERO,
            commit_due: now,
            tasks: Tasks::new(),
            target: None,
            positions: BTreeMap::new(),
            restored: BTreeSet::new(),
        }
    }

    fn now(&self) -> Duration {
        self.around.trace.now()
    }

    fn note(&self, what: impl std::fmt::Display) {
        self.around.trace.note(&self.id, what);
    }

    /// Returns true when it has closed, and false when it has failed.
    async fn live(&mut self) -> Result<bool, String> {
        loop {
            let (instance, trace) = (self.instance, &self.around.trace);
            scene::until(self.scene, |it| it.instances[instance].frozen_until <= trace.now()).await;
            if self.scene.lock().instances[instance].order == Order::Close {
                self.close().await;
                return Ok(true);
            }
            // So a thread that thaws commits before it learns that it is a zombie.
            if self.now() >= self.commit_due {
                self.commit().await;
            }
            if let Some((target, _)) = self.target.take_if(|(_, due)| *due <= trace.now()) {
                self.follow(target).await;
            }
            if self.now() >= self.heartbeat_due && !self.heartbeat().await? {
                return Ok(false);
            }
            for task in self.work() {
                self.begin(task).await?;
            }
            tokio::time::sleep(TURN).await;
        }
    }

    /// Processes and restores for one turn. Returns the active tasks that are restored, and do not run yet.
    fn work(&mut self) -> Vec<Task> {
        let scene = &mut *self.scene.lock();
        let (disk, member) =
            (&mut scene.instances[self.instance].disk, scene.ledger.group.members.get(&self.id));
        let mut ready = Vec::new();
        for (&task, role) in &self.tasks {
            if let Some(position) = self.positions.get_mut(&task) {
                *position += PROCESSED;
                let end = scene.ends.get(&task).filter(|_| member.is_some_and(|it| it.owns(task)));
                disk.extend(end.map(|end| (task, *end)));
                continue;
            }
            if let Some(end) = scene.ends.get(&task) {
                let offset = disk.entry(task).or_default();
                self.restored.extend((*offset < *end).then_some(task));
                *offset = (*offset + 2 + self.random.below(8).cast_signed()).min(*end);
            }
            if *role == Role::Active && disk.get(&task) == scene.ends.get(&task) {
                ready.push(task);
            }
        }
        ready
    }

    /// Lets a task run from its committed offset on. That must be no older than one that was committed before.
    async fn begin(&mut self, task: Task) -> Result<(), String> {
        let Some(coordinator) = self.coordinator.clone() else { return Ok(()) };
        let known = self.scene.lock().ledger.offsets.get(&task).cloned().unwrap_or_default();
        let fetched =
            offsets::fetch((&mut self.client, &coordinator), Some((&self.id, self.epoch)), task);
        let Ok(offset) = fetched.await else { return Ok(()) };
        let is_committed_again =
            |all: &Vec<i64>| all[known.len().saturating_sub(1)..].contains(&offset);
        let is_outdated = (known.contains(&offset) || (offset < 0 && !known.is_empty()))
            && !self.scene.lock().ledger.offsets.get(&task).is_some_and(is_committed_again);
        if is_outdated {
            return Err(format!(
                "begins {task:?} at {offset}, after a commit of {:?}",
                known.last()
            ));
        }
        self.positions.insert(task, offset.max(0));
        Ok(())
    }

    async fn commit(&mut self) {
        self.commit_due = self.now() + COMMIT_INTERVAL;
        let mut positions = self.positions.clone();
        positions.remove(&IDLE);
        let Some(coordinator) = self.coordinator.clone().filter(|_| !positions.is_empty()) else {
            return;
        };
        match offsets::commit((&mut self.client, &coordinator), (&self.id, self.epoch), &positions)
            .await
        {
            Some(ErrorCode::None) => self.around.recorder.answered(),
            Some(error @ (ErrorCode::UnknownMemberId | ErrorCode::StaleMemberEpoch)) => {
                self.note(format_args!("may not commit: {error:?}"));
                self.around.recorder.count("refused commits");
            }
            // The next heartbeat does not know of this, and does not repeat its fields.
            Some(_) | None => self.coordinator = None,
        }
    }

    /// Closes and opens tasks, and acknowledges that at once.
    async fn follow(&mut self, target: Tasks) {
        let stays = |task: &Task| target.get(task) == Some(&Role::Active);
        if !self.positions.keys().all(stays) {
            self.commit().await;
        }
        self.positions.retain(|task, _| stays(task));
        self.restored
            .retain(|task| target.contains_key(task) && !self.positions.contains_key(task));
        for _ in
            in_role(&target, Role::Warmup).filter(|it| self.tasks.get(it) != Some(&Role::Warmup))
        {
            self.around.recorder.count("warm-ups");
        }
        self.note(format_args!("has {target:?} in epoch {}", self.epoch));
        self.tasks = target;
        self.heartbeat_due = self.now();
        self.publish();
    }

    /// Shows the checks what it has.
    fn publish(&self) {
        if let Some(thread) = self.scene.lock().threads.get_mut(&self.id) {
            (thread.epoch, thread.tasks) = (self.epoch, self.tasks.clone());
        }
    }

    fn lose_all(&mut self, epoch: i32) {
        (self.epoch, self.target) = (epoch, None);
        self.tasks.clear();
        self.positions.clear();
        self.restored.clear();
        self.publish();
    }

    async fn close(&mut self) {
        self.commit().await;
        self.lose_all(if self.plan.is_static { AWAY } else { LEAVES });
        // If this fails, the group finds out by itself.
        if self.send().await.is_none_or(|response| response.error_code != 0) {
            self.scene.lock().left_unheard_at = self.now();
        }
    }

    /// Returns false if the thread fails.
    async fn heartbeat(&mut self) -> Result<bool, String> {
        let (began, was_streams) = (self.now(), self.scene.lock().ledger.group.epoch.is_some());
        let response = self.send().await;
        let code = response.as_ref().map(|response| ErrorCode::from_code(response.error_code));
        if let Some(response) = response.filter(|response| response.error_code == 0) {
            self.scene.lock().heard_at.insert(self.id.clone(), began);
            self.take(&response);
            return Ok(true);
        }
        match code.map(|code| code.unwrap_or(ErrorCode::UnknownServerError)) {
            None | Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) => {
                self.coordinator = None
            }
            Some(ErrorCode::CoordinatorLoadInProgress) => {}
            Some(error @ (ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)) => {
                self.note(format_args!("is out of the group: {error:?}"));
                self.lose_all(JOINS);
            }
            // Its predecessor was killed, and is still a member.
            Some(ErrorCode::UnreleasedInstanceId | ErrorCode::FencedInstanceId)
                if self.plan.is_static =>
            {
                return Ok(false);
            }
            // The classic group still has members.
            Some(ErrorCode::GroupIdNotFound) if !was_streams => return Ok(false),
            Some(error) => return Err(format!("fails with {error:?} in epoch {}", self.epoch)),
        }
        Ok(true)
    }

    async fn send(&mut self) -> Option<StreamsGroupHeartbeatResponse> {
        if self.coordinator.is_none() {
            self.coordinator = self.client.coordinator(A_GROUP_KEY, GROUP).await;
        }
        let coordinator = self.coordinator.clone()?;
        let version = i16::from(!self.scene.lock().instances[self.instance].is_old);
        let request = self.request();
        let response = self.client.ask_at(&coordinator, version, &request).await.ok();
        if response.as_ref().is_none_or(|response| response.error_code != 0) {
            self.sent = Sent::default();
        }
        response
    }

    fn request(&mut self) -> StreamsGroupHeartbeatRequest {
        let mut request = StreamsGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            endpoint_information_epoch: self.endpoints_epoch,
            instance_id: self.plan.is_static.then(|| self.name.into()),
            ..Default::default()
        };
        let scene = self.scene.lock();
        let instance = &scene.instances[self.instance];
        if self.epoch == JOINS {
            request.topology = Some(topology::described());
            request.rebalance_timeout_ms = 1_500;
            request.process_id = Some(instance.process.as_str().into());
            request.user_endpoint =
                Some(StreamsEndpoint { host: scene::host(self.instance).into(), port: 8080 });
            request.rack_id = self.plan.rack.map(Into::into);
            request.client_tags = Some(Vec::new());
        }
        // Each thread reports the whole directory, and the ends of those changelogs that it reads itself.
        let rests = |(task, _): &(&Task, &i64)| !self.positions.contains_key(*task);
        let offsets: Offsets =
            instance.disk.iter().filter(rests).map(|(task, at)| (*task, *at)).collect();
        let read =
            scene.ends.iter().filter(rests).filter(|(task, _)| self.tasks.contains_key(*task));
        let ends = read.map(|(task, end)| {
            (*task, if self.restored.contains(task) { *end } else { UNKNOWN_END })
        });
        let offsets = (!instance.is_old).then(|| (offsets, ends.collect()));
        let times = (self.now(), self.offset_interval);
        self.sent.fill(&mut request, Report { tasks: &self.tasks, offsets }, times);
        request
    }

    fn take(&mut self, response: &StreamsGroupHeartbeatResponse) {
        let millis = |ms: i32| Duration::from_millis(ms.unsigned_abs().into());
        self.around.recorder.answered();
        self.epoch = response.member_epoch;
        self.endpoints_epoch = response.endpoint_information_epoch;
        self.heartbeat_due = self.now() + millis(response.heartbeat_interval_ms);
        self.offset_interval = millis(response.task_offset_interval_ms);
        self.publish();
        if let Some(entries) = &response.partitions_by_user_endpoint
            && let Some(thread) = self.scene.lock().threads.get_mut(&self.id)
        {
            thread.endpoints = heartbeats::endpoints(entries);
        }
        let target = match (&response.active_tasks, &response.standby_tasks, &response.warmup_tasks)
        {
            (Some(active), Some(standby), Some(warmup)) => {
                topology::from_ids([active, standby, warmup])
            }
            (None, None, None) => return,
            _ => panic!("{} gets only some lists of tasks: {response:?}", self.id),
        };
        // Now and then that takes longer than the others' heartbeats.
        let longest_ms = if self.random.below(4) == 0 { 300 } else { 20 };
        let drawn = self.now() + Duration::from_millis(self.random.below(longest_ms));
        let due = self.target.as_ref().map_or(drawn, |(_, due)| *due);
        self.target = (target != self.tasks).then_some((target, due));
    }
}
