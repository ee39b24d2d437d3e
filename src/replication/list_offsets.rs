//! Finds offsets: first on this node's disks, then in remote storage for the partitions that have older records there.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;

use super::fetch::confirm_responses;
use super::partition::{ListOffset, ListOffsetCaller, ListedOffset, Lookup, Partition};
use super::replicas::Replicas;
use ottla_storage::offload_bulk;
use ottla_types::{ErrorCode, Monotonic, TopicPartition};

/// The number of a request's partitions for which remote storage is asked at a time.
const REMOTE_AT_A_TIME: usize = 8;
/// The longest wait for a new leader to learn what remote storage has. Other requests of the connection wait too.
const CLAIM_WAIT: Duration = Duration::from_secs(5);

impl Replicas {
    /// Finds an offset of a partition.
    pub async fn list_offset(
        &self,
        topic_partition: &TopicPartition,
        wanted: ListOffset,
    ) -> Result<ListedOffset, ErrorCode> {
        let mut listed = self.list_offsets(vec![(topic_partition.clone(), wanted)], None).await;
        listed.pop().unwrap_or(Err(ErrorCode::UnknownServerError))
    }

    /// Finds offsets, in the order given. What remote storage has not answered within `timeout` gets REQUEST_TIMED_OUT.
    /// The default is `remote.list.offsets.request.timeout.ms`.
    pub async fn list_offsets(
        &self,
        wanted: Vec<(TopicPartition, ListOffset)>,
        timeout: Option<Duration>,
    ) -> Vec<Result<ListedOffset, ErrorCode>> {
        let mut unconfirmed = Vec::new();
        if !self.context.host.may_answer() {
            let of_leaders = wanted
                .iter()
                .enumerate()
                .filter(|(_, (_, it))| it.caller != ListOffsetCaller::Debugger);
            unconfirmed.extend(of_leaders.filter_map(|(index, (name, _))| {
                let partition = self.partition(name).ok()?;
                partition.leadership_epoch().map(|epoch| (index, partition, epoch))
            }));
        }
        let mut listed = self.find_offsets(wanted, timeout).await;
        confirm_responses(&mut listed, unconfirmed).await;
        listed
    }

    async fn find_offsets(
        &self,
        wanted: Vec<(TopicPartition, ListOffset)>,
        timeout: Option<Duration>,
    ) -> Vec<Result<ListedOffset, ErrorCode>> {
        let (mut listed, mut open) = (Vec::with_capacity(wanted.len()), Vec::new());
        for (index, (name, wanted)) in wanted.into_iter().enumerate() {
            listed.push(match self.look_up(&name, wanted).await {
                Ok((_, Lookup::Listed(listed))) => Ok(listed),
                Ok((partition, lookup)) => {
                    open.push((index, partition, wanted, lookup));
                    Err(ErrorCode::RequestTimedOut)
                }
                Err(error) => Err(error),
            });
        }
        if open.is_empty() {
            return listed;
        }
        let timeout = timeout.unwrap_or_else(|| self.context.host.remote_list_offsets_timeout());
        let claimed_by = self.context.clock.monotonic().plus(CLAIM_WAIT.min(timeout / 2));
        let lookups = open.into_iter().map(|(index, partition, wanted, lookup)| async move {
            self.await_claim(&partition, claimed_by).await;
            (index, partition.look_up_remote(wanted, lookup).await)
        });
        let lookups = futures::stream::iter(lookups).buffer_unordered(REMOTE_AT_A_TIME);
        let mut answers = Box::pin(lookups.take_until(tokio::time::sleep(timeout)));
        while let Some((index, answer)) = answers.next().await {
            listed[index] = answer;
        }
        listed
    }

    async fn await_claim(&self, partition: &Arc<Partition>, deadline: Monotonic) {
        let left = deadline.since(self.context.clock.monotonic());
        tokio::time::timeout(left, partition.until_claimed()).await.unwrap_or_default();
    }

    /// Records that have to be read are read off the async workers.
    async fn look_up(
        &self,
        name: &TopicPartition,
        wanted: ListOffset,
    ) -> Result<(Arc<Partition>, Lookup), ErrorCode> {
        let partition = self.partition(name)?;
        let look_up = move || partition.look_up(wanted).map(|lookup| (partition, lookup));
        if !wanted.reads_records() {
            return look_up();
        }
        offload_bulk(&*self.offload, look_up).await.unwrap_or(Err(ErrorCode::KafkaStorageError))
    }
}
