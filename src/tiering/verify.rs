//! Checks every checksum of an object. It reads one chunk at a time, and leaves the cache alone.

use super::download::{Download, ObjectError};
use ottla_log::{CheckedChunk, ObjectDamage};
use ottla_remote_store::{Bucket, StoreError};
use ottla_storage::{Offload, offload_bulk};
use ottla_types::TopicIdPartition;
use ottla_types::remote::RemoteSegment;

/// Fails unless the object is, byte for byte, the one that was uploaded.
pub async fn verify_object(
    bucket: &Bucket,
    offload: &dyn Offload,
    partition: TopicIdPartition,
    segment: &RemoteSegment,
) -> Result<(), ObjectError> {
    let download = Download { bucket, partition, segment };
    download.check_size().await?;
    let footer = download.footer().await?;
    for chunk in footer.index.chunks.iter().cloned() {
        let batches = download.section(chunk.batches, None).await?;
        let aborted = download.section(chunk.aborted, footer.section(chunk.aborted)).await?;
        check(offload, move || {
            CheckedChunk::new(&chunk, batches)?.verify_batches()?;
            chunk.decode_aborted(&aborted).map(drop)
        })
        .await?;
    }
    let section = footer.index.producers;
    let producers = download.section(section, footer.section(section)).await?;
    check(offload, move || footer.index.decode_producers(&producers).map(drop)).await
}

async fn check(
    offload: &dyn Offload,
    job: impl FnOnce() -> Result<(), ObjectDamage> + Send + 'static,
) -> Result<(), ObjectError> {
    // A check that has not run says nothing about the object.
    let checked = offload_bulk(offload, job).await;
    Ok(checked.map_err(|error| StoreError::Unavailable(error.to_string()))??)
}
