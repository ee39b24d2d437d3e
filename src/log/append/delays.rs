//! Notes where the records end that [`header_rule`] flags, so that their readers need not look into the
//! others. Warns of those that are refused, or needed for longer than the retention.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::error::InvalidBatch;
use crate::partition_log::Log;
use ottla_record::header_rule;
use ottla_topic_config::TopicConfig;
use ottla_types::Offset;

/// The least times between two warnings of one log.
const RETENTION_INTERVAL: Duration = Duration::from_secs(600);
const REFUSAL_INTERVAL: Duration = Duration::from_secs(60);

impl Log {
    /// No record from this offset on has a header that flags it. It may be too high: only the records that
    /// this log has validated since it was opened are known to have none. It rises before the log's end
    /// does, so read it after the offset up to which records are taken.
    pub fn delays_end(&self) -> Offset {
        Offset(self.ends.flagged_end.load(Ordering::Acquire))
    }

    /// Notes that the records before `end` may be flagged. Must precede their publication.
    pub(crate) fn raise_flagged_end(&self, end: Offset) {
        self.ends.flagged_end.fetch_max(end.0, Ordering::AcqRel);
    }

    /// Warns if retention may delete a record while it is needed.
    pub(super) fn warn_of_short_retention(&self, config: &TopicConfig, needed_for: Duration) {
        let Some(retention) = config.deleted_after().filter(|it| needed_for > *it) else {
            return;
        };
        if !self.may_warn(&self.header_warnings.retention_ms, RETENTION_INTERVAL) {
            return;
        }
        let topic = &self.topic_partition.topic;
        let warning = header_rule::retention_warning(topic, needed_for, retention);
        tracing::warn!(log = %self.topic_partition, "{warning}");
    }

    /// Warns if a batch was refused for a header. Many clients show only the error's code, not its sentence.
    pub(super) fn warn_of_invalid_header(&self, invalid: &InvalidBatch) {
        if invalid.has_faulty_delay
            && self.may_warn(&self.header_warnings.refusal_ms, REFUSAL_INTERVAL)
        {
            tracing::warn!(log = %self.topic_partition, "a producer's batch is refused: {invalid}");
        }
    }

    /// True if the time `next_ms` has come. The next warning then has to wait for `interval`.
    fn may_warn(&self, next_ms: &AtomicU64, interval: Duration) -> bool {
        let now = self.shared.clock.monotonic();
        let later = |next_ms| (now.millis() >= next_ms).then(|| now.plus(interval).millis());
        next_ms.try_update(Ordering::Relaxed, Ordering::Relaxed, later).is_ok()
    }
}
