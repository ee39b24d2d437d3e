//! Checks that a list of groups or transactional ids is complete.
//!
//! ListGroups and ListTransactions answer only for the partitions that a broker coordinates just then.
//! No response says that a partition has no coordinator, or has moved to a broker that was asked already.
//! Whoever acts on all entries of such a list, or on the absence of one, needs this check.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::KeyType;
use ottla_protocol::Str;
use ottla_protocol::messages::describe_groups::DescribeGroupsRequest;
use ottla_protocol::messages::describe_transactions::DescribeTransactionsRequest;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, TopicName};

/// The result of [`Cluster::list_from_all_coordinators`].
#[derive(Debug)]
pub struct CheckedList<T> {
    pub entries: Vec<T>,
    /// The permission that the user lacks. Without it the list may be incomplete.
    pub missing_acl: Option<String>,
}

/// The coordinators at one moment.
#[derive(Debug, Default, PartialEq, Eq)]
struct Coordinators {
    /// By partition.
    leaders: Vec<(NodeId, LeaderEpoch)>,
    missing_acl: Option<String>,
}

impl KeyType {
    fn topic(self) -> TopicName {
        TopicName::new(match self {
            KeyType::Group => "__consumer_offsets",
            KeyType::Transaction => "__transaction_state",
        })
    }

    fn plural(self) -> &'static str {
        match self {
            KeyType::Group => "groups",
            KeyType::Transaction => "transactional ids",
        }
    }

    fn incomplete(self, why: &str) -> ClientFailure {
        let message = Some(format!("cannot list all {}: {why}", self.plural()));
        ClientFailure::Refused { code: ErrorCode::CoordinatorNotAvailable, message }
    }
}

impl Cluster {
    /// Runs `list` once, between two checks that every partition has a coordinator.
    ///
    /// # Errors
    /// COORDINATOR_NOT_AVAILABLE, which is retriable, if one is missing or has moved.
    pub async fn list_from_all_coordinators<T>(
        &self,
        kind: KeyType,
        list: impl Future<Output = Result<Vec<T>, ClientFailure>>,
    ) -> Result<CheckedList<T>, ClientFailure> {
        let before = self.all_coordinators(kind).await?;
        let entries = list.await?;
        if self.all_coordinators(kind).await? != before {
            return Err(kind.incomplete("a coordinator has just moved"));
        }
        Ok(CheckedList { entries, missing_acl: before.missing_acl })
    }

    async fn all_coordinators(&self, kind: KeyType) -> Result<Coordinators, ClientFailure> {
        let name = kind.topic();
        let metadata = self.refresh(Some(std::slice::from_ref(&name)), false).await?;
        let mut found = Coordinators::default();
        let Some(topic) = metadata.topics.get(&name) else { return Ok(found) };
        match topic.error {
            // The first group or transaction creates the topic.
            None | Some(ErrorCode::UnknownTopicOrPartition) => {}
            Some(ErrorCode::TopicAuthorizationFailed) => {
                found.missing_acl = Some(format!("Describe on topic {name}"));
            }
            Some(code) => return Err(kind.incomplete(&format!("{name} has {}", code.name()))),
        }
        for (index, partition) in &topic.partitions {
            let offline = || kind.incomplete(&format!("{name}-{index} has no leader"));
            found.leaders.push((partition.leader.ok_or_else(offline)?, partition.leader_epoch));
        }
        // A leader may not know of its election yet, have lost its session, or have failed to load.
        let mut unanswered = BTreeSet::from_iter(probe_keys().take(found.leaders.len()));
        for node in BTreeSet::from_iter(found.leaders.iter().map(|(node, _)| *node)) {
            for (key, code) in self.probe(kind, node, &unanswered).await? {
                match ErrorCode::from_code(code) {
                    Some(
                        ErrorCode::None
                        | ErrorCode::GroupIdNotFound
                        | ErrorCode::TransactionalIdNotFound,
                    ) => {}
                    Some(
                        ErrorCode::GroupAuthorizationFailed
                        | ErrorCode::TransactionalIdAuthorizationFailed,
                    ) => found.missing_acl = Some(format!("Describe on all {}", kind.plural())),
                    _ => continue,
                }
                unanswered.remove(&key);
            }
        }
        match unanswered.is_empty() {
            true => Ok(found),
            false => Err(kind.incomplete(&format!("a partition of {name} has no coordinator"))),
        }
    }

    /// Describes `keys` at one broker, and returns the error code of each.
    async fn probe(
        &self,
        kind: KeyType,
        node: NodeId,
        keys: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, i16>, ClientFailure> {
        let keys: Vec<Str> = keys.iter().map(Into::into).collect();
        let broker = self.broker(node).await?;
        Ok(match kind {
            KeyType::Group => {
                let request = DescribeGroupsRequest { groups: keys, ..Default::default() };
                let groups = broker.call(&request).await?.groups.into_iter();
                groups.map(|it| (it.group_id.to_string(), it.error_code)).collect()
            }
            KeyType::Transaction => {
                let request = DescribeTransactionsRequest { transactional_ids: keys };
                let states = broker.call(&request).await?.transaction_states.into_iter();
                states.map(|it| (it.transactional_id.to_string(), it.error_code)).collect()
            }
        })
    }
}

/// Keys that count in base 31, so that their `String.hashCode()` counts too. The first N therefore fall
/// into N different partitions.
fn probe_keys() -> impl Iterator<Item = String> {
    let digits = || ('A'..).take(31);
    let pairs = digits().flat_map(move |high| digits().map(move |middle| (high, middle)));
    pairs.flat_map(move |(high, middle)| {
        digits().map(move |low| format!("ottla-probe-{high}{middle}{low}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_keys_reach_every_partition() {
        let hash = |key: String| {
            key.bytes().fold(0_i32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()))
        };
        for count in [1_u16, 3, 31, 50, 1_000, 20_000] {
            let keys = probe_keys().take(count.into());
            let reached = BTreeSet::from_iter(keys.map(|key| hash(key).abs() % i32::from(count)));
            assert_eq!(reached.len(), usize::from(count));
        }
    }
}
