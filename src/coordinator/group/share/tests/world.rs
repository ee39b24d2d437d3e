//! A machine with its topics, and a stand-in for the shell that carries out its jobs.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use crate::group::GroupConfig;
use crate::group::command::{Command, Effect, GroupRequest, GroupResponse, ShareCommand};
use crate::group::share::job::{Initialization, JobOutcome, StateJob};
use crate::group::share::state::{ShareGroup, Soft};
use crate::group::state::GroupMachine;
use crate::group::tests::Bench;
use crate::group::tests::topics::topic_records;
use crate::shard::RequestId;
use crate::share::command::ShareStateSummary;
use ottla_metadata::{Image, MetadataRecord};
use ottla_protocol::Str;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use ottla_types::share::StateEpoch;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicId, TopicIdPartition};

pub const GROUP: &str = "g";
pub const SECOND: Duration = Duration::from_secs(1);

/// A request to the coordinator of a state, with a state epoch and perhaps a start offset.
#[derive(Debug, Clone, Copy)]
pub enum Request {
    Initialize(i32, Option<i64>),
    Write(i32, Option<i64>),
    Delete(i32),
}

pub(super) struct World {
    pub bench: Bench,
    pub image: Image,
    /// The durable state: the epoch and the start offset of each partition.
    pub states: BTreeMap<TopicIdPartition, (i32, Option<i64>)>,
    /// The requests so far. Each may arrive at any later time, for the first time or again.
    pub sent: Vec<(TopicIdPartition, Request)>,
    /// The jobs that nobody has begun.
    jobs: VecDeque<Arc<StateJob>>,
}

impl World {
    pub fn new(topics: &[(&str, i32)]) -> Self {
        Self::with(GroupConfig::default(), topics)
    }

    pub fn with(config: GroupConfig, topics: &[(&str, i32)]) -> Self {
        let (bench, image) = (Bench::with(config), Image::default());
        let (states, sent, jobs) = Default::default();
        let mut world = Self { bench, image, states, sent, jobs };
        topics.iter().for_each(|(name, count)| world.topic(name, *count));
        world
    }

    /// Makes a topic with `count` partitions, or extends an existing one.
    pub fn topic(&mut self, name: &str, count: i32) {
        self.change(&topic_records(&self.image, name, count));
    }

    pub fn delete_topic(&mut self, name: &str) {
        let topic_id = self.image.topic(name).unwrap().id;
        self.states.retain(|partition, _| partition.topic_id != topic_id);
        self.change(&[MetadataRecord::TopicRemoved { topic_id }]);
    }

    pub fn change(&mut self, records: &[MetadataRecord]) {
        self.image.apply_entry(records, Offset(0)).unwrap();
        self.bench.run(Command::MetadataChanged(Arc::new(self.image.clone())));
    }

    /// Moves the coordinator. The old one's jobs are left in the queue.
    pub fn fail_over(&mut self) {
        self.bench.fail_over();
        self.bench.run(Command::MetadataChanged(Arc::new(self.image.clone())));
        self.bench.pass(Duration::ZERO);
    }

    pub fn partition(&self, topic: &str, index: i32) -> TopicIdPartition {
        let topic_id = self.image.topic(topic).unwrap().id;
        TopicIdPartition { topic_id, partition: PartitionId(index) }
    }

    /// The start offsets of a topic's partitions that have state; -1 for none.
    pub fn start_offsets(&self, topic: &str) -> Vec<i64> {
        let topic_id = self.partition(topic, 0).topic_id;
        let states = self.states.iter().filter(|(one, _)| one.topic_id == topic_id);
        states.map(|(_, (_, start))| start.unwrap_or(-1)).collect()
    }

    pub fn next_job(&mut self) -> Option<Arc<StateJob>> {
        self.jobs.extend(self.bench.effects.drain(..).filter_map(|effect| match effect {
            Effect::ChangeShareState(job) => Some(job),
            Effect::Rebalanced(_) | Effect::AssignTasks(_) => None,
        }));
        self.jobs.pop_front()
    }

    /// Carries out all jobs, also those that follow from others.
    pub fn work(&mut self) {
        while let Some(job) = self.next_job() {
            let outcome = self.carry_out(job, usize::MAX);
            self.report(outcome);
        }
    }

    /// Changes the states as the shell does. After `successes` changes, the rest fails.
    pub fn carry_out(&mut self, job: Arc<StateJob>, mut successes: usize) -> JobOutcome {
        let (mut failed, mut found_epoch) = (BTreeMap::new(), 0);
        let deletions = job.delete.iter().map(|one| (*one, None));
        let starts = job.initialize.iter().map(|(one, start)| (*one, Some(*start)));
        let mut has_stopped = !self.bench.machine.awaits(&job);
        for (one, start) in deletions.chain(starts) {
            if has_stopped {
                failed.insert(one, ErrorCode::CoordinatorNotAvailable);
                continue;
            }
            let (epoch, start_offset) = self.states.get(&one).copied().unwrap_or_default();
            let (state_epoch, start_offset) = (StateEpoch(epoch), start_offset.map(Offset));
            let found = ShareStateSummary { state_epoch, start_offset, ..Default::default() };
            let step = start.map(|wanted| job.initialization(wanted, &found));
            let request = match step {
                None => Some(Request::Delete(job.state_epoch.0)),
                Some(Initialization::StartAt(offset)) => {
                    Some(Request::Initialize(job.state_epoch.0, offset.map(|it| it.0)))
                }
                Some(Initialization::Keep | Initialization::Fenced) => None,
            };
            // A reset that has failed may still take effect, as its operator knows.
            if successes > 0 || !job.resets {
                self.sent.extend(request.map(|request| (one, request)));
            }
            if successes == 0 {
                failed.insert(one, ErrorCode::CoordinatorNotAvailable);
                has_stopped = true;
                continue;
            }
            successes -= 1;
            let is_fenced = step == Some(Initialization::Fenced)
                || request.is_some_and(|request| !self.receive(one, request));
            if is_fenced {
                failed.insert(one, ErrorCode::FencedStateEpoch);
                has_stopped = start.is_none();
            }
            if is_fenced || start.is_some() {
                found_epoch = found_epoch.max(epoch);
            }
        }
        JobOutcome { job, failed, found_epoch: StateEpoch(found_epoch) }
    }

    /// Changes a state as its coordinator does. Returns false if the request is fenced.
    pub fn receive(&mut self, one: TopicIdPartition, request: Request) -> bool {
        match (request, self.states.get(&one).copied()) {
            (Request::Delete(epoch), Some((own, _))) if own >= epoch => return false,
            (Request::Delete(_), _) => _ = self.states.remove(&one),
            (
                Request::Initialize(epoch, start) | Request::Write(epoch, start),
                Some((own, before)),
            ) if own == epoch => {
                self.states.insert(one, (epoch, start.max(before)));
            }
            (Request::Initialize(epoch, start), found) if found.is_none_or(|it| it.0 < epoch) => {
                self.states.insert(one, (epoch, start));
            }
            (Request::Initialize(..) | Request::Write(..), _) => return false,
        }
        true
    }

    pub fn report(&mut self, outcome: JobOutcome) {
        let ended = |request: GroupRequest<()>| ShareCommand::JobEnded(request.request_id, outcome);
        let request = self.send((), ended);
        assert_eq!(self.bench.response(request), Some(GroupResponse::JobNoted));
    }

    /// Carries out the next job, of which all but `successes` changes fail.
    pub fn work_partly(&mut self, successes: usize) {
        let job = self.next_job().expect("no job");
        let outcome = self.carry_out(job, successes);
        self.report(outcome);
    }

    fn send<R>(
        &mut self,
        body: R,
        command: impl FnOnce(GroupRequest<R>) -> ShareCommand,
    ) -> RequestId {
        self.bench.ask("client", 1, body, |request| command(request).into())
    }

    pub fn heartbeat(&mut self, body: ShareGroupHeartbeatRequest) -> ShareGroupHeartbeatResponse {
        let request = self.send(body, ShareCommand::Heartbeat);
        match self.bench.response(request) {
            Some(GroupResponse::ShareHeartbeat(response)) => response,
            other => panic!("{other:?}"),
        }
    }

    /// Returns the response as `epoch interval assignment`, such as `3 5000 t:0,1`, or the error's name.
    pub fn says(&mut self, body: ShareGroupHeartbeatRequest) -> String {
        let response = self.heartbeat(body);
        if response.error_code != 0 {
            return ErrorCode::from_code(response.error_code).unwrap().name().to_owned();
        }
        let mut words =
            vec![response.member_epoch.to_string(), response.heartbeat_interval_ms.to_string()];
        if let Some(assignment) = response.assignment {
            words.extend(assignment.topic_partitions.is_empty().then(|| "nothing".to_owned()));
            words.extend(assignment.topic_partitions.iter().map(|topic| {
                let name = self.image.topic_name(TopicId(topic.topic_id)).unwrap();
                let indexes: Vec<String> = topic.partitions.iter().map(i32::to_string).collect();
                format!("{name}:{}", indexes.join(","))
            }));
        }
        words.join(" ")
    }

    /// A member joins, gets its partitions, and leaves.
    pub fn visit(&mut self, topics: &[&str]) {
        self.says(join("a", topics));
        self.work();
        assert_eq!(self.says(beat("a", -1)), "-1 0");
    }

    pub fn alter(&mut self, offsets: &[(&str, i32, i64)]) -> RequestId {
        let topics = offsets.iter().map(|&(topic, partition_index, start_offset)| {
            let partition =
                AlterShareGroupOffsetsRequestPartition { partition_index, start_offset };
            AlterShareGroupOffsetsRequestTopic {
                topic_name: topic.into(),
                partitions: vec![partition],
            }
        });
        let body = AlterShareGroupOffsetsRequest {
            group_id: GROUP.into(),
            topics: topics.collect(),
            ..Default::default()
        };
        self.send(body, ShareCommand::AlterOffsets)
    }

    pub fn delete_offsets(&mut self, topics: &[&str]) -> RequestId {
        let topics = topics.iter();
        let topics =
            topics.map(|&it| DeleteShareGroupOffsetsRequestTopic { topic_name: it.into() });
        let body =
            DeleteShareGroupOffsetsRequest { group_id: GROUP.into(), topics: topics.collect() };
        self.send(body, ShareCommand::DeleteOffsets)
    }

    pub fn delete_group(&mut self) -> RequestId {
        self.delete_group_named(GROUP)
    }

    pub fn delete_group_named(&mut self, id: &str) -> RequestId {
        self.send(Str::from(id), ShareCommand::Delete)
    }

    /// The errors in the response to an operator: that of the whole, or else those of its parts.
    pub fn errors(&mut self, request: RequestId) -> Option<Vec<ErrorCode>> {
        let codes: Vec<i16> = match self.bench.response(request)? {
            GroupResponse::ShareOffsetsAltered(it) if it.error_code != 0 => vec![it.error_code],
            GroupResponse::ShareOffsetsDeleted(it) if it.error_code != 0 => vec![it.error_code],
            GroupResponse::ShareOffsetsAltered(it) => {
                let partitions = it.responses.iter().flat_map(|topic| &topic.partitions);
                partitions.map(|one| one.error_code).collect()
            }
            GroupResponse::ShareOffsetsDeleted(it) => {
                it.responses.iter().map(|topic| topic.error_code).collect()
            }
            GroupResponse::Deleted(results) => results.iter().map(|it| it.error_code).collect(),
            other => panic!("{other:?}"),
        };
        Some(codes.into_iter().map(|code| ErrorCode::from_code(code).unwrap()).collect())
    }

    pub(super) fn group(&self) -> Option<&ShareGroup> {
        self.bench.machine.groups.get(GROUP)?.as_share()
    }
}

/// The durable state of the group.
pub(super) fn durable(machine: &GroupMachine) -> Option<ShareGroup> {
    let mut group = machine.groups.get(GROUP)?.as_share()?.clone();
    group.soft = Soft::default();
    for id in group.members.clone().keys() {
        group.members.get_mut(id).unwrap().session = None;
    }
    Some(group)
}

/// The settings of a broker that gathers no changes.
pub fn at_once() -> GroupConfig {
    let mut config = GroupConfig::default();
    config.share.assignment_interval = Duration::ZERO;
    config
}

/// A heartbeat without changes.
pub fn beat(member: &str, member_epoch: i32) -> ShareGroupHeartbeatRequest {
    let (group_id, member_id) = (GROUP.into(), member.into());
    ShareGroupHeartbeatRequest { group_id, member_id, member_epoch, ..Default::default() }
}

pub fn subscribe(member: &str, epoch: i32, topics: &[&str]) -> ShareGroupHeartbeatRequest {
    let subscribed_topic_names = Some(topics.iter().map(|&name| Str::from(name)).collect());
    ShareGroupHeartbeatRequest { subscribed_topic_names, ..beat(member, epoch) }
}

pub fn join(member: &str, topics: &[&str]) -> ShareGroupHeartbeatRequest {
    subscribe(member, 0, topics)
}
