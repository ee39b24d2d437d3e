//! Refuses to go to Kafka while share groups have sleepers. The window has them as done, and Kafka knows only
//! the window: it would never deliver them.
//!
//! A node reports what its replicas of `__share_group_state` say. Only those that may lead in Kafka count: one
//! that has fallen behind may have sleepers that are long finished.

use std::sync::Arc;

use crate::to_kafka::error::ToKafkaError;
use crate::to_kafka::report::{Report, ReportedShareState, ReportedSleepers};
use ottla_coordinator::shard::replay_stopped;
use ottla_coordinator::share::{ShareStateConfig, ShareStateMachine};
use ottla_log::Log;
use ottla_metadata::Image;
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_storage::Offload;
use ottla_types::text::{first_of, printable};
use ottla_types::{LeaderEpoch, TimestampMs};

/// Replays those of `logs` that hold the state of share partitions. Leaves out the ones without sleepers.
pub(super) async fn find(
    logs: impl IntoIterator<Item = Arc<Log>>,
    threads: &dyn Offload,
) -> Vec<ReportedShareState> {
    let mut found = Vec::new();
    for log in logs {
        if log.topic_partition().topic.as_str() != SHARE_GROUP_STATE {
            continue;
        }
        let (topic_id, partition) = (log.topic_id(), log.topic_partition().partition);
        let machine =
            ShareStateMachine::new(ShareStateConfig::default(), (partition, LeaderEpoch::NONE));
        let sleepers = replay_stopped(&log, machine, threads).await.map(|it| sleepers_of(&it));
        if !sleepers.as_ref().is_ok_and(Vec::is_empty) {
            found.push(ReportedShareState { topic_id, partition, sleepers });
        }
    }
    found
}

fn sleepers_of(machine: &ShareStateMachine) -> Vec<ReportedSleepers> {
    // Those that are due count too, so the time does not matter.
    let all = machine.summaries(TimestampMs(0)).map(|(key, summary)| ReportedSleepers {
        group: key.group.to_string(),
        topic_id: key.topic_id,
        partition: key.partition,
        count: summary.sleepers.sleeping + summary.sleepers.due,
    });
    all.filter(|sleepers| sleepers.count > 0).collect()
}

/// Checks that Kafka would find no sleepers. In `image`, only the replicas that may lead there are in sync or
/// eligible.
pub(super) fn check_none(image: &Image, reports: &[&Report]) -> Result<(), ToKafkaError> {
    let Some(topic) = image.topic(SHARE_GROUP_STATE) else { return Ok(()) };
    let mut named = Vec::new();
    for (&index, partition) in &topic.partitions {
        let eligible = [partition.isr.as_slice(), partition.elr.as_slice()].concat();
        let found = reports.iter().filter(|it| eligible.contains(&it.node_id)).map(|report| {
            let mut states = report.share_states.iter();
            let state = states.find(|it| (it.topic_id, it.partition) == (topic.id, index));
            (report.node_id, state.map(|state| &state.sleepers))
        });
        // Their logs are the same, so any will do that can be read.
        match found.min_by_key(|(_, sleepers)| matches!(sleepers, Some(Err(_)))) {
            Some((_, Some(Ok(sleepers)))) => {
                named.extend(sleepers.iter().filter_map(|it| describe(image, it)));
            }
            Some((node, Some(Err(reason)))) => {
                let reason = printable(reason).into_owned();
                return Err(ToKafkaError::SleepersUnknown { node, partition: index, reason });
            }
            Some((_, None)) | None => {}
        }
    }
    if named.is_empty() { Ok(()) } else { Err(ToKafkaError::Sleepers(first_of(named, 10))) }
}

/// Returns none if their topic is deleted.
fn describe(image: &Image, sleepers: &ReportedSleepers) -> Option<String> {
    let ReportedSleepers { group, topic_id, partition, count } = sleepers;
    let topic = &image.topic_by_id(*topic_id)?.name;
    Some(format!("{count} of group '{}' in {topic}-{partition}", printable(group)))
}
