//! Reads, writes and deletes committed offsets. Topics are identified by name: like Kafka's own
//! admin client, this one does not use the versions with topic ids (10).

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::PerGroup;
use ottla_net::client::BrokerClient;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};
use ottla_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    OffsetFetchResponse, OffsetFetchResponseGroup,
};
use ottla_types::{LeaderEpoch, Offset, TopicName, TopicPartition};

/// The last version with topic names.
pub(super) const NAMES: i16 = 9;
/// From this version on, OffsetFetch takes several groups (KIP-709).
pub(super) const MANY_GROUPS: i16 = 8;
/// From this version on, OffsetFetch can refuse offsets of open transactions (KIP-447).
const STABLE: i16 = 7;

/// A group's position in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed {
    /// The next offset to read.
    pub offset: Offset,
    /// The epoch of the last record that was read; none if unknown.
    pub leader_epoch: LeaderEpoch,
}

/// Committed offsets by partition.
pub type Offsets = BTreeMap<TopicPartition, Committed>;

/// The identity under which a member of a classic group commits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Membership {
    /// The id from the coordinator; empty if there is none yet.
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    /// Its generation; -1 if there is none.
    pub generation: i32,
}

impl Membership {
    /// For clients that are no members: tools, and consumers that assign partitions to themselves.
    pub fn outside() -> Self {
        Self { generation: -1, ..Self::default() }
    }
}

impl Cluster {
    /// The committed offsets of a group, for all partitions.
    pub async fn committed_offsets(&self, group: &str) -> Result<Offsets, ClientFailure> {
        self.call_coordinator(group, |connection, _| async move {
            fetch_committed(&connection, group, None, false).await
        })
        .await
    }

    /// The committed offsets of each of `groups`, for all partitions. Sends one request to each
    /// coordinator if that supports several groups.
    pub async fn committed_offsets_of(
        &self,
        groups: &[String],
    ) -> Result<PerGroup<Offsets>, ClientFailure> {
        self.call_coordinators(groups.iter().cloned(), |connection, _, groups| async move {
            let version = connection.version_of::<OffsetFetchRequest>()?.min(NAMES);
            if version < MANY_GROUPS {
                let mut all = PerGroup::new();
                for group in groups {
                    let committed = fetch_committed(&connection, &group, None, false).await;
                    all.insert(group, committed);
                }
                return Ok(all);
            }
            let response = connection.call_at(version, &fetch_all_request(&groups)).await?;
            Ok(response.groups.iter().map(|it| (it.group_id.to_string(), read_group(it))).collect())
        })
        .await
    }

    /// Commits without being a member. This is refused while the group has members.
    pub async fn commit_offsets(
        &self,
        group: &str,
        offsets: &Offsets,
    ) -> Result<(), ClientFailure> {
        self.call_coordinator(group, |connection, _| async move {
            commit(&connection, group, &Membership::outside(), offsets).await
        })
        .await
    }

    /// Deletes committed offsets. Returns a result for each partition.
    pub async fn delete_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Result<(), ClientFailure>>, ClientFailure> {
        let request = &delete_request(group, partitions);
        self.call_coordinator(group, |connection, _| async move {
            let response = connection.call(request).await?;
            ClientFailure::check(response.error_code, None)?;
            let mut all = BTreeMap::new();
            for topic in &response.topics {
                for partition in &topic.partitions {
                    all.insert(
                        TopicPartition::new(topic.name.as_str(), partition.partition_index),
                        ClientFailure::check(partition.error_code, None),
                    );
                }
            }
            Ok(all)
        })
        .await
    }
}

/// Fetches a group's committed offsets from its coordinator, for `partitions` or for all. With
/// `require_stable`, offsets that an open transaction may replace cause a retriable error.
pub async fn fetch_committed(
    connection: &BrokerClient,
    group: &str,
    partitions: Option<&[TopicPartition]>,
    require_stable: bool,
) -> Result<Offsets, ClientFailure> {
    let version = connection.version_of::<OffsetFetchRequest>()?.min(NAMES);
    let request = fetch_request(version, group, partitions, require_stable);
    read_committed(version, &connection.call_at(version, &request).await?)
}

/// Commits offsets to a coordinator. Returns the first error, if any.
pub async fn commit(
    connection: &BrokerClient,
    group: &str,
    membership: &Membership,
    offsets: &Offsets,
) -> Result<(), ClientFailure> {
    let version = connection.version_of::<OffsetCommitRequest>()?.min(NAMES);
    let request = commit_request(group, membership, offsets);
    check_commit(&connection.call_at(version, &request).await?)
}

pub(crate) fn by_topic<T>(
    partitions: impl IntoIterator<Item = (TopicPartition, T)>,
) -> BTreeMap<TopicName, Vec<(i32, T)>> {
    let mut topics: BTreeMap<TopicName, Vec<(i32, T)>> = BTreeMap::new();
    for (TopicPartition { topic, partition }, value) in partitions {
        topics.entry(topic).or_default().push((partition.0, value));
    }
    topics
}

pub(super) fn fetch_request(
    version: i16,
    group: &str,
    partitions: Option<&[TopicPartition]>,
    require_stable: bool,
) -> OffsetFetchRequest {
    let topics = partitions.map(|all| by_topic(all.iter().cloned().map(|one| (one, ()))));
    let indexes = |partitions: Vec<(i32, ())>| partitions.into_iter().map(|(i, ())| i).collect();
    let require_stable = require_stable && version >= STABLE;
    if version < MANY_GROUPS {
        let topic = |(name, partitions): (TopicName, _)| OffsetFetchRequestTopic {
            name: name.as_str().into(),
            partition_indexes: indexes(partitions),
        };
        return OffsetFetchRequest {
            group_id: group.into(),
            topics: topics.map(|topics| topics.into_iter().map(topic).collect()),
            require_stable,
            ..Default::default()
        };
    }
    let topic = |(name, partitions): (TopicName, _)| OffsetFetchRequestTopics {
        name: name.as_str().into(),
        partition_indexes: indexes(partitions),
        ..Default::default()
    };
    OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.into(),
            topics: topics.map(|topics| topics.into_iter().map(topic).collect()),
            ..Default::default()
        }],
        require_stable,
        ..Default::default()
    }
}

/// Requests all partitions of many groups.
fn fetch_all_request(groups: &BTreeSet<String>) -> OffsetFetchRequest {
    let group = |id: &String| OffsetFetchRequestGroup { group_id: id.into(), ..Default::default() };
    OffsetFetchRequest { groups: groups.iter().map(group).collect(), ..Default::default() }
}

fn read_committed(version: i16, response: &OffsetFetchResponse) -> Result<Offsets, ClientFailure> {
    if version >= MANY_GROUPS {
        return response.groups.first().map_or_else(|| Ok(Offsets::new()), read_group);
    }
    let mut found = Offsets::new();
    ClientFailure::check(response.error_code, None)?;
    for topic in &response.topics {
        for one in &topic.partitions {
            ClientFailure::check(one.error_code, None)?;
            let topic_partition = TopicPartition::new(&*topic.name, one.partition_index);
            add(&mut found, topic_partition, one.committed_offset, one.committed_leader_epoch);
        }
    }
    Ok(found)
}

fn read_group(group: &OffsetFetchResponseGroup) -> Result<Offsets, ClientFailure> {
    let mut found = Offsets::new();
    ClientFailure::check(group.error_code, None)?;
    for topic in &group.topics {
        for one in &topic.partitions {
            ClientFailure::check(one.error_code, None)?;
            let topic_partition = TopicPartition::new(&*topic.name, one.partition_index);
            add(&mut found, topic_partition, one.committed_offset, one.committed_leader_epoch);
        }
    }
    Ok(found)
}

/// Adds an offset. A negative one means that none is committed.
fn add(found: &mut Offsets, topic_partition: TopicPartition, offset: i64, epoch: i32) {
    if offset >= 0 {
        let committed = Committed { offset: Offset(offset), leader_epoch: LeaderEpoch(epoch) };
        found.insert(topic_partition, committed);
    }
}

fn commit_request(group: &str, membership: &Membership, offsets: &Offsets) -> OffsetCommitRequest {
    let topics =
        by_topic(offsets.iter().map(|(partition, &committed)| (partition.clone(), committed)));
    OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: membership.generation,
        member_id: membership.member_id.as_str().into(),
        group_instance_id: membership.instance_id.as_deref().map(Into::into),
        topics: topics
            .into_iter()
            .map(|(name, partitions)| OffsetCommitRequestTopic {
                name: name.as_str().into(),
                partitions: partitions
                    .into_iter()
                    .map(|(partition_index, committed)| OffsetCommitRequestPartition {
                        partition_index,
                        committed_offset: committed.offset.0,
                        committed_leader_epoch: committed.leader_epoch.0,
                        committed_metadata: Some("".into()),
                    })
                    .collect(),
                ..Default::default()
            })
            .collect(),
        ..Default::default()
    }
}

fn check_commit(response: &OffsetCommitResponse) -> Result<(), ClientFailure> {
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.try_for_each(|partition| ClientFailure::check(partition.error_code, None))
}

fn delete_request(group: &str, partitions: &[TopicPartition]) -> OffsetDeleteRequest {
    let topics = by_topic(partitions.iter().cloned().map(|partition| (partition, ())));
    OffsetDeleteRequest {
        group_id: group.into(),
        topics: topics
            .into_iter()
            .map(|(name, partitions)| OffsetDeleteRequestTopic {
                name: name.as_str().into(),
                partitions: partitions
                    .into_iter()
                    .map(|(partition_index, ())| OffsetDeleteRequestPartition { partition_index })
                    .collect(),
            })
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_protocol::messages::offset_fetch::{
        OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
        OffsetFetchResponseTopics,
    };
    use ottla_protocol::{Message, Writer};

    #[test]
    fn offset_fetch_commit_and_delete_requests_encode_in_their_versions() {
        let partitions = [TopicPartition::new("a", 1), TopicPartition::new("b", 0)];
        for version in 2..=NAMES {
            for requested in [None, Some(&partitions[..])] {
                let request = fetch_request(version, "g", requested, true);
                request.encode(&mut Writer::new(), version).unwrap();
            }
        }
        let offsets = Offsets::from([(
            TopicPartition::new("a", 1),
            Committed { offset: Offset(5), leader_epoch: LeaderEpoch(2) },
        )]);
        let request = commit_request("g", &Membership::outside(), &offsets);
        for version in 2..=NAMES {
            request.encode(&mut Writer::new(), version).unwrap();
        }
        let groups = BTreeSet::from(["g".to_owned(), "h".to_owned()]);
        fetch_all_request(&groups).encode(&mut Writer::new(), MANY_GROUPS).unwrap();
        delete_request("g", &partitions).encode(&mut Writer::new(), 0).unwrap();
    }

    #[test]
    fn offset_fetch_omits_uncommitted_partitions_in_both_response_forms() {
        let old = |index: i32, offset: i64, error_code: i16| OffsetFetchResponsePartition {
            partition_index: index,
            committed_offset: offset,
            error_code,
            ..Default::default()
        };
        let new = |index: i32, offset: i64, error_code: i16| OffsetFetchResponsePartitions {
            partition_index: index,
            committed_offset: offset,
            error_code,
            ..Default::default()
        };
        for (code, expected) in [(0, Some(1)), (ErrorCode::UnstableOffsetCommit as i16, None)] {
            let first = OffsetFetchResponse {
                topics: vec![OffsetFetchResponseTopic {
                    name: "t".into(),
                    partitions: vec![old(0, 7, 0), old(1, -1, code)],
                }],
                ..Default::default()
            };
            let second = OffsetFetchResponse {
                groups: vec![OffsetFetchResponseGroup {
                    topics: vec![OffsetFetchResponseTopics {
                        name: "t".into(),
                        partitions: vec![new(0, 7, 0), new(1, -1, code)],
                        ..Default::default()
                    }],
                    ..Default::default()
                }],
                ..Default::default()
            };
            for (version, response) in [(7, first), (8, second)] {
                let found = read_committed(version, &response).ok();
                assert_eq!(found.as_ref().map(BTreeMap::len), expected, "version {version}");
            }
        }
    }

    use ottla_types::ErrorCode;
}
