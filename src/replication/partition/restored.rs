//! A replica of a partition that was restored from a lost cluster's objects (rule `restore`). All replicas make the same
//! first log from the metadata, so it needs no replication.

use bytes::Bytes;

use super::Partition;
use ottla_log::{Mirrored, ProducerSnapshot, RemoteStart, SourceRecords};
use ottla_metadata::{Image, RestoredPartition};
use ottla_record::{EndTransactionMarker, RecordError, assign};
use ottla_types::{LeaderEpoch, Offset, TopicIdPartition};

impl Partition {
    /// Comes before the replica's first role. It goes offline if that fails: it would give out the offsets again.
    pub(crate) async fn begin_restored(&self, image: &Image) {
        let id =
            TopicIdPartition { topic_id: self.topic_id, partition: self.topic_partition.partition };
        if let Some(restored) = image.restored.partitions.get(&id)
            && let Err(error) = self.begin_as(restored).await
        {
            self.fail(&format!(
                "the restored log cannot be begun: {error}. Restart the broker to try again"
            ));
        }
    }

    async fn begin_as(
        &self,
        restored: &RestoredPartition,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let (log, end) = (self.log(), restored.end);
        // The lost cluster's producers have nothing to do with those of this one, whatever their ids.
        log.set_mirrored(Mirrored::Below(restored.first_own_offset())).await?;
        if log.log_end_offset() == Offset::ZERO && log.config().remote.is_enabled {
            let (log_start, epochs) = (restored.log_start, restored.epochs.clone());
            let producers = Some(ProducerSnapshot::default());
            log.start_behind_remote(RemoteStart { log_start, next_offset: end, epochs, producers })
                .await?;
        }
        if (end..restored.first_own_offset()).contains(&log.log_end_offset()) {
            let markers = SourceRecords {
                fetch_offset: end,
                records: markers(restored)?,
                log_start: Offset::UNKNOWN,
                high_watermark: restored.first_own_offset(),
            };
            log.open_for_append().await;
            log.append_mirrored(&markers, restored.marker_epoch())?;
        }
        Ok(())
    }
}

fn markers(restored: &RestoredPartition) -> Result<Bytes, RecordError> {
    let abort = EndTransactionMarker { committed: false, coordinator_epoch: LeaderEpoch(0) };
    let mut bytes = Vec::new();
    for open in restored.open() {
        let at = bytes.len();
        bytes.extend(abort.batch(restored.restored_at, open.producer_id, open.producer_epoch)?);
        assign(&mut bytes[at..], open.marker_offset, restored.marker_epoch(), None)?;
    }
    Ok(bytes.into())
}
