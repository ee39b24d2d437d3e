//! Descriptions of streams groups for tools, with what is wrong with them in whole sentences.

use std::collections::{BTreeMap, BTreeSet};

use crate::group::ids::MemberId;
use crate::group::snapshot::GroupsSnapshot;
use crate::group::state::Group;
use crate::group::streams::description::STORED_VERSION;
use crate::group::streams::member::{Endpoint, Member, listed};
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::task::{Assignment, TaskId};
use crate::group::streams::topology::Configured;
use ottla_metadata::streams_settings::StreamsSettings;
use ottla_protocol::messages::streams_group_describe::{
    DescribedStreamsAssignment, DescribedStreamsGroup, DescribedStreamsMember,
};
use ottla_protocol::messages::streams_group_heartbeat::StreamsTaskOffset;
use ottla_protocol::messages::streams_group_topology_description_update::TopologyDescription;
use ottla_protocol::{Estimate, Message, Str};
use ottla_types::ErrorCode;
use ottla_types::text::first_of;

/// The fields of a member that have a small size, with its host.
const MEMBER_BYTES: usize = 96;
/// A task in a list, if it is the only one of its subtopology there; or its offset.
const TASK_BYTES: usize = 14;

/// The most hosts in a sentence.
const HOSTS_NAMED: usize = 5;
/// Sentences quote what clients and operators chose, and must fit a string of the protocol.
const SENTENCE_CHARS: usize = 4_000;

impl StreamsGroup {
    /// Adds the sizes of the topology, of its description and of the members.
    pub(in crate::group) fn estimate_description(&self, size: &mut Estimate) {
        size.add(self.topology.as_ref().map(|topology| topology.size_bytes()));
        size.add(self.description.as_ref().map(|description| description.len()));
        size.add_each(&self.members, |size, (id, member)| {
            let Member { metadata, reported, current, target, .. } = member;
            let host = metadata.endpoint.as_ref().map(|endpoint| &*endpoint.host);
            let optional = [metadata.instance_id.as_deref(), metadata.rack_id.as_deref(), host];
            size.add([MEMBER_BYTES, id.len(), metadata.client_id.len(), metadata.process_id.len()]);
            size.add(optional.into_iter().flatten().map(str::len));
            size.add(metadata.tags.iter().map(|(key, value)| 3 + key.len() + value.len()));
            let tasks = current.assigned.all().chain(target.iter().flat_map(|target| target.all()));
            let tasks = tasks.chain(reported.offsets.keys()).chain(reported.end_offsets.keys());
            size.add(tasks.map(|task| TASK_BYTES + task.subtopology.len()));
        });
    }
}

impl GroupsSnapshot {
    /// The groups for StreamsGroupDescribe.
    pub fn describe_streams(&self, with_description: bool) -> Vec<DescribedStreamsGroup> {
        let groups = self.groups.iter().map(|(id, group)| match group.as_deref() {
            Some(Group::Streams(group)) => self.described_streams(id, group, with_description),
            Some(_) => not_found(id, "is not a streams group"),
            None => not_found(id, "not found"),
        });
        groups.collect()
    }

    fn described_streams(
        &self,
        id: &Str,
        group: &StreamsGroup,
        with_description: bool,
    ) -> DescribedStreamsGroup {
        let settings = self.config.streams.for_group(&self.image, id);
        // Not the group's own: that is as old as its last heartbeat, and an application whose topics
        // are wrong soon sends no more.
        let topology = group.topology.as_deref();
        let configured = topology.map(|it| it.configure(&self.image)).unwrap_or_default();
        let stored = group.description.clone().filter(|_| self.config.streams.stores_descriptions);
        let decoded = || stored.map(|it| TopologyDescription::decode_all(it, STORED_VERSION));
        let (status, topology_description) = match with_description.then(decoded) {
            None => (DescribedStreamsGroup::DESCRIPTION_NOT_REQUESTED, None),
            Some(None) => (DescribedStreamsGroup::DESCRIPTION_NOT_STORED, None),
            Some(Some(Err(_))) => (DescribedStreamsGroup::DESCRIPTION_ERROR, None),
            Some(Some(Ok(it))) => (DescribedStreamsGroup::DESCRIPTION_AVAILABLE, Some(it)),
        };
        let members = group.members.iter().map(|(id, it)| described_member(group, id, it));
        DescribedStreamsGroup {
            group_id: id.clone(),
            group_state: Str::from_static(group.state_name()),
            group_epoch: group.epoch,
            assignment_epoch: group.target_epoch,
            topology: topology.map(|topology| topology.describe(&configured)),
            members: members.collect(),
            topology_description,
            topology_description_status: status,
            assignor_name: Some(Str::from_static(settings.assignor)),
            problems: problems(group, &configured, &settings),
            ..DescribedStreamsGroup::default()
        }
    }
}

fn not_found(id: &Str, predicate: &str) -> DescribedStreamsGroup {
    DescribedStreamsGroup {
        error_code: ErrorCode::GroupIdNotFound.code(),
        error_message: Some(clipped(&format!("Group {id} {predicate}."))),
        group_id: id.clone(),
        ..DescribedStreamsGroup::default()
    }
}

fn clipped(sentence: &str) -> Str {
    sentence.chars().take(SENTENCE_CHARS).collect::<String>().into()
}

fn described_member(
    group: &StreamsGroup,
    id: &MemberId,
    member: &Member,
) -> DescribedStreamsMember {
    let Member { metadata, current, reported, target, .. } = member;
    // A client often knows no end for its copies, but the brokers do.
    let mut ends = (*reported.end_offsets).clone();
    let copies = current.assigned.standby.iter().chain(&current.assigned.warmup);
    ends.extend(copies.filter_map(|task| Some((task.clone(), group.end_offset(member, task)?))));
    DescribedStreamsMember {
        member_id: Str::from(&**id),
        member_epoch: current.epoch,
        instance_id: metadata.instance_id.as_deref().map(Str::from),
        rack_id: metadata.rack_id.as_deref().map(Str::from),
        client_id: Str::from(&*metadata.client_id),
        client_host: Str::from(&*metadata.client_host),
        topology_epoch: metadata.topology_epoch,
        process_id: Str::from(&*metadata.process_id),
        user_endpoint: metadata.endpoint.as_ref().map(Endpoint::to_message),
        client_tags: metadata.listed_tags(),
        task_offsets: described_offsets(&reported.offsets),
        task_end_offsets: described_offsets(&ends),
        assignment: described_assignment(&current.assigned),
        target_assignment: target.as_deref().map(described_assignment).unwrap_or_default(),
        is_classic: false,
    }
}

fn described_offsets(offsets: &BTreeMap<TaskId, i64>) -> Vec<StreamsTaskOffset> {
    let described = offsets.iter().map(|(task, &offset)| StreamsTaskOffset {
        subtopology_id: Str::from(&*task.subtopology),
        partition: task.partition,
        offset,
    });
    described.collect()
}

fn described_assignment(tasks: &Assignment) -> DescribedStreamsAssignment {
    DescribedStreamsAssignment {
        active_tasks: listed(&tasks.active),
        standby_tasks: listed(&tasks.standby),
        warmup_tasks: listed(&tasks.warmup),
    }
}

/// What an operator should know, the worst first.
fn problems(group: &StreamsGroup, configured: &Configured, settings: &StreamsSettings) -> Vec<Str> {
    // An application that was reset has no internal topics, and gets them when it starts.
    let is_reset = group.is_empty() && !configured.topics_to_create.is_empty();
    let sentences = [
        configured.problem.as_ref().filter(|_| !is_reset).map(|problem| problem.sentence.clone()),
        requested_shutdown(group),
        group.soft.refused_topology.as_ref().map(|(sentence, _)| sentence.to_string()),
        stale_members(group),
        missing_tags(group, settings),
        too_few_instances(group, configured, settings),
    ];
    sentences.iter().flatten().map(|sentence| clipped(sentence)).collect()
}

/// The hosts of some members, for a sentence; none if there are no such members.
fn hosts(group: &StreamsGroup, is_meant: impl Fn(&Member) -> bool) -> Option<String> {
    let members = group.members.values().filter(|member| is_meant(member));
    let hosts: BTreeSet<&str> =
        members.map(|member| member.metadata.client_host.trim_start_matches('/')).collect();
    (!hosts.is_empty()).then(|| first_of(hosts, HOSTS_NAMED))
}

fn requested_shutdown(group: &StreamsGroup) -> Option<String> {
    let id = group.soft.shutdown_requested_by.as_ref()?;
    Some(format!(
        "Member {id} met a fatal error, and has requested all instances to stop. Its log has the \
         cause. Instances that start before the last one has left are stopped too."
    ))
}

fn stale_members(group: &StreamsGroup) -> Option<String> {
    let epoch = group.topology.as_ref()?.epoch();
    let hosts = hosts(group, |member| member.metadata.topology_epoch < epoch)?;
    Some(format!(
        "Instances at {hosts} have a topology from before the group's epoch {epoch}. Start them with \
         the current version of the application."
    ))
}

fn missing_tags(group: &StreamsGroup, settings: &StreamsSettings) -> Option<String> {
    settings.rack_tags.iter().find_map(|tag| {
        let hosts = hosts(group, |member| !member.metadata.tags.contains_key(tag.as_str()))?;
        Some(format!(
            "Instances at {hosts} lack the tag {tag}, by which standby tasks are spread. Set \
             client.tag.{tag} in their configuration."
        ))
    })
}

fn too_few_instances(
    group: &StreamsGroup,
    configured: &Configured,
    settings: &StreamsSettings,
) -> Option<String> {
    let processes = group.members.values().map(|member| &member.metadata.process_id);
    let (instances, standbys) =
        (processes.collect::<BTreeSet<_>>().len(), settings.standby_replicas);
    let has_state = configured.tasks.values().any(|tasks| tasks.is_stateful);
    (has_state && (1..=standbys).contains(&instances)).then(|| {
        format!(
            "Standby tasks are missing: streams.num.standby.replicas={standbys} takes {} instances, \
             and the group has {instances}. Start more instances; more threads do not help.",
            standbys + 1
        )
    })
}
