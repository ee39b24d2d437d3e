//! The `simple` assignor. It is a pure function of the members' subscriptions and previous
//! assignments. As in Kafka, racks play no part: only a partition's leader serves a share group.
//!
//! Topics with the same subscribers are shared out together. Each of their partitions gets equally
//! many members, as few as give every member something to read. The members get equally many
//! partitions, give or take one, and keep those that they had where they can.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use crate::group::assignor::{Partitions, Subscriber};
use ottla_types::{TopicId, TopicIdPartition};

/// Kafka's name for this assignor.
pub(super) const NAME: &str = "simple";

/// Returns the new assignment of each member, in the members' order.
pub(super) fn assign(members: &[Subscriber], assignable: &Partitions) -> Vec<Partitions> {
    let mut pools: BTreeMap<Vec<usize>, Vec<(TopicId, Vec<i32>)>> = BTreeMap::new();
    for (topic, partitions) in assignable.topics() {
        let subscribes = |index: &usize| members[*index].topics.binary_search(&topic).is_ok();
        let subscribers: Vec<usize> = (0..members.len()).filter(subscribes).collect();
        if !subscribers.is_empty() {
            pools.entry(subscribers).or_default().push((topic, partitions.to_vec()));
        }
    }
    let mut assigned: Vec<Vec<TopicIdPartition>> = vec![Vec::new(); members.len()];
    for (subscribers, topics) in pools {
        let partitions: Vec<TopicIdPartition> = Partitions::of(topics).iter().collect();
        let had = |member: &usize| -> Vec<usize> {
            let before = members[*member].before.iter();
            before.filter_map(|one| partitions.binary_search(&one).ok()).collect()
        };
        let before: Vec<Vec<usize>> = subscribers.iter().map(had).collect();
        for (member, held) in subscribers.iter().zip(share_out(&before, partitions.len())) {
            assigned[*member].extend(held.into_iter().map(|index| partitions[index]));
        }
    }
    assigned.into_iter().map(Partitions::from_iter).collect()
}

/// Shares out the partitions `0..count` among members that had those in `before`. There is at least
/// one of each.
fn share_out(before: &[Vec<usize>], count: usize) -> Vec<Vec<usize>> {
    let sharing = before.len().div_ceil(count);
    let quotas = quotas(before, sharing * count);
    let mut held: Vec<Vec<usize>> = vec![Vec::new(); before.len()];
    let mut readers: Vec<Vec<usize>> = vec![Vec::new(); count];
    for (member, had) in before.iter().enumerate() {
        for &partition in had {
            if held[member].len() < quotas[member] && readers[partition].len() < sharing {
                held[member].push(partition);
                readers[partition].push(member);
            }
        }
    }
    let mut hungry: VecDeque<usize> =
        (0..before.len()).filter(|member| held[*member].len() < quotas[*member]).collect();
    for partition in 0..count {
        while readers[partition].len() < sharing {
            let suited = hungry.iter().position(|member| !readers[partition].contains(member));
            // The quotas add up to the places, so some member is hungry.
            let Some(member) = hungry.remove(suited.unwrap_or(0)) else { return held };
            let taken = match suited {
                Some(_) => partition,
                None => hand_over(partition, &mut held, &mut readers),
            };
            held[member].push(taken);
            readers[taken].push(member);
            if held[member].len() < quotas[member] {
                hungry.push_back(member);
            }
        }
    }
    held
}

/// The number of partitions for each member. The remainder goes to those that had most.
fn quotas(before: &[Vec<usize>], places: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..before.len()).collect();
    order.sort_by_key(|member| Reverse(before[*member].len()));
    let mut quotas = vec![places / before.len(); before.len()];
    order.into_iter().take(places % before.len()).for_each(|member| quotas[member] += 1);
    quotas
}

/// Every hungry member reads `partition` already. So another member takes it, and gives up one of its
/// own, which is returned. Partitions are shared only if quotas are 1 or 2, so no hungry member has
/// that one.
fn hand_over(partition: usize, held: &mut [Vec<usize>], readers: &mut [Vec<usize>]) -> usize {
    let other = held.iter_mut().enumerate().find(|(_, own)| !own.contains(&partition));
    let Some((other, Some(place))) = other.map(|(member, own)| (member, own.last_mut())) else {
        return partition;
    };
    let given_up = std::mem::replace(place, partition);
    readers[given_up].retain(|member| *member != other);
    readers[partition].push(other);
    given_up
}
