//! Queries the cluster in rounds, with a pause in between.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_client::groups::offsets::Offsets;
use ottla_client::log_offsets::LogPoint;
use ottla_client::timeline::{Follower, TimelinePart};
use ottla_client::{ClientFailure, Cluster, Metadata};
use ottla_protocol::own::describe_timeline::DescribedEvent;
use ottla_types::{Offset, TopicPartition};

/// The most events in one request.
const EVENTS: i32 = 200;
/// The most groups whose lag is computed. The others are listed without it.
const COUNTED_GROUPS: usize = 100;

/// The result of one round.
#[derive(Debug, Clone, Default)]
pub struct Polled {
    pub metadata: Arc<Metadata>,
    /// The metadata's age, if they may be out of date.
    pub age: Option<Duration>,
    /// The events since the last round, the oldest first.
    pub events: Vec<DescribedEvent>,
}

/// A consumer group or streams group with its lag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedGroup {
    pub id: String,
    /// Kafka's name of the group's state.
    pub state: String,
    /// The number of partitions with committed offsets; none if they were not queried.
    pub partitions: Option<usize>,
    /// The number of records still to read; none if it was not queried.
    pub lag: Option<i64>,
}

/// Queries any broker that answers, and remembers the last event that it has seen.
pub struct Poller {
    cluster: Arc<Cluster>,
    /// None until the first events have arrived.
    follower: Option<Follower>,
}

impl Poller {
    pub fn new(cluster: &Arc<Cluster>) -> Poller {
        Poller { cluster: Arc::clone(cluster), follower: None }
    }

    /// Runs one round, after a pause.
    pub async fn poll_after(mut self, pause: Duration) -> (Poller, Result<Polled, ClientFailure>) {
        tokio::time::sleep(pause).await;
        let polled = self.poll().await;
        (self, polled)
    }

    async fn poll(&mut self) -> Result<Polled, ClientFailure> {
        let cluster = &self.cluster;
        let metadata = cluster.retry("the metadata", || cluster.refresh(None, false)).await?;
        let age = cluster.old_metadata().await?.map(|(_, age)| age);
        let events = match &mut self.follower {
            Some(follower) => follower.poll(cluster, EVENTS, None).await?,
            None => {
                let mut events = cluster.timeline(TimelinePart::Newest, EVENTS, None).await?.events;
                events.reverse();
                let newest = events.last().map_or(0, |event| event.facts.id);
                self.follower = Some(Follower::after(newest));
                events
            }
        };
        Ok(Polled { metadata, age, events })
    }
}

/// Queries the groups and their lag, after a pause.
pub async fn groups(
    cluster: Arc<Cluster>,
    pause: Duration,
) -> Result<Vec<CountedGroup>, ClientFailure> {
    tokio::time::sleep(pause).await;
    let listed = cluster.list_committing_groups().await?;
    let counted = listed.iter().take(COUNTED_GROUPS).map(|group| group.group_id.clone());
    let committed = cluster.committed_offsets_of(&counted.collect::<Vec<_>>()).await?;
    let committed: BTreeMap<String, Offsets> =
        committed.into_iter().filter_map(|(id, offsets)| Some((id, offsets.ok()?))).collect();
    let partitions: BTreeSet<TopicPartition> =
        committed.values().flat_map(BTreeMap::keys).cloned().collect();
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let counted = listed.iter().map(|group| {
        let offsets = committed.get(&group.group_id);
        CountedGroup {
            id: group.group_id.clone(),
            state: group.state.clone(),
            partitions: offsets.map(BTreeMap::len),
            // Without commits it is not known.
            lag: offsets.filter(|offsets| !offsets.is_empty()).map(|offsets| lag(offsets, &ends)),
        }
    });
    Ok(counted.collect())
}

/// The number of records between the committed offsets and the ends of the logs, as far as these
/// are known.
fn lag(offsets: &Offsets, ends: &BTreeMap<TopicPartition, Offset>) -> i64 {
    let behind = offsets.iter().filter_map(|(partition, committed)| {
        Some(ends.get(partition)?.0.saturating_sub(committed.offset.0).max(0))
    });
    behind.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::groups::offsets::Committed;
    use ottla_types::LeaderEpoch;

    #[test]
    fn lag_is_summed_where_ends_are_known_and_is_never_negative() {
        let partition = |index| TopicPartition::new("t", index);
        let at = |offset| Committed { offset: Offset(offset), leader_epoch: LeaderEpoch::NONE };
        let offsets =
            Offsets::from([(partition(0), at(3)), (partition(1), at(9)), (partition(2), at(1))]);
        let ends = BTreeMap::from([(partition(0), Offset(10)), (partition(1), Offset(8))]);
        assert_eq!(lag(&offsets, &ends), 7);
    }
}
