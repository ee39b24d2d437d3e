//! Decides when a segment is sealed and another begins: by size, by age, or when its offsets no
//! longer fit the format's relative offsets. This happens on an append; retention also rolls a
//! segment that is entirely old, and tiering one that has waited long enough for its upload.

use std::sync::Arc;
use std::time::Duration;

use crate::append::extent::{Extent, Filled};
use crate::error::{AppendError, StorageError};
use crate::partition_log::{Log, Writer};
use crate::segment::Segment;
use ottla_storage::offload;
use ottla_topic_config::TopicConfig;
use ottla_types::random::mix;
use ottla_types::{Offset, TimestampMs};

/// A smaller segment is sealed for `local.retention.bytes` only if that is 0, as in Kafka. Otherwise a low
/// limit would make an object of each round's few records. It is the least `segment.bytes`.
const LEAST_SEALED: u64 = 1 << 20;

impl Log {
    /// True if batches of this extent must go into a new segment.
    pub(crate) fn must_roll(
        &self,
        writer: &Writer,
        filled: &Filled,
        config: &TopicConfig,
        extent: &Extent,
    ) -> bool {
        let Filled { base_offset, size_bytes, first_timestamp, first_write } = *filled;
        if size_bytes == 0 {
            return false;
        }
        let since = |time: TimestampMs| self.shared.clock.wall().0.saturating_sub(time.0);
        let age_ms = match first_timestamp {
            // Each segment becomes an object, so no producer may decide how many there are.
            _ if is_uploaded(config) => first_write.map_or(0, since),
            // The records' own time, so that every replica rolls alike.
            Some(first) => extent.max_timestamp.0.saturating_sub(first.0),
            None => since(writer.active_since),
        };
        let limit = config.segment_ms.saturating_sub(self.jitter(config, base_offset));
        size_bytes + extent.size_bytes > config.segment_bytes
            || extent.last_offset.since(base_offset) > i64::from(i32::MAX)
            || u128::try_from(age_ms).is_ok_and(|age_ms| age_ms > limit.as_millis())
    }

    /// The time by which a segment is sealed before `segment.ms` has passed. It depends on the
    /// segment's name, so that segments of many logs do not end together, and stays the same after
    /// a restart.
    fn jitter(&self, config: &TopicConfig, base_offset: Offset) -> Duration {
        let bound = config.segment_jitter.min(config.segment_ms).as_millis();
        let bound = u64::try_from(bound).unwrap_or(u64::MAX);
        if bound == 0 {
            return Duration::ZERO;
        }
        let seed = crc32c::crc32c(self.topic_id.0.as_bytes());
        let partition = u64::from(self.topic_partition.partition.0.unsigned_abs());
        let number = base_offset.0.unsigned_abs() ^ (u64::from(seed) << 32) ^ (partition << 16);
        Duration::from_millis(mix(number) % bound)
    }

    /// Seals the active segment of a tiered log if it was last written before the local retention, or first before
    /// `segment.ms`: only sealed segments are uploaded. Returns true if it did.
    pub async fn roll_if_idle(self: &Arc<Self>, now: TimestampMs) -> Result<bool, StorageError> {
        if !self.is_overdue(now) {
            return Ok(false);
        }
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.roll_if_idle_blocking(now)).await?
    }

    /// As [`Log::roll_if_idle`], on the caller's thread.
    pub fn roll_if_idle_blocking(&self, now: TimestampMs) -> Result<bool, StorageError> {
        let mut writer = self.writer.lock();
        self.check_open()?;
        let is_overdue = self.is_overdue(now);
        if is_overdue {
            self.roll_at_end(&mut writer)?;
        }
        Ok(is_overdue)
    }

    fn is_overdue(&self, now: TimestampMs) -> bool {
        let (config, active) = (self.config.load(), self.active());
        if !is_uploaded(&config) || active.size_bytes() == 0 {
            return false;
        }
        let (remote, (first, last)) = (&config.remote, active.writes());
        // In either direction: the clock may have been far ahead.
        let is_beyond = |time: TimestampMs, limit: Duration| {
            u128::from(now.0.abs_diff(time.0)) > limit.as_millis()
        };
        let jitter = self.jitter(&config, active.base_offset());
        let is_too_large = |limit: u64| limit == 0 || active.size_bytes() > limit.max(LEAST_SEALED);
        is_beyond(first, config.segment_ms.saturating_sub(jitter))
            || remote.local_retention_ms.is_some_and(|limit| is_beyond(last, limit))
            || remote.local_retention_bytes.is_some_and(is_too_large)
    }

    /// Seals the active segment, which must have records, and begins another at the log's end.
    pub(crate) fn roll_at_end(&self, writer: &mut Writer) -> Result<(), StorageError> {
        self.roll(writer, self.log_end_offset()).map(drop).map_err(AppendError::into_storage)
    }

    /// Seals the active segment and begins another at `base_offset`.
    pub(crate) fn roll(
        &self,
        writer: &mut Writer,
        base_offset: Offset,
    ) -> Result<Arc<Segment>, AppendError> {
        let config = self.config.load();
        let fresh = Segment::open(&self.shared.disk, &self.path, base_offset)
            .map_err(|error| self.poison_unless_full(error))?;
        fresh.cut_file_unsynced().map_err(|error| self.poison_unless_full(error))?;
        if self.shared.preallocates(&config) {
            fresh.allocate(config.segment_bytes);
        }
        let fresh = Arc::new(fresh);
        let now = self.shared.clock.wall();
        let sealed = self.active();
        sealed.seal();
        sealed.note_idle_since(now);
        sealed.give_back_room(config.preallocate);
        let mut segments = Vec::clone(&self.segments.load());
        segments.push(Arc::clone(&fresh));
        self.segments.store(Arc::new(segments));
        self.names.note_change();
        self.note_change();
        writer.active_since = now;
        Ok(fresh)
    }
}

fn is_uploaded(config: &TopicConfig) -> bool {
    config.remote.is_enabled && !config.remote.copy_disabled
}

/// True if `timestamp` is a time, and lies more than `limit` before `now`.
pub(crate) fn is_older(timestamp: TimestampMs, limit: Duration, now: TimestampMs) -> bool {
    let age_ms = now.0.saturating_sub(timestamp.0);
    timestamp >= TimestampMs(0) && u128::try_from(age_ms).is_ok_and(|age| age > limit.as_millis())
}
