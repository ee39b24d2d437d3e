//! Describes a group to tools, and checks the member epochs of OffsetCommit and OffsetFetch.

use crate::group::assignor::Partitions;
use crate::group::commit_check::{COMMIT_WITH_EPOCH_VERSION, CommitCheck};
use crate::group::consumer::edit::member_tombstones;
use crate::group::consumer::member::Member;
use crate::group::consumer::state::ConsumerGroup;
use crate::group::consumer::target::assignor_name;
use crate::group::ids::{GroupId, MemberId};
use crate::group::record::GroupRecord;
use crate::group::snapshot::GroupsSnapshot;
use crate::group::state::Group;
use ottla_metadata::Image;
use ottla_protocol::messages::consumer_group_describe::{
    ConsumerGroupDescribedAssignment, ConsumerGroupDescribedGroup, ConsumerGroupDescribedMember,
    ConsumerGroupDescribedTopicPartitions,
};
use ottla_protocol::{Estimate, Str};
use ottla_types::ErrorCode;

impl ConsumerGroup {
    /// The state as Kafka names it.
    pub fn state_name(&self) -> &'static str {
        let is_reconciled = |member: &Member| member.current.is_reconciled_to(self.target_epoch);
        if self.members.is_empty() {
            "Empty"
        } else if self.epoch > self.target_epoch {
            "Assigning"
        } else if self.members.values().all(|member| is_reconciled(member)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Adds the members of a description: so many bytes for each, and for each topic of its assignments.
    pub fn estimate_members(&self, member_bytes: usize, topic_bytes: usize, size: &mut Estimate) {
        size.add_each(self.members.iter(), |size, (id, member)| {
            size.add([member_bytes + id.len() + member.metadata.client_id.len()]);
            size.add(member.metadata.topics.iter().map(|name| name.len()));
            let assignments = member.target.iter().chain([&member.current.assigned]);
            let topics = assignments.flat_map(|assignment| assignment.topics());
            size.add(topics.map(|(_, partitions)| topic_bytes + size_of_val(partitions)));
        });
    }

    /// Checks that a member may commit offsets now, in Kafka's order of checks. `epoch` is the
    /// member's epoch, or a classic member's generation; it is negative if the client is no member.
    /// An epoch that the member has left is still valid for partitions that it has had since then
    /// (KIP-1251).
    ///
    /// # Errors
    /// The error for every partition.
    pub fn check_commit(
        &self,
        member: &str,
        _: Option<&str>,
        epoch: i32,
        version: i16,
    ) -> Result<CommitCheck, ErrorCode> {
        if epoch < 0 && self.members.is_empty() {
            return Ok(CommitCheck::All);
        }
        let member = self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?;
        if !member.is_classic() && version < COMMIT_WITH_EPOCH_VERSION {
            return Err(ErrorCode::UnsupportedVersion);
        }
        if !member.is_classic() && (0..member.current.epoch).contains(&epoch) {
            return Ok(CommitCheck::Since { epoch, epochs: member.current.epochs.clone() });
        }
        check_epoch(member, epoch).map(|()| CommitCheck::All)
    }

    /// Checks that a member may fetch offsets now. Clients that are no members always may.
    ///
    /// # Errors
    /// The error for the group.
    pub fn check_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        let Some(id) = member else {
            return if epoch < 0 { Ok(()) } else { Err(ErrorCode::UnknownMemberId) };
        };
        let member = self.members.get(id).ok_or(ErrorCode::UnknownMemberId)?;
        check_epoch(member, epoch)
    }

    /// The tombstones for all records of the group, in Kafka's order.
    pub fn tombstones(&self, id: &GroupId) -> Vec<GroupRecord> {
        let mut records: [Vec<GroupRecord>; 3] = Default::default();
        for member in self.members.keys() {
            for (of_kind, record) in records.iter_mut().zip(member_tombstones(id, member)) {
                of_kind.push(record);
            }
        }
        let [mut all, targets, members] = records;
        all.extend(targets);
        all.push(GroupRecord::TargetEpoch { group: id.clone(), value: None });
        all.extend(members);
        all.extend(self.regexes.keys().map(|regex| GroupRecord::Regex {
            group: id.clone(),
            regex: regex.to_string(),
            value: None,
        }));
        all.push(GroupRecord::Consumer { group: id.clone(), value: None });
        all
    }
}

fn check_epoch(member: &Member, epoch: i32) -> Result<(), ErrorCode> {
    match member.current.epoch == epoch {
        true => Ok(()),
        false if member.is_classic() => Err(ErrorCode::IllegalGeneration),
        false => Err(ErrorCode::StaleMemberEpoch),
    }
}

impl GroupsSnapshot {
    /// The groups for ConsumerGroupDescribe.
    pub fn describe_consumers(&self) -> Vec<ConsumerGroupDescribedGroup> {
        let groups = self.groups.iter().map(|(id, group)| match group.as_deref() {
            Some(Group::Consumer(group)) => {
                let assignor_name = Str::from(&*assignor_name(group, &self.config));
                ConsumerGroupDescribedGroup { assignor_name, ..described(id, group, &self.image) }
            }
            Some(_) => not_found(id, "is not a consumer group."),
            None => not_found(id, "not found."),
        });
        groups.collect()
    }
}

fn not_found(id: &Str, fault: &str) -> ConsumerGroupDescribedGroup {
    ConsumerGroupDescribedGroup {
        error_code: ErrorCode::GroupIdNotFound as i16,
        error_message: Some(Str::from(format!("Group {} {fault}", id.as_str()))),
        group_id: id.clone(),
        ..ConsumerGroupDescribedGroup::default()
    }
}

fn described(id: &Str, group: &ConsumerGroup, image: &Image) -> ConsumerGroupDescribedGroup {
    let members = group.members.iter();
    ConsumerGroupDescribedGroup {
        group_id: id.clone(),
        group_state: Str::from_static(group.state_name()),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        members: members.map(|(id, member)| described_member(id, member, image)).collect(),
        ..ConsumerGroupDescribedGroup::default()
    }
}

fn described_member(id: &MemberId, member: &Member, image: &Image) -> ConsumerGroupDescribedMember {
    let metadata = &member.metadata;
    let target = member.target.clone().unwrap_or_default();
    // The member still owns the partitions that it has yet to give up.
    let owned = member.current.assigned.union(&member.current.revoking);
    ConsumerGroupDescribedMember {
        member_id: Str::from(&**id),
        instance_id: metadata.instance_id.as_ref().map(|instance| Str::from(&**instance)),
        rack_id: metadata.rack_id.as_ref().map(|rack| Str::from(&**rack)),
        member_epoch: member.current.epoch,
        client_id: Str::from(&*metadata.client_id),
        client_host: Str::from(&*metadata.client_host),
        subscribed_topic_names: metadata.topics.iter().map(|name| Str::from(&**name)).collect(),
        // Kafka sends an empty expression if there is none, never null.
        subscribed_topic_regex: Some(metadata.regex.as_deref().map(Str::from).unwrap_or_default()),
        assignment: described_assignment(&owned, image),
        target_assignment: described_assignment(&target, image),
        member_type: if member.is_classic() { 0 } else { 1 },
    }
}

fn described_assignment(
    partitions: &Partitions,
    image: &Image,
) -> ConsumerGroupDescribedAssignment {
    let known = partitions.topics().filter_map(|(topic, partitions)| {
        Some(ConsumerGroupDescribedTopicPartitions {
            topic_id: topic.0,
            topic_name: Str::from(image.topic_name(topic)?.as_str()),
            partitions: partitions.to_vec(),
        })
    });
    ConsumerGroupDescribedAssignment { topic_partitions: known.collect() }
}
