//! The partitions that letters came from, and the originals of letters that have only headers.
//!
//! Whoever may write to a dead-letter topic can name any source. So each one is checked before it is
//! read or written.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::dead_letters::letter::{Content, LEDGER_SUFFIX, Letter, Obstacle, Origin};
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::options::ConsumerOptions;
use crate::timeline::TimelinePart;
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponseTopic,
};
use ottla_protocol::own::describe_timeline::{DescribedEvent, TOPIC_CREATED, TOPIC_DELETED};
use ottla_protocol::own::{GROUP_HISTORY, SCHEMAS};
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicId, TopicName, TopicPartition};

/// The most sources that are remembered.
const MAX_SOURCES: usize = 4_096;
/// The originals of the next letters are read along, if they are within so many offsets and bytes.
const NEAR_OFFSETS: i64 = 2_000;
const NEAR_BYTES: usize = 512 << 10;
/// The most bytes of originals that wait for their letters.
const AHEAD_BYTES: usize = 1 << 20;
/// By default brokers take no record that is dated further ahead (`message.timestamp.after.max.ms`).
const MAX_AHEAD_MS: i64 = 3_600_000;
/// The most by which a producer's clock is taken to be ahead, where timestamps are the only evidence.
const CLOCK_SKEW_MS: i64 = 1_000;
/// The most by which two nodes' clocks are taken to differ. Nodes report a difference of 5 s.
const NODE_SKEW_MS: i64 = 3_600_000;
const EVENTS_PER_PAGE: i32 = 1_000;

/// Tells whether the user may read or write a topic. It is for a node that acts for a user: a broker of
/// 0.3.0 would not refuse.
pub type Permit = Arc<dyn Fn(Operation, &str) -> bool + Send + Sync>;

/// The result for one letter, unless the cluster failed.
pub(super) type Checked<T> = Result<Result<T, Obstacle>, ClientFailure>;

pub(super) struct Sources {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    letters: TopicName,
    permit: Option<Permit>,
    /// True if the user says that no source was created again.
    pub are_trusted: bool,
    /// For each source that can be used, an offset before which everything is deleted.
    known: BTreeMap<TopicPartition, Result<Offset, Obstacle>>,
    /// For each source that was asked about, why it may be another than that of its letters: of the early
    /// ones (true), or of the others.
    doubts: BTreeMap<(TopicId, bool), Option<&'static str>>,
    ahead: BTreeMap<(TopicPartition, Offset), (TimestampMs, Content)>,
    ahead_bytes: usize,
}

impl Sources {
    /// The sources of the letters in the topic `letters`.
    pub fn new(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        letters: TopicName,
        permit: Option<Permit>,
    ) -> Sources {
        let (known, ahead) = (BTreeMap::new(), BTreeMap::new());
        Sources {
            cluster,
            options,
            letters,
            permit,
            are_trusted: false,
            known,
            doubts: BTreeMap::new(),
            ahead,
            ahead_bytes: 0,
        }
    }

    /// Checks that a source can be read or written. Returns an offset before which it has nothing.
    pub async fn check(
        &mut self,
        source: &TopicPartition,
        operation: Operation,
    ) -> Checked<Offset> {
        if self.permit.as_ref().is_some_and(|permit| !permit(operation, &source.topic)) {
            return Ok(Err(forbidden(source, operation)));
        }
        if let Some(known) = self.known.get(source) {
            return Ok(known.clone());
        }
        let found = match describe(&self.cluster, &source.topic).await {
            Err(failure) if failure.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                Err(forbidden(source, operation))
            }
            described => judge(source, &self.letters, described?.as_ref()),
        };
        if found.is_ok() {
            // The client may know a deleted topic of this name.
            self.cluster.refresh(Some(std::slice::from_ref(&source.topic)), false).await?;
        }
        if self.known.len() >= MAX_SOURCES {
            self.known.clear();
            self.doubts.clear();
        }
        let found = found.map(|()| Offset::ZERO);
        self.known.insert(source.clone(), found.clone());
        Ok(found)
    }

    /// Returns the original of a letter that was written at `written_at`. `next` are the letters after it.
    pub async fn original(
        &mut self,
        origin: &Origin,
        written_at: TimestampMs,
        next: &VecDeque<Letter>,
    ) -> Checked<Content> {
        let Origin { source, offset, .. } = origin;
        let start = match self.check(source, Operation::Read).await? {
            Ok(start) => start,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        let key = (source.clone(), *offset);
        if *offset >= start && !self.ahead.contains_key(&key) {
            match self.read(origin, next).await {
                Err(failure) if failure.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    self.learn_start(source).await?;
                }
                Err(failure) if failure.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                    return Ok(Err(forbidden(source, Operation::Read)));
                }
                read => read?,
            }
        }
        let Some((timestamp, content)) = self.ahead.remove(&key) else {
            return Ok(Err(Obstacle::Gone(key.0, key.1)));
        };
        self.ahead_bytes -= content.size_bytes();
        // After the read: the topic may be created anew during a scan.
        Ok(match is_replaced(written_at, (self.topic_id(source), timestamp)) {
            true => Err(Obstacle::Replaced(key.0, key.1)),
            false => Ok(content),
        })
    }

    fn topic_id(&self, source: &TopicPartition) -> TopicId {
        self.cluster.metadata().topics.get(&source.topic).map_or(TopicId::ZERO, |it| it.id)
    }

    /// Says why the source may be another topic than the one in which a letter's record died. Timestamps can show
    /// that a record is another, but never that it is the same: a new topic may be filled with old records.
    pub async fn doubt(
        &mut self,
        source: &TopicPartition,
        written_at: TimestampMs,
    ) -> Result<Option<&'static str>, ClientFailure> {
        let id = self.topic_id(source);
        let created_at = match id.creation_time() {
            _ if self.are_trusted => return Ok(None),
            None => return Ok(Some("its source does not tell when it was created")),
            Some(at) if at > written_at => return Ok(Some("its source was created after it")),
            Some(at) => at,
        };
        let early = is_early(written_at, created_at).then_some(created_at);
        if let Some(known) = self.doubts.get(&(id, early.is_some())) {
            return Ok(*known);
        }
        let found = doubt_from_timeline(&self.cluster, &source.topic, early).await?;
        self.doubts.insert((id, early.is_some()), found);
        Ok(found)
    }

    /// Reads an original, and those of the next letters that lie near it: records often die in runs.
    async fn read(
        &mut self,
        origin: &Origin,
        next: &VecDeque<Letter>,
    ) -> Result<(), ClientFailure> {
        let Origin { source, offset: first, .. } = origin;
        let wanted = near(origin, next);
        let span = *first..wanted.last().unwrap_or(first).plus(1);
        let (ahead, ahead_bytes, mut read_bytes) = (&mut self.ahead, &mut self.ahead_bytes, 0);
        let keep = |record: ConsumedRecord| {
            let key = (source.clone(), record.offset);
            if wanted.contains(&record.offset) && !ahead.contains_key(&key) {
                *ahead_bytes += record.size_bytes();
                ahead.insert(key, (record.timestamp, Content::of(&record)));
            }
            read_bytes += record.size_bytes();
            match read_bytes >= NEAR_BYTES || *ahead_bytes >= AHEAD_BYTES {
                true => ControlFlow::Break(record.offset),
                false => ControlFlow::Continue(()),
            }
        };
        self.cluster.visit_records(source, span, &self.options, keep).await.map(|_| ())
    }

    /// Asks where a source begins, so that the letters before that cost no request each.
    async fn learn_start(&mut self, source: &TopicPartition) -> Result<(), ClientFailure> {
        let partitions = BTreeSet::from([source.clone()]);
        let starts = self.cluster.log_offsets(&partitions, LogPoint::Start, false).await?;
        self.known.extend(starts.into_iter().map(|(source, start)| (source, Ok(start))));
        Ok(())
    }
}

/// True if a record, with its topic's id and its timestamp, may be another than the one that died. A letter
/// names its source only by name. It cannot have a further header for the id: 0.3.0 would take that letter
/// for the copy of an empty record, and send that back.
fn is_replaced(written_at: TimestampMs, (topic_id, timestamp): (TopicId, TimestampMs)) -> bool {
    let ahead_ms = timestamp.0.saturating_sub(written_at.0);
    match topic_id.creation_time() {
        Some(created_at) => created_at > written_at || ahead_ms > MAX_AHEAD_MS,
        None => ahead_ms > CLOCK_SKEW_MS,
    }
}

/// True if a letter may be older than a topic, even if it seems newer: a broker's clock dates the one, and
/// a controller's the other.
pub(super) fn is_early(written_at: TimestampMs, created_at: TimestampMs) -> bool {
    written_at.0.saturating_sub(created_at.0) <= NODE_SKEW_MS
}

/// Says why a topic may not be the first of its name. `early` is the time of its creation, if the letter
/// is early. Then it is not enough that the timeline has no deletion: it must not have dropped one.
async fn doubt_from_timeline(
    cluster: &Cluster,
    topic: &TopicName,
    early: Option<TimestampMs>,
) -> Result<Option<&'static str>, ClientFailure> {
    let (mut part, mut creation) = (TimelinePart::Newest, None);
    loop {
        let page = match cluster.timeline(part, EVENTS_PER_PAGE, Some(topic.as_str())).await {
            Err(failure) if failure.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                return Ok(Some("the history of its source takes Describe on the cluster"));
            }
            page => page?,
        };
        if page.events.iter().any(|event| event.facts.kind == TOPIC_DELETED) {
            return Ok(Some("an earlier topic had the name of its source"));
        }
        let mut events = page.events.iter().map(|event| &event.facts);
        creation =
            creation.or(events.find(|it| it.kind == TOPIC_CREATED).map(|it| (it.id, it.at_ms)));
        match page.events.last() {
            Some(oldest) if page.has_more => part = TimelinePart::Before(oldest.facts.id),
            _ => break,
        }
    }
    let Some(created_at) = early else { return Ok(None) };
    // An event that is older than the topic's id is that of an earlier topic.
    let is_known = match creation.filter(|(_, at_ms)| *at_ms >= created_at.0) {
        Some((id, _)) => {
            let events = cluster.events_before(id, EVENTS_PER_PAGE).await?;
            is_complete(&events, id, TimestampMs(created_at.0 - NODE_SKEW_MS))
        }
        None => false,
    };
    let why = "it was written in the first hour of its source, for which the timeline cannot rule out an \
               earlier topic of that name";
    Ok((!is_known).then_some(why))
}

/// True if `events`, newest first, are all that happened between `since` and the event `id`. The timeline
/// numbers its events from 1 on, so each that it has dropped leaves a gap.
fn is_complete(events: &[DescribedEvent], id: i64, since: TimestampMs) -> bool {
    let numbered = events.iter().map(|event| &event.facts).zip((1..id).rev());
    let mut unbroken = numbered.take_while(|(event, expected)| event.id == *expected);
    unbroken.any(|(event, _)| event.id == 1 || event.at_ms <= since.0)
}

/// The offset of `origin`, and those of the originals that `next` needs shortly behind it.
fn near(origin: &Origin, next: &VecDeque<Letter>) -> BTreeSet<Offset> {
    let origins = next.iter().filter(|it| !it.is_copy).filter_map(|it| it.origin.as_ref());
    let offsets = origins.filter(|it| it.source == origin.source).map(|it| it.offset);
    let span = origin.offset..origin.offset.plus(NEAR_OFFSETS);
    offsets.filter(|offset| span.contains(offset)).chain([origin.offset]).collect()
}

fn forbidden(source: &TopicPartition, operation: Operation) -> Obstacle {
    Obstacle::Forbidden { right: operation.title(), topic: source.topic.clone() }
}

/// Decides whether letters in the topic `letters` may have this source. `topic` describes it.
fn judge(
    source: &TopicPartition,
    letters: &TopicName,
    topic: Option<&MetadataResponseTopic>,
) -> Result<(), Obstacle> {
    if source.topic == *letters {
        return Err(Obstacle::OwnSource);
    }
    let is_own = [SCHEMAS, GROUP_HISTORY].contains(&source.topic.as_str())
        || source.topic.ends_with(LEDGER_SUFFIX);
    if is_own || topic.is_some_and(|topic| topic.is_internal) {
        return Err(Obstacle::Internal(source.topic.clone()));
    }
    let mut partitions = topic.into_iter().flat_map(|topic| &topic.partitions);
    match partitions.find(|it| it.partition_index == source.partition.0) {
        None => Err(Obstacle::NoSource(source.clone())),
        Some(partition) if partition.leader_id < 0 => Err(Obstacle::Leaderless(source.clone())),
        Some(_) => Ok(()),
    }
}

/// Describes a topic, if it exists. Unlike [`Cluster::topic`] this does not wait for a missing one, and
/// the client does not remember its name.
pub(super) async fn describe(
    cluster: &Cluster,
    topic: &TopicName,
) -> Result<Option<MetadataResponseTopic>, ClientFailure> {
    let named = MetadataRequestTopic { name: Some(topic.as_str().into()), ..Default::default() };
    let request = MetadataRequest {
        topics: Some(vec![named]),
        allow_auto_topic_creation: false,
        ..Default::default()
    };
    let what = format!("metadata of topic {topic}");
    let described = cluster.call_any(&request, &what, |response| {
        let Some(topic) = response.topics.into_iter().next() else { return Ok(None) };
        match ErrorCode::from_code(topic.error_code) {
            Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException) => Ok(None),
            _ => ClientFailure::check(topic.error_code, None).map(|()| Some(topic)),
        }
    });
    described.await
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::metadata::MetadataResponsePartition;
    use ottla_protocol::own::describe_timeline::TimelineEvent;

    #[test]
    fn record_is_no_original_if_it_or_its_topic_is_newer_than_the_letter() {
        const LETTER_MS: i64 = 1_800_000_000_000;
        let undated = TopicId(uuid::Builder::from_random_bytes([0xff; 16]).into_uuid());
        for (created_ms, record_ms, expected) in [
            (Some(-9), -5, false),
            // The producer's clock is ahead.
            (Some(-9), 60_000, false),
            (Some(1), 5, true),
            // Old records were copied to the new topic.
            (Some(1), -60_000, true),
            (None, -5, false),
            (None, 200, false),
            (None, 3_000, true),
        ] {
            let at = |ms: i64| TimestampMs(LETTER_MS + ms);
            let id = created_ms.map_or(undated, |ms| undated.with_creation_time(at(ms)));
            assert_eq!(id.creation_time(), created_ms.map(at));
            assert_eq!(
                is_replaced(at(0), (id, at(record_ms))),
                expected,
                "{created_ms:?} {record_ms}"
            );
        }
    }

    #[test]
    fn letter_is_early_for_an_hour_and_then_takes_a_timeline_without_gaps() {
        let is_early_after = |ms: i64| is_early(TimestampMs(5 + ms), TimestampMs(5));
        assert_eq!([0, 3_600_000, 3_600_001].map(is_early_after), [true, true, false]);
        let event = |&(id, at_ms): &(i64, i64)| DescribedEvent {
            facts: TimelineEvent { id, at_ms, ..Default::default() },
            ..Default::default()
        };
        for (case, events, expected) in [
            ("from the first event", vec![(4, 90), (3, 80), (2, 70), (1, 60)], true),
            ("dropped long before", vec![(4, 90), (3, 50), (1, 10)], true),
            ("dropped in between", vec![(4, 90), (2, 20), (1, 10)], false),
            ("dropped just before", vec![(3, 30), (2, 20), (1, 10)], false),
            ("does not reach back", vec![(4, 90), (3, 80)], false),
            ("empty", vec![], false),
        ] {
            let events: Vec<DescribedEvent> = events.iter().map(event).collect();
            assert_eq!(is_complete(&events, 5, TimestampMs(50)), expected, "{case}");
        }
    }

    #[test]
    fn source_must_be_a_led_partition_of_another_ordinary_topic() {
        let topic = |is_internal, leader_id| MetadataResponseTopic {
            is_internal,
            partitions: vec![MetadataResponsePartition { leader_id, ..Default::default() }],
            ..Default::default()
        };
        for (name, partition, topic, expected) in [
            ("orders", 0, Some(topic(false, 1)), ""),
            ("orders", 1, Some(topic(false, 1)), "orders-1 does not exist"),
            ("orders", 0, None, "orders-0 does not exist"),
            ("orders", 0, Some(topic(false, -1)), "has no leader"),
            ("dlq.orders", 0, Some(topic(false, 1)), "in a loop"),
            ("dlq.orders.ottla-redriven", 0, Some(topic(false, 1)), "internal"),
            ("_schemas", 0, Some(topic(false, 1)), "internal"),
            ("__consumer_offsets", 0, Some(topic(true, 1)), "internal"),
        ] {
            let source = TopicPartition::new(name, partition);
            let judged = judge(&source, &"dlq.orders".into(), topic.as_ref());
            let sentence = judged.err().map(|it| it.to_string()).unwrap_or_default();
            assert_eq!(sentence.is_empty(), expected.is_empty(), "{source}: {sentence}");
            assert!(sentence.contains(expected), "{source}: {sentence}");
        }
    }
}
