//! One cluster of a drill: commands that are repeated until they succeed, clients at work, and what its logs hold.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::admin::NewTopic;
use ottla_client::groups::offsets::Committed;
use ottla_client::groups::positions::Position;
use ottla_client::log_offsets::LogPoint;
use ottla_client::options::ConsumerOptions;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_protocol::messages::end_txn::EndTxnRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_record::{Batch, BatchBuilder, EndTransactionMarker};
use ottla_types::random::{SeededRandom, mix};
use ottla_types::{LeaderEpoch, Offset, ProducerIdAndEpoch, Random, TimestampMs, TopicPartition};
use parking_lot::Mutex;

use super::crashes::Orders;
use super::{NODES, OPERATOR};
use crate::client::Client;
use crate::trace::Trace;
use crate::workload::recorder::Recorder;
use crate::workload::transactional::TRANSACTION;
use crate::workload::{TOPIC, produce};
use crate::world::clock::{EPOCH_MS, SimClock};
use crate::world::network::{Links, SimNetwork};

const GROUP: &str = "readers";
/// A share group.
const QUEUE: &str = "workers";
/// The time after which a step of a drill has failed.
const PATIENCE: Duration = Duration::from_secs(120);
/// The longest time for one attempt. A forced promotion first waits for its source.
const ATTEMPT: Duration = Duration::from_secs(20);

/// Values by their offsets.
pub type Records = BTreeMap<Offset, String>;

pub struct Site {
    letter: char,
    /// Begins its producers' values and transactional ids.
    prefix: String,
    pub random: Arc<dyn Random>,
    pub recorder: Arc<Recorder>,
    links: Arc<Links>,
    trace: Arc<Trace>,
    orders: Arc<Mutex<Orders>>,
    client: Client,
    written: u32,
    /// The records outside of transactions that were acknowledged.
    acknowledged: Records,
}

/// A transaction that has written to the partition.
pub struct Open {
    end: EndTxnRequest,
    pub value: String,
}

pub fn partition() -> TopicPartition {
    TopicPartition::new(TOPIC, 0)
}

/// What a reader of committed records may get from a log that ends with these batches.
pub fn committed_in(batches: &[Batch]) -> Records {
    let (mut all, mut open) = (Records::new(), BTreeMap::<_, Records>::new());
    for batch in batches {
        let (producer, records) = (batch.header.producer_id, batch.records().unwrap());
        if batch.header.is_control() {
            let ended = open.remove(&producer).unwrap_or_default();
            if EndTransactionMarker::of(&records[0]).unwrap().is_some_and(|it| it.committed) {
                all.extend(ended);
            }
        } else {
            let is_open = batch.header.is_transactional();
            let into = if is_open { open.entry(producer).or_default() } else { &mut all };
            into.extend(records.iter().map(|it| (it.offset, text(it.value.as_deref()))));
        }
    }
    all
}

pub fn expect_same<T: PartialEq + Debug>(what: &str, found: &T, due: &T) -> Result<(), String> {
    if found == due {
        Ok(())
    } else {
        Err(format!("{what} is wrong:\n{found:?}\nand not\n{due:?}"))
    }
}

fn text(value: Option<&[u8]>) -> String {
    String::from_utf8_lossy(value.unwrap_or_default()).into_owned()
}

pub fn not_yet<T>(reason: impl Into<String>) -> Result<T, ClientFailure> {
    Err(ClientFailure::Group(reason.into()))
}

impl Site {
    pub fn new(
        letter: char,
        seed: u64,
        links: &Arc<Links>,
        trace: &Arc<Trace>,
        recorder: &Arc<Recorder>,
        orders: &Arc<Mutex<Orders>>,
    ) -> Site {
        let random: Arc<dyn Random> = Arc::new(SeededRandom::new(mix(seed ^ u64::from(letter))));
        let network = SimNetwork::new(OPERATOR, links);
        Site {
            letter,
            prefix: letter.to_string(),
            client: Client::new(OPERATOR, NODES, network, Arc::clone(&random)).of_cluster(letter),
            random,
            recorder: Arc::clone(recorder),
            links: Arc::clone(links),
            trace: Arc::clone(trace),
            orders: Arc::clone(orders),
            written: 0,
            acknowledged: Records::new(),
        }
    }

    /// The same cluster, for other producers.
    pub fn with_prefix(&self, prefix: &str) -> Site {
        let (seed, links) = (self.random.below(u64::MAX), &self.links);
        let site = Site::new(self.letter, seed, links, &self.trace, &self.recorder, &self.orders);
        Site { prefix: prefix.to_owned(), ..site }
    }

    fn machines(&self) -> Vec<String> {
        (1..=NODES).map(|id| format!("{}{id}", self.letter)).collect()
    }

    pub fn addresses(&self) -> String {
        Vec::from_iter(self.machines().iter().map(|it| format!("{it}:9092"))).join(",")
    }

    pub fn set_down(&self, is_down: bool) {
        let down = &mut self.orders.lock().down;
        down.retain(|it| !it.starts_with(self.letter));
        down.extend(self.machines().into_iter().filter(|_| is_down));
    }

    pub fn set_crashing(&self, is_crashing: bool) {
        let crashing = &mut self.orders.lock().crashing;
        crashing.remove(&self.letter);
        crashing.extend(is_crashing.then_some(self.letter));
    }

    pub fn cut_off_from(&self, other: &Site) {
        for (one, other) in self
            .machines()
            .iter()
            .flat_map(|one| other.machines().into_iter().map(move |other| (one, other)))
        {
            self.links.cut(one, &other, None);
            self.links.cut(&other, one, None);
        }
    }

    pub fn mend(&self) {
        self.links.mend_all();
    }

    /// Repeats a command until it succeeds, each time as a new program.
    pub async fn until<T>(
        &self,
        what: &str,
        mut attempt: impl AsyncFnMut(&Cluster) -> Result<T, ClientFailure>,
    ) -> Result<T, String> {
        let deadline = self.trace.now() + PATIENCE;
        loop {
            let options = ClusterOptions {
                connect_timeout: Duration::from_millis(500),
                request_timeout: Duration::from_secs(3),
                api_timeout: Duration::from_secs(5),
                ..ClusterOptions::new(&self.client.any().to_string(), OPERATOR).unwrap()
            };
            let clock = SimClock::begin(Arc::clone(&self.trace), Arc::default(), Arc::default());
            let network = SimNetwork::new(OPERATOR, &self.links);
            let cluster = Cluster::new(options, Arc::new(network), Arc::new(clock));
            let failure = match tokio::time::timeout(ATTEMPT, attempt(&cluster)).await {
                Ok(Ok(outcome)) => {
                    self.recorder.answered();
                    self.trace.note(OPERATOR, format_args!("{}: {what}: done", self.letter));
                    return Ok(outcome);
                }
                Ok(Err(failure)) => failure.to_string(),
                Err(_) => "no answer".to_owned(),
            };
            self.trace.note(OPERATOR, format_args!("{}: {what}: {failure}", self.letter));
            if self.trace.now() > deadline {
                return Err(format!("{what} does not succeed: {failure}"));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    /// As [`Site::until`]. All nodes die together after that step of the command; without one, single nodes at random.
    pub async fn until_despite_crash<T>(
        &self,
        (what, step): (&str, Option<u64>),
        attempt: impl AsyncFnMut(&Cluster) -> Result<T, ClientFailure>,
    ) -> Result<T, String> {
        self.set_crashing(step.is_none());
        self.orders.lock().countdown = step.map(|it| (self.letter, it));
        let outcome = self.until(what, attempt).await;
        let was_spared = self.orders.lock().countdown.take().is_some();
        if step.is_some() && !was_spared {
            self.recorder.count("crashes of all nodes");
        }
        self.set_crashing(true);
        outcome
    }

    pub async fn create(&self, configs: &[(&str, &str)]) -> Result<(), String> {
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            partitions: Some(1),
            replication_factor: Some(3),
            assignment: Vec::new(),
            configs: configs.iter().map(|(key, it)| ((*key).into(), (*it).into())).collect(),
        };
        self.until("create", async |cluster| match cluster.create_topic(&topic).await {
            Err(it) if it.code() == Some(ottla_types::ErrorCode::TopicAlreadyExists) => Ok(()),
            outcome => outcome,
        })
        .await
    }

    /// Writes at least so many plain records, and among them transactions that are committed, aborted and abandoned.
    pub async fn work(&mut self, records: usize) -> Result<(), String> {
        let (aim, deadline) = (self.acknowledged.len() + records, self.trace.now() + PATIENCE);
        while self.acknowledged.len() < aim {
            if self.trace.now() > deadline {
                return Err(format!("nothing can be written to {}", self.addresses()));
            }
            let open = self.begin().await;
            for _ in 0..self.random.below(8) {
                let written = self.send(None).await;
                self.acknowledged.extend(written);
            }
            if let Some(open) = open {
                self.end(open, self.random.below(3) > 0).await;
            }
            tokio::time::sleep(Duration::from_millis(self.random.below(100))).await;
        }
        Ok(())
    }

    pub async fn begin(&mut self) -> Option<Open> {
        let id = format!("{}-{}", self.prefix, self.random.below(3));
        let request = InitProducerIdRequest {
            transactional_id: Some(id.as_str().into()),
            transaction_timeout_ms: 5_000,
            ..Default::default()
        };
        let coordinator = self.client.coordinator(TRANSACTION, &id).await?;
        let given = self.client.ask(&coordinator, &request).await.ok();
        let given = given.filter(|it| it.error_code == 0)?;
        let producer = ProducerIdAndEpoch::new(given.producer_id, given.producer_epoch);
        let (_, value) = self.send(Some((&id, producer))).await?;
        let end = EndTxnRequest {
            transactional_id: id.as_str().into(),
            producer_id: given.producer_id,
            producer_epoch: given.producer_epoch,
            committed: false,
        };
        Some(Open { end, value })
    }

    /// True if the coordinator has agreed. Otherwise only the log shows what came of it.
    pub async fn end(&mut self, Open { end, .. }: Open, committed: bool) -> bool {
        let coordinator = self.client.coordinator(TRANSACTION, &end.transactional_id).await;
        let Some(coordinator) = coordinator else { return false };
        let response = self.client.ask(&coordinator, &EndTxnRequest { committed, ..end }).await;
        response.is_ok_and(|it| it.error_code == 0)
    }

    async fn send(&mut self, by: Option<(&str, ProducerIdAndEpoch)>) -> Option<(Offset, String)> {
        let (topic_id, leader) = self.client.leader(TOPIC, 0).await?;
        self.written += 1;
        let value = format!("{}{}", self.prefix, self.written);
        let mut builder = BatchBuilder::new(Offset::ZERO);
        if let Some((_, producer)) = by {
            builder = builder.producer(producer.id, producer.epoch, 0).transactional();
        }
        let now = TimestampMs(EPOCH_MS + i64::try_from(self.trace.now().as_millis()).unwrap());
        builder.push(now, None, Some(value.as_bytes()), &[]).unwrap();
        let partition_data = vec![PartitionProduceData { index: 0, records: builder.build().ok() }];
        let request = ProduceRequest {
            transactional_id: by.map(|(id, _)| id.into()),
            acks: -1,
            timeout_ms: 1_500,
            topic_data: vec![TopicProduceData { name: TOPIC.into(), topic_id, partition_data }],
        };
        let response = self.client.ask(&leader, &request).await.ok();
        let offset = response.and_then(|it| produce::answer(&it, 0).ok());
        if offset.is_none() {
            self.client.forget(TOPIC);
        }
        Some((offset?, value))
    }

    /// Reads the whole log, once no transaction is open. Checks that consumers get what it has committed, and that it
    /// has what this cluster has acknowledged.
    pub async fn log(&self) -> Result<Vec<Batch>, String> {
        let (name, names) = (partition(), BTreeSet::from([partition()]));
        let (batches, consumed) = self
            .until("read", async |cluster| {
                let end = cluster.log_offsets_of_all(&names, LogPoint::End).await?[&name];
                let (mut batches, mut at) = (Vec::new(), Offset::ZERO);
                while at < end {
                    let more = cluster.read_batches(&name, at, false).await?.batches;
                    let Some(last) = more.last() else {
                        return not_yet(format!("{at} is not there"));
                    };
                    at = last.header.next_offset();
                    batches.extend(more);
                }
                let options = ConsumerOptions { is_read_committed: true, ..Default::default() };
                let mut consumed = Records::new();
                let visit = |it: ottla_client::consumed::ConsumedRecord| {
                    consumed.insert(it.offset, text(it.value.as_deref()));
                    ControlFlow::Continue(())
                };
                match cluster.visit_records(&name, Offset::ZERO..at, &options, visit).await? {
                    stable if stable < at => not_yet(format!("a transaction is open at {stable}")),
                    _ => Ok((batches, consumed)),
                }
            })
            .await?;
        expect_same("what consumers get", &consumed, &committed_in(&batches))?;
        match self.acknowledged.iter().find(|(at, value)| consumed.get(at) != Some(value)) {
            Some(lost) => Err(format!("an acknowledged record is lost: {lost:?}")),
            None => Ok(batches),
        }
    }

    /// Excuses this cluster from what it has acknowledged so far.
    pub fn forget_acknowledged(&mut self) {
        self.acknowledged.clear();
    }

    /// Reads the log without each node in turn, so that several replicas have to show the same.
    pub async fn check_replicas(&self) -> Result<Vec<Batch>, String> {
        self.set_crashing(false);
        let log = self.log().await?;
        for machine in self.machines() {
            self.until("await replicas", async |cluster| {
                let topic = cluster.topic(&partition().topic, false).await?;
                let is_whole =
                    topic.partitions.values().all(|it| it.isr.len() == it.replicas.len());
                if is_whole { Ok(()) } else { not_yet("one is not in sync") }
            })
            .await?;
            self.orders.lock().down.insert(machine);
            tokio::time::sleep(Duration::from_millis(10)).await;
            expect_same("a replica", &committed_in(&self.log().await?), &committed_in(&log))?;
            self.set_down(false);
        }
        Ok(log)
    }

    /// Moves the group and the queue there.
    pub async fn commit(&self, offset: Offset) -> Result<(), String> {
        let offsets = [(partition(), Committed { offset, leader_epoch: LeaderEpoch::NONE })].into();
        let start = [(partition(), Position { offset, metadata: String::new() })].into();
        let queue = BTreeMap::from([(QUEUE.to_owned(), start)]);
        self.until("commit", async |cluster| {
            for outcome in
                cluster.set_positions_of_any(queue.clone(), |_| true, 0).await?.into_values()
            {
                outcome?.into_values().try_for_each(|it| it)?;
            }
            cluster.commit_offsets(GROUP, &offsets).await
        })
        .await
    }

    /// Waits until the group and the queue each have an offset that `is_right`.
    pub async fn await_offset(&self, is_right: impl Fn(Offset) -> bool) -> Result<(), String> {
        self.until("await the groups", async |cluster| {
            let ids = [GROUP, QUEUE].map(str::to_owned);
            let mut found =
                cluster.positions_of_any(ids.clone().into(), |id| id == QUEUE, false).await?;
            ids.iter().try_for_each(|id| {
                match found.remove(id).transpose()?.and_then(|mut it| it.remove(&partition())) {
                    Some(Ok(it)) if is_right(it.offset) => Ok(()),
                    other => not_yet(format!("{id} is at {other:?}")),
                }
            })
        })
        .await
    }
}

pub fn end_of(batches: &[Batch]) -> Offset {
    batches.last().map_or(Offset::ZERO, |it| it.header.next_offset())
}
