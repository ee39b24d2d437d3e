//! The partitions for which a member may commit offsets.

use std::collections::BTreeSet;

use crate::group::consumer::epochs::AssignmentEpochs;
use ottla_types::{ErrorCode, TopicId, TopicName, TopicPartition};

/// From this version on, OffsetCommit knows member epochs.
pub(super) const COMMIT_WITH_EPOCH_VERSION: i16 = 9;

/// What a group allows a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum CommitCheck {
    /// All partitions.
    All,
    /// Partitions that the member has had since `epoch` or longer.
    Since {
        /// The epoch in the request, which the member has left since.
        epoch: i32,
        /// The epochs of the member's partitions.
        epochs: AssignmentEpochs,
    },
    /// These partitions. Streams groups know their topics by name.
    Only(BTreeSet<TopicPartition>),
}

impl CommitCheck {
    /// Checks a commit for one partition.
    pub fn of(&self, id: TopicId, name: &str, partition: i32) -> Result<(), ErrorCode> {
        let is_allowed = match self {
            Self::All => true,
            Self::Since { epoch, epochs } => {
                epochs.since(id, partition).is_some_and(|it| it <= *epoch)
            }
            Self::Only(partitions) => {
                partitions.contains(&TopicPartition::new(TopicName::new(name), partition))
            }
        };
        if is_allowed { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }
}
