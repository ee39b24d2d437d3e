//! What a group's page says about delays that went wrong.

use crate::protocol::codec::Str;
use crate::topic_config::TopicConfig;
use crate::types::Offset;
use crate::types::sleepers::SleeperLosses;

/// What the leader has met since it loaded the share partition.
#[derive(Debug, Default)]
pub(super) struct Notices {
    /// The sentence about the last record whose delay could not be used, and the number of such records.
    pub unusable: Option<String>,
    pub unusable_count: u64,
    /// The last record that may be removed before it is due, and its delay in milliseconds.
    pub beyond_retention: Option<(Offset, i64)>,
    pub has_logged_loss: bool,
}

pub(super) fn sentences(
    notices: &Notices,
    losses: SleeperLosses,
    config: &TopicConfig,
) -> Vec<Str> {
    let SleeperLosses { count, offset, at } = losses;
    let lost = (count > 0).then(|| {
        let records = if count == 1 { "1 record was".to_owned() } else { format!("{count} records were") };
        format!(
            "{records} never delivered, because retention or compaction came first. The last loss was offset \
             {offset}, on {} at {} UTC. Keep records for longer than their delays and back-offs.",
            at.date(),
            at.time_of_day()
        )
    });
    let retention_ms =
        config.retention_ms.filter(|_| config.cleanup_delete).map(|it| it.as_millis());
    // It is said only until the topic is mended.
    let beyond = notices.beyond_retention.zip(retention_ms);
    let beyond =
        beyond.filter(|((_, delay_ms), kept_ms)| u128::from(delay_ms.unsigned_abs()) > *kept_ms);
    let beyond = beyond.map(|((offset, delay_ms), kept_ms)| {
        format!(
            "The record at offset {offset} has a delay of {delay_ms} ms, but the topic keeps records for \
             {kept_ms} ms. It may be gone when it is due. Raise the topic's retention.ms."
        )
    });
    let unusable = notices.unusable.as_ref().map(|last| match notices.unusable_count {
        0 | 1 => last.clone(),
        count => format!("{last} So far {count} records had such a header."),
    });
    [lost, beyond, unusable].iter().flatten().map(|sentence| sentence.as_str().into()).collect()
}
