//! The approximate sizes of responses about groups.

use crate::group::state::{Group, GroupMachine};
use ottla_protocol::Estimate;
use ottla_types::TopicPartition;

/// The fields of a group or member that have a small size, with its ids and its host.
const GROUP_BYTES: usize = 32;
const MEMBER_BYTES: usize = 128;

/// A topic's name and id in an assignment.
const TOPIC_BYTES: usize = 48;

/// A committed offset without its metadata.
const OFFSET_BYTES: usize = 20;

impl GroupMachine {
    /// Adds this machine's part of ListGroups.
    pub fn estimate_list(&self, size: &mut Estimate) {
        size.add(self.groups.keys().map(|id| GROUP_BYTES + id.len()));
    }

    /// Adds a group of DescribeGroups, or of its kin for the other types.
    pub fn estimate_description(&self, id: &str, size: &mut Estimate) {
        size.add([GROUP_BYTES + id.len()]);
        match self.groups.get(id).map(|group| &**group) {
            Some(Group::Classic(group)) => size.add(group.members().map(|member| {
                let opaque = member.metadata(group.protocol()).len() + member.assignment.len();
                MEMBER_BYTES + member.id.len() + member.client.id.len() + opaque
            })),
            Some(Group::Consumer(group)) => group.estimate_members(MEMBER_BYTES, TOPIC_BYTES, size),
            Some(Group::Share(group)) => group.estimate_members(MEMBER_BYTES, TOPIC_BYTES, size),
            Some(Group::Streams(group)) => group.estimate_description(size),
            None => {}
        }
    }

    /// Adds a group of OffsetFetch: these partitions, or all that have offsets.
    pub fn estimate_offsets(
        &self,
        id: &str,
        partitions: Option<impl Iterator<Item = TopicPartition>>,
        size: &mut Estimate,
    ) {
        match partitions {
            Some(partitions) => size.add(partitions.map(|partition| {
                OFFSET_BYTES + self.offsets.get(id, &partition).map_or(0, |it| it.metadata.len())
            })),
            None => size.add(self.offsets.of(id).map(|(partition, committed)| {
                let name_bytes = if partition.partition.0 == 0 { partition.topic.len() } else { 0 };
                OFFSET_BYTES + name_bytes + committed.metadata.len()
            })),
        }
    }
}
