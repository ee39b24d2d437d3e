//! What a group's page says about delays that went wrong.

use crate::in_flight::{ShareQueue, UNREADABLE_PAUSE_MS};
use ottla_protocol::codec::Str;
use ottla_topic_config::TopicConfig;
use ottla_types::sleepers::SleeperLosses;
use ottla_types::{Offset, TimestampMs};

/// What the leader has met since it loaded the share partition.
#[derive(Debug, Default)]
pub(super) struct Notices {
    /// The sentence about the last record whose delay could not be used, and the number of such records.
    pub unusable: Option<String>,
    pub unusable_count: u64,
    /// The last record that may be removed before it is due, and its delay in milliseconds.
    pub beyond_retention: Option<(Offset, i64)>,
    /// The last sleeper whose record could not be read, and when that was.
    pub unreadable: Option<(Offset, TimestampMs)>,
    pub has_logged_loss: bool,
}

impl Notices {
    pub fn sentences(
        &self,
        queue: &ShareQueue,
        config: &TopicConfig,
        now: TimestampMs,
    ) -> Vec<Str> {
        let is_recent =
            |(_, at): &(Offset, TimestampMs)| (now.0 - at.0).abs() <= 2 * UNREADABLE_PAUSE_MS;
        let unreadable = self.unreadable.filter(is_recent).map(|(offset, _)| {
            format!(
                "The record at offset {offset} cannot be read. It is tried again, and other records go on. \
                 The leader's log says why. Cancel it only if its segment or object is damaged for good."
            )
        });
        let unusable = self.unusable.as_ref().map(|last| match self.unusable_count {
            0 | 1 => last.clone(),
            count => format!("{last} So far {count} records had such a header."),
        });
        let all = [lost(queue.losses()), unreadable, self.outlasting(queue, config, now), unusable];
        all.iter().flatten().map(|sentence| sentence.as_str().into()).collect()
    }

    /// It is said until the topic is mended.
    fn outlasting(
        &self,
        queue: &ShareQueue,
        config: &TopicConfig,
        now: TimestampMs,
    ) -> Option<String> {
        let kept_ms = retention_ms(config)?;
        // What an earlier load has scanned is not known here, but its last sleeper is.
        let last = queue.last_sleeper().map(|last| (last.offset, last.due.0.saturating_sub(now.0)));
        let mut delays = self.beyond_retention.into_iter().chain(last);
        let (offset, delay_ms) = delays.find(|(_, delay_ms)| *delay_ms > kept_ms)?;
        Some(format!(
            "The record at offset {offset} has to wait for {delay_ms} ms, but the topic keeps records for \
             {kept_ms} ms. It may be gone when it is due. Raise the topic's retention.ms."
        ))
    }
}

/// The time after which a topic's records are deleted; none if they are not.
pub(super) fn retention_ms(config: &TopicConfig) -> Option<i64> {
    i64::try_from(config.deleted_after()?.as_millis()).ok()
}

fn lost(SleeperLosses { count, offset, at }: SleeperLosses) -> Option<String> {
    let records = match count {
        ..=0 => return None,
        1 => "1 record was".to_owned(),
        _ => format!("{count} records were"),
    };
    Some(format!(
        "{records} never delivered, because retention or compaction came first. The last loss was offset \
         {offset}, on {} at {} UTC. Keep records for longer than their delays and back-offs.",
        at.date(),
        at.time_of_day()
    ))
}
