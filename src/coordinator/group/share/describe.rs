//! Descriptions of share groups for tools, and what the shell may ask the machine about them.

use std::sync::Arc;

use crate::group::ids::MemberId;
use crate::group::share::assignor;
use crate::group::share::job::StateJob;
use crate::group::share::refusal::ShareGroupRefusal;
use crate::group::share::state::{Member, ShareGroup};
use crate::group::snapshot::GroupsSnapshot;
use crate::group::state::{Group, GroupMachine};
use ottla_metadata::Image;
use ottla_protocol::messages::describe_share_group_offsets::DescribeShareGroupOffsetsRequestTopic;
use ottla_protocol::messages::share_group_describe::{
    ShareGroupDescribedAssignment, ShareGroupDescribedGroup, ShareGroupDescribedMember,
    ShareGroupDescribedTopicPartitions,
};
use ottla_protocol::{Estimate, Str};

impl GroupMachine {
    fn share_group(&self, id: &str) -> Option<&ShareGroup> {
        self.groups.get(id).and_then(|group| group.as_share())
    }

    pub fn is_share_group(&self, id: &str) -> bool {
        self.share_group(id).is_some()
    }

    /// True if a group waits for the end of this very job.
    pub fn awaits(&self, job: &Arc<StateJob>) -> bool {
        self.share_group(&job.group).is_some_and(|group| group.awaits(job))
    }

    /// The state of every share group, by Kafka's name.
    pub fn share_states(&self) -> impl Iterator<Item = &'static str> {
        self.groups.values().filter_map(|group| group.as_share()).map(ShareGroup::state_name)
    }

    /// The number of partitions for which a share group has offsets.
    pub fn share_partition_count(&self, id: &str) -> usize {
        let topics = self.share_group(id).into_iter();
        let topics = topics.flat_map(|group| group.partitions.initialized.topics());
        topics.map(|(_, partitions)| partitions.len()).sum()
    }
}

impl ShareGroup {
    /// Adds the sizes of the members' descriptions.
    pub fn estimate_members(&self, member_bytes: usize, topic_bytes: usize, size: &mut Estimate) {
        size.add_each(self.members.values(), |size, Member { metadata, assigned, .. }| {
            let rack_bytes = metadata.rack_id.as_deref().map_or(0, str::len);
            size.add([member_bytes + metadata.client_id.len() + rack_bytes]);
            size.add(metadata.topics.iter().map(|name| 1 + name.len()));
            size.add(assigned.topics().map(|(_, partitions)| topic_bytes + 4 * partitions.len()));
        });
    }
}

impl GroupsSnapshot {
    /// The groups for ShareGroupDescribe.
    pub fn describe_shares(&self) -> Vec<ShareGroupDescribedGroup> {
        let groups = self.groups.iter().map(|(id, group)| match group.as_deref() {
            Some(Group::Share(group)) => described(id, group, &self.image),
            Some(_) => refused(id, ShareGroupRefusal::of_another_type(id)),
            None => refused(id, ShareGroupRefusal::not_found(id)),
        });
        groups.collect()
    }

    /// The partitions for which the share groups have offsets.
    pub fn share_partitions(&self) -> Vec<DescribeShareGroupOffsetsRequestTopic> {
        let groups = self.groups.iter().filter_map(|(_, group)| group.as_deref()?.as_share());
        let topics = groups.flat_map(|group| group.partitions.initialized.topics());
        let named = topics.filter_map(|(topic, partitions)| {
            Some(DescribeShareGroupOffsetsRequestTopic {
                topic_name: Str::from(self.image.topic_name(topic)?.as_str()),
                partitions: partitions.to_vec(),
            })
        });
        named.collect()
    }
}

fn refused(id: &Str, refusal: ShareGroupRefusal) -> ShareGroupDescribedGroup {
    ShareGroupDescribedGroup {
        error_code: refusal.code.code(),
        error_message: Some(refusal.message),
        group_id: id.clone(),
        ..ShareGroupDescribedGroup::default()
    }
}

fn described(id: &Str, group: &ShareGroup, image: &Image) -> ShareGroupDescribedGroup {
    let members = group.members.iter();
    ShareGroupDescribedGroup {
        group_id: id.clone(),
        group_state: Str::from_static(group.state_name()),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        assignor_name: Str::from_static(assignor::NAME),
        members: members.map(|(id, member)| described_member(id, member, image)).collect(),
        ..ShareGroupDescribedGroup::default()
    }
}

fn described_member(id: &MemberId, member: &Member, image: &Image) -> ShareGroupDescribedMember {
    let known = member.assigned.topics().filter_map(|(topic, partitions)| {
        Some(ShareGroupDescribedTopicPartitions {
            topic_id: topic.0,
            topic_name: Str::from(image.topic_name(topic)?.as_str()),
            partitions: partitions.to_vec(),
        })
    });
    let metadata = member.metadata.to_stored();
    ShareGroupDescribedMember {
        member_id: Str::from(&**id),
        rack_id: metadata.rack_id,
        member_epoch: member.epoch,
        client_id: metadata.client_id,
        client_host: metadata.client_host,
        subscribed_topic_names: metadata.subscribed_topic_names,
        assignment: ShareGroupDescribedAssignment { topic_partitions: known.collect() },
    }
}
