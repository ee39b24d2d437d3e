//! Lists and describes streams groups.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::describe::GroupDescription;
use crate::groups::listing::{ListedGroup, STREAMS};
use crate::groups::{Coordinator, PerGroup};
use crate::streams::group::StreamsGroupDescription;
use ottla_net::client::BrokerClient;
use ottla_protocol::messages::streams_group_describe::StreamsGroupDescribeRequest;
use ottla_types::{ErrorCode, TopicName, TopicPartition};

/// From this version on, StreamsGroupDescribe can include the topology's description (KIP-1331).
const WITH_DESCRIPTION: i16 = 1;

impl Cluster {
    /// Lists the streams groups of all brokers, sorted by id.
    pub async fn list_streams_groups(&self) -> Result<Vec<ListedGroup>, ClientFailure> {
        self.list_groups_of_kinds(&[STREAMS]).await
    }

    /// Describes `groups`. The description of their processors may be large, so it is optional.
    pub async fn describe_streams_groups(
        &self,
        groups: &[String],
        with_processors: bool,
    ) -> Result<PerGroup<StreamsGroupDescription>, ClientFailure> {
        self.call_coordinators(groups.iter().cloned(), |connection, coordinator, ids| {
            describe_at(connection, coordinator, ids, with_processors)
        })
        .await
    }

    /// Describes the streams group of this name, if there is one.
    pub async fn find_streams_group(
        &self,
        group: &str,
        with_processors: bool,
    ) -> Result<Option<StreamsGroupDescription>, ClientFailure> {
        let described = self.describe_streams_groups(&[group.to_owned()], with_processors).await?;
        match described.into_values().next().transpose() {
            Err(ClientFailure::Refused {
                code: ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion,
                ..
            }) => Ok(None),
            found => found,
        }
    }

    /// The group as consumers, of which each reads the source partitions of its active tasks.
    pub async fn as_consumers(
        &self,
        group: &StreamsGroupDescription,
    ) -> Result<GroupDescription, ClientFailure> {
        let topics: Vec<TopicName> =
            group.topology.read_topics().into_iter().map(TopicName::new).collect();
        let metadata = self.retry("the metadata", || self.refresh(Some(&topics), false)).await?;
        // A subtopology has as many tasks as its largest source topic has partitions.
        let exists = |it: &TopicPartition| {
            let topic = metadata.topics.get(&it.topic);
            topic.is_some_and(|topic| topic.partitions.contains_key(&it.partition))
        };
        Ok(group.as_consumers(exists))
    }
}

async fn describe_at(
    connection: Arc<BrokerClient>,
    coordinator: Coordinator,
    ids: BTreeSet<String>,
    with_processors: bool,
) -> Result<PerGroup<StreamsGroupDescription>, ClientFailure> {
    let Ok(version) = connection.version_of::<StreamsGroupDescribeRequest>() else {
        let message = Some(format!("Broker {} has no streams groups.", coordinator.node));
        let failure = ClientFailure::Refused { code: ErrorCode::UnsupportedVersion, message };
        return Ok(ids.into_iter().map(|id| (id, Err(failure.clone()))).collect());
    };
    let request = StreamsGroupDescribeRequest {
        group_ids: ids.iter().map(Into::into).collect(),
        include_topology_description: with_processors && version >= WITH_DESCRIPTION,
        ..Default::default()
    };
    let groups = connection.call(&request).await?.groups.into_iter().map(|group| {
        let id = group.group_id.to_string();
        let checked = ClientFailure::check(group.error_code, group.error_message.as_deref());
        (id, checked.map(|()| StreamsGroupDescription::new(group, coordinator.clone())))
    });
    Ok(groups.collect())
}
