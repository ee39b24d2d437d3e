//! Writes the dead letters of a share partition (KIP-1191): a record in the group's dead-letter topic for
//! each record that was rejected, or delivered too often.
//!
//! A record is archived only once its letter is committed. So a letter may be written twice, and is never
//! lost: where Kafka gives up, the record is kept, and the tools say why.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;

use super::context::ShareContext;
use super::partition::SharePartition;
use crate::in_flight::{DeadRecords, DeathCause};
use ottla_controller::machine::{Command, NewTopic, Reply};
use ottla_metadata::share_settings::{DeadLetterSettings, ShareDefaults, ShareSettings};
use ottla_metadata::{ConfigResource, Image};
use ottla_node::connections::{BrokerConnections, Reason};
use ottla_node::controller_link::ControllerLink;
use ottla_record::delay::is_delay_header;
use ottla_record::{
    Batch, BatchBuilder, Header, MAX_DECOMPRESSED_BYTES, Record, RecordError, Records,
};
use ottla_storage::{Offload, offload_bulk};
use ottla_types::share::dead_letter;
use ottla_types::{ErrorCode, NodeId, Offset, PartitionId, TimestampMs, TopicName, TopicPartition};

/// The most letters in one batch, and about its largest size.
const MAX_LETTERS: usize = 500;
const MAX_BYTES: usize = 512 << 10;
const TIMEOUT: Duration = Duration::from_secs(5);
/// The key by which a topic agrees to take letters.
const TAKES_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// One letter to write.
#[derive(Debug)]
struct Letter {
    offset: Offset,
    delivery_count: i16,
    cause: DeathCause,
    /// None if it is not copied, or is gone.
    original: Option<Record>,
}

/// The writer of this broker's dead letters.
pub struct DeadLetters {
    connections: BrokerConnections,
    link: Arc<ControllerLink>,
    offload: Arc<dyn Offload>,
    /// Partitions and replicas of a topic that is created for letters.
    new_topics: (i32, i16),
    /// Batches are unpacked one at a time, so that many share partitions take no more memory than one.
    unpacking: tokio::sync::Mutex<()>,
    written: AtomicU64,
}

impl DeadLetters {
    pub fn new(
        connections: BrokerConnections,
        link: Arc<ControllerLink>,
        offload: Arc<dyn Offload>,
        new_topics: (i32, i16),
    ) -> Self {
        let (unpacking, written) = Default::default();
        Self { connections, link, offload, new_topics, unpacking, written }
    }

    /// The number of letters that this broker has written.
    pub(super) fn written(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    /// Writes the first letters that are due, and archives their records. Returns false if none is due.
    ///
    /// # Errors
    /// A sentence that says why no letter was written, and the mend.
    pub(super) async fn write_some(
        &self,
        context: &ShareContext,
        partition: &SharePartition,
    ) -> Result<bool, Reason> {
        let mut letters = due_letters(partition);
        if letters.is_empty() {
            return Ok(false);
        }
        let settings = context.settings(&partition.key.group);
        // Without a dead-letter topic, the group no longer wants them.
        if let Some(DeadLetterSettings { topic, copies_record }) = &settings.dead_letters {
            let destination = self.destination(context, partition, topic).await?;
            // Otherwise the next leader could deliver a record that has a letter, and a redrive double it.
            if partition.stored().await.is_err() {
                return Ok(false);
            }
            if *copies_record {
                self.add_originals(context, partition, &mut letters, &settings).await?;
            }
            self.send(partition, &mut letters, &destination, context.clock.stamp_time()).await?;
            self.written.fetch_add(letters.len() as u64, Ordering::Relaxed);
        }
        partition.change(&mut partition.state(), &settings, |queue| {
            letters.iter().for_each(|it| queue.archive_dead(it.offset));
        });
        Ok(true)
    }

    /// The partition for the letters, and its leader.
    async fn destination(
        &self,
        context: &ShareContext,
        partition: &SharePartition,
        topic: &TopicName,
    ) -> Result<(TopicPartition, NodeId), Reason> {
        let source = partition.replica.topic_partition();
        if !check_topic(&context.replicas.image(), &context.defaults, topic, &source.topic)? {
            self.create(topic).await?;
        }
        let image = context.replicas.image();
        let count = image.topic(topic).map_or(0, |found| found.partitions.len());
        let index = source.partition.0.checked_rem(i32::try_from(count).unwrap_or(i32::MAX));
        let partition = PartitionId(index.unwrap_or(0));
        let destination = TopicPartition { topic: topic.clone(), partition };
        match image.partition(&destination).and_then(|found| found.leader) {
            Some(leader) => Ok((destination, leader)),
            None => Err(format!("The dead-letter partition {destination} has no leader.")),
        }
    }

    async fn create(&self, topic: &TopicName) -> Result<(), Reason> {
        let new = NewTopic {
            name: topic.to_string(),
            num_partitions: self.new_topics.0,
            replication_factor: self.new_topics.1,
            assignments: Vec::new(),
            configs: vec![(TAKES_LETTERS.to_owned(), Some("true".to_owned()))],
        };
        let command = Command::CreateTopics { topics: vec![new], validate_only: false };
        let context = self.connections.own_context();
        let refusal = match self.link.submit(command, &context, TIMEOUT).await {
            Ok(Reply::CreatedTopics(results)) => results
                .into_iter()
                .find_map(|created| created.result.err())
                .filter(|refusal| refusal.code != ErrorCode::TopicAlreadyExists)
                .map(|refusal| refusal.to_string()),
            Ok(other) => Some(format!("{other:?}")),
            Err(error) => Some(error.to_string()),
        };
        if let Some(refusal) = refusal {
            return Err(format!("The dead-letter topic {topic} cannot be created: {refusal}"));
        }
        self.link.await_image(TIMEOUT, |image| image.topic(topic).is_some()).await;
        Ok(())
    }

    /// Reads the batch of the first letter. Keeps the letters whose originals it has, or which have none.
    async fn add_originals(
        &self,
        context: &ShareContext,
        partition: &SharePartition,
        letters: &mut Vec<Letter>,
        settings: &ShareSettings,
    ) -> Result<(), Reason> {
        let Some(first) = letters.first().map(|letter| letter.offset) else { return Ok(()) };
        let unreadable = |reason: &dyn std::fmt::Display| {
            format!("The record at offset {first} cannot be read for its dead letter: {reason}.")
        };
        let settings = ShareSettings { read_committed: false, ..settings.clone() };
        let (_turn, mut read) = loop {
            let turn = self.unpacking.lock().await;
            let read = context.read(partition, first, 1, None, &settings).await;
            let Some(offset) = read.loading else { break (turn, read) };
            drop(turn);
            partition.replica.until_loaded(offset).await;
        };
        let log_start = partition.replica.log().log_start_offset();
        if first < log_start {
            letters.retain(|letter| letter.offset < log_start);
            return Ok(());
        }
        if !read.error.is_none() {
            return Err(unreadable(&read.error.name()));
        }
        let batch = Batch::split_from(&mut read.records).map_err(|error| unreadable(&error))?;
        letters.retain(|letter| letter.offset < batch.header.next_offset());
        let offsets: Vec<Offset> = letters.iter().map(|letter| letter.offset).collect();
        let found = offload_bulk(&*self.offload, move || originals(&batch, &offsets)).await;
        let found = found.map_err(|error| unreadable(&error))?;
        let (mut found, cut_at) = found.map_err(|error| unreadable(&error))?;
        letters.retain(|letter| cut_at.is_none_or(|cut_at| letter.offset < cut_at));
        letters.iter_mut().for_each(|letter| letter.original = found.remove(&letter.offset));
        Ok(())
    }

    /// Has letters committed. Keeps those that were: fewer, if the topic does not take so large a batch.
    async fn send(
        &self,
        partition: &SharePartition,
        letters: &mut Vec<Letter>,
        (destination, leader): &(TopicPartition, NodeId),
        now: TimestampMs,
    ) -> Result<(), Reason> {
        let failed = |reason: &str| format!("{destination} takes no dead letters: {reason}");
        loop {
            let (group, source) = (&partition.key.group, partition.replica.topic_partition());
            let batch =
                encode(letters, group, source, now).map_err(|it| failed(&it.to_string()))?;
            let (code, message) =
                self.produce(destination, *leader, batch).await.map_err(|it| failed(&it))?;
            let is_too_large =
                matches!(code, ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge);
            match letters.as_mut_slice() {
                _ if code.is_none() => return Ok(()),
                [_, _, ..] if is_too_large => letters.truncate(letters.len() / 2),
                // The headers still lead to the original.
                [only] if is_too_large && only.original.is_some() => only.original = None,
                _ => return Err(failed(&message)),
            }
        }
    }

    async fn produce(
        &self,
        destination: &TopicPartition,
        leader: NodeId,
        batch: Bytes,
    ) -> Result<(ErrorCode, String), Reason> {
        let (topic, partition) = (destination.topic.as_str(), destination.partition);
        let result = self.connections.produce(leader, topic, partition, batch, TIMEOUT).await?;
        let result = result.ok_or("its leader's response does not name it")?;
        let code = ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError);
        Ok((code, result.error_message.as_deref().unwrap_or(code.message()).to_owned()))
    }
}

fn due_letters(partition: &SharePartition) -> Vec<Letter> {
    let state = partition.state();
    let queue = state.queue.iter().filter(|_| state.closed.is_none());
    let dead = queue.flat_map(|queue| queue.dead_records());
    let letters = dead.flat_map(|DeadRecords { offsets, delivery_count, cause }| {
        let offsets = (offsets.start.0..offsets.end.0).map(Offset);
        offsets.map(move |offset| Letter { offset, delivery_count, cause, original: None })
    });
    let mut letters: Vec<Letter> = letters.take(MAX_LETTERS).collect();
    letters.sort_by_key(|letter| letter.offset);
    letters
}

/// Returns true if the topic exists, false if it is to be created.
fn check_topic(
    image: &Image,
    defaults: &ShareDefaults,
    topic: &TopicName,
    source: &TopicName,
) -> Result<bool, Reason> {
    let prefix = defaults.dead_letter_topic_prefix(image);
    let config = image.config(&ConfigResource::Topic(topic.clone()));
    let agrees = config.and_then(|config| config.get(TAKES_LETTERS));
    let agrees = agrees.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    let fault = match image.topic(topic) {
        _ if topic == source => {
            "is the topic that the records come from, so its dead letters would go round for \
                                 ever. Set another errors.deadletterqueue.topic.name for the group"
                .to_owned()
        }
        _ if !topic.starts_with(&prefix) => format!(
            "does not begin with '{prefix}'. Set another errors.deadletterqueue.topic.name for the group, \
             or another errors.deadletterqueue.topic.name.prefix for the brokers"
        ),
        Some(_) if agrees => return Ok(true),
        Some(_) => format!("does not take dead letters. Set {TAKES_LETTERS}=true for it"),
        None if defaults.creates_dead_letter_topics(image) => return Ok(false),
        None => format!("does not exist. Create it with {TAKES_LETTERS}=true"),
    };
    Err(format!("The dead-letter topic {topic} {fault}."))
}

type Originals = (BTreeMap<Offset, Record>, Option<Offset>);

/// Copies the records at `offsets` out of a batch. If they are many bytes, also returns the first offset that
/// was left for the next round.
fn originals(batch: &Batch, offsets: &[Offset]) -> Result<Originals, RecordError> {
    let copy = |bytes: &Bytes| Bytes::copy_from_slice(bytes);
    let (mut found, mut size_bytes) = (BTreeMap::new(), 0);
    for record in Records::new(batch.header.clone(), batch.content(MAX_DECOMPRESSED_BYTES)?)? {
        let Record { offset, timestamp, key, value, headers } = record?;
        if offsets.binary_search(&offset).is_err() {
            continue;
        }
        if size_bytes >= MAX_BYTES {
            return Ok((found, Some(offset)));
        }
        let of_headers = headers.iter().flat_map(|it| [Some(&it.key), it.value.as_ref()]);
        let parts = [key.as_ref(), value.as_ref()].into_iter().chain(of_headers);
        size_bytes += parts.flatten().map(|part| part.len() + 1).sum::<usize>();
        let headers = headers
            .iter()
            .map(|it| Header { key: copy(&it.key), value: it.value.as_ref().map(copy) })
            .collect();
        let (key, value) = (key.as_ref().map(copy), value.as_ref().map(copy));
        found.insert(offset, Record { offset, timestamp, key, value, headers });
    }
    Ok((found, None))
}

fn encode(
    letters: &[Letter],
    group: &str,
    source: &TopicPartition,
    now: TimestampMs,
) -> Result<Bytes, RecordError> {
    let mut batch = BatchBuilder::new(Offset::ZERO);
    for Letter { offset, delivery_count, cause, original } in letters {
        // Kafka's words.
        let message = match cause {
            DeathCause::Rejected => "Offset rejected by client.",
            DeathCause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
        };
        let own = [
            (dead_letter::TOPIC, source.topic.to_string()),
            (dead_letter::PARTITION, source.partition.to_string()),
            (dead_letter::OFFSET, offset.to_string()),
            (dead_letter::GROUP, group.to_owned()),
            (dead_letter::DELIVERY_COUNT, delivery_count.to_string()),
            (dead_letter::MESSAGE, message.to_owned()),
        ];
        let own = own.map(|(key, value)| Header { key: key.into(), value: Some(value.into()) });
        // A letter of a letter must not name two sources. And a letter is not delayed.
        let copied = original.iter().flat_map(|record| &record.headers);
        let copied = copied.filter(|it| !it.key.starts_with(dead_letter::PREFIX.as_bytes()));
        let copied = copied.filter(|it| !is_delay_header(&it.key));
        let headers: Vec<Header> = own.into_iter().chain(copied.cloned()).collect();
        let key = original.as_ref().and_then(|record| record.key.as_deref());
        let value = original.as_ref().and_then(|record| record.value.as_deref());
        batch.push(now, key, value, &headers)?;
    }
    batch.build()
}
