//! Checks the member epochs of OffsetCommit and OffsetFetch.

use crate::group::commit_check::{COMMIT_WITH_EPOCH_VERSION, CommitCheck};
use crate::group::streams::state::StreamsGroup;
use ottla_types::{ErrorCode, TopicName, TopicPartition};

impl StreamsGroup {
    /// Checks that a member may commit offsets now, in Kafka's order of checks. `epoch` is negative
    /// if the client is no member. An epoch that the member has left is still valid for the tasks that
    /// it has had since then.
    ///
    /// # Errors
    /// The error for every partition.
    pub fn check_commit(
        &self,
        member: &str,
        epoch: i32,
        version: i16,
    ) -> Result<CommitCheck, ErrorCode> {
        if epoch < 0 && self.is_empty() {
            return Ok(CommitCheck::All);
        }
        let current = &self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?.current;
        if version < COMMIT_WITH_EPOCH_VERSION {
            return Err(ErrorCode::UnsupportedVersion);
        }
        if epoch == current.epoch {
            return Ok(CommitCheck::All);
        }
        if epoch > current.epoch {
            return Err(ErrorCode::StaleMemberEpoch);
        }
        let tasks = current.active_since.iter().filter(|(_, since)| **since <= epoch);
        let partitions = tasks.flat_map(|(task, _)| {
            let topics = self.topology.iter().flat_map(|it| it.source_topics(&task.subtopology));
            topics.map(|topic| TopicPartition::new(TopicName::new(topic), task.partition))
        });
        Ok(CommitCheck::Only(partitions.collect()))
    }

    /// Checks that a member may fetch offsets now. Clients that are no members always may.
    ///
    /// # Errors
    /// The error for the group.
    pub fn check_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        match member.map(|id| self.members.get(id)) {
            None if epoch < 0 => Ok(()),
            None | Some(None) => Err(ErrorCode::UnknownMemberId),
            Some(Some(member)) if member.current.epoch == epoch => Ok(()),
            Some(Some(_)) => Err(ErrorCode::StaleMemberEpoch),
        }
    }
}
