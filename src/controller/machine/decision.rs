//! The consequences of one command.

use crate::machine::reply::{ControllerRefusal, Reply};
use crate::machine::situation::Note;
use ottla_metadata::MetadataRecord;

/// See [`Decision::groups`].
pub(super) type Groups = Vec<Vec<MetadataRecord>>;

/// The consequences of one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// Records to commit. Each group is valid by itself and holds at most [`MAX_PARTITION_CHANGES`]
    /// partition changes. A group must not be split over two entries, but groups of several
    /// decisions may share one.
    pub groups: Vec<Vec<MetadataRecord>>,
    /// Soft facts for `Liveness::note`, to be applied once the records are committed.
    pub notes: Vec<Note>,
    /// The answer, to be sent once the records are committed.
    pub reply: Reply,
}

impl Decision {
    /// The decision about a command that is accepted or refused as a whole.
    pub(super) fn of(groups: Result<Groups, ControllerRefusal>) -> Decision {
        let (mut groups, reply) = match groups {
            Ok(groups) => (groups, Reply::Done),
            Err(refusal) => (Vec::new(), Reply::Refused(refusal)),
        };
        groups.retain(|group| !group.is_empty());
        Decision { groups, notes: Vec::new(), reply }
    }

    /// Returns the records of a decision about several topics, or the first refusal in it. `about` adds the topic's name.
    pub(super) fn whole(
        self,
        about: fn(&str, ControllerRefusal) -> ControllerRefusal,
    ) -> Result<Groups, ControllerRefusal> {
        let refusal = match self.reply {
            Reply::Refused(refusal) => Some(refusal),
            Reply::CreatedTopics(all) => {
                all.into_iter().find_map(|it| Some(about(&it.name, it.result.err()?)))
            }
            Reply::CreatedPartitions(all) => {
                all.into_iter().find_map(|it| Some(about(&it.topic, it.result.err()?)))
            }
            Reply::AlteredConfigs(all) => {
                all.into_iter().find_map(|it| Some(about(&it.resource.name(), it.result.err()?)))
            }
            _ => None,
        };
        refusal.map_or(Ok(self.groups), Err)
    }
}

/// Maximum number of partition changes in one entry of the metadata log.
pub const MAX_PARTITION_CHANGES: usize = 1_000;
