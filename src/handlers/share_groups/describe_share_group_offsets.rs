//! DescribeShareGroupOffsets (key 90), versions 0-1; with the lag from version 1 (KIP-1226).
//!
//! The coordinators of the durable state know the start offsets, and the leaders the ends. The group's
//! coordinator is needed only to find all partitions. Without state, the start offset is -1.
//!
//! Unlike in Kafka, a state that cannot be read is an error and not -1, and a leader that is away
//! costs only the lag. Sleepers that are due are part of the lag; tagged fields count the others.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use futures::future::join_all;

use crate::dispatch::{Call, Handler, Outcome};
use crate::ends::{ends, listed};
use crate::groups::lookup::caller;
use crate::large::{Describe, keep_first};
use ottla_coordinator::group_coordinator::{GroupCaller, GroupCoordinator};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_metadata::{Image, MetadataSource};
use ottla_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsRequestTopic, DescribeShareGroupOffsetsResponse,
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
    DescribeShareGroupOffsetsResponseTopic,
};
use ottla_protocol::{Estimate, Str};
use ottla_replication::{ListOffset, Replicas};
use ottla_shares::state_client::{ShareStateClient, ShareStateSummary};
use ottla_types::share::SharePartitionKey;
use ottla_types::{ErrorCode, Offset, TopicId, TopicName, TopicPartition};

/// From this version on, the response has the lag.
const LAG_VERSION: i16 = 1;
/// The most states that are read at the same time.
const AT_ONCE: usize = 128;
/// The approximate sizes of a group or topic without its name, and of a partition.
const NAMED_BYTES: usize = 24;
const PARTITION_BYTES: usize = 28;

type Summaries = BTreeMap<TopicPartition, ShareStateSummary>;

pub(crate) struct DescribeShareGroupOffsets {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
    pub state: Arc<ShareStateClient>,
    pub replicas: Arc<Replicas>,
}

impl Handler for DescribeShareGroupOffsets {
    type Request = DescribeShareGroupOffsetsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeShareGroupOffsetsRequest>,
    ) -> Outcome<DescribeShareGroupOffsetsResponse> {
        let Call { context, version, request, .. } = call;
        let caller = caller(&context, version);
        Outcome::in_turn(async move {
            let mut groups = Vec::with_capacity(request.groups.len());
            // Each further group would wait as long for the coordinator that is away.
            let mut is_state_away = false;
            for group in request.groups {
                let group_id = group.group_id.clone();
                let described = match is_state_away {
                    true => Err(ErrorCode::CoordinatorNotAvailable),
                    false => self.describe(&caller, group).await,
                };
                is_state_away = matches!(described, Err(ErrorCode::CoordinatorNotAvailable));
                groups.push(match described {
                    Ok(topics) => DescribeShareGroupOffsetsResponseGroup {
                        group_id,
                        topics,
                        ..Default::default()
                    },
                    Err(error) => refused(group_id, error),
                });
            }
            DescribeShareGroupOffsetsResponse { groups, ..Default::default() }
        })
    }
}

impl DescribeShareGroupOffsets {
    async fn describe(
        &self,
        caller: &GroupCaller,
        group: DescribeShareGroupOffsetsRequestGroup,
    ) -> Result<Vec<DescribeShareGroupOffsetsResponseTopic>, ErrorCode> {
        if self.metadata.image().share_version() == 0 {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let topics = match group.topics {
            Some(topics) => topics,
            None => self.groups.share_partitions(caller.clone(), &group.group_id).await?,
        };
        let image = self.metadata.image();
        let summaries = summaries(&self.state, &image, &group.group_id, &topics).await?;
        let lagging: Vec<_> =
            summaries.keys().filter(|_| caller.version >= LAG_VERSION).cloned().collect();
        let (replicas, connections) = (&self.replicas, self.state.connections());
        let starts = listed(replicas, connections, lagging.clone(), ListOffset::EARLIEST);
        let (starts, ends) = tokio::join!(biased; starts, ends(replicas, connections, lagging));
        let logs = ends.into_iter().map(|(partition, end)| {
            let start = starts.get(&partition).copied().unwrap_or_default();
            (partition, start..end)
        });
        let logs = logs.collect();
        Ok(topics.into_iter().map(|topic| described(&image, topic, &summaries, &logs)).collect())
    }
}

/// Reads the states that have a start offset.
pub(super) async fn summaries(
    state: &ShareStateClient,
    image: &Image,
    group: &str,
    topics: &[DescribeShareGroupOffsetsRequestTopic],
) -> Result<Summaries, ErrorCode> {
    let keys = keys(image, group, topics);
    let mut summaries = Summaries::new();
    for some in keys.chunks(AT_ONCE) {
        let mut reads = Vec::with_capacity(some.len());
        for (_, key) in some {
            reads.push(state.summary(key));
        }
        for (read, (partition, _)) in join_all(reads).await.into_iter().zip(some) {
            match read {
                Ok(summary) if summary.start_offset.is_some() => {
                    summaries.insert(partition.clone(), summary);
                }
                Ok(_) | Err(ErrorCode::UnknownTopicOrPartition) => {}
                Err(error) if error.is_retriable() => {
                    return Err(ErrorCode::CoordinatorNotAvailable);
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(summaries)
}

/// The requested partitions that may have state, each once.
fn keys(
    image: &Image,
    group: &str,
    topics: &[DescribeShareGroupOffsetsRequestTopic],
) -> Vec<(TopicPartition, SharePartitionKey)> {
    // A question must not create the topic. And no group has an id that a record's key cannot hold.
    let is_id = !group.trim().is_empty() && group.len() <= i16::MAX as usize;
    if image.topic(SHARE_GROUP_STATE).is_none() || !is_id {
        return Vec::new();
    }
    let (group, mut keys): (Arc<str>, _) = (Arc::from(group), BTreeMap::new());
    for requested in topics {
        let Some(topic) = image.topic(&requested.topic_name) else { continue };
        for index in &requested.partitions {
            let named = TopicPartition::new(topic.name.clone(), *index);
            let (group, topic_id, partition) = (Arc::clone(&group), topic.id, named.partition);
            if topic.partition(partition).is_some() {
                keys.insert(named, SharePartitionKey { group, topic_id, partition });
            }
        }
    }
    keys.into_iter().collect()
}

fn described(
    image: &Image,
    requested: DescribeShareGroupOffsetsRequestTopic,
    summaries: &Summaries,
    logs: &BTreeMap<TopicPartition, Range<Offset>>,
) -> DescribeShareGroupOffsetsResponseTopic {
    let name = TopicName::new(&requested.topic_name);
    let partitions = requested.partitions.iter().map(|&partition_index| {
        let partition = TopicPartition::new(name.clone(), partition_index);
        let summary = summaries.get(&partition);
        DescribeShareGroupOffsetsResponsePartition {
            partition_index,
            start_offset: summary.and_then(|it| it.start_offset).map_or(-1, |offset| offset.0),
            leader_epoch: summary.map_or(0, |it| it.leader_epoch.0),
            lag: summary.and_then(|it| lag(it, logs.get(&partition)?)).unwrap_or(-1),
            sleeping: summary.map_or(0, |it| it.sleepers.sleeping),
            lost_sleepers: summary.map_or(0, |it| it.sleepers.lost),
            due_sleepers: summary.map_or(0, |it| it.sleepers.due),
            lowest_sleeper_offset: summary.map_or(0, |it| it.sleepers.lowest_offset.0),
            ..Default::default()
        }
    });
    DescribeShareGroupOffsetsResponseTopic {
        partitions: partitions.collect(),
        topic_id: image.topic(&name).map_or(TopicId::ZERO, |topic| topic.id).0,
        topic_name: requested.topic_name,
    }
}

/// The number of offsets that are not complete, with the sleepers that are due. An operator may have set
/// the start beyond the end. It passes deleted records only with the next fetch.
fn lag(summary: &ShareStateSummary, log: &Range<Offset>) -> Option<i64> {
    let complete = i64::from(summary.delivery_complete_count?);
    let in_window =
        log.end.0.saturating_sub(summary.start_offset?.0).saturating_sub(complete).max(0);
    Some(in_window.saturating_add(summary.sleepers.due).min(log.end.since(log.start).max(0)))
}

impl Describe for DescribeShareGroupOffsets {
    fn estimate(&self, request: &DescribeShareGroupOffsetsRequest, _: i16, size: &mut Estimate) {
        size.add_each(&request.groups, |size, group| {
            size.add([NAMED_BYTES + group.group_id.len()]);
            match &group.topics {
                Some(topics) => size.add(topics.iter().map(|topic| {
                    NAMED_BYTES + topic.topic_name.len() + PARTITION_BYTES * topic.partitions.len()
                })),
                // Each may be of a topic of its own.
                None => {
                    let count = self.groups.share_partition_count(&group.group_id);
                    size.add([count * (2 * NAMED_BYTES + PARTITION_BYTES)]);
                }
            }
        });
    }

    fn drop_repeats(request: &mut DescribeShareGroupOffsetsRequest) {
        keep_first(&mut request.groups, |group| group.group_id.clone());
        for topic in request.groups.iter_mut().flat_map(|group| group.topics.iter_mut().flatten()) {
            keep_first(&mut topic.partitions, |index| *index);
        }
    }
}

pub(super) fn refused(group_id: Str, error: ErrorCode) -> DescribeShareGroupOffsetsResponseGroup {
    DescribeShareGroupOffsetsResponseGroup {
        group_id,
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..Default::default()
    }
}
