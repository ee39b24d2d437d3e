//! The results of mending segments.

use ottla_types::{Offset, TopicPartition};

/// The result for a segment that was suspected to be damaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MendOutcome {
    /// It was sound.
    Sound,
    /// It is sound again.
    Mended {
        /// The bytes that came from other replicas.
        fetched_bytes: u64,
    },
    /// It can be mended a little later, for this reason.
    NotYet(String),
    /// It is still damaged, for this reason.
    Failed(String),
}

/// A segment and the result for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentMend {
    /// The segment's base offset.
    pub segment: Offset,
    pub outcome: MendOutcome,
}

impl MendOutcome {
    /// True if the segment is sound now.
    pub fn is_sound(&self) -> bool {
        match self {
            MendOutcome::Sound | MendOutcome::Mended { .. } => true,
            MendOutcome::NotYet(_) | MendOutcome::Failed(_) => false,
        }
    }

    pub(super) fn log_outcome(&self, log: &TopicPartition, segment: Offset) {
        match self {
            MendOutcome::Sound => {
                tracing::info!(%log, %segment, "a segment is not corrupt after all")
            }
            MendOutcome::Mended { fetched_bytes } => {
                tracing::info!(%log, %segment, fetched_bytes, "a corrupt segment is repaired");
            }
            MendOutcome::NotYet(reason) => {
                tracing::debug!(%log, %segment, reason, "a segment is repaired later");
            }
            MendOutcome::Failed(reason) => {
                tracing::error!(%log, %segment, reason, "a segment stays corrupt");
            }
        }
    }
}
