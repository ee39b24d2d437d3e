//! The records that an instance collects for one request.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use tokio::sync::oneshot;

use crate::memory::delivery::Delivery;
use crate::memory::pools::Memory;
use crate::rest::consumers::settings::Settings;
use crate::rest::consumers::source::Source;
use crate::rest::embedded::{Decoder, Shown};
use crate::rest::error::RestError;
use crate::rights::UserRights;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::groups::offsets::{Committed, Offsets};
use ottla_client::memory::Reservation;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_types::{LeaderEpoch, Monotonic, TopicName, TopicPartition};

/// The most bytes of keys and values in a response. At least one record is returned, however large
/// it is.
const MAX_BYTES: usize = 4 << 20;
/// The length of the JSON at which a response is full. Data with a schema may be longer as JSON.
const MAX_JSON: usize = 2 * MAX_BYTES;
/// The length of the JSON at which a response is full while the node is short of memory.
const SMALL_JSON: usize = 64 << 10;
/// The time for which no further records arrive before a response without a minimum is sent. So it
/// has what several brokers have.
const QUIET: Duration = Duration::from_millis(100);

/// A request for records.
#[derive(Debug)]
pub(super) struct ReadRequest {
    /// The longest wait, if the client has given one.
    pub patience: Option<Duration>,
    pub max_bytes: Option<usize>,
    pub rights: UserRights,
    pub reply: oneshot::Sender<Result<Records, RestError>>,
}

/// A finished response.
#[derive(Debug)]
pub(super) struct Records {
    pub json: Vec<u8>,
    pub delivery: Delivery,
}

/// The records of a response that may not have reached its client.
#[derive(Debug)]
pub(super) struct Unconfirmed {
    /// The first record from each partition.
    pub firsts: Offsets,
    pub written: oneshot::Receiver<()>,
}

/// The response to a request, while it grows.
#[derive(Debug)]
pub(super) struct Response {
    /// The moment at which it is sent, whatever it has.
    deadline: Monotonic,
    /// The moment at which it is sent if nothing more has arrived.
    quiet: Option<Monotonic>,
    min_bytes: Option<usize>,
    max_bytes: usize,
    rights: UserRights,
    /// The topic that was last found readable.
    allowed: Option<TopicName>,
    /// A JSON list without its end.
    json: Vec<u8>,
    memory: Arc<Memory>,
    /// The memory of `json`.
    reservation: Reservation,
    size_bytes: usize,
    /// The first record that it has from each partition.
    firsts: Offsets,
    reply: oneshot::Sender<Result<Records, RestError>>,
}

/// A record in a response.
#[derive(Serialize)]
struct Row<'a> {
    topic: &'a str,
    key: Option<Shown<'a>>,
    value: Option<Shown<'a>>,
    partition: i32,
    offset: i64,
}

impl Response {
    pub fn begin(
        request: ReadRequest,
        now: Monotonic,
        settings: &Settings,
        memory: &Arc<Memory>,
    ) -> Self {
        Response {
            deadline: now.plus(request.patience.unwrap_or(settings.patience)),
            quiet: None,
            min_bytes: settings.min_bytes,
            max_bytes: request.max_bytes.unwrap_or(MAX_BYTES).min(MAX_BYTES),
            rights: request.rights,
            allowed: None,
            json: vec![b'['],
            memory: Arc::clone(memory),
            reservation: memory.responses.charge(0),
            size_bytes: 0,
            firsts: Offsets::new(),
            reply: request.reply,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.firsts.is_empty()
    }

    /// The moment at which it is sent unless more records arrive.
    pub fn due(&self) -> Monotonic {
        self.quiet.map_or(self.deadline, |quiet| quiet.min(self.deadline))
    }

    /// Waits until the client has gone, or others wait for the memory of its records.
    pub async fn interrupted(&mut self) {
        let has_records = !self.is_empty();
        tokio::select! {
            biased;
            () = self.reply.closed() => {}
            () = self.memory.pressure.high(), if has_records => {}
        }
    }

    /// Takes the records that are ready. Returns true if there is room for no more. It ends before a
    /// record that cannot be shown, so that the next response can tell about that.
    pub async fn take(
        &mut self,
        source: &mut Source,
        decoder: &mut Decoder,
        now: Monotonic,
    ) -> Result<bool, RestError> {
        // The ACLs may have changed during the wait.
        self.allowed = None;
        while let Some(record) = source.peek() {
            let size_bytes = record.size_bytes();
            let is_full = self.size_bytes + size_bytes > self.max_bytes
                || self.json.len() > MAX_JSON
                || (self.json.len() > SMALL_JSON && self.memory.responses.is_full());
            if is_full && !self.is_empty() {
                return Ok(true);
            }
            match self.add(record, decoder).await {
                Ok(()) => {}
                Err(_) if !self.is_empty() => return Ok(true),
                Err(error) => return Err(error),
            }
            self.size_bytes += size_bytes;
            source.advance();
        }
        if self.min_bytes.is_none() && !self.is_empty() {
            self.quiet = Some(now.plus(QUIET));
        }
        Ok(self.size_bytes >= self.max_bytes
            || self.min_bytes.is_some_and(|min| self.size_bytes >= min && !self.is_empty()))
    }

    async fn add(
        &mut self,
        record: &ConsumedRecord,
        decoder: &mut Decoder,
    ) -> Result<(), RestError> {
        let topic_partition =
            TopicPartition { topic: record.topic.clone(), partition: record.partition };
        // Another user may have subscribed, and the ACLs may have changed since.
        if self.allowed.as_ref() != Some(&record.topic) {
            self.rights.current()?.require_read(record.topic.as_str())?;
            self.allowed = Some(record.topic.clone());
        }
        let row = Row {
            topic: record.topic.as_str(),
            key: shown(decoder, record, ("key", KEY_HEADER), record.key.as_ref()).await?,
            value: shown(decoder, record, ("value", VALUE_HEADER), record.value.as_ref()).await?,
            partition: record.partition.0,
            offset: record.offset.0,
        };
        let row =
            serde_json::to_vec(&row).map_err(|error| RestError::new(500, error.to_string()))?;
        if !self.is_empty() {
            self.json.push(b',');
        }
        self.json.extend(row);
        self.reservation.resize(self.json.len());
        let first = Committed { offset: record.offset, leader_epoch: LeaderEpoch::NONE };
        self.firsts.entry(topic_partition).or_insert(first);
        Ok(())
    }

    /// Empties it. Returns the first record that it had from each partition.
    pub fn clear(&mut self) -> Offsets {
        (self.json, self.size_bytes, self.quiet) = (vec![b'['], 0, None);
        self.reservation.resize(0);
        // It goes as soon as it has records again, or frequent commits would empty it again and again.
        self.min_bytes = Some(0);
        std::mem::take(&mut self.firsts)
    }

    /// Hands it to its connection. Returns none if it has no records that the client could miss.
    pub fn send(mut self) -> Option<Unconfirmed> {
        self.json.push(b']');
        self.json.shrink_to_fit();
        let (delivery, written) = Delivery::new(self.reservation);
        // If the client has gone, `written` says so.
        let _ = self.reply.send(Ok(Records { json: self.json, delivery }));
        (!self.firsts.is_empty()).then_some(Unconfirmed { firsts: self.firsts, written })
    }

    /// Sends an error in its place.
    pub fn fail(self, error: RestError) {
        // Nobody misses the error if the client has gone.
        let _ = self.reply.send(Err(error));
    }
}

/// Converts a part of a record. `name` is the part's, `header` that of the record's header that may
/// name its schema.
async fn shown<'a>(
    decoder: &mut Decoder,
    record: &ConsumedRecord,
    (name, header): (&str, &str),
    data: Option<&'a Bytes>,
) -> Result<Option<Shown<'a>>, RestError> {
    let Some(data) = data else { return Ok(None) };
    let header = record.headers.iter().find(|it| it.key[..] == *header.as_bytes());
    let shown = decoder.decode(data, header.and_then(|header| header.value.as_ref())).await;
    shown.map(Some).map_err(|reason| {
        let ConsumedRecord { topic, partition, offset, .. } = record;
        let message = format!(
            "the {name} of the record at offset {offset} of {topic}-{partition} is not in the format \
             '{}': {reason}; set the position to {} to skip it",
            decoder.format.name(),
            offset.plus(1)
        );
        RestError::new(40_801, message)
    })
}
