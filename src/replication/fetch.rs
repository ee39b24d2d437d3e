//! Reads many partitions at once with a long poll (KIP-74), and waits for many acknowledgements at
//! once.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Fuse, FutureExt, OptionFuture};
use smallvec::SmallVec;

use super::gathered::{FetchSpec, Gathered};
use super::idle::IdleWatch;
use super::partition::{Comparisons, FetchPartition, FetchedPartition, Partition, Produced};
use super::replicas::Replicas;
use super::waiters::{Interest, Waiter, WaiterKey, waking_together};
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic};

/// Nothing moves when a session or a confirmation expires, and a produce that waits holds up its whole connection.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// A waiter's entries in partitions, which are removed when the wait is over or given up.
#[derive(Default)]
pub(super) struct Entered(SmallVec<[(Arc<Partition>, WaiterKey); 1]>);

impl Entered {
    /// Has `waiter` woken with `index` when the partition moves.
    pub(super) fn enter(
        &mut self,
        partition: &Arc<Partition>,
        interest: Interest,
        waiter: &Arc<Waiter>,
        index: usize,
    ) {
        self.0.push((Arc::clone(partition), partition.waiters().enter(interest, waiter, index)));
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        for (partition, key) in &self.0 {
            partition.waiters().leave(*key);
        }
    }
}

impl Replicas {
    /// Answers a fetch, in the order of its partitions. Waits until there are `min_bytes`, a
    /// partition has something urgent to report, or `max_wait` is over. A fetch that has nothing yet waits for
    /// records from remote storage until `remote.fetch.max.wait.ms`, if that is longer. The future may be dropped at any
    /// time.
    pub async fn fetch(&self, spec: FetchSpec) -> Vec<FetchedPartition> {
        self.fetch_beside_idle(spec, None, |_| Vec::new()).await
    }

    /// Does the same for a session, without looking at its idle partitions. When some of them move, `join`
    /// returns those that the fetch does not have yet, and it goes on with them. They come last in the answer.
    pub async fn fetch_beside_idle(
        &self,
        spec: FetchSpec,
        idle: Option<&IdleWatch>,
        join: impl FnMut(&[usize]) -> Vec<FetchPartition>,
    ) -> Vec<FetchedPartition> {
        self.fetch_comparing(spec, Comparisons::new(), idle, join).await
    }

    /// Does the same, and reports a divergence that only a follower's [`crate::Comparison`] shows.
    pub async fn fetch_comparing(
        &self,
        mut spec: FetchSpec,
        comparisons: Comparisons,
        idle: Option<&IdleWatch>,
        mut join: impl FnMut(&[usize]) -> Vec<FetchPartition>,
    ) -> Vec<FetchedPartition> {
        let over = tokio::time::sleep(spec.max_wait);
        tokio::pin!(over);
        let mut joining = std::mem::take(&mut spec.partitions);
        let waits = !spec.max_wait.is_zero() && (!joining.is_empty() || idle.is_some());
        let since = self.context.clock.monotonic();
        let mut gathered = Gathered::new(&spec, spec.reader(since, comparisons), &*self.offload);
        let (waiter, mut entered) = (Arc::new(Waiter::default()), Entered::default());
        let mut moved = Vec::new();
        loop {
            let known = gathered.len();
            gathered.reserve(joining.len());
            // A follower's offsets raise high watermarks.
            waking_together(pin!(async {
                for wanted in joining.drain(..) {
                    let found = self.partition(&wanted.topic_partition);
                    gathered.add(wanted, found).await;
                }
            }))
            .await;
            if !waits || gathered.is_enough() {
                break;
            }
            entered.0.reserve(gathered.len() - known);
            for index in known..gathered.len() {
                if let Some(partition) = gathered.partition(index) {
                    entered.enter(partition, spec.interest(), &waiter, index);
                }
                // What moved before the waiter was entered woke nobody.
                if gathered.has_moved_since_added(index) {
                    moved.push(index);
                }
            }
            for index in moved.drain(..) {
                gathered.refresh(index).await;
            }
            if gathered.is_enough() {
                break;
            }
            let mut numbers = Vec::new();
            tokio::select! {
                biased;
                () = &mut over => {
                    // There is not enough to read, but the high watermark may be new.
                    for index in 0..gathered.len() {
                        gathered.read(index).await;
                    }
                    break;
                }
                indexes = waiter.moved() => moved = indexes,
                Some(woken) = OptionFuture::from(idle.map(IdleWatch::moved)) => numbers = woken,
            }
            // One Produce moves partitions of both kinds, and one response shall have them all.
            moved.extend(waiter.take_moved());
            numbers.extend(idle.map(IdleWatch::take_moved).unwrap_or_default());
            for index in moved.drain(..) {
                gathered.refresh(index).await;
            }
            if !numbers.is_empty() {
                joining = join(&numbers);
            }
        }
        if gathered.has_only_loads() {
            Box::pin(self.await_loads(&mut gathered, since)).await;
        }
        gathered.finish().await
    }

    /// Waits until a fetch that came at `since` has some records, or none are on their way from remote storage any more.
    async fn await_loads(&self, gathered: &mut Gathered<'_>, since: Monotonic) {
        let deadline = since.plus(self.context.host.remote_fetch_wait());
        let (waiter, mut entered) = (Arc::new(Waiter::default()), Entered::default());
        // What moved before the waiter was entered woke nobody, so begin with all.
        let mut moved: Vec<usize> = (0..gathered.len()).collect();
        for &index in &moved {
            if let Some(partition) = gathered.partition(index) {
                entered.enter(partition, Interest::HighWatermark, &waiter, index);
            }
        }
        loop {
            for index in moved {
                gathered.read(index).await;
            }
            let left = deadline.since(self.context.clock.monotonic());
            if left.is_zero() || !gathered.has_only_loads() {
                return;
            }
            let Ok(next) = tokio::time::timeout(left, waiter.moved()).await else { return };
            moved = next;
        }
    }

    /// Answers a fetch with what is at hand. It does not even wait for remote storage.
    pub async fn fetch_at_hand(&self, mut spec: FetchSpec) -> Vec<FetchedPartition> {
        let partitions = std::mem::take(&mut spec.partitions);
        let reader = spec.reader(self.context.clock.monotonic(), Comparisons::new());
        let mut gathered = Gathered::new(&spec, reader, &*self.offload);
        for wanted in partitions {
            let found = self.partition(&wanted.topic_partition);
            gathered.add(wanted, found).await;
        }
        gathered.finish().await
    }

    /// Waits until all produced records may be acknowledged, each as its `acks` asks. The results
    /// are in the order given, with REQUEST_TIMED_OUT for records that took too long. The future
    /// may be dropped at any time.
    pub async fn wait_committed(
        &self,
        produced: Vec<(Arc<Partition>, Produced)>,
        timeout: Duration,
    ) -> Vec<Result<(), ErrorCode>> {
        let mut results: Vec<Option<Result<(), ErrorCode>>> =
            produced.iter().map(|(partition, produced)| partition.committed(produced)).collect();
        if results.iter().any(Option::is_none) {
            let waiting = wait_for_all(&produced, &mut results);
            // Records that are still open have timed out.
            tokio::time::timeout(timeout, waiting).await.unwrap_or_default();
        }
        let timed_out = Err(ErrorCode::RequestTimedOut);
        let mut results: Vec<_> = results.into_iter().map(|it| it.unwrap_or(timed_out)).collect();
        let all = produced.into_iter().enumerate();
        let unconfirmed = all.filter(|(_, (partition, it))| partition.needs_confirmation(it));
        let unconfirmed =
            unconfirmed.map(|(index, (partition, it))| (index, partition, it.leader_epoch));
        confirm_responses(&mut results, unconfirmed.collect()).await;
        results
    }
}

/// Fails the results at these indexes whose leader epochs are not confirmed (rule `outage`).
pub(super) async fn confirm_responses<T>(
    results: &mut [Result<T, ErrorCode>],
    mut unconfirmed: Vec<(usize, Arc<Partition>, LeaderEpoch)>,
) {
    unconfirmed.retain(|(index, ..)| results[*index].is_ok());
    let confirmations =
        unconfirmed.into_iter().map(|(index, partition, leader_epoch)| async move {
            Some((index, partition.confirm_response(leader_epoch).await.err()?))
        });
    for (index, error) in futures::future::join_all(confirmations).await.into_iter().flatten() {
        results[index] = Err(error);
    }
}

async fn wait_for_all(
    produced: &[(Arc<Partition>, Produced)],
    results: &mut [Option<Result<(), ErrorCode>>],
) {
    let waiter = Arc::new(Waiter::default());
    let open: Vec<usize> = (0..produced.len()).filter(|&index| results[index].is_none()).collect();
    let mut entered = Entered::default();
    for &index in &open {
        let (partition, produced) = &produced[index];
        entered.enter(partition, Interest::Committed(produced.next_offset), &waiter, index);
    }
    // `flush.messages` may become 1 during the wait.
    let mut flushing = BTreeSet::new();
    let synced = Fuse::terminated();
    let look_again = tokio::time::sleep(LOOK_AGAIN);
    tokio::pin!(synced, look_again);
    let mut moved = open;
    loop {
        let flushing_before = flushing.len();
        for index in moved {
            let (partition, produced) = &produced[index];
            results[index] = results[index].or_else(|| partition.committed(produced));
            if results[index].is_none() && partition.flushes_before_ack() {
                flushing.insert(index);
            }
        }
        if results.iter().all(Option::is_some) {
            return;
        }
        if flushing.len() > flushing_before {
            synced.set(flush_all(produced, flushing.clone()).fuse());
        }
        moved = tokio::select! {
            biased;
            failed = &mut synced => {
                for index in failed {
                    results[index].get_or_insert(Err(ErrorCode::KafkaStorageError));
                }
                flushing.iter().copied().collect()
            }
            moved = waiter.moved() => moved,
            () = &mut look_again => {
                look_again.set(tokio::time::sleep(LOOK_AGAIN));
                (0..produced.len()).collect()
            }
        };
    }
}

/// Syncs the records at `indexes`. Returns those that could not be synced.
async fn flush_all(
    produced: &[(Arc<Partition>, Produced)],
    indexes: BTreeSet<usize>,
) -> Vec<usize> {
    let flushes = indexes.into_iter().map(|index| async move {
        match produced[index].0.sync().await {
            Ok(()) => None,
            Err(_reported) => Some(index),
        }
    });
    futures::future::join_all(flushes).await.into_iter().flatten().collect()
}
