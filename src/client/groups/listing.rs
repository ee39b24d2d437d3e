//! Lists and deletes groups.

use std::collections::BTreeMap;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::PerGroup;
use ottla_protocol::consumer_protocol::CONSUMER;
use ottla_protocol::messages::delete_groups::DeleteGroupsRequest;
use ottla_protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse};

/// From this version on, ListGroups filters by type (KIP-848); the version before filters by state.
const FILTERS_BY_TYPE: i16 = 5;

/// Kafka's names of two types of groups. Brokers may write them in any case.
pub const SHARE: &str = "share";
pub const STREAMS: &str = "streams";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnyGroup {
    pub group_id: String,
    /// The type by Kafka's name; empty if the broker sent none.
    pub group_type: String,
    /// The protocol type of its members, e.g. `consumer` or `connect`; empty if nobody ever joined.
    pub protocol: String,
    /// The state by Kafka's name; empty if the broker sent none.
    pub state: String,
}

impl AnyGroup {
    pub fn is_share(&self) -> bool {
        self.kind() == Some(SHARE)
    }

    /// `consumer` for both protocols of consumers and for groups that only commit offsets, [`SHARE`]
    /// or [`STREAMS`]. None for others, such as the workers of Connect.
    pub fn kind(&self) -> Option<&'static str> {
        let mut types = [SHARE, STREAMS].into_iter();
        let is_consumers = self.protocol.is_empty() || self.protocol == CONSUMER;
        types
            .find(|it| self.group_type.eq_ignore_ascii_case(it))
            .or(is_consumers.then_some(CONSUMER))
    }
}

/// A group as listed by its coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedGroup {
    pub group_id: String,
    /// The state by Kafka's name; empty if the broker sent none.
    pub state: String,
    /// The type by Kafka's name; empty if the broker sent none.
    pub group_type: String,
}

impl Cluster {
    /// Lists the consumer groups of all brokers, sorted by id. An empty list of states or types
    /// matches all.
    pub async fn list_groups(
        &self,
        states: &[String],
        types: &[String],
    ) -> Result<Vec<ListedGroup>, ClientFailure> {
        let responses = self.list_of_each_broker(states, types).await?;
        let groups = responses.iter().flat_map(consumer_groups);
        let all: BTreeMap<_, _> = groups.map(|group| (group.group_id.clone(), group)).collect();
        Ok(all.into_values().collect())
    }

    /// Lists groups of every kind, sorted by id.
    pub async fn list_all_groups(&self) -> Result<Vec<AnyGroup>, ClientFailure> {
        let responses = self.list_of_each_broker(&[], &[]).await?;
        let all: BTreeMap<String, AnyGroup> = responses
            .iter()
            .flat_map(|response| &response.groups)
            .map(|group| AnyGroup {
                group_id: group.group_id.to_string(),
                group_type: group.group_type.to_string(),
                protocol: group.protocol_type.to_string(),
                state: group.group_state.to_string(),
            })
            .map(|group| (group.group_id.clone(), group))
            .collect();
        Ok(all.into_values().collect())
    }

    /// Lists the groups that commit offsets, sorted by id: consumer groups and streams groups.
    pub async fn list_committing_groups(&self) -> Result<Vec<ListedGroup>, ClientFailure> {
        self.list_groups_of_kinds(&[CONSUMER, STREAMS]).await
    }

    /// Lists the groups whose [`AnyGroup::kind`] is among `kinds`, sorted by id.
    pub(crate) async fn list_groups_of_kinds(
        &self,
        kinds: &[&str],
    ) -> Result<Vec<ListedGroup>, ClientFailure> {
        let all = self.list_all_groups().await?.into_iter();
        let wanted = all.filter(|group| group.kind().is_some_and(|kind| kinds.contains(&kind)));
        let listed = |AnyGroup { group_id, state, group_type, .. }| ListedGroup {
            group_id,
            state,
            group_type,
        };
        Ok(wanted.map(listed).collect())
    }

    async fn list_of_each_broker(
        &self,
        states: &[String],
        types: &[String],
    ) -> Result<Vec<ListGroupsResponse>, ClientFailure> {
        let mut all = Vec::new();
        for node in self.live_brokers().await?.into_keys() {
            let response = self
                .retry(&format!("the groups of broker {node}"), || async {
                    let connection = self.broker(node).await?;
                    if !types.is_empty()
                        && connection.version_of::<ListGroupsRequest>()? < FILTERS_BY_TYPE
                    {
                        return Err(ClientFailure::Unsupported("listing groups by their type"));
                    }
                    let response = connection.call(&list_request(states, types)).await?;
                    ClientFailure::check(response.error_code, None)?;
                    Ok(response)
                })
                .await?;
            all.push(response);
        }
        Ok(all)
    }

    /// Deletes groups. Each one succeeds or fails on its own.
    pub async fn delete_groups(&self, groups: &[String]) -> Result<PerGroup<()>, ClientFailure> {
        self.call_coordinators(groups.iter().cloned(), |connection, _, groups| async move {
            let groups_names = groups.iter().map(Into::into).collect();
            let response = connection.call(&DeleteGroupsRequest { groups_names }).await?;
            let results = response.results.iter().map(|result| {
                (result.group_id.to_string(), ClientFailure::check(result.error_code, None))
            });
            Ok(results.collect())
        })
        .await
    }
}

fn list_request(states: &[String], types: &[String]) -> ListGroupsRequest {
    ListGroupsRequest {
        states_filter: states.iter().map(Into::into).collect(),
        types_filter: types.iter().map(Into::into).collect(),
    }
}

/// The consumer groups: those with the protocol type of consumers, and those that only commit
/// offsets.
fn consumer_groups(response: &ListGroupsResponse) -> impl Iterator<Item = ListedGroup> + '_ {
    response
        .groups
        .iter()
        .filter(|group| group.protocol_type.is_empty() || group.protocol_type == CONSUMER)
        .map(|group| ListedGroup {
            group_id: group.group_id.to_string(),
            state: group.group_state.to_string(),
            group_type: group.group_type.to_string(),
        })
}
