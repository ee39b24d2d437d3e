//! The operator: sets the group up, resets its offsets or deletes it, adds a partition, and in the end watches the offsets.
//! In between it looks after the sleepers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::Request;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use ottla_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla_protocol::messages::delete_groups::DeleteGroupsRequest;
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use ottla_protocol::messages::read_share_group_state_summary::{
    ReadShareGroupStateSummaryRequest, ReadStateSummaryPartition, ReadStateSummaryTopic,
};
use ottla_types::{ErrorCode, Offset, Random, TopicId};

use super::history::Reset;
use super::plan::{DEAD_LETTERS, GROUP, ResetBy};
use super::scene::{Scene, Standing};
use super::sleepers::Waker;
use super::worker::heartbeats::find_coordinator;
use crate::client::{Client, all_well};
use crate::workload::consumer::{LATEST, end_of_log};
use crate::workload::produce::{self, Author};
use crate::workload::{Surroundings, TOPIC, admin};

const NAME: &str = "operator";

/// The pause before a request is sent again.
const AGAIN: Duration = Duration::from_millis(80);

/// Kafka's number for the configuration of a group.
const A_GROUP: i8 = 32;

/// FindCoordinator's number for share partitions.
const A_SHARE_PARTITION: i8 = 2;

struct Operator {
    around: Surroundings,
    scene: Arc<Scene>,
    random: Arc<dyn Random>,
    client: Client,
    author: Author,
}

/// Works until the run ends.
pub async fn run(around: Surroundings, scene: Arc<Scene>) -> turmoil::Result {
    let (random, client) = (around.random(NAME), around.client(NAME));
    let author = Author::new(&around, NAME, 300, &random);
    let mut operator = Operator { around, scene: Arc::clone(&scene), random, client, author };
    operator.insist("creates the dead-letter topic", async |it| it.create_topic().await).await;
    let config = scene.plan.group_config();
    operator.insist("configures the group", async |it| it.configure(&config).await).await;
    let mut waker = Waker::new(&operator.around, &scene);
    if let Some(at) = scene.plan.reset_at {
        waker.meddle(at).await;
        tokio::time::sleep(at.saturating_sub(operator.around.trace.now())).await;
        operator.reset().await;
    }
    waker.meddle(Duration::MAX).await;
    scene.until(|progress| progress.is_ending).await;
    operator.insist("looks for the state", async |it| it.find_state().await).await;
    if scene.plan.grows {
        operator.grow().await;
    }
    loop {
        let standings = operator.insist("reads the offsets", async |it| it.standings().await).await;
        scene.progress.lock().standings.clone_from(&standings);
        for (partition, _) in standings.into_iter().filter(|(_, it)| it.sleepers > 0) {
            waker.wake_far_ones(partition).await;
        }
        tokio::time::sleep(AGAIN).await;
    }
}

/// True for the errors of a deletion that an earlier attempt has done, or that comes before the group's first member.
fn is_gone(code: i16) -> bool {
    [ErrorCode::GroupIdNotFound, ErrorCode::UnknownTopicOrPartition]
        .map(ErrorCode::code)
        .contains(&code)
}

impl Operator {
    /// Tries until it succeeds.
    async fn insist<T>(
        &mut self,
        what: &str,
        attempt: impl AsyncFn(&mut Operator) -> Result<T, String>,
    ) -> T {
        loop {
            let result = attempt(self).await;
            let failure = result.as_ref().err().map(|why| format!("{what}: {why}"));
            failure.iter().for_each(|failure| self.around.trace.note(NAME, failure));
            self.scene.progress.lock().operator_waits_for = failure.unwrap_or_default();
            if let Ok(done) = result {
                return done;
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    async fn create_topic(&mut self) -> Result<(), String> {
        let name = "errors.deadletterqueue.group.enable".into();
        let configs = vec![CreatableTopicConfig { name, value: Some("true".into()) }];
        let topic = CreatableTopic {
            name: DEAD_LETTERS.into(),
            num_partitions: 2,
            replication_factor: 3,
            configs,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, ..Default::default() };
        let address = self.client.any();
        let response = self.client.ask(&address, &request).await.map_err(|it| it.to_string())?;
        let codes = response.topics.iter().map(|topic| topic.error_code);
        all_well(codes.filter(|code| *code != ErrorCode::TopicAlreadyExists.code()))
    }

    async fn configure(&mut self, config: &[(&'static str, String)]) -> Result<(), String> {
        admin::configure(&mut self.client, A_GROUP, GROUP, config).await
    }

    /// Sends the workers away, and resets the offsets. Nothing fails meanwhile: a request that got stuck would reset
    /// them again at a time that nobody knows.
    async fn reset(&mut self) {
        self.scene.progress.lock().is_resetting = true;
        self.scene.until(|progress| progress.members == 0).await;
        let earliest = (0..self.around.plan.partitions).map(|it| (it, Offset::ZERO)).collect();
        let offsets = match self.scene.plan.reset_by {
            ResetBy::AlteringOffsets => self.alter_at_random().await,
            ResetBy::DeletingOffsets => {
                self.insist("deletes the offsets", async |it| it.delete_offsets().await).await;
                earliest
            }
            ResetBy::DeletingGroup => {
                self.insist("deletes the group", async |it| it.delete_group().await).await;
                earliest
            }
        };
        self.around.trace.note(NAME, format_args!("has reset the offsets to {offsets:?}"));
        self.scene.record(|history, at| history.reset = Some(Reset { at, offsets }));
        self.scene.progress.lock().is_resetting = false;
    }

    /// Sets the offsets of most partitions anywhere in their logs.
    async fn alter_at_random(&mut self) -> BTreeMap<i32, Offset> {
        let mut offsets = BTreeMap::new();
        for partition in 0..self.around.plan.partitions {
            if partition == 0 || self.random.below(4) > 0 {
                let end = self.insist("looks for an end", async |it| it.end(partition).await).await;
                let chosen = self.random.below(end.0.unsigned_abs() + 1);
                offsets.insert(partition, Offset(i64::try_from(chosen).unwrap_or(0)));
            }
        }
        self.insist("resets the offsets", async |it| it.alter(&offsets).await).await;
        offsets
    }

    async fn delete_offsets(&mut self) -> Result<(), String> {
        let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: TOPIC.into() }];
        let request = DeleteShareGroupOffsetsRequest { group_id: GROUP.into(), topics };
        let response = self.ask_coordinator(&request).await?;
        let topics = response.responses.iter().map(|topic| topic.error_code);
        all_well([response.error_code].into_iter().chain(topics).filter(|it| !is_gone(*it)))
    }

    async fn delete_group(&mut self) -> Result<(), String> {
        let request = DeleteGroupsRequest { groups_names: vec![GROUP.into()] };
        let response = self.ask_coordinator(&request).await?;
        all_well(response.results.iter().map(|it| it.error_code).filter(|it| !is_gone(*it)))
    }

    async fn ask_coordinator<R: Request>(&mut self, request: &R) -> Result<R::Response, String> {
        let coordinator = find_coordinator(&mut self.client).await.ok_or("no coordinator")?;
        self.client.ask(&coordinator, request).await.map_err(|it| it.to_string())
    }

    async fn end(&mut self, partition: i32) -> Result<Offset, String> {
        self.client.forget(TOPIC);
        let (_, leader) = self.client.leader(TOPIC, partition).await.ok_or("no leader")?;
        let end = end_of_log(&mut self.client, &leader, TOPIC, partition, LATEST).await;
        end.ok_or_else(|| format!("{leader} tells none"))
    }

    async fn alter(&mut self, offsets: &BTreeMap<i32, Offset>) -> Result<(), String> {
        let partitions =
            offsets.iter().map(|(index, offset)| AlterShareGroupOffsetsRequestPartition {
                partition_index: *index,
                start_offset: offset.0,
            });
        let partitions = partitions.collect();
        let topic = AlterShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions };
        let request = AlterShareGroupOffsetsRequest {
            group_id: GROUP.into(),
            topics: vec![topic],
            drops_sleepers: true,
        };
        let response = self.ask_coordinator(&request).await?;
        let parts = response.responses.iter().flat_map(|topic| &topic.partitions);
        all_well([response.error_code].into_iter().chain(parts.map(|part| part.error_code)))
    }

    /// Adds a partition, and writes to it before any worker comes. The group has to get these records, even if
    /// it is to begin at the end of topics that are new to it.
    async fn grow(&mut self) {
        let added = self.around.plan.partitions;
        self.insist("waits for the start offsets", async |it| it.has_begun(added).await).await;
        let config = [("share.auto.offset.reset", "latest".to_owned())];
        self.insist("configures the group", async |it| it.configure(&config).await).await;
        self.insist("adds a partition", async |it| it.add_partition(added).await).await;
        self.insist("writes to it", async |it| it.write(added).await).await;
        self.scene.progress.lock().added_partitions = 1;
    }

    /// Checks that the group has chosen where to begin in all partitions before `end`.
    async fn has_begun(&mut self, end: i32) -> Result<(), String> {
        let all = self.standings().await?;
        let lacking =
            (0..end).find(|at| all.get(at).is_none_or(|it| it.start_offset < Offset::ZERO));
        lacking.map_or(Ok(()), |partition| Err(format!("partition {partition} has none")))
    }

    async fn add_partition(&mut self, partition: i32) -> Result<(), String> {
        let topic =
            CreatePartitionsTopic { name: TOPIC.into(), count: partition + 1, assignments: None };
        let request = CreatePartitionsRequest {
            topics: vec![topic],
            timeout_ms: 1_000,
            validate_only: false,
        };
        let address = self.client.any();
        let response = self.client.ask(&address, &request).await.map_err(|it| it.to_string())?;
        // That is the error if an earlier attempt has succeeded.
        let codes = response.results.iter().map(|topic| topic.error_code);
        all_well(codes.filter(|code| *code != ErrorCode::InvalidPartitions.code()))
    }

    async fn write(&mut self, partition: i32) -> Result<(), String> {
        self.client.forget(TOPIC);
        produce::write(&self.around, &mut self.client, &mut self.author, TOPIC, partition).await
    }

    /// Finds a share partition's state by its key, as Kafka's brokers do.
    async fn find_state(&mut self) -> Result<(), String> {
        let (topic_id, _) = self.client.leader(TOPIC, 0).await.ok_or("no leader")?;
        let key = format!("{GROUP}:{}:0", TopicId(topic_id));
        let coordinator = self.client.coordinator(A_SHARE_PARTITION, &key).await;
        let coordinator = coordinator.ok_or(format!("no coordinator for {key}"))?;
        let partitions = vec![ReadStateSummaryPartition { partition: 0, leader_epoch: -1 }];
        let topics = vec![ReadStateSummaryTopic { topic_id, partitions }];
        let request = ReadShareGroupStateSummaryRequest { group_id: GROUP.into(), topics };
        let response =
            self.client.ask(&coordinator, &request).await.map_err(|it| it.to_string())?;
        let found = response.results.iter().flat_map(|topic| &topic.partitions).next();
        let found = found.ok_or("no partition")?;
        all_well([found.error_code])?;
        if found.start_offset < 0 {
            Err(format!("{coordinator} has none for {key}"))
        } else {
            Ok(())
        }
    }

    async fn standings(&mut self) -> Result<BTreeMap<i32, Standing>, String> {
        let group = DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None };
        let request = DescribeShareGroupOffsetsRequest { groups: vec![group] };
        let response = self.ask_coordinator(&request).await?;
        let group = response.groups.first().ok_or("no group")?;
        let parts = || group.topics.iter().flat_map(|topic| &topic.partitions);
        all_well([group.error_code].into_iter().chain(parts().map(|part| part.error_code)))?;
        let standings = parts().map(|part| {
            let (start_offset, sleepers) =
                (Offset(part.start_offset), part.sleeping + part.due_sleepers);
            (part.partition_index, Standing { start_offset, sleepers })
        });
        Ok(standings.collect())
    }
}
