//! Reads many partitions at once with a long poll (KIP-74), and waits for many acknowledgements at
//! once.

use std::sync::Arc;
use std::time::Duration;

use super::idle::IdleWatch;
use super::partition::{
    FetchPartition, FetchedPartition, Isolation, Partition, Produced, ReadLimits, Reader,
};
use super::replicas::Replicas;
use super::waiters::{Interest, Waiter};
use crate::meters::Flow;
use crate::types::{BrokerEpoch, ErrorCode, Monotonic, NodeId, Offset};

/// A whole fetch request.
#[derive(Debug, Clone)]
pub struct FetchSpec {
    /// The replica that fetches, and its incarnation; `None` for a consumer.
    pub replica: Option<(NodeId, BrokerEpoch)>,
    /// The longest wait for `min_bytes`.
    pub max_wait: Duration,
    /// The size at which the response is sent without waiting for more.
    pub min_bytes: usize,
    /// The largest size of the whole response. Its first batch is sent even if it is larger.
    pub max_bytes: usize,
    /// About the most that is held in memory of the answer. The rest is read when it is sent.
    pub held_bytes: usize,
    /// The consumer's isolation level.
    pub isolation: Isolation,
    /// The consumer's rack. `None` if its version of the protocol has no racks: then only leaders
    /// answer it.
    pub client_rack: Option<Arc<str>>,
    /// True to send a consumer also the batches that compaction left without records. Otherwise
    /// they are skipped if others follow: librdkafka gives up on a partition after eleven responses
    /// with nothing else.
    pub every_batch: bool,
    /// The partitions, in order of preference.
    pub partitions: Vec<FetchPartition>,
}

impl FetchSpec {
    /// The reader, whose fetch came at `since`. A fetch that has waited shows no newer progress than that.
    fn reader(&self, since: Monotonic) -> Reader {
        match self.replica {
            Some((node, broker_epoch)) => Reader::Follower { node, broker_epoch, since },
            None => Reader::Consumer {
                isolation: self.isolation,
                rack: self.client_rack.clone(),
                every_batch: self.every_batch,
            },
        }
    }

    fn interest(&self) -> Interest {
        if self.replica.is_some() { Interest::LogEnd } else { Interest::HighWatermark }
    }
}

/// The answers read so far.
struct Gathered<'a> {
    spec: &'a FetchSpec,
    reader: Reader,
    found: Vec<Result<Arc<Partition>, ErrorCode>>,
    answers: Vec<FetchedPartition>,
    size_bytes: usize,
    held_bytes: usize,
}

impl<'a> Gathered<'a> {
    fn read(replicas: &Replicas, spec: &'a FetchSpec, since: Monotonic) -> Self {
        let found =
            spec.partitions.iter().map(|wanted| replicas.partition(&wanted.topic_partition));
        let mut gathered = Gathered {
            spec,
            reader: spec.reader(since),
            found: found.collect(),
            answers: Vec::new(),
            size_bytes: 0,
            held_bytes: 0,
        };
        for index in 0..spec.partitions.len() {
            let answer = gathered.read_one(index);
            gathered.count(&answer);
            gathered.answers.push(answer);
        }
        gathered
    }

    fn count(&mut self, answer: &FetchedPartition) {
        self.size_bytes += answer.size_bytes();
        self.held_bytes += answer.records.len();
    }

    /// Reads one partition. Its former answer must not be counted any more.
    fn read_one(&self, index: usize) -> FetchedPartition {
        let wanted = &self.spec.partitions[index];
        let room = self.spec.max_bytes.saturating_sub(self.size_bytes);
        match &self.found[index] {
            Ok(partition) => {
                let max_bytes = wanted.max_bytes.min(room);
                let limits = ReadLimits {
                    max_bytes,
                    at_least_one: self.size_bytes == 0,
                    held_bytes: self.spec.held_bytes.saturating_sub(self.held_bytes),
                };
                partition.read(wanted, &self.reader, limits)
            }
            Err(error) => FetchedPartition::failed(*error, None),
        }
    }

    /// Reads those partitions again that have moved.
    fn refresh(&mut self, moved: &[usize]) {
        for &index in moved {
            let former = &self.answers[index];
            self.size_bytes -= former.size_bytes();
            self.held_bytes -= former.records.len();
            let answer = self.read_one(index);
            self.count(&answer);
            self.answers[index] = answer;
        }
    }

    /// Counts the traffic and returns the answers.
    fn hand_over(self) -> Vec<FetchedPartition> {
        let flow = if self.spec.replica.is_some() { Flow::Replicated } else { Flow::Consumed };
        for (found, answer) in self.found.iter().zip(&self.answers) {
            if let (Ok(partition), size_bytes @ 1..) = (found, answer.size_bytes()) {
                partition.pass(flow, size_bytes);
                if let Some((node, _)) = self.spec.replica {
                    partition.pace_sending(node, size_bytes);
                }
            }
        }
        self.answers
    }

    fn is_enough(&self) -> bool {
        self.size_bytes >= self.spec.min_bytes
            || self.answers.iter().any(FetchedPartition::is_urgent)
            || self.tells_log_start()
    }

    /// True if a follower still has records that its leader has dropped: DeleteRecords may wait for
    /// it.
    fn tells_log_start(&self) -> bool {
        let mut answers = self.spec.partitions.iter().zip(&self.answers);
        self.spec.replica.is_some()
            && answers.any(|(wanted, answer)| {
                wanted.log_start_offset != Offset::UNKNOWN
                    && wanted.log_start_offset < answer.log_start_offset
            })
    }
}

/// A waiter's entries in partitions, which are removed when the wait is over or given up.
pub(super) struct Entered(Vec<(Arc<Partition>, u64)>);

impl Entered {
    pub(super) fn enter<'a>(
        waiter: &Arc<Waiter>,
        interest: Interest,
        partitions: impl IntoIterator<Item = (usize, &'a Arc<Partition>)>,
    ) -> Self {
        let enter = |(index, partition): (usize, &Arc<Partition>)| {
            (Arc::clone(partition), partition.waiters().enter(interest, waiter, index))
        };
        Self(partitions.into_iter().map(enter).collect())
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
    /// partition has something urgent to report, or `max_wait` is over. The future may be dropped
    /// at any time.
    pub async fn fetch(&self, spec: FetchSpec) -> Vec<FetchedPartition> {
        self.fetch_since(&spec, self.context.clock.monotonic()).await
    }

    /// Does the same for a follower's session, without looking at its idle partitions. When some of them move, `join`
    /// returns those that the fetch does not have yet, and it goes on with them. They come last in the answer.
    pub async fn fetch_beside_idle(
        &self,
        mut spec: FetchSpec,
        idle: &IdleWatch,
        mut join: impl FnMut(&[usize]) -> Vec<FetchPartition>,
    ) -> Vec<FetchedPartition> {
        let since = self.context.clock.monotonic();
        let over = since.plus(spec.max_wait);
        loop {
            let joining = {
                let fetching = async {
                    if spec.partitions.is_empty() {
                        tokio::time::sleep(spec.max_wait).await;
                    }
                    self.fetch_since(&spec, since).await
                };
                tokio::pin!(fetching);
                loop {
                    let moved = tokio::select! {
                        biased;
                        fetched = &mut fetching => return fetched,
                        moved = idle.moved() => moved,
                    };
                    let joining = join(&moved);
                    if !joining.is_empty() {
                        break joining;
                    }
                }
            };
            spec.partitions.extend(joining);
            spec.max_wait = over.since(self.context.clock.monotonic());
        }
    }

    async fn fetch_since(&self, spec: &FetchSpec, since: Monotonic) -> Vec<FetchedPartition> {
        let mut gathered = Gathered::read(self, spec, since);
        if spec.max_wait.is_zero() || spec.partitions.is_empty() || gathered.is_enough() {
            return gathered.hand_over();
        }
        let waiter = Arc::new(Waiter::default());
        let partitions = gathered.found.iter().enumerate();
        let partitions =
            partitions.filter_map(|(index, found)| Some((index, found.as_ref().ok()?)));
        let _entered = Entered::enter(&waiter, spec.interest(), partitions);
        // Partitions that moved before the waiter was entered woke nobody, so begin with all.
        let mut moved: Vec<usize> = (0..spec.partitions.len()).collect();
        let over = tokio::time::sleep(spec.max_wait);
        tokio::pin!(over);
        loop {
            gathered.refresh(&moved);
            if gathered.is_enough() {
                return gathered.hand_over();
            }
            moved = tokio::select! {
                biased;
                moved = waiter.moved() => moved,
                () = &mut over => {
                    // There is nothing to read, but the high watermark may be new.
                    gathered.refresh(&Vec::from_iter(0..spec.partitions.len()));
                    return gathered.hand_over();
                }
            };
        }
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
        results
            .into_iter()
            .map(|result| result.unwrap_or(Err(ErrorCode::RequestTimedOut)))
            .collect()
    }
}

async fn wait_for_all(
    produced: &[(Arc<Partition>, Produced)],
    results: &mut [Option<Result<(), ErrorCode>>],
) {
    let waiter = Arc::new(Waiter::default());
    let open: Vec<usize> = (0..produced.len()).filter(|&index| results[index].is_none()).collect();
    let partitions = open.iter().map(|&index| (index, &produced[index].0));
    let _entered = Entered::enter(&waiter, Interest::HighWatermark, partitions);
    let synced = flush_where_needed(produced, &open);
    tokio::pin!(synced);
    let mut all_synced = false;
    let mut moved = open.clone();
    loop {
        for index in moved {
            if results[index].is_none() {
                let (partition, produced) = &produced[index];
                results[index] = partition.committed(produced);
            }
        }
        if results.iter().all(Option::is_some) {
            return;
        }
        moved = tokio::select! {
            biased;
            failed = &mut synced, if !all_synced => {
                all_synced = true;
                for index in failed {
                    results[index] = Some(Err(ErrorCode::KafkaStorageError));
                }
                open.clone()
            }
            moved = waiter.moved() => moved,
        };
    }
}

/// Syncs the records that must be synced before they are acknowledged. Returns those that could not
/// be.
async fn flush_where_needed(produced: &[(Arc<Partition>, Produced)], open: &[usize]) -> Vec<usize> {
    let flushes = open.iter().filter(|&&index| produced[index].0.flushes_before_ack());
    let flushes = flushes.map(|&index| async move {
        match produced[index].0.sync().await {
            Ok(()) => None,
            Err(_reported) => Some(index),
        }
    });
    futures::future::join_all(flushes).await.into_iter().flatten().collect()
}
