//! What happens at the source: producers, groups, retention, compaction, elections and failures.

use std::sync::Arc;
use std::time::Duration;

use ottla_types::{Offset, ProducerIdAndEpoch};
use parking_lot::Mutex;

use super::log::{Author, Remainder};
use super::{BROKERS, COMPACTED, PartitionName, Source};
use crate::mirror::plan::pick;
use crate::workload::TOPIC;

/// The groups that are not used in the cluster under test.
pub const MOVED_GROUPS: [&str; 2] = ["billing", "audit"];
/// Somebody commits an offset for this group there.
pub const COMMITTING_GROUP: &str = "manual";
/// This group gets a member there.
pub const JOINED_GROUP: &str = "shipping";

pub const GROUPS: [&str; 4] = [MOVED_GROUPS[0], MOVED_GROUPS[1], COMMITTING_GROUP, JOINED_GROUP];

/// The first ids of the first blocks: those that the cluster under test gives out, too.
const PRODUCERS: [i64; 10] = [0, 1, 1_000, 1_001, 2_000, 2_001, 3_000, 3_001, 4_000, 4_001];

/// The longest pause between two actions, in milliseconds.
const PAUSE_MS: u64 = 20;

const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);

/// The number of actions in each partition before the mirror starts.
const PAST: u32 = 40;

/// Fills the clients' topic, and goes on until everybody has moved.
pub async fn run(source: Arc<Mutex<Source>>, partitions: i32) {
    for _ in 0..partitions {
        source.lock().add_with_past(TOPIC);
    }
    let random = Arc::clone(&source.lock().random);
    let mut paused_until = Duration::ZERO;
    while !source.lock().is_abandoned() {
        source.lock().act(&mut paused_until);
        tokio::time::sleep(Duration::from_millis(1 + random.below(PAUSE_MS))).await;
    }
    // Kafka ends the transactions that its producers have left open.
    tokio::time::sleep(TRANSACTION_TIMEOUT).await;
    let mut source = source.lock();
    for name in source.names() {
        source.end_transactions(name);
    }
}

impl Source {
    /// Adds a partition that has been written to, compacted and perhaps shortened.
    fn add_with_past(&mut self, topic: &'static str) {
        let name = self.add_partition(topic);
        (0..PAST).for_each(|_| self.produce(name));
        (0..PAST / 4).for_each(|_| self.compact(name, u64::MAX));
        if self.random.below(2) == 0 {
            self.delete(name);
        }
    }

    fn act(&mut self, paused_until: &mut Duration) {
        let now = self.trace.now();
        let grown = self.topics.get(COMPACTED).map_or(0, |topic| topic.partitions.len() as u64);
        if grown < 2 && now >= self.plan.second_topic_at + Duration::from_secs(grown) {
            self.add_with_past(COMPACTED);
        }
        let name = pick(&*self.random, &self.names());
        let is_quiet = self.plan.quiet_at.is_some_and(|at| at <= now);
        match self.random.below(400) {
            0..40 => self.commit(name),
            40..60 => self.compact((COMPACTED, name.1), 20),
            60..63 => self.elect(name),
            63 => self.fail(),
            _ if is_quiet || now < *paused_until => self.end_transactions(name),
            64..70 if self.plan.deletes => self.delete(name),
            // A pause looks like the end.
            70 => *paused_until = now + Duration::from_millis(self.random.below(1_500)),
            _ => self.produce(name),
        }
    }

    fn produce(&mut self, name: PartitionName) {
        let id = pick(&*self.random, &PRODUCERS);
        // Each partition has its own choice, so that a new producer meets the same id in many states.
        let lot = (id / 1_000 + id % 2 + i64::try_from(name.1).unwrap()) % 4;
        // No real source has the high ids. But they meet those of the producers that begin there after the promotion.
        let id = id + pick(&*self.random, &[0, self.least_producer_id_there]);
        let producer = ProducerIdAndEpoch::new(id, if lot < 2 { 0 } else { 7 });
        let open = Vec::from_iter(self.partition_mut(name).log.open_transactions());
        match self.random.below(8) {
            0 => self.write(name, Author::Anonymous),
            1..4 if !open.is_empty() => self.end_transaction(name, pick(&*self.random, &open)),
            _ if lot % 2 == 0 => self.write(name, Author::Idempotent(producer)),
            _ => self.write(name, Author::Transactional(producer)),
        }
    }

    fn end_transactions(&mut self, name: PartitionName) {
        for producer in self.partition_mut(name).log.open_transactions() {
            self.end_transaction(name, producer);
        }
    }

    fn end_transaction(&mut self, name: PartitionName, producer: ProducerIdAndEpoch) {
        let (commit, now) = (self.random.below(3) > 0, self.timestamp());
        self.partition_mut(name).log.end_transaction(producer, commit, now);
        self.changed.notify_waiters();
    }

    fn commit(&mut self, name: PartitionName) {
        let end = self.partition_mut(name).log.end;
        let (group, offset) = (pick(&*self.random, &GROUPS), self.before(end, 10));
        let committed = self.groups.entry(group).or_default().entry(name).or_default();
        *committed = offset.max(*committed);
    }

    /// Compacts a batch among the last `offsets`.
    fn compact(&mut self, name: PartitionName, offsets: u64) {
        let Some(partition) = self.partition(name) else { return };
        let offset = self.before(partition.log.end, offsets);
        let remainder =
            pick(&*self.random, &[Remainder::Nothing, Remainder::Header, Remainder::Half]);
        self.partition_mut(name).log.compact(offset, remainder);
    }

    /// Moves the log's start: to its end, to a batch as retention does, or to any offset as
    /// DeleteRecords does.
    fn delete(&mut self, name: PartitionName) {
        // Nobody could tell that it has diverged, once the evidence is deleted. See `delete_evidence`.
        if self.has_diverged(name) {
            return;
        }
        let log = &self.partition(name).unwrap().log;
        let any = self.before(log.end, u64::MAX);
        let start = match self.random.below(4) {
            0 => log.end,
            1 => any,
            _ => log.entry_at(any).map_or(any, |entry| entry.header().base_offset),
        };
        let start = start.max(log.start);
        self.note(format_args!("{name:?} begins at {start}, and ends at {}", log.end));
        self.partition_mut(name).log.start = start;
        self.changed.notify_waiters();
    }

    /// One broker dies, and others take its partitions.
    fn fail(&mut self) {
        if self.live_brokers().count() < BROKERS.len() {
            return;
        }
        let broker = pick(&*self.random, &BROKERS);
        self.kill(broker, Duration::from_millis(1 + self.random.below(1_000)));
        for name in self.names() {
            if self.partition_mut(name).leader == broker {
                self.elect(name);
            }
        }
    }

    /// Draws an offset up to `end`, and at most `offsets` before it.
    fn before(&self, end: Offset, offsets: u64) -> Offset {
        let back = self.random.below(1 + offsets.min(end.0.unsigned_abs()));
        end.plus(-i64::try_from(back).unwrap())
    }
}
