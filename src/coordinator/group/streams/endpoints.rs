//! Which instance has which partitions, for interactive queries.

use std::collections::BTreeMap;

use crate::group::streams::member::{Endpoint, Member};
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::task::{TaskId, by_subtopology};
use crate::group::streams::topology::Topology;
use ottla_metadata::Image;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpointPartitions, StreamsTopicPartitions,
};

/// One entry for each endpoint, with the tasks of all its threads. Of several entries, older clients
/// would keep only the last (KAFKA-20782).
///
/// A task that moves stays with its old owner until that has given it up, and then counts for the
/// next one. So no partition is ever left out: clients count the partitions that they see, and hash
/// keys by that number.
pub(super) fn partitions_by_endpoint(
    group: &StreamsGroup,
    image: &Image,
) -> Vec<StreamsEndpointPartitions> {
    let Some(topology) = group.topology.as_deref() else { return Vec::new() };
    let mut endpoints = BTreeMap::<&Endpoint, Vec<&Member>>::new();
    for member in group.members.values() {
        if let Some(endpoint) = &member.metadata.endpoint {
            endpoints.entry(endpoint).or_default().push(member);
        }
    }
    let entries = endpoints.into_iter().map(|(endpoint, threads)| {
        let active = sorted(threads.iter().flat_map(|member| active_tasks(group, member)));
        let assigned = threads.iter().map(|member| &member.current.assigned);
        let mut copies = sorted(assigned.flat_map(|it| it.standby.iter().chain(&it.warmup)));
        for (subtopology, partitions) in &mut copies {
            let Some(active) = active.get(subtopology) else { continue };
            partitions.retain(|partition| active.binary_search(partition).is_err());
        }
        StreamsEndpointPartitions {
            user_endpoint: endpoint.to_message(),
            active_partitions: partitions(&active, topology, image),
            standby_partitions: partitions(&copies, topology, image),
        }
    });
    entries.collect()
}

fn active_tasks<'a>(
    group: &'a StreamsGroup,
    member: &'a Member,
) -> impl Iterator<Item = &'a TaskId> {
    let current = &member.current;
    let target = member.target.iter().filter(|_| !current.is_reconciled_to(group.target_epoch));
    let coming = target.flat_map(|target| target.active.difference(&current.assigned.active));
    let held = current.assigned.active.iter().chain(&current.revoking.active);
    held.chain(coming.filter(|task| group.owner(task).is_none()))
}

fn sorted<'a>(tasks: impl Iterator<Item = &'a TaskId>) -> BTreeMap<&'a str, Vec<i32>> {
    let mut lists = by_subtopology(tasks);
    for partitions in lists.values_mut() {
        partitions.sort_unstable();
        partitions.dedup();
    }
    lists
}

/// The partitions that the tasks read. An input may have fewer than its subtopology has tasks.
fn partitions(
    tasks: &BTreeMap<&str, Vec<i32>>,
    topology: &Topology,
    image: &Image,
) -> Vec<StreamsTopicPartitions> {
    let mut lists = Vec::new();
    for (subtopology, all) in tasks {
        for topic in topology.source_topics(subtopology) {
            let count = image.topic(topic).map_or(0, |topic| topic.partitions.len());
            let exists = |partition: &i32| usize::try_from(*partition).is_ok_and(|it| it < count);
            let partitions: Vec<i32> = all.iter().copied().take_while(exists).collect();
            if !partitions.is_empty() {
                lists.push(StreamsTopicPartitions { topic: topic.into(), partitions });
            }
        }
    }
    lists
}
