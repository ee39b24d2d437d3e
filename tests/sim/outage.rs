//! The verdict on liveness: a minority of the nodes keeps its faults for good, and the others have to serve.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::{Image, Partition};
use ottla_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic};
use ottla_types::{ErrorCode, NodeId, TopicPartition};
use parking_lot::Mutex;
use turmoil::Sim;

use crate::ending::{self, logs_of};
use crate::workload::produce::{self, Author};
use crate::workload::{Surroundings, TOPIC, admin};
use crate::world::machine::Machine;

const MACHINE: &str = "l0";
const NAME: &str = "prober";

/// The topic that is created meanwhile, on the other nodes.
const PROBE: &str = "probe";

/// Longer than `replica.lag.time.max.ms`, after which a leader gives up a follower.
const PATIENCE: Duration = Duration::from_secs(50);

const AGAIN: Duration = Duration::from_millis(50);

pub struct Outage {
    faulty: Vec<i32>,
    around: Surroundings,
    since: Duration,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Debug, Default)]
struct Progress {
    /// How the last write with acks=all to each partition has ended.
    writes: BTreeMap<TopicPartition, Result<(), String>>,
    is_over: bool,
}

impl Outage {
    /// Starts a client that creates a topic, and writes to it and to the clients' topic.
    pub fn start(faulty: Vec<i32>, sim: &mut Sim<'_>, around: &Surroundings) -> Outage {
        let progress = Arc::<Mutex<Progress>>::default();
        let there = Surroundings { machine: MACHINE.to_owned(), ..around.clone() };
        sim.client(MACHINE, probe(there, faulty.clone(), Arc::clone(&progress)));
        Outage { faulty, around: around.clone(), since: around.trace.now(), progress }
    }

    /// True once all partitions serve that can do without the faulty nodes.
    ///
    /// # Errors
    /// That takes too long.
    pub fn is_mastered(&self, machines: &[Arc<Machine>]) -> Result<bool, String> {
        match self.check(machines) {
            Ok(()) => Ok(true),
            Err(_) if self.around.trace.now() < self.since + PATIENCE => Ok(false),
            Err(what) => Err(format!("{PATIENCE:?} into an outage of {:?}: {what}", self.faulty)),
        }
    }

    pub fn end(&self) {
        self.around.recorder.count("outages");
        self.progress.lock().is_over = true;
    }

    fn check(&self, machines: &[Arc<Machine>]) -> Result<(), String> {
        let image = ending::newest_image(machines).ok_or("nobody runs")?;
        image.topic(PROBE).ok_or("no topic can be created")?;
        // A follower that begins behind the remote records needs their list.
        let mut object_lists = image.partitions().filter(|(topic, ..)| topic.is_remote_metadata());
        let lacks_object_list = object_lists.any(|(topic, index, partition)| {
            let name = TopicPartition::new(topic.name.clone(), index.0);
            let min_isr = min_isr(machines, &name, partition);
            self.is_needed(&image, partition, min_isr) && !is_available(partition, min_isr)
        });
        for (topic, index, partition) in image.partitions() {
            let name = TopicPartition::new(topic.name.clone(), index.0);
            let min_isr = min_isr(machines, &name, partition);
            let is_probed = name.topic.as_str() == PROBE
                || (name.topic.as_str() == TOPIC && index.0 < self.around.plan.partitions);
            let awaits_follower = lacks_object_list
                && logs_of(machines, &name).iter().any(|log| log.config().remote.is_enabled)
                && partition.leader.is_some()
                && partition.isr.len() < min_isr;
            if awaits_follower || self.is_needed(&image, partition, min_isr) {
                continue;
            } else if !is_available(partition, min_isr) {
                return Err(format!("{name} is not available: {partition:?}"));
            }
            let written = self.progress.lock().writes.get(&name).cloned();
            if is_probed && let Err(error) = written.unwrap_or(Err("no answer".to_owned())) {
                let is_too_new = error == format!("{:?}", ErrorCode::InvalidTimestamp);
                if !(is_too_new && self.leader_cannot_learn_the_time(machines, &name, partition)) {
                    return Err(format!("{name} takes no records ({error}): {partition:?}"));
                }
            }
        }
        Ok(())
    }

    /// True if the leader's clock stays too far behind for the clients' timestamps, and a healed node doubts the jump that
    /// corrected its own. That lasts a day, so most nodes may report the wrong time. Kafka refuses such records in any case.
    fn leader_cannot_learn_the_time(
        &self,
        machines: &[Arc<Machine>],
        name: &TopicPartition,
        partition: &Partition,
    ) -> bool {
        let (faulty, healed): (Vec<_>, Vec<_>) =
            machines.iter().partition(|it| self.faulty.contains(&it.id));
        let leader = faulty.iter().find(|it| partition.leader == Some(NodeId(it.id)));
        let mut servers = healed.iter().filter_map(|it| it.server());
        let behind_ms = leader.map_or(0, |it| -it.skew.ahead_ms(self.around.trace.now()));
        let behind = Duration::from_millis(u64::try_from(behind_ms).unwrap_or(0));
        let limit = logs_of(machines, name).first().and_then(|it| it.config().timestamp_after_max);
        limit.is_some_and(|limit| behind >= limit)
            && servers.any(|it| it.controller().clock_jump().is_some())
    }

    /// True if the partition has too few other replicas, or if only faulty nodes may have all its records.
    fn is_needed(&self, image: &Image, partition: &Partition, min_isr: usize) -> bool {
        let is_faulty = |node: &NodeId| self.faulty.contains(&node.0);
        let is_other = |node: &&NodeId| !is_faulty(node) && image.broker(**node).is_some();
        partition.replicas.iter().any(is_faulty)
            && (partition.replicas.iter().filter(is_other).count() < min_isr
                || !partition.isr.iter().chain(&partition.elr).any(|node| is_other(&node)))
    }
}

fn is_available(partition: &Partition, min_isr: usize) -> bool {
    partition.leader.is_some() && partition.isr.len() >= min_isr
}

/// Returns the highest `min.insync.replicas` that a replica knows, but at most the replication factor.
fn min_isr(machines: &[Arc<Machine>], name: &TopicPartition, partition: &Partition) -> usize {
    let known = logs_of(machines, name).into_iter().map(|log| log.config().min_isr);
    known.max().unwrap_or(1).min(partition.factor())
}

async fn probe(
    around: Surroundings,
    faulty: Vec<i32>,
    progress: Arc<Mutex<Progress>>,
) -> turmoil::Result {
    let (random, mut client) = (around.random(NAME), around.client(NAME));
    let mut author = Author::new(&around, NAME, 500, &random);
    let broker_ids = (1..=around.nodes).filter(|node| !faulty.contains(node)).take(3).collect();
    let topic = CreatableTopic {
        name: PROBE.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
        ..Default::default()
    };
    admin::insist_on(&around, &topic).await;
    let old = (0..around.plan.partitions).map(|index| (TOPIC, index));
    for (topic, index) in old.chain([(PROBE, 0)]).cycle() {
        let name = TopicPartition::new(topic, index);
        if progress.lock().is_over {
            break;
        }
        if progress.lock().writes.get(&name) != Some(&Ok(())) {
            let written = produce::write(&around, &mut client, &mut author, topic, index).await;
            if written.is_err() {
                client.forget(topic);
            }
            progress.lock().writes.insert(name, written);
        }
        tokio::time::sleep(AGAIN).await;
    }
    Ok(())
}
