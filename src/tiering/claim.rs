//! A partition that this broker has claimed for one leader epoch. Nobody else can change its objects, so the
//! leader's list of them is as good as the coordinator's.

use std::ops::Range;
use std::sync::Arc;

use super::context::TieringContext;
use super::inventory::Inventory;
use super::restore::adopt;
use super::view::{RemoteView, Work};
use ottla_replication::Partition;
use ottla_types::remote::RemoteChange;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

/// The reason why a step of the leader's task did not happen.
#[derive(Debug)]
pub(super) enum Setback {
    /// The list of objects cannot be trusted any more: another leader may have claimed the partition.
    ClaimLost(ErrorCode),
    /// The step is tried again later. The sentence is for people.
    Failed(String),
}

pub(super) struct Claim {
    pub context: Arc<TieringContext>,
    pub partition: Arc<Partition>,
    pub view: Arc<RemoteView>,
}

impl Claim {
    /// Fences all earlier leaders, and compares their objects with the log.
    pub async fn new(
        context: &Arc<TieringContext>,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
    ) -> Result<Self, ErrorCode> {
        let (name, id) = (partition.topic_partition(), id_of(partition));
        let mut remote = context.parts.metadata.claim(&name.topic, id, leader_epoch).await?;
        let restored = context.parts.replicas.image().restored.partitions.get(&id).cloned();
        if let Some(restored) = &restored {
            adopt::objects(context, (partition, id, leader_epoch), restored, &mut remote).await?;
        }
        let log = partition.log();
        let inventory = Inventory::new(remote, &log.epoch_starts(), log.log_end_offset());
        let mut view = RemoteView::new(name.clone(), id, leader_epoch, inventory);
        view.restore_aborts = restored.as_deref().map(adopt::aborts).unwrap_or_default();
        let view = Arc::new(view);
        let claim = Self { context: Arc::clone(context), partition: Arc::clone(partition), view };
        // Otherwise those may have been the epochs of another leader's log.
        claim.check_leads()?;
        Ok(claim)
    }

    /// Fails once the leader epoch is over.
    pub fn check_leads(&self) -> Result<(), ErrorCode> {
        match self.partition.leadership_epoch() == Some(self.view.leader_epoch()) {
            true => Ok(()),
            false => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Returns once the changes are committed. Without an answer they may be, so they are sent until there is one.
    pub async fn commit(&self, changes: &[RemoteChange]) -> Result<(), Setback> {
        let (partition, leader_epoch) = (self.view.partition(), self.view.leader_epoch());
        let mut failures = 0;
        loop {
            self.check_leads().map_err(Setback::ClaimLost)?;
            match self.context.parts.metadata.change(partition, leader_epoch, changes).await {
                Ok(()) => {
                    self.view.report(Work::Metadata, None);
                    return Ok(());
                }
                Err(error) if is_final(error) => return Err(Setback::ClaimLost(error)),
                Err(error) => {
                    failures += 1;
                    let sentence = unreachable_coordinator(&self.partition, error);
                    self.view.report(Work::Metadata, Some(sentence));
                    tokio::time::sleep(self.context.backoff(failures)).await;
                }
            }
        }
    }

    /// The first offset from the local log start on that no object has.
    pub fn tiered_end(&self) -> Offset {
        self.view.inventory.read().covered_until(self.partition.log().local_log_start_offset())
    }

    /// Shows the state to followers and tools. The log may delete its records below `seen_end`.
    pub fn publish(&self, seen_end: Option<Offset>) -> Result<(), ErrorCode> {
        let (log, end) = (self.partition.log(), self.tiered_end());
        let tiered_end = log.config().remote.is_enabled.then_some(end);
        self.check_leads()?;
        log.set_tiered_ends(tiered_end, seen_end);
        let backlog = tiered_end.map(|end| log.backlog_from(end));
        let pending = backlog.map_or((0, 0), |it| (it.sealed_segments, it.sealed_bytes));
        self.view.summarize(tiered_end, pending);
        Ok(())
    }

    /// Names records for people: "Offsets 10 to 19 of orders-0".
    pub fn records(&self, offsets: &Range<Offset>) -> String {
        format!("Offsets {} to {} of {}", offsets.start, offsets.end.plus(-1), self.view.name())
    }
}

pub(super) fn id_of(partition: &Partition) -> TopicIdPartition {
    let index = partition.topic_partition().partition;
    TopicIdPartition { topic_id: partition.topic_id(), partition: index }
}

pub(super) fn unreachable_coordinator(partition: &Partition, error: ErrorCode) -> String {
    let name = partition.topic_partition();
    format!("The list of the objects of {name} cannot be reached in __remote_log_metadata: {error}")
}

/// True if the coordinator has refused, and would do so again.
fn is_final(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::UnknownTopicId
            | ErrorCode::InvalidRequest
    )
}
