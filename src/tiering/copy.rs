//! Uploads one sealed segment. The cluster knows the upload before its first part is sent, so the next leader
//! finds whatever a crash leaves behind. Readers get the object only after its end is committed.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use super::claim::{Claim, Setback};
use super::producers::{ProducerReader, ProducerSources};
use ottla_log::{ObjectWriter, ProducerSnapshot, UploadCandidate, WrittenObject};
use ottla_remote_store::Bucket;
use ottla_storage::offload_bulk;
use ottla_types::Offset;
use ottla_types::remote::{RemoteChange, RemoteSegment, RemoteSegmentId, RemoteSegmentState};

/// With so many failed uploads that cannot be removed, no more are begun.
const MAX_UNREMOVED_UPLOADS: usize = 100;

/// Copies the segments of one claim, one after the other.
#[derive(Default)]
pub(super) struct Copier {
    /// The producers at the end of the last object, which saves reading its footer.
    producers: Option<(Offset, ProducerSnapshot)>,
}

impl Copier {
    /// Copies the next segment. Returns false if none is due.
    pub async fn copy_next(&mut self, claim: &Claim) -> Result<bool, Setback> {
        if due(claim).await?.is_none() {
            return Ok(false);
        }
        let _turn = claim.context.copies.acquire().await;
        // The wait may have been long.
        let Some(candidate) = due(claim).await? else { return Ok(false) };
        let records = claim.records(&candidate.offsets);
        self.copy(claim, candidate).await.map(|()| true).map_err(|setback| match setback {
            Setback::Failed(reason) => Setback::Failed(format!(
                "{records} cannot be copied to {}: {reason}. They stay on the brokers.",
                claim.context.parts.bucket.url()
            )),
            lost @ Setback::ClaimLost(_) => lost,
        })
    }

    async fn copy(&mut self, claim: &Claim, candidate: UploadCandidate) -> Result<(), Setback> {
        let parts = &claim.context.parts;
        let inventory = &claim.view.inventory;
        let unremoved =
            inventory.read().doomed().iter().filter(|it| it.upload_id.is_some()).count();
        if unremoved >= MAX_UNREMOVED_UPLOADS {
            return Err(failed("too many failed uploads cannot be removed"));
        }
        let mut segment = RemoteSegment {
            id: RemoteSegmentId(parts.random.uuid()),
            state: RemoteSegmentState::CopyStarted,
            start_offset: candidate.offsets.start,
            next_offset: candidate.offsets.end,
            max_timestamp: candidate.max_timestamp,
            broker: parts.replicas.node_id(),
            leader_epoch: claim.view.leader_epoch(),
            epochs: candidate.epochs.as_slice().into(),
            data_bytes: candidate.data_bytes,
            footer_bytes: 0,
            footer_crc: 0,
            upload_id: None,
        };
        let (id, key) = (segment.id, segment.key(claim.view.partition()));
        let before = self.producers_at(claim, segment.start_offset).await?;
        let log = claim.partition.log();
        let begin = move || ObjectWriter::new(log, candidate, id, before);
        let writer = offload_bulk(&*parts.offload, begin).await.map_err(failed)?.map_err(failed)?;

        let upload_id = parts.bucket.begin_upload(&key).await.map_err(failed)?;
        segment.upload_id = Some(upload_id.as_str().into());
        claim.commit(&[RemoteChange::StartCopy(segment.clone())]).await?;
        let uploaded = upload(claim, &segment, &upload_id, writer).await;
        let WrittenObject { footer_bytes, footer_crc, producers } =
            uploaded.inspect_err(|_| inventory.write().doom(segment.clone()))?;
        claim.commit(&[RemoteChange::FinishCopy { id, footer_bytes, footer_crc }]).await?;

        tracing::debug!(partition = %claim.view.name(), %key, "a segment is copied");
        self.producers = Some((segment.next_offset, producers));
        let state = RemoteSegmentState::CopyFinished;
        inventory.write().add(RemoteSegment {
            state,
            footer_bytes,
            footer_crc,
            upload_id: None,
            ..segment
        });
        Ok(())
    }

    /// The producers at `offset` as the objects before it show them; none if there are no such objects, or they are damaged.
    async fn producers_at(
        &mut self,
        claim: &Claim,
        offset: Offset,
    ) -> Result<Option<ProducerSnapshot>, Setback> {
        if let Some((_, producers)) = self.producers.as_ref().filter(|(end, _)| *end == offset) {
            return Ok(Some(producers.clone()));
        }
        let mut sources = ProducerSources::at(offset);
        while let Some(object) = sources.wanted().and_then(|it| claim.view.segment_at(it)) {
            sources.add(object.segment);
        }
        if sources.is_empty() {
            return Ok(None);
        }
        let reader = ProducerReader {
            bucket: &claim.context.parts.bucket,
            offload: &*claim.context.parts.offload,
            partition: claim.view.partition(),
            log: Some(claim.partition.log()),
            is_same_log: true,
        };
        match reader.read(&sources).await {
            Ok(producers) => {
                // An upload that fails again and again would read the objects each time.
                self.producers = Some((offset, producers.clone()));
                Ok(Some(producers))
            }
            Err(error) if error.is_lost() => {
                tracing::warn!(partition = %claim.view.name(), %error, "an object before offset {offset} cannot be read: the next one knows fewer producers");
                Ok(None)
            }
            Err(unreadable) => Err(failed(unreadable.error)),
        }
    }
}

pub(crate) fn may_copy(claim: &Claim) -> bool {
    let remote = &claim.partition.log().config().remote;
    // A mirror's log is cut back when its source loses records.
    remote.is_enabled && !remote.copy_disabled && !claim.partition.is_read_only()
}

/// The segment that is to be copied now.
async fn due(claim: &Claim) -> Result<Option<UploadCandidate>, Setback> {
    let (log, parts) = (claim.partition.log(), &claim.context.parts);
    let (from, config) = (claim.tiered_end(), log.config());
    if !may_copy(claim) || log.backlog_from(from).sealed_segments == 0 {
        return Ok(None);
    }
    // Below this offset nothing is truncated, and every transaction is decided.
    let limit = log.last_stable_offset();
    let found = offload_bulk(&*parts.offload, move || log.upload_candidate(from, limit)).await;
    let candidate = found.map_err(failed)?.map_err(|error| {
        let name = claim.view.name();
        Setback::Failed(format!("{name} cannot be copied from offset {from} on: {error}."))
    })?;
    let now = parts.clock.wall();
    Ok(candidate.filter(|it| {
        let age_ms = u64::try_from(now.0.saturating_sub(it.max_timestamp.0));
        // Records from the future would otherwise wait until then.
        let age = age_ms.map_or(Duration::MAX, Duration::from_millis);
        config.remote.is_due_for_copy(age, it.newer_bytes)
    }))
}

/// Sends the parts, and makes the object from them.
async fn upload(
    claim: &Claim,
    segment: &RemoteSegment,
    upload_id: &str,
    mut writer: ObjectWriter,
) -> Result<WrittenObject, Setback> {
    let (context, key) = (&claim.context, segment.key(claim.view.partition()));
    let bucket: &Arc<Bucket> = &context.parts.bucket;
    let (mut tags, mut size_bytes) = (Vec::new(), 0);
    loop {
        let read = move || (writer.next_part(Bucket::PART_BYTES), writer);
        let part;
        (part, writer) = offload_bulk(&*context.parts.offload, read).await.map_err(failed)?;
        let Some(part) = part.map_err(failed)? else { break };
        size_bytes += part.len() as u64;
        context.await_copy_quota(part.len()).await;
        claim.check_leads().map_err(Setback::ClaimLost)?;
        tags.push(bucket.upload_part(&key, upload_id, tags.len(), part).await.map_err(failed)?);
    }
    bucket.complete_upload(&key, upload_id, tags, size_bytes).await.map_err(failed)?;
    Ok(writer.finish())
}

fn failed(reason: impl Display) -> Setback {
    Setback::Failed(reason.to_string())
}
