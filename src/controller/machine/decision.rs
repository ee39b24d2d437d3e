//! The consequences of one command.

use crate::machine::reply::Reply;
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

/// Maximum number of partition changes in one entry of the metadata log.
pub const MAX_PARTITION_CHANGES: usize = 1_000;
