//! A machine with its topics, and requests to one streams group.
//!
//! The topology has one subtopology, `0`. It reads `in`, and has the changelog `log`. So tests name a
//! task by its partition.

use std::sync::Arc;
use std::time::Duration;

use crate::group::GroupConfig;
use crate::group::command::{
    ChangelogEnds, Command, GroupRequest, GroupResponse, StreamsCommand, StreamsHeartbeatOutcome,
};
use crate::group::state::{Group, GroupMachine};
use crate::group::streams::state::StreamsGroup;
use crate::group::tests::Bench;
use crate::group::tests::topics::topic_records;
use ottla_metadata::{ConfigResource, Image, MetadataRecord};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, StreamsSubtopology,
    StreamsTaskIds, StreamsTaskOffset, StreamsTopicInfo, StreamsTopology,
};
use ottla_types::{ErrorCode, Offset, TopicName, TopicPartition};

pub const GROUP: &str = "g";
pub const SECOND: Duration = Duration::from_secs(1);

pub(super) struct World {
    pub bench: Bench,
    pub image: Image,
}

/// Kafka's defaults, but assignments never wait.
pub fn at_once() -> GroupConfig {
    let mut config = GroupConfig::default();
    config.streams.initial_rebalance_delay = Duration::ZERO;
    config.streams.assignment_interval = Duration::ZERO;
    config
}

impl World {
    /// Both topics have so many partitions.
    pub fn new(partitions: i32) -> Self {
        Self::with(at_once(), &[("in", partitions), ("log", partitions)])
    }

    pub fn with(config: GroupConfig, topics: &[(&str, i32)]) -> Self {
        let mut world = Self { bench: Bench::with(config), image: Image::default() };
        topics.iter().for_each(|(name, count)| world.topic(name, *count));
        world
    }

    /// Makes a topic with `count` partitions, or extends an existing one.
    pub fn topic(&mut self, name: &str, count: i32) {
        self.change(&topic_records(&self.image, name, count));
    }

    /// Sets a key of the group.
    pub fn set(&mut self, key: &str, value: &str) {
        let resource = ConfigResource::Group(GROUP.to_owned());
        let (key, value) = (key.to_owned(), Some(value.to_owned()));
        self.change(&[MetadataRecord::Config { resource, key, value }]);
    }

    pub fn change(&mut self, records: &[MetadataRecord]) {
        self.image.apply_entry(records, Offset(0)).unwrap();
        self.bench.run(Command::MetadataChanged(Arc::new(self.image.clone())));
    }

    pub fn fail_over(&mut self) {
        self.bench.fail_over();
        self.bench.run(Command::MetadataChanged(Arc::new(self.image.clone())));
    }

    pub fn group(&self) -> &StreamsGroup {
        group_of(&self.bench.machine).expect("no streams group")
    }

    /// Sends a request that is answered at once.
    pub fn call<R>(
        &mut self,
        version: i16,
        body: R,
        command: impl FnOnce(GroupRequest<R>) -> Command,
    ) -> GroupResponse {
        let request = self.bench.ask("client", version, body, command);
        self.bench.response(request).expect("no response")
    }

    pub fn outcome(&mut self, body: StreamsGroupHeartbeatRequest) -> StreamsHeartbeatOutcome {
        match self.call(1, body, |request| StreamsCommand::Heartbeat(request).into()) {
            GroupResponse::StreamsHeartbeat(outcome) => *outcome,
            other => panic!("{other:?}"),
        }
    }

    pub fn heartbeat(
        &mut self,
        body: StreamsGroupHeartbeatRequest,
    ) -> StreamsGroupHeartbeatResponse {
        self.outcome(body).response
    }

    /// Returns the response in short, or the error's name. `3 a0,1 s2 w3 !5` is epoch 3, with active,
    /// standby and warm-up tasks, and status 5. `none` is an assignment without tasks.
    pub fn says(&mut self, body: StreamsGroupHeartbeatRequest) -> String {
        let response = self.heartbeat(body);
        if response.error_code != 0 {
            return ErrorCode::from_code(response.error_code).unwrap().name().to_owned();
        }
        let mut words = vec![response.member_epoch.to_string()];
        let lists = [&response.active_tasks, &response.standby_tasks, &response.warmup_tasks];
        for (role, list) in ["a", "s", "w"].into_iter().zip(lists) {
            for tasks in list.iter().flatten() {
                let partitions: Vec<String> = tasks.partitions.iter().map(i32::to_string).collect();
                words.push(format!("{role}{}", partitions.join(",")));
            }
        }
        words.extend((words.len() == 1 && lists[0].is_some()).then(|| "none".to_owned()));
        words.extend(response.status.iter().flatten().map(|it| format!("!{}", it.status_code)));
        words.join(" ")
    }

    /// Gives the group the ends of the changelog's partitions, from partition 0 on.
    pub fn measure(&mut self, ends: &[i64]) {
        let partitions = (0..).map(|index| TopicPartition::new(TopicName::new("log"), index));
        let ends = partitions.zip(ends.iter().copied().map(Offset)).collect();
        let body = ChangelogEnds { group_id: GROUP.into(), ends };
        self.call(0, body, |request| StreamsCommand::ChangelogsMeasured(request).into());
    }
}

pub(super) fn group_of(machine: &GroupMachine) -> Option<&StreamsGroup> {
    match machine.groups.get(GROUP).map(|group| &**group) {
        Some(Group::Streams(group)) => Some(group),
        _ => None,
    }
}

pub fn topology(source: &str) -> StreamsTopology {
    let subtopology = StreamsSubtopology {
        subtopology_id: "0".into(),
        source_topics: vec![source.into()],
        state_changelog_topics: vec![StreamsTopicInfo { name: "log".into(), ..Default::default() }],
        ..Default::default()
    };
    StreamsTopology { epoch: 0, subtopologies: vec![subtopology] }
}

/// A heartbeat without changes.
pub fn beat(member: &str, member_epoch: i32) -> StreamsGroupHeartbeatRequest {
    let (group_id, member_id) = (GROUP.into(), member.into());
    StreamsGroupHeartbeatRequest { group_id, member_id, member_epoch, ..Default::default() }
}

/// A heartbeat that lists the member's active, standby and warm-up tasks.
pub fn owning(member: &str, epoch: i32, tasks: [&[i32]; 3]) -> StreamsGroupHeartbeatRequest {
    let [active_tasks, standby_tasks, warmup_tasks] = tasks.map(|partitions| {
        let list = StreamsTaskIds { subtopology_id: "0".into(), partitions: partitions.to_vec() };
        Some(Vec::from_iter((!partitions.is_empty()).then_some(list)))
    });
    StreamsGroupHeartbeatRequest {
        active_tasks,
        standby_tasks,
        warmup_tasks,
        ..beat(member, epoch)
    }
}

/// The first heartbeat of a client before 4.4. The first letter of the member names its process.
pub fn join(member: &str) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: 20_000,
        topology: Some(topology("in")),
        process_id: Some(member[..1].into()),
        ..owning(member, 0, [&[]; 3])
    }
}

/// The first heartbeat of a client that reports its offsets.
pub fn join_reporting(member: &str) -> StreamsGroupHeartbeatRequest {
    reporting(join(member), &[])
}

/// Adds each task's partition, offset and end to a heartbeat.
pub fn reporting(
    request: StreamsGroupHeartbeatRequest,
    tasks: &[(i32, i64, i64)],
) -> StreamsGroupHeartbeatRequest {
    let at =
        |partition, offset| StreamsTaskOffset { subtopology_id: "0".into(), partition, offset };
    StreamsGroupHeartbeatRequest {
        task_offsets: Some(tasks.iter().map(|&(task, offset, _)| at(task, offset)).collect()),
        task_end_offsets: Some(tasks.iter().map(|&(task, _, end)| at(task, end)).collect()),
        ..request
    }
}
