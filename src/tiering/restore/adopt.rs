//! The leader of a restored partition enters the lost cluster's objects into `__remote_log_metadata`. It does so as part of
//! its claim, whenever some are missing there. So any leader completes what another has begun.

use std::collections::BTreeSet;

use super::objects;
use crate::context::TieringContext;
use crate::inventory::Inventory;
use ottla_coordinator::remote::command::MAX_SEGMENTS;
use ottla_log::AbortedTransaction;
use ottla_metadata::RestoredPartition;
use ottla_replication::Partition;
use ottla_types::remote::{ObjectKey, RemoteChange, RemoteLog, RemoteSegment};
use ottla_types::{ErrorCode, LeaderEpoch, TopicIdPartition};

/// Adds the objects to the coordinator's list, and to `remote`.
pub async fn objects(
    context: &TieringContext,
    (partition, id, leader_epoch): (&Partition, TopicIdPartition, LeaderEpoch),
    restored: &RestoredPartition,
    remote: &mut RemoteLog,
) -> Result<(), ErrorCode> {
    let log = partition.log();
    let needed = log.log_start_offset().max(remote.deleted_below)..restored.end;
    if needed.is_empty()
        || Inventory::new(remote.clone(), &log.epoch_starts(), restored.end).gaps(needed).is_empty()
    {
        return Ok(());
    }
    let known = BTreeSet::from_iter(remote.segments.iter().map(|it| it.id));
    // The lost cluster may have gone on since.
    let is_new = |key: &ObjectKey| {
        key.start_offset < restored.end
            && key.next_offset > remote.deleted_below
            && !known.contains(&key.id)
    };
    let found = objects::find(context, id, &restored.origins, is_new).await.map_err(|error| {
        tracing::warn!(partition = %partition.topic_partition(), %error, "the restored objects cannot be listed");
        ErrorCode::KafkaStorageError
    })?;
    for some in found.segments.chunks(MAX_SEGMENTS / 2) {
        ottla_types::reached!("tiering: a leader adopts restored objects");
        let changes = Vec::from_iter(some.iter().flat_map(|segment| {
            let RemoteSegment { id, footer_bytes, footer_crc, .. } = *segment;
            [
                RemoteChange::StartCopy(segment.clone()),
                RemoteChange::FinishCopy { id, footer_bytes, footer_crc },
            ]
        }));
        context.parts.metadata.change(id, leader_epoch, &changes).await?;
    }
    remote.segments.extend(found.segments);
    Ok(())
}

pub fn aborts(restored: &RestoredPartition) -> Vec<AbortedTransaction> {
    let aborts = restored.aborted.iter().map(|it| AbortedTransaction {
        producer_id: it.producer_id,
        first_offset: it.first_offset,
        last_offset: it.marker_offset,
        last_stable_offset: it.first_offset,
    });
    aborts.collect()
}
