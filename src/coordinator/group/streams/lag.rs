//! When a copy of state is ready to take its task over, by what `progress` has noted.

use std::time::Duration;

use crate::group::streams::member::Member;
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::task::{TaskId, Tasks};
use ottla_metadata::streams_settings::StreamsSettings;
use ottla_types::clock::Monotonic;

/// The age up to which a measurement counts for the lag of a copy.
const AGE_FOR_LAG: Duration = Duration::from_secs(2);
/// The age up to which it counts for the size of a task.
const AGE_FOR_SIZE: Duration = Duration::from_secs(15);
/// A copy never reads the markers of transactions at the end of its changelogs.
const UNREAD_MARKERS: i64 = 8;
/// A warm-up task without a known end has read all that there is if it stands still for so long.
const STILL_TIME: Duration = Duration::from_secs(10);
/// The longest warm-up without a known end.
const LONGEST_BLIND_WARMUP: Duration = Duration::from_secs(600);

/// The end that a member has reported. It says 0 before it has looked at a source topic.
fn reported_end(member: &Member, task: &TaskId) -> Option<i64> {
    member.reported.end_offsets.get(task).copied().filter(|end| (1..i64::MAX).contains(end))
}

impl StreamsGroup {
    /// The end of a task's changelogs for one member, as far as it is known; for tools.
    pub(super) fn end_offset(&self, member: &Member, task: &TaskId) -> Option<i64> {
        let measured = self.soft.changelogs.ends.get(task).map(|(end, _)| *end);
        reported_end(member, task).or(measured)
    }

    fn measured_end(&self, task: &TaskId, now: Monotonic, age: Duration) -> Option<i64> {
        let (end, at) = self.soft.changelogs.ends.get(task)?;
        (now.since(*at) <= age).then_some(*end)
    }
}

/// A group at one time.
pub(super) struct Moment<'a> {
    pub group: &'a StreamsGroup,
    pub settings: &'a StreamsSettings,
    pub now: Monotonic,
}

/// True if the member has a copy of the task with which it could take it over at once.
pub(super) fn is_caught_up(moment: &Moment<'_>, member: &Member, task: &TaskId) -> bool {
    let (reported, now) = (&member.reported, moment.now);
    let has_copy = member.current.assigned.has_copy(task)
        && reported.owned.as_ref().is_none_or(|owned| owned.has_copy(task));
    if !has_copy {
        return false;
    }
    let offset = reported.offsets.get(task).copied().filter(|it| (0..i64::MAX).contains(it));
    let measured = moment.group.measured_end(task, now, AGE_FOR_LAG);
    let ends = reported_end(member, task).into_iter().chain(measured);
    let acceptable = moment.settings.acceptable_recovery_lag.max(UNREAD_MARKERS);
    if ends.min().is_some_and(|end| end.saturating_sub(offset.unwrap_or(0)) <= acceptable) {
        return true;
    }
    // A measured end says too much if retention has emptied one of the changelogs.
    reported_end(member, task).is_none()
        && reported.warmups.get(task).is_some_and(|progress| {
            now.since(progress.still_since) >= STILL_TIME
                || now.since(progress.began) >= LONGEST_BLIND_WARMUP
        })
}

/// The tasks whose whole state is within the acceptable lag.
pub(super) fn small_tasks(moment: &Moment<'_>) -> Tasks {
    let is_small = |task: &&TaskId| {
        let end = moment.group.measured_end(task, moment.now, AGE_FOR_SIZE);
        end.is_some_and(|end| end <= moment.settings.acceptable_recovery_lag)
    };
    moment.group.soft.changelogs.ends.keys().filter(is_small).cloned().collect()
}
