//! Reads a group's last rebalances from the topic in which the brokers store them.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::log_offsets::LogPoint;
use ottla_client::options::ConsumerOptions;
use ottla_client::reading::PageSize;
use ottla_client::{ClientFailure, Cluster};
use ottla_coordinator::history::{Remembered, SLOTS, decode};
use ottla_coordinator::partition_of;
use ottla_metadata::topic_name::GROUP_HISTORY;
use ottla_types::{TopicName, TopicPartition};

/// The most that is read at once.
const AT_ONCE: PageSize = PageSize { records: 1_000, bytes: 4 << 20 };

/// Returns the stored rebalances of `group`, the oldest first.
///
/// # Errors
/// The brokers cannot be asked, or refuse.
pub async fn rebalances(
    cluster: &Cluster,
    group: &str,
    options: &ConsumerOptions,
) -> Result<Vec<Remembered>, ClientFailure> {
    let topic = match cluster.topic(&TopicName::new(GROUP_HISTORY), false).await {
        Ok(topic) => topic,
        Err(ClientFailure::NoSuchTopic(_)) => return Ok(Vec::new()),
        Err(failure) => return Err(failure),
    };
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let Some(partition) = partition_of(group, count) else { return Ok(Vec::new()) };
    let place = TopicPartition::new(GROUP_HISTORY, partition.0);
    let partitions = BTreeSet::from([place.clone()]);
    let starts = cluster.log_offsets(&partitions, LogPoint::Start, false).await?;
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let (Some(&start), Some(&end)) = (starts.get(&place), ends.get(&place)) else {
        return Ok(Vec::new());
    };
    let (mut slots, mut at) = (BTreeMap::new(), start);
    while at < end {
        let read = cluster.read_records(&place, at..end, AT_ONCE, options).await?;
        if read.next_offset == at {
            break;
        }
        at = read.next_offset;
        for record in read.records {
            let (Some(key), Some(value)) = (record.key, record.value) else { continue };
            match decode(key, value) {
                Ok(read) if &*read.rebalance.group == group => {
                    slots.insert(read.rebalance.generation.rem_euclid(SLOTS), read);
                }
                Ok(_) => {}
                Err(error) => tracing::warn!("{error}"),
            }
        }
    }
    let mut remembered: Vec<Remembered> = slots.into_values().collect();
    remembered.sort_by_key(|it| (it.rebalance.at, it.rebalance.generation));
    Ok(remembered)
}
