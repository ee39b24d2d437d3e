//! A client that never refreshes its metadata: it sends its requests to both replicas of each partition.

use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_replication::ListOffset;
use parking_lot::Mutex;
use uuid::Uuid;

use super::plan::{OutagePlan, PAIRS, START};
use crate::checker::history::{Acks, Value};
use crate::client::Client;
use crate::workload::produce::{self, Batch};
use crate::workload::{Surroundings, admin};

/// The last version of Produce that names topics.
const PRODUCE_VERSION: i16 = 12;

const PAUSE: Duration = Duration::from_millis(150);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Probe {
    AcksOne,
    AcksAll,
    LatestOffset,
}

impl Probe {
    pub const ALL: [Probe; 3] = [Probe::AcksOne, Probe::AcksAll, Probe::LatestOffset];
}

/// A request that has succeeded.
pub struct Served {
    pub partition: i32,
    pub node: i32,
    pub probe: Probe,
    pub sent: Duration,
}

pub async fn run(
    around: Surroundings,
    plan: OutagePlan,
    until: Duration,
    served: Arc<Mutex<Vec<Served>>>,
) -> turmoil::Result {
    let pair = |partition: i32| [partition + 1, (partition + 1) % around.nodes + 1];
    let assignment = |index| CreatableReplicaAssignment {
        partition_index: index,
        broker_ids: pair(index).to_vec(),
    };
    let config = |(name, value): (&str, &str)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
    };
    let unclean =
        ("unclean.leader.election.enable", if plan.is_unclean { "true" } else { "false" });
    let topic = CreatableTopic {
        name: PAIRS.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..around.nodes).map(assignment).collect(),
        configs: [("min.insync.replicas", "1"), unclean].map(config).to_vec(),
    };
    // Under other faults the topic may come late, or never.
    let _ = tokio::time::timeout(until, admin::insist_on(&around, &topic)).await;
    tokio::time::sleep(START.saturating_sub(around.trace.now() + PAUSE)).await;
    let replicas =
        (0..around.nodes).flat_map(|partition| pair(partition).map(|node| (partition, node)));
    let (around, served) = (&around, &served);
    let probing = replicas.flat_map(|it| Probe::ALL.map(|probe| (it, probe))).map(
        |((partition, node), probe)| async move {
            let (mut client, address) =
                (around.client("prober"), HostPort::new(format!("n{node}"), 9092));
            while around.trace.now() < until {
                let sent = around.trace.now();
                if send(around, &mut client, &address, partition, probe).await == Some(true) {
                    served.lock().push(Served { partition, node, probe, sent });
                }
                tokio::time::sleep(PAUSE).await;
            }
        },
    );
    futures::future::join_all(probing).await;
    Ok(())
}

/// Returns true if the request succeeds.
async fn send(
    around: &Surroundings,
    client: &mut Client,
    address: &HostPort,
    partition: i32,
    probe: Probe,
) -> Option<bool> {
    let acks = match probe {
        Probe::AcksOne => Acks::One,
        Probe::AcksAll => Acks::All,
        Probe::LatestOffset => {
            let latest = ListOffsetsPartition {
                partition_index: partition,
                timestamp: ListOffset::LATEST.0,
                ..Default::default()
            };
            let topics = vec![ListOffsetsTopic { name: PAIRS.into(), partitions: vec![latest] }];
            let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
            return Some(
                client.ask(address, &request).await.ok()?.topics[0].partitions[0].error_code == 0,
            );
        }
    };
    let batch = Batch { partition, values: vec![Value(0)], sequence: None };
    let mut request = produce::request(around, Uuid::nil(), acks, &[batch]).unwrap();
    request.topic_data[0].name = PAIRS.into();
    let response = client.ask_at(address, PRODUCE_VERSION, &request).await.ok()?;
    Some(produce::answer(&response, partition).is_ok())
}
