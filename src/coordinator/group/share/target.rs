//! The group's epoch and its target assignment.

use std::sync::Arc;
use std::time::Duration;

use crate::group::assignor::{Partitions, Subscriber};
use crate::group::fnv::Fnv;
use crate::group::record::ShareRecord;
use crate::group::share::assignor;
use crate::group::share::edit::Edit;
use crate::group::share::state::{Member, ShareGroup};
use crate::group::stored::ShareGroupTargetAssignmentMemberValue;
use ottla_metadata::{Image, Topic};
use ottla_types::TopicId;

/// The shortest heartbeat interval, for members that wait for partitions.
const SHORT_INTERVAL: Duration = Duration::from_millis(50);
/// For so long an assignment waits for partitions that are being initialised. The very first ones
/// wait for `__share_group_state` to be created.
const INITIALIZING_PATIENCE: Duration = Duration::from_secs(10);

/// Raises the group's epoch if its subscriptions or their topics have changed, or if partitions have
/// become ready. Notes the partitions that need durable state. The topics are compared once per
/// version of the cluster's metadata.
pub(super) fn review(edit: &mut Edit<'_>, resubscribed: bool) {
    let version = Some(edit.image.version());
    if !resubscribed && edit.group.soft.compared == version {
        return;
    }
    edit.group.soft.compared = version;
    let hash = metadata_hash(&edit.group, edit.image);
    let is_settled = edit.group.epoch <= edit.group.target_epoch;
    if resubscribed || hash != edit.group.metadata_hash || (is_settled && has_orphans(edit)) {
        edit.raise_epoch_above(edit.group.epoch, hash);
    }
    let partitions = edit.group.partitions.wanting(&subscribed_partitions(edit));
    edit.set_partitions(&partitions);
}

/// A hash that changes when a subscribed topic is created, deleted, replaced or extended. 0 without
/// topics.
pub(super) fn metadata_hash(group: &ShareGroup, image: &Image) -> i64 {
    let topics = subscribed_topics(group, image);
    if topics.is_empty() {
        return 0;
    }
    let mut hash = Fnv::new();
    for topic in topics {
        hash.add(topic.id.0.as_bytes());
        hash.add(&(topic.partitions.len() as u64).to_be_bytes());
    }
    hash.finish()
}

fn subscribed_topics<'a>(group: &ShareGroup, image: &'a Image) -> Vec<&'a Arc<Topic>> {
    group.subscribed_topics().into_iter().filter_map(|name| image.topic(name)).collect()
}

fn subscribed_partitions(edit: &Edit<'_>) -> Partitions {
    let topics = subscribed_topics(&edit.group, edit.image).into_iter();
    Partitions::of(topics.map(|it| (it.id, it.partitions.keys().map(|index| index.0).collect())))
}

fn assignable(edit: &Edit<'_>) -> Partitions {
    subscribed_partitions(edit).intersection(&edit.group.partitions.initialized)
}

/// True if a partition could be read, and is in no member's target.
fn has_orphans(edit: &Edit<'_>) -> bool {
    let targets = edit.group.members.values().filter_map(|member| member.target.as_deref());
    let topics = targets.flat_map(Partitions::topics);
    let owned = Partitions::of(topics.map(|(topic, partitions)| (topic, partitions.to_vec())));
    !assignable(edit).is_subset(&owned)
}

/// Computes a new target assignment if one is due. If one is to come, returns the time after which
/// members should ask again.
///
/// Changes are gathered for `share.assignment.interval.ms` after an assignment, and while partitions
/// are being initialised: a hundred members that start together would cause a hundred assignments.
/// Partitions without an owner never wait.
pub(super) fn update(edit: &mut Edit<'_>) -> Option<Duration> {
    let (now, soft) = (edit.now.monotonic, &edit.group.soft);
    let waited = soft.initializing_since.map(|since| now.since(since));
    // The longer it takes, the less often they ask.
    let initializing = waited.map(|waited| (waited / 4).max(SHORT_INTERVAL));
    if edit.group.epoch <= edit.group.target_epoch {
        return initializing;
    }
    let interval = edit.settings.assignment_interval;
    let wait = soft.assigned_at.filter(|_| !interval.is_zero()).and_then(|at| {
        let gathering = Some(interval.saturating_sub(now.since(at))).filter(|it| !it.is_zero());
        let is_patient = waited.is_some_and(|waited| waited < INITIALIZING_PATIENCE);
        initializing.filter(|_| is_patient).or(gathering)
    });
    match wait {
        Some(wait) if !has_orphans(edit) => Some(wait.max(SHORT_INTERVAL)),
        _ => {
            assign(edit);
            initializing
        }
    }
}

fn assign(edit: &mut Edit<'_>) {
    let subscribers = |are_gateways: bool| -> Vec<Subscriber> {
        let members = edit.group.members.iter();
        let members = members.filter(|(_, member)| member.metadata.is_gateway == are_gateways);
        let subscribers = members.map(|(id, member)| Subscriber {
            id: id.clone(),
            rack: member.metadata.rack_id.clone(),
            topics: topic_ids(member, edit.image),
            before: member.target.clone().unwrap_or_default(),
        });
        subscribers.collect()
    };
    let (consumers, gateways) = (subscribers(false), subscribers(true));
    let assignable = assignable(edit);
    let mut targets = assignor::assign(&consumers, &assignable);
    targets.extend(
        gateways.iter().map(|gateway| {
            assignable.filter(|topic, _| gateway.topics.binary_search(&topic).is_ok())
        }),
    );
    for (Subscriber { id, .. }, target) in consumers.into_iter().chain(gateways).zip(targets) {
        let known = edit.group.members.get(&id).and_then(|member| member.target.as_deref());
        if known != Some(&target) {
            let topic_partitions = target.to_stored();
            let value = ShareGroupTargetAssignmentMemberValue { topic_partitions };
            edit.record(ShareRecord::Target(id, Some(value)));
        }
    }
    edit.set_target_epoch(edit.now.wall.0);
    edit.group.soft.assigned_at = Some(edit.now.monotonic);
}

fn topic_ids(member: &Member, image: &Image) -> Arc<[TopicId]> {
    let topics = member.metadata.topics.iter().filter_map(|name| image.topic(name));
    let mut ids: Vec<TopicId> = topics.map(|topic| topic.id).collect();
    ids.sort_unstable();
    ids.into()
}
