//! The stored form of a restore.

use std::sync::Arc;

use uuid::Uuid;

use crate::stored_messages::{RecordError, owned, text, unknown};
use crate::{
    Origin, RestoreAbort, RestorePhase, RestoreRecord, RestoreSource, RestoreState,
    RestoredPartition,
};
use ottla_protocol::own::describe_remote_logs::EpochStart;
use ottla_protocol::{EncodeError, Message, Reader, Str, Writer};
use ottla_types::{
    LeaderEpoch, Offset, PartitionId, ProducerEpoch, ProducerId, TimestampMs, TopicId,
    TopicIdPartition,
};

ottla_protocol::message! {
    /// Type 26: how far the restore is.
    pub message StoredRestore (flexible 0) {
        cluster_id: Str [0..];
        incarnation: Uuid [0..];
        /// 0: begun; 1: finished; 2: handed over.
        phase: i8 [0..];
        reached_by: Str [0..];
    }

    /// A folder with objects.
    pub struct StoredOrigin {
        cluster_id: Str [0..];
        until_epoch: i32 [0..];
    }

    /// A transaction that a restore has aborted.
    pub struct StoredRestoreAbort {
        producer_id: i64 [0..];
        producer_epoch: i16 [0..];
        first_offset: i64 [0..];
        marker_offset: i64 [0..];
    }

    /// Type 27: where a restored partition begins.
    pub message StoredRestoredPartition (flexible 0) {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        log_start: i64 [0..];
        end: i64 [0..];
        epochs: Vec<EpochStart> [0..];
        origins: Vec<StoredOrigin> [0..];
        aborted: Vec<StoredRestoreAbort> [0..];
        restored_ms: i64 [0..];
    }
}

pub(super) fn store(record: &RestoreRecord, w: &mut Writer) -> Result<(), EncodeError> {
    match record {
        RestoreRecord::State(RestoreState { source, phase, reached_by }) => StoredRestore {
            reached_by: text(reached_by),
            cluster_id: text(&source.cluster_id),
            incarnation: source.incarnation.0,
            phase: *phase as i8,
        }
        .encode(w, 0),
        RestoreRecord::Partition(id, start) => {
            let origins = start.origins.iter().map(|it| StoredOrigin {
                cluster_id: text(&it.cluster_id),
                until_epoch: it.until_epoch.0,
            });
            let aborted = start.aborted.iter().map(|it| StoredRestoreAbort {
                producer_id: it.producer_id.0,
                producer_epoch: it.producer_epoch.0,
                first_offset: it.first_offset.0,
                marker_offset: it.marker_offset.0,
            });
            StoredRestoredPartition {
                topic_id: id.topic_id.0,
                partition: id.partition.0,
                log_start: start.log_start.0,
                end: start.end.0,
                epochs: EpochStart::from_pairs(&start.epochs),
                origins: origins.collect(),
                aborted: aborted.collect(),
                restored_ms: start.restored_at.0,
            }
            .encode(w, 0)
        }
    }
}

pub(super) fn load_state(r: &mut Reader) -> Result<RestoreRecord, RecordError> {
    let stored = StoredRestore::decode(r, 0)?;
    let phase = match stored.phase {
        0 => RestorePhase::Begun,
        1 => RestorePhase::Finished,
        2 => RestorePhase::HandedOver,
        other => return Err(unknown("phase of a restore", other.into())),
    };
    let (cluster_id, incarnation) = (owned(&stored.cluster_id), TopicId(stored.incarnation));
    let source = RestoreSource { cluster_id, incarnation };
    Ok(RestoreRecord::State(RestoreState { source, phase, reached_by: owned(&stored.reached_by) }))
}

pub(super) fn load_partition(r: &mut Reader) -> Result<RestoreRecord, RecordError> {
    let stored = StoredRestoredPartition::decode(r, 0)?;
    let origins = stored.origins.iter().map(|it| Origin {
        cluster_id: owned(&it.cluster_id),
        until_epoch: LeaderEpoch(it.until_epoch),
    });
    let aborted = stored.aborted.iter().map(|it| RestoreAbort {
        producer_id: ProducerId(it.producer_id),
        producer_epoch: ProducerEpoch(it.producer_epoch),
        first_offset: Offset(it.first_offset),
        marker_offset: Offset(it.marker_offset),
    });
    let start = RestoredPartition {
        log_start: Offset(stored.log_start),
        end: Offset(stored.end),
        epochs: EpochStart::to_pairs(&stored.epochs),
        origins: origins.collect(),
        aborted: aborted.collect(),
        restored_at: TimestampMs(stored.restored_ms),
    };
    let (topic_id, partition) = (TopicId(stored.topic_id), PartitionId(stored.partition));
    Ok(RestoreRecord::Partition(TopicIdPartition { topic_id, partition }, Arc::new(start)))
}
