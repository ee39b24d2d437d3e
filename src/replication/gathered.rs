//! The response to a fetch while it is put together: reads each partition within the limits, and tells when there is
//! enough.

use std::sync::Arc;
use std::time::Duration;

use super::partition::{
    Comparisons, FetchPartition, FetchedPartition, Isolation, Partition, ReadLimits, Reader,
};
use super::waiters::Interest;
use ottla_log::ReadMode;
use ottla_meters::Flow;
use ottla_storage::{Offload, offload, offload_bulk};
use ottla_types::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset};

/// After reading this much, a fetch lets other tasks have its worker.
const YIELD_AFTER_BYTES: usize = 256 << 10;
/// Looking at a partition takes about as long as reading so much.
const PARTITION_BYTES: usize = 4 << 10;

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
    /// About the most that is held in memory of the answer; none to hold all of it. The rest is read when it is sent.
    pub held_bytes: Option<usize>,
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
    pub(super) fn reader(&self, since: Monotonic, comparisons: Comparisons) -> Reader {
        match self.replica {
            Some((node, broker_epoch)) => {
                Reader::Follower { node, broker_epoch, since, comparisons: Arc::new(comparisons) }
            }
            None => Reader::Consumer {
                isolation: self.isolation,
                rack: self.client_rack.clone(),
                every_batch: self.every_batch,
            },
        }
    }

    pub(super) fn interest(&self) -> Interest {
        if self.replica.is_some() { Interest::LogEnd } else { Interest::HighWatermark }
    }
}

/// One partition of the fetch.
struct Part {
    wanted: FetchPartition,
    found: Result<Arc<Partition>, ErrorCode>,
    /// The partition's count of wakes before its first read.
    wakes: u64,
    response: FetchedPartition,
    /// What counts towards `min_bytes`. It includes records that have come since the answer was read.
    ready_bytes: usize,
    /// The offset after these records.
    counted_to: Offset,
}

impl Part {
    /// Counts the records of `read`. If a limit has cut them short, waiting brings no more: they count as all that the
    /// reader asks of this partition.
    fn count(&mut self, read: &FetchedPartition) {
        self.ready_bytes += read.size_bytes();
        self.counted_to = read.next_offset;
        if read.has_more {
            self.ready_bytes = self.ready_bytes.max(self.wanted.max_bytes);
        }
    }

    fn is_urgent(&self, is_follower: bool) -> bool {
        // DeleteRecords may wait for a follower that still has records which its leader has dropped.
        let theirs = self.wanted.log_start_offset;
        self.response.is_urgent()
            || (is_follower && theirs != Offset::UNKNOWN && theirs < self.response.log_start_offset)
    }
}

/// The answers read so far.
pub(super) struct Gathered<'a> {
    spec: &'a FetchSpec,
    reader: Reader,
    offload: &'a dyn Offload,
    parts: Vec<Part>,
    size_bytes: usize,
    held_bytes: usize,
    ready_bytes: usize,
    is_urgent: bool,
    /// The work since other tasks had their turn.
    unyielded_bytes: usize,
}

impl<'a> Gathered<'a> {
    /// Begins without partitions. The fetch came at `since`.
    pub(super) fn new(spec: &'a FetchSpec, reader: Reader, offload: &'a dyn Offload) -> Self {
        Self {
            spec,
            reader,
            offload,
            parts: Vec::new(),
            size_bytes: 0,
            held_bytes: 0,
            ready_bytes: 0,
            is_urgent: false,
            unyielded_bytes: 0,
        }
    }

    /// Makes room for so many more partitions.
    pub(super) fn reserve(&mut self, count: usize) {
        self.parts.reserve(count);
    }

    /// Reads one more partition.
    pub(super) async fn add(
        &mut self,
        wanted: FetchPartition,
        found: Result<Arc<Partition>, ErrorCode>,
    ) {
        let response = FetchedPartition::failed(ErrorCode::None, None);
        let wakes = found.as_ref().map_or(0, |it| it.waiters().wakes(self.spec.interest()));
        self.parts.push(Part {
            wanted,
            found,
            wakes,
            response,
            ready_bytes: 0,
            counted_to: Offset::UNKNOWN,
        });
        self.read(self.parts.len() - 1).await;
    }

    pub(super) fn len(&self) -> usize {
        self.parts.len()
    }

    /// The partition with this index, if this node has it.
    pub(super) fn partition(&self, index: usize) -> Option<&Arc<Partition>> {
        self.parts[index].found.as_ref().ok()
    }

    /// True if the first read of the partition with this index may be out of date.
    pub(super) fn has_moved_since_added(&self, index: usize) -> bool {
        let Part { found, wakes, .. } = &self.parts[index];
        found.as_ref().is_ok_and(|it| it.waiters().wakes(self.spec.interest()) != *wakes)
    }

    /// True if the response should not wait any longer.
    pub(super) fn is_enough(&self) -> bool {
        self.is_urgent || self.ready_bytes >= self.spec.min_bytes
    }

    /// True if there is nothing to send yet, but records are on their way from remote storage.
    pub(super) fn has_only_loads(&self) -> bool {
        self.size_bytes == 0
            && !self.is_urgent
            && self.parts.iter().any(|part| part.response.loading.is_some())
    }

    /// Looks again at a partition that may have moved.
    pub(super) async fn refresh(&mut self, index: usize) {
        // A follower's offset is its acknowledgement, so it is read from no other.
        match self.spec.replica.is_none() && self.parts[index].response.size_bytes() > 0 {
            true => self.count_new(index).await,
            false => self.read(index).await,
        }
    }

    /// Reads a partition from its fetch offset on, in the place of its former answer.
    pub(super) async fn read(&mut self, index: usize) {
        let part = &mut self.parts[index];
        self.size_bytes -= part.response.size_bytes();
        self.held_bytes -= part.response.records.len();
        self.ready_bytes -= std::mem::take(&mut part.ready_bytes);
        let limits = ReadLimits {
            max_bytes: part
                .wanted
                .max_bytes
                .min(self.spec.max_bytes.saturating_sub(self.size_bytes)),
            at_least_one: self.size_bytes == 0,
            held_bytes: self.spec.held_bytes.map(|most| most.saturating_sub(self.held_bytes)),
        };
        self.yield_if_due().await;
        let part = &self.parts[index];
        let response = self.read_from(&part.found, &part.wanted, limits).await;
        self.size_bytes += response.size_bytes();
        self.held_bytes += response.records.len();
        self.unyielded_bytes += response.size_bytes();
        let part = &mut self.parts[index];
        part.count(&response);
        part.response = response;
        self.ready_bytes += part.ready_bytes;
        self.is_urgent |= part.is_urgent(self.spec.replica.is_some());
    }

    /// Counts the records that have come since the last look. Reading everything again at each append would take a core
    /// for each consumer that waits for a megabyte.
    async fn count_new(&mut self, index: usize) {
        self.yield_if_due().await;
        let part = &self.parts[index];
        let (fetch_offset, last_fetched_epoch) = (part.counted_to, LeaderEpoch::NONE);
        let wanted = FetchPartition { fetch_offset, last_fetched_epoch, ..part.wanted.clone() };
        let max_bytes = wanted.max_bytes.saturating_sub(part.ready_bytes);
        let limits = ReadLimits { max_bytes, at_least_one: max_bytes > 0, held_bytes: Some(0) };
        let new = self.read_from(&part.found, &wanted, limits).await;
        if new.is_urgent() {
            return self.read(index).await;
        }
        let part = &mut self.parts[index];
        self.ready_bytes -= part.ready_bytes;
        part.count(&new);
        self.ready_bytes += part.ready_bytes;
    }

    async fn yield_if_due(&mut self) {
        self.unyielded_bytes += PARTITION_BYTES;
        if self.unyielded_bytes >= YIELD_AFTER_BYTES {
            self.unyielded_bytes = 0;
            tokio::task::yield_now().await;
        }
    }

    /// Reads here what the page cache has, and everything else off the async workers.
    async fn read_from(
        &self,
        found: &Result<Arc<Partition>, ErrorCode>,
        wanted: &FetchPartition,
        limits: ReadLimits,
    ) -> FetchedPartition {
        let partition = match found {
            Ok(partition) => partition,
            Err(error) => return FetchedPartition::failed(*error, None),
        };
        if let Some(response) = partition.read(ReadMode::Cached, wanted, &self.reader, limits) {
            return response;
        }
        let acknowledges = self.spec.replica.is_some_and(|(node, _)| !partition.is_behind(node));
        let (partition, wanted, reader) =
            (Arc::clone(partition), wanted.clone(), self.reader.clone());
        let job = move || partition.read(ReadMode::Blocking, &wanted, &reader, limits);
        let read = match acknowledges {
            true => offload(self.offload, job).await,
            false => offload_bulk(self.offload, job).await,
        };
        read.ok()
            .flatten()
            .unwrap_or_else(|| FetchedPartition::failed(ErrorCode::KafkaStorageError, None))
    }

    /// Reads what was only counted, counts the traffic, and returns the answers.
    pub(super) async fn finish(mut self) -> Vec<FetchedPartition> {
        for index in 0..self.parts.len() {
            if self.parts[index].counted_to != self.parts[index].response.next_offset {
                self.read(index).await;
            }
        }
        let flow = if self.spec.replica.is_some() { Flow::Replicated } else { Flow::Consumed };
        for part in &self.parts {
            let Ok(partition) = &part.found else { continue };
            partition.traffic().count_fetch(part.response.error);
            if let size_bytes @ 1.. = part.response.size_bytes() {
                partition.pass(flow, size_bytes);
                if let Some((node, _)) = self.spec.replica {
                    partition.pace_sending(node, size_bytes);
                }
            }
        }
        self.parts.into_iter().map(|part| part.response).collect()
    }
}
