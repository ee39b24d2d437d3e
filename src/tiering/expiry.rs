//! Deletes objects, always in this order: the log start passes them, the coordinator commits their deletion,
//! and only then the store hears of it. A deposed leader fails at the second step.

use std::collections::BTreeSet;

use futures::future::join_all;

use super::claim::{Claim, Setback};
use super::inventory::Retention;
use super::owner::{self, Evidence};
use super::view::Work;
use ottla_types::remote::{RemoteChange, RemoteSegment, RemoteSegmentState};
use ottla_types::{ErrorCode, Offset, TimestampMs};

/// The most deletions in one commit.
const DELETIONS_PER_COMMIT: usize = 256;
/// The most requests that one partition has under way for them.
const DELETIONS_AT_ONCE: usize = 4;

/// Moves the log start as retention says, and dooms the objects below it.
pub(super) async fn apply_retention(claim: &Claim) -> Result<(), Setback> {
    let log = claim.partition.log();
    let (config, now) = (log.config(), claim.context.parts.controller.retention_time());
    let local_bytes = log.bytes_of_segments_from(claim.tiered_end());
    let retention = Retention {
        older_than: config.deleted_after().map(|age| {
            TimestampMs(now.0.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX)))
        }),
        bytes: (config.retention_bytes.filter(|_| config.cleanup_delete))
            .map(|limit| limit.saturating_sub(local_bytes)),
    };
    // The start of a reversed topic follows its source's.
    let waits = claim.context.is_in_initial_delay() || claim.partition.is_read_only();
    let retention = if waits { Retention::default() } else { retention };
    let remote = || log.log_start_offset()..log.local_log_start_offset();
    let log_start = claim.view.inventory.read().log_start(remote(), retention);
    // A new leader's high watermark may lag.
    move_log_start(claim, log_start.min(log.high_watermark())).await?;
    claim.view.inventory.write().doom_below(log.log_start_offset());

    let gap = claim.view.inventory.read().gaps(remote()).into_iter().next();
    let sentence = gap.map(|gap| {
        let records = claim.records(&gap);
        format!(
            "{records} are not on this broker, and __remote_log_metadata knows no object with them. \
             `ottla delete-records` gives them up."
        )
    });
    claim.view.report(Work::Inventory, sentence);
    Ok(())
}

/// Dooms all objects, because the topic is not tiered any more.
pub(super) async fn give_up_objects(claim: &Claim) -> Result<(), Setback> {
    let log = claim.partition.log();
    log.set_tiered_end(None);
    move_log_start(claim, log.local_log_start_offset()).await?;
    claim.view.inventory.write().doom_below(Offset(i64::MAX));
    claim.view.report(Work::Inventory, None);
    Ok(())
}

async fn move_log_start(claim: &Claim, offset: Offset) -> Result<(), Setback> {
    if offset <= claim.partition.log().log_start_offset() {
        return Ok(());
    }
    match claim.partition.expire_remote(claim.view.leader_epoch(), offset).await {
        Ok(()) => Ok(()),
        Err(error @ ErrorCode::KafkaStorageError) => {
            let name = claim.view.name();
            Err(Setback::Failed(format!("The start of {name} cannot move to {offset}: {error}.")))
        }
        Err(error) => Err(Setback::ClaimLost(error)),
    }
}

/// Deletes the first of the doomed objects. Returns true if more of them wait.
pub(super) async fn delete_doomed(claim: &Claim) -> Result<bool, Setback> {
    let inventory = &claim.view.inventory;
    let bucket = &claim.context.parts.bucket;
    // Those of the cluster that this one was restored from wait for the handover.
    let may_go = |it: &&RemoteSegment| bucket.may_remove(&it.key(claim.view.partition()));
    let doomed: Vec<RemoteSegment> = inventory
        .read()
        .doomed()
        .iter()
        .filter(may_go)
        .take(DELETIONS_PER_COMMIT)
        .cloned()
        .collect();
    if doomed.is_empty() || claim.context.is_in_initial_delay() {
        return Ok(false);
    }
    let held_back = |reason: String| {
        let (name, url) = (claim.view.name(), bucket.url());
        Setback::Failed(format!("Objects of {name} cannot be deleted from {url}: {reason}."))
    };
    if !owner::has_watched(&claim.context).map_err(held_back)? {
        return Ok(false);
    }
    let uncommitted = doomed.iter().filter(|it| it.state != RemoteSegmentState::DeleteStarted);
    let starts: Vec<RemoteChange> =
        uncommitted.map(|it| RemoteChange::StartDelete(it.id)).collect();
    if !starts.is_empty() {
        claim.commit(&starts).await?;
        inventory.write().note_deleting(&doomed.iter().map(|it| it.id).collect());
    }

    let (mut deleted, mut failure) = (BTreeSet::new(), None);
    let mut evidence = Evidence::default();
    for some in doomed.chunks(DELETIONS_AT_ONCE) {
        // What is deleted so far stays doomed, and a later round finds it gone.
        evidence.renew(&claim.context).await.map_err(held_back)?;
        let keys: Vec<_> = some.iter().map(|it| it.key(claim.view.partition())).collect();
        let removals =
            some.iter().zip(&keys).map(|(it, key)| bucket.remove(key, it.upload_id.as_deref()));
        let before = deleted.len();
        for (segment, removed) in some.iter().zip(join_all(removals).await) {
            match removed {
                Ok(()) => _ = deleted.insert(segment.id),
                Err(error) => {
                    ottla_types::reached!("tiering: an object cannot be deleted");
                    _ = failure.get_or_insert((segment.offsets(), error));
                }
            }
        }
        // One object that cannot go must not hold back the others. If none can, it is the store.
        if deleted.len() == before {
            break;
        }
    }

    if !deleted.is_empty() {
        let finishes: Vec<_> = deleted.iter().copied().map(RemoteChange::FinishDelete).collect();
        claim.commit(&finishes).await?;
        inventory.write().forget(&deleted);
    }
    match failure {
        Some((offsets, error)) => {
            let (records, url) = (claim.records(&offsets), bucket.url());
            Err(Setback::Failed(format!("{records} cannot be deleted from {url}: {error}.")))
        }
        None => Ok(inventory.read().doomed().iter().any(|it| may_go(&it))),
    }
}
