//! The parts of a heartbeat's response besides the tasks: the statuses, and when to come back.

use std::time::Duration;

use crate::group::streams::edit::Edit;
use crate::group::streams::member::Member;
use crate::group::streams::state::ConfiguredAt;
use crate::group::streams::target::Delay;
use crate::group::streams::task::TaskId;
use crate::group::streams::topology::Configured;
use ottla_protocol::messages::streams_group_heartbeat::StreamsStatus;

/// From this version on, clients know the status MISSING_CLIENT_TAGS.
const CLIENT_TAGS_VERSION: i16 = 1;

/// The interval of heartbeats, and of reports of offsets, while a member waits for something.
const SHORT_INTERVAL: Duration = Duration::from_millis(500);
/// Internal topics that are missing for longer will not come soon.
const TOPIC_CREATION_TIME: Duration = Duration::from_secs(30);
/// A member comes back so long after another one's session has ended.
const AFTER_SESSION_END: Duration = Duration::from_millis(20);

pub(super) fn statuses(
    edit: &Edit<'_>,
    member: &Member,
    configured: &Configured,
    delay: Option<Delay>,
    version: i16,
) -> Vec<StreamsStatus> {
    let mut statuses = Vec::new();
    let mut add = |status_code, detail: &str| {
        statuses.push(StreamsStatus { status_code, status_detail: detail.into() });
    };
    let own = member.metadata.topology_epoch;
    if let Some(newer) = edit.group.topology.as_ref().map(|it| it.epoch()).filter(|it| *it > own) {
        let detail = format!(
            "The member's topology epoch {own} is behind the group's topology epoch {newer}."
        );
        add(StreamsStatus::STALE_TOPOLOGY, &detail);
    }
    let delayed_by = match delay {
        Some(Delay::Initial) => Some("initial rebalance delay"),
        // This status makes a client leave the state RUNNING, so those with tasks do not get it.
        Some(Delay::Interval) if member.target.is_none() => Some("assignment interval"),
        Some(Delay::Interval) | None => None,
    };
    if let Some(setting) = delayed_by {
        add(
            StreamsStatus::ASSIGNMENT_DELAYED,
            &format!("Assignment delayed due to the configured {setting}."),
        );
    }
    if let Some(problem) = &configured.problem {
        add(problem.status_code, &problem.detail);
    }
    if let Some(id) = &edit.group.soft.shutdown_requested_by {
        let detail = format!(
            "Streams group member {id} encountered a fatal error and requested a shutdown for the \
             entire application."
        );
        add(StreamsStatus::SHUTDOWN_APPLICATION, &detail);
    }
    let tags = edit.settings.rack_tags.iter().map(String::as_str);
    let missing: Vec<&str> = tags.filter(|tag| !member.metadata.tags.contains_key(*tag)).collect();
    if version >= CLIENT_TAGS_VERSION && !missing.is_empty() {
        let detail = format!(
            "Missing required client tags for rack-aware standby assignment: [{}]. Configure them \
             via 'client.tag.<tagKey>' in your Streams config.",
            missing.join(", ")
        );
        add(StreamsStatus::MISSING_CLIENT_TAGS, &detail);
    }
    statuses
}

/// The time until the member's next heartbeat. The broker cannot call a member, so one that will
/// soon get or lose tasks comes back sooner than usual.
pub(super) fn heartbeat_interval(
    edit: &Edit<'_>,
    member: &Member,
    configured: &Configured,
) -> Duration {
    let (group, usual) = (&edit.group, edit.settings.heartbeat_interval);
    // Only new internal topics are worth the haste. A client gives up after two intervals without its
    // source topics.
    let is_recent = |it: &ConfiguredAt| edit.now.monotonic.since(it.since) < TOPIC_CREATION_TIME;
    let creates = !configured.topics_to_create.is_empty()
        && group.soft.configured.as_ref().is_some_and(is_recent);
    if (configured.problem.is_some() && !creates) || !member.metadata.reports_offsets {
        return usual;
    }
    let is_its_own = |task: &TaskId| member.target.as_ref().is_some_and(|target| target.has(task));
    let waits = creates
        || group.epoch > group.target_epoch
        || !member.current.is_reconciled_to(group.target_epoch)
        || group.warmups().any(is_its_own);
    let interval = if waits { usual.min(SHORT_INTERVAL) } else { usual };
    until_a_session_ends(edit).map_or(interval, |time| interval.min(time + AFTER_SESSION_END))
}

/// The time until the next session ends, if its member has missed a heartbeat.
fn until_a_session_ends(edit: &Edit<'_>) -> Option<Duration> {
    let (end, _) = edit.group.deadlines().next()?;
    let left = end.since(edit.now.monotonic);
    let silent_for = edit.settings.session_timeout.saturating_sub(left);
    (silent_for > edit.settings.heartbeat_interval * 3 / 2).then_some(left)
}

/// The time between the member's reports of its offsets.
pub(super) fn task_offset_interval(edit: &Edit<'_>, member: &Member) -> Duration {
    match member.current.assigned.warmup.is_empty() {
        true => edit.settings.task_offset_interval,
        false => edit.settings.task_offset_interval.min(SHORT_INTERVAL),
    }
}
