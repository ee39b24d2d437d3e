//! Lists and describes share groups, and reads, sets and deletes their start offsets. They are
//! deleted like other groups.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::listing::{ListedGroup, SHARE};
use crate::groups::offsets::by_topic;
use crate::groups::{Coordinator, PerGroup};
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsResponseGroup,
};
use ottla_protocol::messages::share_group_describe::{
    ShareGroupDescribeRequest, ShareGroupDescribedGroup, ShareGroupDescribedMember,
};
use ottla_types::{LeaderEpoch, Offset, TopicName, TopicPartition};

/// A share group as described by its coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareGroupDescription {
    pub group_id: String,
    /// The state by Kafka's name.
    pub state: String,
    pub assignor: String,
    pub group_epoch: i32,
    /// The epoch of the target assignment.
    pub assignment_epoch: i32,
    /// Sorted by id.
    pub members: Vec<ShareMember>,
    /// The coordinator that described it.
    pub coordinator: Coordinator,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareMember {
    pub member_id: String,
    /// The name that the client gave itself.
    pub client_id: String,
    /// The address that it connects from.
    pub host: String,
    pub rack: Option<String>,
    pub epoch: i32,
    /// The topics that it has subscribed to.
    pub topics: BTreeSet<TopicName>,
    /// The partitions that it reads. Other members may read them too.
    pub assignment: BTreeSet<TopicPartition>,
}

/// A share group's position in a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShareOffset {
    /// Everything before it is complete. None until a member has fetched, or while its coordinator is away.
    pub start_offset: Option<Offset>,
    pub leader_epoch: Option<LeaderEpoch>,
    /// The offsets from the start offset on that are not complete, and `due`.
    pub lag: Option<i64>,
    /// The records whose delay or back-off is not over. This and the next two are 0 with Kafka.
    pub sleeping: i64,
    /// The records that have left the window, and wait only for a member or for their key.
    pub due: i64,
    /// The sleepers whose records were gone when they woke.
    pub lost: i64,
}

pub type ShareOffsets = BTreeMap<TopicPartition, ShareOffset>;

impl Cluster {
    /// Lists the share groups of all brokers, sorted by id.
    pub async fn list_share_groups(&self) -> Result<Vec<ListedGroup>, ClientFailure> {
        self.list_groups_of_kinds(&[SHARE]).await
    }

    pub async fn describe_share_groups(
        &self,
        groups: &[String],
    ) -> Result<PerGroup<ShareGroupDescription>, ClientFailure> {
        self.call_coordinators(groups.iter().cloned(), |connection, coordinator, ids| async move {
            let request = ShareGroupDescribeRequest {
                group_ids: ids.iter().map(Into::into).collect(),
                ..Default::default()
            };
            let groups = connection.call(&request).await?.groups;
            Ok(groups.iter().map(|it| (it.group_id.to_string(), group(it, &coordinator))).collect())
        })
        .await
    }

    /// A share group's positions, in all of its partitions.
    pub async fn share_offsets(&self, group: &str) -> Result<ShareOffsets, ClientFailure> {
        only(self.share_offsets_of(&[group.to_owned()]).await?)
    }

    pub async fn share_offsets_of(
        &self,
        groups: &[String],
    ) -> Result<PerGroup<ShareOffsets>, ClientFailure> {
        self.call_coordinators(groups.iter().cloned(), |connection, _, ids| async move {
            let whole = |id: &String| DescribeShareGroupOffsetsRequestGroup {
                group_id: id.into(),
                topics: None,
            };
            let request =
                DescribeShareGroupOffsetsRequest { groups: ids.iter().map(whole).collect() };
            let groups = connection.call(&request).await?.groups;
            Ok(groups.iter().map(|it| (it.group_id.to_string(), offsets(it))).collect())
        })
        .await
    }

    /// Sets start offsets, and forgets what was delivered behind them. This is refused while the
    /// group has members. Returns a result for each partition. One with sleepers is left alone if it has
    /// that start offset already.
    pub async fn alter_share_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<BTreeMap<TopicPartition, Result<(), ClientFailure>>, ClientFailure> {
        self.reset_share_offsets(group, offsets, false).await
    }

    /// Does the same. With `drops_sleepers` no partition is left alone.
    pub async fn reset_share_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, Offset>,
        drops_sleepers: bool,
    ) -> Result<BTreeMap<TopicPartition, Result<(), ClientFailure>>, ClientFailure> {
        self.call_coordinator(group, |connection, _| async move {
            reset_offsets(&connection, group, offsets, drops_sleepers).await
        })
        .await
    }

    /// Makes a group without members forget topics. Returns a result for each topic.
    pub async fn delete_share_offsets(
        &self,
        group: &str,
        topics: &[TopicName],
    ) -> Result<BTreeMap<TopicName, Result<(), ClientFailure>>, ClientFailure> {
        let topic = |name: &TopicName| DeleteShareGroupOffsetsRequestTopic {
            topic_name: name.as_str().into(),
        };
        let topics = topics.iter().map(topic).collect();
        let request = &DeleteShareGroupOffsetsRequest { group_id: group.into(), topics };
        self.call_coordinator(group, |connection, _| async move {
            let response = connection.call(request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let outcomes = response.responses.iter().map(|topic| {
                let outcome =
                    ClientFailure::check(topic.error_code, topic.error_message.as_deref());
                (TopicName::new(&topic.topic_name), outcome)
            });
            Ok(outcomes.collect())
        })
        .await
    }
}

/// One attempt of [`Cluster::reset_share_offsets`].
pub(crate) async fn reset_offsets(
    coordinator: &ottla_net::client::BrokerClient,
    group: &str,
    offsets: &BTreeMap<TopicPartition, Offset>,
    drops_sleepers: bool,
) -> Result<BTreeMap<TopicPartition, Result<(), ClientFailure>>, ClientFailure> {
    let partition = |(partition_index, start_offset)| AlterShareGroupOffsetsRequestPartition {
        partition_index,
        start_offset,
    };
    let topics = by_topic(offsets.iter().map(|(place, offset)| (place.clone(), offset.0)));
    let topics = topics.into_iter().map(|(name, all)| AlterShareGroupOffsetsRequestTopic {
        topic_name: name.as_str().into(),
        partitions: all.into_iter().map(partition).collect(),
    });
    let request = AlterShareGroupOffsetsRequest {
        group_id: group.into(),
        topics: topics.collect(),
        drops_sleepers,
    };
    let response = coordinator.call(&request).await?;
    ClientFailure::check(response.error_code, response.error_message.as_deref())?;
    let mut all = BTreeMap::new();
    for topic in &response.responses {
        for one in &topic.partitions {
            all.insert(
                TopicPartition::new(topic.topic_name.as_str(), one.partition_index),
                ClientFailure::check(one.error_code, one.error_message.as_deref()),
            );
        }
    }
    Ok(all)
}

/// The result of a request about one group.
pub(super) fn only<T>(outcomes: PerGroup<T>) -> Result<T, ClientFailure> {
    let outcome = outcomes.into_values().next();
    outcome.unwrap_or(Err(ClientFailure::Unsupported("an answer for this group")))
}

fn group(
    group: &ShareGroupDescribedGroup,
    coordinator: &Coordinator,
) -> Result<ShareGroupDescription, ClientFailure> {
    ClientFailure::check(group.error_code, group.error_message.as_deref())?;
    let mut members: Vec<ShareMember> = group.members.iter().map(member).collect();
    members.sort_by(|a, b| a.member_id.cmp(&b.member_id));
    Ok(ShareGroupDescription {
        group_id: group.group_id.to_string(),
        state: group.group_state.to_string(),
        assignor: group.assignor_name.to_string(),
        group_epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        members,
        coordinator: coordinator.clone(),
    })
}

fn member(member: &ShareGroupDescribedMember) -> ShareMember {
    let assigned = member.assignment.topic_partitions.iter().flat_map(|topic| {
        let name = topic.topic_name.as_str();
        topic.partitions.iter().map(move |&index| TopicPartition::new(name, index))
    });
    ShareMember {
        member_id: member.member_id.to_string(),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        rack: member.rack_id.as_deref().map(str::to_owned),
        epoch: member.member_epoch,
        topics: member.subscribed_topic_names.iter().map(|name| TopicName::new(name)).collect(),
        assignment: assigned.collect(),
    }
}

/// A partition with an error is listed without its numbers: one that is away must not hide the others.
fn offsets(group: &DescribeShareGroupOffsetsResponseGroup) -> Result<ShareOffsets, ClientFailure> {
    ClientFailure::check(group.error_code, group.error_message.as_deref())?;
    let mut all = ShareOffsets::new();
    for topic in &group.topics {
        for one in &topic.partitions {
            let offset = match one.error_code == 0 && one.start_offset >= 0 {
                true => ShareOffset {
                    start_offset: Some(Offset(one.start_offset)),
                    leader_epoch: (one.leader_epoch >= 0).then_some(LeaderEpoch(one.leader_epoch)),
                    lag: (one.lag >= 0).then_some(one.lag),
                    sleeping: one.sleeping,
                    due: one.due_sleepers,
                    lost: one.lost_sleepers,
                },
                false => ShareOffset::default(),
            };
            all.insert(TopicPartition::new(topic.topic_name.as_str(), one.partition_index), offset);
        }
    }
    Ok(all)
}
