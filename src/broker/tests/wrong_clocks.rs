//! A broker whose clock is wrong lets nothing expire early.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use super::configs::set;
use super::coordinators::{coordinates_group, coordinates_transactions};
use super::deleting::create;
use super::sleeper_queue::Queue;
use super::world::{Node, seams};
use crate::Server;
use ottla_config::BrokerConfig;
use ottla_controller::test_network::{NodeNetwork, Switch};
use ottla_log::Log;
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_node::seams::Seams;
use ottla_protocol::messages::describe_transactions::DescribeTransactionsRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::OffsetFetchRequest;
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_record::{BatchBuilder, batches};
use ottla_types::clock::SystemClock;
use ottla_types::testing::until;
use ottla_types::{Clock, Monotonic, Offset, TimestampMs, TopicPartition};

const QUORUM: &str = "controller.quorum.voters=1@1:9093,3@3:9093\ncontroller.listener.names=CONTROLLER\nlog.dirs=/one\n";
const BROKER: &str = "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://2:9092\n\
    offsets.topic.num.partitions=1\noffsets.topic.replication.factor=1\n\
    transaction.state.log.num.partitions=1\ntransaction.state.log.replication.factor=1\n\
    transaction.state.log.min.isr=1\nlog.cleaner.backoff.ms=100\n\
    offsets.retention.check.interval.ms=1000\n\
    transaction.remove.expired.transaction.cleanup.interval.ms=1000\n";
/// The topic, the group and the transactional id.
const NAME: &str = "kept";
const MONTH_MS: i64 = 30 * 86_400_000;

/// Both of its clocks move with tokio's.
#[derive(Debug)]
struct SkewedClock {
    system: Arc<SystemClock>,
    ahead_ms: AtomicI64,
}

impl Clock for SkewedClock {
    fn monotonic(&self) -> Monotonic {
        self.system.monotonic()
    }

    fn wall(&self) -> TimestampMs {
        let wall_ms = 1_800_000_000_000 + self.ahead_ms.load(Ordering::SeqCst);
        TimestampMs(wall_ms.saturating_add_unsigned(self.monotonic().millis()))
    }
}

async fn start_controllers(seams: &[Seams; 2]) -> [Server; 2] {
    let controller = async |node: usize, seams: Seams| {
        let own = format!(
            "process.roles=controller\nnode.id={node}\nlisteners=CONTROLLER://{node}:9093\n"
        );
        let config = BrokerConfig::load(&format!("{QUORUM}{own}"), &[], |_| None).unwrap();
        Server::start(config, seams).await.unwrap()
    };
    tokio::join!(controller(1, seams[0].clone()), controller(3, seams[1].clone())).into()
}

async fn start_broker(seams: Seams) -> (Node, Connection) {
    let broker = Node::start_from(seams, &format!("{QUORUM}{BROKER}")).await;
    let address = HostPort::new("2", 9092);
    let client = Connection::connect(&*broker.seams.network, &address, ClientOptions::default());
    let client = client.await.unwrap();
    (broker, client)
}

/// Two controllers with one clock, and a broker.
struct World {
    controllers: [Server; 2],
    controller_seams: [Seams; 2],
    broker: Node,
    clocks: [Arc<SkewedClock>; 2],
    client: Connection,
}

impl World {
    /// The broker's clock is so far ahead from its start on.
    async fn start(ahead_ms: i64) -> World {
        let (switch, system) = (Arc::<Switch>::default(), Arc::new(SystemClock::new()));
        let clocks = [0, ahead_ms].map(|ms| {
            Arc::new(SkewedClock { system: Arc::clone(&system), ahead_ms: AtomicI64::new(ms) })
        });
        let seams_of = |node: usize| Seams {
            network: Arc::new(NodeNetwork { switch: Arc::clone(&switch), host: node.to_string() }),
            clock: Arc::clone(&clocks[(node - 1) % 2]) as _,
            ..seams()
        };
        let controller_seams = [seams_of(1), seams_of(3)];
        let controllers = start_controllers(&controller_seams).await;
        let (broker, client) = start_broker(seams_of(2)).await;
        create(&client, NAME, "compact").await;
        set(&client, 2, NAME, "max.compaction.lag.ms", "1").await;
        coordinates_group(&client, NAME).await;
        coordinates_transactions(&client, NAME).await;
        World { controllers, controller_seams, broker, clocks, client }
    }

    async fn restart_controllers(self) -> World {
        for controller in self.controllers {
            controller.stop().await;
        }
        World { controllers: start_controllers(&self.controller_seams).await, ..self }
    }

    /// Sets the clocks, and restarts the broker, which then knows of no jump.
    async fn restart_with_clocks(self, ahead_ms: [i64; 2]) -> World {
        self.set_clocks(ahead_ms).await;
        let seams = self.broker.seams.clone();
        self.broker.stop().await;
        let (broker, client) = start_broker(seams).await;
        let world = World { broker, client, ..self };
        world.set_clocks(ahead_ms).await;
        world
    }

    /// Sets the controllers' clock and the broker's. Then lets them be compared, and the coordinators look for what
    /// has expired.
    async fn set_clocks(&self, ahead_ms: [i64; 2]) {
        for (clock, ahead_ms) in self.clocks.iter().zip(ahead_ms) {
            clock.ahead_ms.store(ahead_ms, Ordering::SeqCst);
        }
        tokio::time::sleep(Duration::from_secs(25)).await;
    }

    fn log(&self) -> Arc<Log> {
        let replicas = self.broker.server().replicas().unwrap();
        replicas.partition(&TopicPartition::new(NAME, 0)).unwrap().log()
    }

    /// Returns the append time.
    async fn produce(&self, key: &str, value: Option<&[u8]>) -> i64 {
        let mut batch = BatchBuilder::new(Offset::ZERO);
        batch.push(TimestampMs(1), Some(key.as_bytes()), value, &[]).unwrap();
        let records = Some(batch.build().unwrap());
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let topic = TopicProduceData { name: NAME.into(), partition_data, ..Default::default() };
        let request = ProduceRequest { acks: -1, topic_data: vec![topic], ..Default::default() };
        let request = ProduceRequest { timeout_ms: 10_000, ..request };
        let response = self.client.call_at(9, &request).await.unwrap();
        let produced = &response.responses[0].partition_responses[0];
        assert_eq!(produced.error_code, 0);
        produced.log_append_time_ms
    }

    async fn produce_and_compact(&self, key: &str, value: Option<&[u8]>) {
        self.produce(key, value).await;
        let is_compacted = |log: Arc<Log>| log.compacted_to() == log.log_end_offset();
        until("the compaction", async || is_compacted(self.log()).then_some(())).await;
    }

    /// Writes a tombstone, an offset and a transactional id.
    async fn write(&self) {
        self.produce_and_compact("deleted", None).await;
        let partitions =
            vec![OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() }];
        let topic =
            OffsetCommitRequestTopic { name: NAME.into(), partitions, ..Default::default() };
        let commit = OffsetCommitRequest {
            group_id: NAME.into(),
            topics: vec![topic],
            ..Default::default()
        };
        let response = self.client.call_at(8, &commit).await.unwrap();
        assert_eq!(response.topics[0].partitions[0].error_code, 0);
        let init = InitProducerIdRequest {
            transactional_id: Some(NAME.into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let is_given = async || self.client.call(&init).await.unwrap().error_code == 0;
        until("a producer id", async || is_given().await.then_some(())).await;
    }

    async fn stop(self) {
        self.broker.stop().await;
        for controller in self.controllers {
            controller.stop().await;
        }
    }

    /// Which of the three are left.
    async fn left(&self) -> [bool; 3] {
        self.produce_and_compact("other", Some(b"value")).await;
        let log = self.log();
        let read = log.read(log.log_start_offset(), log.log_end_offset(), 1 << 20, true).unwrap();
        let mut records = batches(&read.records).flat_map(|it| it.unwrap().records().unwrap());
        let fetch =
            OffsetFetchRequest { group_id: NAME.into(), topics: None, ..Default::default() };
        let describe = DescribeTransactionsRequest { transactional_ids: vec![NAME.into()] };
        [
            records.any(|record| record.value.is_none()),
            !self.client.call_at(7, &fetch).await.unwrap().topics.is_empty(),
            self.client.call(&describe).await.unwrap().transaction_states[0].error_code == 0,
        ]
    }
}

#[tokio::test(start_paused = true)]
async fn tombstones_offsets_and_transactional_ids_outlive_one_wrong_clock() {
    // How far the broker's clock is ahead when they are written, and afterwards.
    for (before_ms, after_ms) in [(0, MONTH_MS), (-MONTH_MS, 0)] {
        let world = World::start(0).await;
        world.set_clocks([0, before_ms]).await;
        world.write().await;
        let world = world.restart_with_clocks([0, after_ms]).await;
        assert_eq!(world.left().await, [true; 3], "from {before_ms} to {after_ms}");
        world.set_clocks([MONTH_MS; 2]).await;
        let world = world.restart_controllers().await.restart_with_clocks([MONTH_MS; 2]).await;
        assert_eq!(world.left().await, [false; 3], "from {before_ms} to {after_ms}");
        world.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_expires_when_all_clocks_jump_ahead() {
    let world = World::start(0).await;
    world.write().await;
    world.set_clocks([MONTH_MS; 2]).await;
    assert_eq!(world.left().await, [true; 3]);
    let reason = world.broker.server().health_probe().health().reason;
    assert!(reason.contains("the clock has jumped 30 days ahead"), "{reason}");
    let world = world.restart_with_clocks([MONTH_MS; 2]).await;
    assert_eq!(world.left().await, [true; 3], "after the restart of one node");
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn correction_of_a_clock_that_was_behind_is_accepted() {
    let world = World::start(-MONTH_MS).await;
    let controller = || world.broker.server().controller();
    world.clocks[1].ahead_ms.store(0, Ordering::SeqCst);
    assert!(controller().clock_jump().is_some());
    world.set_clocks([0, 0]).await;
    assert_eq!(controller().clock_jump(), None);
    assert_eq!(controller().retention_time(), world.clocks[0].wall());
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn append_time_is_the_clusters_from_the_start_of_a_broker_whose_clock_is_behind() {
    let world = World::start(-MONTH_MS).await;
    set(&world.client, 2, NAME, "message.timestamp.type", "LogAppendTime").await;
    for moment in ["at once", "after a comparison"] {
        let stamp_ms = world.produce("key", Some(b"value")).await;
        let behind_ms = world.clocks[0].wall().0 - stamp_ms;
        assert!(behind_ms.abs() < 60_000, "{moment}: {behind_ms}");
        world.set_clocks([0, -MONTH_MS]).await;
    }
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn controller_that_starts_with_its_clock_behind_does_not_set_the_timeline_back() {
    let World { controllers, broker, clocks, controller_seams, .. } = World::start(0).await;
    let before = controllers[0].controller().metadata().image().timeline.newest_time();
    broker.stop().await;
    for controller in controllers {
        controller.stop().await;
    }
    clocks[0].ahead_ms.store(-MONTH_MS, Ordering::SeqCst);
    // The controller dates its own election before it can compare clocks.
    let controllers = start_controllers(&controller_seams).await;
    let term = || controllers.iter().find_map(|it| it.controller().active_term());
    let term = until("an election", async || term()).await;
    let metadata = controllers[0].controller().metadata();
    let is_announced = || metadata.image().timeline.controller().is_some_and(|it| it.1 >= term);
    until("its event", async || is_announced().then_some(())).await;
    assert!(metadata.image().timeline.newest_time() >= before);
    for controller in controllers {
        controller.stop().await;
    }
}

#[tokio::test]
async fn share_group_that_starts_by_duration_skips_nothing_for_a_wrong_clock() {
    let queue = Queue::start().await;
    queue.produce(&[("old", 0, 1)]).await;
    queue.move_clock(4 * 60_000);
    queue.produce(&[("recent", 0, 1)]).await;
    assert_eq!(queue.node.server().controller().retention_time().0, queue.now_ms());
    queue.move_clock(MONTH_MS);
    queue.produce(&[("after the jump", 0, 1)]).await;

    queue.start_anew_at("by_duration:PT3M").await;
    assert_eq!(queue.member("worker").await.fetch(1).await.acquired, [(1, 1, 1)]);
    queue.node.stop().await;
}
