//! Notes where the records with a delay end, so that share groups need not look into the others, and warns
//! of delays that outlast the retention or are faulty.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::log::error::InvalidBatch;
use crate::log::partition_log::Log;
use crate::topic_config::TopicConfig;
use crate::types::Offset;

/// The least times between two warnings of one log.
const LONG_DELAY_INTERVAL: Duration = Duration::from_secs(600);
const FAULTY_DELAY_INTERVAL: Duration = Duration::from_secs(60);

impl Log {
    /// No record from this offset on has a header that delays it. It may be too high: only the records that
    /// this log has validated since it was opened are known to have none. It rises before the log's end
    /// does, so read it after the offset up to which records are taken.
    pub fn delays_end(&self) -> Offset {
        Offset(self.ends.delays_end.load(Ordering::Acquire))
    }

    /// Notes that the records before `end` may have delays. Must precede their publication.
    pub(super) fn raise_delays_end(&self, end: Offset) {
        self.ends.delays_end.fetch_max(end.0, Ordering::AcqRel);
    }

    /// Warns if retention may delete a record before its `delay` is over.
    pub(super) fn warn_of_long_delay(&self, config: &TopicConfig, delay: Duration) {
        let Some(retention) = config.deleted_after().filter(|retention| delay > *retention) else {
            return;
        };
        if !self.may_warn(&self.delay_warnings.long_ms, LONG_DELAY_INTERVAL) {
            return;
        }
        tracing::warn!(
            log = %self.topic_partition,
            "a record is delayed by {} ms, but retention.ms is {}: it may be deleted before it is due, \
             and is then lost to share groups. Keep records longer than their delays: ottla configs \
             --alter --topic {} --add-config retention.ms={}",
            delay.as_millis(),
            retention.as_millis(),
            self.topic_partition.topic,
            delay.saturating_add(retention).as_millis()
        );
    }

    /// Warns if a batch was refused for a delay. Many clients show only the error's code, not its sentence.
    pub(super) fn warn_of_faulty_delay(&self, invalid: &InvalidBatch) {
        if invalid.has_faulty_delay
            && self.may_warn(&self.delay_warnings.faulty_ms, FAULTY_DELAY_INTERVAL)
        {
            tracing::warn!(log = %self.topic_partition, "a producer's batch is refused: {invalid}");
        }
    }

    /// True if the time `next_ms` has come. The next warning then has to wait for `interval`.
    fn may_warn(&self, next_ms: &AtomicU64, interval: Duration) -> bool {
        let now = self.shared.clock.monotonic();
        let later = |next_ms| (now.millis() >= next_ms).then(|| now.plus(interval).millis());
        next_ms.fetch_update(Ordering::Relaxed, Ordering::Relaxed, later).is_ok()
    }
}
