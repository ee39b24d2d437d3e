//! A classic rebalance in the group's history: its cause and the partitions that it moved.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::group::classic::group::ClassicGroup;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::{Moved, Rebalance};
use ottla_protocol::consumer_protocol::{ConsumerProtocolAssignment, decode_versioned};
use ottla_types::TopicPartition;
use ottla_types::machine::Now;

impl ClassicGroup {
    /// Ends the rebalance in progress and returns its entry for the history. The next rebalance is
    /// compared with the present assignment.
    pub(super) fn finish_rebalance(&mut self, id: &GroupId, now: Now) -> Option<Rebalance> {
        let begun = self.begun.take()?;
        let before = std::mem::take(&mut self.assigned);
        self.remember_assignment();
        let moved = match self.is_of_consumers() {
            true => moved(&owners(&before), &owners(&self.assigned)),
            false => Vec::new(),
        };
        let took = now.monotonic.since(begun.at.monotonic);
        let trigger = begun.trigger.clone();
        Some(Rebalance {
            group: id.clone(),
            at: begun.at.wall,
            took_ms: i64::try_from(took.as_millis()).unwrap_or(i64::MAX),
            generation: self.generation,
            cause: trigger.cause,
            member: trigger.member,
            client_id: trigger.client_id,
            client_host: trigger.client_host,
            reason: trigger.reason,
            members: self.size(),
            moved,
        })
    }

    /// Gives a static member's assignment to its new id, so that its partitions do not count as
    /// moved.
    pub(super) fn rename_in_assignment(&mut self, old: &str, new: &MemberId) {
        let renamed = self.assigned.iter().map(|(id, assignment)| {
            let id = if **id == *old { new } else { id };
            (id.clone(), assignment.clone())
        });
        self.assigned = renamed.collect();
    }
}

/// The owner of each partition. An unreadable assignment counts as empty.
fn owners(assigned: &[(MemberId, Bytes)]) -> BTreeMap<TopicPartition, MemberId> {
    let mut owners = BTreeMap::new();
    for (member, assignment) in assigned {
        let decoded = decode_versioned::<ConsumerProtocolAssignment>(assignment.clone());
        for topic in decoded.map(|all| all.assigned_partitions).unwrap_or_default() {
            for partition in topic.partitions {
                let partition = TopicPartition::new(topic.topic.as_str(), partition);
                owners.insert(partition, member.clone());
            }
        }
    }
    owners
}

fn moved(
    before: &BTreeMap<TopicPartition, MemberId>,
    after: &BTreeMap<TopicPartition, MemberId>,
) -> Vec<Moved> {
    let gone = before.keys().filter(|partition| !after.contains_key(*partition));
    let all = after.keys().chain(gone);
    let changes = all.filter(|partition| before.get(*partition) != after.get(*partition));
    let mut moved: Vec<Moved> = changes
        .map(|partition| Moved {
            partition: partition.clone(),
            from: before.get(partition).cloned(),
            to: after.get(partition).cloned(),
        })
        .collect();
    moved.sort_by(|one, other| one.partition.cmp(&other.partition));
    moved
}
