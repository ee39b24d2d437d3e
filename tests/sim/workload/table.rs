//! A compacted topic whose tombstones and transaction markers soon expire. In the end every replica must have the last
//! acknowledged value of each key: no deleted one, and no aborted one (rule `tombstones`). With unclean elections any
//! write may be lost, but the replicas must still agree (rule `cuts`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_log::{Log, ReadMode};
use ottla_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use ottla_protocol::messages::end_txn::EndTxnRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_record::{BatchBuilder, batches};
use ottla_types::{Offset, ProducerIdAndEpoch, Random};
use parking_lot::Mutex;

use super::transactional::TRANSACTION;
use super::upkeep::A_TOPIC;
use super::{Surroundings, admin, produce};
use crate::client::Client;
use crate::mirror::plan::pick;

pub const TABLE: &str = "balances";

pub const PROPERTIES: &str = "log.cleaner.backoff.ms=150\nlog.cleaner.dedupe.buffer.size=2097152\n\
                              log.initial.task.delay.ms=0\n";

/// Such a node still has values whose tombstones the others have removed.
pub const LATE_CLEANER: &str = "log.cleaner.backoff.ms=5000\n";

/// The last value of each key that is not deleted.
pub type Table = BTreeMap<String, String>;

/// A key, and its value unless it is deleted.
type Write = (String, Option<String>);

#[derive(Debug, Default)]
struct Possible {
    acknowledged: Option<String>,
    /// A request without a response may arrive after later ones.
    unknown: BTreeSet<Option<String>>,
}

/// What each key may have in the end.
#[derive(Debug, Default)]
pub struct Expected(Mutex<BTreeMap<String, Possible>>);

impl Expected {
    fn note(&self, (key, value): Write, is_acknowledged: bool) {
        let mut keys = self.0.lock();
        let possible = keys.entry(key).or_default();
        match is_acknowledged {
            true => possible.acknowledged = value,
            false => _ = possible.unknown.insert(value),
        }
    }

    /// Checks the tables of all replicas, each with the name of its machine.
    pub fn check(&self, replicas: &[(String, Table)]) -> Result<(), String> {
        let (keys, unwritten) = (self.0.lock(), Possible::default());
        for (name, table) in replicas {
            let (first_name, first) = &replicas[0];
            for key in keys.keys().chain(table.keys()) {
                let (value, possible) =
                    (table.get(key).cloned(), keys.get(key).unwrap_or(&unwritten));
                if value != possible.acknowledged && !possible.unknown.contains(&value) {
                    return Err(format!(
                        "{TABLE} on {name} has {key}={value:?}, and not {possible:?}"
                    ));
                }
                if table.get(key) != first.get(key) {
                    return Err(format!(
                        "{TABLE} on {name} has {key}={value:?}, unlike {first_name}"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Reads a log as a consumer with `read_committed` does.
pub fn read(log: &Log) -> Result<Table, Box<dyn std::error::Error>> {
    let (mut table, mut from, end) = (Table::new(), log.log_start_offset(), log.log_end_offset());
    if log.last_stable_offset() < end {
        return Err(format!("a transaction is open from {} on", log.last_stable_offset()).into());
    }
    let mut aborted = log.aborted_transactions(ReadMode::Blocking, from, end)?;
    let text = |bytes: bytes::Bytes| String::from_utf8_lossy(&bytes).into_owned();
    while from < end {
        let slice = log.read(from, end, 1 << 20, true)?;
        for batch in batches(&slice.records) {
            let batch = batch?;
            batch.verify_crc()?;
            let header = &batch.header;
            let own = aborted.iter().position(|it| {
                it.producer_id == header.producer_id && it.first_offset <= header.last_offset()
            });
            match (own, header.is_control()) {
                (Some(own), true) => _ = aborted.remove(own),
                (None, false) => {
                    for record in batch.records()? {
                        let key = text(record.key.unwrap_or_default());
                        match record.value {
                            Some(value) => table.insert(key, text(value)),
                            None => table.remove(&key),
                        };
                    }
                }
                (Some(_), false) | (None, true) => {}
            }
        }
        from = slice.next_offset.max(from.plus(1));
    }
    Ok(table)
}

/// Creates the topic, and writes to it until `until`, with transactions and without.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let random = around.random(TABLE);
    let is_unclean = around.plan.loses_values;
    let mut config = vec![
        ("cleanup.policy", "compact"),
        ("delete.retention.ms", pick(&*random, &["0", "0", "700"])),
        ("internal.segment.bytes", "1500"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("min.compaction.lag.ms", "0"),
    ];
    if is_unclean {
        config.extend([("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")]);
    }
    let config = config
        .into_iter()
        .map(|(name, value)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) });
    let topic = CreatableTopic {
        name: TABLE.into(),
        num_partitions: 1,
        replication_factor: if is_unclean && around.nodes == 3 { 2 } else { 3 },
        configs: config.collect(),
        ..Default::default()
    };
    admin::insist_on(&around, &topic).await;
    let writer = |name| Writer {
        name,
        around: &around,
        random: around.random(name),
        client: around.client(name),
        count: 0,
    };
    futures::future::join3(
        change_policy(&around, &*random, until),
        writer("plain").run_plain(until),
        // A lost marker would leave its transaction open for good.
        writer("atomic").run_transactions(if is_unclean { Duration::ZERO } else { until }),
    )
    .await;
    Ok(())
}

/// In every third run compaction is switched off and on. Retention is too long to delete anything.
async fn change_policy(around: &Surroundings, random: &dyn Random, until: Duration) {
    let (mut client, changes) = (around.client("policy"), random.below(3) == 0);
    while changes && around.trace.now() < until {
        tokio::time::sleep(Duration::from_millis(random.below(4_000))).await;
        let config =
            [("cleanup.policy", pick(random, &["compact", "compact,delete", "delete"]).to_owned())];
        let result = admin::configure(&mut client, A_TOPIC, TABLE, &config).await;
        around.trace.note("policy", format_args!("sets {config:?}: {result:?}"));
    }
}

/// A producer with keys of its own.
struct Writer<'a> {
    name: &'static str,
    around: &'a Surroundings,
    random: Arc<dyn Random>,
    client: Client,
    count: u64,
}

impl Writer<'_> {
    async fn run_plain(mut self, until: Duration) {
        while self.around.trace.now() < until {
            let write = self.draw().await;
            let is_acknowledged = self.send(&write, None).await.is_some();
            self.around.table.note(write, is_acknowledged && !self.around.plan.loses_values);
        }
    }

    async fn run_transactions(mut self, until: Duration) {
        let mut producer = None;
        while self.around.trace.now() < until {
            producer = match producer {
                Some(producer) => self.transact(producer).await,
                None => self.init().await,
            };
        }
    }

    /// Most keys are written a few times and then never again, so that no later value hides a mistake.
    async fn draw(&mut self) -> Write {
        tokio::time::sleep(Duration::from_millis(1 + self.random.below(50))).await;
        self.count += 1;
        let (key, value) = match self.random.below(3) {
            0 => (self.random.below(1 + self.count / 3), None),
            _ => (self.count / 3, Some(self.count.to_string())),
        };
        (format!("{}-{key}", self.name), value)
    }

    /// Returns none unless it is acknowledged.
    async fn send(
        &mut self,
        (key, value): &Write,
        sequence: Option<(ProducerIdAndEpoch, i32)>,
    ) -> Option<Offset> {
        let (topic_id, leader) = self.client.leader(TABLE, 0).await?;
        let mut builder = BatchBuilder::new(Offset::ZERO);
        if let Some((producer, sequence)) = sequence {
            builder = builder.producer(producer.id, producer.epoch, sequence).transactional();
        }
        let bytes = value.as_ref().map(String::as_bytes);
        builder.push(self.around.timestamp(), Some(key.as_bytes()), bytes, &[]).unwrap();
        let partition_data =
            vec![PartitionProduceData { index: 0, records: Some(builder.build().unwrap()) }];
        let request = ProduceRequest {
            transactional_id: sequence.map(|_| self.name.into()),
            acks: -1,
            timeout_ms: 1_000,
            topic_data: vec![TopicProduceData { name: TABLE.into(), topic_id, partition_data }],
        };
        let response = self.client.ask(&leader, &request).await;
        let offset = response.ok().and_then(|response| produce::answer(&response, 0).ok());
        self.around.trace.note(self.name, format_args!("sets {key} to {value:?}: {offset:?}"));
        match offset {
            Some(_) => self.around.recorder.answered(),
            None => self.client.forget(TABLE),
        }
        offset
    }

    /// Aborts what is open.
    async fn init(&mut self) -> Option<ProducerIdAndEpoch> {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let coordinator = self.client.coordinator(TRANSACTION, self.name).await?;
        let request = InitProducerIdRequest {
            transactional_id: Some(self.name.into()),
            transaction_timeout_ms: 2_000,
            ..Default::default()
        };
        let response = self.client.ask(&coordinator, &request).await.ok()?;
        (response.error_code == 0)
            .then(|| ProducerIdAndEpoch::new(response.producer_id, response.producer_epoch))
    }

    /// Returns the producer's next epoch, or none after any failure.
    async fn transact(&mut self, producer: ProducerIdAndEpoch) -> Option<ProducerIdAndEpoch> {
        let mut writes = Vec::new();
        for sent in 0..=self.random.below(4) as i32 {
            let write = self.draw().await;
            self.send(&write, Some((producer, self.around.plan.sequence(sent)))).await?;
            writes.push(write);
        }
        let coordinator = self.client.coordinator(TRANSACTION, self.name).await?;
        let committed = self.random.below(2) == 0;
        let request = EndTxnRequest {
            transactional_id: self.name.into(),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            committed,
        };
        let response = self
            .client
            .ask_at(&coordinator, 5, &request)
            .await
            .ok()
            .filter(|it| it.error_code == 0);
        let next = response.map(|it| ProducerIdAndEpoch::new(it.producer_id, it.producer_epoch));
        self.around
            .trace
            .note(self.name, format_args!("ends with committed={committed}: {next:?}"));
        for write in writes.into_iter().filter(|_| committed) {
            self.around.table.note(write, next.is_some());
        }
        next
    }
}

#[test]
fn table_must_have_the_last_acknowledged_values_on_all_replicas() {
    let expected = Expected::default();
    for (key, value, is_acknowledged) in
        [("a", Some("1"), true), ("a", Some("2"), false), ("b", Some("3"), true), ("b", None, true)]
    {
        expected.note((key.to_owned(), value.map(str::to_owned)), is_acknowledged);
    }
    let cases = [
        ("as acknowledged", ["a1", "a1"], true),
        ("with an unknown outcome", ["a2", "a2"], true),
        ("different", ["a1", "a2"], false),
        ("lost", ["", ""], false),
        ("deleted", ["a1 b3", "a1 b3"], false),
        ("aborted", ["a1 c4", "a1 c4"], false),
    ];
    for (what, replicas, is_right) in cases {
        let pair = |text: &str| (text[..1].to_owned(), text[1..].to_owned());
        let replicas =
            replicas.map(|it| (String::new(), it.split_whitespace().map(pair).collect()));
        assert_eq!(expected.check(&replicas).is_ok(), is_right, "{what}");
    }
}
