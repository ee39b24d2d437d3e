//! `--generate`: proposes replicas for topics on the named brokers.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, bail, ensure};

use crate::reassign_partitions::{file, joined, print_line};
use ottla_client::Cluster;
use ottla_client::description::TopicDescription;
use ottla_client::options::Endpoints;
use ottla_metadata::placement::{Candidate, place};
use ottla_types::random::{Random, SystemRandom};
use ottla_types::{NodeId, TopicName, TopicPartition};

/// The number of partitions in one page of a description.
const PAGE_SIZE: i32 = 2_000;

pub(super) fn broker_ids(list: &str) -> anyhow::Result<BTreeSet<NodeId>> {
    let mut brokers = BTreeSet::new();
    for id in list.split(',') {
        let id = id.trim();
        let node = id.parse().map(NodeId);
        let node = node.with_context(|| format!("'{id}' in --broker-list is no broker's id"))?;
        ensure!(brokers.insert(node), "Broker list contains duplicate entries: {id}");
    }
    Ok(brokers)
}

pub(super) async fn run(
    cluster: &Cluster,
    topics: &BTreeSet<String>,
    brokers: &BTreeSet<NodeId>,
    by_racks: bool,
) -> anyhow::Result<()> {
    let names: Vec<TopicName> = topics.iter().map(|name| TopicName::new(name)).collect();
    let described = cluster.describe_topics(&names, PAGE_SIZE).await?;
    let known = cluster.describe_cluster(Endpoints::Brokers, false).await?;
    let candidates = known
        .brokers
        .iter()
        .filter(|broker| brokers.contains(&NodeId(broker.broker_id)))
        .map(|broker| Candidate {
            node_id: NodeId(broker.broker_id),
            rack: broker.rack.as_deref().filter(|_| by_racks).map(str::to_owned),
            active: true,
        })
        .collect::<Vec<_>>();
    if let Some(unknown) = brokers.iter().find(|id| !candidates.iter().any(|it| it.node_id == **id))
    {
        let there = joined(known.brokers.iter().map(|broker| broker.broker_id));
        bail!("Unknown broker id {unknown}; in service are {there}");
    }
    let (now, proposed) = (replicas_of(&described), propose(&described, &candidates)?);
    print_line(&format!("Current partition replica assignment\n{}\n", file::json(&now)?))?;
    print_line(&format!(
        "Proposed partition reassignment configuration\n{}",
        file::json(&proposed)?
    ))?;
    Ok(())
}

fn replicas_of(topics: &[TopicDescription]) -> BTreeMap<TopicPartition, Vec<NodeId>> {
    let partitions = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            let name = TopicPartition::new(topic.name.as_str(), partition.partition.0);
            (name, partition.replicas.clone())
        })
    });
    partitions.collect()
}

/// Places all partitions anew. A topic keeps the number of replicas of its first partition.
fn propose(
    topics: &[TopicDescription],
    candidates: &[Candidate],
) -> anyhow::Result<BTreeMap<TopicPartition, Vec<NodeId>>> {
    let with_rack = candidates.iter().filter(|broker| broker.rack.is_some()).count();
    ensure!(
        with_rack == 0 || with_rack == candidates.len(),
        "Not all brokers have rack information. Add --disable-rack-aware in command line to make \
         replica assignment without rack information."
    );
    // Topics with equally many replicas are placed together, so that many small ones are spread too.
    let mut by_factor: BTreeMap<usize, Vec<TopicPartition>> = BTreeMap::new();
    for topic in topics {
        let factor = topic.partitions.first().map_or(0, |first| first.replicas.len());
        let partitions = topic.partitions.iter();
        let names = partitions
            .map(|partition| TopicPartition::new(topic.name.as_str(), partition.partition.0));
        by_factor.entry(factor).or_default().extend(names);
    }
    let mut proposed = BTreeMap::new();
    for (factor, partitions) in by_factor {
        ensure!(
            factor <= candidates.len(),
            "Replication factor: {factor} larger than available brokers: {}.",
            candidates.len()
        );
        let placed =
            place(candidates, partitions.len(), i16::try_from(factor)?, SystemRandom.bits())?;
        proposed.extend(partitions.into_iter().zip(placed));
    }
    Ok(proposed)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_client::description::PartitionDescription;
    use ottla_types::{LeaderEpoch, PartitionId, TopicId};

    fn topic(name: &str, partitions: i32, factor: i32) -> TopicDescription {
        let partition = |index| PartitionDescription {
            partition: PartitionId(index),
            leader: None,
            leader_epoch: LeaderEpoch(0),
            replicas: (1..=factor).map(NodeId).collect(),
            isr: Vec::new(),
            elr: None,
            last_known_elr: None,
        };
        TopicDescription {
            name: name.to_owned(),
            topic_id: TopicId::ZERO,
            partitions: (0..partitions).map(partition).collect(),
        }
    }

    fn brokers(racks: &[Option<&str>]) -> Vec<Candidate> {
        let broker = |(id, rack): (i32, &Option<&str>)| Candidate {
            node_id: NodeId(id),
            rack: rack.map(str::to_owned),
            active: true,
        };
        (1..).zip(racks).map(broker).collect()
    }

    #[test]
    fn many_small_topics_are_spread_over_all_brokers() {
        let topics: Vec<_> = (0..8).map(|index| topic(&format!("t{index}"), 1, 2)).collect();
        let proposed = propose(&topics, &brokers(&[None; 4])).unwrap();
        for broker in (1..=4).map(NodeId) {
            let led = proposed.values().filter(|replicas| replicas[0] == broker).count();
            let held = proposed.values().filter(|replicas| replicas.contains(&broker)).count();
            assert_eq!((led, held), (2, 4), "{broker}: {proposed:?}");
        }
    }

    #[test]
    fn too_few_brokers_or_partial_racks_are_refused() {
        let refused = |racks: &[Option<&str>]| {
            propose(&[topic("a", 1, 3)], &brokers(racks)).unwrap_err().to_string()
        };
        assert!(refused(&[None, None]).starts_with("Replication factor: 3 larger"));
        assert!(refused(&[None, Some("a"), None]).starts_with("Not all brokers have rack"));
    }

    #[test]
    fn broker_list_refuses_duplicates_and_non_numbers() {
        assert_eq!(broker_ids("2, 1").unwrap(), [NodeId(1), NodeId(2)].into());
        for (list, says) in [("1,1", "duplicate entries: 1"), ("1,x", "'x'"), ("", "''")] {
            assert!(broker_ids(list).unwrap_err().to_string().contains(says), "{list}");
        }
    }
}
