//! Wakes the sleepers of a share partition in time, and reads their pages from the share coordinator.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::context::ShareContext;
use super::partition::{Closed, SharePartition, refusal, rules};
use crate::in_flight::ShareError;
use ottla_types::ErrorCode;
use ottla_types::sleepers::{PageHeader, PageId, SleeperPage};

/// The longest time until a step of the wall clock is noticed.
const LOOK_AT_THE_CLOCK: Duration = Duration::from_secs(1);
/// The pause after pages could not be read.
const PAUSE: Duration = Duration::from_millis(50);

impl ShareContext {
    pub(super) async fn keep_waking(&self, partition: &SharePartition) -> Infallible {
        loop {
            let settings = self.settings(&partition.key.group);
            // Each change wakes what is due.
            partition.change(&mut partition.state(), &settings, |_| ());
            let next = {
                let state = partition.state();
                let queue = state.queue.as_ref().filter(|_| state.closed.is_none());
                queue.and_then(|queue| queue.sleepers.next_wake(rules(&settings)))
            };
            let sooner = partition.wake_sleepers.notified();
            let Some(next) = next else {
                sooner.await;
                continue;
            };
            let left_ms = next.0.saturating_sub(self.clock.wall().0).max(1).unsigned_abs();
            let left = Duration::from_millis(left_ms).min(LOOK_AT_THE_CLOCK);
            timeout(left, sooner).await.unwrap_or_default();
        }
    }

    /// Loads and merges pages until the coordinator refuses for good.
    pub(super) async fn keep_paging(&self, partition: &SharePartition) -> Closed {
        loop {
            let paged = self.page_once(partition).await;
            let error = paged.as_ref().err().map(|error| error.code);
            let before = std::mem::replace(&mut partition.state().paging_error, error);
            let is_damage =
                matches!(error, Some(ErrorCode::CorruptMessage | ErrorCode::KafkaStorageError));
            if let Some(error) = error.filter(|it| is_damage && before != Some(*it)) {
                let (key, error) = (&partition.key, error.name());
                tracing::warn!(%key, error, "the next delayed records of a share partition cannot be read");
            }
            match paged {
                Ok(true) => tokio::task::yield_now().await,
                Ok(false) => partition.wake_paging.notified().await,
                Err(error) => match refusal(error.code) {
                    Some(closed) => return closed,
                    None => sleep(PAUSE).await,
                },
            }
        }
    }

    /// Returns false if no page has to be read now.
    async fn page_once(&self, partition: &SharePartition) -> Result<bool, ShareError> {
        let _turn = partition.paging.lock().await;
        let next = partition.state().queue.as_mut().and_then(|it| it.sleepers.next_paging());
        let Some((paging, headers)) = next else { return Ok(false) };
        let pages = self.read_pages(partition, &headers).await?;
        let settings = self.settings(&partition.key.group);
        let finished = partition.change(&mut partition.state(), &settings, |queue| {
            queue.sleepers.finish_paging(paging, pages);
        });
        Ok(finished.is_some())
    }

    /// Reads a few pages, once all changes so far are durable. The caller holds [`SharePartition::paging`].
    pub(super) async fn read_pages(
        &self,
        partition: &SharePartition,
        headers: &[PageHeader],
    ) -> Result<Vec<SleeperPage>, ShareError> {
        partition.stored().await?;
        let state_epoch = partition.state().state_epoch;
        let ids: Vec<PageId> = headers.iter().map(|header| header.id).collect();
        let pages =
            self.state.read_pages(&partition.key, partition.leader_epoch, state_epoch, &ids);
        let pages = pages.await?;
        // They are those of a group of the same name, which was made after this one was deleted.
        match pages.iter().map(|page| &page.header).eq(headers) {
            true => Ok(pages),
            false => Err(ErrorCode::FencedStateEpoch.into()),
        }
    }
}
