//! Deletes the oldest records, on request (KIP-107) or because they are old.

use std::sync::Arc;

use super::Partition;
use crate::waiters::Interest;
use ottla_log::StorageError;
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, NodeId, Offset, TimestampMs};

/// Stands for the high watermark in a request.
const HIGH_WATERMARK: Offset = Offset(-1);

impl Partition {
    /// Moves the leader's log start durably to `offset` (-1: to the high watermark), and returns
    /// the offset. The followers do the same once they have learnt of it. Then
    /// [`Partition::low_watermark`] is no longer below it.
    ///
    /// # Errors
    /// OFFSET_OUT_OF_RANGE beyond the high watermark, POLICY_VIOLATION if the topic is only
    /// compacted or still mirrored, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
    pub async fn delete_records(self: &Arc<Self>, offset: Offset) -> Result<Offset, ErrorCode> {
        // The role must not change until the log start has moved.
        let _changing = self.changing.lock().await;
        self.leading_epoch()?;
        // A mirror never fetches a record twice, so the source's would be missing after the promotion.
        if keeps_every_key(&self.log().config()) || self.is_read_only() {
            return Err(ErrorCode::PolicyViolation);
        }
        let high_watermark = self.log().high_watermark();
        let offset = if offset == HIGH_WATERMARK { high_watermark } else { offset };
        self.advance_start_as_leader(offset).await?;
        Ok(offset)
    }

    /// The caller holds the turn to change the role, and has checked that this node leads.
    pub(super) async fn advance_start_as_leader(&self, offset: Offset) -> Result<(), ErrorCode> {
        if !(Offset::ZERO..=self.log().high_watermark()).contains(&offset) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        self.log().advance_log_start(offset).await.map_err(|error| {
            tracing::warn!(partition = %self.topic_partition, %error, "cannot move the log start");
            error.error_code()
        })?;
        self.log_start_moved();
        Ok(())
    }

    /// The lowest log start of all replicas that are up or may be elected; unknown while one of them
    /// has not reported in this leader epoch. From then on no replica that starts lower joins the ISR.
    pub fn low_watermark(&self) -> Result<Offset, ErrorCode> {
        self.check_live()?;
        let log_start = self.log().log_start_offset();
        self.with_leader(|leader, around| {
            let low_watermark = leader.low_watermark(log_start, around);
            leader.note_deleted_below(low_watermark);
            low_watermark
        })
    }

    /// The running followers that may be elected, and are not known to have deleted up to `offset`.
    pub(crate) fn starting_below(&self, offset: Offset) -> Vec<NodeId> {
        self.with_leader(|leader, around| leader.starting_below(offset, around.standings))
            .unwrap_or_default()
    }

    /// Notes the log start that a follower gave when it was asked.
    pub(crate) fn follower_starts_at(&self, node: NodeId, log_start: Offset) {
        if self.with_leader(|leader, _| leader.follower_starts_at(node, log_start)).is_ok() {
            self.waiters.wake(Interest::LowWatermark);
        }
    }

    /// Drops the segments that retention no longer keeps, and returns their number. Each replica
    /// does so for itself. Followers also hear of it, as of every move of their leader's log start.
    pub async fn apply_retention(&self, now: TimestampMs) -> Result<usize, StorageError> {
        // Without a session the broker may have missed a longer retention. A full disk keeps its session.
        if self.check_session().is_err() {
            return Ok(0);
        }
        let removed = self.log().delete_old_segments(now).await?;
        if removed > 0 {
            self.log_start_moved();
        }
        Ok(removed)
    }

    pub(super) fn log_start_moved(&self) {
        // Followers that wait for records hear of it at once.
        self.waiters.wake(Interest::LogEnd);
        self.waiters.wake(Interest::LowWatermark);
    }
}

/// True if the topic promises to keep the last value of every key.
fn keeps_every_key(config: &TopicConfig) -> bool {
    config.cleanup_compact && !config.cleanup_delete
}
