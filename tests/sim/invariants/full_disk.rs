//! Checks that ISRs go on without replicas that have no room, where one disk is full and nothing
//! else fails.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::{Image, Partition};
use ottla_types::{NodeId, PartitionId, TopicId};

use super::PartitionKey;
use crate::world::machine::Machine;

/// The longest time that a replica without room may stay in an ISR that has other members.
const LEAVES_WITHIN: Duration = Duration::from_secs(1);

/// The time since which a full machine is in an ISR that could do without it.
#[derive(Debug, Default)]
pub struct FullDisk(BTreeMap<(i32, PartitionKey), Duration>);

impl FullDisk {
    /// Checks the newest metadata.
    ///
    /// # Errors
    /// A full machine has not left an ISR.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        image: &Image,
        now: Duration,
    ) -> Result<(), String> {
        let mut members = BTreeMap::new();
        for machine in machines.iter().filter(|machine| is_full(machine)) {
            for (topic, index, partition) in image.partitions() {
                if partition.isr.len() == 1 || !partition.in_isr(NodeId(machine.id)) {
                    continue;
                }
                if topic.is_remote_metadata() && !is_room_critical(machine) {
                    // It still has room, since uploads need its records.
                    continue;
                }
                let key = (machine.id, (topic.id, index));
                let since = self.0.get(&key).copied().unwrap_or(now);
                if now - since > LEAVES_WITHIN {
                    let (name, topic) = (&machine.name, &topic.name);
                    return Err(format!(
                        "{name} has no room, and is in the ISR of {topic}-{index} since {since:?}"
                    ));
                }
                members.insert(key, since);
            }
        }
        self.0 = members;
        Ok(())
    }
}

/// True if enough replicas are in sync, by the present minimum, for a partition to commit anything.
pub fn commits(image: &Image, topic: TopicId, index: PartitionId) -> bool {
    let Some(topic) = image.topic_by_id(topic) else { return false };
    let minimum = topic.configs.get("min.insync.replicas").and_then(|it| it.parse().ok());
    let is_enough = |it: &Partition| it.elr.is_empty() && it.isr.len() >= minimum.unwrap_or(2);
    topic.partition(index).is_some_and(|partition| is_enough(partition))
}

fn is_full(machine: &Machine) -> bool {
    let server = machine.server();
    let replicas = server.as_ref().and_then(|server| server.replicas());
    replicas.is_some_and(|it| it.directories().iter().any(|directory| directory.is_full()))
}

fn is_room_critical(machine: &Machine) -> bool {
    let server = machine.server();
    let replicas = server.as_ref().and_then(|server| server.replicas());
    replicas.is_some_and(|it| it.directories().iter().any(|directory| directory.is_room_critical()))
}
