//! Remembers which letters were sent back, in a compacted topic beside theirs.
//!
//! Committed offsets would not do: they expire, and a search sends letters from anywhere. So a record
//! here has one bit for each letter of a *block* of offsets. Its key is `topic id:partition:first
//! offset`, so a dead-letter topic that is created anew begins with nothing. Bits are only ever set.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::admin::NewTopic;
use crate::cluster::Cluster;
use crate::copying::page;
use crate::dead_letters::letter::{LEDGER_SUFFIX, LetterId};
use crate::dead_letters::sources::describe;
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::metadata::TopicMetadata;
use crate::options::ConsumerOptions;
use crate::producer::ProducerRecord;
use crate::reading::PageSize;
use ottla_types::{ErrorCode, Monotonic, Offset, PartitionId, TopicId, TopicName, TopicPartition};

const BLOCK_BYTES: usize = 512;
const BLOCK_OFFSETS: i64 = 8 * BLOCK_BYTES as i64;
/// The most blocks in memory: 1 MiB, for 8 million letters. For others the topic is read again.
const MAX_BLOCKS: usize = 2_048;
/// What others have sent back is known after this time.
const FRESH: Duration = Duration::from_secs(1);
const PAGE: PageSize = PageSize { records: 2_000, bytes: 512 << 10 };

/// The letters of one block that were sent back.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Block(Vec<u8>);

impl Block {
    /// The first letter of the block that has this one.
    fn first(id: LetterId) -> LetterId {
        LetterId { offset: Offset(id.offset.0 - id.offset.0 % BLOCK_OFFSETS), ..id }
    }

    /// The offset after the block that has this letter.
    pub fn end(id: LetterId) -> Offset {
        Block::first(id).offset.plus(BLOCK_OFFSETS)
    }

    fn bit(offset: Offset) -> (usize, u8) {
        let index = usize::try_from(offset.0 % BLOCK_OFFSETS).unwrap_or(0);
        (index / 8, 1 << (index % 8))
    }

    pub fn has(&self, offset: Offset) -> bool {
        let (byte, mask) = Block::bit(offset);
        self.0.get(byte).is_some_and(|bits| bits & mask != 0)
    }

    /// The number of those in `span`, which lies within this block.
    pub fn count(&self, span: Range<Offset>) -> i64 {
        match span.end.since(span.start) {
            BLOCK_OFFSETS => self.0.iter().map(|bits| i64::from(bits.count_ones())).sum(),
            _ => (span.start.0..span.end.0).map(|it| i64::from(self.has(Offset(it)))).sum(),
        }
    }

    fn add(&mut self, offset: Offset) {
        let (byte, mask) = Block::bit(offset);
        self.0.resize(self.0.len().max(byte + 1), 0);
        self.0[byte] |= mask;
    }

    fn add_all(&mut self, bits: &[u8]) {
        self.0.resize(self.0.len().max(bits.len().min(BLOCK_BYTES)), 0);
        self.0.iter_mut().zip(bits).for_each(|(own, other)| *own |= other);
    }
}

/// The blocks from `from` on, as many as fit. Scans go upwards, so those furthest ahead are dropped.
#[derive(Debug, Default)]
struct Blocks {
    from: LetterId,
    /// The first block that was dropped.
    until: Option<LetterId>,
    known: BTreeMap<LetterId, Block>,
}

impl Blocks {
    fn covers(&self, first: LetterId) -> bool {
        self.from <= first && self.until.is_none_or(|until| first < until)
    }

    fn add(&mut self, first: LetterId, bits: &[u8]) {
        if self.covers(first) {
            self.known.entry(first).or_default().add_all(bits);
        }
        if self.known.len() > MAX_BLOCKS {
            self.until = self.known.pop_last().map(|(dropped, _)| dropped);
        }
    }
}

/// The ledger of one dead-letter topic.
#[derive(Debug)]
pub(super) struct Ledger {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    log: TopicPartition,
    letters: TopicId,
    replication_factor: Option<i16>,
    blocks: Blocks,
    /// The next offset to read; none before the topic was found.
    next: Option<Offset>,
    read_at: Option<Monotonic>,
}

impl Ledger {
    pub fn of(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        (name, topic): (&TopicName, &TopicMetadata),
    ) -> Ledger {
        let replicas = topic.partitions.values().map(|it| it.replicas.len()).min();
        Ledger {
            cluster,
            options,
            log: TopicPartition::new(format!("{name}{LEDGER_SUFFIX}").as_str(), 0),
            letters: topic.id,
            replication_factor: replicas.and_then(|count| i16::try_from(count).ok()),
            blocks: Blocks::default(),
            next: None,
            read_at: None,
        }
    }

    pub fn topic(&self) -> &TopicName {
        &self.log.topic
    }

    /// Returns the block that has this letter.
    pub async fn block(&mut self, id: LetterId) -> Result<Block, ClientFailure> {
        let first = Block::first(id);
        let now = self.cluster.clock().monotonic();
        if self.read_at.is_none_or(|at| now.since(at) >= FRESH) {
            self.catch_up().await.map_err(|failure| self.explain(failure))?;
            self.read_at = Some(now);
        }
        if !self.blocks.covers(first) {
            (self.blocks, self.next) = (Blocks { from: first, ..Blocks::default() }, None);
            self.catch_up().await.map_err(|failure| self.explain(failure))?;
        }
        Ok(self.blocks.known.get(&first).cloned().unwrap_or_default())
    }

    /// Creates the topic, unless it is there.
    pub async fn create(&self) -> Result<(), ClientFailure> {
        if self.next.is_some() {
            return Ok(());
        }
        // The segment that is written is not compacted, and every scan reads all of it.
        let configs = [("cleanup.policy", "compact"), ("segment.bytes", "1048576")];
        let topic = NewTopic {
            name: self.log.topic.to_string(),
            partitions: Some(1),
            replication_factor: self.replication_factor,
            assignment: Vec::new(),
            configs: configs.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        };
        match self.cluster.create_topic(&topic).await {
            Err(failure) if failure.code() != Some(ErrorCode::TopicAlreadyExists) => {
                Err(self.explain(failure))
            }
            _ => Ok(()),
        }
    }

    /// Returns the records that note these letters. Each has its whole block, since compaction keeps only
    /// the last.
    pub async fn notes(
        &mut self,
        sent: &BTreeSet<LetterId>,
    ) -> Result<Vec<ProducerRecord>, ClientFailure> {
        let firsts: BTreeSet<LetterId> = sent.iter().copied().map(Block::first).collect();
        let mut notes = Vec::new();
        self.read_at = None;
        for first in firsts {
            let mut block = self.block(first).await?;
            for id in sent.range(first..LetterId { offset: Block::end(first), ..first }) {
                block.add(id.offset);
            }
            self.blocks.add(first, &block.0);
            notes.push(note(format!("{}:{first}", self.letters), block.0.into()));
        }
        Ok(notes)
    }

    /// A record that notes nothing. Writing it shows that notes can be written.
    pub fn probe() -> ProducerRecord {
        note("probe".to_owned(), Bytes::new())
    }

    /// Adds to a failure what this topic is, which the user has not named.
    pub fn explain(&self, failure: ClientFailure) -> ClientFailure {
        let ClientFailure::Refused { code, message } = failure else { return failure };
        let why = message.unwrap_or_else(|| code.message().to_owned());
        let message = format!(
            "cannot use the topic '{}', which remembers the dead letters that were redriven: {}",
            self.log.topic,
            why.trim_end_matches('.')
        );
        ClientFailure::Refused { code, message: Some(message) }
    }

    async fn catch_up(&mut self) -> Result<(), ClientFailure> {
        let mut next = match self.next {
            Some(next) => next,
            None if self.exists().await? => self.offset(LogPoint::Start).await?,
            None => return Ok(()),
        };
        let end = self.offset(LogPoint::End).await?;
        let prefix = format!("{}:", self.letters);
        while next < end {
            let span = next..end;
            let (records, after) =
                page(&self.cluster, &self.options, &self.log, &span, PAGE).await?;
            for record in records {
                let key = record.key.as_deref().and_then(|key| std::str::from_utf8(key).ok());
                let first = key.and_then(|key| key.strip_prefix(&prefix)?.parse().ok());
                if let (Some(first), Some(bits)) = (first, record.value) {
                    self.blocks.add(first, &bits);
                }
            }
            next = after;
        }
        self.next = Some(next);
        Ok(())
    }

    async fn exists(&self) -> Result<bool, ClientFailure> {
        Ok(describe(&self.cluster, &self.log.topic).await?.is_some())
    }

    async fn offset(&self, point: LogPoint) -> Result<Offset, ClientFailure> {
        let partitions = BTreeSet::from([self.log.clone()]);
        let offsets = self.cluster.log_offsets(&partitions, point, false).await?;
        let leaderless =
            ClientFailure::Refused { code: ErrorCode::LeaderNotAvailable, message: None };
        offsets.into_values().next().ok_or(leaderless)
    }
}

fn note(key: String, bits: Bytes) -> ProducerRecord {
    ProducerRecord {
        partition: Some(PartitionId(0)),
        key: Some(key.into()),
        value: Some(bits),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(offset: i64) -> LetterId {
        LetterId { partition: PartitionId(0), offset: Offset(offset) }
    }

    #[test]
    fn block_has_the_letters_of_all_its_notes() {
        let (mut one, mut other) = (Block::default(), Block::default());
        one.add(Offset(4_096));
        other.add(Offset(4_105));
        other.add(Offset(8_191));
        one.add_all(&other.0);
        one.add_all(&[]);
        let sent: Vec<i64> = (4_096..8_192).filter(|it| one.has(Offset(*it))).collect();
        assert_eq!(sent, [4_096, 4_105, 8_191]);
        assert_eq!([4_096, 4_097].map(|from| one.count(Offset(from)..Offset(8_192))), [3, 2]);
        assert_eq!((Block::first(id(8_191)), Block::end(id(8_191))), (id(4_096), Offset(8_192)));
        one.add_all(&[0; 9_999]);
        assert_eq!(one.0.len(), BLOCK_BYTES);
    }

    #[test]
    fn blocks_that_do_not_fit_are_known_to_be_missing() {
        let first = |index: usize| id(index as i64 * BLOCK_OFFSETS);
        let mut blocks = Blocks { from: first(5), ..Blocks::default() };
        for index in (0..2 * MAX_BLOCKS).rev().chain(0..2 * MAX_BLOCKS) {
            blocks.add(first(index), &[1]);
        }
        assert_eq!(blocks.known.len(), MAX_BLOCKS);
        for index in 0..2 * MAX_BLOCKS {
            let is_kept = (5..5 + MAX_BLOCKS).contains(&index);
            assert_eq!(blocks.covers(first(index)), is_kept, "{index}");
            assert_eq!(blocks.known.contains_key(&first(index)), is_kept, "{index}");
        }
    }
}
