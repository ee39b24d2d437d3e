//! Deletes the oldest records of many partitions at once, and waits until their followers have done
//! the same (KIP-107).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;

use super::fetch::Entered;
use super::log_starts::{ByBroker, log_starts};
use super::partition::{ListOffsetCaller, Partition};
use super::replicas::Replicas;
use super::waiters::{Interest, Waiter};
use ottla_net::client::ClientError;
use ottla_types::{ErrorCode, NodeId, Offset, TopicPartition};

/// The number of log starts that move at a time, enough to share syncs of the catalog.
const AT_A_TIME: usize = 64;

/// The interval at which to check if an awaited follower has stopped fetching.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// A deletion that the leader has made, and the followers may still have to make.
#[derive(Debug, Clone)]
pub struct Deletion {
    partition: Arc<Partition>,
    /// The leader's log starts at this offset or later.
    offset: Offset,
    /// The low watermark right after the leader's deletion.
    low_watermark: Offset,
}

impl Deletion {
    /// The low watermark once it has reached the offset, or the reason why it will not; none until
    /// then.
    fn outcome(&self) -> Option<Result<Offset, ErrorCode>> {
        match self.partition.low_watermark() {
            Ok(low_watermark) if low_watermark < self.offset => None,
            finished => Some(finished),
        }
    }

    /// The low watermark right after the leader's deletion.
    pub fn first_low_watermark(&self) -> Offset {
        self.low_watermark
    }
}

impl Replicas {
    /// Moves the log starts of partitions that this node leads; -1 stands for the high watermark.
    /// Does not wait for followers. The results are in the order given.
    pub async fn delete_records(
        &self,
        offsets: Vec<(TopicPartition, Offset)>,
    ) -> Vec<Result<Deletion, ErrorCode>> {
        let deletions = offsets.into_iter().map(|(name, offset)| async move {
            let partition = self.partition(&name)?;
            let offset = partition.delete_records(offset).await?;
            let low_watermark = partition.low_watermark()?;
            Ok(Deletion { partition, offset, low_watermark })
        });
        futures::stream::iter(deletions).buffered(AT_A_TIME).collect().await
    }

    /// Waits until every replica that is up or may be elected has made its part of each deletion.
    /// Returns the low watermarks in the order given, and REQUEST_TIMED_OUT for deletions that took too long.
    /// The future may be dropped at any time.
    pub async fn wait_deleted(
        &self,
        deletions: &[Deletion],
        timeout: Duration,
    ) -> Vec<Result<Offset, ErrorCode>> {
        let mut outcomes: Vec<_> = deletions.iter().map(Deletion::outcome).collect();
        if outcomes.iter().any(Option::is_none) {
            let waiting = async {
                tokio::select! {
                    biased;
                    () = wait_for_all(deletions, &mut outcomes) => {}
                    () = self.poll_late_followers(deletions) => {}
                }
            };
            // Deletions that are still open have timed out.
            tokio::time::timeout(timeout, waiting).await.unwrap_or_default();
        }
        let timed_out = Err(ErrorCode::RequestTimedOut);
        outcomes.into_iter().map(|outcome| outcome.unwrap_or(timed_out)).collect()
    }

    /// Asks the followers that are late where their logs start. One whose disk is full deletes, but sends no fetch to say so.
    async fn poll_late_followers(&self, deletions: &[Deletion]) {
        loop {
            tokio::time::sleep(LOOK_AGAIN).await;
            let mut late = ByBroker::new();
            for Deletion { partition, offset, .. } in deletions {
                for follower in partition.starting_below(*offset) {
                    let name = partition.topic_partition().clone();
                    late.entry(follower).or_default().insert(name, Arc::clone(partition));
                }
            }
            let requests = late.iter().map(|(follower, led)| async move {
                if let Err(error) = self.request_log_starts(*follower, led).await {
                    tracing::debug!(%follower, %error, "cannot ask where the follower's logs begin");
                }
            });
            futures::future::join_all(requests).await;
        }
    }

    /// Asks `follower` where its replicas of the partitions `led` start, and tells their leaders.
    async fn request_log_starts(
        &self,
        follower: NodeId,
        led: &BTreeMap<TopicPartition, Arc<Partition>>,
    ) -> Result<(), ClientError> {
        let Some(connection) = self.connect_to(follower).await? else { return Ok(()) };
        let starts = log_starts(&connection, ListOffsetCaller::DEBUGGER_ID, led.keys()).await?;
        for (name, start) in starts {
            if let Some(partition) = led.get(&name) {
                partition.follower_starts_at(follower, start);
            }
        }
        Ok(())
    }
}

async fn wait_for_all(deletions: &[Deletion], outcomes: &mut [Option<Result<Offset, ErrorCode>>]) {
    let waiter = Arc::new(Waiter::default());
    let open: Vec<usize> =
        (0..deletions.len()).filter(|&index| outcomes[index].is_none()).collect();
    let mut entered = Entered::default();
    for &index in &open {
        entered.enter(&deletions[index].partition, Interest::LowWatermark, &waiter, index);
    }
    // Partitions that moved before the waiter was entered woke nobody, so begin with all.
    let mut moved = open.clone();
    loop {
        for index in moved {
            if outcomes[index].is_none() {
                outcomes[index] = deletions[index].outcome();
            }
        }
        if outcomes.iter().all(Option::is_some) {
            return;
        }
        moved = tokio::time::timeout(LOOK_AGAIN, waiter.moved()).await.unwrap_or(open.clone());
    }
}
