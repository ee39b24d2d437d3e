//! Finds a partition's objects by listing, and describes each by its footer.

use futures::{StreamExt, TryStreamExt, stream};

use crate::context::{FOOTERS_AT_ONCE, TieringContext};
use crate::download::ObjectError;
use ottla_log::ObjectIndex;
use ottla_metadata::Origin;
use ottla_remote_store::{Bucket, StoreError};
use ottla_types::remote::{ObjectKey, RemoteSegment};
use ottla_types::{LeaderEpoch, TimestampMs, TopicIdPartition};

/// So many of an object's last bytes are read first. They have the index of 2 GiB of records.
const TAIL_BYTES: u64 = 16 << 10;

#[derive(Default)]
pub(super) struct Found {
    pub segments: Vec<RemoteSegment>,
    /// A sentence for each object that cannot be used.
    pub damaged: Vec<String>,
}

/// Describes the `wanted` objects that each of `origins` has uploaded in its epochs. One that its cluster deletes
/// meanwhile is left out.
pub(super) async fn find(
    context: &TieringContext,
    partition: TopicIdPartition,
    origins: &[Origin],
    wanted: impl Fn(&ObjectKey) -> bool,
) -> Result<Found, StoreError> {
    let (mut found, mut from_epoch) = (Found::default(), LeaderEpoch(0));
    for origin in origins {
        let bucket = &context.parts.bucket.of_cluster(&origin.cluster_id);
        let epochs = std::mem::replace(&mut from_epoch, origin.until_epoch)..origin.until_epoch;
        let mut keys = Vec::new();
        for object in bucket.list_all(&ObjectKey::partition_folder(partition)).await?.0 {
            let key = ObjectKey::parse(&object.key);
            let key = key.filter(|it| epochs.contains(&it.leader_epoch) && wanted(it));
            keys.extend(key.map(|key| (key, object.size_bytes)));
        }
        let described = stream::iter(keys).map(|(key, size_bytes)| async move {
            let _turn = context.footers.acquire().await;
            match describe(bucket, &key, size_bytes).await {
                Err(ObjectError::Store(error)) if error != StoreError::NotFound => Err(error),
                described => Ok((key, described)),
            }
        });
        for (key, described) in described.buffered(FOOTERS_AT_ONCE).try_collect::<Vec<_>>().await? {
            match described {
                Ok(mut segment) => {
                    // Records without timestamps would expire at once.
                    if segment.max_timestamp < TimestampMs(0) {
                        segment.max_timestamp = context.parts.clock.wall();
                    }
                    found.segments.push(segment);
                }
                Err(ObjectError::Damaged(reason)) => {
                    found.damaged.push(format!(
                        "the object {}/{key} is damaged: {reason}",
                        origin.cluster_id
                    ));
                }
                Err(ObjectError::Store(_)) => {}
            }
        }
    }
    Ok(found)
}

async fn describe(
    bucket: &Bucket,
    key: &ObjectKey,
    size_bytes: u64,
) -> Result<RemoteSegment, ObjectError> {
    let mut tail = bucket.read(key, size_bytes.saturating_sub(TAIL_BYTES)..size_bytes).await?;
    let needed = ObjectIndex::bytes_to_describe(&tail)?;
    if needed > tail.len() as u64 {
        tail = bucket.read(key, size_bytes.saturating_sub(needed)..size_bytes).await?;
    }
    Ok(ObjectIndex::describe(key, size_bytes, &tail)?)
}
