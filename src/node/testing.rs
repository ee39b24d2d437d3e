//! A fixed image, and seams in memory, for tests.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use uuid::Uuid;

use crate::logging::loggers::{DEFAULT_DIRECTIVES, Loggers};
use ottla_controller::Build;
use ottla_controller::test_network::{NodeNetwork, Switch};
use ottla_log::{LogDirectory, LogDirectoryOptions, LogEnvironment};
use ottla_metadata::{
    BrokerRegistration, Cause, Endpoint, Image, LeaderRecoveryState, MetadataRecord,
    MetadataSource, Partition, SecurityProtocol,
};
use ottla_net::server::RequestContext;
use ottla_storage::{Catalog, InlineOffload, MemoryCatalog, MemoryDisk};
use ottla_types::clock::{ManualClock, SystemClock};
use ottla_types::random::{SeededRandom, SystemRandom};
use ottla_types::{
    BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, NodeId, PartitionEpoch, PartitionId,
    TopicId, TopicName, watch,
};

use crate::seams::Seams;

pub const CONFIG: &str = "process.roles=broker,controller\nnode.id=1\n\
    controller.quorum.voters=1@1:9093\nlisteners=PLAINTEXT://1:9092,CONTROLLER://1:9093\n\
    controller.listener.names=CONTROLLER\nlog.dirs=/one,/two\nnum.partitions=3\n\
    group.initial.rebalance.delay.ms=0\n\
    offsets.topic.replication.factor=1\ntransaction.state.log.replication.factor=1\n\
    transaction.state.log.min.isr=1\n";

/// Metadata that never changes.
pub struct Still(pub Arc<Image>);

impl MetadataSource for Still {
    fn image(&self) -> Arc<Image> {
        Arc::clone(&self.0)
    }

    fn subscribe(&self) -> watch::Receiver<u64> {
        watch::Sender::new(self.0.version()).subscribe()
    }
}

/// Returns an image with brokers 1 to 3, of which 3 is fenced. Each topic has the leaders of its
/// partitions, in order.
pub fn image(topics: &[(&str, &[i32])]) -> Arc<Image> {
    let mut image = Image::default();
    for node in 1..=3 {
        image.apply(&broker(node, node == 3)).unwrap();
    }
    for (number, (name, leaders)) in topics.iter().enumerate() {
        let topic_id = topic_id(number);
        image.apply(&MetadataRecord::Topic { name: TopicName::new(name), topic_id }).unwrap();
        for (index, leader) in (0..).map(PartitionId).zip(*leaders) {
            let state = Arc::new(partition(*leader));
            let cause = Cause::Created;
            let record = MetadataRecord::Partition { topic_id, partition: index, state, cause };
            image.apply(&record).unwrap();
        }
    }
    Arc::new(image)
}

/// Returns the id of the topic at that place in [`image`].
pub fn topic_id(number: usize) -> TopicId {
    TopicId(Uuid::from_u128(100 + number as u128))
}

pub fn broker(node: i32, fenced: bool) -> MetadataRecord {
    let endpoint = Endpoint {
        listener: "PLAINTEXT".to_owned(),
        host: format!("host-{node}"),
        port: 9092,
        security_protocol: SecurityProtocol::Plaintext,
    };
    let registration = Arc::new(BrokerRegistration {
        node_id: NodeId(node),
        broker_epoch: BrokerEpoch(node.into()),
        incarnation: IncarnationId::ZERO,
        endpoints: vec![endpoint],
        rack: Some(format!("rack-{node}")),
        fenced,
        in_controlled_shutdown: false,
        directories: Vec::new(),
        has_offline_directories: false,
        cordoned: vec![],
        features: Vec::new(),
    });
    MetadataRecord::Broker { registration, cause: Cause::Snapshot }
}

fn partition(leader: i32) -> Partition {
    Partition {
        replicas: vec![NodeId(leader)],
        directories: vec![DirectoryId(Uuid::nil())],
        isr: vec![NodeId(leader)],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(NodeId(leader)),
        leader_epoch: LeaderEpoch(5),
        partition_epoch: PartitionEpoch(6),
        recovery: LeaderRecoveryState::Recovered,
        adding: Vec::new(),
        removing: Vec::new(),
    }
}

pub fn context() -> Arc<RequestContext> {
    Arc::new(RequestContext {
        connection_id: 1,
        peer: ([127, 0, 0, 1], 1).into(),
        listener: "PLAINTEXT".into(),
        principal: "User:ANONYMOUS".into(),
        is_delegated: false,
        has_old_acls: false,
        client_id: None,
        client_software: Arc::default(),
        requester: Arc::default(),
        lost_brokers_reported: Arc::default(),
        is_follower: Arc::default(),
        on_close: Arc::default(),
        requests: Arc::default(),
    })
}

/// Returns the seams of this machine, with disks and sockets in memory.
pub fn seams() -> Seams {
    let catalogs: Mutex<BTreeMap<PathBuf, MemoryCatalog>> = Mutex::default();
    let open_catalog = move |path: &Path| {
        let catalog = catalogs.lock().entry(path.to_owned()).or_default().clone();
        Ok(Arc::new(catalog) as Arc<dyn Catalog>)
    };
    Seams {
        disk: Arc::new(MemoryDisk::new()),
        catalog_opener: Arc::new(open_catalog),
        store_opener: Arc::new(|_| Err("this test has no store".to_owned())),
        network: Arc::new(NodeNetwork { switch: Arc::<Switch>::default(), host: "1".to_owned() }),
        clock: Arc::new(SystemClock::new()),
        random: Arc::new(SystemRandom),
        offload: Arc::new(InlineOffload),
        quorum_offload: Arc::new(InlineOffload),
        response_offload: Arc::new(InlineOffload),
        boot_id: String::new(),
        most_open_files: None,
        loggers: Arc::new(Loggers::new(DEFAULT_DIRECTIVES, |_| Ok(()))),
        build: Build::this(),
    }
}

/// Opens a log directory in memory.
pub fn log_directory(
    disk: &MemoryDisk,
    catalog: &MemoryCatalog,
    clock: &Arc<ManualClock>,
) -> Arc<LogDirectory> {
    let catalog = Arc::new(catalog.clone());
    let environment = LogEnvironment {
        disk: Arc::new(disk.clone()),
        catalog_opener: Arc::new(move |_| Ok(Arc::clone(&catalog) as Arc<dyn Catalog>)),
        clock: Arc::clone(clock) as _,
        offload: Arc::new(InlineOffload),
        recovery_threads: 1,
        random: Arc::new(SeededRandom::new(1)),
        boot_id: "boot".to_owned(),
    };
    let path = PathBuf::from("/data");
    let options = LogDirectoryOptions { path, cluster_id: None, node_id: NodeId(1) };
    LogDirectory::open(options, environment).unwrap()
}
