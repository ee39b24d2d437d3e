//! The consumer that reads chosen partitions for a group without being its member. It starts at the
//! group's committed offsets and commits its progress, which the coordinator refuses while the group
//! has members.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::consumer::group::reading::first_positions;
use crate::consumer::group::settings::GroupOptions;
use crate::consumer::seeking::{SeekingConsumer, position_after};
use crate::error::ClientFailure;
use crate::groups::offsets::Offsets;
use crate::options::ConsumerOptions;
use ottla_types::{Monotonic, TopicPartition};

#[derive(Debug)]
pub struct AssignedConsumer {
    cluster: Arc<Cluster>,
    group_id: String,
    consumer: SeekingConsumer,
    /// The time between commits; `None` to commit only on request.
    commit_interval: Option<Duration>,
    /// The time of the last commit.
    committed: Monotonic,
    returned: Offsets,
    uncommitted: Offsets,
}

impl AssignedConsumer {
    /// Starts to read `partitions`.
    pub async fn start(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        group: &GroupOptions,
        partitions: BTreeSet<TopicPartition>,
    ) -> Result<Self, ClientFailure> {
        let mut positions = cluster.committed_offsets(&group.group_id).await?;
        positions.retain(|partition, _| partitions.contains(partition));
        let fresh = first_positions(&cluster, &options, partitions, &positions).await?;
        positions.extend(fresh);
        let committed = cluster.clock().monotonic();
        Ok(Self {
            consumer: SeekingConsumer::start(cluster.clone(), options, positions).await?,
            cluster,
            group_id: group.group_id.clone(),
            commit_interval: group.auto_commit_interval,
            committed,
            returned: Offsets::new(),
            uncommitted: Offsets::new(),
        })
    }

    /// Commits if that is due, and waits until there are records. May be dropped and called again.
    pub async fn fill(&mut self) -> Result<(), ClientFailure> {
        let now = self.cluster.clock().monotonic();
        if self.commit_interval.is_some_and(|every| now.since(self.committed) >= every) {
            self.committed = now;
            self.commit().await?;
        }
        while self.consumer.peek().is_none() {
            let resets = self.consumer.fill_or_reset().await?;
            self.moved(&resets);
        }
        Ok(())
    }

    /// Drops the records that were not taken yet. They are fetched again when they are wanted.
    pub fn release_memory(&mut self) {
        self.consumer.release_memory();
    }

    /// The next record, if one is ready.
    pub fn peek(&self) -> Option<&ConsumedRecord> {
        self.consumer.peek()
    }

    /// Takes a record if one is ready, without waiting.
    pub fn take_ready(&mut self) -> Option<ConsumedRecord> {
        let record = self.consumer.take()?;
        self.returned.extend([position_after(&record)]);
        Some(record)
    }

    /// The next record to return from each partition.
    pub fn positions(&self) -> Offsets {
        self.consumer.positions().clone()
    }

    /// Goes on at other positions.
    pub async fn seek(&mut self, to: &Offsets) -> Result<(), ClientFailure> {
        self.moved(to);
        self.consumer.seek(to).await
    }

    fn moved(&mut self, to: &Offsets) {
        self.returned.retain(|partition, _| !to.contains_key(partition));
        self.uncommitted.extend(to.clone());
    }

    /// Marks the returned records as handled, so that they may be committed.
    pub fn settle(&mut self) {
        self.uncommitted.append(&mut self.returned);
    }

    /// Commits these offsets.
    pub async fn commit_offsets(&self, offsets: &Offsets) -> Result<(), ClientFailure> {
        match offsets.is_empty() {
            true => Ok(()),
            false => self.cluster.commit_offsets(&self.group_id, offsets).await,
        }
    }

    /// Commits the handled records if it commits by itself, and ends.
    pub async fn close(self) -> Result<(), ClientFailure> {
        match self.commit_interval {
            Some(_) => self.commit_offsets(&self.uncommitted).await,
            None => Ok(()),
        }
    }

    async fn commit(&mut self) -> Result<(), ClientFailure> {
        self.commit_offsets(&self.uncommitted).await?;
        self.uncommitted.clear();
        Ok(())
    }
}
