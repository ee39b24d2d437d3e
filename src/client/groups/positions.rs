//! Committed offsets as a mirror reads and writes them: of many groups, with their metadata, and with a result
//! for each partition. Nothing is retried, so that one coordinator does not hold up the groups of others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::offsets::{MANY_GROUPS, NAMES, by_topic, fetch_request};
use crate::groups::{Coordinator, PerGroup};
use crate::shares::admin::reset_offsets;
use ottla_net::client::BrokerClient;
use ottla_protocol::Str;
use ottla_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::OffsetFetchRequest;
use ottla_types::{ErrorCode, Offset, TopicPartition};

/// The most requests that are under way to one coordinator.
const IN_FLIGHT: usize = 32;
/// The most offsets in one commit, which has to fit into one batch.
const OFFSETS_PER_COMMIT: usize = 200;

/// A committed offset without its leader epoch, which means nothing in another cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Position {
    pub offset: Offset,
    /// The client's own text about the offset.
    pub metadata: String,
}

/// A group's positions.
pub type Positions = BTreeMap<TopicPartition, Position>;

/// A result for each partition.
pub type PerPartition<T> = BTreeMap<TopicPartition, Result<T, ClientFailure>>;

impl Cluster {
    /// Reads all positions of `groups`. With `require_stable`, those that an open transaction may replace
    /// are errors.
    pub async fn positions_of(
        &self,
        groups: &BTreeSet<String>,
        require_stable: bool,
    ) -> Result<PerGroup<PerPartition<Position>>, ClientFailure> {
        self.call_each(groups, |connection, group| fetch(connection, group, require_stable)).await
    }

    /// Commits positions as a mirror that acts on this version of the metadata. Coordinators refuse those
    /// that are in use with NON_EMPTY_GROUP.
    pub async fn commit_mirrored(
        &self,
        groups: &BTreeMap<String, Positions>,
        mirror_version: i64,
    ) -> Result<PerGroup<PerPartition<()>>, ClientFailure> {
        let ids = groups.keys().cloned().collect();
        self.call_each(&ids, |connection, group| {
            let positions = groups.get(&group).cloned().unwrap_or_default();
            commit(connection, group, positions, mirror_version)
        })
        .await
    }

    /// Reads the positions of groups of both kinds. Those of a share group are its first unfinished records.
    pub async fn positions_of_any(
        &self,
        groups: BTreeSet<String>,
        is_share: impl Fn(&str) -> bool,
        require_stable: bool,
    ) -> Result<PerGroup<PerPartition<Position>>, ClientFailure> {
        let (shares, others) = groups.into_iter().partition(|id| is_share(id));
        let mut found = self.positions_of(&others, require_stable).await?;
        found.extend(self.call_each(&shares, fetch_of_share_group).await?);
        Ok(found)
    }

    /// As [`Cluster::commit_mirrored`], for groups of both kinds.
    pub async fn set_positions_of_any(
        &self,
        groups: BTreeMap<String, Positions>,
        is_share: impl Fn(&str) -> bool,
        mirror_version: i64,
    ) -> Result<PerGroup<PerPartition<()>>, ClientFailure> {
        let (shares, others) = groups.into_iter().partition(|(id, _)| is_share(id));
        let mut set = self.commit_mirrored(&others, mirror_version).await?;
        set.extend(self.reset_share_positions(&shares).await?);
        Ok(set)
    }

    /// Lets share groups begin anew at these positions. Coordinators refuse those with members with NON_EMPTY_GROUP.
    async fn reset_share_positions(
        &self,
        groups: &BTreeMap<String, Positions>,
    ) -> Result<PerGroup<PerPartition<()>>, ClientFailure> {
        let ids = groups.keys().cloned().collect();
        self.call_each(&ids, |connection, group| async move {
            let positions = groups.get(&group).into_iter().flatten();
            let offsets = positions.map(|(name, it)| (name.clone(), it.offset)).collect();
            match reset_offsets(&connection, &group, &offsets, true).await {
                Err(failure) if failure.code() == Some(ErrorCode::NonEmptyGroup) => {
                    Ok(offsets.into_keys().map(|name| (name, Err(failure.clone()))).collect())
                }
                outcome => outcome,
            }
        })
        .await
    }

    /// Makes one attempt for each group, with a request of its own.
    async fn call_each<T, F: Future<Output = Result<T, ClientFailure>>>(
        &self,
        groups: &BTreeSet<String>,
        call: impl Fn(Arc<BrokerClient>, String) -> F,
    ) -> Result<PerGroup<T>, ClientFailure> {
        if groups.is_empty() {
            return Ok(PerGroup::new());
        }
        let call = &call;
        let at_coordinator =
            |connection: Arc<BrokerClient>, _: Coordinator, ids: BTreeSet<String>| async move {
                let (mut all, mut left) = (PerGroup::new(), Vec::from_iter(ids));
                while !left.is_empty() {
                    let some = left.split_off(left.len().saturating_sub(IN_FLIGHT));
                    let calls: Vec<F> =
                        some.iter().map(|id| call(Arc::clone(&connection), id.clone())).collect();
                    all.extend(some.into_iter().zip(join_all(calls).await));
                }
                Ok(all)
            };
        self.call_round(groups, &at_coordinator).await
    }
}

async fn fetch(
    connection: Arc<BrokerClient>,
    group: String,
    require_stable: bool,
) -> Result<PerPartition<Position>, ClientFailure> {
    let version = connection.version_of::<OffsetFetchRequest>()?.min(NAMES);
    let request = fetch_request(version, &group, None, require_stable);
    let response = connection.call_at(version, &request).await?;
    let mut found = PerPartition::new();
    let mut add = |topic: &Str, index: i32, error: i16, offset: i64, metadata: Option<&str>| {
        if error != 0 || offset >= 0 {
            let metadata = metadata.unwrap_or_default().to_owned();
            let position = Position { offset: Offset(offset), metadata };
            let outcome = ClientFailure::check(error, None).map(|()| position);
            found.insert(TopicPartition::new(topic.as_str(), index), outcome);
        }
    };
    if version < MANY_GROUPS {
        ClientFailure::check(response.error_code, None)?;
        for topic in &response.topics {
            for it in &topic.partitions {
                let metadata = it.metadata.as_deref();
                add(&topic.name, it.partition_index, it.error_code, it.committed_offset, metadata);
            }
        }
    }
    for group in &response.groups {
        ClientFailure::check(group.error_code, None)?;
        for topic in &group.topics {
            for it in &topic.partitions {
                let metadata = it.metadata.as_deref();
                add(&topic.name, it.partition_index, it.error_code, it.committed_offset, metadata);
            }
        }
    }
    Ok(found)
}

async fn fetch_of_share_group(
    connection: Arc<BrokerClient>,
    group: String,
) -> Result<PerPartition<Position>, ClientFailure> {
    let groups =
        vec![DescribeShareGroupOffsetsRequestGroup { group_id: group.into(), topics: None }];
    let mut found = PerPartition::new();
    for group in connection.call(&DescribeShareGroupOffsetsRequest { groups }).await?.groups {
        if group.error_code != ErrorCode::GroupIdNotFound.code() {
            ClientFailure::check(group.error_code, group.error_message.as_deref())?;
        }
        for topic in &group.topics {
            for it in
                topic.partitions.iter().filter(|it| it.error_code != 0 || it.start_offset >= 0)
            {
                // The start offset has passed the records that wait for their time or their key.
                let waiting =
                    (it.sleeping + it.due_sleepers > 0).then_some(it.lowest_sleeper_offset);
                let offset =
                    Offset(waiting.map_or(it.start_offset, |lowest| lowest.min(it.start_offset)));
                let outcome = ClientFailure::check(it.error_code, it.error_message.as_deref());
                let name = TopicPartition::new(topic.topic_name.as_str(), it.partition_index);
                found.insert(name, outcome.map(|()| Position { offset, metadata: String::new() }));
            }
        }
    }
    Ok(found)
}

async fn commit(
    connection: Arc<BrokerClient>,
    group: String,
    positions: Positions,
    mirror_version: i64,
) -> Result<PerPartition<()>, ClientFailure> {
    let mut outcomes = PerPartition::new();
    let mut left = Vec::from_iter(positions);
    while !left.is_empty() {
        let some = left.split_off(left.len().saturating_sub(OFFSETS_PER_COMMIT));
        let request = commit_request(&group, some, mirror_version);
        for topic in connection.call_at(NAMES, &request).await?.topics {
            for partition in topic.partitions {
                let name = TopicPartition::new(topic.name.as_str(), partition.partition_index);
                outcomes.insert(name, ClientFailure::check(partition.error_code, None));
            }
        }
    }
    Ok(outcomes)
}

fn commit_request(
    group: &str,
    positions: Vec<(TopicPartition, Position)>,
    mirror_version: i64,
) -> OffsetCommitRequest {
    let partition = |(partition_index, position): (i32, Position)| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: position.offset.0,
        committed_metadata: Some(position.metadata.into()),
        ..Default::default()
    };
    let topics =
        by_topic(positions).into_iter().map(|(name, partitions)| OffsetCommitRequestTopic {
            name: name.as_str().into(),
            partitions: partitions.into_iter().map(partition).collect(),
            ..Default::default()
        });
    OffsetCommitRequest {
        group_id: group.into(),
        topics: topics.collect(),
        mirror_version,
        ..Default::default()
    }
}
