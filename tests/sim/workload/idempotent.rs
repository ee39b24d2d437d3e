//! An idempotent producer. It sends batches of unknown outcome again, with the same sequence
//! numbers; up to five batches of a partition are under way at a time. Now and then it gives up
//! instead, and goes on in its next epoch (KIP-360): batches that are still on their way must not
//! be accepted then.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use ottla_net::HostPort;
use ottla_net::client::ClientError;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::produce::ProduceResponse;
use ottla_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Random};
use uuid::Uuid;

use super::produce::{self, Author, Batch};
use super::recorder::OperationIndex;
use super::{Surroundings, TOPIC};
use crate::checker::history::{Acks, Outcome};
use crate::client::Client;

/// The most batches of a partition, counted from the first that is not acknowledged: as many as a
/// broker remembers. Of an older batch the broker cannot say whether it has it.
const IN_FLIGHT: u64 = 5;

/// The longest pause between two batches, in microseconds.
const PAUSE_US: u64 = 3_000;

/// The pause before a partition is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(30);

/// The producer goes on in its next epoch after one of so many batches without an answer.
const GIVES_UP: u64 = 4;

/// The time for which it still sends batches again, once there are no new ones.
const PATIENCE: Duration = Duration::from_secs(2);

/// A batch that is not acknowledged.
struct Pending {
    /// The number of batches sent before it.
    number: u64,
    batch: Batch,
    places: Vec<OperationIndex>,
    under_way: bool,
    /// It may be in the log.
    doubtful: bool,
    /// The broker that got it last must have had all batches before it. It need not if one of them was still under way, perhaps
    /// on an older connection. Nor need an earlier leader than theirs, to which real clients never go back (KIP-320).
    was_next: bool,
}

/// The batches for one partition, in their order.
#[derive(Default)]
struct Lane {
    /// The number of records so far.
    records: i32,
    /// The number of batches so far.
    batches: u64,
    pending: VecDeque<Pending>,
    /// All pending batches have to be sent again, but not before this time.
    again_at: Option<Duration>,
    /// The highest leader epoch to which a batch was sent.
    leader_epoch: i32,
}

impl Lane {
    fn is_under_way(&self) -> bool {
        self.pending.iter().any(|pending| pending.under_way)
    }

    fn is_full(&self) -> bool {
        self.pending.front().is_some_and(|first| self.batches - first.number >= IN_FLIGHT)
    }
}

/// A request under way: the broker, the topic, the partition and the first sequence number.
type Sent = (HostPort, Uuid, i32, i32);

type ProduceResult = (Sent, Result<ProduceResponse, ClientError>);

struct Producer {
    name: String,
    author: Author,
    around: Surroundings,
    random: Arc<dyn Random>,
    client: Client,
    identity: Option<(ProducerId, ProducerEpoch)>,
    /// A broker does not accept the next batch: another identity is needed.
    lost: bool,
    /// That batch may be in the log, from before a visit to Kafka. Kafka's snapshots have only each
    /// producer's last batch, so the repetition of an earlier one is not recognised.
    is_forgotten: bool,
    /// Pending batches are not sent again: the next epoch begins.
    tired: bool,
    lanes: BTreeMap<i32, Lane>,
    under_way: FuturesUnordered<BoxFuture<'static, ProduceResult>>,
}

/// Sends until `until`, and then for a while repeats batches that are not acknowledged.
pub async fn run(around: Surroundings, number: u32, until: Duration) -> turmoil::Result {
    let name = format!("p{number}");
    let random = around.random(&name);
    let mut producer = Producer {
        author: Author::new(&around, &name, number, &random),
        random,
        client: around.client(&name),
        identity: None,
        lost: false,
        is_forgotten: false,
        tired: false,
        lanes: BTreeMap::new(),
        under_way: FuturesUnordered::new(),
        name,
        around,
    };
    while producer.now() < until + PATIENCE {
        let ends = producer.now() >= until;
        if ends && producer.lanes.values().all(|lane| lane.pending.is_empty()) {
            break;
        }
        producer.pause().await;
        producer.turn(ends).await?;
    }
    producer.give_up();
    Ok(())
}

impl Producer {
    fn now(&self) -> Duration {
        self.around.trace.now()
    }

    /// Waits until the next batch is due.
    async fn pause(&mut self) {
        let pause_us = self.random.below(PAUSE_US * self.around.plan.leisure);
        let pause = tokio::time::sleep(Duration::from_micros(pause_us));
        tokio::pin!(pause);
        loop {
            tokio::select! {
                biased;
                Some(answer) = self.under_way.next() => self.take(answer),
                () = &mut pause => return,
            }
        }
    }

    /// Sends a batch, if one is due.
    async fn turn(&mut self, ends: bool) -> turmoil::Result {
        let plan = &self.around.plan;
        if self.lost && !plan.upkeep && !plan.is_unclean() && !self.is_forgotten {
            // A broker may forget a producer only where the oldest records are deleted, or the newest lost.
            return Err("is told that a batch is missing, and has sent all again".into());
        }
        if (self.lost || self.tired) && self.under_way.is_empty() {
            self.give_up();
        }
        let Some((id, epoch)) = self.identity else { return self.init_producer_id().await };
        let partition = self.around.some_partition(&*self.random);
        let (now, lane) = (self.now(), self.lanes.entry(partition).or_default());
        match lane.again_at {
            _ if self.lost || self.tired => return Ok(()),
            Some(at) if at > now || lane.is_under_way() => return Ok(()),
            Some(_) => {}
            None if ends || lane.is_full() => return Ok(()),
            None => {}
        }
        let Some((topic_id, address)) = self.client.leader(TOPIC, partition).await else {
            return Ok(());
        };
        let lane = self.lanes.entry(partition).or_default();
        if lane.again_at.take().is_none() {
            self.add(topic_id, partition, (id, epoch));
        }
        self.send(topic_id, partition, &address).await
    }

    /// Asks for a producer id.
    async fn init_producer_id(&mut self) -> turmoil::Result {
        let address = self.client.any();
        let request = InitProducerIdRequest::default();
        let response = self.client.ask(&address, &request);
        match tokio::time::timeout(Duration::from_millis(500), response).await {
            Ok(Ok(answer)) if answer.error_code == ErrorCode::None.code() => {
                let (id, epoch) = (answer.producer_id, answer.producer_epoch);
                self.around.trace.note(&self.name, format_args!("is producer {id} from now on"));
                self.around.recorder.answered();
                self.identity = Some((ProducerId(id), ProducerEpoch(epoch)));
            }
            Ok(Ok(_)) => {}
            Ok(Err(_)) | Err(_) => self.client.hang_up(&address),
        }
        Ok(())
    }

    /// Adds a new batch at the end of the lane.
    fn add(&mut self, topic_id: Uuid, partition: i32, identity: (ProducerId, ProducerEpoch)) {
        let (around, producer) = (&self.around, Some(identity.0));
        let (values, places) = self.author.write(around, topic_id, partition, Acks::All, producer);
        let lane = self.lanes.entry(partition).or_default();
        let sequence = Some((identity.0, identity.1, around.plan.sequence(lane.records)));
        lane.records += i32::try_from(values.len()).unwrap_or(0);
        let batch = Batch { partition, values, sequence };
        let number = lane.batches;
        lane.batches += 1;
        lane.pending.push_back(Pending {
            number,
            batch,
            places,
            under_way: false,
            doubtful: false,
            was_next: false,
        });
    }

    /// Sends the batches that are not under way, in order.
    async fn send(
        &mut self,
        topic_id: Uuid,
        partition: i32,
        address: &HostPort,
    ) -> turmoil::Result {
        let retry_at = self.now() + RETRY_PAUSE;
        let leader_epoch = self.client.leader_epoch(TOPIC, partition);
        let connected = self.client.connect(address).await;
        let lane = self.lanes.entry(partition).or_default();
        let Ok(connection) = connected else {
            lane.again_at = Some(retry_at);
            self.client.forget(TOPIC);
            return Ok(());
        };
        lane.leader_epoch = lane.leader_epoch.max(leader_epoch);
        for (place, pending) in lane.pending.iter_mut().enumerate().filter(|it| !it.1.under_way) {
            let batches = std::slice::from_ref(&pending.batch);
            let Ok(answer) =
                connection.send(&produce::request(&self.around, topic_id, Acks::All, batches)?)
            else {
                lane.again_at = Some(retry_at);
                break;
            };
            pending.under_way = true;
            pending.was_next = place == 0 && leader_epoch == lane.leader_epoch;
            let first = pending.batch.sequence.map_or(0, |(_, _, first)| first);
            let sent = (address.clone(), topic_id, partition, first);
            self.under_way.push(Box::pin(async move { (sent, answer.await) }));
        }
        Ok(())
    }

    fn take(&mut self, ((address, topic_id, partition, first), answer): ProduceResult) {
        let result = match &answer {
            Ok(answer) => produce::answer(answer, partition).map_err(Some),
            Err(_) => {
                self.client.hang_up(&address);
                Err(None)
            }
        };
        let (now, lane) = (self.now(), self.lanes.entry(partition).or_default());
        let is_it = |pending: &Pending| {
            pending.batch.sequence.is_some_and(|(_, _, sequence)| sequence == first)
        };
        let Some(place) = lane.pending.iter().position(is_it) else { return };
        let acknowledged = match result {
            Ok(base_offset) => Some(Some(base_offset)),
            // The batch is so old that the broker does not remember its offset.
            Err(Some(ErrorCode::DuplicateSequenceNumber)) => Some(None),
            Err(error) => {
                let pending = &mut lane.pending[place];
                pending.under_way = false;
                pending.doubtful |= error.is_none_or(|error| !produce::is_refusal(error));
                let may_be_forgotten = pending.doubtful && self.around.plan.visits_kafka;
                lane.again_at = Some(now + RETRY_PAUSE);
                // Other refused batches are sent again, each as the next one in its turn.
                let is_lost = pending.was_next && error.is_some_and(is_lost);
                self.lost |= is_lost;
                self.is_forgotten |= is_lost && may_be_forgotten;
                self.tired |= error.is_none() && self.random.below(GIVES_UP) == 0;
                self.client.forget(TOPIC);
                let what = format_args!("from {first} on to {TOPIC}-{partition}: {error:?}");
                return self.around.trace.note(&self.name, what);
            }
        };
        if let Some(pending) = lane.pending.remove(place) {
            self.acknowledge(&address, topic_id, &pending, acknowledged.flatten());
        }
    }

    fn acknowledge(
        &self,
        by: &HostPort,
        topic_id: Uuid,
        pending: &Pending,
        base_offset: Option<Offset>,
    ) {
        let (recorder, partition) = (&self.around.recorder, pending.batch.partition);
        recorder.answered();
        for (place, nth) in pending.places.iter().zip(0..) {
            let offset = base_offset.map(|offset| offset.plus(nth));
            recorder.sent(*place, Outcome::Acknowledged(offset));
        }
        let count = i64::try_from(pending.places.len()).unwrap_or(1);
        if let Some(base_offset) = base_offset {
            let last = base_offset.plus(count - 1).0;
            self.around.responses.acknowledged(by, topic_id, partition, last);
        }
        let (first, count) = (pending.batch.values[0], pending.places.len());
        let what = format_args!("{first} and on, {count} to {TOPIC}-{partition}: {base_offset:?}");
        self.around.trace.note(&self.name, what);
    }

    /// Gives up the pending batches. The next ones are another producer's, or another epoch's.
    fn give_up(&mut self) {
        for pending in std::mem::take(&mut self.lanes).into_values().flat_map(|lane| lane.pending) {
            let outcome = || match pending.doubtful || pending.under_way {
                true => Outcome::Unknown,
                false => Outcome::Failed,
            };
            pending.places.iter().for_each(|place| self.around.recorder.sent(*place, outcome()));
        }
        self.around.trace.note(&self.name, "gives up what is pending");
        let next = |(id, epoch): (ProducerId, ProducerEpoch)| (id, ProducerEpoch(epoch.0 + 1));
        self.identity = self.identity.filter(|_| !self.lost).map(next);
        (self.lost, self.is_forgotten, self.tired) = (false, false, false);
    }
}

/// True if the broker expects another batch next, or does not know the producer.
fn is_lost(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::UnknownProducerId
            | ErrorCode::InvalidProducerEpoch
    )
}
