//! Goes through the letters of a topic: partition by partition, the oldest first. The end is fixed at
//! the start, so a scan ends even if the records that it sends back die again at once.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::copying::page;
use crate::dead_letters::duplicates::{Fingerprint, SentRecords};
use crate::dead_letters::ledger::{Block, Ledger};
use crate::dead_letters::letter::{Letter, LetterId, Typed};
use crate::dead_letters::sources::{Permit, Sources};
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::options::ConsumerOptions;
use crate::reading::PageSize;
use ottla_record::Search;
use ottla_schema::reader::Reader;
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, Offset, PartitionId, TimestampMs, TopicName, TopicPartition};

const PAGE: PageSize = PageSize { records: 1_000, bytes: 512 << 10 };

/// A part of a dead-letter topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// This letter, even if it was sent back.
    One(LetterId),
    /// This letter and all later ones, in its partition and the following.
    From(LetterId),
}

impl Extent {
    /// The whole topic.
    pub fn all() -> Extent {
        Extent::From(LetterId::default())
    }

    /// The offsets of `log` that belong to it.
    fn within(self, partition: PartitionId, log: Range<Offset>) -> Range<Offset> {
        let (Extent::One(id) | Extent::From(id)) = self;
        match self {
            Extent::From(_) if partition > id.partition => log,
            _ if partition != id.partition => log.end..log.end,
            Extent::From(_) => log.start.max(id.offset)..log.end,
            Extent::One(_) => log.start.max(id.offset)..log.end.min(id.offset.plus(1)),
        }
    }
}

/// The letters to look at, or to send back.
#[derive(Clone)]
pub struct Selection {
    /// The dead-letter topic.
    pub topic: TopicName,
    pub extent: Extent,
    /// Only those of this share group. Several may use one topic.
    pub group: Option<String>,
    /// Only those that came from this topic.
    pub source: Option<TopicName>,
    /// Only those from this time on.
    pub since: Option<TimestampMs>,
    /// Only those whose record this finds.
    pub search: Option<Search>,
    /// True to include those that were sent back.
    pub with_redriven: bool,
}

impl Selection {
    /// All letters of a topic that were not sent back.
    pub fn of(topic: TopicName) -> Selection {
        let extent = Extent::all();
        Selection {
            topic,
            extent,
            group: None,
            source: None,
            since: None,
            search: None,
            with_redriven: false,
        }
    }

    fn takes_redriven(&self) -> bool {
        self.with_redriven || matches!(self.extent, Extent::One(_))
    }

    /// True if the letter is of its group and its source.
    fn names(&self, letter: &Letter) -> bool {
        let origin = letter.origin.as_ref();
        self.group.as_ref().is_none_or(|it| Some(it) == origin.map(|it| &it.group))
            && self.source.as_ref().is_none_or(|it| Some(it) == origin.map(|it| &it.source.topic))
    }

    /// The error for one letter that was not found.
    pub(super) fn missing(&self, id: LetterId) -> ClientFailure {
        let of = self.group.as_ref().map(|group| format!(" of group '{group}'"));
        let message = format!("'{}' has no dead letter {id}{}", self.topic, of.unwrap_or_default());
        ClientFailure::Refused { code: ErrorCode::ResourceNotFound, message: Some(message) }
    }
}

/// A scan. It keeps one page of letters in memory.
pub struct Scan {
    pub(super) cluster: Arc<Cluster>,
    pub(super) ledger: Ledger,
    pub(super) sources: Sources,
    pub(super) selection: Selection,
    pub(super) schemas: Option<(Reader, Typed)>,
    /// True to read the letters that were sent back too, and to add their records to `sent`.
    pub(super) is_redriving: bool,
    pub(super) sent: SentRecords,
    options: ConsumerOptions,
    /// What is not read yet. No span is empty.
    spans: VecDeque<(PartitionId, Range<Offset>)>,
    page: VecDeque<Letter>,
    unreadable: Vec<PartitionId>,
    unsearched: u64,
}

impl Scan {
    /// Finds the ends of the topic's partitions.
    pub async fn begin(
        cluster: &Arc<Cluster>,
        options: &ConsumerOptions,
        selection: Selection,
        permit: Option<Permit>,
    ) -> Result<Scan, ClientFailure> {
        // A share group may have been given a record of a transaction that is open or aborted.
        let options = ConsumerOptions { is_read_committed: false, ..options.clone() };
        let name = selection.topic.clone();
        // The client may know a deleted topic of this name.
        cluster.refresh(Some(std::slice::from_ref(&name)), false).await?;
        let topic = cluster.topic(&name, false).await?;
        let partitions: BTreeSet<TopicPartition> =
            topic.partitions.keys().map(|it| TopicPartition::new(name.clone(), it.0)).collect();
        let from = selection.since.map_or(LogPoint::Start, LogPoint::At);
        let (starts, offline) = cluster.log_offsets_and_offline(&partitions, from, false).await?;
        let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
        let (mut spans, mut unreadable) = (VecDeque::new(), Vec::new());
        for log in &partitions {
            let within = |span| selection.extent.within(log.partition, span);
            match (starts.get(log), ends.get(log)) {
                (Some(start), Some(end)) => spans.push_back((log.partition, within(*start..*end))),
                // No letter is that young.
                (None, Some(_)) if selection.since.is_some() && !offline.contains(log) => {}
                _ if within(Offset::ZERO..Offset(i64::MAX)).is_empty() => {}
                _ => unreadable.push(log.partition),
            }
        }
        spans.retain(|(_, span)| !span.is_empty());
        if let (Extent::One(_), Some(partition)) = (selection.extent, unreadable.first()) {
            let message = Some(format!("{name}-{partition} has no leader"));
            return Err(ClientFailure::Refused { code: ErrorCode::LeaderNotAvailable, message });
        }
        Ok(Scan {
            cluster: Arc::clone(cluster),
            ledger: Ledger::of(Arc::clone(cluster), options.clone(), (&name, &topic)),
            sources: Sources::new(Arc::clone(cluster), options.clone(), name, permit),
            selection,
            options,
            spans,
            page: VecDeque::new(),
            unreadable,
            unsearched: 0,
            schemas: None,
            is_redriving: false,
            sent: SentRecords::default(),
        })
    }

    /// Has a redrive encode the JSON of an edit, where consumers expect a schema.
    pub fn encode_edits(&mut self, schemas: Reader, typed: Typed) {
        self.schemas = Some((schemas, typed));
    }

    /// Takes the user's word that no source was deleted and created again since its
    /// letters were written. Otherwise a redrive skips those with only headers where it is in doubt.
    pub fn trust_sources(&mut self) {
        self.sources.are_trusted = true;
    }

    /// The topic in which a redrive notes the letters that it has sent back.
    pub fn ledger_topic(&self) -> &TopicName {
        self.ledger.topic()
    }

    /// The place at which the scan goes on; none at its end.
    pub fn position(&self) -> Option<LetterId> {
        let unread = self.spans.front();
        let unread = unread.map(|(it, span)| LetterId { partition: *it, offset: span.start });
        self.page.front().map(|letter| letter.id).or(unread)
    }

    /// The number of offsets that are left.
    pub fn left_offsets(&self) -> i64 {
        let unread: i64 = self.spans.iter().map(|(_, span)| span.end.since(span.start)).sum();
        unread + self.page.len() as i64
    }

    /// The partitions that are left out because they have no leader.
    pub fn unreadable(&self) -> &[PartitionId] {
        &self.unreadable
    }

    /// The number of letters so far that could not be searched, for lack of their originals.
    pub fn unsearched(&self) -> u64 {
        self.unsearched
    }

    /// Goes on a little, and returns the next letter if that was reached. So the caller can stop a scan
    /// that finds nothing for long.
    pub async fn step(&mut self) -> Result<Option<Letter>, ClientFailure> {
        let Some(mut letter) = self.page.pop_front() else {
            return self.read_page().await.map(|()| None);
        };
        if let Some(origin) = letter.origin.as_ref().filter(|_| !letter.is_copy) {
            letter.content = self.sources.original(origin, letter.written_at, &self.page).await?;
        }
        let Some(search) = &self.selection.search else { return Ok(Some(letter)) };
        self.unsearched += u64::from(letter.content.is_err());
        Ok(letter.is_found_by(search).then_some(letter))
    }

    /// Returns the letter of a scan for [`Extent::One`].
    pub async fn only(mut self, id: LetterId) -> Result<Letter, ClientFailure> {
        while self.position().is_some() {
            if let Some(letter) = self.step().await? {
                return Ok(letter);
            }
        }
        Err(self.selection.missing(id))
    }

    /// Counts the offsets of the extent that were not sent back. It reads no letter, so it does not know
    /// whose they are.
    pub async fn count_unsent(mut self) -> Result<i64, ClientFailure> {
        let mut count = self.left_offsets();
        for (partition, mut left) in self.spans {
            while !left.is_empty() {
                let first = LetterId { partition, offset: left.start };
                let end = left.end.min(Block::end(first));
                count -= self.ledger.block(first).await?.count(left.start..end);
                left.start = end;
            }
        }
        Ok(count)
    }

    pub(super) async fn fingerprint(
        &mut self,
        letter: &Letter,
    ) -> Result<Option<Fingerprint>, ClientFailure> {
        let Some(origin) = &letter.origin else { return Ok(None) };
        // This fetches the source's metadata.
        let checked = self.sources.check(&origin.source, Operation::Write).await?;
        Ok(checked.ok().map(|_| Fingerprint::of(letter, origin, &self.cluster.metadata())))
    }

    async fn read_page(&mut self) -> Result<(), ClientFailure> {
        let Some((partition, left)) = self.spans.pop_front() else { return Ok(()) };
        let first = LetterId { partition, offset: left.start };
        let sent = self.ledger.block(first).await?;
        let mut span = left.start..left.end.min(Block::end(first));
        let reads_redriven = self.selection.takes_redriven() || self.is_redriving;
        while !reads_redriven && !span.is_empty() && sent.has(span.start) {
            span.start = span.start.plus(1);
        }
        let log = TopicPartition { topic: self.selection.topic.clone(), partition };
        let (records, next) = match span.is_empty() {
            true => (Vec::new(), span.end),
            false => page(&self.cluster, &self.options, &log, &span, PAGE).await?,
        };
        for record in &records {
            let letter = Letter { is_redriven: sent.has(record.offset), ..Letter::of(record) };
            if !self.selection.names(&letter) {
                continue;
            }
            if self.selection.takes_redriven() || !letter.is_redriven {
                self.page.push_back(letter);
            } else if self.is_redriving
                && let Some(record) = self.fingerprint(&letter).await?
            {
                self.sent.add(record);
            }
        }
        if next < left.end {
            self.spans.push_front((partition, next..left.end));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn extent_is_cut_to_each_partitions_log() {
        let id = |text: &str| text.parse::<LetterId>().unwrap();
        for (extent, expected) in [
            (Extent::all(), Some(10..20)),
            (Extent::From(id("0:99")), Some(10..20)),
            (Extent::From(id("1:15")), Some(15..20)),
            (Extent::From(id("1:25")), None),
            (Extent::From(id("2:0")), None),
            (Extent::One(id("1:15")), Some(15..16)),
            (Extent::One(id("1:9")), None),
            (Extent::One(id("1:20")), None),
            (Extent::One(id("0:15")), None),
        ] {
            let span = extent.within(PartitionId(1), Offset(10)..Offset(20));
            let span = (!span.is_empty()).then_some(span.start.0..span.end.0);
            assert_eq!(span, expected, "{extent:?}");
        }
    }
}
