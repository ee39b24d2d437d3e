//! Offsets that a mirror copies from another cluster. They never replace what a client has committed here.
//!
//! A mirror's commit names the version of the metadata on which it acts, and the stored offset keeps it. So a
//! broker that has ceased to drive the mirror cannot undo the work of the next one.

use std::time::Duration;

use crate::group::draft::Draft;
use crate::group::offsets::store::Committed;
use crate::group::state::Group;
use crate::group::stored::OffsetCommitValue;
use ottla_metadata::MirrorPhase;
use ottla_types::{ErrorCode, TopicId, TopicPartition};

/// The longest time for which an unchanged offset is not written again. Its retention counts from then.
const RENEWAL: Duration = Duration::from_secs(3_600);

/// Refuses a group that has members here. One that had some may be coming back, after a failover.
pub(super) fn check_group(draft: &Draft<'_>, group: &str) -> Result<(), ErrorCode> {
    match draft.group(group).map(|group| &**group) {
        Some(group) if !group.is_empty() || group.as_share().is_some() => {
            Err(ErrorCode::NonEmptyGroup)
        }
        Some(_) | None => Ok(()),
    }
}

/// A number that changes whenever the group has had members; -1 if it never had any.
pub(super) fn generation(draft: &Draft<'_>, group: &str) -> i32 {
    match draft.group(group).map(|group| &**group) {
        Some(Group::Classic(group)) if !group.was_never_joined() => group.generation(),
        Some(Group::Consumer(group)) => group.epoch,
        Some(Group::Streams(group)) => group.epoch,
        Some(Group::Classic(_) | Group::Share(_)) | None => -1,
    }
}

/// Returns true if `value` has to be written.
///
/// # Errors
/// NON_EMPTY_GROUP if a client has committed for the partition, or members may have read from its copied offset.
/// STALE_MEMBER_EPOCH if a mirror has committed that knew newer metadata.
pub(super) fn is_news(
    draft: &Draft<'_>,
    group: &str,
    partition: &TopicPartition,
    value: &OffsetCommitValue,
) -> Result<bool, ErrorCode> {
    if draft.machine.pending.contains(group, partition) {
        return Err(ErrorCode::NonEmptyGroup);
    }
    let topic_id = TopicId(value.topic_id);
    // The offset of an earlier topic of this name is left over if it had no coordinator at the deletion.
    let stored = draft.machine.offsets.get(group, partition);
    let Some(stored) = stored.filter(|it| [TopicId::ZERO, topic_id].contains(&it.topic_id)) else {
        // The promotion has brought all offsets. This one may have been used since, and deleted on purpose.
        let is_promoted =
            matches!(draft.image().mirrors.phase(topic_id), Some(MirrorPhase::Promoted { .. }));
        return if is_promoted && value.mirror_generation >= 0 {
            Err(ErrorCode::NonEmptyGroup)
        } else {
            Ok(true)
        };
    };
    let is_unused = |copied_in| value.mirror_generation < 0 || value.mirror_generation == copied_in;
    // What groups did here before a reversal is older than what they did at the source.
    if !stored.mirror_generation().is_some_and(is_unused)
        && !draft.image().mirrors.is_reversing(topic_id)
    {
        return Err(ErrorCode::NonEmptyGroup);
    }
    let version = Committed::mirror_version_of(value);
    if stored.mirror_version > version {
        return Err(ErrorCode::StaleMemberEpoch);
    }
    let age_ms = value.commit_timestamp.saturating_sub(stored.committed_at.0);
    let age = Duration::from_millis(u64::try_from(age_ms).unwrap_or_default());
    Ok(stored.mirror_version < version
        || stored.offset.0 != value.offset
        || *stored.metadata != *value.metadata
        || age >= RENEWAL.min(draft.config().offsets_retention / 4))
}
