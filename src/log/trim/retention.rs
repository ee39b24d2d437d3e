//! Retention: removes old segments, and forgets producers that fell silent.

use std::sync::Arc;
use std::time::Duration;

use crate::append::rolling::is_older;
use crate::error::StorageError;
use crate::known::producers::Mirrored;
use crate::partition_log::{Log, Starts, Trimming};
use crate::segment::Segment;
use ottla_storage::offload;
use ottla_topic_config::TopicConfig;
use ottla_types::{Offset, TimestampMs};

/// What retention keeps of the local segments.
struct Limits {
    age: Option<Duration>,
    /// True if the age also counts from a segment's last write, so that no timestamp keeps it.
    is_aged_by_writes: bool,
    size_bytes: Option<u64>,
    /// No record from this offset on is removed.
    until: Offset,
}

impl Log {
    /// Removes the segments that retention by time, by bytes or by log start allows, never beyond
    /// the high watermark, and forgets silent producers. Returns the number of removed segments.
    ///
    /// Local retention removes only what remote storage has, and leaves the log start where it is.
    pub async fn delete_old_segments(
        self: &Arc<Self>,
        now: TimestampMs,
    ) -> Result<usize, StorageError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.delete_old_segments_blocking(now)).await?
    }

    /// As [`Log::delete_old_segments`], on the caller's thread.
    pub fn delete_old_segments_blocking(&self, now: TimestampMs) -> Result<usize, StorageError> {
        let trimming = self.trimming.lock();
        let config = self.config();
        self.expire_producers(&config, now)?;
        let starts = self.starts();
        if starts.has_remote() && !config.remote.is_enabled {
            tracing::info!(log = %self.topic_partition, log_start = %starts.local, "tiering is switched off: the remote records are given up");
            self.move_starts(&trimming, Starts::at(starts.local))?;
        }
        let mut removed = 0;
        // Otherwise the oldest records are remote, and the leader moves the log start through them.
        if !self.starts().has_remote() {
            // A mirrored log starts where its source does (rule `mirrors`).
            let is_own = self.mirrored() != Some(Mirrored::All);
            let limits = Limits {
                age: config.deleted_after().filter(|_| is_own),
                is_aged_by_writes: false,
                size_bytes: config.retention_bytes.filter(|_| config.cleanup_delete && is_own),
                until: self.high_watermark(),
            };
            removed += self.remove_oldest(&trimming, &limits, now, Starts::at)?;
        }
        removed += self.remove_local_copies(&trimming, now)?;
        self.restore_start_file(&trimming);
        Ok(removed)
    }

    /// Applies local retention alone, which loses no record. Returns the number of removed segments.
    pub async fn delete_local_copies(
        self: &Arc<Self>,
        now: TimestampMs,
    ) -> Result<usize, StorageError> {
        let log = Arc::clone(self);
        let delete = move || {
            let trimming = log.trimming.lock();
            log.check_open()?;
            log.remove_local_copies(&trimming, now)
        };
        offload(&*self.shared.offload, delete).await?
    }

    /// The offset up to which local retention would remove records, if all objects below the tiered end were seen.
    pub fn local_retention_end(&self, now: TimestampMs) -> Offset {
        let (segments, local) = (self.segments.load_full(), self.local_log_start_offset());
        let deletable = self.count_deletable(&segments, &self.local_limits(self.tiered_end()), now);
        segments[..deletable].last().map_or(local, |last| last.next_offset().max(local))
    }

    /// The offset at which the local records would start if `retention.ms` applied now.
    pub(super) fn unexpired_start(&self) -> Offset {
        let (segments, local) = (self.segments.load_full(), self.local_log_start_offset());
        let age = self.config().deleted_after();
        let limits = Limits {
            age,
            is_aged_by_writes: false,
            size_bytes: None,
            until: self.log_end_offset(),
        };
        let now = self.shared.clock.expiry_time();
        let expired = now.map_or(0, |now| self.count_deletable(&segments, &limits, now));
        segments[..expired].last().map_or(local, |last| last.next_offset().max(local))
    }

    fn remove_local_copies(
        &self,
        trimming: &Trimming,
        now: TimestampMs,
    ) -> Result<usize, StorageError> {
        if !self.config().remote.is_enabled {
            return Ok(0);
        }
        let (log, limits) = (self.starts().log, self.local_limits(self.seen_end()));
        self.remove_oldest(trimming, &limits, now, |local| Starts { log, local })
    }

    fn local_limits(&self, remote_end: Option<Offset>) -> Limits {
        let (config, local) = (self.config(), self.local_log_start_offset());
        Limits {
            age: config.remote.local_retention_ms,
            is_aged_by_writes: true,
            size_bytes: config.remote.local_retention_bytes,
            until: remote_end.unwrap_or(local).min(self.high_watermark()).max(local),
        }
    }

    fn expire_producers(&self, config: &TopicConfig, now: TimestampMs) -> Result<(), StorageError> {
        let mut writer = self.writer.lock();
        self.check_open()?;
        writer.producers.expire(now, config.producer_id_expiration);
        writer.verifications.expire(self.shared.clock.monotonic());
        if writer.producers.has_changed() {
            self.note_change();
        }
        Ok(())
    }

    /// Removes the segments beyond `limits`, and returns their number. `starts` is given the new local start.
    fn remove_oldest(
        &self,
        trimming: &Trimming,
        limits: &Limits,
        now: TimestampMs,
        starts: impl FnOnce(Offset) -> Starts,
    ) -> Result<usize, StorageError> {
        let mut writer = self.writer.lock();
        let segments = self.segments.load_full();
        let mut deletable = self.count_deletable(&segments, limits, now);
        if deletable == 0 {
            return Ok(0);
        }
        if deletable == segments.len() {
            match self.roll_at_end(&mut writer) {
                // The sealed segments make the room for a new one.
                Err(StorageError::DiskFull(_)) if deletable > 1 => deletable -= 1,
                rolled => rolled?,
            }
        }
        drop(writer);
        let local_start = segments[deletable - 1].next_offset();
        tracing::debug!(log = %self.topic_partition, segments = deletable, %local_start, "retention");
        self.move_starts(trimming, starts(local_start.max(self.local_log_start_offset())))?;
        Ok(deletable)
    }

    /// Counts the oldest segments that may be removed. The active one counts only if it has
    /// records.
    fn count_deletable(
        &self,
        segments: &[Arc<Segment>],
        limits: &Limits,
        now: TimestampMs,
    ) -> usize {
        let local_start = self.local_log_start_offset();
        let mut excess =
            limits.size_bytes.map_or(0, |limit| self.size_bytes().saturating_sub(limit));
        let too_old = |segment: &Segment, is_active: bool| {
            let newest = if is_active { segment.max_timestamp() } else { segment.newest() };
            let is_past = |time| limits.age.is_some_and(|limit| is_older(time, limit, now));
            is_past(newest) || (limits.is_aged_by_writes && is_past(segment.writes().1))
        };
        let mut deletable = 0;
        for (index, segment) in segments.iter().enumerate() {
            let is_active = index + 1 == segments.len();
            let size_bytes = segment.size_bytes();
            // On a full disk no append would seal the active segment.
            let is_finished = !is_active || (size_bytes > 0 && self.lacks_room());
            let below_start = is_finished && segment.next_offset() <= local_start;
            let by_size = excess >= size_bytes && excess > 0;
            let goes = below_start || (size_bytes > 0 && (by_size || too_old(segment, is_active)));
            if !goes || segment.next_offset() > limits.until {
                break;
            }
            excess = excess.saturating_sub(size_bytes);
            deletable += 1;
        }
        deletable
    }
}
